# The whole chat on MySQL, Redis, RabbitMQ, Elasticsearch and SeaweedFS (S3), built from this directory.
#
#   docker compose up                  then open http://127.0.0.1:8080
#   docker compose down --volumes      also deletes the data
#
# For trying it out only: the API needs no keys, the passwords are in this file, and there is no TLS. The servers of the
# tests are in tests/compose.yaml.
name: chatsystem

x-servers: &servers
  CHAT_MYSQL_URL: mysql://chat:development@mysql:3306/chat
  CHAT_REDIS_URL: redis://redis:6379
  CHAT_RABBITMQ_URL: amqp://chat:development@rabbitmq:5672/%2f
  CHAT_RABBITMQ_MANAGEMENT_URL: http://chat:development@rabbitmq:15672
  CHAT_ELASTICSEARCH_URL: http://elasticsearch:9200
  CHAT_S3_URL: http://chat:development@s3:8333/chat
  CHAT_TLS_INSECURE: mysql,redis,rabbitmq,elasticsearch,s3

x-prepared: &prepared
  migrate: {condition: service_completed_successfully}
  topology: {condition: service_completed_successfully}

x-worker: &worker
  build: {context: ., target: worker}
  environment: *servers
  read_only: true

x-patience: &patience
  interval: 2s
  timeout: 5s
  retries: 150

services:
  api:
    build: {context: ., target: api}
    environment:
      <<: *servers
      CHAT_LISTEN: 0.0.0.0:8080
      # Everyone who reaches the port can read and change all data. To publish it on another address, set CHAT_AUTH_MODE
      # to keys, and set CHAT_ADMIN_KEY and a random CHAT_SIGNING_KEY.
      CHAT_AUTH_MODE: none-on-any-address
      CHAT_SIGNING_KEY: only-for-a-chat-that-needs-no-keys
      CHAT_PAGE: "on"
    read_only: true
    ports:
      - "127.0.0.1:8080:8080"
    depends_on: *prepared

  worker:
    <<: *worker
    command: [run]
    depends_on: *prepared

  reconcile:
    <<: *worker
    command: [reconcile, --every, "60"]
    depends_on: *prepared

  migrate:
    <<: *worker
    command: [migrate]
    depends_on:
      mysql: {condition: service_healthy}

  topology:
    <<: *worker
    command: [topology]
    depends_on:
      migrate: {condition: service_completed_successfully}
      redis: {condition: service_healthy}
      rabbitmq: {condition: service_healthy}
      elasticsearch: {condition: service_healthy}
      s3: {condition: service_healthy}

  mysql:
    image: mysql:9
    command: [--disable-log-bin, --skip-name-resolve]
    environment:
      MYSQL_ROOT_PASSWORD: development
      MYSQL_DATABASE: chat
      MYSQL_USER: chat
      MYSQL_PASSWORD: development
    volumes:
      - mysql:/var/lib/mysql
    healthcheck:
      <<: *patience
      # Over TCP, because the temporary server that initialises a new volume listens only on its Unix socket.
      test: [CMD, mysqladmin, ping, --host=127.0.0.1, --user=root, --password=development, --silent]

  redis:
    image: redis:8
    command: [redis-server, --maxmemory-policy, noeviction, --protected-mode, "no"]
    volumes:
      - redis:/data
    healthcheck:
      <<: *patience
      test: [CMD, redis-cli, ping]

  rabbitmq:
    image: rabbitmq:4-management
    # The host name is part of the node name, under which RabbitMQ stores its data, so it must not change.
    hostname: rabbitmq
    environment:
      RABBITMQ_DEFAULT_USER: chat
      RABBITMQ_DEFAULT_PASS: development
    volumes:
      - rabbitmq:/var/lib/rabbitmq
    healthcheck:
      <<: *patience
      # Not rabbitmq-diagnostics: it runs as root, and if it is faster than the broker, it creates a cookie that the broker
      # cannot read.
      test: [CMD, bash, -c, "exec 3<> /dev/tcp/127.0.0.1/5672"]

  elasticsearch:
    image: elasticsearch:8.19.21
    environment:
      discovery.type: single-node
      xpack.security.enabled: "false"
      cluster.routing.allocation.disk.threshold_enabled: "false"
      ES_JAVA_OPTS: -Xms512m -Xmx512m
    volumes:
      - elasticsearch:/usr/share/elasticsearch/data
    healthcheck:
      <<: *patience
      test: [CMD, bash, -c, "exec 3<> /dev/tcp/127.0.0.1/9200"]

  s3:
    image: chrislusf/seaweedfs:4.18
    # Only S3 asks for credentials, so the other parts listen on the loopback interface.
    command: >-
      server -dir=/data -ip=127.0.0.1 -master.telemetry=false -master.peers=none
      -master.volumePreallocate=false -master.volumeSizeLimitMB=256 -volume.max=0
      -volume.preStopSeconds=0 -s3 -s3.ip.bind=0.0.0.0 -s3.iam=false -s3.port.iceberg=0
    environment:
      AWS_ACCESS_KEY_ID: chat
      AWS_SECRET_ACCESS_KEY: development
      WEED_MASTER_VOLUME_GROWTH_COPY_1: "1"
    volumes:
      - s3:/data
    healthcheck:
      <<: *patience
      # Also creates the bucket, for which there is no option. To the filer, it is a directory.
      test:
        - CMD-SHELL
        - >-
          curl -sf http://127.0.0.1:8333/healthz &&
          { curl -sf http://127.0.0.1:8888/buckets/chat/ || curl -sf -X POST http://127.0.0.1:8888/buckets/chat/; }

volumes:
  mysql:
  redis:
  rabbitmq:
  elasticsearch:
  s3:
