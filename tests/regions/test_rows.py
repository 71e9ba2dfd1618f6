"""Tables that are regional by row behave like ordinary ones, whichever regions their rows and clients are in."""

import itertools
from concurrent.futures import Future, ThreadPoolExecutor

import psycopg
import pytest

from harness import eventually
from regions.shop import BY_ROW, LEVELS, REGIONS, Client

SCHEMA = """
    CREATE TABLE member (id int PRIMARY KEY, home crdb_internal_region NOT NULL, email text UNIQUE, age int, tags int[],
        seat int UNIQUE DEFERRABLE) {0};
    CREATE INDEX ON member (age DESC); CREATE INDEX ON member USING gin (tags);
    CREATE UNIQUE INDEX ON member (lower(email)) WHERE age > 0;
    CREATE TABLE post (home crdb_internal_region NOT NULL, id int REFERENCES member ON DELETE CASCADE ON UPDATE CASCADE,
        email text REFERENCES member (email)) {0};
    CREATE INDEX ON post USING hash (email);
    CREATE TABLE stay (home crdb_internal_region, id int, days int4range, code int UNIQUE NULLS NOT DISTINCT,
        PRIMARY KEY (id, home), EXCLUDE USING gist (days WITH &&)) {0};
    INSERT INTO member SELECT g, (enum_range(NULL::crdb_internal_region))[g % 3 + 1], 'm' || g, g % 7, ARRAY[g % 5], g
        FROM generate_series(1, 30) g;
    INSERT INTO post VALUES ('us', 1, 'm2'), ('eu', 2, 'm3'), ('asia', 3, NULL), ('eu', 3, NULL);
    INSERT INTO stay VALUES ('eu', 1, '[1,9)', NULL), ('us', 1, '[10,19)', 1), ('asia', 0, '[20,29)', 2);
"""
STATEMENTS = """
    SELECT * FROM member WHERE id = 2
    SELECT * FROM member WHERE id = 2 AND home = 'eu'
    SELECT * FROM member WHERE id = 2 AND home = NULL
    SELECT * FROM member WHERE id IN (9, 2, 4, 99, NULL) ORDER BY id DESC LIMIT 2 FOR UPDATE
    SELECT id, home FROM member WHERE email = ANY ('{m9,m10,m11,x}') ORDER BY email
    SELECT id FROM member WHERE lower(email) = 'm8' AND age > 0 FOR SHARE SKIP LOCKED
    SELECT id FROM member ORDER BY id LIMIT 5
    SELECT id FROM member WHERE id > 20 ORDER BY id DESC FOR UPDATE
    SELECT * FROM member WHERE age < 3 ORDER BY age DESC, id
    SELECT email FROM member WHERE home IN ('us', 'asia') ORDER BY email
    SELECT id FROM member WHERE tags @> '{2}' OR email = 'm1' ORDER BY id
    SELECT min(id), max(email), (SELECT count(*) FROM member WHERE id = 5) FROM member
    SELECT home, count(*), sum(age) FROM member GROUP BY home ORDER BY home
    SELECT id, count(*) FROM stay GROUP BY id ORDER BY id
    SELECT a.id, b.id FROM post p JOIN member a USING (id) LEFT JOIN member b ON b.email = p.email ORDER BY 1, 2
    SELECT id, xmin IS NULL FROM member WHERE ctid = (SELECT ctid FROM member WHERE id = 4)
    DELETE FROM member WHERE ctid IN (SELECT ctid FROM member WHERE id = 29) RETURNING id
    SELECT code FROM stay WHERE days @> 15
    SELECT code FROM stay WHERE (id, home) IN ((1, 'eu'), (0, 'asia')) ORDER BY id, home
    INSERT INTO member VALUES (1, 'eu') RETURNING id
    INSERT INTO member VALUES (40, 'eu', 'm2')
    INSERT INTO member VALUES (40, 'eu', 'M2', 1)
    INSERT INTO member VALUES (40, 'eu'), (40, 'us')
    INSERT INTO member VALUES (40, 'eu'); INSERT INTO member VALUES (40, 'us')
    INSERT INTO member VALUES (40, NULL)
    INSERT INTO member (id, home, seat) VALUES (40, 'eu', 1)
    INSERT INTO member SELECT g, 'us' FROM generate_series(30, 200) g
    INSERT INTO member VALUES (1, 'eu'), (40, 'eu'), (40, 'us'), (41, 'us') ON CONFLICT (id) DO NOTHING RETURNING id, home
    INSERT INTO member VALUES (1, 'eu'), (2, 'eu'), (3, 'eu') ON CONFLICT (id) DO UPDATE SET age = 50 RETURNING *
    INSERT INTO member VALUES (50, 'eu', 'm4') ON CONFLICT (email) DO UPDATE SET home = excluded.home RETURNING *
    INSERT INTO member VALUES (50, 'eu'), (50, 'us') ON CONFLICT (id) DO UPDATE SET age = 1
    MERGE INTO member USING (VALUES (5), (60)) v (n) ON id = n WHEN MATCHED THEN UPDATE SET home = 'us' WHEN NOT MATCHED THEN INSERT VALUES (n, 'us')
    UPDATE member SET email = 'm8' WHERE id = 7
    UPDATE member SET id = 8 WHERE email = 'm7'
    UPDATE member SET seat = seat + 1
    UPDATE member SET home = 'asia' WHERE id <= 3
    UPDATE member SET id = 70, home = 'eu' WHERE id = 1
    UPDATE member SET email = CASE id WHEN 2 THEN 'x' ELSE 'm2' END WHERE id IN (2, 6)
    INSERT INTO post VALUES ('eu', 7, 'm8'), ('eu', 9, 'm7')
    INSERT INTO post VALUES ('eu', 99)
    DELETE FROM member WHERE id = 8
    DELETE FROM member WHERE id IN (2, 3)
    INSERT INTO stay VALUES ('eu', 5, '[15,16)', 5)
    INSERT INTO stay VALUES ('asia', 5, '[9,10)', NULL)
    INSERT INTO stay VALUES ('eu', 5, '[19,21)', 5), ('eu', 6, '[19,20)', 6) ON CONFLICT DO NOTHING RETURNING id
    UPDATE stay SET home = 'asia' WHERE code = 1
    SELECT * FROM member ORDER BY id
    SELECT * FROM post ORDER BY id, home
    SELECT * FROM stay ORDER BY id, home
"""


