"""Secrets by name: from a directory, from a program, and from a real Vault."""

import contextlib
import hashlib
import os
import pathlib
import re
import sys

import psycopg
import pytest

from backup import minio
from backup.client import one, refused, run
from backup.seaweed import ADMIN_ID, ADMIN_SECRET
from backup.sites import Sites, local_folder
from harness import eventually, holdfast
from harness.postgres import temporary_postgres
from harness.vault import temporary_vault

TABLE = "CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t SELECT generate_series(1, 100)"
NAMED = "encryption_passphrase_secret = 'sql/backup'"
SCHEDULE = f"CREATE OR REPLACE SCHEDULE s FOR BACKUP TABLE t INTO '{{}}' WITH {NAMED} RECURRING '@every 1s'"
ASKS_VAULT = """#!{python}
import json, os, sys, urllib.request
request = urllib.request.Request(os.environ["VAULT_ADDR"] + "/v1/secret/" + sys.argv[1], headers={{"X-Vault-Token": os.environ["VAULT_TOKEN"]}})
print(json.load(urllib.request.build_opener(urllib.request.ProxyHandler({{}})).open(request))["data"]["value"])
"""


class Directory:
    def __init__(self, path):
        self.path, self.flags = path, ["--secrets", str(path)]

    def put(self, name, value):
        (self.path / name).parent.mkdir(parents=True, exist_ok=True)
        (self.path / "new").write_text(value + "\n")
        (self.path / "new").rename(self.path / name)


def program(path, text):
    """The flags for a program with this text."""
    path.write_text(text)
    path.chmod(0o700)
    return ["--secrets", f"exec:{path}"]


@pytest.fixture
def secrets(tmp_path):
    directory = Directory(tmp_path / "secrets")
    directory.put("sql/backup", "hush-passphrase")
    return directory


@pytest.fixture
def external(tmp_path):
    return ["--external-io-dir", str(tmp_path / "external")]


@pytest.fixture
def vault(tmp_path):
    with temporary_vault() as server:
        server.flags = program(tmp_path / "ask-vault", ASKS_VAULT.format(python=sys.executable))
        server.put = lambda name, value: server.call("POST", f"secret/{name}", {"value": value})
        yield server


def keys(password):
    return f"AWS_ACCESS_KEY_ID={ADMIN_ID}\nAWS_SECRET_ACCESS_KEY={password}"


def chain_key(folder, passphrase):
    """The key of the backups in a folder, from the salt and the iterations in the header of a manifest."""
    manifest = next(path for path in (folder / "manifests").rglob("*") if path.is_file())
    content, name = manifest.read_bytes(), str(manifest.relative_to(folder)).encode()
    header = content[content.index(name) + len(name) + 1:]
    iterations = sum((byte & 127) << 7 * at for at, byte in enumerate(re.match(rb"[\x80-\xff]*[\x00-\x7f]", header[16:])[0]))
    return hashlib.pbkdf2_hmac("sha256", passphrase.encode(), header[:16], iterations)


def files_with(value, *folders):
    found = []
    for path in (path for folder in folders for path in pathlib.Path(folder).rglob("*")):
        with contextlib.suppress(FileNotFoundError, IsADirectoryError):
            found += [path] if value in path.read_bytes() else []
    return found


def shown(node):
    """What a superuser sees of jobs, schedules, connections, subscriptions and statements; and the log."""
    views = ["holdfast_jobs", "holdfast_schedules", "pg_subscription", "pg_stat_activity", "pg_stat_subscription"]
    return str([node.sql(f"TABLE {view}") for view in views] + node.sql("SHOW EXTERNAL CONNECTIONS")) + node.log.read_text()


def await_backup(node):
    """Waits until the schedule has backed up the present."""
    [(now,)] = node.sql("SELECT now()")
    eventually(lambda: node.sql(f"SELECT FROM holdfast_schedules WHERE label = 's' AND restorable_until >= '{now}'"), 120, "a backup")


def await_error(node, text):
    eventually(lambda: text in str(node.sql("TABLE holdfast_schedules") + node.sql("TABLE holdfast_jobs")), 120, text)


def restored(node, url, name, option=NAMED):
    node.sql(f"RESTORE TABLE t AS {name} FROM LATEST IN '{url}' WITH {option}")
    return one(node, f"SELECT count(*) FROM {name}").count


