SELECT /* console */ * FROM sharddb.jobs ORDER BY state = 'running' DESC, since DESC
