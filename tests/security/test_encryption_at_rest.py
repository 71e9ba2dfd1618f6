"""Encryption at rest, as an operator sees it: what the files show, wrong keys, crashes, rotations and repairs."""

import base64
import itertools
import os
import pathlib
import subprocess
import threading

import psycopg
import pytest

from harness import ROOT, eventually, holdfast, psql

# It has no repetition, so compression leaves its first occurrence in each block as it is.
MARK = "Zq7#Lm2@Xv9!Kd4%"
# About 2 kB that cannot be compressed.
ROW = f"'{MARK}' || (SELECT string_agg(md5(i || '.' || j), '') FROM generate_series(1, 64) j)"


@pytest.fixture
def new_key(tmp_path):
    """Makes the file of a new key."""
    paths = (tmp_path / f"key{n}" for n in itertools.count())

    def new_key():
        path = next(paths)
        path.write_text(os.urandom(32).hex() + "\n")
        return path

    return new_key


def key_flags(key, old=None):
    return [*([f"--encryption-key-file={key}"] if key else []), *([f"--old-encryption-key-file={old}"] if old else [])]


def restart(node, *flags):
    node.kill()
    node.flags = list(flags)
    node.launch()
    node.await_ready()


def contents(paths):
    """Of those that are files, and are not deleted meanwhile."""
    found = {}
    for path in paths:
        try:
            if path.is_file():
                found[path] = path.read_bytes()
        except FileNotFoundError:
            pass
    return found


def files(node):
    return contents(node.directory.rglob("*"))


def temporary_files(node):
    """They have no name, so they are read through the descriptors of the node. By their folder in tmp."""
    found = {}
    for descriptor in pathlib.Path(f"/proc/{node.process.pid}/fd").iterdir():
        target = descriptor.resolve()
        if target.parent.parent == node.directory.resolve() / "tmp":
            found[target.parent.name] = found.get(target.parent.name, b"") + descriptor.read_bytes()
    return found


def marked(found):
    return {name for name, content in found.items() if MARK.encode() in content}


def key_ids(node):
    return {content[9:17] for content in files(node).values() if content.startswith(b"holdfast\x01")}


def fill(node, rows):
    psql(node.url(), "-c", "CREATE TABLE t (i int PRIMARY KEY, v text)", "-c", f"INSERT INTO t SELECT i, {ROW} FROM generate_series(1, {rows}) i")
    return digest(node)


def digest(node):
    return psql(node.url(), "-c", "SELECT count(*), md5(string_agg(md5(v), '' ORDER BY i)) FROM t")


def is_rotated(node):
    return node.metrics()["holdfast_encryption_data_keys"] == 1


def refusal(node, *flags, **options):
    status, said = holdfast(*node.arguments(), *flags, **options)
    assert len(said.splitlines()) == 1, said
    return status, said


@pytest.mark.parametrize("is_encrypted", [False, True])
def test_only_unencrypted_files_show_a_row(start, new_key, is_encrypted):
    node = start(flags=key_flags(new_key() if is_encrypted else None))
    before = fill(node, 500)
    with psycopg.connect(node.url()) as c:
        c.execute("SET work_mem = '64kB'")
        c.execute("DECLARE sorted SCROLL CURSOR FOR SELECT v FROM t ORDER BY v")
        assert c.execute("FETCH ALL sorted").fetchall() == sorted(c.execute("SELECT v FROM t").fetchall())
        # More than a write buffer keeps in memory.
        c.execute("CREATE TABLE large (i int PRIMARY KEY, v text)")
        c.execute(f"INSERT INTO large SELECT i, '{MARK}' || repeat(md5(i::text), 1250) FROM generate_series(1, 1000) i")
        temporary = temporary_files(node)
        assert len(temporary["sql"]) > 500_000 and len(temporary["txn"]) > 10_000_000
        assert marked(temporary) == (set() if is_encrypted else {"sql", "txn"})
    shown = marked(files(node))
    assert node.stop() == 0
    shown |= marked(files(node))
    if not is_encrypted:
        # The history has the text of the INSERT if that was slow.
        shown = {path for path in shown if path.parent.name != "history"}
    assert {path.suffix for path in shown} == (set() if is_encrypted else {".log", ".sst"})
    assert f"format {3 if is_encrypted else 2}\n" in (node.directory / "engine/FORMAT").read_text()
    node.start()
    assert digest(node) == before
    assert psql(node.url(), "-c", f"SELECT count(*) FROM large WHERE v = '{MARK}' || repeat(md5(i::text), 1250)") == "1000\n"
    assert node.metrics()["holdfast_encryption_data_keys"] == is_encrypted


