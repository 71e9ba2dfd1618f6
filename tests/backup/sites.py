"""A primary and its standby, and a client that has both in its URL."""

import contextlib
import itertools
import threading
import time
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass
from typing import Any

import psycopg

from harness import Node, eventually, holdfast

PASSPHRASE = "encryption_passphrase = 'open sesame'"


def local_folder(name: str) -> str:
    """For clusters whose nodes share an `--external-io-dir`."""
    return f"nodelocal://1/{name}"


@dataclass
class Site:
    """A cluster. While it is the primary, it writes to the external connection of its name."""

    name: str
    nodes: Sequence[Node]

    @property
    def into(self) -> str:
        return f"external://{self.name}"

    def sql(self, statement: str) -> list[Any]:
        return self.nodes[0].sql(statement)

    def status(self) -> dict[str, Any]:
        [row] = self.nodes[-1].records("TABLE holdfast_standby")
        return row

    def await_state(self, state: str) -> None:
        def has_state() -> bool:
            # A cluster ends its sessions when it stops taking writes.
            with contextlib.suppress(psycopg.OperationalError):
                return bool(self.status()["state"] == state)
            return False

        eventually(has_state, 300, f"{self.name} to be {state}")


class Sites:
    """`east` is the primary, and `west` is empty. `store` gives the URL of a folder."""

    def __init__(self, east: Sequence[Node], west: Sequence[Node], store: Callable[[str], str]) -> None:
        self.store = store
        self.primary, self.standby = self.site("east", east), self.site("west", west)

    def site(self, name: str, nodes: Sequence[Node]) -> Site:
        for folder in ("east", "west"):
            nodes[0].sql(f"CREATE EXTERNAL CONNECTION {folder} AS '{self.store(folder)}'")
        return Site(name, nodes)

    def schedule(self, full: str = "@daily") -> None:
        self.primary.sql(f"CREATE SCHEDULE standby FOR BACKUP INTO '{self.primary.into}' WITH standby, {PASSPHRASE} RECURRING '@every 1s' FULL BACKUP '{full}'")

    def await_full_backup(self) -> None:
        eventually(lambda: self.primary.sql("SELECT FROM holdfast_schedules WHERE label = 'standby' AND restorable_until IS NOT NULL"), 300, "a full backup")

    def follow(self) -> None:
        """Makes the empty cluster a standby."""
        self.await_full_backup()
        self.standby.sql(f"ALTER CLUSTER FOLLOW '{self.primary.into}' WITH {PASSPHRASE}")
        self.standby.await_state("following")

    def await_present(self) -> None:
        """Waits until the standby has all that the primary has committed so far."""
        [(now,)] = self.primary.sql("SELECT now()")
        eventually(lambda: self.standby.status()["source_time"] >= now, 300, "the standby to catch up")

    def switch_command(self) -> list[str]:
        return ["standby", "switch", self.primary.nodes[0].url(), self.standby.nodes[0].url(), "--into", self.standby.into]

    def switch(self) -> str:
        """Returns what the command has printed."""
        status, said = holdfast(*self.switch_command(), binary=self.primary.nodes[0].binary)
        assert status == 0, said
        self.primary, self.standby = self.standby, self.primary
        return said

    def fail_over(self) -> Any:
        """Returns the time of the old primary that the new one has reached."""
        [(_, reached, _)] = self.standby.sql(f"ALTER CLUSTER PROMOTE INTO '{self.standby.into}'")
        self.primary, self.standby = self.standby, self.primary
        return reached

    def url(self, user: str = "root") -> str:
        """It has all nodes of both sites, always in the same order."""
        sites = sorted([self.primary, self.standby], key=lambda site: site.name)
        addrs = ",".join(node.sql_addr for site in sites for node in site.nodes)
        return f"postgres://{user}@{addrs}/holdfast?target_session_attrs=read-write&connect_timeout=10"


@dataclass
class Commit:
    """An acknowledged transaction."""

    number: int
    at: float
    # The node that the driver has chosen.
    addr: str


class Writer:
    """Runs numbered transactions in one thread. After an error it only connects again, as a pool does."""

    def __init__(self, url: str, write: Callable[[psycopg.Connection[Any], int], object]) -> None:
        self.url, self.write = url, write
        self.commits: list[Commit] = []
        self.errors: list[psycopg.Error] = []
        self._stop = threading.Event()

    @contextlib.contextmanager
    def running(self) -> Iterator["Writer"]:
        thread = threading.Thread(target=self._run)
        thread.start()
        try:
            yield self
        finally:
            self._stop.set()
            thread.join()

    def await_commits(self, site: Site, count: int = 10) -> None:
        """Waits for further commits at this site."""
        before, addrs = len(self.commits), {node.sql_addr for node in site.nodes}
        eventually(lambda: sum(it.addr in addrs for it in self.commits[before:]) >= count, 120, f"commits at {site.name}")

    def longest_pause(self, since: int) -> float:
        """The longest time between two commits, from that with this index on."""
        return max(later.at - earlier.at for earlier, later in itertools.pairwise(self.commits[since:]))

    def _run(self) -> None:
        numbers = itertools.count()
        while not self._stop.wait(0.02):
            try:
                with psycopg.connect(self.url, autocommit=True) as session:
                    addr = f"{session.info.host}:{session.info.port}"
                    while not self._stop.wait(0.01):
                        number = next(numbers)
                        with session.transaction():
                            self.write(session, number)
                        self.commits.append(Commit(number, time.monotonic(), addr))
            except psycopg.Error as error:
                self.errors.append(error)
