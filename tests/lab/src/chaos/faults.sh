#!/usr/bin/env bash
# The faults of `make chaos`, and the Services that are watched meanwhile, in a lab with three nodes.
#
# faults.sh list | setup | wait | addresses | twice | stalls | begin FAULT | end FAULT
#
# LAB is the program `lab`, and LAB_DIR its directory. NODE fails; IP is one that a Service has.
set -euo pipefail
action=$1 name=${2:-}

lab() { "$LAB" "$@"; }
on() { lab exec "$1" -- "${@:2}"; }
ferrolb() { lab kubectl "$@" --namespace=ferrolb-system; }

# Makes the switch drop frames: at this hook, if any of the conditions holds.
drop() {
  echo "table bridge $name { chain $1 { type filter hook $1 priority 0; $(printf '%s counter drop; ' "${@:2}")}; }" |
    on lan nft -f -
}
pass() {
  [[ $(on lan nft list table bridge "$name") == *'packets '[1-9]* ]] || echo 'dropped nothing'
  on lan nft delete table bridge "$name"
}

# Cuts the node off from the LAN, but for IP packets such as gossip, and ARP for the addresses of hosts. The station stays on
# the other side: on both it would take the owner of each side for two owners.
split_lan() {
  drop prerouting "iifname $NODE "{'ether type != { ip, arp }','arp daddr ip != 10.77.0.0/27'}
  drop postrouting "oifname $NODE "{'ether type != { ip, arp }','arp daddr ip != 10.77.0.0/27'}
}

# Runs a command until the fault ends, or for five minutes.
background() {
  timeout 300 "$@" >/dev/null 2>&1 &
  echo $! >>"$LAB_DIR/$name.pids"
}
stop() {
  xargs kill <"$LAB_DIR/$name.pids"
  rm "$LAB_DIR/$name.pids"
}

lan='{name: lan, addresses: [10.77.0.240-10.77.0.250, fd77::f0-fd77::ff]}'
wide='{name: wide, addresses: [10.77.0.100-10.77.0.180]}'
churn='{name: churn, addresses: [10.200.0.0/23], autoAssign: false}'
second='{name: second, addresses: [10.79.0.240/28], autoAssign: false}'
pools() { ferrolb patch configmap ferrolb --type=merge --patch="data: {config.yaml: 'pools: [$1, $second]'}"; }

# A Service that always has an endpoint, with an address of a pool.
service() {
  cat <<YAML
---
apiVersion: v1
kind: Service
metadata: {name: $1, namespace: chaos, labels: {pool: $2}, annotations: {ferrolb.io/address-pool: $2}}
spec: {type: LoadBalancer, allocateLoadBalancerNodePorts: false, ports: [{port: 80}]}
---
apiVersion: discovery.k8s.io/v1
kind: EndpointSlice
metadata: {name: $1, namespace: chaos, labels: {pool: $2, kubernetes.io/service-name: $1}}
addressType: IPv4
ports: [{port: 8080}]
endpoints: [{addresses: [10.78.1.200], conditions: {ready: true, serving: true}}]
YAML
}
# Passes so many to kubectl, to create or delete them: by a selector it would delete only five a second.
services() { for number in $(seq "$3"); do service "$1-$number" "$2"; done | lab kubectl "${@:4}" -f -; }

addresses() {
  lab kubectl get services --all-namespaces --request-timeout=3s "$@" \
    -o jsonpath='{range .items[?(@.status.loadBalancer.ingress)]}{.metadata.name} {.status.loadBalancer.ingress[0].ip}{"\n"}{end}'
}
# What each speaker counts.
count() { on lan curl -sS --max-time 2 'http://10.77.0.[11-13]:9617/metrics' | grep "^ferrolb_speaker_$1 "; }

# A container that is killed again starts later and later, a new pod at once.
renew() { ferrolb delete pods --selector="app.kubernetes.io/component=$1" "${@:2}"; }
# A rollout replaces all pods at once that are not ready, and then no speaker is left that knows the owners. Those on a node
# that is cut off do not get ready.
renew_speakers() {
  ferrolb rollout status daemonset/ferrolb-speaker --timeout=20s || true
  ferrolb rollout restart daemonset/ferrolb-speaker
}
kill_controllers() {
  for _ in 1 2 3; do
    until lab kill controller; do sleep 0.2; done
    renew controller --wait=false
  done
}

