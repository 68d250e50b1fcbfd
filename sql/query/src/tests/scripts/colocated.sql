CREATE TABLE customers (id bigint PRIMARY KEY, name text) WITH (shards = 4, shard_by = 'hash')
;
CREATE TABLE orders (customer int, id int, total numeric, PRIMARY KEY (customer, id)) WITH (colocate_with = customers)
;
CREATE TABLE lines (c smallint, o int, n int, item text, PRIMARY KEY (c, o, n)) WITH (colocate_with = customers)
;
INSERT INTO customers VALUES (1, 'one'), (2, 'two'), (3, 'three'), (4, 'four'), (5, 'five'), (6, 'six'), (7, 'seven'), (8, 'eight'), (9, 'nine'), (10, 'ten')
;
INSERT INTO orders VALUES (1, 1, 10), (1, 2, 20), (2, 1, 5), (3, 1, 7.5), (3, 2, 1), (3, 3, 2), (5, 1, 100), (7, 1, 9), (8, 1, 3), (8, 2, 4), (10, 1, 6), (11, 1, 77), (12, 1, 78)
;
INSERT INTO lines VALUES (1, 1, 1, 'a'), (1, 1, 2, 'b'), (1, 2, 1, 'c'), (2, 1, 1, 'd'), (3, 3, 1, 'e'), (5, 1, 1, 'f'), (5, 1, 2, 'g'), (8, 2, 1, 'h'), (13, 1, 1, 'i')
;
SELECT * FROM customers c JOIN orders o ON o.customer = c.id
;
SELECT * FROM customers c LEFT JOIN orders o ON o.customer = c.id
;
SELECT * FROM customers c RIGHT JOIN orders o ON o.customer = c.id
;
SELECT * FROM customers c FULL JOIN orders o ON o.customer = c.id
;
SELECT * FROM customers c WHERE EXISTS (SELECT FROM orders o WHERE o.customer = c.id AND o.total > 5)
;
SELECT * FROM customers c WHERE NOT EXISTS (SELECT FROM orders o WHERE o.customer = c.id)
;
SELECT count(*), sum(total) FROM customers c JOIN orders o ON o.customer = c.id
;
SELECT c.name, count(*), sum(o.total) FROM customers c JOIN orders o ON o.customer = c.id GROUP BY c.name
;
SELECT * FROM customers c JOIN orders o ON o.customer = c.id JOIN lines l ON l.c = o.customer AND l.o = o.id
;
SELECT * FROM customers c LEFT JOIN orders o ON o.customer = c.id LEFT JOIN lines l ON l.c = o.customer AND l.o = o.id
;
SELECT * FROM orders o JOIN lines l ON l.c = o.customer AND l.o = o.id WHERE o.customer = 3
;
SELECT * FROM customers c LEFT JOIN orders o ON o.customer = c.id WHERE c.id IN (4, 8)
;
SELECT * FROM customers c RIGHT JOIN orders o ON o.customer = c.id AND c.id = 8
;
--ordered
SELECT c.id, o.id, o.total FROM customers c JOIN orders o ON o.customer = c.id ORDER BY o.total DESC LIMIT 3
;
SELECT * FROM orders o JOIN lines l ON l.o = o.id
;
SELECT * FROM orders o JOIN lines l ON l.c = o.id
;
SELECT * FROM customers c FULL JOIN (SELECT customer + 1 AS next, total FROM orders) o ON o.next = c.id
;
SELECT * FROM orders WHERE customer BETWEEN 3 AND 8
;
SELECT * FROM orders WHERE customer > 7 AND id = 1
;
SELECT * FROM lines WHERE c IN (1, 5) AND o = 1
