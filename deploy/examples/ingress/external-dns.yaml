# ExternalDNS, which writes the host names of Ingresses to a DNS server by dynamic
# updates (RFC 2136). Needs the namespace external-dns, and in it the Secret dns-key with the
# secret of the key in zone.conf.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: external-dns
  namespace: external-dns
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: external-dns
rules:
  - apiGroups: [networking.k8s.io]
    resources: [ingresses]
    verbs: [get, list, watch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: external-dns
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: external-dns
subjects:
  - kind: ServiceAccount
    name: external-dns
    namespace: external-dns
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: external-dns
  namespace: external-dns
spec:
  # Two would write the same records.
  strategy: {type: Recreate}
  selector:
    matchLabels: {app: external-dns}
  template:
    metadata:
      labels: {app: external-dns}
    spec:
      serviceAccountName: external-dns
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: external-dns
          # Version 0.21, as the lab builds it. In your cluster: the image of the project.
          image: ferrolb.local/external-dns:1
          args:
            - --source=ingress
            # Publish a change at once, not at the next full minute.
            - --events
            - --provider=rfc2136
            - --rfc2136-host=10.77.0.1
            - --rfc2136-port=53
            - --rfc2136-zone=example.test
            - --rfc2136-tsig-keyname=external-dns
            - --rfc2136-tsig-secret-alg=hmac-sha256
            # Read the zone, to delete the names of deleted Ingresses.
            - --rfc2136-tsig-axfr
            - --rfc2136-min-ttl=60s
            - --domain-filter=example.test
            # Marks its records; another name for each cluster that writes to the zone.
            - --txt-owner-id=my-cluster
          env:
            - name: EXTERNAL_DNS_RFC2136_TSIG_SECRET
              valueFrom: {secretKeyRef: {name: dns-key, key: secret}}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
