SELECT sold, customer, basket, channel, amount FROM sales ORDER BY amount DESC, sold LIMIT 100;

SELECT sold, delivered, coupon, kilos FROM sales WHERE channel = 'web' ORDER BY sold DESC LIMIT 50;

SELECT coupon, sold FROM sales WHERE coupon IS NOT NULL ORDER BY coupon, sold LIMIT 50 OFFSET 1000;

SELECT name, sold, amount - cost * quantity AS margin FROM sales JOIN products p ON p.id = product ORDER BY margin DESC, sold LIMIT 20;

SELECT kilos, sold FROM sales ORDER BY kilos, sold LIMIT 10 OFFSET 200000;

SELECT email FROM customers ORDER BY country, email DESC LIMIT 10 OFFSET 20000;

SELECT sum(amount) FROM (SELECT amount, row_number() OVER (PARTITION BY customer ORDER BY sold DESC) AS n FROM sales) r WHERE n <= 3;

SELECT store, sum(place) FROM (SELECT store, rank() OVER (PARTITION BY store ORDER BY amount DESC) AS place FROM sales) r GROUP BY 1 ORDER BY 1;

SELECT max(so_far), min(so_far) FROM (SELECT sum(amount) OVER (PARTITION BY product ORDER BY sold) AS so_far FROM sales) r;

SELECT max(mean) FROM (SELECT avg(kilos) OVER (PARTITION BY store ORDER BY sold ROWS 7 PRECEDING) AS mean FROM sales) r;

SELECT count(*) FROM (SELECT day - lag(day) OVER (PARTITION BY customer ORDER BY sold) AS gap FROM sales) r WHERE gap > 90;

SELECT count(*) FROM (SELECT amount, max(amount) OVER (PARTITION BY basket) AS most FROM sales) r WHERE amount = most;

SELECT tenth, sum(spent) FROM (SELECT sum(amount) AS spent, ntile(10) OVER (ORDER BY sum(amount)) AS tenth FROM sales GROUP BY customer) r
GROUP BY 1 ORDER BY 1;

SELECT origin, sum(quantity) FROM (SELECT quantity, first_value(channel) OVER (PARTITION BY customer ORDER BY sold) AS origin FROM sales) r
GROUP BY 1 ORDER BY 1;

SELECT category, brand, round(100 * sum(amount) / sum(sum(amount)) OVER (PARTITION BY category), 2)
FROM sales JOIN products p ON p.id = product GROUP BY 1, 2 ORDER BY 1, 2;

SELECT region, city, sum(amount), count(*) FROM sales JOIN stores s ON s.id = store GROUP BY ROLLUP (region, city) ORDER BY 1, 2;

SELECT channel, is_returned, quantity, avg(amount), max(kilos) FROM sales GROUP BY CUBE (channel, is_returned, quantity) ORDER BY 1, 2, 3;

SELECT grouping(category, country), category, country, sum(quantity) FROM sales JOIN products p ON p.id = product JOIN customers c ON c.id = customer
GROUP BY GROUPING SETS (category, country, ()) ORDER BY 1, 2, 3;

SELECT channel, count(DISTINCT customer) FROM sales GROUP BY ROLLUP (channel) ORDER BY 1;

SELECT store, percentile_cont(0.5) WITHIN GROUP (ORDER BY kilos) FROM sales GROUP BY 1 ORDER BY 1;

SELECT channel, percentile_disc(ARRAY[0.5, 0.9, 0.99]) WITHIN GROUP (ORDER BY amount) FROM sales GROUP BY 1 ORDER BY 1;

SELECT percentile_cont(0.95) WITHIN GROUP (ORDER BY amount) FROM sales;

SELECT store, mode() WITHIN GROUP (ORDER BY product) FROM sales GROUP BY 1 ORDER BY 1;

SELECT channel, count(DISTINCT basket), count(DISTINCT product), count(DISTINCT coupon) FROM sales GROUP BY 1 ORDER BY 1;

