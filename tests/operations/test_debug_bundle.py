"""`holdfast debug bundle`: what the archive has, what it must not have, and that it works while the cluster does not."""

import base64
import concurrent.futures
import io
import json
import os
import pathlib
import shutil
import signal
import socket
import subprocess
import tarfile
from collections.abc import Iterator
from typing import Any

import psycopg
import pytest

from harness import Node, eventually, free_addr, holdfast

FILES = {"status.json", "settings.json", "metrics.txt", "ranges.json", "range-log.json", "jobs.json", "job-history.json", "sessions.json", "peers.json"}
# Each name, value and secret of `plant_canaries` contains one of these.
CANARY = "xqcanaryzj"
NUMBER = 0x1BADC0FFEE15600D


class Bundle:
    """Runs the command against a node, and reads the archive from its standard output."""

    def __init__(self, node: Node, *flags: str) -> None:
        security = node.certs.flags if node.certs else []
        command = [node.binary, "debug", "bundle", "-", "--rpc-addr", node.rpc_addr, *security, *flags]
        done = subprocess.run(command, capture_output=True, timeout=120)
        self.messages = done.stderr.decode()
        assert done.returncode == 0, self.messages
        with tarfile.open(fileobj=io.BytesIO(done.stdout), mode="r:gz") as archive:
            self.texts = {member.name: file.read().decode() for member in archive if (file := archive.extractfile(member))}
        self.missing = {row["node"]: row["missing"] for row in json.loads(self.texts["bundle/summary.json"])["nodes"]}

    def read(self, node: Node, name: str) -> Any:
        text = self.texts[f"bundle/nodes/{node.id or 'unknown'}/{name}"]
        return json.loads(text) if name.endswith(".json") else text