# Gives the nodes a second LAN with an IP on it, so that they still hear each other when the first one fails.
add_lan() {
  for number in 1 2 3; do lab plug "node-$number" eth2; done
  services second second 1 create
  lab kubectl wait service/second-1 --namespace=chaos --for=condition=ferrolb.io/Announced
}
remove_lan() {
  services second second 1 delete
  for number in 1 2 3; do lab unplug "node-$number" eth2; done
}

# Sets the clock of FerroLB's programs on the node so many hours off.
clock() { bash "$(dirname "$0")/clock.sh" $(($1 * 3600)) $(programs); }
programs() {
  . "$LAB_DIR/env"
  local namespace=LAB_NODE_${NODE#node-}_NS
  # Pods may have a network of their own, but their parents have the node's.
  pgrep --parent "$(ip netns pids "${!namespace}" | paste -sd,)" '^ferrolb-(speaker|control)'
}

# Sends random datagrams to the node's gossip port, as fast as one processor can.
flood_gossip() {
  background "$LAB" exec client -- bash -c "while :; do dd if=/dev/urandom bs=200 >/dev/udp/10.77.0.1${NODE#node-}/9618; done"
}

# Starts the API server with the other one of its two certificates.
change_certificate() {
  local pki=$LAB_DIR/pki part
  for part in crt key; do
    mv "$pki/apiserver.$part" "$pki/former.$part"
    mv "$pki/apiserver-next.$part" "$pki/apiserver.$part"
    mv "$pki/former.$part" "$pki/apiserver-next.$part"
  done
  lab restart api
}

# Makes the API server answer FerroLB with status 429: it executes none of its requests, and only one may wait.
refusal() {
  lab kubectl "$1" -f - <<YAML
apiVersion: flowcontrol.apiserver.k8s.io/v1
kind: PriorityLevelConfiguration
metadata: {name: chaos}
spec:
  type: Limited
  limited:
    nominalConcurrencyShares: 0
    borrowingLimitPercent: 0
    limitResponse: {type: Queue, queuing: {queues: 1, handSize: 1, queueLengthLimit: 1}}
---
apiVersion: flowcontrol.apiserver.k8s.io/v1
kind: FlowSchema
metadata: {name: chaos}
spec:
  priorityLevelConfiguration: {name: chaos}
  matchingPrecedence: 2
  rules:
  - subjects: [{kind: Group, group: {name: 'system:serviceaccounts:ferrolb-system'}}]
    resourceRules: [{verbs: ['*'], apiGroups: ['*'], resources: ['*'], namespaces: ['*'], clusterScope: true}]
YAML
}

fault() {
  case "$action $name" in
  list*) echo "$1 $2 $3" ;;
  "begin $1") eval "$4" ;;
  "end $1") eval "$5" ;;
  esac
}

case $action in
setup)
  pools "$lan, $wide, $churn"
  lab kubectl create namespace chaos
  services watched lan 6 create
  services spare wide 1 create
  ;;
wait)
  lab kubectl wait nodes --all --for=condition=Ready --timeout=180s
  ferrolb wait secret/ferrolb-gossip --for=create --timeout=60s
  lab kubectl wait services --all --namespace=chaos --for=jsonpath='{.status.loadBalancer.ingress[0].ip}' --timeout=60s
  until [ "$(count gossip_members | grep -c ' 3$')" = 3 ]; do sleep 0.2; done
  ;;
# The Service `spare` gets another one if its pool is removed.
addresses) addresses --selector='pool!=wide' ;;
twice) addresses | cut -d' ' -f2 | sort | uniq -d ;;
stalls) count stalls_total ;;
esac

