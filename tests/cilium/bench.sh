#!/usr/bin/env bash
# Usage: tests/cilium/bench.sh [--trials N]
#
# The longest silence after the owner of an address loses its link, with FerroLB and with Cilium's own layer 2
# announcement, in turns in one lab. As in the failover bench, the client sends a datagram every 2 ms to a Service
# with policy Local. Needs root and what `make bench-cilium` builds.
set -euo pipefail
shopt -s inherit_errexit
cd -P "$(dirname "$0")/../.."
. tests/cilium/cluster.sh
. tests/cilium/client.sh

[[ ${*:---trials 3} =~ ^--trials\ ([1-9][0-9]*)$ ]] || { echo "usage: $0 [--trials N]" >&2 && exit 2; }
trials=${BASH_REMATCH[1]}

# Outside FerroLB's pool.
CILIUM_IP=10.77.0.230

# Cilium's operator would write the address into the status. It has no part in a failover.
announce_with_cilium() {
  k apply --filename tests/cilium/announcement.yaml
  k -n demo patch service echo-cilium --subresource status \
    --patch "$(jq --null-input --arg ip "$CILIUM_IP" '.status.loadBalancer.ingress = [{$ip}]')"
  await 60 request "http://$CILIUM_IP/"
}

# Usage: trial NAME IP
trial() {
  local node
  node=$(cut_owner udp "$2:82")
  report failover ".before.node == \"$node\" and .after.node == \"$(other_node "$node")\"" >/dev/null ||
    fail "the longest silence is not the failover: $(report failover tojson)"
  report failover "\"$1: $node loses its link: \(.longest_ms) ms; the client itself stalled for at most \(.stalled_ms) ms\""
  report failover .longest_ms >>"$LAB_DIR/$1.silences"
}

# Usage: row NAME TITLE
row() {
  jq --slurp --raw-output --arg title "$2" 'sort | ((.[(length - 1) / 2 | floor] + .[length / 2 | floor]) / 2) as $median |
    "| \($title) | \($median | round) ms | \(max | round) ms | \(length) |"' "$LAB_DIR/$1.silences"
}

{
  start_cluster
  announce_with_cilium
  ferrolb_ip=$(address echo)
  for ((round = 0; round < trials; round++)); do
    trial FerroLB "$ferrolb_ip"
    trial Cilium "$CILIUM_IP"
  done
} >&2

lease=$(k -n kube-system get lease cilium-l2announce-demo.echo-cilium --output 'jsonpath={.spec.leaseDurationSeconds}')
printf '| longest silence | median | maximum | trials |\n| --- | --: | --: | --: |\n'
row FerroLB "FerroLB on Cilium"
row Cilium "Cilium $(<"$WORK/source/VERSION"), layer 2, with its default Lease of $lease s"
