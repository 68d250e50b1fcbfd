SELECT c.year, a.brand, sum(s.paid) AS revenue FROM till_sales s JOIN calendar c USING (day) JOIN articles a ON a.code = s.article
WHERE a.maker = 17 AND c.month = 11 GROUP BY 1, 2 ORDER BY 1, 3 DESC, 2 LIMIT 100;

SELECT a.code, avg(s.quantity), avg(s.paid), avg(s.cost) FROM till_sales s, members m, calendar c, articles a, campaigns p
WHERE s.member = m.code AND s.day = c.day AND s.article = a.code AND s.campaign = p.code
  AND m.segment = 'student' AND m.income_band = 3 AND p.medium IN ('mail', 'radio') AND c.year = 2022 GROUP BY 1 ORDER BY 1 LIMIT 100;

SELECT h.state, h.city, count(*), sum(s.paid - s.cost) FROM till_sales s JOIN shops h ON h.code = s.shop JOIN members m ON m.code = s.member JOIN calendar c USING (day)
WHERE m.state <> h.state AND c.weekday IN ('Saturday', 'Sunday') AND c.year = 2023 AND h.floor_space BETWEEN 1000 AND 3000 GROUP BY 1, 2 ORDER BY 1, 2;

SELECT sum(s.quantity), avg(s.paid) FROM till_sales s, members m, articles a, calendar c
WHERE m.code = s.member AND a.code = s.article AND c.day = s.day AND c.year = 2021
  AND (m.segment = 'family' AND m.income_band < 4 AND s.paid BETWEEN 50 AND 100 OR m.segment = 'trade' AND s.paid > 400 OR m.segment = 'senior' AND a.colour = 'grey')
  AND (m.state IN ('AK', 'BL') AND s.quantity > 2 OR m.state IN ('CM', 'DN', 'AO') AND s.quantity < 6);

SELECT a.department, a.class, a.code, sum(w.paid) AS revenue, sum(w.paid) * 100 / sum(sum(w.paid)) OVER (PARTITION BY a.class) AS part
FROM web_sales w JOIN articles a ON a.code = w.article WHERE a.department IN ('department 1', 'department 4', 'department 7') AND w.day BETWEEN '2022-02-10' AND '2022-03-12'
GROUP BY 1, 2, 3 ORDER BY 1, 2, 3 LIMIT 200;

SELECT h.code, sum(paid) FILTER (WHERE weekday = 'Monday'), sum(paid) FILTER (WHERE weekday = 'Tuesday'), sum(paid) FILTER (WHERE weekday = 'Wednesday'),
       sum(CASE WHEN weekday IN ('Thursday', 'Friday') THEN paid END), sum(CASE WHEN weekday LIKE 'S%' THEN paid END)
FROM calendar JOIN till_sales USING (day) JOIN shops h ON h.code = shop WHERE year = 2024 AND h.kind = 'mall' GROUP BY 1 ORDER BY 1;

WITH yearly AS (
    SELECT m.code AS member, c.year, 'till' AS channel, sum(s.paid) AS total FROM members m JOIN till_sales s ON s.member = m.code JOIN calendar c USING (day) GROUP BY 1, 2
    UNION ALL SELECT m.code, c.year, 'web', sum(s.paid) FROM members m JOIN web_sales s ON s.member = m.code JOIN calendar c USING (day) GROUP BY 1, 2)
SELECT t1.member FROM yearly t1, yearly t2, yearly w1, yearly w2
WHERE t2.member = t1.member AND w1.member = t1.member AND w2.member = t1.member AND t1.channel = 'till' AND t2.channel = 'till' AND w1.channel = 'web' AND w2.channel = 'web'
  AND t1.year = 2022 AND t2.year = 2023 AND w1.year = 2022 AND w2.year = 2023 AND t1.total > 0 AND w1.total > 0 AND w2.total / w1.total > t2.total / t1.total ORDER BY 1 LIMIT 100;

WITH margins AS (
    SELECT member, year, 1 AS channel, sum(paid - cost) AS margin FROM till_sales JOIN calendar USING (day) WHERE year >= 2023 GROUP BY 1, 2
    UNION ALL SELECT member, year, 2, sum(paid - cost - postage) FROM web_sales JOIN calendar USING (day) WHERE year >= 2023 GROUP BY 1, 2
    UNION ALL SELECT member, year, 3, sum(paid - cost) FROM phone_sales JOIN calendar USING (day) WHERE year >= 2023 GROUP BY 1, 2)
SELECT m.code, m.segment, f.margin - e.margin FROM margins a, margins b, margins c, margins d, margins e, margins f, members m
WHERE a.member = m.code AND b.member = m.code AND c.member = m.code AND d.member = m.code AND e.member = m.code AND f.member = m.code
  AND (a.channel, a.year) = (1, 2023) AND (b.channel, b.year) = (1, 2024) AND (c.channel, c.year) = (2, 2023) AND (d.channel, d.year) = (2, 2024)
  AND (e.channel, e.year) = (3, 2023) AND (f.channel, f.year) = (3, 2024) AND f.margin - e.margin > b.margin - a.margin AND f.margin - e.margin > d.margin - c.margin ORDER BY 1 LIMIT 100;

