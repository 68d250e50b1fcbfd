-- The tables of TPC-C with the columns that its transactions contend for, and a tenth of its customers and items.
CREATE TABLE warehouse (w int PRIMARY KEY, tax numeric DEFAULT 0.1, ytd numeric DEFAULT 0);
CREATE TABLE district (w int, d int, ytd numeric DEFAULT 0, next_o int DEFAULT 301, PRIMARY KEY (w, d));
CREATE TABLE customer (w int, d int, c int, discount numeric DEFAULT 0, balance numeric DEFAULT 0, PRIMARY KEY (w, d, c));
CREATE TABLE history (w int, d int, c int, amount numeric);
CREATE TABLE stock (w int, i int, quantity int DEFAULT 50, PRIMARY KEY (w, i));
CREATE TABLE orders (w int, d int, o int, c int, carrier int, PRIMARY KEY (w, d, o));
CREATE TABLE new_order (w int, d int, o int, PRIMARY KEY (w, d, o));
CREATE TABLE order_line (w int, d int, o int, n int, i int, delivered timestamptz, PRIMARY KEY (w, d, o, n));
CREATE INDEX ON orders (w, d, c, o);

INSERT INTO warehouse SELECT generate_series(1, :warehouses);
INSERT INTO district SELECT w, generate_series(1, 10) FROM warehouse;
INSERT INTO customer SELECT w, d, generate_series(1, 300) FROM district;
INSERT INTO stock SELECT w, generate_series(0, 9999) FROM warehouse;
INSERT INTO orders SELECT w, d, c, c FROM customer;
INSERT INTO new_order SELECT w, d, o FROM orders WHERE o > 210;
INSERT INTO order_line SELECT w, d, o, n, n * 1000 + o FROM orders, generate_series(0, 9) n;
ANALYZE;

CREATE PROCEDURE new_order(w_ int, d_ int, c_ int) LANGUAGE plpgsql AS $$
DECLARE
    o_ int;
    i_ int;
BEGIN
    PERFORM tax FROM warehouse WHERE w = w_;
    PERFORM discount FROM customer WHERE w = w_ AND d = d_ AND c = c_;
    UPDATE district SET next_o = next_o + 1 WHERE w = w_ AND d = d_ RETURNING next_o - 1 INTO o_;
    INSERT INTO orders VALUES (w_, d_, o_, c_);
    INSERT INTO new_order VALUES (w_, d_, o_);
    FOR n_ IN 0..9 LOOP
        -- Ascending, so that orders do not deadlock.
        i_ := n_ * 1000 + floor(random() * 1000);
        UPDATE stock SET quantity = (quantity + 86) % 91 WHERE w = w_ AND i = i_;
        INSERT INTO order_line VALUES (w_, d_, o_, n_, i_);
    END LOOP;
END $$;

CREATE PROCEDURE payment(w_ int, d_ int, c_ int) LANGUAGE plpgsql AS $$
BEGIN
    UPDATE warehouse SET ytd = ytd + 10 WHERE w = w_;
    UPDATE district SET ytd = ytd + 10 WHERE w = w_ AND d = d_;
    UPDATE customer SET balance = balance - 10 WHERE w = w_ AND d = d_ AND c = c_;
    INSERT INTO history VALUES (w_, d_, c_, 10);
END $$;

CREATE PROCEDURE order_status(w_ int, d_ int, c_ int) LANGUAGE plpgsql AS $$
DECLARE
    o_ int := (SELECT max(o) FROM orders WHERE w = w_ AND d = d_ AND c = c_);
BEGIN
    PERFORM balance FROM customer WHERE w = w_ AND d = d_ AND c = c_;
    PERFORM i, delivered FROM order_line WHERE w = w_ AND d = d_ AND o = o_;
END $$;

CREATE PROCEDURE delivery(w_ int, int, int) LANGUAGE plpgsql AS $$
DECLARE
    o_ int;
    c_ int;
BEGIN
    FOR d_ IN 1..10 LOOP
        SELECT o INTO o_ FROM new_order WHERE w = w_ AND d = d_ ORDER BY o LIMIT 1;
        CONTINUE WHEN NOT FOUND;
        DELETE FROM new_order WHERE w = w_ AND d = d_ AND o = o_;
        UPDATE orders SET carrier = 1 WHERE w = w_ AND d = d_ AND o = o_ RETURNING c INTO c_;
        UPDATE order_line SET delivered = now() WHERE w = w_ AND d = d_ AND o = o_;
        UPDATE customer SET balance = balance + 10 WHERE w = w_ AND d = d_ AND c = c_;
    END LOOP;
END $$;

CREATE PROCEDURE stock_level(w_ int, d_ int, int) LANGUAGE plpgsql AS $$
DECLARE
    o_ int := (SELECT next_o FROM district WHERE w = w_ AND d = d_);
BEGIN
    PERFORM count(DISTINCT i) FROM order_line JOIN stock USING (w, i)
    WHERE w = w_ AND d = d_ AND o BETWEEN o_ - 20 AND o_ - 1 AND quantity < 15;
END $$;
