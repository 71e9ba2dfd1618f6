"""The output plugins say what those of PostgreSQL say of the same statements, but for the differences in docs/reference/output-plugins.md."""

import contextlib
import json
import struct
import subprocess

import psycopg
import pytest

from harness.postgres import program
from streams.plugin_output import Source, masked, without_empty_transactions

PLUGINS = ("pgoutput", "test_decoding", "wal2json")
FORMAT_2 = {"format-version": 2}
INCLUDES = {f"include-{name}": "on" for name in "xids timestamp origin lsn type-oids column-positions not-null default pk".split()}


@pytest.fixture
def holdfast(database):
    with contextlib.closing(Source(database)) as source:
        yield source


@pytest.fixture
def both(holdfast, postgres):
    with contextlib.closing(Source(postgres.url)) as theirs:
        yield Pair(holdfast, theirs)


class Pair:
    def __init__(self, ours, theirs):
        self.ours, self.theirs = ours, theirs

    def run(self, script):
        self.theirs.run(script)
        self.ours.run(script)

    def record(self, schema, script, plugins=PLUGINS):
        record(self.theirs, schema, script, plugins)
        record(self.ours, schema, script, plugins)

    def same(self, read):
        """Returns what both have said."""
        expected = read(self.theirs)
        assert expected and read(self.ours) == expected
        return expected

    def same_lines(self, plugin, options=None):
        return self.same(lambda source: source.lines(plugin, options))

    def same_messages(self, publications="everything", **options):
        return self.same(lambda source: source.messages(publications, **options))

    def same_in_each_format(self):
        self.same_messages(messages="on")
        self.same_lines("test_decoding")
        self.same_lines("wal2json", INCLUDES)
        self.same_lines("wal2json", FORMAT_2 | INCLUDES)


def record(source, schema, script, plugins=PLUGINS):
    """The slots have the script."""
    source.run(schema)
    for plugin in plugins:
        source.create_slot(plugin)
    source.run(script)


def changes(messages):
    return [message for message in messages if message[0] not in ("begin", "commit", "type", "relation")]


EVERYTHING = "CREATE PUBLICATION everything FOR ALL TABLES"
SHOP = f"""
    CREATE TYPE mood AS ENUM ('sad', 'glad')
    CREATE TABLE orders (id serial PRIMARY KEY, note varchar(20) NOT NULL DEFAULT 'none', price numeric(8, 2), mood mood)
    {EVERYTHING}"""
ORDERS = """
    INSERT INTO orders (note, price, mood) VALUES ('it''s', 1.5, 'glad'), ('"ä"', NULL, NULL)
    UPDATE orders SET price = 2 WHERE id = 1
    BEGIN; DELETE FROM orders WHERE id = 2; INSERT INTO orders DEFAULT VALUES; SELECT pg_logical_emit_message(true, 'outbox', 'hi'); COMMIT
    TRUNCATE orders"""


@pytest.mark.long
def test_inserts_updates_and_deletes(both):
    both.record(SHOP, ORDERS)
    both.same_in_each_format()


