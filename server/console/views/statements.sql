SELECT /* console */ query, pg_get_userbyid(userid) AS role, datname AS database, calls, rows, total_exec_time AS total_ms,
       mean_exec_time AS mean_ms, max_exec_time AS max_ms
FROM pg_stat_statements LEFT JOIN pg_database d ON d.oid = dbid
WHERE queryid IS NOT NULL AND NOT (query LIKE '%/* console */%' AND pg_get_userbyid(userid) = current_user)
ORDER BY total_exec_time DESC LIMIT 200
