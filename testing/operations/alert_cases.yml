# Tests of the alert rules, for `promtool test rules`.
rule_files: [../../deploy/monitoring/alerts.yml]
tests:
  - name: an old snapshot names its node
    interval: 1m
    input_series:
      - {series: 'sharddb_oldest_snapshot_seconds{job="db",instance="a"}', values: 0+60x80}
      - {series: 'sharddb_oldest_snapshot_seconds{job="db",instance="b"}', values: 5x80}
    alert_rule_test:
      - {eval_time: 60m, alertname: ShardDBOldSnapshot}
      - eval_time: 70m
        alertname: ShardDBOldSnapshot
        exp_alerts:
          - exp_labels: {job: db, instance: a, severity: warning}
            exp_annotations:
              summary: A snapshot on a has held back garbage collection for an hour. See backend_xmin in pg_stat_activity.
  - name: a short restart raises nothing
    interval: 1m
    input_series:
      - {series: 'sharddb_under_replicated_shards{job="db",instance="a"}', values: 4x10 0x10}
      - {series: 'sharddb_unavailable_shards{job="db",instance="a"}', values: 0 1 0x20}
      - {series: 'sharddb_failing_backup_schedules{job="db",instance="a"}', values: 1x5 0x15}
    alert_rule_test:
      - {eval_time: 16m, alertname: ShardDBShardsUnderReplicated}
      - {eval_time: 4m, alertname: ShardDBShardsUnavailable}
      - {eval_time: 16m, alertname: ShardDBBackupScheduleFails}
  - name: alerts for the cluster outlast a change of leader
    interval: 1m
    input_series:
      - {series: 'sharddb_under_replicated_shards{job="db",instance="a"}', values: 4x9 0x10}
      - {series: 'sharddb_under_replicated_shards{job="db",instance="b"}', values: 0x10 4x9}
      - {series: 'sharddb_failing_backup_schedules{job="db",instance="a"}', values: 1x9 0x10}
      - {series: 'sharddb_failing_backup_schedules{job="db",instance="b"}', values: 0x10 1x9}
      - {series: 'sharddb_unavailable_shards{job="db",instance="b"}', values: 0x10 2x9}
      - {series: 'sharddb_lost_replication_slots{job="db",instance="b"}', values: 0x10 1x9}
    alert_rule_test:
      - eval_time: 16m
        alertname: ShardDBShardsUnderReplicated
        exp_alerts:
          - exp_labels: {job: db, severity: warning}
            exp_annotations: {summary: Shards of db lack a replica. See sharddb.nodes and sharddb.jobs.}
      - eval_time: 16m
        alertname: ShardDBBackupScheduleFails
        exp_alerts:
          - exp_labels: {job: db, severity: critical}
            exp_annotations: {summary: A backup schedule of db fails. sharddb.jobs has the error.}
      - eval_time: 16m
        alertname: ShardDBShardsUnavailable
        exp_alerts:
          - exp_labels: {job: db, severity: critical}
            exp_annotations: {summary: Shards of db have lost their majority. sharddb.shards lists them as offline.}
      - eval_time: 16m
        alertname: ShardDBSlotLost
        exp_alerts:
          - exp_labels: {job: db, severity: critical}
            exp_annotations: {summary: A replication slot of db has lost its history. See wal_status in pg_replication_slots.}
