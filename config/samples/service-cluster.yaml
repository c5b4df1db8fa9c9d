# A Service whose external IP leads to any pod in the cluster, whichever node
# announces it (externalTrafficPolicy: Cluster, the default). It requests an IPv4
# and an IPv6 address if the cluster supports both families.
apiVersion: v1
kind: Service
metadata:
  name: echo-cluster
  namespace: demo
spec:
  type: LoadBalancer
  ipFamilyPolicy: PreferDualStack
  selector:
    app.kubernetes.io/name: echo
  ports:
    - name: http
      port: 80
      targetPort: http
    - name: tcp
      port: 81
      targetPort: tcp
    - name: udp
      port: 82
      targetPort: udp
      protocol: UDP
