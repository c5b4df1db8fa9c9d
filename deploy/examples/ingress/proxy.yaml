# HAProxy on every node, which passes each request on by its host name, and the Service that gives
# it an address on the LAN. Apply sites.yaml first: a pod learns the addresses of the Services that
# exist when it starts.
apiVersion: v1
kind: ConfigMap
metadata:
  name: proxy
  namespace: sites
data:
  haproxy.cfg: |
    global
        log stdout format raw local0
        maxconn 1000
    defaults
        mode http
        log global
        option httplog
        # Log only requests that failed.
        option dontlog-normal
        timeout client 30s
        timeout server 30s
        timeout connect 5s
        retries 0
    frontend sites
        bind :8080
        use_backend shop if { req.hdr(host),field(1,:) -i shop.example.test }
        use_backend wiki if { req.hdr(host),field(1,:) -i wiki.example.test }
    backend shop
        server shop "${SHOP_SERVICE_HOST}:80"
    backend wiki
        server wiki "${WIKI_SERVICE_HOST}:80"
    frontend ready
        bind :8404
        monitor-uri /ready
---
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: proxy
  namespace: sites
spec:
  selector:
    matchLabels: {app: proxy}
  template:
    metadata:
      labels: {app: proxy}
    spec:
      automountServiceAccountToken: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: haproxy
          # Debian's HAProxy, as the lab packs it. In your cluster: haproxy:3.2
          image: ferrolb.local/haproxy:1
          command: [haproxy, -f, /etc/haproxy/haproxy.cfg]
          readinessProbe:
            httpGet: {path: /ready, port: 8404}
            periodSeconds: 1
          # Serve until all nodes know that this pod ends.
          lifecycle: {preStop: {sleep: {seconds: 3}}}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - name: config
              mountPath: /etc/haproxy
      volumes:
        - name: config
          configMap: {name: proxy}
---
apiVersion: v1
kind: Service
metadata:
  name: proxy
  namespace: sites
  annotations:
    # ExternalDNS reads the first up to version 0.21, the second from 0.22 on.
    external-dns.alpha.kubernetes.io/hostname: shop.example.test,wiki.example.test
    external-dns.kubernetes.io/hostname: shop.example.test,wiki.example.test
spec:
  type: LoadBalancer
  selector: {app: proxy}
  ports: [{port: 80, targetPort: 8080}]
