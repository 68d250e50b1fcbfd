-- What damaged.tar.xz was made of: release faa4cfca ran this on a new node with `--data data`, in the folder that was then archived.
-- It gave the second index the number of the first, and so the entries that the first had loaded.
CREATE TABLE parts (id int PRIMARY KEY, model int, serial int);
INSERT INTO parts SELECT n, n, 500000 + n FROM generate_series(1, 2100) n;
BEGIN;
CREATE UNIQUE INDEX ON parts (model);
ROLLBACK;
DELETE FROM parts WHERE id > 900;
CREATE UNIQUE INDEX ON parts (serial);
ANALYZE parts;
\set backup `pwd`/backup
BACKUP DATABASE postgres TO :'backup';
