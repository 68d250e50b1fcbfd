setup { CREATE TABLE stock (id int PRIMARY KEY, n int); INSERT INTO stock VALUES (1, 0); }
teardown { DROP TABLE stock; }

session one
setup { BEGIN; }
step add { UPDATE stock SET n = n + 1; }
step commit { COMMIT; }

session other
step double { UPDATE stock SET n = n * 2 RETURNING n; }
step widen { ALTER TABLE stock ADD COLUMN note text; }

permutation add double commit
permutation add widen commit
