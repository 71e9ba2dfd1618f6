"""Row TTL: its options, and the job that deletes expired rows."""

import subprocess

import psycopg
import pytest

from harness import eventually, psql

OFTEN = "ttl_job_cron = '@every 1s'"
BY_COLUMN = f"ttl_expiration_expression = 'expires', {OFTEN}"
PAST, FUTURE = "now() - interval '1 hour'", "now() + interval '1 hour'"
AGE = "holdfast_row_ttl_oldest_expired_age_seconds"


@pytest.fixture
def db(database):
    with psycopg.connect(database, autocommit=True) as session:
        yield session


def column(session, query):
    return [row[0] for row in session.execute(query)]


def one(session, query):
    [value] = column(session, query)
    return value


def options(session, table):
    return one(session, f"SELECT reloptions FROM pg_class WHERE oid = '{table}'::regclass")


def schedules(session, oid, what="schedule_status"):
    return column(session, f"SELECT {what} FROM holdfast_schedules WHERE label LIKE 'row-level-ttl: % [{oid}]'")


def refused(session, code, text, statement):
    with pytest.raises(psycopg.Error) as caught:
        session.execute(statement)
    assert caught.value.sqlstate == code and text in str(caught.value), f"{statement}: {caught.value.sqlstate} {caught.value}"


def test_only_expired_rows_go_with_each_kind_of_key_and_index(db):
    tables = {
        "hidden": ("", "expires", None),
        "composite": (", PRIMARY KEY (name, id)", "expires", None),
        "by_time": (", PRIMARY KEY (created, id) USING HASH", "created + interval '1 month'", None),
        "indexed": (", PRIMARY KEY (id)", "expires", "(expires) WHERE expires IS NOT NULL"),
        "descending": ("", "expires", "(expires DESC) USING HASH"),
        "computed": ("", "to_timestamp(seconds)", "(to_timestamp(seconds))"),
        "with_enum": ("", "CASE WHEN kind = 'old' THEN created END", None),
    }
    db.execute("CREATE TYPE kind AS ENUM ('old', 'new')")
    for table, (key, expression, index) in tables.items():
        db.execute(f"CREATE TABLE {table} (id int, name text, expires timestamptz, created timestamptz, seconds bigint, kind kind{key})")
        db.execute(f"""
            INSERT INTO {table}
            SELECT id, id % 7, nullif(at, CASE WHEN id % 3 = 2 THEN at END), at - interval '1 month', extract(epoch FROM at),
                   CASE WHEN id % 3 = 0 THEN 'old' ELSE 'new' END::kind
            FROM (SELECT id, now() + CASE WHEN id % 3 = 0 THEN -5 - id ELSE 5 + id END * interval '1 day' AS at
                  FROM generate_series(1, 60) id) times""")
        if index:
            db.execute(f"CREATE INDEX ON {table} {index}")
        db.execute(f"""ALTER TABLE {table} SET (ttl_expiration_expression = $${expression}$$, {OFTEN},
                       ttl_select_batch_size = 7, ttl_delete_batch_size = 3)""")
    for table in tables:
        eventually(lambda table=table: one(db, f"SELECT count(*) FROM {table} WHERE id % 3 = 0") == 0)
        assert one(db, f"SELECT count(*) FROM {table}") == 40, table


