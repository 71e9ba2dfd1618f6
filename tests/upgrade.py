"""Upgrades three real nodes one by one, while clients transfer money through all of them.

    cargo xtask upgrade-test OLD_BINARY
    python tests/upgrade.py OLD_BINARY NEW_BINARY

The old binary creates the cluster. The nodes are upgraded with `--hold-version`, go back, and are upgraded for good.
An old binary with the new cluster version needs no `--hold-version`.
No acknowledged transfer may be lost, and no statement may fail, except with 57P01 at a node that stops.
"""

import pathlib
import random
import re
import shutil
import sys
import tempfile
import threading
import time
import urllib.error
from collections.abc import Callable
from typing import Any

import psycopg

import harness
from harness import Cluster, Node, eventually

ACCOUNTS = 100
# The cluster version of the new binary, and a statement that needs it.
NEW_VERSION = 7
NEW_FEATURE = "ALTER DATABASE holdfast SET tcp_user_timeout = 60000"
# A new node that stops must get along with old leaders.
KEEP_QUORUM = ("--drain-quorum-timeout", "1h")
# The planner of placement calls all nodes once in this many seconds.
PLAN_EVERY = 5


def wait(what: str, condition: Callable[[], object], seconds: float = 120) -> None:
    eventually(condition, seconds, what, interval=0.2)


class Member:
    """A node whose binary changes. Its clients need to know when it restarts."""

    def __init__(self, node: Node) -> None:
        self.node = node
        self.log = node.log
        self.starts = 0
        self.stopping = False

    def start(self, binary: str, *flags: str) -> None:
        self.node.binary = binary
        self.node.flags = list(flags)
        self.node.launch()

    def wait_until_ready(self) -> None:
        self.node.await_ready()
        wait("the node has caught up", self.is_ready)
        self.starts += 1
        self.stopping = False

    def stop(self, binary: str) -> None:
        """Drains the node with the command of this binary."""
        self.stopping = True
        self.command(binary, "drain")
        assert self.node.await_exit() == 0, f"the node did not stop cleanly: see {self.log}"

    def command(self, binary: str, *words: str, status: int = 0) -> str:
        ended, said = self.node.admin(*words, binary=binary, timeout=60)
        assert ended == status, f"{binary} node {words}: {said}"
        return said

    def connect(self) -> psycopg.Connection[Any]:
        return self.node.connect(connect_timeout=30)

    def query(self, statement: str) -> list[Any]:
        return self.node.records(statement, connect_timeout=30)

    def metrics(self) -> str:
        return self.node.get("/metrics")

    def is_ready(self) -> bool:
        try:
            return self.node.get("/readyz") == "ready\n"
        except urllib.error.HTTPError:
            return False


class Client(threading.Thread):
    """Transfers money through one node, and checks the sum."""

    def __init__(self, node: Member, number: int) -> None:
        super().__init__(daemon=True)
        self.node, self.chance, self.next_id = node, random.Random(number), number * 10**9
        self.acknowledged: list[int] = []
        self.errors: list[str] = []
        self.longest = 0.0
        self.over = threading.Event()

    def run(self) -> None:
        while not self.over.is_set():
            starts, was_stopping = self.node.starts, self.node.stopping
            try:
                with self.node.connect() as connection:
                    while not self.over.is_set():
                        self.transfer(connection)
            except psycopg.Error as error:
                restarts = was_stopping or self.node.stopping or self.node.starts != starts
                if not (restarts and error.sqlstate in (None, "57P01")):
                    self.errors.append(f"{error.sqlstate}: {error}")
                self.over.wait(0.1)

    def transfer(self, connection: psycopg.Connection[Any]) -> None:
        begun = time.monotonic()
        self.next_id += 1
        # In the order of the keys, so that clients do not deadlock.
        source, target = sorted(self.chance.sample(range(ACCOUNTS), 2))
        connection.execute("BEGIN")
        connection.execute("UPDATE account SET n = n - 1 WHERE id = %s", [source])
        connection.execute("UPDATE account SET n = n + 1 WHERE id = %s", [target])
        connection.execute("INSERT INTO transfer VALUES (%s, %s, %s)", [self.next_id, source, target])
        connection.execute("COMMIT")
        self.acknowledged.append(self.next_id)
        self.longest = max(self.longest, time.monotonic() - begun)
        if self.next_id % 10 == 0 and (total := connection.execute("SELECT sum(n) FROM account").fetchall()) != [(0,)]:
            self.errors.append(f"the sum is {total}")


