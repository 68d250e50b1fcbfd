import random
import signal
import time

import pytest
from servers import Node, cluster, eventually
from volume_files import FAULTS, contents, refusal, sharddb

MARKER = "Zq7markerXw"
DICE = random.Random(1)


@pytest.fixture
def keys(tmp_path):
    sharddb("key", "add", tmp_path / "keys")
    return tmp_path / "keys"


@pytest.mark.parametrize("is_encrypted", [False, True])
def test_a_marker_is_in_the_files_only_without_encryption(tmp_path, keys, is_encrypted):
    flags = ["--compression=none", "--query-mb=32", *["--key-file", str(keys)] * is_encrypted]
    filled, marked = set(), set()

    def look(node):
        for path, content in contents(node.folder):
            part = path.relative_to(node.folder).parts[0]
            if len(content) > 50_000:
                filled.add((node, part))
            if any(form in content for form in (MARKER.encode(), MARKER.encode().hex().upper().encode())):
                marked.add(part)
        return {part for other, part in filled if other is node}

    with cluster(1, lambda: flags) as nodes:
        node = nodes[0]
        node.sql(f'CREATE TABLE t (k text PRIMARY KEY, "{MARKER}" text)')
        node.sql(f"INSERT INTO t SELECT '{MARKER}' || n, repeat('{MARKER}', 100) FROM generate_series(1, 3000) n")
        node.sql(f"ALTER TABLE t SPLIT AT VALUES ('{MARKER}9')")
        sort = f"COPY (SELECT n, repeat('{MARKER}', 15) || n FROM generate_series(1, 200000) n ORDER BY 1 DESC, 2) TO STDOUT"
        with node.connect() as session, session.cursor().copy(sort) as rows:
            # The sort keeps its files while its rows are unread.
            rows.read()
            look(node)
            assert b"".join(rows).decode() == "".join(f"{n}\t{MARKER * 15}{n}\n" for n in range(199_999, 0, -1))
        scan = "SET sharddb.columnar = on; EXPLAIN (ANALYZE, VERBOSE) SELECT count(*) FROM t WHERE k LIKE '%1%'"
        node.sql(scan)
        node.stop()
        node.start()
        assert str(node.sql(scan)).count("columnar=") == 2
        node.sql("ALTER SYSTEM SET shard_move_rate = '256kB'")
        nodes.extend(Node(tmp_path / name, node, flags) for name in "ab")
        eventually("a snapshot on its way", lambda: all("snapshots" in parts for parts in (look(node), look(nodes[1]))))
        parts = {"columns", "data", "raft", "snapshots", "tmp"}
        assert parts <= look(node)
        assert marked == (set() if is_encrypted else parts)


def test_a_rotation_is_online_and_survives_a_kill(keys):
    def rotate():
        sharddb("key", "add", keys)
        node.process.send_signal(signal.SIGHUP)

    def forget_old_keys():
        keys.write_text(keys.read_text().splitlines()[0])

    with cluster(1, lambda: ["--key-file", str(keys)]) as (node,):
        node.sql("CREATE TABLE t (n int)")
        first, was_stored = keys.read_text(), []
        for _ in range(3 * FAULTS):
            node.sql("INSERT INTO t VALUES (1)")
            wrapped = (node.folder / "KEYS").read_text()
            rotate()
            time.sleep(DICE.uniform(0, 0.003))
            node.kill()
            was_stored.append((node.folder / "KEYS").read_text() != wrapped)
            node.start()
            forget_old_keys()
        print(sum(was_stored), "of", len(was_stored), "rotations were stored before the kill")
        with node.connect() as session:
            wrapped = (node.folder / "KEYS").read_text()
            rotate()
            eventually("a rotation", lambda: (node.folder / "KEYS").read_text() != wrapped)
            forget_old_keys()
            session.execute("INSERT INTO t VALUES (1)")
        for end in (node.kill, node.stop):
            end()
            node.start()
            assert node.value("SELECT count(*) FROM t") == 3 * FAULTS + 1

        keys.write_text(first)
        node.process.send_signal(signal.SIGHUP)
        eventually("a refusal", lambda: "the volume keeps its key" in node.log.read_text())
        node.stop()
        assert "no key of the key file opens" in refusal(node.folder, "--key-file", keys)
        assert "needs --key-file" in refusal(node.folder)
        assert "could not read the key file" in refusal(node.folder, "--key-file", keys.with_name("missing"))


def test_what_cannot_be_encrypted_is_refused(tmp_path, keys):
    assert keys.stat().st_mode & 0o777 == 0o600
    with cluster(1) as (node,):
        node.stop()
        assert "it is not encrypted" in refusal(node.folder, "--key-file", keys)
    assert "fjall does not support encryption" in refusal(tmp_path / "new", "--key-file", keys, "--engine=fjall")
    keys.write_text("my password\n")
    assert "line 1 of the key file" in refusal(tmp_path / "new", "--key-file", keys)
    assert "line 1 of the key file" in sharddb("key", "add", keys, status=1)
    assert keys.read_text() == "my password\n"