@pytest.mark.parametrize("level", [LEVELS[0], *(pytest.param(level, marks=pytest.mark.long) for level in LEVELS[1:])])
def test_statements_have_the_results_of_an_ordinary_table(shop, clients, level):
    with shop.clients() as [plain, *_]:
        plain("CREATE SCHEMA plain; SET search_path = plain, public")
        plain(SCHEMA.format(""))
        clients[0](SCHEMA.format(f"{BY_ROW} AS home"))
        for client in clients:
            client.use_level(level)
        turns = itertools.islice(itertools.cycle(clients), LEVELS.index(level), None)
        for statement, client in zip(STATEMENTS.strip().splitlines(), turns):
            expected = plain.outcome(statement)
            assert not isinstance(expected, str) or expected[:2] in ("21", "23"), statement
            assert client.outcome(statement) == expected, statement


def test_the_hidden_column_has_the_region_of_the_gateway(clients):
    eu, us, asia = clients
    eu(f"CREATE TABLE t (id int PRIMARY KEY) {BY_ROW}")
    us("INSERT INTO t VALUES (1)")
    with asia.session.cursor().copy("COPY t FROM STDIN") as copy:
        copy.write("2\n")
    us("INSERT INTO t (id, crdb_region) VALUES (3, 'eu')")
    eu("ALTER TABLE t ADD note text; UPDATE t SET note = gateway_region()")
    assert eu("SELECT *, crdb_region FROM t ORDER BY id") == [(1, "eu", "us"), (2, "eu", "asia"), (3, "eu", "eu")]
    assert eu.outcome("UPDATE t SET crdb_region = 'mars'") == "22P02"
    assert eu.outcome("ALTER TABLE t ALTER crdb_region DROP DEFAULT") == "42P16"
    us(f"CREATE TABLE copied {BY_ROW} AS SELECT 1 AS id")
    assert eu("SELECT *, crdb_region FROM copied") == [(1, "us")]
    assert eu("SHOW RANGES FROM TABLE t")[1][1] == "/rows in us"
    for condition, regions in [("id = 1", "nearest first"), ("crdb_region = 'us'", "1 of 3"), ("id > 1", "3 of 3")]:
        assert f"Regions: {regions}" in str(eu(f"EXPLAIN SELECT * FROM t WHERE {condition}"))


