#!/usr/bin/env bash
# FerroLB on kind, with Docker or Podman: `up`, `test`, `down`. See README.md beside this file.
# Keep to what macOS has: bash 3.2 and BSD's tools. Only the commands in containers may use more.
set -euo pipefail
cd "$(dirname "$0")/../.."

CLUSTER=ferrolb
CLIENT=ferrolb-client
# `test` repeats each failure so often, and fails if the median outage is longer than the limit.
TRIALS=5
LIMIT_MS=500
# A node that the engine stops keeps its network for a while, and keeps its IPs for so long.
STOP_LIMIT_MS=1000
# The kernel of a frozen node still accepts connections, so the node keeps its IPs for the grace time.
PAUSE_LIMIT_MS=5500
# The same for the time in which requests to a Service with the default traffic policy keep failing.
FAILING_LIMIT_MS=3000
ENGINE=${ENGINE:-$(command -v docker >/dev/null && echo docker || echo podman)}
if [ "$(basename "$ENGINE")" = podman ]; then export KIND_EXPERIMENTAL_PROVIDER=podman; fi

say() { printf '\n\e[1m%s\e[0m\n' "$*"; }

# kubectl of the control-plane node, so that none is needed here. Files go in by standard input.
k() { "$ENGINE" exec -i "$CLUSTER-control-plane" kubectl --kubeconfig /etc/kubernetes/admin.conf "$@"; }

dotted() { echo "$(($1 >> 24 & 255)).$(($1 >> 16 & 255)).$(($1 >> 8 & 255)).$(($1 & 255))"; }

# The last addresses of the containers' network, which the engine gives out from the beginning.
pool() {
  local subnet a b c d prefix last
  subnet=$("$ENGINE" network inspect kind | grep -oE '[0-9]+(\.[0-9]+){3}/[0-9]+' | head -n 1)
  IFS=./ read -r a b c d prefix <<<"$subnet"
  last=$(((a << 24 | b << 16 | c << 8 | d) | (1 << (32 - prefix)) - 1))
  echo "$(dotted $((last - 55)))-$(dotted $((last - 5)))"
}

# The Service echo-cluster has the default traffic policy. The Service echo has policy Local, so its
# answers name the node that announces its address.
has_addresses() { [ -n "$(address echo)" ] && [ -n "$(address echo-cluster)" ]; }
address() { k -n demo get service "$1" -o 'jsonpath={.status.loadBalancer.ingress[0].ip}'; }

# Waits until a command succeeds; says what it waited for if that takes too long.
until_true() {
  local seconds=$1 what=$2
  local end=$((SECONDS + seconds))
  shift 2
  until "$@" >/dev/null 2>&1; do
    if [ "$SECONDS" -ge "$end" ]; then
      echo "waited $seconds s for $what" >&2
      exit 1
    fi
    sleep 0.2
  done
}

# Which node answers, as seen from the client.
answering() {
  "$ENGINE" exec "$CLIENT" curl -s --max-time 2 "http://$1/" | grep -oE 'node=[^[:space:]]+' | cut -d= -f2
}

create() {
  if kind get clusters 2>/dev/null | grep -qx "$CLUSTER"; then return; fi
  kind create cluster --config deploy/kind/cluster.yaml ${KIND_IMAGE:+--image "$KIND_IMAGE"}
}

# Whether this is Debian or Ubuntu with a recent Rust and a C compiler.
can_compile() { [ -e /etc/debian_version ] && tools/setup.sh 8 gcc libc6-dev 2>/dev/null; }

# Builds the images of FerroLB and the sample workload by the Dockerfile, and saves them in a folder.
build_in_container() {
  local folder=$1 version image
  version=$(sed -n 's/^version = "\(.*\)"$/\1/p' Cargo.toml)
  echo "compiling in a container, which takes several minutes the first time"
  for image in ferrolb ferrolb-echo; do
    # Docker uses BuildKit by default only from version 23 on.
    DOCKER_BUILDKIT=1 "$ENGINE" build --build-arg "IMAGE=$image" ${RUST_IMAGE:+--build-arg "RUST_IMAGE=$RUST_IMAGE"} \
      --tag "ferrolb.local/$image:$version" . || return 1
    "$ENGINE" save --output "$folder/$image.tar" "ferrolb.local/$image:$version" || return 1
  done
}

# Puts the archives of both images into a folder. The machine's own Rust is faster, because it builds
# without the optimisations of a release.
build() {
  local archives
  if can_compile; then
    archives=$(cargo xtask images --quick) || return 1
    # shellcheck disable=SC2086 # One path a line; setup.sh refuses a path with spaces.
    cp $archives "$1"
  else
    build_in_container "$1"
  fi
}

