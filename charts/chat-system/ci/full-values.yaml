# Every value, for linting.
image:
  registry: registry.example.com/chat
  tag: 0.2.0-of-a-branch-whose-name-is-longer-than-what-a-label-can-hold
  pullPolicy: Always
  pullSecrets: [{name: registry}]
logLevel: Debug
dataPrefix: acme
numbering: {mode: MySQL}
partitions: 16
journal: {enabled: true, maxAgeSeconds: 2592000, maxSize: 20Gi}
mysql:
  passwordSecretRef: {name: passwords, key: chat}
  migrationURLSecretRef: {name: chat-migration, key: ""}
  migrationPasswordSecretRef: {name: passwords, key: migrate}
  tls: {mode: Verify, caSecretRef: {name: authorities, key: mysql.crt}}
redis:
  tls: {mode: Plaintext}
rabbitmq:
  urlSecretRef: {name: rabbitmq-default-user, key: ""}
  managementURLSecretRef: {name: rabbitmq-default-user, key: ""}
s3:
  urlSecretRef: {name: bucket, key: ""}
  tls: {mode: Verify, caSecretRef: {name: authorities, key: s3.crt}}
api:
  files: {maxBytes: 1073741824, types: ["image/*", application/pdf]}
  autoscaling: {minReplicas: 2, maxReplicas: 10, targetCPUUtilizationPercentage: 60}
  auth: {adminKeySecretRef: {name: admin, key: key}, signingKeySecretRef: {name: signing, key: key}}
  rateLimit: {enabled: false}
  trustedProxies: 1
  page: true
  corsOrigins: [https://app.example.com, "http://localhost:3000"]
  env: [{name: CHAT_LOG_FORMAT, value: json}]
workers:
  messages: {replicas: null, resources: {requests: {cpu: 500m}}, env: [{name: CHAT_LOG_FORMAT, value: json}]}
audit: {suspend: true}
webhookNetworks: [10.20.0.0/16, "fd00::/8"]
commonLabels: {app.kubernetes.io/part-of: shop}
commonAnnotations: {example.com/owner: messaging}
service: {type: LoadBalancer, annotations: {example.com/pool: public}}
exposure:
  type: Ingress
  host: chat.example.com
  additionalHosts: [www.example.com]
  path: /chat
  ingress: {className: traefik, tlsSecretName: chat-example-com, annotations: {example.com/a: b}}
networkPolicy:
  apiFrom: [{namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: ingress}}}]
  metricsFrom: [{namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: monitoring}}}]
monitoring:
  podMonitor: {enabled: true, labels: {release: kube-prometheus-stack}}
  rules: {enabled: true, labels: {release: kube-prometheus-stack}, runbooks: https://runbooks.example.com/chat/}
  dashboards: {enabled: true, labels: {folder: chat}}
podTemplate:
  labels: {team: chat}
  annotations: {example.com/c: d}
  nodeSelector: {kubernetes.io/os: linux}
  tolerations: [{key: chat, operator: Exists}]
  affinity: {podAntiAffinity: {}}
  priorityClassName: chat
  env: [{name: CHAT_LOG_FORMAT, value: human}]
serviceAccount: {annotations: {example.com/role: chat}}
