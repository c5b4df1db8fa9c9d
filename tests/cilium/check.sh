#!/usr/bin/env bash
# FerroLB on a cluster in which Cilium replaces kube-proxy. Needs root and what `make cilium-check` builds.
set -euo pipefail
shopt -s inherit_errexit
cd -P "$(dirname "$0")/../.."
. tests/cilium/cluster.sh
. tests/cilium/client.sh

# The speakers wait five seconds for a silent node, and its pods are marked after that.
SILENCE_MS=5500
OUTAGE_MS=8000

# The sysctls of the whole machine that the agent can write.
machine_sysctls() { sysctl --all --pattern 'bpf|timer_migration|fb_tunnels|default_qdisc' 2>/dev/null; }

# The cgroups of this machine that have programs of Cilium.
cgroups_with_cilium() {
  bpftool --json cgroup tree "$(cgroup2)" | jq --raw-output '.[] | select(any(.programs[]; .name | startswith("cil_"))) | .cgroup' | sort
}

check_confinement() {
  local node nodes
  nodes=$(for node in "${NODES[@]}"; do cgroup_of "$node"; done)
  diff <(sort <<<"$cgroups_before"$'\n'"$nodes" | grep .) <(cgroups_with_cilium) || fail "Cilium's programs are not where they belong"
  diff <(echo "$sysctls_before") <(machine_sysctls) || fail "a sysctl of this machine has changed"
  echo "Cilium's programs are attached to the nodes' cgroups only, and this machine's sysctls are unchanged"
}

check_no_kube_proxy() {
  local node rules
  for node in "${NODES[@]}"; do
    rules=$(on "$node" nft list ruleset 2>/dev/null)
    [[ ${rules,,} != *kube-proxy* && $rules == *CILIUM* ]] || fail "$node has kube-proxy's rules, or lacks Cilium's"
    [[ -z $(on "$node" ss --no-header --listening --tcp 'sport = 10256') ]] || fail "kube-proxy runs on $node"
  done
  echo "no node has kube-proxy or its rules"
}

check_policies() {
  local host node source
  for host in "$cluster_ip" "\[$cluster_ip6\]"; do
    is_served_by "$host" "${NODES[*]}" || fail "not all pods answer at ${host//\\/}"
    echo "Cluster: pods on both nodes answer at ${host//\\/}"
  done
  node=$(owner "$local_ip")
  is_served_by "$local_ip" "$node" || fail "not only the pod on $node answers at $local_ip"
  source=$(request "http://$local_ip/client")
  [[ $source == 10.77.0.200 ]] || fail "the pod sees the source address $source"
  echo "Local: only the pod on the owner, $node, answers at $local_ip, and sees the client's address $source"
}

check_failovers() {
  local node
  node=$(cut_owner udp "$local_ip:82")
  report failover "\"Local: $node loses its link; \(.after.node) answers after a silence of \(.longest_ms | round) ms\""
  report failover ".longest_ms < $SILENCE_MS" >/dev/null || fail "the silence is longer than $SILENCE_MS ms"
  node=$(cut_owner http "$cluster_ip:80")
  report failover "\"Cluster: $node loses its link; \(.lost) requests fail, within \(.failing_ms | round) ms\""
  report failover "[.longest_ms, .failing_ms] | max < $OUTAGE_MS" >/dev/null || fail "requests fail for more than $OUTAGE_MS ms"
}

# Usage: keep_connection IP [SECONDS]
# Requests the address until it is ended, and reports on stderr how many connections each request has opened.
# The source port is not an ephemeral one: a probe of the other Service from the same port could reach the same pod,
# and Cilium would mix up the two connections.
keep_connection() {
  exec "$LAB" exec client -- curl --silent --show-error --fail --fail-early --max-time "${2:-5}" --rate 5/s \
    --local-port 20000-20009 --write-out '%{stderr}%{num_connects}\n' "http://$1/?[1-100000]" >/dev/null
}

check_agent_restart() {
  local node owners client name began=$SECONDS
  node=$(owner "$local_ip")
  owners="$node $(owner "$cluster_ip")"
  keep_connection "$local_ip" 2>"$LAB_DIR/connects" &
  client=$!
  start_probe Local http "$local_ip:80"
  start_probe Cluster http "$cluster_ip:80"
  agent stop "$node"
  ! agent ready "$node" &>/dev/null || fail "the agent on $node has not stopped"
  agent start "$node"
  await 600 agent ready "$node" >/dev/null
  kill "$client" || fail "the open connection broke: $(tail -n 2 "$LAB_DIR/connects")"
  stop_probes
  echo "the agent on $node, the owner of $local_ip, is ready again after $((SECONDS - began)) s"
  for name in Local Cluster; do
    report "$name" "\"$name: \(.lost) of \(.sent) requests fail\""
    report "$name" '.lost == 0' >/dev/null || fail "requests have failed"
  done
  [[ $(grep -c answered_by "$LAB_DIR/Local.probe") == 1 && "$(owner "$local_ip") $(owner "$cluster_ip")" == "$owners" ]] ||
    fail "an address has moved"
  awk '{ opened += $1 } END { exit !(opened == 1 && NR > 1) }' "$LAB_DIR/connects" || fail "the client had to connect again"
  echo "no address moves, and one connection carries $(wc -l <"$LAB_DIR/connects") requests"
}

