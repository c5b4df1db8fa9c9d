{{- include "ferrolb.habits" . -}}
{{- if .Values.crds.install }}
{{- /* Argo CD tells Helm the cluster's kinds, but lets it look no object up. */}}
{{- $kinds := .Capabilities.APIVersions }}
{{- if and ($kinds.Has "metallb.io/v1beta1") (not ($kinds.Has "ferrolb.io/v1")) (not (lookup "v1" "Namespace" "" "kube-system")) }}
{{- fail "crds.install is true, but the cluster has MetalLB's CRDs, and this installation would replace them. Set crds.install to false." }}
{{- end }}
{{- range $path, $_ := .Files.Glob "files/crd/*.yaml" }}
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
