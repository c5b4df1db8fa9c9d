# Scrapes all programs. If your Prometheus selects PodMonitors by label, add that label, as
# overlays/monitoring does.
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: ferrolb
  namespace: ferrolb-system
  labels:
    app.kubernetes.io/name: ferrolb
spec:
  selector:
    matchLabels:
      app.kubernetes.io/name: ferrolb
  podMetricsEndpoints:
    - port: http
      # The node of each series, for "which node announces?".
      relabelings:
        - sourceLabels: [__meta_kubernetes_pod_node_name]
          targetLabel: node
