\set member random(1, 200000)
\set thread random(1, 200)
SELECT name, karma FROM members WHERE id = :member;
SELECT title, replies FROM threads WHERE id = :thread;
SELECT p.body, m.name FROM posts p JOIN members m ON m.id = p.author WHERE p.thread = :thread ORDER BY p.id DESC LIMIT 3;
