-- For DuckDB. Page views of a month, with few frequent and many rare values in most columns.
CREATE MACRO uniform(n, salt) AS hash(n * 31 + salt) % 1000003 / 1000003.0;
CREATE MACRO skewed(n, salt, kinds) AS floor(pow(kinds, uniform(n, salt)))::int;
CREATE MACRO word(k) AS substr(md5(k::text), 1, 4 + k % 6);
INSERT INTO clicks
SELECT n, seen, seen::date, skewed(n, 1, 2000), hash(floor(uniform(n, 2) * getvariable('rows') / 6)) >> 1,
       hash(skewed(n, 3, 5000000)) >> 34, skewed(n, 4, 3000), if(uniform(n, 5) < 0.02, skewed(n, 6, 30), 0),
       320 + 80 * skewed(n, 7, 40), uniform(n, 8) < 0.1, if(uniform(n, 9) < 0.08, 'model ' || skewed(n, 10, 150), ''),
       if(uniform(n, 11) < 0.14, word(skewed(n, 12, 5000)) || ' ' || word(skewed(n, 13, 500)), ''),
       'https://' || word(page % 997) || '.example/' || if(page % 53 = 0, 'shop', 'articles') || '/' || md5(page::text),
       if(uniform(n, 15) < 0.6, 'https://www.' || word(skewed(n, 16, 800)) || '.example/' || word(skewed(n, 17, 90000)), NULL),
       'About ' || word(page) || ' and ' || word(page % 311), skewed(n, 18, 4000) / 8,
       if(uniform(n, 19) < 0.3, skewed(n, 20, 90000) / 100, NULL)
FROM (SELECT n, skewed(n, 14, 3000000) AS page, timestamp '2025-03-01' + to_seconds(n * 2678400 // getvariable('rows')) AS seen
      FROM range(getvariable('rows')) t(n));
