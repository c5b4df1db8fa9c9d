#!/usr/bin/env bash
# Runs in the guest, in the two-node lab of inside.sh: a bond, a VLAN and kube-proxy in IPVS mode, which need
# modules that not every host has. Node 1 keeps the bond, and node 2 keeps IPVS.
set -euo pipefail
shopt -s inherit_errexit
# shellcheck source=tests/guest/common.sh
. tests/guest/common.sh
# shellcheck source=/dev/null
. target/lab/env

MAC_1=02:fe:00:77:00:0b
MAC_2=02:fe:00:77:00:0c
VLAN_IP=10.100.0.240
VLAN_IP6=fd10::240

avoid() { lab kubectl -n demo label --overwrite service "$1" "ferrolb.io/avoid-node=$2"; }

# Usage: move_to NODE FORMER
move_to() { avoid echo-cluster "$2" && await owns "$1" "$cluster_ip"; }

# Usage: expect OUTPUT COMMAND... Runs the command once.
expect() {
  local output
  output=$("${@:2}")
  printf '$ %s\n%s\n' "${*:2}" "${output:-(nothing)}"
  [[ $output == "$1" ]] || { echo "expected: ${1:-(nothing)}" >&2 && return 1; }
}

# Usage: arp_replies INTERFACE ADDRESS. The client broadcasts one request; prints the sender of each reply.
arp_replies() {
  local output
  # After a move, the owner sends unicast announcements for nine seconds, and arping would count them as replies.
  sleep 9
  output=$(on client arping -b -c 1 -I "$1" "$2") || true
  grep -q '^Sent 1 probes' <<<"$output"
  sed -n 's/.* reply from .*\[\(.*\)\].*/\L\1/p' <<<"$output" | sort | xargs
}

# Usage: event REASON OBJECT TEXT
event() {
  lab kubectl get events --all-namespaces --field-selector "reason=$1,involvedObject.name=$2" \
    -o 'jsonpath={range .items[*]}{.message}{"\n"}{end}' | grep -F "$3"
}

# Moves the node's addresses, routes and masquerading from eth0 to a bond of eth0 and a second cable.
# With `downdelay`, a pulled cable drops frames for longer than the detect time of a node without a bond.
make_bond() {
  local node=$1 namespace=$2 addresses routes
  addresses=$(on "$node" ip -oneline address show dev eth0 scope global |
    awk '{ print "address add", $4, "dev bond0", ($3 == "inet6" ? "nodad" : "") }')
  routes=$(for family in -4 -6; do on "$node" ip "$family" route show dev eth0 proto boot; done |
    sed 's/.*/route add & dev bond0/')
  ip -n "$LAB_LAN" link add "$node.backup" master br0 up type veth peer name backup netns "$namespace"
  on "$node" ip -batch - <<END
link add bond0 type bond mode active-backup miimon 100 downdelay 400
address flush dev eth0
link set eth0 down
link set eth0 master bond0
link set backup master bond0
link set bond0 up
$addresses
$routes
END
  on "$node" nft list table inet ferrolb_lab | sed s/eth0/bond0/ | on "$node" nft --file -
}
active_cable() { on "$1" cat /sys/class/net/bond0/bonding/active_slave; }

# These counters also show an address that has moved and returned.
moves() {
  local node
  for node in node-{1,2}; do
    speaker "$node" metrics | awk -v node="$node" '
      /^ferrolb_speaker_takeovers_total/ { taken += $2; seen = 1 }
      /^ferrolb_speaker_withdrawals_total/ { withdrawn += $2 }
      END { print node ": " taken " takeovers, " withdrawn " withdrawals"; exit !seen }'
  done
}

# Usage: add_vlan MACHINE PARENT ADDRESS
add_vlan() {
  on "$1" ip -batch - <<END
link add link $2 name $2.100 up type vlan id 100
address add $3/24 dev $2.100
END
}