WITH weekly AS (
    SELECT week, shop, sum(paid) FILTER (WHERE weekday = 'Saturday') AS saturday, sum(paid) FILTER (WHERE weekday <> 'Saturday') AS others FROM till_sales JOIN calendar USING (day) GROUP BY 1, 2)
SELECT h.city, a.shop, a.week, round(b.saturday / a.saturday, 2), round(b.others / a.others, 2)
FROM weekly a JOIN weekly b ON b.shop = a.shop AND b.week = a.week + 52 JOIN shops h ON h.code = a.shop
WHERE a.week IN (SELECT week FROM calendar WHERE year = 2022) ORDER BY 1, 2, 3 LIMIT 100;

WITH net AS (
    SELECT year, brand, class, sum(sold) AS sold, sum(paid) AS paid FROM (
        SELECT s.day, s.article, s.quantity - coalesce(r.quantity, 0) AS sold, s.paid - coalesce(r.amount, 0) AS paid
        FROM till_sales s LEFT JOIN refunds r ON r.channel = 'till' AND r.ticket = s.ticket AND r.line = s.line
        UNION ALL SELECT s.day, s.article, s.quantity - coalesce(r.quantity, 0), s.paid - coalesce(r.amount, 0)
        FROM web_sales s LEFT JOIN refunds r ON r.channel = 'web' AND r.ticket = s.ticket AND r.line = s.line) sales
    JOIN articles a ON a.code = article JOIN calendar USING (day) WHERE department = 'department 3' GROUP BY 1, 2, 3)
SELECT n.brand, n.class, p.sold, n.sold, n.paid - p.paid FROM net n JOIN net p USING (brand, class)
WHERE n.year = 2024 AND p.year = 2023 AND n.sold * 10 < p.sold * 9 ORDER BY n.sold - p.sold, 1, 2 LIMIT 100;

WITH monthly AS (
    SELECT department, brand, kind, year, month, sum(paid) AS revenue, avg(sum(paid)) OVER (PARTITION BY department, brand, kind, year) AS mean,
           rank() OVER (PARTITION BY department, brand, kind ORDER BY year, month) AS n
    FROM till_sales JOIN articles a ON a.code = article JOIN shops h ON h.code = shop JOIN calendar USING (day) WHERE day BETWEEN '2021-12-01' AND '2023-01-31' GROUP BY 1, 2, 3, 4, 5)
SELECT m.department, m.brand, m.kind, m.month, m.revenue, earlier.revenue, later.revenue FROM monthly m, monthly earlier, monthly later
WHERE (earlier.department, earlier.brand, earlier.kind, earlier.n) = (m.department, m.brand, m.kind, m.n - 1)
  AND (later.department, later.brand, later.kind, later.n) = (m.department, m.brand, m.kind, m.n + 1) AND m.year = 2022 AND abs(m.revenue - m.mean) > m.mean / 2
ORDER BY m.revenue - m.mean, 1, 2, 3, 4 LIMIT 100;

WITH t AS (SELECT state, year, quarter, sum(paid) AS paid FROM till_sales JOIN members m ON m.code = member JOIN calendar USING (day) GROUP BY 1, 2, 3),
     w AS (SELECT state, year, quarter, sum(paid) AS paid FROM web_sales JOIN members m ON m.code = member JOIN calendar USING (day) GROUP BY 1, 2, 3)
SELECT t1.state, round(w2.paid / w1.paid, 3), round(t2.paid / t1.paid, 3), round(w3.paid / w2.paid, 3), round(t3.paid / t2.paid, 3) FROM t t1, t t2, t t3, w w1, w w2, w w3
WHERE t1.state = t2.state AND t2.state = t3.state AND t1.state = w1.state AND w1.state = w2.state AND w1.state = w3.state
  AND t1.year = 2023 AND t2.year = 2023 AND t3.year = 2023 AND w1.year = 2023 AND w2.year = 2023 AND w3.year = 2023
  AND t1.quarter = 1 AND t2.quarter = 2 AND t3.quarter = 3 AND w1.quarter = 1 AND w2.quarter = 2 AND w3.quarter = 3 AND w2.paid / w1.paid > t2.paid / t1.paid ORDER BY 1;

SELECT channel, place, sum(sold), sum(refunded), sum(margin) FROM (
    SELECT 'till' AS channel, shop AS place, day, paid AS sold, 0 AS refunded, paid - cost AS margin FROM till_sales
    UNION ALL SELECT 'web', depot, day, paid, 0, paid - cost - postage FROM web_sales
    UNION ALL SELECT 'phone', depot, day, paid, 0, paid - cost FROM phone_sales
    UNION ALL SELECT r.channel, w.depot, r.day, 0, r.amount, -r.amount FROM refunds r JOIN web_sales w USING (ticket, line) WHERE r.channel = 'web') moves
JOIN calendar USING (day) WHERE week BETWEEN 100 AND 103 GROUP BY ROLLUP (channel, place) ORDER BY 1, 2;

SELECT * FROM (
    SELECT department, class, brand, quarter, shop, revenue, rank() OVER (PARTITION BY department ORDER BY revenue DESC) AS place FROM (
        SELECT department, class, brand, quarter, shop, sum(paid) AS revenue FROM till_sales JOIN articles a ON a.code = article JOIN calendar USING (day)
        WHERE year = 2022 GROUP BY ROLLUP (department, class, brand, quarter, shop)) totals) ranked
