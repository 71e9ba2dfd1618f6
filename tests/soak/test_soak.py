"""A short run of everything."""

import pytest

from harness import default_binary

from .activities import Activities
from .journal import Plan, read
from .report import report
from .run import run


@pytest.mark.long
def test_a_short_run_finds_exactly_what_was_planted(tmp_path, monkeypatch):
    finish = Activities.finish

    def damage_and_finish(activities):
        activities.subscriber.copy.run("UPDATE tpcc.item SET i_name = 'wrong' WHERE i_id = 7; DELETE FROM tpcc.history WHERE h_d_id = 1")
        finish(activities)

    monkeypatch.setattr(Activities, "finish", damage_and_finish)
    run(tmp_path, Plan(default_binary(), seed=1, minutes=0.6, rate=2, every=12, memory_mib=1024, patience=3, warehouses=3, measure_seconds=8))
    verdict, recording = report(tmp_path), read(tmp_path)
    conditions, rows = verdict.findings
    assert "subscriber's conditions" in conditions and "FAILED  9" in conditions
    assert "subscriber's rows" in rows and "tpcc.item" in rows and "tpcc.stock" not in rows
    assert recording.series["load"]["capacity"][0][1] > 0 and recording.series["load"]["offered"][0][1] == 2
    assert recording.events["fault"] and recording.events["end"]
    assert all(recording.series["done"][name][-1][1] for name in ("TPC-C", "writes", "transfers", "row TTL", "scheduled SQL", "editor",
                                                                 "reader at node 1", "reports", "large values", "vector index"))
    assert recording.events["standby's rows"] and recording.events["large values apart"]
    # A metric that was renamed would leave its rule without samples.
    assert all("needs" in text and "samples" not in text for text in verdict.unproven)
    assert (tmp_path / "bundle-end.tar.gz").exists()
