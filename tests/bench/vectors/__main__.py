"""`python -m bench.vectors BINARY`: measures the search of the nearest vectors beside pgvector."""

import argparse
import pathlib
import signal
import sys

import psycopg

from harness import Broken, Missing
from harness.postgres import postgres_with_pgvector

from ..arguments import positive, program, some_of
from ..servers import Failed
from . import exact

PARTS = ["recall", "growth", "million", "exact"]


def parse(arguments: list[str] | None = None) -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="python -m bench.vectors", description=__doc__)
    add = parser.add_argument
    add("binary", type=program)
    add("--parts", type=some_of(PARTS), default="all", metavar="A,B", help=f"of {', '.join(PARTS)} (all)")
    add("--postgres", type=pathlib.Path, metavar="DIR", help="where the initdb of a PostgreSQL with pgvector is (installed from conda-forge)")
    add("--data", type=pathlib.Path, metavar="FILE", help="the vectors of recall and growth, as .npy or .fvecs (embeddings of WordNet)")
    add("--distance", choices=("cosine", "l2", "ip"), default="cosine", help="of the index (%(default)s)")
    add("--rows", type=positive, help="at most (all of --data; million: 1000000; exact: 100000)")
    add("--dimensions", type=positive, help="of synthetic vectors (million: 128; exact: 384)")
    add("--nodes", type=int, choices=(1, 3), default=1, help="with 3, PostgreSQL has two synchronous standbys; exact has one (%(default)s)")
    add("--pairs", type=positive, help="runs of each side (3; exact: 9)")
    add("--seconds", type=positive, default=1, help="of one run of searches with an index (%(default)s)")
    add("--plot", type=pathlib.Path, metavar="FILE", help="write the recall and the CPU time of searches there as SVG (recall or million)")
    return parser.parse_args(arguments)


def run(options: argparse.Namespace) -> None:
    postgres = (options.postgres or postgres_with_pgvector()).resolve()

    def with_defaults(**defaults: int) -> argparse.Namespace:
        missing = {name: value for name, value in defaults.items() if getattr(options, name) is None}
        return argparse.Namespace(**vars(options) | missing | {"postgres": postgres})

    for part in options.parts:
        if len(options.parts) > 1:
            print(f"\n## {part}", flush=True)
        if part == "exact":
            exact.run(with_defaults(rows=100_000, dimensions=384, pairs=9))
            continue
        # Only these parts need numpy.
        from . import built, data, embeddings, growth

        if part == "million":
            own = with_defaults(rows=1_000_000, dimensions=128, pairs=3)
            built.run(data.synthetic(own.rows, own.dimensions, own.distance), own)
        else:
            vectors = data.read(options.data or embeddings.path(), options.rows, options.distance)
            (built if part == "recall" else growth).run(vectors, with_defaults(pairs=3))


if __name__ == "__main__":
    # As Ctrl-C: the servers are stopped and their data removed.
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    try:
        run(parse())
    except (Broken, Failed, Missing, psycopg.Error) as error:
        sys.exit(f"FAILED: {error}")