# Each type with values of it.
VALUES = {
    "bool": ["true", "false"], "int2": ["-32768"], "int4": ["7"], "int8": ["9223372036854775807"], "oid": ["4294967295"],
    "float4": ["1.5e-20", "NaN"], "float8": ["0.1", "-Infinity"], "numeric": ["1.500", "NaN", "Infinity"], "numeric(5,2)": ["-1"],
    "money": ["-1234.5"], "text": ["a'b\"c\\d\t\x01é😀", ""], "varchar(5)": ["x"], "char(3)": ["x"], "bpchar": ["x "], '"char"': ["x"],
    "name": ["n"], "bytea": ["\\x0027ff", ""], "bit(3)": ["101"], "varbit": ["1", ""], "date": ["2020-02-29", "infinity"],
    "time(1)": ["23:59:59.5"], "timetz": ["12:00+05:30"], "timestamp(3)": ["2020-01-02 03:04:05.678"],
    "timestamptz": ["2020-07-02 03:04:05+02", "-infinity"], "interval": ["1 year -2 days 03:00:00"], "interval day to second(2)": ["1 day"],
    "uuid": ["a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11"], "json": ['{"b": 1,  "a": "\\n"}'], "jsonb": ['{"b": 1,  "a": [null]}'],
    "jsonpath": ["$.a[*] ? (@ > 1)"], "xml": ["<a>b</a>"], "inet": ["10.0.0.1/8"], "cidr": ["10.0.0.0/8"], "macaddr": ["08:00:2b:01:02:03"],
    "macaddr8": ["08:00:2b:01:02:03:04:05"], "point": ["(1,2)"], "line": ["{1,2,3}"], "lseg": ["[(1,2),(3,4)]"], "box": ["(3,4),(1,2)"],
    "path": ["[(1,2),(3,4)]"], "polygon": ["((0,0),(1,1),(1,0))"], "circle": ["<(1,2),3>"], "pg_lsn": ["16/B374D848"],
    "xid8": ["12"], "tsvector": ["a:1 b:2A"], "tsquery": ["a & !b"], "int4range": ["[1,5]", "empty"], "tstzrange": ["[2020-01-01,)"],
    "int8multirange": ["{[1,2),[5,7)}"], "int4[]": ["{1,NULL}", "[0:1][1:1]={{1},{2}}", "{}"], "text[]": ['{"a b","c\\"d",NULL}'],
    "char(2)[]": ["{a}"], "bit(2)[]": ["{10}"], "numeric(4,1)[]": ["{1}"], "bytea[]": ['{"\\\\x00"}'], "citext": ["Ab"], "citext[]": ["{Ab}"],
    "ltree": ["a.b", ""], "ltree[]": ["{a.b}"], "lquery": ["a.*{1}"], "ltxtquery": ["a&!b"],
    "hstore": ["a=>1, b=>NULL"], "mood": ["glad"], "mood[]": ["{sad,glad}"], '"Odd Mood"': ["x"], "other.mood": ["calm"],
    "positive": ["3"], "small": ["3"], "positive[]": ["{1,2}"], "code": ["abc"], "flag": ["true"], "numbers": ["{1}"], "good_mood": ["glad"],
    "pair": ['(1,"a b",glad)', "(,,)"], "pair[]": ['{"(1,x,sad)"}'], "plain": ["(1)"], "span": ["[1.5,2)"],
}
TYPES = """
    CREATE EXTENSION citext; CREATE EXTENSION hstore; CREATE EXTENSION ltree; CREATE SCHEMA other; CREATE TABLE plain (a int)
    CREATE TYPE mood AS ENUM ('sad', 'glad'); CREATE TYPE "Odd Mood" AS ENUM ('x'); CREATE TYPE other.mood AS ENUM ('calm')
    CREATE DOMAIN positive AS int CHECK (VALUE > 0); CREATE DOMAIN small AS positive; CREATE DOMAIN code AS varchar(3)
    CREATE DOMAIN flag AS bool; CREATE DOMAIN numbers AS int[]; CREATE DOMAIN good_mood AS mood
    CREATE TYPE pair AS (a positive, b text, c mood); CREATE TYPE span AS RANGE (subtype = float8)"""


@pytest.mark.long
def test_all_types(both):
    def literal(values, row):
        return "'" + values[row].replace("'", "''") + "'" if row < len(values) else "NULL"

    columns = ", ".join(f"c{number} {name}" for number, name in enumerate(VALUES))
    inserts = [f"INSERT INTO t VALUES ({row}, {', '.join(literal(values, row) for values in VALUES.values())})" for row in range(3)]
    both.record(f"{TYPES}\n CREATE TABLE t (id int PRIMARY KEY, {columns}); {EVERYTHING}", "\n".join(inserts))
    both.same_in_each_format()
    both.same_messages(binary="true", proto_version=3, streaming="on")
    for options in [{"include-typmod": "off"}, {"include-domain-data-type": "on"}, {"include-typmod": "off", "include-domain-data-type": "on"}]:
        both.same_lines("wal2json", {"include-type-oids": "on"} | options)
        both.same_lines("wal2json", FORMAT_2 | {"include-type-oids": "on"} | options)


