"""Writers on all nodes compete for rows in several ranges. Whatever their order is, the invariants hold afterwards."""

import random
from concurrent.futures import ThreadPoolExecutor

import psycopg
import pytest
from psycopg import errors

from harness import eventually, holdfast, psql

SESSIONS, ROUNDS = 6, 10


def race(urls, step, refusals=()):
    """Calls `step(connection, random)` in each session and round. Returns the results of the calls that succeeded."""
    seed = random.randrange(2**32)
    print("seed", seed)

    def session(number):
        results, draw = [], random.Random(seed + number)
        with psycopg.connect(urls[number % len(urls)], autocommit=True) as c:
            for _ in range(ROUNDS):
                try:
                    results.append(step(c, draw))
                except (errors.SerializationFailure, errors.DeadlockDetected, *refusals):
                    continue
        return results

    with ThreadPoolExecutor(SESSIONS) as pool:
        results = [result for results in pool.map(session, range(SESSIONS)) for result in results]
    assert results, "nothing has committed"
    return results


def row(url, query):
    with psycopg.connect(url) as c:
        return c.execute(query).fetchone()


def assert_indexes_equal_tables(trio):
    status, said = holdfast("debug", "check", "--only", "indexes", "--rpc-addr", trio[0].rpc_addr, *trio[0].certs.flags)
    assert status == 0, said


@pytest.mark.long
@pytest.mark.parametrize("timing", ["", "DEFERRABLE INITIALLY DEFERRED"], ids=["immediate", "deferred"])
def test_bookings_never_overlap(trio, urls, timing):
    psql(urls[0], stdin=f"""
        CREATE EXTENSION btree_gist;
        CREATE TABLE booking (id int PRIMARY KEY, room int, during int4range, EXCLUDE USING gist (room WITH =, during WITH &&) {timing});
        ALTER TABLE booking SPLIT AT VALUES (10), (20);
    """)
    overlaps = "SELECT count(*) FROM booking a, booking b WHERE a.id < b.id AND a.room = b.room AND a.during && b.during"

    def book(c, draw):
        assert c.execute(overlaps).fetchone() == (0,)
        start = draw.randrange(60)
        with c.transaction():
            c.execute("INSERT INTO booking VALUES (%s, %s, int4range(%s, %s)) ON CONFLICT (id) DO UPDATE SET during = excluded.during",
                      (draw.randrange(30), draw.randrange(2), start, start + draw.randrange(1, 12)))

    race(urls, book, [errors.ExclusionViolation])
    assert row(urls[1], overlaps) == (0,)
    assert_indexes_equal_tables(trio)


@pytest.mark.long
def test_deferrable_keys_stay_unique(trio, urls):
    psql(urls[0], stdin="""
        CREATE TABLE seat (id int PRIMARY KEY, place int UNIQUE DEFERRABLE INITIALLY DEFERRED, a int, b int, UNIQUE NULLS NOT DISTINCT (a, b));
        ALTER TABLE seat SPLIT AT VALUES (4), (8);
        INSERT INTO seat SELECT i, i, i FROM generate_series(0, 11) i;
    """)
    counts = "SELECT count(*), count(DISTINCT place), count(DISTINCT a) FROM seat"

    def move(c, draw):
        assert c.execute(counts).fetchone() == (12, 12, 12)
        one, place = draw.randrange(12), draw.randrange(15)
        with c.transaction():
            (old,) = c.execute("SELECT place FROM seat WHERE id = %s", (one,)).fetchone()
            c.execute("UPDATE seat SET place = %s WHERE id = %s", (place, one))
            if draw.randrange(2):
                c.execute("UPDATE seat SET place = %s WHERE place = %s AND id <> %s", (old, place, one))
        c.execute("UPDATE seat SET a = %s WHERE id = %s", (draw.randrange(15), one))

    race(urls, move, [errors.UniqueViolation])
    assert row(urls[1], counts) == (12, 12, 12)
    assert_indexes_equal_tables(trio)


