"""Pinned plans on three nodes."""

import psycopg
import pytest

from harness import eventually

QUERY = "SELECT sum(v) FROM t WHERE k = 1"
RECORDS = "SELECT queryid, planid FROM holdfast_statement_history WHERE query = 'SELECT sum(v) FROM t WHERE k = $1' AND plan LIKE '%by_k%'"


def plan(session, statement=QUERY):
    return "\n".join(line for (line,) in session.execute(f"EXPLAIN (COSTS OFF) {statement}"))


def plan_at(node):
    with node.connect() as session:
        return plan(session)


def test_a_plan_of_one_node_is_pinned_for_all_and_outlasts_a_restart(cluster):
    nodes = cluster(3)
    nodes.await_replicas()
    nodes[0].sql("SET CLUSTER SETTING history.interval = '1s'")
    nodes[0].sql("CREATE TABLE t (id int PRIMARY KEY, k int, v int); CREATE INDEX by_k ON t (k)")
    nodes[0].sql("INSERT INTO t SELECT i, i, 1 FROM generate_series(1, 500) i")
    nodes[0].sql("ANALYZE t")
    assert nodes[0].sql(QUERY) == [(1,)]
    eventually(lambda: nodes[1].sql(RECORDS))
    [(queryid, planid)] = nodes[1].sql(RECORDS)
    nodes[0].sql("UPDATE t SET k = 1")
    nodes[0].sql("ANALYZE t")
    assert "Seq Scan" in plan_at(nodes[2])

    with nodes[2].connect() as app:
        app.execute("SET enable_indexscan = off; SET enable_bitmapscan = off")
        app.execute("PREPARE p (int) AS SELECT sum(v) FROM t WHERE k = $1")
        assert app.execute("EXECUTE p (1)").fetchall() == [(500,)]
        assert "Seq Scan" in plan(app, "EXECUTE p (1)")
        with pytest.raises(psycopg.errors.UndefinedObject):
            nodes[1].sql(f"SELECT holdfast_pin_plan({queryid}, 1)")
        # Only the first node has run this plan.
        nodes[1].sql(f"SELECT holdfast_pin_plan({queryid}, {planid})")
        eventually(lambda: f"Pinned Plan: {planid}" in plan(app, "EXECUTE p (1)"))
        assert "by_k" in plan(app, "EXECUTE p (1)")
        assert app.execute("EXECUTE p (1)").fetchall() == [(500,)]
    eventually(lambda: (queryid, planid) in nodes[0].sql(f"{RECORDS} AND rows_read >= 500"))

    assert nodes[2].stop() == 0
    nodes[2].start()
    assert f"Pinned Plan: {planid}" in plan_at(nodes[2])

    nodes[0].sql("DROP INDEX by_k")
    nodes[2].logs("a pinned plan does not fit", lambda: nodes[2].sql(QUERY))
    assert nodes[2].sql(QUERY) == [(500,)]
    assert nodes[1].sql("SELECT fits, reason FROM holdfast_plan_pins") == [(False, 'index "by_k" of table "t" was dropped or changed')]
    assert len(nodes[1].sql("SELECT 1 FROM holdfast_event_history WHERE kind = 'pin ignored'")) == 1

    nodes[0].sql(f"SELECT holdfast_unpin_plan({queryid})")
    eventually(lambda: all("Pin" not in plan_at(node) for node in nodes))
