{{- /* One instance of each server, and its Secret, for `trial: true`. Takes root and server. */}}
{{- define "chat-operator.serverLabels" -}}
app.kubernetes.io/name: chat-trial
app.kubernetes.io/instance: {{ .root.Release.Name }}
app.kubernetes.io/component: {{ .server }}
{{- end }}

{{- /* The Service, the StatefulSet and the Secret of a server have the same name. Optionally takes annotations. */}}
{{- define "chat-operator.serverMetadata" -}}
name: chat-{{ .server }}
namespace: {{ .root.Release.Namespace | quote }}
{{- $labels := dict "app.kubernetes.io/managed-by" .root.Release.Service "helm.sh/chart" (printf "%s-%s" .root.Chart.Name .root.Chart.Version) }}
{{ include "chat-operator.labelsAndAnnotations" (dict "root" .root "annotations" .annotations
      "labels" (merge $labels (include "chat-operator.serverLabels" . | fromYaml))) }}
{{- end }}

{{- /* The host name of a server, which works in every namespace. */}}
{{- define "chat-operator.serverHost" -}}
chat-{{ .server }}.{{ .root.Release.Namespace }}.svc
{{- end }}

{{- /* A password: the existing one, or else a new one. Takes root, server, and key (in the server's Secret). */}}
{{- define "chat-operator.password" -}}
{{- $existing := lookup "v1" "Secret" .root.Release.Namespace (printf "chat-%s" .server) -}}
{{- $new := randAlphaNum 24 -}}
{{- with .root.Values.servers.passwordSeed }}{{ $new = printf "%s %s %s" . $.server $.key | sha256sum | trunc 24 }}{{ end -}}
{{- dig "data" .key "" $existing | b64dec | default $new -}}
{{- end }}

{{- /*
The Service and the StatefulSet of a server, which has one pod. Takes root, server, user (the user id of the official
image), ports (a list of [name, number]; the probes use the first), data (the directory on the volume), command, arguments,
env, files (maps keys of the server's Secret to the paths where they are mounted), and started (a script for the startup probe).
*/}}
{{- define "chat-operator.server" -}}
{{- $servers := .root.Values.servers -}}
{{- $values := index $servers .server -}}
{{- $template := include "chat-operator.labelsAndAnnotations" (dict "root" .root "labels" (include "chat-operator.serverLabels" . | fromYaml)) -}}
apiVersion: v1
kind: Service
metadata:
  {{- include "chat-operator.serverMetadata" . | nindent 2 }}
spec:
  selector:
    {{- include "chat-operator.serverLabels" . | nindent 4 }}
  ports:
    {{- range .ports }}
    - {name: {{ first . }}, port: {{ last . }}, targetPort: {{ first . }}, protocol: TCP}
    {{- end }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  {{- include "chat-operator.serverMetadata" . | nindent 2 }}
spec:
  serviceName: chat-{{ .server }}
  replicas: 1
  selector:
    matchLabels:
      {{- include "chat-operator.serverLabels" . | nindent 6 }}
  template:
    metadata:
      {{- $template | nindent 6 }}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: {{ .user }}
        runAsGroup: {{ .user }}
        fsGroup: {{ .user }}
        # Sets permissions only at the first start. Later starts must not let the group read Erlang's cookie.
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      terminationGracePeriodSeconds: 60
      {{- with $servers.nodeSelector }}
      nodeSelector: {{ toJson . }}
      {{- end }}
      containers:
        - name: {{ .server }}
          image: {{ $values.image }}
          imagePullPolicy: IfNotPresent
          {{- with .command }}
          command: {{ toJson . }}
          {{- end }}
          {{- with .arguments }}
          args: {{ toJson . }}
          {{- end }}
          {{- with .env }}
          env: {{ toJson . }}
          {{- end }}
          ports:
            {{- range .ports }}
            - {name: {{ first . }}, containerPort: {{ last . }}, protocol: TCP}
            {{- end }}
          {{- if .started }}
          startupProbe: {exec: {command: [sh, -c, {{ quote .started }}]}, periodSeconds: 2, timeoutSeconds: 5, failureThreshold: 150}
          {{- else }}
          startupProbe: {tcpSocket: {port: {{ first (first .ports) }}}, periodSeconds: 2, failureThreshold: 150}
          {{- end }}
          readinessProbe: {tcpSocket: {port: {{ first (first .ports) }}}, periodSeconds: 5}
          resources: {{ toJson $values.resources }}
          securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
          volumeMounts:
            - {name: data, mountPath: {{ .data }}, subPath: data}
            {{- range $key, $path := .files }}
            - {name: secret, mountPath: {{ $path }}, subPath: {{ $key }}, readOnly: true}
            {{- end }}
      volumes:
        - name: secret
          secret: {secretName: chat-{{ .server }}, defaultMode: 0440}
        {{- if not $servers.persistence.enabled }}
        - {name: data, emptyDir: {}}
        {{- end }}
  {{- if $servers.persistence.enabled }}
  volumeClaimTemplates:
    {{- /* Kubernetes refuses to change this template, so an upgrade keeps its labels and annotations. */}}
    {{- $existing := lookup "apps/v1" "StatefulSet" .root.Release.Namespace (printf "chat-%s" .server) }}
    {{- $claim := dig "spec" "volumeClaimTemplates" list $existing | first | default (dict "metadata" (fromYaml $template)) }}
    - metadata: {{ set (pick $claim.metadata "labels" "annotations") "name" "data" | toJson }}
      spec:
        accessModes: [ReadWriteOnce]
        {{- with $servers.persistence.storageClassName }}
        storageClassName: {{ . }}
        {{- end }}
        resources: {requests: {storage: {{ $values.storage }}}}
  {{- end }}
{{- end }}

{{- /* The Secret of a server. Like the data, it stays after `helm uninstall`. Takes root, server and values. */}}
{{- define "chat-operator.serverSecret" -}}
apiVersion: v1
kind: Secret
metadata:
  {{- include "chat-operator.serverMetadata" (merge (dict "annotations" (dict "helm.sh/resource-policy" "keep")) .) | nindent 2 }}
stringData:
  {{- toYaml .values | nindent 2 }}
{{- end }}
