{{- /*
With parallel pod management, Kubernetes' own rolling update stops a pod although another is down, and heeds no disruption budget.
So this Job replaces the pods. Its name follows from all that it depends on: a Job cannot be changed, and Helm deletes the one before.
*/ -}}
{{- $account := printf "%s-restart" .Release.Name }}
{{- $pod := include "sharddb.restartPod" (dict "chart" . "task" "restart") }}
{{- $inputs := list (include (print .Template.BasePath "/stateful-set.yaml") .) $pod }}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $account }}
  labels: {{- include "sharddb.restartLabels" . | nindent 4 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $account }}
  labels: {{- include "sharddb.restartLabels" . | nindent 4 }}
{{- $pods := list }}
{{- range until (int .Values.replicas | max 1 | int) }}{{ $pods = append $pods (printf "%s-%d" $.Release.Name .) }}{{ end }}
rules:
  - {apiGroups: [apps], resources: [statefulsets], resourceNames: [{{ quote .Release.Name }}], verbs: [get]}
  - {apiGroups: [""], resources: [pods], resourceNames: {{ toJson $pods }}, verbs: [get, delete]}
  - {apiGroups: [""], resources: [pods/eviction], resourceNames: {{ toJson $pods }}, verbs: [create]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $account }}
  labels: {{- include "sharddb.restartLabels" . | nindent 4 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $account }}}
subjects:
  - {kind: ServiceAccount, name: {{ $account }}, namespace: {{ quote .Release.Namespace }}}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ trunc 44 .Release.Name | trimAll "-." }}-restart-{{ toJson $inputs | sha256sum | trunc 10 }}
  labels: {{- include "sharddb.restartLabels" . | nindent 4 }}
spec:
  template: {{- $pod | nindent 4 }}