@pytest.mark.long
def test_gin_indexes_equal_their_table_while_they_are_built(trio, urls):
    psql(urls[0], stdin="""
        CREATE TABLE doc (id int PRIMARY KEY, tags int[], body jsonb GENERATED ALWAYS AS (jsonb_set('{}', '{n}', (tags[1]::text)::jsonb)) STORED);
        ALTER TABLE doc SPLIT AT VALUES (15), (30);
        INSERT INTO doc SELECT i, ARRAY[i % 5, i % 7] FROM generate_series(0, 40) i;
        CREATE INDEX ON doc USING gin (body);
    """)
    search = "SELECT id FROM doc WHERE tags @> ARRAY[{0}] ORDER BY id"
    compare = f"""SELECT ARRAY({search}) = ARRAY(SELECT id FROM doc WHERE {{0}} = tags[1] OR {{0}} = tags[2] ORDER BY id)
        AND (SELECT count(*) FROM doc WHERE body @> '{{{{"n": {{0}}}}}}') = (SELECT count(*) FROM doc WHERE tags[1] = {{0}})"""

    def write(c, draw):
        one, tag = draw.randrange(45), draw.randrange(7)
        c.execute(draw.choice([
            f"INSERT INTO doc VALUES ({one}, ARRAY[{tag}, 1]) ON CONFLICT (id) DO UPDATE SET tags = excluded.tags",
            f"UPDATE doc SET tags[2] = {tag} WHERE tags @> ARRAY[{one % 7}] AND id % 3 = 0",
            f"UPDATE doc SET id = {draw.randrange(45)} WHERE id = {one}",
            f"DELETE FROM doc WHERE id = {one}",
            "DROP INDEX IF EXISTS by_tag; CREATE INDEX IF NOT EXISTS by_tag ON doc USING gin (tags)",
        ]))
        assert c.execute(compare.format(tag)).fetchone() == (True,)

    race(urls, write, [errors.UniqueViolation])
    psql(urls[0], "-c", "CREATE INDEX IF NOT EXISTS by_tag ON doc USING gin (tags)")
    assert "by_tag" in psql(urls[1], "-c", "EXPLAIN " + search.format(1))
    assert [row(urls[1], compare.format(tag)) for tag in range(7)] == [(True,)] * 7
    assert_indexes_equal_tables(trio)


@pytest.mark.long
def test_rows_that_move_between_partitions_lose_no_update(trio, urls):
    psql(urls[0], stdin="""
        CREATE TABLE job (id int, state int, moves int, PRIMARY KEY (id, state)) PARTITION BY LIST (state);
        CREATE TABLE job_0 PARTITION OF job FOR VALUES IN (0);
        CREATE TABLE job_1 PARTITION OF job FOR VALUES IN (1);
        CREATE TABLE job_2 PARTITION OF job DEFAULT;
        CREATE INDEX ON job (moves);
        CREATE TABLE note (id int, state int, FOREIGN KEY (id, state) REFERENCES job ON UPDATE CASCADE);
        ALTER TABLE job_1 SPLIT AT VALUES (0), (9);
        INSERT INTO job SELECT i, 0, 0 FROM generate_series(0, 3) i;
        INSERT INTO note SELECT id, state FROM job;
    """)

    def move(c, draw):
        assert c.execute("UPDATE job SET state = (state + 1) %% 3, moves = moves + 1 WHERE id = %s", (draw.randrange(4),)).rowcount == 1

    moves = len(race(urls, move))
    assert row(urls[1], "SELECT count(*), sum(moves), bool_and(state = moves % 3) FROM job JOIN note USING (id, state)") == (4, moves, True)
    assert row(urls[1], "SELECT count(*) FROM job") == (4,)
    assert_indexes_equal_tables(trio)


@pytest.mark.long
def test_a_materialized_view_always_shows_one_snapshot(trio, urls):
    psql(urls[0], stdin="""
        CREATE TABLE account (id int PRIMARY KEY, balance int);
        ALTER TABLE account SPLIT AT VALUES (3), (6);
        INSERT INTO account SELECT i, 100 FROM generate_series(0, 9) i;
        CREATE MATERIALIZED VIEW report AS TABLE account;
        CREATE UNIQUE INDEX ON report (id);
    """)

    def step(c, draw):
        source, target = draw.sample(range(10), 2)
        c.execute(f"UPDATE account SET balance = balance + CASE id WHEN {source} THEN -7 ELSE 7 END WHERE id IN ({source}, {target})")
        if draw.randrange(3) == 0:
            c.execute(f"REFRESH MATERIALIZED VIEW {draw.choice(['', 'CONCURRENTLY'])} report")
        assert c.execute("SELECT count(*), sum(balance) FROM report").fetchone() == (10, 1000)

    race(urls, step)
    psql(urls[2], "-c", "REFRESH MATERIALIZED VIEW report")
    assert row(urls[1], "SELECT count(*) FROM report NATURAL JOIN account") == (10,)
    assert_indexes_equal_tables(trio)


