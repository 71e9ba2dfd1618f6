"""CREATE SUBSCRIPTION and its relatives, with a real PostgreSQL as the publisher."""

import pathlib
import re
import subprocess

import psycopg
import pytest

from harness import Certs, eventually
from harness.postgres import program
from streams.database import Database, await_equal
from streams.subscription import await_copied


def both(source, copy, statements):
    source.run(statements)
    copy.run(statements)


def subscribe(source, copy, what="ALL TABLES", options="copy_data"):
    source.run(f"CREATE PUBLICATION p FOR {what}")
    copy.run(f"CREATE SUBSCRIPTION s CONNECTION '{source.url}' PUBLICATION p WITH ({options})")


def shown(copy, columns):
    [row] = copy.run(f"SELECT {columns} FROM holdfast_subscriptions")
    return row


def await_error(copy, text):
    eventually(lambda: text in (shown(copy, "last_error")[0] or ""))


def refusal(database, statement):
    with pytest.raises(psycopg.Error) as caught:
        database.run(statement)
    return caught.value


STATEMENTS = """
    CREATE SUBSCRIPTION s CONNECTION 'a' PUBLICATION p
    CREATE SUBSCRIPTION s CONNECTION 'a=b' PUBLICATION p
    CREATE SUBSCRIPTION s CONNECTION '' PUBLICATION p, p WITH (connect = false)
    CREATE SUBSCRIPTION s CONNECTION '' PUBLICATION p WITH (connect = false, copy_data)
    CREATE SUBSCRIPTION s CONNECTION '' PUBLICATION p WITH (connect = false, connect = false)
    CREATE SUBSCRIPTION s CONNECTION '' PUBLICATION p WITH (slot_name = NONE, enabled = true)
    CREATE SUBSCRIPTION s CONNECTION '' PUBLICATION p WITH (slot_name = NONE, enabled = false)
    CREATE SUBSCRIPTION s CONNECTION '' PUBLICATION p WITH (binary = yes)
    BEGIN; CREATE SUBSCRIPTION s CONNECTION '' PUBLICATION p
    ROLLBACK
    BEGIN; CREATE SUBSCRIPTION s CONNECTION '' PUBLICATION p WITH (connect = false); ROLLBACK
    CREATE SUBSCRIPTION s CONNECTION 'dbname=none' PUBLICATION p WITH (connect = false)
    CREATE SUBSCRIPTION s CONNECTION '' PUBLICATION p WITH (connect = false)
    ALTER SUBSCRIPTION missing ENABLE
    ALTER SUBSCRIPTION s SET (create_slot = false)
    ALTER SUBSCRIPTION s SET (slot_name = 'A')
    ALTER SUBSCRIPTION s SET (synchronous_commit = never)
    ALTER SUBSCRIPTION s SET (slot_name = other, binary, streaming = on, disable_on_error = 1, synchronous_commit = local)
    ALTER SUBSCRIPTION s REFRESH PUBLICATION
    ALTER SUBSCRIPTION s SET PUBLICATION q
    ALTER SUBSCRIPTION s ADD PUBLICATION p WITH (refresh = false)
    ALTER SUBSCRIPTION s ADD PUBLICATION q, "R" WITH (refresh = false)
    ALTER SUBSCRIPTION s DROP PUBLICATION x WITH (refresh = false)
    ALTER SUBSCRIPTION s DROP PUBLICATION p, q, "R" WITH (refresh = false)
    ALTER SUBSCRIPTION s DROP PUBLICATION p WITH (refresh = false)
    ALTER SUBSCRIPTION s SKIP (lsn = '0/0')
    ALTER SUBSCRIPTION s SKIP (lsn = '1/A')
    ALTER SUBSCRIPTION s SKIP (lsn = NONE)
    BEGIN; ALTER SUBSCRIPTION s ENABLE
    ALTER SUBSCRIPTION s SET (slot_name = NONE)
    ROLLBACK
    ALTER SUBSCRIPTION s RENAME TO t
    CREATE ROLE boss SUPERUSER; ALTER SUBSCRIPTION t OWNER TO boss
    DROP ROLE boss
    REASSIGN OWNED BY boss TO root; DROP ROLE boss
    BEGIN; DROP SUBSCRIPTION t
    ROLLBACK
    ALTER SUBSCRIPTION t SET (slot_name = NONE)
    ALTER SUBSCRIPTION t ENABLE
    BEGIN; DROP SUBSCRIPTION t; COMMIT
    DROP SUBSCRIPTION IF EXISTS t
"""
DEFINITIONS = """SELECT subname, pg_get_userbyid(subowner), subenabled, subbinary, substream, subtwophasestate, subdisableonerr,
    subconninfo, subslotname, subsynccommit, subpublications, subskiplsn::text FROM pg_subscription"""


