"""Publications, replica identities, and what writers leave for a stream beside their rows."""

import contextlib
import json
import pathlib
import re
import subprocess

import psycopg
import pytest
from psycopg import errors

from backup.client import dump, run
from harness import psql
from streams.plugin_output import Source

SCRIPTS = sorted((pathlib.Path(__file__).parent / "publications").glob("*.sql"))
SHOP = """
    CREATE SCHEMA archive;
    CREATE TABLE archive.orders (id int PRIMARY KEY);
    CREATE TABLE orders (gone int, id int PRIMARY KEY, region text NOT NULL, note text, twice int GENERATED ALWAYS AS (id * 2) STORED);
    ALTER TABLE orders DROP gone;
    CREATE UNIQUE INDEX by_region ON orders (region, id);
    ALTER TABLE orders REPLICA IDENTITY USING INDEX by_region;
    CREATE TABLE log (line text);
    ALTER TABLE log REPLICA IDENTITY FULL;
    CREATE TABLE events (id int PRIMARY KEY) PARTITION BY RANGE (id);
    CREATE TABLE early PARTITION OF events FOR VALUES FROM (0) TO (10);
    CREATE PUBLICATION north FOR TABLE orders (id, region) WHERE (region = 'north'), events WITH (publish_via_partition_root);
    CREATE PUBLICATION rest FOR TABLE log, TABLES IN SCHEMA archive WITH (publish = 'insert, truncate');
    CREATE PUBLICATION everything FOR ALL TABLES;
    COMMENT ON PUBLICATION north IS 'for the north';
    INSERT INTO orders VALUES (1, 'north', 'a'), (2, 'south', 'b');
    INSERT INTO events VALUES (3)
"""
LISTED = "SELECT pubname, schemaname, tablename, attnames::text, rowfilter FROM pg_publication_tables ORDER BY 1, 2, 3"


@pytest.fixture
def theirs(postgres):
    """The URL of a database of PostgreSQL with the name of that in `urls`."""
    postgres.run("CREATE DATABASE own")
    return postgres.servers[0].url("own")


@pytest.fixture
def source(database):
    with contextlib.closing(Source(database)) as source:
        yield source


def transcript(url, script):
    """What psql prints, without the places of errors."""
    command = ["psql", "-X", "-A", "-a", "-v", "VERBOSITY=verbose", url]
    done = subprocess.run(command, input=script, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=120)
    return [line for line in done.stdout.splitlines() if not re.match(r"LOCATION:|CONTEXT:|LINE \d|\w+ NAME:| *\^$", line)]


@pytest.mark.long
@pytest.mark.parametrize("script", SCRIPTS, ids=lambda script: script.stem)
def test_as_in_postgres(urls, theirs, script):
    assert transcript(urls[1], script.read_text()) == transcript(theirs, script.read_text())