up() {
  local archive sample ip
  command -v kind >/dev/null || { echo "kind is needed: https://kind.sigs.k8s.io" >&2 && exit 1; }
  "$ENGINE" info >/dev/null || { echo "a running Docker or Podman is needed" >&2 && exit 1; }
  ARCHIVES=$(mktemp -d)
  trap 'rm -rf "$ARCHIVES"' EXIT
  say "Create a cluster of three nodes, and build FerroLB meanwhile"
  create &
  build "$ARCHIVES" || { wait && exit 1; }
  wait $!
  for archive in "$ARCHIVES"/*.tar; do kind load image-archive --name "$CLUSTER" "$archive"; done
  say "Install FerroLB, with the pool $(pool)"
  k apply -f - <deploy/ferrolb.yaml >/dev/null
  k -n ferrolb-system create configmap ferrolb --dry-run=client -o yaml \
    --from-literal=config.yaml="pools: [{name: kind, addresses: [$(pool)]}]" | k apply -f -
  for sample in echo service-cluster service-local; do k apply -f - <"config/samples/$sample.yaml"; done
  k -n ferrolb-system rollout status deployment/ferrolb-controller --timeout=180s
  k -n ferrolb-system rollout status daemonset/ferrolb-speaker --timeout=180s
  k -n demo rollout status daemonset/echo --timeout=180s
  # A container on the same network is the client: with Docker Desktop this machine has no route.
  "$ENGINE" rm -f "$CLIENT" >/dev/null 2>&1 || true
  "$ENGINE" run -d --name "$CLIENT" --network kind --entrypoint sleep "$(node_image)" infinity >/dev/null
  until_true 30 "external IPs" has_addresses
  until_true 30 "an answer from $(address echo)" answering "$(address echo)"
  ip=$(address echo-cluster)
  until_true 30 "an answer from $ip" answering "$ip"
  say "curl http://$ip/"
  "$ENGINE" exec "$CLIENT" curl -s "http://$ip/"
  echo
  echo "Next: make kind-test, or"
  echo "  $ENGINE exec $CLUSTER-control-plane kubectl --kubeconfig /etc/kubernetes/admin.conf get services -A"
}

node_image() { "$ENGINE" inspect --format '{{.Image}}' "$CLUSTER-control-plane"; }

# Connects a node again. It gets a new interface, and perhaps another address; kind's nodes adapt to
# that only when they start.
reconnect() {
  "$ENGINE" network connect kind "$1"
  "$ENGINE" restart -t 0 "$1"
}

# Lets a frozen node go on, with a new speaker. A speaker that was frozen asks for a longer detect time
# for some minutes, which would slow down the next trials.
thaw() {
  "$ENGINE" unpause "$1"
  k -n ferrolb-system delete pods --selector app.kubernetes.io/component=speaker --field-selector "spec.nodeName=$1"
}

# Runs a command while the probes run, and then prints the line that stops them. However long the engine
# needs, the probes go on for seven seconds after that, which outlasts the grace time.
cause_failure() {
  local status=0
  sleep 2
  { eval "$1" >/dev/null && sleep 7; } || status=$?
  echo
  return "$status"
}

# Makes the owner fail by one command, and repairs it by another. Adds the outage of its address to
# `silences`, and the time in which requests to the default Service failed to `failings`.
trial() {
  local name=$1 fail=$2 repair=$3 ip owner successor silence failing
  # A container that stops keeps its network until the disk has caught up, for seconds after a build.
  "$ENGINE" exec "$CLIENT" timeout 30 sync || true
  ip=$(address echo)
  owner=$(answering "$ip")
  local both
  both=$(cause_failure "$fail" | probe "$ip" "$(address echo-cluster)")
  read -r silence failing <<<"$both"
  # A frozen node's kernel still replies, so its pods stay in the Service until Kubernetes notices.
  if [ "$PODS" = stay ]; then failing=-; else failings+=("$failing"); fi
  successor=$(answering "$ip" || true)
  printf '%-36s %-18s %-18s %11s %20s\n' "$name" "$owner" "${successor:-nobody}" "$silence" "$failing"
  silences+=("$silence")
  if [ -z "$successor" ] || [ "$successor" = "$owner" ]; then
    explain "$owner" >&2 || true
    eval "$repair" >/dev/null
    exit 1
  fi
  eval "$repair" >/dev/null
  until_true 180 "$owner to be ready" ready
}

median() { printf '%s\n' "$@" | sort -n | sed -n "$((TRIALS / 2 + 1))p"; }

# The trials of one kind of failure. Sets `too_slow` if a median is over its limit.
row() {
  local limit=${4:-$LIMIT_MS} silences=() failings=() silence failing=- round
  for ((round = 0; round < TRIALS; round++)); do trial "$@"; done
  silence=$(median "${silences[@]}")
  if [ "$silence" -gt "$limit" ]; then
    too_slow+="the median outage is $silence ms when the node $1; the limit is $limit ms"$'\n'
  fi
  if [ "$PODS" != stay ]; then
    failing=$(median "${failings[@]}")
    if [ "$failing" -gt "$FAILING_LIMIT_MS" ]; then
      too_slow+="requests fail for $failing ms when the node $1; the limit is $FAILING_LIMIT_MS ms"$'\n'
    fi
  fi
  printf '%-74s %11s %20s\n' "  median" "$silence" "$failing"
}

# Runs both probes in the client until there is input, and prints their results on one line.
probe() {
  # shellcheck disable=SC2016 # The shell of the client expands it.
  "$ENGINE" exec -i "$CLIENT" bash -c '
    exec 4> >(bash -c "$2" probe "$4" >/tmp/failing)
    silence=$(bash -c "$1" probe "$3") || exit 1
    echo >&4 && wait $! && echo "$silence $(</tmp/failing)"
  ' probes "$(cat deploy/kind/probe.sh)" "$(cat deploy/kind/probe-flows.sh)" "$@"
}

# What the other nodes know about one that failed.
explain() {
  local node
  echo "No other node took over at $(date -u +%T). The endpoints, and the last lines of the other speakers:"
  k -n demo get endpointslices --request-timeout=5s \
    -o 'custom-columns=NODES:.endpoints[*].nodeName,READY:.endpoints[*].conditions.ready'
  for node in $(kind get nodes --name "$CLUSTER" | grep -vx "$1"); do
    echo "$node:"
    # shellcheck disable=SC2016 # The shell of the node expands it.
    "$ENGINE" exec "$node" sh -c 'cat $(ls -tr /var/log/pods/*speaker*/speaker/*.log)' | tail -n 6 | cut -d' ' -f4-
  done
}

# Whether all speakers are ready, and each worker answers for the Service. Asks the nodes
# themselves: for a while the API server believes that one which lost its power is well. With
# policy Local, a node port answers only if the node's own pod is ready and kube-proxy knows it.
# Each command needs its own `return`: in a condition, such as that of `until`, `set -e` has no effect.
ready() {
  local nodes node port
  k wait --for=condition=Ready nodes --all --timeout=1s || return 1
  k -n demo wait --for=condition=Ready pods --all --timeout=1s || return 1
  port=$(k -n demo get service echo -o 'jsonpath={.spec.ports[0].nodePort}') || return 1
  nodes=$(kind get nodes --name "$CLUSTER" | grep .) || return 1
  for node in $nodes; do
    "$ENGINE" exec "$node" curl -sf --max-time 1 http://127.0.0.1:9619/readyz || return 1
    [ "$node" = "$CLUSTER-control-plane" ] || answering "$node:$port" || return 1
  done
}

failures() {
  local too_slow="" PODS=leave
  until_true 60 "all nodes to be ready" ready
  printf '%-36s %-18s %-18s %11s %20s\n' "the announcing node" "owner" "then" "address, ms" "default Service, ms"
  # Without `-t 0`, the node would have time to shut down.
  # shellcheck disable=SC2016 # The owner is known when the command runs.
  {
    row "loses its link (network disconnect)" '"$ENGINE" network disconnect kind "$owner"' 'reconnect "$owner"'
    row "loses its power (stop)" '"$ENGINE" stop -t 0 "$owner"' '"$ENGINE" start "$owner"' "$STOP_LIMIT_MS"
    PODS=stay row "is frozen (pause)" '"$ENGINE" pause "$owner"' 'thaw "$owner"' "$PAUSE_LIMIT_MS"
  }
  [ -z "$too_slow" ] || { printf %s "$too_slow" >&2 && exit 1; }
}

down() {
  "$ENGINE" rm -f "$CLIENT" >/dev/null 2>&1 || true
  kind delete cluster --name "$CLUSTER"
}

case ${1:-} in
up) up ;;
test) failures ;;
down) down ;;
*) echo "usage: $0 up|test|down" >&2 && exit 2 ;;
esac