@pytest.mark.long
def test_expire_after_has_a_hidden_column_that_each_write_renews(db):
    db.execute("CREATE TABLE t (id int PRIMARY KEY, v text); INSERT INTO t SELECT generate_series(1, 6), 'a'")
    storage = one(db, "SELECT relfilenode FROM pg_class WHERE relname = 't'")
    db.execute(f"ALTER TABLE t SET (ttl_expire_after = '2 days'::interval, {OFTEN}, ttl_pause)")
    assert one(db, "SELECT relfilenode FROM pg_class WHERE relname = 't'") == storage
    assert options(db, "t") == ["ttl=on", "ttl_expire_after=2 days", "ttl_job_cron=@every 1s", "ttl_pause=true"]
    db.execute("ALTER TABLE t ADD COLUMN w int; INSERT INTO t VALUES (7, 'b', 1); CREATE INDEX ON t (crdb_internal_expiration)")
    assert db.execute("SELECT *, t::text FROM t WHERE id = 7").fetchall() == [(7, "b", 1, "(7,b,1)")]
    live = "SELECT id FROM t WHERE crdb_internal_expiration > now() + interval '1 day' ORDER BY id"
    assert column(db, live) == [1, 2, 3, 4, 5, 6, 7]

    db.execute(f"UPDATE t SET crdb_internal_expiration = {PAST}")
    db.execute("CREATE VIEW stale AS SELECT id, v FROM t WHERE crdb_internal_expiration < now()")
    db.execute("UPDATE t SET v = 'c' WHERE id = 1")
    db.execute("INSERT INTO t VALUES (2) ON CONFLICT (id) DO UPDATE SET v = 'c'")
    db.execute("MERGE INTO t USING (VALUES (3)) s (id) ON t.id = s.id WHEN MATCHED THEN UPDATE SET v = 'c'")
    db.execute("UPDATE stale SET v = 'c' WHERE id = 4")
    assert column(db, live) == [1, 2, 3, 4]
    refused(db, "42703", "does not exist", "UPDATE stale SET crdb_internal_expiration = now()")
    db.execute("ALTER TABLE t RESET (ttl_pause)")
    eventually(lambda: column(db, "SELECT id FROM t ORDER BY id") == [1, 2, 3, 4])

    refused(db, "42P16", "belongs to row TTL", "ALTER TABLE t DROP COLUMN crdb_internal_expiration")
    refused(db, "42701", "already exists", "ALTER TABLE t ADD COLUMN crdb_internal_expiration int")
    refused(db, "2BP01", "view stale", "ALTER TABLE t RESET (ttl)")
    db.execute("CREATE TABLE copy (LIKE t INCLUDING ALL); DROP VIEW stale; ALTER TABLE t RESET (ttl)")
    for table in ("t", "copy"):
        assert options(db, table) is None
        refused(db, "42703", "does not exist", f"SELECT crdb_internal_expiration FROM {table}")


@pytest.mark.long
def test_foreign_keys_and_triggers_work_and_no_row_stops_the_others(db, database):
    db.execute(f"""
        CREATE TABLE t (id int PRIMARY KEY, expires timestamptz);
        CREATE TABLE follows (id int REFERENCES t ON DELETE CASCADE);
        CREATE TABLE holds (id int REFERENCES t);
        CREATE TABLE gone (id int);
        CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN INSERT INTO gone VALUES (OLD.id); RETURN OLD; END $$;
        CREATE TRIGGER note AFTER DELETE ON t FOR EACH ROW EXECUTE FUNCTION note();
        INSERT INTO t SELECT generate_series(1, 20), {PAST};
        INSERT INTO follows SELECT id FROM t;
        INSERT INTO holds VALUES (5)""")
    oid = one(db, "SELECT 't'::regclass::oid")
    db.execute(f"ALTER TABLE t SET ({BY_COLUMN}, ttl_pause = true)")
    with psycopg.connect(database) as locker:
        locker.execute("SELECT FROM t WHERE id = 9 FOR UPDATE")
        db.execute("ALTER TABLE t RESET (ttl_pause)")
        eventually(lambda: column(db, "SELECT id FROM t ORDER BY id") == [5, 9])
    eventually(lambda: column(db, "SELECT id FROM t") == [5])
    assert column(db, "SELECT id FROM follows") == [5]
    assert column(db, "SELECT id FROM gone ORDER BY id") == [n for n in range(1, 21) if n != 5]
    eventually(lambda: "holds_id_fkey" in (schedules(db, oid, "state")[0] or ""))