@pytest.mark.long
def test_the_queries_of_subscribers(urls, theirs):
    """Those of PostgreSQL 15 to 17 to a publisher of version 15, and those of Debezium."""
    names = "('north', 'rest', 'missing')"
    listed = "pg_publication p, LATERAL pg_get_publication_tables(p.pubname) gpt"
    script = rf"""
        SELECT t.pubname FROM pg_catalog.pg_publication t WHERE t.pubname IN {names} ORDER BY 1;
        SELECT DISTINCT t.schemaname, t.tablename, t.attnames FROM pg_catalog.pg_publication_tables t WHERE t.pubname IN {names} ORDER BY 1, 2;
        SELECT DISTINCT P.pubname FROM {listed} JOIN pg_subscription_rel PS ON (GPT.relid = PS.srrelid),
            pg_class C JOIN pg_namespace N ON (N.oid = C.relnamespace) WHERE C.oid = GPT.relid AND P.pubname IN {names};
        SELECT puballtables FROM pg_publication WHERE pubname = 'everything';
        SELECT a.attname FROM pg_index i JOIN pg_attribute a ON a.attrelid = i.indrelid AND a.attnum = ANY (i.indkey)
            WHERE i.indisreplident ORDER BY 1;
        COPY public.orders (id, region) TO STDOUT;
        COPY (SELECT id, region FROM ONLY public.orders WHERE (region = 'north'::text)) TO STDOUT;
        COPY (SELECT id FROM public.events) TO STDOUT;"""
    for table in ("orders", "log", "events"):
        script += rf"""
        SELECT c.oid AS id, c.relreplident, c.relkind FROM pg_catalog.pg_class c JOIN pg_catalog.pg_namespace n ON (c.relnamespace = n.oid)
            WHERE n.nspname = 'public' AND c.relname = '{table}' \gset
        \echo :relreplident :relkind
        SELECT DISTINCT (CASE WHEN (array_length(gpt.attrs, 1) = c.relnatts) THEN NULL ELSE gpt.attrs END) FROM {listed}, pg_class c
            WHERE gpt.relid = :id AND c.oid = gpt.relid AND p.pubname IN {names};
        SELECT a.attnum, a.attname, a.atttypid, a.attnum = ANY(i.indkey) FROM pg_catalog.pg_attribute a
            LEFT JOIN pg_catalog.pg_index i ON (i.indexrelid = pg_get_replica_identity_index(:id))
            WHERE a.attnum > 0::pg_catalog.int2 AND NOT a.attisdropped AND a.attgenerated = '' AND a.attrelid = :id ORDER BY a.attnum;
        SELECT DISTINCT pg_get_expr(gpt.qual, gpt.relid) FROM {listed} WHERE gpt.relid = :id AND p.pubname IN {names};"""
    for url in (urls[0], theirs):
        psql(url, stdin=SHOP)
    expected = transcript(theirs, script)
    assert transcript(urls[1], script) == expected and not any("ERROR" in line for line in expected)


@pytest.mark.long
def test_no_subscriber_is_told_of_the_column_of_row_ttl(database):
    psql(database, "-c", "CREATE TABLE t (id int PRIMARY KEY, a int) WITH (ttl_expire_after = '1 day'); CREATE PUBLICATION p FOR TABLE t")
    with psycopg.connect(database, replication="database", autocommit=True) as session:
        assert session.execute("SELECT attrs::text, attnames FROM pg_get_publication_tables('p'), pg_publication_tables").fetchall() == [
            ("1 2", ["id", "a"])]
        assert session.execute("SELECT attname FROM pg_attribute WHERE attrelid = 't'::regclass AND attnum > 0").fetchall() == [("id",), ("a",)]


@pytest.mark.long
def test_pg_dump(urls, theirs, database):
    def dumped(url):
        return subprocess.run(["pg_dump", url], capture_output=True, text=True, check=True, timeout=120).stdout

    def statements(url):
        return [line for line in dumped(url).splitlines() if re.match("[A-Z].*(PUBLICATION|REPLICA IDENTITY)", line)]

    for url in (urls[0], theirs):
        psql(url, stdin=SHOP)
    psql(database, stdin=dumped(urls[1]))
    assert statements(urls[1]) == statements(database) == statements(theirs) != []


@pytest.mark.long
def test_a_restore_gives_new_ids(single):
    node = single()
    run(node, "CREATE DATABASE shop")
    psql(node.url("shop"), stdin=SHOP)
    run(node, "BACKUP DATABASE shop INTO 'nodelocal://1/backups'")
    run(node, "RESTORE DATABASE shop FROM LATEST IN 'nodelocal://1/backups' WITH new_db_name = copy")
    listed, text = run(node, LISTED, database="shop"), dump(node, "shop")
    run(node, "DROP DATABASE shop")
    assert run(node, LISTED, database="copy") == listed and dump(node, "copy") == text
    assert run(node, LISTED) == []


@pytest.mark.long
def test_a_template_passes_on_its_publication(node, database):
    psql(database, "-c", "CREATE PUBLICATION everything FOR ALL TABLES")
    template = psql(database, "-c", "SELECT current_database()").strip()
    run(node, f"CREATE DATABASE with_its_publication TEMPLATE {template}")
    copy = database.replace(f"/{template}", "/with_its_publication")
    assert psql(copy, "-c", "SELECT pubname, puballtables FROM pg_publication").strip() == "everything|t"
    run(node, "DROP DATABASE with_its_publication")


