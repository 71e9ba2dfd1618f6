"""The smallest runs of the benchmark, and that it notices wrong results."""

import argparse
import os
import pathlib
import subprocess
import sys
from collections import Counter
from xml.etree import ElementTree

import pytest

from . import cpu, large_statements, measure, page, pgbench, plots, report, shop, tpcc
from .measure import Run, Side, alternate
from .servers import Failed, Server
from .workloads import WORKLOADS


def bench(arguments, module="bench"):
    """The rows of its tables."""
    command = [sys.executable, "-m", module, os.environ["HOLDFAST_BIN"], *f"--rows 1000 --pairs 1 --seconds 1 {arguments}".split()]
    done = subprocess.run(command, cwd=pathlib.Path(__file__).parent.parent, capture_output=True, text=True)
    assert done.returncode == 0, done.stdout + done.stderr
    return [line[2:-2].split(" | ") for line in done.stdout.splitlines() if line.startswith("| ")][1:]


@pytest.mark.long
def test_a_comparison_with_postgres():
    assert [row[:4] for row in bench("--workloads tpcb,copy --clients 2")] == [
        ["tpcb", "2", "Holdfast", "PostgreSQL"], ["copy", "1", "Holdfast", "PostgreSQL"]]


@pytest.mark.long
def test_the_headline():
    *_, head, select, fresh, after = bench("--headline --nodes 3 --workloads select,tpcb --clients 4")
    assert head == ["workload", "nodes", "4 clients"]
    assert [row[:2] for row in (select, fresh, after)] == [["select by primary key", "3"], ["TPC-B", "3"], ["TPC-B after the selects", "3"]]


@pytest.mark.long
def test_the_page_keeps_finished_parts_and_mixes_no_conditions(tmp_path):
    parts = f"--page {tmp_path} --clients 2 --parts"
    # It is no program.
    (tmp_path / "initdb").touch()
    with pytest.raises(AssertionError, match="FAILED: vectors-exact"):
        bench(f"{parts} vectors-exact,hot-1 --pgvector {tmp_path}")
    [finished] = tmp_path.glob("*.md")
    written = finished.stat().st_mtime_ns
    hot, _, *steps = bench(f"{parts} hot-1,large-1")
    assert hot[:3] == ["increment of one hot row", "1", "2"] and finished.stat().st_mtime_ns == written
    assert [row[0] for row in steps] == list(large_statements.STEPS)
    with pytest.raises(AssertionError, match="another binary, machine or size"):
        bench(f"{parts} hot-1 --rows 2000")


@pytest.fixture
def fake_page(tmp_path):
    """The options of `--page`, with programs that only tell a version."""
    for name in ("holdfast", "postgres"):
        (tmp_path / name).write_text("#!/bin/sh\necho 1.0\n")
        (tmp_path / name).chmod(0o755)
    return argparse.Namespace(page=tmp_path / "page", binary=str(tmp_path / "holdfast"), postgres=tmp_path, parts=None,
                              rows=1000, clients=[1], pairs=1, seconds=1)


def use_parts(monkeypatch, parts):
    monkeypatch.setattr(page, "PARTS", parts)
    monkeypatch.setattr(page, "DEFAULT_PARTS", list(parts))


def test_the_manual_lists_the_default_parts_and_then_the_others():
    manual = (pathlib.Path(__file__).parents[2] / "docs/contributing/benchmarks.md").read_text()
    section = manual.partition("## The tables of a release")[2].partition("###")[0]
    default, others = ([name.strip(" `") for line in table.splitlines() if line.startswith("| `") for name in line.split("|")[1].split(",")]
                       for table in section.split("| `--parts` |")[1:])
    assert default == page.DEFAULT_PARTS and sorted(default + others) == sorted(page.PARTS)


def dots(svg):
    return [(float(dot.get("cx")), float(dot.get("cy"))) for dot in ElementTree.fromstring(svg).findall(".//{*}circle")]


def test_a_plot_puts_half_and_twice_equally_far_from_one():
    half, one, twice = (x for x, _ in dots(plots.ratios("a < b", ["Q1", "Q2", "Q3"], {"first run": [0.5, 1, 2]})))
    assert half < one < twice < plots.RIGHT and one - half == pytest.approx(twice - one, abs=0.2)


