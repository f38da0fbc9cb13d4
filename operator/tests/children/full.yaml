---
apiVersion: v1
kind: ServiceAccount
automountServiceAccountToken: false
metadata:
  annotations:
    eks.amazonaws.com/role-arn: arn:aws:iam::123456789012:role/acme-chat
    example.com/owner: messaging
  labels:
    app.kubernetes.io/instance: acme
    app.kubernetes.io/managed-by: chat-operator
    app.kubernetes.io/name: chatsystem
    app.kubernetes.io/part-of: shop
  name: acme-api
  namespace: chat
---
apiVersion: v1
kind: ServiceAccount
automountServiceAccountToken: false
metadata:
  annotations:
    eks.amazonaws.com/role-arn: arn:aws:iam::123456789012:role/acme-chat
    example.com/owner: messaging
  labels:
    app.kubernetes.io/instance: acme
    app.kubernetes.io/managed-by: chat-operator
    app.kubernetes.io/name: chatsystem
    app.kubernetes.io/part-of: shop
  name: acme-worker
  namespace: chat
---
apiVersion: v1
kind: ConfigMap
data:
  CHAT_ADMIN_LISTEN: 0.0.0.0:8081
  CHAT_AUTH_MODE: keys
  CHAT_CORS_ORIGINS: https://app.example.com
  CHAT_EXPECTED_REPLICAS: "10"
  CHAT_FILE_TYPES: image/*,application/pdf
  CHAT_JOURNAL: "on"
  CHAT_JOURNAL_MAX_AGE_SECONDS: "90000"
  CHAT_JOURNAL_MAX_BYTES: "2147483648"
  CHAT_KEY_PREFIX: chat
  CHAT_LISTEN: 0.0.0.0:8080
  CHAT_LOG: info
  CHAT_MAX_FILE_BYTES: "52428800"
  CHAT_NUMBERING: redis
  CHAT_PAGE: "on"
  CHAT_PARTITIONS: "8"
  CHAT_PATH_PREFIX: /chat
  CHAT_RATE_LIMIT: general=100/s,create=50/s,key=5000/s,users=5000/s
  CHAT_TRUSTED_PROXIES: "1"
  CHAT_WEBHOOK_NETWORKS: 10.20.0.0/16
metadata:
  annotations:
    example.com/owner: messaging
  labels:
    app.kubernetes.io/instance: acme
    app.kubernetes.io/managed-by: chat-operator
    app.kubernetes.io/name: chatsystem
    app.kubernetes.io/part-of: shop
  name: acme-config
  namespace: chat
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  annotations:
    example.com/owner: messaging
  labels:
    app.kubernetes.io/instance: acme
    app.kubernetes.io/managed-by: chat-operator
    app.kubernetes.io/name: chatsystem
    app.kubernetes.io/part-of: shop
  name: acme-pods
  namespace: chat
spec:
  egress:
  - ports:
    - port: 53
      protocol: UDP
    - port: 5353
      protocol: UDP
    - port: 53
      protocol: TCP
    - port: 5353
      protocol: TCP
    - port: 443
      protocol: TCP
    - port: 3306
      protocol: TCP
    - port: 5671
      protocol: TCP
    - port: 5672
      protocol: TCP
    - port: 6379
      protocol: TCP
    - port: 8333
      protocol: TCP
    - port: 9000
      protocol: TCP
    - port: 9200
      protocol: TCP
    - port: 15671
      protocol: TCP
    - port: 15672
      protocol: TCP
    - port: 26379
      protocol: TCP
  ingress:
  - from:
    - namespaceSelector:
        matchLabels:
          kubernetes.io/metadata.name: monitoring
    - namespaceSelector:
        matchLabels:
          kubernetes.io/metadata.name: chat
    ports:
    - port: admin
      protocol: TCP
  podSelector:
    matchLabels:
      app.kubernetes.io/instance: acme
      app.kubernetes.io/name: chatsystem
  policyTypes:
  - Ingress
  - Egress
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  annotations:
    example.com/owner: messaging
  labels:
    app.kubernetes.io/component: api
    app.kubernetes.io/instance: acme
    app.kubernetes.io/managed-by: chat-operator
    app.kubernetes.io/name: chatsystem
    app.kubernetes.io/part-of: shop
  name: acme-api
  namespace: chat
spec:
  ingress:
  - ports:
    - port: http
      protocol: TCP
  podSelector:
    matchLabels:
      app.kubernetes.io/component: api
      app.kubernetes.io/instance: acme
      app.kubernetes.io/name: chatsystem
  policyTypes:
  - Ingress
---
apiVersion: batch/v1
kind: Job
metadata:
  annotations:
    example.com/owner: messaging
  labels:
    app.kubernetes.io/component: migrate
    app.kubernetes.io/instance: acme
    app.kubernetes.io/managed-by: chat-operator
    app.kubernetes.io/name: chatsystem
    app.kubernetes.io/part-of: shop
  name: acme-migrate-d3d0394c
  namespace: chat
spec:
  activeDeadlineSeconds: 86400
  backoffLimit: 3
  podFailurePolicy:
    rules:
    - action: FailJob
      onExitCodes:
        containerName: migrate
        operator: In
        values:
        - 2
        - 3
    - action: Ignore
      onPodConditions:
      - status: "True"
        type: DisruptionTarget
  template:
    metadata:
      annotations:
        example.com/owner: messaging
        linkerd.io/inject: disabled
      labels:
        app.kubernetes.io/component: migrate
        app.kubernetes.io/instance: acme
        app.kubernetes.io/managed-by: chat-operator
        app.kubernetes.io/name: chatsystem
        app.kubernetes.io/part-of: shop
        sidecar.istio.io/inject: "false"
        team: messaging
    spec:
      affinity: {}
      automountServiceAccountToken: false
      containers:
      - args:
        - migrate
        - --owner=chat/acme
        env:
        - name: CHAT_MYSQL_URL_FILE
          value: /etc/chatsystem/secrets/mysql-url
        - name: CHAT_REDIS_URL_FILE
          value: /etc/chatsystem/secrets/redis-url
        - name: CHAT_RABBITMQ_URL_FILE
          value: /etc/chatsystem/secrets/rabbitmq-url
        - name: CHAT_ELASTICSEARCH_URL_FILE
          value: /etc/chatsystem/secrets/elasticsearch-url
        - name: CHAT_MYSQL_CA_FILE
          value: /etc/chatsystem/secrets/mysql-ca.pem
        - name: CHAT_LOG_FORMAT
          value: json
        envFrom:
        - configMapRef:
            name: acme-config
        image: ghcr.io/chatsystem/chat-worker:0.1.0
        imagePullPolicy: IfNotPresent
        name: migrate
        resources:
          limits:
            memory: 512Mi
          requests:
            cpu: 100m
            memory: 128Mi
        securityContext:
          allowPrivilegeEscalation: false
          capabilities:
            drop:
            - ALL
          readOnlyRootFilesystem: true
        terminationMessagePolicy: FallbackToLogsOnError
        volumeMounts:
        - mountPath: /etc/chatsystem/secrets
          name: secrets
          readOnly: true
        - mountPath: /scratch
          name: scratch
      enableServiceLinks: false
      imagePullSecrets:
      - name: registry
      initContainers:
      - image: fluent/fluent-bit:4.1.0
        name: log-shipper
        restartPolicy: Always
        volumeMounts:
        - mountPath: /scratch
          name: scratch
      nodeSelector:
        kubernetes.io/os: linux
      priorityClassName: chat
      restartPolicy: Never
      securityContext:
        runAsNonRoot: true
        seccompProfile:
          type: RuntimeDefault
      serviceAccountName: acme-worker
      terminationGracePeriodSeconds: 60
      tolerations:
      - effect: NoSchedule
        key: dedicated
        operator: Equal
        value: chat
      volumes:
      - name: secrets
        projected:
          defaultMode: 292
          sources:
          - secret:
              items:
              - key: migrationUrl
                path: mysql-url
              name: acme-mysql
          - secret:
              items:
              - key: url
                path: redis-url
              name: acme-redis
          - secret:
              items:
              - key: url
                path: rabbitmq-url
              name: acme-rabbitmq
          - secret:
              items:
              - key: url
                path: elasticsearch-url
              name: acme-elasticsearch
          - secret:
              items:
              - key: ca.crt
                path: mysql-ca.pem
              name: acme-ca
      - emptyDir: {}
        name: scratch
---
apiVersion: apps/v1
kind: Deployment
metadata:
  annotations:
    example.com/owner: messaging
  labels:
    app.kubernetes.io/component: worker-chats
    app.kubernetes.io/instance: acme
    app.kubernetes.io/managed-by: chat-operator
    app.kubernetes.io/name: chatsystem
    app.kubernetes.io/part-of: shop
  name: acme-worker-chats
  namespace: chat
spec:
  progressDeadlineSeconds: 600
  revisionHistoryLimit: 3
  selector:
    matchLabels:
      app.kubernetes.io/component: worker-chats
      app.kubernetes.io/instance: acme
      app.kubernetes.io/name: chatsystem
  strategy:
    rollingUpdate:
      maxSurge: 25%
      maxUnavailable: 25%
    type: RollingUpdate
  template:
    metadata:
      annotations:
        chatsystem.io/settings-checksum: 4a0061c4
        example.com/owner: messaging
      labels:
        app.kubernetes.io/component: worker-chats
        app.kubernetes.io/instance: acme
        app.kubernetes.io/managed-by: chat-operator
        app.kubernetes.io/name: chatsystem
        app.kubernetes.io/part-of: shop
        team: messaging
    spec:
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
          - podAffinityTerm:
              labelSelector:
                matchLabels:
                  app.kubernetes.io/component: worker-chats
                  app.kubernetes.io/instance: acme
                  app.kubernetes.io/name: chatsystem
              matchLabelKeys:
              - pod-template-hash
              topologyKey: kubernetes.io/hostname
            weight: 100
      automountServiceAccountToken: false
      containers:
      - args:
        - run
        - --role
        - chats
        env:
        - name: CHAT_MYSQL_URL_FILE
          value: /etc/chatsystem/secrets/mysql-url
        - name: CHAT_REDIS_URL_FILE
          value: /etc/chatsystem/secrets/redis-url
        - name: CHAT_RABBITMQ_URL_FILE
          value: /etc/chatsystem/secrets/rabbitmq-url
        - name: CHAT_ELASTICSEARCH_URL_FILE
          value: /etc/chatsystem/secrets/elasticsearch-url
        - name: CHAT_MYSQL_CA_FILE
          value: /etc/chatsystem/secrets/mysql-ca.pem
        - name: CHAT_LOG_FORMAT
          value: json
        envFrom:
        - configMapRef:
            name: acme-config
        image: ghcr.io/chatsystem/chat-worker:0.1.0
        imagePullPolicy: IfNotPresent
        livenessProbe:
          failureThreshold: 6
          httpGet:
            path: /livez
            port: admin
          periodSeconds: 10
          timeoutSeconds: 5
        name: worker-chats
        ports:
        - containerPort: 8081
          name: admin
          protocol: TCP
        readinessProbe:
          failureThreshold: 2
          httpGet:
            path: /readyz
            port: admin
          periodSeconds: 5
          timeoutSeconds: 5
        resources:
          limits:
            memory: 512Mi
          requests:
            cpu: 100m
            memory: 128Mi
        securityContext:
          allowPrivilegeEscalation: false
          capabilities:
            drop:
            - ALL
          readOnlyRootFilesystem: true
        terminationMessagePolicy: FallbackToLogsOnError
        volumeMounts:
        - mountPath: /etc/chatsystem/secrets
          name: secrets
          readOnly: true
        - mountPath: /scratch
          name: scratch
      enableServiceLinks: false
      imagePullSecrets:
      - name: registry
      initContainers:
      - image: fluent/fluent-bit:4.1.0
        name: log-shipper
        restartPolicy: Always
        volumeMounts:
        - mountPath: /scratch
          name: scratch
      nodeSelector:
        kubernetes.io/os: linux
      priorityClassName: chat
      securityContext:
        runAsNonRoot: true
        seccompProfile:
          type: RuntimeDefault
      serviceAccountName: acme-worker
      terminationGracePeriodSeconds: 60
      tolerations:
      - effect: NoSchedule
        key: dedicated
        operator: Equal
        value: chat
      volumes:
      - name: secrets
        projected:
          defaultMode: 292
          sources:
          - secret:
              items:
              - key: url
                path: mysql-url
              name: acme-mysql
          - secret:
              items:
              - key: url
                path: redis-url
              name: acme-redis
          - secret:
              items:
              - key: url
                path: rabbitmq-url
              name: acme-rabbitmq
          - secret:
              items:
              - key: url
                path: elasticsearch-url
              name: acme-elasticsearch
          - secret:
              items:
              - key: ca.crt
                path: mysql-ca.pem
              name: acme-ca
      - emptyDir: {}
        name: scratch
---
apiVersion: apps/v1
kind: Deployment
metadata:
  annotations:
    example.com/owner: messaging
  labels:
    app.kubernetes.io/component: worker-messages
    app.kubernetes.io/instance: acme
    app.kubernetes.io/managed-by: chat-operator
    app.kubernetes.io/name: chatsystem
    app.kubernetes.io/part-of: shop
  name: acme-worker-messages
  namespace: chat
spec:
  progressDeadlineSeconds: 600
  revisionHistoryLimit: 3
  selector:
    matchLabels:
      app.kubernetes.io/component: worker-messages
      app.kubernetes.io/instance: acme
      app.kubernetes.io/name: chatsystem
  strategy:
    rollingUpdate:
      maxSurge: 25%
      maxUnavailable: 25%
    type: RollingUpdate
  template:
    metadata:
      annotations:
        chatsystem.io/settings-checksum: 4a0061c4
        example.com/owner: messaging
      labels:
        app.kubernetes.io/component: worker-messages
        app.kubernetes.io/instance: acme
        app.kubernetes.io/managed-by: chat-operator
        app.kubernetes.io/name: chatsystem
        app.kubernetes.io/part-of: shop
        team: messaging
    spec:
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
          - podAffinityTerm:
              labelSelector:
                matchLabels:
                  app.kubernetes.io/component: worker-messages
                  app.kubernetes.io/instance: acme
                  app.kubernetes.io/name: chatsystem
              matchLabelKeys:
              - pod-template-hash
              topologyKey: kubernetes.io/hostname
            weight: 100
      automountServiceAccountToken: false
      containers:
      - args:
        - run
        - --role
        - messages
        env:
        - name: CHAT_MYSQL_URL_FILE
          value: /etc/chatsystem/secrets/mysql-url
        - name: CHAT_REDIS_URL_FILE
          value: /etc/chatsystem/secrets/redis-url
        - name: CHAT_RABBITMQ_URL_FILE
          value: /etc/chatsystem/secrets/rabbitmq-url
        - name: CHAT_ELASTICSEARCH_URL_FILE
          value: /etc/chatsystem/secrets/elasticsearch-url
        - name: CHAT_RABBITMQ_MANAGEMENT_URL_FILE
          value: /etc/chatsystem/secrets/rabbitmq-management-url
        - name: CHAT_MYSQL_CA_FILE
          value: /etc/chatsystem/secrets/mysql-ca.pem
        - name: CHAT_LOG_FORMAT
          value: json
        envFrom:
        - configMapRef:
            name: acme-config
        image: ghcr.io/chatsystem/chat-worker:0.1.0
        imagePullPolicy: IfNotPresent
        livenessProbe:
          failureThreshold: 6
          httpGet:
            path: /livez
            port: admin
          periodSeconds: 10
          timeoutSeconds: 5
        name: worker-messages
        ports:
        - containerPort: 8081
          name: admin
          protocol: TCP
        readinessProbe:
          failureThreshold: 2
          httpGet:
            path: /readyz
            port: admin
          periodSeconds: 5
          timeoutSeconds: 5
        resources:
          limits:
            memory: 512Mi
          requests:
            cpu: 200m
            memory: 128Mi
        securityContext:
          allowPrivilegeEscalation: false
          capabilities:
            drop:
            - ALL
          readOnlyRootFilesystem: true
        terminationMessagePolicy: FallbackToLogsOnError
        volumeMounts:
        - mountPath: /etc/chatsystem/secrets
          name: secrets
          readOnly: true
        - mountPath: /scratch
          name: scratch
      enableServiceLinks: false
      imagePullSecrets:
      - name: registry
      initContainers:
      - image: fluent/fluent-bit:4.1.0
        name: log-shipper
        restartPolicy: Always
        volumeMounts:
        - mountPath: /scratch
          name: scratch
      nodeSelector:
        pool: messages
      priorityClassName: chat
      securityContext:
        runAsNonRoot: true
        seccompProfile:
          type: RuntimeDefault
      serviceAccountName: acme-worker
      terminationGracePeriodSeconds: 60
      tolerations:
      - effect: NoSchedule
        key: dedicated
        operator: Equal
        value: chat
      volumes:
      - name: secrets
        projected:
          defaultMode: 292
          sources:
          - secret:
              items:
              - key: url
                path: mysql-url
              name: acme-mysql
          - secret:
              items:
              - key: url
                path: redis-url
              name: acme-redis
          - secret:
              items:
              - key: url
                path: rabbitmq-url
              name: acme-rabbitmq
          - secret:
              items:
              - key: url
                path: elasticsearch-url
              name: acme-elasticsearch
          - secret:
              items:
              - key: managementUrl
                path: rabbitmq-management-url
              name: acme-rabbitmq
          - secret:
              items:
              - key: ca.crt
                path: mysql-ca.pem
              name: acme-ca
      - emptyDir: {}
        name: scratch
---
apiVersion: apps/v1
kind: Deployment
metadata:
  annotations:
    example.com/owner: messaging
  labels:
    app.kubernetes.io/component: worker-indexing
    app.kubernetes.io/instance: acme
    app.kubernetes.io/managed-by: chat-operator
    app.kubernetes.io/name: chatsystem
    app.kubernetes.io/part-of: shop
  name: acme-worker-indexing
  namespace: chat
spec:
  progressDeadlineSeconds: 600
  revisionHistoryLimit: 3
  selector:
    matchLabels:
      app.kubernetes.io/component: worker-indexing
      app.kubernetes.io/instance: acme
      app.kubernetes.io/name: chatsystem
  strategy:
    rollingUpdate:
      maxSurge: 25%
      maxUnavailable: 25%
    type: RollingUpdate
  template:
    metadata:
      annotations:
        chatsystem.io/settings-checksum: 4a0061c4
        example.com/owner: messaging
      labels:
        app.kubernetes.io/component: worker-indexing
        app.kubernetes.io/instance: acme
        app.kubernetes.io/managed-by: chat-operator
        app.kubernetes.io/name: chatsystem
        app.kubernetes.io/part-of: shop
        team: messaging
    spec:
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
          - podAffinityTerm:
              labelSelector:
                matchLabels:
                  app.kubernetes.io/component: worker-indexing
                  app.kubernetes.io/instance: acme
                  app.kubernetes.io/name: chatsystem
              matchLabelKeys:
              - pod-template-hash
              topologyKey: kubernetes.io/hostname
            weight: 100
      automountServiceAccountToken: false
      containers:
      - args:
        - run
        - --role
        - indexing
        env:
        - name: CHAT_MYSQL_URL_FILE
          value: /etc/chatsystem/secrets/mysql-url
        - name: CHAT_REDIS_URL_FILE
          value: /etc/chatsystem/secrets/redis-url
        - name: CHAT_RABBITMQ_URL_FILE
          value: /etc/chatsystem/secrets/rabbitmq-url
        - name: CHAT_ELASTICSEARCH_URL_FILE
          value: /etc/chatsystem/secrets/elasticsearch-url
        - name: CHAT_MYSQL_CA_FILE
          value: /etc/chatsystem/secrets/mysql-ca.pem
        - name: CHAT_LOG_FORMAT
          value: json
        envFrom:
        - configMapRef:
            name: acme-config
        image: ghcr.io/chatsystem/chat-worker:0.1.0
        imagePullPolicy: IfNotPresent
        livenessProbe:
          failureThreshold: 6
          httpGet:
            path: /livez
            port: admin
          periodSeconds: 10
          timeoutSeconds: 5
        name: worker-indexing
        ports:
        - containerPort: 8081
          name: admin
          protocol: TCP
        readinessProbe:
          failureThreshold: 2
          httpGet:
            path: /readyz
            port: admin
          periodSeconds: 5
          timeoutSeconds: 5
        resources:
          limits:
            memory: 512Mi
          requests:
            cpu: 100m
            memory: 128Mi
        securityContext:
          allowPrivilegeEscalation: false
          capabilities:
            drop:
            - ALL
          readOnlyRootFilesystem: true
        terminationMessagePolicy: FallbackToLogsOnError
        volumeMounts:
        - mountPath: /etc/chatsystem/secrets
          name: secrets
          readOnly: true
        - mountPath: /scratch
          name: scratch
      enableServiceLinks: false
      imagePullSecrets:
      - name: registry
      initContainers:
      - image: fluent/fluent-bit:4.1.0
        name: log-shipper
        restartPolicy: Always
        volumeMounts:
        - mountPath: /scratch
          name: scratch
      nodeSelector:
        kubernetes.io/os: linux
      priorityClassName: chat
      securityContext:
        runAsNonRoot: true
        seccompProfile:
          type: RuntimeDefault
      serviceAccountName: acme-worker
      terminationGracePeriodSeconds: 60
      tolerations:
      - effect: NoSchedule
        key: dedicated
        operator: Equal
        value: chat
      volumes:
      - name: secrets
        projected:
          defaultMode: 292
          sources:
          - secret:
              items:
              - key: url
                path: mysql-url
              name: acme-mysql
          - secret:
              items:
              - key: url
                path: redis-url
              name: acme-redis
          - secret:
              items:
              - key: url
                path: rabbitmq-url
              name: acme-rabbitmq
          - secret:
              items:
              - key: url
                path: elasticsearch-url
              name: acme-elasticsearch
          - secret:
              items:
              - key: ca.crt
                path: mysql-ca.pem
              name: acme-ca
      - emptyDir: {}
        name: scratch
---
apiVersion: apps/v1
kind: Deployment
metadata:
  annotations:
    example.com/owner: messaging
  labels:
    app.kubernetes.io/component: worker-webhooks
    app.kubernetes.io/instance: acme
    app.kubernetes.io/managed-by: chat-operator
    app.kubernetes.io/name: chatsystem
    app.kubernetes.io/part-of: shop
  name: acme-worker-webhooks
  namespace: chat
spec:
  progressDeadlineSeconds: 600
  revisionHistoryLimit: 3
  selector:
    matchLabels:
      app.kubernetes.io/component: worker-webhooks
      app.kubernetes.io/instance: acme
      app.kubernetes.io/name: chatsystem
  strategy:
    rollingUpdate:
      maxSurge: 25%
      maxUnavailable: 25%
    type: RollingUpdate
  template:
    metadata:
      annotations:
        chatsystem.io/settings-checksum: 4a0061c4
        example.com/owner: messaging
      labels:
        app.kubernetes.io/component: worker-webhooks
        app.kubernetes.io/instance: acme
        app.kubernetes.io/managed-by: chat-operator
        app.kubernetes.io/name: chatsystem
        app.kubernetes.io/part-of: shop
        team: messaging
    spec:
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
          - podAffinityTerm:
              labelSelector:
                matchLabels:
                  app.kubernetes.io/component: worker-webhooks
                  app.kubernetes.io/instance: acme
                  app.kubernetes.io/name: chatsystem
              matchLabelKeys:
              - pod-template-hash
              topologyKey: kubernetes.io/hostname
            weight: 100
      automountServiceAccountToken: false
      containers:
      - args:
        - run
        - --role
        - webhooks
        env:
        - name: CHAT_MYSQL_URL_FILE
          value: /etc/chatsystem/secrets/mysql-url
        - name: CHAT_REDIS_URL_FILE
          value: /etc/chatsystem/secrets/redis-url
        - name: CHAT_RABBITMQ_URL_FILE
          value: /etc/chatsystem/secrets/rabbitmq-url
        - name: CHAT_ELASTICSEARCH_URL_FILE
          value: /etc/chatsystem/secrets/elasticsearch-url
        - name: CHAT_MYSQL_CA_FILE
          value: /etc/chatsystem/secrets/mysql-ca.pem
        - name: CHAT_LOG_FORMAT
          value: json
        envFrom:
        - configMapRef:
            name: acme-config
        image: ghcr.io/chatsystem/chat-worker:0.1.0
        imagePullPolicy: IfNotPresent
        livenessProbe:
          failureThreshold: 6
          httpGet:
            path: /livez
            port: admin
          periodSeconds: 10
          timeoutSeconds: 5
        name: worker-webhooks
        ports:
        - containerPort: 8081
          name: admin
          protocol: TCP
        readinessProbe:
          failureThreshold: 2
          httpGet:
            path: /readyz
            port: admin
          periodSeconds: 5
          timeoutSeconds: 5
        resources:
          limits:
            memory: 512Mi
          requests:
            cpu: 100m
            memory: 128Mi
        securityContext:
          allowPrivilegeEscalation: false
          capabilities:
            drop:
            - ALL
          readOnlyRootFilesystem: true
        terminationMessagePolicy: FallbackToLogsOnError
        volumeMounts:
        - mountPath: /etc/chatsystem/secrets
          name: secrets
          readOnly: true
        - mountPath: /scratch
          name: scratch
      enableServiceLinks: false
      imagePullSecrets:
      - name: registry
      initContainers:
      - image: fluent/fluent-bit:4.1.0
        name: log-shipper
        restartPolicy: Always
        volumeMounts:
        - mountPath: /scratch
          name: scratch
      nodeSelector:
        kubernetes.io/os: linux
      priorityClassName: chat
      securityContext:
        runAsNonRoot: true
        seccompProfile:
          type: RuntimeDefault
      serviceAccountName: acme-worker
      terminationGracePeriodSeconds: 60
      tolerations:
      - effect: NoSchedule
        key: dedicated
        operator: Equal
        value: chat
      volumes:
      - name: secrets
        projected:
          defaultMode: 292
          sources:
          - secret:
              items:
              - key: url
                path: mysql-url
              name: acme-mysql
          - secret:
              items:
              - key: url
                path: redis-url
              name: acme-redis
          - secret:
              items:
              - key: url
                path: rabbitmq-url
              name: acme-rabbitmq
          - secret:
              items:
              - key: url
                path: elasticsearch-url
              name: acme-elasticsearch
          - secret:
              items:
              - key: ca.crt
                path: mysql-ca.pem
              name: acme-ca
      - emptyDir: {}
        name: scratch
---
apiVersion: apps/v1
kind: Deployment
metadata:
  annotations:
    example.com/owner: messaging
  labels:
    app.kubernetes.io/component: api
    app.kubernetes.io/instance: acme
    app.kubernetes.io/managed-by: chat-operator
    app.kubernetes.io/name: chatsystem
    app.kubernetes.io/part-of: shop
  name: acme-api
  namespace: chat
spec:
  progressDeadlineSeconds: 600
  revisionHistoryLimit: 3
  selector:
    matchLabels:
      app.kubernetes.io/component: api
      app.kubernetes.io/instance: acme
      app.kubernetes.io/name: chatsystem
  strategy:
    rollingUpdate:
      maxSurge: 25%
      maxUnavailable: 0
    type: RollingUpdate
  template:
    metadata:
      annotations:
        chatsystem.io/settings-checksum: 4a0061c4
        example.com/owner: messaging
      labels:
        app.kubernetes.io/component: api
        app.kubernetes.io/instance: acme
        app.kubernetes.io/managed-by: chat-operator
        app.kubernetes.io/name: chatsystem
        app.kubernetes.io/part-of: shop
        team: messaging
    spec:
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
          - podAffinityTerm:
              labelSelector:
                matchLabels:
                  app.kubernetes.io/component: api
                  app.kubernetes.io/instance: acme
                  app.kubernetes.io/name: chatsystem
              matchLabelKeys:
              - pod-template-hash
              topologyKey: kubernetes.io/hostname
            weight: 100
      automountServiceAccountToken: false
      containers:
      - env:
        - name: CHAT_MYSQL_URL_FILE
          value: /etc/chatsystem/secrets/mysql-url
        - name: CHAT_REDIS_URL_FILE
          value: /etc/chatsystem/secrets/redis-url
        - name: CHAT_RABBITMQ_URL_FILE
          value: /etc/chatsystem/secrets/rabbitmq-url
        - name: CHAT_ELASTICSEARCH_URL_FILE
          value: /etc/chatsystem/secrets/elasticsearch-url
        - name: CHAT_S3_URL_FILE
          value: /etc/chatsystem/secrets/s3-url
        - name: CHAT_ADMIN_KEY_FILE
          value: /etc/chatsystem/secrets/admin-key
        - name: CHAT_SIGNING_KEY_FILE
          value: /etc/chatsystem/secrets/signing-key
        - name: CHAT_MYSQL_CA_FILE
          value: /etc/chatsystem/secrets/mysql-ca.pem
        - name: CHAT_LOG_FORMAT
          value: json
        - name: CHAT_MAX_CONNECTIONS
          value: "2000"
        envFrom:
        - configMapRef:
            name: acme-config
        image: ghcr.io/chatsystem/chat-api:0.1.0
        imagePullPolicy: IfNotPresent
        lifecycle:
          preStop:
            sleep:
              seconds: 5
        livenessProbe:
          failureThreshold: 6
          httpGet:
            path: /livez
            port: admin
          periodSeconds: 10
          timeoutSeconds: 5
        name: api
        ports:
        - containerPort: 8080
          name: http
          protocol: TCP
        - containerPort: 8081
          name: admin
          protocol: TCP
        readinessProbe:
          failureThreshold: 2
          httpGet:
            path: /readyz
            port: admin
          periodSeconds: 5
          timeoutSeconds: 5
        resources:
          limits:
            memory: 256Mi
          requests:
            cpu: 100m
            memory: 128Mi
        securityContext:
          allowPrivilegeEscalation: false
          capabilities:
            drop:
            - ALL
          readOnlyRootFilesystem: true
        terminationMessagePolicy: FallbackToLogsOnError
        volumeMounts:
        - mountPath: /etc/chatsystem/secrets
          name: secrets
          readOnly: true
        - mountPath: /scratch
          name: scratch
      enableServiceLinks: false
      imagePullSecrets:
      - name: registry
      initContainers:
      - image: fluent/fluent-bit:4.1.0
        name: log-shipper
        restartPolicy: Always
        volumeMounts:
        - mountPath: /scratch
          name: scratch
      nodeSelector:
        kubernetes.io/os: linux
      priorityClassName: chat
      securityContext:
        runAsNonRoot: true
        seccompProfile:
          type: RuntimeDefault
      serviceAccountName: acme-api
      terminationGracePeriodSeconds: 60
      tolerations:
      - effect: NoSchedule
        key: dedicated
        operator: Equal
        value: chat
      volumes:
      - name: secrets
        projected:
          defaultMode: 292
          sources:
          - secret:
              items:
              - key: url
                path: mysql-url
              name: acme-mysql
          - secret:
              items:
              - key: url
                path: redis-url
              name: acme-redis
          - secret:
              items:
              - key: url
                path: rabbitmq-url
              name: acme-rabbitmq
          - secret:
              items:
              - key: url
                path: elasticsearch-url
              name: acme-elasticsearch
          - secret:
              items:
              - key: url
                path: s3-url
              name: acme-s3
          - secret:
              items:
              - key: key
                path: admin-key
              name: acme-admin
          - secret:
              items:
              - key: key
                path: signing-key
              name: acme-signing-key
          - secret:
              items:
              - key: ca.crt
                path: mysql-ca.pem
              name: acme-ca
      - emptyDir: {}
        name: scratch
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  annotations:
    example.com/owner: messaging
  labels:
    app.kubernetes.io/component: api
    app.kubernetes.io/instance: acme
    app.kubernetes.io/managed-by: chat-operator
    app.kubernetes.io/name: chatsystem
    app.kubernetes.io/part-of: shop
  name: acme-api
  namespace: chat
spec:
  maxUnavailable: 10%
  selector:
    matchLabels:
      app.kubernetes.io/component: api
      app.kubernetes.io/instance: acme
      app.kubernetes.io/name: chatsystem
  unhealthyPodEvictionPolicy: AlwaysAllow
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  annotations:
    example.com/owner: messaging
  labels:
    app.kubernetes.io/component: worker-chats
    app.kubernetes.io/instance: acme
    app.kubernetes.io/managed-by: chat-operator
    app.kubernetes.io/name: chatsystem
    app.kubernetes.io/part-of: shop
  name: acme-worker-chats
  namespace: chat
spec:
  maxUnavailable: 10%
  selector:
    matchLabels:
      app.kubernetes.io/component: worker-chats
      app.kubernetes.io/instance: acme
      app.kubernetes.io/name: chatsystem
  unhealthyPodEvictionPolicy: AlwaysAllow
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  annotations:
    example.com/owner: messaging
  labels:
    app.kubernetes.io/component: worker-messages
    app.kubernetes.io/instance: acme
    app.kubernetes.io/managed-by: chat-operator
    app.kubernetes.io/name: chatsystem
    app.kubernetes.io/part-of: shop
  name: acme-worker-messages
  namespace: chat
spec:
  maxUnavailable: 10%
  selector:
    matchLabels:
      app.kubernetes.io/component: worker-messages
      app.kubernetes.io/instance: acme
      app.kubernetes.io/name: chatsystem
  unhealthyPodEvictionPolicy: AlwaysAllow
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  annotations:
    example.com/owner: messaging
  labels:
    app.kubernetes.io/component: worker-indexing
    app.kubernetes.io/instance: acme
    app.kubernetes.io/managed-by: chat-operator
    app.kubernetes.io/name: chatsystem
    app.kubernetes.io/part-of: shop
  name: acme-worker-indexing
  namespace: chat
spec:
  maxUnavailable: 10%
  selector:
    matchLabels:
      app.kubernetes.io/component: worker-indexing
      app.kubernetes.io/instance: acme
      app.kubernetes.io/name: chatsystem
  unhealthyPodEvictionPolicy: AlwaysAllow
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  annotations:
    example.com/owner: messaging
  labels:
    app.kubernetes.io/component: worker-webhooks
    app.kubernetes.io/instance: acme
    app.kubernetes.io/managed-by: chat-operator
    app.kubernetes.io/name: chatsystem
    app.kubernetes.io/part-of: shop
  name: acme-worker-webhooks
  namespace: chat
spec:
  maxUnavailable: 10%
  selector:
    matchLabels:
      app.kubernetes.io/component: worker-webhooks
      app.kubernetes.io/instance: acme
      app.kubernetes.io/name: chatsystem
  unhealthyPodEvictionPolicy: AlwaysAllow
---
apiVersion: v1
kind: Service
metadata:
  annotations:
    example.com/owner: messaging
    service.kubernetes.io/topology-mode: Auto
  labels:
    app.kubernetes.io/component: api
    app.kubernetes.io/instance: acme
    app.kubernetes.io/managed-by: chat-operator
    app.kubernetes.io/name: chatsystem
    app.kubernetes.io/part-of: shop
  name: acme-api
  namespace: chat
spec:
  ports:
  - appProtocol: http
    name: http
    port: 80
    protocol: TCP
    targetPort: http
  selector:
    app.kubernetes.io/component: api
    app.kubernetes.io/instance: acme
    app.kubernetes.io/name: chatsystem
  type: ClusterIP
---
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata:
  annotations:
    example.com/owner: messaging
  labels:
    app.kubernetes.io/component: api
    app.kubernetes.io/instance: acme
    app.kubernetes.io/managed-by: chat-operator
    app.kubernetes.io/name: chatsystem
    app.kubernetes.io/part-of: shop
  name: acme-api
  namespace: chat
spec:
  behavior:
    scaleDown:
      stabilizationWindowSeconds: 600
  maxReplicas: 10
  metrics:
  - resource:
      name: cpu
      target:
        averageUtilization: 70
        type: Utilization
    type: Resource
  minReplicas: 2
  scaleTargetRef:
    apiVersion: apps/v1
    kind: Deployment
    name: acme-api
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  annotations:
    cert-manager.io/cluster-issuer: letsencrypt
    example.com/owner: messaging
    nginx.ingress.kubernetes.io/proxy-body-size: "53477376"
    nginx.ingress.kubernetes.io/proxy-read-timeout: "600"
    nginx.ingress.kubernetes.io/proxy-request-buffering: "off"
    nginx.ingress.kubernetes.io/proxy-send-timeout: "600"
  labels:
    app.kubernetes.io/component: api
    app.kubernetes.io/instance: acme
    app.kubernetes.io/managed-by: chat-operator
    app.kubernetes.io/name: chatsystem
    app.kubernetes.io/part-of: shop
  name: acme-api
  namespace: chat
spec:
  ingressClassName: traefik
  rules:
  - host: chat.example.com
    http:
      paths:
      - backend:
          service:
            name: acme-api
            port:
              name: http
        path: /chat
        pathType: Prefix
  - host: www.example.com
    http:
      paths:
      - backend:
          service:
            name: acme-api
            port:
              name: http
        path: /chat
        pathType: Prefix
  tls:
  - hosts:
    - chat.example.com
    - www.example.com
    secretName: chat-example-com
---
apiVersion: batch/v1
kind: CronJob
metadata:
  annotations:
    example.com/owner: messaging
  labels:
    app.kubernetes.io/component: reconcile
    app.kubernetes.io/instance: acme
    app.kubernetes.io/managed-by: chat-operator
    app.kubernetes.io/name: chatsystem
    app.kubernetes.io/part-of: shop
  name: acme-reconcile
  namespace: chat
spec:
  concurrencyPolicy: Forbid
  failedJobsHistoryLimit: 1
  jobTemplate:
    metadata:
      annotations:
        example.com/owner: messaging
      labels:
        app.kubernetes.io/component: reconcile
        app.kubernetes.io/instance: acme
        app.kubernetes.io/managed-by: chat-operator
        app.kubernetes.io/name: chatsystem
        app.kubernetes.io/part-of: shop
    spec:
      activeDeadlineSeconds: 900
      backoffLimit: 0
      template:
        metadata:
          annotations:
            example.com/owner: messaging
            linkerd.io/inject: disabled
          labels:
            app.kubernetes.io/component: reconcile
            app.kubernetes.io/instance: acme
            app.kubernetes.io/managed-by: chat-operator
            app.kubernetes.io/name: chatsystem
            app.kubernetes.io/part-of: shop
            sidecar.istio.io/inject: "false"
            team: messaging
        spec:
          affinity: {}
          automountServiceAccountToken: false
          containers:
          - args:
            - reconcile
            env:
            - name: CHAT_MYSQL_URL_FILE
              value: /etc/chatsystem/secrets/mysql-url
            - name: CHAT_REDIS_URL_FILE
              value: /etc/chatsystem/secrets/redis-url
            - name: CHAT_RABBITMQ_URL_FILE
              value: /etc/chatsystem/secrets/rabbitmq-url
            - name: CHAT_ELASTICSEARCH_URL_FILE
              value: /etc/chatsystem/secrets/elasticsearch-url
            - name: CHAT_S3_URL_FILE
              value: /etc/chatsystem/secrets/s3-url
            - name: CHAT_MYSQL_CA_FILE
              value: /etc/chatsystem/secrets/mysql-ca.pem
            - name: CHAT_LOG_FORMAT
              value: json
            envFrom:
            - configMapRef:
                name: acme-config
            image: ghcr.io/chatsystem/chat-worker:0.1.0
            imagePullPolicy: IfNotPresent
            name: reconcile
            resources:
              limits:
                memory: 512Mi
              requests:
                cpu: 100m
                memory: 128Mi
            securityContext:
              allowPrivilegeEscalation: false
              capabilities:
                drop:
                - ALL
              readOnlyRootFilesystem: true
            terminationMessagePolicy: FallbackToLogsOnError
            volumeMounts:
            - mountPath: /etc/chatsystem/secrets
              name: secrets
              readOnly: true
            - mountPath: /scratch
              name: scratch
          enableServiceLinks: false
          imagePullSecrets:
          - name: registry
          initContainers:
          - image: fluent/fluent-bit:4.1.0
            name: log-shipper
            restartPolicy: Always
            volumeMounts:
            - mountPath: /scratch
              name: scratch
          nodeSelector:
            kubernetes.io/os: linux
          priorityClassName: chat
          restartPolicy: Never
          securityContext:
            runAsNonRoot: true
            seccompProfile:
              type: RuntimeDefault
          serviceAccountName: acme-worker
          terminationGracePeriodSeconds: 60
          tolerations:
          - effect: NoSchedule
            key: dedicated
            operator: Equal
            value: chat
          volumes:
          - name: secrets
            projected:
              defaultMode: 292
              sources:
              - secret:
                  items:
                  - key: url
                    path: mysql-url
                  name: acme-mysql
              - secret:
                  items:
                  - key: url
                    path: redis-url
                  name: acme-redis
              - secret:
                  items:
                  - key: url
                    path: rabbitmq-url
                  name: acme-rabbitmq
              - secret:
                  items:
                  - key: url
                    path: elasticsearch-url
                  name: acme-elasticsearch
              - secret:
                  items:
                  - key: url
                    path: s3-url
                  name: acme-s3
              - secret:
                  items:
                  - key: ca.crt
                    path: mysql-ca.pem
                  name: acme-ca
          - emptyDir: {}
            name: scratch
  schedule: "* * * * *"
  startingDeadlineSeconds: 200
  successfulJobsHistoryLimit: 1
  suspend: false
  timeZone: Etc/UTC
---
apiVersion: batch/v1
kind: CronJob
metadata:
  annotations:
    example.com/owner: messaging
  labels:
    app.kubernetes.io/component: audit
    app.kubernetes.io/instance: acme
    app.kubernetes.io/managed-by: chat-operator
    app.kubernetes.io/name: chatsystem
    app.kubernetes.io/part-of: shop
  name: acme-audit
  namespace: chat
spec:
  concurrencyPolicy: Forbid
  failedJobsHistoryLimit: 1
  jobTemplate:
    metadata:
      annotations:
        example.com/owner: messaging
      labels:
        app.kubernetes.io/component: audit
        app.kubernetes.io/instance: acme
        app.kubernetes.io/managed-by: chat-operator
        app.kubernetes.io/name: chatsystem
        app.kubernetes.io/part-of: shop
    spec:
      activeDeadlineSeconds: 21600
      backoffLimit: 0
      template:
        metadata:
          annotations:
            example.com/owner: messaging
            linkerd.io/inject: disabled
          labels:
            app.kubernetes.io/component: audit
            app.kubernetes.io/instance: acme
            app.kubernetes.io/managed-by: chat-operator
            app.kubernetes.io/name: chatsystem
            app.kubernetes.io/part-of: shop
            sidecar.istio.io/inject: "false"
            team: messaging
        spec:
          affinity: {}
          automountServiceAccountToken: false
          containers:
          - args:
            - audit
            env:
            - name: CHAT_MYSQL_URL_FILE
              value: /etc/chatsystem/secrets/mysql-url
            - name: CHAT_REDIS_URL_FILE
              value: /etc/chatsystem/secrets/redis-url
            - name: CHAT_RABBITMQ_URL_FILE
              value: /etc/chatsystem/secrets/rabbitmq-url
            - name: CHAT_ELASTICSEARCH_URL_FILE
              value: /etc/chatsystem/secrets/elasticsearch-url
            - name: CHAT_S3_URL_FILE
              value: /etc/chatsystem/secrets/s3-url
            - name: CHAT_MYSQL_CA_FILE
              value: /etc/chatsystem/secrets/mysql-ca.pem
            - name: CHAT_LOG_FORMAT
              value: json
            envFrom:
            - configMapRef:
                name: acme-config
            image: ghcr.io/chatsystem/chat-worker:0.1.0
            imagePullPolicy: IfNotPresent
            name: audit
            resources:
              limits:
                memory: 512Mi
              requests:
                cpu: 100m
                memory: 128Mi
            securityContext:
              allowPrivilegeEscalation: false
              capabilities:
                drop:
                - ALL
              readOnlyRootFilesystem: true
            terminationMessagePolicy: FallbackToLogsOnError
            volumeMounts:
            - mountPath: /etc/chatsystem/secrets
              name: secrets
              readOnly: true
            - mountPath: /scratch
              name: scratch
          enableServiceLinks: false
          imagePullSecrets:
          - name: registry
          initContainers:
          - image: fluent/fluent-bit:4.1.0
            name: log-shipper
            restartPolicy: Always
            volumeMounts:
            - mountPath: /scratch
              name: scratch
          nodeSelector:
            kubernetes.io/os: linux
          priorityClassName: chat
          restartPolicy: Never
          securityContext:
            runAsNonRoot: true
            seccompProfile:
              type: RuntimeDefault
          serviceAccountName: acme-worker
          terminationGracePeriodSeconds: 60
          tolerations:
          - effect: NoSchedule
            key: dedicated
            operator: Equal
            value: chat
          volumes:
          - name: secrets
            projected:
              defaultMode: 292
              sources:
              - secret:
                  items:
                  - key: url
                    path: mysql-url
                  name: acme-mysql
              - secret:
                  items:
                  - key: url
                    path: redis-url
                  name: acme-redis
              - secret:
                  items:
                  - key: url
                    path: rabbitmq-url
                  name: acme-rabbitmq
              - secret:
                  items:
                  - key: url
                    path: elasticsearch-url
                  name: acme-elasticsearch
              - secret:
                  items:
                  - key: url
                    path: s3-url
                  name: acme-s3
              - secret:
                  items:
                  - key: ca.crt
                    path: mysql-ca.pem
                  name: acme-ca
          - emptyDir: {}
            name: scratch
  schedule: 23 3 * * *
  startingDeadlineSeconds: 200
  successfulJobsHistoryLimit: 1
  suspend: false
  timeZone: Etc/UTC
---
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  annotations:
    example.com/owner: messaging
  labels:
    app.kubernetes.io/instance: acme
    app.kubernetes.io/managed-by: chat-operator
    app.kubernetes.io/name: chatsystem
    app.kubernetes.io/part-of: shop
    release: kube-prometheus-stack
  name: acme
  namespace: chat
spec:
  selector:
    matchLabels:
      app.kubernetes.io/instance: acme
      app.kubernetes.io/name: chatsystem
  podMetricsEndpoints:
  - port: admin
    path: /metrics
    relabelings:
    - sourceLabels:
      - __meta_kubernetes_pod_label_app_kubernetes_io_instance
      targetLabel: chatsystem
    - sourceLabels:
      - __meta_kubernetes_pod_label_app_kubernetes_io_component
      targetLabel: component
