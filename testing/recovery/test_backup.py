"""BACKUP and RESTORE on one node: what comes back, and what is refused."""

import re
import shutil
import socket
from pathlib import Path

import pytest
from conftest import SECRET
from servers import cluster, eventually, free_port

SCHEMA = (Path(__file__).parent / "../../server/tests/dump/schema.sql").read_text()
SHOP = """
    CREATE TYPE mood AS ENUM ('sad', 'glad');
    CREATE TABLE customers (id serial PRIMARY KEY, name text UNIQUE, feels mood, notes text) WITH (shards = 4);
    CREATE TABLE orders (customer int REFERENCES customers, n int, total numeric, PRIMARY KEY (customer, n))
        WITH (colocate_with = 'customers');
    CREATE INDEX ON orders (total);
    INSERT INTO customers (name, feels) SELECT 'c' || n, 'glad' FROM generate_series(1, 300) n;
    INSERT INTO orders SELECT n, 1, n * 1.5 FROM generate_series(1, 300) n;
    UPDATE customers SET notes = repeat(md5(name), 100000) WHERE id = 7;
    SELECT lo_from_bytea(0, repeat('x', 5000)::bytea)"""


def test_a_cluster_comes_back_in_another_one(tmp_path):
    with cluster(1) as [source], cluster(1) as [target]:
        source.sql("CREATE DATABASE shop")
        source.sql("CREATE ROLE clerk LOGIN PASSWORD 'x' IN ROLE pg_monitor; ALTER ROLE clerk IN DATABASE shop SET work_mem = '7MB'")
        source.sql(f"{SHOP}; GRANT SELECT ON orders TO clerk; CREATE PUBLICATION sales FOR TABLE orders", "shop")
        source.tool("psql", "postgres", "-X", "-v", "ON_ERROR_STOP=1", "-c", SCHEMA)
        # Its OIDs are those of objects in the backup.
        target.sql(";".join(f"CREATE ROLE other_{n}" for n in range(3)))
        with source.connect("shop") as session:
            session.execute("CREATE TEMP TABLE scratch AS SELECT 1")
            assert source.json("backup", "create", "--to", str(tmp_path))["kind"] == "full"
        source.sql("DELETE FROM orders WHERE customer < 9; SELECT lo_put(oid, 10, 'abc') FROM pg_largeobject_metadata", "shop")
        assert source.json("backup", "create", "--to", str(tmp_path))["kind"] == "incremental"

        assert target.json("restore", "--from", str(tmp_path))["state"] == "done"
        for name in ["postgres", "shop"]:
            assert target.dump(name) == source.dump(name)
        assert target.sql("SELECT current_setting('work_mem'), count(*) FROM orders WHERE total = 15", "shop", "clerk") == [("7MB", 1)]
        assert target.value("SELECT count(*) FROM sharddb.shards WHERE table_name = 'customers'", "shop") == 4
        assert target.error("INSERT INTO customers (name) VALUES ('c1')", "shop").startswith("23505")
        assert target.value("INSERT INTO customers (name) VALUES ('new') RETURNING id", "shop") > 300
        target.sql("CREATE TYPE size AS ENUM ('s'); CREATE TABLE later (s size); SELECT lo_create(0)", "shop")
        assert target.value("SELECT feels::text FROM customers WHERE name = 'c5'", "shop") == "glad"
        assert target.error(f"RESTORE FROM '{tmp_path}'").startswith("42P04")
        # Its history is not that of the chain.
        assert target.json("backup", "create", "--to", str(tmp_path))["kind"] == "full"


