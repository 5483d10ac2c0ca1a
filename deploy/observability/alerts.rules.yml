# Alerts. `page` is for what users notice now; `ticket` for what can wait until the next working day.
# tests/observability/alerts.test.yml has a case for each.
groups:
  - name: helios
    rules:
      - alert: HeliosDown
        expr: up{job="helios"} == 0
        for: 1m
        labels:
          severity: page
        annotations:
          summary: "{{ $labels.instance }} does not answer"
          runbook: "See whether the process runs, and what its log says last (journalctl -u helios). It may be out of memory."

      - alert: HeliosDiskStalled
        expr: atlas_disk_wait_seconds > 30
        labels:
          severity: page
        annotations:
          summary: "The disk of {{ $labels.instance }} has not answered for {{ $value | humanizeDuration }}"
          runbook: "See the log of the kernel. Writes wait for it; in a cluster, the other nodes go on."

      - alert: HeliosNotWritable
        expr: atlas_writable == 0
        for: 30s
        labels:
          severity: page
        annotations:
          summary: "The store of {{ $labels.instance }} refuses writes"
          runbook: "The log names the cause. After a full disk it goes on by itself once there is space. Reads go on."

      - alert: HeliosDiskIsNearlyFull
        expr: rate(atlas_refused_total{limit="disk"}[2m]) > 0
        for: 5m
        labels:
          severity: page
        annotations:
          summary: "{{ $labels.instance }} refuses new data to keep its disk reserve"
          runbook: "Delete data, make room or enlarge the disk: the next snapshot must fit. Reads and deletions go on."

      - alert: HeliosErrorBudgetBurnsFast
        expr: >-
          helios:request_faults:ratio_rate1h > 14.4 * 0.001
          and helios:request_faults:ratio_rate5m > 14.4 * 0.001
          and sum by (job) (rate(helios_requests_total[1h])) > 0.1
        for: 2m
        labels:
          severity: page
        annotations:
          summary: "{{ $value | humanizePercentage }} of the requests fail"
          runbook: "The errors of a month are used up in two days. The dashboard of requests has the methods and codes, and traces of failures are always recorded."

      - alert: HeliosErrorBudgetBurns
        expr: >-
          helios:request_faults:ratio_rate6h > 6 * 0.001 and helios:request_faults:ratio_rate30m > 6 * 0.001
          and sum by (job) (rate(helios_requests_total[6h])) > 0.1
        for: 15m
        labels:
          severity: ticket
        annotations:
          summary: "{{ $value | humanizePercentage }} of the requests have failed for hours"
          runbook: "As HeliosErrorBudgetBurnsFast, with more time."

      - alert: HeliosReadsAreSlow
        expr: >-
          helios:slow_reads:ratio_rate1h > 14.4 * 0.001 and helios:slow_reads:ratio_rate5m > 14.4 * 0.001
          and sum by (job) (rate(helios_request_duration_seconds_count{endpoint=~"kv:get|/api/v1/kv/.+",method=~"WS|GET"}[1h])) > 0.1
        for: 2m
        labels:
          severity: page
        annotations:
          summary: "{{ $value | humanizePercentage }} of the reads take more than 50 ms"
          runbook: "Look at processor and memory first, then at the slowest methods: one of them may block a thread."

      - alert: HeliosReadsGetSlower
        expr: >-
          helios:slow_reads:ratio_rate6h > 6 * 0.001 and helios:slow_reads:ratio_rate30m > 6 * 0.001
          and sum by (job) (rate(helios_request_duration_seconds_count{endpoint=~"kv:get|/api/v1/kv/.+",method=~"WS|GET"}[6h])) > 0.1
        for: 15m
        labels:
          severity: ticket
        annotations:
          summary: "{{ $value | humanizePercentage }} of the reads have taken more than 50 ms for hours"
          runbook: "As HeliosReadsAreSlow, with more time."

      - alert: HeliosDiskFillsUp
        expr: >-
          atlas_disk_free_bytes - atlas_store_bytes < 1e9
          or predict_linear(atlas_disk_free_bytes[6h], 86400) < atlas_store_bytes
        for: 10m
        labels:
          severity: ticket
        annotations:
          summary: "The disk of {{ $labels.instance }} will have no room for a snapshot within a day"
          runbook: "Make room, or enlarge the disk. Without space the store refuses writes, and loses nothing."

      - alert: HeliosStoreFillsUp
        expr: atlas_store_usage_ratio > 0.9
        for: 10m
        labels:
          severity: ticket
        annotations:
          summary: "The store of {{ $labels.instance }} has {{ $value | humanizePercentage }} of its limit"
          runbook: "Delete keys, jobs or universes, or raise store.data_bytes_max. A full store refuses what makes it grow."

      - alert: HeliosFlushesAreSlow
        expr: >-
          histogram_quantile(0.99, sum by (job, instance, le) (rate(atlas_fsync_duration_seconds_bucket[5m]))) > 0.1
        for: 10m
        labels:
          severity: ticket
        annotations:
          summary: "A flush of {{ $labels.instance }} takes {{ $value | humanizeDuration }}"
          runbook: "Every durable write waits for it. Something else may use the disk, or its volume is at its limit."

      - alert: HeliosSnapshotsFail
        expr: increase(atlas_snapshot_failures_total[1h]) > 0
        labels:
          severity: ticket
        annotations:
          summary: "{{ $labels.instance }} could not write a snapshot"
          runbook: "The log names the cause. Nothing is lost, but the log of the store grows and the next start takes longer."

      - alert: HeliosMemoryRunsOut
        expr: helios_memory_usage_bytes / helios_memory_available_bytes > 0.9
        for: 5m
        labels:
          severity: page
        annotations:
          summary: "{{ $labels.instance }} uses {{ $value | humanizePercentage }} of its memory"
          runbook: "The dashboards show what grows: keys, histories of topics, or bytes that wait for clients. The configuration limits each."

      - alert: HeliosFilesRunOut
        expr: helios_open_files_count / helios_open_files_max > 0.8
        for: 5m
        labels:
          severity: page
        annotations:
          summary: "{{ $labels.instance }} has {{ $value | humanizePercentage }} of the files and sockets that it may have"
          runbook: "Raise the limit (LimitNOFILE of the service, ulimit -n) above connections.max."

      - alert: HeliosRestartsOften
        expr: resets(helios_uptime_seconds[15m]) >= 3
        labels:
          severity: page
        annotations:
          summary: "{{ $labels.instance }} has restarted {{ $value }} times"
          runbook: "The last log lines before each start say why it ended."

      - alert: HeliosHandlersPanic
        expr: increase(helios_handler_panics_total[15m]) > 0
        labels:
          severity: ticket
        annotations:
          summary: "A method handler of {{ $labels.instance }} has panicked"
          runbook: "The request has failed, and others went on. The log has the place in the code."

      - alert: HeliosClientsAreTooSlow
        expr: rate(helios_slow_consumers_total[10m]) > 1
        for: 10m
        labels:
          severity: ticket
        annotations:
          summary: "{{ $value | humanize }} clients per second are disconnected because they do not keep up"
          runbook: "Publish less or smaller messages, or set the option slow of the topic's namespace to latest."

      - alert: HeliosClientsAreEvicted
        expr: >-
          sum without (action) (rate(helios_connection_evictions_total[10m])) > 0
          or rate(helios_link_evictions_total[10m]) > 0
        for: 10m
        labels:
          severity: ticket
        annotations:
          summary: "The connections of {{ $labels.instance }} hold more memory than they may"
          runbook: "Raise connections.memory_max, or block the address that the log names. A follower names none: its subscribers read too slowly."

      - alert: HeliosRedisClientsAreEvicted
        expr: rate(atlas_connections_refused_total{reason="memory"}[10m]) > 0
        for: 10m
        labels:
          severity: ticket
        annotations:
          summary: "The Redis clients of {{ $labels.instance }} hold more memory than they may"
          runbook: "Raise atlas.connections_memory_max, or block the address that the log names."

      - alert: HeliosJobsWaitForWorkers
        expr: >-
          sum by (job) (worker_jobs_ready) > 0
          and sum by (job) (rate(worker_jobs_dequeued_total[10m])) == 0
        for: 10m
        labels:
          severity: page
        annotations:
          summary: "Jobs wait, and no worker takes them"
          runbook: "helios jobs stats lists the connected workers."

      - alert: HeliosJobsFailFast
        expr: >-
          helios:job_success:ratio_rate1h < 1 - 14.4 * 0.01 and helios:job_success:ratio_rate5m < 1 - 14.4 * 0.01
          and sum by (job) (increase(worker_jobs_failed_total[1h])) >= 5
        for: 2m
        labels:
          severity: page
        annotations:
          summary: "Only {{ $value | humanizePercentage }} of the attempts at jobs succeed"
          runbook: "helios jobs dlq shows the errors of jobs without attempts left, and runs them again."

      - alert: HeliosJobsFail
        expr: >-
          helios:job_success:ratio_rate6h < 1 - 6 * 0.01 and helios:job_success:ratio_rate30m < 1 - 6 * 0.01
          and sum by (job) (increase(worker_jobs_failed_total[6h])) >= 5
        for: 15m
        labels:
          severity: ticket
        annotations:
          summary: "Only {{ $value | humanizePercentage }} of the attempts at jobs have succeeded for hours"
          runbook: "As HeliosJobsFailFast, with more time."

      - alert: HeliosBackendDown
        expr: proxy_backend_healthy == 0
        for: 1m
        labels:
          severity: page
        annotations:
          summary: "The backend {{ $labels.backend_id }} fails its health checks"
          runbook: "helios proxy status says what the checks get. Other backends take its requests."

      - alert: HeliosClockSkew
        expr: abs(raft_node_clock_skew_seconds) > 2
        for: 5m
        labels:
          severity: ticket
        annotations:
          summary: "The clock of {{ $labels.instance }} is {{ $value | humanizeDuration }} from the median of the cluster"
          runbook: "Check NTP on all nodes. The time of the majority counts, as long as one agrees."

      - alert: HeliosNodeMissing
        expr: max by (job) (raft_cluster_unhealthy_peers) > 0
        for: 5m
        labels:
          severity: ticket
        annotations:
          summary: "{{ $value }} nodes of the cluster do not answer"
          runbook: "helios cluster status names them. Bring them back or replace them: the next failure may leave no majority."

      - alert: HeliosReplicationLag
        expr: raft_peer_lag_entries > 1000 and raft_peer_healthy == 1
        for: 5m
        labels:
          severity: ticket
        annotations:
          summary: "{{ $labels.peer_id }} answers, but is {{ $value }} entries behind the leader"
          runbook: "Check its disk and its network. Until it has caught up, do not restart another node: writes would wait for it."

      - alert: HeliosNoStandby
        expr: max by (job) (helios_topic_standbys) == 0 and on (job) max by (job) (raft_cluster_healthy_peers) > 0
        for: 10m
        labels:
          severity: ticket
        annotations:
          summary: "No follower of {{ $labels.job }} has a copy of the volatile topics"
          runbook: "A fail-over would give all their subscribers a gap. The log of the leader says why standbys are given up: check the network to the followers, and that all nodes have the same version."

      - alert: HeliosNatsDisconnected
        # Of a cluster, only the leader connects.
        expr: >-
          (helios_nats_connected == 0 unless on (job, instance) raft_cluster_healthy_peers)
          or max by (job) (helios_nats_connected and on (job, instance) raft_cluster_healthy_peers) == 0
        for: 5m
        labels:
          severity: page
        annotations:
          summary: "A server of {{ $labels.job }} is not connected to NATS"
          runbook: "Publications do not travel between servers. The log has the cause: check NATS, the password and the certificate authority."

      - alert: HeliosMirrorOwners
        expr: helios_nats_mirror_owners != 1
        for: 5m
        labels:
          severity: page
        annotations:
          summary: "A mirror on {{ $labels.instance }} has {{ $value }} owners instead of one"
          runbook: "Exactly one server or cluster must export the namespace. With none, check that it runs, topics.nats.prefix, and the permissions in NATS; restart it after correcting those."

      - alert: HeliosConfigurationDrift
        expr: max by (job) (raft_cluster_drifted_peers) > 0
        for: 30m
        labels:
          severity: ticket
        annotations:
          summary: "The nodes of {{ $labels.job }} have different configurations"
          runbook: "helios cluster status names the options. A fail-over would change them: give all nodes the same file, variables and version, and restart them one by one."

      - alert: HeliosNoMajority
        expr: min by (job) (raft_cluster_unhealthy_peers - raft_cluster_healthy_peers) > 0
        for: 1m
        labels:
          severity: page
        annotations:
          summary: "The cluster has no majority and accepts no writes"
          runbook: "Bring nodes back. If they are lost for good, see docs/cluster.md, When nodes fail."

      - alert: HeliosBackupsFail
        expr: increase(helios_backup_failures_total[1d]) > 0
        labels:
          severity: ticket
        annotations:
          summary: "{{ $labels.instance }} could not make an intact backup, or delete an old one"
          runbook: "The log names the cause. A backup that was not made is tried again within ten minutes, a deletion after the next backup."

      - alert: HeliosUnmanagedBackupsPileUp
        expr: helios_backups_unmanaged > 20
        for: 10m
        labels:
          severity: ticket
        annotations:
          summary: "{{ $labels.instance }} has {{ $value }} backups that backup.keep never deletes"
          runbook: "The console marks them: delete those you do not need. They are counted again with the next backup. If they keep coming, the server starts with an empty data directory, or shares backup.to with another store."

      - alert: HeliosBackupIsOld
        expr: time() - (helios_backup_timestamp_seconds > 0) > 2 * 86400
        for: 10m
        labels:
          severity: ticket
        annotations:
          summary: "The last backup of {{ $labels.instance }} is {{ $value | humanizeDuration }} old"
          runbook: "See the log for its failures. Change this rule if backup.every is longer than a day."

      - alert: HeliosTelemetryIsLost
        expr: >-
          increase(helios_log_lines_dropped_total[1h]) > 0
          or increase(helios_trace_spans_dropped_total[1h]) > 1000
        labels:
          severity: ticket
        annotations:
          summary: "{{ $labels.instance }} drops log lines or spans"
          runbook: "The log is written too slowly, or the collector of spans is away."
