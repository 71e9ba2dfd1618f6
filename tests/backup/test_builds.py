"""Backups that are taken during an online schema change."""

import pytest

from backup.client import now, rows, run
from schema.client import TABLE, Session, check_indexes

URL = "nodelocal://1/backups"
INCREMENT = f"BACKUP INTO LATEST IN '{URL}' WITH revision_history"


@pytest.mark.long
@pytest.mark.parametrize("full", ["before", "during"])
@pytest.mark.parametrize("rewrites", [False, True], ids=["index", "rewrite"])
def test_each_moment_of_a_build_can_be_restored(single, full, rewrites):
    """The rows of a build are written before a descriptor names them, so no increment finds them among its changes."""
    node, moments = single(), []
    with Session(node.url()) as ddl, Session(node.url()) as writer, Session(node.url()) as holder:

        def write_and_note(beside=None):
            turn = len(moments) + 1
            write = f"INSERT INTO t VALUES ({100 + turn}, {100 + turn}); UPDATE t SET a = -a WHERE id = {turn}; DELETE FROM t WHERE id = {10 + turn}"
            (ddl.start_beside(beside, writer, write) if beside else writer.start(write)).result()
            moments.append((now(node), rows(node, "t"), writer.indexes()))

        ddl.run(TABLE)
        if full == "before":
            run(node, f"BACKUP INTO '{URL}'")
        ddl.run("BEGIN; SET LOCAL test.delay = 0.5")
        # The build cannot take its lock before this block ends.
        holder.run("BEGIN; LOCK TABLE t IN ROW EXCLUSIVE MODE")
        running = ddl.start("CREATE UNIQUE INDEX i ON t (a, slow(id))")
        writer.job_that("copying rows", running)
        run(node, INCREMENT if full == "before" else f"BACKUP INTO '{URL}'")
        write_and_note()
        holder.run("COMMIT")
        running.result()
        ddl.run("SET LOCAL test.delay = 0")
        write_and_note("ALTER TABLE t ALTER n TYPE text" if rewrites else "ALTER TABLE t ADD CHECK (n >= 0)")
        run(node, INCREMENT)
        ddl.run("COMMIT")
        moments.append((now(node), rows(node, "t"), ["i"]))
        write_and_note()
        run(node, INCREMENT)
    assert [indexes for _, _, indexes in moments] == [[], [], ["i"], ["i"]]

    # The counter of ids of a new cluster has not passed the id of that index yet (S6).
    new = single()
    with Session(new.url()) as session:
        for number, (moment, expected, indexes) in reversed(list(enumerate(moments))):
            session.run(f"RESTORE DATABASE holdfast FROM LATEST IN '{URL}' AS OF SYSTEM TIME {moment} WITH new_db_name = d{number}")
            with Session(new.url(f"d{number}")) as restored:
                assert (rows(new, "t", database=f"d{number}"), restored.indexes()) == (expected, indexes)
                restored.run("CREATE INDEX ON t (n, a)")
                restored.run("UPDATE t SET a = a + 1000 WHERE id > 30")
                assert restored.outcomes() == ["succeeded"]
    check_indexes(new)

    whole = single()
    run(whole, f"RESTORE FROM LATEST IN '{URL}' AS OF SYSTEM TIME {moments[1][0]}")
    with Session(whole.url()) as session:
        assert (rows(whole, "t"), session.indexes()) == moments[1][1:]
        session.run("CREATE UNIQUE INDEX i ON t (a)")
    check_indexes(whole)
