SELECT count(*) FROM clicks;

SELECT count(*) FROM clicks WHERE campaign > 0;

SELECT sum(seconds), avg(width), max(revenue), min(day), max(day) FROM clicks;

SELECT count(DISTINCT visitor) FROM clicks;

SELECT count(DISTINCT phrase) FROM clicks;

SELECT campaign, count(*), sum(revenue) FROM clicks WHERE campaign > 0 GROUP BY 1 ORDER BY 2 DESC, 1;

SELECT region, count(DISTINCT visitor) FROM clicks GROUP BY 1 ORDER BY 2 DESC, 1 LIMIT 20;

SELECT site, count(*), avg(width), count(DISTINCT address) FROM clicks GROUP BY 1 ORDER BY 2 DESC, 1 LIMIT 20;

SELECT device, count(DISTINCT visitor) FROM clicks WHERE device <> '' GROUP BY 1 ORDER BY 2 DESC, 1 LIMIT 20;

SELECT phrase, count(*) FROM clicks WHERE phrase <> '' GROUP BY 1 ORDER BY 2 DESC, 1 LIMIT 20;

SELECT visitor, count(*) FROM clicks GROUP BY 1 ORDER BY 2 DESC, 1 LIMIT 20;

SELECT visitor, extract(hour FROM seen), phrase, count(*) FROM clicks GROUP BY 1, 2, 3 ORDER BY 4 DESC, 1, 2, 3 LIMIT 20;

SELECT count(*), min(seen) FROM clicks WHERE address BETWEEN 500000000 AND 500100000;

SELECT count(*) FROM clicks WHERE url LIKE '%shop%';

SELECT device, min(url), max(title), count(*) FROM clicks WHERE title ILIKE '%AB1%' GROUP BY 1 ORDER BY 4 DESC, 1 LIMIT 20;

SELECT seen, visitor, url, title, referrer FROM clicks WHERE url LIKE '%shop%' ORDER BY seconds DESC, 1, 2 LIMIT 20;

SELECT phrase FROM clicks WHERE phrase <> '' ORDER BY phrase LIMIT 20;

SELECT site, avg(length(url)), count(*) FROM clicks GROUP BY 1 HAVING count(*) > 10000 ORDER BY 2 DESC, 1 LIMIT 20;

SELECT split_part(referrer, '/', 3), count(*), min(referrer) FROM clicks WHERE referrer IS NOT NULL
GROUP BY 1 ORDER BY 2 DESC, 1 LIMIT 20;

SELECT regexp_replace(referrer, '^https://www\.([^/]+)/.*$', '\1'), count(*) FROM clicks WHERE is_reload
GROUP BY 1 ORDER BY 2 DESC, 1 LIMIT 20;

SELECT sum(width + 1), sum(width * 2), sum(region - site), sum(region % 7), sum(seconds * 2) FROM clicks;

SELECT address, region, count(*), avg(width) FROM clicks GROUP BY 1, 2 ORDER BY 3 DESC, 1, 2 LIMIT 20;

SELECT url, count(*) FROM clicks GROUP BY 1 ORDER BY 2 DESC, 1 LIMIT 20;

SELECT title, count(*) FROM clicks WHERE site = 7 AND day BETWEEN '2025-03-05' AND '2025-03-25' AND NOT is_reload
GROUP BY 1 ORDER BY 2 DESC, 1 LIMIT 20 OFFSET 100;

SELECT date_trunc('hour', seen), count(*), sum(revenue) FILTER (WHERE campaign > 0) FROM clicks GROUP BY 1 ORDER BY 1;

SELECT CASE WHEN width < 800 THEN 'narrow' ELSE 'wide' END, upper(substring(title FROM 7 FOR 1)), sum(coalesce(revenue, 0))
FROM clicks GROUP BY 1, 2 ORDER BY 1, 2;

SELECT day, round(sum(revenue / width), 2) FROM clicks GROUP BY 1 ORDER BY 1;

SELECT to_char(day, 'YYYY-MM-DD'), count(*), sum(count(*)) OVER (ORDER BY to_char(day, 'YYYY-MM-DD')) FROM clicks GROUP BY 1 ORDER BY 1;
