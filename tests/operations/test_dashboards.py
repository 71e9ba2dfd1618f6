"""Asks a real Prometheus, which scrapes three secure nodes, for the data of each panel.

Grafana does not run, because neither Debian nor conda-forge has it. The test fills in the variables as Grafana does.
"""

import contextlib
import http.client
import json
import math
import re
import shutil
import subprocess
import time
import urllib.parse

import pytest
import yaml

from harness import ROOT, conda_forge, eventually, psql
from harness.addresses import free_addr

MONITORING = ROOT / "deploy/monitoring"
# The load of the test must lift these panels above 0.
BUSY = {"Ready nodes", "Statements", "Statement latency, p99", "Commits by path", "Commit latency", "Logins", "CPU cores in use",
        "Leaseholders", "Requests to ranges", "Traffic between nodes", "Log syncs", "Log writes", "Memtables"}


def ask(addr, path, **parameters):
    with contextlib.closing(http.client.HTTPConnection(addr, timeout=60)) as connection:
        connection.request("GET", f"/api/v1/{path}?{urllib.parse.urlencode(parameters)}")
        answer = connection.getresponse()
        if answer.status != 200:
            raise OSError(f"{parameters}: {answer.status} {answer.read()}")
        return json.load(answer)["data"]


@contextlib.contextmanager
def prometheus(nodes, directory):
    """Runs it with the configuration of the manual. Yields its address when it has scraped all nodes."""
    config = yaml.safe_load(re.search(r"```yaml\n(.*?)```", (ROOT / "docs/operate/monitoring.md").read_text(), re.S)[1])
    config["global"] = {"evaluation_interval": "2s"}
    config["scrape_configs"][0] |= {"scrape_interval": "2s", "static_configs": [{"targets": [node.http_addr for node in nodes]}]}
    (directory / "prometheus.yml").write_text(yaml.safe_dump(config))
    for file in (MONITORING / "alerts.yml", nodes.certs.authority):
        shutil.copy(file, directory)
    program = shutil.which("prometheus") or conda_forge.install("prometheus-server", ["prometheus=2.34.0"], "prometheus") / "prometheus"
    addr = free_addr()

    def has_scraped():
        assert process.poll() is None
        with contextlib.suppress(OSError):
            return len(ask(addr, "query", query="up == 1")["result"]) == len(nodes)

    command = [program, "--config.file=prometheus.yml", "--storage.tsdb.path=samples", f"--web.listen-address={addr}"]
    with subprocess.Popen(command, cwd=directory, env={}) as process:
        try:
            eventually(has_scraped, 120, "a scrape of each node", interval=0.5)
            yield addr
        finally:
            process.kill()


def filled(query, variables):
    return re.sub(r"\$(\w+)", lambda found: variables[found[1]], query)


def default_variables(addr, dashboard):
    """The values that All stands for."""
    variables = {"__rate_interval": "1m"}
    for variable in dashboard["templating"]["list"]:
        if variable["type"] == "query":
            selector, label = re.fullmatch(r"label_values\((.*), (\w+)\)", filled(variable["query"], variables)).groups()
            choices = ask(addr, f"label/{label}/values", **{"match[]": selector})
            assert choices or label == "namespace", variable["query"]
            variables[variable["name"]] = variable["allValue"] or "|".join(choices)
    return variables


def points(addr, target, variables):
    """The numbers that a query draws. Each of its lines must have a legend of its own."""
    query, now = filled(target["expr"], variables), time.time()
    answer = ask(addr, "query", query=query) if target["instant"] else ask(addr, "query_range", query=query, start=now - 60, end=now, step=2)
    lines, labels = answer["result"], re.findall(r"\{\{(\w+)\}\}", target["legendFormat"])
    assert len({tuple(line["metric"][label] for label in labels) for line in lines}) == len(lines), query
    numbers = [float(text) for line in lines for _, text in line.get("values") or [line["value"]]]
    return list(filter(math.isfinite, numbers))


def panels_without_data(addr, dashboard):
    variables = default_variables(addr, dashboard)
    for panel in dashboard["panels"]:
        drawn = [points(addr, target, variables) for target in panel["targets"]]
        if not all(drawn) or (panel["title"] in BUSY and not all(map(any, drawn))):
            yield panel["title"]


@pytest.mark.long
def test_each_panel_has_data(cluster, tmp_path):
    dashboards = [json.loads(path.read_text()) for path in (MONITORING / "dashboards").glob("*.json")]
    assert BUSY <= {panel["title"] for dashboard in dashboards for panel in dashboard["panels"]}
    nodes = cluster(3, secure=True, regions=["eu", "us", "asia"], flags=["--process-bytes", str(2**30)])
    nodes[0].sql("CREATE TABLE t (n int)")
    nodes[0].sql("SELECT pg_create_logical_replication_slot('s', 'pgoutput')")
    with prometheus(nodes, tmp_path) as addr:
        def all_have_data():
            for node in nodes:
                psql(node.url(), stdin="BEGIN; INSERT INTO t VALUES (1), (2); COMMIT; SELECT count(*) FROM t;")
            empty = [title for dashboard in dashboards for title in panels_without_data(addr, dashboard)]
            print("without data:", empty)
            return not empty

        def all_alerts_are_evaluated():
            return {rule["health"] for group in ask(addr, "rules")["groups"] for rule in group["rules"]} == {"ok"}

        eventually(all_have_data, 60, "data in each panel", interval=3)
        eventually(all_alerts_are_evaluated, 60, "each alert to be evaluated without an error", interval=1)