SELECT store, string_agg(DISTINCT channel, ',' ORDER BY channel), sum(DISTINCT quantity) FROM sales GROUP BY 1 ORDER BY 1;

SELECT channel, round(stddev(amount), 2), round(corr(kilos, quantity)::numeric, 3), bool_or(is_returned) FROM sales GROUP BY 1 ORDER BY 1;

SELECT sum(amount) FROM (SELECT DISTINCT ON (customer) amount FROM sales ORDER BY customer, sold DESC) latest;

SELECT count(*) FROM (SELECT customer FROM sales WHERE channel = 'web' INTERSECT SELECT customer FROM sales WHERE channel = 'store') c;

SELECT count(*) FROM (SELECT product, store FROM sales WHERE day < '2024-01-01' EXCEPT SELECT product, store FROM sales WHERE day >= '2025-01-01') c;

SELECT count(*) FROM (SELECT basket FROM sales WHERE is_returned UNION SELECT basket FROM sales WHERE coupon IS NOT NULL) b;

SELECT count(*) FROM (SELECT product FROM sales WHERE channel = 'app' EXCEPT ALL SELECT product FROM sales WHERE channel = 'phone') p;

SELECT date_trunc('month', sold), channel, sum(amount) FROM sales GROUP BY 1, 2 ORDER BY 1, 2;

SELECT extract(dow FROM day), extract(hour FROM sold AT TIME ZONE 'America/Chicago'), count(*) FROM sales GROUP BY 1, 2 ORDER BY 1, 2;

SELECT to_char(delivered, 'YYYY-MM-DD'), count(*) FROM sales GROUP BY 1 ORDER BY 2 DESC, 1 LIMIT 20;

SELECT channel, max(delivered - day), count(*) FILTER (WHERE delivered > day + interval '3 days') FROM sales GROUP BY 1 ORDER BY 1;

SELECT upper(split_part(coupon, '-', 1)), sum(amount) FROM sales WHERE coupon LIKE '%-1%' GROUP BY 1 ORDER BY 2 DESC, 1 LIMIT 20;

SELECT channel || '/' || coalesce(left(coupon, 1), 'none'), count(*) FROM sales GROUP BY 1 ORDER BY 1;

SELECT regexp_replace(email, '^.*@', ''), count(*), max(length(replace(email, '.', ''))) FROM customers GROUP BY 1 ORDER BY 1;

SELECT profile ->> 'tier', profile -> 'device' ->> 'os', sum((profile ->> 'points')::int) FROM customers GROUP BY 1, 2 ORDER BY 1, 2;

SELECT profile -> 'likes' ->> 1, sum(amount) FROM sales JOIN customers c ON c.id = customer WHERE (profile ->> 'tier') = 'tier 2' GROUP BY 1 ORDER BY 1;

SELECT floor(amount / 100), sum(CASE WHEN is_returned THEN -quantity ELSE quantity END), sum(round(kilos)) FROM sales GROUP BY 1 ORDER BY 1;

WITH yearly AS (SELECT customer, extract(year FROM day) AS y, sum(amount) AS spent FROM sales GROUP BY 1, 2)
SELECT count(a.y), count(b.y), count(*) FILTER (WHERE b.spent > a.spent)
FROM (SELECT * FROM yearly WHERE y = 2023) a FULL JOIN (SELECT * FROM yearly WHERE y = 2024) b USING (customer);

SELECT country, count(*) FROM customers c
WHERE born > '1980-01-01' AND NOT EXISTS (SELECT 1 FROM sales WHERE customer = c.id AND is_returned) GROUP BY 1 ORDER BY 1;

SELECT low, count(*) FROM sales JOIN generate_series(0, 450, 50) bands (low) ON kilos >= low AND kilos < low + 50 GROUP BY 1 ORDER BY 1;
