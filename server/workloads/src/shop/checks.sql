-- an order's total is that of its items
SELECT count(*) FROM orders o
FULL JOIN (SELECT tenant, order_id AS id, sum(quantity * price) AS found FROM order_items GROUP BY 1, 2) i USING (tenant, id)
WHERE total IS DISTINCT FROM found;
-- a product has sold what was ordered
SELECT count(*) FROM products p
FULL JOIN (SELECT tenant, product AS id, sum(quantity) AS found FROM order_items GROUP BY 1, 2) i USING (tenant, id)
WHERE sold IS DISTINCT FROM found;
-- customers have spent the totals of their orders
SELECT count(*) FROM customers c
FULL JOIN (SELECT tenant, customer AS id, sum(total) AS found FROM orders GROUP BY 1, 2) o USING (tenant, id)
WHERE spent IS DISTINCT FROM found;
-- an order is either shipped or waiting for it
SELECT count(*) FROM orders o LEFT JOIN shipments s ON s.tenant = o.tenant AND s.order_id = o.id
WHERE (shipped IS NULL) = (s.order_id IS NULL);
