{{- /* The ServiceAccounts get no token and no rights, and exist only to assign cloud roles. */}}
{{- range list "api" "worker" }}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  {{- include "chat-system.metadata" (dict "root" $ "release" $.Release.Name "name" (printf "%s-%s" $.Release.Name .)
        "annotations" $.Values.serviceAccount.annotations) | nindent 2 }}
automountServiceAccountToken: false
{{- end }}
