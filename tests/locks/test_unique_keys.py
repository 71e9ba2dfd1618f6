"""Claims of unique keys: doomed transactions, the cost of an INSERT, and sequences on several nodes."""

from concurrent.futures import ThreadPoolExecutor

import psycopg
import pytest
from psycopg import errors


@pytest.fixture
def pair(database):
    with psycopg.connect(database, autocommit=True) as a, psycopg.connect(database, autocommit=True) as b:
        a.execute("CREATE TABLE tags (id serial PRIMARY KEY, name text UNIQUE, uses int DEFAULT 1)")
        yield a, b


FIND, ADD = "SELECT id FROM tags WHERE name = 'red'", "INSERT INTO tags (name) VALUES ('red')"


@pytest.mark.parametrize("replay", ["on", "off"])
@pytest.mark.parametrize("last", ["COMMIT", FIND], ids=["commit", "select"])
def test_a_transaction_that_saw_the_key_absent_gets_23505_and_cannot_go_on(pair, replay, last):
    a, b = pair
    b.execute(f"SET transaction_replay = {replay}")
    b.execute("BEGIN")
    b.execute("INSERT INTO tags (name) VALUES ('blue')")
    assert b.execute(FIND).fetchall() == []
    a.execute(ADD)
    b.execute("SAVEPOINT s")
    with pytest.raises(errors.UniqueViolation):
        b.execute(ADD)
    b.execute("ROLLBACK TO s")
    b.execute("DEALLOCATE ALL")
    b.execute("RELEASE s")
    with pytest.raises(errors.SerializationFailure):
        b.execute(last)
    b.execute("ROLLBACK")
    assert b.execute("SELECT name FROM tags").fetchall() == [("red",)]


@pytest.mark.parametrize("setting, begin", [("", "ISOLATION LEVEL SERIALIZABLE"), ("serializable", "")])
def test_a_client_that_asks_for_serializable_gets_40001_at_the_insert(pair, setting, begin):
    a, b = pair
    if setting:
        b.execute(f"SET default_transaction_isolation = {setting}")
    b.execute(f"BEGIN {begin}")
    assert b.execute(FIND).fetchall() == []
    a.execute(ADD)
    with pytest.raises(errors.SerializationFailure):
        b.execute(ADD)


def test_a_transaction_that_did_not_see_the_key_goes_on_after_23505(pair):
    a, b = pair
    b.execute("BEGIN")
    b.execute("INSERT INTO tags (name) VALUES ('blue')")
    a.execute(ADD)
    b.execute("SAVEPOINT s")
    with pytest.raises(errors.UniqueViolation):
        b.execute(ADD)
    b.execute("ROLLBACK TO s")
    assert len(b.execute(FIND).fetchall()) == 1
    assert b.execute("COMMIT").statusmessage == "COMMIT"


def test_no_handler_catches_a_duplicate_that_the_transaction_saw_absent(pair):
    a, b = pair
    b.execute("BEGIN")
    assert b.execute(FIND).fetchall() == []
    a.execute(ADD)
    with pytest.raises(errors.SerializationFailure):
        b.execute(f"DO $$ BEGIN {ADD}; EXCEPTION WHEN unique_violation THEN NULL; END $$")


def test_a_wait_for_a_key_obeys_lock_timeout(pair):
    a, b = pair
    a.execute("BEGIN")
    a.execute(ADD)
    b.execute("SET lock_timeout = '50ms'")
    with pytest.raises(errors.LockNotAvailable, match="lock timeout"):
        b.execute(ADD)


def test_a_late_key_of_a_large_insert_is_waited_for(pair):
    a, b = pair
    a.execute("BEGIN; INSERT INTO tags SELECT g, g FROM generate_series(1, 7000) g")
    b.execute("SET lock_timeout = '50ms'")
    for row in ("6000, 'new'", "0, '6000'"):
        with pytest.raises(errors.LockNotAvailable):
            b.execute(f"INSERT INTO tags VALUES ({row}) ON CONFLICT DO NOTHING")
    a.execute("COMMIT")


def test_upserts_of_new_keys_never_fail(database, pair):
    def upsert_all(_):
        with psycopg.connect(database, autocommit=True) as c:
            c.execute("SET transaction_replay = off")
            upsert = "INSERT INTO tags (name) VALUES (%s) ON CONFLICT (name) DO UPDATE SET uses = tags.uses + 1"
            for number in range(20):
                with c.transaction():
                    c.execute(upsert, [str(number)])

    with ThreadPoolExecutor(4) as pool:
        list(pool.map(upsert_all, range(4)))
    assert pair[0].execute("SELECT count(*), min(uses), max(uses) FROM tags").fetchone() == (20, 4, 4)


def test_an_insert_in_a_block_sends_one_read(fresh_node):
    def reads():
        return sum(n for name, n in fresh_node.metrics().items() if "range_request" in name and '"read"' in name)

    with psycopg.connect(fresh_node.url(), autocommit=True) as c:
        c.execute("CREATE TABLE t (id int PRIMARY KEY, name text UNIQUE)")
        c.execute("CREATE TABLE keyless (id int)")
        c.execute("BEGIN")
        for sql, count, cost in [
            ("INSERT INTO t VALUES ({0}, '{0}')", 200, 200),
            ("INSERT INTO t VALUES (1000 + {0}, 'u{0}') ON CONFLICT DO NOTHING", 200, 200),
            ("INSERT INTO t SELECT i, 'g' || i FROM generate_series(2000, 2499) i", 1, 1),
            ("INSERT INTO keyless VALUES ({0})", 200, 0),
        ]:
            before = reads()
            for number in range(count):
                c.execute(sql.format(number))
            # The node's background work reads a little too.
            assert cost <= reads() - before < cost + 50, sql


@pytest.mark.parametrize("change", ["SELECT setval('s', 5000, false)", "ALTER SEQUENCE s RESTART 5000"])
def test_a_change_of_a_sequence_reaches_the_cached_values_of_all_nodes(urls, change):
    sessions = [psycopg.connect(url, autocommit=True) for url in urls]
    sessions[0].execute("CREATE SEQUENCE s CACHE 32")
    assert all(c.execute("SELECT nextval('s') < 5000").fetchone() == (True,) for c in sessions)
    sessions[1].execute(change)
    assert all(c.execute("SELECT nextval('s') >= 5000").fetchone() == (True,) for c in sessions)
    for c in sessions:
        c.close()