class Run:
    """The cluster, its clients, and the steps of the test."""

    def __init__(self, old: str, new: str, nodes: Cluster) -> None:
        self.old, self.new = old, new
        # The first release has no metric for it.
        self.old_version = 4
        # A data directory from before the upgrade.
        self.backup = nodes.folder / "backup"
        self.members = [Member(node) for node in nodes]
        self.spare = Member(nodes.add(start=False))
        # It has the command line of the others.
        self.spare.node.founders = len(self.members)
        self.clients = [Client(node, number) for number, node in enumerate(self.members)]

    def create(self) -> None:
        for node in self.members:
            node.start(self.old)
        for node in self.members:
            node.wait_until_ready()
        if found := re.search(r"holdfast_cluster_version (\d+)", self.members[0].metrics()):
            self.old_version = int(found[1])
        self.members[0].query(f"""
            CREATE TABLE account (id int PRIMARY KEY, n int NOT NULL);
            CREATE TABLE transfer (id int8 PRIMARY KEY, source int, target int);
            INSERT INTO account SELECT i, 0 FROM generate_series(0, {ACCOUNTS - 1}) i""")
        self.members[0].query("ALTER TABLE account SPLIT AT VALUES (20), (40), (60), (80)")
        for client in self.clients:
            client.start()
        self.serves("the old binary has created the cluster")

    def serves(self, step: str, seconds: float = 0) -> None:
        """Waits until all ranges are whole and each client has made progress. Uses the commands of both binaries."""
        counts, end = [len(client.acknowledged) for client in self.clients], time.monotonic() + seconds
        for node in self.members:
            self.wait_until_whole(node)
            node.command(self.new, "status")
        wait("transfers", lambda: all(len(c.acknowledged) >= n + 20 for c, n in zip(self.clients, counts)))
        wait("the end of the step", lambda: time.monotonic() >= end)
        errors = [error for client in self.clients for error in client.errors]
        assert not errors, errors
        done, longest = sum(len(c.acknowledged) for c in self.clients), max(c.longest for c in self.clients)
        print(f"{step}: {done} transfers so far, the longest of this step took {longest:.2f} s", flush=True)
        for client in self.clients:
            client.longest = 0

    def wait_until_whole(self, node: Member) -> None:
        wait("all nodes are live", lambda: all("silent" not in node.command(binary, "ls") for binary in (self.old, self.new)))
        wait("all ranges are whole", lambda: all("target" in row.values() for row in node.query("SHOW RANGES")))

    def replace(self, number: int, binary: str, *options: str, seconds: float = 0) -> None:
        node = self.members[number]
        node.stop(self.old if binary == self.new else self.new)
        node.start(binary, *options)
        node.wait_until_ready()
        self.serves(" ".join([f"node {number} runs the {'new' if binary == self.new else 'old'} binary", *options]), seconds)

    def is_held(self, node: Member, why: str) -> None:
        status = node.command(self.new, "status")
        assert f"cluster version {self.old_version}\n" in status and why in status, status
        assert f"holdfast_cluster_version {self.old_version}\n" in node.metrics()
        if self.old_version == 4:
            assert "needs cluster version" in node.command(self.new, "decommission", "1", status=1)
        node.query("SHOW RANGE LOG")
        node.query("SHOW HOT RANGES")
        try:
            node.query(NEW_FEATURE)
        except psycopg.errors.ObjectNotInPrerequisiteState:
            return
        raise AssertionError(f"{NEW_FEATURE} was accepted")

    def change_schema_through_both(self) -> None:
        """Schema changes and splits while the first node is new and the third is old."""
        first, _, third = self.members
        for key, node, other in ((10, first, third), (30, third, first)):
            node.query(f"ALTER TABLE account SPLIT AT VALUES ({key})")
            node.query(f"CREATE TABLE t{key} (id int PRIMARY KEY, n int); CREATE INDEX ON t{key} (n)")
            other.query(f"INSERT INTO t{key} VALUES (1, 2)")
            assert node.query(f"SELECT id FROM t{key} WHERE n = 2") == [{"id": 1}]

    def has_new_version(self) -> bool:
        return all(f"holdfast_cluster_version {NEW_VERSION}\n" in node.metrics() for node in self.members)

    def replace_within_version(self) -> None:
        """Both binaries have the same cluster version, so each node can go back at any time."""
        for number in (0, 1):
            self.replace(number, self.new)
        self.replace(2, self.old, seconds=2 * PLAN_EVERY)
        self.change_schema_through_both()
        self.replace(2, self.new)
        for binary in (self.old, self.new):
            for number in (2, 1, 0):
                self.replace(number, binary)

    def upgrade(self) -> None:
        first, second, third = self.members
        self.replace(0, self.new, "--hold-version", str(self.old_version), *KEEP_QUORUM)
        self.is_held(first, f"its binary has version {self.old_version}")
        if self.old_version == 4:
            assert "older version" in second.command(self.new, "decommission", "1", status=1)
        self.replace(1, self.new, *KEEP_QUORUM)
        self.replace(2, self.new)
        self.is_held(third, "--hold-version")
        for number in (2, 1, 0):
            self.replace(number, self.old)
        self.replace(0, self.new)
        self.replace(1, self.new)
        # The leaderships go to the new nodes, so that one of them plans while the third node is old.
        self.replace(2, self.old, seconds=2 * PLAN_EVERY)
        self.change_schema_through_both()
        self.is_held(second, f"its binary has version {self.old_version}")
        third.stop(self.old)
        shutil.copytree(third.node.directory, self.backup)
        third.start(self.new)
        third.wait_until_ready()
        wait("the new version", self.has_new_version)
        first.query(NEW_FEATURE)
        self.serves("the cluster has the new version")

    def old_binary_is_kept_out(self) -> None:
        member = self.members[2]
        node = member.node
        member.stop(self.old)
        # The engine keeps it out too, not only the file IDENTITY.
        for _ in range(2):
            member.start(self.old)
            assert node.await_exit() == 1
            print("  the old binary on its directory:", node.log.read_text().splitlines()[-1])
            identity = node.directory / "IDENTITY"
            identity.write_text(re.sub(", cluster version .*", "", identity.read_text()))
        self.spare.start(self.old)
        wait("a refusal to join", lambda: "too old" in self.spare.log.read_text())
        self.spare.node.kill()
        directory, node.directory = node.directory, self.backup
        member.start(self.old)
        wait("a refused connection", lambda: all("too old" in other.log.read_text() for other in self.members[:2]))
        assert "silent" in self.members[0].command(self.new, "ls")
        node.kill()
        node.directory = directory
        member.start(self.new)
        member.wait_until_ready()
        self.serves("the old binary was kept out")

    def check(self) -> None:
        for client in self.clients:
            client.over.set()
            client.join()
        acknowledged = {id for client in self.clients for id in client.acknowledged}
        for node in self.members:
            transfers = node.query("SELECT * FROM transfer")
            assert {row["id"] for row in transfers} == acknowledged, "other transfers are stored than were acknowledged"
            balances = [0] * ACCOUNTS
            for row in transfers:
                balances[row["source"]] -= 1
                balances[row["target"]] += 1
            assert [row["n"] for row in node.query("SELECT n FROM account ORDER BY id")] == balances
            # "malformed" is part of the warnings of both binaries about a message that they cannot decode.
            wrong = [line for line in node.log.read_text().splitlines() if re.search("malformed|panicked|older copy", line)]
            assert not wrong, f"{node.log}: {wrong[:5]}"
        print(f"all {len(acknowledged)} acknowledged transfers are stored, and no other")


def main() -> None:
    if len(sys.argv) != 3:
        sys.exit("usage: upgrade.py OLD_BINARY NEW_BINARY")
    folder = pathlib.Path(tempfile.mkdtemp(prefix="holdfast-upgrade-"))
    print(f"logs and data are in {folder}, and stay there after a failure")
    with harness.cluster(3, binary=sys.argv[1], folder=folder, fixed_ports=True, startup_seconds=120, start=False) as nodes:
        run = Run(sys.argv[1], sys.argv[2], nodes)
        run.create()
        if run.has_new_version():
            run.replace_within_version()
        else:
            run.upgrade()
            run.old_binary_is_kept_out()
        run.check()
    shutil.rmtree(folder)


if __name__ == "__main__":
    main()
