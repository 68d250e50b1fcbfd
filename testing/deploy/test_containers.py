"""The commands and health checks of the Dockerfile, the compose file and the Helm chart, run as processes."""

import json
import re
import shutil
import subprocess

import pytest
import yaml
from containers import BINARY, ROOT, Engine, engine, eventually, output

PASSWORD = "it's :a $ecret \\ ü"
CHART = ROOT / "deploy/helm/sharddb"
VALUES = ["--namespace", "shop", "--set", "image=sharddb,certificatesSecret=certs,passwordSecret=password,arguments={--cache-mb,64}"]
VALUES += ["--set", "tlsSecret=tls,clientCaSecret=ca,keySecret=keys,accessRules=hostssl all all all scram-sha-256"]
VALUES += ["--set", "variables[0].name=SHARDDB_MAX_CONNECTIONS", "--set-string", "variables[0].value=77"]


@pytest.fixture
def containers(tmp_path):
    with engine(tmp_path) as made:
        yield made


def sql(node, host, text, password=PASSWORD):
    done = node.run("env", f"PGPASSWORD={password}", "sharddb", "sql", "-wAtq", "-h", host, "-U", "postgres", "-c", text)
    return (done.stdout + done.stderr).strip()


def start_all(nodes, command, check):
    for node in reversed(nodes.values()):
        node.start(command)
    eventually("every health check", lambda: all(node.passes(check) for node in nodes.values()))


def check_cluster(nodes, command, check):
    """Through a first start, a full stop, and the loss of the first node's volume."""
    (first_host, first), *_, (last_host, last) = nodes.items()
    start_all(nodes, command, check)
    assert "password authentication failed" in sql(first, last_host, "SELECT", "wrong")
    assert sql(first, last_host, "CREATE TABLE t AS SELECT 7 AS n") == ""
    status = ["env", f"PGPASSWORD={PASSWORD}", "sharddb", "cluster", "status"]
    eventually("all replicas", lambda: "healthy" in first.run(*status).stdout)
    assert [node.stop() for node in nodes.values()] == [0] * len(nodes)
    start_all(nodes, command, check)
    assert sql(last, first_host, "TABLE t") == "7"
    first.stop()
    shutil.rmtree(first.mounts["/var/lib/sharddb"] / "data")
    first.start(command)
    eventually("the first node's return", lambda: first.passes(check))
    assert sql(last, first_host, "TABLE t") == "7"
    assert not any("ecret" in node.log.read_text() for node in nodes.values())


def test_the_images_command_serves_one_node(containers):
    dockerfile = (ROOT / "deploy/container/Dockerfile").read_text()
    check, command = [json.loads(words) for words in re.findall(r"CMD (\[.*\])", dockerfile)]
    node = containers.create("db", {"/var/lib/sharddb": containers.volume("db")}, {})
    assert "needs SHARDDB_PASSWORD" in node.run(*command).stderr
    assert node.run(*check).returncode != 0
    node.variables["SHARDDB_PASSWORD"] = PASSWORD
    start_all({"db": node}, command, check)
    assert sql(containers.create("client", {}, {}), "db", "SELECT 1") == "1"


def test_the_first_start_makes_its_volume_by_the_arguments(containers: Engine) -> None:
    node = containers.create("db", {"/var/lib/sharddb": containers.volume("db")}, {"SHARDDB_PASSWORD": PASSWORD})
    arguments = "--engine fjall --data=/var/lib/sharddb/other --socket-dir /tmp --rpc-addr=127.0.0.1:7000"
    start_all({"db": node}, ["sharddb-node", *arguments.split()], ["curl", "-fs", "http://127.0.0.1:8433/readyz"])
    assert sql(node, "db", "SELECT engine, current_setting('data_directory') FROM sharddb.volumes") == "fjall|/var/lib/sharddb/other"
    assert "password authentication failed" in sql(node, "db", "SELECT", "wrong")


def test_the_compose_file_makes_a_cluster(containers):
    config = ["docker-compose", "--file", str(ROOT / "deploy/compose.yaml"), "config", "--format", "json"]
    # The output is a compose file again, with its dollar signs doubled.
    services = json.loads(output(*config, SHARDDB_PASSWORD=PASSWORD).replace("$$", "$"))["services"]

    def create(name):
        mounts = {mount["target"]: containers.volume(mount["source"]) for mount in services[name]["volumes"]}
        return containers.create(name, mounts, services[name].get("environment", {}))

    certificates = create("certificates").run(*services.pop("certificates")["command"])
    assert certificates.returncode == 0, certificates.stderr
    nodes = {name: create(name) for name in ["node1", "node2", "node3", "gateway"]}
    assert nodes.keys() == services.keys()
    check_cluster(nodes, services["node1"]["command"], services["node1"]["healthcheck"]["test"][1:])
    assert sql(nodes["node1"], "gateway", "SELECT rpc_address, replicas FROM sharddb.nodes WHERE gateway") == "gateway:7433|0"
    login = ["curl", "-s", "http://gateway:8433/api/v1/login", "--json"]
    for password, answer in [(PASSWORD, "token"), ("", "28P01")]:
        assert answer in nodes["node1"].run(*login, json.dumps({"user": "postgres", "password": password})).stdout