def test_an_inserted_row_can_take_the_home_of_its_parent(clients):
    eu, option = clients[0], "infer_rbr_region_col_using_constraint"
    eu(f"""
        CREATE TABLE parent (id bigint PRIMARY KEY) {BY_ROW}; INSERT INTO parent (id, crdb_region) VALUES (1, 'eu'), (2, 'us'), (3, 'asia');
        CREATE TABLE child (id int PRIMARY KEY, up int CONSTRAINT fk REFERENCES parent, home crdb_internal_region DEFAULT 'eu')
            WITH ({option} = fk) {BY_ROW} AS home;
        ALTER TABLE child RENAME CONSTRAINT fk TO to_parent""")
    assert eu("INSERT INTO child VALUES (1, 3), (2, NULL), (3, 2), (4, 3) RETURNING home") == [("asia",), ("eu",), ("us",), ("asia",)]
    eu("INSERT INTO child VALUES (1, 2), (5, 2) ON CONFLICT DO NOTHING")
    eu("MERGE INTO child USING (VALUES (6)) v (id) ON child.id = v.id WHEN NOT MATCHED THEN INSERT VALUES (6, 2)")
    with eu.session.cursor().copy("COPY child (id, up) FROM STDIN") as copy:
        copy.write_row((7, 2))
    assert eu("SELECT id FROM child WHERE home = 'us' ORDER BY id") == [(3,), (5,), (6,), (7,)]
    assert eu.outcome("INSERT INTO child VALUES (8, 4)") == "23503"
    assert eu.outcome("ALTER TABLE child ADD near bool GENERATED ALWAYS AS (home = 'eu') STORED") == "42P16"
    eu("""
        CREATE ROLE european; GRANT USAGE ON SCHEMA public TO european; GRANT INSERT ON child TO european;
        ALTER TABLE child ENABLE ROW LEVEL SECURITY; CREATE POLICY near ON child USING (home = 'eu'); SET ROLE european""")
    assert [eu.outcome(f"INSERT INTO child VALUES (8, {parent})") for parent in (2, 1)] == ["42501", []]
    eu(f"""
        RESET ROLE; ALTER TABLE child ADD UNIQUE (home, id);
        CREATE TABLE toy (home crdb_internal_region, up int, CONSTRAINT fk FOREIGN KEY (home, up) REFERENCES child (home, id) ON UPDATE CASCADE)
            WITH ({option} = fk) {BY_ROW} AS home;
        INSERT INTO toy (up) VALUES (3), (5); UPDATE child SET home = 'asia' WHERE id = 5""")
    assert eu("SELECT * FROM toy ORDER BY up") == [("us", 3), ("asia", 5)]
    for key, change, home in [(9, f"RESET ({option})", "eu"), (10, f"SET ({option} = 'to_parent')", "us")]:
        eu(f"ALTER TABLE child {change}")
        assert eu(f"INSERT INTO child VALUES ({key}, 2) RETURNING home") == [(home,)], change


def start(pool: ThreadPoolExecutor, client: Client, statement: str, observer: Client) -> Future[object]:
    """Starts a statement, and returns when it has ended or waits for a lock."""
    pid = client.session.info.backend_pid
    running = pool.submit(client.outcome, statement)
    eventually(lambda: running.done() or observer(f"SELECT pg_blocking_pids({pid})") != [([],)], 20)
    return running


