"""Airflow: a DAG of two tasks. The first passes its result to the second through the database."""

from airflow.sdk import dag, task


@task
def numbers() -> list[int]:
    return [1, 2, 3]


@task
def total(values: list[int]) -> int:
    return sum(values)


@dag(schedule=None)
def sums() -> None:
    total(numbers())


sums()
