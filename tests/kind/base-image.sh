#!/usr/bin/env bash
# Usage: tests/kind/base-image.sh rust|user
#
# Makes an image for `make kind-check`, unless the engine has it, and prints its name.
#   rust  replaces the official Rust image: Debian, this machine's Rust, and the crates of Cargo.lock,
#         because the engine has no network.
#   user  is a machine without Rust: Debian with make and Docker's client.
set -euo pipefail
cd "$(dirname "$0")/../.."

ROOT=$PWD/target/kind/root

rust() {
  local host sysroot toolchain cargo=$ROOT/usr/local/cargo
  host=$(rustc --print host-tuple)
  sysroot=$(rustc --print sysroot)
  toolchain=$ROOT/usr/local/rustup/toolchains/${sysroot##*/}
  rustup target add "${host%-gnu}-musl"
  mmdebstrap --quiet --variant=minbase --include=ca-certificates,gcc,libc6-dev bookworm "$ROOT"
  mkdir -p "$toolchain" "$cargo/bin"
  cp -a "$sysroot"/{bin,lib} "$toolchain/"
  cp "$(command -v rustup)" "$cargo/bin/"
  ln -s rustup "$cargo/bin/cargo"
  ln -s rustup "$cargo/bin/rustc"
  cargo vendor --locked --quiet "$cargo/vendor"
  cat >"$cargo/config.toml" <<'TOML'
source.crates-io.replace-with = "vendored"
source.vendored.directory = "/usr/local/cargo/vendor"
TOML
  import --change "ENV RUSTUP_HOME=/usr/local/rustup CARGO_HOME=/usr/local/cargo RUSTUP_TOOLCHAIN=${sysroot##*/}" \
    --change 'ENV PATH=/usr/local/cargo/bin:/usr/sbin:/usr/bin'
}

# Debian 13, because Debian 12 has no buildx.
user() {
  mmdebstrap --quiet --variant=minbase --include=docker-buildx,docker-cli,make trixie "$ROOT"
  import
}

import() { tar -C "$ROOT" --numeric-owner --exclude='./dev/*' -c . | docker import "$@" - "$NAME" >/dev/null; }

case ${1:-} in
rust) inputs=$(rustc --version && cat Cargo.lock) ;;
user) inputs= ;;
*) echo "usage: $0 rust|user" >&2 && exit 2 ;;
esac
NAME=ferrolb.local/kind-$1:$(cat tests/kind/base-image.sh - <<<"$inputs" | sha256sum | cut -c1-12)

if ! docker image inspect "$NAME" >/dev/null 2>&1; then
  echo "making the image $NAME" >&2
  rm -rf "$ROOT"
  "$1" >&2
  rm -rf "$ROOT"
fi
echo "$NAME"
