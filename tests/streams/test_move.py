"""`holdfast move`, with a real PostgreSQL as the source."""

import itertools
import os
import re
import subprocess
import urllib.parse

import pytest

from docs.manual import blocks
from harness import default_binary, eventually
from harness.postgres import postgres_18
from schema.load import load
from streams.database import Database
from streams.move import Move

ORDERS = "CREATE TABLE orders (id serial PRIMARY KEY, n int); INSERT INTO orders (n) VALUES (0);"
SHOP = ORDERS + r"""
    CREATE ROLE readers; CREATE ROLE ann LOGIN PASSWORD 'hush' IN ROLE readers; CREATE ROLE bob NOINHERIT IN ROLE readers;
    GRANT ALL ON orders TO readers; REVOKE TRUNCATE ON orders FROM readers; REVOKE TEMPORARY ON DATABASE shop FROM PUBLIC;
    ALTER DATABASE shop SET work_mem = '8MB'; ALTER ROLE ann IN DATABASE shop SET lock_timeout = '3s'; COMMENT ON DATABASE shop IS 'ours';
    ALTER TABLE orders ADD CONSTRAINT positive CHECK (n > 0) NOT VALID; COMMENT ON CONSTRAINT positive ON orders IS 'from now on';
    CREATE STATISTICS pairs ON id, n FROM orders; CREATE STATISTICS refused ON id, (n * random()) FROM orders;
    CREATE EXTENSION citext; CREATE EXTENSION hstore; CREATE TYPE mood AS ENUM ('sad', 'glad'); CREATE SCHEMA "Odd ' one";
    CREATE TABLE "Odd ' one"."a;b" (id int GENERATED ALWAYS AS IDENTITY PRIMARY KEY, "select" text, at timestamptz, span interval, f float8,
        b bytea, j jsonb, m mood[], about regclass, c citext, h hstore, padded char(4), price money, r tstzrange, ip inet, x xml,
        words tsvector GENERATED ALWAYS AS (to_tsvector('english', "select")) STORED);
    CREATE INDEX ON "Odd ' one"."a;b" USING hash ("select");
    INSERT INTO "Odd ' one"."a;b" VALUES (DEFAULT, E'Teas\n\\', now(), '1 mon -2 s', 0.1::float8 + 0.2, '\x00ff', '{"a": 1.50}', '{sad}',
        'orders', 'Zoé', 'a=>1', 'x', 1234.5, '[2020-01-01,)', '10.0.0.1', '<a/>');
    CREATE TABLE log (line text); CREATE TABLE errors (code int) INHERITS (log); ALTER TABLE errors ALTER line SET NOT NULL;
    INSERT INTO log VALUES ('a'), ('a'); INSERT INTO errors VALUES ('b', 1); CREATE TABLE nothing (); INSERT INTO nothing DEFAULT VALUES;
    CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql AS $$BEGIN INSERT INTO log VALUES (TG_TABLE_NAME); RETURN NULL; END$$;
    CREATE TRIGGER note AFTER INSERT ON orders FOR EACH ROW EXECUTE FUNCTION note();
    CREATE TABLE items (id int PRIMARY KEY, of_order int REFERENCES orders) PARTITION BY RANGE (id);
    CREATE TABLE items_1 PARTITION OF items DEFAULT; INSERT INTO items VALUES (1, 1);
    CREATE UNLOGGED TABLE cache (id serial PRIMARY KEY, twice int GENERATED ALWAYS AS (id * 2) STORED);
    CREATE TRIGGER note AFTER INSERT OR DELETE ON cache FOR EACH ROW EXECUTE FUNCTION note();
    ALTER TABLE orders ENABLE ALWAYS TRIGGER note; ALTER TABLE cache ENABLE ALWAYS TRIGGER note;
    CREATE TRIGGER "Echo" AFTER INSERT ON orders FOR EACH ROW EXECUTE FUNCTION note(); ALTER TABLE orders ENABLE REPLICA TRIGGER "Echo";
    CREATE MATERIALIZED VIEW totals AS SELECT sum(n) FROM orders; CREATE MATERIALIZED VIEW doubled AS SELECT 2 * sum FROM totals;
    CREATE MATERIALIZED VIEW unused AS SELECT 1 WITH NO DATA; CREATE SEQUENCE down INCREMENT -1;
    SELECT lo_from_bytea(5000, convert_to(repeat('large', 300000), 'UTF8')), lo_create(5001), lo_create(5002);
    ALTER LARGE OBJECT 5000 OWNER TO ann; GRANT SELECT ON LARGE OBJECT 5000 TO readers; COMMENT ON LARGE OBJECT 5000 IS 'a scan';
"""
OF_VERSION_18 = """
    CREATE TABLE old_name (id uuid PRIMARY KEY DEFAULT uuidv7(), n int NOT NULL, twice int GENERATED ALWAYS AS (2 * n), note text);
    ALTER TABLE old_name RENAME TO newer; INSERT INTO newer (n) VALUES (1); ALTER TABLE newer ADD NOT NULL note NOT VALID;
"""
WRITES = """
    INSERT INTO orders (n) VALUES (5); INSERT INTO cache DEFAULT VALUES; UPDATE log SET line = line || '.';
    SELECT lo_unlink(max(oid)), lo_put(5000, max(oid)::int, 'x') FROM pg_largeobject_metadata;
    REFRESH MATERIALIZED VIEW totals; REFRESH MATERIALIZED VIEW doubled;
"""
SAME = [
    "TABLE orders", "TABLE log", "TABLE cache", "TABLE items", "TABLE doubled", "SELECT last_value, is_called FROM down",
    "SELECT matviewname, ispopulated FROM pg_matviews",
    "SELECT oid, md5(lo_get(oid)), lomowner::regrole::text, lomacl::text, obj_description(oid, 'pg_largeobject') FROM pg_largeobject_metadata",
    "SELECT rolname, rolpassword, pg_has_role(oid, 'readers', 'USAGE') AND NOT rolsuper FROM pg_authid WHERE rolname IN ('app', 'ann')",
    "SELECT convalidated, obj_description(oid, 'pg_constraint') FROM pg_constraint WHERE conname = 'positive'",
    "SELECT attnotnull FROM pg_attribute WHERE attrelid = 'errors'::regclass AND attname = 'line'",
    "SELECT datdba::regrole::text, shobj_description(oid, 'pg_database') FROM pg_database WHERE datname = current_database()",
    "SELECT current_setting(name) FROM unnest('{work_mem,TimeZone,transaction_isolation}'::text[]) name",
    "SELECT setconfig FROM pg_db_role_setting WHERE setrole = 'ann'::regrole",
]


