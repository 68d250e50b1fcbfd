WITH /* console */ members AS MATERIALIZED (
    SELECT * FROM sharddb.nodes WHERE state IN ('active', 'draining') AND NOT gateway
), stranded AS (
    SELECT node_id, count(*) AS shards, max(cardinality(s.replicas)) <= (SELECT count(*) FROM members WHERE live) AS has_room
    FROM members JOIN sharddb.shards s ON node_id = ANY (s.replicas) WHERE NOT live GROUP BY node_id
), scanned AS MATERIALIZED (
    SELECT * FROM pg_stat_user_tables WHERE seq_scan >= 20 AND seq_tup_read >= 1000 * seq_scan AND n_live_tup >= 1000
    ORDER BY seq_tup_read DESC LIMIT 20
), filters AS MATERIALIZED (
    -- Names that frequent and selective statements compare with a value.
    SELECT total_exec_time, regexp_split_to_array(lower(query), '\W+') AS words,
           (regexp_matches(substring(lower(query) FROM '\mwhere\M.*'), '(\w+)"?\s*(?:[<>]?=|[<>]|between|in\s*\()\s*\$', 'g'))[1] AS name
    FROM (
        SELECT * FROM pg_stat_statements
        WHERE calls >= 20 AND rows <= 100 * calls AND dbid = (SELECT oid FROM pg_database WHERE datname = current_database())
          AND EXISTS (TABLE scanned)
        ORDER BY total_exec_time DESC LIMIT 100
    ) s
), unindexed AS (
    SELECT DISTINCT ON (relid) schemaname, relname, attname, seq_scan
    FROM scanned JOIN pg_attribute ON attrelid = relid AND attnum > 0 JOIN filters ON name = lower(attname) AND lower(relname) = ANY (words)
    WHERE NOT EXISTS (SELECT FROM pg_index WHERE indrelid = relid AND indkey[0] = attnum)
    ORDER BY relid, total_exec_time DESC
)
SELECT 'under_replicated' AS kind, 'critical' AS severity,
       format('Node %s does not answer, so %s shards lack a replica.', node_id, shards) AS finding,
       'Start it again. If it is lost for good, ' || CASE WHEN has_room THEN '' ELSE 'add a node and then ' END
           || 'have its replicas rebuilt:' AS remedy,
       'sql' AS language, format('ALTER SYSTEM DECOMMISSION NODE %s', node_id) AS statement
FROM stranded
UNION ALL
SELECT 'under_replicated', 'warning', format('%s shards have fewer replicas than they should.', count(*)),
       'They are being copied. If the network and the disks have room, raise the rate:', 'sql',
       format('ALTER SYSTEM SET shard_move_rate = %L', (SELECT 2 * setting::bigint || unit FROM pg_settings WHERE name = 'shard_move_rate'))
FROM sharddb.shards WHERE state = 'syncing' HAVING count(*) > 0
UNION ALL
SELECT 'certificate', CASE WHEN expires < now() + interval '7 days' THEN 'critical' ELSE 'warning' END,
       format('The certificate that node %s shows to %s is valid until %s.', node_id, purpose, expires::date),
       'Replace its files, then have that node load them:', 'shell', 'systemctl reload sharddb    # or send it SIGHUP'
FROM sharddb.certificates WHERE expires < now() + interval '30 days'
UNION ALL
SELECT 'hot_spot', 'warning', format('Shard %s%s is busy, and splitting does not help: %s.', shard_id, ' of ' || table_name, cause),
       CASE WHEN advice LIKE 'ALTER %' THEN 'Spread its rows by hash:' ELSE advice END, 'sql',
       CASE WHEN advice LIKE 'ALTER %' THEN advice END
FROM sharddb.hotspots
UNION ALL
SELECT 'full_scan', 'warning', format('%s was scanned in full %s times, and frequent statements filter it by %s.', relname, seq_scan, attname),
       'An index would let them read only their rows:', 'sql',
       format('CREATE INDEX CONCURRENTLY ON %I.%I (%I)', schemaname, relname, attname)
FROM unindexed
UNION ALL
SELECT 'no_backup', 'warning', 'No backup has succeeded in the last day.',
       'Replicas repeat a wrong DELETE. Schedule backups to a bucket or directory of yours:', 'sql',
       $$BACKUP TO 's3://BUCKET/sharddb' WITH (continuous, retention = '14 days')$$
WHERE NOT EXISTS (
    SELECT FROM sharddb.jobs WHERE since > now() - interval '25 hours' AND error IS NULL
    AND (what = 'backup' AND state = 'done' OR what = 'backup schedule' AND state IN ('waiting', 'running'))
)
ORDER BY severity, kind, finding
