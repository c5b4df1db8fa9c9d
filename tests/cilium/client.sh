# shellcheck shell=bash
# What the lab's client observes. Sourced after cluster.sh.

# Usage: address SERVICE [INDEX]
address() { k -n demo get service "$1" --output "jsonpath={.status.loadBalancer.ingress[${2:-0}].ip}" | grep .; }

# Each URL gets a new connection.
request() { on client curl --silent --show-error --fail --fail-early --max-time 2 --header 'Connection: close' "$@"; }

# The nodes whose pods answer 30 requests to a host. Fails if one request does.
serving_nodes() { request "http://$1/?[1-30]" | grep -o 'node-[0-9]*$' | sort --unique | paste -sd ' '; }
is_served_by() { [[ $(serving_nodes "$1" || echo failed) == "$2" ]]; }

# The node that answers ARP for an address. Fails unless there is exactly one.
owner() {
  local macs
  # arping fails if it gets more replies than it has asked for, as from a unicast announcement.
  macs=$({ on client arping -b -c 2 -I eth0 "$1" || true; } | grep -oiP '\[02:fe:00:77:00:\K..' | sort --unique)
  [[ $macs == ?? ]] && echo "node-$((16#$macs - 10))"
}
other_node() { tr 12 21 <<<"$1"; }

while_probing() { while [[ -e $LAB_DIR/probing ]]; do sleep 0.1; done; }

# Usage: start_probe NAME udp|http IP:PORT
# Returns after the first answer. The probe runs until stop_probes.
start_probe() {
  touch "$LAB_DIR/probing"
  rm -f "$LAB_DIR/$1.probe"
  while_probing | "$LAB" probe "${@:2}" >"$LAB_DIR/$1.probe" &
  await 10 grep -q answered_by "$LAB_DIR/$1.probe"
}
stop_probes() { rm "$LAB_DIR/probing" && wait; }

# Usage: report NAME FILTER
# Applies a filter of jq to the report of a probe; fails if the result is false or null.
report() { tail -n 1 "$LAB_DIR/$1.probe" | jq --exit-status --raw-output "$2"; }

# Usage: cut_owner udp|http IP:PORT
# Takes the link from the owner of the address until the other node serves every request, and prints the owner.
# The probe's name is `failover`.
cut_owner() {
  local ip=${2%:*} old
  old=$(await 60 owner "$ip")
  start_probe failover "$@"
  "$LAB" fail "$old" --how link
  await 90 is_served_by "$ip" "$(other_node "$old")"
  [[ $(owner "$ip") == "$(other_node "$old")" ]] || fail "$ip has not moved from $old"
  stop_probes
  "$LAB" heal "$old"
  await 120 is_settled >/dev/null
  echo "$old"
}