# Usage: remove_vlan_addresses NODE INTERFACE. Leaves the routes that docs/networks.md asks for.
remove_vlan_addresses() {
  on "$1" ip -batch - <<END
address flush dev $2 scope global
route add 10.100.0.0/24 dev $2
route add fd10::/64 dev $2
neighbour flush dev $2
END
}

# Usage: use_gateways [MORE-CONFIGURATION]
use_gateways() {
  lab kubectl apply --filename=- <<END
$(<config/samples/pool.yaml)
      - {name: tagged, addresses: [$VLAN_IP/32, "$VLAN_IP6/128"], autoAssign: false, gateways: [10.100.0.254, "fd10::254"]}
    ${1:-}
END
}

# Prints the size of a download from behind the router.
download() { on outside curl --silent --globoff --fail --max-time 10 --output /dev/null --write-out '%{size_download}' "http://$1/large" | grep -x 1048576 || echo failed; }
is_downloaded() { download "$1" | grep -vx failed; }

# Usage: serves_outside OWNER FORMER
serves_outside() {
  avoid echo-tagged "$2"
  await owns "$1" "$VLAN_IP"
  await owns "$1" "$VLAN_IP6"
  await state "$1" '.gateways | select(length == 2 and all(.interface and (.problem | not)))'
  await is_downloaded "$VLAN_IP"
  await is_downloaded "[$VLAN_IP6]"
}

# The lab has no option for IPVS. So on this node a script covers kube-proxy, and adds flags when init restarts it.
restart_proxy_with_ipvs() {
  on "$1" bash -es -- "${@:2}" <<'END'
proxy=$(command -v kube-proxy)
if mkdir /run/ipvs 2>/dev/null; then
  touch /run/ipvs/kube-proxy
  install /dev/null /run/ipvs/start
  # On a shared mount, the script would cover this path too.
  mount --bind --make-private "$proxy" /run/ipvs/kube-proxy
  mount --bind /run/ipvs/start "$proxy"
fi
printf '#!/bin/sh\nexec /run/ipvs/kube-proxy "$@" --proxy-mode=ipvs %s\n' "$*" >/run/ipvs/start
kill "$(pgrep --exact kube-proxy)"
END
}
proxy_mode() { on "$1" curl --silent --show-error --fail --max-time 2 http://127.0.0.1:10249/proxyMode; }

# Usage: connections COUNT ADDRESS. Opens so many connections, and prints how many were answered.
connections() {
  on client curl --silent --show-error --max-time 2 --header 'Connection: close' \
    --write-out '%{num_connects} %{http_code}\n' "http://$2/?[1-$1]" | grep -cx '1 200' || true
}

local_ip=$(address echo)
cluster_ip=$(address echo-cluster)

step "A bond: the owner of $local_ip loses its active cable"
show make_bond node-1 "$LAB_NODE_1_NS"
# A speaker looks for a bond when it starts.
show lab restart speaker-1
show avoid echo node-2
show avoid echo-cluster node-2
show await owns node-1 "$local_ip"
show await owns node-1 "$cluster_ip"
show await request "$local_ip"
before=$(moves)
expect eth0 active_cable node-1
show lab fail node-1 --how link
# Longer than the detect time of a node with a bond.
sleep 2
expect backup active_cable node-1
expect "$MAC_1" arp_replies eth0 "$local_ip"
show request "$local_ip"
expect "$before" moves

step "A VLAN: a pool on tag 100, over the bond of node-1 and the NIC of node-2"
show add_vlan node-1 bond0 10.100.0.11
show add_vlan node-2 eth0 10.100.0.12
show add_vlan client eth0 10.100.0.200
lab kubectl apply --filename=- <<END
$(<config/samples/pool.yaml)
      - {name: tagged, addresses: [$VLAN_IP/32], autoAssign: false}
---
apiVersion: v1
kind: Service
metadata:
  name: echo-tagged
  namespace: demo
  labels: {ferrolb.io/avoid-node: node-2}
  annotations: {ferrolb.io/address-pool: tagged}
spec:
  type: LoadBalancer
  selector: {app.kubernetes.io/name: echo}
  ports: [{port: 80, targetPort: http}]
END
show await owns node-1 "$VLAN_IP"
show await request "$VLAN_IP"
expect "$MAC_1" arp_replies eth0.100 "$VLAN_IP"
expect "" arp_replies eth0 "$VLAN_IP"
expect "" arp_replies eth0.100 "$local_ip"

step "A gateway: a client behind a stateful router reaches the VLAN"
show lab firewall
show add_vlan firewall eth0 10.100.0.254
for machine in node-1:bond0:11 node-2:eth0:12 firewall:eth0:254; do
  IFS=: read -r name parent host <<<"$machine"
  on "$name" ip address add "fd10::$host/64" dev "$parent.100" nodad
done
show await state node-1 '.links[] | select(.name == "bond0").defaultRoutes'
expect failed download "$VLAN_IP"
show use_gateways
show lab kubectl -n demo patch service echo-tagged --patch '{"spec": {"ipFamilyPolicy": "RequireDualStack"}}'
show serves_outside node-1 node-2
show serves_outside node-2 node-1

step "A reply that waits for the gateway's MAC address is not lost"
for ip in "$VLAN_IP" "$VLAN_IP6"; do
  show on node-2 ip neighbour flush dev eth0.100
  show on outside ping -c 1 -W 5 "$ip"
done

step "A client that bypasses the gateway on the VLAN's parent gets its replies there"
show on phone ip route add "$VLAN_IP" via 10.77.0.12
show on phone curl --silent --show-error --fail --max-time 5 "http://$VLAN_IP/"
show is_downloaded "$VLAN_IP"

step "A gateway without an address on the VLAN"
show remove_vlan_addresses node-1 bond0.100
show remove_vlan_addresses node-2 eth0.100
show use_gateways 'l2Advertisements: [{name: lan, ipAddressPools: [lan]},
      {name: tagged, ipAddressPools: [tagged], interfaces: [bond0.100, eth0.100]}]'
