"""The console's JSON API: who gets in, and what bad input does."""

import http.client
import json
import signal
import ssl
import subprocess

from servers import eventually


class Api:
    def __init__(self, node, tls=None):
        self.node, self.tls, self.token = node, tls, ""

    def send(self, path, body=None, **headers):
        place = ("127.0.0.1", self.node.http_port())
        connection = http.client.HTTPSConnection(*place, context=self.tls) if self.tls else http.client.HTTPConnection(*place)
        headers = {"Content-Type": "application/json", "Authorization": f"Bearer {self.token}"} | headers
        path = path if path.startswith("/") else f"/api/v1/{path}"
        connection.request("GET" if body is None else "POST", path, None if body is None else json.dumps(body), headers)
        return connection

    def status(self, path, body=None, **headers):
        return self.send(path, body, **headers).getresponse().status

    def json(self, path, body=None):
        return json.load(self.send(path, body).getresponse())

    def log_in(self, user="postgres", password=""):
        self.token = self.json("login", {"user": user, "password": password})["token"]
        return self

    def advice(self, kind):
        return [row for row in self.json("advice")["rows"] if row["kind"] == kind]


def test_other_sites_and_hosts_are_refused(start):
    api, login = Api(start("--http-host", "db.example")), {"user": "postgres"}
    assert api.status("nodes") == 401
    assert api.status("login", login, Origin="http://other.example") == 403
    assert api.status("login", login, Origin="null") == 403
    assert api.status("login", login, **{"Content-Type": "text/plain"}) == 415
    assert [api.status("/", Host=host) for host in ["other.example", "localhost.other.example", "db.example"]] == [421, 421, 200]
    assert api.status("/metrics", Host="other.example") == 200
    # Trust in this machine does not extend to what a proxy on it passes on.
    assert api.status("login", login, Host="db.example") == 401
    assert api.status("login", login, Forwarded="for=192.0.2.1") == 401
    assert api.log_in().status("nodes") == 200
    assert [api.status("logout", {}), api.status("nodes")] == [200, 401]
    assert Api(start("--no-console")).status("/") == 404


def test_passwords_and_access_rules_hold(start):
    node = start()
    with node.connect() as admin:
        admin.execute("CREATE ROLE ann LOGIN PASSWORD 'right'; CREATE TABLE hidden AS SELECT 1")
        for user, password in [("ann", "wrong"), ("postgres", ""), ("nobody", "right")]:
            assert Api(node).json("login", {"user": user, "password": password})["error"]["sqlstate"] == "28P01"
        api = Api(node).log_in("ann", "right")
        for view in ["health", "history", "nodes", "events", "jobs", "statements", "activity", "connections", "tables", "settings", "advice"]:
            assert "hidden" not in str(api.json(view)["rows"]), view
        assert api.status("plan", {"sql": "TABLE hidden"}) == 403
        admin.execute("ALTER ROLE ann PASSWORD 'new'")
        assert [api.status("sql", {"sql": "SELECT"}), api.status("nodes")] == [401, 401]
        admin.execute("ALTER SYSTEM SET hba_rules = 'hostssl all all all scram-sha-256'")
        eventually("the rule", lambda: api.status("login", {"user": "ann", "password": "new"}) == 401)


def test_statements_are_bounded_and_leave_nothing_open(start):
    node = start()
    api = Api(node).log_in()
    answer = api.json("sql", {"sql": "CREATE TABLE t (n int); INSERT INTO t SELECT generate_series(1, 1500) RETURNING n"})
    assert [(each["tag"], len(each["rows"]), each["truncated"]) for each in answer["results"]][1] == ("INSERT 0 1500", 1000, True)
    assert api.json("sql", {"sql": "BEGIN; DELETE FROM t"})["rolled_back"]
    assert api.json("sql", {"sql": "COPY t FROM STDIN"})["error"]["sqlstate"] == "0A000"
    assert api.json("plan", {"sql": "DELETE FROM t", "analyze": True})["error"]["sqlstate"] == "25006"
    assert api.json("plan", {"sql": "SELECT; COMMIT; DELETE FROM t"})["error"]["sqlstate"] == "42601"
    assert node.value("SELECT count(*) FROM t") == 1500
    assert [api.status("sql", body) for body in [{"sql": "\0"}, {"text": ""}, {"sql": " " * (1 << 20)}]] == [400, 422, 413]

    sleeping = "SELECT count(*) FROM pg_stat_activity WHERE query = 'SELECT pg_sleep(1000)'"
    connection = api.send("sql", {"sql": "SELECT pg_sleep(1000)"})
    eventually("its start", lambda: node.value(sleeping) == 1)
    connection.close()
    eventually("its end", lambda: node.value(sleeping) == 0)


def test_an_answer_is_bounded_wherever_its_size_lies(start):
    api, control = Api(start()).log_in(), "repeat(chr(1), 300000)"
    raised = f"USING MESSAGE = {control}, DETAIL = {control}, HINT = {control}"
    columns = ", ".join(f'1 AS "{chr(1) * 60}{number}"' for number in range(500))
    for script in [
        f"SELECT {control} FROM generate_series(1, 6); DO $$BEGIN RAISE {raised}; END$$",
        f"DO $$BEGIN FOR n IN 1..30 LOOP RAISE NOTICE {raised}; END LOOP; RAISE {raised}; END$$",
        f"PREPARE wide AS SELECT {columns}; {'EXECUTE wide; ' * 50} DO $$BEGIN RAISE {raised}; END$$",
    ]:
        answer = api.send("sql", {"sql": script}).getresponse().read()
        assert 4 << 20 < len(answer) <= 8 << 20
        assert json.loads(answer)["error"]["message"] == chr(1) * (16 << 10) + "…"


def test_tls_and_an_expiring_certificate(start, tmp_path):
    certificate, key = tmp_path / "server.crt", tmp_path / "server.key"

    def issue(days):
        request = "openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=db -addext subjectAltName=IP:127.0.0.1"
        subprocess.run([*request.split(), "-days", str(days), "-keyout", key, "-out", certificate], check=True, capture_output=True)
        return ssl.create_default_context(cafile=certificate)

    trusting = issue(3)
    node = start("--tls-cert", certificate, "--tls-key", key)
    assert [Api(node).status("/"), Api(node).status("/readyz"), Api(node).status("login", {"user": "postgres"})] == [307, 200, 403]
    api = Api(node, trusting).log_in()
    assert [row["severity"] for row in api.advice("certificate")] == ["critical"]
    api.tls = issue(300)
    node.process.send_signal(signal.SIGHUP)
    eventually("the reload", lambda: node.value("SELECT expires > now() + '200 days' FROM sharddb.certificates"))
    assert api.advice("certificate") == []


def test_the_advised_index_mends_a_repeated_scan(start):
    node = start()
    api = Api(node).log_in()
    node.sql('CREATE TABLE "Visits" (id int PRIMARY KEY, "Page" int); INSERT INTO "Visits" SELECT n, n FROM generate_series(1, 2000) n')
    assert api.advice("full_scan") == []
    for page in range(25):
        node.sql(f'SELECT id FROM "Visits" WHERE "Page" = {page}')
    [advice] = api.advice("full_scan")
    assert advice["statement"] == 'CREATE INDEX CONCURRENTLY ON public."Visits" ("Page")'
    assert api.json("sql", {"sql": advice["statement"]})["error"] is None
    assert api.advice("full_scan") == []
