CREATE TABLE stores (id smallint PRIMARY KEY, region text NOT NULL, city text NOT NULL);
CREATE TABLE products (id int PRIMARY KEY, category text NOT NULL, brand text NOT NULL, name varchar(60) NOT NULL, cost numeric(8,2) NOT NULL);
CREATE TABLE customers (id int PRIMARY KEY, email text NOT NULL, country char(2) NOT NULL, born date, profile jsonb NOT NULL);
CREATE TABLE sales (
    id bigint PRIMARY KEY, sold timestamptz NOT NULL, day date NOT NULL, delivered timestamp, store smallint NOT NULL,
    product int NOT NULL, customer int NOT NULL, basket uuid NOT NULL, channel text NOT NULL, coupon varchar(20),
    quantity int NOT NULL, amount numeric(10,2) NOT NULL, kilos float8 NOT NULL, is_returned boolean NOT NULL);
