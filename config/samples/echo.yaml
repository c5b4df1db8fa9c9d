# A workload that answers with the names of its pod and node: HTTP on 8080, TCP on
# 8081, UDP on 8082. A DaemonSet, so that every node has exactly one such pod.
apiVersion: v1
kind: Namespace
metadata:
  name: demo
---
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: echo
  namespace: demo
  labels:
    app.kubernetes.io/name: echo
spec:
  selector:
    matchLabels:
      app.kubernetes.io/name: echo
  template:
    metadata:
      labels:
        app.kubernetes.io/name: echo
    spec:
      automountServiceAccountToken: false
      terminationGracePeriodSeconds: 5
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        seccompProfile:
          type: RuntimeDefault
      containers:
        - name: echo
          image: ferrolb.local/ferrolb-echo:0.9.0
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            - name: NODE_NAME
              valueFrom:
                fieldRef:
                  fieldPath: spec.nodeName
            # Keep serving for a moment after SIGTERM, until every node has removed
            # this endpoint.
            - name: ECHO_DRAIN_SECONDS
              value: "1"
          ports:
            - name: http
              containerPort: 8080
            - name: tcp
              containerPort: 8081
            - name: udp
              containerPort: 8082
              protocol: UDP
          readinessProbe:
            httpGet:
              path: /healthz
              port: http
            periodSeconds: 1
          resources:
            requests:
              cpu: 10m
              memory: 16Mi
            limits:
              memory: 32Mi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
