# Bind this to accounts that may read /state of controller and speakers over the network, and the metrics that
# name Services. An account that may use `kubectl port-forward` needs no binding.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: ferrolb-state-reader
rules:
  - nonResourceURLs: [/state, /metrics]
    verbs: [get]