def blocked(pool: ThreadPoolExecutor, client: Client, statement: str, observer: Client) -> Future[object]:
    """The same for a statement that must wait."""
    running = start(pool, client, statement, observer)
    assert not running.done(), running.result()
    return running


@pytest.mark.parametrize("level", LEVELS)
def test_uncommitted_rows_of_other_regions_are_waited_for(clients, level):
    eu, us, asia = clients
    eu(f"CREATE TABLE t (id int PRIMARY KEY, email text UNIQUE, n int DEFAULT 0) {BY_ROW}; CREATE TABLE child (id int REFERENCES t) {BY_ROW}")
    us.use_level(level)
    races = [
        ("INSERT INTO t VALUES (1, 'a')", "INSERT INTO t VALUES (2, 'a')", "23505"),
        ("INSERT INTO t VALUES (3, 'b')", "INSERT INTO t VALUES (4, 'b') ON CONFLICT (email) DO UPDATE SET n = 1 RETURNING id", [(3,)]),
        ("UPDATE t SET crdb_region = 'us' WHERE id = 1", "UPDATE t SET n = n + 1 WHERE id = 1 RETURNING n", [(1,)]),
        ("UPDATE t SET crdb_region = 'asia' WHERE id = 1", "UPDATE t SET n = n + 1 WHERE id = 1 RETURNING n", [(2,)]),
        ("UPDATE t SET crdb_region = 'eu' WHERE id = 1", "UPDATE t SET n = n + 1 WHERE email = 'a' RETURNING n", [(3,)]),
        ("UPDATE t SET crdb_region = 'us' WHERE id = 1", "INSERT INTO child VALUES (1) RETURNING id", [(1,)]),
        ("INSERT INTO child VALUES (3)", "DELETE FROM t WHERE id = 3", "23503"),
    ]
    with ThreadPoolExecutor() as pool:
        for first, second, outcome in races:
            with eu.session.transaction():
                eu(first)
                waiting = blocked(pool, us, second, asia)
            assert waiting.result() == outcome, second


@pytest.mark.parametrize("level", LEVELS)
def test_a_parent_that_moves_and_a_new_child_wait_for_each_other_at_their_statements(clients, level):
    eu, us, asia = clients
    eu(f"""
        CREATE TABLE t (id int PRIMARY KEY, email text UNIQUE) {BY_ROW}; INSERT INTO t VALUES (1, 'a');
        CREATE TABLE child (id int REFERENCES t, email text REFERENCES t (email)) {BY_ROW}""")
    us.use_level(level)
    by_id, by_email = "INSERT INTO child (id) VALUES (1)", "INSERT INTO child (email) VALUES ('a')"
    moves = [
        (by_email, "UPDATE t SET crdb_region = 'us' WHERE id = 1"),
        (by_id, "UPDATE t SET crdb_region = 'asia' FROM (VALUES (1), (2)) v (n) WHERE id = n"),
        (by_id, "INSERT INTO t VALUES (1) ON CONFLICT (id) DO UPDATE SET crdb_region = 'eu'"),
    ]
    with ThreadPoolExecutor() as pool:
        for insert, move in moves:
            us("BEGIN")
            with eu.session.transaction():
                eu(insert)
                moving = blocked(pool, us, move, asia)
            assert moving.result() == [], move
            us("COMMIT")
        with eu.session.transaction():
            eu("UPDATE t SET crdb_region = 'asia'")
            inserting = blocked(pool, us, by_email, asia)
        assert inserting.result() == []


