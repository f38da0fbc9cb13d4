{{- /* `helm test`: runs one reconciliation, which fails if it cannot reach the database or the broker. */}}
{{- $pod := dict "root" . "release" .Release.Name "component" "reconcile" "program" "chat-worker" "arguments" (list "reconcile")
      "resources" .Values.workers.resources "env" list "running" false -}}
apiVersion: batch/v1
kind: Job
metadata:
  {{- $hook := dict "helm.sh/hook" "test" "helm.sh/hook-delete-policy" "before-hook-creation,hook-succeeded" }}
  {{- include "chat-system.metadata" (merge (dict "name" (printf "%s-test" .Release.Name) "annotations" $hook) $pod) | nindent 2 }}
spec:
  backoffLimit: 2
  activeDeadlineSeconds: 300
  template:
    {{- include "chat-system.pod" $pod | nindent 4 }}
