"""CREATE DATABASE … TEMPLATE of a database that is in use (docs/internals/copies.md)."""

import contextlib
import itertools
import threading
from concurrent.futures import ThreadPoolExecutor

import psycopg
import pytest
from psycopg.errors import ConfigurationLimitExceeded, InsufficientPrivilege, ObjectInUse, QueryCanceled

from backup.client import dump, now, refused, rows, run
from harness import ROOT, eventually, psql

COPY = "CREATE DATABASE branch TEMPLATE shop"
ENDED = ("succeeded", "failed", "canceled")


def connect(node, user, database="holdfast"):
    return psycopg.connect(node.url(database, user), options="-c enforce_privileges=on", autocommit=True)


def may_connect(node, user, database):
    try:
        connect(node, user, database).close()
    except psycopg.OperationalError as error:
        assert "permission denied" in str(error)
        return False
    return True


def jobs(node):
    return [job for job in run(node, "SHOW JOBS") if job.job_type == "COPY DATABASE"]


def has_database(node, name):
    return node.sql(f"SELECT FROM pg_database WHERE datname = '{name}'") != []


@contextlib.contextmanager
def shop(node, *statements):
    """A database of the role ann, with an open session."""
    node.sql("CREATE ROLE ann LOGIN CREATEDB; CREATE ROLE bob LOGIN CREATEDB; CREATE ROLE eve LOGIN CREATEDB")
    node.sql("CREATE DATABASE shop OWNER ann")
    with node.connect(dbname="shop") as session:
        for statement in "CREATE TABLE t AS SELECT generate_series(1, 10) AS id", "ALTER TABLE t OWNER TO ann", *statements:
            session.execute(statement)
        yield session


@contextlib.contextmanager
def holding_up(node, name):
    """A job cannot publish a database of this name meanwhile: an open transaction has given it to another one."""
    node.sql(f"CREATE DATABASE before_{name}")
    with node.connect(autocommit=False) as session:
        session.execute(f"ALTER DATABASE before_{name} RENAME TO {name}")
        yield
        session.rollback()


def check_moment(node):
    """DC1"""
    with shop(node, "CREATE TABLE gone AS TABLE t") as session:
        moment = now(node)
        session.execute("DELETE FROM t WHERE id > 1; DROP TABLE gone")
        run(node, f"{COPY} AS OF SYSTEM TIME %s", str(moment))
    assert rows(node, "t", database="branch") == rows(node, "gone", database="branch") == [(id,) for id in range(1, 11)]


def check_oids(node):
    """DC2"""
    with shop(node, "CREATE TABLE notes (about regclass PRIMARY KEY, again regclass UNIQUE, body text)",
              "INSERT INTO notes VALUES ('t', 'notes', (SELECT string_agg(md5(i::text), '') FROM generate_series(1, 9000) i)), ('pg_class', 't', '')"):
        node.sql(COPY)
    for query in ("SELECT again::text, md5(body) FROM notes WHERE about = 't'::regclass", "SELECT about::text FROM notes WHERE again = 't'::regclass"):
        assert node.sql(query, dbname="branch") == node.sql(query, dbname="shop") != []


def check_rights(node):
    """DC3"""
    with shop(node, "REVOKE CONNECT ON DATABASE shop FROM PUBLIC", "GRANT CONNECT ON DATABASE shop TO bob"):
        with connect(node, "ann") as ann:
            ann.execute(COPY)
            with pytest.raises(InsufficientPrivilege, match="AS OF SYSTEM TIME"):
                ann.execute("CREATE DATABASE past TEMPLATE shop AS OF SYSTEM TIME '-1ms'")
        with connect(node, "bob") as bob, pytest.raises(InsufficientPrivilege):
            bob.execute("CREATE DATABASE of_bob TEMPLATE shop")
    node.sql("ALTER DATABASE shop IS_TEMPLATE true")
    with connect(node, "bob") as bob, connect(node, "eve") as eve:
        bob.execute("CREATE DATABASE of_bob TEMPLATE shop")
        with contextlib.suppress(InsufficientPrivilege):
            eve.execute("CREATE DATABASE of_eve TEMPLATE shop")
    assert not has_database(node, "of_eve")


