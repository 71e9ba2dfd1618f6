"""Commutative counters: their option, and increments that take no lock (docs/sql/counters.md)."""

import contextlib
import subprocess
from concurrent.futures import ThreadPoolExecutor

import psycopg
import pytest

from harness import eventually

TABLES = """
    CREATE TABLE posts (id int PRIMARY KEY, slug text UNIQUE, likes int NOT NULL, stock int CHECK (stock >= 0), title text);
    CREATE TABLE readers (id int PRIMARY KEY);
    CREATE TABLE likes (id int PRIMARY KEY, post int REFERENCES posts, reader int REFERENCES readers);
    ALTER TABLE posts ALTER likes SET (commutative = true), ALTER stock SET (commutative);
    INSERT INTO posts VALUES (1, 'a', 0, 1, 'first'), (2, 'b', 0, 1, 'second');
    INSERT INTO readers VALUES (1)"""
LIKE = "UPDATE posts SET likes = likes + 1 WHERE id = 1"
LIKES = "SELECT likes FROM posts WHERE id = 1"
LEVELS = pytest.mark.parametrize("levels", ["serializable", "postgresql"])


@pytest.fixture
def levels():
    return "serializable"


@pytest.fixture
def connect(database, levels):
    """Opens sessions. They fail where they would wait for a lock."""
    with contextlib.ExitStack() as stack:

        def connect():
            session = stack.enter_context(psycopg.connect(database, autocommit=True))
            session.execute(f"SET isolation_levels = '{levels}'; SET lock_timeout = '5s'")
            return session

        yield connect


@pytest.fixture
def db(connect):
    session = connect()
    session.execute(TABLES)
    return session


def one(session, query):
    return session.execute(query).fetchone()[0]


def begin(session, *statements):
    """Begins a block with statements that each change one row."""
    session.execute("BEGIN")
    for statement in statements:
        assert session.execute(statement).rowcount == 1, statement
    return session


def refused(session, code, text, statement):
    with pytest.raises(psycopg.Error) as caught:
        session.execute(statement)
    assert caught.value.sqlstate == code and text in str(caught.value), f"{statement}: {caught.value.sqlstate} {caught.value}"


def way(session, statement, options=""):
    lines = [line.strip() for [line] in session.execute(f"EXPLAIN {options} {statement}")]
    return next((line.removeprefix("Counter Update: ") for line in lines if line.startswith("Counter Update: ")), None)


def counters(session, table):
    query = f"SELECT attname FROM pg_attribute WHERE attrelid = '{table}'::regclass AND attoptions = '{{commutative=true}}' ORDER BY attnum"
    return [name for [name] in session.execute(query)]


def is_locked(session, key=1):
    return not session.execute(f"SELECT FROM posts WHERE id = {key} FOR NO KEY UPDATE SKIP LOCKED").rowcount


def test_the_option_is_shown_dumped_copied_and_kept(db, database):
    assert counters(db, "posts") == ["likes", "stock"]
    dump = subprocess.run(["pg_dump", "--table=posts", database], capture_output=True, text=True, timeout=120, check=True).stdout
    assert "ALTER TABLE ONLY public.posts ALTER COLUMN likes SET (commutative=true);" in dump
    db.execute("CREATE TABLE plain (LIKE posts); CREATE TABLE whole (LIKE posts INCLUDING ALL); CREATE TABLE child () INHERITS (whole)")
    assert [counters(db, table) for table in ("plain", "whole", "child")] == [[], ["likes", "stock"], ["likes", "stock"]]
    db.execute("ALTER TABLE whole ALTER stock RESET (commutative); ALTER TABLE ONLY whole ALTER likes SET (commutative = off)")
    assert [counters(db, table) for table in ("whole", "child")] == [[], ["likes"]]
    db.execute("ALTER TABLE posts ALTER likes TYPE numeric; ALTER TABLE posts RENAME likes TO hearts; ALTER TABLE posts DROP stock")
    assert counters(db, "posts") == ["hearts"]
    assert way(db, "UPDATE posts SET hearts = hearts + 0.5 WHERE id = 1") == "deferred"


