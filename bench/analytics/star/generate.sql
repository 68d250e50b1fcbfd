-- For DuckDB. Four years in three channels: five million fact rows at scale 1. Articles and members are skewed, a class belongs to one
-- department and a city to one state, and most sales have no campaign.
CREATE MACRO pick(n, salt, kinds) AS (hash(n::bigint * 97 + salt) % kinds::ubigint)::int;
CREATE MACRO skewed(n, salt, kinds) AS pick(n, salt, 1 + pick(n, salt + 1, kinds));
CREATE MACRO coded(prefix, n, digits) AS prefix || lpad(n::text, digits, '0');
CREATE MACRO state_of(city) AS chr(65 + city::int % 20 // 5) || chr(75 + city::int % 5);
CREATE MACRO share(divisor) AS greatest(getvariable('rows') // divisor, 100);
CREATE MACRO price_of(article) AS (2 + pick(article, 1, 1 + pick(article, 2, 30000)) / 100)::numeric(7,2);
CREATE MACRO lines(salt, total, per_ticket) AS TABLE
SELECT *, date '2021-01-01' + (n // per_ticket * per_ticket * 1461 // total)::int AS day, coded('A-', item, 7) AS article,
       coded('M-', skewed(ticket, salt + 2, share(30)), 10) AS member, if(pick(n, salt + 4, 5) = 0, coded('C', pick(n, salt + 5, 300), 3), NULL) AS campaign,
       quantity * price_of(item) * (70 + pick(n, salt + 6, 31)) / 100 AS paid, quantity * price_of(item) * (45 + pick(item, 3, 35)) / 100 AS cost,
       coded('depot ', skewed(n, salt + 7, 8), 1) AS depot, if(pick(n, salt + 9, 50) > 0, skewed(n, salt + 10, 40), NULL) AS delay
FROM (SELECT n, n // per_ticket AS ticket, n % per_ticket AS line, skewed(n, salt, 12000) AS item, 1 + skewed(n, salt + 12, 12) AS quantity FROM range(total) t(n));
INSERT INTO calendar
SELECT day, year(day), quarter(day), month(day), n // 7, dayname(day), dayofyear(day) % 37 = 1 FROM (SELECT n, date '2021-01-01' + n::int AS day FROM range(1600) t(n));
INSERT INTO articles
SELECT coded('A-', n, 7), 'department ' || n % 10, 'class ' || n % 80, 'brand ' || pick(n, 4, 600), pick(n, 4, 600) // 4,
       if(n % 7 > 0, ['red', 'green', 'blue', 'black', 'white', 'grey'][1 + skewed(n, 5, 6)], NULL), price_of(n)
FROM range(12000) t(n);
INSERT INTO shops SELECT coded('S', n, 4), 'city ' || n % 45, state_of(n % 45), ['mall', 'street', 'outlet'][1 + skewed(n, 7, 3)], 200 + pick(n, 9, 4000) FROM range(60) t(n);
INSERT INTO members
SELECT coded('M-', n, 10), n // 3, 'city ' || city, state_of(city), if(n % 13 > 0, 1940 + pick(n, 10, 65), NULL),
       ['family', 'single', 'student', 'senior', 'trade'][1 + skewed(n, 11, 5)], if(n % 4 > 0, 1 + pick(n // 3, 13, 10), NULL), date '2015-01-01' + pick(n, 14, 2190)
FROM (SELECT n, skewed(n // 3, 15, 400) AS city FROM range(share(30)) t(n));
INSERT INTO campaigns
SELECT coded('C', n, 3), ['mail', 'radio', 'search', 'social'][1 + n % 4], starts, starts + 10 + pick(n, 17, 80), 1000 + pick(n, 18, 90000)
FROM (SELECT n, date '2021-01-01' + pick(n, 19, 1400) AS starts FROM range(300) t(n));
INSERT INTO depots SELECT 'depot ' || n, state_of(n * 3), 10000 * (1 + n) FROM range(8) t(n);
INSERT INTO till_sales
SELECT ticket, line, day, article, if(pick(ticket, 20, 6) > 0, member, NULL), campaign, quantity, paid, cost, coded('S', skewed(ticket, 21, 60), 4) FROM lines(30, share(5) * 4, 6);
INSERT INTO web_sales SELECT ticket, line, day, article, member, campaign, quantity, paid, cost, depot, day + delay, pick(n, 23, 1500) / 100 FROM lines(50, share(3), 4);
INSERT INTO phone_sales SELECT ticket, line, day, article, member, campaign, quantity, paid, cost, depot, day + delay, pick(ticket, 24, 150) FROM lines(70, share(6), 3);
INSERT INTO refunds
SELECT channel, ticket, line, day + 1 + pick(n, 25, 60), article, member, ['size', 'damaged', 'late', 'changed mind', 'wrong article'][1 + skewed(n, 26, 5)], 1, paid / quantity
FROM (SELECT *, ticket * 8 + line AS n FROM (
    SELECT 'till' AS channel, 25 AS odds, ticket, line, day, article, member, paid, quantity FROM till_sales
    UNION ALL SELECT 'web', 6, ticket, line, day, article, member, paid, quantity FROM web_sales
    UNION ALL SELECT 'phone', 12, ticket, line, day, article, member, paid, quantity FROM phone_sales))
WHERE pick(n, 28, odds) = 0;
INSERT INTO stock
SELECT date '2021-01-01' + (n % 50 * 28)::int, 'depot ' || n // 50 % 8, coded('A-', n // 400, 7), skewed(n, 90, 900) FROM range(least(share(15) * 4, 4800000)) t(n);
