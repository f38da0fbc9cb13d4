# The values have the names of the fields in a ChatSystem's spec, so that a system can be moved to the operator later. Some fields
# exist only there. `version` is `image.tag` here, each role has a fixed number of workers, and `workers.resources` applies to all
# roles.

image:
  # The images are <registry>/chat-api and <registry>/chat-worker.
  registry: ghcr.io/chatsystem
  # Empty: the chart's appVersion.
  tag: ""
  pullPolicy: IfNotPresent
  # Names of Secrets: [{name: registry}].
  pullSecrets: []

# Error, Warn, Info, Debug or Trace.
logLevel: Info
# Prefix of this system's keys in Redis and of its search index. Cannot be changed later.
dataPrefix: chat
numbering:
  # Redis (fast) or MySQL (one write per number, works without Redis). Cannot be changed later.
  mode: Redis
# The number of partitions: groups of applications that have their own queues and are stored in parallel. 1, 2, 4 .. 64. Can only be raised.
partitions: 8
# Keeps stored commands in RabbitMQ, so that messages come back that the database loses in a failover or a restore. maxAgeSeconds
# must exceed the time between two backups. maxSize, in Mi or Gi, is disk space on each node of RabbitMQ. To change them later,
# the account of the management API needs the tag policymaker.
journal: {enabled: true, maxAgeSeconds: 90000, maxSize: 2Gi}

# The servers. The address of each is in a Secret in the release's namespace. `tls.mode` is Verify or Plaintext.
# `tls.caSecretRef` ({name, key}) refers to the CA certificates (PEM) to trust instead of the system's.
# With `key: ""`, the Secret has the keys host, port, username, password, and database, vhost or bucket instead of a URL.
# `passwordSecretRef` ({name, key}) refers to the password for the address, if another Secret contains it.
mysql:
  # mysql://user:password@host:3306/database
  urlSecretRef: {name: chat-mysql, key: url}
  passwordSecretRef: {}
  # An account that can change tables: {name, key}. Empty: urlSecretRef is used.
  migrationURLSecretRef: {}
  migrationPasswordSecretRef: {}
  tls: {mode: Verify, caSecretRef: {}}
redis:
  # rediss://user:password@host:6379
  urlSecretRef: {name: chat-redis, key: url}
  passwordSecretRef: {}
  tls: {mode: Verify, caSecretRef: {}}
rabbitmq:
  # amqps://user:password@host:5671/vhost
  urlSecretRef: {name: chat-rabbitmq, key: url}
  # https://user:password@host:15671: the management API, which shows whether the queues lack members.
  managementURLSecretRef: {name: chat-rabbitmq, key: managementUrl}
  tls: {mode: Verify, caSecretRef: {}}
elasticsearch:
  # https://user:password@host:9200
  urlSecretRef: {name: chat-elasticsearch, key: url}
  passwordSecretRef: {}
  tls: {mode: Verify, caSecretRef: {}}
# For files. Empty name: uploads are refused.
s3:
  # https://ACCESS_KEY:SECRET_KEY@host/bucket?region=eu-central-1. The bucket must exist. Without keys, the cloud role of the pod
  # is used.
  urlSecretRef: {name: "", key: url}
  passwordSecretRef: {}
  tls: {mode: Verify, caSecretRef: {}}

api:
  # Ignored while autoscaling is set.
  replicas: 2
  # A HorizontalPodAutoscaler: {minReplicas: 2, maxReplicas: 10, targetCPUUtilizationPercentage: 70}.
  # When you set this, Helm keeps the current number of pods. `helm template` and tools that use it (Argo CD) cannot read that
  # number: with them, all pods but one end, and the autoscaler starts new ones.
  autoscaling: {}
  auth:
    # The admin key, which is allowed to create and list applications: {name, key}. While one key replaces another, the value can
    # contain both, separated by a comma. Empty: applications can be neither created nor listed.
    adminKeySecretRef: {}
    # The key that signs the tokens of users: {name, key}. Empty: the chart creates a random one, which stays after
    # `helm uninstall`. `helm template` and tools that use it (Argo CD) would replace it with every deployment, so set this for them.
    signingKeySecretRef: {}
  # For each user, for the POST requests of each user, for each key, and for all users of an application together. Bursts can be
  # twice as large.
  rateLimit: {enabled: true, requestsPerSecond: 100, createsPerSecond: 50, keyRequestsPerSecond: 5000, usersRequestsPerSecond: 5000}
  # Limits of uploads: the size of a file, up to 1 GiB, and its media types: ["image/*", application/pdf]. Empty: all types.
  files: {maxBytes: 26214400, types: []}
  # Number of proxies in front of the API that add the client's address to X-Forwarded-For. Empty: 1 with an Ingress or
  # HTTPRoute, otherwise 0.
  trustedProxies:
  # true: serves the web page on which people use the chat.
  page: false
  # Origins whose pages may call the API: [https://app.example.com].
  corsOrigins: []
  resources:
    requests: {cpu: 100m, memory: 128Mi}
    limits: {memory: 512Mi}
  # Other settings of chat-api: [{name: CHAT_LOG_FORMAT, value: json}].
  env: []