def test_a_wrong_delete_is_undone(node, database, tmp_path):
    node.sql("ALTER SYSTEM SET history_retention = '1h'")
    node.sql(SHOP, database)
    node.sql(f"BACKUP DATABASE {database} TO '{tmp_path}'")
    node.sql("UPDATE orders SET total = 0 WHERE customer = 1", database)
    before, then = node.checksums(database), node.now()
    node.sql("DROP TABLE orders; DELETE FROM customers", database)
    node.sql(f"BACKUP DATABASE {database} TO '{tmp_path}'")

    node.sql(f"CREATE DATABASE from_history TEMPLATE {database} AS OF SYSTEM TIME '{then}'")
    node.json("restore", "--from", str(tmp_path), "--at", then, "--database", database, "--as", "from_backup")
    assert node.checksums("from_history") == node.checksums("from_backup") == before

    restore = f"FROM '{tmp_path}' AS OF SYSTEM TIME '{then}'"
    assert node.error(f"RESTORE TABLE customers {restore}", database).startswith("42P07")
    node.sql(f"RESTORE TABLE customers AS former {restore}", database)
    node.sql(f"RESTORE TABLE orders {restore}", database)
    after = node.checksums(database)
    assert (after["former"], after["orders"]) == (before["customers"], before["orders"])
    assert node.value("INSERT INTO former (name) VALUES ('new') RETURNING id", database) > 300
    assert "former_name_key" in node.error("INSERT INTO former (name) VALUES ('c1')", database)
    node.sql("DROP TABLE customers; INSERT INTO former DEFAULT VALUES", database)
    assert node.error(f"RESTORE TABLE customers {restore}").startswith("42704")


