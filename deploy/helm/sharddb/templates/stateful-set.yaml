{{- $secrets := dict "tls" .Values.tlsSecret "client-ca" .Values.clientCaSecret "keys" .Values.keySecret -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ .Release.Name }}
  labels: {{- include "sharddb.labels" . | nindent 4 }}
spec:
  serviceName: {{ .Release.Name }}-nodes
  replicas: {{ .Values.replicas }}
  # After a full stop, no node is ready before a majority runs.
  podManagementPolicy: Parallel
  # The Job of restart-job.yaml replaces the pods. The null serves tools that apply this to an earlier set without hooks.
  updateStrategy: {type: OnDelete, rollingUpdate: null}
  # Time for leaders and clients to return to a restarted node before the next one stops.
  minReadySeconds: 30
  selector:
    matchLabels: {{- include "sharddb.labels" . | nindent 6 }}
  template:
    metadata:
      labels: {{- include "sharddb.labels" . | nindent 8 }}
      annotations:
        prometheus.io/scrape: "true"
        prometheus.io/port: "8433"
        {{- with .Values.accessRules }}
        checksum/access-rules: {{ sha256sum . }}
        {{- end }}
        {{- range $key, $value := .Values.podAnnotations }}
        {{ quote $key }}: {{ toString $value | toJson }}
        {{- end }}
    spec:
      automountServiceAccountToken: false
      # A Service named sharddb would add variables that begin with SHARDDB_.
      enableServiceLinks: false
      terminationGracePeriodSeconds: 60
      securityContext:
        runAsNonRoot: true
        fsGroup: 5433
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      nodeSelector: {{ toJson .Values.nodeSelector }}
      tolerations: {{ toJson .Values.tolerations }}
      topologySpreadConstraints:
        {{- range list "topology.kubernetes.io/zone" "kubernetes.io/hostname" }}
        - topologyKey: {{ . }}
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {{- include "sharddb.labels" $ | nindent 14 }}
        {{- end }}
      containers:
        - name: sharddb
          image: {{ required "set image to one built from deploy/container/Dockerfile" .Values.image | quote }}
          command: [sharddb-node]
          {{- /* An argument, since a binary that does not know the variable would run without the rules. */}}
          {{- $rules := empty .Values.accessRules | ternary list (list "--hba-file" "/access-rules/pg_hba.conf") }}
          args: {{ concat $rules (.Values.arguments | default list) | toStrings | toJson }}
          env:
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            {{- range list "region" "zone" }}
            - name: SHARDDB_{{ upper . }}
              valueFrom: {fieldRef: {fieldPath: "metadata.labels['topology.kubernetes.io/{{ . }}']"}}
            {{- end }}
            - {name: SHARDDB_HOST, value: "$(POD_NAME).{{ include "sharddb.domain" . }}"}
            - {name: SHARDDB_PEERS, value: "{{ include "sharddb.peers" . }}"}
            - {name: SHARDDB_CERTS_DIR, value: /certs}
            - name: SHARDDB_PASSWORD
              valueFrom:
                secretKeyRef:
                  name: {{ required "set passwordSecret to a Secret with the key password" .Values.passwordSecret | quote }}
                  key: password
            {{- /* The cgroup shows a limit, but not a request. Kubernetes rounds up to whole processors. */}}
            {{- $resources := .Values.resources | default dict }}
            {{- if and (dig "requests" "cpu" "" $resources) (not (dig "limits" "cpu" "" $resources)) }}
            - name: SHARDDB_PROCESSORS
              valueFrom: {resourceFieldRef: {resource: requests.cpu, divisor: "1"}}
            {{- end }}
            {{- if .Values.tlsSecret }}
            - {name: SHARDDB_TLS_CERT, value: /tls/tls.crt}
            - {name: SHARDDB_TLS_KEY, value: /tls/tls.key}
            {{- end }}
            {{- if .Values.clientCaSecret }}
            {{- $_ := required "clientCaSecret needs tlsSecret" .Values.tlsSecret }}
            - {name: SHARDDB_TLS_CLIENT_CA, value: /client-ca/ca.crt}
            {{- end }}
            {{- if .Values.keySecret }}
            - {name: SHARDDB_KEY_FILE, value: /keys/keys}
            {{- end }}
            {{- if .Values.holdClusterVersion }}
            - {name: SHARDDB_HOLD_CLUSTER_VERSION, value: "true"}
            {{- end }}
            {{- range .Values.variables }}
            - {{ toJson . }}
            {{- end }}
          ports:
            - {name: sql, containerPort: 5433}
            - {name: rpc, containerPort: 7433}
            - {name: http, containerPort: 8433}
          startupProbe:
            httpGet: {path: /healthz, port: http}
            periodSeconds: 5
            failureThreshold: 120
          livenessProbe:
            httpGet: {path: /healthz, port: http}
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /readyz, port: http}
            periodSeconds: 5
            timeoutSeconds: 5
          resources: {{ toJson .Values.resources }}
          securityContext:
            allowPrivilegeEscalation: false
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /var/lib/sharddb}
            - {name: certs, mountPath: /certs, readOnly: true}
            {{- range $name, $secret := $secrets }}{{ if $secret }}
            - {name: {{ $name }}, mountPath: /{{ $name }}, readOnly: true}
            {{- end }}{{ end }}
            {{- if .Values.accessRules }}
            - {name: access-rules, mountPath: /access-rules, readOnly: true}
            {{- end }}
      volumes:
        - name: certs
          secret:
            secretName: {{ required "set certificatesSecret to a Secret with ca.crt, node.crt and node.key" .Values.certificatesSecret | quote }}
            defaultMode: 0440
        {{- range $name, $secret := $secrets }}{{ if $secret }}
        - name: {{ $name }}
          secret: {secretName: {{ quote $secret }}, defaultMode: 0440}
        {{- end }}{{ end }}
        {{- if .Values.accessRules }}
        - name: access-rules
          configMap: {name: {{ .Release.Name }}-access-rules}
        {{- end }}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests: {storage: {{ quote .Values.storage.size }}}
