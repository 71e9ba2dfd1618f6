"""A region that is cut off accepts logins and reads the past. All else fails with an error that names it."""

import urllib.error

import psycopg
import pytest

from harness import Node, eventually

STALE = "AS OF SYSTEM TIME with_max_staleness('1h')"
QUERIES = [f"SELECT price FROM plan {STALE} WHERE id = 1", f"SELECT sum(visits) FROM account {STALE}"]


def answer(node: Node, sql: str) -> list[tuple] | str:
    """The rows, or the error."""
    try:
        return node.sql(sql)
    except psycopg.Error as error:
        return f"{error.sqlstate}: {error}"


def is_ready(node: Node, path: str) -> bool:
    try:
        return node.get(path) == "ready\n"
    except urllib.error.HTTPError:
        return False


def check_pools_keep_their_connections(node: Node) -> None:
    for autocommit in (True, False):
        with node.connect(autocommit) as session:
            for prepare in (False, True):
                assert session.execute("SELECT 1", prepare=prepare).fetchall() == [(1,)]
            session.execute("SELECT pg_catalog.version(), now(); SHOW server_version")


@pytest.mark.long
@pytest.mark.parametrize(("count", "lost"), [(3, "eu"), (9, "asia")])
def test_a_region_that_is_cut_off_serves_the_past(cluster, count, lost):
    nodes = cluster(count, regions=["eu", "us", "asia"], delay_ms=5)
    inside, outside = nodes.region(lost), nodes.region("us")[0]
    for change in ("PRIMARY REGION eu", "ADD REGION us", "ADD REGION asia"):
        outside.sql(f"ALTER DATABASE holdfast {change}")
    outside.sql("""
        CREATE TABLE plan (id int PRIMARY KEY, price int) LOCALITY GLOBAL;
        CREATE TABLE account (id int PRIMARY KEY, visits int) LOCALITY REGIONAL BY ROW;
        INSERT INTO plan VALUES (1, 10);
        INSERT INTO account (id, visits, crdb_region) VALUES (1, 2, 'eu'), (2, 3, 'us'), (3, 5, 'asia')""")
    eventually(lambda: all(answer(node, sql) == [(10,)] for node in inside for sql in QUERIES), interval=0.3)

    nodes.network.isolate(*inside)
    eventually(lambda: answer(outside, "UPDATE plan SET price = 11 RETURNING price") == [(11,)], interval=0.3)
    for node in inside:
        for sql in ("SELECT price FROM plan", "INSERT INTO account VALUES (4, 0)"):
            error = str(answer(node, sql))
            assert error.startswith("57P03")
            assert f'region "us" from region "{lost}"' in error
        check_pools_keep_their_connections(node)
        assert (is_ready(node, "/readyz"), is_ready(node, "/readyz?scope=region")) == (False, True)
        assert [answer(node, sql) for sql in QUERIES] == [[(10,)], [(10,)]]
    assert str(answer(inside[0], "SELECT price FROM plan AS OF SYSTEM TIME with_max_staleness('1s')")).startswith("57P03")

    if len(inside) > 1:
        nodes.network.isolate(inside[0])
        eventually(lambda: not is_ready(inside[0], "/readyz?scope=region"))

    nodes.network.heal()
    eventually(lambda: all(answer(node, "SELECT price FROM plan") == [(11,)] for node in inside), interval=0.3)
