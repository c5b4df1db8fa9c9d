#!/usr/bin/env bash
# Builds Cilium's agent and CNI plugin from the module in go.mod, unchanged, into target/cilium/bin.
# target/cilium/source is a link to the module, which also has the chart, the CRDs and the BPF sources.
set -euo pipefail
cd -P "$(dirname "$0")"

MODULE=github.com/cilium/cilium
work=$PWD/../../target/cilium

# No optimisation, which shortens the build: packets pass the BPF programs, not the agent.
build() {
  CGO_ENABLED=0 GOGC=400 go build -buildvcs=false -trimpath -tags osusergo \
    -gcflags 'all=-dwarf=false -N -l' -gcflags 'std=-dwarf=false' \
    -ldflags "-s -w -X $MODULE/pkg/version.ciliumVersion=$(<"$work/source/VERSION")" -o "$work/bin/$1" "$MODULE/$2"
}

mkdir -p "$work/bin"
go mod download "$MODULE"
ln -sfn "$(go list -m -f '{{.Dir}}' "$MODULE")" "$work/source"
[[ -e $work/bin/cilium-agent ]] || echo "building Cilium, which takes about 10 minutes of CPU time, only the first time"
build cilium-agent daemon
build cilium-cni plugins/cilium-cni
