# Recording rules and alerts for every ChatSystem. The labels namespace and chatsystem identify the system, together with
# cluster if the metrics of several clusters are in one place. Each alert has a page in docs/runbooks/ and two tests in
# tests/scripts/monitoring/: that it fires, and that it stays quiet.
groups:
  - name: chatsystem.records
    rules:
      - record: namespace_chatsystem:chat_http_requests:rate5m
        expr: sum by (cluster, namespace, chatsystem) (rate(chat_http_requests_total[5m]))
      # Requests that were answered with status 500 or above.
      - record: namespace_chatsystem:chat_http_requests_failed:rate5m
        expr: |
          sum by (cluster, namespace, chatsystem) (rate(chat_http_requests_total{status=~"5.."}[5m]))
          or 0 * namespace_chatsystem:chat_http_requests:rate5m
      # Their share. Systems without requests have no value.
      - record: namespace_chatsystem:chat_http_requests_failed:ratio_rate5m
        expr: |
          namespace_chatsystem:chat_http_requests_failed:rate5m
          / (namespace_chatsystem:chat_http_requests:rate5m > 0)
      # Without polls for events, which wait until there is one.
      - record: namespace_chatsystem:chat_http_request_duration_seconds:p99_rate5m
        expr: |
          histogram_quantile(
            0.99,
            sum by (cluster, namespace, chatsystem, le) (
              rate(chat_http_request_duration_seconds_bucket{route!="/applications/{token}/events"}[5m])
            )
          )
      # Commands that are waiting or being processed in chat-standalone. On a cluster, RabbitMQ has these figures.
      - record: namespace_chatsystem_queue:chat_queue_messages:sum
        expr: sum by (cluster, namespace, chatsystem, queue) (chat_queue_messages)
      # Commands that workers tried to process, including retries.
      - record: namespace_chatsystem_queue:chat_batch_size_sum:rate5m
        expr: sum by (cluster, namespace, chatsystem, queue) (rate(chat_batch_size_sum[5m]))
      - record: namespace_chatsystem_queue:chat_batch_duration_seconds:p99_rate5m
        expr: |
          histogram_quantile(
            0.99,
            sum by (cluster, namespace, chatsystem, queue, le) (rate(chat_batch_duration_seconds_bucket[5m]))
          )
      # The oldest command that workers tried to store or index in the last 5 minutes, rounded up to a bucket of the
      # histogram. Without workers, the time for which the operator has seen no progress in RabbitMQ.
      - record: namespace_chatsystem_queue:chat_command_age_seconds:max5m
        expr: |
          max by (cluster, namespace, chatsystem, queue) (
            histogram_quantile(1, increase(chat_command_age_seconds_bucket[5m]))
            or label_replace(chat_operator_stalled_seconds, "queue", "chat.$1", "role", "(.+)")
          )
      # The share of attempts to process a batch that stored nothing. Queues without attempts have no value.
      - record: namespace_chatsystem_queue:chat_batches_failed:ratio_rate5m
        expr: |
          sum by (cluster, namespace, chatsystem, queue) (rate(chat_batches_total{outcome="failed"}[5m]))
          / (sum by (cluster, namespace, chatsystem, queue) (rate(chat_batches_total[5m])) > 0)
      - record: namespace_chatsystem_outcome:chat_index_writes:rate5m
        expr: sum by (cluster, namespace, chatsystem, outcome) (rate(chat_index_writes_total[5m]))
      - record: namespace_chatsystem:chat_journal_reach_seconds:max
        expr: max by (cluster, namespace, chatsystem) (chat_journal_reach_seconds)
      # The database is known to contain what was journaled this long ago.
      - record: namespace_chatsystem:chat_journal_unchecked_seconds:min
        expr: time() - max by (cluster, namespace, chatsystem) (chat_journal_checked_timestamp_seconds)

  - name: chatsystem.alerts
    rules:
      # A rate of 0.03 is about ten requests in 5 minutes. Fewer failures are no reason to wake anybody.
      - alert: ChatRequestsFail
        expr: |
          namespace_chatsystem:chat_http_requests_failed:ratio_rate5m > 0.05
          and namespace_chatsystem:chat_http_requests_failed:rate5m > 0.03
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: The API is returning errors
          description: >-
            {{ $value | humanizePercentage }} of the requests to {{ $labels.namespace }}/{{ $labels.chatsystem }} in the
            last 5 minutes were answered with status 500 or above.
          runbook_url: https://github.com/chatsystem/chatsystem/blob/main/docs/runbooks/ChatRequestsFail.md
      # With fewer than about a hundred requests in 5 minutes, a single slow one would be the slowest 1%.
      - alert: ChatRequestsSlow
        expr: |
          namespace_chatsystem:chat_http_request_duration_seconds:p99_rate5m > 2
          and namespace_chatsystem:chat_http_requests:rate5m > 0.3
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: The API is slow
          description: >-
            The slowest 1% of the requests to {{ $labels.namespace }}/{{ $labels.chatsystem }} take longer than
            {{ $value | humanizeDuration }}.
          runbook_url: https://github.com/chatsystem/chatsystem/blob/main/docs/runbooks/ChatRequestsSlow.md
      # Fires only if no process reaches the server. `kubectl get pods` shows if single workers cannot reach it.
      - alert: ChatServerUnreachable
        expr: max by (cluster, namespace, chatsystem, part) (chat_ready) == 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: A server that the chat depends on is unreachable
          description: >-
            No process of {{ $labels.namespace }}/{{ $labels.chatsystem }} can reach {{ $labels.part }}.
          runbook_url: https://github.com/chatsystem/chatsystem/blob/main/docs/runbooks/ChatServerUnreachable.md
      - alert: ChatMetricsMissing
        expr: up{chatsystem!=""} == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Prometheus cannot read the metrics of a process
          description: >-
            {{ $labels.namespace }}/{{ $labels.pod }} ({{ $labels.instance }}) does not return its metrics, so other
            alerts do not cover it.
          runbook_url: https://github.com/chatsystem/chatsystem/blob/main/docs/runbooks/ChatMetricsMissing.md
      - alert: ChatProcessRestarts
        expr: changes(process_start_time_seconds{chatsystem!=""}[30m]) > 2
        labels: {severity: warning}
        annotations:
          summary: A process keeps restarting
          description: >-
            {{ $labels.namespace }}/{{ $labels.pod }} has restarted {{ $value | humanize }} times in the last 30 minutes.
          runbook_url: https://github.com/chatsystem/chatsystem/blob/main/docs/runbooks/ChatProcessRestarts.md
      - alert: ChatBatchesFail
        expr: namespace_chatsystem_queue:chat_batches_failed:ratio_rate5m > 0.1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: Workers fail to write batches
          description: >-
            {{ $value | humanizePercentage }} of the batches from {{ $labels.queue }} of
            {{ $labels.namespace }}/{{ $labels.chatsystem }} fail. They are retried.
          runbook_url: https://github.com/chatsystem/chatsystem/blob/main/docs/runbooks/ChatBatchesFail.md
      # chat_batches_total does not count batches for the index. ChatIndexBehind covers those queues.
      - alert: ChatQueueStalled
        expr: |
          namespace_chatsystem_queue:chat_queue_messages:sum{queue!~"chat.indexing.*"} > 0
          and on (cluster, namespace, chatsystem, queue)
          sum by (cluster, namespace, chatsystem, queue) (rate(chat_batches_total{outcome="committed"}[5m])) == 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: A queue is stuck
          description: >-
            {{ $value | humanize }} commands are in {{ $labels.queue }} of
            {{ $labels.namespace }}/{{ $labels.chatsystem }}, and none has been processed in the last 5 minutes.
          runbook_url: https://github.com/chatsystem/chatsystem/blob/main/docs/runbooks/ChatQueueStalled.md
      - alert: ChatCommandsFail
        expr: sum by (cluster, namespace, chatsystem, queue, reason) (increase(chat_commands_failed_total[15m])) > 0
        labels: {severity: warning}
        annotations:
          summary: Some commands could not be processed
          description: >-
            Workers could not process commands from {{ $labels.queue }} of
            {{ $labels.namespace }}/{{ $labels.chatsystem }} ({{ $value | humanize }} in the last 15 minutes). Reason:
            {{ $labels.reason }}.
          runbook_url: https://github.com/chatsystem/chatsystem/blob/main/docs/runbooks/ChatCommandsFail.md
      # A dead letter that is retried is old, but it is processed well within the time of `for`.
      - alert: ChatCommandsWait
        expr: namespace_chatsystem_queue:chat_command_age_seconds:max5m > 300
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Accepted messages are not stored or indexed in time
          description: >-
            Commands in {{ $labels.queue }} of {{ $labels.namespace }}/{{ $labels.chatsystem }} have been waiting for more
            than 5 minutes to be stored or indexed.
          runbook_url: https://github.com/chatsystem/chatsystem/blob/main/docs/runbooks/ChatCommandsWait.md
      - alert: ChatIndexBehind
        expr: max by (cluster, namespace, chatsystem) (chat_index_lag_seconds) > 60
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The search index is behind
          description: >-
            A message of {{ $labels.namespace }}/{{ $labels.chatsystem }} has been waiting to be indexed for
            {{ $value | humanizeDuration }}.
          runbook_url: https://github.com/chatsystem/chatsystem/blob/main/docs/runbooks/ChatIndexBehind.md
      - alert: ChatIndexRefuses
        expr: sum by (cluster, namespace, chatsystem) (increase(chat_index_writes_total{outcome="refused"}[15m])) > 0
        labels: {severity: warning}
        annotations:
          summary: The search index rejects documents
          description: >-
            The search engine has rejected documents of {{ $labels.namespace }}/{{ $labels.chatsystem }}
            ({{ $value | humanize }} in the last 15 minutes). The messages are stored, but search may not find them.
          runbook_url: https://github.com/chatsystem/chatsystem/blob/main/docs/runbooks/ChatIndexRefuses.md
      - alert: ChatCountsDrift
        expr: sum by (cluster, namespace, chatsystem) (increase(chat_count_drift_total[2h])) > 0
        labels: {severity: critical}
        annotations:
          summary: Wrong counts were found
          description: >-
            The audit of {{ $labels.namespace }}/{{ $labels.chatsystem }} found wrong counts ({{ $value | humanize }} in
            the last 2 hours). This is a bug.
          runbook_url: https://github.com/chatsystem/chatsystem/blob/main/docs/runbooks/ChatCountsDrift.md
      # The replay needs no help, but revoked keys are valid again until a person revokes them.
      - alert: ChatDatabaseWentBack
        expr: time() - max by (cluster, namespace, chatsystem) (chat_database_went_back_timestamp_seconds > 0) < 3600
        labels: {severity: critical}
        annotations:
          summary: The database has lost commits
          description: >-
            The database of {{ $labels.namespace }}/{{ $labels.chatsystem }} went back in the last hour. Messages are
            replayed from the journal, but revoked keys and removed members are back, and later keys, members and webhooks
            are gone.
          runbook_url: https://github.com/chatsystem/chatsystem/blob/main/docs/runbooks/ChatDatabaseWentBack.md
      - alert: ChatJournalTooShort
        expr: time() - max by (cluster, namespace, chatsystem) (chat_journal_too_short_timestamp_seconds > 0) < 3600
        labels: {severity: critical}
        annotations:
          summary: Accepted messages may be lost
          description: >-
            The journal of {{ $labels.namespace }}/{{ $labels.chatsystem }} did not reach back to the last entry that the
            database has checked. What lies between them could not be replayed.
          runbook_url: https://github.com/chatsystem/chatsystem/blob/main/docs/runbooks/ChatJournalTooShort.md
      # The second part is for a running system that has lost its workers for messages, and with them the metric.
      - alert: ChatJournalNotChecked
        expr: |
          namespace_chatsystem:chat_journal_unchecked_seconds:min > 300
          or
          time() - max by (cluster, namespace, chatsystem) (max_over_time(chat_journal_checked_timestamp_seconds[1h])) > 300
            and on (cluster, namespace, chatsystem) chat_build_info
            unless on (cluster, namespace, chatsystem) chat_build_info{component="worker-messages"}
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The journal is not being checked
          description: >-
            The check of the journal of {{ $labels.namespace }}/{{ $labels.chatsystem }} is more than 5 minutes behind.
            Until it catches up, messages that the database has lost are missing.
          runbook_url: https://github.com/chatsystem/chatsystem/blob/main/docs/runbooks/ChatJournalNotChecked.md
      # A new journal is short, too, but its reach grows by a second each second. That of a full one stays, and drops whenever
      # RabbitMQ removes a segment. A single drop can come from a journal that was replaced.
      - alert: ChatJournalFull
        expr: |
          namespace_chatsystem:chat_journal_reach_seconds:max
            / max by (cluster, namespace, chatsystem) (chat_journal_max_age_seconds) < 0.9
          and deriv(namespace_chatsystem:chat_journal_reach_seconds:max[12h]) < 0.5
          and resets(namespace_chatsystem:chat_journal_reach_seconds:max[12h]) > 2
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: The journal is too small for its age limit
          description: >-
            Because of its size limit, the journal of {{ $labels.namespace }}/{{ $labels.chatsystem }} covers only
            {{ $value | humanizePercentage }} of its age limit. Restoring an older backup would lose messages.
          runbook_url: https://github.com/chatsystem/chatsystem/blob/main/docs/runbooks/ChatJournalFull.md
      - alert: ChatQueueMembersMissing
        expr: max by (cluster, namespace, chatsystem, queue) (chat_queue_missing_members) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: A queue is not fully replicated
          description: >-
            {{ $labels.queue }} of {{ $labels.namespace }}/{{ $labels.chatsystem }} has fewer members than RabbitMQ's
            cluster could give it ({{ $value | humanize }} missing). Losing one node can stop it or lose its messages.
          runbook_url: https://github.com/chatsystem/chatsystem/blob/main/docs/runbooks/ChatQueueMembersMissing.md
      - alert: ChatFilesRunOut
        expr: process_open_fds{chatsystem!=""} / process_max_fds{chatsystem!=""} > 0.8
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: A process is running out of file descriptors
          description: >-
            {{ $labels.namespace }}/{{ $labels.pod }} is using {{ $value | humanizePercentage }} of its file descriptors.
            At the limit it cannot accept connections.
          runbook_url: https://github.com/chatsystem/chatsystem/blob/main/docs/runbooks/ChatFilesRunOut.md
      - alert: ChatStreamsRefused
        expr: sum by (cluster, namespace, chatsystem) (increase(chat_admission_refused_total{pool="streams", limit!="user"}[10m])) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Clients cannot open streams of events
          description: >-
            {{ $labels.namespace }}/{{ $labels.chatsystem }} has refused {{ $value | humanize }} streams in the last 10
            minutes, because CHAT_MAX_STREAMS are open.
          runbook_url: https://github.com/chatsystem/chatsystem/blob/main/docs/runbooks/ChatStreamsRefused.md
      # A single webhook that fails is the concern of its owner, and has at most six requests in this time.
      - alert: ChatWebhooksFail
        expr: |
          sum by (cluster, namespace, chatsystem) (increase(chat_webhook_requests_total{outcome="failed"}[30m])) > 10
          unless sum by (cluster, namespace, chatsystem) (increase(chat_webhook_requests_total{outcome="accepted"}[30m])) > 0
        labels: {severity: warning}
        annotations:
          summary: No webhook can be reached
          description: >-
            All {{ $value | humanize }} requests of {{ $labels.namespace }}/{{ $labels.chatsystem }} to webhooks failed in the
            last 30 minutes. They are retried.
          runbook_url: https://github.com/chatsystem/chatsystem/blob/main/docs/runbooks/ChatWebhooksFail.md
      - alert: ChatVersionsMixed
        expr: |
          count by (cluster, namespace, chatsystem) (
            count by (cluster, namespace, chatsystem, version) (chat_build_info)
          ) > 1
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: A rollout is not finishing
          description: >-
            {{ $value | humanize }} versions of {{ $labels.namespace }}/{{ $labels.chatsystem }} have been running side by
            side for 30 minutes.
          runbook_url: https://github.com/chatsystem/chatsystem/blob/main/docs/runbooks/ChatVersionsMixed.md
