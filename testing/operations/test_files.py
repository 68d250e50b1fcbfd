"""Files that an operator writes by hand, as editors on Windows save them."""

import os
import signal
import subprocess
from pathlib import Path

import pytest
from servers import BINARY, Node, cluster, eventually

MARK = "\ufeff"


def saved(path: Path, text: str) -> str:
    path.parent.mkdir(exist_ok=True)
    path.write_text(text, encoding="utf-8-sig", newline="\r\n")
    return str(path)


def sharddb(*arguments: str | Path, **variables: str) -> subprocess.CompletedProcess[str]:
    return subprocess.run([BINARY, *arguments], capture_output=True, text=True, check=False, env=os.environ | variables)


@pytest.mark.slow
def test_a_byte_order_mark_is_no_part_of_a_passphrase(tmp_path: Path) -> None:
    marked, typed = saved(tmp_path / "marked", "sesame\n"), tmp_path / "typed"
    typed.write_text("sesame")
    with cluster(1) as (node,):
        for file in [marked, str(typed)]:
            node.json("backup", "create", "--to", f"{tmp_path}/new", "--passphrase-file", file)
        assert node.json("backup", "verify", "--from", f"{tmp_path}/new", "--passphrase-file", marked)["backups"] == 2

        # Only one mark is dropped, so this location has the key that release 0.2.0 derived from the marked file.
        node.sql(f"BACKUP TO '{tmp_path}/old' WITH (passphrase = '{MARK}{MARK}sesame')")
        node.sql("CREATE TABLE t AS SELECT 7 AS n")
        node.json("backup", "create", "--to", f"{tmp_path}/old", "--passphrase-file", marked)
        node.json("restore", "--from", f"{tmp_path}/old", "--table", "t", "--as", "u", "--passphrase-file", marked)
        assert node.value("TABLE u") == 7
        wrong = saved(tmp_path / "wrong", "other")
        assert "passphrase is wrong" in node.run("backup", "verify", "--from", f"{tmp_path}/old", "--passphrase-file", wrong).stderr


def test_every_other_file_may_have_one(tmp_path: Path) -> None:
    certs, keys = tmp_path / "certs", tmp_path / "keys"
    for command in ["create-ca", "create-node 127.0.0.1"]:
        assert sharddb("cert", *command.split(), "--certs-dir", certs).returncode == 0
        for file in certs.iterdir():
            saved(file, file.read_text("utf-8-sig"))
    assert sharddb("key", "add", keys).returncode == 0
    settings = {
        "certs-dir": certs,
        "tls-cert": certs / "node.crt",
        "tls-key": certs / "node.key",
        "key-file": saved(keys, keys.read_text()),
        "join-token-file": saved(tmp_path / "token", "secret" * 6 + "\n"),
        "hba-file": saved(tmp_path / "rules", "hostssl all ann all scram-sha-256\nhost all postgres all trust\n"),
    }
    config = saved(tmp_path / "config", "".join(f"{name} = '{value}'\n" for name, value in settings.items()))
    node = Node(tmp_path / "node", more=["--config", config], auth="auto")
    try:
        saved(node.folder / "tsearch_data/own.stop", "first\nsecond\n")
        node.sql("CREATE ROLE ann LOGIN PASSWORD 'hers'; CREATE TEXT SEARCH DICTIONARY own (TEMPLATE = simple, STOPWORDS = own)")
        passwords = saved(tmp_path / "passwords", "127.0.0.1:*:*:ann:hers\n")
        os.chmod(passwords, 0o600)
        script = saved(tmp_path / "script", "SELECT ts_lexize('own', 'first');\n")
        done = sharddb("sql", "-wAt", "--ca", certs / "ca.crt", "-f", script, node.url(user="ann"), PGPASSFILE=passwords)
        assert (done.stdout, done.stderr) == ("{}\n", "")
    finally:
        node.kill()


def test_a_named_file_of_access_rules_must_exist(tmp_path: Path) -> None:
    rules = tmp_path / "rules"
    rules.write_text("host all postgres all trust\n")
    node = Node(tmp_path / "node", more=["--hba-file", str(rules)], auth="auto")
    try:
        node.sql("CREATE ROLE eve LOGIN")
        assert node.value("SHOW hba_file") == str(rules)
        rules.unlink()
        node.process.send_signal(signal.SIGHUP)
        eventually("the reload", lambda: "access rules stay as they were" in node.log.read_text())
        assert "no pg_hba.conf entry" in node.error("SELECT", user="eve")
    finally:
        node.kill()
    refused = sharddb(*node.arguments[1:])
    assert refused.returncode == 1 and str(rules) in refused.stderr