WHERE place <= 20 ORDER BY 1, 2, 3, 4, 5, 6;

SELECT department, class, grouping(department) + grouping(class) AS depth, round(sum(paid - cost) / sum(paid), 4),
       rank() OVER (PARTITION BY grouping(department) + grouping(class), CASE WHEN grouping(class) = 0 THEN department END ORDER BY sum(paid - cost) / sum(paid)) AS place
FROM till_sales JOIN articles a ON a.code = article JOIN shops h ON h.code = shop JOIN calendar USING (day) WHERE year = 2023 AND h.state IN ('AK', 'AL', 'BM', 'CN')
GROUP BY ROLLUP (department, class) ORDER BY 3 DESC, 1, 5, 2;

SELECT state, city, sum(paid - cost) AS margin, rank() OVER (PARTITION BY grouping(state, city) ORDER BY sum(paid - cost) DESC)
FROM till_sales JOIN shops h ON h.code = shop WHERE day >= '2024-01-01' AND state IN (
    SELECT state FROM (SELECT state, rank() OVER (ORDER BY sum(paid) DESC) AS place FROM till_sales JOIN shops h ON h.code = shop WHERE day >= '2024-01-01' GROUP BY 1) best WHERE place <= 5)
GROUP BY ROLLUP (state, city) ORDER BY 1, 2;

SELECT department, class, brand, colour, avg(on_hand) AS held FROM stock JOIN calendar USING (day) JOIN articles a ON a.code = article
WHERE year = 2023 GROUP BY ROLLUP (department, class, brand, colour) ORDER BY 5, 1, 2, 3, 4 LIMIT 100;

SELECT segment, state, medium, count(*), avg(paid), avg(born) FROM phone_sales JOIN members m ON m.code = member JOIN campaigns p ON p.code = campaign
WHERE income_band > 5 AND day < '2023-01-01' GROUP BY CUBE (segment, state, medium) ORDER BY 1, 2, 3 LIMIT 300;

SELECT count(*) FROM (
    SELECT household, month FROM till_sales JOIN members m ON m.code = member JOIN calendar USING (day) WHERE year = 2022
    INTERSECT SELECT household, month FROM web_sales JOIN members m ON m.code = member JOIN calendar USING (day) WHERE year = 2022
    INTERSECT SELECT household, month FROM phone_sales JOIN members m ON m.code = member JOIN calendar USING (day) WHERE year = 2022) everywhere;

SELECT count(*) FROM (
    SELECT DISTINCT member, day FROM till_sales WHERE day BETWEEN '2023-01-01' AND '2023-12-31'
    EXCEPT SELECT member, day FROM web_sales WHERE day BETWEEN '2023-01-01' AND '2023-12-31'
    EXCEPT SELECT member, day FROM phone_sales WHERE day BETWEEN '2023-01-01' AND '2023-12-31') only_in_shops;

WITH common AS (
    SELECT code FROM articles WHERE (brand, class) IN (
        SELECT brand, class FROM till_sales JOIN articles a ON a.code = article WHERE day BETWEEN '2022-03-01' AND '2022-03-07'
        INTERSECT SELECT brand, class FROM web_sales JOIN articles a ON a.code = article WHERE day BETWEEN '2022-03-01' AND '2022-03-07'
        INTERSECT SELECT brand, class FROM phone_sales JOIN articles a ON a.code = article WHERE day BETWEEN '2022-03-01' AND '2022-03-07')),
     usual AS (SELECT avg(paid) AS paid FROM (SELECT paid FROM till_sales UNION ALL SELECT paid FROM web_sales UNION ALL SELECT paid FROM phone_sales) sales)
SELECT channel, department, sum(total), sum(lines) FROM (
    SELECT 'till' AS channel, department, brand, sum(paid) AS total, count(*) AS lines FROM till_sales JOIN articles a ON a.code = article JOIN calendar USING (day)
    WHERE article IN (SELECT code FROM common) AND year = 2024 AND month = 5 GROUP BY 2, 3 HAVING sum(paid) > 10 * (SELECT paid FROM usual)
    UNION ALL SELECT 'web', department, brand, sum(paid), count(*) FROM web_sales JOIN articles a ON a.code = article JOIN calendar USING (day)
    WHERE article IN (SELECT code FROM common) AND year = 2024 AND month = 5 GROUP BY 2, 3 HAVING sum(paid) > 10 * (SELECT paid FROM usual)) brands
GROUP BY ROLLUP (channel, department) ORDER BY 1, 2;

WITH often AS (SELECT article FROM till_sales GROUP BY article, day HAVING count(*) > 4),
     spent AS (SELECT member, sum(paid) AS paid FROM till_sales WHERE member IS NOT NULL GROUP BY 1),
     best AS (SELECT member FROM spent WHERE paid > (SELECT max(paid) FROM spent) / 4)
SELECT sum(paid), count(*) FROM (
    SELECT paid FROM phone_sales WHERE day >= '2024-07-01' AND article IN (SELECT article FROM often) AND member IN (SELECT member FROM best)
    UNION ALL SELECT paid FROM web_sales WHERE day >= '2024-07-01' AND article IN (SELECT article FROM often) AND member IN (SELECT member FROM best)) remote;

WITH returned AS (SELECT r.member, s.shop, sum(r.amount) AS amount FROM refunds r JOIN till_sales s USING (ticket, line) WHERE r.channel = 'till' AND r.day >= '2024-01-01' GROUP BY 1, 2)
SELECT m.code, r.shop, r.amount FROM returned r JOIN members m ON m.code = r.member JOIN shops h ON h.code = r.shop
WHERE h.kind = 'outlet' AND r.amount > (SELECT avg(amount) * 2 FROM returned o WHERE o.shop = r.shop) ORDER BY 1, 2 LIMIT 100;

WITH returned AS (SELECT member, state, sum(amount) AS amount FROM refunds JOIN members m ON m.code = member JOIN calendar USING (day) WHERE channel = 'web' AND year = 2022 GROUP BY 1, 2)
SELECT m.code, m.city, m.segment, m.born, r.amount FROM returned r, members m
WHERE m.code = r.member AND m.state = 'BK' AND r.amount > (SELECT avg(amount) * 1.5 FROM returned o WHERE o.state = r.state) ORDER BY 1 LIMIT 100;

SELECT segment, income_band, count(*), min(born), max(born) FROM members m WHERE state IN ('AK', 'BL', 'CM')
  AND EXISTS (SELECT 1 FROM till_sales s JOIN calendar c USING (day) WHERE s.member = m.code AND c.year = 2023 AND c.quarter = 1)
  AND (EXISTS (SELECT 1 FROM web_sales s JOIN calendar c USING (day) WHERE s.member = m.code AND c.year = 2023 AND c.quarter = 1)
       OR EXISTS (SELECT 1 FROM phone_sales s JOIN calendar c USING (day) WHERE s.member = m.code AND c.year = 2023 AND c.quarter = 1)) GROUP BY 1, 2 ORDER BY 1, 2;

SELECT state, segment, count(*) FROM members m WHERE born BETWEEN 1960 AND 1980
  AND EXISTS (SELECT 1 FROM till_sales s WHERE s.member = m.code AND s.day BETWEEN '2024-04-01' AND '2024-06-30')
  AND NOT EXISTS (SELECT 1 FROM web_sales s WHERE s.member = m.code AND s.day BETWEEN '2024-04-01' AND '2024-06-30')
  AND NOT EXISTS (SELECT 1 FROM phone_sales s WHERE s.member = m.code AND s.day BETWEEN '2024-04-01' AND '2024-06-30') GROUP BY 1, 2 ORDER BY 1, 2;

SELECT count(DISTINCT w.ticket), sum(postage), sum(paid - cost) FROM web_sales w JOIN members m ON m.code = w.member JOIN depots d ON d.code = w.depot
WHERE w.shipped BETWEEN '2022-05-01' AND '2022-06-30' AND m.state = 'AL' AND d.capacity < 50000
  AND EXISTS (SELECT 1 FROM web_sales o WHERE o.ticket = w.ticket AND o.depot <> w.depot)
  AND NOT EXISTS (SELECT 1 FROM refunds r WHERE r.channel = 'web' AND r.ticket = w.ticket);

WITH split AS (SELECT a.ticket FROM phone_sales a JOIN phone_sales b ON b.ticket = a.ticket AND b.depot <> a.depot)
SELECT count(DISTINCT ticket), sum(paid) FROM phone_sales p JOIN members m ON m.code = p.member
WHERE shipped BETWEEN '2023-02-01' AND '2023-04-01' AND m.segment = 'single' AND ticket IN (SELECT ticket FROM split)
  AND ticket IN (SELECT r.ticket FROM refunds r JOIN split USING (ticket) WHERE r.channel = 'phone');

SELECT a.class, h.state, count(*), avg(s.quantity), avg(r.amount), avg(w.quantity) FROM till_sales s
JOIN refunds r ON r.channel = 'till' AND r.ticket = s.ticket AND r.line = s.line JOIN web_sales w ON w.member = r.member AND w.day BETWEEN r.day AND r.day + 14
JOIN calendar c ON c.day = s.day JOIN articles a ON a.code = s.article JOIN shops h ON h.code = s.shop WHERE c.year = 2022 AND c.quarter = 2 GROUP BY 1, 2 ORDER BY 1, 2 LIMIT 100;

SELECT s.article, s.shop, sum(s.paid), sum(r.amount), sum(p.paid) FROM till_sales s, refunds r, phone_sales p, calendar c1, calendar c2, calendar c3
WHERE r.channel = 'till' AND r.ticket = s.ticket AND r.article = s.article AND r.member = s.member AND p.member = r.member AND p.article = r.article
  AND c1.day = s.day AND c2.day = r.day AND c3.day = p.day AND c1.year = 2021 AND c2.year IN (2021, 2022) AND c3.year > 2021 GROUP BY 1, 2 ORDER BY 1, 2 LIMIT 100;

SELECT p.article, p.depot, c.week, count(*) FILTER (WHERE k.code IS NULL), count(k.code) FROM phone_sales p
JOIN calendar c ON c.day = p.day JOIN stock t ON t.article = p.article AND t.depot = p.depot JOIN calendar ct ON ct.day = t.day JOIN members m ON m.code = p.member
LEFT JOIN campaigns k ON k.code = p.campaign LEFT JOIN refunds r ON r.channel = 'phone' AND r.ticket = p.ticket AND r.line = p.line
WHERE ct.week = c.week AND t.on_hand < 20 * p.quantity AND p.shipped > p.day + 5 AND m.segment = 'family' AND c.year = 2022 GROUP BY 1, 2, 3 ORDER BY 1, 2, 3 LIMIT 100;