def check_ttl(node):
    """DC4"""
    with shop(node, "CREATE TABLE logins (id int PRIMARY KEY) WITH (ttl_expire_after = '1 day')"):
        node.sql(COPY)
    [(options,)] = node.sql("SELECT reloptions::text FROM pg_class WHERE relname = 'logins'", dbname="branch")
    assert "ttl_pause" in options


def check_cancel(node):
    """DC5"""
    with shop(node), node.connect() as session, ThreadPoolExecutor() as threads:
        with holding_up(node, "branch"):
            copying = threads.submit(session.execute, COPY)
            eventually(lambda: any(job.fraction_completed > 0.9 for job in jobs(node)))
            session.cancel()
            assert isinstance(copying.exception(), QueryCanceled)
        eventually(lambda: jobs(node)[0].status in ENDED)
    assert jobs(node)[0].status == "canceled" and not has_database(node, "branch")


def check_connect(node):
    """DC6, with a job, in the past, and in the transaction of the statement."""
    with shop(node, "REVOKE CONNECT ON DATABASE shop FROM PUBLIC", "GRANT CONNECT ON DATABASE shop TO bob, eve",
              "ALTER DATABASE shop SET audit_log = 'read'", "ALTER DATABASE shop SET work_mem = '9MB'"):
        moment = now(node)
        node.sql("REVOKE CONNECT ON DATABASE shop FROM eve")
        node.sql(COPY)
        node.sql(f"CREATE DATABASE past TEMPLATE shop AS OF SYSTEM TIME {moment}")
    eventually(lambda: node.sql("SELECT FROM pg_stat_activity WHERE datname = 'shop'") == [])
    node.sql("CREATE DATABASE small TEMPLATE shop")
    assert len(jobs(node)) == 2
    for copy in "branch", "past", "small":
        assert [may_connect(node, user, copy) for user in ("ann", "bob", "eve")] == [True, True, False], copy
        assert node.sql("SELECT current_setting('audit_log'), current_setting('work_mem')", dbname=copy) == [("read", "4MB")]


def check_roles(node):
    """DC7"""
    with shop(node, "CREATE TABLE of_bob ()", "ALTER TABLE of_bob OWNER TO bob", "CREATE TABLE of_eve ()", "ALTER TABLE of_eve OWNER TO eve") as session:
        moment = now(node)
        session.execute("DROP TABLE of_eve; DROP ROLE eve; ALTER ROLE bob RENAME TO robert; CREATE ROLE eve; CREATE ROLE bob")
        node.sql(f"{COPY} OWNER ann AS OF SYSTEM TIME {moment}")
    owners = node.sql("SELECT tablename, tableowner FROM pg_tables WHERE schemaname = 'public' ORDER BY 1", dbname="branch")
    assert owners == [("of_bob", "robert"), ("of_eve", "root"), ("t", "ann")]


CHECKS = {
    "CopyReadsPresent": check_moment,
    "CopyRenumbers": check_oids,
    "CopyWithoutConnect": check_rights,
    "CopyRunsTtl": check_ttl,
    "CopyOutlastsStatement": check_cancel,
    "CopyIsOpen": check_connect,
    "CopyMatchesNames": check_roles,
}


@pytest.mark.parametrize("check", CHECKS.values())
def test_an_invariant_holds(start, check):
    check(start())


@pytest.mark.long
@pytest.mark.debug_build
@pytest.mark.parametrize("bug", CHECKS)
def test_a_planted_bug_is_found(start, monkeypatch, bug):
    monkeypatch.setenv("HOLDFAST_TEST_PLANT", bug)
    node = start()
    with pytest.raises(AssertionError):
        CHECKS[bug](node)


