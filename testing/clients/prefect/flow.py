"""A flow whose tasks share a limit on concurrency."""

from prefect import flow, get_client, task
from prefect.concurrency.sync import concurrency


@task
def square(number: int) -> int:
    with concurrency("slots", strict=True):
        return number * number


@flow
def sums() -> int:
    return sum(square.map(range(4)).result())


assert sums() == 14
with get_client(sync_client=True) as client:
    assert [run.state_name for run in client.read_flow_runs()] == ["Completed"]
