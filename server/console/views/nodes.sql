SELECT /* console */ * FROM sharddb.nodes WHERE state <> 'gone' ORDER BY locality, node_id
