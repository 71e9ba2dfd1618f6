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


def play(urls: list[str], steps: list[Step]) -> History:
    """Each session uses another one of the URLs. Each must end its last transaction."""
    history = History()
    with psycopg.connect(urls[0], autocommit=True) as watcher:
        watcher.execute(TEARDOWN)
        watcher.execute("; ".join(SETUP))
        clients = {name: Client(urls[at % len(urls)], name, replay=True) for at, name in enumerate(SESSIONS)}
        try:
            for client in clients.values():
                client.connection.execute(SETTINGS)
            run(watcher, clients, list(steps), history)
        finally:
            for client in clients.values():
                if not client.done.is_set():
                    watcher.execute("SELECT pg_terminate_backend(%s)", [client.pid])
                    client.done.wait(PATIENCE_SECONDS)
                client.connection.close()
        history.data = [watcher.execute(query).fetchall()[0][0] for query in FINAL_QUERIES]
    return history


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
    """Returns when each client has its answer or has waited for another one for a while, or at the deadline."""
    since = time.monotonic()
    while (busy := [client for client in clients if not client.done.is_set()]) and time.monotonic() < deadline:
        has_ended = busy[0].done.wait(0.02)
        waits_for = {client.pid: watcher.execute("SELECT pg_blocking_pids(%s)", [client.pid]).fetchall()[0][0]
                     for client in busy if not has_ended}
        if has_ended or not all(waits_for.values()) or has_circle(waits_for):
            since = time.monotonic()
        elif time.monotonic() - since >= STABLE_SECONDS:
            return
