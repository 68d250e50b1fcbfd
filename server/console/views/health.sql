WITH /* console */ n AS (
    SELECT count(*) AS nodes, coalesce(array_agg(node_id ORDER BY node_id) FILTER (WHERE NOT live), '{}') AS silent_nodes
    FROM sharddb.nodes WHERE state <> 'gone'
)
SELECT nodes, silent_nodes, count(*) AS shards, count(*) FILTER (WHERE state = 'offline') AS unavailable_shards,
       count(*) FILTER (WHERE state = 'syncing' OR replicas && silent_nodes) AS under_replicated_shards, sum(bytes) AS bytes
FROM n, sharddb.shards GROUP BY nodes, silent_nodes
