"""RelStorage: four clients of ZODB change common objects, with and without conflicts; blobs, undo and a pack."""

import concurrent.futures
import sys
import time
from typing import Any

import ZODB.config
from BTrees.Length import Length
from BTrees.OOBTree import OOBTree
from persistent.mapping import PersistentMapping
from ZODB.blob import Blob
from ZODB.POSException import ConflictError, POSKeyError, ReadConflictError

CLIENTS, ORDERS = 4, 10
keep_history = sys.argv[1] == "history"


def client(name: str) -> Any:
    """Each client has its own connections, cache of objects and directory of blobs."""
    return ZODB.config.databaseFromString(f"""
        %import relstorage
        <zodb>
          <relstorage>
            keep-history {keep_history}
            blob-dir blobs-{sys.argv[1]}-{name}
            shared-blob-dir false
            <postgresql>
              dsn {sys.argv[2]}
            </postgresql>
          </relstorage>
        </zodb>""")


def order(number: int) -> None:
    database = client(str(number))
    connection = database.open()
    for n in range(ORDERS):
        # ZODB merges the changes of a tree and of a length. Those of the stock conflict, and run again.
        for attempt in connection.transaction_manager.attempts(100):
            with attempt:
                shop = connection.root
                shop.orders[number, n] = PersistentMapping(lines=[PersistentMapping(item=item) for item in range(5)], client=number)
                shop.count.change(1)
                if n % 2:
                    shop.stock["pencils"] -= 1
    connection.close()
    database.close()


first, second = client("first"), client("second")
invoice = bytes(range(256)) * 1000
with first.transaction() as session:
    session.root().update(orders=OOBTree(), count=Length(), stock=PersistentMapping(pencils=100), invoice=Blob(invoice))
with concurrent.futures.ThreadPoolExecutor(CLIENTS) as clients:
    list(clients.map(order, range(CLIENTS)))
with second.transaction() as session:
    orders = session.root.orders
    assert [(key, found["client"]) for key, found in orders.items()] == [((c, n), c) for c in range(CLIENTS) for n in range(ORDERS)]
    assert len({line._p_oid for found in orders.values() for line in found["lines"]}) == CLIENTS * ORDERS * 5
    assert (session.root.count(), session.root.stock["pencils"]) == (CLIENTS * ORDERS, 100 - CLIENTS * ORDERS // 2)
    with session.root.invoice.open() as file:
        assert file.read() == invoice

# A transaction keeps its snapshot. It fails if another has changed what it writes, or what it has declared to depend on.
for conflict in (ConflictError, ReadConflictError):
    try:
        with first.transaction() as late:
            with second.transaction() as early:
                before = early.root.stock["pencils"]
                early.root.stock["pencils"] += 1
            assert late.root.stock["pencils"] == before
            if conflict is ReadConflictError:
                late.readCurrent(late.root.stock)
                late.root.count.change(1)
            else:
                late.root.stock["pencils"] = 0
    except ConflictError as error:
        assert isinstance(error, conflict), error
    else:
        raise AssertionError("no conflict")

if keep_history:
    with first.transaction() as session:
        first.undo(first.undoLog(0, 1)[0]["id"], session.transaction_manager.get())
    with second.transaction() as session:
        assert session.root.stock["pencils"] == before

with first.transaction() as session:
    garbage = session.root.orders.pop((0, 0))._p_oid
    del session.root.invoice
first.pack(time.time() + 1)
with client("last").transaction() as session:
    assert sum(len(found["lines"]) for found in session.root.orders.values()) == (CLIENTS * ORDERS - 1) * 5
    try:
        session.get(garbage)
    except POSKeyError:
        print("checked")
