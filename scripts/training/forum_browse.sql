\set first random(1, 199000)
BEGIN;
SELECT id, name FROM members WHERE id BETWEEN :first AND :first + 30 ORDER BY karma;
SELECT count(*), sum(karma) FROM members WHERE id BETWEEN :first AND :first + 30;
INSERT INTO letters (member) VALUES (:first), (:first + 1);
DELETE FROM letters WHERE id IN (SELECT id FROM letters ORDER BY id LIMIT 2 FOR UPDATE SKIP LOCKED) RETURNING member;
COMMIT;
