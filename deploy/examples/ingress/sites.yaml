# Two web sites that answer with the names of their pod and node. Put your own in their place.
apiVersion: v1
kind: Namespace
metadata:
  name: sites
---
apiVersion: v1
kind: Service
metadata:
  name: shop
  namespace: sites
spec:
  selector: {site: shop}
  ports: [{port: 80, targetPort: 8080}]
---
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: shop
  namespace: sites
spec:
  selector:
    matchLabels: {site: shop}
  template:
    metadata:
      labels: {site: shop}
    spec:
      automountServiceAccountToken: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: site
          image: ferrolb.local/ferrolb-echo:0.9.0
          env:
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: NODE_NAME
              valueFrom: {fieldRef: {fieldPath: spec.nodeName}}
          resources: {requests: {cpu: 100m}}
          readinessProbe:
            httpGet: {path: /healthz, port: 8080}
            periodSeconds: 1
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
---
apiVersion: v1
kind: Service
metadata:
  name: wiki
  namespace: sites
spec:
  selector: {site: wiki}
  ports: [{port: 80, targetPort: 8080}]
---
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: wiki
  namespace: sites
spec:
  selector:
    matchLabels: {site: wiki}
  template:
    metadata:
      labels: {site: wiki}
    spec:
      automountServiceAccountToken: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: site
          image: ferrolb.local/ferrolb-echo:0.9.0
          env:
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: NODE_NAME
              valueFrom: {fieldRef: {fieldPath: spec.nodeName}}
          resources: {requests: {cpu: 100m}}
          readinessProbe:
            httpGet: {path: /healthz, port: 8080}
            periodSeconds: 1
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: shop
  namespace: sites
spec:
  ingressClassName: traefik
  rules:
    - host: shop.example.test
      http:
        paths:
          - path: /
            pathType: Prefix
            backend: {service: {name: shop, port: {number: 80}}}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: wiki
  namespace: sites
spec:
  ingressClassName: traefik
  rules:
    - host: wiki.example.test
      http:
        paths:
          - path: /
            pathType: Prefix
            backend: {service: {name: wiki, port: {number: 80}}}
