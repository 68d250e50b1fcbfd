-- A load, index builds and scans, as a script for psql.
CREATE TABLE sales (id bigint, line int, shop int NOT NULL, day date, amount numeric(12, 2), kind char(4), note varchar(60), PRIMARY KEY (id, line));
COPY (SELECT n / 3, n % 3, n * 37 % 9001, date '2020-01-01' + n % 1500, (n % 7919 / 7.0)::numeric(12, 2), 'k' || n % 5, 'no, ' || md5(n::text)
      FROM generate_series(1, 300000) n) TO STDOUT (FORMAT csv) \g sales.csv
\copy sales FROM sales.csv (FORMAT csv)
CREATE INDEX ON sales (shop, line);
CREATE INDEX ON sales (day);
VACUUM ANALYZE sales;
SELECT kind, count(*), sum(amount), max(note) FROM sales WHERE day > '2020-03-01' GROUP BY kind;
UPDATE sales SET amount = amount + 1 WHERE shop % 50 = 0;
