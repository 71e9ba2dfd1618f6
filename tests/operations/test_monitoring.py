"""Holds dashboards, alerts and docs/reference/metrics.md against the metrics of a running node."""

import json
import pathlib
import re
import runpy
import shutil
import subprocess
import time

import pytest
import yaml

import harness
from harness import ROOT, cache_dir, eventually, psql

MONITORING = ROOT / "deploy" / "monitoring"
RULES = [rule for group in yaml.safe_load((MONITORING / "alerts.yml").read_text())["groups"] for rule in group["rules"]]
DASHBOARDS = [json.loads(path.read_text()) for path in sorted((MONITORING / "dashboards").glob("*.json"))]
TARGETS = [target for dashboard in DASHBOARDS for panel in dashboard["panels"] for target in panel["targets"]]
# Prometheus adds these to each series.
TARGET_LABELS = {"namespace", "job", "instance"}
GIB, DAY = 2**30, 86400


@pytest.fixture(scope="module")
def page(tmp_path_factory):
    """/metrics of a new node that has all features with metrics. Nothing has happened yet: a series that appears only with
    its first event would hide that event from `increase`."""
    directory = tmp_path_factory.mktemp("monitoring")
    flags = ["--audit-file", str(directory / "audit"), "--process-bytes", str(GIB), "--locality", "region=eu"]
    with harness.cluster(secure=True, flags=flags, folder=directory) as [node]:
        psql(node.url(), "-c", "SELECT pg_create_logical_replication_slot('s', 'pgoutput')")
        # Some background tasks register their metrics when they begin.
        eventually(lambda: all(name in node.get("/metrics") for name in ("gc_versions_total", "audit_file_failures_total", "replication_slot_state")))
        return node.get("/metrics")


def series(page):
    """The labels of each series, by name."""
    found = {}
    for name, labels in re.findall(r"^(\w+)(\{.*\})? \S+$", page, re.M):
        found.setdefault(name, []).append(dict(re.findall(r'(\w+)="(.*?)"', labels)))
    return found


def promtool(*arguments, stdin=None):
    cache = cache_dir()
    done = subprocess.run([shutil.which("promtool") or cache / "promtool", *arguments], input=stdin, capture_output=True, text=True, timeout=120)
    assert done.returncode == 0, done.stdout + done.stderr


def mistakes(query, template, known):
    """What a query, or the legend or summary that goes with it, names and no node has."""
    wrong, labels = [], set(TARGET_LABELS)
    selector = r"\b(\w+)(?:\{(.*?)\})?"
    bare = re.sub(r"\b(\w+ by|on) ?\(.*?\)|\[.*?\]|\b\w+ ?(?=\()|\b(and|or|up)\b(\{.*?\})?|\b[\d.]+\b", " ", query)
    for name, matchers in re.findall(selector, bare):
        if name not in known or not name.startswith(("holdfast_", "process_")):
            wrong.append(name)
            continue
        labels |= set(known[name][0])
        for label, operator, value in re.findall(r'(\w+)(=~|=|!=|!~)"(.*?)"', matchers):
            values = value.split("|") if "~" in operator else [value]
            if label not in TARGET_LABELS:
                wrong += [f"{name}{{{label}={one}}}" for one in values if not any(each.get(label) == one for each in known[name])]
    groupings = [set(re.findall(r"\w+", names)) for names in re.findall(r"\b(?:by|on) ?\((.*?)\)", query)]
    shown = set(re.findall(r"\{\{ ?(?:\$labels\.)?(\w+) ?\}\}", template))
    wrong += sorted(set().union(shown, *groupings) - labels)
    return wrong + sorted(label for kept in groupings for label in shown - kept)


