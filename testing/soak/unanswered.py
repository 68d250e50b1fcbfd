"""What is known of statements that get no answer, which the history lacks."""

import time

import psycopg
from actor import DATABASE, Run

WAITS = [
    """SELECT pid, state, wait_event_type, wait_event, (now() - query_start)::text, pg_blocking_pids(pid), left(query, 200)
    FROM pg_stat_activity WHERE state <> 'idle' AND pid <> pg_backend_pid()""",
    "SELECT pid, locktype, relation::regclass::text, mode FROM pg_locks WHERE NOT granted",
]


def describe(run: Run) -> str:
    """A line for each such statement, for each busy session of the cluster, and for each lock that is waited for."""
    now = time.monotonic()
    lines = [f"{session}, {now - sent:.0f} s: {text:.500}" for session, (sent, text) in run.unanswered.copy().items()]
    url = f"postgresql://postgres@127.0.0.1:{run.cluster.members[0].port}/{DATABASE}"
    try:
        with psycopg.connect(url, autocommit=True, connect_timeout=10, options="-c statement_timeout=30s") as session:
            lines += [str(row) for query in WAITS for row in session.execute(query.encode())]
    except psycopg.Error as error:
        lines.append(f"the sessions cannot be read: {error}")
    return "\n".join(lines)
