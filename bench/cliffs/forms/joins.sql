-- Joins of customers and orders. forms.py explains the braces.

-- shape: one_customer
SELECT {= o.id}, o.amount FROM {{customers} c | {orders} o} WHERE o.key = c.key AND c.n = 17 ORDER BY o.day, o.id LIMIT 20;

-- shape: newest_page
SELECT {= o.id}, c.n FROM {{orders} o | {customers} c} WHERE o.key = c.key ORDER BY o.day DESC, o.id LIMIT 20;

-- shape: largest_orders
SELECT {= o.id}, c.region FROM {{orders} o | {customers} c} WHERE o.key = c.key ORDER BY o.amount DESC, o.id LIMIT 10;

-- shape: one_week
SELECT c.region, {= sum(o.amount)} FROM {{customers} c | {orders} o} WHERE o.key = c.key AND o.day BETWEEN 500 AND 506 GROUP BY 1;

-- shape: by_region
SELECT c.region, {= count(*)}, sum(o.amount) FROM {{customers} c | {orders} o} WHERE o.key = c.key GROUP BY 1;

-- shape: returning_customers
SELECT {= count(*)} FROM {{orders} a | {customers} c | {orders} b}
WHERE a.key = c.key AND b.key = c.key AND a.day < 20 AND b.day BETWEEN 300 AND 340 AND c.region < 10;

-- shape: periods
WITH sums AS (SELECT key, day / 250 AS period, sum(amount) AS amount FROM {orders} o GROUP BY 1, 2)
SELECT {= count(*)} FROM {sums a | sums b | sums c | sums d} WHERE b.key = a.key AND c.key = a.key AND d.key = a.key
AND a.period = 0 AND b.period = 1 AND c.period = 2 AND d.period = 3 AND b.amount - a.amount > d.amount - c.amount;

-- shape: without_orders
SELECT c.region, {= count(*)} FROM {customers} c LEFT JOIN {orders} o ON o.key = c.key AND o.day > 900 WHERE o.id IS NULL GROUP BY 1;