@pytest.mark.long
def test_values_follow_the_settings_of_the_reading_session(both):
    both.record(f"""
        CREATE TYPE mood AS ENUM ('glad'); CREATE FUNCTION f(int) RETURNS int LANGUAGE sql RETURN 1
        CREATE TABLE t (id int PRIMARY KEY, a timestamptz, b interval, c float8, d regclass, e regtype[], f regprocedure, g mood, "é" text)
        {EVERYTHING}""", """
        INSERT INTO t VALUES (1, '2020-07-02 03:04Z', '1 day', 0.1::float8 + 0.2, 't', ARRAY['mood'::regtype, 'int'::regtype], 'f(int)', 'glad', 'ä')""")
    both.same_in_each_format()
    both.run("SET TimeZone = 'Asia/Kolkata'; SET DateStyle = German; SET IntervalStyle = iso_8601; SET extra_float_digits = 0; SET search_path = ''")
    both.same_in_each_format()
    assert both.same_lines("test_decoding", {"include-timestamp": "on"})[-1] == "COMMIT XID (at TIME+05:30)"
    both.run("SET client_encoding = LATIN1")
    assert changes(both.same_messages())[0][2][-1] == "\\xe4"


@pytest.mark.long
def test_large_values(both):
    large = "(SELECT string_agg(md5((i + {})::text), '' ORDER BY i) FROM generate_series(1, 20000) i)".format
    both.record(f"CREATE TABLE t (id int PRIMARY KEY, a text); ALTER TABLE t REPLICA IDENTITY FULL; {EVERYTHING}", f"""
        INSERT INTO t VALUES (1, {large(0)})
        UPDATE t SET a = {large(1)}
        DELETE FROM t""")
    both.same_in_each_format()


IDENTITIES = """
    CREATE TABLE by_key (a int, gone int, b numeric, c text, twice int GENERATED ALWAYS AS (a * 2) STORED, PRIMARY KEY (b, a))
    ALTER TABLE by_key DROP gone
    CREATE TABLE by_index (a int PRIMARY KEY, b numeric NOT NULL, c text); CREATE UNIQUE INDEX u ON by_index (b) INCLUDE (c)
    CREATE TABLE keyless_index (a int, b numeric NOT NULL UNIQUE, c text)
    CREATE TABLE whole (a int PRIMARY KEY, b numeric, c text); CREATE TABLE keyless_whole (a int, b numeric, c text)
    ALTER TABLE by_index REPLICA IDENTITY USING INDEX u; ALTER TABLE keyless_index REPLICA IDENTITY USING INDEX keyless_index_b_key
    ALTER TABLE whole REPLICA IDENTITY FULL; ALTER TABLE keyless_whole REPLICA IDENTITY FULL
    CREATE TABLE keyless (a int, b numeric, c text); CREATE TABLE deferred (a int PRIMARY KEY DEFERRABLE, b numeric, c text)
    CREATE SCHEMA "Odd"; CREATE TABLE "Odd"."table" (a int PRIMARY KEY, b numeric, c text, "select" int)
    ALTER TABLE "Odd"."table" REPLICA IDENTITY NOTHING
    CREATE PUBLICATION everything FOR TABLE by_key, by_index, keyless_index, whole, keyless_whole
    CREATE PUBLICATION inserts FOR ALL TABLES WITH (publish = 'insert')"""


@pytest.mark.long
def test_replica_identities(both):
    tables = ["by_key", "by_index", "keyless_index", "whole", "keyless_whole", "keyless", "deferred", '"Odd"."table"']
    script = "".join(f"""
        INSERT INTO {table} (a, b) VALUES (1, 1.0)
        UPDATE {table} SET c = 'x'
        UPDATE {table} SET c = c
        UPDATE {table} SET b = 1.00, c = NULL
        {"" if table == "by_key" else f"UPDATE {table} SET b = 2"}
        DELETE FROM {table}""" for table in tables)
    both.record(IDENTITIES, "")
    for source in (both.ours, both.theirs):
        source.create_slot("pgoutput", "inserts")
    both.run(script)
    both.same_in_each_format()
    assert len(changes(both.same_messages("inserts", slot="inserts"))) == len(tables)


