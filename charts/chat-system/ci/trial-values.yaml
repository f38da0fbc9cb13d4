# The same system as in examples/trial.yaml, on the servers of `trial: true` in the chart chat-operator.
mysql: {migrationURLSecretRef: {name: chat-mysql, key: migrationUrl}, tls: {mode: Plaintext}}
redis: {tls: {mode: Plaintext}}
rabbitmq: {tls: {mode: Plaintext}}
elasticsearch: {tls: {mode: Plaintext}}
s3: {urlSecretRef: {name: chat-s3}, tls: {mode: Plaintext}}
api: {auth: {adminKeySecretRef: {name: chat-admin, key: key}}, rateLimit: {enabled: false}}
exposure: {type: Ingress, host: localhost}