def test_what_a_counter_cannot_be(db):
    for index in ("(likes)", "(title) INCLUDE (likes)", "((likes / 10))", "(title) WHERE likes > 0"):
        refused(db, "0A000", 'commutative column "likes" cannot be used in index "top"', f"CREATE INDEX top ON posts {index}")
    refused(db, "0A000", "cannot be used in index", "ALTER TABLE posts ADD UNIQUE (stock)")
    db.execute("CREATE DOMAIN amount AS int")
    db.execute("""CREATE TABLE t (id int PRIMARY KEY, n int, name text, d amount,
                                  g int GENERATED ALWAYS AS (id * 2) STORED, i int GENERATED ALWAYS AS IDENTITY);
                  CREATE INDEX by_n ON t ((n + 1))""")
    for column, code, text in [("id", "0A000", '"t_pkey"'), ("n", "0A000", '"by_n"'), ("name", "42804", "numeric type"),
                               ("d", "42804", "numeric type"), ("g", "42P16", "generated"), ("i", "42P16", "identity"),
                               ("nothing", "42703", "does not exist")]:
        refused(db, code, text, f"ALTER TABLE t ALTER {column} SET (commutative = true)")
    refused(db, "22023", "invalid value for boolean option", "ALTER TABLE t ALTER n SET (commutative = often)")
    refused(db, "42804", "numeric type", "ALTER TABLE posts ALTER likes TYPE text")
    db.execute("ALTER TABLE posts ALTER likes RESET (commutative); CREATE INDEX ON posts (likes)")


def test_explain_tells_the_way(db):
    db.execute("CREATE FUNCTION step() RETURNS int LANGUAGE plpgsql AS 'BEGIN RETURN 1; END'; ANALYZE posts")
    for statement, wanted in [
        (LIKE, "deferred"),
        ("UPDATE posts SET likes = coalesce(likes, 0) + 1, title = now() WHERE id IN (1, 2) AND stock >= 1", "deferred"),
        ("UPDATE posts SET likes = likes + 1 WHERE slug = 'a'", "deferred"),
        ("UPDATE posts SET likes = 0 WHERE id = 1", None),
        (f"{LIKE} RETURNING likes", "locked (RETURNING)"),
        ("UPDATE posts SET likes = likes + 1 WHERE title = 'first'", "locked (rows are not found by a unique key alone)"),
        ("UPDATE posts SET likes = likes + 1, slug = 'c' WHERE id = 1",
         "locked (an assigned column is in an index, a foreign key or a partition key)"),
        ("UPDATE posts SET likes = likes + step() WHERE id = 1", "locked (an expression is not immutable, or calls a user's function)"),
        (f"WITH done AS ({LIKE}) SELECT 1", "locked (WITH)"),
    ]:
        assert way(db, statement) == wanted, statement
    assert way(db, LIKE, "ANALYZE") == "deferred"
    db.execute(f"BEGIN; {LIKES}")
    assert way(db, LIKE, "ANALYZE") == "locked (the state of the row or of the transaction)"
    db.execute("COMMIT")
    db.execute("ALTER TABLE posts ADD twice int GENERATED ALWAYS AS (likes * 2) STORED")
    assert way(db, LIKE) == "locked (generated columns)"
    db.execute("""CREATE FUNCTION keep() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NEW; END';
                  CREATE TRIGGER keep BEFORE UPDATE ON posts FOR EACH ROW EXECUTE FUNCTION keep()""")
    assert way(db, LIKE) == "locked (triggers, or checks row by row)"
    db.execute(LIKE)
    assert db.execute("SELECT likes, twice FROM posts WHERE id = 1").fetchone() == (3, 6)


@LEVELS
@pytest.mark.parametrize("split, reader", [(False, "NULL"), (True, "NULL"), (True, "1")])
def test_open_blocks_increment_one_row_without_a_wait_or_a_retry(db, connect, split, reader):
    if split:
        db.execute("ALTER TABLE readers SPLIT AT VALUES (0)")
    sessions = [connect() for _ in range(3)]
    statements = [LIKE, "UPDATE posts SET likes = likes + 1 WHERE slug = 'a'", "UPDATE posts SET likes = likes + 1 WHERE id IN (1)"]
    for at, session in enumerate(sessions):
        session.execute("SET transaction_replay = off")
        begin(session, statements[at], f"INSERT INTO likes VALUES ({at}, 1, {reader})", "UPDATE posts SET likes = likes + 10 WHERE id = 1")
    assert one(db, LIKES) == 0 and not is_locked(db)
    for session in reversed(sessions):
        session.execute("COMMIT")
    assert (one(db, LIKES), one(db, "SELECT count(*) FROM likes")) == (33, 3)
    assert one(db, "SELECT xmin::text FROM posts WHERE id = 1") == one(db, "SELECT xmin::text FROM likes WHERE id = 0")


