"""Joins and leaves of Raft groups. A table of TPC-C gets a zone of its own, so it leaves. Without that zone it joins again."""

import itertools
import threading
from typing import Any

from harness import Node
from streams.database import Database

from .tasks import Tasks

# New orders write each of these and `stock`, which stays apart. So the number of transaction records hardly depends on the groups.
MOVING = ["tpcc.order_line", "tpcc.new_order", "tpcc.orders"]
HOME, APART = "tpcc.district", "tpcc.stock"
# Each of these tables is split at this warehouse. Such a boundary stays, so two of them meet in a group only by a join.
SPLIT_AT = 3
# Groups join at five common transactions a second. Fewer than half of TPC-C's are new orders, and the planner sees a sample.
JOINS_FROM_RATE = 25


def split(database: Database) -> None:
    for table in HOME, *MOVING, APART:
        database.split(table, SPLIT_AT)
    # Zones differ from the default by the seconds beyond `--gc-ttl`.
    database.run(f"ALTER TABLE {APART} CONFIGURE ZONE USING gc.ttlseconds = 602")


def gather(database: Database, node: Node | None) -> None:
    """Makes all tables prefer this node, or none again.

    Groups join only at one leaseholder, and placement moves none to a busy node. Nodes that share their cores are all equally busy.
    """
    preferences = f"[[+{node.locality}]]" if node else "[]"
    database.run(f"ALTER RANGE default CONFIGURE ZONE USING lease_preferences = '{preferences}'")


class Groups:
    def __init__(self, database: Database, tasks: Tasks, schema_lock: threading.Lock) -> None:
        self.database, self.tasks, self.schema_lock = database, tasks, schema_lock
        # The table, whether it must then share the group, and what that proves. Before its first leave, it may have joined long ago.
        self.steps = itertools.cycle([(table, *goal) for table in MOVING for goal in [(True, ""), (False, "leave"), (True, "join")]])
        self.due = next(self.steps)
        self.is_gathered = False

    def step(self) -> None:
        """Goes on until a table has left or joined. After an error it repeats only the unfinished part."""
        evidence = ""
        while not evidence:
            table, is_joined, evidence = self.due
            if evidence:
                with self.schema_lock:
                    self.database.run(f"ALTER TABLE {table} CONFIGURE ZONE {'DISCARD' if is_joined else 'USING gc.ttlseconds = 601'}")
            while not self.has_reached(table, is_joined):
                if self.tasks.stop.wait(2):
                    return
            self.due = next(self.steps)
        self.tasks.journal.seen(evidence, f"{table} {'shares' if is_joined else 'has left'} the Raft group of {HOME}")

    def has_reached(self, table: str, is_joined: bool) -> bool:
        own, home = self.range_of(table), self.range_of(HOME)
        if (own["raft_group"] == home["raft_group"]) == is_joined:
            if self.is_gathered:
                gather(self.database, None)
                self.is_gathered = False
            return True
        if is_joined and not self.is_gathered and home["leaseholder"] not in (None, own["leaseholder"]):
            gather(self.database, next(node for node in self.database.servers if node.id == home["leaseholder"]))
            self.is_gathered = True
        return False

    def range_of(self, table: str) -> dict[str, Any]:
        ranges = self.database.servers[0].records(f"SHOW RANGES FROM TABLE {table} WITH DETAILS")
        name = table.partition(".")[2]
        [found] = [row for row in ranges if row["start_key"] == f"/{name}/{name}_pkey/{SPLIT_AT}"]
        return found
