{{/* Labels of every object. */}}
{{- define "ferrolb.labels" -}}
{{- $own := dict
  "app.kubernetes.io/name" "ferrolb"
  "app.kubernetes.io/instance" .Release.Name
  "app.kubernetes.io/part-of" "ferrolb"
  "app.kubernetes.io/version" .Chart.AppVersion
  "app.kubernetes.io/managed-by" .Release.Service
  "helm.sh/chart" (printf "%s-%s" .Chart.Name (.Chart.Version | replace "+" "_")) -}}
{{- $labels := merge $own (.Values.commonLabels | default dict) ((.Values.global).commonLabels | default dict) -}}
{{- omit $labels "app.kubernetes.io/component" | toYaml -}}
{{- end }}

{{/* Labels of a program's pods. Takes a list: the root context, the program. */}}
{{- define "ferrolb.podLabels" -}}
{{- $values := get (first .).Values (last .) -}}
{{- $own := set (include "ferrolb.labels" (first .) | fromYaml) "app.kubernetes.io/component" (last .) -}}
{{- merge $own ($values.podLabels | default dict) ($values.labels | default dict) | toYaml -}}
{{- end }}

{{/* A published chart has its image's digest in an annotation, which holds for that name and tag only. */}}
{{- define "ferrolb.image" -}}
{{- include "ferrolb.reference" (dict "Chart" .Chart "image" .Values.image "annotation" "ferrolb.io/image") -}}
{{- end }}

{{- define "ferrolb.reference" -}}
{{- with .image -}}
{{- $tagged := printf "%s:%s" .repository (ternary (int64 .tag) .tag (kindIs "float64" .tag) | default $.Chart.AppVersion | toString) -}}
{{- $published := index $.Chart.Annotations $.annotation | default "" -}}
{{- if .digest -}}
{{ .repository }}@{{ .digest }}
{{- else if hasPrefix (printf "%s@" $tagged) $published -}}
{{ $published }}
{{- else -}}
{{ $tagged }}
{{- end -}}
{{- end -}}
{{- end }}

{{/* Arguments from a map of flags. Takes a list: the root context, the map, more arguments. */}}
{{- define "ferrolb.args" -}}
{{- $root := first . -}}
{{- $flags := index . 1 -}}
{{- if or $flags (last .) $root.Values.loadBalancerClass -}}
args:
  {{- with $root.Values.loadBalancerClass }}
  - {{ printf "--load-balancer-class=%s" . | quote }}
  {{- end }}
  {{- range $name, $value := $flags }}
  {{- if kindIs "bool" $value }}
  {{- if $value }}
  - --{{ $name }}
  {{- end }}
  {{- else if kindIs "slice" $value }}
  - {{ printf "--%s=%s" $name (join "," $value) | quote }}
  {{- else }}
  - {{ printf "--%s=%v" $name $value | quote }}
  {{- end }}
  {{- end }}
  {{- range last . }}
  - {{ quote . }}
  {{- end }}
{{- end -}}
{{- end }}

{{/* The port at the end of an address, or the default. Takes a list: the map of flags, the flag, the default. */}}
{{- define "ferrolb.port" -}}
{{- regexFind "[0-9]+$" (get (index . 0) (index . 1) | default (index . 2) | toString) -}}
{{- end }}

{{/* Objects of a file of the repository, in this release's namespace, with its labels and its gossip port. Takes a list: the root context, the file, more labels. */}}
{{- define "ferrolb.objects" -}}
{{- $root := first . -}}
{{- $port := include "ferrolb.port" (list $root.Values.speaker.flags "gossip-port" 9618) -}}
{{- range splitList "\n---\n" ($root.Files.Get (index . 1) | replace "ferrolb-system" $root.Release.Namespace | replace "9618" $port) }}
{{- $object := fromYaml . }}
{{- $labels := merge (fromYaml (include "ferrolb.labels" $root)) (last $) (dig "metadata" "labels" dict $object) }}
{{- $_ := set $object.metadata "labels" $labels }}
---
{{ toYaml $object }}
{{- end }}
{{- end }}
