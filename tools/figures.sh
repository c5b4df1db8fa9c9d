#!/usr/bin/env bash
# Usage: tools/figures.sh BENCH
#
# Measures the README's power cut with the program BENCH (ferrolb-bench), and draws the README's chart.
set -euo pipefail
cd "$(dirname "$0")/.."

bench=$1
figures=docs/pictures/failed-requests

machine() {
  local processor memory
  processor=$(lscpu | sed -n 's/^Model name: *//p')
  memory=$(free --gibi | awk '/^Mem:/ { print $2 }')
  echo "machine: $processor, $(nproc) cores, $memory GiB, Linux $(uname -r | cut -d. -f1,2)"
  echo "build: $(git rev-parse --short HEAD), profile dist, static"
}

# The stored figures change only after a complete run.
output=$(
  machine && echo && "$bench" ingress
)
tee "$figures.txt" <<<"$output"
tools/chart.sh <"$figures.txt" >"$figures.svg"