@pytest.mark.long
def test_snapshots_and_a_repair_in_a_cluster_that_is_encrypted_in_part(cluster, new_key):
    [first] = nodes = cluster()
    before = fill(first, 3000)
    plain = nodes.add()
    encrypted = nodes.add(flags=key_flags(new_key()))

    def large_tables(node):
        return [path for path, content in contents(node.directory.glob("engine/data/*.sst")).items() if len(content) > 4 << 20]

    eventually(lambda: large_tables(plain) and large_tables(encrypted), seconds=120)
    eventually(lambda: encrypted.metrics()["holdfast_raft_snapshots_installed_total"] > 0)
    assert set(large_tables(plain)) <= marked(files(plain))
    assert marked(files(encrypted)) == set()

    eventually(lambda: "|target|" in psql(first.url(), "-c", "SHOW RANGES"))
    encrypted.kill()
    with open(large_tables(encrypted)[0], "r+b") as table:
        table.write(bytes(512))
    encrypted.start()
    eventually(lambda: "replaced the damaged data engine" in encrypted.log.read_text())
    eventually(lambda: large_tables(encrypted) and not (encrypted.directory / "engine/data.damaged").exists(), seconds=120)
    assert marked(files(encrypted)) == set()
    assert digest(first) == before


def test_keys_that_do_not_fit_stop_the_start_and_change_nothing(start, new_key, tmp_path):
    key, other, third = new_key(), new_key(), new_key()
    node, plain = start(flags=key_flags(key)), start()
    before = fill(node, 10)
    node.kill()
    plain.kill()
    (node.directory / "tmp/left").write_text("of the last run")
    for whose, flags, words in [
        (node, [], "is encrypted: give its key with --encryption-key-file"),
        (node, key_flags(other), "is encrypted with another key"),
        (node, key_flags(other, third), "is encrypted with neither"),
        (node, key_flags(other, tmp_path / "gone"), "--old-encryption-key-file: cannot read"),
        (plain, key_flags(key), "replace the node"),
    ]:
        found = files(whose)
        status, said = refusal(whose, *flags, "--audit-file", whose.directory / "audit")
        assert status == 1 and words in said, said
        assert files(whose) == found, words
    # An old key that is not needed need not exist.
    restart(node, *key_flags(key, tmp_path / "gone"))
    assert digest(node) == before


def test_wrong_options_are_refused_before_the_directory_is_created(start, new_key, tmp_path):
    node = start(start=False)
    short, key = tmp_path / "short", new_key()
    short.write_bytes(base64.b64encode(os.urandom(16)) + b"\n")
    for flags, words in [
        (key_flags(short), "has 16 bytes in base64"),
        (key_flags(key, short), "--old-encryption-key-file: "),
        (key_flags(tmp_path / "gone"), "No such file"),
        (key_flags(tmp_path), "Is a directory"),
        (key_flags(None, key), "needs --encryption-key-file"),
        (["--data-key-lifetime=1d"], "needs --encryption-key-file"),
        ([*key_flags(key), "--data-key-lifetime=weekly"], "is not a duration"),
    ]:
        status, said = refusal(node, *flags)
        assert status == 2 and words in said and short.read_text().strip() not in said, said
    assert not node.directory.exists()