def test_the_history_leaves_out_only_the_schedule_without_its_secret(start, secrets, external):
    # The whole statement failed.
    node = start(flags=[*secrets.flags, *external])
    node.sql(TABLE)
    node.sql(SCHEDULE.format("nodelocal://1/named"))
    node.sql("CREATE SCHEDULE plain FOR BACKUP TABLE t INTO 'nodelocal://1/plain' RECURRING '@every 1s'")
    eventually(lambda: len(node.sql("SELECT FROM holdfast_schedules WHERE restorable_until IS NOT NULL")) == 2, 120, "full backups")
    # The node forgets the value.
    node.stop()
    (secrets.path / "sql/backup").unlink()
    node.start()
    node.sql("DELETE FROM t WHERE id <= 20")
    eventually(lambda: [event for event in run(node, "SHOW BACKUP HISTORY") if event.rows_deleted == 20], 120, "the event")
    warnings = []
    run(node, "SHOW BACKUP HISTORY", notices=warnings)
    [warning] = warnings
    assert warning.startswith('the backups of schedule "s" are not listed: ') and "sql/backup" in warning
    node.sql("DROP SCHEDULE plain")
    refused(node, "58030", "sql/backup", "SHOW BACKUP HISTORY")


@pytest.mark.long
def test_se1_the_cluster_stores_no_value_and_no_key(start, secrets, external, tmp_path):
    secrets.put("sql/bucket", keys(ADMIN_SECRET))
    secrets.put("sql/publisher", "hush-password")
    with minio.server() as bucket, temporary_postgres() as publisher:
        node = start(flags=[*secrets.flags, *external, "--log-min-duration-statement", "0ms"])
        node.sql("ALTER ROLE ALL SET audit_log = 'all'")
        node.sql(TABLE)
        node.sql(f"CREATE EXTERNAL CONNECTION bucket AS '{bucket.url_with_secret('a', 'sql/bucket')}'")
        node.sql(f"BACKUP TABLE t INTO 'external://bucket' WITH {NAMED}")
        assert restored(node, "external://bucket", "from_bucket") == 100
        node.sql(f"CREATE CHANGEFEED FOR t INTO '{bucket.url_with_secret('feed', 'sql/bucket')}&file_size=1kB'")
        eventually(lambda: b"<Key>feed/" in bucket.request("GET", ""), 120, "a file of the feed")
        node.sql(SCHEDULE.format("nodelocal://1/named"))
        await_backup(node)
        assert restored(node, "nodelocal://1/named", "from_folder") == 100
        assert run(node, f"SHOW BACKUP LATEST IN 'nodelocal://1/named' WITH {NAMED}")
        node.sql("SHOW BACKUP HISTORY")

        publisher.sql("CREATE ROLE app LOGIN SUPERUSER PASSWORD 'hush-password'; CREATE TABLE p AS SELECT 7 AS id; CREATE PUBLICATION p FOR TABLE p")
        node.sql("CREATE TABLE p (id int PRIMARY KEY)")
        node.sql(f"CREATE SUBSCRIPTION p CONNECTION '{publisher.url(user='app', password_secret='sql/publisher')}' PUBLICATION p")
        eventually(lambda: node.sql("TABLE p") == [(7,)])
        # Without encryption, so that the search sees what a backup has of the cluster's records.
        node.sql("BACKUP INTO 'nodelocal://1/plain'")

        # The search finds the key of a passphrase that has no name. This one only looks like a name.
        node.sql("CREATE SCHEDULE FOR BACKUP TABLE t INTO 'nodelocal://1/literal' WITH encryption_passphrase = 'secret:sql/backup' RECURRING '@daily'")
        eventually(lambda: (tmp_path / "external/literal/LATEST").exists())
        assert files_with(chain_key(tmp_path / "external/literal", "secret:sql/backup"), node.directory)

        text = shown(node)
        assert all(name in text for name in ("sql/backup", "sql/bucket", "publisher"))
        for value in ("hush-passphrase", "hush-password", ADMIN_SECRET):
            assert value not in text and files_with(value.encode(), node.directory, tmp_path / "external") == []
        assert files_with(chain_key(tmp_path / "external/named", "hush-passphrase"), node.directory, tmp_path / "external") == []
        verify = ["backup", "verify", bucket.url_with_secret("a", "sql/bucket"), *secrets.flags]
        status, said = holdfast(*verify, "--encryption-passphrase-secret", "sql/backup")
        assert status == 0, said
        assert holdfast(*verify, "--encryption-passphrase", "hush-passphrase")[0] == 0


