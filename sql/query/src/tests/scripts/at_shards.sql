SELECT count(*) FROM t JOIN u ON u.t = t.k
;
SELECT t.x, sum(u.v) FROM t JOIN u ON u.t = t.k GROUP BY t.x
;
SELECT t.s, u.v FROM t LEFT JOIN u ON u.t = t.k AND u.n = 1 ORDER BY t.k LIMIT 5
;
SELECT * FROM t JOIN u ON u.t = t.k WHERE t.k < 10 AND t.x = 3
