#!/usr/bin/env bash
# Runs `make kind-up`, `make kind-test` and `make kind-down` as a user without Rust and without root, so that
# the Dockerfile builds the images. In between, runs `make kind-up` with the machine's Rust too, and compares
# the images. Needs no image registry: the container engine is Debian's, in a network namespace of its own,
# and all images consist of local files and Debian's packages. Removes everything at the end, except for
# those images in target/kind. Needs root and what `make kind-check` builds.
#
# Also follows the book to fail a node by hand, push the image and export the plugin. poweroff.sh shuts a node
# down through its systemd.
set -euo pipefail
cd "$(dirname "$0")/../.."

WORK=$PWD/target/kind
NAMESPACE=ferrolb-kind
VERSION=$(sed -n 's/^version = "\(.*\)"$/\1/p' Cargo.toml)
. tests/book.sh
. tests/engine.sh
export PATH=$WORK/bin:$PATH
# kind passes proxies on to the nodes.
unset HTTP_PROXY HTTPS_PROXY http_proxy https_proxy
export KUBECONFIG=$WORK/kubeconfig

# The user's cluster, but without the parts that would need more images: CoreDNS, and kind's own
# pod network.
create_cluster() {
  cat deploy/kind/cluster.yaml - >"$WORK/cluster.yaml" <<'YAML'
  - |
    kind: ClusterConfiguration
    apiVersion: kubeadm.k8s.io/v1beta4
    dns: {disabled: true}
networking: {disableDefaultCNI: true, kubeProxyMode: nftables}
YAML
  inside kind create cluster --image "$KIND_IMAGE" --config "$WORK/cluster.yaml"
  connect_pods
}

k() { docker exec -i ferrolb-control-plane kubectl --kubeconfig /etc/kubernetes/admin.conf "$@"; }

# A bridge on each node, and routes between them, which a unit of the node restores after a start.
connect_pods() {
  local node pods
  local nodes='{range .items[*]}{.metadata.name} {.status.addresses[0].address} {.spec.podCIDR}{"\n"}{end}'
  until [ "$(k get nodes -o "jsonpath=$nodes" | awk 'NF == 3' | tee "$WORK/nodes" | wc -l)" = 3 ]; do sleep 0.2; done
  while read -r node _ pods; do
    docker exec -i "$node" tee /etc/cni/net.d/10-pods.conflist >/dev/null <<JSON
{"cniVersion": "1.0.0", "name": "pods", "plugins": [{"type": "bridge", "bridge": "cni0", "isGateway": true,
  "hairpinMode": true, "ipam": {"type": "host-local", "ranges": [[{"subnet": "$pods"}]], "routes": [{"dst": "0.0.0.0/0"}]}}]}
JSON
    awk -v me="$node" '$1 != me { print "route replace", $3, "via", $2 }' "$WORK/nodes" |
      docker exec -i "$node" tee /kind/routes >/dev/null
    docker exec "$node" systemctl start pod-routes </dev/null
  done <"$WORK/nodes"
}

# Runs a command in the checkout, in a container that has only make, kind and Docker's client. The checkout
# is read-only there.
as_user() {
  docker run --rm --network host --user 1000:1000 --group-add "$(stat --format %g "$WORK/docker.sock")" \
    --env HOME=/tmp --env RUST_IMAGE --volume "$WORK/docker.sock:/var/run/docker.sock" \
    --volume "$WORK/bin/kind:/usr/local/bin/kind:ro" --volume "$PWD:/ferrolb:ro" --workdir /ferrolb \
    "$USER_IMAGE" "$@"
}

# The settings of an image, and the mode, owner and path of each file.
describe() {
  local container
  docker image inspect "$1" | jq '.[0] | [.Architecture, .Config.User, .Config.Entrypoint, .Config.WorkingDir]'
  # The container is never started, so the command does not matter.
  container=$(docker create "$1" /none)
  docker export "$container" | tar --list --verbose --numeric-owner | awk '{ print $1, $2, $6 }'
  docker rm "$container" >/dev/null
}

# The Dockerfile and tools/image give the same image, except for how the programs are optimised.
compare_images() {
  local archive name
  for archive in target/images/quick/{ferrolb,ferrolb-echo}.tar; do
    name=$(tar --extract --to-stdout --file "$archive" manifest.json | jq --raw-output '.[0].RepoTags[0]')
    describe "$name" >"$WORK/built.txt"
    docker load --quiet --input "$archive" >/dev/null
    describe "$name" >"$WORK/loaded.txt"
    diff --unified "$WORK/built.txt" "$WORK/loaded.txt"
  done
}

# Replaces the pods, so that they run the images that were loaded last.
restart_pods() {
  local workload
  for workload in deployment/ferrolb-controller daemonset/ferrolb-speaker; do
    k -n ferrolb-system rollout restart "$workload"
    k -n ferrolb-system rollout status "$workload" --timeout=180s
  done
}

# The book's commands, with the local Rust image.
docker_commands() { commands "$@" | sed "s#docker build#& --build-arg RUST_IMAGE=$RUST_IMAGE#"; }

push_image() (
  host=127.0.0.1:5000
  echo "{version: 0.1, storage: {inmemory: {}}, http: {addr: '$host'}}" >"$WORK/registry.yaml"
  nsenter --net="/run/netns/$NAMESPACE" target/tools/docker-registry serve "$WORK/registry.yaml" &>"$WORK/registry.log" &
  trap 'kill $!' EXIT
  # The second block of that section needs Rust; `make publish-check` covers it.
  as_user bash -euc "$(docker_commands docs/install.md '### With a registry' | sed "/^make /d; s/registry.example/$host/")"
  inside curl --silent --fail "http://$host/v2/ferrolb/tags/list" | grep -F "\"$VERSION\""
)

# The user's checkout is read-only, so the file goes to another folder.
export_plugin() {
  as_user bash -euc "$(docker_commands docs/install.md '## The kubectl plugin' | sed -n 's#--output \.#--output /tmp/plugin#p')
    /tmp/plugin/kubectl-ferrolb --version" | grep -F "$VERSION"
}

trap stop_engine EXIT
stop_engine
start_engine --add-runtime limited="$PWD/tests/kind/runtime.sh" --default-runtime limited
KIND_IMAGE=$(tests/kind/node-image.sh)
RUST_IMAGE=$(tests/kind/base-image.sh rust)
USER_IMAGE=$(tests/kind/base-image.sh user)
export KIND_IMAGE RUST_IMAGE
# A run that failed has left its cluster behind.
inside deploy/kind/kind.sh down
create_cluster
as_user make kind-up
tests/kind/by-hand.sh
as_user make kind-test
tests/kind/poweroff.sh
rm -rf target/images/quick
inside deploy/kind/kind.sh up
restart_pods
compare_images
as_user make kind-down
push_image
export_plugin
