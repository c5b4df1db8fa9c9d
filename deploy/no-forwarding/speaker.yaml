apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: ferrolb-speaker
  namespace: ferrolb-system
spec:
  template:
    metadata:
      annotations:
        kubectl.kubernetes.io/default-container: null
    spec:
      containers:
        - name: speaker
          env:
            - {name: FERROLB_FORWARDER_SOCKET, $patch: delete}
          volumeMounts:
            - {mountPath: /run/forwarder, $patch: delete}
        - {name: forwarder, $patch: delete}
      volumes:
        - {name: forwarder, $patch: delete}
