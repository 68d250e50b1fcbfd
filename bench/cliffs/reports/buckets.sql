-- Totals for each period.

-- shape: by_month
SELECT date_trunc('month', created), count(*), sum(total) FROM orders GROUP BY 1 ORDER BY 1;

-- shape: by_local_week
SELECT date_trunc('week', created AT TIME ZONE 'Europe/Berlin')::date, sum(total) FROM orders GROUP BY 1 ORDER BY 1;

-- shape: by_week_from_sunday
SELECT date_trunc('week', created + interval '1 day') - interval '1 day', count(*) FROM orders GROUP BY 1 ORDER BY 1;

-- shape: by_label
SELECT to_char(created, 'YYYY-MM'), status, count(*) FROM orders GROUP BY 1, 2 ORDER BY 1, 2;

-- shape: by_epoch
SELECT floor(extract(epoch FROM at) / 604800) * 604800, count(*) FROM events GROUP BY 1 ORDER BY 1;

-- shape: by_bin_in_range
SELECT date_bin('6 hours', created, '2000-01-01'), avg(total) FROM orders
WHERE created BETWEEN $moment AND $moment::timestamptz + interval '30 days' GROUP BY 1 ORDER BY 1;

-- shape: heat_map
SELECT extract(dow FROM at), extract(hour FROM at), count(*) FROM events GROUP BY 1, 2;

-- shape: histogram
SELECT width_bucket(total, 0, (SELECT max(total) FROM orders), 20), count(*) FROM orders GROUP BY 1;

-- shape: pivot
SELECT extract(year FROM shipped), sum(CASE WHEN note = 'gift' THEN total ELSE 0 END), count(*) FILTER (WHERE note IS NULL)
FROM orders GROUP BY 1;

-- shape: subtotals
SELECT extract(year FROM shipped) AS year, status, note, sum(total) FROM orders GROUP BY ROLLUP (year, status, note);

-- shape: percentiles
SELECT extract(year FROM created), percentile_disc(ARRAY[0.5, 0.9]) WITHIN GROUP (ORDER BY total) FROM orders GROUP BY 1;

-- shape: year_over_year
WITH m AS (SELECT date_trunc('month', created) AS month, sum(total) FROM orders GROUP BY 1)
SELECT a.month, a.sum - b.sum FROM m a LEFT JOIN m b ON b.month = a.month - interval '1 year';
