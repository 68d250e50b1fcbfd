"""Random statements whose effect does not depend on the order in which a server visits rows."""

import random
from typing import NamedTuple

SCHEMA = """
    CREATE TYPE mood AS ENUM ('sad', 'glad');
    CREATE TABLE parent (id int PRIMARY KEY, code int UNIQUE, n int, feels mood, twice int GENERATED ALWAYS AS (n * 2) STORED);
    CREATE TABLE child (id int PRIMARY KEY, parent int REFERENCES parent ON DELETE CASCADE ON UPDATE CASCADE, n int, tags text[]);
    CREATE TABLE orphan (id int PRIMARY KEY, parent int REFERENCES parent ON DELETE SET NULL ON UPDATE SET NULL, n int, doc jsonb);
    ALTER TABLE orphan REPLICA IDENTITY FULL;
    CREATE TABLE coded (id int PRIMARY KEY, code int NOT NULL UNIQUE, n int, price numeric(8, 2));
    CREATE TABLE twins (id int, n int, at timestamptz DEFAULT '2020-02-03 04:05:06+00');
    ALTER TABLE twins REPLICA IDENTITY FULL;
    CREATE TABLE unkeyed (id int, n int);
    ALTER TABLE unkeyed REPLICA IDENTITY NOTHING;
    CREATE TABLE watched (id int PRIMARY KEY, n int, note varchar(40));
    CREATE TABLE audit (what text, id int, n int);
    CREATE FUNCTION watch() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
        INSERT INTO audit VALUES (TG_WHEN || ' ' || TG_OP, coalesce(NEW.id, OLD.id), NEW.n);
        IF TG_OP = 'DELETE' THEN RETURN OLD; END IF;
        NEW.note := 'seen ' || NEW.n;
        RETURN CASE WHEN NEW.n % 7 <> 0 THEN NEW END;
    END $$;
    CREATE TRIGGER early BEFORE INSERT OR UPDATE OR DELETE ON watched FOR EACH ROW EXECUTE FUNCTION watch();
    CREATE TRIGGER late AFTER INSERT OR UPDATE OR DELETE ON watched FOR EACH ROW EXECUTE FUNCTION watch();
    CREATE TABLE parted (id int PRIMARY KEY, n int, note text DEFAULT 'ü') PARTITION BY RANGE (id);
    CREATE TABLE low PARTITION OF parted FOR VALUES FROM (MINVALUE) TO (10);
    CREATE TABLE middle (note text DEFAULT 'm', n int, id int PRIMARY KEY);
    ALTER TABLE parted ATTACH PARTITION middle FOR VALUES FROM (10) TO (20);
    CREATE TABLE high PARTITION OF parted FOR VALUES FROM (20) TO (MAXVALUE) PARTITION BY HASH (id);
    CREATE TABLE high_0 PARTITION OF high FOR VALUES WITH (MODULUS 2, REMAINDER 0);
    CREATE TABLE high_1 PARTITION OF high FOR VALUES WITH (MODULUS 2, REMAINDER 1);
    CREATE SCHEMA far;
    CREATE TABLE far.shifting (id int PRIMARY KEY, n int, w int DEFAULT 1);
    CREATE FUNCTION seven() RETURNS int LANGUAGE plpgsql AS 'BEGIN RETURN 7; END';
    CREATE PUBLICATION most FOR TABLE parent, child, orphan, coded, twins, watched, parted, TABLES IN SCHEMA far;
    CREATE PUBLICATION appended FOR TABLE unkeyed, audit WITH (publish = 'insert, truncate');
    CREATE PUBLICATION filtered FOR TABLE parent (id, feels) WHERE (id % 2 = 0), twins WHERE (n > 50), orphan WHERE (parent IS NULL),
        parted (n, id) WHERE (id % 3 <> 0) WITH (publish_via_partition_root);
    CREATE PUBLICATION more FOR TABLE parent (feels, id) WHERE (id < 8), high, child WITH (publish = 'insert, delete')"""
# Each is read by a slot of its own.
READINGS = ["most,appended", "filtered", "filtered,more", "more"]

KEYED = ["parent", "child", "orphan", "coded", "watched", "parted", "middle", "far.shifting"]
DDL = [
    "ALTER TABLE far.shifting ADD extra text DEFAULT 'x'",
    "ALTER TABLE far.shifting ADD extra int DEFAULT seven()",
    "ALTER TABLE far.shifting DROP extra",
    "ALTER TABLE far.shifting RENAME extra TO spare",
    "ALTER TABLE far.shifting DROP spare",
    "ALTER TABLE far.shifting ALTER w TYPE numeric(9, 1) USING w::int + 1",
    "ALTER TABLE far.shifting ALTER w TYPE text",
    "ALTER TABLE far.shifting SET UNLOGGED; INSERT INTO far.shifting VALUES (-1) ON CONFLICT DO NOTHING; ALTER TABLE far.shifting SET LOGGED",
    "CREATE TABLE far.brief AS SELECT 1 AS id, 'sad'::mood AS feels; INSERT INTO far.brief VALUES (2, 'glad'); DROP TABLE far.brief",
    "ALTER TABLE coded RENAME TO recoded; UPDATE recoded SET n = n + 1; ALTER TABLE recoded RENAME TO coded",
    "ALTER TYPE mood RENAME VALUE 'glad' TO 'merry'; UPDATE parent SET n = n + 1; ALTER TYPE mood RENAME VALUE 'merry' TO 'glad'",
    "ALTER TABLE twins RENAME n TO m; UPDATE twins SET m = m + 9 WHERE id < 9; ALTER TABLE twins RENAME m TO n",
    "ALTER TABLE coded REPLICA IDENTITY USING INDEX coded_code_key",
    "ALTER TABLE coded REPLICA IDENTITY FULL",
    "ALTER TABLE coded REPLICA IDENTITY DEFAULT",
    "ALTER TABLE parted DETACH PARTITION middle",
    "ALTER TABLE parted ATTACH PARTITION middle FOR VALUES FROM (10) TO (20)",
    "DELETE FROM middle WHERE id NOT BETWEEN 10 AND 19; ALTER TABLE parted ATTACH PARTITION middle FOR VALUES FROM (10) TO (20)",
    "ALTER PUBLICATION most DROP TABLE watched",
    "ALTER PUBLICATION most ADD TABLE watched",
    "ALTER PUBLICATION more ADD TABLE watched WHERE (id > 12)",
    "ALTER PUBLICATION more DROP TABLE watched",
    "ALTER PUBLICATION more SET (publish = 'update, truncate')",
    "ALTER PUBLICATION more SET (publish = 'insert, update, delete')",
    "ALTER PUBLICATION most SET (publish_via_partition_root = true)",
    "ALTER PUBLICATION most SET (publish_via_partition_root = false)",
    "TRUNCATE parent CASCADE",
    "TRUNCATE twins, unkeyed, audit RESTART IDENTITY",
    "TRUNCATE parted",
    "TRUNCATE low, far.shifting",
    "TRUNCATE high",
]