def test_se2_sql_names_only_its_own_secrets_and_only_as_a_superuser(start, secrets, external):
    secrets.put("node/key", "hush")
    node = start(secure=True, flags=[*secrets.flags, *external])
    node.sql(TABLE)
    statements = [
        "BACKUP INTO 'nodelocal://1/a' WITH encryption_passphrase_secret = '{}'",
        "CREATE EXTERNAL CONNECTION c AS 's3://b/p?AUTH=secret:{}&AWS_ENDPOINT=http://" + node.http_addr + "'",
        "CREATE CHANGEFEED FOR t INTO 's3://b/p?AUTH=secret:{}&AWS_ENDPOINT=http://" + node.http_addr + "'",
        f"ALTER SUBSCRIPTION s CONNECTION 'host={node.host} port={node.port} password_secret={{}}'",
    ]
    node.sql("CREATE ROLE ann SUPERUSER; GRANT ALL ON t TO ann")
    with node.connect() as session:
        session.execute("SET ROLE ann")
        session.execute(f"CREATE SUBSCRIPTION s CONNECTION 'host={node.host} port={node.port}' PUBLICATION p WITH (connect = false)")
    node.sql("ALTER ROLE ann NOSUPERUSER")
    for statement in statements:
        refused(node, "22023", 'begin with "sql/"', statement.format("node/key"))
        refused(node, "22023", "the name of a secret", statement.format("sql/../node/key"))
        with node.connect() as session, pytest.raises(psycopg.errors.InsufficientPrivilege):
            session.execute("SET ROLE ann")
            session.execute(statement.format("sql/backup"))
    refused(node, "58030", 'cannot read secret "sql/absent"', statements[0].format("sql/absent"))
    refused(node, "22023", "exclude each other", statements[0].format("sql/backup") + ", encryption_passphrase = 'a'")
    refused(node, "42601", "exclude each other", statements[3].format("sql/backup password=a"))
    with pytest.raises(psycopg.Error, match="must have AWS_ACCESS_KEY_ID") as caught:
        node.sql(f"SHOW BACKUPS IN 's3://b/p?AUTH=secret:sql/backup&AWS_ENDPOINT=http://{node.http_addr}'")
    assert "hush" not in str(caught.value)


@pytest.mark.long
def test_names_need_cluster_version_9(start, secrets, external):
    node = start(flags=[*secrets.flags, *external, "--hold-version", "8"])
    for statement in [
        f"BACKUP INTO 'nodelocal://1/a' WITH {NAMED}",
        f"CREATE EXTERNAL CONNECTION c AS 's3://b/p?AUTH=secret:sql/a&AWS_ENDPOINT=http://{node.http_addr}'",
        f"CREATE SUBSCRIPTION s CONNECTION 'host={node.host} port={node.port} password_secret=sql/a' PUBLICATION p WITH (connect = false)",
    ]:
        refused(node, "55000", "a secret by name", statement)


@pytest.mark.long
def test_a_program_is_limited_in_time_and_output(start, external, tmp_path):
    flags = program(tmp_path / "program", f"""#!/bin/sh
        case $1 in
            sql/hangs) sleep 600 & echo $! > {tmp_path}/child; wait;;
            sql/floods) exec yes hush;;
            sql/fails) echo hush; echo hush >&2; exit 3;;
        esac""")
    node = start(flags=[*flags, *external])
    for name, why in [("hangs", "no answer within 10 s"), ("floods", "more than 65536 bytes"), ("fails", "exit status: 3"), ("silent", "it is empty")]:
        refused(node, "58030", why, f"BACKUP INTO 'nodelocal://1/a' WITH encryption_passphrase_secret = 'sql/{name}'")

    def has_ended():
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):
            return pathlib.Path(f"/proc/{int((tmp_path / 'child').read_text())}/stat").read_text().split()[2] == "Z"
        return True

    eventually(has_ended)
    assert "hush" not in node.log.read_text()


@pytest.mark.long
def test_se3_a_node_waits_for_its_store_key_and_changes_it(start, vault):
    def contents():
        return {path: path.read_bytes() for path in node.directory.rglob("*") if path.is_file()}

    first, second = os.urandom(32).hex(), os.urandom(32).hex()
    vault.put("node/key-1", first)
    vault.put("node/key-2", second)
    node = start(flags=[*vault.flags, "--encryption-key-secret", "node/key-1"], env=vault.env)
    node.sql("CREATE TABLE t AS SELECT 'hush-row' AS v")
    assert node.stop() == 0
    assert [path for value in (b"hush-row", first.encode(), bytes.fromhex(first)) for path in files_with(value, node.directory)] == []

    before = contents()
    vault.kill()
    node.flags = [*vault.flags, "--encryption-key-secret", "node/key-2", "--old-encryption-key-secret", "node/key-1"]
    node.logs("waiting for the store key", node.launch)
    assert node.stop() == 0 and contents() == before
    node.logs("waiting for the store key", node.launch)
    vault.start()
    node.await_ready()
    assert node.stop() == 0

    vault.call("DELETE", "secret/node/key-1")
    node.start()
    assert node.sql("TABLE t") == [("hush-row",)]
    assert first not in node.log.read_text() and second not in node.log.read_text()


