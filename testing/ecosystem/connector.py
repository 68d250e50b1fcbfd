"""Runs Debezium's connector for PostgreSQL until SIGTERM, and appends its events to a file: connector.py PORT FOLDER"""

import json
import os
import signal
import sys
import threading
from collections.abc import Sequence
from typing import Any

from pydbzengine import DebeziumJsonEngine


class Appender:
    def __init__(self, path: str) -> None:
        self.file = os.open(path, os.O_WRONLY | os.O_APPEND | os.O_CREAT)

    def handleJsonBatch(self, records: Sequence[Any]) -> None:
        for record in records:
            event = json.loads(str(record.value()))
            # One call for each line, so a kill leaves no part of one.
            os.write(self.file, f"{json.dumps([event['source']['table'], event['op'], event['after'] or event['before']])}\n".encode())


def main(port: str, folder: str) -> None:
    properties = {
        "name": "shop",
        "topic.prefix": "shop",
        "connector.class": "io.debezium.connector.postgresql.PostgresConnector",
        "plugin.name": "pgoutput",
        "database.hostname": "127.0.0.1",
        "database.port": port,
        "database.user": "postgres",
        "database.dbname": "postgres",
        "offset.storage": "org.apache.kafka.connect.storage.FileOffsetBackingStore",
        "offset.storage.file.filename": f"{folder}/offsets",
        "converter.schemas.enable": "false",
        "tombstones.on.delete": "false",
        # Small batches, each stored at once: most restarts then fall inside a transaction.
        "offset.flush.interval.ms": "0",
        "max.batch.size": "20",
        "slot.retry.delay.ms": "1000",
        "retriable.restart.connector.wait.ms": "1000",
    }
    # With -Xrs the JVM leaves signals to this process.
    engine = DebeziumJsonEngine(properties, Appender(f"{folder}/events"), jvm_opts=["-Xrs", "-Xmx512m", "-XX:TieredStopAtLevel=1"])
    signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGTERM])

    def close_when_told() -> None:
        signal.sigwait([signal.SIGTERM])
        engine.close()

    threading.Thread(target=close_when_told, daemon=True).start()
    try:
        engine.run()
    finally:
        print(f"the engine has ended: {sys.exc_info()[1]}", flush=True)
        # The JVM's own threads would keep the process.
        os._exit(0)


if __name__ == "__main__":
    main(*sys.argv[1:])
