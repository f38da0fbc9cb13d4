# Values that are empty by default can also be null.
mysql: {migrationURLSecretRef: null, tls: {caSecretRef: null}}
api: {autoscaling: null, auth: {adminKeySecretRef: null}, env: null, corsOrigins: null, files: {types: null}}
workers: {messages: {resources: null, env: null}}
webhookNetworks: null
commonLabels: null
commonAnnotations: null
service: {annotations: null}
exposure: {type: Ingress, host: localhost, additionalHosts: null, path: null, ingress: {annotations: null}}
networkPolicy: {apiFrom: null, metricsFrom: null}
podTemplate: {labels: null, annotations: null, nodeSelector: null, tolerations: null, affinity: null, env: null}
serviceAccount: {annotations: null}
