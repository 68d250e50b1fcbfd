-- Cohorts, funnels and segments.

-- shape: retention
WITH f AS (SELECT buyer_id, date_trunc('quarter', min(created)) AS cohort FROM orders GROUP BY 1)
SELECT cohort, date_trunc('quarter', created), count(DISTINCT buyer_id) FROM f JOIN orders USING (buyer_id) GROUP BY 1, 2;

-- shape: new_and_returning
SELECT date_trunc('year', created), EXISTS (SELECT FROM orders p WHERE p.buyer_id = o.buyer_id AND p.created < o.created), count(*)
FROM orders o GROUP BY 1, 2;

-- shape: churned
SELECT count(*) FROM (SELECT buyer_id FROM orders WHERE created < $moment EXCEPT SELECT user_id FROM events WHERE kind = 'login') c;

-- shape: never_logged_in
SELECT count(*) FROM users WHERE id NOT IN (SELECT user_id FROM events WHERE kind = 'login');

-- shape: funnel_by_joins
SELECT count(DISTINCT v.user_id), count(DISTINCT o.buyer_id), count(DISTINCT i.order_id) FROM events v
LEFT JOIN orders o ON o.buyer_id = v.user_id AND o.created > v.at LEFT JOIN items i ON i.order_id = o.id WHERE v.kind = 'view';

-- shape: funnel_by_lateral
SELECT count(*), count(o.created) FROM (SELECT user_id, min(at) AS at FROM events WHERE kind = 'login' GROUP BY 1) l
LEFT JOIN LATERAL (SELECT created FROM orders WHERE buyer_id = user_id AND created > at ORDER BY created LIMIT 1) o ON true;

-- shape: funnel_by_filters
SELECT count(seen), count(*) FILTER (WHERE bought > seen)
FROM (SELECT min(at) FILTER (WHERE kind = 'view') AS seen, max(at) FILTER (WHERE kind = 'order') AS bought FROM activity GROUP BY user_id) u;

-- shape: paths
SELECT path, count(*) FROM (SELECT string_agg(kind, '>' ORDER BY at, kind) AS path FROM activity GROUP BY user_id) p GROUP BY 1;

-- shape: recency_and_value
SELECT r, m, count(*) FROM (SELECT ntile(5) OVER (ORDER BY max(created)) AS r, ntile(5) OVER (ORDER BY sum(total), buyer_id) AS m
    FROM orders GROUP BY buyer_id) s GROUP BY 1, 2;

-- shape: bought_together
SELECT a.product_id, b.product_id, count(*) FROM items a JOIN items b ON a.order_id = b.order_id AND a.product_id < b.product_id
GROUP BY 1, 2 ORDER BY 3 DESC, 1, 2 LIMIT $page;

-- shape: above_own_average
SELECT count(*) FROM orders o WHERE total > (SELECT avg(total) FROM orders WHERE buyer_id = o.buyer_id);

-- shape: depth_of_managers
WITH RECURSIVE t AS (SELECT id, 0 AS depth FROM users WHERE manager_id IS NULL UNION ALL SELECT u.id, depth + 1 FROM users u JOIN t ON manager_id = t.id)
SELECT depth, count(*) FROM t GROUP BY 1;