WITH levels AS (SELECT depot, article, year, avg(on_hand) AS mean, max(on_hand) - min(on_hand) AS spread FROM stock JOIN calendar USING (day) GROUP BY 1, 2, 3)
SELECT a.depot, a.article, a.mean, b.mean FROM levels a JOIN levels b USING (depot, article)
WHERE a.year = 2022 AND b.year = 2023 AND a.spread > 3 * a.mean AND b.spread > 3 * b.mean ORDER BY 1, 2 LIMIT 100;

SELECT * FROM (
    SELECT d.state, a.code, sum(CASE WHEN day < '2022-06-15' THEN on_hand ELSE 0 END) AS earlier, sum(CASE WHEN day >= '2022-06-15' THEN on_hand ELSE 0 END) AS later
    FROM stock JOIN depots d ON d.code = depot JOIN articles a ON a.code = article WHERE list_price BETWEEN 10 AND 40 AND day BETWEEN '2022-04-15' AND '2022-08-15' GROUP BY 1, 2) held
WHERE CASE WHEN earlier > 0 THEN later * 100 / earlier END BETWEEN 66 AND 150 ORDER BY 1, 2 LIMIT 100;

SELECT DISTINCT a.code, a.brand, a.list_price FROM articles a, stock t, till_sales s
WHERE t.article = a.code AND s.article = a.code AND a.maker IN (3, 41, 77, 120) AND a.list_price BETWEEN 20 AND 90
  AND t.on_hand BETWEEN 100 AND 500 AND t.day BETWEEN '2023-03-01' AND '2023-05-01' ORDER BY 1;

SELECT d.state, c.month, count(*) FILTER (WHERE shipped - w.day <= 2), count(*) FILTER (WHERE shipped - w.day BETWEEN 3 AND 7),
       count(*) FILTER (WHERE shipped - w.day BETWEEN 8 AND 20), count(*) FILTER (WHERE shipped - w.day > 20)
FROM web_sales w JOIN calendar c ON c.day = w.shipped JOIN depots d ON d.code = w.depot WHERE c.year = 2023 GROUP BY 1, 2 ORDER BY 1, 2;

SELECT h.code, r.reason, count(*), sum(CASE WHEN r.day - s.day <= 14 THEN 1 ELSE 0 END), sum(CASE WHEN r.day - s.day > 45 THEN 1 ELSE 0 END)
FROM till_sales s JOIN refunds r USING (ticket, line, article) JOIN shops h ON h.code = s.shop JOIN calendar c ON c.day = r.day
WHERE r.channel = 'till' AND c.year = 2024 AND c.month = 8 GROUP BY 1, 2 ORDER BY 1, 2;

SELECT channel, article, ratio, by_count, by_value FROM (
    SELECT *, rank() OVER (PARTITION BY channel ORDER BY ratio DESC) AS by_count, rank() OVER (PARTITION BY channel ORDER BY lost DESC) AS by_value FROM (
        SELECT 'web' AS channel, s.article, round(1.0 * sum(coalesce(r.quantity, 0)) / sum(s.quantity), 4) AS ratio, sum(coalesce(r.amount, 0)) AS lost
        FROM web_sales s LEFT JOIN refunds r ON r.channel = 'web' AND (r.ticket, r.line) = (s.ticket, s.line) WHERE s.day >= '2024-10-01' GROUP BY 2 HAVING count(*) > 9
        UNION ALL SELECT 'phone', s.article, round(1.0 * sum(coalesce(r.quantity, 0)) / sum(s.quantity), 4), sum(coalesce(r.amount, 0))
        FROM phone_sales s LEFT JOIN refunds r ON r.channel = 'phone' AND (r.ticket, r.line) = (s.ticket, s.line) WHERE s.day >= '2024-10-01' GROUP BY 2 HAVING count(*) > 9) rates) ranked
WHERE by_count <= 10 OR by_value <= 10 ORDER BY 1, 2;

WITH t AS (SELECT year, article, member, sum(s.quantity) AS quantity FROM till_sales s JOIN calendar USING (day)
           WHERE NOT EXISTS (SELECT 1 FROM refunds r WHERE r.channel = 'till' AND r.ticket = s.ticket AND r.line = s.line) GROUP BY 1, 2, 3),
     w AS (SELECT year, s.article, s.member, sum(s.quantity) AS quantity FROM web_sales s JOIN calendar USING (day)
           LEFT JOIN refunds r ON r.channel = 'web' AND r.ticket = s.ticket AND r.line = s.line WHERE r.ticket IS NULL GROUP BY 1, 2, 3),
     p AS (SELECT year, article, member, sum(quantity) AS quantity FROM phone_sales JOIN calendar USING (day) GROUP BY 1, 2, 3)
SELECT t.member, t.article, t.quantity, coalesce(w.quantity, 0) + coalesce(p.quantity, 0) FROM t LEFT JOIN w USING (year, article, member)
LEFT JOIN p ON p.year = t.year AND p.article = t.article AND p.member = t.member WHERE t.year = 2023 AND (w.quantity > 0 OR p.quantity > 0) ORDER BY 1, 2 LIMIT 100;