# Usage: advice REASON OBJECT
# The Events that name an eBPF proxy as the cause.
advice() { warnings ",reason=$1,involvedObject.name=$2" | grep "an eBPF proxy, such as Cilium's.*needs kube-proxy"; }
warnings() {
  k get events --all-namespaces --field-selector "type=Warning$1" --output json |
    jq --raw-output '.items[] | "\(.reason): \(.message)"' | sort --unique
}

is_inert() { on "$1" curl --silent --fail http://127.0.0.1:9617/state | jq --exit-status .forwarding.inert; }

# The packets with the TTL of the forwarder's probes that a node sends in five rounds of checks.
count_probes() {
  on "$1" nft 'table ip count { chain out { type filter hook output priority -500; ip ttl 19 counter; }; }'
  sleep 10
  on "$1" nft list table ip count | grep -oP 'packets \K\d+'
  on "$1" nft delete table ip count
}

check_forwarding_is_inert() {
  local node
  for node in "${NODES[@]}"; do await 90 is_inert "$node" >/dev/null; done
  (($(count_probes node-1) == 0)) || fail "the forwarder goes on probing pods"
  [[ -z $(warnings ,reason=NotForwarding) ]] || fail "a node warns: $(warnings ,reason=NotForwarding)"
  for node in 1 2; do
    ! "$LAB" logs "speaker-$node" | grep -i 'WARN.*forward' || fail "a speaker logs a warning"
  done
  "$PLUGIN" status --strict || fail "the plugin's exit code has changed"
  echo "no probe, no warning, and the plugin exits with 0"
}

check_a_pause_breaks_nothing() {
  local node client before
  "$PLUGIN" nodes | grep -F '5000ms (a node cannot forward)' || fail "the plugin does not explain the detect time"
  node=$(owner "$cluster_ip")
  keep_connection "$cluster_ip" 60 2>"$LAB_DIR/connects" &
  client=$!
  await 10 has_more_requests 0
  "$LAB" kill "speaker-${node#node-}" --signal SIGSTOP
  sleep 4
  "$LAB" kill "speaker-${node#node-}" --signal SIGCONT
  sleep 1
  "$LAB" fail "$node" --how partition
  "$LAB" fail "$node" --how freeze
  sleep 3.5
  before=$(wc -l <"$LAB_DIR/connects")
  "$LAB" heal "$node"
  await 60 has_more_requests $((before + 5))
  kill "$client"
  awk '{ opened += $1 } END { exit opened != 1 }' "$LAB_DIR/connects" || fail "the client had to connect again"
  [[ $(owner "$cluster_ip") == "$node" ]] || fail "$cluster_ip has left $node"
  [[ $(k get pods --all-namespaces --output json) != *FerroLBNodeSilent* ]] || fail "a pod was marked"
  echo "a stalled speaker and a paused machine keep $cluster_ip and its connection"
  await 120 is_settled >/dev/null
}

check_one_pod() {
  local node ip client before
  k create deployment web --image "$(k -n demo get daemonset echo --output 'jsonpath={..image}')" --replicas 0
  k expose deployment web --type LoadBalancer --port 80 --target-port 8080
  for node in "${NODES[@]}"; do
    k patch deployment web --patch "spec: {replicas: 1, strategy: {type: Recreate, rollingUpdate: null}, template: {spec: {nodeName: $node}}}"
    k rollout status deployment web --timeout 5m >/dev/null
    ip=$(k get service web --output 'jsonpath={..ingress[0].ip}')
    await 60 request "http://$ip/" >/dev/null
    [[ $(owner "$ip") == "$node" ]] || fail "$ip has not followed its pod to $node"
  done
  keep_connection "$ip" 60 2>"$LAB_DIR/connects" &
  client=$!
  await 10 has_more_requests 0
  "$LAB" fail "$node" --how partition
  "$LAB" fail "$node" --how freeze
  sleep 10
  before=$(wc -l <"$LAB_DIR/connects")
  "$LAB" heal "$node"
  await 60 has_more_requests $((before + 5))
  kill "$client"
  awk '{ opened += $1 } END { exit opened != 1 }' "$LAB_DIR/connects" || fail "the client had to connect again"
  [[ $(owner "$ip") == "$node" ]] || fail "$ip has left $node"
  echo "$ip follows its pod, and a busy connection outlasts a pause of 10 s on $node"
  k delete service/web deployment/web
  await 120 is_settled >/dev/null
}
has_more_requests() { (($(wc -l <"$LAB_DIR/connects") > $1)); }

check_spread_is_refused() {
  local node
  k -n demo annotate service echo ferrolb.io/spread=true
  for node in "${NODES[@]}"; do await 90 advice NotForwarding "$node"; done
  await 90 advice NotSpread echo
  ! warnings ,reason=NotForwarding | grep -v 'an eBPF proxy' || fail "an Event gives other advice"
  "$PLUGIN" status >"$LAB_DIR/status" || true
  grep -q 'warning: NotForwarding' "$LAB_DIR/status" || fail "the plugin does not warn: $(<"$LAB_DIR/status")"
  (($(count_probes node-1) > 0)) || fail "the forwarder would not notice a change of the proxy"
  echo "kubectl ferrolb status names the same cause, and plain layer 2 goes on:"
  check_policies
}

check_pool_on_second_network() {
  local node policy host=240
  "$LAB" firewall
  k apply --filename=- <<<'{"apiVersion": "metallb.io/v1beta1", "kind": "IPAddressPool",
    "metadata": {"name": "vlan", "namespace": "ferrolb-system", "annotations": {"ferrolb.io/gateways": "10.79.0.254"}},
    "spec": {"addresses": ["10.79.0.240/29"], "autoAssign": false}}'
  for policy in Cluster Local; do
    k -n demo create service loadbalancer "vlan-$host" --tcp 80:8080 --dry-run=client --output json |
      jq --arg ip "10.79.0.$host" --arg policy "$policy" '.metadata.labels = {"pool": "vlan"} | .spec +=
        {loadBalancerIP: $ip, externalTrafficPolicy: $policy, selector: {"app.kubernetes.io/name": "echo"}}' | k apply --filename=-
    await 120 request_from inside "10.79.0.$host" >/dev/null
    ! request_from outside "10.79.0.$host" 2>/dev/null || fail "the gateway works beside Cilium; correct docs/networks.md"
    host=$((host + 1))
  done
  await 60 gateway_events
  k -n ferrolb-system annotate ipaddresspool vlan ferrolb.io/gateways-
  for node in "${NODES[@]}"; do
    sed -n '/^### A VLAN with Cilium/,/^```$/ { s/eth0.20/eth1/; /^ip /p }' docs/networks.md | on "$node" sh -e
  done
  for host in 240 241; do request_from outside "10.79.0.$host" >/dev/null; done
  echo "the book's routing rule serves both policies"
  k -n demo delete services --selector pool=vlan
}
request_from() { on "$1" curl --silent --show-error --fail --fail-early --max-time 2 --header 'Connection: close' "http://$2/?[1-10]"; }
gateway_events() { warnings ,reason=GatewayUnusable | grep 'an eBPF proxy'; }

