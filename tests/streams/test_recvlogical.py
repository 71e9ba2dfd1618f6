"""PostgreSQL's pg_recvlogical."""

import dataclasses
import json
import pathlib
import subprocess

import pytest

from bench import cpu
from bench.backups import megabytes
from harness import eventually
from harness.postgres import program
from streams.bank import ACCOUNTS, OPENING_BALANCE, TOTAL, Bank
from streams.consumer import Consumer

WITH_LSNS = ["-o", "format-version=2", "-o", "include-lsn"]


def recvlogical(url, slot, *arguments):
    return [program("pg_recvlogical"), "--dbname", url, "--slot", slot, "--no-loop", *arguments]


def run(url, slot, *arguments, status=0):
    """The lines that it prints; with another status than 0, its errors."""
    done = subprocess.run(recvlogical(url, slot, *arguments), capture_output=True, text=True, timeout=60)
    assert done.returncode == status, done.stderr
    return done.stderr if status else done.stdout.splitlines()


def follow(url, slot, log, *options):
    """It acknowledges each second."""
    return Consumer(recvlogical(url, slot, "--start", "--file=-", "--status-interval=1", "--fsync-interval=1", *options), log)


def read_until_now(database, slot, *options):
    await_free(database, slot)
    end = database.value("SELECT pg_current_wal_lsn()::text")
    return run(database.url, slot, "--start", "--file=-", f"--endpos={end}", *options)


def await_free(database, slot):
    eventually(lambda: not database.value("SELECT active FROM pg_replication_slots WHERE slot_name = %s", slot))


def lsn(text):
    high, _, low = text.partition("/")
    return int(high, 16) << 32 | int(low, 16)


@pytest.mark.long
def test_create_start_and_drop(one_node):
    source, bare = one_node, ["-o", "include-xids=0", "-o", "skip-empty-xacts"]
    source.run("CREATE TABLE t (id int PRIMARY KEY, v text); INSERT INTO t VALUES (0, 'before the slot')")
    run(source.url, "s", "--create-slot")
    assert 'replication slot "s" already exists' in run(source.url, "s", "--create-slot", status=1)
    run(source.url, "s", "--create-slot", "--if-not-exists")
    assert source.run("SELECT slot_name, plugin, slot_type, database, active FROM pg_replication_slots") == [
        ("s", "test_decoding", "logical", source.name, False)]

    source.run("INSERT INTO t VALUES (1, 'a'), (2, NULL)")
    source.run("BEGIN; INSERT INTO t VALUES (3, 'never'); ROLLBACK")
    end = source.value("SELECT pg_current_wal_lsn()::text")
    source.run("UPDATE t SET v = 'it''s' WHERE id = 1")
    source.run("DELETE FROM t WHERE id = 2")
    first = run(source.url, "s", "--start", "--file=-", f"--endpos={end}", *bare)
    assert first[:4] == [
        "BEGIN", "table public.t: INSERT: id[integer]:1 v[text]:'a'", "table public.t: INSERT: id[integer]:2 v[text]:null", "COMMIT"]
    # PostgreSQL's next transaction begins at that very LSN, and so its first row is printed too.
    assert "COMMIT" not in first[4:]
    assert read_until_now(source, "s", *bare) == [
        "BEGIN", "table public.t: UPDATE: id[integer]:1 v[text]:'it''s'", "COMMIT",
        "BEGIN", "table public.t: DELETE: id[integer]:2", "COMMIT"]
    assert read_until_now(source, "s", *bare) == []

    await_free(source, "s")
    run(source.url, "s", "--drop-slot")
    assert 'replication slot "s" does not exist' in run(source.url, "s", "--start", "--file=-", status=1)


@dataclasses.dataclass
class Transaction:
    commit_lsn: int
    # Objects of wal2json, each with its LSN.
    changes: list


def transactions(lines):
    """The whole ones that have changes."""
    found, changes = [], []
    for message in map(json.loads, lines):
        if message["action"] == "C" and changes:
            found.append(Transaction(lsn(message["lsn"]), changes))
        changes = [] if message["action"] in "BC" else [*changes, message]
    return found


def read_past(consumer, transfer_id):
    """The lines until a transfer with a higher id."""
    lines = []
    while True:
        lines.append(consumer.line())
        message = json.loads(lines[-1])
        if message.get("table") == "history" and message["columns"][0]["value"] > transfer_id:
            return lines


