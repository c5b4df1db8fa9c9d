# The controller: two replicas, one active by Lease.
# The probes are commands that request a page from a listener on the pod's loopback:
# every pod can reach port 9617, so probes of it would fail when one fills it.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: ferrolb-controller
  namespace: ferrolb-system
  labels: &labels
    app.kubernetes.io/name: ferrolb
    app.kubernetes.io/component: controller
spec:
  replicas: 2
  selector:
    matchLabels: *labels
  template:
    metadata:
      labels: *labels
    spec:
      serviceAccountName: ferrolb-controller
      priorityClassName: system-cluster-critical
      nodeSelector:
        kubernetes.io/os: linux
      terminationGracePeriodSeconds: 10
      tolerations:
        - key: node-role.kubernetes.io/control-plane
          effect: NoSchedule
        # Dedicated servers of k3s and RKE2. The first agent may need the API server's address to join.
        - key: CriticalAddonsOnly
          operator: Exists
        - key: node-role.kubernetes.io/etcd
          operator: Exists
        # Replace a replica on a failed node quickly; the other one takes over meanwhile.
        - key: node.kubernetes.io/unreachable
          effect: NoExecute
          tolerationSeconds: 5
        - key: node.kubernetes.io/not-ready
          effect: NoExecute
          tolerationSeconds: 5
      topologySpreadConstraints:
        # On two nodes if there are two that are not down or cordoned, also after a rollout.
        # If the second node comes later, the active controller deletes the standby.
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: DoNotSchedule
          nodeTaintsPolicy: Honor
          matchLabelKeys: [pod-template-hash]
          labelSelector:
            matchLabels: *labels
      securityContext:
        # The image sets the user. OpenShift assigns another, and refuses a pod that names its own.
        runAsNonRoot: true
        seccompProfile:
          type: RuntimeDefault
      containers:
        - name: controller
          image: ferrolb
          imagePullPolicy: IfNotPresent
          command: [/ferrolb-controller]
          env:
            - name: FERROLB_POD_NAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            - name: FERROLB_NAMESPACE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.namespace
            - name: FERROLB_CREATE_CRDS
              value: "true"
          ports:
            - name: http
              containerPort: 9617
          startupProbe:
            exec: {command: [/ferrolb-controller, --probe=livez]}
            periodSeconds: 1
            timeoutSeconds: 5
            failureThreshold: 30
          livenessProbe:
            exec: {command: [/ferrolb-controller, --probe=livez]}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 3
          readinessProbe:
            exec: {command: [/ferrolb-controller, --probe=readyz]}
            periodSeconds: 5
            timeoutSeconds: 5
          resources:
            requests:
              cpu: 20m
              memory: 32Mi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
