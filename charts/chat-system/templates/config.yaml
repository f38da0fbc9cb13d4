{{- define "chat-system.settings" -}}
CHAT_LISTEN: 0.0.0.0:8080
CHAT_ADMIN_LISTEN: 0.0.0.0:8081
CHAT_KEY_PREFIX: {{ .Values.dataPrefix | quote }}
CHAT_NUMBERING: {{ .Values.numbering.mode | lower | quote }}
CHAT_PARTITIONS: {{ .Values.partitions | quote }}
{{- with .Values.journal }}
CHAT_JOURNAL: {{ .enabled | ternary "on" "off" | quote }}
CHAT_JOURNAL_MAX_AGE_SECONDS: {{ int64 .maxAgeSeconds | quote }}
CHAT_JOURNAL_MAX_BYTES: {{ mul (regexFind "[0-9]+" .maxSize) (hasSuffix "Gi" .maxSize | ternary 1024 1) 1024 1024 | quote }}
{{- end }}
CHAT_AUTH_MODE: keys
CHAT_TRUSTED_PROXIES: {{ kindIs "invalid" .Values.api.trustedProxies | ternary (eq .Values.exposure.type "None" | ternary 0 1) .Values.api.trustedProxies | quote }}
{{- with .Values.api.rateLimit }}
CHAT_RATE_LIMIT: {{ .enabled | ternary (printf "general=%v/s,create=%v/s,key=%v/s,users=%v/s" .requestsPerSecond .createsPerSecond .keyRequestsPerSecond .usersRequestsPerSecond) "off" | quote }}
{{- end }}
CHAT_PAGE: {{ .Values.api.page | ternary "on" "off" | quote }}
{{- with .Values.exposure.path }}
CHAT_PATH_PREFIX: {{ quote . }}
{{- end }}
{{- with .Values.api.corsOrigins }}
CHAT_CORS_ORIGINS: {{ join "," . | quote }}
{{- end }}
CHAT_MAX_FILE_BYTES: {{ int64 .Values.api.files.maxBytes | quote }}
{{- with .Values.api.files.types }}
CHAT_FILE_TYPES: {{ join "," . | quote }}
{{- end }}
{{- with .Values.webhookNetworks }}
CHAT_WEBHOOK_NETWORKS: {{ join "," . | quote }}
{{- end }}
CHAT_LOG: {{ .Values.logLevel | lower | quote }}
{{- $insecure := list }}
{{- range $server := list "mysql" "rabbitmq" "redis" "elasticsearch" }}
{{- if eq (index $.Values $server).tls.mode "Plaintext" }}
{{- $insecure = append $insecure $server }}
{{- end }}
{{- end }}
{{- if and .Values.s3.urlSecretRef.name (eq .Values.s3.tls.mode "Plaintext") }}
{{- $insecure = append $insecure "s3" }}
{{- end }}
{{- /* The chart has no TLS value for the trace collector, so the scheme of its address decides. */}}
{{- range list .Values.podTemplate .Values.api .Values.workers.chats .Values.workers.messages .Values.workers.indexing .Values.workers.webhooks }}
{{- range .env }}
{{- if and (eq .name "CHAT_OTLP_ENDPOINT") (hasPrefix "http://" (.value | default "")) }}
{{- $insecure = append $insecure "otlp" | uniq }}
{{- end }}
{{- end }}
{{- end }}
{{- with $insecure }}
CHAT_TLS_INSECURE: {{ join "," . | quote }}
{{- end }}
{{- end -}}
{{- if not (regexMatch "^[a-z]([-a-z0-9]{0,38}[a-z0-9])?$" .Release.Name) }}
{{- fail (printf "the name of the release, %s, is longer than 40 characters or does not start with a letter" .Release.Name) }}
{{- end }}
{{- if and .Values.journal.enabled (eq (toString .Values.workers.messages.replicas) "0") }}
{{- fail "workers.messages.replicas must be at least 1 while the journal is enabled: these workers notice and replay what the database has lost" }}
{{- end -}}
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "chat-system.metadata" (dict "root" . "release" .Release.Name "name" (printf "%s-config" .Release.Name)) | nindent 2 }}
data:
  {{- include "chat-system.settings" . | nindent 2 }}
  # A change of this setting does not restart the pods, because it matters only while Redis is unavailable.
  CHAT_EXPECTED_REPLICAS: {{ (.Values.api.autoscaling | default dict).maxReplicas | default .Values.api.replicas | default 1 | quote }}
