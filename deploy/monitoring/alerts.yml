# Prometheus rules. They expect a scrape job for each cluster, which may have other targets too.
groups:
  - name: sharddb
    rules:
      - alert: ShardDBNodeDown
        # A node is known by its job's name, by the label of the chart's pods, or by what it has answered before.
        expr: >-
          up{job=~"sharddb.*"} == 0 or up{app_kubernetes_io_name="sharddb"} == 0
          or (up == 0 and on (job, instance) last_over_time(sharddb_storage_failed[1d]))
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} does not answer."
      - alert: ShardDBNoMetaLeader
        expr: sum by (job) (sharddb_meta_leader) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "No node of {{ $labels.job }} leads the meta group, so no transaction can begin."
      - alert: ShardDBStorageFailed
        expr: sharddb_storage_failed == 1
        labels: {severity: critical}
        annotations:
          summary: "A write or sync has failed on {{ $labels.instance }}. Its log names the volume."
      - alert: ShardDBStorageDamaged
        expr: sharddb_storage_damaged == 1
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "A volume of {{ $labels.instance }} is damaged and has not been repaired. sharddb.volumes has the reason."
      - alert: ShardDBDiskFull
        expr: sharddb_disk_room_bytes == 0
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} refuses writes for lack of disk space."
      - alert: ShardDBDiskFillsUp
        expr: predict_linear(sharddb_disk_room_bytes[6h], 24 * 3600) < 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "At its current rate, {{ $labels.instance }} runs out of disk space within a day."
      - alert: ShardDBHistoryHeldBack
        expr: max by (job) (sharddb_history_seconds) > 6 * 3600
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }} keeps more than six hours of history. See sharddb.protected_timestamps."
      - alert: ShardDBOldSnapshot
        expr: sharddb_oldest_snapshot_seconds > 3600
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A snapshot on {{ $labels.instance }} has held back garbage collection for an hour. See backend_xmin in pg_stat_activity."
      # The next four come from the meta group's leader. The last minutes count, so that a change of leader does not reset them.
      - alert: ShardDBShardsUnavailable
        expr: max by (job) (max_over_time(sharddb_unavailable_shards[2m])) > 0
        for: 3m
        labels: {severity: critical}
        annotations:
          summary: "Shards of {{ $labels.job }} have lost their majority. sharddb.shards lists them as offline."
      - alert: ShardDBShardsUnderReplicated
        expr: max by (job) (max_over_time(sharddb_under_replicated_shards[2m])) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Shards of {{ $labels.job }} lack a replica. See sharddb.nodes and sharddb.jobs."
      - alert: ShardDBBackupScheduleFails
        expr: max by (job) (max_over_time(sharddb_failing_backup_schedules[2m])) > 0
        for: 15m
        labels: {severity: critical}
        annotations:
          summary: "A backup schedule of {{ $labels.job }} fails. sharddb.jobs has the error."
      - alert: ShardDBSlotLost
        expr: max by (job) (max_over_time(sharddb_lost_replication_slots[2m])) > 0
        for: 3m
        labels: {severity: critical}
        annotations:
          summary: "A replication slot of {{ $labels.job }} has lost its history. See wal_status in pg_replication_slots."
      - alert: ShardDBQueriesWait
        expr: sharddb_queries_waiting > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Queries have been waiting for admission on {{ $labels.instance }} for ten minutes."
      - alert: ShardDBPanic
        expr: increase(sharddb_panics_total[15m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "A session on {{ $labels.instance }} ended in a panic. This is a bug; the log has the details."
      - alert: ShardDBUpgradeUnfinished
        expr: sharddb_binary_version > sharddb_cluster_version
        for: 1d
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is upgraded, but a node that is down or older holds the cluster version back."
      - alert: ShardDBClockWrong
        expr: sharddb_clock_wrong == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "The clock of {{ $labels.instance }} is wrong. A second wrong clock can move the cluster's time."
      - alert: ShardDBSlowDisk
        expr: histogram_quantile(0.99, rate(sharddb_raft_log_sync_seconds_bucket[5m])) > 0.25
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Syncs on {{ $labels.instance }} are slow, and every commit waits for one."
      - alert: ShardDBSlowCommits
        expr: histogram_quantile(0.99, sum by (job, le) (rate(sharddb_commit_seconds_bucket[5m]))) > 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "One commit in a hundred on {{ $labels.job }} takes more than a second."
      - alert: ShardDBCertificateExpires
        expr: (sharddb_certificate_expiry_timestamp_seconds > 0) - time() < 14 * 24 * 3600
        labels: {severity: warning}
        annotations:
          summary: "A certificate of {{ $labels.instance }} expires within two weeks. See sharddb.certificates."