def replay(stream):
    """The rows of the accounts and of the history. The sum must be right after each transaction."""
    tables = {"accounts": {key: (key, OPENING_BALANCE) for key in range(1, ACCOUNTS + 1)}, "history": {}}
    for transaction in stream:
        for change in transaction.changes:
            rows, row = tables[change["table"]], tuple(column["value"] for column in change.get("columns") or change["identity"])
            assert (row[0] in rows) == (change["action"] != "I"), change
            rows[row[0]] = row
            if change["action"] == "D":
                del rows[row[0]]
        assert sum(balance for _, balance in tables["accounts"].values()) == TOTAL, transaction
    return [sorted(rows.values(), key=repr) for rows in tables.values()]


@pytest.mark.long
def test_n1_n2_a_killed_consumer_goes_on_at_another_node_with_the_lsns_of_another_slot(three_nodes, tmp_path):
    source, runs = three_nodes, []
    bank = Bank(source)
    for slot in ("moving", "witness"):
        run(source.url, slot, "--create-slot", "--plugin=wal2json")

    def confirmed():
        return lsn(source.value("SELECT confirmed_flush_lsn::text FROM pg_replication_slots WHERE slot_name = 'moving'"))

    with bank.load():
        for number, server in enumerate(source.servers):
            await_free(source, "moving")
            before = confirmed()
            with follow(source.url_at(server), "moving", tmp_path / "log", *WITH_LSNS) as consumer:
                bank.split()
                lines = read_past(consumer, bank.await_transfers(10))
                while confirmed() <= before:
                    lines += read_past(consumer, bank.await_transfers(10))
                if number == 1:
                    with source.without(server):
                        lines += consumer.rest()
                        await_free(source, "moving")
                else:
                    lines += consumer.kill()
            runs.append(transactions(lines))
            assert runs[-1][0].commit_lsn >= before, "it has sent again what was confirmed"
    runs.append(transactions(read_until_now(source, "moving", *WITH_LSNS)))

    witness = transactions(read_until_now(source, "witness", *WITH_LSNS))
    lsns = [transaction.commit_lsn for transaction in witness]
    assert lsns == sorted(set(lsns))
    assert replay(witness) == [source.rows("accounts"), source.rows("history")]
    reached = 0
    for found in filter(None, runs):
        start = lsns.index(found[0].commit_lsn)
        assert start <= reached, "a gap"
        assert found == witness[start:start + len(found)]
        reached = max(reached, start + len(found))
    assert reached == len(witness)


@pytest.mark.long
def test_a_consumer_that_stops_reading_costs_bounded_memory_and_stops_no_commit(start_cluster, tmp_path):
    backlog_mb, rows_of_mb = 256, 8
    source = start_cluster(1, "--cache-bytes", str(16 << 20))
    bank, [node] = Bank(source), source.servers
    source.run("CREATE TABLE wide (id int PRIMARY KEY, filler text)")
    run(source.url, "s", "--create-slot")
    with source.connect() as session:
        for first in range(0, backlog_mb * rows_of_mb, rows_of_mb):
            session.execute(f"INSERT INTO wide SELECT {first} + i, repeat('x', {(1 << 20) // rows_of_mb}) FROM generate_series(1, {rows_of_mb}) i")
    # The allocator keeps what these inserts have freed, which would hide growth.
    assert node.stop() == 0
    node.launch()
    node.await_ready()
    pid = node.process.pid
    cpu.becomes_quiet([pid], 20)
    pathlib.Path(f"/proc/{pid}/clear_refs").write_text("5")
    before = megabytes(pid, "VmRSS")

    with follow(source.url, "s", tmp_path / "log", "-o", "skip-empty-xacts") as consumer:
        assert consumer.line().startswith("BEGIN")
        assert cpu.becomes_quiet([pid], 30), "the node works for a consumer that does not read"
        with bank.load():
            bank.await_transfers(50)
        assert megabytes(pid, "VmHWM") - before < backlog_mb * 5 // 8
        # It goes on, further than the buffers of the connection reach.
        rows = (line for line in iter(consumer.line, None) if line.startswith("table"))
        for key in range(1, 32 * rows_of_mb):
            assert next(rows).startswith(f"table public.wide: INSERT: id[integer]:{key} ")
