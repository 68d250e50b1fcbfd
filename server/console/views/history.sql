SELECT /* console */ * FROM sharddb.load_history
