-- What the enumeration pairs: see docs/simulation.md. One statement a line. $who is 7 in one session and 8 in the other.
-- An operation that only locks then counts the log, so that two holders of one lock leave a trace.

[setup]
CREATE ROLE reader
CREATE TABLE padding (n int)
CREATE SEQUENCE numbers

[reset]
DROP TABLE IF EXISTS children, parents, log
CREATE TABLE parents (id int PRIMARY KEY, n int, code text UNIQUE DEFERRABLE, during int4range, EXCLUDE USING gist (during WITH &&))
CREATE TABLE children (id int PRIMARY KEY, parent int REFERENCES parents DEFERRABLE)
CREATE TABLE log (n int)
INSERT INTO parents VALUES (1, 100, 'a', '[1,5)'), (2, 100, 'b', '[10,15)')
INSERT INTO children VALUES (1, 2)
GRANT SELECT ON parents TO reader
DELETE FROM padding
ALTER SEQUENCE numbers RESTART 1

[warm up]
SELECT * FROM parents
SELECT nextval('numbers') >= 1000

[state]
SELECT id, n, code, during::text FROM parents ORDER BY id
SELECT * FROM children ORDER BY id
SELECT n, pg_typeof(n)::text FROM log ORDER BY n
SELECT count(*) FROM padding
SELECT has_table_privilege('reader', 'parents', 'SELECT')
SELECT nextval('numbers') >= 1000

[for update]
SELECT n FROM parents WHERE id = 1 FOR UPDATE
INSERT INTO log SELECT count(*) FROM log

[for share]
SELECT n FROM parents WHERE id = 1 FOR SHARE
SELECT n FROM parents WHERE id = 1

[for key share]
SELECT n FROM parents WHERE id = 1 FOR KEY SHARE
SELECT id FROM parents WHERE id = 1

[update]
UPDATE parents SET n = n + $who WHERE id = 1 RETURNING n

[delete]
DELETE FROM parents WHERE id = 1 RETURNING n

[change key]
UPDATE parents SET id = $who WHERE id = 1 RETURNING n

[insert child]
INSERT INTO children VALUES ($who, 1)

[insert unique]
INSERT INTO parents VALUES ($who, 5, 'c', 'empty')

[upsert]
INSERT INTO parents VALUES (3, $who, NULL, 'empty') ON CONFLICT (id) DO UPDATE SET n = parents.n + excluded.n RETURNING n

[insert range]
INSERT INTO parents VALUES ($who, 5, NULL, int4range(10 + $who, 25))

[read]
SELECT id, n FROM parents ORDER BY id
SELECT count(*) FROM children, parents

[read as role]
SET LOCAL ROLE reader; SELECT count(*) FROM parents; RESET ROLE

[lock table]
LOCK parents IN SHARE ROW EXCLUSIVE MODE
INSERT INTO log SELECT sum(n) + (SELECT count(*) FROM log) FROM parents

[advisory lock]
SELECT pg_advisory_xact_lock(1)::text
INSERT INTO log SELECT count(*) FROM log

[truncate]
TRUNCATE parents, children

[rewrite]
ALTER TABLE parents ALTER n TYPE real USING n + 0.5

[replace]
DROP TABLE log; CREATE TABLE log (n real)

[add check]
ALTER TABLE parents ADD CHECK (n = 100)

[revoke]
REVOKE SELECT ON parents FROM reader

[nextval]
SELECT nextval('numbers') >= 1000

[setval]
SELECT setval('numbers', 1000)

[restart]
ALTER SEQUENCE numbers RESTART 1000
