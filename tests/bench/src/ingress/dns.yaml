# CoreDNS on every node, for the pods of one copy of the example.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: sites-dns}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: view}
subjects: [{kind: ServiceAccount, name: default, namespace: sites}]
---
apiVersion: v1
kind: ConfigMap
metadata: {name: dns, namespace: sites}
data:
  Corefile: |
    .:53 {
      kubernetes cluster.local
      ready
    }
---
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: dns, namespace: sites}
spec:
  selector: {matchLabels: {app: dns}}
  template:
    metadata: {labels: {app: dns}}
    spec:
      containers:
        - name: coredns
          image: ferrolb.local/coredns:1
          args: [-conf, /config/Corefile]
          resources: {requests: {cpu: 100m}}
          readinessProbe: {httpGet: {path: /ready, port: 8181}, periodSeconds: 2}
          volumeMounts: [{name: config, mountPath: /config}]
      volumes: [{name: config, configMap: {name: dns}}]
---
apiVersion: v1
kind: Service
metadata: {name: dns, namespace: sites}
spec:
  selector: {app: dns}
  ports: [{name: udp, port: 53, protocol: UDP}, {name: tcp, port: 53}]
