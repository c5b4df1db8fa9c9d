#!/usr/bin/env bash
# Runs in the guest: a lab with FerroLB on a machine as people have it, from `up` to `down`.
set -euo pipefail
export LAB_PREBUILT=1
# shellcheck source=tests/guest/common.sh
. tests/guest/common.sh

# With policy Local, the node in the answer is the node that announces the address.
served_by() { request "$local_ip" | grep -w "node=$1"; }
speaker_is_ready() { lab exec "$1" -- curl --silent --show-error --fail --max-time 2 http://127.0.0.1:9619/readyz; }

# What a lab could leave behind.
traces() {
  findmnt --raw --noheadings --output TARGET | grep -v -e /binfmt_misc -e /run/credentials/
  find /sys/fs/cgroup /run/netns target -maxdepth 1 \( -name 'fl*' -o -name lab \) 2>/dev/null || true
  lsns --noheadings --type net --type pid --output TYPE,COMMAND
  pgrep --list-full --full target/lab || true
}

explain() {
  lab status
  lab kubectl get events --all-namespaces --field-selector type=Warning
  for log in speaker-{1,2} kubelet-{1,2}; do lab logs "$log" | tail; done
}
trap '(($? == 0)) || explain || true' EXIT

step "The machine: Linux $(uname -r), $(systemctl --version | sed -n 1p)"
show stat --file-system --format %T /sys/fs/cgroup | grep -B1 -x cgroup2fs
show findmnt --noheadings --output PROPAGATION /run | grep -B1 -x shared
show aa-enabled
show tests/lab/host.sh target/lab

step "Swap, ufw, Docker, an HTTP proxy and a strict umask"
umask 077
fallocate --length 256M /swap
mkswap --quiet /swap
show swapon /swap
show ufw --force enable
show systemctl start docker systemd-resolved
export {http,https}_proxy=http://127.0.0.1:9
before=$(traces)

step "A lab with FerroLB, on a kernel without nft_dup, like that of Talos"
printf 'install %s /bin/false\n' nft_dup_ipv4 nft_dup_ipv6 >/etc/modprobe.d/no-dup.conf
show lab up --nodes 2 --kubernetes-timing default
show lab kubectl apply --filename=config/samples/{echo,service-cluster,service-local}.yaml
local_ip=$(await address echo)
cluster_ip=$(await address echo-cluster)
show await request "$cluster_ip"
show lab kubectl -n demo rollout status daemonset/echo --timeout="${LAB_SLOWDOWN}m"
first=$(await request "$local_ip" | grep -o 'node-[12]')
second=$(tr 12 21 <<<"$first")

step "The owner of $local_ip pauses, and TEE keeps a connection"
show keeps_connection "$local_ip" pause "$first" "$second" "$local_ip"
grep -oE '^(nft_dup_ipv.|xt_TEE)' /proc/modules | diff - <(echo xt_TEE)
first=$(await request "$local_ip" | grep -o 'node-[12]')
second=$(tr 12 21 <<<"$first")

step "The owner of $local_ip freezes"
show lab fail "$first" --how freeze
show await served_by "$second"
show lab heal "$first"
show await speaker_is_ready "$first"

step "The next owner loses power; each new forwarder may use nft_dup"
rm /etc/modprobe.d/no-dup.conf
show lab fail "$second" --how power
show await served_by "$first"

step "That node starts again, and takes over from a node without a link"
show lab heal "$second"
show await speaker_is_ready "$second"
show lab fail "$first" --how link
show await served_by "$second"
show lab heal "$first"
show await speaker_is_ready "$first"

tests/guest/networks.sh

step "Nothing is left"
show lab down
diff <(echo "$before") <(traces)
echo "no mount, cgroup, namespace or process of the lab remains"
