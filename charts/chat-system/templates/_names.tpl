{{- /*
Names and labels are the same as those of the operator, so that a release and a ChatSystem with the same name conflict
if they are in the same namespace.
*/}}
{{- define "chat-system.selector" -}}
app.kubernetes.io/name: chatsystem
app.kubernetes.io/instance: {{ .release }}
{{- with .component }}
app.kubernetes.io/component: {{ . }}
{{- end }}
{{- end }}

{{- /* The version is shortened to what a label can contain: no digest, and at most 63 characters. */}}
{{- define "chat-system.labels" -}}
{{ include "chat-system.selector" . }}
app.kubernetes.io/managed-by: Helm
app.kubernetes.io/version: {{ .root.Values.image.tag | default .root.Chart.AppVersion | splitList "@" | first | trunc 63 | trimAll "-_." | quote }}
{{- end }}

{{- /*
The labels and annotations of an object or a template. Takes root, release, and optionally component, labels and annotations.
These override the common ones, and the chart's own labels override all others.
*/}}
{{- define "chat-system.labelsAndAnnotations" -}}
labels:
  {{- merge (include "chat-system.labels" . | fromYaml) (.labels | default dict) (.root.Values.commonLabels | default dict) | toYaml | nindent 2 }}
{{- with merge dict (.annotations | default dict) (.root.Values.commonAnnotations | default dict) }}
annotations:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}

{{- /* The metadata of an object. Also takes name. */}}
{{- define "chat-system.metadata" -}}
{{- $chart := dict "helm.sh/chart" (printf "%s-%s" .root.Chart.Name .root.Chart.Version) -}}
name: {{ .name }}
namespace: {{ .root.Release.Namespace | quote }}
{{ include "chat-system.labelsAndAnnotations" (dict "root" .root "release" .release "component" .component
      "labels" (merge $chart (.labels | default dict)) "annotations" .annotations) }}
{{- end }}