WITH t AS (SELECT member, article FROM till_sales WHERE day BETWEEN '2022-01-01' AND '2022-12-31' AND member IS NOT NULL GROUP BY 1, 2),
     p AS (SELECT member, article FROM phone_sales WHERE day BETWEEN '2022-01-01' AND '2022-12-31' GROUP BY 1, 2)
SELECT count(*) FILTER (WHERE p.member IS NULL), count(*) FILTER (WHERE t.member IS NULL), count(*) FILTER (WHERE t.member = p.member)
FROM t FULL JOIN p ON p.member = t.member AND p.article = t.article;

WITH w AS (SELECT article, week, sum(sum(paid)) OVER (PARTITION BY article ORDER BY week) AS so_far FROM web_sales JOIN calendar USING (day) WHERE year = 2024 GROUP BY 1, 2),
     t AS (SELECT article, week, sum(sum(paid)) OVER (PARTITION BY article ORDER BY week) AS so_far FROM till_sales JOIN calendar USING (day) WHERE year = 2024 GROUP BY 1, 2)
SELECT * FROM (SELECT article, week, max(w.so_far) OVER run AS web, max(t.so_far) OVER run AS till FROM w FULL JOIN t USING (article, week)
               WINDOW run AS (PARTITION BY article ORDER BY week ROWS UNBOUNDED PRECEDING)) race WHERE web > till ORDER BY 1, 2 LIMIT 100;

WITH t AS (SELECT article, sum(paid) AS paid FROM till_sales WHERE day IN (SELECT day FROM calendar WHERE week = (SELECT week FROM calendar WHERE day = '2023-06-06')) GROUP BY 1),
     w AS (SELECT article, sum(paid) AS paid FROM web_sales WHERE day IN (SELECT day FROM calendar WHERE week = (SELECT week FROM calendar WHERE day = '2023-06-06')) GROUP BY 1),
     p AS (SELECT article, sum(paid) AS paid FROM phone_sales WHERE day IN (SELECT day FROM calendar WHERE week = (SELECT week FROM calendar WHERE day = '2023-06-06')) GROUP BY 1)
SELECT t.article, t.paid, w.paid, p.paid FROM t, w, p WHERE w.article = t.article AND p.article = t.article
  AND t.paid BETWEEN w.paid / 2 AND w.paid * 2 AND t.paid BETWEEN p.paid / 2 AND p.paid * 2 ORDER BY 1 LIMIT 100;

WITH chosen AS (SELECT code, maker FROM articles WHERE maker IN (SELECT maker FROM articles WHERE colour = 'grey' AND department = 'department 2')),
     near AS (SELECT code FROM members WHERE state LIKE 'B%')
SELECT maker, sum(paid) AS revenue FROM (
    SELECT maker, sum(paid) AS paid FROM till_sales JOIN chosen a ON a.code = article JOIN near m ON m.code = member JOIN calendar USING (day) WHERE year = 2021 AND month = 9 GROUP BY 1
    UNION ALL SELECT maker, sum(paid) FROM web_sales JOIN chosen a ON a.code = article JOIN near m ON m.code = member JOIN calendar USING (day) WHERE year = 2021 AND month = 9 GROUP BY 1
    UNION ALL SELECT maker, sum(paid) FROM phone_sales JOIN chosen a ON a.code = article JOIN near m ON m.code = member JOIN calendar USING (day) WHERE year = 2021 AND month = 9 GROUP BY 1) channels
GROUP BY 1 ORDER BY 2, 1;

SELECT channel, gap, year, quarter, department, count(*), sum(paid) FROM (
    SELECT 'till' AS channel, 'member' AS gap, day, article, paid FROM till_sales WHERE member IS NULL
    UNION ALL SELECT 'web', 'shipped', day, article, paid FROM web_sales WHERE shipped IS NULL
    UNION ALL SELECT 'phone', 'shipped', day, article, paid FROM phone_sales WHERE shipped IS NULL) incomplete
JOIN calendar USING (day) JOIN articles a ON a.code = article GROUP BY 1, 2, 3, 4, 5 ORDER BY 1, 2, 3, 4, 5 LIMIT 200;

SELECT m.state, count(*) FROM members m JOIN till_sales s ON s.member = m.code JOIN articles a ON a.code = s.article JOIN calendar c USING (day)
WHERE c.week = (SELECT max(week) FROM calendar WHERE year = 2022 AND month = 3) AND a.list_price > 1.5 * (SELECT avg(list_price) FROM articles o WHERE o.department = a.department)
GROUP BY 1 HAVING count(*) >= 10 ORDER BY 2, 1;

SELECT sum(w.paid - w.cost), count(*) FROM web_sales w JOIN articles a ON a.code = w.article WHERE a.maker BETWEEN 30 AND 33 AND w.day BETWEEN '2023-01-15' AND '2023-04-15'
  AND w.paid > (SELECT 1.3 * avg(o.paid) FROM web_sales o WHERE o.article = a.code AND o.day BETWEEN '2023-01-15' AND '2023-04-15');

