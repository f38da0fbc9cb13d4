---
apiVersion: v1
kind: ServiceAccount
automountServiceAccountToken: false
metadata:
  labels:
    app.kubernetes.io/instance: acme
    app.kubernetes.io/managed-by: chat-operator
    app.kubernetes.io/name: chatsystem
  name: acme-api
  namespace: default
---
apiVersion: v1
kind: ServiceAccount
automountServiceAccountToken: false
metadata:
  labels:
    app.kubernetes.io/instance: acme
    app.kubernetes.io/managed-by: chat-operator
    app.kubernetes.io/name: chatsystem
  name: acme-worker
  namespace: default
---
apiVersion: v1
kind: ConfigMap
data:
  CHAT_ADMIN_LISTEN: 0.0.0.0:8081
  CHAT_AUTH_MODE: keys
  CHAT_EXPECTED_REPLICAS: "2"
  CHAT_JOURNAL: "on"
  CHAT_JOURNAL_MAX_AGE_SECONDS: "90000"
  CHAT_JOURNAL_MAX_BYTES: "2147483648"
  CHAT_KEY_PREFIX: chat
  CHAT_LISTEN: 0.0.0.0:8080
  CHAT_LOG: info
  CHAT_MAX_FILE_BYTES: "26214400"
  CHAT_NUMBERING: redis
  CHAT_PAGE: "off"
  CHAT_PARTITIONS: "8"
  CHAT_RATE_LIMIT: general=100/s,create=50/s,key=5000/s,users=5000/s
  CHAT_TRUSTED_PROXIES: "1"