@pytest.fixture
def move(postgres, one_node):
    move = Move(postgres, one_node)
    move.source.run(ORDERS)
    return move


def assert_same(move):
    for query in SAME:
        assert move.target.rows(f"({query}) q") == move.source.rows(f"({query}) q"), query


def test_the_commands_of_the_page_move_in_and_back(move):
    commands = "".join(block.text + "\n" for block in blocks("start/moving-without-downtime.md") if block.language == "sh")
    environment = {**os.environ, "HOLDFAST_MOVE_SOURCE": move.source.url, "HOLDFAST_MOVE_TARGET": move.target.url}
    writers = [move.source] * 3 + [move.target, move.source]
    for command, writer in zip(re.findall(r"(?m)^holdfast (.*)", commands), writers, strict=True):
        subprocess.run([default_binary(), *command.split()], env=environment, check=True, timeout=120)
        writer.run("INSERT INTO orders DEFAULT VALUES")
    assert (len(move.source.rows("orders")), len(move.target.rows("orders")), move.leftovers()) == (6, 5, [])


@pytest.mark.long
@pytest.mark.parametrize("version", [15, 18])
def test_all_parts_of_a_database_move_in_and_back(start_postgres, three_nodes, version):
    postgres = start_postgres(programs=postgres_18() if version == 18 else None, timezone="Asia/Tokyo")
    move = Move(postgres, three_nodes, "TEMPLATE template0 " + ("LOCALE_PROVIDER builtin BUILTIN_LOCALE 'C.UTF-8'" if version == 18 else "ENCODING LATIN1"))
    move.source.run(SHOP + (OF_VERSION_18 if version == 18 else ""))
    warnings = move.run("check")
    assert all(text in warnings for text in ("public.log has no key", "public.cache is unlogged", "large objects", "public.refused"))
    assert "public.pairs" not in warnings
    move.run("start")
    move.source.run(WRITES)
    move.run("start")
    move.run("verify")
    move.run("finish --way-back")
    assert_same(move)

    move.target.run(WRITES)
    if version == 18:
        move.target.run("INSERT INTO newer (n, note) VALUES (2, '')")
    # MV4: it must not bring the old rows, objects and sequences back.
    move.run("finish --way-back")
    assert len(move.target.rows("cache")) == 2
    move.run("verify")
    move.run("back")
    assert_same(move)
    modes = "(SELECT tgenabled FROM pg_trigger WHERE NOT tgisinternal) t"
    assert move.source.rows(modes) == move.target.rows(modes) == [("A",), ("A",), ("R",)]
    if version == 18:
        recent = "now() - uuid_extract_timestamp(id) BETWEEN '0' AND '1 hour'"
        assert move.source.run(f"SELECT twice, uuid_extract_version(id), {recent} FROM newer ORDER BY id") == [(2, 7, True), (4, 7, True)]
    move.source.run("INSERT INTO orders (n) VALUES (1); INSERT INTO cache DEFAULT VALUES")
    move.run("back")
    assert len(move.source.rows("cache")) == 3 and move.leftovers() == []