def answers(database):
    said = []
    with database.connect() as session:
        session.add_notice_handler(lambda notice: said.append(notice.message_primary))
        for statement in STATEMENTS.strip().splitlines():
            try:
                session.execute(statement)
                said.append((statement, session.execute(DEFINITIONS).fetchall()))
            except psycopg.Error as error:
                said.append((statement, error.sqlstate, error.diag.message_primary.strip(), error.diag.message_detail))
    return said


@pytest.mark.long
def test_statements_are_answered_as_in_postgresql(one_node, postgres):
    assert answers(one_node) == answers(postgres)


TABLES = """
    CREATE TYPE mood AS ENUM ('sad', 'glad');
    CREATE TABLE typed (id int GENERATED ALWAYS AS IDENTITY PRIMARY KEY, t text, b bytea, n numeric, f float8, at timestamptz,
                        span interval, moods mood[], j jsonb, twice numeric GENERATED ALWAYS AS (n * 2) STORED);
    CREATE TABLE toasted (id int PRIMARY KEY, n int, large text);
    ALTER TABLE toasted ALTER large SET STORAGE EXTERNAL;
    CREATE TABLE heap (a int, rowid text);
    ALTER TABLE heap REPLICA IDENTITY FULL;
    CREATE TABLE coded (id int PRIMARY KEY, code text NOT NULL UNIQUE, n int);
    ALTER TABLE coded REPLICA IDENTITY USING INDEX coded_code_key;
    CREATE TABLE seats (id int PRIMARY KEY, seat int UNIQUE, next int REFERENCES seats);
    CREATE TABLE emptied (id int PRIMARY KEY);
"""
ROWS = r"""
    INSERT INTO typed (t, b, n, f, at, span, moods, j)
        VALUES (E'a\tb\n\\N é', '\x00ff', 1.50, 0.1::float8 + 0.2, '2020-01-02 03:04:05.678+02', '-1 day 2 s', '{sad,NULL}', '{"a": [1]}'),
               ('', NULL, NULL, '-infinity', NULL, NULL, NULL, NULL);
    INSERT INTO heap VALUES (1, 'x'), (1, 'x'), (NULL, NULL), (NULL, 'y');
"""
CHANGES = """
    UPDATE typed SET n = n + 1, id = DEFAULT WHERE id = 1; UPDATE typed SET t = 'other' WHERE id = 2;
    UPDATE toasted SET n = 1; UPDATE toasted SET n = 2; UPDATE toasted SET id = 2;
    INSERT INTO toasted SELECT 3, n, large || 'x' FROM toasted; UPDATE toasted SET n = 3 WHERE id = 3;
    DELETE FROM heap WHERE ctid = (SELECT min(ctid) FROM heap); UPDATE heap SET a = 2 WHERE a IS NULL AND rowid IS NULL;
    UPDATE coded SET id = id + 10; UPDATE coded SET code = 'c', n = 1 WHERE code = 'a'; DELETE FROM coded WHERE code = 'b';
    UPDATE seats SET seat = 0 WHERE id = 1; UPDATE seats SET seat = 1 WHERE id = 2; UPDATE seats SET seat = 2 WHERE id = 1;
    DELETE FROM seats WHERE id = 3; INSERT INTO seats VALUES (4, 3, 5), (5, 5, 4), (3, 6, NULL);
    INSERT INTO emptied VALUES (2); TRUNCATE emptied; INSERT INTO emptied VALUES (1), (3);
"""


