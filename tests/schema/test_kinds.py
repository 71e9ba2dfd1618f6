"""A change beside writers ends like the blocking change after the same writes."""

import psycopg
import pytest

from harness import eventually
from schema.client import check_indexes, failure
from schema.kinds import CHANGES, VIOLATIONS, writes

# These are in the quick check.
COMMON = ["unique_index", "foreign_key", "migration", "distribute_by_function"]
CATALOG = [
    """SELECT attrelid::regclass::text, attname, format_type(atttypid, atttypmod), attnotnull, attidentity, attgenerated,
              attcollation::regcollation::text, pg_get_expr(adbin, adrelid)
       FROM pg_attribute JOIN pg_class c ON c.oid = attrelid LEFT JOIN pg_attrdef ON (adrelid, adnum) = (attrelid, attnum)
       WHERE relnamespace = 's'::regnamespace AND relkind IN ('r', 'p') AND attnum > 0 AND NOT attisdropped ORDER BY 1, attnum""",
    """SELECT relname, relkind, reloptions, pg_get_expr(relpartbound, c.oid), pg_get_indexdef(indexrelid), indisvalid
       FROM pg_class c LEFT JOIN pg_index ON indexrelid = c.oid WHERE relnamespace = 's'::regnamespace ORDER BY 1""",
    """SELECT conrelid::regclass::text, conname, pg_get_constraintdef(oid), convalidated
       FROM pg_constraint WHERE connamespace = 's'::regnamespace ORDER BY 1, 2""",
]


def begin_anew(ddl, writer, tables, online_rows):
    ddl.run(f"SET schema_change_online_rows = -1; DROP SCHEMA IF EXISTS s CASCADE; CREATE SCHEMA s; SET search_path = s; {tables}")
    # With such small batches, a round has several.
    ddl.run(f"SET schema_change_online_rows = {online_rows}; SET schema_change_batch_rows = 7")
    writer.run("SET search_path = s; SET lock_timeout = '10s'")
    writer.forget_jobs()


def rows(session, table):
    cursor = session.connection.execute(f"SELECT * FROM ONLY {table}")
    names = [column.name for column in cursor.description]
    found = [dict(zip(names, row)) for row in cursor]
    if "v" in names:
        assert len({row.pop("v") for row in found} - {None}) == len(found)
    return sorted(map(repr, found))


def state(session):
    catalog = [session.run(query) for query in CATALOG]
    return {"catalog": catalog} | {name: rows(session, name) for name, kind, *_ in catalog[1] if kind == "r"}


def result(session, statement):
    try:
        return session.run(statement)
    except psycopg.Error as error:
        return error.sqlstate, error.diag.message_primary


def state_in_use(session, change):
    """The state after more writes, which the new schema may refuse."""
    found = {}
    if change.search:
        query = f"SELECT a FROM t WHERE {change.search}"
        plan = " ".join(line for (line,) in session.run(f"EXPLAIN {query}"))
        assert " using i " in plan or " on i " in plan, plan
        found["search"] = sorted(session.run(query))
        assert found["search"]
    copy = "INSERT INTO t (id, a, b, c, r) VALUES (777, 400, 'b40', 1, '[400,405)')"
    found["writes"] = [result(session, it) for it in [*writes(5), copy, "UPDATE t SET a = NULL, c = 77 WHERE id = 39"]]
    return found | state(session)


def blocking(ddl, writer, change, turns):
    for turn in range(1, turns + 1):
        writer.run(";".join(writes(turn)))
    ddl.run(";".join(change.statements))


def write_beside(ddl, writer, watcher, statement, turn):
    """Runs a statement of a block. Returns whether the writes of a turn have got in before it returned."""
    writing = writer.start(";".join(["BEGIN", *writes(turn)]))
    eventually(lambda: writing.done() or watcher.is_waiting(writer, ddl))
    running = ddl.start(statement)
    eventually(lambda: running.done() or (writing.done() and watcher.is_waiting(ddl, writer)))
    got_in = writing.done()
    if got_in:
        writing.result()
    else:
        writer.connection.cancel_safe()
        failure("57014", writing)
    writer.run("COMMIT")
    running.result()
    return got_in


def block(ddl, writer, watcher, change):
    """Returns the number of turns that were written."""
    turns = 0
    ddl.run("BEGIN")
    for statement in change.statements:
        jobs = len(watcher.jobs())
        got_in = write_beside(ddl, writer, watcher, statement, turns + 1)
        assert got_in or change.keeps_lock or len(watcher.jobs()) == jobs, statement
        turns += got_in
    ddl.run("COMMIT")
    return turns


def compare(node, connect, change):
    ddl, writer = connect(), connect()
    for way in change.ways:
        begin_anew(ddl, writer, change.tables, 0)
        if way == "alone":
            ddl.start_beside(change.text, writer, ";".join(writes(1))).result()
            turns = 1
        else:
            turns = block(ddl, writer, connect(), change)
        assert list(ddl.blocked_tables()) == (["t"] if change.keeps_lock else []), way
        assert set(writer.outcomes()) == ({"succeeded"} if change.has_job else set()), way
        found = state_in_use(writer, change)
        check_indexes(node)

        begin_anew(ddl, writer, change.tables, -1)
        blocking(ddl, writer, change, turns)
        assert found == state_in_use(writer, change), way
        assert writer.jobs() == []


@pytest.mark.parametrize("name", COMMON)
def test_common(node, connect, name):
    compare(node, connect, CHANGES[name])


@pytest.mark.long
@pytest.mark.parametrize("name", [name for name in CHANGES if name not in COMMON])
def test_change(node, connect, name):
    compare(node, connect, CHANGES[name])


@pytest.mark.long
@pytest.mark.parametrize("name", VIOLATIONS)
def test_violation(connect, name):
    """The copy finds a row from before the statement, and a round finds a later one. Its writer gets no error."""
    ddl, writer, violation = connect(), connect(), VIOLATIONS[name]

    def ending(error):
        return error.message_primary, error.table_name, error.column_name, error.constraint_name, state(writer)

    begin_anew(ddl, writer, violation.tables, -1)
    writer.run(violation.write)
    expected = ending(ddl.fails(violation.code, violation.statement))

    ddl.run("SET schema_change_online_rows = 0")
    in_copy = ddl.fails(violation.code, violation.statement)
    assert ending(in_copy) == expected
    assert violation.row in in_copy.message_detail
    assert writer.outcomes() == ["failed"]

    begin_anew(ddl, writer, violation.tables, 0)
    ddl.run("BEGIN")
    in_round = failure(violation.code, ddl.start_beside(violation.statement, writer, violation.write))
    ddl.run("ROLLBACK")
    assert ending(in_round) == expected
    assert violation.row in in_round.message_detail
    assert writer.outcomes() == ["failed"]
