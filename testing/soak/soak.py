"""One run: sets up a cluster and its actors from a seed, lets them work, checks the end, and reports."""

import random
import shutil
import subprocess
import tempfile
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack, closing, contextmanager, redirect_stdout
from functools import partial
from io import StringIO
from pathlib import Path

from actor import DATABASE, Abandoned, Actor, Run, Session
from faults import Nemesis, Placer
from final_checks import FinalChecks
from migrators import Migrator
from model import Finding
from nodes import Cluster
from readers import Archivist, Auditor, Subscriber
from rivals import SCHEMA, Grantor, Numberer, Parent
from servers import PATIENCE_SECONDS, POSTGRESQL, Server, postgresql
from tables import (
    DEFINITION,
    JOURNAL,
    JOURNAL_DEFINITION,
    MIGRATORS,
    PUBLISHED,
    ROWS,
    SHARED,
    SHARED_DEFINITION,
    SHARED_ROWS,
    TABLES,
    WRITERS,
)
from unanswered import describe
from writers import Loader, Writer

GROUPS = ["transactions", "rows", "migrations", "DDL", "loads", "backups", "faults", "events", "errors", "checks"]
# A run goes on past its time until it has these, so that a slow machine does not make it an empty one.
PROGRESS = {
    ("transactions", "committed"): 100,
    ("migrations", "committed"): 3,
    ("loads", "committed"): 1,
    ("checks", "columnar cache"): 1,
    ("checks", "restores"): 1,
    ("checks", "tables"): 3,
    ("checks", "indexes"): 1,
    ("checks", "foreign keys"): 1,
    ("checks", "sequences"): 1,
    ("checks", "grants"): 1,
}
CHECKS = ["tables", "indexes", "columnar cache", "restores", "subscribers", "replicas", "sharddb check"]
SUBSCRIBER_SETTINGS = [
    "fsync = off",
    # Each subscription has a worker, and two more while it copies tables.
    "max_worker_processes = 24",
    "max_logical_replication_workers = 20",
    "max_replication_slots = 40",
    "wal_receiver_timeout = '15s'",
    "wal_receiver_status_interval = '1s'",
]


def soak(seed: int, seconds: float, faults: Sequence[str]) -> list[str]:
    """Returns the findings. If there are any, logs and data stay."""
    folder, began = Path(tempfile.mkdtemp(prefix=f"sharddb-soak-{seed}-")), time.monotonic()
    # A fourth node gives replicas somewhere to move. With three, a repair has to make do without one.
    with closing(Cluster(3 + seed % 2)) as cluster, closing(Run(seed, folder, cluster, faults)) as run:
        print(f"\nseed {seed}: {cluster.size} nodes in {folder}", flush=True)
        with subscribers_server(folder) as server:
            with run.reporting("the run"):
                cluster.start(folder, seed)
                play(run, server, seconds)
            for member in cluster.members:
                with run.reporting("a log"):
                    member.check_log()
            # Actors that are still at work will fail when their servers end, which is no finding.
            findings = list(run.findings)
    for group in GROUPS:
        print(f"  {group + ':':14}{', '.join(f'{what} {count}' for what, count in sorted(run.counts(group).items()))}")
    print(f"seed {seed}: {len(findings)} findings in {time.monotonic() - began:.0f} s", flush=True)
    if not findings:
        shutil.rmtree(folder)
    return [f"seed {seed}, {finding}\nLogs and data: {folder}" for finding in findings]


@contextmanager
def subscribers_server(folder: Path) -> Iterator[Server]:
    with ExitStack() as stack:
        server = stack.enter_context(postgresql())
        for setting in SUBSCRIBER_SETTINGS:
            server.sql(f"ALTER SYSTEM SET {setting}")
        data = Path(server.value("SHOW data_directory"))
        log, owner = data.with_name("log"), data.stat().st_uid
        subprocess.run(
            [POSTGRESQL / "pg_ctl", "-D", data, "-l", log, "-sw", "restart"], user=owner, cwd=data, check=True
        )
        try:
            yield server
        finally:
            shutil.copy(log, folder / "postgresql.log")
            with redirect_stdout(StringIO()):
                stack.close()


