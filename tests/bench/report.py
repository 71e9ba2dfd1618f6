"""The Markdown table. Each row is printed as soon as it is measured."""

import statistics

import psycopg

from .measure import Run, Side, alternate
from .servers import Failed

COLUMNS = ["workload", "clients", "A", "B", "rate, A to B", "rate of A", "rate of B", "CPU of A", "CPU of B", "CPU, A to B"]


def figure(value: float) -> str:
    """Three significant digits at least."""
    return f"{value:,.0f}" if value >= 99.95 else f"{value:#.3g}"


def median_ratio(above: list[float], below: list[float]) -> float:
    return statistics.median(a / b for a, b in zip(above, below))


def ratio(above: list[float], below: list[float]) -> str:
    """The median of the ratios of the pairs, with the lowest and the highest."""
    ratios = [a / b for a, b in zip(above, below)]
    if len(ratios) == 1:
        return f"{ratios[0]:.2f}"
    return f"{median_ratio(above, below):.2f} ({min(ratios):.2f}–{max(ratios):.2f})"


def figures(a: list[Run], b: list[Run], bulk: bool) -> list[str]:
    rates, cpus = [[run.per_second for run in runs] for runs in (a, b)], [[run.cpu for run in runs] for runs in (a, b)]
    return [ratio(*rates), *(figure(statistics.median(side)) + (" rows/s" if bulk else "/s") for side in rates),
            *(figure(statistics.median(side) * 1e6) + (" µs/row" if bulk else " µs") for side in cpus), ratio(*cpus)]


def print_row(cells: list[str]) -> None:
    print("|", " | ".join(cells), "|", flush=True)


def print_heading(cells: list[str]) -> None:
    print_row(cells)
    print("|---" * len(cells) + "|", flush=True)


class Report:
    def __init__(self, pairs: int, seconds: int) -> None:
        self.pairs, self.seconds = pairs, seconds
        self.notes: list[str] = []
        self.failed = False

    def begin(self, servers: dict[str, str]) -> None:
        """Starts a table. `servers` has a description for each name."""
        print("", *(f"- {name}: {description}" for name, description in servers.items()), "", sep="\n")
        print_heading(COLUMNS)

    def measure(self, workload: str, compared: list[tuple[Side, Side]]) -> dict[Side, list[Run]]:
        """All these sides alternate. Prints a row for each two that are compared. Returns no runs after a failure."""
        sides = list(dict.fromkeys(side for both in compared for side in both))
        try:
            runs = alternate(sides, self.pairs, self.seconds)
        except (Failed, psycopg.Error) as error:
            self.failed, runs = True, {}
            self.notes.append(f"FAILED: {workload}, clients: {sides[0].clients}: {error}")
        for a, b in compared:
            clients = str(a.clients) if a.clients == b.clients else f"{a.clients}; {b.clients}"
            cells = figures(runs[a], runs[b], a.workload.bulk) if runs else ["FAILED", *[""] * 5]
            print_row([workload, clients, a.name, b.name, *cells])
        for side, of_side in runs.items():
            if retried := sum(run.retried for run in of_side):
                self.notes.append(f"{workload}, clients: {side.clients}, {side.name}: {retried} transactions were retried after a conflict.")
            if any(run.with_connecting for run in of_side):
                self.notes.append(f"{workload}, clients: {side.clients}, {side.name}: the server was not quiet before the runs, "
                                  "so its CPU time includes opening the connections.")
        return runs

    def end(self) -> None:
        method = (f"Medians of {self.pairs} pairs of runs of {self.seconds} s, with the lowest and the highest ratio" if self.pairs > 1
                  else f"One pair of runs of {self.seconds} s")
        print(f"\n{method}. CPU is the time of all processes of the server for one transaction.")
        print(*self.notes, *([] if self.failed else ["No transaction failed. All sums and counts were right."]), sep="\n")
