# Two web sites that answer with the names of their pod and node. Put your own in their place:
# the proxy needs only the Services.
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
          image: ferrolb.local/ferrolb-echo:0.3.0
          env:
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: NODE_NAME
              valueFrom: {fieldRef: {fieldPath: spec.nodeName}}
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
          image: ferrolb.local/ferrolb-echo:0.3.0
          env:
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: NODE_NAME
              valueFrom: {fieldRef: {fieldPath: spec.nodeName}}
          readinessProbe:
            httpGet: {path: /healthz, port: 8080}
            periodSeconds: 1
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
