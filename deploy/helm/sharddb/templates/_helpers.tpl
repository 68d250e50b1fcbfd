{{- define "sharddb.labels" -}}
app.kubernetes.io/name: sharddb
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{- define "sharddb.domain" -}}
{{ .Release.Name }}-nodes.{{ .Release.Namespace }}.svc
{{- end }}

{{/* At most the first three, so that adding nodes changes no pod that runs. */}}
{{- define "sharddb.peers" -}}
{{- range until (min 3 .Values.replicas | int) }}{{ if . }},{{ end }}{{ $.Release.Name }}-{{ . }}.{{ include "sharddb.domain" $ }}{{ end }}
{{- end }}
