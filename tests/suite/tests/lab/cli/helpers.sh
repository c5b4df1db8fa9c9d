# shellcheck shell=bash
# Functions for questions.yaml, verdicts.yaml and the commands in the book.

# The book tells the reader to run these on a client.
client() { command ip netns exec "$LAB_CLIENT" "$@"; }
curl() { client curl --silent --show-error --max-time 3 "$@"; }
# arping also fails if a unicast announcement adds a reply.
arping() { { client arping "$@" || true; } | grep --context=9 'reply from'; }

on_lan() { ip netns exec "$LAB_LAN" "$@"; }
on_node_3() { ip netns exec "$LAB_NODE_3_NS" "$@"; }

# Runs the plugin on the client, from where a drill reaches the Services.
from_client() { client kubectl ferrolb --server=https://10.77.0.10:6443 "$@"; }

# Creates a Service. Arguments: name, annotations, label of the pods, traffic policy.
expose() {
  kubectl apply -f - <<END
apiVersion: v1
kind: Service
metadata: {name: $1, namespace: demo, labels: {question: "yes"}, annotations: {${2:-}}}
spec:
  type: LoadBalancer
  externalTrafficPolicy: ${4:-Cluster}
  selector: {${3:-app.kubernetes.io/name: echo}}
  ports: [{port: 80, targetPort: 8080}]
END
}

announced() { kubectl -n demo wait "service/$1" --for=condition=ferrolb.io/Announced --timeout=60s; }

# Creates one of MetalLB's resources. Arguments: kind, namespace, name, fields of the spec.
resource() {
  printf 'apiVersion: metallb.io/v1beta1\nkind: %s\nmetadata: {namespace: %s, name: %s}\nspec: {%s}\n' "$@" | kubectl apply -f -
}

# Creates the Service web with policy Local and a pod on node-2 alone.
expose_on_node_2() {
  kubectl -n demo label pods --field-selector=spec.nodeName=node-2 --overwrite only=here
  expose web "" "only: here" Local
  announced web
}

# Creates the Service web at 10.77.0.245. Arguments: more annotations, label of the pods, traffic policy.
web() { expose web "ferrolb.io/loadBalancerIPs: 10.77.0.245, ${1:-}" "${@:2}"; }
working_web() { web "$@" && announced web; }

system() { kubectl -n ferrolb-system "$@"; }
gone() { system wait pods -l "app.kubernetes.io/component=$1" --for=delete --timeout=60s; }
stop_controllers() { system scale deployment/ferrolb-controller --replicas=0 && gone controller; }
start_controllers() { system scale deployment/ferrolb-controller --replicas=2; }
select_speakers() { system patch daemonset/ferrolb-speaker -p "spec: {template: {spec: {nodeSelector: {absent: $1}}}}"; }
stop_speakers() { select_speakers label && gone speaker; }
start_speakers() { select_speakers null; }

clean_up() { kubectl -n demo delete services -l question; }
