{{- include "ferrolb.habits" . -}}
{{- range $file, $enabled := dict "pod-monitor.yaml" .Values.monitoring.podMonitor "rules.yaml" .Values.monitoring.rules }}
{{- if $enabled }}
{{- include "ferrolb.objects" (list $ (printf "files/monitoring/%s" $file) $.Values.monitoring.labels) }}
{{- end }}
{{- end }}
{{- if .Values.monitoring.dashboard }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: ferrolb-dashboard
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "ferrolb.labels" . | nindent 4 }}
    grafana_dashboard: "1"
data:
  ferrolb.json: |
    {{- .Files.Get "files/monitoring/dashboard.json" | nindent 4 }}
{{- end }}
