# For clients: the nodes that are ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}
  labels: {{- include "sharddb.labels" . | nindent 4 }}
spec:
  selector: {{- include "sharddb.labels" . | nindent 4 }}
  ports:
    - {name: sql, port: 5433}
---
# For the nodes, which must find each other in order to become ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}-nodes
  labels: {{- include "sharddb.labels" . | nindent 4 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- include "sharddb.labels" . | nindent 4 }}
  ports:
    - {name: rpc, port: 7433}
    - {name: http, port: 8433}
