{{- /* Concurrent or killed runs do no harm; `Forbid` only avoids needless work. */}}
{{- range $task := list (dict "name" "reconcile" "values" .Values.reconciliation "seconds" 900) (dict "name" "audit" "values" .Values.audit "seconds" 21600) }}
{{- $pod := dict "root" $ "release" $.Release.Name "component" $task.name "program" "chat-worker" "arguments" (list $task.name)
      "resources" $.Values.workers.resources "env" list "running" false }}
---
apiVersion: batch/v1
kind: CronJob
metadata:
  {{- include "chat-system.metadata" (merge (dict "name" (printf "%s-%s" $.Release.Name $task.name)) $pod) | nindent 2 }}
spec:
  schedule: {{ $task.values.schedule | quote }}
  timeZone: Etc/UTC
  suspend: {{ $task.values.suspend }}
  concurrencyPolicy: Forbid
  # Without this limit, a CronJob that missed more than 100 starts would never start again.
  startingDeadlineSeconds: 200
  successfulJobsHistoryLimit: 1
  failedJobsHistoryLimit: 1
  jobTemplate:
    metadata:
      {{- include "chat-system.labelsAndAnnotations" $pod | nindent 6 }}
    spec:
      # No retries: the next scheduled run takes their place.
      backoffLimit: 0
      activeDeadlineSeconds: {{ $task.seconds }}
      template:
        {{- include "chat-system.pod" $pod | nindent 8 }}
{{- end }}