@pytest.mark.long
def test_column_lists_and_row_filters(both):
    both.record("""
        CREATE TABLE t (id int PRIMARY KEY, region text NOT NULL, secret text, n int); CREATE UNIQUE INDEX u ON t (id, region)
        ALTER TABLE t REPLICA IDENTITY USING INDEX u; CREATE TABLE unpublished (id int PRIMARY KEY)
        CREATE PUBLICATION north FOR TABLE t (n, id, region) WHERE (region = 'north')
        CREATE PUBLICATION "High, new" FOR TABLE t (id, region, n) WHERE (n > 100) WITH (publish = 'insert')""", """
        INSERT INTO t VALUES (1, 'north', 's', 1), (2, 'south', 's', NULL), (3, 'south', 's', 101)
        INSERT INTO unpublished VALUES (1)
        UPDATE t SET n = 5 WHERE id = 1
        UPDATE t SET n = 500 WHERE id = 2
        UPDATE t SET region = 'north' WHERE id = 2
        UPDATE t SET region = 'west' WHERE id = 1
        DELETE FROM t WHERE id = 3
        DELETE FROM t WHERE id = 2
        TRUNCATE t, unpublished""", ["pgoutput"])
    kinds = [change[0] for change in changes(both.same_messages(' NORTH , "High, new"'))]
    assert kinds == ["insert", "insert", "update", "insert", "delete", "delete", "truncate"]


@pytest.mark.long
def test_partitions(both):
    both.record(f"""
        CREATE TABLE root (id int PRIMARY KEY, a text, b int) PARTITION BY RANGE (id)
        CREATE TABLE low PARTITION OF root FOR VALUES FROM (0) TO (10)
        CREATE TABLE middle PARTITION OF root FOR VALUES FROM (10) TO (30) PARTITION BY RANGE (id)
        CREATE TABLE high (b int, gone int, a text, id int PRIMARY KEY); ALTER TABLE high DROP gone
        ALTER TABLE middle ATTACH PARTITION high FOR VALUES FROM (10) TO (30)
        CREATE PUBLICATION via_root FOR TABLE root WHERE (id <> 12) WITH (publish_via_partition_root)
        CREATE PUBLICATION listed FOR TABLE root (id, b) WITH (publish_via_partition_root); {EVERYTHING}""", "")
    for source in (both.ours, both.theirs):
        source.create_slot("pgoutput", "via_root")
        source.create_slot("pgoutput", "listed")
    both.run("""
        INSERT INTO root VALUES (1, 'one', 12)
        INSERT INTO root VALUES (11, 'eleven', 12), (12, 'twelve', 0)
        UPDATE root SET a = 'x' WHERE id = 11
        UPDATE root SET id = 21 WHERE id = 1
        DELETE FROM root WHERE id = 11
        TRUNCATE low
        TRUNCATE root""")
    both.same_in_each_format()
    assert {change[1] for change in changes(both.same_messages("via_root", slot="via_root"))[:-1]} == {"root"}
    # PostgreSQL describes the partition with the columns that have the same numbers, which are others here. No row refers to that.
    both.same(lambda source: [message for message in source.messages("listed", slot="listed") if message[:3] != ("relation", "public", "high")])


@pytest.mark.long
def test_truncate_messages_and_savepoints(both):
    both.record(f"CREATE TABLE parent (id serial PRIMARY KEY); CREATE TABLE child (id int PRIMARY KEY REFERENCES parent); {EVERYTHING}", r"""
        TRUNCATE parent RESTART IDENTITY CASCADE
        TRUNCATE parent CASCADE
        BEGIN; TRUNCATE child RESTART IDENTITY; INSERT INTO parent VALUES (1); INSERT INTO child VALUES (1); COMMIT
        SELECT pg_logical_emit_message(true, 'alone', 'a "text"')
        SELECT pg_logical_emit_message(false, 'loose', '\x610062'::bytea)
        BEGIN; SELECT pg_logical_emit_message(true, 'never', ''); INSERT INTO parent VALUES (9); ROLLBACK
        BEGIN; INSERT INTO parent VALUES (2); SAVEPOINT s; INSERT INTO parent VALUES (3); TRUNCATE child
        SELECT pg_logical_emit_message(true, 'never', ''); ROLLBACK TO s; INSERT INTO parent VALUES (4); RELEASE s
        SELECT pg_logical_emit_message(true, 'first', repeat('x', 10000)), pg_logical_emit_message(true, 'second', ''); COMMIT""")
    both.same_in_each_format()
    both.same_messages()
    both.same_lines("test_decoding", {"skip-empty-xacts": 1, "include-xids": 0, "only-local": 1, "force-binary": 1})
    for options in [{"pretty-print": 1}, {"write-in-chunks": 1, "pretty-print": 1}, {"add-msg-prefixes": "loose, first"},
                    FORMAT_2 | {"filter-msg-prefixes": "loose,first", "actions": "truncate", "filter-tables": "*.child"}]:
        both.same_lines("wal2json", options)


