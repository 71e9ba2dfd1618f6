"""Full nodes shed work, and splits that do not pay are undone (docs/internals/placement.md)."""

import pytest
from psycopg.rows import dict_row

from capacity.loaded_cluster import Workload, under_load
from harness import eventually
from harness.clusters import allow_follower_reads

READS = Workload("reads", ["kv", "--rows=2000"], ["kv", "--read-percent=100"])
TRANSFERS = Workload("transfers", ["bank", "--accounts=900"], ["bank"])
# The questions take CPU time from these small nodes, and a node sheds work only while the others have room.
POLL_SECONDS = 1


def changes(admin, reason):
    return [row["change"] for row in admin.execute("SHOW RANGE LOG") if reason in row["reason"] and not row["error"]]


@pytest.mark.long
def test_a_full_node_sheds_reads_that_no_follower_serves(cluster):
    nodes = cluster(3, cores=0.15)
    # With replica leases each node serves its own clients, and none is fuller than the others.
    allow_follower_reads(nodes, False)
    with under_load(nodes, READS):
        admin = nodes[0].connect(row_factory=dict_row)
        eventually(lambda: sum("leadership" in change for change in changes(admin, "lacks CPU time")) >= 2, seconds=120, interval=POLL_SECONDS)
        assert any(change.startswith("split") for change in changes(admin, "lacks CPU time"))


@pytest.mark.long
def test_busy_ranges_that_divide_their_commits_are_merged(cluster):
    nodes = cluster(3, cores=0.3)
    with under_load(nodes, TRANSFERS):
        admin = nodes[0].connect(row_factory=dict_row)
        # Otherwise the ranges share a Raft group, which also makes their commits whole.
        admin.execute("SET CLUSTER SETTING kv.raft_groups.enabled = false")
        # These boundaries are like those that a split for reads leaves.
        admin.execute("ALTER TABLE bank.accounts SPLIT AT VALUES (300), (600)")
        admin.execute("ALTER TABLE bank.accounts UNSPLIT AT VALUES (300), (600)")
        eventually(lambda: sum("merge" in change for change in changes(admin, "most commits write")) == 2, seconds=120, interval=POLL_SECONDS)
        assert len(admin.execute("SHOW RANGES").fetchall()) == 1