check_forwarding_off() {
  k -n demo annotate service echo ferrolb.io/spread-
  install_ferrolb deploy/overlays/no-forwarding
  await 120 is_settled
  check_policies
}

cilium_is_gone() { diff <(echo -n "${cgroups_before:+$cgroups_before$'\n'}") <(cgroups_with_cilium); }

sysctls_before=$(machine_sysctls)
cgroups_before=$(cgroups_with_cilium)

step "A cluster with Cilium in place of kube-proxy"
start_cluster
check_no_kube_proxy
check_confinement
"$PLUGIN" status
local_ip=$(address echo)
cluster_ip=$(address echo-cluster)
cluster_ip6=$(address echo-cluster 1)

step "Both traffic policies"
check_policies

step "Forwarding is inert and quiet"
check_forwarding_is_inert

step "The owner of an address pauses"
check_a_pause_breaks_nothing

step "Cilium's agent restarts"
check_agent_restart

step "The owner of an address loses its link"
check_failovers

step "The node of a Service's only pod pauses"
check_one_pod

step "Spread is refused"
check_spread_is_refused

step "A pool on a second network needs a routing rule"
check_pool_on_second_network

step "Forwarding is turned off"
check_forwarding_off

step "This machine is as before"
check_confinement
"$LAB" down
await 30 cilium_is_gone
echo "no cgroup has a program of the lab's Cilium any more"
