INSERT INTO warehouse VALUES (
    :unit, 300000 / :divisor, random() / 5, 'w:unit',
    left(md5(random()::text), 15), left(md5(random()::text), 15), left(md5(random()::text), 15), 'XX', '123411111'
);
INSERT INTO district
SELECT :unit, d, 30000 / :divisor, 3000 / :divisor + 1, random() / 5, 'd' || d::text,
       left(md5(random()::text), 15), left(md5(random()::text), 15), left(md5(random()::text), 15), 'XX', '123411111'
FROM generate_series(1, 10) d;
-- Three customers of a district share each last name.
INSERT INTO customer
SELECT :unit, d, c, left(md5(random()::text), 12), 'OE', 'NAME' || (c % (1000 / :divisor))::text,
       left(md5(random()::text), 15), left(md5(random()::text), 15), left(md5(random()::text), 15), 'XX', '123411111',
       lpad(c::text, 16, '5'), now(), CASE WHEN random() < 0.1 THEN 'BC' ELSE 'GC' END, 50000, random() / 2,
       -10, 10, 1, 0, repeat(md5(random()::text), 10 + c % 6)
FROM generate_series(1, 10) d, generate_series(1, 3000 / :divisor) c;
INSERT INTO history SELECT :unit, d, c, :unit, d, now(), 10, left(md5(random()::text), 18)
FROM generate_series(1, 10) d, generate_series(1, 3000 / :divisor) c;
-- 1009 is prime, so each customer gets one order.
INSERT INTO orders
SELECT :unit, d, o, 1 + (o * 1009 + d) % (3000 / :divisor), now(), CASE WHEN o <= 2100 / :divisor THEN 1 + o % 10 END,
       5 + floor(random() * 11), 1
FROM generate_series(1, 10) d, generate_series(1, 3000 / :divisor) o;
INSERT INTO new_order SELECT o_w_id, o_d_id, o_id FROM orders WHERE o_w_id = :unit AND o_carrier_id IS NULL;
INSERT INTO order_line
SELECT o_w_id, o_d_id, o_id, line, 1 + floor(random() * (100000 / :divisor)), o_w_id,
       CASE WHEN o_carrier_id IS NOT NULL THEN o_entry_d END, 5,
       CASE WHEN o_carrier_id IS NULL THEN 0.01 + random() * 9999 ELSE 0 END, left(md5(random()::text), 24)
FROM orders, generate_series(1, 15) line WHERE o_w_id = :unit AND line <= o_ol_cnt;
INSERT INTO stock SELECT :unit, i, 10 + floor(random() * 91), 0, 0, 0, left(repeat(md5(random()::text), 8), 240), md5(random()::text)
FROM generate_series(1, 100000 / :divisor) i;
