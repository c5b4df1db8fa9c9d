#!/usr/bin/env bash
# Provides Go in target/go, unless the Go on PATH is new enough. That older Go downloads the
# toolchain as a module, and verifies it as it does every module. Debian 12's Go is too old to
# switch toolchains by itself.
set -euo pipefail
cd "$(dirname "$0")/.."

VERSION=1.27.5
export GOTOOLCHAIN=local
PATH=$PWD/target/go/bin:$PATH

needed=$(sed -n 's/^go /go/p' tests/*/go.mod | sort --version-sort | tail -n 1)
installed=$(go env GOVERSION)
if printf '%s\n' "$needed" "$installed" | sort --version-sort --check=quiet; then exit; fi

echo "downloading Go $VERSION into target/go, because $installed is older than $needed"
mkdir -p target
work=$(mktemp -d -p "$PWD/target")
trap 'rm -rf "$work"' EXIT
module=golang.org/toolchain@v0.0.1-go$VERSION.linux-$(go env GOHOSTARCH)
GOMODCACHE=$work go mod download -modcacherw "$module"
# A module has no executable files, and no further go.mod.
chmod -R +x "$work/$module"/{bin,pkg/tool}
find "$work/$module" -name _go.mod | while read -r file; do cp "$file" "${file%_go.mod}go.mod"; done
rm -rf target/go
mv "$work/$module" target/go
