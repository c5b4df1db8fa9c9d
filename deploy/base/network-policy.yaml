# Other pods reach only the port of metrics and /state. Speakers are on the host network,
# to which network policies do not apply.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: ferrolb-controller
  namespace: ferrolb-system
  labels: &labels
    app.kubernetes.io/name: ferrolb
    app.kubernetes.io/component: controller
spec:
  podSelector:
    matchLabels: *labels
  policyTypes: [Ingress, Egress]
  # Under a default-deny policy, the controller must still reach the API server and the kubelets. Their
  # addresses and the API server's port differ between clusters.
  egress:
    - {}
  ingress:
    - ports:
        - port: http
