SELECT /* console */ shard_id, table_name, start_bound, state, leader, replicas, learners, bytes, rows, reads_per_second,
       writes_per_second
FROM sharddb.shards