def test_wrong_flags_are_refused(tmp_path):
    for flags, why in [
        (["--encryption-key-secret=node/key"], "needs --secrets"),
        (["--secrets=a", "--encryption-key-secret=sql/key"], "must not be below sql/"),
        (["--secrets=a", "--encryption-key-secret=../key"], "the name of a secret"),
        (["--secrets=a", "--encryption-key-secret=key", "--encryption-key-file=key"], "cannot be used together"),
        (["--secrets=a", "--old-encryption-key-secret=key"], "needs --encryption-key-file or"),
        (["--secrets=exec:"], "must be DIR or exec:PROGRAM"),
        (["--secrets=data/tmp/a"], "each start empties"),
        (["--audit-store=nodelocal://1/a"], "the path of a directory"),
    ]:
        status, said = holdfast("start", "--insecure", "--data-dir", "data", *flags, cwd=tmp_path)
        assert status == 2 and why in said, said


@pytest.mark.long
def test_se4_a_schedule_outlasts_an_outage_and_never_mixes_passphrases(start, vault, external, tmp_path):
    url = "nodelocal://1/a"
    vault.put("sql/backup", "first")
    node = start(flags=[*vault.flags, *external], env=vault.env)
    node.sql(TABLE)
    # The chain goes on when its passphrase gets a name.
    node.sql(SCHEDULE.format(url).replace(NAMED, "encryption_passphrase = 'first'"))
    await_backup(node)
    node.sql(SCHEDULE.format(url))

    vault.kill()
    await_error(node, "cannot read secret")
    node.sql("INSERT INTO t VALUES (101)")
    vault.start()
    await_backup(node)
    assert restored(node, url, "after_outage") == 101 and len(node.sql(f"SHOW BACKUPS IN '{url}'")) == 1

    vault.put("sql/backup", "second")
    await_error(node, "no longer has the passphrase")
    status, said = holdfast("backup", "verify", tmp_path / "external/a", "--encryption-passphrase", "first")
    assert status == 0, said
    node.sql("INSERT INTO t VALUES (102)")
    node.sql(SCHEDULE.format(url))
    await_backup(node)
    assert restored(node, url, "after_rotation", "encryption_passphrase = 'second'") == 102


@pytest.mark.long
def test_the_keys_of_a_bucket_and_a_password_rotate_without_a_statement(start, vault):
    for name, value in [("backup", "phrase"), ("bucket", keys(ADMIN_SECRET)), ("publisher", "first")]:
        vault.put(f"sql/{name}", value)
    with minio.server() as bucket, temporary_postgres() as publisher:
        node, url = start(flags=vault.flags, env=vault.env), bucket.url_with_secret("a", "sql/bucket")
        publisher.sql(f"CREATE ROLE app LOGIN SUPERUSER PASSWORD 'first'; {TABLE}; CREATE PUBLICATION p FOR TABLE t")
        node.sql("CREATE TABLE t (id int PRIMARY KEY)")
        node.sql(f"CREATE SUBSCRIPTION p CONNECTION '{publisher.url(user='app', password_secret='sql/publisher')}' PUBLICATION p")
        node.sql(SCHEDULE.format(url))
        await_backup(node)

        vault.put("sql/bucket", keys("another-password"))
        bucket.kill()
        bucket.start("another-password")
        vault.put("sql/publisher", "second")
        publisher.sql("ALTER ROLE app PASSWORD 'second'")
        publisher.stop()
        publisher.start()
        publisher.sql("INSERT INTO t VALUES (101)")
        eventually(lambda: one(node, "SELECT count(*) FROM t").count == 101, 120)
        await_backup(node)
        assert restored(node, url, "copy") == 101


@pytest.mark.long
def test_se1_no_site_of_a_standby_stores_the_key(start, secrets, external, tmp_path):
    east, west = (start(flags=[*secrets.flags, *external]) for _ in range(2))
    sites = Sites([east], [west], local_folder)
    east.sql(TABLE)
    east.sql(f"CREATE SCHEDULE standby FOR BACKUP INTO 'external://east' WITH standby, {NAMED} RECURRING '@every 1s'")
    sites.await_full_backup()
    west.sql(f"ALTER CLUSTER FOLLOW 'external://east' WITH {NAMED}")
    sites.standby.await_state("following")
    sites.switch()
    west.sql("INSERT INTO t VALUES (101)")
    sites.await_present()
    assert one(east, "SELECT count(*) FROM t").count == 101
    for value in (b"hush-passphrase", chain_key(tmp_path / "external/east", "hush-passphrase")):
        assert files_with(value, east.directory, west.directory) == []