def test_mv1_all_problems_are_listed_before_anything_is_copied(move, one_node):
    move.source.run("""CREATE RULE quiet AS ON DELETE TO orders DO INSTEAD NOTHING; CREATE FOREIGN DATA WRAPPER far OPTIONS (password 'hush');
                       CREATE FUNCTION lost() RETURNS xml[] LANGUAGE sql AS $$SELECT xpath('/a', '<a/>')$$""")
    databases = one_node.rows("pg_database")
    output = move.run("check", 3)
    assert all(text in output for text in ("refuses CREATE RULE quiet", "refuses CREATE FOREIGN DATA WRAPPER far", "line 1 of public.lost() fails"))
    assert one_node.rows("pg_database") == databases
    assert "refuses CREATE RULE quiet" in move.run("start", 3)
    assert move.target.run("SELECT to_regclass('orders'), to_regrole('app')") == [(None, None)] and move.leftovers() == []
    assert "left out CREATE RULE quiet" in move.run("start --skip-refused")
    move.run("stop")
    assert move.target.rows("orders") == move.source.rows("orders") == [(1, 0)] and move.leftovers() == []
    assert "was stopped" in move.run("finish", 1)


@pytest.mark.long
def test_mv8_a_role_with_more_rights_in_the_target_is_merged_only_on_request(move, one_node):
    one_node.run("""CREATE ROLE admin SUPERUSER; CREATE ROLE chief SUPERUSER; CREATE ROLE unused SUPERUSER;
                    CREATE ROLE staff IN ROLE pg_read_all_data; CREATE ROLE same CREATEDB""")
    move.source.run("""CREATE ROLE admin; CREATE ROLE chief; CREATE ROLE unused; CREATE ROLE staff; CREATE ROLE same CREATEDB;
                       CREATE ROLE ann IN ROLE admin, staff, same; ALTER TABLE orders OWNER TO chief""")
    for step in ("check", "start --skip-refused"):
        output = move.run(step, 3)
        assert re.findall(r'problem: role "(\w+)" has more rights', output) == ["admin", "chief", "staff"]
        assert '(membership in "pg_read_all_data"), which pass to its member "ann"' in output
    assert move.target.run("SELECT to_regrole('ann')") == [(None,)]
    move.source.run("ALTER ROLE admin RENAME TO old_admin")
    assert 'warning: role "chief" has more rights' in move.run("start --merge-role chief --merge-role staff")
    assert move.target.run("SELECT pg_has_role('ann', 'admin', 'member'), pg_has_role('ann', 'staff', 'member')") == [(False, True)]
    move.run("stop")