@pytest.mark.parametrize("points", [[(1, 1)], [(0.004, 0.1), (70, 0.999)], [(2, 0.95), (2, 1)]])
def test_a_plot_has_room_for_all_points_of_a_curve(points):
    drawn = dots(plots.curves("recall", "ms", {"Holdfast": points}))
    assert len(drawn) == len(points)
    assert all(0 < x < plots.RIGHT and plots.TOP <= y <= plots.TOP + plots.CURVES_HEIGHT for x, y in drawn)


@pytest.mark.parametrize("error", [KeyError, SystemExit])
def test_each_failed_attempt_of_a_fake_part_stays_and_the_others_go_on(fake_page, monkeypatch, error):
    rates = iter([10, 20])

    def bad(options):
        rate = next(rates)
        print(f"rate {rate}")
        options.plot.write_text(f"plot {rate}")
        raise error("unexpected")

    use_parts(monkeypatch, {"bad": bad, "good": lambda _: print("a table")})
    for _ in range(2):
        with pytest.raises(Failed, match=r"^bad\. The same command"):
            page.run(fake_page)
    files = {path.name: path.read_text() for path in fake_page.page.iterdir()}
    for number, rate in ((1, 10), (2, 20)):
        kept = files.pop(f"bad.failed-{number}.txt")
        assert kept.startswith(f"rate {rate}\n") and "Traceback" in kept and f"{error.__name__}: " in kept
        assert files.pop(f"bad.failed-{number}.svg") == f"plot {rate}"
    assert set(files) == {"conditions.txt", "good.md"} and files["good.md"].startswith("a table\n")


def test_a_fake_part_that_replaces_the_binary_ends_the_page(fake_page, monkeypatch):
    def build(options):
        pathlib.Path(options.binary).write_text("#!/bin/sh\necho 1.0 # The same version.\n")

    use_parts(monkeypatch, {"before": print, "during": build, "after": print})
    with pytest.raises(Failed, match="another binary"):
        page.run(fake_page)
    assert {path.name for path in fake_page.page.iterdir()} == {"conditions.txt", "before.md", "during.failed-1.txt"}


def test_a_failed_fake_part_keeps_all_output_of_tpcc(fake_page, monkeypatch):
    outputs = [(0, "a good run"), (1, "a long run\n" * 1000)]
    answers = iter(outputs)
    monkeypatch.setattr(tpcc, "holdfast", lambda *_, **__: next(answers))
    use_parts(monkeypatch, {"tpcc": lambda options: [tpcc.workload(Database(""), options, "run") for _ in outputs]})
    with pytest.raises(Failed):
        page.run(fake_page)
    assert all(printed in (fake_page.page / "tpcc.failed-1.txt").read_text() for _, printed in outputs)


def test_each_fake_chaos_run_keeps_its_report(fake_page, monkeypatch):
    def chaos_run(folder, *_, **__):
        folder.mkdir()
        (folder / "report.txt").touch()
        return "fail"

    monkeypatch.setattr(page.chaos.run, "run", chaos_run)
    for _ in range(2):
        with pytest.raises(Failed):
            page.run(page.changed(fake_page, parts=["failures"]))
    assert sorted(path.parent.name for path in fake_page.page.glob("*/report.txt")) == ["chaos-1", "chaos-2"]


@pytest.mark.long
def test_tpcc_runs_on_both_servers(tmp_path):
    ours, theirs = bench(f"--page {tmp_path} --parts tpcc-1 --seconds 3")
    assert (ours[0], theirs[0]) == ("Holdfast", "PostgreSQL") and float(ours[2]) > 0
    assert "All consistency conditions hold" in (tmp_path / "tpcc-1.md").read_text()