@pytest.mark.parametrize("key", ["", pytest.param(" WITH (passphrase = 'open sesame')", marks=pytest.mark.slow)])
def test_damage_is_found_and_nothing_is_restored(node, database, tmp_path, key):
    node.sql("CREATE TABLE t (id int PRIMARY KEY, v text)", database)
    for n in range(3):
        node.sql(f"INSERT INTO t VALUES ({n}, 'a marker')", database)
        node.sql(f"BACKUP DATABASE {database} TO '{tmp_path}'{key}")
    files = [file for file in tmp_path.rglob("*") if file.is_file()]
    assert any(b"a marker" in file.read_bytes() for file in files) != bool(key)
    verify, restore = f"VERIFY BACKUPS IN '{tmp_path}'", f"RESTORE DATABASE {database} AS copy FROM '{tmp_path}'"
    for file in files:
        whole = file.read_bytes()
        flipped = bytearray(whole)
        flipped[len(whole) // 2] ^= 1
        for damaged in [flipped, whole[:-1]]:
            file.write_bytes(damaged)
            assert node.error(verify).startswith(f'XX001: backup file "{file.relative_to(tmp_path)}" is damaged')
        # Deriving the key takes long in a debug build.
        assert key or node.error(restore).startswith("XX001")
        file.write_bytes(whole)
    for name, why in [(next(tmp_path.glob("data/*3-*/0")), "it is missing"), (tmp_path / "manifests/0000000002", "a gap")]:
        shutil.move(name, tmp_path / "aside")
        assert why in node.error(verify) and (key or why in node.error(restore))
        shutil.move(tmp_path / "aside", name)
    assert node.value(verify + key) == 3
    assert node.error(restore + " WITH (passphrase = 'wrong')").startswith("28P01")
    assert not key or "need a passphrase" in node.error(restore)
    assert "they cover" in node.error(f"{restore} AS OF SYSTEM TIME '2001-01-01'{key}")
    (tmp_path / "manifests/0000000004").write_text("sharddb-backup 2\n")
    assert node.error(restore + key).startswith("0A000")
    assert node.sql("SELECT FROM pg_database WHERE datname = 'copy'") == []


def test_s3_is_verified_and_its_credentials_are_kept(node, database, s3):
    node.sql("CREATE TABLE t AS SELECT generate_series(1, 100) n", database)
    for _ in range(2):
        node.sql("UPDATE t SET n = n + 1", database)
        node.json("backup", "create", "--database", database, "--to", s3.url("damaged"))
    for entry in s3.client.list_objects_v2(Bucket="backups", Prefix="damaged/")["Contents"]:
        place = {"Bucket": "backups", "Key": entry["Key"]}
        whole = s3.client.get_object(**place)["Body"].read()
        s3.client.put_object(**place, Body=whole[:30] + bytes([whole[30] ^ 4]) + whole[31:])
        assert entry["Key"].removeprefix("damaged/") in node.run("backup", "verify", "--from", s3.url("damaged")).stderr
        s3.client.put_object(**place, Body=whole)
    assert node.json("backup", "verify", "--from", s3.url("damaged"))["backups"] == 2

    closed = s3.url("x").replace(s3.endpoint, f"http://127.0.0.1:{free_port()}")
    with socket.create_server(("127.0.0.1", 0)) as silent:
        slow = s3.url("x").replace(s3.endpoint, f"http://127.0.0.1:{silent.getsockname()[1]}") + "&timeout=100ms"
        errors = [node.error(f"BACKUP TO '{url}'") for url in [s3.url("x", "missing"), closed, slow]]
    assert all(error.startswith("58030") for error in errors), errors
    with node.connect() as session:
        session.execute(f"SHOW BACKUPS IN '{s3.url('x')}' WITH (passphrase = sesame)".encode())
        views = ["sharddb.jobs", "pg_stat_activity", "pg_stat_statements"]
        shown = str([errors, node.log.read_text(), [node.sql(f"SELECT v::text FROM {view} v") for view in views]])
    assert "SHOW BACKUPS IN" in shown
    assert re.findall(f".{{0,80}}(?:{re.escape(SECRET)}|someone|sesame)", shown) == []


def test_only_granted_roles_name_a_url(node, tmp_path):
    node.sql("CREATE ROLE keeper LOGIN CREATEDB")
    place = f"'{tmp_path}/new'"
    allowed = [f"BACKUP DATABASE template1 TO {place}", f"VERIFY BACKUPS IN {place}", f"PRUNE BACKUPS IN {place} WITH (retention = '1d')"]
    never = [f"RESTORE FROM {place}", "CREATE DATABASE e TEMPLATE template1 AS OF SYSTEM TIME '-1s'"]
    never += ["CREATE SUBSCRIPTION s CONNECTION '' PUBLICATION p", "SELECT pg_create_logical_replication_slot('s', 'pgoutput')"]
    assert all(node.error(text, user="keeper").startswith("42501") for text in allowed + never)
    assert not (tmp_path / "new").exists()
    node.sql("GRANT pg_read_server_files, pg_write_server_files TO keeper")
    assert all(node.sql(text, user="keeper") for text in allowed)
    assert all(node.error(text, user="keeper").startswith("42501") for text in never)
    assert str(tmp_path) not in str(node.sql("SELECT * FROM sharddb.jobs", user="keeper"))
    assert node.error(f"BEGIN; BACKUP TO {place}").startswith("25001")
    assert node.error(f"BACKUP TO {place} WITH (fast)").startswith("42601")
    assert 'holds backups of database "template1"' in node.error(f"BACKUP TO {place}")


def test_a_schedule_prunes_and_a_job_is_cancelled(node, database, tmp_path):
    node.sql("CREATE TABLE t AS SELECT n, md5(n::text) FROM generate_series(1, 3000) n", database)
    slow = node.value(f"BACKUP DATABASE {database} TO '{tmp_path}' WITH (rate = '1kB', detached)")
    eventually("progress", lambda: node.job(slow, "bytes") > 0)
    node.sql(f"ALTER SYSTEM CANCEL JOB {slow}")
    assert node.job(slow) == "cancelled" and node.sql(f"SHOW BACKUPS IN '{tmp_path}'") == []

    job = node.value(f"BACKUP DATABASE {database} TO '{tmp_path}' WITH (every = '1s', full_every = '2s', retention = '3s')")
    eventually("a pruned chain", lambda: (tmp_path / "manifests").exists() and not (tmp_path / "manifests/0000000001").exists())
    node.sql(f"ALTER SYSTEM CANCEL JOB {job}")
    assert node.job(job, "error") is None


@pytest.mark.slow
def test_an_incremental_is_small_and_memory_is_bounded(full, tmp_path):
    peaks = []
    for rows in [500_000, 5_000_000] if full else [20_000]:
        with cluster(1) as [node]:
            node.sql(f"CREATE TABLE t (id int PRIMARY KEY, v text); INSERT INTO t SELECT n, md5(n::text) || md5((-n)::text) FROM generate_series(1, {rows}) n")
            node.sql("ALTER SYSTEM SET autovacuum = off")
            node.sql("ANALYZE")
            # The load's work must not count: a first backup resolves its intents, and a clean stop leaves no log to replay.
            node.json("backup", "create", "--to", str(tmp_path / f"before{rows}"))
            node.process.terminate()
            node.process.wait()
            node.start()
            place = str(tmp_path / str(rows))
            first = node.json("backup", "create", "--to", place)
            peaks.append(node.memory("VmHWM"))
            node.sql("UPDATE t SET v = md5(v) || md5(id::text) WHERE id % 100 = 0")
            second = node.json("backup", "create", "--to", place)
            with cluster(1) as [target]:
                target.json("restore", "--from", place)
                restored = target.memory("VmHWM")
                assert target.checksums("postgres") == node.checksums("postgres")
            print(f"{rows} rows: {first['bytes']} and {second['bytes']} bytes; peak {peaks[-1] >> 20} MiB, restore {restored >> 20} MiB")
            assert second["bytes"] < 0.05 * first["bytes"]
    assert peaks[-1] < 2 * peaks[0]


def test_what_is_restored_has_its_sequences_colocation_rules_and_role_settings(node, database, tmp_path):
    node.sql(f"""
        CREATE TABLE customers (id int PRIMARY KEY) WITH (shards = 3); CREATE TABLE log (code text); CREATE TABLE gone (code text);
        CREATE TABLE invoices (customer int, code text, PRIMARY KEY (customer, code)) WITH (colocate_with = customers);
        CREATE SEQUENCE numbers OWNED BY invoices.code; ALTER TABLE invoices ALTER code SET DEFAULT 'INV-' || nextval('numbers');
        CREATE RULE logged AS ON DELETE TO invoices DO ALSO INSERT INTO log VALUES (OLD.code);
        CREATE RULE lost AS ON DELETE TO invoices DO ALSO INSERT INTO gone VALUES (OLD.code);
        INSERT INTO invoices VALUES (1); CREATE ROLE cashier LOGIN; ALTER ROLE cashier IN DATABASE {database} SET work_mem = '9MB'""", database)
    node.sql(f"BACKUP DATABASE {database} TO '{tmp_path}'")
    node.sql("DROP TABLE invoices, gone", database)
    for name in ("invoices", "twin"):
        node.sql(f"RESTORE TABLE invoices AS {name} FROM '{tmp_path}'", database)
    position = node.value("SELECT nextval('numbers')", database)
    node.sql("INSERT INTO twin VALUES (2), (3); DELETE FROM twin WHERE customer = 1", database)
    assert node.value("INSERT INTO invoices VALUES (2) RETURNING code", database) == f"INV-{position + 1}"
    assert node.sql("TABLE log", database) == [("INV-1",)]
    assert node.sql("SELECT tablename, rulename FROM pg_rules WHERE schemaname = 'public' ORDER BY 1", database) == [("invoices", "logged"), ("twin", "logged")]
    assert node.tool("pg_dump", database, "--schema-only").count("colocate_with=public.customers") == 3

    node.sql(f"DROP DATABASE {database}")
    node.sql(f"RESTORE DATABASE {database} FROM '{tmp_path}'")
    assert node.sql("SHOW work_mem", database, "cashier") == [("9MB",)]
