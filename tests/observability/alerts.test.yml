# One case for each alert of deploy/observability/alerts.rules.yml, run by promtool, and what must not wake anybody.
rule_files:
  - ../../deploy/observability/alerts.rules.yml

evaluation_interval: 1m

tests:
  - interval: 1m
    input_series:
      - {series: 'up{job="helios",instance="a"}', values: '0x10'}
    promql_expr_test:
      - expr: count(ALERTS{alertname="HeliosDown",alertstate="firing"})
        eval_time: 5m
        exp_samples: [{labels: "{}", value: 1}]

  - interval: 1m
    input_series:
      - {series: 'atlas_disk_wait_seconds{job="helios",instance="a"}', values: '45x20'}
    promql_expr_test:
      - expr: count(ALERTS{alertname="HeliosDiskStalled",alertstate="firing"})
        eval_time: 15m
        exp_samples: [{labels: "{}", value: 1}]

  - interval: 1m
    input_series:
      - {series: 'atlas_writable{job="helios",instance="a"}', values: '0x10'}
    promql_expr_test:
      - expr: count(ALERTS{alertname="HeliosNotWritable",alertstate="firing"})
        eval_time: 5m
        exp_samples: [{labels: "{}", value: 1}]

  - interval: 1m
    input_series:
      - {series: 'atlas_refused_total{job="helios",instance="a",limit="disk"}', values: '0+5x10'}
    promql_expr_test:
      - expr: count(ALERTS{alertname="HeliosDiskIsNearlyFull",alertstate="firing"})
        eval_time: 10m
        exp_samples: [{labels: "{}", value: 1}]

  - interval: 1m
    input_series:
      - {series: 'helios:request_faults:ratio_rate1h{job="helios"}', values: '0.02x10'}
      - {series: 'helios:request_faults:ratio_rate5m{job="helios"}', values: '0.02x10'}
      - {series: 'helios_requests_total{job="helios",status="OK"}', values: '0+6000x10'}
    promql_expr_test:
      - expr: count(ALERTS{alertname="HeliosErrorBudgetBurnsFast",alertstate="firing"})
        eval_time: 5m
        exp_samples: [{labels: "{}", value: 1}]

  - interval: 1m
    input_series:
      - {series: 'helios:request_faults:ratio_rate6h{job="helios"}', values: '0.007x30'}
      - {series: 'helios:request_faults:ratio_rate30m{job="helios"}', values: '0.007x30'}
      - {series: 'helios_requests_total{job="helios",status="OK"}', values: '0+6000x30'}
    promql_expr_test:
      - expr: count(ALERTS{alertname="HeliosErrorBudgetBurns",alertstate="firing"})
        eval_time: 25m
        exp_samples: [{labels: "{}", value: 1}]

  - interval: 1m
    input_series:
      - {series: 'helios:slow_reads:ratio_rate1h{job="helios"}', values: '0.02x10'}
      - {series: 'helios:slow_reads:ratio_rate5m{job="helios"}', values: '0.02x10'}
      - {series: 'helios_request_duration_seconds_count{job="helios",endpoint="kv:get",method="WS"}', values: '0+6000x10'}
    promql_expr_test:
      - expr: count(ALERTS{alertname="HeliosReadsAreSlow",alertstate="firing"})
        eval_time: 5m
        exp_samples: [{labels: "{}", value: 1}]

  - interval: 1m
    input_series:
      - {series: 'helios:slow_reads:ratio_rate6h{job="helios"}', values: '0.007x30'}
      - {series: 'helios:slow_reads:ratio_rate30m{job="helios"}', values: '0.007x30'}
      - {series: 'helios_request_duration_seconds_count{job="helios",endpoint="kv:get",method="WS"}', values: '0+6000x30'}
    promql_expr_test:
      - expr: count(ALERTS{alertname="HeliosReadsGetSlower",alertstate="firing"})
        eval_time: 25m
        exp_samples: [{labels: "{}", value: 1}]

  - interval: 1m
    input_series:
      - {series: 'atlas_disk_free_bytes{job="helios",instance="a"}', values: '5e9x20'}
      - {series: 'atlas_store_bytes{job="helios",instance="a"}', values: '4.5e9x20'}
    promql_expr_test:
      - expr: count(ALERTS{alertname="HeliosDiskFillsUp",alertstate="firing"})
        eval_time: 20m
        exp_samples: [{labels: "{}", value: 1}]

  - interval: 1m
    input_series:
      - {series: 'atlas_store_usage_ratio{job="helios",instance="a"}', values: '0.95x20'}
    promql_expr_test:
      - expr: count(ALERTS{alertname="HeliosStoreFillsUp",alertstate="firing"})
        eval_time: 15m
        exp_samples: [{labels: "{}", value: 1}]

  - interval: 1m
    input_series:
      - {series: 'atlas_fsync_duration_seconds_bucket{job="helios",instance="a",le="0.1"}', values: '0x20'}
      - {series: 'atlas_fsync_duration_seconds_bucket{job="helios",instance="a",le="0.5"}', values: '0+100x20'}
      - {series: 'atlas_fsync_duration_seconds_bucket{job="helios",instance="a",le="+Inf"}', values: '0+100x20'}
    promql_expr_test:
      - expr: count(ALERTS{alertname="HeliosFlushesAreSlow",alertstate="firing"})
        eval_time: 20m
        exp_samples: [{labels: "{}", value: 1}]

  - interval: 1m
    input_series:
      - {series: 'atlas_snapshot_failures_total{job="helios",instance="a"}', values: '0 0 1x20'}
    promql_expr_test:
      - expr: count(ALERTS{alertname="HeliosSnapshotsFail",alertstate="firing"})
        eval_time: 10m
        exp_samples: [{labels: "{}", value: 1}]

  - interval: 1m
    input_series:
      - {series: 'helios_memory_usage_bytes{job="helios",instance="a"}', values: '95x20'}
      - {series: 'helios_memory_available_bytes{job="helios",instance="a"}', values: '100x20'}
    promql_expr_test:
      - expr: count(ALERTS{alertname="HeliosMemoryRunsOut",alertstate="firing"})
        eval_time: 15m
        exp_samples: [{labels: "{}", value: 1}]

  - interval: 1m
    input_series:
      - {series: 'helios_open_files_count{job="helios",instance="a"}', values: '90x20'}
      - {series: 'helios_open_files_max{job="helios",instance="a"}', values: '100x20'}
    promql_expr_test:
      - expr: count(ALERTS{alertname="HeliosFilesRunOut",alertstate="firing"})
        eval_time: 15m
        exp_samples: [{labels: "{}", value: 1}]

  - interval: 1m
    input_series:
      - {series: 'helios_uptime_seconds{job="helios",instance="a"}', values: '100 5 100 5 100 5 100 5 100 5 100'}
    promql_expr_test:
      - expr: count(ALERTS{alertname="HeliosRestartsOften",alertstate="firing"})
        eval_time: 10m
        exp_samples: [{labels: "{}", value: 1}]

  - interval: 1m
    input_series:
      - {series: 'helios_handler_panics_total{job="helios",instance="a"}', values: '0 0 1x20'}
    promql_expr_test:
      - expr: count(ALERTS{alertname="HeliosHandlersPanic",alertstate="firing"})
        eval_time: 10m
        exp_samples: [{labels: "{}", value: 1}]

  - interval: 1m
    input_series:
      - {series: 'helios_slow_consumers_total{job="helios",instance="a"}', values: '0+120x30'}
    promql_expr_test:
      - expr: count(ALERTS{alertname="HeliosClientsAreTooSlow",alertstate="firing"})
        eval_time: 20m
        exp_samples: [{labels: "{}", value: 1}]

  - interval: 1m
    input_series:
      - {series: 'helios_connection_evictions_total{job="helios",instance="a",action="close"}', values: '0+5x30'}
      - {series: 'helios_link_evictions_total{job="helios",instance="b"}', values: '0+5x30'}
    promql_expr_test:
      - expr: count(ALERTS{alertname="HeliosClientsAreEvicted",alertstate="firing"})
        eval_time: 20m
        exp_samples: [{labels: "{}", value: 2}]

  - interval: 1m
    input_series:
      - {series: 'atlas_connections_refused_total{job="helios",instance="a",reason="memory"}', values: '0+5x30'}
      - {series: 'atlas_connections_refused_total{job="helios",instance="b",reason="memory"}', values: '5x30'}
    promql_expr_test:
      - expr: count(ALERTS{alertname="HeliosRedisClientsAreEvicted",alertstate="firing"})
        eval_time: 20m
        exp_samples: [{labels: "{}", value: 1}]

  - interval: 1m
    input_series:
      - {series: 'worker_jobs_ready{job="helios",instance="a"}', values: '5x30'}
      - {series: 'worker_jobs_dequeued_total{job="helios",instance="a"}', values: '7x30'}
    promql_expr_test:
      - expr: count(ALERTS{alertname="HeliosJobsWaitForWorkers",alertstate="firing"})
        eval_time: 20m
        exp_samples: [{labels: "{}", value: 1}]

  - interval: 1m
    input_series:
      - {series: 'helios:job_success:ratio_rate1h{job="helios"}', values: '0.8x10'}
      - {series: 'helios:job_success:ratio_rate5m{job="helios"}', values: '0.8x10'}
      - {series: 'worker_jobs_failed_total{job="helios",instance="a"}', values: '0+10x10'}
    promql_expr_test:
      - expr: count(ALERTS{alertname="HeliosJobsFailFast",alertstate="firing"})
        eval_time: 5m
        exp_samples: [{labels: "{}", value: 1}]

  - interval: 1m
    input_series:
      - {series: 'helios:job_success:ratio_rate6h{job="helios"}', values: '0.9x30'}
      - {series: 'helios:job_success:ratio_rate30m{job="helios"}', values: '0.9x30'}
      - {series: 'worker_jobs_failed_total{job="helios",instance="a"}', values: '0+10x30'}
    promql_expr_test:
      - expr: count(ALERTS{alertname="HeliosJobsFail",alertstate="firing"})
        eval_time: 25m
        exp_samples: [{labels: "{}", value: 1}]

  - interval: 1m
    input_series:
      - {series: 'proxy_backend_healthy{job="helios",instance="a",backend_id="b"}', values: '0x10'}
    promql_expr_test:
      - expr: count(ALERTS{alertname="HeliosBackendDown",alertstate="firing"})
        eval_time: 5m
        exp_samples: [{labels: "{}", value: 1}]

  - interval: 1m
    input_series:
      - {series: 'raft_node_clock_skew_seconds{job="helios",instance="a"}', values: '-60x20'}
    promql_expr_test:
      - expr: count(ALERTS{alertname="HeliosClockSkew",alertstate="firing"})
        eval_time: 15m
        exp_samples: [{labels: "{}", value: 1}]

  - interval: 1m
    input_series:
      - {series: 'raft_cluster_unhealthy_peers{job="helios",instance="a"}', values: '1x20'}
    promql_expr_test:
      - expr: count(ALERTS{alertname="HeliosNodeMissing",alertstate="firing"})
        eval_time: 15m
        exp_samples: [{labels: "{}", value: 1}]

  - interval: 1m
    input_series:
      - {series: 'raft_peer_lag_entries{job="helios",instance="a",peer_id="slow"}', values: '5000x20'}
      - {series: 'raft_peer_healthy{job="helios",instance="a",peer_id="slow"}', values: '1x20'}
      - {series: 'raft_peer_lag_entries{job="helios",instance="a",peer_id="dead"}', values: '5000x20'}
      - {series: 'raft_peer_healthy{job="helios",instance="a",peer_id="dead"}', values: '0x20'}
    promql_expr_test:
      - expr: count(ALERTS{alertname="HeliosReplicationLag",alertstate="firing"})
        eval_time: 15m
        exp_samples: [{labels: "{}", value: 1}]

  - interval: 1m
    input_series:
      - {series: 'helios_topic_standbys{job="helios",instance="a"}', values: '0x20'}
      - {series: 'raft_cluster_healthy_peers{job="helios",instance="a"}', values: '2x20'}
      - {series: 'helios_topic_standbys{job="single",instance="b"}', values: '0x20'}
    promql_expr_test:
      - expr: count(ALERTS{alertname="HeliosNoStandby",alertstate="firing"})
        eval_time: 15m
        exp_samples: [{labels: "{}", value: 1}]

  - interval: 1m
    input_series:
      - {series: 'helios_nats_connected{job="edge",instance="a"}', values: '0x20'}
      - {series: 'helios_nats_connected{job="edge",instance="b"}', values: '1x20'}
      - {series: 'helios_nats_connected{job="fine",instance="a"}', values: '0x20'}
      - {series: 'raft_cluster_healthy_peers{job="fine",instance="a"}', values: '2x20'}
      - {series: 'helios_nats_connected{job="fine",instance="b"}', values: '1x20'}
      - {series: 'raft_cluster_healthy_peers{job="fine",instance="b"}', values: '2x20'}
      - {series: 'helios_nats_connected{job="cut",instance="a"}', values: '0x20'}
      - {series: 'raft_cluster_healthy_peers{job="cut",instance="a"}', values: '2x20'}
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="HeliosNatsDisconnected",alertstate="firing"})
        eval_time: 10m
        exp_samples: [{labels: '{job="edge"}', value: 1}, {labels: '{job="cut"}', value: 1}]

  - interval: 1m
    input_series:
      - {series: 'helios_nats_mirror_owners{instance="a"}', values: '0x20'}
      - {series: 'helios_nats_mirror_owners{instance="b"}', values: '1x20'}
      - {series: 'helios_nats_mirror_owners{instance="c"}', values: '2x20'}
    promql_expr_test:
      - expr: count(ALERTS{alertname="HeliosMirrorOwners",alertstate="firing"})
        eval_time: 10m
        exp_samples: [{labels: "{}", value: 2}]

  - interval: 1m
    input_series:
      - {series: 'raft_cluster_drifted_peers{job="helios",instance="a"}', values: '1x40'}
      - {series: 'raft_cluster_drifted_peers{job="helios",instance="b"}', values: '2x40'}
    promql_expr_test:
      - expr: count(ALERTS{alertname="HeliosConfigurationDrift",alertstate="firing"})
        eval_time: 35m
        exp_samples: [{labels: "{}", value: 1}]

  - interval: 1m
    input_series:
      - {series: 'raft_cluster_unhealthy_peers{job="helios",instance="a"}', values: '2x10'}
      - {series: 'raft_cluster_healthy_peers{job="helios",instance="a"}', values: '0x10'}
    promql_expr_test:
      - expr: count(ALERTS{alertname="HeliosNoMajority",alertstate="firing"})
        eval_time: 5m
        exp_samples: [{labels: "{}", value: 1}]

  - interval: 1m
    input_series:
      - {series: 'helios_backup_failures_total{job="helios",instance="a"}', values: '0 0 1x20'}
    promql_expr_test:
      - expr: count(ALERTS{alertname="HeliosBackupsFail",alertstate="firing"})
        eval_time: 10m
        exp_samples: [{labels: "{}", value: 1}]

  - interval: 1m
    input_series:
      - {series: 'helios_backups_unmanaged{job="helios",instance="a"}', values: '21x20'}
      - {series: 'helios_backups_unmanaged{job="helios",instance="b"}', values: '7x20'}
    promql_expr_test:
      - expr: count(ALERTS{alertname="HeliosUnmanagedBackupsPileUp",alertstate="firing"})
        eval_time: 15m
        exp_samples: [{labels: "{}", value: 1}]

  - interval: 1m
    input_series:
      - {series: 'helios_backup_timestamp_seconds{job="helios",instance="a"}', values: '1x3100'}
    promql_expr_test:
      - expr: count(ALERTS{alertname="HeliosBackupIsOld",alertstate="firing"})
        eval_time: 3000m
        exp_samples: [{labels: "{}", value: 1}]

  - interval: 1m
    input_series:
      - {series: 'helios_log_lines_dropped_total{job="helios",instance="a"}', values: '0 0 5x20'}
    promql_expr_test:
      - expr: count(ALERTS{alertname="HeliosTelemetryIsLost",alertstate="firing"})
        eval_time: 10m
        exp_samples: [{labels: "{}", value: 1}]

  # A quiet server: one failed and one slow request, one failed job, and one that is planned for tomorrow.
  - interval: 1m
    input_series:
      - {series: 'helios:request_faults:ratio_rate1h{job="helios"}', values: '0.5x30'}
      - {series: 'helios:request_faults:ratio_rate5m{job="helios"}', values: '0.5x30'}
      - {series: 'helios_requests_total{job="helios",status="OK"}', values: '0 2x30'}
      - {series: 'helios:slow_reads:ratio_rate1h{job="helios"}', values: '0.5x30'}
      - {series: 'helios:slow_reads:ratio_rate5m{job="helios"}', values: '0.5x30'}
      - {series: 'helios_request_duration_seconds_count{job="helios",endpoint="kv:get",method="WS"}', values: '0 2x30'}
      - {series: 'helios:job_success:ratio_rate1h{job="helios"}', values: '0x30'}
      - {series: 'helios:job_success:ratio_rate5m{job="helios"}', values: '0x30'}
      - {series: 'worker_jobs_failed_total{job="helios",instance="a"}', values: '0 1x30'}
      - {series: 'worker_jobs_ready{job="helios",instance="a"}', values: '0x30'}
      - {series: 'worker_job_queue_depth{job="helios",instance="a",status="PENDING"}', values: '1x30'}
      - {series: 'worker_jobs_dequeued_total{job="helios",instance="a"}', values: '1x30'}
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 20m
        exp_samples: []
