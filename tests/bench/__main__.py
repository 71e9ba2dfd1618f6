"""`python -m bench BINARY`, in `tests`: see `--help`, and docs/contributing/benchmarks.md."""

import argparse
import pathlib
import resource
import shutil
import signal
import sys

import psycopg

from harness import Broken
from harness.postgres import postgres_programs

from . import backups, comparison, counters, headline, keys, page, queries, scaling, schema_changes, sequences, standby, streams
from .arguments import numbers, positive, program, some_of, two_numbers
from .report import Report
from .servers import Failed
from .workloads import WORKLOADS


def parse() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="python -m bench", description="Measures Holdfast beside PostgreSQL, another build or itself.")
    add = parser.add_argument
    add("binary", type=program)
    add("--workloads", type=some_of(WORKLOADS), metavar="A,B", help=f"of {', '.join(WORKLOADS)}; or all (select,aggregate)")
    add("--headline", action="store_true", help="default settings, clients at all nodes, new servers for each workload")
    add("--queries", action="store_true", help="instead of workloads: the time of queries that applications send, with one client")
    add("--counters", action="store_true", help="instead of workloads: blocks that increment one commutative counter, with 64 clients")
    add("--backups", action="store_true", help="instead of workloads: backups and restores of --megabytes, and the cost of continuous backup")
    add("--schema-changes", type=some_of(schema_changes.PARTS), nargs="?", const="all", metavar="A,B",
        help=f"instead of workloads: online schema changes; of {', '.join(schema_changes.PARTS)} (all)")
    add("--rate", type=positive, default=30, help="transactions a second during --schema-changes (30)")
    add("--streams", action="store_true", help="instead of workloads: the delay of a change stream, and what it costs")
    add("--keys", action="store_true", help="instead of workloads: a block with and without an idempotency key, with 64 clients")
    add("--sequences", action="store_true", help="instead of workloads: inserts with an ordered serial key and with blocks, on three nodes")
    add("--standby", action="store_true", help="instead of workloads: the cost and the lag of a standby cluster, and the pauses of its changes of role")
    add("--idle-ranges", type=positive, default=100, metavar="N", help="that the idle stream of --streams watches (100)")
    add("--clients", type=numbers, metavar="N,M", help="connections (1,16,64; with --scaling or --streams 16)")
    add("--seconds", type=positive, help="of one run (3; with --headline 5; with --page 15); with --queries of thirty runs (30)")
    add("--pairs", type=positive, help="runs of each side (5; with --headline 2)")
    add("--rows", type=positive, help="of the large tables; upsert and transfer use a tenth (1000000; with --schema-changes 10000000)")
    add("--nodes", type=int, choices=(1, 3), help="with 3, PostgreSQL has two synchronous standbys (1; with --headline both)")
    add("--follower", action="store_true", help="Holdfast's clients use a node that leads no range")
    add("--tls", action="store_true", help="both sides use TLS, passwords and privileges")
    add("--tls-cost", action="store_true", help="as --tls, and each side is also compared with itself without TLS")
    add("--against", type=program, metavar="BINARY", help="another build of Holdfast instead of PostgreSQL")
    add("--postgres", type=pathlib.Path, default=postgres_programs(), metavar="DIR", help="where initdb is (%(default)s)")
    add = parser.add_argument_group("Holdfast beside itself at two sizes").add_argument
    add("--scaling", type=some_of(scaling.DIMENSIONS), metavar="A,B", help=f"of {', '.join(scaling.DIMENSIONS)}; or all")
    add("--megabytes", type=two_numbers, default="1000,10000", metavar="N,M", help="(%(default)s)")
    add("--ranges", type=two_numbers, default="10,1000", metavar="N,M", help="(%(default)s)")
    add("--connections", type=two_numbers, default="10,1000", metavar="N,M", help="(%(default)s)")
    add = parser.add_argument_group("The tables of a release").add_argument
    add("--page", type=pathlib.Path, metavar="DIR", help="measures the parts that DIR does not have yet, and prints all")
    add("--parts", type=some_of(page.PARTS), metavar="A,B", help=f"of {', '.join(page.PARTS)}; or all ({', '.join(page.DEFAULT_PARTS)})")
    add("--pgvector", type=pathlib.Path, metavar="DIR", help="where the initdb of a PostgreSQL with pgvector is (installed from conda-forge)")
    options = parser.parse_args()
    if options.sequences:
        defaults = vars(parser.parse_args([options.binary, "--sequences"]))
        if any(value != defaults[name] for name, value in vars(options).items() if name not in ("clients", "seconds", "pairs", "rows")):
            parser.error("--sequences takes only --clients, --seconds, --pairs and --rows")
        options.clients = options.clients or [1, 16]
    if options.standby:
        taken_by_standby = ("binary", "standby", "clients", "seconds", "pairs", "rows", "nodes")
        defaults = vars(parser.parse_args([options.binary]))
        if any(value != defaults[name] for name, value in vars(options).items() if name not in taken_by_standby):
            parser.error("--standby takes only --clients, --seconds, --pairs, --rows and --nodes")
        options.clients, options.seconds = options.clients or [1, 16], options.seconds or standby.SECONDS
    if options.page:
        taken = ("page", "parts", "pgvector", "postgres", "clients", "seconds", "pairs", "rows")
        defaults = vars(parser.parse_args([options.binary]))
        if any(value != defaults[name] for name, value in vars(options).items() if name not in taken):
            parser.error(f"--page takes only {', '.join(f'--{name}' for name in taken[1:])}")
        if options.pgvector and not (options.pgvector / "initdb").exists():
            parser.error("--pgvector does not name the programs of a PostgreSQL")
        options.page, options.headline, options.clients = options.page.resolve(), True, options.clients or page.CLIENTS
        options.seconds = options.seconds or page.SECONDS_MIN
    elif options.parts or options.pgvector:
        parser.error("--parts and --pgvector need --page")
    options.seconds = options.seconds or (headline.SECONDS_MIN if options.headline else queries.SECONDS if options.queries else 3)
    options.pairs = options.pairs or (2 if options.headline else 5)
    if not options.headline:
        options.nodes = options.nodes or 1
    elif any((options.backups, options.schema_changes, options.streams, options.queries, options.scaling, options.counters, options.follower,
              options.keys, options.against, options.tls, options.tls_cost)):
        parser.error("--headline takes only --workloads, --clients, --seconds, --pairs, --rows, --nodes and --postgres")
    elif any(WORKLOADS[name](1, None).bulk for name in options.workloads or []):
        parser.error("--headline takes no bulk workloads: they have one client")
    if options.counters:
        options.clients = options.clients or [64]
        if any((options.backups, options.schema_changes, options.streams, options.queries, options.scaling, options.workloads, options.tls_cost)):
            parser.error("--counters takes none of --backups, --schema-changes, --streams, --queries, --scaling, --workloads and --tls-cost")
    options.clients = options.clients or ([16] if options.scaling or options.streams else [64] if options.keys else [1, 16, 64])
    options.rows = options.rows or (10_000_000 if options.schema_changes else 1_000_000)
    if options.follower and options.nodes == 1:
        parser.error("--follower needs --nodes 3")
    if options.scaling and (options.against or options.tls_cost):
        parser.error("--scaling compares a build with itself: it takes neither --against nor --tls-cost")
    if options.queries and (options.scaling or options.workloads or options.tls_cost):
        parser.error("--queries takes none of --scaling, --workloads and --tls-cost")
    if options.backups and (options.queries or options.scaling or options.workloads or options.against or options.tls or options.tls_cost):
        parser.error("--backups takes none of --queries, --scaling, --workloads, --against and the options for TLS")
    if options.schema_changes and (options.backups or options.queries or options.scaling or options.workloads or options.against
                                   or options.tls or options.tls_cost or options.nodes > 1):
        parser.error("--schema-changes takes none of --backups, --queries, --scaling, --workloads, --against, --nodes and the options for TLS")
    if options.streams and (options.backups or options.schema_changes or options.queries or options.scaling or options.workloads
                            or options.against or options.tls or options.tls_cost):
        parser.error("--streams takes none of --backups, --schema-changes, --queries, --scaling, --workloads, --against and the options for TLS")
    if options.keys and (options.backups or options.schema_changes or options.streams or options.queries or options.scaling
                         or options.workloads or options.counters or options.against or options.tls or options.tls_cost):
        parser.error("--keys takes only --clients, --seconds, --pairs, --rows, --nodes and --follower")
    if not shutil.which("pgbench"):
        parser.error("pgbench is not installed")
    if not (options.scaling or options.against or options.keys or options.sequences or options.standby) and "postgres" in (options.schema_changes or ["postgres"]):
        if not (options.postgres and (options.postgres / "initdb").exists()):
            parser.error("PostgreSQL's server is not installed, or --postgres does not name its programs")
        options.postgres = options.postgres.resolve()
    return options


def main() -> int:
    options = parse()
    # As Ctrl-C: the servers are stopped and their data removed.
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    # pgbench needs a file for each connection.
    _, most = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
    report = Report(options.pairs, options.seconds)
    try:
        if options.page:
            page.run(options)
            return 0
        if options.backups:
            backups.run(options)
            return 0
        if options.standby:
            standby.run(options)
            return 0
        if options.schema_changes:
            schema_changes.run(options)
            return 0
        if options.streams:
            streams.run(options)
            return 0
        if options.queries:
            queries.run(options, report)
            return int(report.failed)
        for dimension in options.scaling or []:
            scaling.run(dimension, options, report)
        if options.headline:
            headline.run(options, report)
        elif options.counters:
            counters.run(options, report)
        elif options.keys:
            keys.run(options, report)
        elif options.sequences:
            sequences.run(options, report)
        elif not options.scaling:
            comparison.run(options, report)
    except (Broken, Failed, psycopg.Error) as error:
        print(*report.notes, f"FAILED: {error}", sep="\n", file=sys.stderr)
        return 1
    except KeyboardInterrupt:
        return 130
    report.end()
    return int(report.failed)


sys.exit(main())
