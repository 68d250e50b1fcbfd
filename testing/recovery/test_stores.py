"""Backups and restores through an object store that fails."""

import http.client
import http.server
import threading
import time
from collections import Counter
from collections.abc import Iterator
from contextlib import contextmanager

import pytest
from conftest import SECRET, Bucket
from servers import cluster, eventually


class Relay(http.server.BaseHTTPRequestHandler):
    """Passes requests on to S3. Each first meets a dropped connection and then a lost answer; one begins an outage."""

    protocol_version = "HTTP/1.1"
    server: "Store"

    def do_GET(self):
        store, body = self.server, self.rfile.read(int(self.headers.get("Content-Length", 0)))
        with store.lock:
            if (self.command, len({path for command, path in store.tries if command == self.command})) == store.outage_at:
                store.outage_at, store.back_at = None, time.monotonic() + store.outage_seconds
            is_out = time.monotonic() < store.back_at
            store.refused += is_out
            store.tries[self.command, self.path] += not is_out
            tries = store.tries[self.command, self.path]
        if is_out:
            return self.answer(503, [("Content-Length", "0")], b"")
        self.close_connection = True
        if tries == 1:
            return None
        status, headers, content = self.ask_upstream(body)
        if tries == 2 and self.command != "GET":
            return None
        return self.answer(status, headers, content[: len(content) // 2] if tries == 2 else content)

    do_PUT = do_POST = do_HEAD = do_DELETE = do_GET

    def ask_upstream(self, body: bytes) -> tuple[int, list[tuple[str, str]], bytes]:
        upstream = http.client.HTTPConnection(self.server.upstream)
        upstream.request(self.command, self.path, body, dict(self.headers))
        answer = upstream.getresponse()
        content = answer.read()
        upstream.close()
        return answer.status, answer.getheaders(), content

    def answer(self, status, headers, content):
        self.send_response_only(status)
        for header in headers:
            self.send_header(*header)
        self.end_headers()
        self.wfile.write(content)

    def log_message(self, *_):
        pass


class Store(http.server.ThreadingHTTPServer):
    def __init__(self, s3, outage_seconds):
        super().__init__(("127.0.0.1", 0), Relay)
        self.upstream, self.outage_seconds, self.lock = s3.endpoint.removeprefix("http://"), outage_seconds, threading.Lock()
        self.tries: Counter[tuple[str, str]] = Counter()
        # The outage begins once so many files have been asked for with this method.
        self.outage_at: tuple[str, int] | None = None
        self.back_at, self.refused = 0.0, 0


@contextmanager
def failing(s3, outage_seconds):
    with Store(s3, outage_seconds) as store:
        threading.Thread(target=store.serve_forever).start()
        try:
            yield store
        finally:
            store.shutdown()


def test_a_backup_and_a_restore_sit_out_an_outage(s3, full):
    with cluster(3 if full else 1) as nodes, failing(s3, 120 if full else 2) as store:
        node, url = nodes[-1], s3.url(f"outage{full}").replace(s3.endpoint, f"http://127.0.0.1:{store.server_port}")
        node.sql("CREATE DATABASE shop")
        node.sql(f"""CREATE TABLE t (id int PRIMARY KEY, v text) WITH (shards = 4);
            INSERT INTO t SELECT n, md5(n::text) FROM generate_series(1, {200000 if full else 1000}) n""", "shop")
        for command, statement in [("PUT", f"BACKUP DATABASE shop TO '{url}'"), ("GET", f"RESTORE DATABASE shop AS copy FROM '{url}'")]:
            store.outage_at, store.refused = (command, 2), 0
            store.tries.clear()
            node.sql(statement)
            assert store.refused > 1
            # Nothing was begun again.
            assert max(tries for (method, _), tries in store.tries.items() if method == command) <= 4, store.tries
        assert node.checksums("copy") == node.checksums("shop")
        assert node.json("backup", "verify", "--from", s3.url(f"outage{full}"))["backups"] == 1


class Coded(Relay):
    """Answers each write first with an error whose status does not tell that it will pass."""

    def do_GET(self) -> None:
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        with self.server.lock:
            self.server.tries[self.command, self.path] += 1
            is_first = self.server.tries[self.command, self.path] % 2 == 1
        if self.command == "PUT" and (is_first or "refused" in self.path):
            status, code = (409, "ConditionalRequestConflict") if "If-None-Match" in self.headers else (400, "RequestTimeout")
            self.send(status, f"<Error><Code>{'InvalidArgument' if 'refused' in self.path else code}</Code></Error>")
        elif self.command == "POST" and self.server.tries["POST", self.path] == 1:
            self.send(200, "<Error><Code>InternalError</Code></Error>")
        elif self.command == "POST" and self.server.tries["POST", self.path] == 2:
            self.send(200, "<DeleteResult><Error><Key>a</Key><Code>SlowDown</Code><Message/></Error></DeleteResult>")
        else:
            self.answer(*self.ask_upstream(body))

    do_PUT = do_POST = do_HEAD = do_DELETE = do_GET

    def send(self, status: int, xml: str) -> None:
        self.answer(status, [("Content-Length", str(len(xml)))], xml.encode())


class Slow(Relay):
    """Takes longer for a large file, in both directions, than a store may be silent."""

    LARGE_BYTES, SECONDS = 2 << 20, 35

    def do_GET(self) -> None:
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        status, headers, content = self.ask_upstream(body)
        if max(len(body), len(content)) < self.LARGE_BYTES:
            return self.answer(status, headers, content)
        self.server.tries[self.command, self.path] += 1
        time.sleep(self.SECONDS if body else 0)
        self.answer(status, headers, b"")
        for at in range(self.SECONDS if content else 0):
            time.sleep(1)
            self.wfile.write(content[len(content) * at // self.SECONDS : len(content) * (at + 1) // self.SECONDS])
        return None

    do_PUT = do_POST = do_HEAD = do_DELETE = do_GET


@contextmanager
def relayed(s3: Bucket, relay: type[Relay], prefix: str) -> Iterator[tuple[Store, str]]:
    with failing(s3, 0) as store:
        store.RequestHandlerClass = relay
        yield store, s3.url(prefix).replace(s3.endpoint, f"http://127.0.0.1:{store.server_port}")


def test_errors_that_pass_are_told_by_their_codes(s3: Bucket) -> None:
    with cluster(1) as (node,), relayed(s3, Coded, "coded") as (store, url):
        for _ in range(2):
            node.sql(f"BACKUP TO '{url}' WITH (full)")
        time.sleep(1.1)
        node.json("backup", "prune", "--from", url, "--retention", "1 second")
        assert max(tries for (method, _), tries in store.tries.items() if method == "POST") > 2
        assert node.json("backup", "verify", "--from", s3.url("coded"))["backups"] == 1
        assert "InvalidArgument" in node.error(f"BACKUP TO '{url.replace('/coded', '/refused')}'")


@pytest.mark.slow
def test_a_large_file_gets_the_time_that_it_needs(s3: Bucket) -> None:
    with cluster(1) as (node,), relayed(s3, Slow, "slow") as (store, url):
        node.sql("CREATE TABLE t AS SELECT string_agg(sha256(int4send(n)), '') AS v FROM generate_series(1, 100000) n")
        node.sql(f"BACKUP TO '{url}'")
        assert node.json("backup", "verify", "--from", url)["backups"] == 1
        assert {(method, tries) for (method, _), tries in store.tries.items()} == {("PUT", 1), ("GET", 1)}


def test_the_url_wins_over_the_environment(s3, monkeypatch):
    with failing(s3, 0) as other:
        for name in ("AWS_ENDPOINT", "AWS_ENDPOINT_URL", "AWS_ENDPOINT_URL_S3"):
            monkeypatch.setenv(name, f"http://127.0.0.1:{other.server_port}")
        with cluster(1) as (node,):
            node.sql(f"BACKUP TO '{s3.url('named')}'")
        assert not other.tries
    assert s3.client.list_objects_v2(Bucket="backups", Prefix="named/")["KeyCount"] > 0


def test_a_schedule_stores_no_secret_and_outlives_the_join_token(s3, tmp_path):
    with cluster(1) as (node,):
        job = node.value(f"BACKUP TO '{s3.url('sealed')}' WITH (every = '1 second', passphrase = 'open sesame')")
        node.kill()
        stored = b"".join(path.read_bytes() for path in node.folder.rglob("*") if path.is_file() and path.name != "BALLAST")
        assert b"s3://backups/sealed" in stored
        assert SECRET.encode() not in stored and b"open sesame" not in stored

        (tmp_path / "token").write_text("another" * 6)
        node.arguments += ["--join-token-file", str(tmp_path / "token")]
        files = s3.client.list_objects_v2(Bucket="backups", Prefix="sealed/")["KeyCount"]
        node.start()
        eventually("another backup", lambda: s3.client.list_objects_v2(Bucket="backups", Prefix="sealed/")["KeyCount"] > files)
        assert node.job(job, "error") is None