@LEVELS
@pytest.mark.parametrize("update, other", [
    ("UPDATE posts SET stock = stock - 1 WHERE id = 1", None),
    ("UPDATE posts SET stock = stock - 1 WHERE id = 1 AND stock >= 1", None),
    ("UPDATE posts SET likes = likes + 2000000000 WHERE id = 1", None),
    ("UPDATE posts SET likes = likes + stock WHERE id = 1", "UPDATE posts SET stock = NULL WHERE id = 1"),
    (LIKE, "DELETE FROM posts WHERE id = 1"),
])
def test_an_update_that_no_longer_holds_fails_its_commit(db, connect, update, other):
    db.execute("ALTER TABLE readers SPLIT AT VALUES (0)")
    late = begin(connect(), update, "INSERT INTO readers VALUES (2)")
    db.execute(other or update)
    before = db.execute("SELECT * FROM posts ORDER BY id").fetchall()
    refused(late, "40001", 'Key (id)=(1) of table "posts"', "COMMIT")
    assert db.execute("SELECT * FROM posts ORDER BY id").fetchall() == before
    assert one(db, "SELECT count(*) FROM readers") == 1


@LEVELS
def test_an_update_after_the_last_item_has_gone_is_told_so_although_its_block_is_older(db, connect):
    first, second = (begin(connect(), f"INSERT INTO likes VALUES ({at}, 1, 1)") for at in (1, 2))
    take = "UPDATE posts SET stock = stock - 1 WHERE id = 1"
    db.execute(take)
    assert first.execute(f"{take} AND stock >= 1").rowcount == 0
    first.execute("COMMIT")
    refused(second, "23514", "posts_stock_check", take)


def test_errors_that_are_known_come_with_their_statement(db):
    for code, text, change in [("23514", "posts_stock_check", "stock = stock - 2"), ("23502", '"likes"', "likes = likes + NULL"),
                               ("22003", "out of range", "stock = stock + 2147483647")]:
        db.execute("BEGIN")
        refused(db, code, text, f"UPDATE posts SET {change} WHERE id = 1")
        db.execute("ROLLBACK")
    take = "UPDATE posts SET stock = stock - 1 WHERE id IN (1, 3) AND stock >= 1"
    assert begin(db, take).execute(take).rowcount == 0
    db.execute("COMMIT")
    assert one(db, "SELECT stock FROM posts WHERE id = 1") == 0


@LEVELS
@pytest.mark.parametrize("read", [
    LIKES,
    "SELECT sum(likes) FROM posts",
    "SELECT likes FROM posts WHERE slug = 'a'",
    "SELECT max(likes) FROM posts JOIN readers USING (id)",
    "UPDATE posts SET title = 'new' WHERE id = 1 RETURNING likes",
    "INSERT INTO posts VALUES (1, 'a', 0) ON CONFLICT (id) DO UPDATE SET title = 'new' RETURNING likes",
])
def test_a_later_read_locks_the_row_and_sees_all_increments(db, connect, read):
    session = begin(connect(), LIKE, LIKE)
    db.execute("UPDATE posts SET likes = likes + 10 WHERE id = 1")
    assert one(session, read) == 12
    assert is_locked(db)
    session.execute("COMMIT")
    assert one(db, LIKES) == 12


@LEVELS
def test_skip_locked_through_an_index_locks_an_incremented_row(db, connect):
    session = begin(connect(), LIKE, "SELECT id FROM posts WHERE slug >= 'a' ORDER BY slug LIMIT 1 FOR UPDATE SKIP LOCKED")
    assert is_locked(db)
    session.execute("COMMIT")
    assert one(db, LIKES) == 1


@LEVELS
def test_savepoints_and_cursors_see_the_increments_before_them(db, connect):
    session = begin(connect(), LIKE)
    session.execute(f"DECLARE early CURSOR FOR {LIKES}; SAVEPOINT s; UPDATE posts SET likes = likes + 100 WHERE id = 1")
    assert (one(session, LIKES), one(session, "FETCH early")) == (101, 1)
    session.execute("ROLLBACK TO s")
    assert one(session, LIKES) == 1 and is_locked(db)
    session.execute("COMMIT")

    begin(session, LIKE).execute("SAVEPOINT s; UPDATE posts SET likes = likes + 100 WHERE id IN (1, 2); ROLLBACK TO s")
    db.execute("UPDATE posts SET likes = likes + 10 WHERE id IN (1, 2)")
    session.execute("COMMIT")
    assert db.execute("SELECT likes FROM posts ORDER BY id").fetchall() == [(12,), (10,)]