def play(run: Run, server: Server, seconds: float) -> None:
    dice = random.Random(run.seed)
    create_schema(run)
    # The last writer changes hundreds of rows at a time.
    writers = [Writer(run, number, 3, dice.choice([0.05, 0.2, 0.5])) for number in range(WRITERS - 1)]
    writers.append(Writer(run, WRITERS - 1, ROWS // WRITERS, dice.choice([0.2, 1])))
    for writer in writers:
        for table in TABLES:
            run.retry("the first rows", partial(writer.fill, table))
    # The feed of a single small table follows the commits most closely.
    publications = [PUBLISHED, *[[JOURNAL]] * dice.choice([1, 1, 3])]
    subscribers = [Subscriber(run, number, server, chosen) for number, chosen in enumerate(publications)]
    for subscriber in subscribers:
        subscriber.subscribe(writers[0].session)
    archivist = Archivist(run)
    actors: list[Actor] = [
        *writers,
        *subscribers,
        archivist,
        Loader(run),
        Auditor(run, "auditor"),
        Placer(run, "placer"),
        Parent(run, "parent"),
        Numberer(run, "numberer"),
        Grantor(run, "grantor"),
    ]
    actors += [Migrator(run, number) for number in range(MIGRATORS)]
    actors += [Nemesis(run)] if run.faults else []
    # What is rare when all take their turn is common when some hold back.
    for actor in actors[len(writers) :]:
        actor.rest_seconds *= dice.choice([0.5, 1, 1] if isinstance(actor, Migrator | Nemesis) else [1, 1, 4])
    wants_faults = bool(run.faults)
    supervise(run, actors, seconds)
    if wants_faults and not run.counts("faults"):
        raise Finding("no fault was injected")
    run.record("final", "begins")
    FinalChecks(run, archivist, subscribers).check()
    for member in run.cluster.members:
        member.check_is_running()
    if missing := [check for check in CHECKS if not run.counts("checks")[check]]:
        raise Finding(f"these checks never ran: {missing}")


def create_schema(run: Run) -> None:
    run.until("a healthy cluster", run.cluster.is_healthy)
    schema = [f"CREATE TABLE IF NOT EXISTS {table} {DEFINITION} {options}" for table, options in TABLES.items()]
    schema += [
        f"CREATE TABLE IF NOT EXISTS {SHARED} {SHARED_DEFINITION}",
        f"INSERT INTO {SHARED} SELECT generate_series(0, {SHARED_ROWS - 1}) ON CONFLICT DO NOTHING",
        f"CREATE TABLE IF NOT EXISTS {JOURNAL} {JOURNAL_DEFINITION} WITH (shards = 2)",
        *SCHEMA,
        "ALTER SYSTEM SET ttl_naptime = '5s'",
        "ALTER SYSTEM SET autovacuum_naptime = '10s'",
    ]
    with closing(Session(run, "setup", "postgres")) as session:
        exists = f"SELECT FROM pg_database WHERE datname = '{DATABASE}'"
        run.retry("a database", lambda: session.sql(exists) or session.sql(f"CREATE DATABASE {DATABASE}"))
    with closing(Session(run, "setup")) as session:
        for text in schema:
            run.retry("the schema", partial(session.sql, text))


def supervise(run: Run, actors: list[Actor], seconds: float) -> None:
    """Lets the actors work for their time, and then waits for the end of their last steps."""

    def lacking() -> list[str]:
        return [" ".join(name) for name, least in PROGRESS.items() if run.counts(name[0])[name[1]] < least]

    def wait_while(goes_on: Callable[[], object], seconds: float) -> None:
        deadline = time.monotonic() + seconds
        while goes_on() and time.monotonic() < deadline:
            if run.findings:
                raise Abandoned
            for member in run.cluster.members:
                member.check_is_running()
            time.sleep(0.2)

    for actor in actors:
        actor.start()
    try:
        wait_while(lambda: True, seconds)
        wait_while(lambda: run.faults and not run.faults_begun, PATIENCE_SECONDS)
        # What is still lacking comes sooner without further faults.
        run.faults = ()
        wait_while(lacking, PATIENCE_SECONDS)
    finally:
        run.ending.set()
    wait_while(lambda: any(actor.is_alive() for actor in actors), 2 * PATIENCE_SECONDS)
    if stuck := [actor.name for actor in actors if actor.is_alive()]:
        raise Finding(f"these still wait for an answer: {stuck}\n{describe(run)}")
    if missing := lacking():
        raise Finding(f"the workload made too little progress in: {missing}")
