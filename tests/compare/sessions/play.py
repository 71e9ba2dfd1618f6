"""Plays a schedule without knowing who will wait: the steps of a waiting session are put off until it goes on."""

import time
from dataclasses import dataclass, field
from typing import Any

import psycopg
from psycopg.pq import TransactionStatus

from harness.far import await_leases
from locks.schedule import PATIENCE_SECONDS, STABLE_SECONDS, Client, has_circle

from .generate import SESSIONS, Schedule, Step
from .schema import FINAL_QUERIES, FUNCTION, TABLES, TEARDOWN, Schema

# It has the same answer on PostgreSQL, which lacks these settings.
SETTINGS = ("SELECT count(set_config(name, wanted, false)) >= 0 FROM pg_settings JOIN (VALUES ('compatibility', 'postgresql-18'), "
            "('schema_change_online_rows', '10')) own (name, wanted) USING (name)")
# How often the server is asked who waits. Beside DDL it is STABLE_SECONDS, because an online change takes and frees locks.
POLL_SECONDS = 0.025


@dataclass
class History:
    """What one server has done with a schedule."""

    sent: list[Step] = field(default_factory=list)
    # Of an error only the SQLSTATE counts. A step that never ends has no answer.
    answers: dict[Step, list[str]] = field(default_factory=dict)
    messages: dict[Step, str] = field(default_factory=dict)
    # How many steps had been sent when the answer came.
    sent_before_answer: dict[Step, int] = field(default_factory=dict)
    waited: set[Step] = field(default_factory=set)
    outside_of_blocks: set[Step] = field(default_factory=set)
    data: list[Any] = field(default_factory=list)
    # The queries to which an index gives other rows than its table.
    wrong_indexes: list[str] = field(default_factory=list)

    def has_deadlock(self) -> bool:
        return ["ERROR 40P01"] in self.answers.values()

    def error(self, step: Step) -> str:
        """The SQLSTATE of a step that has failed."""
        answer = self.answers.get(step, [""])[0]
        return answer.removeprefix("ERROR ") if answer.startswith("ERROR ") else ""


def default_level(schedule: Schedule) -> str:
    return f"SET default_transaction_isolation = '{'serializable' if schedule.is_serializable else 'read committed'}'"