@pytest.mark.long
def test_queries_name_metrics_and_labels_that_exist(page):
    known = series(page)
    assert mistakes('sum by (a) (rate(holdfast_ranges{mode=~"floor|b"}[5m])) > 0.5 or sql_sessions + holdfast_c', "{{mode}}", known) == [
        "holdfast_ranges{mode=b}", "sql_sessions", "holdfast_c", "a", "mode"]
    queries = [(rule["expr"], rule["annotations"]["summary"]) for rule in RULES]
    queries += [(target["expr"], target["legendFormat"]) for target in TARGETS]
    variables = [variable for dashboard in DASHBOARDS for variable in dashboard["templating"]["list"] if variable["type"] == "query"]
    queries += [(re.fullmatch(r"label_values\((.*), \w+\)", variable["query"])[1], "") for variable in variables]
    assert len(DASHBOARDS) == 4
    assert {query: wrong for query, template in queries if (wrong := mistakes(query, template, known))} == {}


@pytest.mark.long
def test_the_queries_of_dashboards_are_promql(tmp_path):
    rules = [{"record": f"panel{at}", "expr": target["expr"].replace("$__rate_interval", "1m")} for at, target in enumerate(TARGETS)]
    (tmp_path / "panels.yml").write_text(yaml.safe_dump({"groups": [{"name": "panels", "rules": rules}]}))
    promtool("check", "rules", tmp_path / "panels.yml", MONITORING / "alerts.yml")


@pytest.mark.long
def test_names_follow_the_conventions_of_prometheus(page):
    promtool("check", "metrics", stdin="".join(re.findall(r"^(?:# \w+ )?(?:holdfast|process)_.*\n", page, re.M)))


@pytest.mark.long
def test_the_series_of_the_first_release_stay_and_get_no_company(page):
    lines = (line if line.startswith("#") else line.rpartition(" ")[0] for line in page.splitlines())
    old = {line for line in lines if not re.match(r"# HELP |(# TYPE )?(holdfast|process)_", line)}
    assert old == set((pathlib.Path(__file__).parent / "released_metrics.txt").read_text().splitlines())


@pytest.mark.long
def test_the_manual_lists_exactly_the_metrics_that_exist(page):
    known, kinds = series(page), dict(re.findall(r"^# TYPE ((?:holdfast|process)_\w+) (\w+)", page, re.M))
    existing = {name: (kind, set(known.get(name, known.get(f"{name}_count"))[0])) for name, kind in kinds.items()}
    table = (ROOT / "docs/reference/metrics.md").read_text()
    rows = re.findall(r"^\| `((?:holdfast|process)_\w+)(?:\{(.*?)\})?` \| (\w+) \|", table, re.M)
    listed = {name: (kind, set(re.findall(r"\w+", labels))) for name, labels, kind in rows}
    assert listed == existing


@pytest.mark.long
def test_each_alert_has_a_runbook(page):
    index, known = (ROOT / "docs/operate/runbooks/README.md").read_text(), series(page)
    for rule in RULES:
        path = ROOT / rule["annotations"]["runbook_url"]
        text = path.read_text()
        assert re.findall("^## (.*)", text, re.M) == ["Symptom", "Cause", "Check", "Remedy"], path
        assert f"`{rule['alert']}`" in text and re.search(rf"\({path.name}\).*`{rule['alert']}`", index), rule["alert"]
        # A name before a parenthesis is that of an SQL function.
        assert set(re.findall(r"holdfast_\w+\b(?!\()", text)) <= set(known), path


@pytest.mark.long
def test_generated_files_are_current():
    for path, text in runpy.run_path(str(MONITORING / "generate.py"))["files"]().items():
        assert (MONITORING / path).read_text() == text, "run deploy/monitoring/generate.py"
    assert yaml.safe_load((MONITORING / "prometheusrule.yaml").read_text())["spec"] == yaml.safe_load((MONITORING / "alerts.yml").read_text())


