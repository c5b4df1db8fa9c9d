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
  {{- with .Values.loadBalancerClass }}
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
{{- include "ferrolb.objects" (list $ "files/api-address/rbac.yaml" dict) }}
{{- end }}
