"""Where applications run, and what the administrator does there for each."""

import contextlib
import pathlib
import secrets
import subprocess
import urllib.parse
from collections.abc import Iterator

from harness import Broken, Cluster, cluster

# The settings of a URL that belong to the superuser, and that no application gets.
CREDENTIALS = {"user", "password", "passfile", "sslcert", "sslkey", "sslpassword"}


class Site:
    """A server, given by the URL of a superuser. Each application gets a database, and an ordinary role of the same name that owns it."""

    def __init__(self, url: str) -> None:
        self.superuser = urllib.parse.urlsplit(url)
        # Where applications connect.
        self.addr = self.superuser.netloc.rpartition("@")[2]
        self.password = secrets.token_hex(12)

    def administer(self, statement: str, database: str | None = None, check: bool = True) -> str:
        """Runs a statement as the superuser. Returns its rows, as `psql -At` prints them."""
        url = self.superuser._replace(path=f"/{database}") if database else self.superuser
        return subprocess.run(["psql", "-X", "-A", "-t", "-q", url.geturl(), "-c", statement], check=check, stdout=subprocess.PIPE, text=True).stdout

    def create(self, application: str, settings: dict[str, str]) -> str:
        """Returns the name of the new database and of its owner."""
        # The name of a role must not begin with `pg_`.
        name = f"{application.replace('-', '')}_{secrets.token_hex(4)}"
        self.administer(f"CREATE ROLE {name} LOGIN PASSWORD '{self.password}'")
        # Synapse refuses other collations.
        self.administer(f"CREATE DATABASE {name} OWNER {name} TEMPLATE template0 ENCODING 'UTF8' LC_COLLATE 'C' LC_CTYPE 'C'")
        for setting, value in settings.items():
            self.administer(f"ALTER DATABASE {name} SET {setting} = '{value}'")
        return name

    def url(self, database: str) -> str:
        """The URL of the database for its owner."""
        settings = [pair for pair in self.superuser.query.split("&") if pair.partition("=")[0] not in CREDENTIALS]
        return self.superuser._replace(netloc=f"{database}:{self.password}@{self.addr}", path=f"/{database}", query="&".join(settings)).geturl()

    def drop(self, database: str) -> None:
        """Drops the database, those that its owner has created, and the owner."""
        owned = self.administer(f"SELECT quote_ident(datname) FROM pg_database WHERE pg_get_userbyid(datdba) = '{database}'")
        # A statement of a killed server can still be running. Then psql says so, and the database stays.
        for name in owned.splitlines():
            self.administer(f"DROP DATABASE {name}", check=False)
        self.administer(f"DROP ROLE {database}", check=False)

    def take_connections(self) -> list[int]:
        """How many connections each node has got since the last call. Nothing is known about a given server."""
        return []

    def check(self) -> None:
        """Fails if the server has shown a fault that an application need not notice."""


class Nodes(Site):
    """A cluster behind a load balancer. Only the administrator connects to a node directly."""

    def __init__(self, nodes: Cluster) -> None:
        super().__init__(nodes[0].url())
        self.nodes, self.balancer = nodes, nodes.balancer()
        self.addr = self.balancer.sql_addr

    def take_connections(self) -> list[int]:
        return self.balancer.take_connections()

    def check(self) -> None:
        if faults := self.nodes.take_bugs() + [f"node {node.number} has ended" for node in self.nodes if not node.runs()]:
            raise Broken("\n".join(faults))


@contextlib.contextmanager
def three_nodes(binary: str, folder: pathlib.Path) -> Iterator[Site]:
    """Three nodes that demand TLS and passwords. Each connection goes to the next one."""
    with cluster(3, secure=True, binary=binary, folder=folder) as nodes:
        nodes.await_replicas(300)
        yield Nodes(nodes)
