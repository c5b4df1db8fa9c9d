{{- include "ferrolb.habits" . -}}
{{- $files := list "rbac/admission" "rbac/controller" "rbac/speaker" "rbac/state-reader" "rbac/viewer" }}
{{- if ne (.Values.markPods | default "served") "none" }}
{{- $files = append $files "rbac/failed-nodes" }}
{{- end }}
{{- if .Values.crds.install }}
{{- $files = append $files "rbac/crds" }}
{{- end }}
{{- if (.Values.apiServer).address }}
{{- $files = append $files "api-address/rbac" }}
{{- end }}
{{- if (.Values.bgp).enabled }}
{{- $files = append $files "bgp/rbac" }}
{{- end }}

{{- /* Helm would apply the roles before the policies that limit them, but keeps the order within a List. */}}
{{- $order := list "ValidatingAdmissionPolicy" "ValidatingAdmissionPolicyBinding" "ClusterRole" "Role" "ClusterRoleBinding" "RoleBinding" }}
{{- $ordered := dict }}
{{- range $file := $files }}
{{- range include "ferrolb.objects" (list $ (printf "files/%s.yaml" $file) dict) | splitList "\n---\n" | rest }}
{{- $object := fromYaml . }}
{{- if has $object.kind $order }}
{{- $_ := set $ordered $object.kind (append (get $ordered $object.kind | default list) $object) }}
{{- else }}
{{- with dig (trimPrefix "ferrolb-" $object.metadata.name) "serviceAccount" "annotations" dict $.Values.AsMap }}
{{- $_ := set $object.metadata "annotations" . }}
{{- end }}
---
{{ toYaml $object }}
{{- end }}
{{- end }}
{{- end }}
---
apiVersion: v1
kind: List
metadata:
  name: ferrolb-rights
items:
  {{- range $kind := $order }}
  {{- get $ordered $kind | toYaml | nindent 2 }}
  {{- end }}
{{- with get .Values.controller.flags "metallb-namespace" }}
{{- /* The right to read MetalLB's old ConfigMap, unless Helm sees a cluster without that namespace. */}}
{{- if or (lookup "v1" "Namespace" "" .) (not (lookup "v1" "Namespace" "" "kube-system")) }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: ferrolb-legacy-config
  namespace: {{ . | quote }}
  labels: {{- include "ferrolb.labels" $ | nindent 4 }}
rules:
  - apiGroups: [""]
    resources: [configmaps]
    resourceNames: [config]
    verbs: [list, watch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: ferrolb-legacy-config
  namespace: {{ . | quote }}
  labels: {{- include "ferrolb.labels" $ | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: ferrolb-legacy-config
subjects:
  - kind: ServiceAccount
    name: ferrolb-controller
    namespace: {{ $.Release.Namespace }}
{{- end }}
{{- end }}