@pytest.mark.long
def test_schema_changes_between_rows(both):
    both.record(f"CREATE TYPE mood AS ENUM ('sad'); CREATE TABLE t (id int PRIMARY KEY, a int); CREATE SCHEMA other; {EVERYTHING}", """
        INSERT INTO t VALUES (1, 1)
        ALTER TABLE t ADD m mood DEFAULT 'sad'
        UPDATE t SET a = 2
        ALTER TYPE mood ADD VALUE 'glad'
        UPDATE t SET m = 'glad'
        ALTER TYPE mood RENAME VALUE 'glad' TO 'happy'
        ALTER TABLE t ALTER a TYPE numeric(4, 1)
        UPDATE t SET a = 3
        ALTER TABLE t RENAME a TO b; ALTER TABLE t SET SCHEMA other; ALTER TABLE other.t RENAME TO u
        INSERT INTO other.u VALUES (2, 2)
        ALTER TABLE other.u DROP b, REPLICA IDENTITY FULL
        DELETE FROM other.u WHERE id = 1
        BEGIN; CREATE TABLE new (id int PRIMARY KEY); INSERT INTO new VALUES (1); COMMIT
        CREATE TEMP TABLE passing (id int); INSERT INTO passing VALUES (1)
        DROP TABLE other.u
        INSERT INTO new VALUES (2)""")
    both.same_in_each_format()


@pytest.mark.long
def test_options_of_wal2json(both):
    both.record(f'{SHOP}\n CREATE TABLE "a b.c" (id int PRIMARY KEY)', f'{ORDERS}\n INSERT INTO "a b.c" VALUES (1)', ["wal2json"])
    bare = {"include-types": 0, "include-schemas": 0, "include-transaction": 0}
    for options in [{}, bare, INCLUDES | bare, INCLUDES | {"pretty-print": 1}, {"write-in-chunks": 1}, {"actions": "update, delete"},
                    {"add-tables": r"public.a\ b\.c"}, {"add-tables": "*.*", "filter-tables": "other.*,*.orders"}, {"filter-origins": "1,2"}]:
        both.same_lines("wal2json", options)
        both.same_lines("wal2json", FORMAT_2 | options)


@pytest.mark.long
def test_errors(both):
    def error(work):
        with pytest.raises(psycopg.Error) as raised:
            work()
        return raised.value.sqlstate, raised.value.diag.message_primary

    both.record(f"{SHOP}; CREATE PUBLICATION narrow FOR TABLE orders (id)", "")
    for source in (both.ours, both.theirs):
        source.create_slot("pgoutput", "missing")
        source.create_slot("pgoutput", "lists")
    both.run("INSERT INTO orders DEFAULT VALUES")
    valid = {"proto_version": 1, "publication_names": "everything"}
    wrong = [{"proto_version": "x"}, {"proto_version": -1}, {"publication_names": ""}, {"publication_names": "a b"},
             {"binary": "1"}, {"streaming": "on"}, {"two_phase": "on"}, {"colour": "any"}]
    cases = [("pgoutput", {}), *(("pgoutput", valid | options) for options in wrong),
             ("missing", valid | {"publication_names": "nowhere"}), ("lists", valid | {"publication_names": "everything,narrow"}),
             ("test_decoding", {"a": "b"}), ("test_decoding", {"include-xids": "maybe"}), ("wal2json", {"a": "b"}),
             ("wal2json", {"format-version": 3}), ("wal2json", {"format-version": 0}), ("wal2json", {"add-tables": "orders"}),
             ("wal2json", {"actions": "upsert"}), ("wal2json", {"include-unchanged-toast": 1})]
    both.same(lambda source: [error(lambda case=case: source.rows(*case)) for case in cases])
    both.same(lambda source: error(lambda: source.create_slot("decoderbufs")))


