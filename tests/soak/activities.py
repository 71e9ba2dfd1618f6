"""All that runs beside the faults, and how often."""

import contextlib
import functools
import itertools
import pathlib
import shutil
import time

from harness import Cluster, holdfast
from harness.postgres import temporary_postgres
from streams.bank import Bank, Teller
from streams.database import Database
from streams.sinks import Webhook

from . import tpcc
from .backups import Backups
from .expiry import Tokens
from .feed import Feed
from .histories import Histories
from .journal import Journal, Plan
from .migrations import Migrations
from .samples import Jobs, sample_node
from .subscriber import Subscriber
from .tasks import NotYet, Task, Tasks

SAMPLE_SECONDS = 15


class Activities:
    """Loads the data and starts the clients. `stack` ends their processes."""

    def __init__(self, stack: contextlib.ExitStack, plan: Plan, journal: Journal, cluster: Cluster, webhook: Webhook, external: pathlib.Path) -> None:
        self.cluster = cluster
        self.gateways = itertools.cycle(cluster)
        database = Database(cluster.nodes, "holdfast")
        tpcc.init(plan.binary, cluster[0].url(), plan.rate)
        # Transactions over several ranges are the ones that leave records.
        for table in "tpcc.district", "tpcc.order_line", "tpcc.stock":
            database.split(table, 3)
        bank, self.tokens, migrations = Bank(database), Tokens(database, plan.patience), Migrations(database)
        postgres = stack.enter_context(temporary_postgres(wal_writer_delay="200ms"))
        stack.callback(shutil.copy, postgres.log, cluster.folder / "postgres.log")
        self.subscriber = Subscriber(database, postgres)
        backups, feed = Backups(database, external), Feed(database, webhook)

        journal.began = time.monotonic()
        self.tasks = Tasks(journal, plan.patience)
        self.histories = Histories(cluster, plan.seed, self.tasks, cluster.folder)
        stack.callback(self.histories.close)
        self.terminals = tpcc.Terminals(cluster, self.tasks.pulse("TPC-C", within=45))
        stack.callback(self.terminals.close)
        stack.callback(self.tasks.stop.set)
        # Most pauses are no multiples of the time between faults, so that each task meets faults in all its phases.
        work = [
            Task("watch TPC-C", self.terminals.watch, pause=0.5),
            Task("move clients", self.terminals.move, pause=170),
            Task("histories", self.histories.next_round, pause=130),
            Task("transfers", Teller(bank, 1).transact, pause=1, within=60),
            Task("row TTL", self.tokens.step, pause=7, within=60),
            # A migration is too short to meet a fault by chance, so it begins just before one.
            Task("migrations", migrations.step, pause=plan.every, within=300, phase=plan.every / 2),
            Task("subscriber's progress", self.subscriber.check_flow, pause=23),
            Task("sample of clients", self.tasks.sample, SAMPLE_SECONDS),
            *(Task(f"sample of node {node.number}", functools.partial(sample_node, journal, node), SAMPLE_SECONDS) for node in cluster),
        ]
        # These also run at the end.
        self.checks = [
            Task("jobs", Jobs(journal, cluster, external, plan.patience).check, pause=29),
            Task("changefeed's rows", feed.check, pause=47),
            Task("schema", migrations.check, pause=110),
            Task("bank's books", bank.check, pause=190),
            Task("TPC-C's conditions", lambda: tpcc.check(plan.binary, next(self.gateways).url()), pause=410, within=300),
            Task("subscriber's conditions", self.subscriber.check_snapshot, pause=430, within=300),
            Task("restore", backups.check_restore, pause=850, within=600),
            Task("replicas and indexes", self.check_replicas, pause=1030, within=600),
        ]
        for task in work + self.checks:
            self.tasks.repeat(task)

    def finish(self) -> None:
        """Ends the load, and checks everything once more."""
        self.tasks.sample()
        self.tasks.finish()
        self.terminals.close()
        for task in [Task("histories", self.histories.finish, 0), Task("row TTL", self.tokens.pause, 0), *self.checks,
                     Task("subscriber's rows", self.subscriber.check_rows, 0, within=300)]:
            self.tasks.once(task)

    def check_replicas(self) -> None:
        assert self.cluster.certs
        status, printed = holdfast("debug", "check", "--rpc-addr", self.cluster[0].rpc_addr, *self.cluster.certs.flags,
                                   binary=self.cluster.binary, timeout=None)
        if status == 1:
            raise NotYet(printed)
        assert status == 0, printed