class Statement(NamedTuple):
    text: str
    # SQL says in which order its rows change.
    is_ordered: bool = False


class Statements(random.Random):
    def key(self):
        return self.randrange(30)

    def row(self, table, key):
        """Columns and values."""
        parent = f"(SELECT max(id) FROM parent WHERE id <= {self.key()})"
        columns, values = {
            "parent": (", code, feels", f", {self.randrange(200)}, '{self.choice(['sad', 'glad'])}'"),
            "child": (", parent, tags", f", {parent}, '{{a,\"b c\",NULL}}'"),
            "orphan": (", parent, doc", f", {parent}, '{{\"b\": [1.50], \"a\": null}}'"),
            "coded": (", code, price", f", {self.randrange(200)}, {self.randrange(999)}.5"),
        }.get(table, ("", ""))
        return f"(id, n{columns})", f"({key}, {self.randrange(100)}{values})"

    def insert(self, table):
        rows = [self.row(table, key) for key in self.sample(range(30), self.randint(1, 4))]
        update = f"ON CONFLICT (id) DO UPDATE SET n = t.n + excluded.n WHERE t.n % 5 <> {self.randrange(5)}"
        conflict = self.choice(["", "ON CONFLICT DO NOTHING", update, update]) if table in KEYED else ""
        return Statement(f"INSERT INTO {table} AS t {rows[0][0]} VALUES {', '.join(row for _, row in rows)} {conflict}", True)

    def change(self, table):
        one, some = f"id = {self.key()}", f"id % 5 = {self.randrange(5)}"
        # Rows with the same values, and those that a foreign key reaches, come in any order.
        is_single = table not in ("twins", "unkeyed", "parent")
        source = f"(SELECT DISTINCT (k * {self.key()}) % 30 AS k FROM generate_series(1, 4) k) s"
        code = "code" if table in ("parent", "coded") else "n"
        return self.choice([
            Statement(f"UPDATE {table} SET n = {self.randrange(100)} WHERE {one}", table not in ("twins", "unkeyed")),
            Statement(f"UPDATE {table} SET {code} = {self.randrange(200)} WHERE {one}", table not in ("twins", "unkeyed")),
            Statement(f"UPDATE {table} SET id = {self.key()} WHERE {one}", is_single),
            Statement(f"DELETE FROM {table} WHERE {one}", is_single),
            Statement(f"UPDATE {table} SET n = n + 1 WHERE {some}"),
            Statement(f"UPDATE {table} SET n = k FROM {source} WHERE id = k"),
            Statement(f"DELETE FROM {table} WHERE {some} AND n > 50"),
            Statement(f"WITH gone AS (DELETE FROM {table} WHERE {one} RETURNING id, n) INSERT INTO unkeyed TABLE gone"),
            Statement(
                f"MERGE INTO {table} USING {source} ON id = k WHEN MATCHED AND n > 70 THEN DELETE WHEN MATCHED THEN UPDATE SET n = n + k "
                + ("" if table == "coded" else "WHEN NOT MATCHED THEN INSERT (id, n) VALUES (k, k)")
            ),
        ])  # fmt: skip

    def statement(self):
        table, kind = self.choice([*KEYED, "twins", "unkeyed"]), self.random()
        if kind < 0.40:
            return self.insert(table)
        if kind < 0.80:
            return self.change(table)
        if kind < 0.86:
            return Statement(self.choice(DDL))
        if kind < 0.87:
            many = f"INSERT INTO twins SELECT n, n % 100 FROM generate_series(100, {self.randrange(200, 700)}) n ORDER BY n"
            return self.choice([Statement(many, True), Statement("DELETE FROM twins WHERE id >= 100")])
        if kind < 0.89:
            attempt = f"{self.insert(table).text}; PERFORM 1 / {self.randrange(2)}"
            return Statement(f"DO $$ BEGIN {attempt}; EXCEPTION WHEN OTHERS THEN INSERT INTO audit VALUES (left(SQLSTATE, 2)); END $$", True)
        return Statement(self.choice(["SAVEPOINT s", "SAVEPOINT s", "ROLLBACK TO s", "RELEASE s"]))
