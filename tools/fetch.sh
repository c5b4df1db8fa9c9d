#!/usr/bin/env bash
# Provides a program at the given path, such as target/tools/helm, and installs nothing on the
# machine. Takes it from conda-forge if `micromamba` is on PATH; otherwise compiles it, or unpacks
# Debian's package.
set -euo pipefail
cd "$(dirname "$0")/.."

program=$(realpath --canonicalize-missing --no-symlinks "$1")
name=$(basename "$program")
# Each source puts the program into bin below this folder.
prefix=$program.d

from_conda() {
  command -v micromamba >/dev/null || return 1
  micromamba create --yes --quiet --channel conda-forge --prefix "$prefix" "$1"
}

# Unoptimised: compiling these tools takes far longer than running them.
from_crate() { CARGO_PROFILE_DEV_DEBUG=false cargo install --debug --locked --root "$prefix" "$1"; }

from_go_package() { CGO_ENABLED=0 GOBIN=$prefix/bin go install -trimpath "$1"; }

# From the first of these packages that the distribution has.
from_debian() {
  local package
  apt-cache show "${@: -1}" >/dev/null 2>&1 || apt-get update -qq
  mkdir -p "$prefix/bin"
  for package in "$@"; do
    if (cd "$prefix" && apt-get download -qq "$package" 2>/dev/null); then
      dpkg-deb --fsys-tarfile "$prefix"/*.deb | tar -xC "$prefix/bin" --strip-components=3 "./usr/bin/$name"
      rm "$prefix"/*.deb
      return
    fi
  done
  echo "cannot download $name from any of the packages $*; run apt-get update and try again" >&2
  return 1
}

# Each source gives the newest version that it has, and conda-forge is often behind.
rm -rf "$program" "$prefix"
case $name in
cargo-cyclonedx) from_crate cargo-cyclonedx@0.5.10 ;;
cargo-deny) from_conda cargo-deny=0.19.0 || from_crate cargo-deny@0.22.3 ;;
mdbook) from_conda mdbook=0.5.2 || from_crate mdbook@0.5.4 ;;
helm) from_conda kubernetes-helm=4.2.0 || from_go_package helm.sh/helm/v4/cmd/helm@v4.3.3 ;;
# The chart must work with this major version too.
helm3) name=helm && { from_conda kubernetes-helm=3.19.0 || from_go_package helm.sh/helm/v3/cmd/helm@v3.22.2; } ;;
kustomize) from_conda kustomize=5.8.1 || from_go_package sigs.k8s.io/kustomize/kustomize/v5@v5.8.3 ;;
crane) from_conda crane=0.21.6 || from_go_package github.com/google/go-containerregistry/cmd/crane@v0.22.1 ;;
docker-registry) from_debian docker-registry ;;
shellcheck) from_conda shellcheck=0.11.0 || from_debian shellcheck ;;
# A package of its own since Debian 13. Installing `prometheus` would start a server.
promtool) from_debian promtool prometheus ;;
# The oldest version that the chart accepts.
kube-apiserver)
  oldest=$(sed -nE 's/^kubeVersion: ">=([0-9]+\.[0-9]+).*/\1/p' deploy/helm/ferrolb/Chart.yaml)
  from_conda "kubernetes-server=$oldest" || { echo "cannot get Kubernetes $oldest from conda-forge; put micromamba on PATH" >&2 && exit 1; }
  ;;
*) echo "no source is known for $name" >&2 && exit 2 ;;
esac
ln -s "$(basename "$prefix")/bin/$name" "$program"
# Packages keep the time of their build, and make would take the program for outdated.
touch "$program"
