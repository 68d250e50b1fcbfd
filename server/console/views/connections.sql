SELECT /* console */ pid, usename AS role, datname AS database, application_name, host(client_addr) AS client, state,
       extract(epoch FROM clock_timestamp() - state_change) AS state_seconds, left(query, 2000) AS query,
       CASE WHEN wait_event_type = 'Lock' THEN pg_blocking_pids(pid) ELSE '{}' END AS blocked_by
FROM pg_stat_activity WHERE pid <> pg_backend_pid() ORDER BY state = 'idle', application_name = 'sharddb console', pid
