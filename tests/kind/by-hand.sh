#!/usr/bin/env bash
# Follows the failover of deploy/kind/README.md in the cluster of `make kind-up`, and checks its promises.
set -euo pipefail
cd "$(dirname "$0")/../.."
. tests/book.sh

kubectl() { docker exec ferrolb-control-plane kubectl --kubeconfig /etc/kubernetes/admin.conf "$@"; }
fail() { tail -n 20 "$ANSWERS" >&2 && echo "$*" >&2 && exit 1; }

follow() {
  local script
  script=$(commands deploy/kind/README.md "### $1")
  eval "$script"
}

# Usage: await_nodes SECONDS COUNT
# Waits until 20 requests in a row succeed, and that many nodes answer them.
await_nodes() {
  local end=$((SECONDS + $1))
  until tail -n 20 "$ANSWERS" | awk -v wanted="$2" '
    /node=/ { answers++; if (!seen[$NF]++) nodes++ }
    END { exit answers != 20 || nodes != wanted }'; do
    ((SECONDS < end)) || fail "after $1 s, the answers do not come from $2 nodes"
    sleep 0.5
  done
}

ANSWERS=$(mktemp)
follow 'Send requests' >"$ANSWERS" &
trap 'kill $! && rm "$ANSWERS"' EXIT
await_nodes 30 2
follow 'Pull the plug'
await_nodes 20 1
failed=$(grep -c failed "$ANSWERS" || true)
echo "$OWNER is disconnected; failed requests: $failed"
echo "the loop's last answers:" && tail -n 30 "$ANSWERS"
((failed <= 2)) || fail "the page promises at most two"
kubectl wait --for=condition=Ready "node/$OWNER" --timeout=0
follow 'Bring the node back'
await_nodes 60 2
echo "$OWNER answers again; failed requests in all: $(grep -c failed "$ANSWERS" || true)"
