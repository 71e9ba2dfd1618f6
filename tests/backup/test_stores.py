"""Where backups go: the folders of nodes, and S3 servers."""

import os
import ssl
import time

import pytest

from backup.mock_s3 import MockS3
from backup.seaweed import KEY_ID, SECRET, s3_url
from harness import holdfast, psql

# About 2 MiB after compression, so that a file has several pieces between two nodes.
TABLE = """CREATE TABLE t (id int PRIMARY KEY, v text);
    INSERT INTO t SELECT i, (SELECT string_agg(md5(i || '.' || j), '') FROM generate_series(1, 60) j) FROM generate_series(1, 2000) i"""


def round_trip(writer, reader, url, copy="copy"):
    psql(writer.url(), "-c", f"BACKUP TABLE t INTO '{url}'")
    psql(reader.url(), "-c", f"RESTORE TABLE t AS {copy} FROM LATEST IN '{url}'")
    assert psql(reader.url(), "-c", f"SELECT count(*) FROM t JOIN {copy} USING (id, v)") == "2000\n"


def refusal(node, url):
    said = psql(node.url(), "-c", f"SHOW BACKUPS IN '{url}'", check=False)
    assert "ERROR" in said and SECRET not in said + node.log.read_text(), said
    return said


@pytest.mark.long
def test_each_node_reaches_the_folder_of_another(cluster, tmp_path):
    owner, other, bare = nodes = cluster(3, start=False)
    owner.flags = ["--external-io-dir", str(tmp_path / "owner")]
    other.flags = ["--external-io-dir", str(tmp_path / "other")]
    nodes.start()
    there = f"nodelocal://{owner.id}"
    psql(other.url(), "-c", TABLE)
    round_trip(other, bare, f"{there}/a/b")
    assert list((tmp_path / "other").iterdir()) == [] and list(tmp_path.glob("owner/**/*.partial")) == []
    assert holdfast("backup", "verify", tmp_path / "owner/a/b")[0] == 0

    for node in (other, bare):
        assert "--external-io-dir" in refusal(node, f"nodelocal://{bare.id}/a")
    assert "no node 9" in refusal(other, "nodelocal://9/a")
    (tmp_path / "owner/link").symlink_to(tmp_path / "other")
    for node in (owner, other):
        assert "symbolic link" in refusal(node, f"{there}/link/a")
        assert "must not leave its folder" in refusal(node, f"{there}/%2e%2e/other")
    owner.kill()
    assert "cannot be reached" in refusal(other, f"{there}/a/b")


@pytest.mark.long
@pytest.mark.parametrize("folder", [".", "data", "data/engine/x", "data/tmp", "data/audit-spool", "data/x/../engine", "link", "file"])
def test_the_folder_must_not_reach_the_files_of_the_node(tmp_path, folder):
    (tmp_path / "data").mkdir()
    (tmp_path / "link").symlink_to("data")
    (tmp_path / "file").touch()
    status, said = holdfast("start", "--insecure", "--data-dir", "data", "--external-io-dir", folder, cwd=tmp_path)
    assert status == 2 and said.startswith(f"holdfast: --external-io-dir {folder}: ") and said.count("\n") == 1
    assert list((tmp_path / "data").iterdir()) == []


@pytest.mark.long
def test_the_folder_may_be_in_a_new_data_directory(start):
    node = start(start=False)
    (node.directory / "external/old").mkdir(parents=True)
    node.flags = ["--external-io-dir", str(node.directory / "external")]
    node.start()


@pytest.mark.long
def test_seaweedfs(start, bucket, monkeypatch):
    # With these, AUTH=implicit looks no further.
    monkeypatch.setenv("AWS_ACCESS_KEY_ID", KEY_ID)
    monkeypatch.setenv("AWS_SECRET_ACCESS_KEY", SECRET)
    node, endpoint = start(), f"http://{bucket.server.addr}"
    psql(node.url(), "-c", TABLE)
    round_trip(node, node, bucket.url("a%20b/c"))
    assert {name[:6] for name in bucket.names()} == {"a b/c/"}
    implicit = f"s3://{bucket.name}/a%20b/c?AUTH=implicit&AWS_ENDPOINT={endpoint}"
    assert psql(node.url(), "-c", f"SHOW BACKUPS IN '{implicit}'").count("\n") == 1
    assert "SignatureDoesNotMatch" in refusal(node, bucket.url(AWS_SECRET_ACCESS_KEY=SECRET + "x"))
    assert "the bucket does not exist" in refusal(node, s3_url("absent", "a", endpoint))
    assert "AUTH=implicit" in refusal(node, f"s3://{bucket.name}/a?AWS_ENDPOINT={endpoint}")


@pytest.mark.long
def test_https_needs_a_trusted_certificate_and_options_become_headers(start, certs, tmp_path, monkeypatch):
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(tmp_path / "certs/node.crt", tmp_path / "certs/node.key")
    mock, trusted = MockS3(tls), tmp_path / "trusted.pem"
    try:
        trusted.touch()
        monkeypatch.setenv("SSL_CERT_FILE", str(trusted))
        node = start()
        assert "UnknownIssuer" in refusal(node, mock.url()) and mock.requests == []
        trusted.write_bytes((tmp_path / "certs/ca.crt").read_bytes())
        psql(node.url(), "-c", TABLE)
        round_trip(node, node, mock.url(AWS_SESSION_TOKEN="t+/=", S3_STORAGE_CLASS="STANDARD_IA", AWS_SERVER_ENC_MODE="AES256"))
        names = ["x-amz-security-token", "x-amz-storage-class", "x-amz-server-side-encryption"]
        sent = {tuple(map(headers.get, names)) for method, _, headers in mock.requests if method == "PUT"}
        assert sent == {("t+/=", "STANDARD_IA", "AES256")}
    finally:
        mock.close()


@pytest.mark.long
def test_a_server_that_fails_is_given_up_in_time(node, mock_s3):
    for fault, text in [("fail", "InternalError"), ("deny", "AccessDenied"), ("lose", "broke"), ("hang", "silent"), (None, "cannot connect")]:
        mock_s3.fault = fault
        if fault is None:
            mock_s3.close()
        begun = time.monotonic()
        assert text in refusal(node, mock_s3.url())
        assert time.monotonic() - begun < 30


@pytest.mark.long
def test_a_slow_server_is_waited_for(start, mock_s3):
    node = start()
    psql(node.url(), "-c", "CREATE TABLE t (v bytea)", "-f", "-", stdin=f"INSERT INTO t VALUES ('\\x{os.urandom(2_200_000).hex()}')")
    mock_s3.bytes_per_second = 100_000
    psql(node.url(), "-c", f"BACKUP TABLE t INTO '{mock_s3.url()}'")
    large = [name for method, name, headers in mock_s3.requests if method == "PUT" and int(headers["content-length"]) > 2_100_000]
    assert len(large) == 1
