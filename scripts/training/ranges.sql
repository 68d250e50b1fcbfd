-- Short scans and a queue's statements, as a script for pgbench.
\set first random(1, 100000)
BEGIN;
SELECT aid, filler FROM pgbench_accounts WHERE aid BETWEEN :first AND :first + 30 ORDER BY abalance;
SELECT count(*), sum(abalance) FROM pgbench_accounts WHERE aid BETWEEN :first AND :first + 30;
DELETE FROM pgbench_accounts
WHERE aid = (SELECT aid FROM pgbench_accounts WHERE aid > 250000 ORDER BY aid LIMIT 1 FOR UPDATE SKIP LOCKED) RETURNING bid;
COMMIT;
