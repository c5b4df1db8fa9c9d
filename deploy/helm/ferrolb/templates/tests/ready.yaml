{{- include "ferrolb.habits" . -}}
# `helm test`: on the host network of any node, asks that node's speaker whether it is ready.
apiVersion: v1
kind: Pod
metadata:
  name: ferrolb-test
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "ferrolb.labels" . | nindent 4 }}
  annotations:
    helm.sh/hook: test
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  restartPolicy: Never
  automountServiceAccountToken: false
  hostNetwork: true
  {{- with .Values.imagePullSecrets }}
  imagePullSecrets:
    {{- toYaml . | nindent 4 }}
  {{- end }}
  nodeSelector:
    {{- merge (dict "kubernetes.io/os" "linux") (.Values.speaker.nodeSelector | default dict) | toYaml | nindent 4 }}
  securityContext:
    runAsNonRoot: true
    seccompProfile:
      type: RuntimeDefault
  containers:
    - name: ready
      image: {{ include "ferrolb.image" . }}
      imagePullPolicy: {{ .Values.image.pullPolicy }}
      command:
        - /ferrolb-controller
        - --probe=readyz
        - --probe-listen={{ get .Values.speaker.flags "probe-listen" | default "127.0.0.1:9619" }}
      securityContext:
        allowPrivilegeEscalation: false
        readOnlyRootFilesystem: true
        capabilities:
          drop: [ALL]
