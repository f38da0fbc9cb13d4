{{- /* `helm test`: the operator starts as restricted as in its Deployment, and prints its resource definitions. */ -}}
apiVersion: batch/v1
kind: Job
metadata:
  {{- include "chat-operator.metadataOf" (dict "root" . "name" (printf "%s-test" .Release.Name) "namespace" .Release.Namespace
        "annotations" (include "chat-operator.testHook" . | fromYaml)) | nindent 2 }}
spec:
  backoffLimit: 0
  activeDeadlineSeconds: 120
  template:
    metadata:
      # A sidecar of Istio or Linkerd would keep running after the program has ended.
      {{- include "chat-operator.labelsAndAnnotations" (dict "root" . "labels" (dict "sidecar.istio.io/inject" "false")
            "annotations" (dict "linkerd.io/inject" "disabled")) | nindent 6 }}
    spec:
      restartPolicy: Never
      automountServiceAccountToken: false
      {{- include "chat-operator.pod" . | nindent 6 }}
      containers:
        - name: test
          {{- include "chat-operator.container" . | nindent 10 }}
          args: [crd]
