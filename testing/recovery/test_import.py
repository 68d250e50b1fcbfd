"""`sharddb import` from a PostgreSQL that is in use."""

from servers import background, eventually

EXTRAS = """
    CREATE ROLE teller LOGIN PASSWORD 'x';
    CREATE TABLE notes (id serial PRIMARY KEY, body text, at timestamptz DEFAULT now(), weight float8 DEFAULT random());
    CREATE TABLE replies (note int PRIMARY KEY REFERENCES notes, doc jsonb);
    CREATE TABLE parts (id int PRIMARY KEY) PARTITION BY RANGE (id);
    CREATE TABLE part PARTITION OF parts DEFAULT;
    CREATE FUNCTION shout() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN NEW.body := NEW.body || '!'; RETURN NEW; END $$;
    CREATE TRIGGER shout BEFORE INSERT ON notes FOR EACH ROW EXECUTE FUNCTION shout();
    INSERT INTO notes (body) VALUES ('one; two'), (NULL);
    INSERT INTO replies VALUES (1, '{"a": [1.50]}');
    INSERT INTO parts VALUES (1);
    CREATE MATERIALIZED VIEW counted AS SELECT count(*) FROM notes;
    GRANT SELECT ON notes TO teller;
    CREATE CONVERSION odd FOR 'LATIN1' TO 'UTF8' FROM iso8859_1_to_utf8"""


def test_a_database_under_tpc_b_is_moved(node, postgresql, full):
    postgresql.sql("CREATE DATABASE shop")
    postgresql.tool("pgbench", "shop", "-i", "-s", "5" if full else "1")
    postgresql.sql(EXTRAS if full else f"{EXTRAS}; DELETE FROM pgbench_accounts WHERE aid > 10000", "shop")
    move = ["import", "--from", postgresql.url("shop")]

    refused = node.run(*move)
    assert refused.returncode == 1, refused.stderr
    assert "public.pgbench_history REPLICA IDENTITY FULL" in refused.stdout and "CREATE CONVERSION" in refused.stdout
    assert node.sql("SELECT FROM pg_database WHERE datname = 'shop' UNION ALL SELECT FROM pg_roles WHERE rolname = 'teller'") == []
    postgresql.sql("ALTER TABLE pgbench_history REPLICA IDENTITY FULL", "shop")
    assert "--skip-unsupported" in node.run(*move).stderr

    with background(postgresql.command("pgbench", "shop", "-n", "-c", "2", "-T", "600", "-R", "500" if full else "10")):
        begun = node.run(*move, "--skip-unsupported")
        assert "--finish" in begun.stdout, begun.stderr
        node.kill()
        node.start()
        postgresql.sql("INSERT INTO notes (body) VALUES ('later')", "shop")
        eventually("a change after the restart", lambda: node.value("SELECT count(*) FROM notes", "shop") == 3)
    node.sql("INSERT INTO part VALUES (2)", "shop")
    assert "public.part differs" in node.run(*move, "--finish").stdout
    node.sql("DELETE FROM part WHERE id = 2", "shop")
    finished = node.run(*move, "--finish")
    assert "Switch now" in finished.stdout, finished.stdout + finished.stderr
    assert node.checksums("shop") == postgresql.checksums("shop")
    assert node.sql("INSERT INTO notes (body) VALUES ('new') RETURNING id, body", "shop") == [(4, "new!")]
    assert node.sql("SELECT count(*) FROM notes", "shop", "teller") == [(4,)] and node.value("TABLE counted", "shop") == 3
    assert postgresql.sql("SELECT FROM pg_replication_slots UNION ALL SELECT FROM pg_publication", "shop") == []


def test_all_that_a_database_has_is_moved_or_named(node, postgresql):
    postgresql.sql("CREATE DATABASE store")
    postgresql.sql("""
        CREATE ROLE keeper LOGIN; CREATE ROLE reader LOGIN; COMMENT ON ROLE reader IS 'reads'; ALTER ROLE reader SET work_mem = '8MB';
        ALTER DATABASE store OWNER TO keeper; ALTER DATABASE store CONNECTION LIMIT 20; COMMENT ON DATABASE store IS 'it''s ours';
        ALTER DATABASE store SET search_path = "A, b", public; ALTER ROLE reader IN DATABASE store SET search_path = '';
        REVOKE ALL ON DATABASE store FROM PUBLIC; GRANT CONNECT ON DATABASE store TO reader WITH GRANT OPTION;
        ALTER ROLE postgres SET temp_buffers = '9MB';
        CREATE TABLE visits (day int PRIMARY KEY, n int) PARTITION BY RANGE (day); CREATE TABLE visits_1 PARTITION OF visits FOR VALUES FROM (1) TO (2);
        CREATE TABLE stock (id int PRIMARY KEY, n int); INSERT INTO stock VALUES (1, -1);
        ALTER TABLE stock ADD CONSTRAINT counted CHECK (n >= 0) NOT VALID; COMMENT ON CONSTRAINT counted ON stock IS 'from now on';
        CREATE PUBLICATION theirs FOR TABLE stock WHERE (id > 0)""", "store")
    postgresql.sql("SELECT pg_create_logical_replication_slot('warehouse', 'pgoutput')", "store")
    move = ["import", "--from", postgresql.url("store")]
    begun = node.run(*move)
    assert begun.returncode == 0, begun.stdout + begun.stderr

    postgresql.sql("CREATE TABLE visits_2 PARTITION OF visits FOR VALUES FROM (2) TO (3); INSERT INTO visits VALUES (1), (2)", "store")
    assert "Copying 1 new tables" in node.run(*move).stdout
    postgresql.sql("ALTER TABLE stock ALTER n SET DEFAULT 7", "store")
    assert "do not switch" in node.run(*move, "--finish").stderr
    node.sql("ALTER TABLE stock ALTER n SET DEFAULT 7", "store")
    postgresql.sql("ALTER DATABASE store SET default_transaction_read_only = on")
    said = node.run(*move, "--finish", "--skip-unsupported").stdout.partition("Switch now")
    assert said[1], said
    for left_out in ("the replication slot warehouse", "ALTER ROLE postgres SET temp_buffers"):
        assert f"left out: {left_out}" in said[0]
    assert "left out: ALTER DATABASE store SET default_transaction_read_only" in said[0]
    assert "reader" not in said[0] and "keeper" not in said[0]

    postgresql.sql("ALTER DATABASE store RESET default_transaction_read_only")
    there, here = (sorted(server.tool("pg_dump", "store", "--create").splitlines()) for server in (postgresql, node))
    incidental = ("\\restrict", "\\unrestrict", "-- Dumped from")
    assert [line for line in here if not line.startswith(incidental)] == [line for line in there if not line.startswith(incidental)]
    assert node.sql("SHOW work_mem", "store", "reader") == [("8MB",)]
