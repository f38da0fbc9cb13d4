{{- $context := dict "root" . "release" .Release.Name "name" .Release.Name "labels" .Values.monitoring.podMonitor.labels -}}
{{- with .Values.monitoring.podMonitor }}
{{- if and .enabled ($.Capabilities.APIVersions.Has "monitoring.coreos.com/v1/PodMonitor") }}
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  {{- include "chat-system.metadata" $context | nindent 2 }}
spec:
  selector:
    matchLabels:
      {{- include "chat-system.selector" $context | nindent 6 }}
  podMetricsEndpoints:
    - port: admin
      path: /metrics
      relabelings:
        # Rules and dashboards identify the system and the component of a pod by these labels.
        - {sourceLabels: [__meta_kubernetes_pod_label_app_kubernetes_io_instance], targetLabel: chatsystem}
        - {sourceLabels: [__meta_kubernetes_pod_label_app_kubernetes_io_component], targetLabel: component}
{{- end }}
{{- end }}
