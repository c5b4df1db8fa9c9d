# A Service whose external IP leads only to pods on the node that announces it
# (externalTrafficPolicy: Local); the pod sees the client's address.
apiVersion: v1
kind: Service
metadata:
  name: echo
  namespace: demo
spec:
  type: LoadBalancer
  externalTrafficPolicy: Local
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