def test_a_locked_template_with_an_open_writer_is_copied(node, database):
    name = database.rpartition("/")[2]
    with psycopg.connect(database) as writer:
        writer.execute("CREATE TABLE t (id serial PRIMARY KEY); INSERT INTO t DEFAULT VALUES")
        writer.commit()
        writer.execute("LOCK TABLE t; INSERT INTO t DEFAULT VALUES")
        node.sql(f"CREATE DATABASE {name}_copy TEMPLATE {name} CONNECTION LIMIT 7")
    assert node.sql("TABLE t", dbname=f"{name}_copy") == [(1,)]
    assert node.sql("SELECT nextval('t_id_seq') > 2", dbname=f"{name}_copy") == [(True,)]
    assert node.sql(f"SELECT datconnlimit FROM pg_database WHERE datname = '{name}_copy'") == [(7,)]
    node.sql(f"DROP DATABASE {name}_copy")


@pytest.mark.long
def test_a_copy_by_a_job_has_the_same_dump(start):
    node = start()
    with shop(node):
        psql(node.url("shop"), "-f", ROOT / "tests/psql/clinic.sql", "-c", "SELECT lo_from_bytea(0, 'scan')",
             "-c", "CREATE TABLE sharded (k int PRIMARY KEY) WITH (distribution_column = 'k', shard_count = 4)",
             "-c", "INSERT INTO sharded SELECT generate_series(1, 500)")
        node.sql(COPY)
    assert [job.status for job in jobs(node)] == ["succeeded"]
    assert sorted(dump(node, "branch")) == sorted(dump(node, "shop"))


@pytest.mark.parametrize(("job_bytes", "job_count"), [(0, 1), (64 << 20, 0)])
def test_the_size_of_an_idle_template_does_not_change_its_copy(start, job_bytes, job_count):
    # A job took the stored bounds of sequences, so their next values skipped some.
    node = start(env={"HOLDFAST_TEST_THRESHOLDS": f"copy.job_bytes={job_bytes}", "HOLDFAST_TEST_DISPOSABLE_NODE": "1"})
    with shop(node, "CREATE TABLE orders (id serial PRIMARY KEY, n int)", "CREATE SEQUENCE unused START 5",
              "INSERT INTO orders (n) SELECT generate_series(1, 1000)"):
        pass
    eventually(lambda: node.sql("SELECT FROM pg_stat_activity WHERE datname = 'shop'") == [])
    node.sql(COPY)
    assert len(jobs(node)) == job_count
    with node.connect(dbname="branch") as copy:
        assert copy.execute("SELECT count(*), nextval('orders_id_seq'), nextval('unused') FROM orders").fetchall() == [(1000, 1001, 5)]


KINDS = """
CREATE EXTENSION vector;
CREATE TABLE docs (id int PRIMARY KEY, body text, about regclass) WITH (distribution_column = 'id', shard_count = 4);
INSERT INTO docs SELECT i, (SELECT string_agg(md5((i * j)::text), '') FROM generate_series(1, 3000) j), 't' FROM generate_series(1, 6) i;
CREATE TABLE texts (id int PRIMARY KEY, body text);
INSERT INTO texts SELECT id, body FROM docs;
CREATE TABLE points (id int PRIMARY KEY, at vector(3));
INSERT INTO points SELECT i, ARRAY[i, i % 7, 1] FROM generate_series(1, 300) i;
CREATE INDEX ON points USING hnsw (at vector_l2_ops);
CREATE TABLE named_points (about regclass, id int, at vector(3), PRIMARY KEY (about, id));
INSERT INTO named_points SELECT 't', * FROM points;
CREATE INDEX ON named_points USING hnsw (at vector_l2_ops);
CREATE TABLE parts (k int, n serial, about regclass, PRIMARY KEY (k, n)) PARTITION BY RANGE (k);
CREATE TABLE low PARTITION OF parts FOR VALUES FROM (0) TO (5);
CREATE TABLE high PARTITION OF parts DEFAULT;
INSERT INTO parts (k, about) SELECT i, 'low' FROM generate_series(1, 9) i;
CREATE MATERIALIZED VIEW totals AS SELECT k % 2 AS odd, count(*) FROM parts GROUP BY 1;
INSERT INTO parts (k) VALUES (3);
ALTER TABLE t ENABLE ROW LEVEL SECURITY;
CREATE POLICY few ON t TO bob USING (id < 3);
GRANT SELECT ON t TO bob;
SELECT lo_from_bytea(777, 'scan');
"""


