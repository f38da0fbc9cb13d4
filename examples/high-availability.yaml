# A system on replicated servers that other operators run, with their Secrets as they are: the Percona XtraDB Cluster `mysql`, a
# Redis with Sentinel, the RabbitmqCluster `rabbitmq` and the Elasticsearch `search` of ECK. The Secret acme-addresses contains
# addresses without passwords. docs/high-availability.md has the command that creates it.
apiVersion: chatsystem.io/v1alpha1
kind: ChatSystem
metadata: {name: acme}
spec:
  version: "0.1.0"
  journal: {maxSize: 10Gi}         # on each node of RabbitMQ; enough for the commands between two backups
  mysql:
    urlSecretRef: {name: acme-addresses, key: mysql}
    passwordSecretRef: {name: mysql-custom-user-secret, key: chat}
    tls: {caSecretRef: {name: mysql-ssl, key: ca.crt}}
  redis:
    urlSecretRef: {name: acme-addresses, key: redis}
    passwordSecretRef: {name: redis-secret, key: password}
    tls: {mode: Plaintext}
  rabbitmq:
    urlSecretRef: {name: rabbitmq-default-user}
    managementURLSecretRef: {name: rabbitmq-default-user}
    tls: {caSecretRef: {name: rabbitmq-tls, key: ca.crt}}
  elasticsearch:
    urlSecretRef: {name: acme-addresses, key: elasticsearch}
    passwordSecretRef: {name: search-es-elastic-user, key: elastic}
    tls: {caSecretRef: {name: search-es-http-certs-public, key: ca.crt}}
  api:
    replicas: 3
    auth: {adminKeySecretRef: {name: acme-admin, key: key}}
  workers:                         # two of each role, so that one keeps working while the other's node is lost
    chats:    {autoscaling: {minReplicas: 2}}
    messages: {autoscaling: {minReplicas: 2}}
    indexing: {autoscaling: {minReplicas: 2}}
    webhooks: {autoscaling: {minReplicas: 2}}
  exposure: {type: Ingress, host: chat.example.com}
