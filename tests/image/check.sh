#!/usr/bin/env bash
# Runs the image of each architecture with Debian's container engine. What has to hold is in
# tests/suite/tests/image. Needs root and what `make image-check` builds.
set -euo pipefail
cd "$(dirname "$0")/../.."

WORK=$PWD/target/image-check
NAMESPACE=ferrolb-image
. tests/engine.sh

# The network of the speaker. The other end has a name that speakers leave out.
connect() {
  ip -n $NAMESPACE link add eth0 type veth peer name veth0
  ip -n $NAMESPACE address add 192.0.2.1/24 dev eth0
  ip -n $NAMESPACE link set eth0 up
  ip -n $NAMESPACE link set veth0 up
}

trap stop_engine EXIT
stop_engine
start_engine
connect
# Built here, because nothing can be downloaded inside.
cargo test --workspace --test image --locked --no-run
inside cargo test --workspace --test image --locked --offline
echo "Sizes in bytes:"
for archive in target/images/ferrolb-{amd64,arm64}.tar; do
  layer=$(tar --extract --to-stdout --file "$archive" manifest.json | jq --raw-output '.[0].Layers[0]')
  tar --extract --to-stdout --file "$archive" "$layer" | tar --list --verbose |
    awk -v file="$archive" '/ferrolb-/ { print file, $6, $3 }'
done