metadata:
  labels:
    app.kubernetes.io/instance: acme
    app.kubernetes.io/managed-by: chat-operator
    app.kubernetes.io/name: chatsystem
  name: acme-config
  namespace: default
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  labels:
    app.kubernetes.io/instance: acme
    app.kubernetes.io/managed-by: chat-operator
    app.kubernetes.io/name: chatsystem
  name: acme-pods
  namespace: default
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
    - namespaceSelector: {}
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
  labels:
    app.kubernetes.io/component: api
    app.kubernetes.io/instance: acme
    app.kubernetes.io/managed-by: chat-operator
    app.kubernetes.io/name: chatsystem
  name: acme-api
  namespace: default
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
  labels:
    app.kubernetes.io/component: migrate
    app.kubernetes.io/instance: acme
    app.kubernetes.io/managed-by: chat-operator
    app.kubernetes.io/name: chatsystem
  name: acme-migrate-b7016acb
  namespace: default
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
        linkerd.io/inject: disabled
      labels:
        app.kubernetes.io/component: migrate
        app.kubernetes.io/instance: acme
        app.kubernetes.io/managed-by: chat-operator
        app.kubernetes.io/name: chatsystem
        sidecar.istio.io/inject: "false"
    spec:
      automountServiceAccountToken: false
      containers:
      - args:
        - migrate
        - --owner=default/acme
        env:
        - name: CHAT_MYSQL_URL_FILE
          value: /etc/chatsystem/secrets/mysql-url
        - name: CHAT_REDIS_URL_FILE
          value: /etc/chatsystem/secrets/redis-url
        - name: CHAT_RABBITMQ_URL_FILE
          value: /etc/chatsystem/secrets/rabbitmq-url
        - name: CHAT_ELASTICSEARCH_URL_FILE
          value: /etc/chatsystem/secrets/elasticsearch-url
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
      enableServiceLinks: false
      restartPolicy: Never
      securityContext:
        runAsNonRoot: true
        seccompProfile:
          type: RuntimeDefault
      serviceAccountName: acme-worker
      terminationGracePeriodSeconds: 60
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
---
apiVersion: apps/v1
kind: Deployment
metadata:
  labels:
    app.kubernetes.io/component: worker-chats
    app.kubernetes.io/instance: acme
    app.kubernetes.io/managed-by: chat-operator
    app.kubernetes.io/name: chatsystem
  name: acme-worker-chats
  namespace: default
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
        chatsystem.io/settings-checksum: fd98230b
      labels:
        app.kubernetes.io/component: worker-chats
        app.kubernetes.io/instance: acme
        app.kubernetes.io/managed-by: chat-operator
        app.kubernetes.io/name: chatsystem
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
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        seccompProfile:
          type: RuntimeDefault
      serviceAccountName: acme-worker
      terminationGracePeriodSeconds: 60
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
---
apiVersion: apps/v1
kind: Deployment
metadata:
  labels:
    app.kubernetes.io/component: worker-messages
    app.kubernetes.io/instance: acme
    app.kubernetes.io/managed-by: chat-operator
    app.kubernetes.io/name: chatsystem
  name: acme-worker-messages
  namespace: default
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
        chatsystem.io/settings-checksum: fd98230b
      labels:
        app.kubernetes.io/component: worker-messages
        app.kubernetes.io/instance: acme
        app.kubernetes.io/managed-by: chat-operator
        app.kubernetes.io/name: chatsystem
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
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        seccompProfile:
          type: RuntimeDefault
      serviceAccountName: acme-worker
      terminationGracePeriodSeconds: 60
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
---
apiVersion: apps/v1
kind: Deployment
metadata:
  labels:
    app.kubernetes.io/component: worker-indexing
    app.kubernetes.io/instance: acme
    app.kubernetes.io/managed-by: chat-operator
    app.kubernetes.io/name: chatsystem
  name: acme-worker-indexing
  namespace: default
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
        chatsystem.io/settings-checksum: fd98230b
      labels:
        app.kubernetes.io/component: worker-indexing
        app.kubernetes.io/instance: acme
        app.kubernetes.io/managed-by: chat-operator
        app.kubernetes.io/name: chatsystem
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
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        seccompProfile:
          type: RuntimeDefault
      serviceAccountName: acme-worker
      terminationGracePeriodSeconds: 60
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
---
apiVersion: apps/v1
kind: Deployment
metadata:
  labels:
    app.kubernetes.io/component: worker-webhooks
    app.kubernetes.io/instance: acme
    app.kubernetes.io/managed-by: chat-operator
    app.kubernetes.io/name: chatsystem
  name: acme-worker-webhooks
  namespace: default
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
        chatsystem.io/settings-checksum: fd98230b
      labels:
        app.kubernetes.io/component: worker-webhooks
        app.kubernetes.io/instance: acme
        app.kubernetes.io/managed-by: chat-operator
        app.kubernetes.io/name: chatsystem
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
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        seccompProfile:
          type: RuntimeDefault
      serviceAccountName: acme-worker
      terminationGracePeriodSeconds: 60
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
---
apiVersion: apps/v1
kind: Deployment
metadata:
  labels:
    app.kubernetes.io/component: api
    app.kubernetes.io/instance: acme
    app.kubernetes.io/managed-by: chat-operator
    app.kubernetes.io/name: chatsystem
  name: acme-api
  namespace: default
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
        chatsystem.io/settings-checksum: fd98230b
      labels:
        app.kubernetes.io/component: api
        app.kubernetes.io/instance: acme
        app.kubernetes.io/managed-by: chat-operator
        app.kubernetes.io/name: chatsystem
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
        - name: CHAT_SIGNING_KEY_FILE
          value: /etc/chatsystem/secrets/signing-key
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
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        seccompProfile:
          type: RuntimeDefault
      serviceAccountName: acme-api
      terminationGracePeriodSeconds: 60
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
              - key: key
                path: signing-key
              name: acme-signing-key
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  labels:
    app.kubernetes.io/component: api
    app.kubernetes.io/instance: acme
    app.kubernetes.io/managed-by: chat-operator
    app.kubernetes.io/name: chatsystem
  name: acme-api
  namespace: default
spec:
  maxUnavailable: 1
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
  labels:
    app.kubernetes.io/component: worker-chats
    app.kubernetes.io/instance: acme
    app.kubernetes.io/managed-by: chat-operator
    app.kubernetes.io/name: chatsystem
  name: acme-worker-chats
  namespace: default
spec:
  maxUnavailable: 1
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
  labels:
    app.kubernetes.io/component: worker-messages
    app.kubernetes.io/instance: acme
    app.kubernetes.io/managed-by: chat-operator
    app.kubernetes.io/name: chatsystem
  name: acme-worker-messages
  namespace: default
