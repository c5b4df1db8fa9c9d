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
