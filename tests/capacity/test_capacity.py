"""More nodes process more transactions."""

from xml.etree import ElementTree

import pytest

from harness import eventually

from . import plot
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


def test_the_plot_has_axes_from_zero():
    points = [Measurement(1000, [0.1] * 3), Measurement(1500, [0.1] * 9)]
    drawn = ElementTree.fromstring(plot.draw({"a < b": points}, "caption"))
    heights = [plot.BOTTOM - float(circle.get("cy")) for circle in drawn.findall(".//{*}circle")]
    assert heights == [(plot.BOTTOM - plot.TOP) / 3, (plot.BOTTOM - plot.TOP) / 2]
    assert {"a < b", "1,500", "9"} <= set(drawn.itertext())
