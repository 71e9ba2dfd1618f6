"""Writes the Grafana dashboards, and alerts.yml as a PrometheusRule. Run it after each change here or in alerts.yml."""

import json
import pathlib
import re
import textwrap
from dataclasses import dataclass
from typing import Any

HERE = pathlib.Path(__file__).resolve().parent
SOURCE = {"type": "prometheus", "uid": "${datasource}"}
CLUSTER = 'namespace=~"$namespace", job=~"$job"'
NODE = "{{instance}}"
GRID_WIDTH = 24


@dataclass
class Panel:
    """A graph. `queries` maps legends to PromQL, without the filters of the dashboard's variables."""

    title: str
    unit: str
    description: str
    queries: dict[str, str]


@dataclass
class Stat(Panel):
    """The present value. It is red in the interval `bad`, whose end is excluded."""

    bad: tuple[float | None, float | None] | None = None


def rate(metric: str) -> str:
    return f"rate({metric}[$__rate_interval])"


def total(metric: str, by: str = "") -> str:
    """The rate of a counter, summed over all labels except `by`."""
    return f"sum by ({by}) ({rate(metric)})" if by else f"sum({rate(metric)})"


def quantile(share: float, histogram: str, by: str = "") -> str:
    return f"histogram_quantile({share}, {total(histogram + '_bucket', f'le, {by}' if by else 'le')})"


def percentiles(histogram: str) -> dict[str, str]:
    return {f"p{percent}": quantile(percent / 100, histogram) for percent in (50, 90, 99)}


STATEMENTS = "holdfast_sql_statement_duration_seconds"
SYNCS = "holdfast_raft_log_sync_duration_seconds"
FREE = "holdfast_storage_volume_free_bytes / holdfast_storage_volume_size_bytes"
# A split or a transfer leaves a range without a leaseholder for a moment. That is no outage.
UNAVAILABLE = 'max(min_over_time(holdfast_ranges{mode="floor"}[30s]))'
UNDER_REPLICATED = 'sum(holdfast_ranges{mode=~"degraded|recovery"})'

BY_CLASS = Panel("Statements", "ops", "Finished statements per second, by class.", {"{{class}}": total(STATEMENTS + "_count", "class")})
P99_BY_CLASS = Panel("Statement latency, p99", "s", "Includes waits for locks. A class without statements has no line.", {"{{class}}": quantile(0.99, STATEMENTS, "class")})
ERRORS = Panel("Failed statements", "ops", "All errors, also mistakes of applications. The other two lines are parts of it.", {
    "all": total("holdfast_sql_errors_total"),
    "conflict (40001, 40P01)": total("holdfast_sql_conflicts_shown_total"),
    "unknown outcome (40003)": total("holdfast_txn_unknown_total"),
})
CONNECTIONS = Panel("Connections", "short", "Open SQL connections of each node.", {NODE: "holdfast_sql_connections"})
QUERY_MEMORY = Panel("Query memory in use", "percentunit", "Share of --memory-bytes that is in use, or withheld because the process is near its limit. At 100%, statements fail with 53200.", {NODE: "(holdfast_memory_reserved_bytes + holdfast_memory_withheld_bytes) / holdfast_memory_limit_bytes"})
SYNC_P99 = Panel("Log sync latency, p99", "s", "Time to write and sync the Raft log. Each commit waits for two of three nodes.", {NODE: quantile(0.99, SYNCS, "instance")})

OVERVIEW = [
    Stat("Ready nodes", "short", "Nodes that accept clients.", {"": "sum(holdfast_node_ready) or vector(0)"}, bad=(None, 1)),
    Stat("Silent nodes", "short", "Members that another node cannot reach. A replaced node counts until --dead-after has passed.", {"": 'max(holdfast_nodes{state="silent"})'}, bad=(1, None)),
    Stat("Unavailable ranges", "short", "Ranges without a leaseholder or a quorum for 30 s, on the node that sees the most.", {"": UNAVAILABLE}, bad=(1, None)),
    Stat("Under-replicated ranges", "short", "Ranges that serve with a missing or lagging replica.", {"": UNDER_REPLICATED}, bad=(1, None)),
    Stat("Least free disk", "percentunit", "Free space of the fullest volume.", {"": f"min({FREE})"}, bad=(None, 0.15)),
    Stat("Cluster version", "none", "It rises when all nodes run a newer binary.", {"": "min(holdfast_cluster_version)"}),
    BY_CLASS,
    P99_BY_CLASS,
    ERRORS,
    Panel("Nodes", "short", "Silent: members that another node cannot reach.", {"ready": "sum(holdfast_node_ready)", "silent": 'max(holdfast_nodes{state="silent"})'}),
    Panel("CPU cores in use", "short", "User and system time per second, and the cores of the smallest node.", {NODE: rate("process_cpu_seconds_total"), "limit": "min(holdfast_process_cpu_limit_cores)"}),
    Panel("Resident memory", "bytes", "Memory of each process, and the lowest limit of a container if there is one.", {NODE: "process_resident_memory_bytes", "limit": "min(holdfast_process_memory_limit_bytes > 0)"}),
    CONNECTIONS,
    QUERY_MEMORY,
    SYNC_P99,
    Panel("Clock offset", "s", "Distance from the clocks of the other nodes. A node stops itself at 0.4 times --max-offset.", {NODE: "abs(holdfast_clock_offset_seconds)"}),
    Panel("Burn rate of the goals", "short", "Of the whole cluster, from the recording rules. Above 1, more statements fail or are slow than the goal allows.", {
        "{{goal}}, 5 minutes": "holdfast:goal_burn_rate:5m",
        "{{goal}}, 6 hours": "holdfast:goal_burn_rate:6h",
    }),
]

SQL = [
    BY_CLASS,
    Panel("Statements by node", "ops", "Uneven lines mean that clients prefer some nodes.", {NODE: total("holdfast_sql_statements_total", "instance")}),
    Panel("Statement latency, p50", "s", "The median of each class.", {"{{class}}": quantile(0.5, STATEMENTS, "class")}),
    P99_BY_CLASS,
    ERRORS,
    Panel("Statements planned", "percentunit", "Plans per statement. Prepared statements reuse their plans.", {"planned": f"{total('holdfast_sql_plans_total')} / {total('holdfast_sql_statements_total')}"}),
    Panel("Commits by path", "ops", "A commit over several ranges is slower. read_only includes statements that change one row outside of a transaction block.", {"{{path}}": total("holdfast_txn_commit_total", "path")}),
    Panel("Commit latency", "s", "Duration of COMMIT.", percentiles("holdfast_txn_commit_seconds")),
    Panel("Conflicts by cause", "ops", "Where transactions met a conflict.", {"{{cause}}": total("holdfast_sql_conflict_total", "cause")}),
    Panel("Conflicts by outcome", "ops", "Clients see all conflicts except the settled ones.", {"{{outcome}}": total("holdfast_sql_conflict_outcome_total", "outcome")}),
    CONNECTIONS,
    Panel("Logins", "ops", "Many accepted logins mean that clients use no connection pool.", {"{{outcome}}": total("holdfast_sql_logins_total", "outcome")}),
    QUERY_MEMORY,
    Panel("Slow statements", "ops", "Statements that took at least log_min_duration_statement. The log has their plans.", {NODE: rate("holdfast_sql_slow_statements_total")}),
    Panel("Errors by cause", "ops", "resources, unavailable and internal count against the goal of availability.", {"{{cause}}": total("holdfast_sql_errors_shown_total", "cause")}),
    Panel("Busy sessions", "short", "The mean includes short waits between two scrapes.", {
        "run a statement": "sum(holdfast_sql_sessions_active)",
        "wait for a lock": "sum(holdfast_sql_sessions_waiting)",
        "wait for a lock, mean": total("holdfast_sql_lock_wait_seconds_total"),
    }),
    Panel("Oldest work", "s", "Transactions and statements are without replication, dumps, COPY, schema changes and jobs.", {
        "transaction": "max(holdfast_sql_oldest_transaction_seconds)",
        "statement": "max(holdfast_sql_oldest_statement_seconds)",
        "wait for a lock": "max(holdfast_sql_longest_lock_wait_seconds)",
    }),
    Panel("Lag of change streams", "s", "The age of the position from which each consumer goes on.", {
        "slot {{slot}}": "max by (slot) (holdfast_replication_slot_lag_seconds)",
        "subscriptions": "max(holdfast_subscription_lag_seconds)",
        "changefeeds": "max(holdfast_changefeed_lag_seconds)",
    }),
]

RANGES = [
    Panel("Ranges that serve", "short", "Ranges with a leaseholder and a quorum.", {"ranges": 'sum(holdfast_ranges{mode!="floor"})'}),
    Panel("Ranges with a problem", "short", "All lines are 0 in a healthy cluster.", {"unavailable": UNAVAILABLE, "under-replicated": UNDER_REPLICATED, "replicas in quarantine": "sum(holdfast_range_replicas_quarantined)"}),
    Panel("Replicas", "short", "Replicas on each node.", {NODE: "holdfast_range_replicas"}),
    Panel("Leaseholders", "short", "Ranges that each node leads.", {NODE: "holdfast_range_leaseholders"}),
    Panel("Requests to ranges", "ops", "Reads and writes at the leaseholders.", {"{{instance}} {{kind}}": total("holdfast_range_requests_total", "instance, kind")}),
    Panel("Busiest range", "ops", "Requests to the busiest range of each node. SHOW HOT RANGES names it.", {NODE: "holdfast_range_busiest_request_rate"}),
    Panel("Replica lag", "short", "The most log entries that a follower of each node's ranges lacks.", {NODE: "holdfast_range_replica_lag_entries"}),
    Panel("Staleness of follower reads", "s", "Above 4.2 s, some follower reads go to the leaseholder.", {NODE: "holdfast_range_follower_staleness_seconds"}),
    Panel("Round trips to regions", "s", "Empty without regions.", {"{{instance}} to {{to}}": "holdfast_region_round_trip_seconds > 0"}),
    Panel("Range sizes", "bytes", "Estimates of one replica on disk. A range above --range-max-bytes is split.", {"largest": "max(holdfast_range_largest_bytes)", "mean": "sum(holdfast_range_leaseholder_bytes) / sum(holdfast_range_leaseholders)"}),
    Panel("Placement actions per minute", "short", "Automatic changes of ranges. SHOW RANGE LOG has the reasons.", {
        "{{action}}": "60 * " + total('holdfast_placement_actions_total{result="done"}', "action"),
        "failed": "60 * " + total('holdfast_placement_actions_total{result="failed"}'),
    }),
    Panel("Replication latency, p99", "s", "From the proposal of a Raft entry until the leader has applied it.", {NODE: quantile(0.99, "holdfast_raft_propose_seconds", "instance")}),
    Panel("New leaseholders per minute", "short", "Splits, transfers and elections. Without placement actions or restarts, they point to an unstable node.", {NODE: "60 * " + rate("holdfast_range_incarnation_total")}),
    Panel("Traffic between nodes", "Bps", "Includes snapshots.", {"{{instance}} sent": rate("holdfast_rpc_sent_bytes_total"), "{{instance}} received": rate("holdfast_rpc_received_bytes_total")}),
    Panel("Snapshots sent", "Bps", "Data for new or lagging replicas, limited by --rebalance-rate.", {NODE: rate("holdfast_raft_snapshot_sent_bytes_total")}),
]

STORAGE = [
    Panel("Free disk space", "bytes", "Writes fail when only the reserve is left: 256 MiB, or more on a large node.", {NODE: "holdfast_storage_volume_free_bytes"}),
    Panel("SST files", "bytes", "Both engines, without write-ahead logs and temporary files.", {NODE: "sum by (instance) (holdfast_storage_disk_bytes)"}),
    Panel("Log sync latency, p50", "s", "The median time to write and sync the Raft log.", {NODE: quantile(0.5, SYNCS, "instance")}),
    SYNC_P99,
    Panel("Log syncs", "ops", "One sync serves many commits.", {NODE: rate("holdfast_raft_log_sync_total")}),
    Panel("Log writes", "Bps", "Bytes in synced batches of the Raft log.", {NODE: rate("holdfast_raft_log_bytes_total")}),
    Panel("Pending compactions", "bytes", "If this grows steadily, the disk does not keep up.", {NODE: "sum by (instance) (holdfast_storage_compaction_pending_bytes)"}),
    Panel("Write stalls", "percentunit", "Share of the scrapes at which an engine delayed or stopped writes.", {NODE: "max by (instance) (avg_over_time(holdfast_storage_write_stalled[$__rate_interval]))"}),
    Panel("Block cache", "bytes", "Both engines share one cache, which grows up to --cache-bytes.", {NODE: "max by (instance) (holdfast_storage_block_cache_bytes)"}),
    Panel("Memtables", "bytes", "Writes that are not in SST files yet.", {NODE: "sum by (instance) (holdfast_storage_memtable_bytes)"}),
    Panel("Old versions removed", "ops", "Garbage collection removes versions of rows after --gc-ttl.", {NODE: rate("holdfast_gc_versions_total")}),
    Panel("Consistency checks in the last hour", "short", "Checks of ranges and tables, by result.", {"{{result}}": "round(sum by (result) (increase(holdfast_check_ranges_total[1h]) + increase(holdfast_check_tables_total[1h])))"}),
    Panel("Age of backups", "s", "A loss of the cluster now loses the changes of this time. All lines are 0 without a schedule.", {
        "last restorable moment": "max(holdfast_backup_age_seconds)",
        "overdue": "max(holdfast_backup_overdue_seconds)",
        "garbage collection held back": "max(holdfast_jobs_protected_age_seconds)",
    }),
    Panel("Backup traffic", "Bps", "Files of backups. Restores and checks read them.", {"{{direction}}": total("holdfast_backup_bytes_total", "direction")}),
    Panel("Lag of the standby", "s", "The age of the primary's state that a standby shows. Both lines are 0 at a primary.", {
        "lag": "max(holdfast_standby_lag_seconds)",
        "delay": "max(holdfast_standby_delay_seconds)",
    }),
    Panel("Age of expired rows", "s", "Rows that row TTL has not deleted yet. The age grows between two jobs.", {
        "oldest": "max(holdfast_row_ttl_oldest_expired_age_seconds)",
        "overdue": "max(holdfast_row_ttl_overdue_seconds)",
    }),
    Panel("Expired rows", "ops", "What the jobs of row TTL do with them.", {"{{result}}": total("holdfast_row_ttl_rows_total", "result")}),
]


def filtered(query: str) -> str:
    """Adds the dashboard's variables to each selector. Recorded series are about a cluster, and have no instance."""

    def selector(found: re.Match[str]) -> str:
        own = f", {found[2]}" if found[2] else ""
        return f'{found[1]}{{{CLUSTER}, instance=~"$instance"{own}}}'

    query = re.sub(r"\bholdfast:[\w:]+", rf"\g<0>{{{CLUSTER}}}", query)
    return re.sub(r"\b((?:holdfast|process)_\w+)(?:\{(.*?)\})?", selector, query)


def panel_json(panel: Panel) -> dict[str, Any]:
    defaults: dict[str, Any] = {"unit": panel.unit, "min": 0}
    options: dict[str, Any]
    if isinstance(panel, Stat):
        steps: list[dict[str, Any]] = [{"color": "green", "value": None}]
        if panel.bad:
            start, end = panel.bad
            steps = (steps if start is not None else []) + [{"color": "red", "value": start}]
            steps += [{"color": "green", "value": end}] if end is not None else []
        defaults |= {"color": {"mode": "thresholds"}, "thresholds": {"mode": "absolute", "steps": steps}}
        options = {"reduceOptions": {"calcs": ["lastNotNull"]}, "colorMode": "value", "graphMode": "none"}
    else:
        defaults |= {"color": {"mode": "palette-classic"}}
        options = {"legend": {"showLegend": True, "displayMode": "list", "placement": "bottom"}, "tooltip": {"mode": "multi", "sort": "desc"}}
    is_stat = isinstance(panel, Stat)
    targets = [
        {"refId": chr(ord("A") + at), "expr": filtered(query), "legendFormat": legend, "instant": is_stat, "range": not is_stat}
        for at, (legend, query) in enumerate(panel.queries.items())
    ]
    return {
        "type": "stat" if is_stat else "timeseries", "title": panel.title, "description": panel.description, "datasource": SOURCE,
        "targets": targets, "fieldConfig": {"defaults": defaults, "overrides": []}, "options": options,
    }


def variable(label: str, title: str, selector: str, everything: str | None) -> dict[str, Any]:
    """`everything` is the pattern for All. Without it, All stands for the listed values."""
    return {
        "type": "query", "name": label, "label": title, "datasource": SOURCE, "query": f"label_values({selector}, {label})",
        "refresh": 2, "sort": 1, "includeAll": True, "allValue": everything, "multi": label == "instance",
        "current": {"text": "All", "value": "$__all"},
    }


def dashboard(uid: str, title: str, panels: list[Panel]) -> dict[str, Any]:
    placed, x, y = [], 0, 0
    for number, panel in enumerate(panels, 1):
        width, height = (4, 4) if isinstance(panel, Stat) else (12, 8)
        placed.append({"id": number, "gridPos": {"x": x, "y": y, "w": width, "h": height}, **panel_json(panel)})
        x, y = (x + width, y) if x + width < GRID_WIDTH else (0, y + height)
    variables = [
        {"type": "datasource", "name": "datasource", "label": "Data source", "query": "prometheus"},
        # Outside of Kubernetes there is no such label. `.*` matches then too.
        variable("namespace", "Namespace", "holdfast_node_ready", ".*"),
        # Other programs have process_* metrics too, so All must not match every job.
        variable("job", "Job", 'holdfast_node_ready{namespace=~"$namespace"}', None),
        variable("instance", "Node", f"holdfast_node_ready{{{CLUSTER}}}", ".*"),
    ]
    return {
        "uid": uid, "title": f"Holdfast: {title}", "tags": ["holdfast"], "schemaVersion": 39, "graphTooltip": 1,
        "time": {"from": "now-1h", "to": "now"}, "refresh": "30s", "templating": {"list": variables},
        "links": [{"type": "dashboards", "tags": ["holdfast"], "includeVars": True, "keepTime": True}], "panels": placed,
    }


def prometheus_rule() -> str:
    rules = (HERE / "alerts.yml").read_text()
    head = """\
        # Written by generate.py from alerts.yml.
        apiVersion: monitoring.coreos.com/v1
        kind: PrometheusRule
        metadata:
          name: holdfast
          labels:
            app.kubernetes.io/name: holdfast
        spec:
        """
    return textwrap.dedent(head) + textwrap.indent(rules[rules.index("groups:"):], "  ")


def files() -> dict[str, str]:
    """The text of each generated file, by its path in this folder."""
    dashboards = [("overview", "Overview", OVERVIEW), ("sql", "SQL", SQL), ("ranges", "Ranges and replication", RANGES), ("storage", "Storage", STORAGE)]
    texts = {f"dashboards/holdfast-{name}.json": json.dumps(dashboard(f"holdfast-{name}", title, panels), indent=1) + "\n" for name, title, panels in dashboards}
    return {**texts, "prometheusrule.yaml": prometheus_rule()}


if __name__ == "__main__":
    for path, text in files().items():
        (HERE / path).write_text(text)
