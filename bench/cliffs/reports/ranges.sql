-- Calendars, bands and as-of lookups: joins without a plain equality.

-- shape: calendar_by_range
SELECT d, count(o.id) FROM generate_series($moment::timestamptz, $moment::timestamptz + interval '90 days', '1 day') d
LEFT JOIN orders o ON o.created >= d AND o.created < d + interval '1 day' GROUP BY 1;

-- shape: calendar_by_cast
SELECT d, count(o.id) FROM generate_series($moment::timestamptz, $moment::timestamptz + interval '90 days', '1 day') d
LEFT JOIN orders o ON o.created::date = d::date GROUP BY 1;

-- shape: calendar_by_subquery
SELECT d, (SELECT sum(total) FROM orders WHERE created >= d AND created < d + interval '1 day')
FROM generate_series($moment::timestamptz, $moment::timestamptz + interval '90 days', '1 day') d;

-- shape: calendar_with_series
SELECT d, k.kind, coalesce(n, 0) FROM generate_series($moment::timestamptz, $moment::timestamptz + interval '90 days', '1 day') d
CROSS JOIN (SELECT DISTINCT kind FROM events) k
LEFT JOIN (SELECT at::date AS day, kind, count(*) AS n FROM events GROUP BY 1, 2) e ON e.day = d::date AND e.kind = k.kind;

-- shape: weekly_active_users
SELECT d, count(DISTINCT buyer_id) FROM generate_series($moment::timestamptz, $moment::timestamptz + interval '90 days', '1 day') d
JOIN orders ON created BETWEEN d - interval '7 days' AND d GROUP BY 1;

-- shape: days_without_gifts
SELECT d FROM generate_series($moment::timestamptz, $moment::timestamptz + interval '90 days', '1 day') d
WHERE NOT EXISTS (SELECT FROM orders WHERE note = 'gift' AND created >= d AND created < d + interval '1 hour');

-- shape: open_on_each_day
SELECT d, count(*) FROM generate_series($moment::timestamptz, $moment::timestamptz + interval '90 days', '1 day') d
JOIN orders ON created <= d AND shipped >= d::date GROUP BY 1;

-- shape: price_bands
SELECT band, count(*) FROM orders JOIN (VALUES ('low', 0, 100), ('middle', 100, 2000), ('high', 2000, 1e9)) b (band, low, high)
ON total >= low AND total < high GROUP BY 1;

-- shape: bands_as_ranges
SELECT band, count(*) FROM orders JOIN (SELECT numrange(n, n + 500) AS band FROM generate_series(0, 2000, 500) n) b ON band @> total GROUP BY 1;

-- shape: events_around_orders
SELECT count(*) FROM orders o JOIN events e ON e.at BETWEEN o.created - interval '1 hour' AND o.created + interval '1 hour'
WHERE o.note = 'gift';

-- shape: as_of_by_lateral
SELECT sum(o.total) FROM events e, LATERAL (SELECT total FROM orders WHERE created <= e.at ORDER BY created DESC LIMIT 1) o
WHERE e.kind = 'login';

-- shape: as_of_for_each_user
SELECT sum((SELECT total FROM orders WHERE buyer_id = e.user_id AND created <= e.at ORDER BY created DESC LIMIT 1))
FROM events e WHERE e.kind = 'login';

-- shape: as_of_by_max
SELECT max(e.at - (SELECT max(created) FROM orders WHERE buyer_id = e.user_id AND created < e.at)) FROM events e WHERE e.kind = 'login';

-- shape: as_of_by_validity
WITH v AS (SELECT buyer_id, total, created, lead(created, 1, 'infinity') OVER (PARTITION BY buyer_id ORDER BY created) AS until FROM orders)
SELECT sum(total) FROM events e JOIN v ON buyer_id = user_id AND at >= created AND at < until;

-- shape: key_from_two_tables
SELECT count(*) FROM items i JOIN orders o ON o.id = i.order_id JOIN users u ON u.id = o.buyer_id + i.quantity;
