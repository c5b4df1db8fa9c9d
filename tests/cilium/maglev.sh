#!/usr/bin/env bash
# Counts the connections that survive a move of their address while Cilium uses Maglev and direct server return.
# The Service has policy Cluster, and a pod on each of three nodes. Needs root and what `make bench-maglev` builds.
set -euo pipefail
shopt -s inherit_errexit
cd -P "$(dirname "$0")/../.."
. tests/cilium/cluster.sh
. tests/cilium/client.sh

NODES+=(node-3)
VALUES+=(maglev.yaml)
CONNECTIONS=30
# Two a second, which outlasts the marks and the return of a paused node's pod.
REQUESTS=50
EXCLUDE=node.kubernetes.io/exclude-from-external-load-balancers

# Prints each answer, and how many connections its request has opened.
keep_connection() {
  on client curl --silent --no-buffer --fail --fail-early --max-time 10 --rate 2/s \
    --write-out 'opened %{num_connects}\n' "http://$ip/?[1-$REQUESTS]" || echo failed
}

# Usage: verdict FILE FORMER_OWNER NEW_OWNER
verdict() {
  awk -v former="node=$2" -v new="node=$3" '
    NR == 1 { place = $NF == former ? "the former owner" : $NF == new ? "the new owner" : "the third node" }
    $1 == "opened" { opened += $2 }
    $1 == "failed" { failed = 1 }
    END { print "to the pod on " place ":", opened == 1 && !failed ? "survive" : "break" }' "$1"
}

planned_move() { k label node "$1" "$EXCLUDE="; }
pause() { "$LAB" fail "$1" --how link && sleep 2 && "$LAB" heal "$1"; }
death() { "$LAB" fail "$1" --how power; }

# Usage: trial EVENT
trial() {
  local former new file
  await 120 is_settled >/dev/null
  await 60 is_served_by "$ip" "${NODES[*]}"
  former=$(await 60 owner "$ip")
  local files=()
  mapfile -t files < <(seq --format "$LAB_DIR/$1.%g" "$CONNECTIONS")
  for file in "${files[@]}"; do keep_connection >"$file" & done
  for file in "${files[@]}"; do await 10 grep -q node= "$file"; done
  "$1" "$former" >/dev/null
  wait
  new=$(owner "$ip")
  [[ $new != "$former" ]] || fail "$ip has not moved from $former"
  step "$1: $former to $new"
  for file in "${files[@]}"; do verdict "$file" "$former" "$new"; done | sort | uniq --count
  k label nodes --all "$EXCLUDE-" &>/dev/null
}

start_cluster
k -n ferrolb-system set env daemonset/ferrolb-speaker FERROLB_DETECT_TIME_MS=112 >/dev/null
k -n ferrolb-system rollout status daemonset/ferrolb-speaker --timeout 10m | tail -n 1
await 120 is_settled >/dev/null
ip=$(address echo-cluster)
# Without direct server return, the pods on other nodes would see the owner's address.
await 60 is_served_by "$ip" "${NODES[*]}"
sources=$(request "http://$ip/client?[1-30]" | sort --unique)
[[ $sources == 10.77.0.200 ]] || fail "the pods see the source addresses $sources"
for event in planned_move pause planned_move pause death; do trial "$event"; done