@pytest.mark.long
def test_the_functions_that_consume(both):
    both.record(SHOP, ORDERS)
    reads = [("test_decoding", {"include-xids": 0}, "pg_logical_slot_get_changes"), ("wal2json", {}, "pg_logical_slot_get_changes")]
    for read in reads:
        both.same(lambda source, read=read: without_empty_transactions([data for _, _, data in source.rows(*read)]))
        assert both.ours.rows(*read) == []
    read = "pgoutput", {"proto_version": 2, "publication_names": "everything"}, "pg_logical_slot_get_binary_changes"
    both.same(lambda source: changes(source.decode(source.rows(*read))))


@pytest.mark.long
def test_pg_recvlogical(both):
    """It empties the search path, so the name of the enum has its schema."""
    both.record(SHOP, ORDERS, ["test_decoding", "wal2json"])

    def printed(source, plugin, option):
        [(end,)] = source.session.execute("SELECT pg_current_wal_lsn()::text")
        command = [program("pg_recvlogical"), "-d", source.url, "-S", source.slot(plugin), "--start", "--no-loop", "-E", end, "-o", option, "-f", "-"]
        done = subprocess.run(command, capture_output=True, text=True, timeout=60)
        assert done.returncode == 0, done.stderr
        return without_empty_transactions(map(masked, done.stdout.splitlines()))

    assert "mood[public.mood]:'glad'" in both.same(lambda source: printed(source, "test_decoding", "include-xids=0"))[1]
    both.same(lambda source: printed(source, "wal2json", "include-timestamp"))


@pytest.mark.long
def test_positions_in_the_protocol(both):
    """Descriptions have none, and Begin has that of the first change."""
    both.record(SHOP, "INSERT INTO orders (mood) VALUES ('sad'), ('glad')", ["pgoutput"])

    def positions(source):
        with psycopg.connect(source.url, replication="database", autocommit=True) as connection:
            command = f"START_REPLICATION SLOT {source.slot('pgoutput')} LOGICAL 0/0 (proto_version '1', publication_names 'everything')"
            assert connection.pgconn.exec_(command.encode()).status == psycopg.pq.ExecStatus.COPY_BOTH
            found = []
            while not found or found[-1][0] != "C":
                data = bytes(connection.pgconn.get_copy_data(0)[1])
                if data[0] == ord("w"):
                    found.append((chr(data[25]), *struct.unpack(">Q", data[1:9])))
            # The slot is free when the server has answered.
            connection.pgconn.put_copy_end()
            while connection.pgconn.get_copy_data(0)[0] > 0:
                pass
            while connection.pgconn.get_result():
                pass
        return [(kind, sorted({0, *(lsn for _, lsn in found)}).index(lsn)) for kind, lsn in found][:5]

    assert both.same(positions)[:4] == [("B", 1), ("Y", 0), ("R", 0), ("I", 1)]


# The differences from PostgreSQL.


def rows_of(source):
    """The lines of test_decoding without the schema and the types."""
    lines = source.lines("test_decoding", {"include-xids": 0})
    return [line.removeprefix("table public.").replace("[integer]", "").replace("[bigint]", "") for line in lines]


@pytest.mark.long
def test_ddl_and_hidden_columns_are_not_shown(holdfast):
    record(holdfast, "CREATE TABLE t (a int) WITH (ttl_expire_after = '1 day')", """
        INSERT INTO t VALUES (1)
        CREATE INDEX ON t (a)
        ALTER TABLE t ALTER a TYPE bigint
        CREATE MATERIALIZED VIEW v AS SELECT a FROM t""", ["test_decoding"])
    rows = holdfast.rows("test_decoding", {"include-xids": 0, "include-rewrites": 1})
    assert [data for _, _, data in rows] == [b"BEGIN", b"table public.t: INSERT: a[integer]:1", b"COMMIT"]


