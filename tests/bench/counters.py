"""`--counters`: blocks that increment one shared counter and insert a row, from clients that pause between their statements."""

import argparse
import contextlib
import dataclasses

from .comparison import start
from .measure import Side, prepare
from .report import Report
from .servers import Postgres, Server
from .tables import Table, create
from .workloads import Workload

READERS = 1000


@dataclasses.dataclass(frozen=True)
class Posts(Table):
    """One row whose balance is a counter, and a table of likes that refer to it. With two ranges, the likes are in the second."""

    # The likes also refer to a table of readers in their own range.
    has_readers: bool = False

    def load(self, server: Server) -> None:
        Table(self.name, self.rows).load(server)
        if not isinstance(server, Postgres):
            server.sql(f"ALTER TABLE {self.name} ALTER balance SET (commutative = true)")
        first, reader = f"{self.name}_likes", "reader int"
        if self.has_readers:
            first = f"{self.name}_readers"
            reader += f" REFERENCES {first}"
            Table(first, READERS).load(server)
        create(server, f"{self.name}_likes", f"id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY, post int REFERENCES {self.name}, {reader}")
        if self.ranges > 1:
            server.split(first, [0])


class Like(Workload):
    """BEGIN, an increment of one row, an insert that refers to it, COMMIT; 1 ms between them"""

    def __init__(self, table: Posts) -> None:
        super().__init__(table)
        statements = ["BEGIN", f"UPDATE {table.name} SET balance = balance + 1 WHERE id = 1",
                      f"INSERT INTO {table.name}_likes (post, reader) VALUES (1, :reader)", "COMMIT"]
        self.script = f"\\set reader random(1, {READERS})\n" + ";\n\\sleep 1 ms\n".join(statements) + ";\n"
        self.totals = {f"SELECT balance FROM {table.name} WHERE id = 1": 1, f"SELECT count(*) FROM {table.name}_likes": 1}


def run(options: argparse.Namespace, report: Report) -> None:
    workloads: dict[str, Workload] = {
        "counter": Like(Posts("posts", 1)),
        "counter-two-ranges": Like(Posts("split_posts", 1, ranges=2)),
        "counter-reads-elsewhere": Like(Posts("read_posts", 1, ranges=2, has_readers=True)),
    }
    with contextlib.ExitStack() as stack:
        servers = start(stack, options, options.tls)
        report.begin({name: prepare(server, list(workloads.values())) for name, server in servers.items()})
        for name, workload in workloads.items():
            for clients in options.clients:
                ours, theirs = (Side(label, server, workload, clients) for label, server in servers.items())
                report.measure(name, [(ours, theirs)])