@pytest.mark.long
@pytest.mark.parametrize("options", ["copy_data", "binary"])
def test_each_kind_of_change_arrives(one_node, postgres, options):
    both(postgres, one_node, TABLES)
    postgres.run(ROWS + """INSERT INTO toasted VALUES (1, 0, repeat('large', 2000)); INSERT INTO coded VALUES (1, 'a'), (2, 'b');
                           INSERT INTO seats VALUES (1, 1, 2), (2, 2, 1), (3, 3, NULL); INSERT INTO emptied VALUES (1)""")
    subscribe(postgres, one_node, options=options)
    names = re.findall(r"CREATE TABLE (\w+)", TABLES)
    await_copied(one_node, len(names))
    await_equal(postgres, one_node, *names)
    postgres.run(ROWS + CHANGES)
    await_equal(postgres, one_node, *names)
    assert one_node.run("SELECT id FROM seats WHERE seat = 2") == [(1,)]


def test_the_tables_may_differ(one_node, postgres):
    postgres.run("""CREATE TABLE wide (id int PRIMARY KEY, n int, private text); CREATE TABLE flat (id int PRIMARY KEY, n int);
                    CREATE TABLE tree (id int PRIMARY KEY) PARTITION BY HASH (id);
                    CREATE TABLE leaf PARTITION OF tree FOR VALUES WITH (MODULUS 1, REMAINDER 0);
                    INSERT INTO wide VALUES (1, 1, 'x'), (-1, 1, 'x'); INSERT INTO flat VALUES (1, 1), (2, 2); INSERT INTO tree VALUES (1)""")
    one_node.run("""CREATE TABLE wide (own text DEFAULT 'mine', n bigint, id bigint PRIMARY KEY); CREATE TABLE tree (id int PRIMARY KEY);
                    CREATE TABLE flat (id int PRIMARY KEY, n int) PARTITION BY RANGE (id);
                    CREATE TABLE low PARTITION OF flat FOR VALUES FROM (0) TO (10); CREATE TABLE high PARTITION OF flat DEFAULT;
                    CREATE TABLE fired (name text, n bigint);
                    CREATE FUNCTION fire() RETURNS trigger LANGUAGE plpgsql
                        AS 'BEGIN INSERT INTO public.fired VALUES (TG_NAME, NEW.n); RETURN NULL; END';
                    CREATE TRIGGER usual AFTER UPDATE ON wide FOR EACH ROW EXECUTE FUNCTION fire();
                    CREATE TRIGGER own AFTER UPDATE ON wide FOR EACH ROW EXECUTE FUNCTION fire();
                    ALTER TABLE wide ENABLE REPLICA TRIGGER own""")
    subscribe(postgres, one_node, "TABLE wide (id, n) WHERE (id > 0), flat, tree WITH (publish_via_partition_root)")
    await_copied(one_node, 3)
    one_node.run("DELETE FROM flat WHERE id = 2")
    postgres.run("""UPDATE wide SET n = 2; UPDATE wide SET n = 3; INSERT INTO wide VALUES (2, 0, 'x'), (-2, 0, 'x');
                    UPDATE flat SET n = 5; UPDATE flat SET id = 11 WHERE id = 1; DELETE FROM flat WHERE id = 2; INSERT INTO tree VALUES (2)""")
    await_equal(postgres, one_node, "tree")
    assert one_node.rows("wide") == [("mine", 0, 2), ("mine", 3, 1)]
    assert one_node.rows("fired") == [("own", 2), ("own", 3)]
    assert (one_node.rows("low"), one_node.rows("high")) == ([], [(11, 5)])


