apiVersion: v1
kind: Service
metadata:
  name: ferrolb-api
  namespace: ferrolb-system
  annotations:
    # A free address of your LAN. For IPv6, also add `ipFamilies: [IPv6]` to the spec.
    ferrolb.io/loadBalancerIPs: 192.168.1.239
spec:
  type: LoadBalancer
  # Keeps k3s's ServiceLB away, which would capture port 6443 of every node. Kubernetes cannot add a
  # class to an existing Service: delete this line if yours has none.
  loadBalancerClass: ferrolb.io/api-server
  externalTrafficPolicy: Local
  allocateLoadBalancerNodePorts: false
  ports:
    # The port named api leads to the API server. Any further port, such as RKE2's 9345, leads to
    # the same port on the API server's node.
    - {name: api, port: 6443}
