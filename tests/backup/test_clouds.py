"""Object Lock on MinIO, Azure's store on Microsoft's emulator Azurite, and Google's store on a mock.

Each URL has keys and an endpoint on 127.0.0.1, so no client asks a cloud or a metadata address.
"""

import base64
import contextlib
import email.utils
import hmac
import http.client
import json
import shutil
import socket
import subprocess

import pytest

from applications.install import Npm, install
from backup import minio
from backup.client import one, refused, run
from backup.mock_s3 import BUCKET
from backup.seaweed import ADMIN_SECRET
from backup.test_stores import TABLE, round_trip
from harness import eventually, holdfast

AZURE_KEY = base64.b64encode(b"the key of the test's account").decode()
FOR_STANDBY = "CREATE SCHEDULE s FOR BACKUP INTO '{}' WITH standby, encryption_passphrase = 'open sesame' RECURRING '@every 1s'"


@contextlib.contextmanager
def server(command, directory, variables, create_bucket):
    """Runs a server on a free port, until it has created a bucket. Yields its address."""
    with socket.create_server(("127.0.0.1", 0)) as free:
        port = free.getsockname()[1]
    addr = f"127.0.0.1:{port}"

    def has_created():
        assert process.poll() is None
        with contextlib.suppress(OSError):
            create_bucket(addr)
            return True

    command = [str(word).format(port=port) for word in command]
    with subprocess.Popen(command, cwd=directory, env={"HOME": str(directory), **variables}) as process:
        try:
            eventually(has_created, 120)
            yield addr
        finally:
            process.kill()


@pytest.fixture
def locked_bucket():
    with minio.server(locked=True) as running:
        yield running.url("backups")


@pytest.fixture
def container(tmp_path):
    def create(addr):
        headers = {"x-ms-date": email.utils.formatdate(usegmt=True), "x-ms-version": "2021-08-06"}
        signed = ["PUT", *[""] * 11, *(f"{name}:{value}" for name, value in headers.items()), "/shop/shop/vault", "restype:container"]
        signature = base64.b64encode(hmac.digest(base64.b64decode(AZURE_KEY), "\n".join(signed).encode(), "sha256")).decode()
        with contextlib.closing(http.client.HTTPConnection(addr, timeout=60)) as connection:
            connection.request("PUT", "/shop/vault?restype=container", headers=headers | {"authorization": f"SharedKey shop:{signature}"})
            assert connection.getresponse().status == 201

    azurite = install("azurite", Npm(["azurite@3.38.0"])) / "node_modules/.bin/azurite-blob"
    command = [shutil.which("node"), azurite, "--blobHost", "127.0.0.1", "--blobPort", "{port}", "--inMemoryPersistence", "--disableTelemetry", "--silent"]
    with server(command, tmp_path, {"AZURITE_ACCOUNTS": f"shop:{AZURE_KEY}"}, create) as addr:
        yield f"azure-blob://vault/backups?AZURE_ACCOUNT_NAME=shop&AZURE_ACCOUNT_KEY={AZURE_KEY}&AZURE_ENDPOINT=http://{addr}/shop"


def exercise(node, url, secret):
    """A backup, a restore, a changefeed, a schedule that deletes its old backups, and one that needs conditional writes."""
    run(node, TABLE)
    round_trip(node, node, url)
    assert holdfast("backup", "verify", url)[0] == 0
    run(node, f"CREATE EXTERNAL CONNECTION vault AS '{url}'")
    run(node, "CREATE TABLE small AS SELECT 1 AS id")
    feed = one(node, "CREATE CHANGEFEED FOR small INTO 'external://vault/a b' WITH initial_scan_only").job_id
    assert one(node, f"SHOW JOB WHEN COMPLETE {feed}").status == "succeeded"
    run(node, """CREATE SCHEDULE s FOR BACKUP TABLE small INTO 'external://vault/s' RECURRING '@every 1s' FULL BACKUP ALWAYS
                 WITH SCHEDULE OPTIONS retention = '1s'""")

    def backups():
        return [row[0] for row in run(node, "SHOW BACKUPS IN 'external://vault/s'")]

    eventually(backups)
    first = backups()[0]
    eventually(lambda: first not in backups())
    run(node, "DROP SCHEDULE s")
    run(node, FOR_STANDBY.format("external://vault/site"))
    run(node, "DROP SCHEDULE s")
    shown = [run(node, query) for query in ("SHOW JOBS", "SHOW EXTERNAL CONNECTIONS", "TABLE pg_stat_statements")]
    assert secret not in repr(shown) + node.log.read_text()


def test_a_checksum_is_sent_once_the_bucket_has_asked_for_it(start, mock_s3):
    node = start()

    def plain_writes():
        mock_s3.requests.clear()
        run(node, f"BACKUP INTO '{mock_s3.url()}'")
        return {"x-amz-checksum-sha256" not in headers for method, _, headers in mock_s3.requests if method == "PUT"}

    assert plain_writes() == {True}
    mock_s3.needs_checksums = True
    assert [plain_writes(), plain_writes()] == [{True, False}, {False}]


@pytest.mark.long
def test_a_server_without_conditional_writes_is_refused_for_a_standby(start, mock_s3):
    node, mock_s3.ignores_conditions = start(), True
    refused(node, "22023", "conditional writes", FOR_STANDBY.format(mock_s3.url()))
    mock_s3.ignores_conditions = False
    run(node, FOR_STANDBY.format(mock_s3.url()))


@pytest.mark.long
def test_minio_with_object_lock(start, locked_bucket):
    exercise(start(), locked_bucket, ADMIN_SECRET)


@pytest.mark.long
def test_azurite(start, container):
    node = start()
    exercise(node, container, AZURE_KEY)
    refused(node, "42501", "403", "SHOW BACKUPS IN %s", container.replace(AZURE_KEY, "d3Jvbmc="))
    refused(node, "22023", "the key is malformed", "SHOW BACKUPS IN %s", container.replace(AZURE_KEY, "!"))
    refused(node, "22023", "the bucket does not exist", "SHOW BACKUPS IN %s", container.replace("vault", "absent"))


@pytest.mark.long
def test_google(start, mock_s3):
    """Google's XML API has the requests of S3. The node signs its own token with the key of the service account."""
    private_key = subprocess.run(["openssl", "genpkey", "-algorithm", "RSA"], capture_output=True, text=True, check=True).stdout
    key = base64.b64encode(json.dumps({"private_key": private_key, "private_key_id": "1", "client_email": "node@example.com"}).encode()).decode()
    node, url = start(), f"gs://{BUCKET}/backups?GOOGLE_ENDPOINT={mock_s3.endpoint}"
    run(node, f"SHOW BACKUPS IN '{url}&BEARER_TOKEN=hush'")
    exercise(node, f"{url}&CREDENTIALS={key}", key[100:140])
    given, *_, signed = (headers["authorization"] for _, _, headers in mock_s3.requests)
    assert given == "Bearer hush" and json.loads(base64.urlsafe_b64decode(signed.split(".")[1] + "=="))["iss"] == "node@example.com"
    refused(node, "22023", "the key is malformed", "SHOW BACKUPS IN %s", f"{url}&CREDENTIALS=e30=")
