{{- /*
Kubernetes has added `rollingUpdate` to a set from an earlier chart, and refuses OnDelete beside it. A server-side apply, which Helm 4
uses, cannot remove a field that it has not set. So a hook changes the strategy, once.
*/ -}}
{{- if eq "RollingUpdate" (lookup "apps/v1" "StatefulSet" .Release.Namespace .Release.Name | dig "spec" "updateStrategy" "type" "") }}
{{- $name := printf "%s-strategy" .Release.Name }}
{{- $hook := dict "helm.sh/hook" "pre-upgrade" "helm.sh/hook-delete-policy" "before-hook-creation,hook-succeeded" }}
{{- $metadata := dict "name" $name "labels" (include "sharddb.restartLabels" . | fromYaml) "annotations" $hook | toJson }}
apiVersion: v1
kind: ServiceAccount
metadata: {{ $metadata }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {{ $metadata }}
rules:
  - {apiGroups: [apps], resources: [statefulsets], resourceNames: [{{ quote .Release.Name }}], verbs: [patch]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {{ $metadata }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }}}
subjects:
  - {kind: ServiceAccount, name: {{ $name }}, namespace: {{ quote .Release.Namespace }}}
---
apiVersion: batch/v1
kind: Job
metadata: {{ $metadata }}
spec:
  template: {{- include "sharddb.restartPod" (dict "chart" . "task" "strategy") | nindent 4 }}
{{- end }}
