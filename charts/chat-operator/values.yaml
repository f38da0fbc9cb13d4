image:
  # The image is <registry>/chat-operator.
  registry: ghcr.io/chatsystem
  # Empty: the chart's appVersion. Can include a digest: 0.1.0@sha256:...
  tag: ""
  pullPolicy: IfNotPresent
  # Names of Secrets: [{name: registry}].
  pullSecrets: []

# true: also creates one instance of MySQL, Redis, RabbitMQ, Elasticsearch and SeaweedFS (S3), and the Secrets that
# examples/trial.yaml refers to: with the address of each server, and with the key that can create applications. For trying out
# only: the servers have no TLS, no replica and no backup.
trial: false

# The definitions of the resources ChatSystem and ChatApplication.
definition:
  # false: they are installed separately, or by another release of this chart.
  enabled: true
  # In addition to the one that keeps the definitions when the chart is uninstalled.
  annotations: {}

# Namespaces whose ChatSystems the operator manages. They must exist, and it gets a Role in each. Empty: all namespaces, with a
# ClusterRole.
watchNamespaces: []

rbac:
  # Names of the only Secrets that the operator can read and update. Empty: any Secret by name, but it can list none. A ChatSystem
  # without api.auth.signingKeySecretRef also needs NAME-signing-key, a ChatApplication NAME-credentials.
  secretNames: []

# error, warn, info, debug or trace, or a comma-separated list of target=level.
logLevel: info
# json or human.
logFormat: json

resources:
  requests: {cpu: 20m, memory: 64Mi}
  limits: {memory: 128Mi}

networkPolicy:
  enabled: true
  # Who can read the metrics, as peers of a NetworkPolicy. Empty: every pod.
  metricsFrom: []
  # Ports that the operator can connect to: those of pods or hosts, not of Services. They are for the API server (8443 on
  # minikube, 16443 on MicroK8s), the API, readiness and metrics of pods, and RabbitMQ's management API.
  egressPorts: [443, 6443, 8443, 16443, 8080, 8081, 15671, 15672]

# A PodMonitor for the operator's metrics. Created only if the cluster has the Prometheus Operator.
podMonitor:
  enabled: true
  labels: {}

# Rules and dashboards for all systems of the cluster, including those installed without the operator.
monitoring:
  # Recording rules and alerts, if the cluster has the Prometheus Operator. Each alert links to its page below `runbooks`.
  rules:
    enabled: true
    labels: {}
    runbooks: https://github.com/chatsystem/chatsystem/blob/main/docs/runbooks
  # ConfigMaps with the label grafana_dashboard: "1", which Grafana's chart looks for.
  dashboards: {enabled: true, labels: {}}

# For all objects of this chart, including pods and Jobs. A ChatSystem has fields with the same names for its objects.
commonLabels: {}
commonAnnotations: {}

podTemplate:
  labels: {}
  annotations: {}
  nodeSelector: {}
  tolerations: []
  affinity: {}
  priorityClassName: ""
serviceAccount:
  annotations: {}

# The servers of `trial: true`.
servers:
  # Helm generates the passwords at the first installation and keeps them after that. `helm template` and tools that use it
  # (Argo CD) cannot read existing passwords and would generate new ones each time. For them, set a long random text here, from
  # which the passwords are derived. Keep it secret, and do not change it: the servers keep the passwords they started with.
  passwordSeed: ""
  persistence:
    # false: a server loses its data when it restarts.
    enabled: true
    # Empty: the cluster's default.
    storageClassName: ""
  nodeSelector: {}
  mysql:
    image: mysql:9
    # The name of the database, and arguments for the server.
    database: chat
    arguments: [--disable-log-bin, --max-connections=500, --innodb-buffer-pool-size=256M]
    storage: 8Gi
    # On a busy node, processor time is shared in proportion to the requests, and all other pods wait for this one.
    resources: {requests: {cpu: 500m, memory: 768Mi}}
  redis:
    image: redis:8
    storage: 1Gi
    resources: {requests: {cpu: 50m, memory: 64Mi}}
  rabbitmq:
    image: rabbitmq:4-management
    # For the queues, and for the journal, which takes up to 2Gi by default.
    storage: 8Gi
    resources: {requests: {cpu: 200m, memory: 256Mi}}
  elasticsearch:
    image: elasticsearch:8.19.21
    javaOptions: -Xms512m -Xmx512m
    storage: 8Gi
    resources: {requests: {cpu: 100m, memory: 1Gi}}
  s3:
    image: chrislusf/seaweedfs:4.18
    storage: 8Gi
    resources: {requests: {cpu: 50m, memory: 192Mi}}
