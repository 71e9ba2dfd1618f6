"""Plays the golden sessions of `exec` with psql on real nodes."""

import contextlib
import subprocess
from collections.abc import Iterator, Mapping

import harness
from harness import ROOT, Cluster, Node

TESTDATA = ROOT / "crates/exec/testdata"
# `past` moves the clocks by hand, `timeouts` needs answers within 2 ms, and `zones` asks for more replicas than there are nodes.
ONLY_IN_PROCESS = {"past", "timeouts", "zones"}
NAMES = sorted({path.stem for path in TESTDATA.glob("*.sql")} - ONLY_IN_PROCESS)
ROLES = "SELECT quote_ident(rolname) FROM pg_roles"


@contextlib.contextmanager
def three_nodes(env: Mapping[str, str]) -> Iterator[Cluster]:
    """A cluster in which one node holds all leases."""
    # The answers were recorded with privileges checked, which only a secure node does.
    with harness.cluster(3, secure=True, localities=["zone=a", "zone=b", "zone=c"], env=env) as nodes:
        nodes.await_replicas()
        nodes.pin_leases()
        yield nodes


@contextlib.contextmanager
def empty_database(nodes: Cluster, gateway: Node, name: str) -> Iterator[str]:
    """The URL of a database for this session. The roles that the session creates are dropped with it."""
    if name == "dumps":
        # It expects the schema `public` to have PostgreSQL's OID, as it has in the first database.
        yield gateway.url()
        return
    with nodes.leader().connect() as admin:
        roles = set(admin.execute(ROLES))
        admin.execute("CREATE DATABASE golden")
        yield gateway.url("golden")
        admin.execute("DROP DATABASE golden WITH (FORCE)")
        for (role,) in set(admin.execute(ROLES)) - roles:
            admin.execute(f"DROP ROLE {role}")


def play(url: str, name: str) -> str:
    """What psql prints for a session."""
    # The command is that of record.sh.
    command = ["psql", "-X", "-A", "-a", "-v", "VERBOSITY=verbose", url]
    return subprocess.run(command, input=script(name), stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=400).stdout


def script(name: str) -> str:
    return (TESTDATA / f"{name}.sql").read_text()


def recorded(name: str) -> str:
    return (TESTDATA / f"{name}.out").read_text()
