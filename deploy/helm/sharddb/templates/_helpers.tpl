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

{{/* Not those of the nodes: the Services and the disruption budget must not select the Job's pod. */}}
{{- define "sharddb.restartLabels" -}}
app.kubernetes.io/name: sharddb-restart
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{/* In the nodes' new image, so that no node is stopped for an image that cannot be pulled. */}}
{{- define "sharddb.restartPod" -}}
{{- $task := .task }}
{{- with .chart -}}
metadata:
  labels: {{- include "sharddb.restartLabels" . | nindent 4 }}
spec:
  serviceAccountName: {{ .Release.Name }}-{{ $task }}
  restartPolicy: OnFailure
  enableServiceLinks: false
  securityContext:
    runAsNonRoot: true
    seccompProfile: {type: RuntimeDefault}
  nodeSelector: {{ toJson .Values.nodeSelector }}
  tolerations: {{ toJson .Values.tolerations }}
  containers:
    - name: restart-nodes
      image: {{ quote .Values.image }}
      {{- /* Kubernetes expands $(NAME) in a command, and takes two dollar signs for one. */}}
      command: [bash, -c, {{ .Files.Get "files/restart-nodes" | replace "$" "$$" | toJson }}, restart-nodes, {{ $task }}, {{ quote .Release.Name }}]
      resources:
        requests: {cpu: 10m, memory: 64Mi}
        limits: {memory: 64Mi}
      securityContext:
        allowPrivilegeEscalation: false
        capabilities: {drop: [ALL]}
{{- end }}
{{- end }}
