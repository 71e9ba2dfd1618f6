"""`python -m soak`, in `tests`: see `--help`."""

import argparse
import math
import os
import pathlib
import random
import signal
import sys
import tempfile

from .journal import FILE, Plan
from .report import report
from .run import run


def positive(text: str) -> float:
    if not 0 < float(text) < math.inf:
        raise ValueError(text)
    return float(text)


def count(text: str) -> int:
    positive(text)
    return int(text)


def main() -> int:
    parser = argparse.ArgumentParser(prog="cargo xtask soak", description="Runs three nodes for a long time, with many features and faults at once.",
                                     epilog="Exit status: 0 if it passes, 1 if it fails, 2 if it proves too little.")
    parser.add_argument("--minutes", type=positive, default=Plan.minutes, help="default: %(default)s")
    parser.add_argument("--rate", type=count, help="TPC-C transactions a second; default: a little more than half of the capacity")
    parser.add_argument("--warehouses", type=count, default=Plan.warehouses, help="each third one has a client; default: %(default)s")
    parser.add_argument("--measure-seconds", type=positive, default=Plan.measure_seconds, help="to find the capacity; default: %(default)s")
    parser.add_argument("--every", type=positive, default=Plan.every, help="seconds from one fault to the next; default: %(default)s")
    parser.add_argument("--memory-mib", type=int, default=Plan.memory_mib, help="the limit of each node; default: %(default)s")
    parser.add_argument("--patience", type=positive, default=Plan.patience, help="multiplies the allowed gaps and delays, for a busy machine")
    parser.add_argument("--seed", type=int, default=random.randrange(1 << 32), help="chooses the faults")
    parser.add_argument("--out", type=pathlib.Path, default=tempfile.gettempdir(), help="where the folder of the run is made")
    parser.add_argument("--report", type=pathlib.Path, metavar="FOLDER", help="only write the verdict and the page of a run, which may still go on")
    options = parser.parse_args()
    folder = options.report
    if not folder:
        binary = os.environ.get("HOLDFAST_BIN") or parser.error("HOLDFAST_BIN names no binary")
        options.out.mkdir(parents=True, exist_ok=True)
        folder = pathlib.Path(tempfile.mkdtemp(prefix=f"{options.seed}-", dir=options.out)).resolve()
        signal.signal(signal.SIGTERM, signal.default_int_handler)
        run(folder, Plan(binary, options.seed, options.minutes, options.rate, options.every, options.memory_mib, options.patience,
                         options.warehouses, options.measure_seconds))
    elif not (folder / FILE).exists():
        parser.error(f"{folder} has no {FILE}")
    return {"pass": 0, "fail": 1, "unknown": 2}[report(folder).result]


sys.exit(main())
