INSERT INTO tenants SELECT t, 'shop ' || t::text FROM generate_series(:unit * 10 - 9, :unit * 10) t;
INSERT INTO categories SELECT t, c, 'category ' || c::text FROM generate_series(:unit * 10 - 9, :unit * 10) t, generate_series(1, 10) c;
-- Each customer has one order, with two of each of three products. So each product is in three orders.
INSERT INTO products SELECT t, p, 1 + p % 10, 'product ' || p::text, repeat(md5(random()::text), 6), 9.5, 6
FROM generate_series(:unit * 10 - 9, :unit * 10) t, generate_series(1, 2000 / :divisor) p;
INSERT INTO customers SELECT t, c, md5(c::text) || '@example.com', 57
FROM generate_series(:unit * 10 - 9, :unit * 10) t, generate_series(1, 2000 / :divisor) c;
INSERT INTO orders SELECT t, o, o, now(), CASE WHEN o <= 1900 / :divisor THEN now() END, 57
FROM generate_series(:unit * 10 - 9, :unit * 10) t, generate_series(1, 2000 / :divisor) o;
INSERT INTO order_items SELECT t, o, 1 + (o + 7 * line) % (2000 / :divisor), 2, 9.5
FROM generate_series(:unit * 10 - 9, :unit * 10) t, generate_series(1, 2000 / :divisor) o, generate_series(1, 3) line;
INSERT INTO shipments SELECT tenant, id FROM orders WHERE tenant BETWEEN :unit * 10 - 9 AND :unit * 10 AND shipped IS NULL;
