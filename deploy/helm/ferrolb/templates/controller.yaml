{{- include "ferrolb.habits" . -}}
apiVersion: apps/v1
kind: Deployment
metadata:
  name: ferrolb-controller
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "ferrolb.labels" . | nindent 4 }}
    app.kubernetes.io/component: controller
spec:
  replicas: {{ .Values.controller.replicas }}
  selector:
    matchLabels: &labels
      app.kubernetes.io/name: ferrolb
      app.kubernetes.io/component: controller
  template:
    metadata:
      {{- with .Values.controller.podAnnotations }}
      annotations:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      labels:
        {{- include "ferrolb.podLabels" (list . "controller") | nindent 8 }}
    spec:
      serviceAccountName: ferrolb-controller
      {{- with .Values.imagePullSecrets }}
      imagePullSecrets:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      priorityClassName: {{ .Values.controller.priorityClassName }}
      terminationGracePeriodSeconds: 10
      nodeSelector:
        {{- merge (dict "kubernetes.io/os" "linux") (.Values.controller.nodeSelector | default dict) | toYaml | nindent 8 }}
      {{- with .Values.controller.runtimeClassName }}
      runtimeClassName: {{ quote . }}
      {{- end }}
      {{- with .Values.controller.affinity }}
      affinity:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      tolerations:
        - key: node-role.kubernetes.io/control-plane
          effect: NoSchedule
        - key: CriticalAddonsOnly
          operator: Exists
        - key: node-role.kubernetes.io/etcd
          operator: Exists
        - key: node.kubernetes.io/unreachable
          effect: NoExecute
          tolerationSeconds: 5
        - key: node.kubernetes.io/not-ready
          effect: NoExecute
          tolerationSeconds: 5
        {{- with .Values.controller.tolerations }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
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
        {{- with .Values.controller.podSecurityContext }}
        {{- toYaml . | nindent 8 }}
        {{- else }}
        runAsNonRoot: true
        seccompProfile:
          type: RuntimeDefault
        {{- end }}
      containers:
        - name: controller
          image: {{ include "ferrolb.image" . }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          command: [/ferrolb-controller]
          {{- $flags := deepCopy (.Values.controller.flags | default dict) }}
          {{- if ne (.Values.markPods | default "served") "served" }}
          {{- $_ := set $flags "mark-pods" .Values.markPods }}
          {{- end }}
          {{- include "ferrolb.args" (list . $flags .Values.controller.extraArgs) | nindent 10 }}
          env:
            - name: FERROLB_POD_NAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            - name: FERROLB_NAMESPACE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.namespace
            {{- if .Values.crds.install }}
            - name: FERROLB_CREATE_CRDS
              value: "true"
            {{- end }}
            {{- if .Values.defaultClass }}
            - name: FERROLB_DEFAULT_CLASS
              value: "true"
            {{- end }}
            {{- with (.Values.apiServer | default dict).address }}
            - name: FERROLB_API_ADDRESS
              value: {{ . | quote }}
            {{- end }}
            {{- with .Values.controller.extraEnv }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          ports:
            - name: http
              containerPort: {{ include "ferrolb.port" (list .Values.controller.flags "http-listen" 9617) }}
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
            {{- toYaml .Values.controller.resources | nindent 12 }}
          securityContext:
            {{- with .Values.controller.securityContext }}
            {{- toYaml . | nindent 12 }}
            {{- else }}
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
            {{- end }}
{{- /* With --reuse-values, the defaults of newer values are missing. */}}
{{- if dig "podDisruptionBudget" "enabled" false .Values.controller }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: ferrolb-controller
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "ferrolb.labels" . | nindent 4 }}
    app.kubernetes.io/component: controller
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: ferrolb
      app.kubernetes.io/component: controller
{{- end }}
{{- if .Values.networkPolicy.enabled }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: ferrolb-controller
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "ferrolb.labels" . | nindent 4 }}
    app.kubernetes.io/component: controller
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: ferrolb
      app.kubernetes.io/component: controller
  policyTypes: [Ingress, Egress]
  # Under a default-deny policy, the controller must still reach the API server and the kubelets. Their
  # addresses and the API server's port differ between clusters.
  egress:
    - {}
  ingress:
    - ports:
        - port: http
{{- end }}
