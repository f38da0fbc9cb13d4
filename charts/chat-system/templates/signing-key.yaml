{{- /*
A new key would make the tokens of all users invalid, so the Secret stays after an upgrade and after `helm uninstall`. One that
Helm has not created, such as that of the operator, is used as it is.
*/}}
{{- if not .Values.api.auth.signingKeySecretRef }}
{{- $name := printf "%s-signing-key" .Release.Name }}
{{- $existing := lookup "v1" "Secret" .Release.Namespace $name | default dict }}
{{- if or (not $existing) (eq (dig "metadata" "annotations" "meta.helm.sh/release-name" "" $existing) .Release.Name) }}
apiVersion: v1
kind: Secret
metadata:
  {{- $metadata := include "chat-system.metadata" (dict "root" . "release" .Release.Name "name" $name) | fromYaml }}
  {{- merge (dict "annotations" (dict "helm.sh/resource-policy" "keep")) $metadata | toYaml | nindent 2 }}
data:
  key: {{ dig "data" "key" (randAlphaNum 48 | b64enc) $existing | quote }}
{{- end }}
{{- end }}