def test_a_key_may_be_spelled_and_named_in_several_ways(start, tmp_path, monkeypatch):
    key, path, config = os.urandom(32), tmp_path / "key", tmp_path / "holdfast.toml"
    path.write_bytes(key)
    node = start(flags=key_flags(path))
    path.write_bytes(base64.b64encode(key) + b"\r\n")
    config.write_text(f'encryption-key-file = "{path}"\n')
    restart(node, f"--config={config}")
    path.write_text(key.hex().upper())
    monkeypatch.setenv("HOLDFAST_ENCRYPTION_KEY_FILE", str(path))
    restart(node)
    assert is_rotated(node)


def test_a_torn_log_is_cut_after_a_kill(start, new_key):
    node = start(flags=key_flags(new_key()))
    before = fill(node, 10)
    # The start of a record, a record whose first sectors were never written, and preallocated space.
    for tail in [os.urandom(5), bytes(1024) + os.urandom(700), bytes(4096)]:
        node.kill()
        with open(max(node.directory.glob("engine/log/*.log")), "ab") as log:
            log.write(tail)
        node.logs("removed an incomplete write", node.start)
        assert digest(node) == before


def test_data_keys_rotate_under_load(start, new_key):
    node = start(flags=[*key_flags(new_key()), "--data-key-lifetime=1s"])
    before, first = fill(node, 500), key_ids(node)
    psql(node.url(), "-c", "CREATE TABLE acknowledged (n int PRIMARY KEY)")
    acknowledged = []

    def write():
        with psycopg.connect(node.url(), autocommit=True) as c, pytest.raises(psycopg.OperationalError):
            for n in itertools.count():
                c.execute("INSERT INTO acknowledged VALUES (%s)", [n])
                acknowledged.append(n)

    writer = threading.Thread(target=write)
    writer.start()
    eventually(lambda: len(acknowledged) > 100 and key_ids(node).isdisjoint(first))
    assert writer.is_alive()
    node.kill()
    writer.join()
    node.start()
    assert digest(node) == before
    assert int(psql(node.url(), "-c", f"SELECT count(*) FROM acknowledged WHERE n <= {acknowledged[-1]}")) == len(acknowledged)


@pytest.mark.long
def test_a_kill_at_any_sync_of_a_rotation_loses_nothing(start, new_key, tmp_path, monkeypatch):
    library = tmp_path / "faults.so"
    subprocess.run(["cc", "-shared", "-fPIC", "-o", library, ROOT / "crates/holdfast/tests/integration/faults.c", "-ldl"], check=True)
    key = new_key()
    node = start(flags=key_flags(key))
    before = fill(node, 500)
    assert node.stop() == 0
    first, kills_while_rewriting = key_ids(node), 0
    # The first syncs are those of KEYS.
    for kill_at in itertools.chain([1, 2, 3], itertools.count(10, 7)):
        key, old = new_key(), key
        node.flags, logged = key_flags(key, old), node.log.stat().st_size

        def log(logged=logged):
            return node.log.read_bytes()[logged:]

        with monkeypatch.context() as faults:
            faults.setenv("LD_PRELOAD", str(library))
            faults.setenv("FAULT_KILL_AT", str(kill_at))
            node.launch()
        eventually(lambda: node.process.poll() is not None or b"the old keys are deleted" in log())
        if b"the old keys are deleted" in log():
            break
        assert node.process.returncode == -9, log()
        kills_while_rewriting += b"rewriting files" in log()
        restart(node, *key_flags(key, old))
        assert digest(node) == before, kill_at
        node.kill()
    assert kills_while_rewriting >= 2
    restart(node, *key_flags(key))
    assert digest(node) == before
    metrics = node.metrics()
    assert [metrics[f"holdfast_encryption_{name}"] for name in ("data_keys", "old_files", "old_bytes")] == [1, 0, 0]
    assert len(key_ids(node)) == 1 and key_ids(node).isdisjoint(first)
    node.kill()
    assert "another key" in refusal(node, *key_flags(old))[1]
