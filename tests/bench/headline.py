"""`--headline`: Holdfast with its default settings and with clients at all nodes, beside PostgreSQL."""

import argparse
import contextlib

from .measure import Side, prepare
from .report import Report, print_row, ratio
from .servers import Holdfast, Postgres
from .workloads import WORKLOADS

# The workloads, with their names in the table.
TITLES = {"select": "select by primary key", "tpcb": "TPC-B", "transfer": "transfer between two accounts, ten ranges",
          "hot": "increment of one hot row"}
# Shorter runs measure mostly how sessions begin.
SECONDS_MIN = 5


def run(options: argparse.Namespace, report: Report) -> None:
    names = options.workloads or list(TITLES)
    # Each row follows its place in the order.
    table: list[tuple[tuple[int, int, bool], list[str]]] = []
    for nodes in [options.nodes] if options.nodes else [1, 3]:
        for name in names:
            rows = {TITLES.get(name, name): name}
            if name == "select" and "tpcb" in names and nodes > 1:
                # Selects may split the accounts by load, and that changes how TPC-B commits.
                rows["TPC-B after the selects"] = "tpcb"
            for title, cells in on_new_servers(rows, nodes, options, report).items():
                table.append(((names.index(rows[title]), nodes, rows[title] != name), [title, str(nodes), *cells]))
    print()
    print_row(["workload", "nodes", *(f"{clients} client{'s' * (clients > 1)}" for clients in options.clients)])
    print("|---" * (2 + len(options.clients)) + "|")
    for _, row in sorted(table):
        print_row(row)
    if options.seconds < SECONDS_MIN:
        report.notes.append(f"Do not publish these figures: the runs are shorter than {SECONDS_MIN} s.")


def on_new_servers(rows: dict[str, str], nodes: int, options: argparse.Namespace, report: Report) -> dict[str, list[str]]:
    """Runs these workloads one after the other. For each title, returns a ratio for each number of clients."""
    workloads = {title: WORKLOADS[name](options.rows, None) for title, name in rows.items()}
    cells: dict[str, list[str]] = {title: [] for title in rows}
    with contextlib.ExitStack() as stack:
        holdfast = Holdfast(stack, options.binary, nodes, None, False, one_leader=False)
        servers = {"Holdfast": holdfast, "PostgreSQL": Postgres(stack, options.postgres, nodes, None, max(options.clients))}
        report.begin({name: prepare(server, list(workloads.values())) for name, server in servers.items()})
        for title, workload in workloads.items():
            for clients in options.clients:
                ours, theirs = (Side(name, server, workload, clients, spread=True) for name, server in servers.items())
                runs = report.measure(title, [(ours, theirs)])
                rates = [[one.per_second for one in runs.get(side, [])] for side in (ours, theirs)]
                cells[title].append(ratio(*rates) if runs else "FAILED")
                if nodes > 1:
                    report.notes.append(f"{title}, clients: {clients}: afterwards the nodes led {holdfast.leaderships()} ranges.")
    return cells
