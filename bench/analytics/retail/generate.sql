-- For DuckDB. Three years of sales. Weights are eighths, so that their sums do not depend on the order of the rows.
CREATE MACRO pick(n, salt, kinds) AS (hash(n::bigint * 31 + salt) % kinds::ubigint)::int;
CREATE MACRO word(k) AS substr(md5(k::text), 1, 4 + k % 6);
INSERT INTO stores SELECT n, 'region ' || n % 8, 'city ' || n % 40 FROM range(120) t(n);
INSERT INTO products SELECT n, 'category ' || n % 12, 'brand ' || n % 300, word(n) || ' ' || word(n % 90), pick(n, 1, 5000) / 100 FROM range(20000) t(n);
INSERT INTO customers
SELECT n, word(n) || '.' || n || '@' || word(pick(n, 2, 50)) || '.example', chr(65 + pick(n, 3, 5)) || chr(65 + pick(n, 4, 5)),
       if(n % 9 > 0, date '1950-01-01' + pick(n, 5, 20000), NULL),
       to_json({tier: 'tier ' || pick(n, 6, 4), points: pick(n, 7, 9000), device: {os: 'os ' || pick(n, 8, 6)}, likes: [word(n % 30), word(n % 7)]})
FROM range(getvariable('rows') // 10) t(n);
INSERT INTO sales
SELECT n, sold, sold::date, if(n % 11 > 0, sold + to_minutes(pick(n, 9, 9000)), NULL), pick(n // 3, 10, 120),
       pick(n, 11, 1 + pick(n, 12, 20000)), pick(n // 3, 13, getvariable('rows') // 10), md5((n // 3)::text)::uuid,
       ['store', 'web', 'app', 'phone'][1 + pick(n // 3, 14, 4)], if(pick(n, 15, 4) = 0, word(pick(n, 16, 400)) || '-' || pick(n, 17, 50), NULL),
       1 + pick(n, 18, 9), pick(n, 19, 90000) / 100, pick(n, 20, 4000) / 8, pick(n, 21, 20) = 0
FROM (SELECT n, timestamp '2023-01-01' + to_seconds(n * 94608000 // getvariable('rows')) AS sold FROM range(getvariable('rows')) t(n));
