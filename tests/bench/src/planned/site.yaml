apiVersion: apps/v1
kind: Deployment
metadata: {name: chat, namespace: sites}
spec:
  replicas: 3
  selector: {matchLabels: {site: chat}}
  template:
    metadata: {labels: {site: chat}}
    spec:
      automountServiceAccountToken: false
      topologySpreadConstraints:
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: DoNotSchedule
          nodeTaintsPolicy: Honor
          labelSelector: {matchLabels: {site: chat}}
          matchLabelKeys: [pod-template-hash]
      containers:
        - name: chat
          image: ferrolb.local/visitors:1
          args: [-kind=server, "-address=:8080"]
          env: [{name: NODE_NAME, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}]
          resources: {requests: {cpu: 100m}}
          readinessProbe: {httpGet: {path: /, port: 8080}, periodSeconds: 2}