def test_serial_keys_are_unique_whatever_has_given_the_value_before(clients):
    eu, us, asia = clients
    insert = "INSERT INTO t DEFAULT VALUES RETURNING id"
    # These regions are near, so the sequence would give no blocks by itself.
    eu("CREATE TABLE t (id serial PRIMARY KEY); ALTER SEQUENCE t_id_seq CACHE 32; INSERT INTO t VALUES (2)")
    eu(f"ALTER TABLE t SET {BY_ROW}")
    us("SET enforce_home_region = on")
    assert us(insert) == [(1,)]
    us("RESET enforce_home_region")
    assert us.outcome(insert) == "23505", "a row from before the locality"
    for restart in ("SELECT setval('t_id_seq', 1, false)", "ALTER SEQUENCE t_id_seq RESTART"):
        eu(restart)
        assert asia.outcome(insert) == "23505", restart
    eu("SELECT setval('t_id_seq', 5000)")
    assert us(insert) == [(5001,)]
    asia("INSERT INTO t VALUES (5002)")
    assert us.outcome(insert) == "23505", "a value that a client has chosen"


@pytest.mark.parametrize("level", LEVELS)
@pytest.mark.parametrize("key", ["bigserial", "uuid DEFAULT gen_random_uuid()"])
def test_a_new_key_that_a_client_passes_on_before_its_commit(clients, key, level):
    eu, us, asia = clients
    eu(f"CREATE TABLE t (id {key} PRIMARY KEY, n int UNIQUE) {BY_ROW}; ALTER SEQUENCE IF EXISTS t_id_seq CACHE 32")
    eu.use_level(level)
    eu("BEGIN")
    [(new,)] = eu("INSERT INTO t DEFAULT VALUES RETURNING id")
    with ThreadPoolExecutor() as pool:
        # Its first attempt claims no twin (W6). A retry does, and waits for the uncommitted row.
        rival = start(pool, us, f"INSERT INTO t VALUES ('{new}')", asia)
        has_passed = rival.done()
        outcomes = (eu.outcome("COMMIT"), rival.result())
    assert outcomes in ([("23505", []), ("40001", [])] if has_passed else [([], "23505")])
    eu("INSERT INTO t (n) VALUES (1)")
    assert eu.outcome(f"INSERT INTO t (n) VALUES (1) ON CONFLICT (n) DO UPDATE SET id = '{new}'") == "23505"


def test_enforce_home_region_hides_nothing_from_a_login_trigger(clients):
    eu, us, _ = clients
    eu("""CREATE TABLE far AS SELECT 'unwanted' AS program;
        CREATE FUNCTION guard() RETURNS event_trigger LANGUAGE plpgsql AS $$ BEGIN
            IF current_setting('application_name') IN (TABLE far) THEN RAISE 'closed for you'; END IF;
        END $$;
        CREATE EVENT TRIGGER guard ON login EXECUTE FUNCTION guard()""")
    us("TABLE far")
    with pytest.raises(psycopg.OperationalError, match="closed for you"):
        psycopg.connect(us.url, application_name="unwanted", options="-c enforce_home_region=on")
    with psycopg.connect(us.url, options="-c enforce_home_region=on") as session:
        assert Client(session, us.url).outcome("TABLE far") == "XCHR1"
    eu("DROP EVENT TRIGGER guard")


