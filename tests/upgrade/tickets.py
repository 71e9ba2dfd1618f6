"""A sequence that all nodes use during the upgrade. No value comes twice, and the order begins with cluster version 8."""

import contextlib

from streams.database import Database

from .member import Member

ORDERED_FROM = 8


class Tickets:
    """Each node keeps the rest of its block, unless it restarts."""

    def __init__(self, database: Database, members: list[Member], options: str = "") -> None:
        self.members = members
        self.given: list[int] = []
        database.run(f"CREATE SEQUENCE ticket {options}")

    def check(self, restarted: Member) -> None:
        self.finish()

    def finish(self) -> None:
        is_ordered = all(member.node.metrics()["holdfast_cluster_version"] >= ORDERED_FROM for member in self.members)
        drawn = self._draw()
        assert len({*self.given, *drawn}) == len(self.given) + len(drawn), f"{drawn} repeats a value of {self.given}"
        if is_ordered:
            assert drawn == sorted(drawn) and drawn[0] > max(self.given, default=0), f"{drawn} is out of order after {self.given}"
        self.given += drawn

    def _draw(self) -> list[int]:
        """Two values at each node, in turn."""
        with contextlib.ExitStack() as stack:
            sessions = [stack.enter_context(member.connect()) for member in self.members]
            # A node of 0.5.0 needs this for the order.
            for session in sessions:
                session.execute("SET compatibility = 'postgresql-18'")
            return [session.execute("SELECT nextval('ticket')").fetchall()[0][0] for session in sessions * 2]
