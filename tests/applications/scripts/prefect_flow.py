"""Prefect: a flow of three tasks."""

from prefect import flow, tags, task


@task
def square(number: int) -> int:
    return number * number


@flow
def squares(count: int) -> int:
    return sum(square(number + 1) for number in range(count))


with tags("nightly"):
    assert squares(3) == 14
print("checked")