@pytest.mark.long
def test_an_unchanged_large_value_is_sent(holdfast):
    record(holdfast, f"""
        CREATE TABLE t (id int PRIMARY KEY, a int, b text); {EVERYTHING}
        INSERT INTO t SELECT 1, 0, string_agg(md5(i::text), '') FROM generate_series(1, 1000) i""", "UPDATE t SET a = 1", ["pgoutput"])
    [(large,)] = holdfast.session.execute("SELECT b FROM t")
    assert changes(holdfast.messages("everything")) == [("update", "t", ("N", "1", "1", large))]


@pytest.mark.long
def test_a_swap_of_unique_values_counts_as_updates(holdfast):
    record(holdfast, """
        CREATE TABLE t (id int PRIMARY KEY, u int UNIQUE); INSERT INTO t VALUES (1, 1), (2, 2)
        CREATE PUBLICATION updates FOR TABLE t WITH (publish = 'update'); CREATE PUBLICATION others FOR TABLE t WITH (publish = 'insert, delete')""",
           "", ["pgoutput", "wal2json"])
    holdfast.create_slot("pgoutput", "others")
    holdfast.run("UPDATE t SET u = 3 - u")
    assert changes(holdfast.messages("updates")) == [
        ("delete", "t", ("K", "1", None)), ("update", "t", ("N", "2", "1")), ("insert", "t", ("N", "1", "2"))]
    assert holdfast.messages("others", slot="others") == []
    assert holdfast.lines("wal2json", {"actions": "insert,delete"}) == []


@pytest.mark.long
def test_changes_beside_a_rewrite(both):
    both.record(f"CREATE TABLE t (a int); INSERT INTO t VALUES (1); {EVERYTHING}",
                "BEGIN; INSERT INTO t VALUES (2); ALTER TABLE t ALTER a TYPE bigint; INSERT INTO t VALUES (3); COMMIT")
    both.same_in_each_format()


@pytest.mark.long
def test_an_identity_that_is_given_up_before_the_commit(both):
    both.record(f"CREATE TABLE t (a int); INSERT INTO t VALUES (1); {EVERYTHING}", """
        BEGIN; ALTER TABLE t REPLICA IDENTITY FULL; DELETE FROM t; ALTER TABLE t REPLICA IDENTITY DEFAULT; COMMIT
        INSERT INTO t VALUES (2)""", ["pgoutput"])
    both.same_messages()


@pytest.mark.long
def test_a_table_is_described_again_only_after_its_own_change(holdfast):
    record(holdfast, f"CREATE TABLE t (id int PRIMARY KEY, a int NOT NULL); {EVERYTHING}", """
        INSERT INTO t VALUES (1, 1)
        CREATE TABLE other (id int)
        INSERT INTO t VALUES (2, 2)
        ALTER TABLE t ALTER a DROP NOT NULL
        INSERT INTO t VALUES (3, NULL)""", ["pgoutput"])
    rows = holdfast.rows("pgoutput", {"proto_version": 1, "publication_names": "everything"})
    assert bytes(data[0] for _, _, data in rows) == b"BRICBICBRIC"
    with pytest.raises(psycopg.errors.FeatureNotSupported, match="two-phase commit"):
        holdfast.messages("everything", proto_version=3, two_phase="on")


@pytest.mark.long
def test_wal2json_always_writes_valid_json(holdfast):
    record(holdfast, r"""
        CREATE SCHEMA "S"; CREATE TYPE "S".e AS ENUM ('x'); CREATE TABLE t (a "S".e, b text DEFAULT 'a"b', c bytea, d float8)
        SET bytea_output = escape""", r"""
        INSERT INTO t (c, d) VALUES ('abc', 'NaN'); SELECT pg_logical_emit_message(true, 'p', '\xff'::bytea)""", ["wal2json"])
    [line] = holdfast.lines("wal2json", {"include-default": 1, "numeric-data-types-as-string": 1})
    row, message = json.loads(line)["change"]
    assert (row["columntypes"][0], row["columndefaults"][1]) == ('"S".e', "'a\"b'::text")
    assert (row["columnvalues"], message["content"]) == ([None, 'a"b', "616263", "NaN"], "\ufffd")
