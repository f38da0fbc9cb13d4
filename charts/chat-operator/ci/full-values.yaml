# Every value, for linting.
image:
  registry: registry.example.com/chat
  tag: 0.2.0@sha256:7173b809ca12ec5dee4506cd86be934c4596dd234ee82c0662eac04a8c2c71dc
  pullPolicy: Always
  pullSecrets: [{name: registry}]
watchNamespaces: [default, kube-public]
rbac: {secretNames: [acme-mysql, acme-redis]}
definition: {annotations: {example.com/reviewed: "yes"}}
logLevel: info,kube=debug
logFormat: human
resources: {requests: {cpu: 50m}}
networkPolicy:
  metricsFrom: [{namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: monitoring}}}]
  egressPorts: [443]
podMonitor: {enabled: true, labels: {release: kube-prometheus-stack}}
commonLabels: {app.kubernetes.io/part-of: shop}
commonAnnotations: {example.com/owner: messaging}
podTemplate:
  labels: {team: chat}
  annotations: {example.com/a: b}
  nodeSelector: {kubernetes.io/os: linux}
  tolerations: [{key: chat, operator: Exists}]
  affinity: {podAntiAffinity: {}}
  priorityClassName: chat
serviceAccount: {annotations: {example.com/role: chat}}
monitoring:
  rules: {enabled: true, labels: {release: kube-prometheus-stack}, runbooks: https://runbooks.example.com/chat/}
  dashboards: {enabled: true, labels: {folder: chat}}
