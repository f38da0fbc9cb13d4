{{- $context := dict "root" . "release" .Release.Name "component" "api" "name" (printf "%s-api" .Release.Name) -}}
apiVersion: v1
kind: Service
metadata:
  {{- include "chat-system.metadata" (merge (dict "annotations" .Values.service.annotations) $context) | nindent 2 }}
spec:
  type: {{ .Values.service.type }}
  {{- if eq .Values.service.type "LoadBalancer" }}
  # Otherwise nodes replace the addresses of clients, and all clients share the limits of one address.
  externalTrafficPolicy: Local
  {{- end }}
  selector:
    {{- include "chat-system.selector" $context | nindent 4 }}
  ports:
    - {name: http, port: 80, targetPort: http, protocol: TCP, appProtocol: http}
{{- with .Values.exposure }}
{{- if eq .type "Ingress" }}
{{- $hosts := prepend (.additionalHosts | default list) .host | uniq }}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  {{- include "chat-system.metadata" (merge (dict "annotations" .ingress.annotations) $context) | nindent 2 }}
spec:
  {{- with .ingress.className }}
  ingressClassName: {{ . }}
  {{- end }}
  {{- with .ingress.tlsSecretName }}
  tls:
    - {hosts: {{ toJson $hosts }}, secretName: {{ . }}}
  {{- end }}
  rules:
    {{- range $hosts }}
    - host: {{ quote . }}
      http:
        paths:
          - path: {{ $.Values.exposure.path | default "/" }}
            pathType: Prefix
            backend: {service: {name: {{ $context.name }}, port: {name: http}}}
    {{- end }}
{{- end }}
{{- end }}
{{- with .Values.api.autoscaling }}
---
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata:
  {{- include "chat-system.metadata" $context | nindent 2 }}
spec:
  scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: {{ $context.name }}}
  minReplicas: {{ .minReplicas | default 2 }}
  maxReplicas: {{ .maxReplicas }}
  metrics:
    - type: Resource
      resource:
        name: cpu
        target: {type: Utilization, averageUtilization: {{ .targetCPUUtilizationPercentage | default 70 }}}
{{- end }}
