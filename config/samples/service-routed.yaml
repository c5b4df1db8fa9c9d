# A Service with an address of the pool in bgp.yaml. Each node that has one of its pods exports a route.
apiVersion: v1
kind: Service
metadata:
  name: routed
  namespace: demo
  annotations:
    ferrolb.io/loadBalancerIPs: 10.90.0.1
spec:
  type: LoadBalancer
  externalTrafficPolicy: Local
  selector:
    app.kubernetes.io/name: echo
  ports:
    - {name: http, port: 80, targetPort: http}
