{{- with .Values.accessRules }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $.Release.Name }}-access-rules
  labels: {{- include "sharddb.labels" $ | nindent 4 }}
data:
  pg_hba.conf: {{ toJson . }}
{{- end }}
