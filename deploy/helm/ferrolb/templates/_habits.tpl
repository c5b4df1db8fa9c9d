{{/*
Translates the values of MetalLB's and cert-manager's charts into this chart's own, in place.
Each template that reads such a value includes this first. values.yaml lists the names.
*/}}
{{- define "ferrolb.habits" -}}
{{- $values := .Values -}}
{{- if has false (list $values.installCRDs $values.crds.enabled) -}}
{{- $_ := set $values.crds "install" false -}}
{{- end -}}
{{- if hasKey $values "replicaCount" -}}
{{- $_ := set $values.controller "replicas" $values.replicaCount -}}
{{- end -}}
{{- $_ := pick $values "affinity" "extraArgs" "extraEnv" "nodeSelector" "podAnnotations" "podDisruptionBudget" "podLabels" "resources" "serviceAccount" "tolerations" | mergeOverwrite $values.controller -}}
{{- include "ferrolb.refusals" $values -}}

{{- range $program := list $values.controller $values.speaker -}}
{{- $flags := $program.flags | default dict -}}
{{- with $program.logLevel -}}
{{- $_ := merge $flags (dict "log" (get (dict "all" "trace" "none" "off") . | default .)) -}}
{{- end -}}
{{- if $program.ignoreExcludeLB -}}
{{- $_ := set $flags "ignore-exclude-label" true -}}
{{- end -}}
{{- $_ := set $program "flags" $flags -}}
{{- end -}}

{{- $secrets := list -}}
{{- range concat ($values.imagePullSecrets | default list) (($values.global).imagePullSecrets | default list) -}}
{{- $secrets = append $secrets (ternary (dict "name" .) . (kindIs "string" .)) -}}
{{- end -}}
{{- $_ = set $values "imagePullSecrets" (uniq $secrets) -}}

{{- /* FerroLB has no Service for its metrics, so a PodMonitor stands in for a ServiceMonitor. */ -}}
{{- $ours := dict "podMonitor" "podMonitor" "podmonitor" "podMonitor" "serviceMonitor" "podMonitor" "servicemonitor" "podMonitor" "prometheusRule" "rules" -}}
{{- range $theirs, $name := $ours -}}
{{- $monitor := get ($values.prometheus | default dict) $theirs | default dict -}}
{{- if $monitor.enabled -}}
{{- $_ := set $values.monitoring $name true -}}
{{- $labels := merge dict ($values.monitoring.labels | default dict) ($monitor.additionalLabels | default dict) ($monitor.labels | default dict) -}}
{{- $_ := set $values.monitoring "labels" $labels -}}
{{- end -}}
{{- end -}}
{{- end }}

{{/* Familiar values that this chart cannot honour. Takes the values. */}}
{{- define "ferrolb.refusals" -}}
{{- if or (.speaker.frr).enabled (.frrk8s).enabled -}}
{{- fail "speaker.frr.enabled or frrk8s.enabled is true, but FerroLB has no FRR. For BGP, set bgp.enabled=true." -}}
{{- end -}}
{{- if has false (list (.rbac).create (.controller.serviceAccount).create (.speaker.serviceAccount).create) -}}
{{- fail "rbac.create or serviceAccount.create is false, but FerroLB's admission policies depend on the chart's own accounts and roles. Remove the value." -}}
{{- end -}}
{{- if has false (list .speaker.tolerateMaster) -}}
{{- fail "speaker.tolerateMaster is false. Remove the value, and list the taints that speakers tolerate in speaker.tolerations." -}}
{{- end -}}
{{- if has false (list .crds.keep) -}}
{{- fail "crds.keep is false, but deleting the CRDs would delete all pools. Remove the value, and delete the CRDs by hand if you want that." -}}
{{- end -}}
{{- end }}
