import pytest
from servers import cluster, postgresql


@pytest.fixture(scope="session")
def peer():
    with postgresql() as server:
        yield server


@pytest.fixture
def node():
    with cluster(1) as [one]:
        yield one