SELECT CASE WHEN (SELECT count(*) FROM till_sales WHERE quantity = 1) > 500000 THEN (SELECT avg(paid) FROM till_sales WHERE quantity = 1) ELSE (SELECT avg(cost) FROM till_sales WHERE quantity = 1) END,
       CASE WHEN (SELECT count(*) FROM till_sales WHERE quantity BETWEEN 2 AND 4) > 2000000 THEN (SELECT avg(paid) FROM till_sales WHERE quantity BETWEEN 2 AND 4)
            ELSE (SELECT avg(cost) FROM till_sales WHERE quantity BETWEEN 2 AND 4) END,
       CASE WHEN (SELECT count(*) FROM till_sales WHERE quantity > 4) > 100000 THEN (SELECT avg(paid) FROM till_sales WHERE quantity > 4) ELSE 0 END FROM depots WHERE code = 'depot 0';

SELECT * FROM (SELECT avg(paid) AS a, count(DISTINCT paid) AS b FROM till_sales WHERE quantity = 1 AND (paid BETWEEN 10 AND 20 OR cost BETWEEN 100 AND 120)) single,
              (SELECT avg(paid) AS c, count(DISTINCT paid) AS d FROM till_sales WHERE quantity BETWEEN 2 AND 3 AND (paid BETWEEN 50 AND 70 OR cost BETWEEN 300 AND 340)) few,
              (SELECT avg(paid) AS e, count(DISTINCT article) AS f FROM till_sales WHERE quantity > 7 AND (paid < 100 OR campaign IS NOT NULL)) many;

SELECT * FROM
    (SELECT count(*) AS a FROM till_sales JOIN members m ON m.code = member JOIN shops h ON h.code = shop JOIN calendar USING (day) WHERE weekday = 'Monday' AND kind = 'outlet' AND income_band <= 2) monday,
    (SELECT count(*) AS b FROM till_sales JOIN members m ON m.code = member JOIN shops h ON h.code = shop JOIN calendar USING (day) WHERE weekday = 'Wednesday' AND kind = 'outlet' AND income_band <= 2) wednesday,
    (SELECT count(*) AS c FROM till_sales JOIN members m ON m.code = member JOIN shops h ON h.code = shop JOIN calendar USING (day) WHERE weekday = 'Friday' AND kind = 'outlet' AND income_band <= 2) friday,
    (SELECT count(*) AS d FROM till_sales JOIN members m ON m.code = member JOIN shops h ON h.code = shop JOIN calendar USING (day) WHERE is_holiday AND kind = 'outlet' AND income_band <= 2) holiday;

SELECT m.code, m.city, b.city, b.ticket, b.paid FROM (
    SELECT ticket, member, h.city, sum(paid) AS paid FROM till_sales JOIN shops h ON h.code = shop JOIN calendar USING (day)
    WHERE is_holiday AND year > 2021 AND h.city IN ('city 3', 'city 8', 'city 20') GROUP BY 1, 2, 3 HAVING sum(quantity) BETWEEN 25 AND 40) b
JOIN members m ON m.code = b.member WHERE m.city <> b.city ORDER BY 1, 4 LIMIT 100;

WITH revenue AS (SELECT shop, article, sum(paid) AS paid FROM till_sales JOIN calendar USING (day) WHERE year = 2023 GROUP BY 1, 2)
SELECT h.city, a.brand, r.shop, r.article, r.paid FROM revenue r JOIN (SELECT shop, avg(paid) AS paid FROM revenue GROUP BY 1) usual USING (shop)
JOIN shops h ON h.code = r.shop JOIN articles a ON a.code = r.article WHERE r.paid <= usual.paid / 100 ORDER BY 1, 2, 3, 4 LIMIT 100;

WITH ranked AS (SELECT article, rank() OVER (ORDER BY avg(paid - cost), article) AS up, rank() OVER (ORDER BY avg(paid - cost) DESC, article) AS down FROM till_sales WHERE shop = 'S0004'
                GROUP BY 1 HAVING avg(paid - cost) > (SELECT avg(paid - cost) / 2 FROM till_sales WHERE shop = 'S0004' AND member IS NULL))
SELECT w.up, a.brand, b.brand FROM ranked w JOIN ranked t ON t.down = w.up JOIN articles a ON a.code = w.article JOIN articles b ON b.code = t.article WHERE w.up <= 10 ORDER BY 1;

WITH buyers AS (SELECT DISTINCT m.code, m.state FROM (SELECT day, member, article FROM phone_sales UNION ALL SELECT day, member, article FROM web_sales) s
                JOIN articles a ON a.code = s.article JOIN members m ON m.code = s.member JOIN calendar c USING (day) WHERE a.class = 'class 12' AND c.year = 2022 AND c.month = 12),
     spent AS (SELECT b.code, sum(paid) AS paid FROM buyers b JOIN till_sales s ON s.member = b.code JOIN shops h ON h.state = b.state
               WHERE s.day BETWEEN (SELECT min(day) FROM calendar WHERE year = 2023) AND (SELECT max(day) FROM calendar WHERE year = 2023 AND quarter = 1) GROUP BY 1)
SELECT floor(paid / 500) AS band, count(*) FROM spent GROUP BY 1 ORDER BY 1 LIMIT 100;