show serves_outside node-1 node-2
show serves_outside node-2 node-1
show await on client curl --silent --show-error --fail --max-time 2 "http://$VLAN_IP/"

step "IPVS without strict ARP: the kernel of node-2 answers for $cluster_ip too"
show restart_proxy_with_ipvs node-2
show await event StrictARPDisabled node-2 'strictARP: true'
expect ipvs proxy_mode node-2
expect "$MAC_1 $MAC_2" arp_replies eth0 "$cluster_ip"

step "IPVS with strict ARP: only the owner answers"
show restart_proxy_with_ipvs node-2 --ipvs-strict-arp
show await state node-2 '.looseArp == null'
expect "$MAC_1" arp_replies eth0 "$cluster_ip"
show avoid echo-cluster node-1
show await owns node-2 "$cluster_ip"
expect "$MAC_2" arp_replies eth0 "$cluster_ip"
show await request "$cluster_ip"

step "IPVS with forwarding: a connection survives a pause of its node, and a planned move"
show await owns node-2 "$cluster_ip"
show keeps_connection "$cluster_ip" pause node-2 node-1 "$cluster_ip"
show await owns node-2 "$cluster_ip"
show keeps_connection "$cluster_ip" move_to node-1 node-2
show keeps_connection "$cluster_ip" move_to node-2 node-1

step "IPVS with spread: the owner does not spread, says so, and loses no connection"
# An avoided node would get no share in any mode.
show lab kubectl -n demo label service echo-cluster ferrolb.io/avoid-node-
show lab kubectl -n demo annotate service echo-cluster ferrolb.io/spread=true
show await event NotSpread echo-cluster 'IPVS mode'
expect 40 connections 40 "$cluster_ip"
expect '["node-2"]' state node-2 ".ips[] | select(.ip == \"$cluster_ip\") | .spread.nodes"
