# The tests of the alerts in dashboards/operator/rules.yaml, written in the same way as system.test.yaml.
rule_files: [../../../dashboards/operator/rules.yaml]
evaluation_interval: 1m
group_eval_order: [chatsystem.operator.records, chatsystem.operator.alerts]
tests:
  - name: ChatOperatorDown fires while no operator is running
    interval: 1m
    input_series:
      - {series: 'chat_operator_reconciles_total{pod="a", outcome="done"}', values: '0+1x9 stale'}
    alert_rule_test:
      - {eval_time: 14m, alertname: ChatOperatorDown}
      - eval_time: 16m
        alertname: ChatOperatorDown
        exp_alerts:
          - exp_labels: {severity: critical}
            exp_annotations:
              summary: No chat-operator is running
              description: No chat-operator has been running for 5 minutes. Running systems keep working, but nothing is repaired, scaled or upgraded.
              runbook_url: https://github.com/chatsystem/chatsystem/blob/main/docs/runbooks/ChatOperatorDown.md
  - name: ChatOperatorDown stays quiet without any ChatSystem, and while the operator is replaced
    interval: 1m
    input_series:
      - {series: 'chat_operator_reconciles_total{pod="a", outcome="done"}', values: '0x9 stale'}
      - {series: 'chat_operator_reconciles_total{pod="b", outcome="done"}', values: '_x12 0x20'}
    alert_rule_test:
      - {eval_time: 9m, alertname: ChatOperatorDown}
      - {eval_time: 12m, alertname: ChatOperatorDown}
      - {eval_time: 30m, alertname: ChatOperatorDown}

  - name: ChatOperatorFails fires once the API server has rejected requests for 15 minutes
    interval: 1m
    input_series:
      - {series: 'chat_operator_reconcile_errors_total{pod="a", reason="forbidden"}', values: '0+1x40'}
    alert_rule_test:
      - {eval_time: 14m, alertname: ChatOperatorFails}
      - eval_time: 20m
        alertname: ChatOperatorFails
        exp_alerts:
          - exp_labels: {severity: warning, reason: forbidden}
            exp_annotations:
              summary: The Kubernetes API server rejects requests from the operator
              description: "For 15 minutes, the API server has been rejecting or not answering requests from chat-operator. Reason: forbidden."
              runbook_url: https://github.com/chatsystem/chatsystem/blob/main/docs/runbooks/ChatOperatorFails.md
  - name: ChatOperatorFails stays quiet for conflicts, and while the API server is restarted
    interval: 1m
    input_series:
      - {series: 'chat_operator_reconcile_errors_total{pod="a", reason="conflict"}', values: '0+1x40'}
      - {series: 'chat_operator_reconcile_errors_total{pod="a", reason="network"}', values: '0+9x5 45x40'}
    alert_rule_test:
      - {eval_time: 16m, alertname: ChatOperatorFails}
      - {eval_time: 35m, alertname: ChatOperatorFails}

  - name: ChatSystemNotReady fires for a system that is not available, and for one whose specification is refused
    interval: 1m
    input_series:
      - {series: 'chat_operator_condition{namespace="chat", chatsystem="acme", type="Available", pod="a"}', values: '1 0x30'}
      - {series: 'chat_operator_condition{namespace="chat", chatsystem="acme", type="Ready", pod="a"}', values: '1 0x30'}
      - {series: 'chat_operator_condition{namespace="chat", chatsystem="acme", type="Progressing", pod="a"}', values: '1x30'}
      - {series: 'chat_operator_condition{namespace="chat", chatsystem="new", type="Available", pod="a"}', values: '1x30'}
      - {series: 'chat_operator_condition{namespace="chat", chatsystem="new", type="Ready", pod="a"}', values: '1 0x30'}
      - {series: 'chat_operator_condition{namespace="chat", chatsystem="new", type="Progressing", pod="a"}', values: '0x30'}
    alert_rule_test:
      - {eval_time: 9m, alertname: ChatSystemNotReady}
      - eval_time: 15m
        alertname: ChatSystemNotReady
        exp_alerts:
          - exp_labels: {severity: critical, namespace: chat, chatsystem: acme}
            exp_annotations:
              summary: A ChatSystem is not ready
              description: chat/acme has not been ready for 10 minutes. `kubectl get chatsystem` shows the reason.
              runbook_url: https://github.com/chatsystem/chatsystem/blob/main/docs/runbooks/ChatSystemNotReady.md
          - exp_labels: {severity: critical, namespace: chat, chatsystem: new}
            exp_annotations:
              summary: A ChatSystem is not ready
              description: chat/new has not been ready for 10 minutes. `kubectl get chatsystem` shows the reason.
              runbook_url: https://github.com/chatsystem/chatsystem/blob/main/docs/runbooks/ChatSystemNotReady.md
  - name: ChatSystemNotReady stays quiet for a rollout, and for deleted systems
    interval: 1m
    input_series:
      - {series: 'chat_operator_condition{namespace="chat", chatsystem="acme", type="Available", pod="a"}', values: '1 0x8 1x20'}
      - {series: 'chat_operator_condition{namespace="chat", chatsystem="acme", type="Ready", pod="a"}', values: '0x30'}
      - {series: 'chat_operator_condition{namespace="chat", chatsystem="acme", type="Progressing", pod="a"}', values: '1x30'}
      - {series: 'chat_operator_condition{namespace="chat", chatsystem="gone", type="Available", pod="a"}', values: '0x5 _x30'}
    alert_rule_test:
      - {eval_time: 9m, alertname: ChatSystemNotReady}
      - {eval_time: 25m, alertname: ChatSystemNotReady}

  - name: ChatMigrationFails fires for a migration that does not succeed
    interval: 1m
    input_series:
      - {series: 'chat_operator_condition{namespace="chat", chatsystem="acme", type="MigrationsApplied", pod="a"}', values: '0x30'}
    alert_rule_test:
      - {eval_time: 14m, alertname: ChatMigrationFails}
      - eval_time: 16m
        alertname: ChatMigrationFails
        exp_alerts:
          - exp_labels: {severity: critical, namespace: chat, chatsystem: acme, type: MigrationsApplied}
            exp_annotations:
              summary: A database migration fails or does not end
              description: The database migration of chat/acme has failed or could not start, or it has been running for 12 hours. The previous version keeps running.
              runbook_url: https://github.com/chatsystem/chatsystem/blob/main/docs/runbooks/ChatMigrationFails.md
  - name: ChatMigrationFails fires for a migration that runs for half a day, but not for a paused system
    interval: 1m
    input_series:
      - {series: 'chat_operator_condition{namespace="chat", chatsystem="acme", type="MigrationsApplied", pod="a"}', values: '-1x800'}
      - {series: 'chat_operator_condition{namespace="chat", chatsystem="acme", type="Progressing", pod="a"}', values: '1x800'}
      - {series: 'chat_operator_condition{namespace="chat", chatsystem="paused", type="MigrationsApplied", pod="a"}', values: '-1x800'}
      - {series: 'chat_operator_condition{namespace="chat", chatsystem="paused", type="Progressing", pod="a"}', values: '0x800'}
    alert_rule_test:
      - {eval_time: 12h, alertname: ChatMigrationFails}
      - eval_time: 13h
        alertname: ChatMigrationFails
        exp_alerts:
          - exp_labels: {severity: critical, namespace: chat, chatsystem: acme, type: MigrationsApplied}
            exp_annotations:
              summary: A database migration fails or does not end
              description: The database migration of chat/acme has failed or could not start, or it has been running for 12 hours. The previous version keeps running.
              runbook_url: https://github.com/chatsystem/chatsystem/blob/main/docs/runbooks/ChatMigrationFails.md
  - name: ChatMigrationFails stays quiet while one runs, and before the first
    interval: 1m
    input_series:
      - {series: 'chat_operator_condition{namespace="chat", chatsystem="acme", type="MigrationsApplied", pod="a"}', values: '1 0x10 1x30'}
      - {series: 'chat_operator_condition{namespace="chat", chatsystem="new", type="MigrationsApplied", pod="a"}', values: '-1x30'}
    alert_rule_test:
      - {eval_time: 11m, alertname: ChatMigrationFails}
      - {eval_time: 25m, alertname: ChatMigrationFails}

  - name: ChatDeadLetters fires while there are dead letters
    interval: 1m
    input_series:
      - {series: 'chat_operator_condition{namespace="chat", chatsystem="acme", type="DeadLetters", pod="a"}', values: '0 1x30'}
    alert_rule_test:
      - {eval_time: 5m, alertname: ChatDeadLetters}
      - eval_time: 7m
        alertname: ChatDeadLetters
        exp_alerts:
          - exp_labels: {severity: warning, namespace: chat, chatsystem: acme, type: DeadLetters}
            exp_annotations:
              summary: There are dead letters in RabbitMQ
              description: Some commands of chat/acme could not be processed. They stay in the dead-letter queue until someone retries or drops them.
              runbook_url: https://github.com/chatsystem/chatsystem/blob/main/docs/runbooks/ChatDeadLetters.md
  - name: ChatDeadLetters stays quiet without dead letters, and once they are dropped
    interval: 1m
    input_series:
      - {series: 'chat_operator_condition{namespace="chat", chatsystem="acme", type="DeadLetters", pod="a"}', values: '0 1x3 0x30'}
      - {series: 'chat_operator_condition{namespace="chat", chatsystem="blind", type="DeadLetters", pod="a"}', values: '-1x30'}
    alert_rule_test:
      - {eval_time: 4m, alertname: ChatDeadLetters}
      - {eval_time: 20m, alertname: ChatDeadLetters}

  - name: ChatAutoscalerBlind fires while the management API does not respond
    interval: 1m
    input_series:
      - {series: 'chat_operator_condition{namespace="chat", chatsystem="acme", type="QueueMetricsAvailable", pod="a"}', values: '1 0x30'}
    alert_rule_test:
      - {eval_time: 10m, alertname: ChatAutoscalerBlind}
      - eval_time: 12m
        alertname: ChatAutoscalerBlind
        exp_alerts:
          - exp_labels: {severity: warning, namespace: chat, chatsystem: acme, type: QueueMetricsAvailable}
            exp_annotations:
              summary: The operator cannot read the queue lengths
              description: RabbitMQ's management API does not report the queue lengths of chat/acme. Until it does, the number of workers stays as it is.
              runbook_url: https://github.com/chatsystem/chatsystem/blob/main/docs/runbooks/ChatAutoscalerBlind.md
  - name: ChatAutoscalerBlind stays quiet while the broker restarts, and before the first request to it
    interval: 1m
    input_series:
      - {series: 'chat_operator_condition{namespace="chat", chatsystem="acme", type="QueueMetricsAvailable", pod="a"}', values: '1 0x5 1x30'}
      - {series: 'chat_operator_condition{namespace="chat", chatsystem="fixed", type="QueueMetricsAvailable", pod="a"}', values: '-1x30'}
    alert_rule_test:
      - {eval_time: 6m, alertname: ChatAutoscalerBlind}
      - {eval_time: 20m, alertname: ChatAutoscalerBlind}

  - name: ChatReplicasMissing fires for a pod that does not become ready
    interval: 1m
    input_series:
      - {series: 'chat_operator_desired_replicas{namespace="chat", chatsystem="acme", component="api", pod="a"}', values: '3x40'}
      - {series: 'chat_operator_ready_replicas{namespace="chat", chatsystem="acme", component="api", pod="a"}', values: '1x40'}
    alert_rule_test:
      - {eval_time: 14m, alertname: ChatReplicasMissing}
      - eval_time: 16m
        alertname: ChatReplicasMissing
        exp_alerts:
          - exp_labels: {severity: warning, namespace: chat, chatsystem: acme, component: api}
            exp_annotations:
              summary: Some pods are not ready
              description: chat/acme has had too few ready api pods for 15 minutes (2 missing).
              runbook_url: https://github.com/chatsystem/chatsystem/blob/main/docs/runbooks/ChatReplicasMissing.md
  - name: ChatReplicasMissing stays quiet while pods start, and for surplus pods
    interval: 1m
    input_series:
      - {series: 'chat_operator_desired_replicas{namespace="chat", chatsystem="acme", component="api", pod="a"}', values: '1 3x40'}
      - {series: 'chat_operator_ready_replicas{namespace="chat", chatsystem="acme", component="api", pod="a"}', values: '1x5 3x40'}
      - {series: 'chat_operator_desired_replicas{namespace="chat", chatsystem="acme", component="worker-messages", pod="a"}', values: '1x40'}
      - {series: 'chat_operator_ready_replicas{namespace="chat", chatsystem="acme", component="worker-messages", pod="a"}', values: '4x40'}
    alert_rule_test:
      - {eval_time: 5m, alertname: ChatReplicasMissing}
      - {eval_time: 30m, alertname: ChatReplicasMissing}

  # promtool's clock starts at 0, so timestamps in the following tests are seconds since the start of the test.
  - name: ChatReconciliationStale fires once a run has been due for more than ten minutes
    interval: 1m
    input_series:
      - {series: 'chat_operator_reconciliation_due_timestamp_seconds{namespace="chat", chatsystem="acme", pod="a"}', values: '120x60'}
    alert_rule_test:
      - {eval_time: 22m, alertname: ChatReconciliationStale}
      - eval_time: 24m
        alertname: ChatReconciliationStale
        exp_alerts:
          - exp_labels: {severity: warning, namespace: chat, chatsystem: acme}
            exp_annotations:
              summary: Reconciliation is overdue
              description: At least the last two scheduled reconciliations of chat/acme failed or did not run. Counts stay correct, but reading them gets slower, and deleted data is not purged.
              runbook_url: https://github.com/chatsystem/chatsystem/blob/main/docs/runbooks/ChatReconciliationStale.md
  - name: ChatReconciliationStale stays quiet for a run each minute, while it is suspended, and once it is resumed
    interval: 1m
    input_series:
      - {series: 'chat_operator_reconciliation_due_timestamp_seconds{namespace="chat", chatsystem="acme", pod="a"}', values: '120+60x60'}
      - {series: 'chat_operator_reconciliation_due_timestamp_seconds{namespace="chat", chatsystem="resumed", pod="a"}', values: '120x5 stale _x40 3120x10'}
    alert_rule_test:
      - {eval_time: 40m, alertname: ChatReconciliationStale}
      - {eval_time: 57m, alertname: ChatReconciliationStale}

  - name: ChatAuditFails fires once an audit has failed
    interval: 1m
    input_series:
      - {series: 'chat_operator_audit_failed{namespace="chat", chatsystem="acme", pod="a"}', values: '0 1x30'}
      - {series: 'chat_operator_audit_failed{namespace="chat", chatsystem="well", pod="a"}', values: '0x30'}
    alert_rule_test:
      - {eval_time: 5m, alertname: ChatAuditFails}
      - eval_time: 7m
        alertname: ChatAuditFails
        exp_alerts:
          - exp_labels: {severity: warning, namespace: chat, chatsystem: acme}
            exp_annotations:
              summary: The last audit failed
              description: The last audit of chat/acme found inconsistent data, or it did not finish.
              runbook_url: https://github.com/chatsystem/chatsystem/blob/main/docs/runbooks/ChatAuditFails.md
  - name: ChatAuditFails stays quiet until a success is recorded, and once an audit has succeeded
    interval: 1m
    input_series:
      - {series: 'chat_operator_audit_failed{namespace="chat", chatsystem="acme", pod="a"}', values: '0 1 0x30'}
      - {series: 'chat_operator_audit_failed{namespace="chat", chatsystem="mended", pod="a"}', values: '1x4 0x30'}
    alert_rule_test:
      - {eval_time: 2m, alertname: ChatAuditFails}
      - {eval_time: 15m, alertname: ChatAuditFails}

  - name: ChatAuditStale fires once an audit has been due for more than two hours
    interval: 1m
    input_series:
      - {series: 'chat_operator_audit_due_timestamp_seconds{namespace="chat", chatsystem="acme", pod="a"}', values: '172800x3200'}
    alert_rule_test:
      - {eval_time: 50h, alertname: ChatAuditStale}
      - eval_time: 51h
        alertname: ChatAuditStale
        exp_alerts:
          - exp_labels: {severity: warning, namespace: chat, chatsystem: acme}
            exp_annotations:
              summary: An audit is overdue
              description: At least the last two scheduled audits of chat/acme failed or did not run. Until one succeeds, wrong counts and missing index entries go unnoticed.
              runbook_url: https://github.com/chatsystem/chatsystem/blob/main/docs/runbooks/ChatAuditStale.md
  - name: ChatAuditStale stays quiet for an audit each night, and while audits are suspended
    interval: 1m
    input_series:
      - {series: 'chat_operator_audit_due_timestamp_seconds{namespace="chat", chatsystem="acme", pod="a"}', values: '172800x1440 259200x2000'}
      - {series: 'chat_operator_audit_due_timestamp_seconds{namespace="chat", chatsystem="suspended", pod="a"}', values: '172800x1440 stale'}
    alert_rule_test:
      - {eval_time: 51h, alertname: ChatAuditStale}
      - {eval_time: 56h, alertname: ChatAuditStale}
