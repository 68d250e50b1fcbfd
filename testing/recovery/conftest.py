import itertools
import socket
import sys

import boto3
import pytest
import servers

NUMBERS = itertools.count()
SECRET = "very+secret/key"


def pytest_addoption(parser):
    parser.addoption("--full", action="store_true")


@pytest.fixture
def full(request):
    return request.config.getoption("--full")


@pytest.fixture(scope="module")
def node():
    with servers.cluster(1) as nodes:
        yield nodes[0]


@pytest.fixture
def postgresql():
    with servers.postgresql() as server:
        yield server


@pytest.fixture
def database(node):
    name = f"test_{next(NUMBERS)}"
    node.sql(f"CREATE DATABASE {name}")
    return name


class Bucket:
    def __init__(self, port):
        self.endpoint = f"http://127.0.0.1:{port}"
        self.client = boto3.client(
            "s3", endpoint_url=self.endpoint, aws_access_key_id="id", aws_secret_access_key=SECRET, region_name="us-east-1"
        )
        self.client.create_bucket(Bucket="backups")

    def url(self, prefix, bucket="backups"):
        return f"s3://{bucket}/{prefix}?endpoint={self.endpoint}&access_key_id=someone&secret_access_key={SECRET}"


@pytest.fixture(scope="session")
def s3():
    port = servers.free_port()

    def listens():
        with socket.socket() as probe:
            return probe.connect_ex(("127.0.0.1", port)) == 0

    with servers.background([sys.executable, "-m", "moto.server", "-H", "127.0.0.1", "-p", str(port)]):
        servers.eventually("the S3 server", listens)
        yield Bucket(port)
