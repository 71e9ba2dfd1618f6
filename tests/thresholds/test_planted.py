"""With drawn thresholds, ordinary small tests find faults that otherwise need large data."""

import pytest

from .suites import PARTS, SUITES


# The tests that find these bugs are older than the fixes, and were written for something else.
@pytest.mark.long
@pytest.mark.debug_build
@pytest.mark.parametrize("bug, suite, test, seed, symptom", [
    ("FullLockTableRefuses", "golden", "bigger", 4, "too many row locks"),
    ("NotifyIgnoresAnswer", "writers", "test_a_replayed_transaction_has_each_effect_once", 9, "== ['5', 'end']"),
], ids=["full_lock_table", "lost_notifications"])
def test_only_a_draw_finds_the_bug(monkeypatch, bug, suite, test, seed, symptom):
    monkeypatch.setenv("HOLDFAST_TEST_PLANT", bug)
    monkeypatch.delenv(PARTS, raising=False)
    chosen = SUITES[suite].with_arguments("-k", test)
    with_defaults = chosen.run(seed, "*=default")
    assert with_defaults.returncode == 0, with_defaults.stdout
    drawn = chosen.run(seed)
    assert drawn.returncode == 1
    assert symptom in drawn.stdout
