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
