#!/usr/bin/env bash
# Usage: tools/publish.sh HOST/OWNER FOLDER
#
# Pushes the archives in FOLDER as images for all architectures, HOST/OWNER/ferrolb and ferrolb-bgp, and the
# chart as HOST/OWNER/charts/ferrolb. Writes manifest, chart and checksums to FOLDER; manifest and
# chart name the image by its digest. Prints a section for the release notes.
#
# Logs in as REGISTRY_USER with REGISTRY_PASSWORD if these are set; otherwise `docker login` counts.
set -euo pipefail
shopt -s inherit_errexit

ARCHITECTURES=(amd64 arm64)
# The image's name in the files of the repository.
PLACEHOLDER=ferrolb.local/ferrolb

checkout=$(realpath "$(dirname "$0")/..")
PATH=$checkout/target/tools:$PATH
version=$(sed -n 's/^appVersion: //p' "$checkout/deploy/helm/ferrolb/Chart.yaml")

fail() {
  echo "$*" >&2
  exit 2
}

check_input() {
  local suffix=$1 architecture archive
  # Without a dot or a port, clients would take the host for a user of their default registry.
  [[ $registry =~ ^[a-z0-9-]+[.:][a-z0-9.:-]+(/[a-z0-9._-]+)*$ ]] ||
    fail "REGISTRY is \"$registry\"; set it to a host and a path without a scheme, such as registry.example/owner"
  [[ ${REGISTRY_USER:+set} == "${REGISTRY_PASSWORD:+set}" ]] ||
    fail "only one of REGISTRY_USER and REGISTRY_PASSWORD is set; set both or neither"
  for architecture in "${ARCHITECTURES[@]}"; do
    archive=$assets/ferrolb$suffix-$architecture.tar
    [[ -f $archive ]] || fail "$archive is missing; run make release"
    [[ $(tar -xOf "$archive" manifest.json) == *"\"$PLACEHOLDER$suffix:$version\""* ]] ||
      fail "$archive is not the image of version $version; run make release"
  done
}

# Both tools read one file, which is removed at the end.
log_in() {
  export DOCKER_CONFIG=$work HELM_REGISTRY_CONFIG=$work/config.json
  printf %s "$REGISTRY_PASSWORD" | crane auth login "${registry%%/*}" --username "$REGISTRY_USER" --password-stdin
}

# Only the index gets a tag, so no tag ever leads to a single architecture.
push_image() {
  local suffix=$1 architecture archive part parts=()
  for architecture in "${ARCHITECTURES[@]}"; do
    archive=$assets/ferrolb$suffix-$architecture.tar
    part=$image$suffix@$(crane digest --tarball "$archive")
    crane push "$archive" "$part"
    parts+=(--manifest "$part")
  done
  crane index append --docker-empty-base "${parts[@]}" --tag "$image$suffix:$version"
}

# The digest is an annotation: as a value, `helm upgrade --reuse-values` would keep the old image.
push_chart() {
  local chart=$work/ferrolb options=()
  cp -r "$checkout/deploy/helm/ferrolb" "$chart"
  sed -i "s|repository: $PLACEHOLDER$|repository: $image|" "$chart/values.yaml"
  sed -i "/^annotations:$/a\\  ferrolb.io/image: $pinned" "$chart/Chart.yaml"
  sed -i "/^annotations:$/a\\  ferrolb.io/image-bgp: $pinned_bgp" "$chart/Chart.yaml"
  helm package "$chart" --destination "$assets"
  # As crane and containerd do on loopback.
  case $registry in 127.0.0.1:* | localhost:*) options=(--plain-http) ;; esac
  helm push "${options[@]}" "$assets/ferrolb-$version.tgz" "oci://$registry/charts"
}

[[ $# == 2 ]] || fail "usage: tools/publish.sh HOST/OWNER FOLDER"
# Forges allow capitals in an owner's name, and registries do not.
registry=${1,,}
registry=${registry%/}
assets=$2
image=$registry/ferrolb
check_input ""
check_input -bgp

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
if [[ -n ${REGISTRY_USER:-} ]]; then log_in >&2; fi
push_image "" >&2
push_image -bgp >&2
pinned=$image:$version@$(crane digest "$image:$version")
pinned_bgp=$image-bgp:$version@$(crane digest "$image-bgp:$version")
push_chart >&2
sed "s|image: $PLACEHOLDER:$version$|image: $pinned|" "$checkout/deploy/ferrolb.yaml" >"$assets/ferrolb.yaml"
sed "s|image: $PLACEHOLDER-bgp:$version$|image: $pinned_bgp|" "$checkout/deploy/ferrolb-bgp.yaml" >"$assets/ferrolb-bgp.yaml"
(cd "$assets" && rm -f SHA256SUMS && sha256sum -- * >"$work/sums" && mv "$work/sums" SHA256SUMS)

cat <<NOTES

### Install

Apply \`ferrolb.yaml\` of this release with kubectl, or install the chart with Helm.

- Chart: \`oci://$registry/charts/ferrolb\`, version $version
- Image (${ARCHITECTURES[*]}): \`$pinned\`
- Image for BGP, in \`ferrolb-bgp.yaml\`: \`$pinned_bgp\`
NOTES
