{{- /* With --reuse-values, any value below apiServer may be missing. */}}
{{- $api := .Values.apiServer | default dict }}
{{- if $api.address }}
apiVersion: v1
kind: Service
metadata:
  name: ferrolb-api
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "ferrolb.labels" . | nindent 4 }}
  annotations:
    ferrolb.io/loadBalancerIPs: {{ $api.address | quote }}
spec:
  type: LoadBalancer
  {{- /* A class keeps k3s's ServiceLB away. Kubernetes refuses to change the class of an existing Service. */}}
  {{- $class := .Values.loadBalancerClass | default (ternary "" "ferrolb.io/api-server" (has false (list $api.withClass))) }}
  {{- with lookup "v1" "Service" .Release.Namespace "ferrolb-api" }}
  {{- $class = .spec.loadBalancerClass }}
  {{- end }}
  {{- with $class }}
  loadBalancerClass: {{ . | quote }}
  {{- end }}
  {{- if contains ":" $api.address }}
  ipFamilies: [IPv6]
  {{- end }}
  externalTrafficPolicy: Local
  allocateLoadBalancerNodePorts: false
  ports:
    - {name: api, port: 6443}
    {{- range $api.extraPorts }}
    - {name: port-{{ int . }}, port: {{ int . }}}
    {{- end }}
{{- end }}
