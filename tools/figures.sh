#!/usr/bin/env bash
# Usage: tools/figures.sh BENCH [TABLE...]
#
# Measures tables of docs/benchmarks.md with the program BENCH (ferrolb-bench), and keeps each output in docs/results.
# The table `ingress` is the default; it also gives that page's chart.
set -euo pipefail
cd "$(dirname "$0")/.."

bench=$1
shift

declare -A commands=(
  [api-address]='api-address --trials 3'
  [bgp]='bgp'
  [busy]='busy'
  [clients]='clients'
  [failover]='failover --trials 21 --rows link,keepalived,keepalived-fast,metallb'
  [ingress]='ingress'
  [memory]='memory --services 100,1000,10000,40000 --labels --alone'
  [one-pod]='one-pod'
  [pauses]='one-pod --replicas frames-4 frames-8'
  [planned]='planned --pod-network flannel --kept 4 --rows rollout-site,rollout-pre-stop,drains,reboot-10,network-first,late-kubelet'
  [rest]='rest --members 3,10,30 --seconds 20 --trials 5 --starve 0'
  [rollout]='planned --pod-network flannel --kept 4 --rows rollout-site,reboot-10'
  [scale]='scale --services 100,1000,10000'
  [soak]='soak --seed 11'
  [soak-no-forwarding]='soak --seed 13 --no-forwarding'
  [soak-three-servers]='soak --seed 12 --control-plane three-nodes'
  [terminating]='terminating'
  [vlan]='vlan'
)

header() {
  local processor memory
  processor=$(lscpu | sed -n 's/^Model name: *//p')
  memory=$(free --gibi | awk '/^Mem:/ { print $2 }')
  echo "machine: $processor, $(nproc) cores, $memory GiB, Linux $(uname -r | cut -d. -f1,2)"
  echo "build: $(git rev-parse --short HEAD), profile dist, static"
  printf 'command: ferrolb-bench %s\n\n' "$1"
}

for table in "$@"; do
  [ -n "${commands[$table]-}" ] || {
    echo "TABLES has \"$table\"; choose from: $(printf '%s\n' "${!commands[@]}" | sort | xargs)" >&2
    exit 2
  }
done

for table in "${@:-ingress}"; do
  read -ra words <<<"${commands[$table]}"
  # The stored figures change only after a complete run.
  { header "${words[*]}" && "$bench" "${words[@]}"; } | tee "target/$table.txt"
  mv "target/$table.txt" docs/results/
  if [ "$table" = ingress ]; then tools/chart.sh <docs/results/ingress.txt >docs/pictures/failed-requests.svg; fi
done