def test_a_stall_and_the_errors_of_tpcc_stay_in_its_figures():
    output = tpcc.parse("""\
elapsed     count per_s p50_ms p90_ms p99_ms  max_ms rollbacks retries errors
10.0s           0   0.0      -      -      -       -         0       0      2
  last error: db error: ERROR: 2 of 3 nodes are down
20.0s         200  20.0   5.00   7.00   9.00 9500.00         1      30      0

transaction count per_s p50_ms p90_ms p99_ms  max_ms rollbacks retries errors
new-order      90   4.5   6.00   8.00   9.50 9500.00         1      20      2
total         200  10.0   5.00   7.00   9.00 9500.00         1      30      2
""")
    assert list(output) == ["10.0s", "20.0s", "new-order", "total"] and output["10.0s"]["per_s"] == 0
    assert tpcc.cells([output]) == ["10.0/s", "270", "5.00 ms", "9.00 ms", "9,500 ms", "15.0", "2"]


@pytest.mark.long
def test_clients_are_spread_evenly(monkeypatch):
    runs = []
    monkeypatch.setattr(pgbench, "run", lambda node, _, clients, limit, *more: runs.append((node, clients, limit)) or pgbench.Result(50, 10))
    assert pgbench.spread(["a", "b", "c"], "", 16, 5) == pgbench.Result(150, 30)
    assert sorted(runs) == [("a", 6, "--time=6"), ("b", 5, "--time=6"), ("c", 5, "--time=6")]
    assert pgbench.spread(["a", "b", "c"], "", 1, 5) == pgbench.Result(150, 10)
    assert runs[3:] == [(node, 1, "--time=2") for node in "abc"]


@pytest.mark.long
def test_the_first_second_of_new_sessions_is_not_in_the_rate():
    progress = "progress: 1.0 s, 100.0 tps, lat 9 ms\nprogress: 2.0 s, 1000.0 tps, lat 1 ms\n"
    assert pgbench.after_first_second(pgbench.Result(5100, 850), progress) == pgbench.Result(5100, 1000)


@pytest.mark.long
def test_the_queries_of_applications_give_the_answers_of_postgres():
    assert [row[0] for row in bench("--queries")] == [query.name for query in shop.CASES]


@pytest.mark.long
def test_a_comparison_of_two_sizes():
    assert [row[:4] for row in bench("--scaling ranges --ranges 2,4 --workloads transfer --clients 2")] == [
        ["transfer", "2", "4 ranges", "2 ranges"]]


@pytest.mark.long
def test_counters():
    assert [row[:4] for row in bench("--counters --clients 4")] == [
        [name, "4", "Holdfast", "PostgreSQL"] for name in ("counter", "counter-two-ranges", "counter-reads-elsewhere")]


@pytest.mark.long
def test_schema_changes():
    idle, index, _, small, large = bench("--schema-changes index,postgres --rows 10000")
    assert (idle[0], index[0], small[0], large[0]) == ("none", "`CREATE INDEX ON accounts (balance)`", "100", "1,000")


@pytest.mark.long
def test_streams():
    light, pairs, loaded, _, idle = bench("--streams --clients 2 --idle-ranges 4")
    assert light[2].startswith("median") and loaded[2].startswith("median") and float(pairs[1].split()[0]) > 0
    assert idle[0] == "an idle stream on 4 ranges"


@pytest.mark.long
def test_keys():
    assert [row[:4] for row in bench("--keys --clients 4")] == [
        ["payment", "4", "with a key", other] for other in ("without", "SELECT 1 instead")]


@pytest.mark.long
def test_sequences():
    rows = bench("--sequences --clients 1,6")
    cases = [[f"{name}, {place}", "1"] for name in ("insert", "copy", "loop") for place in ("near", "far")] + [["insert, all nodes", "6"]]
    assert [row[:4] for row in rows[:7]] == [[*case, "ordered", "blocks"] for case in cases]
    calls = {row[0]: float(row[2]) for row in rows[8:]}
    assert calls["insert, near"] == 0 and calls["insert, far"] == 1 and 0 < calls["copy, far"] < 0.1


@pytest.mark.long
@pytest.mark.parametrize("arguments", ["--standby", "--page {} --parts standby"])
def test_a_standby(arguments, tmp_path):
    assert [row[0] for row in bench(f"{arguments.format(tmp_path)} --clients 2")] == [
        "TPC-B with the schedule, beside itself without", "lag at p99, TPC-B with 2 clients", "pause of a switchover",
        "pause of a failover that begins at once"]