SELECT k.medium, count(*), sum(s.paid) / max(k.budget), count(*) FILTER (WHERE s.day BETWEEN k.starts AND k.ends) FROM campaigns k
JOIN (SELECT campaign, day, paid FROM till_sales UNION ALL SELECT campaign, day, paid FROM web_sales UNION ALL SELECT campaign, day, paid FROM phone_sales) s ON s.campaign = k.code
GROUP BY 1 ORDER BY 1;

WITH daily AS (SELECT day, sum(paid) AS paid FROM web_sales GROUP BY 1)
SELECT k.code, avg(d.paid), (SELECT avg(paid) FROM daily e WHERE e.day BETWEEN k.starts - 28 AND k.starts - 1) FROM campaigns k JOIN daily d ON d.day BETWEEN k.starts AND k.ends
WHERE k.medium = 'search' GROUP BY k.code, k.starts ORDER BY 1;

WITH visits AS (SELECT member, day FROM web_sales UNION SELECT member, day FROM phone_sales), first AS (SELECT member, min(day) AS day FROM visits GROUP BY 1)
SELECT f.year, f.quarter, c.year - f.year AS later, count(DISTINCT v.member) FROM visits v JOIN calendar c ON c.day = v.day JOIN first ON first.member = v.member
JOIN calendar f ON f.day = first.day GROUP BY 1, 2, 3 ORDER BY 1, 2, 3;

SELECT segment, count(*), avg(gap), max(gap) FROM (
    SELECT member, day - lag(day) OVER (PARTITION BY member ORDER BY day) AS gap FROM (SELECT DISTINCT member, day FROM till_sales WHERE member IS NOT NULL) visits) gaps
JOIN members m ON m.code = member WHERE gap IS NOT NULL GROUP BY 1 ORDER BY 1;

SELECT a.department, b.department, count(*) FROM web_sales x JOIN web_sales y ON y.ticket = x.ticket AND y.line > x.line
JOIN articles a ON a.code = x.article JOIN articles b ON b.code = y.article WHERE x.day >= '2024-01-01' AND a.colour = 'blue' AND b.list_price > 100 GROUP BY 1, 2 ORDER BY 3 DESC, 1, 2 LIMIT 20;

WITH scored AS (
    SELECT member, ntile(5) OVER (ORDER BY max(day), member) AS recency, ntile(5) OVER (ORDER BY count(DISTINCT ticket), member) AS frequency, sum(paid) AS paid FROM web_sales GROUP BY 1)
SELECT recency, frequency, count(*), sum(s.paid), sum(r.amount) FROM scored s LEFT JOIN (SELECT member, sum(amount) AS amount FROM refunds GROUP BY 1) r USING (member) GROUP BY 1, 2 ORDER BY 1, 2;

SELECT d.state, last.department, count(*) FROM (
    SELECT DISTINCT ON (member) member, depot, department FROM web_sales JOIN articles a ON a.code = article ORDER BY member, day DESC, ticket DESC, line) last
JOIN depots d ON d.code = last.depot GROUP BY 1, 2 ORDER BY 1, 2;

SELECT m.segment, count(*), sum((SELECT sum(amount) FROM refunds r WHERE r.member = m.code)), max((SELECT max(day) FROM refunds r WHERE r.member = m.code AND r.reason = 'late'))
FROM members m WHERE m.joined >= '2019-01-01' AND m.code NOT IN (SELECT member FROM phone_sales WHERE day >= '2024-12-01') GROUP BY 1 ORDER BY 1;

WITH bought AS (
    SELECT a.brand, h.code AS shop, m.city, c.year, count(*) AS lines, sum(s.paid) AS paid
    FROM till_sales s, refunds r, articles a, shops h, members m, members partner, campaigns k, calendar c, calendar joined,
         (SELECT p.article FROM phone_sales p JOIN refunds r ON r.channel = 'phone' AND r.ticket = p.ticket AND r.line = p.line GROUP BY 1 HAVING sum(p.paid) > 2 * sum(r.amount)) kept
    WHERE r.channel = 'till' AND r.ticket = s.ticket AND r.line = s.line AND a.code = s.article AND h.code = s.shop AND m.code = s.member AND partner.household = m.household
      AND partner.segment <> m.segment AND k.code = s.campaign AND c.day = s.day AND joined.day = r.day AND kept.article = s.article AND a.colour IN ('red', 'green') GROUP BY 1, 2, 3, 4)
SELECT x.brand, x.shop, x.city, y.city, x.paid, y.paid FROM bought x JOIN bought y USING (brand, shop) WHERE x.year = 2022 AND y.year = 2023 AND y.lines <= x.lines ORDER BY 1, 2, 3, 4 LIMIT 100;

SELECT agent, year, revenue, revenue - lag(revenue) OVER (PARTITION BY agent ORDER BY year), round(100 * revenue / sum(revenue) OVER (PARTITION BY year), 3) FROM (
    SELECT agent, year, sum(paid - coalesce(amount, 0)) AS revenue FROM phone_sales p JOIN calendar USING (day) JOIN members m ON m.code = p.member
    LEFT JOIN refunds r ON r.channel = 'phone' AND r.ticket = p.ticket AND r.line = p.line AND r.reason <> 'size'
    WHERE substr(m.city, 6, 1) IN ('1', '2', '7') OR m.born IS NULL OR paid > 1000 GROUP BY 1, 2) yearly ORDER BY 1, 2;