@pytest.mark.long
def test_a_row_that_is_prolonged_after_the_search_survives(db):
    db.execute(f"CREATE TABLE t AS SELECT generate_series(1, 6) AS id, {PAST} AS expires; ALTER TABLE t ADD PRIMARY KEY (id)")
    db.execute(f"ALTER TABLE t SET ({BY_COLUMN}, ttl_delete_rate_limit = 2)")
    eventually(lambda: one(db, "SELECT count(*) FROM t") < 6)
    prolonged = column(db, f"UPDATE t SET expires = {FUTURE} WHERE id = 5 RETURNING id")
    eventually(lambda: column(db, "SELECT id FROM t WHERE id <> 5") == [])
    assert column(db, "SELECT id FROM t") == prolonged


@pytest.mark.long
def test_partitions_expire_by_the_ttl_of_their_table(db):
    db.execute(f"""
        CREATE TABLE t (id int, expires timestamptz) PARTITION BY RANGE (id) WITH ({BY_COLUMN});
        CREATE TABLE low PARTITION OF t FOR VALUES FROM (0) TO (10);
        CREATE TABLE high (expires timestamptz, id int);
        ALTER TABLE t ATTACH PARTITION high DEFAULT;
        CREATE TABLE parent (id int, expires timestamptz) WITH ({BY_COLUMN});
        CREATE TABLE child () INHERITS (parent)""")
    db.execute(f"INSERT INTO t VALUES (1, {PAST}), (2, {FUTURE}), (11, {PAST}), (12, NULL)")
    db.execute(f"INSERT INTO child VALUES (1, {PAST}); INSERT INTO parent VALUES (2, {PAST})")
    eventually(lambda: column(db, "SELECT id FROM t ORDER BY id") == [2, 12])
    eventually(lambda: column(db, "SELECT id FROM parent") == [1])
    refused(db, "0A000", "partitions or inheritance", "ALTER TABLE t SET (ttl_expire_after = '1 day')")


@pytest.mark.long
def test_the_schedule_exists_exactly_while_the_table_has_a_ttl(db):
    db.execute("CREATE SCHEMA s; CREATE TABLE s.t (expires timestamptz)")
    oid = one(db, "SELECT 's.t'::regclass::oid")
    db.execute("BEGIN; ALTER TABLE s.t SET (ttl_expiration_expression = 'expires'); ROLLBACK")
    assert schedules(db, oid) == []
    db.execute("ALTER TABLE s.t SET (ttl_expiration_expression = 'expires')")
    assert schedules(db, oid, "recurrence") == ["@hourly"] and schedules(db, oid) == ["ACTIVE"]
    db.execute("ALTER TABLE s.t RENAME TO u; ALTER TABLE s.u SET (ttl_pause = 'on', ttl_job_cron = '@daily')")
    assert schedules(db, oid, "(label, recurrence, schedule_status)::text") == [f'("row-level-ttl: u [{oid}]",@daily,PAUSED)']
    [number] = schedules(db, oid, "id")
    assert number in column(db, "SHOW SCHEDULES") and number not in column(db, "SHOW SCHEDULES FOR BACKUP")
    refused(db, "2BP01", "belongs to a table", f"DROP SCHEDULE {number}")
    db.execute("ALTER TABLE s.u SET (ttl = off)")
    assert schedules(db, oid) == []
    db.execute("ALTER TABLE s.u SET (ttl_expire_after = '1 day')")
    assert schedules(db, oid) == ["ACTIVE"]
    db.execute("DROP SCHEMA s CASCADE")
    assert schedules(db, oid) == []


