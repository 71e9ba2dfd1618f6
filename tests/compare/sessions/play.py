"""Plays a schedule without knowing who will wait: the steps of a waiting session are put off until it goes on."""

import time
from dataclasses import dataclass, field
from typing import Any

import psycopg

from locks.schedule import PATIENCE_SECONDS, STABLE_SECONDS, Client, has_circle

from .generate import FINAL_QUERIES, SESSIONS, SETTINGS, SETUP, TEARDOWN, Step


@dataclass
class History:
    """What one server has done with a schedule."""

    sent: list[Step] = field(default_factory=list)
    # Of an error only the SQLSTATE counts. A step that never ends has no answer.
    answers: dict[Step, list[str]] = field(default_factory=dict)
    # How many steps had been sent when the answer came.
    sent_before_answer: dict[Step, int] = field(default_factory=dict)
    waited: set[Step] = field(default_factory=set)
    outside_of_blocks: set[Step] = field(default_factory=set)
    data: list[Any] = field(default_factory=list)

    def has_deadlock(self) -> bool:
        return ["ERROR 40P01"] in self.answers.values()


class Server:
    """One database, with a client for each session. Each client uses another one of the URLs.

    The clients stay connected between schedules, as those of a pool do.
    """

    def __init__(self, urls: list[str]) -> None:
        self.urls = urls
        self.watcher = psycopg.connect(urls[0], autocommit=True)
        self.clients: dict[str, Client] = {}

    def play(self, steps: list[Step]) -> History:
        """Each session must end its last transaction."""
        self.watcher.execute(f"{TEARDOWN}; {'; '.join(SETUP)}")
        if not self.clients:
            self.connect()
        history = History()
        run(self.watcher, self.clients, list(steps), history)
        if len(history.answers) < len(steps):
            self.disconnect()
        history.data = [self.watcher.execute(query).fetchall()[0][0] for query in FINAL_QUERIES]
        return history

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


def run(watcher: psycopg.Connection[Any], clients: dict[str, Client], left: list[Step], history: History) -> None:
    running: dict[str, Step] = {}
    deadline = time.monotonic() + PATIENCE_SECONDS
    while (left or running) and time.monotonic() < deadline:
        if step := next((step for step in left if step.session not in running), None):
            client = clients[step.session]
            if client.connection.info.transaction_status == psycopg.pq.TransactionStatus.IDLE:
                history.outside_of_blocks.add(step)
            left.remove(step)
            history.sent.append(step)
            # It is first, because its answer is the most likely one.
            running = {step.session: step, **running}
            client.start(step.sql)
            deadline = time.monotonic() + PATIENCE_SECONDS
        settle(watcher, [clients[name] for name in running], deadline)
        for name in [name for name in running if clients[name].done.is_set()]:
            history.sent_before_answer[running[name]] = len(history.sent)
            history.answers[running.pop(name)] = [line.partition(":")[0] for line in clients[name].answer]
        history.waited.update(running.values())


def settle(watcher: psycopg.Connection[Any], clients: list[Client], deadline: float) -> None:
    """Returns when each client has its answer or was seen twice to wait for another one, or at the deadline."""
    have_waited = False
    while (busy := [client for client in clients if not client.done.is_set()]) and time.monotonic() < deadline:
        has_ended = busy[0].done.wait(STABLE_SECONDS)
        waits_for = {client.pid: watcher.execute("SELECT pg_blocking_pids(%s)", [client.pid]).fetchall()[0][0]
                     for client in busy if not has_ended}
        are_waiting = not has_ended and all(waits_for.values()) and not has_circle(waits_for)
        if are_waiting and have_waited:
            return
        have_waited = are_waiting
