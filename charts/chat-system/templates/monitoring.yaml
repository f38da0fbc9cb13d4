{{- /*
Rules for Prometheus and dashboards for Grafana, from the files in monitoring/. The charts chat-system and chat-operator
have the same template; chat-operator also has rules and a dashboard for the operator.
*/}}
{{- $labels := dict "app.kubernetes.io/name" "chatsystem" "app.kubernetes.io/instance" .Release.Name
      "app.kubernetes.io/managed-by" "Helm" "helm.sh/chart" (printf "%s-%s" .Chart.Name .Chart.Version) }}
{{- $common := .Values.commonLabels | default dict }}
{{- with .Values.monitoring.rules }}
{{- if and .enabled ($.Capabilities.APIVersions.Has "monitoring.coreos.com/v1/PrometheusRule") }}
{{- range $path, $rules := $.Files.Glob "monitoring/*/rules.yaml" }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ $.Release.Name }}-{{ base (dir $path) }}
  namespace: {{ $.Release.Namespace | quote }}
  labels:
    {{- merge (deepCopy $labels) $.Values.monitoring.rules.labels $common | toYaml | nindent 4 }}
  {{- with $.Values.commonAnnotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  {{- $.Files.Get $path | replace "https://github.com/chatsystem/chatsystem/blob/main/docs/runbooks" (trimSuffix "/" $.Values.monitoring.rules.runbooks) | nindent 2 }}
{{- end }}
{{- end }}
{{- end }}
{{- with .Values.monitoring.dashboards }}
{{- if .enabled }}
{{- range $path, $dashboard := $.Files.Glob "monitoring/*/*.json" }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $.Release.Name }}-dashboard-{{ base $path | trimSuffix ".json" }}
  namespace: {{ $.Release.Namespace | quote }}
  labels:
    {{- merge (dict "grafana_dashboard" "1") $labels $.Values.monitoring.dashboards.labels $common | toYaml | nindent 4 }}
  {{- with $.Values.commonAnnotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
data:
  chatsystem-{{ base $path }}: |
    {{- $.Files.Get $path | nindent 4 }}
{{- end }}
{{- end }}
{{- end }}