# `replicas: null` leaves the number of a role's workers to another autoscaler, such as KEDA. What api.autoscaling says about the
# current number of pods applies here too. Keep at least one for messages: these workers also check the journal.
workers:
  chats: {replicas: 1, resources: {}, env: []}
  messages: {replicas: 2, resources: {}, env: []}
  indexing: {replicas: 1, resources: {}, env: []}
  # Sends changes to webhooks: to public addresses, and to webhookNetworks.
  webhooks: {replicas: 1, resources: {}, env: []}
  # For roles without resources of their own, and for the CronJobs.
  resources:
    requests: {cpu: 100m, memory: 128Mi}
    limits: {memory: 512Mi}

# Internal networks that webhooks may reach, also by http: [10.20.0.0/16]. Every tenant can send requests to them.
webhookNetworks: []

# Updates counts, purges deleted data, and records gaps in the numbering. Schedules are in UTC.
reconciliation: {schedule: "* * * * *", suspend: false}
# Recounts everything and compares the search index with the database.
audit: {schedule: "23 3 * * *", suspend: false}

service:
  # ClusterIP, NodePort or LoadBalancer.
  type: ClusterIP
  annotations: {}

exposure:
  # None or Ingress.
  type: None
  host: ""
  additionalHosts: []
  # Path of the API on these hosts, such as /chat. Empty: the API gets all paths.
  path: ""
  # Empty className: the cluster's default class. Kubernetes sets it only on new Ingresses, so to return to it, delete the
  # Ingress before the upgrade. (The operator does this by itself.)
  ingress: {className: "", tlsSecretName: "", annotations: {}}

networkPolicy:
  enabled: true
  # Who can reach the API and the metrics, as peers of a NetworkPolicy. Empty: every address can reach the API, and every pod the
  # metrics.
  apiFrom: []
  metricsFrom: []
  # Ports that the pods can connect to: those of the servers' pods or hosts, not of Services, and 443 for webhooks. A trace
  # collector needs 4318 too.
  egressPorts: [443, 3306, 5671, 5672, 6379, 8333, 9000, 9200, 15671, 15672, 26379]

monitoring:
  # Lets the Prometheus Operator find the pods' metrics. Set the labels by which your Prometheus selects PodMonitors.
  podMonitor: {enabled: false, labels: {}}
  # Rules and dashboards cover all systems of a cluster: enable them in one release only, and not if chat-operator is installed,
  # which includes them.
  # Recording rules and alerts, for the Prometheus Operator. Each alert links to its page below `runbooks`.
  rules:
    enabled: false
    labels: {}
    runbooks: https://github.com/chatsystem/chatsystem/blob/main/docs/runbooks
  # ConfigMaps with the label grafana_dashboard: "1", which Grafana's chart looks for.
  dashboards: {enabled: false, labels: {}}

# For all objects, including pods and Jobs. A value for one kind of object overrides them.
commonLabels: {}
commonAnnotations: {}

# For every pod.
podTemplate:
  labels: {}
  annotations: {}
  nodeSelector: {}
  tolerations: []
  affinity: {}             # empty: pods of the same component prefer different nodes
  priorityClassName: ""
  # Other settings for all programs: [{name: CHAT_LOG_FORMAT, value: json}].
  env: []
serviceAccount:
  annotations: {}