def spellings(secret: bytes) -> Iterator[str]:
    """Plain, hexadecimal, escaped, as a JSON array, and base64 at each of its three alignments."""
    yield secret.decode("latin-1")
    yield repr(secret)[2:-1]
    for pattern in ("{:02x}", "\\x{:02x}", "\\{:03o}", "\\u{:04x}", "%{:02x}"):
        yield "".join(map(pattern.format, secret))
    yield ",".join(map(str, secret))
    for skipped in range(3):
        rest = secret[skipped:]
        yield base64.b64encode(rest[: len(rest) // 3 * 3]).decode()


def leaks(text: str) -> list[str]:
    text = "".join(text.split()).replace("\\\\", "\\").lower()
    # The encoding of a key changes the first byte of a number.
    secrets = (CANARY.encode(), str(NUMBER).encode(), NUMBER.to_bytes(8, "big")[1:])
    return [spelling for secret in secrets for spelling in spellings(secret) if spelling.lower() in text]


@pytest.fixture
def closed_addr() -> Iterator[str]:
    """An address that refuses connections, and that no other process can take."""
    with socket.socket() as held:
        held.bind(("127.0.0.1", 0))
        yield f"127.0.0.1:{held.getsockname()[1]}"


def plant_canaries(node: Node, closed_addr: str) -> None:
    statements = f"""
        CREATE ROLE {CANARY} SUPERUSER LOGIN PASSWORD '{CANARY}'
        SET SESSION AUTHORIZATION {CANARY}
        CREATE TABLE {CANARY} (k text PRIMARY KEY, n bigint CONSTRAINT {CANARY}_n UNIQUE)
        INSERT INTO {CANARY} VALUES ('{CANARY}', {NUMBER})
        ALTER TABLE {CANARY} SPLIT AT VALUES ('{CANARY}')
        ALTER INDEX {CANARY}_n SPLIT AT VALUES ({NUMBER})
        CREATE TABLE sharded (tenant text, n bigint, PRIMARY KEY (tenant, n)) WITH (distribution_column = 'tenant')
        ALTER TABLE sharded SPLIT AT VALUES ('{CANARY}', {NUMBER})
        CREATE EXTERNAL CONNECTION {CANARY} AS 'nodelocal://1/{CANARY}'
        BACKUP TABLE {CANARY} INTO 'external://{CANARY}'
        CREATE SCHEDULE {CANARY} FOR BACKUP INTO 'nodelocal://1/{CANARY}2' RECURRING '@daily' WITH SCHEDULE OPTIONS first_run = '2200-01-01'
        CREATE CHANGEFEED FOR {CANARY} INTO 'webhook-http://{closed_addr}/{CANARY}?token={CANARY}'
        CREATE SUBSCRIPTION {CANARY} CONNECTION 'postgres://u:{CANARY}@{closed_addr}/d' PUBLICATION {CANARY} WITH (connect = false)
        SELECT pg_create_logical_replication_slot('{CANARY}', 'pgoutput')
        CREATE TABLE twins AS SELECT '{CANARY}' AS v FROM generate_series(1, 2)
        SET CLUSTER SETTING kv.range_merge.enabled = false"""
    with node.connect() as session:
        for statement in statements.strip().splitlines():
            session.execute(statement.encode())
        with pytest.raises(psycopg.errors.UniqueViolation):
            session.execute("CREATE UNIQUE INDEX CONCURRENTLY ON twins (v)")
    eventually(lambda: CANARY in node.get("/metrics"), what="the metrics of the slot", interval=0.2)
    assert leaks(str(node.sql("SHOW RANGES")))
    assert leaks(str([job["error"] for job in node.records("SHOW JOBS")]))


def test_the_search_finds_a_canary_in_each_form() -> None:
    key = b"\x03\x00" + CANARY.encode() + b"\x00"
    escaped = json.dumps("".join(f"\\x{byte:02X}" for byte in key))
    for text in (repr(key), key.hex(), base64.b64encode(key).decode(), json.dumps(list(key), indent=2), escaped, hex(NUMBER)):
        assert leaks(text), text


def test_a_bundle_has_the_state_but_no_rows_keys_names_or_secrets(cluster: Any, tmp_path: pathlib.Path, closed_addr: str) -> None:
    key = tmp_path / f"{CANARY}.key"
    key.write_text(CANARY.encode().hex().ljust(64, "5"))
    key.chmod(0o600)
    flags = ["--gc-ttl", "2h", "--encryption-key-file", str(key), "--external-io-dir", str(tmp_path / CANARY)]
    env = {"HOLDFAST_OUTBOUND_PROXY": f"http://user:{CANARY}@{closed_addr}", "AWS_SECRET_ACCESS_KEY": CANARY}
    (node,) = cluster(1, flags=flags, env=env)
    plant_canaries(node, closed_addr)
    locking = f"SELECT * FROM {CANARY} WHERE k = '{CANARY}' FOR UPDATE"
    with concurrent.futures.ThreadPoolExecutor() as pool, node.connect(autocommit=False, application_name=CANARY) as holder:
        holder.execute(locking)
        holder.execute(f"SELECT pg_advisory_lock({NUMBER})")
        holder_pid = holder.info.backend_pid
        pool.submit(node.sql, locking)
        eventually(lambda: node.sql("SELECT 1 FROM pg_locks WHERE NOT granted"), what="the wait for the row", interval=0.1)
        series = {name.replace(CANARY, "hidden-1") for name in node.metrics()}
        bundle = Bundle(node)

    assert set(bundle.texts) == {"bundle/summary.json", *(f"bundle/nodes/1/{name}" for name in FILES)}
    assert {name: found for name, text in bundle.texts.items() if (found := leaks(text))} == {}

    status = bundle.read(node, "status.json")
    assert status["ready"] and status["version"] in holdfast("--version")[1]
    settings = bundle.read(node, "settings.json")
    assert (settings["flags"]["gc-ttl"], settings["flags"]["outbound-proxy"]) == ("2h", "hidden")
    assert settings["cluster_settings"]["kv.range_merge.enabled"] == {"value": "false", "origin": "override"}
    # If a series with a new label is missing here, decide whether `SHOWN_LABELS` may have that label.
    assert series - {line.rpartition(" ")[0] for line in bundle.read(node, "metrics.txt").splitlines()} == set()
    starts = [row["start"] for row in bundle.read(node, "ranges.json") if row["start"].endswith("/*")]
    for table, splits in ((CANARY, 2), ("sharded", 1)):
        [(storage,)] = node.sql(f"SELECT relfilenode FROM pg_class WHERE relname = '{table}'")
        assert sum(f"/table/{storage}/index/" in start for start in starts) == splits, starts
    history = {(job["kind"], job["state"], job["sqlstate"]) for job in bundle.read(node, "job-history.json")}
    assert history >= {("BACKUP", "succeeded", None), ("CHANGEFEED", "running", None), ("SCHEMA CHANGE", "failed", "23505")}
    assert len(bundle.read(node, "jobs.json")["schedules"]) == 1
    sessions = bundle.read(node, "sessions.json")
    holding = [session["txn"] for session in sessions["busy"] if session["pid"] == holder_pid]
    assert [wait["waits_for"] for wait in sessions["row_lock_waits"]] == [holding]


def test_a_secure_cluster_answers_only_its_admins(cluster: Any, tmp_path: pathlib.Path) -> None:
    nodes = cluster(3, secure=True)
    bundle = Bundle(nodes[1])
    assert bundle.missing == {1: {}, 2: {}, 3: {}}
    for node in nodes:
        assert f"holdfast_node_id {node.id}\n" in bundle.read(node, "metrics.txt")

    output, of_user = tmp_path / "bundle.tar.gz", tmp_path / "of-user"
    command = ("debug", "bundle", output, "--rpc-addr", nodes[0].rpc_addr)
    status, said = holdfast(*command)
    assert status == 1 and "a secure cluster needs --certs-dir" in said
    nodes.certs.create("client", "alice")
    of_user.mkdir()
    for name in ("ca.crt", "client.alice.crt", "client.alice.key"):
        shutil.copy(nodes.certs.folder / name, of_user / name.replace("alice", "root"))
    assert holdfast(*command, "--certs-dir", of_user)[0] == 1
    assert not output.exists()


@pytest.mark.long
def test_without_a_quorum_it_has_what_one_node_knows(cluster: Any, tmp_path: pathlib.Path) -> None:
    nodes = cluster(3, flags=["--external-io-dir", str(tmp_path / "files")])
    survivor, dead, frozen = nodes
    nodes.await_replicas()
    survivor.sql("CREATE TABLE t (k int PRIMARY KEY)")
    survivor.sql("CREATE CHANGEFEED FOR t INTO 'nodelocal://1/feed'")
    eventually(lambda: Bundle(survivor).read(survivor, "jobs.json")["stored"], what="that the node knows the job")
    dead.kill()
    frozen.signal(signal.SIGSTOP)
    eventually(lambda: survivor.metrics()["holdfast_node_ready"] == 0, what="the loss of the quorum", interval=0.2)
    eventually(lambda: survivor.metrics()['holdfast_ranges{mode="floor"}'] > 0, what="the end of the leases", interval=0.2)

    bundle = Bundle(survivor, "--timeout", "8s")
    for node in (dead, frozen):
        assert bundle.missing[node.id] == {"all files": "the node does not answer"}
        assert f"node {node.id}: missing all files: {node.rpc_addr} does not answer" in bundle.messages
    assert "with 1 of 3 nodes" in bundle.messages
    assert set(bundle.missing[survivor.id]) == {"job-history.json"}
    assert bundle.read(survivor, "status.json")["not_ready_because"].startswith("no quorum")
    assert {row["mode"] for row in bundle.read(survivor, "ranges.json")} == {"floor"}
    assert [job["kind"] for job in bundle.read(survivor, "jobs.json")["stored"]] == ["CHANGEFEED"]
    assert [peer["node"] for peer in bundle.read(survivor, "peers.json") if peer["live"]] == [survivor.id]

    # After a restart the node cannot finish its start.
    nodes.kill()
    survivor.listen(rpc=survivor.rpc_addr)
    survivor.logs("cannot be reached", survivor.launch)
    bundle = Bundle(survivor)
    assert "waiting for a quorum" in bundle.read(survivor, "status.json")["not_ready_because"]
    assert bundle.read(survivor, "ranges.json")[0]["start"] == "/min"
    assert set(bundle.missing[survivor.id]) == {"jobs.json", "job-history.json", "sessions.json"}


def test_a_node_without_a_cluster_says_what_it_waits_for(cluster: Any, closed_addr: str) -> None:
    (node,) = cluster(1, start=False)
    node.listen(rpc=free_addr())
    node.join, node.founders = [closed_addr], 0
    node.launch()
    eventually(lambda: "no cluster" in node.admin("ls")[1], what="the answer of the node", interval=0.1)
    bundle = Bundle(node)
    assert bundle.read(node, "status.json")["not_ready_because"] == "starting: waiting for a cluster to join"
    assert bundle.read(node, "settings.json")["flags"]["join"] == [closed_addr]
    assert set(bundle.missing[None]) == FILES - {"status.json", "settings.json", "metrics.txt"}


def test_it_replaces_no_file_and_leaves_none_after_an_error(cluster: Any, tmp_path: pathlib.Path, closed_addr: str) -> None:
    (node,) = cluster(1)
    folder = tmp_path / "output"
    folder.mkdir()

    def run(name: str, *flags: str, addr: str = node.rpc_addr) -> tuple[int, str]:
        return holdfast("debug", "bundle", name, "--rpc-addr", addr, *flags, cwd=folder)

    assert run("a.tar.gz") == (0, "wrote a.tar.gz with 1 of 1 nodes\n")
    archive = folder / "a.tar.gz"
    written = archive.read_bytes()
    assert archive.stat().st_mode & 0o777 == 0o600
    assert b"bundle/summary.json\n" in subprocess.check_output(["tar", "-tzf", archive])
    assert run("a.tar.gz") == (1, "holdfast: a.tar.gz exists already; choose another name\n")
    assert run("none/b") == (1, "holdfast: cannot write none/b: its directory does not exist\n")
    assert run("a.tar.gz/b") == (1, "holdfast: cannot write a.tar.gz/b: not a directory\n")
    assert run("b", "--timeout", "0s")[0] == 2
    status, said = run("b", addr=closed_addr)
    assert status == 1 and f"cannot list the nodes: {closed_addr} does not answer" in said
    # A limit on the size of files fails the write halfway, as a full disk does.
    limited = ["sh", "-c", 'trap "" XFSZ; ulimit -f 1; exec "$@"', "sh", node.binary, "debug", "bundle", "b", "--rpc-addr", node.rpc_addr]
    done = subprocess.run(limited, cwd=folder, capture_output=True, text=True)
    assert done.returncode == 1 and "cannot write b: File too large" in done.stderr
    assert list(folder.iterdir()) == [archive] and archive.read_bytes() == written


@pytest.mark.long
def test_it_lists_thousands_of_ranges(cluster: Any) -> None:
    (node,) = cluster(1)
    node.sql("CREATE TABLE t (k int PRIMARY KEY)")
    node.sql("ALTER TABLE t SPLIT AT VALUES " + ", ".join(f"({key})" for key in range(2000)))
    listed = [row["range"] for row in Bundle(node).read(node, "ranges.json")]
    assert len(listed) > 2000 and listed == [row["range_id"] for row in node.records("SHOW RANGES")]


@pytest.mark.long
def test_the_range_log_has_the_reason_of_a_split_but_not_its_key(cluster: Any) -> None:
    (node,) = cluster(1, flags=["--range-max-bytes", "1048576", "--memtable-bytes", "1048576", "--size-check-interval", "1s"])
    node.sql("CREATE TABLE t (k text PRIMARY KEY, v bytea)")
    with node.connect() as session:
        for number in range(60):
            session.execute("INSERT INTO t VALUES (%s, %s)", (f"{CANARY}{number}", os.urandom(100_000)))
    eventually(lambda: leaks(str(node.sql("SHOW RANGE LOG"))), what="a split at a row", interval=0.2)
    bundle = Bundle(node)
    assert ("split", "larger than 1 MiB") in [(event["change"], event["reason"]) for event in bundle.read(node, "range-log.json")]
    assert leaks("".join(bundle.texts.values())) == []