@pytest.mark.long
@pytest.mark.parametrize("version", [15, 18])
@pytest.mark.parametrize("name", ["user=nobody", "it's a\\b=c"])
def test_the_name_of_the_source_is_no_connection_string(start_postgres, one_node, version, name):
    postgres = start_postgres(programs=postgres_18() if version == 18 else None)
    move = Move(postgres, one_node)
    move.source.run(ORDERS)
    postgres.run(f'ALTER DATABASE shop RENAME TO "{name}"')
    move.flags["--source"] = move.flags["--source"].replace("/shop", "/" + urllib.parse.quote(name))
    for step in ("check", "start", "finish"):
        move.run(step)
    assert move.target.rows("orders") == [(1, 0)]


@pytest.mark.long
def test_wrong_servers_and_arguments_are_named(start_postgres, one_node, tmp_path):
    move = Move(start_postgres(wal_level="replica"), one_node)
    move.source.run("CREATE TABLE t (n int, id int GENERATED ALWAYS AS (n + 1) STORED PRIMARY KEY)")
    one_node.run("CREATE DATABASE new_shop")
    move.target.run("CREATE TABLE taken ()")
    flags = move.flags
    output = move.run(f"check --stream-url={flags['--source'].replace('hush', 'hushed')}", 3)
    assert all(text in output for text in ("wal_level", "public.taken", "without generated columns", "password authentication failed"))
    assert "no move to this database" in move.run("verify", 1)
    for wrong, text in [({"--source": move.target.url}, "must be a database of PostgreSQL"), ({"--target": move.source.url}, "of Holdfast"),
                        ({"--source": "password=a hush=b"}, "not a valid connection string"), ({"--pg-bin": tmp_path}, "Install pg_dumpall 15")]:
        move.flags = flags | wrong
        assert text in move.run("check", 1)


@pytest.mark.long
def test_mv6_verify_finds_differences_but_no_changes_on_their_way(move):
    move.source.run("CREATE TABLE changed AS SELECT 1 AS n; CREATE TABLE doubled AS SELECT 1 AS n")
    move.run("start")
    with move.source.connect() as session, load(1, lambda *_: session.execute("UPDATE orders SET n = n + 1 FROM pg_sleep(0.005)")):
        move.run("verify")
        move.target.run("UPDATE changed SET n = 2; INSERT INTO doubled VALUES (1), (1)")
        move.source.run("CREATE TABLE missing ()")
        assert re.findall(r"DIFFERENT public.(\w+)", move.run("verify", 3)) == ["changed", "doubled", "missing"]


@pytest.mark.long
def test_mv3_finish_refuses_to_lose_changes(move, postgres):
    move.run("start")
    with move.source.connect() as session, load(1, lambda *_: session.execute("INSERT INTO orders (n) SELECT 1 FROM pg_sleep(0.01)")):
        assert "still writes to the source" in move.run("finish --way-back", 1)
    move.source.run("CREATE TABLE later (id int PRIMARY KEY)")
    assert "schema of the source has changed" in move.run("finish", 1)
    move.target.run("CREATE TABLE later (id int PRIMARY KEY)")
    move.source.run("INSERT INTO later VALUES (1)")
    move.target.run(re.search(r"ALTER SUBSCRIPTION \w+ REFRESH PUBLICATION", move.run("finish --allow-schema-change", 1))[0])
    move.run("start")
    assert "way back" in move.run("finish --allow-schema-change --way-back --way-back-url=hush", 1)
    move.source.run("INSERT INTO later VALUES (2)")
    move.run("finish --allow-schema-change --way-back")
    with move.target.connect() as session, load(1, lambda *_: session.execute("INSERT INTO orders (n) SELECT 1 FROM pg_sleep(0.01)")):
        assert "still writes to the target" in move.run("back", 1)
        move.run("verify")
    move.run("stop")
    assert "no way back" in move.run("back", 1)
    assert move.target.rows("later") == [(1,), (2,)] and move.leftovers() == []
    move.flags["--source"] = postgres.url
    assert "another source" in move.run("stop", 1)


