{{- /*
The pod template of a component. Takes root, release, component, program, arguments, resources, env, and running: true
for Deployments, whose pods have ports and probes, and false for Jobs.
*/}}
{{- define "chat-system.pod" -}}
{{- $values := .root.Values }}
{{- $labels := $values.podTemplate.labels | default dict }}
{{- $annotations := $values.podTemplate.annotations | default dict }}
{{- if not .running }}
{{- /* Sidecars of Istio and Linkerd would keep running after the program has ended. Users can override this. */}}
{{- $labels = merge dict $labels (dict "sidecar.istio.io/inject" "false") }}
{{- $annotations = merge dict $annotations (dict "linkerd.io/inject" "disabled") }}
{{- end }}
{{- $checksum := dict "chatsystem.io/checksum" (include "chat-system.settings" .root | sha256sum | trunc 8) }}
metadata:
  {{- include "chat-system.labelsAndAnnotations" (dict "root" .root "release" .release "component" .component
        "labels" $labels "annotations" (merge $checksum $annotations)) | nindent 2 }}
spec:
  serviceAccountName: {{ .release }}-{{ eq .component "api" | ternary "api" "worker" }}
  automountServiceAccountToken: false
  enableServiceLinks: false
  # At shutdown, workers finish the commands that were delivered to them.
  terminationGracePeriodSeconds: 60
  securityContext:
    # The user is that of the image, or one that the cluster chooses: OpenShift refuses pods that name a user.
    runAsNonRoot: true
    seccompProfile: {type: RuntimeDefault}
  {{- if not .running }}
  restartPolicy: Never
  {{- end }}
  {{- with $values.image.pullSecrets }}
  imagePullSecrets: {{ toJson . }}
  {{- end }}
  {{- with $values.podTemplate.nodeSelector }}
  nodeSelector: {{ toJson . }}
  {{- end }}
  {{- with $values.podTemplate.tolerations }}
  tolerations: {{ toJson . }}
  {{- end }}
  {{- if $values.podTemplate.affinity }}
  affinity: {{ toJson $values.podTemplate.affinity }}
  {{- else if .running }}
  # Prefers nodes without another pod of the component, so that a failed node affects as few of them as possible. Pods
  # of the previous template do not count, because the rollout is about to remove them.
  affinity:
    podAntiAffinity:
      preferredDuringSchedulingIgnoredDuringExecution:
        - weight: 100
          podAffinityTerm:
            topologyKey: kubernetes.io/hostname
            labelSelector: {matchLabels: {{ include "chat-system.selector" . | fromYaml | toJson }}}
            matchLabelKeys: [pod-template-hash]
  {{- end }}
  {{- with $values.podTemplate.priorityClassName }}
  priorityClassName: {{ . }}
  {{- end }}
  {{- if eq .component "worker-messages" }}
  # The pods of other components become ready only when the tables exist. Concurrent migrations are safe.
  initContainers:
    - name: migrate
      args: [migrate]
      {{- include "chat-system.container" (merge (dict "component" "migrate") .) | nindent 6 }}
  {{- end }}
  containers:
    - name: {{ .component }}
      {{- with .arguments }}
      args: {{ toJson . }}
      {{- end }}
      {{- include "chat-system.container" . | nindent 6 }}
      {{- if .running }}
      ports:
        {{- if eq .component "api" }}
        - {name: http, containerPort: 8080, protocol: TCP}
        {{- end }}
        - {name: admin, containerPort: 8081, protocol: TCP}
      # A program that waits for a server is alive and must not be restarted.
      livenessProbe:
        httpGet: {path: /livez, port: admin}
        periodSeconds: 10
        timeoutSeconds: 5
        failureThreshold: 6
      readinessProbe:
        httpGet: {path: /readyz, port: admin}
        periodSeconds: 5
        timeoutSeconds: 5
        failureThreshold: 2
      {{- end }}
      {{- if eq .component "api" }}
      # A terminating pod keeps answering, so that the endpoints can be updated before it stops.
      lifecycle: {preStop: {sleep: {seconds: 5}}}
      {{- end }}
  volumes:
    {{- include "chat-system.volume" . | nindent 4 }}
    {{- if eq .component "worker-messages" }}
    {{- include "chat-system.volume" (merge (dict "component" "migrate") .) | nindent 4 }}
    {{- end }}
{{- end }}

{{- /* The migration has a volume of its own, so that the worker in its pod cannot read the account that changes tables. */}}
{{- define "chat-system.volumeName" -}}
{{ eq .component "migrate" | ternary "migration-secrets" "secrets" }}
{{- end }}

{{- /* The volume with the secrets of a component. */}}
{{- define "chat-system.volume" -}}
- name: {{ include "chat-system.volumeName" . }}
  projected:
    # Readable for every user, because the user of the pod depends on the cluster. The pod has only one.
    # 0444, in decimal because YAML 1.1 and 1.2 read a leading zero differently.
    defaultMode: 292
    sources:
      {{- range include "chat-system.secrets" . | fromYamlArray }}
      {{- $path := .path }}
      {{- if .ref.key }}
      - secret: {name: {{ .ref.name }}, items: [{key: {{ .ref.key }}, path: {{ $path }}{{ if .password }}/url{{ end }}}]}
      {{- else }}
      - secret: {name: {{ .ref.name }}, items: [{key: host, path: {{ $path }}/host}]}
      - secret:
          name: {{ .ref.name }}
          # The Secret need not have all of these keys.
          optional: true
          items:
            {{- range concat (list "port" "username" "database" "vhost" "bucket") (empty .password | ternary (list "password") list) }}
            - {key: {{ . }}, path: {{ $path }}/{{ . }}}
            {{- end }}
      {{- end }}
      {{- with .password }}
      - secret: {name: {{ .name }}, items: [{key: {{ .key }}, path: {{ $path }}/password}]}
      {{- end }}
      {{- end }}
{{- end }}

