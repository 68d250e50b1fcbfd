apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ .Release.Name }}
  labels: {{- include "sharddb.labels" . | nindent 4 }}
spec:
  # Any two nodes may hold the majority of some shard's three replicas.
  maxUnavailable: 1
  selector:
    matchLabels: {{- include "sharddb.labels" . | nindent 6 }}
