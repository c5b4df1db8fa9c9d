{{- include "ferrolb.habits" . -}}
{{- $forwarding := .Values.forwarding | default dict -}}
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: ferrolb-speaker
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "ferrolb.labels" . | nindent 4 }}
    app.kubernetes.io/component: speaker
spec:
  selector:
    matchLabels:
      app.kubernetes.io/name: ferrolb
      app.kubernetes.io/component: speaker
  minReadySeconds: 5
  updateStrategy:
    type: RollingUpdate
    rollingUpdate:
      maxUnavailable: {{ .Values.speaker.maxUnavailable }}
  template:
    metadata:
      annotations:
        ferrolb.io/gossip-format: "2"
        {{- if $forwarding.enabled }}
        kubectl.kubernetes.io/default-container: speaker
        {{- end }}
        {{- with .Values.speaker.podAnnotations }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      labels:
        {{- include "ferrolb.podLabels" (list . "speaker") | nindent 8 }}
    spec:
      serviceAccountName: ferrolb-speaker
      {{- with .Values.imagePullSecrets }}
      imagePullSecrets:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      hostNetwork: true
      priorityClassName: {{ .Values.speaker.priorityClassName }}
      # Time to hand over its IPs; it exits as soon as that is done.
      terminationGracePeriodSeconds: 15
      nodeSelector:
        {{- merge (dict "kubernetes.io/os" "linux") (.Values.speaker.nodeSelector | default dict) | toYaml | nindent 8 }}
      {{- with .Values.speaker.runtimeClassName }}
      runtimeClassName: {{ quote . }}
      {{- end }}
      {{- /* Virtual nodes have no LAN, but some claim to run Linux. Each of the user's terms excludes them too. */}}
      {{- $real := dict "key" "type" "operator" "NotIn" "values" (list "virtual-kubelet") }}
      {{- $required := dict "requiredDuringSchedulingIgnoredDuringExecution" (dict "nodeSelectorTerms" (list dict)) }}
      {{- $affinity := merge (deepCopy (.Values.speaker.affinity | default dict)) (dict "nodeAffinity" $required) }}
      {{- range $affinity.nodeAffinity.requiredDuringSchedulingIgnoredDuringExecution.nodeSelectorTerms }}
      {{- $_ := set . "matchExpressions" (append (.matchExpressions | default list) $real) }}
      {{- end }}
      affinity:
        {{- toYaml $affinity | nindent 8 }}
      {{- with .Values.speaker.tolerations }}
      tolerations:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      securityContext:
        {{- with .Values.speaker.podSecurityContext }}
        {{- toYaml . | nindent 8 }}
        {{- else }}
        # Without privilege escalation, an added capability is effective only for root.
        runAsUser: 0
        runAsGroup: 0
        seccompProfile:
          type: RuntimeDefault
        {{- end }}
      containers:
        - name: speaker
          image: {{ include "ferrolb.image" . }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          command: [/ferrolb-speaker]
          {{- $flags := deepCopy (.Values.speaker.flags | default dict) }}
          {{- if eq (.Values.markPods | default "served") "none" }}
          {{- $_ := set $flags "node-silence-ms" 0 }}
          {{- end }}
          {{- include "ferrolb.args" (list . $flags .Values.speaker.extraArgs) | nindent 10 }}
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
            {{- if $forwarding.enabled }}
            - name: FERROLB_FORWARDER_SOCKET
              value: /run/forwarder/socket
            {{- end }}
            {{- if .Values.defaultClass }}
            - name: FERROLB_DEFAULT_CLASS
              value: "true"
            {{- end }}
            {{- with .Values.speaker.extraEnv }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          ports:
            - name: http
              containerPort: {{ include "ferrolb.port" (list .Values.speaker.flags "http-listen" 9617) }}
            - name: gossip
              containerPort: {{ include "ferrolb.port" (list .Values.speaker.flags "gossip-port" 9618) }}
              protocol: UDP
            - name: probes
              containerPort: {{ include "ferrolb.port" (list .Values.speaker.flags "probe-listen" 9619) }}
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
            {{- toYaml .Values.speaker.resources | nindent 12 }}
          securityContext:
            {{- with .Values.speaker.securityContext }}
            {{- toYaml . | nindent 12 }}
            {{- else }}
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
              add: [NET_RAW]
            {{- end }}
          volumeMounts:
            - name: state
              mountPath: /run/ferrolb
            {{- if $forwarding.enabled }}
            - name: forwarder
              mountPath: /run/forwarder
            {{- end }}
        {{- if $forwarding.enabled }}
        - name: forwarder
          image: {{ include "ferrolb.image" . }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          command: [/ferrolb-forwarder]
          env:
            - name: FERROLB_FORWARDER_SOCKET
              value: /run/forwarder/socket
            {{- $probePort := $forwarding.probePort | default 9623 | int }}
            - name: FERROLB_PROBE_LISTEN
              value: 127.0.0.1:{{ $probePort }}
            {{- with get $flags "log-format" }}
            - name: FERROLB_LOG_FORMAT
              value: {{ quote . }}
            {{- end }}
          # A forwarder that hangs leaves stale rules. Its tables outlive a restart.
          livenessProbe:
            httpGet: {host: 127.0.0.1, path: /livez, port: {{ $probePort }} }
            initialDelaySeconds: 10
            periodSeconds: 3
            timeoutSeconds: 3
            failureThreshold: 2
            terminationGracePeriodSeconds: 1
          resources:
            {{- with $forwarding.resources }}
            {{- toYaml . | nindent 12 }}
            {{- else }}
            requests:
              cpu: 50m
              memory: 16Mi
            {{- end }}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
              add: [NET_ADMIN]
          volumeMounts:
            - name: forwarder
              mountPath: /run/forwarder
        {{- end }}
      volumes:
        - name: state
          emptyDir: {medium: Memory, sizeLimit: 16Mi}
        {{- if $forwarding.enabled }}
        - name: forwarder
          emptyDir: {medium: Memory, sizeLimit: 1Mi}
        {{- end }}
