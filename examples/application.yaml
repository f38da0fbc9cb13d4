# An application in the ChatSystem acme. The Secret billing-credentials gets `url`, `token` and `key`, which its clients need.
apiVersion: chatsystem.io/v1alpha1
kind: ChatApplication
metadata: {name: billing}
spec:
  chatSystemName: acme       # in the same namespace; immutable
  deletionPolicy: Retain     # Retain: deleting this resource deletes no data | Delete: it deletes the application with all data
  quota: {chats: 100000, messages: 10000000, bytes: 5000000000}   # the most that the application may store; absent: no limit
  rateLimit: {keyRequestsPerSecond: 20000}   # like api.rateLimit of the ChatSystem, whose rates apply where one is absent
  retentionDays: 365         # messages are removed for good at this age; absent: never