@pytest.mark.long
@pytest.mark.parametrize("options", ["disable_on_error = false", "disable_on_error"])
def test_a_monitor_sees_no_rows_in_its_error(one_node, postgres, options):
    postgres.run("CREATE TABLE t (id text PRIMARY KEY)")
    one_node.run("CREATE TABLE t (id int PRIMARY KEY); CREATE ROLE ops IN ROLE pg_monitor")
    subscribe(postgres, one_node, options=f"copy_data = false, {options}")
    postgres.run("INSERT INTO t VALUES ('whispered')")
    with one_node.connect() as ops:
        ops.execute("SET enforce_privileges = on")
        ops.execute("SET SESSION AUTHORIZATION ops")
        for question in ("SHOW JOBS", "TABLE holdfast_jobs"):
            eventually(lambda question=question: "whispered" in str(one_node.run(question)))
            monitored = str(ops.execute(question).fetchall())
            assert "subscription" in monitored.lower()
            assert "whispered" not in monitored, question


@pytest.mark.long
def test_a_conflict_stops_it_until_skip(one_node, postgres):
    both(postgres, one_node, "CREATE TABLE t (id int PRIMARY KEY)")
    one_node.run("INSERT INTO t VALUES (3)")
    subscribe(postgres, one_node, options="enabled = false, copy_data = false, disable_on_error")
    for values in ("(1)", "(2), (3)", "(4)"):
        postgres.run(f"INSERT INTO t VALUES {values}")
    one_node.run("ALTER SUBSCRIPTION s ENABLE")
    await_error(one_node, "Key (id)=(3) already exists")
    state, lsn = shown(one_node, "state, last_error_lsn::text")
    assert (state, one_node.rows("t")) == ("disabled", [(1,), (3,)])
    assert one_node.value("SELECT apply_error_count FROM pg_stat_subscription_stats") == 1
    one_node.run(f"ALTER SUBSCRIPTION s SKIP (lsn = '{lsn}'); ALTER SUBSCRIPTION s ENABLE")
    eventually(lambda: one_node.rows("t") == [(1,), (3,), (4,)])
    assert shown(one_node, "state, last_error") == ("streaming", None)
    assert one_node.value("SELECT subskiplsn::text FROM pg_subscription") == "0/0"


@pytest.mark.long
def test_a_failed_copy_removes_only_its_own_rows_and_stops_no_other_table(one_node, postgres):
    postgres.run("CREATE TABLE t AS SELECT generate_series(1, 5000) AS n; CREATE TABLE u (id int PRIMARY KEY)")
    one_node.run("CREATE TABLE t (n int CONSTRAINT small CHECK (n < 4500)); CREATE TABLE u (id int PRIMARY KEY); INSERT INTO t VALUES (7)")
    subscribe(postgres, one_node)
    await_error(one_node, "small")
    postgres.run("INSERT INTO u VALUES (1); INSERT INTO t VALUES (5001)")
    await_equal(postgres, one_node, "u")
    one_node.run("INSERT INTO t VALUES (8); ALTER TABLE t DROP CONSTRAINT small")
    await_copied(one_node, 2)
    assert sorted(one_node.rows("t")) == sorted([(7,), (8,), *postgres.rows("t")])


@pytest.mark.long
def test_a_failed_copy_does_not_look_for_its_rows_by_another_key(one_node, postgres):
    postgres.run("CREATE TABLE t AS SELECT generate_series(1, 3000) AS n")
    one_node.run("CREATE TABLE t (n int CONSTRAINT own_key PRIMARY KEY); INSERT INTO t VALUES (2500)")
    subscribe(postgres, one_node, options="disable_on_error")
    await_error(one_node, "own_key")
    one_node.run("ALTER TABLE t DROP CONSTRAINT own_key")
    one_node.run("ALTER SUBSCRIPTION s ENABLE")
    await_error(one_node, "has changed during its copy")
    one_node.run("TRUNCATE t")
    one_node.run("ALTER SUBSCRIPTION s ENABLE")
    await_copied(one_node, 1)
    await_equal(postgres, one_node, "t")


