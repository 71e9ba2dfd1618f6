"""What the tests of subscriptions do in both directions. `source` publishes, and `copy` subscribes."""

import contextlib
import itertools
import time

from harness import eventually
from schema.client import Session
from schema.load import load
from streams.bank import SECONDS, check_books


def subscribe(source, copy, tables):
    source.run(f"CREATE PUBLICATION bank FOR TABLE {', '.join(tables)}")
    copy.run(f"CREATE SUBSCRIPTION bank CONNECTION '{source.url}' PUBLICATION bank")


def unsubscribe(source, copy):
    """No slot may stay behind, also none of those that the tables were copied with."""
    copy.run("DROP SUBSCRIPTION bank")
    eventually(lambda: source.run("SELECT slot_name FROM pg_replication_slots") == [])


def await_copied(copy, tables):
    """Waits until the first copy of so many tables is done."""
    eventually(lambda: copy.value("SELECT count(*) FROM pg_subscription_rel WHERE srsubstate = 'r'") == tables)


def await_flow(bank, copy):
    """Waits until the copy has a transfer that is yet to be made."""
    transfer_id = bank.await_transfers(10)
    eventually(lambda: copy.value("SELECT count(*) FROM history WHERE id = %s", transfer_id))


def await_server(find):
    """The first result that is not None."""
    found = []
    eventually(lambda: found.append(find()) or found[-1])
    return found[-1]


@contextlib.contextmanager
def audited(copy):
    """Checks one snapshot after the other."""

    def audit(_client, _turn):
        check_books(copy)
        time.sleep(0.1)

    with load(1, audit):
        yield


def rounds():
    """Numbers from 0, until the time for faults is over; two at least."""
    end = time.monotonic() + SECONDS
    return itertools.takewhile(lambda number: number < 2 or time.monotonic() < end, itertools.count())


def change_schema(source, copy, holdfast):
    """Rewrites both tables online in the one that is Holdfast. Then adds a column, whose values only the stream can bring."""
    with Session(holdfast.url) as session:
        session.run("ALTER TABLE accounts ALTER balance TYPE bigint")
        session.run("ALTER TABLE history ALTER amount TYPE bigint, ADD UNIQUE (source, id)")
        assert session.outcomes() == ["succeeded", "succeeded"]
    for database in (copy, source):
        database.run("ALTER TABLE history ADD remark text")
    source.run("ALTER TABLE history ALTER remark SET DEFAULT 'new'")