SYNCS = "holdfast_raft_log_sync_duration_seconds_bucket"
# For each alert: a series, values that must not fire it, values that must, and other series. One value a minute, for 30 minutes.
CASES = [
    ("NodeDown", "up", "1x28 0 0", "1x20 0x9", {}),
    ("NodeSilent", 'holdfast_nodes{state="silent"}', "0x28 1 1", "1x30", {}),
    ("NodeNotReady", "holdfast_node_ready", "1x26 0x3", "0x30", {}),
    ("NodeSick", 'holdfast_node_sick{cause="hung_disk"}', "0x29 1", "0x27 1x2", {}),
    ("NodeRestarts", "process_start_time_seconds", "1x10 2x19", "1x10 2x5 3x5 4x7", {}),
    ("RangesUnavailable", 'holdfast_ranges{mode="floor"}', "0x29 1", "0x27 1x2", {}),
    ("RangesUnderReplicated", 'holdfast_ranges{mode="degraded"}', "0x20 1x9", "1x30", {}),
    ("RegionUnreachable", "holdfast_regions_unreachable", "0x28 1 1", "1x30", {}),
    ("FollowerReadsStale", "holdfast_range_follower_staleness_seconds", "3x25 90x4", "3+60x30", {}),
    ("ReplicaBehind", "holdfast_range_replica_lag_entries", "200x30", "0+5000x30", {}),
    ("ClockOffset", "holdfast_clock_offset_seconds", "0.04x30", "-0.06x30", {"holdfast_clock_offset_max_seconds": "0.25x30"}),
    ("DiskLow", "holdfast_storage_volume_free_bytes", f"{2 * GIB}x30", f"{GIB}x30", {"holdfast_storage_volume_size_bytes": f"{10 * GIB}x30"}),
    ("DiskFull", "holdfast_storage_volume_free_bytes", f"{GIB}x30", f"{GIB // 3}x30", {}),
    ("DiskSlow", SYNCS + '{le="0.065536"}', "0+95x30", "0+50x30", {SYNCS + '{le="0.131072"}': "0+100x30", SYNCS + '{le="+Inf"}': "0+100x30"}),
    ("WritesStalled", 'holdfast_storage_write_stalled{engine="data"}', "0x22 1 0x6", "1x30", {}),
    ("DataInconsistent", 'holdfast_check_ranges_total{result="inconsistent"}', "0x30", "0x10 1x19", {}),
    ("DataInconsistent", 'holdfast_check_tables_total{result="inconsistent"}', "0x30", "0x10 1x19", {}),
    ("InvariantViolated", "holdfast_invariant_violations_total", "0x30", "0x10 1x19", {}),
    ("InvariantViolated", "holdfast_invariant_violations_total", "0x30", "1x30", {"process_start_time_seconds": "1x30"}),
    ("QueryMemoryHigh", "holdfast_memory_reserved_bytes", "60x30", "75x30", {"holdfast_memory_limit_bytes": "100x30", "holdfast_memory_withheld_bytes": "20x30"}),
    ("ProcessMemoryHigh", "holdfast_process_memory_limit_bytes", "0x30", "100x30", {"process_resident_memory_bytes": "95x30"}),
    ("ConnectionsHigh", "holdfast_sql_connections", "80x30", "95x30", {"holdfast_sql_connections_limit": "100x30"}),
    ("FileDescriptorsHigh", "process_open_fds", "80x30", "95x30", {"process_max_fds": "100x30"}),
    ("CommitsUnknown", "holdfast_txn_unknown_total", "3x25 0x4", "0x25 1x4", {}),
    ("ConflictsHigh", "holdfast_sql_statements_total", "0+60000x30", "0+6000x30", {"holdfast_sql_conflicts_shown_total": "0+120x30"}),
    ("BackupOverdue", "holdfast_backup_overdue_seconds", "0x20 60+60x9", "0x19 60+60x10", {"holdfast_backup_age_seconds": f"{DAY}x30"}),
    ("BackupChainDamaged", "holdfast_backup_damaged_chains", "1x20 0x9", "0x29 1", {}),
    ("RowTtlOverdue", "holdfast_row_ttl_overdue_seconds", "0+60x30", "3000+60x30", {"holdfast_row_ttl_oldest_expired_age_seconds": f"{DAY}x30"}),
    ("SlotBehind", 'holdfast_replication_slot_lag_seconds{slot="s"}', "0+60x30", "3000+60x30", {}),
    ("SlotLost", 'holdfast_replication_slot_state{slot="s", state="lost"}', "0x30", "0x29 1", {'holdfast_replication_slot_state{slot="t", state="active"}': "1x30"}),
    ("SubscriptionBehind", "holdfast_subscription_lag_seconds", "0+60x30", "3000+60x30", {}),
    ("ChangefeedBehind", "holdfast_changefeed_lag_seconds", "0+60x30", "3000+60x30", {}),
    ("CertificateExpiresSoon", 'holdfast_certificate_expiry_timestamp_seconds{certificate="ca"}', f"{29 * DAY}x30", f"{20 * DAY}x30", {}),
    ("CertificateExpires", 'holdfast_certificate_expiry_timestamp_seconds{certificate="node"}', f"{4 * DAY}x30", f"{2 * DAY}x30", {}),
    ("SecurityFilesUnusable", 'holdfast_security_files_unusable{files="rules"}', "0x28 1 1", "1x30", {}),
    ("LoginsRefused", 'holdfast_sql_logins_total{outcome="refused"}', "0+5x30", "0+20x30", {}),
    ("AuditFileFails", "holdfast_audit_file_failures_total", "0x30", "0x25 1x4", {}),
]


