SELECT /* console */ * FROM sharddb.events ORDER BY event_id DESC LIMIT 100
