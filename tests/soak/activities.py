"""All that runs beside the faults, and how often."""

import contextlib
import functools
import itertools
import pathlib
import shutil
import threading
import time
from collections.abc import Callable

from chaos import fates
from harness import Cluster, Node, holdfast
from harness.postgres import temporary_postgres
from streams.bank import Bank, Teller
from streams.database import Database
from streams.sinks import Webhook

from . import groups, readers, tpcc
from .backups import Backups
from .documents import Documents
from .expiry import Tokens
from .feed import Feed
from .histories import NODE_GAP_MAX, Histories
from .journal import NODES, STANDBY, Journal, Plan
from .limits import LimitedRole
from .migrations import Migrations
from .quantities import LAG_SECONDS_MAX, TRANSACTION_BYTES
from .records import Records
from .reports import Reports
from .samples import JOB_SECONDS_MAX, Jobs, sample_node
from .scheduled import Ticks
from .standby import Standby
from .subscriber import Subscriber
from .tasks import NotYet, Task, Tasks
from .vectors import Vectors

SAMPLE_SECONDS = 15
# The further time of a check that reads all rows, for each transaction of the run.
CHECK_SECONDS_OF_TRANSACTION = 0.001
# The rows of TPC-C are at three nodes, in up to four chains of backups, at the subscriber, at the standby and in a restored cluster.
COPIES = 10
# For old versions, logs and temporary files.
OTHER_BYTES = 3 << 30


