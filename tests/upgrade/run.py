"""The order in which the nodes change their binaries, and what must hold after each step."""

import contextlib
import hashlib
import pathlib
import re
import shutil
import time
from collections.abc import Iterator, Sequence

import psycopg

from harness import Cluster, holdfast
from harness.postgres import temporary_postgres
from streams.database import Database
from streams.sinks import Webhook, serving

from .activities import Activity, Backups, Changefeed, Expiry, Replication
from .features import Features
from .formats import Formats
from .indexes import Indexes
from .member import Member, wait
from .migrations import Migrations
from .regions import Regions
from .tickets import ORDERED_FROM, Tickets
from .transfers import ACCOUNTS, SCHEMA, SPLIT, Client, check_books
from .views import Views

# The oldest cluster version at which the new binary runs. An older cluster is upgraded by a full stop.
OLDEST_VERSION = 8
# A statement that needs the new version.
FEATURE = "CREATE TABLE checked (a int CHECK (tableoid <> 0))"
# A new node that stops must get along with old leaders.
KEEP_QUORUM = ("--drain-quorum-timeout", "1h")
# The planner of placement calls all nodes once in this many seconds.
PLAN_EVERY = 5
# The first cluster version with the setting `compatibility`.
COMPATIBILITY_VERSION = 7


def checksums(directory: pathlib.Path) -> dict[pathlib.Path, tuple[int, str]]:
    """The mode of each entry below a directory, and the checksum of each file."""
    return {path: (path.stat().st_mode, hashlib.sha256(path.read_bytes()).hexdigest() if path.is_file() else "")
            for path in [directory, *directory.rglob("*")]}


