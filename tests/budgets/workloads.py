"""Reads the data files of this folder, and runs their transactions."""

import dataclasses
import pathlib
from typing import Any

import psycopg
from psycopg.pq import ExecStatus
from psycopg.pq.abc import PGresult

from bench.servers import Failed
from harness import Node

# See workloads.txt.
STRIDE = 137


@dataclasses.dataclass(frozen=True)
class Statement:
    text: bytes
    parameters: list[range]


@dataclasses.dataclass(frozen=True)
class Workload:
    name: str
    is_prepared: bool
    statements: list[Statement]


class Client:
    """Makes the same calls of libpq as pgbench does with `-M prepared` or `-M extended`."""

    def __init__(self, session: psycopg.Connection[Any], workload: Workload) -> None:
        self.libpq = session.pgconn
        self.workload = workload
        if workload.is_prepared:
            for index, statement in enumerate(workload.statements):
                check(statement, self.libpq.prepare(b"s%d" % index, statement.text))

    def run(self, number: int) -> None:
        """Runs one transaction. Its number chooses the rows."""
        for index, statement in enumerate(self.workload.statements):
            values = [b"%d" % bounds[STRIDE * number % len(bounds)] for bounds in statement.parameters]
            if self.workload.is_prepared:
                check(statement, self.libpq.exec_prepared(b"s%d" % index, values))
            else:
                check(statement, self.libpq.exec_params(statement.text, values))


def check(statement: Statement, result: PGresult) -> None:
    """A statement that fails or finds no row would look cheap."""
    if result.status not in (ExecStatus.COMMAND_OK, ExecStatus.TUPLES_OK) or result.command_tuples == 0:
        raise Failed(f"{statement.text.decode()}: {result.error_message.decode() or 'no row'}")


def load(node: Node) -> None:
    with node.connect() as session:
        # New statistics would outdate plans in the middle of a run.
        session.execute("SET CLUSTER SETTING sql.stats.automatic_collection.enabled = false")
        for statement in lines_of("schema.sql"):
            session.execute(statement.encode())


def lines_of(name: str) -> list[str]:
    """The lines of a data file, without comments and empty ones."""
    return [line for line in pathlib.Path(__file__).with_name(name).read_text().splitlines() if line and not line.startswith("--")]


def read_workloads() -> dict[str, Workload]:
    workloads: list[Workload] = []
    for line in lines_of("workloads.txt"):
        if line.startswith("== "):
            _, name, protocol = line.split()
            workloads.append(Workload(name, protocol == "prepared", []))
        else:
            text, *parameters = line.split(" | ")
            bounds = (parameter.split("..") for parameter in parameters)
            workloads[-1].statements.append(Statement(text.encode(), [range(int(low), int(high) + 1) for low, high in bounds]))
    return {workload.name: workload for workload in workloads}


WORKLOADS = read_workloads()
