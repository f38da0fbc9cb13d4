# Every alert in dashboards/system/rules.yaml has a test that it fires, and one that it stays quiet in harmless cases.
# tests/programs/monitoring.rs requires both, and finds them by their names: `ALERT fires ...` and `ALERT stays quiet ...`.
rule_files: [../../../dashboards/system/rules.yaml]
evaluation_interval: 1m
group_eval_order: [chatsystem.records, chatsystem.alerts]
tests:
  - name: ChatRequestsFail fires once a tenth of the requests have failed for five minutes
    interval: 1m
    input_series:
      - {series: 'chat_http_requests_total{namespace="chat", chatsystem="acme", pod="a", status="200"}', values: '0+45x20'}
      - {series: 'chat_http_requests_total{namespace="chat", chatsystem="acme", pod="b", status="201"}', values: '0+45x20'}
      - {series: 'chat_http_requests_total{namespace="chat", chatsystem="acme", pod="b", status="503"}', values: '0+10x20'}
    alert_rule_test:
      - {eval_time: 4m, alertname: ChatRequestsFail}
      - eval_time: 10m
        alertname: ChatRequestsFail
        exp_alerts:
          - exp_labels: {severity: critical, namespace: chat, chatsystem: acme}
            exp_annotations:
              summary: The API is returning errors
              description: 10% of the requests to chat/acme in the last 5 minutes were answered with status 500 or above.
              runbook_url: https://github.com/chatsystem/chatsystem/blob/main/docs/runbooks/ChatRequestsFail.md
  - name: ChatRequestsFail stays quiet for few server errors, for client errors, and with few or no requests
    interval: 1m
    input_series:
      - {series: 'chat_http_requests_total{namespace="chat", chatsystem="acme", status="200"}', values: '0+99x20'}
      - {series: 'chat_http_requests_total{namespace="chat", chatsystem="acme", status="500"}', values: '0+1x20'}
      - {series: 'chat_http_requests_total{namespace="chat", chatsystem="wrong", status="429"}', values: '0+99x20'}
      - {series: 'chat_http_requests_total{namespace="chat", chatsystem="small", status="200"}', values: '0+1x20'}
      - {series: 'chat_http_requests_total{namespace="chat", chatsystem="small", status="503"}', values: '0+1x20'}
      - {series: 'chat_http_requests_total{namespace="chat", chatsystem="idle", status="503"}', values: '7+0x20'}
    alert_rule_test:
      - {eval_time: 15m, alertname: ChatRequestsFail}
    promql_expr_test:
      - expr: namespace_chatsystem:chat_http_requests_failed:ratio_rate5m
        eval_time: 15m
        exp_samples:
          - {labels: 'namespace_chatsystem:chat_http_requests_failed:ratio_rate5m{namespace="chat", chatsystem="acme"}', value: 0.01}
          - {labels: 'namespace_chatsystem:chat_http_requests_failed:ratio_rate5m{namespace="chat", chatsystem="small"}', value: 0.5}
          - {labels: 'namespace_chatsystem:chat_http_requests_failed:ratio_rate5m{namespace="chat", chatsystem="wrong"}', value: 0}

  - name: ChatRequestsSlow fires once one percent of the requests take longer than 2 s
    interval: 1m
    input_series:
      - {series: 'chat_http_requests_total{namespace="chat", chatsystem="acme", status="200"}', values: '0+100x30'}
      - {series: 'chat_http_request_duration_seconds_bucket{namespace="chat", chatsystem="acme", le="1"}', values: '0+50x30'}
      - {series: 'chat_http_request_duration_seconds_bucket{namespace="chat", chatsystem="acme", le="5"}', values: '0+100x30'}
      - {series: 'chat_http_request_duration_seconds_bucket{namespace="chat", chatsystem="acme", le="+Inf"}', values: '0+100x30'}
    alert_rule_test:
      - {eval_time: 9m, alertname: ChatRequestsSlow}
      - eval_time: 15m
        alertname: ChatRequestsSlow
        exp_alerts:
          - exp_labels: {severity: warning, namespace: chat, chatsystem: acme}
            exp_annotations:
              summary: The API is slow
              description: The slowest 1% of the requests to chat/acme take longer than 4.92s.
              runbook_url: https://github.com/chatsystem/chatsystem/blob/main/docs/runbooks/ChatRequestsSlow.md
  - name: ChatRequestsSlow stays quiet for fast requests, and with few or no requests
    interval: 1m
    input_series:
      - {series: 'chat_http_requests_total{namespace="chat", chatsystem="acme", status="200"}', values: '0+1000x30'}
      - {series: 'chat_http_requests_total{namespace="chat", chatsystem="small", status="200"}', values: '0+9x30'}
      - {series: 'chat_http_request_duration_seconds_bucket{namespace="chat", chatsystem="small", le="1"}', values: '0+8x30'}
      - {series: 'chat_http_request_duration_seconds_bucket{namespace="chat", chatsystem="small", le="5"}', values: '0+9x30'}
      - {series: 'chat_http_request_duration_seconds_bucket{namespace="chat", chatsystem="small", le="+Inf"}', values: '0+9x30'}
      - {series: 'chat_http_request_duration_seconds_bucket{namespace="chat", chatsystem="acme", le="1"}', values: '0+100x30'}
      - {series: 'chat_http_request_duration_seconds_bucket{namespace="chat", chatsystem="acme", le="+Inf"}', values: '0+100x30'}
      - {series: 'chat_http_request_duration_seconds_bucket{namespace="chat", chatsystem="acme", route="/applications/{token}/events", le="5"}', values: '0+0x30'}
      - {series: 'chat_http_request_duration_seconds_bucket{namespace="chat", chatsystem="acme", route="/applications/{token}/events", le="+Inf"}', values: '0+900x30'}
      - {series: 'chat_http_request_duration_seconds_bucket{namespace="chat", chatsystem="idle", le="1"}', values: '5+0x30'}
      - {series: 'chat_http_request_duration_seconds_bucket{namespace="chat", chatsystem="idle", le="+Inf"}', values: '9+0x30'}
    alert_rule_test:
      - {eval_time: 25m, alertname: ChatRequestsSlow}

  - name: ChatServerUnreachable fires for a server that no process reaches
    interval: 1m
    input_series:
      - {series: 'chat_ready{namespace="chat", chatsystem="acme", pod="a", part="mysql"}', values: '1 0x20'}
      - {series: 'chat_ready{namespace="chat", chatsystem="acme", pod="b", part="mysql"}', values: '1 0x20'}
      - {series: 'chat_ready{namespace="chat", chatsystem="acme", pod="b", part="redis"}', values: '1x20'}
    alert_rule_test:
      - {eval_time: 2m, alertname: ChatServerUnreachable}
      - eval_time: 4m
        alertname: ChatServerUnreachable
        exp_alerts:
          - exp_labels: {severity: critical, namespace: chat, chatsystem: acme, part: mysql}
            exp_annotations:
              summary: A server that the chat depends on is unreachable
              description: No process of chat/acme can reach mysql.
              runbook_url: https://github.com/chatsystem/chatsystem/blob/main/docs/runbooks/ChatServerUnreachable.md
  - name: ChatServerUnreachable stays quiet if one of two processes reaches the server, and for short outages
    interval: 1m
    input_series:
      - {series: 'chat_ready{namespace="chat", chatsystem="acme", pod="a", part="mysql"}', values: '0x20'}
      - {series: 'chat_ready{namespace="chat", chatsystem="acme", pod="b", part="mysql"}', values: '1x20'}
      - {series: 'chat_ready{namespace="chat", chatsystem="acme", pod="b", part="redis"}', values: '1 0 1 0 0 1x20'}
    alert_rule_test:
      - {eval_time: 2m, alertname: ChatServerUnreachable}
      - {eval_time: 5m, alertname: ChatServerUnreachable}
      - {eval_time: 20m, alertname: ChatServerUnreachable}

  - name: ChatMetricsMissing fires for a process that does not answer Prometheus
    interval: 1m
    input_series:
      - {series: 'up{namespace="chat", chatsystem="acme", pod="a", instance="10.0.0.7:8081", job="chat/acme"}', values: '1 0x20'}
    alert_rule_test:
      - {eval_time: 5m, alertname: ChatMetricsMissing}
      - eval_time: 7m
        alertname: ChatMetricsMissing
        exp_alerts:
          - exp_labels: {severity: warning, namespace: chat, chatsystem: acme, pod: a, instance: '10.0.0.7:8081', job: chat/acme}
            exp_annotations:
              summary: Prometheus cannot read the metrics of a process
              description: chat/a (10.0.0.7:8081) does not return its metrics, so other alerts do not cover it.
              runbook_url: https://github.com/chatsystem/chatsystem/blob/main/docs/runbooks/ChatMetricsMissing.md
  - name: ChatMetricsMissing stays quiet for deleted pods, and for other programs
    interval: 1m
    input_series:
      - {series: 'up{namespace="chat", chatsystem="acme", pod="a"}', values: '1 0 0 _x20'}
      - {series: 'up{namespace="shop", pod="a"}', values: '0x20'}
    alert_rule_test:
      - {eval_time: 15m, alertname: ChatMetricsMissing}

  - name: ChatProcessRestarts fires for a process that starts three times in half an hour
    interval: 1m
    input_series:
      - {series: 'process_start_time_seconds{namespace="chat", chatsystem="acme", pod="a"}', values: '0x5 300x5 600x5 900x20'}
    alert_rule_test:
      - {eval_time: 14m, alertname: ChatProcessRestarts}
      - eval_time: 20m
        alertname: ChatProcessRestarts
        exp_alerts:
          - exp_labels: {severity: warning, namespace: chat, chatsystem: acme, pod: a}
            exp_annotations:
              summary: A process keeps restarting
              description: chat/a has restarted 3 times in the last 30 minutes.
              runbook_url: https://github.com/chatsystem/chatsystem/blob/main/docs/runbooks/ChatProcessRestarts.md
  - name: ChatProcessRestarts stays quiet for a single restart, and for restarts long ago
    interval: 1m
    input_series:
      - {series: 'process_start_time_seconds{namespace="chat", chatsystem="acme", pod="a"}', values: '0x5 300x5 600x5 900x60'}
      - {series: 'process_start_time_seconds{namespace="chat", chatsystem="calm", pod="a"}', values: '0x40 2400x60'}
    alert_rule_test:
      - {eval_time: 60m, alertname: ChatProcessRestarts}

  - name: ChatBatchesFail fires while a fifth of the batches fail
    interval: 1m
    input_series:
      - {series: 'chat_batches_total{namespace="chat", chatsystem="acme", queue="chat.messages", outcome="committed"}', values: '0+8x30'}
      - {series: 'chat_batches_total{namespace="chat", chatsystem="acme", queue="chat.messages", outcome="failed"}', values: '0+2x30'}
    alert_rule_test:
      - {eval_time: 9m, alertname: ChatBatchesFail}
      - eval_time: 15m
        alertname: ChatBatchesFail
        exp_alerts:
          - exp_labels: {severity: warning, namespace: chat, chatsystem: acme, queue: chat.messages}
            exp_annotations:
              summary: Workers fail to write batches
              description: 20% of the batches from chat.messages of chat/acme fail. They are retried.
              runbook_url: https://github.com/chatsystem/chatsystem/blob/main/docs/runbooks/ChatBatchesFail.md
  - name: ChatBatchesFail stays quiet for occasional conflicts, and without batches
    interval: 1m
    input_series:
      - {series: 'chat_batches_total{namespace="chat", chatsystem="acme", queue="chat.messages", outcome="committed"}', values: '0+20x30'}
      - {series: 'chat_batches_total{namespace="chat", chatsystem="acme", queue="chat.messages", outcome="failed"}', values: '0+1x30'}
      - {series: 'chat_batches_total{namespace="chat", chatsystem="acme", queue="chat.chats", outcome="failed"}', values: '3x30'}
    alert_rule_test:
      - {eval_time: 25m, alertname: ChatBatchesFail}

  - name: ChatQueueStalled fires while commands wait and none is processed
    interval: 1m
    input_series:
      - {series: 'chat_queue_messages{namespace="chat", chatsystem="acme", queue="chat.messages", state="waiting"}', values: '40x30'}
      - {series: 'chat_queue_messages{namespace="chat", chatsystem="acme", queue="chat.messages", state="in_flight"}', values: '2x30'}
      - {series: 'chat_batches_total{namespace="chat", chatsystem="acme", queue="chat.messages", outcome="committed"}', values: '7x30'}
      - {series: 'chat_batches_total{namespace="chat", chatsystem="acme", queue="chat.messages", outcome="failed"}', values: '0+1x30'}
    alert_rule_test:
      - {eval_time: 5m, alertname: ChatQueueStalled}
      - eval_time: 10m
        alertname: ChatQueueStalled
        exp_alerts:
          - exp_labels: {severity: critical, namespace: chat, chatsystem: acme, queue: chat.messages}
            exp_annotations:
              summary: A queue is stuck
              description: 42 commands are in chat.messages of chat/acme, and none has been processed in the last 5 minutes.
              runbook_url: https://github.com/chatsystem/chatsystem/blob/main/docs/runbooks/ChatQueueStalled.md
  - name: ChatQueueStalled stays quiet while batches commit, and for an empty queue
    interval: 1m
    input_series:
      - {series: 'chat_queue_messages{namespace="chat", chatsystem="acme", queue="chat.messages", state="waiting"}', values: '40x30'}
      - {series: 'chat_batches_total{namespace="chat", chatsystem="acme", queue="chat.messages", outcome="committed"}', values: '0+1x30'}
      - {series: 'chat_queue_messages{namespace="chat", chatsystem="acme", queue="chat.chats", state="waiting"}', values: '0x30'}
      - {series: 'chat_batches_total{namespace="chat", chatsystem="acme", queue="chat.chats", outcome="committed"}', values: '7x30'}
      - {series: 'chat_queue_messages{namespace="chat", chatsystem="acme", queue="chat.indexing", state="waiting"}', values: '40x30'}
      - {series: 'chat_batches_total{namespace="chat", chatsystem="acme", queue="chat.indexing", outcome="committed"}', values: '0x30'}
    alert_rule_test:
      - {eval_time: 20m, alertname: ChatQueueStalled}

  - name: ChatCommandsFail fires for the first command that cannot be processed
    interval: 1m
    input_series:
      - {series: 'chat_commands_failed_total{namespace="chat", chatsystem="acme", pod="a", queue="chat.messages", reason="refused"}', values: '0x20 1x30'}
    alert_rule_test:
      - {eval_time: 20m, alertname: ChatCommandsFail}
      - eval_time: 25m
        alertname: ChatCommandsFail
        exp_alerts:
          - exp_labels: {severity: warning, namespace: chat, chatsystem: acme, queue: chat.messages, reason: refused}
            exp_annotations:
              summary: Some commands could not be processed
              description: "Workers could not process commands from chat.messages of chat/acme (1 in the last 15 minutes). Reason: refused."
              runbook_url: https://github.com/chatsystem/chatsystem/blob/main/docs/runbooks/ChatCommandsFail.md
      - {eval_time: 40m, alertname: ChatCommandsFail}
  - name: ChatCommandsFail stays quiet for commands that failed long ago, and after a restart
    interval: 1m
    input_series:
      - {series: 'chat_commands_failed_total{namespace="chat", chatsystem="acme", pod="a", queue="chat.messages", reason="refused"}', values: '3x20 0x30'}
    alert_rule_test:
      - {eval_time: 15m, alertname: ChatCommandsFail}
      - {eval_time: 25m, alertname: ChatCommandsFail}

  - name: ChatCommandsWait fires for one command that is retried for ever, while all others are stored at once
    interval: 1m
    input_series:
      - {series: 'chat_command_age_seconds_bucket{namespace="chat", chatsystem="acme", pod="a", queue="chat.messages", le="1"}', values: '0+9000x30'}
      - {series: 'chat_command_age_seconds_bucket{namespace="chat", chatsystem="acme", pod="a", queue="chat.messages", le="300"}', values: '0+9060x5 54300+9000x24'}
      - {series: 'chat_command_age_seconds_bucket{namespace="chat", chatsystem="acme", pod="a", queue="chat.messages", le="1000"}', values: '0+9060x30'}
      - {series: 'chat_command_age_seconds_bucket{namespace="chat", chatsystem="acme", pod="a", queue="chat.messages", le="+Inf"}', values: '0+9060x30'}
    alert_rule_test:
      - {eval_time: 10m, alertname: ChatCommandsWait}
      - eval_time: 12m
        alertname: ChatCommandsWait
        exp_alerts:
          - exp_labels: {severity: warning, namespace: chat, chatsystem: acme, queue: chat.messages}
            exp_annotations:
              summary: Accepted messages are not stored or indexed in time
              description: Commands in chat.messages of chat/acme have been waiting for more than 5 minutes to be stored or indexed.
              runbook_url: https://github.com/chatsystem/chatsystem/blob/main/docs/runbooks/ChatCommandsWait.md
  - name: ChatCommandsWait fires while no worker processes commands
    interval: 1m
    input_series:
      - {series: 'chat_operator_stalled_seconds{namespace="chat", chatsystem="acme", role="indexing", pod="b"}', values: '0+60x30'}
      - {series: 'chat_command_age_seconds_bucket{namespace="chat", chatsystem="acme", pod="a", queue="chat.indexing", le="1"}', values: '7x3 _x30'}
      - {series: 'chat_command_age_seconds_bucket{namespace="chat", chatsystem="acme", pod="a", queue="chat.indexing", le="+Inf"}', values: '7x3 _x30'}
    alert_rule_test:
      - {eval_time: 10m, alertname: ChatCommandsWait}
      - eval_time: 12m
        alertname: ChatCommandsWait
        exp_alerts:
          - exp_labels: {severity: warning, namespace: chat, chatsystem: acme, queue: chat.indexing}
            exp_annotations:
              summary: Accepted messages are not stored or indexed in time
              description: Commands in chat.indexing of chat/acme have been waiting for more than 5 minutes to be stored or indexed.
              runbook_url: https://github.com/chatsystem/chatsystem/blob/main/docs/runbooks/ChatCommandsWait.md
  - name: ChatCommandsWait stays quiet for a burst, for a retried dead letter, without commands, and while the broker is away
    interval: 1m
    input_series:
      - {series: 'chat_command_age_seconds_bucket{namespace="chat", chatsystem="burst", pod="a", queue="chat.messages", le="100"}', values: '0+900x5 4500x30'}
      - {series: 'chat_command_age_seconds_bucket{namespace="chat", chatsystem="burst", pod="a", queue="chat.messages", le="300"}', values: '0+9000x9 81000x30'}
      - {series: 'chat_command_age_seconds_bucket{namespace="chat", chatsystem="burst", pod="a", queue="chat.messages", le="+Inf"}', values: '0+9000x9 81000x30'}
      - {series: 'chat_command_age_seconds_bucket{namespace="chat", chatsystem="retried", pod="a", queue="chat.messages", le="300"}', values: '7x40'}
      - {series: 'chat_command_age_seconds_bucket{namespace="chat", chatsystem="retried", pod="a", queue="chat.messages", le="1000"}', values: '7x40'}
      - {series: 'chat_command_age_seconds_bucket{namespace="chat", chatsystem="retried", pod="a", queue="chat.messages", le="+Inf"}', values: '7x9 8x30'}
      - {series: 'chat_command_age_seconds_bucket{namespace="chat", chatsystem="idle", pod="a", queue="chat.messages", le="300"}', values: '7x40'}
      - {series: 'chat_command_age_seconds_bucket{namespace="chat", chatsystem="idle", pod="a", queue="chat.messages", le="+Inf"}', values: '9x40'}
      - {series: 'chat_operator_stalled_seconds{namespace="chat", chatsystem="idle", role="messages", pod="b"}', values: '0x40'}
      - {series: 'chat_operator_stalled_seconds{namespace="chat", chatsystem="away", role="messages", pod="b"}', values: '0+60x9 stale _x30'}
    alert_rule_test:
      - {eval_time: 8m, alertname: ChatCommandsWait}
      - {eval_time: 14m, alertname: ChatCommandsWait}
      - {eval_time: 16m, alertname: ChatCommandsWait}
      - {eval_time: 30m, alertname: ChatCommandsWait}
    promql_expr_test:
      - expr: namespace_chatsystem_queue:chat_command_age_seconds:max5m >= 0
        eval_time: 8m
        exp_samples:
          - {labels: 'namespace_chatsystem_queue:chat_command_age_seconds:max5m{namespace="chat", chatsystem="burst", queue="chat.messages"}', value: 300}
          - {labels: 'namespace_chatsystem_queue:chat_command_age_seconds:max5m{namespace="chat", chatsystem="idle", queue="chat.messages"}', value: 0}
          - {labels: 'namespace_chatsystem_queue:chat_command_age_seconds:max5m{namespace="chat", chatsystem="away", queue="chat.messages"}', value: 480}

  - name: ChatIndexBehind fires once a row has waited for minutes
    interval: 1m
    input_series:
      - {series: 'chat_index_lag_seconds{namespace="chat", chatsystem="acme", pod="a"}', values: '0+60x20'}
    alert_rule_test:
      - {eval_time: 6m, alertname: ChatIndexBehind}
      - eval_time: 8m
        alertname: ChatIndexBehind
        exp_alerts:
          - exp_labels: {severity: warning, namespace: chat, chatsystem: acme}
            exp_annotations:
              summary: The search index is behind
              description: A message of chat/acme has been waiting to be indexed for 8m 0s.
              runbook_url: https://github.com/chatsystem/chatsystem/blob/main/docs/runbooks/ChatIndexBehind.md
  - name: ChatIndexBehind stays quiet for a burst that is indexed within minutes
    interval: 1m
    input_series:
      - {series: 'chat_index_lag_seconds{namespace="chat", chatsystem="acme", pod="a"}', values: '0 60 120 180 240 0x20'}
    alert_rule_test:
      - {eval_time: 4m, alertname: ChatIndexBehind}
      - {eval_time: 15m, alertname: ChatIndexBehind}

  - name: ChatIndexRefuses fires for a document that the search engine rejects
    interval: 1m
    input_series:
      - {series: 'chat_index_writes_total{namespace="chat", chatsystem="acme", pod="a", outcome="refused"}', values: '0x20 2x30'}
    alert_rule_test:
      - eval_time: 25m
        alertname: ChatIndexRefuses
        exp_alerts:
          - exp_labels: {severity: warning, namespace: chat, chatsystem: acme}
            exp_annotations:
              summary: The search index rejects documents
              description: The search engine has rejected documents of chat/acme (2 in the last 15 minutes). The messages are stored, but search may not find them.
              runbook_url: https://github.com/chatsystem/chatsystem/blob/main/docs/runbooks/ChatIndexRefuses.md
  - name: ChatIndexRefuses stays quiet for writes that are retried
    interval: 1m
    input_series:
      - {series: 'chat_index_writes_total{namespace="chat", chatsystem="acme", outcome="done"}', values: '0+9x30'}
      - {series: 'chat_index_writes_total{namespace="chat", chatsystem="acme", outcome="retried"}', values: '0+9x30'}
      - {series: 'chat_index_writes_total{namespace="chat", chatsystem="acme", outcome="refused"}', values: '2x30'}
    alert_rule_test:
      - {eval_time: 25m, alertname: ChatIndexRefuses}

  - name: ChatCountsDrift fires for one wrong count
    interval: 1m
    input_series:
      - {series: 'chat_count_drift_total{namespace="chat", chatsystem="acme", pod="a"}', values: '0x130 1x30'}
    alert_rule_test:
      - eval_time: 140m
        alertname: ChatCountsDrift
        exp_alerts:
          - exp_labels: {severity: critical, namespace: chat, chatsystem: acme}
            exp_annotations:
              summary: Wrong counts were found
              description: The audit of chat/acme found wrong counts (1 in the last 2 hours). This is a bug.
              runbook_url: https://github.com/chatsystem/chatsystem/blob/main/docs/runbooks/ChatCountsDrift.md
  - name: ChatCountsDrift stays quiet while every audit finds nothing
    interval: 1m
    input_series:
      - {series: 'chat_count_drift_total{namespace="chat", chatsystem="acme", pod="a"}', values: '0x160'}
    alert_rule_test:
      - {eval_time: 140m, alertname: ChatCountsDrift}

  - name: ChatFilesRunOut fires while 90 % of the file descriptors are in use
    interval: 1m
    input_series:
      - {series: 'process_open_fds{namespace="chat", chatsystem="acme", pod="a"}', values: '900x30'}
      - {series: 'process_max_fds{namespace="chat", chatsystem="acme", pod="a"}', values: '1000x30'}
    alert_rule_test:
      - {eval_time: 9m, alertname: ChatFilesRunOut}
      - eval_time: 10m
        alertname: ChatFilesRunOut
        exp_alerts:
          - exp_labels: {severity: warning, namespace: chat, chatsystem: acme, pod: a}
            exp_annotations:
              summary: A process is running out of file descriptors
              description: chat/a is using 90% of its file descriptors. At the limit it cannot accept connections.
              runbook_url: https://github.com/chatsystem/chatsystem/blob/main/docs/runbooks/ChatFilesRunOut.md
  - name: ChatFilesRunOut stays quiet while half of them are in use, and for other programs
    interval: 1m
    input_series:
      - {series: 'process_open_fds{namespace="chat", chatsystem="acme", pod="a"}', values: '500x30'}
      - {series: 'process_max_fds{namespace="chat", chatsystem="acme", pod="a"}', values: '1000x30'}
      - {series: 'process_open_fds{namespace="shop", pod="a"}', values: '999x30'}
      - {series: 'process_max_fds{namespace="shop", pod="a"}', values: '1000x30'}
    alert_rule_test:
      - {eval_time: 20m, alertname: ChatFilesRunOut}

  - name: ChatStreamsRefused fires while clients are refused
    interval: 1m
    input_series:
      - {series: 'chat_admission_refused_total{pool="streams", limit="pool", namespace="chat", chatsystem="acme", pod="a"}', values: '0x5 0+2x30'}
      - {series: 'chat_admission_refused_total{pool="streams", limit="pool", namespace="chat", chatsystem="acme", pod="b"}', values: '0x40'}
    alert_rule_test:
      - {eval_time: 9m, alertname: ChatStreamsRefused}
      - eval_time: 30m
        alertname: ChatStreamsRefused
        exp_alerts:
          - exp_labels: {severity: warning, namespace: chat, chatsystem: acme}
            exp_annotations:
              summary: Clients cannot open streams of events
              description: chat/acme has refused 20 streams in the last 10 minutes, because CHAT_MAX_STREAMS are open.
              runbook_url: https://github.com/chatsystem/chatsystem/blob/main/docs/runbooks/ChatStreamsRefused.md
  - name: ChatStreamsRefused stays quiet while no stream is refused
    interval: 1m
    input_series:
      - {series: 'chat_admission_refused_total{pool="streams", limit="pool", namespace="chat", chatsystem="acme", pod="a"}', values: '7x30'}
      # One user who opens too many.
      - {series: 'chat_admission_refused_total{pool="streams", limit="user", namespace="chat", chatsystem="acme", pod="a"}', values: '0+2x30'}
    alert_rule_test:
      - {eval_time: 25m, alertname: ChatStreamsRefused}

  - name: ChatWebhooksFail fires while every request to a webhook fails
    interval: 1m
    input_series:
      - {series: 'chat_webhook_requests_total{namespace="chat", chatsystem="acme", pod="a", outcome="failed"}', values: '0+1x60'}
      - {series: 'chat_webhook_requests_total{namespace="chat", chatsystem="acme", pod="a", outcome="accepted"}', values: '7x60'}
    alert_rule_test:
      - {eval_time: 5m, alertname: ChatWebhooksFail}
      - eval_time: 45m
        alertname: ChatWebhooksFail
        exp_alerts:
          - exp_labels: {severity: warning, namespace: chat, chatsystem: acme}
            exp_annotations:
              summary: No webhook can be reached
              description: All 30 requests of chat/acme to webhooks failed in the last 30 minutes. They are retried.
              runbook_url: https://github.com/chatsystem/chatsystem/blob/main/docs/runbooks/ChatWebhooksFail.md
  - name: ChatWebhooksFail stays quiet while one webhook fails or others are reached
    interval: 1m
    input_series:
      - {series: 'chat_webhook_requests_total{namespace="chat", chatsystem="one", pod="a", outcome="failed"}', values: '0 3 4 4x9 5 5x40'}
      - {series: 'chat_webhook_requests_total{namespace="chat", chatsystem="one", pod="a", outcome="accepted"}', values: '0x60'}
      - {series: 'chat_webhook_requests_total{namespace="chat", chatsystem="two", pod="a", outcome="failed"}', values: '0+9x60'}
      - {series: 'chat_webhook_requests_total{namespace="chat", chatsystem="two", pod="a", outcome="accepted"}', values: '0+1x60'}
    alert_rule_test:
      - {eval_time: 20m, alertname: ChatWebhooksFail}
      - {eval_time: 45m, alertname: ChatWebhooksFail}

  - name: ChatVersionsMixed fires for a rollout that does not finish
    interval: 1m
    input_series:
      - {series: 'chat_build_info{namespace="chat", chatsystem="acme", pod="a", version="0.1.0"}', values: '1x60'}
      - {series: 'chat_build_info{namespace="chat", chatsystem="acme", pod="b", version="0.2.0"}', values: '1x60'}
    alert_rule_test:
      - {eval_time: 29m, alertname: ChatVersionsMixed}
      - eval_time: 31m
        alertname: ChatVersionsMixed
        exp_alerts:
          - exp_labels: {severity: warning, namespace: chat, chatsystem: acme}
            exp_annotations:
              summary: A rollout is not finishing
              description: 2 versions of chat/acme have been running side by side for 30 minutes.
              runbook_url: https://github.com/chatsystem/chatsystem/blob/main/docs/runbooks/ChatVersionsMixed.md
  - name: ChatVersionsMixed stays quiet for a rollout that finishes, and for systems of different versions
    interval: 1m
    input_series:
      - {series: 'chat_build_info{namespace="chat", chatsystem="acme", pod="a", version="0.1.0"}', values: '1x9 _x60'}
      - {series: 'chat_build_info{namespace="chat", chatsystem="acme", pod="b", version="0.2.0"}', values: '1x60'}
      - {series: 'chat_build_info{namespace="chat", chatsystem="old", pod="a", version="0.1.0"}', values: '1x60'}
      - {series: 'chat_build_info{cluster="other", namespace="chat", chatsystem="old", pod="a", version="0.2.0"}', values: '1x60'}
    alert_rule_test:
      - {eval_time: 45m, alertname: ChatVersionsMixed}

  - name: ChatDatabaseWentBack fires for an hour after a worker has noticed a loss
    interval: 1m
    input_series:
      - {series: 'chat_database_went_back_timestamp_seconds{namespace="chat", chatsystem="acme", pod="a"}', values: '0x9 600x70'}
      - {series: 'chat_database_went_back_timestamp_seconds{namespace="chat", chatsystem="acme", pod="b"}', values: '0x80'}
    alert_rule_test:
      - {eval_time: 9m, alertname: ChatDatabaseWentBack}
      - {eval_time: 71m, alertname: ChatDatabaseWentBack}
      - eval_time: 10m
        alertname: ChatDatabaseWentBack
        exp_alerts:
          - exp_labels: {severity: critical, namespace: chat, chatsystem: acme}
            exp_annotations:
              summary: The database has lost commits
              description: >-
                The database of chat/acme went back in the last hour. Messages are replayed from the journal, but revoked keys and
                removed members are back, and later keys, members and webhooks are gone.
              runbook_url: https://github.com/chatsystem/chatsystem/blob/main/docs/runbooks/ChatDatabaseWentBack.md
  - name: ChatDatabaseWentBack stays quiet without a loss, and if a new worker reports an old one
    interval: 1m
    input_series:
      - {series: 'chat_database_went_back_timestamp_seconds{namespace="chat", chatsystem="acme"}', values: '0x90'}
      - {series: 'chat_database_went_back_timestamp_seconds{namespace="chat", chatsystem="old"}', values: '_x70 60x20'}
    alert_rule_test:
      - {eval_time: 5m, alertname: ChatDatabaseWentBack}
      - {eval_time: 75m, alertname: ChatDatabaseWentBack}

  - name: ChatJournalTooShort fires for an hour after entries were gone before their check
    interval: 1m
    input_series:
      - {series: 'chat_journal_too_short_timestamp_seconds{namespace="chat", chatsystem="acme"}', values: '0x9 600x70'}
    alert_rule_test:
      - {eval_time: 9m, alertname: ChatJournalTooShort}
      - {eval_time: 71m, alertname: ChatJournalTooShort}
      - eval_time: 10m
        alertname: ChatJournalTooShort
        exp_alerts:
          - exp_labels: {severity: critical, namespace: chat, chatsystem: acme}
            exp_annotations:
              summary: Accepted messages may be lost
              description: >-
                The journal of chat/acme did not reach back to the last entry that the database has checked. What lies between them
                could not be replayed.
              runbook_url: https://github.com/chatsystem/chatsystem/blob/main/docs/runbooks/ChatJournalTooShort.md
  - name: ChatJournalTooShort stays quiet for a loss that was replayed completely
    interval: 1m
    input_series:
      - {series: 'chat_journal_too_short_timestamp_seconds{namespace="chat", chatsystem="acme"}', values: '0x20'}
      - {series: 'chat_database_went_back_timestamp_seconds{namespace="chat", chatsystem="acme"}', values: '0x9 600x10'}
    alert_rule_test:
      - {eval_time: 15m, alertname: ChatJournalTooShort}

  - name: ChatJournalNotChecked fires ten minutes after the last check
    interval: 1m
    input_series:
      - {series: 'chat_journal_checked_timestamp_seconds{namespace="chat", chatsystem="acme"}', values: '0+60x5 300x20'}
    alert_rule_test:
      - {eval_time: 15m, alertname: ChatJournalNotChecked}
      - eval_time: 17m
        alertname: ChatJournalNotChecked
        exp_alerts:
          - exp_labels: {severity: warning, namespace: chat, chatsystem: acme}
            exp_annotations:
              summary: The journal is not being checked
              description: >-
                The check of the journal of chat/acme is more than 5 minutes behind. Until it catches up, messages that the database has
                lost are missing.
              runbook_url: https://github.com/chatsystem/chatsystem/blob/main/docs/runbooks/ChatJournalNotChecked.md
  - name: ChatJournalNotChecked fires if a running system has no workers for messages
    interval: 1m
    input_series:
      - {series: 'chat_journal_checked_timestamp_seconds{namespace="chat", chatsystem="acme"}', values: '0+60x5 stale'}
      - {series: 'chat_build_info{namespace="chat", chatsystem="acme", component="api"}', values: '1x30'}
    alert_rule_test:
      - {eval_time: 15m, alertname: ChatJournalNotChecked}
      - eval_time: 17m
        alertname: ChatJournalNotChecked
        exp_alerts:
          - exp_labels: {severity: warning, namespace: chat, chatsystem: acme}
            exp_annotations:
              summary: The journal is not being checked
              description: >-
                The check of the journal of chat/acme is more than 5 minutes behind. Until it catches up, messages that the database has
                lost are missing.
              runbook_url: https://github.com/chatsystem/chatsystem/blob/main/docs/runbooks/ChatJournalNotChecked.md
  - name: ChatJournalNotChecked stays quiet while one worker checks, during a short replay, without pods, and without a journal
    interval: 1m
    input_series:
      - {series: 'chat_journal_checked_timestamp_seconds{namespace="chat", chatsystem="acme", pod="a"}', values: '0+60x30'}
      - {series: 'chat_journal_checked_timestamp_seconds{namespace="chat", chatsystem="acme", pod="b"}', values: '0x30'}
      - {series: 'chat_journal_checked_timestamp_seconds{namespace="chat", chatsystem="restored"}', values: '0+60x15 60x3 1200+60x10'}
      - {series: 'chat_journal_checked_timestamp_seconds{namespace="chat", chatsystem="hibernating"}', values: '0+60x5 stale'}
      - {series: 'chat_journal_checked_timestamp_seconds{namespace="chat", chatsystem="off"}', values: '0+60x5 stale'}
      - {series: 'chat_build_info{namespace="chat", chatsystem="off", component="worker-messages"}', values: '1x30'}
    alert_rule_test:
      - {eval_time: 19m, alertname: ChatJournalNotChecked}
      - {eval_time: 25m, alertname: ChatJournalNotChecked}

  - name: ChatJournalFull fires if the reach keeps shrinking below the age limit
    interval: 1m
    input_series:
      - {series: 'chat_journal_max_age_seconds{namespace="chat", chatsystem="acme"}', values: '90000x60'}
      - {series: 'chat_journal_reach_seconds{namespace="chat", chatsystem="acme"}', values: '45000+60x4 45000+60x4 45000+60x4 45000+60x4 45000+60x4 45000+60x4 45000+60x4 45000+60x4 45000+60x4 45000+60x4 45000+60x4 45000+60x4'}
    alert_rule_test:
      - {eval_time: 25m, alertname: ChatJournalFull}
      - eval_time: 45m
        alertname: ChatJournalFull
        exp_alerts:
          - exp_labels: {severity: warning, namespace: chat, chatsystem: acme}
            exp_annotations:
              summary: The journal is too small for its age limit
              description: >-
                Because of its size limit, the journal of chat/acme covers only 50% of its age limit. Restoring an older backup would
                lose messages.
              runbook_url: https://github.com/chatsystem/chatsystem/blob/main/docs/runbooks/ChatJournalFull.md
  - name: ChatJournalFull stays quiet for a new journal whose workers change, one at its age limit, and one that was replaced
    interval: 1m
    input_series:
      - {series: 'chat_journal_max_age_seconds{namespace="chat", chatsystem="acme"}', values: '90000x60'}
      - {series: 'chat_journal_reach_seconds{namespace="chat", chatsystem="acme"}', values: '0+60x9 530 660+60x9 1190 1320+60x9 1850 1980+60x30'}
      - {series: 'chat_journal_max_age_seconds{namespace="chat", chatsystem="old"}', values: '90000x60'}
      - {series: 'chat_journal_reach_seconds{namespace="chat", chatsystem="old"}', values: '90000+60x4 90000+60x4 90000+60x4 90000+60x4 90000+60x4 90000+60x4 90000+60x4 90000+60x4 90000+60x4 90000+60x4 90000+60x4 90000+60x4'}
      - {series: 'chat_journal_max_age_seconds{namespace="chat", chatsystem="replaced"}', values: '90000x60'}
      - {series: 'chat_journal_reach_seconds{namespace="chat", chatsystem="replaced"}', values: '9000+60x9 0+60x50'}
    alert_rule_test:
      - {eval_time: 45m, alertname: ChatJournalFull}

  - name: ChatQueueMembersMissing fires for a queue that stays on one of three nodes
    interval: 1m
    input_series:
      - {series: 'chat_queue_missing_members{namespace="chat", chatsystem="acme", queue="chat.messages", pod="a"}', values: '2x30'}
      - {series: 'chat_queue_missing_members{namespace="chat", chatsystem="acme", queue="chat.messages", pod="b"}', values: '2x30'}
      - {series: 'chat_queue_missing_members{namespace="chat", chatsystem="acme", queue="chat.chats", pod="a"}', values: '0x30'}
    alert_rule_test:
      - {eval_time: 14m, alertname: ChatQueueMembersMissing}
      - eval_time: 16m
        alertname: ChatQueueMembersMissing
        exp_alerts:
          - exp_labels: {severity: warning, queue: chat.messages, namespace: chat, chatsystem: acme}
            exp_annotations:
              summary: A queue is not fully replicated
              description: >-
                chat.messages of chat/acme has fewer members than RabbitMQ's cluster could give it (2 missing). Losing one node can stop
                it or lose its messages.
              runbook_url: https://github.com/chatsystem/chatsystem/blob/main/docs/runbooks/ChatQueueMembersMissing.md
  - name: ChatQueueMembersMissing stays quiet if members are added soon
    interval: 1m
    input_series:
      - {series: 'chat_queue_missing_members{namespace="chat", chatsystem="acme", queue="chat.messages"}', values: '2x9 0x20'}
    alert_rule_test:
      - {eval_time: 9m, alertname: ChatQueueMembersMissing}
      - {eval_time: 20m, alertname: ChatQueueMembersMissing}
