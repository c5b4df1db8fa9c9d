# A third site on every node, which speaks HTTP/2 and WebSocket.
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: chat, namespace: sites}
spec:
  selector: {matchLabels: {site: chat}}
  template:
    metadata: {labels: {site: chat}}
    spec:
      automountServiceAccountToken: false
      containers:
        - name: site
          image: ferrolb.local/visitors:1
          args: [-kind=server, "-address=:8080"]
          env: [{name: NODE_NAME, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}]
          resources: {requests: {cpu: 100m}}
          readinessProbe: {httpGet: {path: /, port: 8080}, periodSeconds: 2}
---
apiVersion: v1
kind: Service
metadata: {name: chat, namespace: sites}
spec:
  selector: {site: chat}
  ports: [{port: 80, targetPort: 8080}]
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: chat, namespace: sites}
spec:
  ingressClassName: traefik
  rules:
    - host: chat.example.test
      http:
        paths: [{path: /, pathType: Prefix, backend: {service: {name: chat, port: {number: 80}}}}]
