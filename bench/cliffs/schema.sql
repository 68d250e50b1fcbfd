-- The tables of the cliff finder. `orders` has $rows rows, a multiple of 1,000, and the others a half or a quarter of that.
--
-- A user, a team, a day or a tag has the same few rows at any size, so that no shape's result grows with the tables.
-- Automatic statistics are off, so that the variant without ANALYZE stays without them.

CREATE EXTENSION pg_trgm;

-- Teams of five. Each run of 15 users is a binary tree of managers.
CREATE TABLE users (
    id int PRIMARY KEY,
    email varchar(80) NOT NULL UNIQUE,
    name text NOT NULL,
    token uuid NOT NULL UNIQUE,
    team_id int NOT NULL,
    manager_id int,
    active boolean NOT NULL,
    logins int NOT NULL DEFAULT 0
) WITH (autovacuum_enabled = false);
INSERT INTO users
SELECT n, 'user' || n || '@example.org', 'name' || lpad(n::text, 8, '0'), md5(n::text)::uuid, (n + 4) / 5,
    CASE WHEN n % 15 <> 1 THEN (n - 1) / 15 * 15 + ((n - 1) % 15 + 1) / 2 END, n % 10 <> 0, n % 7
FROM generate_series(1, $rows / 4) n;
CREATE INDEX ON users (lower(email));
CREATE INDEX ON users (name text_pattern_ops);
CREATE INDEX ON users (team_id);
CREATE INDEX ON users (manager_id);

-- One order an hour until the end of 2024. Each user buys four and sells four. The newest 15 are open and not shipped.
CREATE TABLE orders (
    id bigint PRIMARY KEY,
    buyer_id int NOT NULL,
    seller_id int NOT NULL,
    status text NOT NULL,
    code varchar(20) NOT NULL UNIQUE,
    total numeric(12, 2) NOT NULL,
    created timestamptz NOT NULL,
    shipped date,
    note text
) WITH (autovacuum_enabled = false);
INSERT INTO orders
SELECT n, 1 + n * 7919 % ($rows / 4), 1 + (n * 104729 + 17) % ($rows / 4),
    CASE WHEN n > $rows - 15 THEN 'open' ELSE 'done' END, 'C' || lpad(n::text, 8, '0'), n * 15485863 % $rows * 0.25,
    timestamptz '2025-01-01 00:00Z' - ($rows + 1 - n) * interval '1 hour',
    CASE WHEN n <= $rows - 15 THEN date '2025-01-01' - (($rows - n) / 24)::int END, CASE WHEN n % 3 = 0 THEN 'gift' END
FROM generate_series(1::bigint, $rows) n;
CREATE INDEX ON orders (status);
CREATE INDEX ON orders (buyer_id, created);
CREATE INDEX ON orders (seller_id);
CREATE INDEX ON orders (created);
CREATE INDEX ON orders (shipped);
CREATE INDEX ON orders (total);
ALTER TABLE orders ADD FOREIGN KEY (buyer_id) REFERENCES users;

-- Every fourth order has two items, and every product is in four of them.
CREATE TABLE items (
    order_id bigint,
    line int,
    product_id int NOT NULL,
    quantity int NOT NULL,
    PRIMARY KEY (order_id, line)
) WITH (autovacuum_enabled = false);
INSERT INTO items
SELECT (n + 1) / 2 * 4, 2 - n % 2, 1 + n * 7919 % ($rows / 8), 1 + n % 5 FROM generate_series(1::bigint, $rows / 2) n;
CREATE INDEX ON items (product_id);
ALTER TABLE items ADD FOREIGN KEY (order_id) REFERENCES orders ON DELETE CASCADE;

-- A backlog: all jobs but the first ten are ready, and nine in ten are in the default queue.
CREATE TABLE jobs (
    id bigint PRIMARY KEY,
    queue text NOT NULL,
    state text NOT NULL,
    priority int NOT NULL,
    run_at timestamptz NOT NULL,
    attempts int NOT NULL DEFAULT 0,
    worker text,
    unique_key text
) WITH (autovacuum_enabled = false);
INSERT INTO jobs
SELECT n, CASE WHEN n % 10 = 0 THEN 'mail' ELSE 'default' END, CASE WHEN n <= 10 THEN 'running' ELSE 'ready' END, n % 3,
    timestamptz '2024-01-01 00:00Z' + n * interval '1 second', 0, CASE WHEN n <= 10 THEN 'worker' || n % 2 END, 'key' || n
FROM generate_series(1, $rows / 4) n;
CREATE INDEX ON jobs (state, queue, priority, run_at, id);
CREATE INDEX ON jobs (run_at) WHERE state = 'ready';
CREATE INDEX ON jobs (worker) WHERE worker IS NOT NULL;
CREATE UNIQUE INDEX ON jobs (unique_key) WHERE state = 'ready';

