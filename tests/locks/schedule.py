"""Plays statements of several sessions in a given order, and tells what each was answered and who had to wait.

A schedule is a text file. `a: SELECT …` lets session a run a statement; `setup: …` comes before them; other lines are
comments. A statement that has to wait is marked so, and its answer comes when it goes on. Where a comment says
"transaction_replay", Holdfast runs again what it would refuse.

    python locks/schedule.py URL FILE…      plays schedules against any PostgreSQL server and writes the `.out` beside them
"""

import pathlib
import re
import sys
import threading
import time
from collections.abc import Iterator

import psycopg

STEP = re.compile(r"^([a-z]+): (.*)$")
TIME_LIMIT = re.compile(r"\b(?:RE)?SET (LOCAL )?((?:lock|statement)_timeout)( = ')?")
# A session counts as waiting once the server has said so for this long.
STABLE_SECONDS = 0.12
PATIENCE_SECONDS = 30


class Client:
    """A session whose statements run beside the others'."""

    def __init__(self, url: str, name: str, replay: bool) -> None:
        self.name = name
        self.connection = psycopg.connect(url, autocommit=True)
        # Deadlocks are looked for at once.
        self.connection.execute("SET deadlock_timeout = '10ms'")
        if not replay:
            # Most schedules are about who waits and who is refused: Holdfast would run the refused again behind the scenes.
            off = "SELECT set_config(name, 'off', false) FROM pg_settings WHERE name = 'transaction_replay'"
            self.connection.execute(off)
        self.pid = self.connection.info.backend_pid
        self.done = threading.Event()
        self.done.set()
        self.answer: list[str] = []
        # For each time limit that is set, whether it is for this step only. The server ends such a wait by itself.
        self.time_limits: dict[str, bool] = {}

    def start(self, sql: str) -> None:
        self.time_limits = {name: False for name, is_local in self.time_limits.items() if not is_local}
        for local, name, has_value in TIME_LIMIT.findall(sql):
            self.time_limits.pop(name, None)
            if has_value:
                self.time_limits[name] = bool(local)
        self.done.clear()
        threading.Thread(target=self._run, args=(sql,), daemon=True).start()

    def _run(self, sql: str) -> None:
        try:
            self.answer = list(self._answers(sql))
        finally:
            self.done.set()

    def _answers(self, sql: str) -> Iterator[str]:
        try:
            cursor = self.connection.execute(sql)
        except psycopg.Error as error:
            yield f"ERROR {error.sqlstate}: {error.diag.message_primary or error}"
            return
        while True:
            if cursor.description:
                for row in cursor.fetchall():
                    yield "|".join("" if value is None else str(value) for value in row)
            yield cursor.statusmessage or ""
            if not cursor.nextset():
                return


def has_circle(waits_for: dict[int, list[int]]) -> bool:
    """Whether somebody waits for themselves, through others."""

    def reached(pid: int, seen: set[int]) -> set[int]:
        for other in waits_for.get(pid, []):
            if other not in seen:
                seen.add(other)
                reached(other, seen)
        return seen

    return any(pid in reached(pid, set()) for pid in waits_for)


def play(url: str, schedule: str, stable_seconds: float = STABLE_SECONDS) -> str:
    """What the sessions of a schedule are told, as text."""
    out: list[str] = []
    clients: dict[str, Client] = {}
    waiting: dict[str, Client] = {}
    with psycopg.connect(url, autocommit=True) as watcher:

        def blockers(client: Client) -> list[int]:
            rows = watcher.execute("SELECT pg_blocking_pids(%s)", (client.pid,)).fetchall()
            return rows[0][0]

        def settle() -> None:
            """Waits until every session has an answer or waits for another."""
            since, before = time.monotonic(), None
            end = since + PATIENCE_SECONDS
            while True:
                busy = [client for client in clients.values() if not client.done.is_set()]
                if not busy:
                    return
                waits_for = {client.pid: blockers(client) for client in busy}
                all_wait = all(waits_for.values()) and not any(client.time_limits for client in busy)
                now = (tuple(client.name for client in busy), all_wait)
                if now != before:
                    since, before = time.monotonic(), now
                # Somebody in a circle is about to be told so, however busy the machine is.
                if now[1] and not has_circle(waits_for) and time.monotonic() - since >= stable_seconds:
                    return
                assert time.monotonic() < end, f"{now[0]} neither end nor wait for another session"
                busy[0].done.wait(0.01)

        def tell(client: Client) -> None:
            out.extend(f"    {line}" for line in client.answer)

        for line in schedule.splitlines():
            step = STEP.match(line)
            if not step:
                out.append(line)
                continue
            name, sql = step.groups()
            if name == "setup":
                watcher.execute(sql)
                continue
            if name not in clients:
                clients[name] = Client(url, name, "transaction_replay" in schedule)
            client = clients[name]
            assert client.done.is_set(), f"{name} still waits: {line}"
            out.append(line)
            client.start(sql)
            settle()
            if client.done.is_set():
                tell(client)
            else:
                out.append("    …waits")
                waiting[name] = client
            for other in sorted(set(waiting) - {name}):
                if waiting[other].done.is_set():
                    out.append(f"{other} goes on")
                    tell(waiting.pop(other))
        for client in clients.values():
            if client.done.is_set():
                client.connection.close()
            else:
                client.connection.cancel()
        assert not [name for name, client in waiting.items() if not client.done.wait(5)], "cancelled, and still waiting"
        for client in clients.values():
            client.connection.close()
    return "\n".join(out) + "\n"


def main(url: str, *files: str) -> None:
    """Records the answers of a server."""
    for file in map(pathlib.Path, files):
        with psycopg.connect(url, autocommit=True) as connection:
            connection.execute("DROP DATABASE IF EXISTS schedule")
            connection.execute("CREATE DATABASE schedule")
        answers = play(psycopg.conninfo.make_conninfo(url, dbname="schedule"), file.read_text())
        file.with_suffix(".out").write_text(answers)


if __name__ == "__main__":
    main(*sys.argv[1:])
