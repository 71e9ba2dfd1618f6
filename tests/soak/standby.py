"""A standby of one node, which follows the continuous backup. No fault strikes it."""

import math

from harness import Node, eventually
from streams import bank
from streams.database import Database

from . import scheduled
from .backups import PASSPHRASE, PLACE_OF_SINGLE_NODE
from .digests import assert_equal, digests
from .journal import Journal
from .tasks import NotYet


class Standby:
    def __init__(self, primary: Database, node: Node, journal: Journal, seconds: float) -> None:
        """Waits so many seconds for the first backup, and again for its copy."""
        self.primary, self.node, self.journal = primary, node, journal
        self.source_time: object = None
        self.checked_at: object = None
        eventually(lambda: primary.servers[0].records("SHOW SCHEDULE continuous")[0]["moment"], seconds, "the first backup", interval=1)
        node.sql(f"ALTER CLUSTER FOLLOW '{PLACE_OF_SINGLE_NODE}' WITH {PASSPHRASE}")
        eventually(lambda: node.sql("SELECT state FROM holdfast_standby") == [("following",)], seconds, "the first copy of the standby", interval=1)

    def check(self) -> None:
        """It goes on, shows whole transactions, and agrees with each full backup."""
        [view] = self.node.records("TABLE holdfast_standby")
        assert view["state"] == "following" and view["difference"] is None, view
        if view["source_time"] == self.source_time:
            raise NotYet(f"it stays at {self.source_time}: {view['error']}")
        self.source_time = view["source_time"]
        bank.check_books(Database([self.node], self.primary.name))
        if view["checked_at"] != self.checked_at:
            self.checked_at = view["checked_at"]
            self.journal.seen("standby's own check", f"no difference to the backups at {self.checked_at}")

    def check_rows(self) -> None:
        """Nothing may write to the primary any more. The task has the limit of time."""
        moment = self.primary.value("SELECT now()")
        eventually(lambda: self.node.records("TABLE holdfast_standby")[0]["source_time"] >= moment, math.inf, interval=1)
        tables = 0
        for name in (self.primary.name, scheduled.DATABASE):
            wanted = digests(Database(self.primary.servers, name))
            assert_equal(wanted, digests(Database([self.node], name)))
            tables += len(wanted)
        self.journal.seen("standby's rows", f"{tables} tables are the same as at the primary")
