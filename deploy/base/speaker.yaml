# A speaker on every node. It has no CPU limit on purpose: a throttled speaker
# answers late and stops answering when it detects the stall. With a memory limit, it
# would ignore the Services that do not fit.
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: ferrolb-speaker
  namespace: ferrolb-system
  labels: &labels
    app.kubernetes.io/name: ferrolb
    app.kubernetes.io/component: speaker
spec:
  selector:
    matchLabels: *labels
  # A release that starts and fails soon after stops the rollout too.
  minReadySeconds: 5
  updateStrategy:
    type: RollingUpdate
    rollingUpdate:
      # Rounded up, so two of three nodes: one that is down counts too, and would stop the rollout
      # if it were one at a time. Of two nodes it is one, since a speaker that restarts needs another
      # to answer for it. A release that does not start gets no further than this.
      maxUnavailable: 34%
  template:
    metadata:
      labels: *labels
      annotations:
        # Speakers of 0.2.0 look for this on their peers during a rollout.
        ferrolb.io/gossip-format: "2"
        kubectl.kubernetes.io/default-container: speaker
    spec:
      serviceAccountName: ferrolb-speaker
      hostNetwork: true
      priorityClassName: system-node-critical
      nodeSelector:
        kubernetes.io/os: linux
      affinity:
        nodeAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            nodeSelectorTerms:
              - matchExpressions:
                  # Virtual nodes have no LAN, but some claim to run Linux.
                  - {key: type, operator: NotIn, values: [virtual-kubelet]}
      # Time to hand over its IPs; it exits as soon as that is done.
      terminationGracePeriodSeconds: 15
      tolerations:
        - operator: Exists
      securityContext:
        # Without privilege escalation, an added capability is effective only for root.
        runAsUser: 0
        runAsGroup: 0
        seccompProfile:
          type: RuntimeDefault
      containers:
        - name: speaker
          image: ferrolb
          imagePullPolicy: IfNotPresent
          command: [/ferrolb-speaker]
          env:
            - name: FERROLB_NODE_NAME
              valueFrom:
                fieldRef:
                  fieldPath: spec.nodeName
            - name: FERROLB_GOSSIP_ADDRESS
              valueFrom:
                fieldRef:
                  fieldPath: status.hostIP
            - name: FERROLB_POD_NAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            - name: FERROLB_POD_UID
              valueFrom:
                fieldRef:
                  fieldPath: metadata.uid
            - name: FERROLB_NAMESPACE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.namespace
            - name: FERROLB_STATE_DIRECTORY
              value: /run/ferrolb
            - name: FERROLB_FORWARDER_SOCKET
              value: /run/forwarder/socket
          ports:
            - name: http
              containerPort: 9617
            # It listens on TCP too. That is not listed, because kubectl apply takes ports with one
            # number for the same.
            - name: gossip
              containerPort: 9618
              protocol: UDP
            # On loopback, so that no other host can fill it and make the kubelet kill the speaker.
            - name: probes
              containerPort: 9619
          startupProbe:
            httpGet: {host: 127.0.0.1, path: /livez, port: probes}
            periodSeconds: 1
            failureThreshold: 30
          livenessProbe:
            httpGet: {host: 127.0.0.1, path: /livez, port: probes}
            periodSeconds: 10
            failureThreshold: 3
          readinessProbe:
            httpGet: {host: 127.0.0.1, path: /readyz, port: probes}
            periodSeconds: 1
          resources:
            requests:
              # The weight of its cgroup. The higher it is, the less a busy node delays the speaker: by
              # 270 ms with 20m, and 50 to 120 ms with 100m. After 90 ms it stops answering.
              cpu: 200m
              memory: 32Mi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
              add: [NET_RAW]
          volumeMounts:
            - name: state
              mountPath: /run/ferrolb
            - name: forwarder
              mountPath: /run/forwarder
        # Writes the nftables rules of docs/failover.md. The speaker parses the LAN's frames, and must
        # not have NET_ADMIN.
        - name: forwarder
          image: ferrolb
          imagePullPolicy: IfNotPresent
          command: [/ferrolb-forwarder]
          env:
            - name: FERROLB_FORWARDER_SOCKET
              value: /run/forwarder/socket
            - name: FERROLB_PROBE_LISTEN
              value: 127.0.0.1:9623
          # A forwarder that hangs leaves stale rules. Its tables outlive a restart.
          livenessProbe:
            httpGet: {host: 127.0.0.1, path: /livez, port: 9623}
            initialDelaySeconds: 10
            periodSeconds: 3
            timeoutSeconds: 3
            failureThreshold: 2
            terminationGracePeriodSeconds: 1
          resources:
            requests:
              cpu: 50m
              memory: 16Mi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
              add: [NET_ADMIN]
          volumeMounts:
            - name: forwarder
              mountPath: /run/forwarder
      volumes:
        # What the next speaker in this pod needs if the API server is away.
        - name: state
          emptyDir: {medium: Memory, sizeLimit: 16Mi}
        - name: forwarder
          emptyDir: {medium: Memory, sizeLimit: 1Mi}
