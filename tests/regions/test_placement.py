"""Non-voters, residency, and what people see of regions."""

import psycopg
import pytest

from harness import eventually

pytestmark = pytest.mark.long


def places(nodes, table):
    """The regions of the voters and of the non-voters of each range."""
    regions = {str(node.id): node.region for node in nodes}
    rows = nodes[0].records(f"SHOW RANGES FROM TABLE {table} WITH DETAILS")
    return [tuple(" ".join(sorted(regions[n] for n in row[kind].strip("{}").split(",") if n)) for kind in ("replicas", "non_voters")) for row in rows]


def far_waits(db, statement):
    [(before,)] = db.execute("SELECT holdfast_far_round_trips()")
    db.execute(statement)
    return db.execute("SELECT holdfast_far_round_trips()").fetchone()[0] - before


def test_mr4_a_non_voter_serves_the_past_and_holds_up_no_commit(cluster):
    nodes = cluster(4, regions=["eu", "eu", "eu", "us"], delay_ms=10, flags=["--merge-after", "1s"])
    eu, us = nodes[0], nodes[3]
    for wrong in ("num_voters = 2", "num_voters = 5", "voter_constraints = '[+region=moon]'", "home = 'zone,eu'"):
        with pytest.raises(psycopg.errors.InvalidParameterValue):
            eu.sql(f"ALTER RANGE default CONFIGURE ZONE USING {wrong}")
    eu.sql("ALTER RANGE default CONFIGURE ZONE USING num_replicas = 4, num_voters = 3, voter_constraints = '[+region=eu]'")
    eu.sql("CREATE TABLE t (k serial PRIMARY KEY); INSERT INTO t VALUES (-1)")
    eventually(lambda: places(nodes, "t") == [("eu eu eu", "us")], interval=0.5)
    eu.sql("ALTER TABLE t SPLIT AT VALUES (0)")
    eventually(lambda: places(nodes, "t") == [("eu eu eu", "us")] * 2, interval=0.5)
    eu.sql("ALTER TABLE t UNSPLIT AT VALUES (0)")
    eventually(lambda: places(nodes, "t") == [("eu eu eu", "us")], what="the merge", interval=0.5)
    nodes.await_replicas()

    with us.connect() as db:
        eventually(lambda: eu.sql("SELECT to_regclass('t') FROM pg_database AS OF SYSTEM TIME '-5s'")[0][0], interval=0.5)
        eventually(lambda: far_waits(db, "SELECT k FROM t AS OF SYSTEM TIME follower_read_timestamp()") == 0, interval=0.5)
        assert ("Total Far Round Trips: 1",) in db.execute("EXPLAIN ANALYZE SELECT k FROM t").fetchall()
        db.execute("SELECT nextval('t_k_seq') FROM generate_series(1, 200)")
        eventually(lambda: eu.sql("SELECT last_value FROM t_k_seq")[0][0] > 256, what="a block that is fetched ahead")
        assert far_waits(db, "SELECT nextval('t_k_seq') FROM generate_series(1, 200)") == 0
        assert db.execute("SELECT currval('t_k_seq'), setval('t_k_seq', 7), nextval('t_k_seq')").fetchone() == (400, 7, 8)
    assert us.metrics()['holdfast_region_round_trip_seconds{to="eu"}'] >= 0.02
    assert "non_voters" not in us.records("SHOW RANGES")[0]
    assert "3 of 3 live" in us.get("/")

    nodes.network.isolate(us)
    nodes[1].kill()
    eu.sql("INSERT INTO t VALUES (-2)")
    eventually(lambda: us.metrics()["holdfast_range_follower_staleness_seconds"] > 5, interval=0.5)
    assert any(node.metrics()["holdfast_range_replica_lag_entries"] for node in (eu, nodes[2]))


def test_a_node_that_has_just_started_checks_constraints_on_zones(cluster):
    nodes = cluster(3)
    only = nodes.add(locality="zone=b")
    eventually(lambda: "zone=b" in nodes[0].admin("status")[1])
    nodes[0].sql("ALTER RANGE default CONFIGURE ZONE USING num_replicas = 3, constraints = '{+zone=b: 1}'")
    new = nodes.add(locality="zone=a")

    def names_the_constraint():
        status, output = new.admin("decommission", only.id, timeout=20)
        assert status != 0, output
        return "+zone=b" in output

    eventually(names_the_constraint)


def test_mr3_a_restricted_range_is_repaired_only_at_home(cluster):
    nodes = cluster(5, regions=["us", "us", "eu", "eu", "eu"], flags=["--dead-after", "5s"])
    us = nodes[0]
    for change in ("PRIMARY REGION eu", "ADD REGION us"):
        us.sql(f"ALTER DATABASE holdfast {change}")
    us.sql("CREATE TABLE t (k int PRIMARY KEY)")
    assert places(nodes, "t") == [("eu eu eu", "us")]
    us.sql("ALTER DATABASE holdfast PLACEMENT RESTRICTED")
    assert places(nodes, "t") == [("eu eu eu", "")]
    status, output = us.admin("decommission", nodes[4].id)
    assert status != 0 and "region=eu" in output

    nodes[4].kill()
    eventually(lambda: str(nodes[4].id) not in nodes.ranges()[0]["replicas"], what="the repair of the first range", interval=0.5)
    us.sql("INSERT INTO t VALUES (1)")
    assert places(nodes, "t") == [("eu eu eu", "")]
    nodes.add(locality="region=eu,zone=new").region = "new"
    eventually(lambda: places(nodes, "t") == [("eu eu new", "")], interval=0.5)
