#!/usr/bin/env bash
# Runs deploy/kind/kind.sh as a user does, on a Debian machine that reaches no image registry: with
# Debian's container engine, started in a network namespace of its own, and with a node image of
# Debian packages and the lab's Kubernetes. Removes everything at the end, except for the node
# image in target/kind. Needs root and what `make kind-check` builds.
set -euo pipefail
cd "$(dirname "$0")/../.."

WORK=$PWD/target/kind
NAMESPACE=ferrolb-kind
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

trap stop_engine EXIT
stop_engine
start_engine --add-runtime limited="$PWD/tests/kind/runtime.sh" --default-runtime limited
KIND_IMAGE=$(tests/kind/node-image.sh)
export KIND_IMAGE
# A run that failed has left its cluster behind.
inside deploy/kind/kind.sh down
create_cluster
inside deploy/kind/kind.sh up
inside deploy/kind/kind.sh test
inside deploy/kind/kind.sh down
