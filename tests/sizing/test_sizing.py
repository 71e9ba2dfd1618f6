"""The program `sizing` with little data, and the flags that size the storage engine."""

import pytest

from harness import default_binary, eventually, holdfast
from sizing import bank, meter
from sizing.__main__ import main


@pytest.mark.long
def test_a_node_survives_all_steps_within_its_memory(capsys):
    main([default_binary(), "--gigabytes", "0.2", "--seconds", "2", "--idle-seconds", "0"])
    assert "| idle again |" in capsys.readouterr().out


def test_the_flags_reach_rocksdb(start):
    node = start(flags=["--memtable-bytes", "5000000", "--compaction-threads", "6", "--max-open-files", "77"])
    options = set(max((node.directory / "engine/data").glob("OPTIONS-*")).read_text().split())
    assert {"write_buffer_size=5000000", "max_background_compactions=6", "max_open_files=77", "partition_filters=true"} <= options


@pytest.mark.parametrize("flag", ["--memtable-bytes", "--compaction-threads", "--max-open-files"])
def test_a_size_of_zero_is_refused(flag, tmp_path):
    status, output = holdfast("start", "--insecure", "--data-dir", tmp_path, flag, 0)
    assert status == 2 and f"{flag} must be from" in output


@pytest.mark.long
def test_many_small_files_are_joined(start):
    node = start(env={"HOLDFAST_TEST_DISPOSABLE_NODE": "1", "HOLDFAST_TEST_THRESHOLDS": "storage.unjoined_files=4"})
    bank.load(node, 25_000, 4000)
    assert node.metrics()["holdfast_load_blocks_total"] > 20
    eventually(lambda: len(meter.table_files(node)) < 15, interval=0.5)
    assert node.sql("SELECT count(*) FROM accounts") == [(25_000,)]