spec:
  maxUnavailable: 1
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
  labels:
    app.kubernetes.io/component: worker-indexing
    app.kubernetes.io/instance: acme
    app.kubernetes.io/managed-by: chat-operator
    app.kubernetes.io/name: chatsystem
  name: acme-worker-indexing
  namespace: default
spec:
  maxUnavailable: 1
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
  labels:
    app.kubernetes.io/component: worker-webhooks
    app.kubernetes.io/instance: acme
    app.kubernetes.io/managed-by: chat-operator
    app.kubernetes.io/name: chatsystem
  name: acme-worker-webhooks
  namespace: default
spec:
  maxUnavailable: 1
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
  labels:
    app.kubernetes.io/component: api
    app.kubernetes.io/instance: acme
    app.kubernetes.io/managed-by: chat-operator
    app.kubernetes.io/name: chatsystem
  name: acme-api
  namespace: default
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
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  labels:
    app.kubernetes.io/component: api
    app.kubernetes.io/instance: acme
    app.kubernetes.io/managed-by: chat-operator
    app.kubernetes.io/name: chatsystem
  name: acme-api
  namespace: default
spec:
  rules:
  - host: chat.example.com
    http:
      paths:
      - backend:
          service:
            name: acme-api
            port:
              name: http
        path: /
        pathType: Prefix
---
apiVersion: batch/v1
kind: CronJob
metadata:
  labels:
    app.kubernetes.io/component: reconcile
    app.kubernetes.io/instance: acme
    app.kubernetes.io/managed-by: chat-operator
    app.kubernetes.io/name: chatsystem
  name: acme-reconcile
  namespace: default
spec:
  concurrencyPolicy: Forbid
  failedJobsHistoryLimit: 1
  jobTemplate:
    metadata:
      labels:
        app.kubernetes.io/component: reconcile
        app.kubernetes.io/instance: acme
        app.kubernetes.io/managed-by: chat-operator
        app.kubernetes.io/name: chatsystem
    spec:
      activeDeadlineSeconds: 900
      backoffLimit: 0
      template:
        metadata:
          annotations:
            linkerd.io/inject: disabled
          labels:
            app.kubernetes.io/component: reconcile
            app.kubernetes.io/instance: acme
            app.kubernetes.io/managed-by: chat-operator
            app.kubernetes.io/name: chatsystem
            sidecar.istio.io/inject: "false"
        spec:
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
          enableServiceLinks: false
          restartPolicy: Never
          securityContext:
            runAsNonRoot: true
            seccompProfile:
              type: RuntimeDefault
          serviceAccountName: acme-worker
          terminationGracePeriodSeconds: 60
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
  schedule: "* * * * *"
  startingDeadlineSeconds: 200
  successfulJobsHistoryLimit: 1
  suspend: false
  timeZone: Etc/UTC
---
apiVersion: batch/v1
kind: CronJob
metadata:
  labels:
    app.kubernetes.io/component: audit
    app.kubernetes.io/instance: acme
    app.kubernetes.io/managed-by: chat-operator
    app.kubernetes.io/name: chatsystem
  name: acme-audit
  namespace: default
spec:
  concurrencyPolicy: Forbid
  failedJobsHistoryLimit: 1
  jobTemplate:
    metadata:
      labels:
        app.kubernetes.io/component: audit
        app.kubernetes.io/instance: acme
        app.kubernetes.io/managed-by: chat-operator
        app.kubernetes.io/name: chatsystem
    spec:
      activeDeadlineSeconds: 21600
      backoffLimit: 0
      template:
        metadata:
          annotations:
            linkerd.io/inject: disabled
          labels:
            app.kubernetes.io/component: audit
            app.kubernetes.io/instance: acme
            app.kubernetes.io/managed-by: chat-operator
            app.kubernetes.io/name: chatsystem
            sidecar.istio.io/inject: "false"
        spec:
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
          enableServiceLinks: false
          restartPolicy: Never
          securityContext:
            runAsNonRoot: true
            seccompProfile:
              type: RuntimeDefault
          serviceAccountName: acme-worker
          terminationGracePeriodSeconds: 60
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
  schedule: 23 3 * * *
  startingDeadlineSeconds: 200
  successfulJobsHistoryLimit: 1
  suspend: false
  timeZone: Etc/UTC
