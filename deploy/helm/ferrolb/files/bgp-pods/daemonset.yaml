# BIRD and the program that configures it. There is no CPU limit, because a throttled BIRD misses BFD packets.
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: ferrolb-bgp
  namespace: ferrolb-system
  labels: &labels
    app.kubernetes.io/name: ferrolb
    app.kubernetes.io/component: bgp
spec:
  selector:
    matchLabels: *labels
  updateStrategy:
    type: RollingUpdate
    # Without graceful restart, these nodes have no routes for some seconds.
    rollingUpdate: {maxUnavailable: 10%}
  template:
    metadata:
      labels: *labels
      annotations: {kubectl.kubernetes.io/default-container: bgp}
    spec:
      serviceAccountName: ferrolb-bgp
      hostNetwork: true
      priorityClassName: system-node-critical
      nodeSelector: {kubernetes.io/os: linux}
      affinity:
        nodeAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            nodeSelectorTerms:
              - matchExpressions: [{key: type, operator: NotIn, values: [virtual-kubelet]}]
      # Enough for the longest --drain-seconds.
      terminationGracePeriodSeconds: 15
      tolerations: [{operator: Exists}]
      # NET_RAW is effective only for root, and both containers use the same files.
      securityContext: {runAsUser: 0, runAsGroup: 0, seccompProfile: {type: RuntimeDefault}}
      containers:
        - name: bgp
          image: ferrolb-bgp
          imagePullPolicy: IfNotPresent
          command: [/ferrolb-bgp]
          env: &env
            - {name: FERROLB_NODE_NAME, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
            - {name: FERROLB_POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: FERROLB_POD_UID, valueFrom: {fieldRef: {fieldPath: metadata.uid}}}
            - {name: FERROLB_NAMESPACE, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}
          ports:
            - {name: http, containerPort: 9620}
            - {name: probes, containerPort: 9621}
          livenessProbe:
            httpGet: {host: 127.0.0.1, path: /livez, port: probes}
            timeoutSeconds: 5
          readinessProbe:
            httpGet: {host: 127.0.0.1, path: /readyz, port: probes}
            periodSeconds: 2
          resources: &resources
            requests: {cpu: 50m, memory: 16Mi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts: &mounts
            - {name: state, mountPath: /run/bird}
        - name: bird
          image: ferrolb-bgp
          imagePullPolicy: IfNotPresent
          command: [/ferrolb-bgp, bird]
          env: *env
          resources: *resources
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL], add: [NET_RAW]}
          volumeMounts: *mounts
      volumes:
        # In memory, because BIRD's configuration has the passwords.
        - name: state
          emptyDir: {medium: Memory, sizeLimit: 32Mi}
