"""pgbench, unmodified: no error, no serialization failure, and the books balance."""

import re
import subprocess

import pytest

from harness import psql


def pgbench(url, *arguments, timeout=180):
    done = subprocess.run(["pgbench", *arguments, url], capture_output=True, text=True, timeout=timeout)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout + done.stderr


@pytest.mark.long
def test_pgbench(database):
    pgbench(database, "-i", "-s", "1", "-q")
    assert psql(database, "-c", "SELECT count(*), count(DISTINCT aid), max(aid) FROM pgbench_accounts") == "100000|100000|100000\n"
    for mode in ["simple", "extended", "prepared"]:
        # One branch row for sixteen clients: every transaction meets every other one.
        out = pgbench(database, "-n", "-c", "16", "-j", "2", "-T", "4", "-M", mode)
        assert "number of failed transactions: 0 " in out, out
        assert int(re.search(r"number of transactions actually processed: (\d+)", out)[1]) > 0
        out = pgbench(database, "-n", "-S", "-c", "16", "-j", "2", "-T", "2", "-M", mode)
        assert "number of failed transactions: 0 " in out, out
    sums = psql(database, "-c", """
        SELECT (SELECT sum(abalance) FROM pgbench_accounts), (SELECT sum(bbalance) FROM pgbench_branches),
               (SELECT sum(tbalance) FROM pgbench_tellers), (SELECT sum(delta) FROM pgbench_history)""")
    assert len(set(sums.strip().split("|"))) == 1, sums


@pytest.mark.long
@pytest.mark.parametrize("statement", [
    "UPDATE hot SET n = n + 1 WHERE id = 1",
    "BEGIN; UPDATE hot SET n = n + 1 WHERE id = 1; COMMIT",
    "INSERT INTO hot VALUES (1, 1) ON CONFLICT (id) DO UPDATE SET n = hot.n + 1",
], ids=["update", "explicit", "upsert"])
def test_a_hot_row_loses_no_increment(database, tmp_path, statement):
    psql(database, "-c", "CREATE TABLE hot (id int PRIMARY KEY, n bigint)", "-c", "INSERT INTO hot VALUES (1, 0)")
    script = tmp_path / "hot.sql"
    script.write_text("".join(part + ";\n" for part in statement.split("; ")))
    out = pgbench(database, "-n", "-c", "16", "-j", "2", "-t", "100", "-M", "prepared", "-f", str(script))
    assert "number of failed transactions: 0 " in out, out
    assert psql(database, "-c", "SELECT n FROM hot") == "1600\n"


@pytest.mark.long
@pytest.mark.parametrize("script", [
    """
    \\set a random(1, 10)
    BEGIN;
    SELECT n FROM acct WHERE id = :a \\gset
    UPDATE acct SET n = :n + 1 WHERE id = :a;
    COMMIT;
    """,
    """
    \\set a random(1, 10)
    \\set b 1 + (:a + random(0, 8)) % 10
    BEGIN;
    SELECT n AS x FROM acct WHERE id = :a \\gset
    SELECT n AS y FROM acct WHERE id = :b \\gset
    UPDATE acct SET n = :x - 1 WHERE id = :a;
    UPDATE acct SET n = :y + 2 WHERE id = :b;
    COMMIT;
    """,
], ids=["one row", "two rows"])
def test_programs_that_write_back_what_they_have_read_queue(database, tmp_path, script):
    """What was shown cannot be shown otherwise by a second run: after a few conflicts readers lock these rows."""
    psql(database, "-c", "CREATE TABLE acct (id int PRIMARY KEY, n bigint)",
         "-c", "INSERT INTO acct SELECT g, 0 FROM generate_series(1, 10) g")
    path = tmp_path / "script.sql"
    path.write_text("".join(line.strip() + "\n" for line in script.strip().splitlines()))
    out = pgbench(database, "-n", "-c", "32", "-j", "2", "-t", "60", "-M", "prepared", "-f", str(path))
    failed = int(re.search(r"number of failed transactions: (\d+)", out)[1])
    assert failed < 32 * 60 / 5, out
    assert psql(database, "-c", "SELECT sum(n) FROM acct") == f"{32 * 60 - failed}\n", out
