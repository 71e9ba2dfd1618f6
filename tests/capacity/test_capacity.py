"""More nodes process more transactions."""

import argparse
import contextlib
from unittest import mock
from xml.etree import ElementTree

import pytest

from harness import Broken, eventually, plot

from . import __main__ as program
from .loaded_cluster import WORKLOADS, Measurement, under_load

CORES = 0.15


@pytest.mark.long
def test_nodes_added_under_full_load_raise_the_rate_and_no_statement_fails(cluster):
    with under_load(cluster(3, cores=CORES), WORKLOADS["updates"]) as loaded:
        eventually(lambda: max(loaded.measure(5).used_cores) > 0.7 * CORES, 120, "a full node")
        before = loaded.measure(10).per_second
        loaded.grow(9)
        # New nodes that were only gateways would also add a little.
        eventually(lambda: loaded.measure(5).per_second > 1.8 * before > 0, 180, f"much more than {before:.0f} updates a second")
        assert [load.progress().retries for load in loaded.loads] == [0, 0]


def test_a_failed_check_leaves_the_plot_and_the_retries_of_the_measured_time(monkeypatch, tmp_path, capsys):
    @contextlib.contextmanager
    def failing(*_):
        loaded = mock.Mock()
        loaded.measure.return_value = Measurement(100, [CORES])
        loaded.retries = lambda: 7 * loaded.measure.call_count
        yield loaded
        raise Broken("1 transactions have failed")

    monkeypatch.setattr(program, "cluster", mock.MagicMock(return_value=contextlib.nullcontext()))
    monkeypatch.setattr(program, "under_load", failing)
    options = argparse.Namespace(binary="", workloads=["reads"], nodes=[3, 9], cores=CORES, settle=3 * program.STEP, seconds=program.STEP,
                                 plot=tmp_path / "plot.svg", caption="", keep=None)
    with pytest.raises(Broken):
        program.run(options)
    assert capsys.readouterr().out.count("% | 7 |") == 2 and "<polyline" in options.plot.read_text()


def test_the_plot_has_axes_from_zero():
    drawn = ElementTree.fromstring(plot.draw({"a < b": {"rate": [(1, 2500), (2, 5000)], "no values": []}}, "caption"))
    middle = f"{(plot.LEFT + plot.RIGHT) / 2},{(plot.TOP + plot.BOTTOM) / 2}"
    assert [line.get("points") for line in drawn.findall(".//{*}polyline")] == ["", f"{middle} {plot.RIGHT:.1f},{plot.TOP:.1f}"]
    assert {"a < b", "0", "5,000", "2", "caption"} <= set(drawn.itertext())