-- One document for each user. Only the first eight have words in their title; the others have digits.
CREATE TABLE docs (
    id int PRIMARY KEY,
    owner_id int NOT NULL,
    team_id int NOT NULL,
    title text NOT NULL,
    tags text[] NOT NULL,
    meta jsonb NOT NULL
) WITH (autovacuum_enabled = false);
INSERT INTO docs
SELECT n, n, (n + 4) / 5, CASE WHEN n <= 8 THEN 'quarterly budget ' ELSE '' END || n, ARRAY['tag' || (n + 4) / 5],
    jsonb_build_object('ref', n) || CASE WHEN n <= 8 THEN jsonb '{"pinned": true}' ELSE jsonb '{}' END
FROM generate_series(1, $rows / 4) n;
CREATE INDEX ON docs (owner_id);
CREATE INDEX ON docs (team_id);
CREATE INDEX ON docs ((meta ->> 'ref'));
CREATE INDEX ON docs USING gin (tags);
CREATE INDEX ON docs USING gin (meta);
CREATE INDEX ON docs USING gin (title gin_trgm_ops);
CREATE INDEX ON docs USING gin (to_tsvector('simple', title));

-- One event an hour until the end of 2024, in three partitions of equal size. Each user has two.
CREATE TABLE events (
    id bigint,
    at timestamptz,
    user_id int NOT NULL,
    kind text NOT NULL,
    PRIMARY KEY (id, at)
) PARTITION BY RANGE (at);
CREATE TABLE events_old PARTITION OF events
    FOR VALUES FROM (MINVALUE) TO (timestamptz '2025-01-01 00:00Z' - $rows / 3 * interval '1 hour')
    WITH (autovacuum_enabled = false);
CREATE TABLE events_middle PARTITION OF events
    FOR VALUES FROM (timestamptz '2025-01-01 00:00Z' - $rows / 3 * interval '1 hour')
    TO (timestamptz '2025-01-01 00:00Z' - $rows / 6 * interval '1 hour')
    WITH (autovacuum_enabled = false);
CREATE TABLE events_new PARTITION OF events
    FOR VALUES FROM (timestamptz '2025-01-01 00:00Z' - $rows / 6 * interval '1 hour') TO (MAXVALUE)
    WITH (autovacuum_enabled = false);
INSERT INTO events
SELECT n, timestamptz '2025-01-01 00:00Z' - ($rows / 2 + 1 - n) * interval '1 hour', 1 + n * 7919 % ($rows / 4),
    CASE WHEN n % 4 = 0 THEN 'login' ELSE 'view' END
FROM generate_series(1::bigint, $rows / 2) n;
CREATE INDEX ON events (at);
CREATE INDEX ON events (user_id, at);

CREATE VIEW purchases AS
SELECT o.id, o.buyer_id, o.total, o.created, u.email FROM orders o JOIN users u ON u.id = o.buyer_id;
CREATE VIEW spending AS SELECT buyer_id, count(*) AS orders, sum(total) AS total FROM orders GROUP BY buyer_id;
CREATE VIEW activity AS
SELECT id, buyer_id AS user_id, created AS at, 'order' AS kind FROM orders UNION ALL SELECT id, user_id, at, kind FROM events;

CREATE FUNCTION current_team() RETURNS int LANGUAGE sql STABLE AS $$ SELECT current_setting('app.team')::int $$;
CREATE FUNCTION current_member() RETURNS int LANGUAGE plpgsql STABLE
    AS $$ BEGIN RETURN current_setting('app.member')::int; END $$;
CREATE FUNCTION orders_of(buyer int) RETURNS SETOF orders LANGUAGE sql STABLE
    AS $$ SELECT * FROM orders WHERE buyer_id = buyer $$;
CREATE FUNCTION all_orders() RETURNS SETOF orders LANGUAGE sql STABLE AS $$ SELECT * FROM orders $$;
CREATE FUNCTION first_order_after(moment timestamptz) RETURNS bigint LANGUAGE plpgsql STABLE
    AS $$ DECLARE result bigint; BEGIN SELECT id INTO result FROM orders WHERE created > moment ORDER BY created LIMIT 1; RETURN result; END $$;

-- Policies apply only to shapes that take this role.
CREATE ROLE sharddb_cliffs;
GRANT SELECT, UPDATE, DELETE ON users, orders, items, docs TO sharddb_cliffs;
ALTER TABLE users ENABLE ROW LEVEL SECURITY;
ALTER TABLE orders ENABLE ROW LEVEL SECURITY;
ALTER TABLE items ENABLE ROW LEVEL SECURITY;
ALTER TABLE docs ENABLE ROW LEVEL SECURITY;
CREATE POLICY same_team ON users USING (team_id = current_team());
CREATE POLICY as_buyer ON orders USING (buyer_id = current_member());
CREATE POLICY as_seller ON orders USING (seller_id = (SELECT current_member()));
CREATE POLICY of_visible_order ON items USING (EXISTS (SELECT 1 FROM orders o WHERE o.id = order_id));
CREATE POLICY same_team ON docs USING (team_id = current_setting('app.team')::int);