{{- /* What the containers of a pod have in common. */}}
{{- define "chat-system.container" -}}
{{- $image := .root.Values.image -}}
image: {{ $image.registry }}/{{ .program }}:{{ $image.tag | default .root.Chart.AppVersion }}
imagePullPolicy: {{ $image.pullPolicy }}
envFrom:
  - configMapRef: {name: {{ .release }}-config}
env:
  {{- range include "chat-system.secrets" . | fromYamlArray }}
  - {name: {{ .variable }}, value: /etc/chatsystem/secrets/{{ .path }}}
  {{- end }}
  {{- /* A setting of the component replaces the one for all programs. */}}
  {{- $names := list }}
  {{- range .env }}
  {{- $names = append $names .name }}
  {{- end }}
  {{- range .root.Values.podTemplate.env }}
  {{- if not (has .name $names) }}
  - {{ toJson . }}
  {{- end }}
  {{- end }}
  {{- with .env }}
  {{- toYaml . | nindent 2 }}
  {{- end }}
resources: {{ toJson .resources }}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
terminationMessagePolicy: FallbackToLogsOnError
volumeMounts:
  - {name: {{ include "chat-system.volumeName" . }}, mountPath: /etc/chatsystem/secrets, readOnly: true}
{{- end }}

{{- /*
A YAML list of the secrets that a component needs, and no others. Each is mounted as a file at `path`. The environment
variable `variable` contains the full path; `ref` refers to the Secret. If `ref` has no key, or `password` refers to another
Secret, `path` is a directory with the parts of a URL.
*/}}
{{- define "chat-system.secrets" -}}
{{- $values := .root.Values }}
{{- if and $values.mysql.migrationPasswordSecretRef (not $values.mysql.migrationURLSecretRef) }}
{{- fail "mysql.migrationPasswordSecretRef requires mysql.migrationURLSecretRef" }}
{{- end }}
{{- $all := list }}
{{- $mysql := dict "variable" "CHAT_MYSQL_URL_FILE" "path" "mysql-url" "ref" $values.mysql.urlSecretRef "password" $values.mysql.passwordSecretRef }}
{{- if and (eq .component "migrate") $values.mysql.migrationURLSecretRef }}
{{- $mysql = dict "variable" "CHAT_MYSQL_URL_FILE" "path" "mysql-migration-url" "ref" $values.mysql.migrationURLSecretRef "password" $values.mysql.migrationPasswordSecretRef }}
{{- end }}
{{- $all = append $all $mysql }}
{{- $all = append $all (dict "variable" "CHAT_REDIS_URL_FILE" "path" "redis-url" "ref" $values.redis.urlSecretRef "password" $values.redis.passwordSecretRef) }}
{{- $all = append $all (dict "variable" "CHAT_RABBITMQ_URL_FILE" "path" "rabbitmq-url" "ref" $values.rabbitmq.urlSecretRef) }}
{{- $all = append $all (dict "variable" "CHAT_ELASTICSEARCH_URL_FILE" "path" "elasticsearch-url" "ref" $values.elasticsearch.urlSecretRef "password" $values.elasticsearch.passwordSecretRef) }}
{{- $servers := list "mysql" "redis" "rabbitmq" "elasticsearch" }}
{{- if and $values.s3.urlSecretRef.name (has .component (list "api" "reconcile" "audit")) }}
{{- $servers = append $servers "s3" }}
{{- $all = append $all (dict "variable" "CHAT_S3_URL_FILE" "path" "s3-url" "ref" $values.s3.urlSecretRef "password" $values.s3.passwordSecretRef) }}
{{- end }}
{{- if and (eq .component "api") $values.api.auth.adminKeySecretRef }}
{{- $all = append $all (dict "variable" "CHAT_ADMIN_KEY_FILE" "path" "admin-key" "ref" $values.api.auth.adminKeySecretRef) }}
{{- end }}
{{- if eq .component "api" }}
{{- $signing := $values.api.auth.signingKeySecretRef | default (dict "name" (printf "%s-signing-key" .release) "key" "key") }}
{{- $all = append $all (dict "variable" "CHAT_SIGNING_KEY_FILE" "path" "signing-key" "ref" $signing) }}
{{- end }}
{{- if eq .component "worker-messages" }}
{{- $all = append $all (dict "variable" "CHAT_RABBITMQ_MANAGEMENT_URL_FILE" "path" "rabbitmq-management-url" "ref" $values.rabbitmq.managementURLSecretRef) }}
{{- end }}
{{- range $server := $servers }}
{{- with (index $values $server).tls.caSecretRef }}
{{- $all = append $all (dict "variable" (printf "CHAT_%s_CA_FILE" (upper $server)) "path" (printf "%s-ca.pem" $server) "ref" .) }}
{{- end }}
{{- end }}
{{- toYaml $all }}
{{- end }}