@pytest.mark.long
def test_each_kind_of_storage_works_in_a_copy_whose_template_is_gone(start):
    node = start()
    queries = [
        "SELECT id, md5(body), about = 't'::regclass FROM docs ORDER BY id",
        "SELECT id, md5(body) FROM texts ORDER BY id",
        "SELECT id FROM points ORDER BY at <-> '[40,5,1]' LIMIT 1",
        "SELECT id, about = 't'::regclass FROM named_points ORDER BY at <-> '[40,5,1]' LIMIT 1",
        "SELECT tableoid::regclass::text, k, n, about::text FROM parts ORDER BY n",
        "SELECT * FROM totals ORDER BY 1",
        "SELECT lo_get(777)",
    ]
    with shop(node, KINDS) as session:
        expected, moment = [session.execute(query).fetchall() for query in queries], now(node)
        with node.connect() as copier:
            copier.execute(COPY, prepare=True)
    node.sql("DROP DATABASE shop WITH (FORCE)")
    node.sql(f"CREATE DATABASE past TEMPLATE shop AS OF SYSTEM TIME {moment}")
    assert [job.status for job in jobs(node)] == ["succeeded"] * 2
    for copy in "branch", "past":
        with node.connect(dbname=copy) as session, connect(node, "bob", copy) as bob:
            session.execute("SET enable_seqscan = off")
            assert [session.execute(query).fetchall() for query in queries] == expected
            assert bob.execute("SELECT id FROM t ORDER BY id").fetchall() == [(1,), (2,)]
            assert session.execute("INSERT INTO parts (k) VALUES (4) RETURNING n > 10").fetchall() == [(True,)]
            session.execute("REFRESH MATERIALIZED VIEW totals; DELETE FROM named_points WHERE id = 40")
            assert session.execute("SELECT * FROM totals ORDER BY 1").fetchall() == [(0, 5), (1, 6)]
            assert session.execute("SELECT id FROM named_points ORDER BY at <-> '[40.1,5,1]' LIMIT 1").fetchall() == [(41,)]


@pytest.mark.long
def test_a_copy_beside_transfers_is_one_snapshot_with_all_acknowledged_rows(three):
    nodes, stop, acknowledged = three(), threading.Event(), [0]

    def transfer():
        with nodes[1].connect(dbname="shop") as writer:
            for turn in itertools.takewhile(lambda _: not stop.is_set(), itertools.count(1)):
                writer.execute(f"""UPDATE accounts SET balance = balance + CASE WHEN id < 50 THEN 1 ELSE -1 END WHERE id IN ({turn % 50}, {50 + turn % 50});
                                   INSERT INTO receipts VALUES ({turn})""")
                acknowledged[0] = turn

    with shop(nodes[0], "CREATE TABLE accounts (id int PRIMARY KEY, balance int)", "CREATE TABLE receipts (id int PRIMARY KEY)",
              "INSERT INTO accounts SELECT generate_series(0, 99), 0", "ALTER TABLE accounts SPLIT AT VALUES (25), (50), (75)"), ThreadPoolExecutor() as threads:
        writing = threads.submit(transfer)
        try:
            eventually(lambda: acknowledged[0] > 10 or writing.done())
            before = acknowledged[0]
            with connect(nodes[2], "ann") as ann:
                ann.execute(COPY)
        finally:
            stop.set()
        writing.result()
    [(total, moved, receipts)] = nodes[0].sql(
        "SELECT sum(balance), sum(balance) FILTER (WHERE id < 50), (SELECT count(*) FROM receipts) FROM accounts", dbname="branch")
    assert total == 0 and moved == receipts >= before


@pytest.mark.long
def test_the_copies_of_a_role_take_turns_and_keep_to_its_limit(start):
    node = start()
    with shop(node), connect(node, "ann") as first, connect(node, "ann") as second, ThreadPoolExecutor() as threads:
        with holding_up(node, "branch"):
            copying = threads.submit(first.execute, COPY)
            eventually(lambda: jobs(node))
            waiting = threads.submit(second.execute, "CREATE DATABASE later TEMPLATE shop")
            eventually(lambda: len(node.sql("SELECT FROM pg_stat_activity WHERE wait_event = 'JobCompletion'")) == 2)
        copying.result()
        waiting.result()
        earlier, later = sorted(jobs(node), key=lambda job: job.job_id)
        assert earlier.finished <= later.finished and earlier.user_name == "ann"

        node.sql("INSERT INTO t SELECT generate_series(1, 100000)", dbname="shop")
        node.sql("ALTER ROLE ann SET storage_limit = '1MB'")
        with connect(node, "ann") as ann, pytest.raises(ConfigurationLimitExceeded):
            ann.execute("CREATE DATABASE third TEMPLATE shop")


