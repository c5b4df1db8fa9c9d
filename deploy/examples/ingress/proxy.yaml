# Traefik on every node, and the Service that gives it an address on the LAN. Skip this file if your
# cluster has an Ingress controller, as k3s does.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: traefik
  namespace: sites
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: sites-traefik
rules:
  - apiGroups: [""]
    resources: [nodes, secrets, services]
    verbs: [get, list, watch]
  - apiGroups: [discovery.k8s.io]
    resources: [endpointslices]
    verbs: [list, watch]
  - apiGroups: [networking.k8s.io]
    resources: [ingressclasses, ingresses]
    verbs: [get, list, watch]
  - apiGroups: [networking.k8s.io]
    resources: [ingresses/status]
    verbs: [update]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: sites-traefik
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: sites-traefik
subjects:
  - kind: ServiceAccount
    name: traefik
    namespace: sites
---
apiVersion: networking.k8s.io/v1
kind: IngressClass
metadata:
  name: traefik
spec:
  controller: traefik.io/ingress-controller
---
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: traefik
  namespace: sites
spec:
  selector:
    matchLabels: {app.kubernetes.io/name: traefik}
  template:
    metadata:
      labels: {app.kubernetes.io/name: traefik}
    spec:
      serviceAccountName: traefik
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: traefik
          # Traefik, as the lab packs it. In your cluster: traefik:v3.7
          image: ferrolb.local/traefik:1
          args:
            - --entrypoints.web.address=:8000
            - --providers.kubernetesingress.namespaces=sites
            # Copies the Service's address to each Ingress, where ExternalDNS reads it.
            - --providers.kubernetesingress.ingressendpoint.publishedservice=sites/traefik
            - --ping
            - --global.checknewversion=false
          ports: [{name: http, containerPort: 8000}]
          resources: {requests: {cpu: 100m}}
          readinessProbe:
            httpGet: {path: /ping, port: 8080}
            periodSeconds: 2
          # Serve until all nodes know that this pod ends.
          lifecycle: {preStop: {sleep: {seconds: 3}}}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
---
apiVersion: v1
kind: Service
metadata:
  name: traefik
  namespace: sites
  # Traefik's chart sets this label too. FerroLB recognises the proxy by the label.
  labels: {app.kubernetes.io/name: traefik}
spec:
  type: LoadBalancer
  selector: {app.kubernetes.io/name: traefik}
  ports: [{port: 80, targetPort: http}]