@pytest.mark.long
def test_each_alert_fires_when_it_should(tmp_path):
    assert {f"Holdfast{case[0]}" for case in CASES} == {rule["alert"] for rule in RULES}

    def scraped(name):
        metric, _, labels = name.rstrip("}").partition("{")
        return f'{metric}{{job="holdfast", instance="a", {labels}}}'

    tests = [{
        "interval": "1m",
        "input_series": [{"series": scraped(each), "values": values} for each, values in {**others, name: own}.items()],
        "promql_expr_test": [{
            "expr": f'count(ALERTS{{alertname="Holdfast{alert}", alertstate="firing"}}) or vector(0)',
            "eval_time": "30m", "exp_samples": [{"labels": "{}", "value": fires}]}],
    } for alert, name, good, bad, others in CASES for fires, own in enumerate([good, bad])]
    (tmp_path / "test.yml").write_text(yaml.safe_dump({"rule_files": [str(MONITORING / "alerts.yml")], "tests": tests}))
    promtool("test", "rules", tmp_path / "test.yml")


@pytest.mark.long
def test_values_follow_what_happens(cluster):
    [first] = nodes = cluster()
    psql(first.url(), "-c", "CREATE TABLE t AS SELECT generate_series(1, 100) AS a")
    before = first.metrics()
    psql(first.url(), "-c", "INSERT INTO t VALUES (0)", "-c", "SELECT count(*) FROM t")
    after = first.metrics()
    for name in ['range_requests_total{kind="read"}', 'range_requests_total{kind="write"}', "raft_log_sync_duration_seconds_sum", 'storage_syncs_total{engine="log"}']:
        assert after[f"holdfast_{name}"] > before[f"holdfast_{name}"], name
    assert after["sql_statements_total"] == after["holdfast_sql_statements_total"] > before["sql_statements_total"]
    assert after["holdfast_storage_volume_size_bytes"] == shutil.disk_usage(first.directory).total > after["holdfast_storage_volume_free_bytes"] > 0
    assert abs(after["process_start_time_seconds"] - time.time()) < 600 and after["process_cpu_seconds_total"] > 0
    assert after["holdfast_rpc_sent_bytes_total"] == 0

    others = [nodes.add(start=False) for _ in range(2)]
    nodes.start()
    eventually(lambda: first.metrics()['holdfast_placement_actions_total{action="replicate",result="done"}'] > 0)
    eventually(lambda: all(other.metrics()["holdfast_raft_snapshots_installed_total"] > 0 for other in others))
    received = sum(other.metrics()["holdfast_rpc_received_bytes_total"] for other in others)
    snapshots = first.metrics()["holdfast_raft_snapshot_sent_bytes_total"]
    assert 0 < snapshots < first.metrics()["holdfast_rpc_sent_bytes_total"] and received > snapshots / 2
