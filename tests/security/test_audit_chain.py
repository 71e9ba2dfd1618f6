"""The chain of audit records, in a file and in a real bucket with Object Lock."""

import hashlib
import json
import os
import re

import pytest

from backup import minio
from backup.seaweed import ADMIN_ID, ADMIN_SECRET
from harness import eventually, holdfast

LAG = "holdfast_audit_store_lag_seconds"


@pytest.fixture
def bucket():
    with minio.server(locked=True) as server:
        yield server


def audited(start, *flags):
    node = start(flags=list(flags))
    node.sql("ALTER ROLE ALL SET audit_log = 'ddl'")
    return node


def segments(bucket):
    """The text of each segment, by name."""
    names = re.findall("<Key>(.*?)</Key>", bucket.request("GET", "").decode())
    return {name: bucket.request("GET", name).decode() for name in names}


def await_upload(bucket, word):
    eventually(lambda: word in "".join(segments(bucket).values()), 60, f"the upload of {word}", interval=0.5)


def problems(*arguments):
    status, said = holdfast("audit", "verify", *arguments)
    found = re.findall(r"^problem: (?:chain \S+: )?(.*)$", said, re.M)
    assert status == (3 if found else 0), said
    return found


def test_au1_the_file_has_only_events_and_anybody_can_check_its_hashes(start, tmp_path):
    file = tmp_path / "audit.jsonl"
    node = audited(start, "--audit-file", str(file))
    for name in "abc":
        node.sql(f'CREATE TABLE {name} ("é,""hash"":""" int)')
    eventually(lambda: "public.c" in file.read_text())
    lines, previous = file.read_text().splitlines(), "0" * 64
    for number, line in enumerate(lines, 1):
        record = json.loads(line)
        assert (record["number"], record["previous"], record["user"]) == (number, previous, "root")
        previous = hashlib.sha256(line.rpartition(',"hash":')[0].encode()).hexdigest()
        assert record["hash"] == previous
    assert problems(file) == []
    copy = tmp_path / "copy"
    copy.write_text(file.read_text().replace("public.b", "public.x"))
    assert problems(copy) == [f"record {len(lines) - 1} was changed"]


@pytest.mark.long
def test_au2_first_versions_show_through_overwrites_and_delete_markers(start, bucket, tmp_path):
    (tmp_path / "bucket").write_text(f"AWS_ACCESS_KEY_ID={ADMIN_ID}&AWS_SECRET_ACCESS_KEY={ADMIN_SECRET}\n")
    named = [bucket.url_with_secret("audit", "bucket"), "--secrets", str(tmp_path)]
    node = audited(start, "--audit-store", *named)
    for name in "ab":
        node.sql(f"CREATE TABLE {name} (id int)")
        await_upload(bucket, f"public.{name}")
    count = len(segments(bucket))
    eventually(lambda: len(segments(bucket)) > count, 60, "an empty segment", interval=0.5)
    node.sql("CREATE TABLE c (id int)")
    assert node.stop() == 0
    status, said = holdfast("audit", "verify", *named)
    assert status == 0 and "stopped at" in said and "warning" not in said, said
    records = re.search(r"^records: \d+$", said, re.M)[0]

    stored = segments(bucket)
    changed, cut, deleted = (next(name for name, text in stored.items() if f"public.{table}" in text) for table in "abc")
    bucket.request("PUT", changed, stored[changed].encode())
    assert problems(bucket.url("audit")) == [], "a repeated upload is no change"
    bucket.request("PUT", changed, stored[changed].replace("public.a", "public.x").encode())
    bucket.request("PUT", cut, stored[cut][:100].encode())
    bucket.request("DELETE", deleted)
    found = [re.fullmatch(r"segment \d+ was (\w+); its first version is checked", it)[1] for it in problems(bucket.url("audit"))]
    assert found == ["overwritten", "overwritten", "deleted"]
    assert records in holdfast("audit", "verify", bucket.url("audit"))[1]

    # A copy has only what was written last.
    for name, text in segments(bucket).items():
        bucket.request("PUT", name.replace("audit/", "copy/"), text.encode())
    found = "\n".join(problems(bucket.url("copy"), "--max-lag", "0s"))
    assert re.search(r"record \d+ was changed\n(.*\n)*segment \d+ is cut off\n(.*\n)*record \d+ is missing\nits end is missing after record", found), found


@pytest.mark.long
def test_au3_clients_go_on_in_an_outage_and_a_crash_loses_no_spooled_record(start, bucket, tmp_path):
    (tmp_path / "key").write_text(os.urandom(32).hex())
    node = audited(start, "--audit-store", bucket.url("audit"), "--encryption-key-file", str(tmp_path / "key"))
    bucket.kill()
    for number in range(20):
        node.sql(f"CREATE TABLE during_{number} (id int)")
    eventually(lambda: node.metrics()[LAG] > 15, 60, interval=0.5)
    assert not any(b"during_" in path.read_bytes() for path in (node.directory / "audit-spool").iterdir())
    node.kill()
    node.start()
    node.sql("CREATE TABLE after_crash (id int)")
    bucket.start()
    await_upload(bucket, "public.after_crash")
    eventually(lambda: node.metrics()[LAG] < 15)
    status, said = holdfast("audit", "verify", bucket.url("audit"))
    assert status == 0 and "crashed after" in said and "began after a crash, running at" in said, said
    assert len(re.findall(r"public\.during_", "".join(segments(bucket).values()))) == 20
    assert ADMIN_SECRET not in node.log.read_text()
    [silent] = problems(bucket.url("audit"), "--nodes", "1,2")
    assert re.fullmatch(r"node 2 of cluster \w+ has no segment", silent)

    node.kill()
    eventually(lambda: problems(bucket.url("audit"), "--max-lag", "1s"), interval=0.5)
    lost = re.search(r"^chain (\S+) .* running at", said, re.M)[1]
    assert problems(bucket.url("audit"), "--max-lag", "1s", "--lost", lost) == []


@pytest.mark.long
def test_a_listing_of_versions_has_several_pages(bucket):
    for number in range(1_010):
        bucket.request("PUT", f"a b+c/{number // 3}", b"x")
    assert len(problems(bucket.url("a%20b+c"))) == 337
    status, said = holdfast("audit", "verify", bucket.url("empty"))
    assert status == 1 and "there is no chain" in said
    status, said = holdfast("audit", "verify", bucket.url("a").replace(ADMIN_SECRET, "hush-wrong"))
    assert status == 1 and "SignatureDoesNotMatch" in said and "hush-wrong" not in said