@pytest.mark.long
def test_vectors_of_a_file(tmp_path):
    import numpy

    numpy.save(tmp_path / "own.npy", numpy.random.default_rng(0).normal(size=(1000, 8)))
    rows = bench(f"--parts recall,growth --data {tmp_path}/own.npy --distance l2 --plot {tmp_path}/plot.svg", "bench.vectors")
    assert len(dots((tmp_path / "plot.svg").read_text())) == 10
    exact = [row for row in rows if "Holdfast, exact" in row]
    assert len(exact) == 4 and all(row[2:4] == ["10.0", "1.000"] for row in exact if row[0] in ("none", "10 % of the rows"))
    assert rows[-1][0].startswith("all rows, after")


class Database(Server):
    """A database of the tests' shared node."""

    has_app = False

    def __init__(self, url):
        self.url, self.pids = url, []

    def admin(self):
        return self.url

    client = admin


@pytest.mark.long
@pytest.mark.parametrize("name", ["upsert", "tpcb", "transfer", "hot", "hot-block", "hot-locks", "hot-parent", "aggregate"])
def test_a_check_counts_the_transactions_and_finds_a_wrong_sum(database, name):
    server, workload = Database(database), WORKLOADS[name](100, None)
    for table in workload.tables:
        table.load(server)
    before = workload.read_totals(server)
    workload.check(server, before, pgbench.run(database, workload.script, 2, "--transactions=3").transactions)
    server.sql(f"UPDATE {workload.table.name} SET balance = balance - 1 WHERE id = 1")
    with pytest.raises(Failed, match="instead of"):
        workload.check(server, before, 6)


@pytest.mark.long
def test_a_lost_write_fails_the_measurement(database):
    server, workload = Database(database), WORKLOADS["hot"](1, None)
    workload.table.load(server)
    workload.script = f"BEGIN;\n{workload.script}ROLLBACK;\n"
    with pytest.raises(Failed, match="SELECT balance FROM hot"):
        alternate([Side("forgetful", server, workload, 1)], 1, 1)


class Clock:
    """Stands in for the module `time`."""

    now = 0.0

    def monotonic(self):
        return self.now

    def sleep(self, seconds):
        self.now += seconds


def run_with_cpu_time(monkeypatch, cpu_time):
    """One run on a server whose CPU time is a function of the time, and of the runs of pgbench so far."""
    clock, runs = Clock(), []
    monkeypatch.setattr(cpu, "time", clock)
    monkeypatch.setattr(cpu, "seconds", lambda _: cpu_time(clock.now, len(runs)))
    monkeypatch.setattr(pgbench, "run", lambda *run: runs.append(run) or pgbench.Result(transactions=1, per_second=1, retried=0))
    return measure.Scripted(Side("fake", Database(""), WORKLOADS["hot"](1, None), 1), Counter()).run(1)


@pytest.mark.long
def test_background_work_is_not_subtracted_as_the_cost_of_connections(monkeypatch):
    run = run_with_cpu_time(monkeypatch, lambda now, _: now)
    assert run.cpu >= measure.AFTER_RUN and run.with_connecting


@pytest.mark.long
def test_a_negative_cpu_time_is_no_result(monkeypatch):
    # The second run of pgbench only connects.
    with pytest.raises(Failed, match="less CPU time than opening its connections"):
        run_with_cpu_time(monkeypatch, lambda _, runs: [0, 1, 6, 7][runs])


@pytest.mark.long
def test_a_failed_transaction_is_no_result():
    with pytest.raises(Failed, match="2 transactions failed"):
        pgbench.parse("number of transactions actually processed: 90\nnumber of failed transactions: 2 (2.174%)\ntps = 30.0\n")


@pytest.mark.long
def test_a_ratio_is_the_median_of_the_pairs():
    ours, theirs = [Run(100, 2e-5), Run(4000, 2e-5), Run(900, 3e-5)], [Run(200, 1e-5), Run(2000, 4e-5), Run(1000, 1e-5)]
    assert report.figures(ours, theirs, bulk=False) == [
        "0.90 (0.50–2.00)", "900/s", "1,000/s", "20.0 µs", "10.0 µs", "2.00 (0.50–3.00)"]
