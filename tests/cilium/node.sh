#!/usr/bin/env bash
# Usage: tests/cilium/node.sh prepare|start|stop|ready WORK LAB_DIR
#
# Runs on a node of the lab, and takes the place of Cilium's DaemonSet, whose image the lab cannot pull.
# WORK is the folder that build.sh fills.
set -euo pipefail

work=$2
lab_dir=$3
node_dir=$lab_dir/nodes/$HOSTNAME

# Adds the files of a folder to another folder, on this node only.
overlay() { mount -t overlay -o "lowerdir=$1:$2" overlay "$2"; }

terminate() { kill "$1" && timeout 60 tail --pid "$1" --sleep-interval 0.1 --follow /dev/null; }

# The node's init restarts a service that exits, so a program that does nothing takes kube-proxy's name.
remove_kube_proxy() {
  mkdir /run/no-proxy
  printf '#!/bin/sh\nexec sleep infinity\n' >/run/no-proxy/kube-proxy
  chmod +x /run/no-proxy/kube-proxy
  overlay /run/no-proxy "$(dirname "$(command -v kube-proxy)")"
  terminate "$(pgrep --parent 1 --exact kube-proxy)"
}

remove_pod_network() {
  nft flush ruleset
  ip -4 route flush root 10.78.0.0/16
  ip -6 route flush root fd78::/16
}

# The agent writes two sysctls of the whole machine, and goes on if it cannot. It attaches its socket programs
# to the top of its cgroup2 mount, which is the node's cgroup in the node's cgroup namespace.
confine() {
  mount --rbind /proc/sys/kernel /proc/sys/kernel
  mount -o remount,bind,ro /proc/sys/kernel
  mount -t bpf bpf /sys/fs/bpf
  mkdir -p /run/cilium/cgroupv2
  mount -t cgroup2 cgroup2 /run/cilium/cgroupv2
}

install_files() {
  mkdir -p /run/cilium-cni /var/lib/cilium/bin
  ln -s "$work/bin/cilium-cni" /run/cilium-cni/
  overlay /run/cilium-cni "$(sed -n "s/^bin_dirs = \['\(.*\)'\]$/\1/p" "$node_dir/containerd.toml")"
  ln -s "$(command -v clang-19)" /var/lib/cilium/bin/clang
  cp --recursive --no-preserve=mode "$work/source/bpf" /var/lib/cilium/
}

# The agent renames the lab's CNI file, which makes containerd read the new one.
start() {
  K8S_NODE_NAME=$HOSTNAME CILIUM_K8S_NAMESPACE=kube-system PATH=/var/lib/cilium/bin:$PATH \
    setsid --fork "$work/bin/cilium-agent" --config-dir "$lab_dir/cilium-config" --procfs /proc \
    --k8s-kubeconfig-path "$lab_dir/admin-on-lan.kubeconfig" --write-cni-conf-when-ready "$node_dir/cni/05-cilium.conflist" \
    </dev/null &>>"$node_dir/log/cilium.log"
}

# The chart's readiness probe passes before the agent has loaded the programs of all endpoints.
ready() {
  local curl=(curl --silent --show-error --fail --max-time 5)
  "${curl[@]}" --header 'brief: true' http://127.0.0.1:9879/healthz
  "${curl[@]}" --unix-socket /run/cilium/cilium.sock http://localhost/v1/endpoint |
    jq --exit-status 'map(.status.state) | unique | debug == ["ready"]'
}

grep -qz '^node-init$' /proc/1/cmdline || { echo "this is not a node of the lab" >&2 && exit 1; }
case $1 in
  prepare)
    remove_kube_proxy
    remove_pod_network
    confine
    install_files
    ;;
  start) start ;;
  stop) terminate "$(</run/cilium/cilium.pid)" ;;
  ready) ready ;;
  *) echo "unknown command: $1" >&2 && exit 2 ;;
esac
