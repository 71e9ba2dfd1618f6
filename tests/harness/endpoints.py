"""The client's side of a SQL port and of an HTTP port."""

import ssl
import subprocess
import sys
import urllib.parse
import urllib.request
from typing import Any

import psycopg
from psycopg.rows import dict_row

from .certs import Certs
from .commands import HERE, pipe


class SqlEndpoint:
    """A node, a load balancer, or a PostgreSQL."""

    sql_addr: str
    certs: Certs | None = None

    @property
    def host(self) -> str:
        return self.sql_addr.rpartition(":")[0]

    @property
    def port(self) -> int:
        return int(self.sql_addr.rpartition(":")[2])

    def url(self, database: str = "holdfast", user: str = "root", **settings: object) -> str:
        """The URL of a secure server has verify-full, and for root the client certificate."""
        if self.certs:
            settings = {**self.certs.settings("root" if user == "root" else None), **settings}
        query = urllib.parse.urlencode(settings, quote_via=urllib.parse.quote)
        return f"postgres://{user}@{self.sql_addr}/{database}" + (f"?{query}" if query else "")

    def connect(self, autocommit: bool = True, **options: Any) -> psycopg.Connection[Any]:
        """Opens a session of root. The options are those of `psycopg.connect`."""
        return psycopg.connect(self.url(), autocommit=autocommit, **options)

    def sql(self, statement: str, **options: Any) -> list[Any]:
        """Runs a statement in a new session. Returns its rows as tuples."""
        with self.connect(**options) as session:
            done = session.execute(statement.encode())
            return [] if done.description is None else done.fetchall()

    def records(self, statement: str, **options: Any) -> list[dict[str, Any]]:
        """Like `sql`, but each row is a dictionary."""
        return self.sql(statement, row_factory=dict_row, **options)


class HttpEndpoint:
    """A node, or an exporter of metrics."""

    http_addr: str
    certs: Certs | None = None

    def get(self, path: str) -> str:
        context = ssl.create_default_context(cafile=self.certs.authority) if self.certs else None
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}), urllib.request.HTTPSHandler(context=context))
        with opener.open(f"{'https' if self.certs else 'http'}://{self.http_addr}{path}", timeout=30) as answer:
            return answer.read().decode()

    def metrics(self) -> dict[str, float]:
        """Each value by its name and labels."""
        lines = (line.rpartition(" ") for line in self.get("/metrics").splitlines() if not line.startswith("#"))
        return {name: float(value) for name, _, value in lines}


class Balancer(SqlEndpoint):
    """One port that sends each connection to the next of some addresses."""

    def __init__(self, addrs: list[str], certs: Certs | None) -> None:
        self.certs = certs
        self.process = subprocess.Popen([sys.executable, HERE / "balancer.py", *addrs], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        self.sql_addr = f"127.0.0.1:{int(pipe(self.process.stdout).readline())}"

    def take_connections(self) -> list[int]:
        """How many connections each address has got since the last call."""
        print(file=pipe(self.process.stdin), flush=True)
        return [int(count) for count in pipe(self.process.stdout).readline().split()]

    def close(self) -> None:
        if self.process.returncode is None:
            self.process.communicate()
