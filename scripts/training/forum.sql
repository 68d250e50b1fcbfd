-- The tables of forum_read.sql, forum_write.sql and forum_browse.sql.
CREATE TABLE members (id int PRIMARY KEY, name text NOT NULL UNIQUE, karma int NOT NULL DEFAULT 0, seen timestamptz);
CREATE TABLE threads (id int PRIMARY KEY, title varchar(80), replies int NOT NULL DEFAULT 0) WITH (shards = :shards);
CREATE TABLE posts (id bigserial PRIMARY KEY, thread int NOT NULL REFERENCES threads, author int NOT NULL, body text);
CREATE INDEX ON posts (thread, id);
CREATE TABLE bookmarks (member int, thread int, visits int, PRIMARY KEY (member, thread));
CREATE TABLE events (at timestamp, member int, kind text);
CREATE TABLE letters (id bigserial PRIMARY KEY, member int NOT NULL);
INSERT INTO members SELECT n, 'member ' || n FROM generate_series(1, 200000) n;
INSERT INTO threads SELECT n, md5(n::text) FROM generate_series(1, 200) n;
VACUUM ANALYZE;
