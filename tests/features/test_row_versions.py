"""xmin and the ids of transactions, through all nodes of a cluster."""

import psycopg
import pytest

from harness import psql


@pytest.mark.long
def test_only_a_writer_that_knows_the_version_changes_a_row(urls):
    psql(urls[0], "-c", "CREATE TABLE account (id int PRIMARY KEY, balance int)")
    versions = [
        psql(urls[1], "-c", "INSERT INTO account VALUES (1, 0) RETURNING xmin").strip()
    ]
    update = "UPDATE account SET balance = balance + 1 WHERE id = 1 AND xmin = {} RETURNING xmin"
    for url in urls:
        assert psql(url, "-c", "SELECT xmin FROM account").strip() == versions[-1]
        versions.append(psql(url, "-c", update.format(versions[-1])).strip())
        assert psql(url, "-c", update.format(versions[-2])) == ""
    assert len(set(versions)) == 4
    assert psql(urls[1], "-c", "SELECT balance FROM account") == "3\n"


@pytest.mark.long
def test_ids_grow_across_nodes_and_stay_in_a_retry(urls):
    ids = [int(psql(url, "-c", "SELECT txid_current()")) for url in urls * 2]
    assert ids == sorted(set(ids))
    psql(
        urls[0],
        "-c",
        "CREATE TABLE counter (id int PRIMARY KEY, n int); INSERT INTO counter VALUES (1, 0), (2, 0)",
    )
    with psycopg.connect(urls[1]) as c:
        (own,) = c.execute("SELECT txid_current()").fetchone()
        c.execute(
            "UPDATE counter SET n = (SELECT n FROM counter WHERE id = 2) WHERE id = 1"
        )
        # Each of the two reads what the other writes, so the first must run again.
        psql(
            urls[2],
            "-c",
            "UPDATE counter SET n = (SELECT n + 5 FROM counter WHERE id = 1) WHERE id = 2",
        )
    assert (
        psql(urls[0], "-c", "SELECT n, xmin FROM counter WHERE id = 1")
        == f"5|{own % 2**32}\n"
    )