class Activities:
    """Loads the data and starts the clients. `stack` ends their processes."""

    def __init__(self, stack: contextlib.ExitStack, plan: Plan, journal: Journal, cluster: Cluster, standby_node: Node, webhook: Webhook,
                 external: pathlib.Path) -> None:
        self.cluster = cluster
        self.gateways = itertools.cycle(cluster)
        database = Database(cluster.nodes, "holdfast")
        tpcc.init(plan.binary, cluster[0].url(), plan.warehouses)
        groups.split(database)
        self.ticks = Ticks(database, journal)
        pages, reports = readers.Readers(database), Reports(database, journal)
        documents, vectors = Documents(database, journal), Vectors(database, journal)
        limited, self.records = LimitedRole(database, journal), Records(cluster, journal)
        for statement in fates.TABLES:
            database.run(statement)
        bank, self.tokens, migrations = Bank(database), Tokens(database, plan.patience), Migrations(database)
        postgres = stack.enter_context(temporary_postgres(wal_writer_delay="200ms"))
        stack.callback(shutil.copy, postgres.log, cluster.folder / "postgres.log")
        self.subscriber = Subscriber(database, postgres)
        backups, feed = Backups(database, external), Feed(database, webhook)
        standby = Standby(database, standby_node, journal, JOB_SECONDS_MAX * plan.patience)

        # Without joins the capacity would be too low.
        groups.gather(database, cluster[0])
        capacity = tpcc.measure(cluster, plan)
        groups.gather(database, None)
        rate = plan.rate or capacity.offered()
        transactions = rate * plan.minutes * 60
        needed, free = OTHER_BYTES + COPIES * transactions * TRANSACTION_BYTES, shutil.disk_usage(cluster.folder).free
        assert needed < free, f"{rate} transactions a second may need {needed / 1e9:.0f} GB, and {free / 1e9:.0f} GB are free"
        reading = transactions * CHECK_SECONDS_OF_TRANSACTION

        journal.began = time.monotonic()
        journal.sample("load", {"capacity": capacity.rate, "cores": capacity.cores, "clients": tpcc.clients(plan), "offered": rate})
        journal.event("note", f"the capacity is {capacity.rate:.1f} transactions a second, with {capacity.cores:.1f} cores; {rate} are offered")
        self.schema_lock = threading.Lock()
        self.tasks = Tasks(journal, plan.patience)
        self.histories = Histories(cluster, plan.seed, self.tasks, cluster.folder)
        stack.callback(self.histories.close)
        self.terminals = tpcc.Terminals(cluster, plan, rate, self.tasks.pulse("TPC-C", within=45))
        stack.callback(self.terminals.close)
        stack.callback(self.tasks.stop.set)
        # Most pauses are no multiples of the time between faults, so that each task meets faults in all its phases.
        work = [
            Task("watch TPC-C", self.terminals.watch, pause=0.5),
            Task("move clients", self.terminals.move, pause=170),
            Task("histories", self.histories.next_round, pause=130),
            Task("transfers", Teller(bank, 1).transact, pause=1, within=60),
            Task("row TTL", self.tokens.step, pause=7, within=60),
            Task("scheduled SQL", self.ticks.step, pause=11, within=60),
            Task("editor", pages.edit, pause=readers.EDIT_PAUSE, within=60),
            # A fault at the end of a step loses it.
            *(Task(f"reader at node {node.number}", functools.partial(pages.read, node, self.tasks), pause=1,
                   within=NODE_GAP_MAX + 2 * readers.STEP_SECONDS) for node in cluster),
            Task("reports", reports.step, pause=13, within=60),
            Task("large values", documents.step, pause=3.7, within=60),
            Task("size of the large values", documents.check_size, pause=53),
            Task("vector index", vectors.step, pause=7.3, within=60),
            # A migration is too short to meet a fault by chance, so it begins just before one.
            Task("migrations", self.alone(migrations.step), pause=plan.every, within=300 + reading, phase=plan.every / 2),
            # The pause after a failed join grows to five minutes. At a low rate nothing joins, and the run then lacks that evidence.
            Task("Raft groups", groups.Groups(database, self.tasks, self.schema_lock).step, pause=70,
                 within=600 + reading if rate >= groups.JOINS_FROM_RATE else plan.minutes * 60),
            Task("limited role", limited.step, pause=31),
            Task("recorded history", self.records.check_statements, pause=97),
            Task("subscriber's progress", self.subscriber.check_flow, pause=23),
            Task("sample of clients", self.tasks.sample, SAMPLE_SECONDS),
            *(Task(f"sample of {source}", functools.partial(sample_node, journal, source, node), SAMPLE_SECONDS)
              for source, node in zip([*NODES, STANDBY], [*cluster, standby_node])),
        ]
        # These also run at the end.
        self.checks = [
            Task("jobs", Jobs(self.tasks, cluster, external).check, pause=29),
            Task("changefeed's rows", feed.check, pause=47),
            Task("standby", standby.check, pause=59, within=LAG_SECONDS_MAX),
            Task("schema", migrations.check, pause=110),
            Task("bank's books", bank.check, pause=190),
            Task("TPC-C's conditions", self.alone(lambda: tpcc.check(plan.binary, next(self.gateways).url())), pause=410,
                 within=300 + reading, is_long=True),
            Task("subscriber's conditions", self.subscriber.check_snapshot, pause=430, within=300 + reading),
            Task("restore", backups.check_restore, pause=850, within=600 + reading, is_long=True),
            Task("replicas and indexes", self.alone(self.check_replicas), pause=1030, within=600 + reading, is_long=True),
        ]
        self.last_checks = [Task("subscriber's rows", self.subscriber.check_rows, 0, within=300 + reading),
                            Task("standby's rows", standby.check_rows, 0, within=300 + reading)]
        for task in work + self.checks:
            self.tasks.repeat(task)

    def finish(self) -> None:
        """Ends the load, and checks everything once more."""
        self.tasks.sample()
        # First, because a check that is under way takes many times longer beside the load.
        self.terminals.close()
        self.tasks.finish()
        for task in [Task("histories", self.histories.finish, 0), Task("row TTL", self.tokens.pause, 0), Task("scheduled SQL", self.ticks.pause, 0),
                     *self.checks, *self.last_checks]:
            self.tasks.once(task)

    def alone(self, step: Callable[[], object]) -> Callable[[], None]:
        """For DDL and long readers. As in PostgreSQL, a DROP would wait for the reader, and all writers for the DROP."""

        def run() -> None:
            with self.schema_lock:
                step()

        return run

    def check_replicas(self) -> None:
        assert self.cluster.certs
        status, printed = holdfast("debug", "check", "--rpc-addr", self.cluster[0].rpc_addr, *self.cluster.certs.flags,
                                   binary=self.cluster.binary, timeout=None)
        if status == 1:
            raise NotYet(printed)
        assert status == 0, printed
