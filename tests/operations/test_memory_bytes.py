"""`--memory-bytes` also limits variables, values that expand, and notices, without a container."""

import psycopg
import pytest

from operations.test_memory import peak_bytes

MB = 1 << 20
NESTED_ROW = "ROW(" * 25 + "'a b'" + ")" * 25

TOO_LARGE = [
    "DO $$ DECLARE a text[]; BEGIN FOR i IN 1..300 LOOP a[i] := repeat('x', 100000) || i; END LOOP; END $$",
    "DO $$ DECLARE a text := repeat('x', 6000000); b text := a || 1; c text := a || 2; BEGIN END $$",
    "DO $$ DECLARE c refcursor; s text; BEGIN FOR i IN 1..30 LOOP c := NULL; s := repeat('x', 1000000) || i; OPEN c FOR SELECT s; END LOOP; END $$",
    "SELECT descend(repeat('x', 1000000), 40, true)",
    "SELECT jsonb_typeof(('[' || repeat('[[1]],', 500000) || '1]')::jsonb)",
    "SELECT cardinality(array_fill('[' || repeat('1,', 1000) || '1]', ARRAY[1000])::jsonb[])",
    "SELECT cardinality(array_fill('a'::text, ARRAY[30])::char(1000000)[])",
    "SELECT length(jsonb_pretty((repeat('[', 500) || repeat('1,', 20000) || '1' || repeat(']', 500))::jsonb))",
    "SELECT cardinality(string_to_array(repeat('a,', 1000000), ','))",
    "SELECT count(*) FROM json_array_elements(('[' || repeat('1,', 3000000) || '1]')::json)",
    "SELECT length(encode(repeat('x', 6000000)::bytea, 'hex'))",
    "SELECT count(set_config('my.s' || i, repeat('x', 500000), true)) FROM generate_series(1, 40) i",
    "SELECT count(pg_notify('c', repeat('x', 7000) || i)) FROM generate_series(1, 4000) i",
    f"SELECT length({NESTED_ROW}::text)",
    f"SELECT {NESTED_ROW}",
]


@pytest.fixture
def small(start):
    return start(flags=["--memory-bytes", str(16 * MB)])


@pytest.fixture
def session(small):
    with psycopg.connect(small.url(), autocommit=True) as session:
        session.execute("""CREATE FUNCTION descend(v text, levels int, copies bool) RETURNS int LANGUAGE plpgsql AS $$
            DECLARE next text := CASE WHEN copies THEN v || '.' ELSE v END;
            BEGIN RETURN CASE WHEN levels = 0 THEN length(v) ELSE descend(next, levels - 1, copies) END; END $$""")
        yield session


def test_what_needs_more_is_refused(small, session):
    before = peak_bytes(small)
    for statement in TOO_LARGE:
        with pytest.raises(psycopg.errors.OutOfMemory):
            session.execute(statement)
        assert peak_bytes(small) - before < 150 * MB, statement
    assert small.metrics()["holdfast_memory_reserved_bytes"] < MB


@pytest.mark.long
def test_a_value_counts_once_and_only_while_a_variable_has_it(session):
    assert session.execute("SELECT descend(repeat('x', 5000000), 40, false)").fetchone() == (5000000,)
    session.execute("""DO $$ DECLARE a text := repeat('x', 6000000); b text; c text := 'kept'; BEGIN
        FOR i IN 1..5 LOOP b := a || i; END LOOP;
        BEGIN c := a || 0; EXCEPTION WHEN out_of_memory THEN END;
        ASSERT c = 'kept';
        b := NULL;
        c := a || 0;
    END $$""")


@pytest.mark.long
@pytest.mark.parametrize(("count", "length"), [(2000, 50_000), (100_500, 1)], ids=["long", "many"])
def test_all_notices_arrive_and_need_little_memory(small, session, count, length):
    before = peak_bytes(small)
    got = []
    session.add_notice_handler(lambda it: got.append((it.severity, it.sqlstate, it.message_primary, len(it.message_detail or ""))))
    with pytest.raises(psycopg.errors.RaiseException):
        session.execute(f"""DO $$ BEGIN
            RAISE WARNING 'first' USING ERRCODE = 'AB123';
            FOR i IN 1..{count} LOOP RAISE NOTICE '%', i USING DETAIL = repeat('x', {length}); END LOOP;
            RAISE 'last';
        END $$""")
    assert got == [("WARNING", "AB123", "first", 0), *(("NOTICE", "00000", str(i + 1), length) for i in range(count))]
    assert peak_bytes(small) - before < 50 * MB


@pytest.mark.long
def test_a_replay_does_not_repeat_notices_from_a_file(small, session):
    got = []
    session.add_notice_handler(lambda it: got.append(it.message_primary))
    session.execute("CREATE TABLE t (k int PRIMARY KEY, v int); INSERT INTO t VALUES (1, 1), (2, 0)")
    session.execute("BEGIN")
    session.execute("""DO $$ DECLARE seen int := (SELECT v FROM t WHERE k = 1); BEGIN
        FOR i IN 1..3000 LOOP RAISE NOTICE '%', i; END LOOP;
        UPDATE t SET v = seen WHERE k = 2;
    END $$""")
    with psycopg.connect(small.url()) as other:
        other.execute("UPDATE t SET v = (SELECT v + 7 FROM t WHERE k = 2) WHERE k = 1")
    session.execute("COMMIT")
    assert session.execute("SELECT v FROM t WHERE k = 2").fetchone() == (7,)
    assert got == [str(i + 1) for i in range(3000)]