@pytest.mark.long
def test_a_table_that_the_publisher_rewrites_before_its_turn_keeps_its_rows(one_node, postgres):
    both(postgres, one_node, "CREATE TABLE early (id int PRIMARY KEY); CREATE TABLE late (id int PRIMARY KEY)")
    postgres.run("INSERT INTO early VALUES (1); INSERT INTO late VALUES (2)")
    with one_node.connect() as session, session.transaction():
        session.execute("LOCK TABLE early")
        subscribe(postgres, one_node)
        eventually(lambda: postgres.value("SELECT count(*) FROM pg_locks WHERE relation = 'early'::regclass"))
        postgres.run("ALTER TABLE late ALTER id TYPE bigint")
    await_copied(one_node, 2)
    assert one_node.rows("late") == [(2,)]


@pytest.mark.long
def test_a_large_transaction_and_a_local_lock_outlast_the_timeout_of_the_publisher(one_node, start_postgres):
    postgres = start_postgres(wal_sender_timeout="2s")
    both(postgres, one_node, "CREATE TABLE t (id int PRIMARY KEY, filler text); INSERT INTO t VALUES (0)")
    subscribe(postgres, one_node, options="copy_data = false")
    sender = "SELECT max(pid) FROM pg_stat_replication WHERE state = 'streaming'"
    eventually(lambda: postgres.value(sender))
    first = postgres.value(sender)
    with one_node.connect() as session, session.transaction():
        session.execute("SELECT FROM t FOR UPDATE")
        postgres.run("UPDATE t SET filler = 'changed'")
        session.execute("SELECT pg_sleep(3)")
    postgres.run("INSERT INTO t SELECT g, repeat('x', 10000) FROM generate_series(1, 2500) g")
    counts = set()
    eventually(lambda: counts.add(one_node.value("SELECT count(*) FROM t")) or 2501 in counts)
    assert counts <= {1, 2501} and postgres.value(sender) == first
    assert one_node.value("SELECT filler FROM t WHERE id = 0") == "changed"


@pytest.mark.long
def test_refresh_jobs_and_drop(one_node, postgres):
    both(postgres, one_node, "CREATE TABLE t (id int PRIMARY KEY); CREATE TABLE later (n int)")
    subscribe(postgres, one_node, "TABLE t")
    postgres.run("INSERT INTO later VALUES (1); ALTER PUBLICATION p ADD TABLE later; INSERT INTO later VALUES (2)")
    one_node.run("ALTER SUBSCRIPTION s REFRESH PUBLICATION")
    postgres.run("INSERT INTO later VALUES (3)")
    await_copied(one_node, 2)
    await_equal(postgres, one_node, "later")
    assert one_node.value("SELECT count(received_lsn) FROM pg_stat_subscription WHERE pid IS NOT NULL") == 1

    for number, verb in enumerate(("PAUSE", "CANCEL")):
        one_node.run(f"{verb} JOB {shown(one_node, 'job_id')[0]}")
        assert not one_node.value("SELECT subenabled FROM pg_subscription")
        postgres.run(f"INSERT INTO t VALUES ({number})")
        one_node.run("ALTER SUBSCRIPTION s ENABLE")
        await_equal(postgres, one_node, "t")

    one_node.run("CREATE DATABASE other")
    assert "logical replication subscription" in str(refusal(Database(one_node.servers, "other"), "DROP DATABASE holdfast"))
    one_node.run("DROP TABLE later")
    assert one_node.value("SELECT count(*) FROM pg_subscription_rel") == 1
    postgres.servers[0].kill()
    assert "slot_name = NONE" in refusal(one_node, "DROP SUBSCRIPTION s").diag.message_hint
    postgres.servers[0].start()
    one_node.run("DROP SUBSCRIPTION s")
    assert postgres.run("SELECT slot_name FROM pg_replication_slots") == []
    eventually(lambda: one_node.value("SELECT count(*) FROM holdfast_jobs WHERE kind = 'SUBSCRIPTION' AND ended IS NULL") == 0)


