"""The measurements of bench/copies: copies.py SECONDS FOLDER"""

import os
import random
import re
import subprocess
import sys
import time
from pathlib import Path

from pgoutput import stream
from servers import POSTGRESQL, Server, background, cluster, postgresql

COMMITS_PER_SECOND = 1000
KILLS = 5
BEATS = "CREATE TABLE beats (id uuid PRIMARY KEY DEFAULT gen_random_uuid(), at float8 DEFAULT extract(epoch FROM clock_timestamp()))"


def beating(server: Server, folder: Path, rate: int, seconds: int) -> list[str]:
    script = folder / "beat.sql"
    script.write_text("INSERT INTO beats DEFAULT VALUES")
    return server.command("pgbench", "postgres", "-n", "-M", "prepared", "-c", "8", "-R", str(rate), "-T", str(seconds), "-f", str(script))


def feed_lag(name: str, writer: Server, reader: Server, folder: Path, seconds: int) -> float:
    """From the INSERT to the consumer, so the commit is part of it."""
    writer.sql(f"{BEATS}; CREATE PUBLICATION beats FOR TABLE beats")
    writer.sql("SELECT pg_create_logical_replication_slot('reader', 'pgoutput')")
    lags: list[float] = []
    with stream(reader.url(), "reader", "beats") as messages, background(beating(writer, folder, COMMITS_PER_SECOND, seconds + 5)):
        end = time.time() + seconds
        while time.time() < end:
            if (content := next(messages).content)[0] == "I":
                lags.append((time.time() - float(content[2][2])) * 1000)
    lags.sort()
    median, worst = lags[len(lags) // 2], lags[len(lags) * 99 // 100]
    print(f"> feed of {name}: {len(lags) / seconds:.0f} commits a second, lag {median:.1f} ms, 99th percentile {worst:.1f} ms")
    return median


def recovery_point(folder: Path) -> float:
    """Seconds of commits that are lost with all three nodes."""
    with cluster(3) as nodes:
        nodes[0].sql(BEATS)
        nodes[0].sql(f"BACKUP TO '{folder}/backup' WITH (continuous)")
        with background(beating(nodes[-1], folder, 200, 60)):
            time.sleep(random.uniform(8, 13))
            killed = time.time()
            for node in nodes:
                node.kill()
    with cluster(1) as (node,):
        node.sql(f"RESTORE FROM '{folder}/backup'")
        return killed - float(node.value("SELECT max(at) FROM beats"))


def switch_over(*flags: str) -> float:
    with postgresql() as old, cluster(3) as nodes:
        old.sql("CREATE DATABASE shop")
        old.tool("pgbench", "shop", "-i", "-s", "5")
        old.sql("ALTER TABLE pgbench_history REPLICA IDENTITY FULL", "shop")
        move = ["import", "--from", old.url("shop")]
        with background(old.command("pgbench", "shop", "-n", "-R", "100", "-T", "600")):
            nodes[-1].run(*move).check_returncode()
        began = time.monotonic()
        nodes[-1].run(*move, "--finish", *flags).check_returncode()
        return time.monotonic() - began


def main(seconds: int, folder: Path) -> None:
    os.environ["PATH"] = f"{POSTGRESQL}:{os.environ['PATH']}"
    version = re.findall(r"\d+", subprocess.check_output([POSTGRESQL / "postgres", "--version"], text=True))[0]
    with postgresql() as server:
        theirs = feed_lag(f"PostgreSQL {version}", server, server, folder, seconds)
    with cluster(3) as nodes:
        ours = feed_lag("three nodes", nodes[1], nodes[2], folder, seconds)
    print(f"> feed: {ours / theirs:.1f} times PostgreSQL's lag")
    for kill in range(KILLS):
        (folder / str(kill)).mkdir()
        print(f"> recovery point: {recovery_point(folder / str(kill)):.1f} s before the kill")
    print(f"> switch-over at scale 5: {switch_over():.1f} s, and {switch_over('--no-compare'):.1f} s with --no-compare")


if __name__ == "__main__":
    main(int(sys.argv[1]), Path(sys.argv[2]))
