SELECT /* console */ schemaname AS schema, relname AS name, n_live_tup AS rows, pg_table_size(relid) AS bytes,
       pg_indexes_size(relid) AS index_bytes, shard_by, shard_key, shards, seq_scan AS full_scans, idx_scan AS index_scans
FROM (
    SELECT * FROM pg_stat_user_tables WHERE has_any_column_privilege(relid, 'SELECT') OR pg_has_role('pg_read_all_stats', 'USAGE')
    ORDER BY n_live_tup DESC, relid LIMIT 200
) t
JOIN sharddb.sharding ON table_oid = relid
LEFT JOIN (SELECT schema_name, table_name, count(DISTINCT shard_id) AS shards FROM sharddb.ranges GROUP BY 1, 2) r
ON r.schema_name = schemaname AND r.table_name = relname
ORDER BY bytes DESC, name
