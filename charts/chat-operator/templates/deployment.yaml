apiVersion: apps/v1
kind: Deployment
metadata:
  {{- include "chat-operator.metadata" . | nindent 2 }}
spec:
  replicas: 1
  # The new pod starts after the old one has stopped. Two at the same time would do no harm, only needless work.
  strategy: {type: Recreate}
  selector:
    matchLabels:
      {{- include "chat-operator.selector" . | nindent 6 }}
  template:
    metadata:
      {{- include "chat-operator.labelsAndAnnotations" (dict "root" . "annotations" .Values.podTemplate.annotations
            "labels" (merge (include "chat-operator.labels" . | fromYaml) (.Values.podTemplate.labels | default dict))) | nindent 6 }}
    spec:
      serviceAccountName: {{ .Release.Name }}
      automountServiceAccountToken: true
      {{- include "chat-operator.pod" . | nindent 6 }}
      containers:
        - name: operator
          {{- include "chat-operator.container" . | nindent 10 }}
          args: [run]
          env:
            - {name: CHAT_OPERATOR_NAMESPACE, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}
            - {name: CHAT_OPERATOR_LISTEN, value: "0.0.0.0:8081"}
            {{- with .Values.watchNamespaces }}
            - {name: CHAT_OPERATOR_WATCH_NAMESPACES, value: {{ join "," . | quote }}}
            {{- end }}
            - {name: CHAT_LOG, value: {{ .Values.logLevel | quote }}}
            - {name: CHAT_LOG_FORMAT, value: {{ .Values.logFormat }}}
          ports:
            - {name: admin, containerPort: 8081, protocol: TCP}
          livenessProbe:
            httpGet: {path: /livez, port: admin}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /readyz, port: admin}
            periodSeconds: 5
            timeoutSeconds: 5
          terminationMessagePolicy: FallbackToLogsOnError
---
apiVersion: v1
kind: ServiceAccount
metadata:
  {{- include "chat-operator.metadataOf" (dict "root" . "name" .Release.Name "namespace" .Release.Namespace
        "annotations" .Values.serviceAccount.annotations) | nindent 2 }}
# The operator's pod sets this to true for itself.
automountServiceAccountToken: false
