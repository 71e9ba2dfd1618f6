"""An index that is made before its rows, which then arrive in the order of their topics. Nobody tunes or rebuilds it."""

import argparse
import contextlib
from functools import partial

import numpy

from ..report import figure, print_heading, print_row
from . import searches
from .data import Data, Truth, chunks
from .searches import Way
from .sides import Side, start

STAGES = 4
BATCH_ROWS = 1000


def load(side: Side, ids: numpy.ndarray) -> None:
    for batch in chunks(ids, BATCH_ROWS):
        side.copy(batch)


def run(data: Data, options: argparse.Namespace) -> None:
    """Each stage has queries of the topics so far. Holdfast's recall is measured at once, and again after the background work."""
    queries, ids = data.split()
    ids = numpy.sort(ids)
    with contextlib.ExitStack() as stack:
        ours, theirs = sides = start(stack, data, options)
        print(f"- {len(ids):,} rows of {data.name} with {data.dimensions} dimensions; distance: {data.distance}\n")
        print_heading(["table", "rows a second", "CPU time of the writes", *searches.COLUMNS, "`holdfast_index_recall`"])
        for side in sides:
            side.create_index()
        for stage, new in enumerate(numpy.array_split(ids, STAGES), 1):
            truth = Truth(data, queries[queries <= new[-1]], ids[ids <= new[-1]])
            table = "all rows" if stage == STAGES else f"{stage}/{STAGES} of the rows"
            their_load = theirs.cost(partial(load, theirs, new))
            our_load = ours.cost(partial(load, ours, new))
            rows, recall = Way(ours.name, ours, truth).quality()
            print_row([f"{table}, at once", figure(len(new) / our_load.seconds), f"{figure(our_load.cpu_seconds)} s", ours.name,
                       f"{rows:.1f}", f"{recall:.3f}", "", "", ours.measured_recall()])
            training = ours.settle()
            for side in sides:
                side.require_index_scan()
            our_result, their_result = searches.measure([Way(side.name, side, truth) for side in sides], options, float("inf"))
            table += ", after the background work"
            print_row([table, "", f"{figure(training)} s more", *our_result.cells(), ours.measured_recall()])
            print_row([table, figure(len(new) / their_load.seconds), f"{figure(their_load.cpu_seconds)} s", *their_result.cells(), ""])
    print(f"\nOne client commits each COPY of {BATCH_ROWS:,} rows. Searches have the default settings. "
          f"Their times are medians of {options.pairs} runs of {options.seconds} s.")
