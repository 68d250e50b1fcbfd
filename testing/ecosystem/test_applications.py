"""An application fills a database of PostgreSQL, is imported while it writes, and goes on with ShardDB.

Its folder in testing/clients has a program `write`, which adds some rows by the application's own means and reads them back.
"""

import os
import re
import subprocess
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from threading import Event

import pytest
from servers import POSTGRESQL, cluster, postgresql

CLIENTS = Path(__file__).parent.parent / "clients"
INSTALLED = Path(os.environ.get("XDG_CACHE_HOME", Path.home() / ".cache"), "sharddb/clients")
# Lines of a dump that differ from run to run, or name the server.
INCIDENTAL = ("\\restrict", "\\unrestrict", "-- Dumped from")


def run(command, **options):
    done = subprocess.run(command, capture_output=True, text=True, check=False, timeout=900, **options)
    assert done.returncode == 0, done.stdout[-2000:] + done.stderr[-3000:]
    return done.stdout


def write(application, server, database):
    folder = INSTALLED / application
    path = f"{folder}/venv/bin:{os.environ['PATH']}"
    place = {"PGHOST": "127.0.0.1", "PGPORT": str(server.port), "PGUSER": "postgres", "PGDATABASE": database}
    run(["./write"], cwd=folder, env=os.environ | place | {"PATH": path})


def dump(server, database):
    """Its lines in any order, since that of rows is open."""
    lines = server.tool("pg_dump", database, "--create").splitlines()
    return Counter(line for line in lines if not line.startswith(INCIDENTAL))


@pytest.mark.parametrize("application", sorted(program.parent.name for program in CLIENTS.glob("*/write")))
def test_an_application_moves_in(application, monkeypatch):
    monkeypatch.setenv("PATH", f"{POSTGRESQL}:{os.environ['PATH']}")
    database = f"client_{application.replace('-', '_')}"
    with postgresql() as old, cluster(3) as nodes:
        filled = run([CLIENTS / "run", application], env=os.environ | {"SHARDDB_CLIENTS_SERVER": f"127.0.0.1:{old.port}"})
        assert "1 passed" in filled, filled
        old.sql(f"""CREATE ROLE keeper LOGIN; ALTER DATABASE {database} OWNER TO keeper; REVOKE CONNECT ON DATABASE {database} FROM PUBLIC;
            ALTER DATABASE {database} SET lock_timeout = '1min'; COMMENT ON DATABASE {database} IS 'of {application}'""")
        move, new = ["import", "--from", old.url(database)], nodes[-1]
        for advice in re.findall(r"must be changed at the source: .*: (ALTER TABLE .*)", new.run(*move, "--dry-run").stdout):
            old.sql(advice, database)

        is_copied = Event()

        def keep_writing():
            while not is_copied.is_set():
                write(application, old, database)
            write(application, old, database)

        with ThreadPoolExecutor() as pool:
            writing = pool.submit(keep_writing)
            try:
                begun = new.run(*move)
            finally:
                is_copied.set()
            writing.result()
        assert begun.returncode == 0, begun.stdout + begun.stderr
        finished = new.run(*move, "--finish")
        assert "Switch now" in finished.stdout, finished.stdout + finished.stderr

        there, here = dump(old, database), dump(new, database)
        if there != here:
            # PostgreSQL itself words some CHECK constraints differently once it has read them from a dump.
            with postgresql() as restored:
                restored.sql("CREATE ROLE keeper")
                run(restored.command("psql", "postgres", "-Xq", "-v", "ON_ERROR_STOP=1"), input=old.tool("pg_dump", database, "--create"))
                reworded, there = there - dump(restored, database), dump(restored, database)
            print(f"PostgreSQL rewords {len(reworded)} lines")
            assert all(" CHECK " in line for line in reworded)
        assert (list(there - here), list(here - there)) == ([], [])
        before = new.tool("pg_dump", database, "--data-only").count("\n")
        write(application, new, database)
        assert new.tool("pg_dump", database, "--data-only").count("\n") > before