def test_enforce_home_region_refuses_what_needs_another_region(clients):
    eu, us, _ = clients
    eu(f"""
        CREATE TABLE plan (id int PRIMARY KEY) LOCALITY GLOBAL; CREATE TABLE far (id int PRIMARY KEY);
        CREATE TABLE near (id int PRIMARY KEY) LOCALITY REGIONAL BY TABLE IN us;
        CREATE TABLE t (id int GENERATED BY DEFAULT AS IDENTITY (START 5000) PRIMARY KEY, email text UNIQUE) {BY_ROW};
        CREATE TABLE child (id uuid PRIMARY KEY DEFAULT gen_random_uuid(), t int REFERENCES t, plan int REFERENCES plan) {BY_ROW};
        CREATE TABLE computed (id int PRIMARY KEY, home crdb_internal_region GENERATED ALWAYS AS
            (CASE WHEN id < 10 THEN 'us'::crdb_internal_region ELSE 'eu' END) STORED) {BY_ROW} AS home;
        INSERT INTO plan VALUES (1); INSERT INTO t (id, email, crdb_region) VALUES (1, 'a', 'us'), (2, 'b', 'eu')""")
    us("SET enforce_home_region = on")
    for statement in [
        "INSERT INTO near SELECT id FROM plan",
        "SELECT count(*) FROM t WHERE email = 'a'",
        "SELECT count(*) FROM t WHERE crdb_region = gateway_region()::crdb_internal_region",
        "SELECT * FROM t WHERE crdb_region = 'us' AND id = 2",
        "SELECT * FROM near JOIN t ON t.id = abs(near.id) WHERE near.id = 1",
        "UPDATE t SET email = email WHERE id = 1",
        "INSERT INTO t DEFAULT VALUES",
        "INSERT INTO t VALUES (1) ON CONFLICT (id) DO UPDATE SET email = 'a'",
        "INSERT INTO child (t, plan) VALUES (1, 1)",
        "INSERT INTO computed VALUES (1)",
    ]:
        assert isinstance(us.outcome(statement), list), statement
    for statement in [
        "SELECT * FROM far WHERE id = 1",
        "INSERT INTO far VALUES (1)",
        "DELETE FROM plan",
        "SELECT count(*) FROM t",
        "SELECT * FROM t WHERE id = 2",
        "INSERT INTO t (email) VALUES ('c')",
        "INSERT INTO child (t) VALUES (2)",
        "UPDATE t SET crdb_region = 'eu' WHERE id = 1",
    ]:
        assert us.outcome(statement) == "XCHR1", statement


def test_a_refused_change_leaves_regions_and_localities_as_they_are(clients):
    eu = clients[0]
    eu(f"""
        CREATE TABLE t (id int PRIMARY KEY, home crdb_internal_region, other crdb_internal_region) {BY_ROW} AS home;
        CREATE TABLE u (id int) LOCALITY REGIONAL IN asia; INSERT INTO t VALUES (1, 'us')""")
    refusals = {
        "ALTER DATABASE shop ADD REGION mars": "42704",
        "ALTER DATABASE shop ADD REGION us": "42710",
        "ALTER DATABASE shop SET PRIMARY REGION mars": "42704",
        "ALTER DATABASE shop DROP REGION mars": "42704",
        "ALTER DATABASE shop DROP REGION eu": "55000",
        "ALTER DATABASE shop DROP REGION us": "2BP01",
        "ALTER DATABASE shop DROP REGION asia": "2BP01",
        "UPDATE t SET home = 'eu', other = 'us'; ALTER DATABASE shop DROP REGION us": "2BP01",
        "DELETE FROM t; ALTER TABLE t ALTER home SET DEFAULT 'us'; ALTER DATABASE shop DROP REGION us": "2BP01",
        "DELETE FROM t; CREATE VIEW v AS SELECT id FROM t WHERE home = 'us'; ALTER DATABASE shop DROP REGION us": "2BP01",
        "DELETE FROM t; CREATE POLICY p ON t USING (home = 'us'); ALTER DATABASE shop DROP REGION us": "2BP01",
        "DELETE FROM t; CREATE DOMAIN d AS crdb_internal_region CHECK (VALUE <> 'us'); ALTER DATABASE shop DROP REGION us": "2BP01",
        "DROP TABLE u; ALTER DATABASE shop DROP REGION asia; ALTER DATABASE shop SURVIVE REGION FAILURE": "22023",
        "ALTER DATABASE shop SURVIVE REGION FAILURE; ALTER DATABASE shop DROP REGION asia": "22023",
        "ALTER DATABASE shop SURVIVE REGION FAILURE; ALTER DATABASE shop PLACEMENT RESTRICTED": "22023",
        "ALTER DATABASE holdfast ADD REGION us": "55000",
        "CREATE DATABASE other PRIMARY REGION eu SURVIVE REGION FAILURE": "22023",
        "ALTER DATABASE shop CONFIGURE ZONE USING num_replicas = 1": "55000",
        "ALTER TABLE t CONFIGURE ZONE USING constraints = '[+region=eu]'": "55000",
        "ALTER TYPE crdb_internal_region ADD VALUE 'mars'": "42809",
        "DROP TYPE crdb_internal_region CASCADE": "42P16",
        "ALTER TABLE t SET LOCALITY REGIONAL BY TABLE IN mars": "42704",
        f"ALTER TABLE t SET {BY_ROW} AS id": "42804",
        f"ALTER TABLE t SET {BY_ROW} AS other": "23502",
        "ALTER TABLE t ALTER home TYPE text": "42804",
        "ALTER TABLE t ALTER home DROP NOT NULL": "42P16",
        "ALTER TABLE t DROP home": "42P16",
        "ALTER TABLE t SET (distribution_column = id)": "42P16",
        f"CREATE TABLE p (id int) PARTITION BY HASH (id) {BY_ROW}": "0A000",
        "CREATE TEMP TABLE p (id int) LOCALITY GLOBAL": "0A000",
    }
    assert {statement: eu.outcome(statement) for statement in refusals} == refusals
    assert [row[1:3] for row in eu("SHOW REGIONS FROM DATABASE")] == [("eu", True), ("us", False), ("asia", False)]
    assert [row[2:] for row in eu("SHOW REGIONS")] == [(["shop"], []), (["shop"], ["shop"]), (["shop"], [])]
    assert eu("SHOW SURVIVAL GOAL FROM DATABASE shop") == [("shop", "zone", "default")]
    assert eu("SHOW LOCALITIES") == [("public", "t", "REGIONAL BY ROW AS home"), ("public", "u", "REGIONAL BY TABLE IN asia")]