# Its name; whether IPs stay, may move, move because the node is lost, or have an owner on each side; for how many
# seconds nobody may answer; what begins it, and what ends it. Several begin in this order, so those that keep
# kubectl from working are the last.
fault one-of-two    moves   5 'add_lan; on lan ip link set $NODE nomaster' 'on lan ip link set $NODE master br0; remove_lan'
fault clock-ahead   stays   3 'clock 5' 'clock 0'
fault clock-back    stays   3 'clock -5' 'clock 0'
fault link          lost    5 'lab fail $NODE' 'lab heal $NODE'
fault switch        lost    5 'lab fail $NODE --how partition' 'lab heal $NODE'
fault sends-nothing lost    5 'drop prerouting "iifname $NODE"' pass
fault hears-nothing lost    5 'drop postrouting "oifname $NODE"' pass
fault split         splits  5 'drop forward "iifname $NODE oifname node-*" "iifname node-* oifname $NODE"' pass
fault split-lan     moves   5 split_lan pass
fault split-gossip  stays   3 'drop forward {i,o}"ifname $NODE udp dport 9618"' pass
fault loss-1        stays   3 'drop prerouting "numgen random mod 100 < 1"' pass
fault loss-5        moves   5 'drop prerouting "numgen random mod 100 < 5"' pass
fault freeze        moves   5 'lab fail $NODE --how freeze' 'lab heal $NODE'
fault power         lost    5 'lab fail $NODE --how power' 'lab heal $NODE'
fault shutdown      lost    3 'lab fail $NODE --how shutdown' 'lab heal $NODE'
fault nic-removed   lost    5 'on lan ip link delete $NODE' 'lab fail $NODE --how power; lab heal $NODE'
fault nic-renamed   stays   3 'on $NODE ip link set eth0 name lan0' 'on $NODE ip link set lan0 name eth0'
fault nic-added     stays   3 'lab plug $NODE eth1' 'lab unplug $NODE eth1'
fault gossip-out    stays   3 'drop forward "iifname $NODE udp dport 9618"' pass
fault gossip-in     stays   3 'drop forward "oifname $NODE udp dport 9618"' pass
fault gossip        stays   3 'drop forward "udp dport 9618"' pass
fault gossip-large  stays   3 'drop forward "udp dport 9618 ip length > 600"' pass
fault hellos        stays   3 'drop forward "ether type 0x88b5"' pass
fault speaker       stays   3 'lab kill speaker-${NODE#node-}' 'renew speaker --field-selector=spec.nodeName=$NODE'
fault speakers      stays  20 'for number in 1 2 3; do lab kill speaker-$number || true; done' renew_speakers
fault rollout       stays   3 'ferrolb rollout restart daemonset/ferrolb-speaker' :
fault controllers   stays   3 'services burst churn 100 create & kill_controllers; wait $!' \
  'services burst churn 100 delete --wait=false'
fault config-broken stays   3 'pools "{"' 'pools "$lan, $wide, $churn"'
fault pool-removed  stays   3 'pools "$lan, $churn"' 'pools "$lan, $wide, $churn"'
fault key-replaced  stays   3 \
  'ferrolb patch secret ferrolb-gossip --patch="data: {key: $(head -c 32 /dev/urandom | base64), previous: null}"' :
fault key           stays   3 'ferrolb delete secret ferrolb-gossip' :
fault churn         stays   3 'services churn churn 200 create' 'services churn churn 200 delete --wait=false'
fault flood         stays   3 'background "$LAB" flood' stop
fault gossip-flood  stays   3 flood_gossip stop
fault stranger      stays   3 'on client ip route add local $IP dev lo' 'on client ip route delete local $IP dev lo'
fault proxy-arp     stays   3 'on client ip route add local 10.77.0.240/28 dev lo' \
  'on client ip route delete local 10.77.0.240/28 dev lo'
fault busy          moves   5 'for _ in $(seq $(nproc)); do background sh -c "while :; do :; done"; done' stop
fault etcd          stays   3 'lab restart etcd' :
fault certificate   stays   3 change_certificate :
fault api-429       stays   3 'refusal create' 'refusal delete'
fault api-slow      stays   3 'drop forward "iifname api numgen random mod 100 < 50"' pass
fault api-frozen    stays   3 'lab kill api --signal SIGSTOP' 'lab kill api --signal SIGCONT'
fault api-down      stays   3 'lab kill api' 'lab restart api'