@pytest.mark.long
def test_a_search_of_an_index_conflicts_with_a_new_entry(urls):
    psql(urls[0], "-c", "CREATE TABLE t (id int PRIMARY KEY, tags int[]); CREATE INDEX ON t USING gin (tags)")
    insert = "INSERT INTO t SELECT {0}, ARRAY[7] WHERE NOT EXISTS (SELECT FROM t WHERE tags @> ARRAY[7])"
    with psycopg.connect(urls[1]) as first, psycopg.connect(urls[2]) as second:
        assert first.execute(insert.format(1)).rowcount == second.execute(insert.format(2)).rowcount == 1
        first.commit()
        with pytest.raises(errors.SerializationFailure):
            second.commit()
    assert row(urls[0], "SELECT array_agg(id) FROM t") == ([1],)


@pytest.mark.long
def test_an_exclusion_constraint_waits_for_a_new_entry_of_another_node(urls):
    psql(urls[0], "-c", "CREATE TABLE t (id int PRIMARY KEY, r int4range, EXCLUDE USING gist (r WITH &&))")
    insert = "INSERT INTO t VALUES ({0}, int4range({0}, 9)) ON CONFLICT DO NOTHING"
    with ThreadPoolExecutor(1) as pool, psycopg.connect(urls[2]) as second, psycopg.connect(urls[1]) as first:
        assert first.execute(insert.format(1)).rowcount == 1
        blockers = f"SELECT pg_blocking_pids({second.info.backend_pid})"
        waiting = pool.submit(second.execute, insert.format(2))
        eventually(lambda: row(urls[0], blockers) == ([first.info.backend_pid],))
        first.commit()
        assert waiting.result().rowcount == 0
    assert row(urls[0], "SELECT array_agg(id) FROM t") == ([1],)


LEDGER = """
    CREATE TABLE entry (id serial PRIMARY KEY, amount int);
    CREATE TABLE total (kind text PRIMARY KEY, amount int, seen bigint);
    ALTER TABLE total SPLIT AT VALUES ('b'), ('d'), ('s');
    INSERT INTO total SELECT unnest('{after,before,call,deferred,statement}'::text[]), 0;
    -- It reads what others write, so that transactions conflict.
    CREATE FUNCTION add(k text, n int) RETURNS void LANGUAGE plpgsql AS $$ BEGIN
        UPDATE total SET amount = amount + n, seen = (SELECT count(*) FROM entry) WHERE kind = k;
        RAISE NOTICE '%', k;
    END $$;
    CREATE FUNCTION add_row() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN PERFORM add(TG_NAME, NEW.amount); RETURN NEW; END $$;
    CREATE FUNCTION add_rows() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN PERFORM add(TG_NAME, sum(amount)::int) FROM added; RETURN NULL; END $$;
    CREATE TRIGGER before BEFORE INSERT ON entry FOR EACH ROW EXECUTE FUNCTION add_row();
    CREATE TRIGGER after AFTER INSERT ON entry FOR EACH ROW EXECUTE FUNCTION add_row();
    CREATE TRIGGER statement AFTER INSERT ON entry REFERENCING NEW TABLE added EXECUTE FUNCTION add_rows();
    CREATE CONSTRAINT TRIGGER deferred AFTER INSERT ON entry INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION add_row();
    CREATE FUNCTION post(n int) RETURNS void LANGUAGE plpgsql AS $$ BEGIN
        BEGIN
            UPDATE total SET amount = amount + 1000 WHERE kind = 'call';
            PERFORM 1 / 0;
        EXCEPTION WHEN division_by_zero THEN
            INSERT INTO entry (amount) VALUES (n);
        END;
        PERFORM add('call', n), pg_notify('posted', n::text);
    EXCEPTION WHEN OTHERS THEN
        RAISE NOTICE 'caught %', SQLSTATE;
    END $$;
"""
NOTICES = ["before", "after", "statement", "call", "deferred"]
TOTALS = "SELECT array_agg(amount), (SELECT sum(amount) FROM entry) FROM total"


def notices_of(connection):
    notices = []
    connection.add_notice_handler(lambda notice: notices.append(notice.message_primary))
    return notices