@pytest.mark.long
@pytest.mark.parametrize("level", LEVELS)
def test_an_open_writer_does_not_commit_with_an_old_list_of_regions(shop, clients, level):
    eu, us, asia = clients
    eu(f"CREATE TABLE t (id int PRIMARY KEY) {BY_ROW}")
    for client in clients:
        client.use_level(level)
    asia("BEGIN; INSERT INTO t (id, crdb_region) VALUES (1, 'asia')")
    eu("ALTER DATABASE shop DROP REGION asia")
    assert asia.outcome("COMMIT") == "40001"
    assert asia("INSERT INTO t VALUES (1) RETURNING crdb_region") == [("eu",)]
    us("BEGIN; INSERT INTO t VALUES (2)")
    shop.nodes[0].sql("ALTER DATABASE shop ADD REGION asia")
    asia("INSERT INTO t VALUES (2)")
    assert us.outcome("COMMIT") in ("23505", "40001")
    assert eu("SELECT id, crdb_region FROM t ORDER BY id") == [(1, "eu"), (2, "asia")]


@pytest.mark.long
def test_rows_are_found_by_their_keys_while_a_third_region_is_lost(cluster):
    eu, us, asia = cluster(3, regions=REGIONS)
    eventually(lambda: len(eu.sql("SHOW REGIONS")) == 3)
    for change in ("PRIMARY REGION eu", "ADD REGION asia", "ADD REGION us", "PLACEMENT RESTRICTED"):
        eu.sql(f"ALTER DATABASE holdfast {change}")
    eu.sql(f"CREATE TABLE t (id int PRIMARY KEY, email text UNIQUE) {BY_ROW}; CREATE TABLE child (id int REFERENCES t) {BY_ROW}")
    us.sql("INSERT INTO t VALUES (1, 'a')")
    assert eu.sql("SELECT count(*) FROM t") == [(1,)]
    asia.kill()
    with pytest.raises(psycopg.OperationalError, match='region "asia"'):
        eu.sql("SELECT * FROM t WHERE id = 2")
    for node in (eu, us):
        assert node.sql("SELECT id FROM t WHERE email = 'a'") == [(1,)]
        node.sql("UPDATE t SET email = 'a' WHERE id = 1; INSERT INTO child VALUES (1)")
