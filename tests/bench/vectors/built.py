"""An index that is built after its rows: the build, searches without and with filters, and inserts."""

import argparse
import contextlib
import statistics
from collections.abc import Callable
from functools import partial

import numpy

from .. import plots
from ..report import figure, print_heading, print_row, ratio
from . import searches
from .data import Data, Truth, chunks
from .searches import Way
from .sides import Side, start

# The column, and its lowest and highest value.
FILTERS = {"10 % of the rows": ("tenant", 0, 9), "1 % of the rows": ("tenant", 3, 3), "1 %, of one topic": ("topic", 37, 37)}
EXACT: dict[str, object] = {"vector_search": "exact"}
ITERATIVE: dict[str, object] = {"hnsw.iterative_scan": "strict_order"}
EF_SEARCHES = [10, 20, 40, 80, 160]
INSERTED_ROWS = 6000
BATCH_ROWS = 100


def print_comparison(name: str, values: list[float], unit: str, is_rate: bool = False) -> None:
    ours, theirs = values
    print_row([name, f"{ours / theirs if is_rate else theirs / ours:.2f}", *(f"{figure(value)}{unit}" for value in values)])


def build(sides: tuple[Side, Side], rows: int) -> None:
    costs, afterwards = zip(*[(side.cost(side.create_index), side.settle()) for side in sides])
    print_heading(["index", "ratio", *(side.name for side in sides)])
    print_comparison("time of the build", [cost.seconds for cost in costs], " s")
    print_comparison("CPU time of the build", [cost.cpu_seconds for cost in costs], " s")
    print_comparison("the same with later work in the background", [cost.cpu_seconds + more for cost, more in zip(costs, afterwards)], " s")
    print_comparison("size for each row", [side.index_bytes() / rows for side in sides], " bytes")
    for side in sides:
        side.require_index_scan()


def search(sides: tuple[Side, Side], queries: numpy.ndarray, ids: numpy.ndarray, options: argparse.Namespace) -> None:
    ours, theirs = sides
    truth = Truth(ours.data, queries, ids)
    ways = [*(searches.at_equal_recall(side, truth) for side in sides), *(Way(side.name, side, truth) for side in sides)]
    results = searches.measure(ways, options, float("inf"))
    print_heading(["filter", *searches.COLUMNS])
    for result in results + searches.measure([Way("Holdfast, exact", ours, truth, settings=EXACT)], options):
        print_row(["none", *result.cells()])
    for name, (column, low, high) in FILTERS.items():
        values, condition = ours.data.columns(ids)[column], f"{column} = {low}" if low == high else f"{column} BETWEEN {low} AND {high}"
        truth = Truth(ours.data, queries, ids[(values >= low) & (values <= high)])
        ways = [Way(ours.name, ours, truth, condition), Way("Holdfast, exact", ours, truth, condition, EXACT),
                Way(theirs.name, theirs, truth, condition), Way("pgvector, iterative", theirs, truth, condition, ITERATIVE)]
        for result in searches.measure(ways, options):
            print_row([name, *result.cells()])
    print(f"\nSearches for each core without a filter, with the lowest `hnsw.ef_search` for a recall of {searches.RECALL}, Holdfast to pgvector: "
          f"{ratio(results[1].cpu_seconds, results[0].cpu_seconds)}. `holdfast_index_recall` gives {ours.measured_recall()}.")


def draw_curves(sides: tuple[Side, Side], truth: Truth, options: argparse.Namespace) -> None:
    """What a higher recall costs without a filter."""
    ways = [Way(side.name, side, truth, settings={"hnsw.ef_search": value}) for value in EF_SEARCHES for side in sides]
    series: dict[str, list[tuple[float, float]]] = {side.name: [] for side in sides}
    for result in searches.measure(ways, options, float("inf")):
        series[result.way.name].append((1e3 * statistics.median(result.cpu_seconds), result.recall))
    title = f"Recall with hnsw.ef_search = {', '.join(map(str, EF_SEARCHES))}"
    plots.save(options.plot, plots.curves(title, "CPU time of a search in ms", series), "The recall and the CPU time of a search without a filter")


def insert(sides: tuple[Side, Side], ids: numpy.ndarray) -> None:
    """One client commits each statement."""
    data, (single, batched) = sides[0].data, numpy.split(ids, [len(ids) // 6])
    rows = [[*map(int, values), data.text(values[0])] for values in zip(*data.columns(single).values())]

    def one_by_one(side: Side) -> None:
        for row in rows:
            side.session.execute("INSERT INTO items VALUES (%s, %s, %s, %s)", row, prepare=True)

    def in_batches(side: Side) -> None:
        for batch in chunks(batched, BATCH_ROWS):
            side.copy(batch)

    cases: list[tuple[str, int, Callable[[Side], None]]] = [
        ("INSERT of one row", len(single), one_by_one), (f"COPY of {BATCH_ROWS} rows", len(batched), in_batches)]
    print_heading(["writes", "ratio", *(side.name for side in sides)])
    for name, count, work in cases:
        costs = [side.cost(partial(work, side)) for side in sides]
        print_comparison(f"{name}: rows a second", [count / cost.seconds for cost in costs], "", is_rate=True)
        print_comparison(f"{name}: CPU time for each row", [1e6 * cost.cpu_seconds / count for cost in costs], " µs")


def run(data: Data, options: argparse.Namespace) -> None:
    queries, ids = data.split()
    inserted, ids = numpy.split(ids, [min(INSERTED_ROWS, len(ids) // 15)])
    with contextlib.ExitStack() as stack:
        sides = start(stack, data, options)
        print(f"- {len(ids):,} rows of {data.name} with {data.dimensions} dimensions; distance: {data.distance}; {len(queries)} other ones as queries")
        for side in sides:
            side.copy(numpy.sort(ids))
            print(f"- {side.name}: {side.server.finish_load()}")
            side.settle()
        print()
        build(sides, len(ids))
        print()
        search(sides, queries, ids, options)
        if options.plot:
            draw_curves(sides, Truth(data, queries, ids), options)
        print()
        insert(sides, inserted)
    print(f"\nA ratio above 1 means that Holdfast is better. Searches: medians of {options.pairs} runs of {options.seconds} s. All else ran once.")
