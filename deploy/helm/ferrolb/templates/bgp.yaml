{{- include "ferrolb.habits" . -}}
{{- /* With --reuse-values, any value below bgp may be missing. */}}
{{- $bgp := .Values.bgp | default dict }}
{{- if $bgp.enabled }}
{{- include "ferrolb.objects" (list $ "files/bgp/bgpreports.yaml" dict) }}
{{- with get .Values.controller.flags "metallb-namespace" }}
{{- if or (lookup "v1" "Namespace" "" .) (not (lookup "v1" "Namespace" "" "kube-system")) }}
{{- include "ferrolb.objects" (list $ "files/bgp/metallb-secrets.yaml" dict) | replace "metallb-system" . }}
{{- end }}
{{- end }}

{{- $set := .Files.Get "files/bgp-pods/daemonset.yaml" | fromYaml }}
{{- $_ := set $set.metadata "namespace" .Release.Namespace }}
{{- $_ := merge $set.metadata.labels (fromYaml (include "ferrolb.labels" $)) }}
{{- $_ := set $set.spec.template.metadata "labels" (fromYaml (include "ferrolb.podLabels" (list $ "bgp"))) }}
{{- $_ := merge $set.spec.template.metadata.annotations ($bgp.podAnnotations | default dict) }}
{{- $pod := $set.spec.template.spec }}
{{- $_ := merge $pod.nodeSelector ($bgp.nodeSelector | default dict) }}
{{- $_ := set $pod "tolerations" ($bgp.tolerations | default $pod.tolerations) }}
{{- with .Values.imagePullSecrets }}
{{- $_ := set $pod "imagePullSecrets" . }}
{{- end }}

{{- $image := merge (deepCopy ($bgp.image | default dict)) (dict "repository" (printf "%s-bgp" .Values.image.repository) "tag" .Values.image.tag) }}
{{- range $pod.containers }}
{{- $_ := set . "image" (include "ferrolb.reference" (dict "Chart" $.Chart "image" $image "annotation" "ferrolb.io/image-bgp")) }}
{{- $_ := set . "imagePullPolicy" $.Values.image.pullPolicy }}
{{- $_ := set . "resources" ($bgp.resources | default .resources) }}
{{- end }}

{{- if $bgp.netAdmin }}
{{- $capabilities := (last $pod.containers).securityContext.capabilities }}
{{- $_ := set $capabilities "add" (append $capabilities.add "NET_ADMIN") }}
{{- end }}

{{- $flags := deepCopy ($bgp.flags | default dict) }}
{{- if and (hasKey .Values.speaker.flags "http-listen") (not (hasKey $flags "speaker-http-port")) }}
{{- $_ := set $flags "speaker-http-port" (include "ferrolb.port" (list .Values.speaker.flags "http-listen" 9617) | int) }}
{{- end }}
{{- if .Values.defaultClass }}
{{- $_ := set $flags "default-class" true }}
{{- end }}
{{- with first $pod.containers }}
{{- $_ := merge . (include "ferrolb.args" (list $ $flags list) | fromYaml) }}
{{- $_ := set . "env" (concat .env ($bgp.extraEnv | default list)) }}
{{- $_ := set (first .ports) "containerPort" (include "ferrolb.port" (list $flags "http-listen" 9620) | int) }}
{{- $_ := set (last .ports) "containerPort" (include "ferrolb.port" (list $flags "probe-listen" 9621) | int) }}
{{- end }}
---
{{ toYaml $set }}
{{- end }}