@pytest.mark.long
def test_logins_and_their_passwords(start_cluster, postgres):
    [server] = postgres.servers
    copy = start_cluster(1, "--log-min-duration-statement", "0s", "--allowed-destinations", server.sql_addr)
    methods = {"a": "scram-sha-256", "b": "md5", "c": "password"}
    rules = "".join(f"host all {user} 127.0.0.0/8 {method}\n" for user, method in methods.items())
    (server.folder / "data" / "pg_hba.conf").write_text(rules + "host all root 127.0.0.0/8 trust\n")
    postgres.run("""CREATE PUBLICATION p; CREATE USER a REPLICATION PASSWORD 'hush'; CREATE USER c REPLICATION PASSWORD 'hush';
                    SET password_encryption = md5; CREATE USER b REPLICATION PASSWORD 'hush'""")
    assert server.stop() == 0
    server.start()

    def create(user, password="hush", place=server.sql_addr, more=""):
        return f"CREATE SUBSCRIPTION {user} CONNECTION 'postgres://{user}:{password}@{place}/postgres{more}' PUBLICATION p"

    [node] = copy.servers
    assert refusal(copy, create("a", place=node.sql_addr)).sqlstate == "42501"
    assert refusal(copy, create("a", more="?sslrootcert=ca.crt")).sqlstate == "42501"
    assert "SSL was required" in str(refusal(copy, create("a", more="?sslmode=require")))
    for user in methods:
        assert "password authentication failed" in str(refusal(copy, create(user, "hushed")))
        copy.run(create(user))
    dump = subprocess.run([program("pg_dump"), copy.url], capture_output=True, text=True, check=True).stdout
    listed = subprocess.run([program("psql"), "-Xc", r"\dRs+", copy.url], capture_output=True, text=True, check=True).stdout
    assert dump.count("CREATE SUBSCRIPTION") == 3 and "user=a" in listed
    views = [copy.rows(view) for view in ("pg_subscription", "holdfast_jobs", "pg_stat_statements", "holdfast_subscriptions")]
    assert "hush" not in dump + listed + repr(views) + node.log.read_text()


@pytest.fixture
def secure(start, tmp_path):
    return start(certs=Certs(tmp_path / "certs"))


@pytest.mark.long
def test_another_holdfast_publishes_over_tls(one_node, secure):
    with psycopg.connect(secure.url(), autocommit=True) as source:
        source.execute("CREATE USER mover SUPERUSER PASSWORD 'hush'")
        source.execute("CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1); CREATE PUBLICATION p FOR TABLE t")
        one_node.run("CREATE TABLE t (id int PRIMARY KEY)")
        host, port = secure.sql_addr.split(":")
        options = f"host={host} port={port} dbname=holdfast user=mover password=hush channel_binding=require sslmode="
        assert "SSL error" in str(refusal(one_node, f"CREATE SUBSCRIPTION s CONNECTION '{options}verify-full' PUBLICATION p"))
        authority = pathlib.Path(secure.certs.authority).read_text()
        one_node.run(f"CREATE SUBSCRIPTION s CONNECTION $${options}verify-ca sslrootcert='{authority}'$$ PUBLICATION p")
        await_copied(one_node, 1)
        source.execute("UPDATE t SET id = 2")
        eventually(lambda: one_node.rows("t") == [(2,)])
        one_node.run("DROP SUBSCRIPTION s")


@pytest.mark.long
def test_only_superusers_create_and_see_connections(secure):
    with psycopg.connect(secure.url(), autocommit=True) as session:
        create = f"CREATE SUBSCRIPTION guarded CONNECTION 'postgres://{secure.sql_addr}' PUBLICATION p"
        with pytest.raises(psycopg.errors.InsufficientPrivilege, match="--allowed-destinations"):
            session.execute(create)
        session.execute(f"{create} WITH (connect = false, slot_name = NONE); CREATE ROLE plain")
        with pytest.raises(psycopg.errors.InsufficientPrivilege, match="must be a superuser"):
            session.execute("ALTER SUBSCRIPTION guarded OWNER TO plain")
        session.execute("SET ROLE plain")
        assert session.execute("SELECT subname FROM pg_subscription").fetchall() == [("guarded",)]
        for statement in (create, "SELECT subconninfo FROM pg_subscription", "DROP SUBSCRIPTION guarded"):
            with pytest.raises(psycopg.errors.InsufficientPrivilege):
                session.execute(statement)
