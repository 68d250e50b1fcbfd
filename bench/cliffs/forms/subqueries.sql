-- Subqueries over the orders of a customer.

-- shape: exists
SELECT {= count(*)} FROM {customers} c WHERE EXISTS (SELECT FROM {orders} o WHERE o.key = c.key AND o.day > c.since);

-- shape: in_region
SELECT {= sum(amount)} FROM {orders} o WHERE key IN (SELECT key FROM {customers} c WHERE region = 3);

-- shape: page_with_counts
SELECT {= c.n}, (SELECT count(*) FROM {orders} o WHERE o.key = c.key) FROM {customers} c ORDER BY c.since DESC, c.n LIMIT 25;

-- shape: totals
SELECT {= max((SELECT sum(amount * 2) FROM {orders} o WHERE o.key = c.key))} FROM {customers} c;

-- shape: lists
SELECT {= sum(json_array_length(days))} FROM (
    SELECT (SELECT json_agg(day) FROM {orders} o WHERE o.key = c.key AND o.day > c.since) AS days FROM {customers} c) lists;

-- shape: previous_order
SELECT {= sum(day - (SELECT day FROM {orders} p WHERE p.key = o.key AND p.day < o.day ORDER BY day DESC LIMIT 1))} FROM {orders} o;

-- shape: last_three
SELECT {= sum(o.day)} FROM {customers} c, LATERAL (SELECT day FROM {orders} o WHERE o.key = c.key ORDER BY day DESC LIMIT 3) o;

-- shape: above_average
SELECT {= count(*)} FROM {orders} o WHERE day < 5 AND amount > (SELECT avg(amount) FROM {orders} p WHERE p.key = o.key);
