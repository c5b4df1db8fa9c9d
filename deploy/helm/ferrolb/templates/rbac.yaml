{{- range list "controller" "speaker" "admission" "state-reader" }}
{{- include "ferrolb.objects" (list $ (printf "files/rbac/%s.yaml" .) dict) }}
{{- end }}
{{- if ne (.Values.markPods | default "served") "none" }}
{{- include "ferrolb.objects" (list $ "files/rbac/failed-nodes.yaml" dict) }}
{{- end }}
