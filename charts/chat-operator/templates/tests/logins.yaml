{{- /* `helm test`: every server of `trial: true` accepts the account in its Secret. Runs in MySQL's image, which has a shell. */}}
{{- if .Values.trial }}
{{- $context := dict "root" . "server" "test" }}
apiVersion: batch/v1
kind: Job
metadata:
  {{- include "chat-operator.serverMetadata" (merge (dict "annotations" (include "chat-operator.testHook" . | fromYaml)) $context) | nindent 2 }}
spec:
  backoffLimit: 2
  activeDeadlineSeconds: 300
  template:
    metadata:
      # A sidecar of Istio or Linkerd would keep running after the program has ended.
      {{- include "chat-operator.labelsAndAnnotations" (dict "root" . "annotations" (dict "linkerd.io/inject" "disabled")
            "labels" (set (include "chat-operator.serverLabels" $context | fromYaml) "sidecar.istio.io/inject" "false")) | nindent 6 }}
    spec:
      restartPolicy: Never
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext: {runAsNonRoot: true, runAsUser: 999, runAsGroup: 999, seccompProfile: {type: RuntimeDefault}}
      containers:
        - name: test
          image: {{ .Values.servers.mysql.image }}
          imagePullPolicy: IfNotPresent
          command: [bash, -euo, pipefail, -c]
          args:
            - |
              # ask HOST:PORT BYTES PATTERN: sends the bytes and checks that the answer contains the pattern.
              ask() {
                  local answer
                  answer=$(timeout 10 bash -c 'exec 3<> "/dev/tcp/${1%:*}/${1#*:}"; printf "$2" >&3; cat <&3' ask "$1" "$2") || true
                  [[ $answer = *$3* ]] || { echo "$1 refuses the login: ${answer:0:200}"; exit 1; }
                  echo "$1 accepts the login"
              }
              # get HOST:PORT PATH ACCOUNT PATTERN
              get() {
                  ask "$1" "GET $2 HTTP/1.1\r\nHost: $1\r\nAuthorization: Basic $(printf %s "$3" | base64 -w0)\r\nConnection: close\r\n\r\n" "$4"
              }
              MYSQL_PWD=$MYSQL mysql --host={{ include "chat-operator.serverHost" (dict "root" $ "server" "mysql") }} --user=chat --execute='SELECT 1' {{ .Values.servers.mysql.database }}
              ask {{ include "chat-operator.serverHost" (dict "root" $ "server" "redis") }}:6379 "AUTH $REDIS\r\nPING\r\nQUIT\r\n" PONG
              get {{ include "chat-operator.serverHost" (dict "root" $ "server" "rabbitmq") }}:15672 /api/whoami "chat:$RABBITMQ" administrator
              get {{ include "chat-operator.serverHost" (dict "root" $ "server" "elasticsearch") }}:9200 /_cluster/health "elastic:$ELASTICSEARCH" cluster_name
          env:
            {{- range $server := list "mysql" "redis" "rabbitmq" "elasticsearch" }}
            - {name: {{ upper $server }}, valueFrom: {secretKeyRef: {name: chat-{{ $server }}, key: password}}}
            {{- end }}
          securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
        # Requests to S3 are signed, which curl in this image can do.
        - name: s3
          image: {{ .Values.servers.s3.image }}
          imagePullPolicy: IfNotPresent
          command: [sh, -c, 'curl --silent --show-error --fail --max-time 10 --head --aws-sigv4 aws:amz:us-east-1:s3 "$URL"']
          env:
            - {name: URL, valueFrom: {secretKeyRef: {name: chat-s3, key: url}}}
          securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
{{- end }}
