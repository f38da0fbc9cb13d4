# The servers of the tests and of `make run-stack`.
#
# For development only: the passwords are in this file, Elasticsearch has none, and there is one small instance of each
# server. All ports are on the loopback interface:
#
#   MySQL          mysql://root:development@127.0.0.1:23306
#   MariaDB        mysql://root:development@127.0.0.1:23316
#   Redis          redis://127.0.0.1:23379, with TLS on 23380
#   RabbitMQ       amqp://chatsystem:development@127.0.0.1:23672, with TLS on 23671, management on http://127.0.0.1:23673
#   Elasticsearch  http://127.0.0.1:23920
#   S3             http://chatsystem:development@127.0.0.1:23833/chat
#
# `make stack-up` starts them and writes these addresses to a file for the tests.
name: chatsystem-tests

services:
  mysql:
    image: mysql:8.4
    command:
      - --disable-log-bin
      - --innodb-buffer-pool-size=256M
      - --max-connections=500
      - --skip-name-resolve
      - --ssl-ca=/tls/ca.pem
      - --ssl-cert=/tls/server.pem
      - --ssl-key=/tls/server.key
    environment:
      MYSQL_ROOT_PASSWORD: development
    ports:
      - "127.0.0.1:23306:3306"
    volumes:
      - mysql:/var/lib/mysql
      - ./certificates:/tls:ro
    healthcheck:
      # Over TCP, because the temporary server that initialises a new volume listens only on its Unix socket.
      test: [CMD, mysqladmin, ping, --host=127.0.0.1, --user=root, --password=development, --silent]
      interval: 2s
      timeout: 5s
      retries: 60

  mariadb:
    image: mariadb:11.8
    command:
      - --innodb-buffer-pool-size=256M
      - --max-connections=500
      - --skip-name-resolve
      - --ssl-ca=/tls/ca.pem
      - --ssl-cert=/tls/server.pem
      - --ssl-key=/tls/server.key
    environment:
      MARIADB_ROOT_PASSWORD: development
    ports:
      - "127.0.0.1:23316:3306"
    volumes:
      - mariadb:/var/lib/mysql
      - ./certificates:/tls:ro
    healthcheck:
      test: [CMD, healthcheck.sh, --connect, --innodb_initialized]
      interval: 2s
      timeout: 5s
      retries: 60

  redis:
    image: redis:8
    command: >-
      redis-server --maxmemory-policy noeviction --tls-port 6380 --tls-auth-clients no
      --tls-ca-cert-file /tls/ca.pem --tls-cert-file /tls/server.pem --tls-key-file /tls/server.key
    ports:
      - "127.0.0.1:23379:6379"
      - "127.0.0.1:23380:6380"
    volumes:
      - redis:/data
      - ./certificates:/tls:ro
    healthcheck:
      test: [CMD, redis-cli, ping]
      interval: 2s
      timeout: 5s
      retries: 30

  rabbitmq:
    image: rabbitmq:4-management
    # The host name is part of the node name, under which RabbitMQ stores its data, so it must not change.
    hostname: rabbitmq
    environment:
      RABBITMQ_DEFAULT_USER: chatsystem
      RABBITMQ_DEFAULT_PASS: development
    ports:
      - "127.0.0.1:23671:5671"
      - "127.0.0.1:23672:5672"
      - "127.0.0.1:23673:15672"
    volumes:
      - rabbitmq:/var/lib/rabbitmq
      - ./certificates:/tls:ro
    configs:
      - {source: rabbitmq, target: /etc/rabbitmq/conf.d/20-tls.conf}
    healthcheck:
      # Not rabbitmq-diagnostics: it runs as root, and if it is faster than the broker, it creates a cookie that the broker
      # cannot read.
      test: [CMD, bash, -c, "exec 3<> /dev/tcp/127.0.0.1/5672"]
      interval: 2s
      timeout: 5s
      retries: 60

  elasticsearch:
    image: elasticsearch:9.1.4
    environment:
      discovery.type: single-node
      xpack.security.enabled: "false"
      cluster.routing.allocation.disk.threshold_enabled: "false"
      ES_JAVA_OPTS: -Xms1g -Xmx1g
    ports:
      - "127.0.0.1:23920:9200"
    volumes:
      - elasticsearch:/usr/share/elasticsearch/data
    healthcheck:
      test: [CMD-SHELL, "curl -sf 'http://127.0.0.1:9200/_cluster/health?wait_for_status=yellow&timeout=1s'"]
      interval: 3s
      timeout: 5s
      retries: 60

  s3:
    image: chrislusf/seaweedfs:4.18
    # Only S3 asks for credentials, so the other parts listen on the loopback interface.
    command: >-
      server -dir=/data -ip=127.0.0.1 -master.telemetry=false -master.peers=none
      -master.volumePreallocate=false -master.volumeSizeLimitMB=1024 -volume.max=40
      -volume.preStopSeconds=0 -s3 -s3.ip.bind=0.0.0.0 -s3.iam=false -s3.port.iceberg=0
    environment:
      AWS_ACCESS_KEY_ID: chatsystem
      AWS_SECRET_ACCESS_KEY: development
      WEED_MASTER_VOLUME_GROWTH_COPY_1: "1"
    ports:
      - "127.0.0.1:23833:8333"
    volumes:
      - s3:/data
    healthcheck:
      # Also creates the bucket, for which there is no option. To the filer, it is a directory.
      test:
        - CMD-SHELL
        - >-
          curl -sf http://127.0.0.1:8333/healthz &&
          { curl -sf http://127.0.0.1:8888/buckets/chat/ || curl -sf -X POST http://127.0.0.1:8888/buckets/chat/; }
      interval: 2s
      timeout: 5s
      retries: 60

configs:
  rabbitmq:
    content: |
      listeners.ssl.default = 5671
      ssl_options.cacertfile = /tls/ca.pem
      ssl_options.certfile = /tls/server.pem
      ssl_options.keyfile = /tls/server.key
      ssl_options.verify = verify_none

volumes:
  mysql:
  mariadb:
  redis:
  rabbitmq:
  elasticsearch:
  s3:
