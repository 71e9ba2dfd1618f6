"""Holds dashboards, alerts and docs/reference/metrics.md against the metrics of a running node."""

import json
import re
import runpy
import shutil
import time

import pytest
import yaml

import harness
from harness import ROOT, eventually, psql

MONITORING = ROOT / "deploy" / "monitoring"
RULES = [rule for group in yaml.safe_load((MONITORING / "alerts.yml").read_text())["groups"] for rule in group["rules"]]
ALERTS = [rule for rule in RULES if "alert" in rule]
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
    (directory / "store").mkdir()
    flags = ["--audit-file", str(directory / "audit"), "--audit-store", str(directory / "store"),
             "--process-bytes", str(GIB), "--locality", "region=eu"]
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


def with_recorded(known):
    """Adds the series of the recording rules. Each has the labels that it sets or groups by, and those of the recorded series that it reads."""
    for rule in RULES:
        if "record" in rule:
            read = [labels for name in re.findall(r"holdfast:[\w:]+", rule["expr"]) for labels in known[name]]
            kept = dict.fromkeys(re.findall(r"\w+", " ".join(re.findall(r"\bby \((.*?)\)", rule["expr"]))), "")
            known.setdefault(rule["record"], []).extend(labels | kept | rule.get("labels", {}) for labels in read or [{}])
    return known


def promtool(*arguments, stdin=None):
    status, output = harness.promtool(*arguments, stdin=stdin)
    assert status == 0, output


def mistakes(query, template, known):
    """What a query, or the legend or summary that goes with it, names and no node has."""
    wrong, labels = [], set(TARGET_LABELS)
    selector = r"\b([\w:]+)(?:\{(.*?)\})?"
    bare = re.sub(r"\b(\w+ by|on) ?\(.*?\)|\[.*?\]|\b\w+ ?(?=\()|\b(and|or|up)\b(\{.*?\})?|\boffset \w+|(?<![\w.\"])[\d.]+\b", " ", query)
    for name, matchers in re.findall(selector, bare):
        if name not in known or not name.startswith(("holdfast_", "holdfast:", "process_")):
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
    known = with_recorded(series(page))
    assert mistakes('sum by (a) (rate(holdfast_ranges{mode=~"floor|b"}[5m])) > 0.5 or sql_sessions + holdfast_c', "{{mode}}", known) == [
        "holdfast_ranges{mode=b}", "sql_sessions", "holdfast_c", "a", "mode"]
    queries = [(rule["expr"], rule["annotations"]["summary"] if "alert" in rule else "") for rule in RULES]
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
    promtool("check", "metrics", stdin=page)


@pytest.mark.long
def test_each_series_has_a_prefix(page):
    assert [line for line in page.splitlines() if not re.match(r"(# \w+ )?(holdfast|process)_", line)] == []


@pytest.mark.long
def test_the_buckets_of_a_latency_double_up_to_nine_minutes(page):
    ends = re.findall(r'^holdfast_sql_statement_seconds_bucket\{le="(.*?)"', page, re.M)
    assert [float(end) for end in ends] == [2**power / 1e6 for power in range(30)] + [float("inf")]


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
    views = set(re.findall(r"`(holdfast_\w+)`", (ROOT / "docs/reference/system-views.md").read_text()))
    for rule in ALERTS:
        path = ROOT / rule["annotations"]["runbook_url"]
        text = path.read_text()
        assert re.findall("^## (.*)", text, re.M) == ["Symptom", "Cause", "Check", "Remedy"], path
        assert f"`{rule['alert']}`" in text and re.search(rf"\({path.name}\).*`{rule['alert']}`", index), rule["alert"]
        # A name before a parenthesis is that of an SQL function.
        assert set(re.findall(r"holdfast_\w+\b(?!\()", text)) <= set(known) | views, path


@pytest.mark.long
def test_generated_files_are_current():
    for path, text in runpy.run_path(str(MONITORING / "generate.py"))["files"]().items():
        assert (MONITORING / path).read_text() == text, "run deploy/monitoring/generate.py"
    assert yaml.safe_load((MONITORING / "prometheusrule.yaml").read_text())["spec"] == yaml.safe_load((MONITORING / "alerts.yml").read_text())


SYNCS = "holdfast_raft_log_sync_duration_seconds_bucket"
DURATIONS, ERRORS = "holdfast_sql_statement_duration_seconds", "holdfast_sql_errors_shown_total"
SELECTS, FAST_SELECTS = DURATIONS + '_count{class="select"}', DURATIONS + '_bucket{class="select", le="0.524288"}'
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
    # 100 queries per second of 1 ms, which become twice or ten times as slow. Then one per second, which is too few to matter.
    ("StatementsSlower", DURATIONS + '_sum{class="select"}', "0+6x15 102+12x14", "0+6x15 150+60x14", {SELECTS: "0+6000x30"}),
    ("StatementsSlower", DURATIONS + '_sum{class="select"}', "0+0.06x15 1.5+0.6x14", "0+0.06x15 60+60x14", {SELECTS: "0+60x30"}),
    ("StatementsSlower", DURATIONS + '_sum{class="select"}', "0+600x30", "0+6x15 690+600x14", {SELECTS: "0+6000x30"}),
    ("StatementRunsLong", "holdfast_sql_oldest_statement_seconds", "0x25 60+60x4", "0x20 60+60x9", {}),
    ("CpuHigh", "process_cpu_seconds_total", "0+90x30", "0+115x30", {"holdfast_process_cpu_limit_cores": "2x30"}),
    ("CpuHigh", "process_cpu_seconds_total", "0x22 30+30x7", "0+30x30", {"holdfast_process_cpu_limit_cores": "0.5x30"}),
    ("TransactionOpenLong", "holdfast_sql_oldest_transaction_seconds", "0x20 60+60x9", "0+60x30", {}),
    ("LockWaitLong", "holdfast_sql_longest_lock_wait_seconds", "20x30", "0x26 60+60x3", {}),
    ("LockWaitsHigh", "holdfast_sql_lock_wait_seconds_total", "0x24 3600x5", "0+420x30", {"holdfast_sql_statement_seconds_sum": "0+480x30"}),
    ("LockWaitsHigh", "holdfast_sql_statement_seconds_sum", "0+6000x30", "0+480x30", {"holdfast_sql_lock_wait_seconds_total": "0+420x30"}),
    ("BackupOverdue", "holdfast_backup_overdue_seconds", "0x20 60+60x9", "0x19 60+60x10", {"holdfast_backup_age_seconds": f"{DAY}x30"}),
    ("BackupChainDamaged", "holdfast_backup_damaged_chains", "1x20 0x9", "0x29 1", {}),
    ("StandbyBehind", "holdfast_standby_lag_seconds", "2x28 62 122", "2x24 62+60x5", {"holdfast_standby_delay_seconds": "0x30"}),
    ("StandbyBehind", "holdfast_standby_lag_seconds", "3602x30", "3700x30", {"holdfast_standby_delay_seconds": "3600x30"}),
    ("StandbyStopped", "holdfast_standby_stopped", "0x27 1x2", "0x20 1x9", {}),
    ("StandbyDiffers", "holdfast_standby_differs", "1x20 0x9", "0x29 1", {}),
    ("ClusterDemoted", 'holdfast_standby_state{state="demoted"}', "0x29 1", "0x25 1x4", {}),
    ("ClusterDemoted", 'holdfast_standby_state{state="replaced"}', "0x30", "1x30", {'holdfast_standby_state{state="following"}': "1x30"}),
    ("RowTtlOverdue", "holdfast_row_ttl_overdue_seconds", "0+60x30", "3000+60x30", {"holdfast_row_ttl_oldest_expired_age_seconds": f"{DAY}x30"}),
    ("SlotBehind", 'holdfast_replication_slot_lag_seconds{slot="s"}', "0+60x30", "3000+60x30", {}),
    ("SlotLost", 'holdfast_replication_slot_state{slot="s", state="lost"}', "0x30", "0x29 1", {'holdfast_replication_slot_state{slot="t", state="active"}': "1x30"}),
    ("SubscriptionBehind", "holdfast_subscription_lag_seconds", "0+60x30", "3000+60x30", {}),
    ("ChangefeedBehind", "holdfast_changefeed_lag_seconds", "0+60x30", "3000+60x30", {}),
    ("CertificateExpiresSoon", 'holdfast_certificate_expiry_timestamp_seconds{certificate="ca"}', f"{29 * DAY}x30", f"{20 * DAY}x30", {}),
    ("CertificateExpires", 'holdfast_certificate_expiry_timestamp_seconds{certificate="node"}', f"{4 * DAY}x30", f"{2 * DAY}x30", {}),
    ("SecurityFilesUnusable", 'holdfast_security_files_unusable{files="rules"}', "0x28 1 1", "1x30", {}),
    ("LoginsRefused", 'holdfast_sql_logins_total{outcome="refused"}', "0+5x30", "0+20x30", {}),
    ("AuditStoreBehind", "holdfast_audit_store_lag_seconds", "10x30", "10+60x30", {}),
    ("AuditRecordsDropped", "holdfast_audit_store_dropped_records_total", "0x30", "0x25 1x4", {}),
    ("AuditFileFails", "holdfast_audit_file_failures_total", "0x30", "0x25 1x4", {}),
]
FAST, SLOWLY = "HoldfastErrorBudgetBurnsFast", "HoldfastErrorBudgetBurnsSlowly"
# Eight hours of 6,000 statements a minute, unless the case says otherwise, and the alerts with their goals that fire at the end.
LOAD = {"holdfast_sql_statements_total": "0+6000x480", SELECTS: "0+6000x480", FAST_SELECTS: "0+6000x480"}
GOAL_CASES = [
    ({}, []),
    ({name: "0x480" for name in LOAD}, []),
    ({f'{ERRORS}{{cause="{cause}"}}': "0+2000x480" for cause in ("client", "conflict", "canceled")}, []),
    ({ERRORS + '{cause="internal"}': "0+5x480"}, []),
    ({ERRORS + '{cause="internal"}': "0+12x480"}, [(SLOWLY, "availability")]),
    # Only the windows of six hours and 30 minutes see this one, and only those of an hour and five minutes the next.
    ({ERRORS + '{cause="resources"}': "0+50x480"}, [(FAST, "availability"), (SLOWLY, "availability")]),
    ({ERRORS + '{cause="unavailable"}': "0x470 1000+1000x9"}, [(FAST, "availability")]),
    # An outage that ended 40 minutes ago.
    ({ERRORS + '{cause="unavailable"}': "0x430 3000+3000x9 30000x39"}, []),
    # All ten statements of a nearly idle cluster fail, or are slow.
    ({**{name: "0x470 1+1x9" for name in LOAD}, FAST_SELECTS: "0x480", ERRORS + '{cause="internal"}': "0x470 1+1x9"}, []),
    ({FAST_SELECTS: "0+5970x480"}, []),
    ({FAST_SELECTS: "0+5880x480"}, [(SLOWLY, "latency")]),
    ({FAST_SELECTS: "0+6000x460 2760000x19"}, [(FAST, "latency")]),
    # Schema changes and COPY may take long.
    ({f'{DURATIONS}_count{{class="{kind}"}}': "0+6000x480" for kind in ("ddl", "copy", "other")}, []),
]


def scraped(name):
    metric, _, labels = name.rstrip("}").partition("{")
    return f'{metric}{{job="holdfast", instance="a", {labels}}}'


def run_rule_tests(tests, directory):
    (directory / "test.yml").write_text(yaml.safe_dump({"rule_files": [str(MONITORING / "alerts.yml")], "tests": tests}))
    promtool("test", "rules", directory / "test.yml")


@pytest.mark.long
def test_error_budgets_burn_when_they_should(tmp_path):
    run_rule_tests([{
        "interval": "1m",
        "input_series": [{"series": scraped(name), "values": values} for name, values in {**LOAD, **own}.items()],
        "promql_expr_test": [{
            "expr": 'count by (alertname, goal) (ALERTS{alertstate="firing"})', "eval_time": "8h",
            "exp_samples": [{"labels": f'{{alertname="{alert}", goal="{goal}"}}', "value": 1} for alert, goal in firing]}],
    } for own, firing in GOAL_CASES], tmp_path)


@pytest.mark.long
def test_each_alert_fires_when_it_should(tmp_path):
    assert {f"Holdfast{case[0]}" for case in CASES} | {FAST, SLOWLY} == {rule["alert"] for rule in ALERTS}
    tests = [{
        "interval": "1m",
        "input_series": [{"series": scraped(each), "values": values} for each, values in {**others, name: own}.items()],
        "promql_expr_test": [{
            "expr": f'count(ALERTS{{alertname="Holdfast{alert}", alertstate="firing"}}) or vector(0)',
            "eval_time": "30m", "exp_samples": [{"labels": "{}", "value": fires}]}],
    } for alert, name, good, bad, others in CASES for fires, own in enumerate([good, bad])]
    run_rule_tests(tests, tmp_path)


@pytest.mark.long
def test_values_follow_what_happens(cluster):
    [first] = nodes = cluster()
    psql(first.url(), "-c", "CREATE TABLE t AS SELECT generate_series(1, 100) AS a")
    before = first.metrics()
    psql(first.url(), "-c", "INSERT INTO t VALUES (0)", "-c", "SELECT count(*) FROM t")
    after = first.metrics()
    for name in ['range_requests_total{kind="read"}', 'range_requests_total{kind="write"}', "raft_log_sync_duration_seconds_sum", 'storage_syncs_total{engine="log"}']:
        assert after[f"holdfast_{name}"] > before[f"holdfast_{name}"], name
    assert after["holdfast_sql_statements_total"] > before["holdfast_sql_statements_total"]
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
