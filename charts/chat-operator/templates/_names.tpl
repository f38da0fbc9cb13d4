{{- define "chat-operator.selector" -}}
app.kubernetes.io/name: chat-operator
app.kubernetes.io/instance: {{ .Release.Name }}
{{- end }}

{{- /* The version is shortened to what a label can contain: no digest, and at most 63 characters. */}}
{{- define "chat-operator.labels" -}}
{{ include "chat-operator.selector" . }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
app.kubernetes.io/version: {{ .Values.image.tag | default .Chart.AppVersion | splitList "@" | first | trunc 63 | trimAll "-_." | quote }}
helm.sh/chart: {{ .Chart.Name }}-{{ .Chart.Version }}
{{- end }}

{{- define "chat-operator.metadata" -}}
{{ include "chat-operator.metadataOf" (dict "root" . "name" .Release.Name "namespace" .Release.Namespace) }}
{{- end }}

{{- /* Takes root, name, namespace (none for cluster-scoped objects) and optionally labels and annotations. */}}
{{- define "chat-operator.metadataOf" -}}
name: {{ .name }}
{{- with .namespace }}
namespace: {{ . | quote }}
{{- end }}
{{ include "chat-operator.labelsAndAnnotations" (dict "root" .root "annotations" .annotations
      "labels" (merge (include "chat-operator.labels" .root | fromYaml) (.labels | default dict))) }}
{{- end }}

{{- /* The labels and annotations of an object or a template. Takes root, labels and annotations, which override the common ones. */}}
{{- define "chat-operator.labelsAndAnnotations" -}}
labels:
  {{- merge dict .labels (.root.Values.commonLabels | default dict) | toYaml | nindent 2 }}
{{- with merge dict (.annotations | default dict) (.root.Values.commonAnnotations | default dict) }}
annotations:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}

{{- /* The annotations of a Job of `helm test`. */}}
{{- define "chat-operator.testHook" -}}
helm.sh/hook: test
helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
{{- end }}

{{- /* The part of the pod specification that the operator and its test have in common. */}}
{{- define "chat-operator.pod" -}}
enableServiceLinks: false
securityContext:
  # The user is that of the image, or one that the cluster chooses: OpenShift refuses pods that name a user.
  runAsNonRoot: true
  seccompProfile: {type: RuntimeDefault}
{{- with .Values.image.pullSecrets }}
imagePullSecrets: {{ toJson . }}
{{- end }}
{{- with .Values.podTemplate.nodeSelector }}
nodeSelector: {{ toJson . }}
{{- end }}
{{- with .Values.podTemplate.tolerations }}
tolerations: {{ toJson . }}
{{- end }}
{{- with .Values.podTemplate.affinity }}
affinity: {{ toJson . }}
{{- end }}
{{- with .Values.podTemplate.priorityClassName }}
priorityClassName: {{ . }}
{{- end }}
{{- end }}

{{- define "chat-operator.container" -}}
image: {{ .Values.image.registry }}/chat-operator:{{ .Values.image.tag | default .Chart.AppVersion }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
resources: {{ toJson .Values.resources }}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
{{- end }}
