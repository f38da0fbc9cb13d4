# A system on the servers of `trial: true` in the chart chat-operator, without TLS.
apiVersion: chatsystem.io/v1alpha1
kind: ChatSystem
metadata: {name: acme}
spec:
  version: "0.1.0"
  mysql:         {urlSecretRef: {name: chat-mysql}, migrationURLSecretRef: {name: chat-mysql, key: migrationUrl}, tls: {mode: Plaintext}}
  redis:         {urlSecretRef: {name: chat-redis}, tls: {mode: Plaintext}}
  rabbitmq:      {urlSecretRef: {name: chat-rabbitmq}, managementURLSecretRef: {name: chat-rabbitmq, key: managementUrl}, tls: {mode: Plaintext}}
  elasticsearch: {urlSecretRef: {name: chat-elasticsearch}, tls: {mode: Plaintext}}
  s3:            {urlSecretRef: {name: chat-s3}, tls: {mode: Plaintext}}
  api:           {auth: {adminKeySecretRef: {name: chat-admin, key: key}}}
  exposure:      {type: Ingress, host: localhost}
