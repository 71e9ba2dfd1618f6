"""A DELETE of a range of keys leaves the rows at their leaseholder (docs/internals/long-statements.md)."""

import psycopg
import pytest

from harness import holdfast

pytestmark = pytest.mark.usefixtures("reads_at_leaseholders")

TABLES = """
    CREATE TABLE t (id int PRIMARY KEY, code int UNIQUE, name text, open bool, tags int[], extra int, kept bool, wide text);
    CREATE INDEX ON t (lower(name)) INCLUDE (extra) WHERE open;
    CREATE INDEX ON t USING gin (tags);
    CREATE TABLE child (code int REFERENCES t (code) ON DELETE CASCADE);
    INSERT INTO t SELECT i, -i, 'N' || i, i % 2 = 0, ARRAY[i, 0], i, i % 10 = 0, repeat(md5(i::text), 300) FROM generate_series(1, 400) i;
    INSERT INTO child VALUES (-1), (-10), (-399)
"""


def test_only_keys_travel_and_all_index_entries_go(trio, urls):
    def check():
        status, said = holdfast("debug", "check", "--rpc-addr", trio[0].rpc_addr, *trio[0].certs.flags)
        assert status == 0, said

    def received():
        return trio[1].metrics()["holdfast_rpc_received_bytes_total"]

    with psycopg.connect(urls[1], autocommit=True) as session:
        session.execute(TABLES)
        # The check waits until the gateway's own replica has the rows.
        check()
        with session.transaction():
            session.execute("UPDATE t SET name = 'own' WHERE id = 2")
            before = received()
            assert session.execute("DELETE FROM t WHERE id BETWEEN 101 AND 300 AND NOT kept").rowcount == 180
            assert received() - before < 180 * 9_600 / 5
            assert session.execute("DELETE FROM t WHERE id <= 100 AND NOT kept").rowcount == 90
        assert session.execute("SELECT code FROM child ORDER BY 1").fetchall() == [(-399,), (-10,)]
        assert session.execute("DELETE FROM t WHERE id > 399 RETURNING length(wide)").fetchall() == [(9_600,)]
        assert session.execute("SELECT count(*) FROM t WHERE tags @> '{0}'").fetchone() == (129,)
        check()


def test_triggers_and_foreign_keys_see_the_values(database):
    with psycopg.connect(database, autocommit=True) as session:
        session.execute(TABLES)
        session.execute("CREATE TABLE strict (code int REFERENCES t (code)); INSERT INTO strict VALUES (-50)")
        with pytest.raises(psycopg.errors.ForeignKeyViolation, match=r"\(code\)=\(-50\)"):
            session.execute("DELETE FROM t WHERE id < 100")
        session.execute("""
            CREATE TABLE seen (n bigint);
            CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN INSERT INTO seen SELECT count(wide) FROM gone; RETURN NULL; END';
            CREATE TRIGGER note AFTER DELETE ON t REFERENCING OLD TABLE AS gone EXECUTE FUNCTION note();
            DELETE FROM t WHERE id < 6""")
        assert session.execute("TABLE seen").fetchall() == [(5,)]


def test_a_long_range_locks_its_table_instead_of_further_rows(start):
    node = start(env={"HOLDFAST_TEST_DISPOSABLE_NODE": "1", "HOLDFAST_TEST_THRESHOLDS": "contention.range_scan_row_locks=100"})
    node.sql("CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t SELECT generate_series(1, 9000)")
    modes = "SELECT mode FROM pg_locks WHERE locktype = 'relation' AND relation = 't'::regclass"
    with psycopg.connect(node.url()) as session:
        assert session.execute("DELETE FROM t WHERE id <= 50").rowcount == 50
        assert ("ExclusiveLock",) not in session.execute(modes).fetchall()
        assert session.execute("DELETE FROM t WHERE id <= 8000").rowcount == 7950
        assert ("ExclusiveLock",) in session.execute(modes).fetchall()
        session.commit()
        assert session.execute("SELECT count(*) FROM t").fetchone() == (1000,)
