-- server.json
SELECT version(), now(), pg_postmaster_start_time(), current_database(), current_user;
-- nodes.json
SELECT node_id, sql_address, rpc_address, http_address, locality, state, live, silent_ms, replicas, leaders, meta, disk_free,
       disk_total, bytes
FROM sharddb.nodes;
-- volumes.json
SELECT volume_id, node_id, state, replicas, leaders, bytes, disk_free, disk_total, engine, encrypted, epoch FROM sharddb.volumes;
-- shards.json
SELECT shard_id, table_name, epoch, leader, replicas, learners, state, replication_factor, bytes, rows, reads_per_second,
       writes_per_second, pinned, replicas_in, leader_in
FROM sharddb.shards;
-- jobs.json
SELECT job_id, what, shard_id, from_nodes, to_nodes, state, bytes, total_bytes, since, error IS NOT NULL AS has_error FROM sharddb.jobs;
-- events.json
SELECT time, what, shard_id, other_shards, from_nodes, to_nodes, reason, outcome, duration_ms FROM sharddb.events;
-- hotspots.json
SELECT shard_id, table_name, cause, reads_per_second, writes_per_second FROM sharddb.hotspots;
-- load_history.json
SELECT time, seconds, statements, commits, errors, p50_ms, p95_ms, p99_ms, connections, bytes FROM sharddb.load_history;
-- certificates.json
SELECT node_id, purpose, expires FROM sharddb.certificates;
-- settings.json
SELECT name, setting, unit FROM pg_settings WHERE vartype <> 'string' OR name = 'replication_factor';
-- sessions.json
SELECT pid, datname, state, wait_event_type, wait_event, xact_start, query_start, query FROM pg_stat_activity;
-- locks.json
SELECT pid, locktype, relation, mode, granted FROM pg_locks;
-- statements.json
SELECT calls, rows, total_exec_time, max_exec_time, query FROM pg_stat_statements ORDER BY total_exec_time DESC LIMIT 500;
-- tables.json
SELECT relid, schemaname, relname, seq_scan, seq_tup_read, idx_scan, n_live_tup, n_mod_since_analyze FROM pg_stat_user_tables;
-- columns.json
SELECT attrelid::regclass AS relation, attname, format_type(atttypid, atttypmod) AS type, attnotnull
FROM pg_attribute JOIN pg_stat_user_tables ON relid = attrelid WHERE attnum > 0 AND NOT attisdropped ORDER BY attrelid, attnum;
-- indexes.json
SELECT indexdef AS query FROM pg_indexes WHERE schemaname <> 'pg_catalog';
