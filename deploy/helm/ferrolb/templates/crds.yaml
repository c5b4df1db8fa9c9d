{{- include "ferrolb.habits" . -}}
{{- if .Values.crds.install }}
{{- $paths := list }}
{{- range $path, $_ := .Files.Glob "files/crd/*.yaml" }}
{{- $paths = append $paths $path }}
{{- end }}
{{- if (.Values.bgp).enabled }}
{{- $paths = append $paths "files/bgp/servicebgpstatuses.yaml" }}
{{- end }}
{{- range $path := $paths }}
{{- $crd := $.Files.Get $path | fromYaml }}
{{- $existing := lookup "apiextensions.k8s.io/v1" "CustomResourceDefinition" "" $crd.metadata.name }}
{{- $owner := dig "metadata" "annotations" dict $existing }}
{{- $isOurs := and (eq (get $owner "meta.helm.sh/release-name") $.Release.Name) (eq (get $owner "meta.helm.sh/release-namespace") $.Release.Namespace) }}
{{- if or (not $existing) $isOurs }}
{{- $_ := set $crd.metadata "labels" (merge (dict "app.kubernetes.io/component" "crd") (fromYaml (include "ferrolb.labels" $))) }}
{{- $_ := set $crd.metadata "annotations" (merge (dict "helm.sh/resource-policy" "keep") (dig "metadata" "annotations" dict $crd)) }}
---
{{ toYaml $crd }}
{{- end }}
{{- end }}
{{- end }}