@pytest.mark.long
def test_mv7_a_switch_notices_rows_that_ddl_has_changed(move):
    move.run("start")
    for step, sender, receiver, change in [("finish --way-back", move.source, move.target, "ALTER n TYPE int USING n + 100"),
                                           ("back", move.target, move.source, "ADD paid bool DEFAULT true")]:
        sender.run(f"ALTER TABLE orders {change}")
        assert "DIFFERENT public.orders" in move.run(step, 3)
        receiver.run(f"ALTER TABLE orders {change}")
        move.run(step)
    assert move.source.rows("orders") == move.target.rows("orders") == [(1, 100, True)]


@pytest.mark.long
def test_mv2_mv5_each_step_is_killed_later_and_later_until_it_succeeds(postgres, one_node):
    move = Move(postgres, one_node)
    move.source.run(SHOP)
    for step, writer in [("check", None), ("start", move.source), ("finish --way-back", move.target), ("back", None)]:
        for attempt in itertools.count():
            with move.launch(step) as process:
                try:
                    output, _ = process.communicate(timeout=0.1 * 1.2**attempt)
                except subprocess.TimeoutExpired:
                    process.kill()
                    continue
            assert process.returncode == 0, output
            break
        if writer:
            writer.run(WRITES)
    assert_same(move)
    assert len(move.source.rows("orders")) == 3 and move.leftovers() == []


@pytest.mark.long
@pytest.mark.parametrize("version", [15, 18])
def test_the_owner_of_the_source_needs_no_superuser(start_postgres, one_node, version):
    move = Move(start_postgres(programs=postgres_18() if version == 18 else None), one_node)
    move.source.run("ALTER ROLE app NOSUPERUSER CREATEROLE REPLICATION; CREATE TABLE of_another (); GRANT SELECT ON of_another TO app")
    move.source.run(f"SET ROLE app; CREATE ROLE ann; {ORDERS} CREATE TABLE old_orders () INHERITS (orders); SELECT lo_from_bytea(5000, 'a')")
    assert "of_another cannot be locked" in move.run("check", 3)
    move.source.run("DROP TABLE of_another;" + ("GRANT pg_create_subscription TO app" if version == 18 else ""))
    assert "may not read passwords" in move.run("start")
    move.source.run("INSERT INTO old_orders (n) VALUES (1)")
    move.run("verify")
    if version == 15:
        assert "must be superuser" in move.run("finish --way-back", 1)
    move.run("finish")
    assert move.target.rows("orders") == [(1, 0), (2, 1)] and move.leftovers() == []


@pytest.mark.long
def test_a_secure_cluster_takes_the_roles_with_their_passwords(postgres, start, certs):
    node = start(certs=certs, flags=["--allowed-destinations", postgres.servers[0].sql_addr])
    move = Move(postgres, Database([node], "holdfast"))
    move.source.run(SHOP)
    move.flags["--target"] = node.url("new_shop")
    node.sql("CREATE USER way_back SUPERUSER PASSWORD 'hush'")
    for step in ("check", "start", "verify", f"finish --way-back --way-back-url=postgres://way_back:hush@{node.sql_addr}/new_shop?sslmode=require"):
        move.run(step)
    node.sql("UPDATE orders SET n = 7", dbname="new_shop", user="ann", password="hush", sslcert="", sslkey="")
    eventually(lambda: move.source.rows("orders") == [(1, 7)])
    move.run("back")
    assert "hush" not in node.log.read_text()


@pytest.mark.long
def test_the_sequence_of_a_renamed_table_moves_and_a_missing_one_is_found_before_the_pause(move):
    move.source.run("""CREATE TABLE bill (id int GENERATED ALWAYS AS IDENTITY PRIMARY KEY); ALTER TABLE bill RENAME TO invoice;
        INSERT INTO invoice DEFAULT VALUES""")
    move.run("start")
    move.target.run("ALTER SEQUENCE bill_id_seq RENAME TO other")
    said = move.run("finish", 1)
    assert "lacks these sequences: public.bill_id_seq" in said and "waiting for the last change" not in said
    move.target.run("ALTER SEQUENCE other RENAME TO bill_id_seq")
    move.run("finish")
    move.target.run("INSERT INTO invoice DEFAULT VALUES")
    assert move.target.rows("invoice") == [(1,), (2,)]
