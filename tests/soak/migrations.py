"""Online migrations of tables that are written, published and backed up. Each is undone later, so they can go on for ever."""

import itertools
from typing import NamedTuple

from streams.database import Database


class Change(NamedTuple):
    do: str
    undo: str
    # It has a row while the change is in effect.
    probe: str


CHANGES = [
    Change("ALTER TABLE accounts ALTER balance TYPE bigint", "ALTER TABLE accounts ALTER balance TYPE int",
           "pg_attribute WHERE attrelid = 'accounts'::regclass AND attname = 'balance' AND atttypid = 'bigint'::regtype"),
    Change("CREATE INDEX by_quantity ON tpcc.stock (s_quantity)", "DROP INDEX tpcc.by_quantity", "pg_class WHERE relname = 'by_quantity'"),
    Change("ALTER TABLE tpcc.customer ADD c_token uuid NOT NULL DEFAULT gen_random_uuid()", "ALTER TABLE tpcc.customer DROP c_token",
           "pg_attribute WHERE attrelid = 'tpcc.customer'::regclass AND attname = 'c_token'"),
    Change("ALTER TABLE tpcc.new_order ADD CONSTRAINT of_order FOREIGN KEY (no_w_id, no_d_id, no_o_id) REFERENCES tpcc.orders",
           "ALTER TABLE tpcc.new_order DROP CONSTRAINT of_order", "pg_constraint WHERE conname = 'of_order'"),
]
STATEMENTS = [change.do for change in CHANGES] + [change.undo for change in CHANGES]
STATE = f"SELECT (SELECT count(*) FROM migrations), {', '.join(f'EXISTS (SELECT FROM {change.probe})' for change in CHANGES)}"
AT_SUBSCRIBER = "ALTER TABLE tpcc.customer ADD c_token uuid"


class Migrations:
    """As a migration tool does, it notes each migration in a table, in the same transaction."""

    def __init__(self, database: Database) -> None:
        self.database = database
        self.servers = itertools.count()
        self.acknowledged = 0
        database.run("CREATE TABLE migrations (number int PRIMARY KEY)")

    def step(self) -> None:
        count = self.check()
        with self.database.connect(next(self.servers)) as session:
            session.execute("SET schema_change_online_rows = 1")
            with session.transaction():
                # If an earlier attempt is still about to commit, this one waits for it and does nothing.
                if session.execute("INSERT INTO migrations VALUES (%s) ON CONFLICT DO NOTHING", [count]).rowcount:
                    session.execute(STATEMENTS[count % len(STATEMENTS)])
        self.acknowledged = count + 1

    def check(self) -> int:
        """Returns the number of migrations so far."""
        # Another thread may commit a migration after the query.
        acknowledged = self.acknowledged
        [(count, *in_effect)] = self.database.run(STATE)
        check_state(acknowledged, count, in_effect)
        return count


def check_state(acknowledged: int, count: int, in_effect: list[bool]) -> None:
    assert count >= acknowledged, f"{acknowledged} migrations were acknowledged, and {count} are there"
    wanted = [number < count % len(STATEMENTS) <= number + len(CHANGES) for number in range(len(CHANGES))]
    assert in_effect == wanted, f"after {count} migrations the changes in effect are {in_effect}, not {wanted}"
