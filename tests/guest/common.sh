# shellcheck shell=bash
# Functions of the scripts that run in the guest.

step() { printf '\n== %s\n' "$*"; }
show() { echo "\$ $*" && "$@"; }

# Waits until a command succeeds, and prints its output.
await() {
  local end=$((SECONDS + 30 * LAB_SLOWDOWN)) output
  until output=$("$@" 2>&1); do
    ((SECONDS < end)) || { echo "timed out waiting for $*: $output" >&2 && return 1; }
    sleep 2
  done
  echo "$output"
}

address() { lab kubectl -n demo get service "$1" -o 'jsonpath={.status.loadBalancer.ingress[0].ip}' | grep .; }
request() { lab exec client -- curl --silent --show-error --fail --max-time 2 "http://$1/"; }
on() { lab exec "$1" -- "${@:2}"; }
speaker() { on "$1" curl --silent --show-error --fail --max-time 2 "http://127.0.0.1:9617/$2"; }
state() { speaker "$1" state | jq --exit-status --compact-output "$2"; }
owns() { state "$1" ".node as \$node | .ips[] | select(.ip == \"$2\" and .ownership) | {ip, \$node, on: .ownership.interfaces}"; }

# Usage: pause NODE SUCCESSOR ADDRESS. Drops the node's frames until the address has moved.
pause() {
  lab fail "$1" --how partition
  sleep 1.5
  owns "$2" "$3"
  lab heal "$1"
  await passes_packets
}
passes_packets() { state node-1 '.forwarding.peers[0]' && state node-2 '.forwarding.peers[0]'; }

# Usage: keeps_connection ADDRESS COMMAND... One connection must carry all requests while the command runs.
keeps_connection() {
  local log client before
  log=$(mktemp)
  await passes_packets >/dev/null
  lab exec client -- curl --silent --show-error --fail --fail-early --max-time 30 --rate 2/s \
    --write-out '%{stderr}%{num_connects}\n' "http://$1/?[1-100000]" >/dev/null 2>"$log" &
  client=$!
  await has_lines "$log" 1
  "${@:2}"
  before=$(wc -l <"$log")
  await has_lines "$log" $((before + 4))
  kill "$client"
  awk '{ opened += $1 } END { print opened, "connection for", NR, "requests"; exit opened != 1 }' "$log"
}
has_lines() { (($(wc -l <"$1") >= $2)); }
