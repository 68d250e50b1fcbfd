WITH /* console */ history AS MATERIALIZED (
    SELECT * FROM sharddb.session_history
), named AS (
    SELECT seconds, time, samples, 'wait' AS dimension, coalesce(wait_event_type || ': ' || wait_event, 'Running') AS name FROM history
    UNION ALL SELECT seconds, time, samples, 'statement', query FROM history
    UNION ALL SELECT seconds, time, samples, 'role', usename FROM history
), totals AS (
    SELECT *, sum(samples) OVER (PARTITION BY seconds, dimension, name) AS total FROM named
), ranked AS (
    SELECT *, dense_rank() OVER (PARTITION BY seconds, dimension ORDER BY total DESC, name) AS place FROM totals
), sums AS (
    SELECT seconds, dimension, CASE WHEN place <= 50 THEN name END AS name, time, sum(samples)::bigint AS samples
    FROM ranked GROUP BY 1, 2, 3, 4
)
SELECT seconds, dimension, name, array_agg(extract(epoch FROM time)::bigint ORDER BY time) AS ends, array_agg(samples ORDER BY time) AS samples
FROM sums GROUP BY seconds, dimension, name ORDER BY seconds, dimension, name
