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
{{- $annotations := dict }}
{{- if $.Values.s3.urlSecretRef.name }}
{{- /*
Lets uploads pass ingress-nginx: ten minutes, and the size of a file in addition to its default of 1 MiB. With buffering, it would
write each body to its disk before the API has checked the credentials.
*/}}
{{- range $name, $value := dict "body-size" (add $.Values.api.files.maxBytes 1048576) "request-buffering" "off" "read-timeout" 600 "send-timeout" 600 }}
{{- $_ := set $annotations (printf "nginx.ingress.kubernetes.io/proxy-%s" $name) (toString $value) }}
{{- end }}
{{- end }}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  {{- include "chat-system.metadata" (merge (dict "annotations" (merge dict (.ingress.annotations | default dict) $annotations)) $context) | nindent 2 }}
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
