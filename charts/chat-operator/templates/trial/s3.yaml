{{- if .Values.trial }}
{{- $context := dict "root" . "server" "s3" }}
{{- $password := include "chat-operator.password" (merge (dict "key" "password") $context) }}
{{- $secret := dict "password" $password "url" (printf "http://chat:%s@%s:8333/chat" $password (include "chat-operator.serverHost" $context)) }}
{{- include "chat-operator.serverSecret" (merge (dict "values" $secret) $context) }}
{{- /* The startup probe creates the bucket, for which there is no option. To the filer, it is a directory. */}}
{{- $bucket := "http://127.0.0.1:8888/buckets/chat/" }}
{{- /* Only S3 asks for credentials, so the other parts of SeaweedFS listen on the loopback interface. */}}
---
{{ include "chat-operator.server" (merge (dict "user" 1000 "ports" (list (list "s3" 8333)) "data" "/data"
      "command" (list "/usr/bin/weed" "-logtostderr" "server")
      "arguments" (list "-dir=/data" "-ip=127.0.0.1" "-master.telemetry=false" "-master.peers=none" "-master.volumeSizeLimitMB=256"
        "-volume.max=0" "-volume.minFreeSpace=100MiB" "-volume.preStopSeconds=0"
        "-s3" "-s3.ip.bind=0.0.0.0" "-s3.iam=false" "-s3.port.iceberg=0")
      "started" (printf "curl -sf http://127.0.0.1:8333/healthz && { curl -sf %s || curl -sf -X POST %s; }" $bucket $bucket)
      "env" (list
        (dict "name" "WEED_MASTER_VOLUME_GROWTH_COPY_1" "value" "1")
        (dict "name" "AWS_ACCESS_KEY_ID" "value" "chat")
        (dict "name" "AWS_SECRET_ACCESS_KEY" "valueFrom" (dict "secretKeyRef" (dict "name" "chat-s3" "key" "password"))))) $context) }}
---
# S3 has a second port, for gRPC, which listens on the same address and asks for no credentials.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  {{- include "chat-operator.serverMetadata" $context | nindent 2 }}
spec:
  podSelector:
    matchLabels:
      {{- include "chat-operator.serverLabels" $context | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    - ports: [{port: 8333, protocol: TCP}]
{{- end }}
