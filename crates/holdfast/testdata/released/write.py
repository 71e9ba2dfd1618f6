#!/usr/bin/env python3
"""Writes the data directory of a released version for crates/holdfast/tests/integration/released.rs.

    crates/holdfast/testdata/released/write.py BINARY NAME [PORT] [--hold-version N] [--onto NAME]

starts BINARY, runs schema.sql, and kills the node while clients transfer money. NAME is the commit that BINARY was built from.
With a NAME such as legacy_expressions/30750f7 it runs only the schema.sql of that directory.
The node listens on PORT and the next two ports, or on free ports. Needs psql.

--hold-version writes the formats of an older cluster version. Such a node keeps its backups in the folder `external` of
its directory. --onto begins with another recorded directory instead of an empty one.
"""

import argparse
import gzip
import pathlib
import random
import subprocess
import tarfile
import tempfile
from collections.abc import Iterator
from typing import IO

HERE = pathlib.Path(__file__).resolve().parent
CLIENTS = 16
TRANSFERS = 200
# RocksDB's own logs and options, locks, and temporary files.
LEFT_OUT = ("LOG", "OPTIONS-", "LOCK", "tmp")


def transfers(seed: int) -> Iterator[str]:
    """One client's script. It prints `t` after each transfer, so that the caller can see the progress."""
    chance = random.Random(seed)
    for _ in range(TRANSFERS):
        # Always from the first range to the second, so that clients do not deadlock.
        a, b, amount = chance.randrange(50), chance.randrange(50, 100), chance.randrange(1, 9)
        yield (
            f"BEGIN; UPDATE account SET balance = balance - {amount} WHERE id = {a};"
            f"UPDATE account SET balance = balance + {amount} WHERE id = {b};"
            f"INSERT INTO transfer (amount) VALUES ({amount}); COMMIT; SELECT true;\n"
        )


def small(entry: tarfile.TarInfo) -> tarfile.TarInfo | None:
    """Removes unneeded files, and the owners and times of the machine that wrote the directory."""
    if pathlib.PurePath(entry.name).name.startswith(LEFT_OUT):
        return None
    entry.uid = entry.gid = entry.mtime = 0
    entry.uname = entry.gname = ""
    return entry


def pipe(end: IO[str] | None) -> IO[str]:
    assert end is not None, "the process was started without a pipe"
    return end


class Node:
    def __init__(self, binary: str, directory: pathlib.Path, ports: list[int], *flags: str) -> None:
        addresses = [f"--{kind}-addr=127.0.0.1:{port}" for kind, port in zip(("sql", "rpc", "http"), ports)]
        self.process = subprocess.Popen(
            [binary, "start", "--data-dir", directory, "--insecure", "--bootstrap-expect", "1", *addresses, *flags],
            stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True)
        lines = iter(pipe(self.process.stdout).readline, "ready\n")
        said = dict(line.strip().partition("=")[::2] for line in lines)
        self.psql = ["psql", "-X", "-q", "-A", "-t", "-v", "ON_ERROR_STOP=1", f"postgres://root@{said['sql_addr']}/holdfast"]

    def __enter__(self) -> "Node":
        return self

    def __exit__(self, *_: object) -> None:
        self.process.kill()
        self.process.wait()


def create(binary: str, directory: pathlib.Path, ports: list[int], schema: pathlib.Path, flags: list[str]) -> None:
    with Node(binary, directory, ports, *flags) as node:
        subprocess.run([*node.psql, "-f", schema], check=True, stdout=subprocess.DEVNULL)
        # A clean stop flushes the data engine.
        node.process.terminate()
        node.process.wait()


def kill_during_transfers(binary: str, directory: pathlib.Path, ports: list[int]) -> None:
    with Node(binary, directory, ports) as node:
        clients = [subprocess.Popen(node.psql, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True)
                   for _ in range(CLIENTS)]
        for seed, client in enumerate(clients):
            pipe(client.stdin).write("".join(transfers(seed)))
            pipe(client.stdin).flush()
        for _ in range(TRANSFERS // 4):
            pipe(clients[0].stdout).readline()
    for client in clients:
        client.communicate()


def main(binary: str, name: str, port: int, hold_version: str | None, onto: str | None) -> None:
    ports = [port + i if port else 0 for i in range(3)]
    with tempfile.TemporaryDirectory() as temporary:
        directory = pathlib.Path(temporary) / "data"
        archive = HERE / f"{name}.tar.gz"
        if onto:
            with tarfile.open(HERE / f"{onto}.tar.gz") as earlier:
                earlier.extractall(directory, filter="data")
        flags = ["--hold-version", hold_version, "--external-io-dir", str(directory / "external")] if hold_version else []
        create(binary, directory, ports, archive.with_name("schema.sql"), flags)
        if archive.parent == HERE:
            kill_during_transfers(binary, directory, ports)
        with open(archive, "wb") as file, gzip.GzipFile(fileobj=file, mode="wb", mtime=0, filename="") as packed:
            with tarfile.open(fileobj=packed, mode="w") as tar:
                tar.add(directory, arcname=".", filter=small)
    print(f"{archive}: {archive.stat().st_size} bytes")


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("binary")
    parser.add_argument("name")
    parser.add_argument("port", nargs="?", type=int, default=0)
    parser.add_argument("--hold-version")
    parser.add_argument("--onto")
    main(**vars(parser.parse_args()))