@pytest.mark.long
def test_competing_routines_have_each_effect_once(urls):
    psql(urls[0], stdin=LEDGER)

    def post(c, draw):
        amount, notices = draw.randrange(1, 100), notices_of(c)
        statement = draw.choice(["SELECT post({})", "DO 'BEGIN PERFORM post({}); END'", "BEGIN; SELECT post({}); COMMIT"])
        try:
            c.execute(statement.format(amount))
        finally:
            c.rollback()
        assert notices == NOTICES
        return amount

    posted = sum(race(urls, post))
    assert row(urls[1], TOTALS) == ([posted] * 5, posted)


@pytest.mark.long
def test_a_replayed_transaction_has_each_effect_once(trio, urls):
    psql(urls[0], stdin=LEDGER)
    with psycopg.connect(urls[1]) as c, psycopg.connect(urls[2], autocommit=True) as other:
        other.execute("LISTEN posted")
        notices, retries = notices_of(c), trio[1].metrics()["holdfast_sql_retries_total"]
        c.execute("SELECT post(%s)", (5,))
        other.execute("SET session_replication_role = replica; INSERT INTO entry (amount) VALUES (0)")
        c.commit()
        assert trio[1].metrics()["holdfast_sql_retries_total"] > retries
        assert notices == NOTICES
        assert row(urls[0], TOTALS) == ([5] * 5, 5)
        assert row(urls[0], "SELECT min(seen), max(seen) FROM total") == (1, 2), "the last run saw the other row"
        c.execute("NOTIFY posted, 'end'")
        c.commit()
        assert [notify.payload for notify in other.notifies(timeout=60, stop_after=2)] == ["5", "end"]


COUNTER = """
    CREATE TABLE counter (id int PRIMARY KEY, n int);
    INSERT INTO counter VALUES (1, 0);
    CREATE TABLE t (n int);
    CREATE FUNCTION tell() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RAISE NOTICE 'row %', NEW.n; RETURN NEW; END $$;
    CREATE FUNCTION bump() RETURNS text LANGUAGE plpgsql AS $$ BEGIN
        UPDATE counter SET n = n + 1 WHERE id = 1;
        RETURN 'done';
    EXCEPTION WHEN OTHERS THEN
        RETURN 'caught';
    END $$;
"""


@pytest.mark.long
def test_the_notice_of_a_deferred_trigger_does_not_prevent_a_replay(urls):
    """The notice from the failed commit was counted as a result of the first replayed statement: 40001."""
    psql(urls[0], stdin=COUNTER + "CREATE CONSTRAINT TRIGGER tell AFTER INSERT ON t INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION tell()")
    with psycopg.connect(urls[1]) as c:
        notices = notices_of(c)
        c.execute("INSERT INTO t SELECT n FROM counter")
        psql(urls[2], "-c", "SELECT bump()")
        c.commit()
    assert notices == ["row 1"]


@pytest.mark.long
def test_the_notices_of_a_copy_do_not_prevent_a_replay(urls):
    """The same for the rows that COPY had written before the conflict."""
    psql(urls[0], stdin=COUNTER + """
        CREATE TRIGGER a BEFORE INSERT ON t FOR EACH ROW WHEN (NEW.n > 6) EXECUTE FUNCTION tell();
        CREATE TRIGGER b BEFORE INSERT ON t FOR EACH ROW WHEN (CASE WHEN NEW.n > 6 THEN bump() = '' END) EXECUTE FUNCTION tell();
    """)
    with psycopg.connect(urls[1]) as c:
        notices = notices_of(c)
        c.execute("INSERT INTO t SELECT n FROM counter")
        psql(urls[2], "-c", "SELECT bump()")
        with c.cursor().copy("COPY t FROM STDIN") as copy:
            copy.write("7\n8\n")
    assert notices == ["row 7", "row 8"]
    assert row(urls[0], "SELECT array_agg(n ORDER BY n), (SELECT n FROM counter) FROM t") == ([1, 7, 8], 3)


@pytest.mark.long
def test_no_handler_catches_a_conflict(urls):
    psql(urls[0], stdin=COUNTER)
    with psycopg.connect(urls[1]) as c:
        assert c.execute("INSERT INTO t SELECT n FROM counter RETURNING n").fetchone() == (0,)
        psql(urls[2], "-c", "SELECT bump()")
        with pytest.raises(errors.SerializationFailure):
            c.execute("SELECT bump()")