def test_an_open_http_port_does_not_open_the_database(containers):
    client = containers.create("client", {}, {})
    for name, sql_addr, refusal in [("closed", "127.0.0.1:5433", "only to its own machine"), ("open", "0.0.0.0:5433", "28P01")]:
        node = containers.create(name, {"/var/lib/sharddb": containers.volume(name)}, {})
        command = f"sharddb start --data /var/lib/sharddb/data --auth trust --http-addr 0.0.0.0:8433 --sql-addr {sql_addr}"
        start_all({name: node}, command.split(), ["curl", "-fs", "http://127.0.0.1:8433/readyz"])
        login = ["curl", "-s", f"http://{name}:8433/api/v1/login", "--header", "Host: localhost", "--json", '{"user": "postgres"}']
        assert refusal in client.run(*login).stdout


def test_the_chart_makes_a_cluster(containers):
    output("helm", "lint", "--strict", CHART, *VALUES)
    assert subprocess.run(["helm", "template", CHART], capture_output=True, check=False).returncode != 0
    objects = list(yaml.safe_load_all(output("helm", "template", "db", CHART, *VALUES)))
    [nodes_spec] = [each["spec"] for each in objects if each["kind"] == "StatefulSet"]
    [pod] = nodes_spec["template"]["spec"]["containers"]
    domain, certs = f"{nodes_spec['serviceName']}.shop.svc", containers.volume("certs")
    output(BINARY, "cert", "create-ca", "--certs-dir", certs)
    output(BINARY, "cert", "create-node", "--certs-dir", certs, f"*.{domain}")
    mounted = {name: containers.volume(name) for name in ["tls", "keys", "access-rules"]} | {"certs": certs, "client-ca": certs}
    shutil.copy(certs / "node.crt", mounted["tls"] / "tls.crt")
    shutil.copy(certs / "node.key", mounted["tls"] / "tls.key")
    output(BINARY, "key", "add", mounted["keys"] / "keys")
    [rules] = [each["data"] for each in objects if each["kind"] == "ConfigMap"]
    (mounted["access-rules"] / "pg_hba.conf").write_text(rules["pg_hba.conf"] + "\nhost all all 127.0.0.1/32 scram-sha-256")
    # As the kubelet mounts a Secret.
    for file in [file for folder in mounted.values() for file in folder.iterdir()]:
        shutil.chown(file, 0, nodes_spec["template"]["spec"]["securityContext"]["fsGroup"])
        file.chmod(nodes_spec["template"]["spec"]["volumes"][0]["secret"]["defaultMode"])

    def create(name):
        variables = {each["name"]: each.get("value", "").replace("$(POD_NAME)", name) for each in pod["env"]}
        zone = {"fieldRef": {"fieldPath": "metadata.labels['topology.kubernetes.io/zone']"}}
        variables |= {each["name"]: name for each in pod["env"] if each.get("valueFrom") == zone}
        request = {"resourceFieldRef": {"resource": "requests.cpu", "divisor": "1"}}
        variables |= {each["name"]: pod["resources"]["requests"]["cpu"] for each in pod["env"] if each.get("valueFrom") == request}
        volumes = mounted | {"data": containers.volume(name)}
        mounts = {mount["mountPath"]: volumes[mount["name"]] for mount in pod["volumeMounts"]}
        return containers.create(f"{name}.{domain}", mounts, variables | {"SHARDDB_PASSWORD": PASSWORD})

    nodes = {f"db-{number}.{domain}": create(f"db-{number}") for number in range(nodes_spec["replicas"])}
    ports = {port["name"]: port["containerPort"] for port in pod["ports"]}
    probes = [pod[name]["httpGet"] for name in ["startupProbe", "livenessProbe", "readinessProbe"]]
    # At the pod's address, as the kubelet asks.
    check = " && ".join(f'curl -fs "http://$SHARDDB_HOST:{ports[probe["port"]]}{probe["path"]}"' for probe in probes)
    check_cluster(nodes, pod["command"] + pod["args"], ["sh", "-c", check])
    first, localities = f"db-0.{domain}", "SELECT string_agg(DISTINCT locality, ' ' ORDER BY locality) FROM sharddb.nodes"
    assert sql(nodes[first], first, localities) == "zone=db-0 zone=db-1 zone=db-2"
    assert sql(nodes[first], first, "SELECT bool_and(encrypted), current_setting('max_connections') FROM sharddb.volumes") == "t|77"
    plain = nodes[first].run("sharddb", "sql", "-w", f"postgresql://postgres@{first}:5433/postgres?sslmode=disable", "-c", "SELECT")
    assert "no pg_hba.conf entry" in plain.stderr
