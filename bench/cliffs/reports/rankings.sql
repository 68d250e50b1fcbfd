-- Running totals, and the first rows of each group.

-- shape: running_total
SELECT max(so_far) FROM (SELECT sum(total) OVER (ORDER BY created) AS so_far FROM orders) r;

-- shape: running_total_by_join
WITH m AS (SELECT date_trunc('month', created) AS month, sum(total) FROM orders GROUP BY 1)
SELECT a.month, sum(b.sum) FROM m a JOIN m b ON b.month <= a.month GROUP BY 1;

-- shape: moving_average
SELECT shipped, avg(sum(total)) OVER (ORDER BY shipped ROWS 6 PRECEDING) FROM orders GROUP BY 1 ORDER BY 1 DESC LIMIT 100;

-- shape: moving_by_time
SELECT max(week) FROM (SELECT sum(total) OVER (ORDER BY created RANGE interval '7 days' PRECEDING) AS week FROM orders) w;

-- shape: share_of_total
SELECT team_id, round(100 * sum(total) / sum(sum(total)) OVER (), 4) FROM orders JOIN users u ON u.id = buyer_id
GROUP BY 1 ORDER BY 2 DESC, 1 LIMIT $page;

-- shape: sessions
SELECT count(*) FILTER (WHERE gap IS NULL OR gap > '30 days') FROM (SELECT at - lag(at) OVER (PARTITION BY user_id ORDER BY at) AS gap FROM activity) g;

-- shape: streaks
SELECT max(n) FROM (SELECT count(*) AS n FROM (SELECT id - row_number() OVER (ORDER BY id) AS run FROM orders WHERE note IS NULL) r GROUP BY run) s;

-- shape: top_by_row_number
SELECT sum(total) FROM (SELECT total, row_number() OVER (PARTITION BY buyer_id ORDER BY total DESC) AS n FROM orders) r WHERE n <= 2;

-- shape: top_by_lateral
SELECT sum(total) FROM users u, LATERAL (SELECT total FROM orders WHERE buyer_id = u.id ORDER BY created DESC LIMIT 2) o;

-- shape: latest_by_distinct_on
SELECT sum(total) FROM (SELECT DISTINCT ON (buyer_id) total FROM orders ORDER BY buyer_id, created DESC) l;

-- shape: latest_by_anti_join
SELECT sum(a.total) FROM orders a LEFT JOIN orders b ON b.buyer_id = a.buyer_id AND b.created > a.created WHERE b.id IS NULL;

-- shape: top_and_others
SELECT CASE WHEN seller_id IN (SELECT seller_id FROM orders GROUP BY 1 ORDER BY sum(total) DESC, 1 LIMIT 5) THEN seller_id END, sum(total)
FROM orders GROUP BY 1;

-- shape: page_with_count
SELECT id, email, count(*) OVER () FROM purchases ORDER BY total DESC, id LIMIT $page OFFSET $skip;