def test_an_update_that_was_rolled_back_is_still_a_read(db, connect):
    take = "UPDATE posts SET stock = stock - 1 WHERE id = 1 AND stock >= 1"
    session = begin(connect(), "INSERT INTO readers VALUES (2)")
    session.execute(f"SAVEPOINT s; {take}; ROLLBACK TO s")
    db.execute(take)
    refused(session, "40001", 'table "posts"', "COMMIT")


def test_other_reads_are_still_validated(db, connect):
    db.execute("ALTER TABLE readers SPLIT AT VALUES (0)")
    session = connect()
    assert one(begin(session), "SELECT count(*) FROM readers") == 1
    db.execute(f"BEGIN; {LIKES}; INSERT INTO readers VALUES (2); COMMIT")
    session.execute(LIKE)
    refused(session, "40001", 'table "readers"', "COMMIT")


@LEVELS
def test_a_commit_waits_for_the_holder_of_a_lock(db, connect):
    holder = begin(connect(), "SELECT FROM posts WHERE id = 1 FOR UPDATE")
    session = begin(connect(), LIKE)
    with ThreadPoolExecutor(1) as pool:
        committing = pool.submit(session.execute, "COMMIT")
        eventually(lambda: one(db, "SELECT count(*) FROM pg_locks WHERE NOT granted") > 0)
        holder.execute("UPDATE posts SET likes = 50 WHERE id = 1; COMMIT")
        committing.result()
    assert one(db, LIKES) == 51


def test_counters_in_two_ranges_and_ddl_after_an_increment(db, connect):
    db.execute("ALTER TABLE posts SPLIT AT VALUES (2)")
    session = begin(connect(), LIKE, "UPDATE posts SET likes = likes + 1 WHERE id = 2")
    db.execute("UPDATE posts SET likes = likes + 10")
    session.execute("COMMIT")
    begin(session, LIKE)
    db.execute(LIKE)
    session.execute("ALTER TABLE posts ALTER likes RESET (commutative); CREATE INDEX ON posts (likes); COMMIT")
    assert [one(db, f"SELECT id FROM posts WHERE likes = {likes}") for likes in (11, 13)] == [2, 1]


def test_partitions_and_triggers_of_other_tables(db, connect):
    db.execute("""
        CREATE TABLE hits (page int PRIMARY KEY, n int) PARTITION BY RANGE (page);
        CREATE TABLE high (n int CHECK (n < 4), page int NOT NULL);
        ALTER TABLE hits ALTER n SET (commutative);
        ALTER TABLE hits ATTACH PARTITION high FOR VALUES FROM (10) TO (20);
        CREATE TABLE low PARTITION OF hits FOR VALUES FROM (0) TO (10);
        INSERT INTO hits VALUES (1, 0), (11, 0);
        CREATE TABLE visits (page int);
        CREATE FUNCTION hit() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN UPDATE hits SET n = n + 1 WHERE page = NEW.page; RETURN NULL; END';
        CREATE TRIGGER hit AFTER INSERT ON visits FOR EACH ROW EXECUTE FUNCTION hit()""")
    assert counters(db, "low") == ["n"]
    sessions = [begin(connect(), "INSERT INTO visits VALUES (1)", "INSERT INTO visits VALUES (11)") for _ in range(4)]
    for session in sessions[:3]:
        session.execute("COMMIT")
    refused(sessions[3], "40001", 'table "high"', "COMMIT")
    assert db.execute("SELECT page, n FROM hits ORDER BY page").fetchall() == [(1, 3), (11, 3)]


def test_increments_count_as_updates(db):
    begin(db, LIKE, LIKE)
    assert one(db, "SELECT n_tup_upd FROM pg_stat_xact_user_tables WHERE relname = 'posts'") == 2
    db.execute("COMMIT")


@pytest.mark.parametrize("split", [False, True])
def test_many_clients_meet_no_conflict(db, connect, split):
    if split:
        db.execute("ALTER TABLE readers SPLIT AT VALUES (0)")

    def like(client, session):
        for at in range(client * 10, client * 10 + 10):
            statements = [LIKE, f"INSERT INTO likes VALUES ({at}, 1, {'1' if at % 5 == 0 else 'NULL'})"]
            begin(session, *statements[::1 if at % 2 else -1]).execute("COMMIT")

    with ThreadPoolExecutor(8) as pool:
        list(pool.map(like, range(8), [connect() for _ in range(8)]))
    assert (one(db, LIKES), one(db, "SELECT count(*) FROM likes")) == (80, 80)