@pytest.mark.long
def test_the_expression_follows_its_columns(db):
    db.execute("""CREATE TABLE t (created timestamptz, days int)
                  WITH (ttl_expiration_expression = $$created + days * interval '1 day'$$)""")
    db.execute("ALTER TABLE t RENAME created TO \"Made\"; ALTER TABLE t ALTER days TYPE bigint")
    assert '("Made" + ' in options(db, "t")[1]
    refused(db, "42804", "must be of type", 'ALTER TABLE t ALTER "Made" TYPE timestamp')
    refused(db, "2BP01", "ttl_expiration_expression", "ALTER TABLE t DROP days")
    db.execute("ALTER TABLE t DROP days CASCADE")
    assert options(db, "t") is None


@pytest.mark.long
def test_bad_options_are_refused(db):
    db.execute("""CREATE TABLE t (expires timestamptz, plain timestamp); CREATE VIEW v AS SELECT * FROM t;
                  CREATE FUNCTION own(timestamptz) RETURNS timestamptz IMMUTABLE LANGUAGE plpgsql AS 'BEGIN RETURN $1; END'""")
    after = "ttl_expire_after = '1 day'"
    for code, text, given in [
        ("22023", "must be set", "ttl = on"),
        ("22023", "must be set", "ttl_pause = true"),
        ("22023", "interval option", "ttl_expire_after = 'soon'"),
        ("22023", "out of bounds", "ttl_expire_after = '-1 day'"),
        ("22008", "out of range", "ttl_expire_after = '1000000 years'"),
        ("22023", "ttl_job_cron", f"{after}, ttl_job_cron = 'often'"),
        ("22023", "boolean option", f"{after}, ttl_pause = 'perhaps'"),
        ("22023", "out of bounds", f"{after}, ttl_delete_batch_size = 0"),
        ("22023", "integer option", f"{after}, ttl_delete_rate_limit = 1.5"),
        ("22023", "unrecognized parameter", "ttl_expires_after = '1 day'"),
        ("42703", "does not exist", "ttl_expiration_expression = 'missing'"),
        ("42601", "syntax error", "ttl_expiration_expression = 'expires); DROP TABLE t; --'"),
        ("42804", "AT TIME ZONE", "ttl_expiration_expression = 'plain'"),
        ("42P17", "only on the columns", "ttl_expiration_expression = 'least(expires, now())'"),
        ("0A000", "user-defined", "ttl_expiration_expression = 'own(expires)'"),
    ]:
        refused(db, code, text, f"ALTER TABLE t SET ({given})")
    refused(db, "42809", "not a table", f"ALTER VIEW v SET ({after})")
    refused(db, "0A000", "temporary", f"CREATE TEMPORARY TABLE u (a int) WITH ({after})")
    refused(db, "0A000", "rowid", f"CREATE TABLE u (rowid int) WITH ({after})")
    db.execute(f"CREATE TABLE u WITH ({after}) AS SELECT 1 AS a")
    assert one(db, "SELECT crdb_internal_expiration > now() FROM u")
    refused(db, "22023", "RESET (ttl)", "ALTER TABLE u RESET (ttl_expire_after)")


@pytest.mark.long
def test_a_dump_has_the_options_and_the_times(db, database):
    db.execute("""
        CREATE TABLE a (id int) WITH (ttl_expire_after = '1 day', ttl_job_cron = '0 3 * * *');
        ALTER TABLE a ADD COLUMN v text; CREATE INDEX ON a (crdb_internal_expiration);
        INSERT INTO a (id, v, crdb_internal_expiration) VALUES (1, 'x', '2999-01-01 00:00+00');
        CREATE TABLE b (created timestamp) WITH (ttl_expiration_expression = $$(created AT TIME ZONE 'UTC') + '1 day'$$)""")
    before = [options(db, "a"), options(db, "b")]
    dump = subprocess.run(["pg_dump", database], capture_output=True, text=True, timeout=120, check=True).stdout
    db.execute("DROP TABLE a, b")
    psql(database, stdin=dump)
    assert [options(db, "a"), options(db, "b")] == before
    assert db.execute("SELECT *, crdb_internal_expiration = '2999-01-01 00:00+00' FROM a").fetchall() == [(1, "x", True)]


