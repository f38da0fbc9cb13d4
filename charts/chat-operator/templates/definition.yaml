{{- /*
The generated definitions of ChatSystem and ChatApplication, with labels and annotations added. They are a template because Helm
never upgrades what is in `crds/` of a chart. Deleting a definition would delete every resource of its kind, so Helm keeps both
when the chart is uninstalled.
*/}}
{{- with .Values.definition }}
{{- if .enabled }}
{{- $added := include "chat-operator.labelsAndAnnotations" (dict "root" $
      "labels" (dict "app.kubernetes.io/name" "chatsystem" "app.kubernetes.io/managed-by" "Helm")
      "annotations" (merge (dict "helm.sh/resource-policy" "keep") .annotations)) | indent 2 }}
{{- range $.Files.Get "chatsystem.yaml" | splitList "\n---\n" }}
{{- $metadata := regexFind "(?m)^metadata:\n  name: .*\n" . }}
{{- if not $metadata }}
{{- fail "a definition has other metadata than this template knows" }}
{{- end }}
---
{{ . | replace $metadata (printf "%s%s\n" $metadata $added) }}
{{- end }}
{{- end }}
{{- end }}
