"""Jobs while nodes die and stores fail."""

import pytest

from backup.client import job, one, refused, rows, run
from harness import eventually, holdfast, psql

TABLE = """CREATE TABLE t (id int PRIMARY KEY, v text UNIQUE);
    INSERT INTO t SELECT i, md5(i::text) FROM generate_series(1, 6000) i"""
SPLITS = "ALTER TABLE t SPLIT AT VALUES (1000), (2000), (3000), (4000), (5000)"


def is_rows(name):
    return "/data/" in name and "/catalog-" not in name


def hold(mock_s3, method, skipped=0):
    """Requests for files with rows hang, but for the first few. Returns those that have come."""
    mock_s3.requests.clear()

    def held():
        return [name for verb, name, _ in list(mock_s3.requests) if verb == method and is_rows(name)]

    mock_s3.fault = lambda verb, name: "hang" if verb == method and is_rows(name) and len(held()) > skipped else None
    return lambda: len(held()) > skipped


def ended(node, job_id):
    return one(node, f"SHOW JOB WHEN COMPLETE {job_id}")


@pytest.mark.long
def test_a_job_goes_on_after_the_kill_of_any_node(three, mock_s3):
    nodes, url = three(), mock_s3.url()
    psql(nodes[0].url(), "-c", TABLE, "-c", SPLITS)
    expected = rows(nodes[0], "t")
    for number, victim in enumerate(nodes):
        survivor = nodes[number - 1]
        # The statement RESTORE itself reads the file with the system keys.
        for statement, method, skipped in [
            (f"BACKUP TABLE t INTO '{url}' WITH detached", "PUT", 2),
            (f"RESTORE TABLE t AS t{number} FROM LATEST IN '{url}' WITH detached", "GET", 3),
        ]:
            is_held = hold(mock_s3, method, skipped)
            job_id = one(victim, statement).job_id
            eventually(is_held)
            assert job(survivor, job_id).status == "running"
            victim.kill()
            mock_s3.fault = None
            assert (ended(survivor, job_id).status, job(survivor, job_id).warning) == ("succeeded", None)
            victim.launch()
            victim.await_ready()
        assert rows(victim, f"t{number}") == expected
    assert holdfast("backup", "verify", url)[0] == 0
    assert holdfast("debug", "check", "--rpc-addr", nodes[0].rpc_addr)[0] == 0


@pytest.mark.long
def test_all_nodes_write_files_and_a_job_waits_for_the_node_with_its_folder(three):
    nodes = three()
    psql(nodes[0].url(), "-c", TABLE, "-c", SPLITS)
    eventually(lambda: len({it.leaseholder for it in run(nodes[0], "SHOW RANGES FROM TABLE t")}) == 3, 180)
    run(nodes[0], "BACKUP INTO 'nodelocal://self/a'")
    assert all(node.metrics()['holdfast_backup_bytes_total{direction="written"}'] > 10_000 for node in nodes)
    job_id = one(nodes[0], "BACKUP INTO 'nodelocal://self/b' WITH detached").job_id
    nodes[0].kill()
    eventually(lambda: "cannot be reached" in (job(nodes[1], job_id).running_status or ""))
    nodes[0].launch()
    nodes[0].await_ready()
    assert ended(nodes[1], job_id).status == "succeeded"


@pytest.mark.long
def test_pause_resume_and_cancel(single, mock_s3):
    node, url = single(), mock_s3.url()
    psql(node.url(), "-c", TABLE, "-c", SPLITS)
    for statement, method, last in [
        (f"BACKUP INTO '{url}'", "PUT", "CANCEL"),
        (f"BACKUP INTO '{url}'", "PUT", "RESUME"),
        (f"RESTORE TABLE t AS u FROM LATEST IN '{url}'", "GET", "CANCEL"),
        (f"RESTORE TABLE t AS u FROM LATEST IN '{url}'", "GET", "RESUME"),
    ]:
        is_held = hold(mock_s3, method, 3)
        job_id = one(node, f"{statement} WITH detached").job_id
        eventually(is_held)
        run(node, f"PAUSE JOB {job_id}")
        mock_s3.fault = None
        assert job(node, job_id).status == "paused" and job(node, job_id).fraction_completed < 1
        assert one(node, "SELECT to_regclass('u') AS found").found is None
        run(node, f"{last} JOB {job_id}")
        assert ended(node, job_id).status == {"CANCEL": "canceled", "RESUME": "succeeded"}[last]
        assert bool(mock_s3.files) == ((method, last) != ("PUT", "CANCEL"))
    assert rows(node, "u") == rows(node, "t")


@pytest.mark.long
@pytest.mark.parametrize(("fault", "code"), [("full", "53100"), ("deny", "42501"), ("fail", "58030")])
def test_a_store_that_takes_no_files_fails_the_backup(single, mock_s3, fault, code):
    node, url = single(), mock_s3.url()
    psql(node.url(), "-c", TABLE)
    mock_s3.fault = lambda method, name: fault if method == "PUT" and is_rows(name) else None
    refused(node, code, "", f"BACKUP INTO '{url}'")
    assert mock_s3.files == {} and one(node, "SHOW JOBS").status == "failed"
