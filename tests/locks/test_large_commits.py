"""A statement that writes many rows commits openly and in slices, and its readers neither fail nor see a part of it."""

import threading
from concurrent.futures import ThreadPoolExecutor

import psycopg
import pytest

import harness
from harness import eventually

ROWS = 20_000
OPEN = 'holdfast_txn_commit_total{path="open"}'


@pytest.fixture(scope="module")
def own(tmp_path_factory):
    """A node whose metrics count only these tests."""
    with harness.cluster(folder=tmp_path_factory.mktemp("large")) as [node]:
        node.sql("CREATE TABLE big (id int PRIMARY KEY, n int)")
        node.sql(f"INSERT INTO big SELECT i, 0 FROM generate_series(1, {ROWS}) i")
        yield node
        assert node.stop() == 0


def test_readers_pass_a_large_update(own):
    done = threading.Event()

    def read():
        with psycopg.connect(own.url()) as session:
            while not done.is_set():
                # The first row gets its intent long before the last.
                first, last = (session.execute("SELECT n FROM big WHERE id = %s", [key]).fetchone() for key in (1, ROWS))
                session.commit()
                assert first == last

    before = own.metrics()
    with ThreadPoolExecutor(2) as pool, psycopg.connect(own.url(), autocommit=True) as session:
        readers = [pool.submit(read) for _ in range(2)]

        def update_is_passed():
            assert session.execute("UPDATE big SET n = n + 1").rowcount == ROWS
            return own.metrics()["holdfast_txn_promise_total"] > before["holdfast_txn_promise_total"]

        try:
            eventually(update_is_passed)
        finally:
            done.set()
        for reader in readers:
            reader.result()
        assert session.execute("SELECT count(DISTINCT n) FROM big").fetchone() == (1,)
    after = own.metrics()
    assert after[OPEN] > before[OPEN]
    permits = "holdfast_admission_wait_seconds_count"
    assert after[permits] - before[permits] >= ROWS / 1024
