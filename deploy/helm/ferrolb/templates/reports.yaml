{{- include "ferrolb.objects" (list $ "files/reports/speakerreports.yaml" dict) }}