class Run:
    """The cluster, its clients, and the steps of the test."""

    def __init__(self, old: str, new: str, nodes: Cluster) -> None:
        self.old, self.new = old, new
        # The first release has no metric for it.
        self.old_version = 4
        # A data directory from before the upgrade.
        self.backup = nodes.folder / "backup"
        # What a node has rightly said about that directory.
        self.warnings_of_backup: list[str] = []
        self.members = [Member(node) for node in nodes]
        self.spare = Member(nodes.add(start=False))
        # It has the command line of the others.
        self.spare.node.founders = len(self.members)
        self.clients = [Client(node, number) for number, node in enumerate(self.members)]
        self.database = Database([member.node for member in self.members], "holdfast")
        self.external = nodes.folder / "external"
        self.secrets = nodes.folder / "secrets"
        self.activities: list[Activity] = []
        self.migrations: Migrations | None = None

    def create(self, regions: Sequence[str]) -> None:
        for node, region in zip(self.members, regions):
            # A release without backups, localities or secrets ignores the variable, but would refuse the flag.
            node.node.env["HOLDFAST_LOCALITY"] = f"region={region},zone={region}-{node.node.number}"
            node.node.env["HOLDFAST_EXTERNAL_IO_DIR"] = str(self.external)
            node.node.env["HOLDFAST_SECRETS"] = str(self.secrets)
            # The session of a schema change holds up its node for this long.
            node.node.env["HOLDFAST_DRAIN_TIMEOUT"] = "5s"
            node.start(self.old)
        for node in self.members:
            node.wait_until_ready()
        if found := re.search(r"holdfast_cluster_version (\d+)", self.members[0].metrics()):
            self.old_version = int(found[1])
        self.database.run(f"{SCHEMA}; INSERT INTO account SELECT i, 0 FROM generate_series(0, {ACCOUNTS - 1}) i")
        self.database.run(SPLIT)

    def begin_old_features(self, cleanup: contextlib.ExitStack) -> None:
        if self.old_version >= OLDEST_VERSION:
            self.migrations = Migrations(self.database, self.members)
            self.activities = [
                self.migrations,
                Replication(self.database, cleanup.enter_context(temporary_postgres())),
                Changefeed(self.database, cleanup.enter_context(serving(Webhook()))),
                Expiry(self.database),
                Backups(self.database, self.external),
                Regions(self.database, self.members),
                Indexes(self.database, self.members),
            ]
        if self.old_version >= COMPATIBILITY_VERSION:
            # Without ORDER, a node takes blocks if another region answers in 5 ms or more, as on a busy machine.
            options = "ORDER" if self.old_version >= ORDERED_FROM else ""
            self.activities += [Tickets(self.database, self.members, options), Views(self.database, self.members, self.old_version)]
        self.start_clients()

    def begin_new_features(self) -> None:
        self.activities = [Formats(self.database, self.members, self.new), Features(self.database, self.members, self.new, self.external, self.secrets)]
        self.activities.append(Tickets(self.database, self.members))
        self.start_clients()

    def start_clients(self) -> None:
        for client in self.clients:
            client.start()
        print("beside the transfers:", ", ".join(type(activity).__name__.lower() for activity in self.activities) or "nothing", flush=True)
        self.serves(self.members[0], "the old binary has created the cluster")

    def serves(self, restarted: Member, step: str, seconds: float = 0) -> None:
        """Waits until all ranges are whole and each client and activity has made progress. Uses the commands of both binaries."""
        counts, end = [len(client.acknowledged) for client in self.clients], time.monotonic() + seconds
        for node in self.members:
            self.wait_until_whole(node)
        for activity in self.activities:
            activity.check(restarted)
        self.check_jobs(restarted)
        wait("transfers", lambda: all(len(c.acknowledged) >= n + 20 for c, n in zip(self.clients, counts)))
        wait("the end of the step", lambda: time.monotonic() >= end)
        errors = [error for client in self.clients for error in client.errors]
        assert not errors, errors
        done, longest = sum(len(c.acknowledged) for c in self.clients), max(c.longest for c in self.clients)
        print(f"{step}: {done} transfers so far, the longest of this step took {longest:.2f} s", flush=True)
        for client in self.clients:
            client.longest = 0

    def check_jobs(self, node: Member) -> None:
        if self.activities:
            stopped = [job for job in node.query("SHOW JOBS") if job["status"] not in ("running", "succeeded")]
            assert not stopped, stopped

    @contextlib.contextmanager
    def migrating(self, number: int) -> Iterator[None]:
        """A schema change begins at this node before the block, and ends after it."""
        with self.migrations.under_way(self.members[number]) if self.migrations else contextlib.nullcontext():
            yield

    def wait_until_whole(self, node: Member) -> None:
        # The commands of the new binary need a node of version 8.
        binaries = [self.old] if node.node.binary == self.old and self.old_version < OLDEST_VERSION else [self.old, self.new]
        wait("all nodes are live", lambda: all("silent" not in node.command(binary, "ls") for binary in binaries))
        if self.new in binaries:
            node.command(self.new, "status")
        wait("all ranges are whole", lambda: all("target" in row.values() for row in node.query("SHOW RANGES")))

    def replace(self, number: int, binary: str, *options: str, seconds: float = 0) -> None:
        node = self.members[number]
        node.stop(self.old if binary == self.new else self.new)
        node.start(binary, *options)
        node.wait_until_ready()
        self.serves(node, " ".join([f"node {number} runs the {'new' if binary == self.new else 'old'} binary", *options]), seconds)

    def is_held(self, node: Member, why: str) -> None:
        status = node.command(self.new, "status")
        assert f"cluster version {self.old_version}\n" in status and why in status, status
        assert f"holdfast_cluster_version {self.old_version}\n" in node.metrics()
        node.query("SHOW RANGE LOG")
        node.query("SHOW HOT RANGES")
        with contextlib.suppress(psycopg.errors.ObjectNotInPrerequisiteState):
            node.query(FEATURE)
            raise AssertionError(f"{FEATURE} was accepted")

    def change_schema_through_both(self) -> None:
        """Schema changes and splits while the first node is new and the third is old."""
        first, _, third = self.members
        for key, node, other in ((10, first, third), (30, third, first)):
            node.query(f"ALTER TABLE account SPLIT AT VALUES ({key})")
            node.query(f"CREATE TABLE t{key} (id int PRIMARY KEY, n int); CREATE INDEX ON t{key} (n)")
            other.query(f"INSERT INTO t{key} VALUES (1, 2)")
            assert node.query(f"SELECT id FROM t{key} WHERE n = 2") == [{"id": 1}]

    def new_settings_are_not_stored(self) -> None:
        """The first node is new. The third is old, and would refuse the logins of a role with a setting that it lacks."""
        first, _, third = self.members
        known = {row["name"] for row in third.query("SHOW ALL")}
        first.query("CREATE ROLE tuned LOGIN")
        with first.connect() as session:
            for name, value, _ in session.execute("SHOW ALL").fetchall():
                if name not in known:
                    with contextlib.suppress(psycopg.errors.ObjectNotInPrerequisiteState, psycopg.errors.CantChangeRuntimeParam):
                        session.execute(f"ALTER ROLE tuned SET {name} = '{value}'".encode())
        third.node.connect(user="tuned").close()

    def has_new_version(self) -> bool:
        return all(node.has_new_version() for node in self.members)

    def replace_within_version(self) -> None:
        """Both binaries have the same cluster version, so each node can go back at any time."""
        for number in (0, 1):
            self.replace(number, self.new)
        self.replace(2, self.old, seconds=2 * PLAN_EVERY)
        self.change_schema_through_both()
        self.replace(2, self.new)
        for binary in (self.old, self.new):
            with self.migrating(2):
                for number in (2, 1, 0):
                    self.replace(number, binary)

    def upgrade(self) -> None:
        first, second, third = self.members
        with self.migrating(0):
            self.replace(0, self.new, "--hold-version", str(self.old_version), *KEEP_QUORUM)
            self.is_held(first, f"its binary has version {self.old_version}")
            self.replace(1, self.new, *KEEP_QUORUM)
            self.replace(2, self.new)
        self.is_held(third, "--hold-version")
        with self.migrating(2):
            for number in (2, 1, 0):
                self.replace(number, self.old)
        self.check_way_back()
        self.replace(0, self.new)
        self.replace(1, self.new)
        # The leaderships go to the new nodes, so that one of them plans while the third node is old.
        self.replace(2, self.old, seconds=2 * PLAN_EVERY)
        self.change_schema_through_both()
        self.new_settings_are_not_stored()
        self.is_held(second, f"its binary has version {self.old_version}")
        with self.migrating(0):
            third.stop(self.old)
            shutil.copytree(third.node.directory, self.backup)
            third.start(self.new)
            third.wait_until_ready()
            wait("the new version", self.has_new_version)
            first.query(FEATURE)
            self.serves(third, "the cluster has the new version")
        wait("a Raft group with several ranges", lambda: self.largest_raft_group() > 1)
        self.serves(first, "ranges of the old binary share a Raft group")

    def check_way_back(self) -> None:
        """All nodes run the old binary again. It must find all rows and index entries, also those of the new one."""
        acknowledged = self.acknowledged()
        for node in self.members:
            assert check_books(Database([node.node], "holdfast")) >= acknowledged, "transfers were lost on the way back"
        self.check_replicas(self.old)
        print(f"the old binary has all {len(acknowledged)} acknowledged transfers, and its check finds no difference", flush=True)

    def upgrade_by_full_stop(self) -> None:
        first, second, third = self.members
        self.stop_clients()
        assert first.node.stop() == 0
        for member in (second, third):
            member.node.kill()
        before = [checksums(member.node.directory) for member in (first, second)]
        third.start(self.old)
        self.wait_for_third()
        for member in (first, second):
            assert member.node.get("/healthz") == "ok\n" and not member.is_ready()
            assert member.node.stop() == 0
        assert [checksums(member.node.directory) for member in (first, second)] == before, "a directory has changed"
        print("two nodes have waited for the third, and have not changed their directories", flush=True)
        for member in (first, second):
            member.start(self.old)
        self.resume_clients(first, "the old binary runs on them again")

        self.stop_clients()
        for member in (first, second):
            member.node.kill()
        self.wait_for_third()
        third.node.kill()
        shutil.copytree(third.node.directory, self.backup)
        third.start(self.new)
        for member in self.members:
            member.wait_until_ready()
        wait("the new version", self.has_new_version)
        first.query(FEATURE)
        self.resume_clients(third, "the cluster has the new version")

    def wait_for_third(self) -> None:
        """Starts the first two nodes with the new binary, while the third runs the old one."""
        *others, third = self.members
        awaited = f"waits for node {third.node.id} at {third.node.rpc_addr}: it runs an old binary".encode()
        logged = [member.log.stat().st_size for member in others]
        for member in others:
            member.start(self.new)
        wait("the logs name the third node", lambda: all(awaited in member.log.read_bytes()[at:] for member, at in zip(others, logged)))

    def stop_clients(self) -> None:
        for client in self.clients:
            client.over.set()
            client.join()
            assert not client.errors, client.errors

    def resume_clients(self, restarted: Member, step: str) -> None:
        for member in self.members:
            member.wait_until_ready()
        self.clients = [client.successor() for client in self.clients]
        for client in self.clients:
            client.start()
        self.serves(restarted, step)

    def largest_raft_group(self) -> int:
        groups = [row["raft_group"] for row in self.members[0].query("SHOW RANGES FROM TABLE account WITH DETAILS")]
        return max(map(groups.count, groups))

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
        logged = len(node.log.read_text())
        member.start(self.old)
        wait("a refused connection", lambda: all("too old" in other.log.read_text() for other in self.members[:2]))
        assert "silent" in self.members[0].command(self.new, "ls")
        node.kill()
        self.warnings_of_backup = [line for line in node.log.read_text()[logged:].splitlines() if "older copy" in line]
        node.directory = directory
        member.start(self.new)
        member.wait_until_ready()
        self.serves(member, "the old binary was kept out")

    def acknowledged(self) -> set[int]:
        return {id for client in self.clients for id in list(client.acknowledged)}

    def check_replicas(self, binary: str) -> None:
        status, said = holdfast("debug", "check", "--rpc-addr", self.members[0].node.rpc_addr, binary=binary)
        assert status == 0, said

    def check(self) -> None:
        self.stop_clients()
        for activity in self.activities:
            activity.finish()
        self.check_replicas(self.new)
        acknowledged = self.acknowledged()
        for node in self.members:
            assert check_books(Database([node.node], "holdfast")) == acknowledged, "other transfers are stored than were acknowledged"
            # "malformed" is part of the warnings of both binaries about a message that they cannot decode.
            wrong = [line for line in node.log.read_text().splitlines() if re.search("malformed|panicked|older copy", line)]
            wrong = [line for line in wrong if line not in self.warnings_of_backup]
            assert not wrong, f"{node.log}: {wrong[:5]}"
        print(f"all {len(acknowledged)} acknowledged transfers are stored, and no other")