@pytest.mark.long
def test_any_word_is_still_accepted_as_a_replica_identity(database):
    psql(database, "-c", "CREATE TABLE t (id int); ALTER TABLE t REPLICA IDENTITY FULL")
    assert "WARNING:  unrecognized replica identity" in psql(database, "-c", "ALTER TABLE t REPLICA IDENTITY other", check=False)
    assert psql(database, "-c", "SELECT relreplident FROM pg_class WHERE relname = 't'").strip() == "f"


@pytest.mark.long
def test_open_changes_of_one_publication_are_both_kept(urls):
    psql(urls[0], "-c", "CREATE TABLE a (id int); CREATE TABLE b (id int); CREATE TABLE c (id int); CREATE PUBLICATION p FOR TABLE c")
    with psycopg.connect(urls[1]) as first:
        first.execute("ALTER PUBLICATION p ADD TABLE a")
        psql(urls[2], "-c", "ALTER PUBLICATION p ADD TABLE b", "-c", "DROP TABLE c")
    assert psql(urls[0], "-c", "SELECT prrelid::regclass::text FROM pg_publication_rel ORDER BY 1").split() == ["a", "b"]


@pytest.mark.long
def test_a_plan_at_another_node_notices_a_publication(urls):
    psql(urls[0], "-c", "CREATE TABLE t (id int PRIMARY KEY, v int); ALTER TABLE t REPLICA IDENTITY NOTHING; INSERT INTO t VALUES (1, 0)")
    with psycopg.connect(urls[1], autocommit=True, prepare_threshold=0) as session:
        statements = ["UPDATE t SET v = v + 1 WHERE id = %s", "INSERT INTO t VALUES (%s, 0) ON CONFLICT (id) DO UPDATE SET v = t.v + 1"]
        for statement in statements:
            session.execute(statement, [1])
        psql(urls[2], "-c", "CREATE PUBLICATION p FOR TABLE t")
        for statement in statements:
            with pytest.raises(errors.ObjectNotInPrerequisiteState):
                session.execute(statement, [1])
        psql(urls[2], "-c", "DROP PUBLICATION p")
        assert session.execute(statements[0] + " RETURNING v", [1]).fetchall() == [(3,)]


def events(source):
    """What the slot has, without the begins and commits."""
    decoded = map(json.loads, source.lines("wal2json", {"format-version": 2}))
    return [event for event in decoded if event["action"] not in "BC"]


REWRITE, AGAIN = "ALTER TABLE t ALTER v TYPE bigint", "ALTER TABLE t ALTER v TYPE numeric"
CHANGE = "UPDATE t SET v = 7 WHERE id = 1; DELETE FROM t WHERE id = 2; INSERT INTO t VALUES (4, 4)"