class Server:
    """One database, with a client for each session. Each client uses another one of the URLs.

    The clients stay connected between schedules, as those of a pool do. The tables stay until a schedule changes them, or
    needs others.
    """

    def __init__(self, urls: list[str], is_holdfast: bool, awaits_leases: bool = False) -> None:
        self.urls, self.is_holdfast, self.awaits_leases = urls, is_holdfast, awaits_leases
        self.watcher = psycopg.connect(urls[0], autocommit=True, prepare_threshold=None)
        self.watcher.execute(FUNCTION)
        self.clients: dict[str, Client] = {}
        self.schema: Schema | None = None

    def play(self, schedule: Schedule) -> History:
        """Each session must end its last transaction."""
        self.reset(schedule)
        history = History()
        self.run(list(schedule.steps), history)
        if len(history.answers) < len(schedule.steps):
            self.disconnect()
        if any(step.is_ddl() for step in schedule.steps):
            self.schema = None
        history.data = [rows[0][0] for rows in self.results(FINAL_QUERIES)]
        if self.is_holdfast:
            history.wrong_indexes = self.wrong_indexes(schedule.index_queries())
        return history

    def reset(self, schedule: Schedule) -> None:
        if self.schema == schedule.schema:
            emptying = ["DELETE FROM small", "DELETE FROM large", "DELETE FROM calls"]
        else:
            emptying = [TEARDOWN, *schedule.schema.definitions(self.is_holdfast)]
        # In one transaction, a row would count as inserted again.
        self.watcher.execute("; ".join(emptying))
        self.watcher.execute("; ".join(schedule.schema.rows()))
        self.schema = schedule.schema
        if self.awaits_leases:
            await_leases(self.urls, TABLES)
        if not self.clients:
            self.connect()
        for client in self.clients.values():
            client.connection.execute(default_level(schedule))

    def results(self, statements: list[str]) -> list[list[Any]]:
        """The rows of the queries among these statements, which are one transaction."""
        cursor = self.watcher.execute("; ".join(statements))
        found = []
        while True:
            if cursor.description:
                found.append(cursor.fetchall())
            if not cursor.nextset():
                return found

    def wrong_indexes(self, queries: list[str]) -> list[str]:
        if not queries:
            return []
        from_indexes = self.results(["SET LOCAL enable_seqscan = off", *queries])
        from_tables = self.results(["SET LOCAL enable_indexscan = off; SET LOCAL enable_indexonlyscan = off", *queries])
        return [f"{query}: the index has {sorted(ours)}, and the table {sorted(rows)}"
                for query, ours, rows in zip(queries, from_indexes, from_tables) if sorted(ours) != sorted(rows)]

    def run(self, left: list[Step], history: History) -> None:
        running: dict[str, Step] = {}
        deadline = time.monotonic() + PATIENCE_SECONDS
        while (left or running) and time.monotonic() < deadline:
            if step := next((step for step in left if step.session not in running), None):
                client = self.clients[step.session]
                if client.connection.info.transaction_status == TransactionStatus.IDLE:
                    history.outside_of_blocks.add(step)
                left.remove(step)
                history.sent.append(step)
                # It is first, because its answer is the most likely one.
                running = {step.session: step, **running}
                client.start(step.sql)
                deadline = time.monotonic() + PATIENCE_SECONDS
            is_slow = self.is_holdfast and any(step.is_ddl() for step in history.sent)
            self.settle([self.clients[name] for name in running], STABLE_SECONDS if is_slow else POLL_SECONDS, deadline)
            for name in [name for name in running if self.clients[name].done.is_set()]:
                answered, answer = running.pop(name), self.clients[name].answer
                history.sent_before_answer[answered] = len(history.sent)
                history.answers[answered] = [line.partition(":")[0] for line in answer]
                history.messages[answered] = answer[0].partition(": ")[2]
            history.waited.update(running.values())

    def settle(self, clients: list[Client], seconds: float, deadline: float) -> None:
        """Returns when each client has its answer or was seen twice to wait for an open transaction, or at the deadline."""
        have_waited, pause = False, seconds
        while (busy := [client for client in clients if not client.done.is_set()]) and time.monotonic() < deadline:
            has_ended = busy[0].done.wait(pause)
            # Holdfast frees the locks of a transaction after it has answered its COMMIT.
            idle = {client.pid for client in self.clients.values()
                    if client.done.is_set() and client.connection.info.transaction_status == TransactionStatus.IDLE}
            waits_for = {client.pid: self.blockers(client) for client in busy if not has_ended}
            are_waiting = not has_ended and all(pids and idle.isdisjoint(pids) for pids in waits_for.values()) and not has_circle(waits_for)
            if are_waiting and have_waited:
                return
            # Asking would slow down a statement that is still working.
            have_waited, pause = are_waiting, seconds if are_waiting or has_ended else min(2 * pause, 2 * STABLE_SECONDS)

    def blockers(self, client: Client) -> list[int]:
        return self.watcher.execute("SELECT pg_blocking_pids(%s)", [client.pid]).fetchall()[0][0]

    def connect(self) -> None:
        for at, name in enumerate(SESSIONS):
            client = Client(self.urls[at % len(self.urls)], name, replay=True)
            # A prepared statement fails when a column gets another type.
            client.connection.prepare_threshold = None
            client.connection.execute(SETTINGS)
            self.clients[name] = client

    def disconnect(self) -> None:
        while self.clients:
            _, client = self.clients.popitem()
            if not client.done.is_set():
                self.watcher.execute("SELECT pg_terminate_backend(%s)", [client.pid])
                client.done.wait(PATIENCE_SECONDS)
            client.connection.close()

    def close(self) -> None:
        self.disconnect()
        self.watcher.close()
