\set member random(1, 200000)
\set thread random_zipfian(1, 200, 1.1)
BEGIN;
UPDATE members SET karma = karma + 1, seen = now() WHERE id = :member;
SELECT karma FROM members WHERE id = :member;
UPDATE threads SET replies = replies + 1 WHERE id = :thread;
\if :member % 2 = 0
INSERT INTO posts (thread, author, body) VALUES (:thread, :member, 'I agree.') RETURNING id;
\elif :member % 4 = 1
INSERT INTO bookmarks VALUES (:member, :thread, 1) ON CONFLICT (member, thread) DO UPDATE SET visits = bookmarks.visits + 1;
\else
DELETE FROM bookmarks WHERE member = :member - 2 AND thread = :thread;
\endif
INSERT INTO events VALUES (now(), :member, 'reply');
COMMIT;
