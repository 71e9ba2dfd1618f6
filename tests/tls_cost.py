"""Measures what TLS costs, beside PostgreSQL: `python -m tls_cost BINARY`, in `tests`.

Holdfast runs once with `--insecure` and once with certificates, so its figures include the checks of privileges and
TLS between the nodes. One PostgreSQL serves both kinds of connections. The runs of the four alternate.
"""

import argparse
import contextlib
import os
import pathlib
import re
import shutil
import statistics
import subprocess
import tempfile

import psycopg
from psycopg.conninfo import make_conninfo

from chaos.certs import Certs
from chaos.cluster import RPC_PORTS, Node, own_host

ROWS = 100_000
PICK = f"\\set a random(1, {ROWS - 1})\n"
WORKLOADS = {
    "select": PICK + "SELECT n FROM account WHERE id = :a;",
    "upsert": PICK + "INSERT INTO account VALUES (:a, 0) ON CONFLICT (id) DO UPDATE SET n = excluded.n;",
    # The lower id first, so that there are no deadlocks.
    "transfer": PICK + f"\\set b random(:a + 1, {ROWS})\nBEGIN;\nUPDATE account SET n = n - 1 WHERE id = :a;\n"
                       "UPDATE account SET n = n + 1 WHERE id = :b;\nCOMMIT;",
}
APP = {"user": "app", "password": "pencil"}


def fill(conninfo: str) -> None:
    with psycopg.connect(conninfo, autocommit=True) as c:
        c.execute("CREATE ROLE app LOGIN PASSWORD 'pencil'")
        c.execute("CREATE TABLE account (id int PRIMARY KEY, n bigint NOT NULL)")
        c.execute(f"INSERT INTO account SELECT i, 0 FROM generate_series(1, {ROWS}) i")
        c.execute("GRANT SELECT, INSERT, UPDATE ON account TO app")
        c.execute("ANALYZE account")


def holdfast(stack: contextlib.ExitStack, binary: str, folder: pathlib.Path, count: int, certs: Certs | None) -> str:
    """Starts a cluster. Returns the settings with which the role app connects to its first node."""
    folder.mkdir()
    addrs = [f"{own_host()}:{next(RPC_PORTS)}" for _ in range(count)]
    flags = [*(certs.flags if certs else ["--insecure"]), "--sql-addr", "127.0.0.1:0", "--http-addr", "127.0.0.1:0",
             "--join", ",".join(addrs), "--bootstrap-expect", str(count), "--range-max-requests", "0"]
    nodes = [Node(number, folder, binary, None, [*flags, "--rpc-addr", addr]) for number, addr in enumerate(addrs)]
    for node in nodes:
        node.start()
        stack.callback(node.kill)
    for node in nodes:
        node.wait()
    first = next(node for node in nodes if node.id == 1)
    at = f"host=127.0.0.1 port={first.port} dbname=holdfast"
    fill(make_conninfo(at, user="root", **(certs.settings("root") if certs else {})))
    return make_conninfo(at, **APP, **(certs.settings() if certs else {"sslmode": "disable"}))


def postgres(stack: contextlib.ExitStack, programs: pathlib.Path, certs: Certs) -> str:
    """The same for PostgreSQL, with the certificate of the nodes."""
    folder = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory()))
    for end in ("crt", "key"):
        shutil.copy(certs.folder / f"node.{end}", folder)
    # It does not run as root.
    user = "postgres" if os.geteuid() == 0 else None
    if user:
        for path in (folder, *folder.iterdir()):
            shutil.chown(path, user)

    def run(program: str, *arguments: str) -> None:
        subprocess.run([programs / program, "-D", "data", *arguments], cwd=folder, user=user, check=True, stdout=subprocess.DEVNULL)

    port = next(RPC_PORTS)
    run("initdb", "--no-sync", "-U", "postgres", "--auth-local=trust", "--auth-host=scram-sha-256")
    (folder / "data" / "pg_hba.conf").write_text("local all all trust\nhost all all 127.0.0.0/8 scram-sha-256\n")
    run("pg_ctl", "start", "-l", "log", "-o",
        f"-h {own_host()} -p {port} -k {folder} -l -c ssl_cert_file={folder}/node.crt -c ssl_key_file={folder}/node.key")
    stack.callback(run, "pg_ctl", "stop", "-m", "immediate")
    fill(f"host={folder} port={port} user=postgres")
    return make_conninfo(f"host=localhost hostaddr={own_host()} port={port} dbname=postgres", **APP)


def rate(script: pathlib.Path, conninfo: str, clients: int, seconds: int) -> float:
    """Transactions per second, without the time to connect."""
    command = f"pgbench -n -M prepared --max-tries 10 -T {seconds} -c {clients}".split()
    done = subprocess.run([*command, "-f", script, conninfo], capture_output=True, text=True)
    found = re.search(r"tps = ([\d.]+)", done.stdout)
    assert done.returncode == 0 and found and "failed transactions: 0 " in done.stdout, done.stdout + done.stderr
    return float(found[1])


def ratio(above: list[float], below: list[float]) -> str:
    ratios = [a / b for a, b in zip(above, below)]
    return f"{statistics.median(ratios):.2f} ({min(ratios):.2f}–{max(ratios):.2f})"


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.ArgumentDefaultsHelpFormatter)
    parser.add_argument("binary")
    parser.add_argument("--postgres", type=pathlib.Path, default="/usr/lib/postgresql/15/bin", help="where initdb is")
    parser.add_argument("--nodes", type=int, default=1, help="of Holdfast; PostgreSQL has no standbys")
    parser.add_argument("--clients", type=int, default=16, help="connections")
    parser.add_argument("--seconds", type=int, default=3, help="of one run")
    parser.add_argument("--rounds", type=int, default=3, help="runs of each server and workload")
    options = parser.parse_args()
    with contextlib.ExitStack() as stack:
        folder = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory()))
        certs = Certs(options.binary, folder / "certs")
        theirs = postgres(stack, options.postgres, certs)
        servers = [holdfast(stack, options.binary, folder / "plain", options.nodes, None),
                   holdfast(stack, options.binary, folder / "secure", options.nodes, certs),
                   make_conninfo(theirs, sslmode="disable"), make_conninfo(theirs, **certs.settings())]
        print("| workload | Holdfast | with TLS | ratio | PostgreSQL | with TLS | ratio | Holdfast to PostgreSQL, with TLS |")
        print("|---" * 8 + "|")
        for name, text in WORKLOADS.items():
            script = folder / name
            script.write_text(text + "\n")
            for server in servers:
                # To warm the caches.
                rate(script, server, options.clients, 1)
            rounds = [[rate(script, server, options.clients, options.seconds) for server in servers] for _ in range(options.rounds)]
            rates = [list(of_server) for of_server in zip(*rounds)]
            medians = [f"{statistics.median(of_server):,.0f}/s" for of_server in rates]
            cells = [*medians[:2], ratio(rates[1], rates[0]), *medians[2:], ratio(rates[3], rates[2]), ratio(rates[1], rates[3])]
            print("|", " | ".join([name, *cells]), "|", flush=True)


if __name__ == "__main__":
    main()