@pytest.mark.long
def test_the_age_of_the_oldest_row_and_a_restored_table(start, tmp_path):
    node = start(flags=["--external-io-dir", str(tmp_path / "external")])
    with psycopg.connect(node.url(), autocommit=True) as db:
        db.execute(f"CREATE TABLE t (expires timestamptz) WITH ({BY_COLUMN}, ttl_pause); INSERT INTO t VALUES ({PAST}), ({FUTURE})")
        eventually(lambda: 3600 <= node.metrics()[AGE] < 4000)
        assert node.metrics()["holdfast_row_ttl_tables"] == 1
        db.execute("ALTER TABLE t SET (ttl_job_cron = '@yearly', ttl_pause = false)")
        db.execute("BACKUP TABLE t INTO 'nodelocal://1/b'")
        db.execute("DROP TABLE t")
        eventually(lambda: node.metrics()["holdfast_row_ttl_tables"] == node.metrics()[AGE] == 0)
        said = psql(node.url(), "-c", "RESTORE TABLE t FROM LATEST IN 'nodelocal://1/b'", check=False)
        assert "row TTL of table holdfast.public.t is paused" in said and "ttl_pause=true" in options(db, "t")
        eventually(lambda: node.metrics()[AGE] >= 3600)
        db.execute(f"ALTER TABLE t SET ({OFTEN}, ttl_pause = false)")
        eventually(lambda: node.metrics()[AGE] == 0)
        assert one(db, "SELECT count(*) FROM t") == node.metrics()['holdfast_row_ttl_rows_total{result="deleted"}'] == 1


@pytest.mark.long
def test_options_from_before_the_upgrade_have_no_effect(recorded):
    node = recorded("held_at_5/693366a")
    assert psql(node.url(), "-c", "SELECT reloptions FROM pg_class WHERE relname = 'expiring'", "-c", "SHOW SCHEDULES") == "\n"


@pytest.mark.long
def test_the_job_runs_as_the_owner_and_sees_rows_that_a_policy_hides(urls):
    psql(urls[1], "-c", f"""
        CREATE ROLE keeper NOLOGIN;
        CREATE TABLE t (expires timestamptz) WITH ({BY_COLUMN}, ttl_pause);
        CREATE TABLE gone (who text);
        CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN INSERT INTO gone VALUES (current_user); RETURN OLD; END $$;
        CREATE TRIGGER note BEFORE DELETE ON t FOR EACH ROW EXECUTE FUNCTION note();
        CREATE POLICY live ON t USING (expires > now());
        ALTER TABLE t ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY, OWNER TO keeper;
        GRANT INSERT ON gone TO keeper;
        INSERT INTO t VALUES ({PAST}), ({FUTURE})""", "-c", "ALTER TABLE t RESET (ttl_pause)")
    eventually(lambda: psql(urls[2], "-c", "SELECT who, (SELECT count(*) FROM t) FROM gone") == "keeper|1\n")


@pytest.mark.long
def test_another_node_continues_the_job_of_a_lost_one(cluster):
    nodes = cluster(3)
    nodes.await_replicas()
    psql(nodes[0].url(), "-c", f"""CREATE TABLE t WITH ({BY_COLUMN}, ttl_delete_rate_limit = 1)
                                   AS SELECT {PAST} AS expires FROM generate_series(1, 300)""")

    def working():
        return [node for node in nodes if node.metrics()['holdfast_row_ttl_rows_total{result="deleted"}'] > 0]

    eventually(lambda: working() and all(node.metrics()[AGE] >= 3600 for node in nodes))
    lost = working()[0]
    lost.kill()
    url = next(node for node in nodes if node is not lost).url()
    eventually(lambda: psql(url, "-c", "ALTER TABLE t RESET (ttl_delete_rate_limit)", check=False) == "")
    eventually(lambda: psql(url, "-c", "SELECT count(*) FROM t", check=False) == "0\n")
