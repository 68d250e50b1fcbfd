"""Maps a task over a list, and sums the results."""

from airflow.sdk import dag, task


@task
def square(number: int) -> int:
    return number * number


@task
def check(squares: list[int]) -> None:
    assert sum(squares) == 14


@dag
def sums() -> None:
    check(square.expand(number=[1, 2, 3]))


sums()
