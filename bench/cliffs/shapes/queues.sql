-- Statements of job queues, against a backlog that grows with the table.

-- shape: next_by_key
SELECT id FROM jobs ORDER BY id LIMIT 1 FOR UPDATE SKIP LOCKED;
-- shape: next_by_priority
SELECT id FROM jobs WHERE state = 'ready' AND queue = 'default' ORDER BY priority, run_at, id LIMIT 1 FOR UPDATE SKIP LOCKED;
-- shape: next_due
SELECT id FROM jobs WHERE state = 'ready' AND run_at <= now() ORDER BY run_at LIMIT $page FOR UPDATE SKIP LOCKED;
-- shape: next_due_in_queues
SELECT id FROM jobs WHERE state = 'ready' AND queue = ANY ('{default,mail}') AND attempts < 5 ORDER BY run_at LIMIT 5 FOR NO KEY UPDATE SKIP LOCKED;
-- shape: claim_one
UPDATE jobs SET state = 'running', worker = 'me', attempts = attempts + 1
WHERE id = (SELECT id FROM jobs WHERE state = 'ready' AND run_at <= now() ORDER BY run_at LIMIT 1 FOR UPDATE SKIP LOCKED) RETURNING id;
-- shape: claim_batch
UPDATE jobs SET state = 'running', worker = 'me' WHERE id IN (
    SELECT id FROM jobs WHERE state = 'ready' AND queue = 'default' ORDER BY priority, run_at, id LIMIT $page FOR UPDATE SKIP LOCKED)
RETURNING id;
-- shape: claim_through_cte
WITH next AS MATERIALIZED (
    SELECT id FROM jobs WHERE state = 'ready' AND queue = 'default' AND run_at <= now() ORDER BY priority, run_at, id LIMIT $page FOR UPDATE SKIP LOCKED)
UPDATE jobs j SET state = 'running', attempts = j.attempts + 1 FROM next WHERE j.id = next.id RETURNING j.id, j.attempts;
-- shape: claim_through_array
UPDATE jobs SET worker = 'me' WHERE id = ANY (ARRAY(SELECT id FROM jobs WHERE state = 'ready' ORDER BY run_at LIMIT 5 FOR UPDATE SKIP LOCKED)) RETURNING id;
-- shape: head_of_each_queue
SELECT q.name, j.id FROM (VALUES ('default'), ('mail')) q (name), LATERAL (
    SELECT id FROM jobs WHERE state = 'ready' AND queue = q.name ORDER BY priority, run_at, id LIMIT 2) j;
-- shape: claim_by_advisory_lock
WITH candidates AS MATERIALIZED (SELECT id FROM jobs WHERE state = 'ready' ORDER BY run_at LIMIT 20)
SELECT id FROM candidates WHERE pg_try_advisory_xact_lock(id) LIMIT 1;
-- shape: pop
DELETE FROM jobs WHERE id = (SELECT id FROM jobs ORDER BY id FOR UPDATE SKIP LOCKED LIMIT 1) RETURNING id, queue;
-- shape: pop_twice
DELETE FROM jobs WHERE id IN (SELECT id FROM jobs WHERE state = 'ready' ORDER BY run_at LIMIT 5 FOR UPDATE SKIP LOCKED) RETURNING id;
DELETE FROM jobs WHERE id IN (SELECT id FROM jobs WHERE state = 'ready' ORDER BY run_at LIMIT 5 FOR UPDATE SKIP LOCKED) RETURNING id;
-- shape: enqueue_unique
INSERT INTO jobs (id, queue, state, priority, run_at, unique_key) VALUES ($new_id, 'mail', 'ready', 0, now(), $job_key)
ON CONFLICT (unique_key) WHERE state = 'ready' DO NOTHING;
-- shape: enqueue_unless_present
INSERT INTO jobs (id, queue, state, priority, run_at) SELECT $new_id, 'mail', 'ready', 0, now()
WHERE NOT EXISTS (SELECT 1 FROM jobs WHERE state = 'ready' AND unique_key = $job_key);
-- shape: complete_batch
UPDATE jobs SET state = done.state FROM unnest($users::bigint[], ARRAY['done', 'done', 'failed', 'done']) AS done (id, state) WHERE jobs.id = done.id;
-- shape: retry_later
UPDATE jobs SET attempts = attempts + 1, run_at = now() + attempts * interval '1 minute' WHERE id = $job AND state = 'ready';
-- shape: release_worker
UPDATE jobs SET worker = NULL, state = 'ready' WHERE worker = 'worker1';
-- shape: rescue_stuck
UPDATE jobs SET state = 'ready' WHERE state = 'running' AND run_at < now() - interval '1 hour' RETURNING id;
-- shape: count_running
SELECT queue, count(*) FROM jobs WHERE state = 'running' GROUP BY queue;
-- shape: oldest_due
SELECT min(run_at) FROM jobs WHERE state = 'ready';
-- shape: oldest_of_priority
SELECT min(run_at) FROM jobs WHERE state = 'ready' AND queue = 'default' AND priority = 1;
-- shape: any_due
SELECT EXISTS (SELECT FROM jobs WHERE state = 'ready' AND run_at <= now());
-- shape: capped_count
SELECT count(*) FROM (SELECT 1 FROM jobs WHERE state = 'ready' LIMIT 50) capped;
-- shape: distinct_queues
WITH RECURSIVE names AS (
    (SELECT queue FROM jobs WHERE state = 'ready' ORDER BY queue LIMIT 1)
    UNION ALL SELECT (SELECT queue FROM jobs WHERE state = 'ready' AND queue > names.queue ORDER BY queue LIMIT 1) FROM names WHERE queue IS NOT NULL)
SELECT queue FROM names WHERE queue IS NOT NULL;
-- shape: prune_by_ctid
DELETE FROM jobs WHERE ctid = ANY (ARRAY(SELECT ctid FROM jobs WHERE state = 'ready' ORDER BY run_at LIMIT $page));
-- shape: archive
WITH moved AS (DELETE FROM jobs WHERE state = 'running' RETURNING id, run_at, queue)
INSERT INTO events SELECT -id, run_at, 1, queue FROM moved;