@pytest.mark.long
@pytest.mark.parametrize(("statements", "actions"), [
    (REWRITE, ""),
    (f"{REWRITE}; {AGAIN}", ""),
    (f"{CHANGE}; {REWRITE}", "UDI"),
    (f"{REWRITE}; {CHANGE}; {AGAIN}", "UDI"),
    (f"{REWRITE}; DELETE FROM head", "DDD"),
    (f"{REWRITE}; DO 'BEGIN DELETE FROM t WHERE id = 3; END'", "D"),
    (f"{REWRITE}; SAVEPOINT s; {CHANGE}; ROLLBACK TO s", ""),
    (f"{CHANGE}; SAVEPOINT s; {REWRITE}; TRUNCATE t; ROLLBACK TO s", "UDI"),
    (f"{CHANGE}; {REWRITE}; TRUNCATE t; INSERT INTO t VALUES (1, 5)", "UDITI"),
    (f"TRUNCATE t; INSERT INTO t VALUES (1, 5); {REWRITE}", "TI"),
    ("DO 'BEGIN DELETE FROM t; TRUNCATE t; INSERT INTO t VALUES (1, 5); END'", "DDDTI"),
])
def test_a_consumer_follows_rewrites(source, statements, actions):
    source.run("""
        CREATE TABLE head (id int PRIMARY KEY); CREATE TABLE t (id int PRIMARY KEY, v int, head int REFERENCES head ON DELETE CASCADE)
        INSERT INTO head VALUES (1); INSERT INTO t VALUES (1, 1, 1), (2, 2, 1), (3, 3, 1)""")
    source.create_slot("wal2json")
    source.run(f"BEGIN; {statements}; COMMIT")
    copy, changes = {1: 1, 2: 2, 3: 3}, [event for event in events(source) if event["table"] == "t"]
    for change in changes:
        if change["action"] == "T":
            copy.clear()
        if "identity" in change:
            del copy[change["identity"][0]["value"]]
        if "columns" in change:
            key, value, _ = (column["value"] for column in change["columns"])
            assert key not in copy
            copy[key] = value
    assert copy == dict(source.session.execute("SELECT id, v::int FROM t").fetchall())
    assert "".join(change["action"] for change in changes) == actions


def messages(source):
    return [(event["transactional"], event["content"]) for event in events(source) if event["action"] == "M"]


@pytest.mark.long
def test_messages_from_each_place(source):
    source.run("""
        CREATE TABLE t (id int PRIMARY KEY, at pg_lsn); CREATE TABLE watched (id int PRIMARY KEY)
        CREATE FUNCTION tell() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN PERFORM pg_logical_emit_message(true, 'p', 'trigger'); RETURN NULL; END $$
        CREATE TRIGGER tell AFTER INSERT ON watched FOR EACH ROW EXECUTE FUNCTION tell()""")
    source.create_slot("wal2json")
    source.run("""
        INSERT INTO watched VALUES (1)
        INSERT INTO t VALUES (1, pg_logical_emit_message(true, 'p', 'one row'))
        SELECT count(*) FROM (SELECT pg_logical_emit_message(true, 'p', 'unread') FROM generate_series(1, 2)) s
        SELECT pg_logical_emit_message(true, 'p', NULL::text), pg_logical_emit_message(true, 'p', 'flushed', flush => true)
        BEGIN READ ONLY; SELECT pg_logical_emit_message(false, 'p', 'stays'), pg_logical_emit_message(true, 'p', 'goes'); ROLLBACK""")
    assert messages(source) == [*((True, text) for text in ["trigger", "one row", "unread", "unread", "flushed"]), (False, "stays")]


@pytest.mark.long
def test_a_replay_repeats_no_message(source, database):
    source.run("CREATE TABLE counter (id int PRIMARY KEY, n int); CREATE TABLE t (n int); INSERT INTO counter VALUES (1, 0)")
    source.create_slot("wal2json")
    with psycopg.connect(database) as session:
        session.execute("INSERT INTO t SELECT n FROM counter")
        session.execute("SELECT pg_logical_emit_message(false, 'p', 'loose'), pg_logical_emit_message(true, 'p', 'bound')")
        source.run("UPDATE counter SET n = (SELECT count(*) + 1 FROM t)")
    assert source.session.execute("SELECT n FROM t").fetchall() == [(1,)], "it was replayed"
    assert messages(source) == [(False, "loose"), (True, "bound")]


@pytest.mark.long
def test_the_size_and_the_position_of_a_message(source):
    source.create_slot("test_decoding")
    with pytest.raises(errors.ProgramLimitExceeded):
        source.run("SELECT pg_logical_emit_message(true, 'p', repeat('x', 16 << 20))")
    [(bound,)] = source.session.execute("SELECT (pg_logical_emit_message(false, 'p', repeat('x', 100000)) - '0/0')::bigint")
    [(position, _, data)] = source.rows("test_decoding", {})
    assert 0 < bound <= position and data.endswith(b"sz: 100000 content:" + b"x" * 100000)
