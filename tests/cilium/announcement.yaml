# The Service of config/samples/service-local.yaml, announced by Cilium. FerroLB ignores its class.
apiVersion: v1
kind: Service
metadata:
  name: echo-cilium
  namespace: demo
  labels: {announcer: cilium}
spec:
  type: LoadBalancer
  loadBalancerClass: io.cilium/l2-announcer
  externalTrafficPolicy: Local
  selector:
    app.kubernetes.io/name: echo
  ports:
    - {name: http, port: 80, targetPort: http}
    - {name: udp, port: 82, targetPort: udp, protocol: UDP}
---
apiVersion: cilium.io/v2alpha1
kind: CiliumL2AnnouncementPolicy
metadata:
  name: bench
spec:
  loadBalancerIPs: true
  interfaces: [^eth0$]
  serviceSelector:
    matchLabels: {announcer: cilium}