@pytest.mark.long
@pytest.mark.parametrize("change, error", [("ALTER DATABASE shop OWNER TO bob", InsufficientPrivilege),
                                           ("ALTER ROLE ann SET storage_limit = '100kB'", ConfigurationLimitExceeded)])
def test_a_copy_that_has_waited_for_its_turn_is_checked_again(start, change, error):
    node = start()
    with shop(node, "INSERT INTO t SELECT generate_series(1, 50000)"), ThreadPoolExecutor() as threads:
        node.sql("ALTER ROLE ann SET storage_limit = '1GB'")
        with connect(node, "ann") as first, connect(node, "ann") as second:
            with holding_up(node, "branch"):
                copying = threads.submit(first.execute, COPY)
                eventually(lambda: jobs(node))
                waiting = threads.submit(second.execute, "CREATE DATABASE later TEMPLATE shop")
                eventually(lambda: len(node.sql("SELECT FROM pg_stat_activity WHERE wait_event = 'JobCompletion'")) == 2)
                node.sql(change)
            copying.result()
            assert isinstance(waiting.exception(), error)
    assert not has_database(node, "later")


@pytest.mark.long
def test_a_copy_does_not_use_up_the_limits_of_its_template(start):
    node = start()
    with shop(node, "INSERT INTO t SELECT generate_series(1, 50000)"):
        [(size,)] = node.sql("SELECT pg_database_size('shop')")
        node.sql(f"ALTER DATABASE shop SET storage_limit = {size * 3 // 2}; ALTER DATABASE shop SET write_rate_limit = '10kB'")
        with connect(node, "ann", "shop") as ann:
            ann.execute(COPY)
            ann.execute("SET statement_timeout = 30000; INSERT INTO t VALUES (0)")
    assert node.sql("SELECT sum(waits), sum(refusals) FROM holdfast_limits") == [(0, 0)]


@pytest.mark.long
def test_the_copy_of_an_empty_template_is_closed_and_audited_too(start):
    node = start()
    node.sql("CREATE ROLE eve LOGIN")
    for template, guard in ("closed", "REVOKE CONNECT ON DATABASE closed FROM PUBLIC"), ("audited", "ALTER DATABASE audited SET audit_log = 'read'"):
        for statement in f"CREATE DATABASE {template}", guard, f"CREATE DATABASE of_{template} TEMPLATE {template}":
            node.sql(statement)
    assert [may_connect(node, "eve", copy) for copy in ("of_closed", "of_audited")] == [False, True]
    assert node.sql("SHOW audit_log", dbname="of_audited") == [("read",)]


@pytest.mark.long
def test_mistakes_are_refused(start):
    node = start()
    before = now(node)
    with shop(node):
        refused(node, "42601", "needs a TEMPLATE", "CREATE DATABASE branch AS OF SYSTEM TIME '-1ms'")
        refused(node, "3D000", "template database", f"{COPY} AS OF SYSTEM TIME {before}")
        refused(node, "22023", "future", f"{COPY} AS OF SYSTEM TIME '2200-01-01'")
        refused(node, "42P04", "already exists", "CREATE DATABASE holdfast TEMPLATE shop AS OF SYSTEM TIME '-1ms'")
        refused(node, "22023", "locale", f"{COPY} LOCALE 'de_DE.UTF-8'")
        refused(node, "25001", "transaction block", f"BEGIN; {COPY} AS OF SYSTEM TIME '-1ms'")
        # A job commits by itself, so it cannot be a part of a transaction.
        with pytest.raises(ObjectInUse):
            node.sql(f"SELECT 1; {COPY}")
    assert jobs(node) == []
