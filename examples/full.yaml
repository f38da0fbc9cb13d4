# Every field. `kubectl get chatsystem acme --output yaml` shows the default values of those that you leave out.
apiVersion: chatsystem.io/v1alpha1
kind: ChatSystem
metadata:
  name: acme                       # DNS label, at most 40 characters: children are named acme-api, acme-worker-messages, ..
  namespace: chat
spec:
  version: "0.1.0"                 # tag of chat-api and chat-worker; required, never follows the operator's own version
  image:
    registry: ghcr.io/chatsystem   # <registry>/chat-api:<version>, <registry>/chat-worker:<version>
    # digests: {api: "sha256:..", worker: "sha256:.."}  # of the images of this version; absent: the tag decides
    pullPolicy: IfNotPresent       # IfNotPresent | Always | Never
    pullSecrets: [{name: registry}]
  paused: false                    # true: the operator changes only the number of workers and the status
  hibernate: false                 # true: no pods run until it is false again; the data is kept
  maintenanceWindow: {days: [Saturday, Sunday], startHour: 2, durationHours: 4} # UTC; absent: new versions are rolled out at once
  adoptDatabase: false             # true: the migration may take over a database that belongs to another ChatSystem
  logLevel: Info                   # Error | Warn | Info | Debug | Trace
  dataPrefix: chat                 # Redis keys and search index; immutable. MySQL database and RabbitMQ vhost are in the URLs
  numbering: {mode: Redis}         # Redis | MySQL; immutable
  partitions: 8                    # 1, 2, 4 .. 64; how many batches of messages can be stored at once; can only be raised
  journal: {enabled: true, maxAgeSeconds: 90000, maxSize: 2Gi} # in RabbitMQ; brings back what the database loses. Mi or Gi
  mysql:
    urlSecretRef: {name: acme-mysql}                             # key: url
    migrationURLSecretRef: {name: acme-mysql, key: migrationUrl} # account that can change tables; absent: urlSecretRef
    # passwordSecretRef, migrationPasswordSecretRef: {name, key} # if another Secret has the password; also in redis, elasticsearch and s3
    migrationDeadlineSeconds: 86400                              # a migration that takes longer is stopped
    tls: {mode: Verify, caSecretRef: {name: acme-ca, key: ca.crt}} # Verify | Plaintext
  redis:
    urlSecretRef: {name: acme-redis}
    tls: {mode: Verify}            # without caSecretRef: the system's certificate authorities
  rabbitmq:
    urlSecretRef: {name: acme-rabbitmq}
    managementURLSecretRef: {name: acme-rabbitmq, key: managementUrl} # a user with the tag "monitoring"
    tls: {mode: Verify}
  elasticsearch:
    urlSecretRef: {name: acme-elasticsearch}
    tls: {mode: Verify}
  s3:                              # for files; absent: uploads are refused
    urlSecretRef: {name: acme-s3}  # https://ACCESS_KEY:SECRET_KEY@host/bucket?region=eu-central-1
    tls: {mode: Verify}
  api:
    replicas: 2                    # kubectl scale; no effect while autoscaling is set
    autoscaling:                   # absent: no HorizontalPodAutoscaler
      minReplicas: 2
      maxReplicas: 10
      targetCPUUtilizationPercentage: 70
      behavior: {scaleDown: {stabilizationWindowSeconds: 600}}
    auth:
      mode: Keys
      adminKeySecretRef: {name: acme-admin, key: key} # absent: applications cannot be created
      signingKeySecretRef: {name: acme-signing-key, key: key} # absent: the operator creates the Secret
    rateLimit: {enabled: true, requestsPerSecond: 100, createsPerSecond: 50, keyRequestsPerSecond: 5000, usersRequestsPerSecond: 5000}
    files: {maxBytes: 52428800, types: ["image/*", application/pdf]} # default: 25 MiB, all types
    trustedProxies: 1              # number of proxies in front that append to X-Forwarded-For
    page: true                     # the web page on which people use the chat; default: false
    corsOrigins: [https://app.example.com] # origins whose pages may call the API
    resources: {requests: {cpu: 100m, memory: 128Mi}, limits: {memory: 256Mi}}
    env: [{name: CHAT_MAX_CONNECTIONS, value: "2000"}] # other settings of chat-api
  workers:
    chats:
      autoscaling: {minReplicas: 1, maxReplicas: 5}
    messages:
      autoscaling: {minReplicas: 1, maxReplicas: 20, backlogPerReplica: 5000, targetDelaySeconds: 30, scaleDownStabilizationSeconds: 300}
      resources: {requests: {cpu: 200m, memory: 128Mi}, limits: {memory: 512Mi}}
      nodeSelector: {pool: messages}                       # replaces that of podTemplate, as do the next three; also in api
      # tolerations, affinity, topologySpreadConstraints
    indexing:
      autoscaling: {minReplicas: 0, maxReplicas: 5, backlogPerReplica: 20000}
    webhooks:
      autoscaling: {minReplicas: 1}                        # no queue: always the minimum
      # env: other settings of chat-worker
    resources: {requests: {cpu: 100m, memory: 128Mi}, limits: {memory: 512Mi}} # of Jobs, and of roles without their own
  webhookNetworks: [10.20.0.0/16]                          # internal networks that webhooks may reach
  reconciliation: {schedule: "* * * * *", suspend: false}  # folds counts, purges, explains gaps
  audit: {schedule: "23 3 * * *", suspend: false}          # recounts, compares index and database
  service:
    type: ClusterIP                # ClusterIP | NodePort | LoadBalancer
    annotations: {service.kubernetes.io/topology-mode: Auto}
  exposure:
    type: Ingress                  # None | Ingress | HTTPRoute
    host: chat.example.com
    additionalHosts: [www.example.com]
    path: /chat                    # absent: the API gets all paths of the hosts
    ingress:
      className: traefik
      tlsSecretName: chat-example-com
      annotations: {cert-manager.io/cluster-issuer: letsencrypt}
    # httpRoute: {parentRefs: [{name: public, namespace: gateways, sectionName: https}], keepGatewayTimeout: false}
  networkPolicy:
    enabled: true
    apiFrom: []                    # who can reach the API; empty: every address
    metricsFrom: [{namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: monitoring}}}] # empty: every pod
    egressPorts: [443, 3306, 5671, 5672, 6379, 8333, 9000, 9200, 15671, 15672, 26379] # ports of the servers' pods or hosts and of webhooks, any address, besides DNS
  monitoring:
    podMonitor: {enabled: true, labels: {release: kube-prometheus-stack}}
  commonLabels: {app.kubernetes.io/part-of: shop}          # of all objects of this system, including pods and Jobs
  commonAnnotations: {example.com/owner: messaging}
  podTemplate:                     # for every pod of this system
    labels: {team: messaging}
    annotations: {}
    nodeSelector: {kubernetes.io/os: linux}
    tolerations: [{key: dedicated, operator: Equal, value: chat, effect: NoSchedule}]
    affinity: {}
    priorityClassName: chat
    securityContext: {runAsNonRoot: true} # absent fields have secure defaults; OpenShift chooses users and groups
    initContainers:                # run before the program, or beside it with restartPolicy: Always
      - {name: log-shipper, image: fluent/fluent-bit:4.1.0, restartPolicy: Always, volumeMounts: [{name: scratch, mountPath: /scratch}]}
    volumes: [{name: scratch, emptyDir: {}}]
    volumeMounts: [{name: scratch, mountPath: /scratch}] # in the programs
    # topologySpreadConstraints: absent, so the scheduler spreads the pods over nodes and zones
    env:                           # other settings of all programs
      - {name: CHAT_LOG_FORMAT, value: json}
  podDisruptionBudget: {maxUnavailable: 10%} # of each component's pods, rounded up; default: 1
  serviceAccount:
    annotations: {eks.amazonaws.com/role-arn: "arn:aws:iam::123456789012:role/acme-chat"}
