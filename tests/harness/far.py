"""Three nodes of which the first leads all ranges, for tests of what goes through one of the others."""

import contextlib
from collections.abc import Callable, Iterator, Sequence

import psycopg

from . import Cluster, Node, eventually, psql

LEVELS = ["SERIALIZABLE", "REPEATABLE READ", "READ COMMITTED"]
# In the environment of nodes: followers get a replica lease on all that they read, however often it is written.
ALWAYS_LEASED = {"HOLDFAST_TEST_THRESHOLDS": "*=default,test.forced_replica_leases=2", "HOLDFAST_TEST_DISPOSABLE_NODE": "1"}


@contextlib.contextmanager
def database_of(nodes: Sequence[Node], name: str, schema: str) -> Iterator[list[str]]:
    """A new database with this schema; its URL at each node."""
    psql(nodes[0].url(), "-c", f"CREATE DATABASE {name}")
    psql(nodes[0].url(name), stdin=schema)
    yield [node.url(name) for node in nodes]
    psql(nodes[0].url(), "-c", f"DROP DATABASE {name}")


def start_trio(cluster: Callable[..., Cluster], schema: str, *, pin: str = "", bug: str = "") -> list[str]:
    """Starts three nodes with a pinned threshold or a planted bug. The URLs of the one that leads, and of another."""
    pins = {"HOLDFAST_TEST_THRESHOLDS": f"*=default,{pin}", "HOLDFAST_TEST_DISPOSABLE_NODE": "1"}
    nodes = cluster(3, localities=["zone=a", "zone=b", "zone=c"], env=pins if pin else {"HOLDFAST_TEST_PLANT": bug})
    nodes.await_replicas()
    eventually(lambda: all(node.metrics()["holdfast_cluster_version"] >= 8 for node in nodes))
    if bug:
        # It may lie in the path of a far read.
        nodes.keep_reads_at_leaseholders()
    first = nodes.index(nodes.pin_leases())
    psql(nodes[first].url(), stdin=schema)
    return [nodes[first].url(), nodes[first - 1].url()]


def session_at(url: str, level: str = "READ COMMITTED") -> psycopg.Connection:
    """A connection whose transactions have this level, as PostgreSQL defines it. With "default" it asks for none."""
    session = psycopg.connect(url, autocommit=True)
    if level != "default":
        session.execute(f"SET isolation_levels = 'postgresql'; SET default_transaction_isolation = '{level}'")
    return session


def await_leases(urls: Sequence[str], tables: Sequence[str]) -> None:
    """Reads these tables through each URL, until no node asks another one for them."""
    with contextlib.ExitStack() as stack:
        sessions = [stack.enter_context(psycopg.connect(url, autocommit=True)) for url in urls]

        def are_local() -> bool:
            plans = [session.execute(f"EXPLAIN (ANALYZE, FORMAT JSON) TABLE {table}").fetchall()[0][0][0] for session in sessions for table in tables]
            return not any("Total Remote Reads" in plan for plan in plans)

        eventually(are_local, what=f"replica leases on {', '.join(tables)}")


def await_waiter(url: str) -> None:
    """Waits until a transaction waits for a lock."""
    eventually(lambda: psql(url, "-c", "SELECT count(*) FROM pg_locks WHERE NOT granted").strip() != "0")
