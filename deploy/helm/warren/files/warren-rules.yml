# Alerts for operators. docs/operate/monitoring.md says what to do for each. Scrape every node, with the job name `warren`.
groups:
  - name: warren
    rules:
      - alert: WarrenNodeDown
        expr: up{job="warren"} == 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} does not answer"
          description: "Queues stay available while a majority of the nodes is up."

      - alert: WarrenNoMajority
        # A standby has no vote. One that is down has no metrics, so its last answer counts.
        expr: avg by (namespace, job) (up{job="warren"} unless on (job, instance) last_over_time(warren_standby{job="warren"}[7d]) == 1) <= 0.5
        for: 30s
        labels: { severity: critical }
        annotations:
          summary: "Half of the nodes or more do not answer"
          description: "Publishers and consumers wait until a majority is back. Nothing that was confirmed is lost."

      - alert: WarrenNodeOutside
        expr: warren_up{job="warren"} == 0
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} runs, but is not ready"
          description: "It cannot reach the other nodes (a network partition), or they refuse it. Its log and /readyz say what it waits for."

      - alert: WarrenGroupWithoutLeader
        expr: sum by (namespace, job, group) (warren_raft_leader{job="warren"}) == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "Group {{ $labels.group }} has no leader"
          description: "Its queues are unavailable until a majority of its replicas is up and connected."

      - alert: WarrenZoneNeeded
        expr: count by (namespace, job, zone) (max by (namespace, job, zone, group) (warren_shard_stops_with_zone{job="warren"})) > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "The loss of zone {{ $labels.zone }} would stop {{ $value }} shards"
          description: >-
            Shards{{ range printf "max by (group) (warren_shard_stops_with_zone{job='warren',zone='%s'})" $labels.zone | query | sortByLabel "group" }}
            {{ .Labels.group }}{{ end }} have a majority of their replicas there.

      - alert: WarrenStandbyBehind
        expr: max by (namespace, job, standby) (warren_standby_behind_seconds{job="warren"}) > 30
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "Standby {{ $labels.standby }} is {{ $value }} seconds behind"
          description: "A failover now would lose the messages of that time."

      - alert: WarrenReplicaBehind
        expr: >-
          max by (namespace, job, group) (rabbitmq_raft_log_commit_index{job="warren"})
          - on (namespace, job, group) group_right () rabbitmq_raft_log_last_written_index{job="warren"} > 10000
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} is {{ $value }} entries behind in group {{ $labels.group }}"
          description: "Until it has caught up, its copy does not count when another node fails."

      - alert: WarrenDiskShort
        expr: rabbitmq_alarms_free_disk_space_watermark{job="warren"} == 1
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} has a disk alarm: publishers are blocked"
          description: "Consumers continue. Publishers resume when the alarm clears."

      - alert: WarrenDiskFills
        expr: >-
          predict_linear(rabbitmq_disk_space_available_bytes{job="warren"}[1h], 6 * 3600)
          < rabbitmq_disk_space_available_limit_bytes{job="warren"}
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "The disk of {{ $labels.instance }} will be full within six hours"
          description: "Publishers will be blocked then."

      - alert: WarrenDiskSlow
        expr: >-
          rate(warren_journal_sync_seconds_sum{job="warren"}[2m])
          / rate(warren_journal_sync_seconds_count{job="warren"}[2m]) > 0.2
        for: 3m
        labels: { severity: warning }
        annotations:
          summary: "The disk of {{ $labels.instance }} is slow: a sync takes {{ $value | humanizeDuration }}"
          description: "Confirms are slow when most replicas of a queue have slow disks. Nothing is lost."

      - alert: WarrenMemoryShort
        expr: rabbitmq_alarms_memory_used_watermark{job="warren"} == 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} has a memory alarm: publishers are blocked"
          description: "Consumers continue. Publishers resume when the alarm clears."

      - alert: WarrenClientsNearLimit
        expr: >-
          rabbitmq_process_open_tcp_sockets{job="warren"} > 0.9 * rabbitmq_process_max_tcp_sockets{job="warren"}
          or rabbitmq_process_open_fds{job="warren"} > 0.9 * rabbitmq_process_max_fds{job="warren"}
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} is near its limit of connections or open files"
          description: "It will refuse further connections."

      - alert: WarrenSlow
        expr: warren_event_loop_delay_seconds{job="warren"} > 0.5
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has high latency: its event loop delay is {{ $value | humanizeDuration }}"
          description: "It is short of CPU, or overloaded."

      - alert: WarrenMessagesPileUp
        expr: >-
          sum by (namespace, job) (warren_backlog_messages{job="warren"}) > 100000
          and sum by (namespace, job) (deriv(warren_backlog_messages{job="warren"}[30m])) > 0
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} messages are ready, and the backlog is growing"
          description: "Consumers are missing or too slow."

      - alert: WarrenJobsWaitLong
        expr: max by (namespace, job) (warren_oldest_job_age_seconds{job="warren"}) > 3600
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The oldest job has been due for {{ $value | humanizeDuration }}"
          description: "Workers are missing or too slow, or a queue is paused. The page Jobs of the web UI shows the oldest job of each queue."

      - alert: WarrenWorkStalled
        expr: max by (namespace, job) (warren_stalled_work{job="warren"}) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $value }} pieces of work are due and make no progress"
          description: "warren status names each queue, shovel, link, schedule or bulk operation."

      - alert: WarrenNeedsAttention
        expr: max by (namespace, job) (sum by (namespace, job, instance) (warren_concerns{job="warren",level=~"error|warning"})) > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} problems need attention"
          description: "warren status and the web UI list them, each with the next step."

      - alert: WarrenUnroutable
        expr: sum without (protocol) (rate(warren_unroutable_messages_total{job="warren"}[5m])) > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "Messages published at {{ $labels.instance }} match no queue and are dropped"
          description: "A binding is missing, or a publisher uses a wrong exchange or routing key."

      - alert: WarrenJobsFailed
        expr: max by (namespace, job) (warren_failed_jobs{job="warren"}) > 0
        labels: { severity: info }
        annotations:
          summary: "{{ $value }} jobs are dead-lettered"
          description: "They stay in a dead-letter queue until they are sent back, moved or deleted. warren status reports the queues."
