"""The pages of the console in Chromium, and the views behind them, on insecure nodes."""

import re
import signal
from concurrent.futures import ThreadPoolExecutor

import psycopg
import pytest
from browsing import PAGES, PHONE, browser, cell, go, row, three_nodes, visit  # noqa: F401
from playwright.sync_api import expect

from harness import eventually, holdfast, psql
from schema.load import load

# ruff: noqa: F811

HOSTILE = "<img src=x onerror=alert(1)>'&amp;</td>"


def connect(node, **settings):
    return psycopg.connect(node.url(**settings), autocommit=True)


def all_replicas_serve(node):
    eventually(lambda: {line.split("|")[5] for line in psql(node.url(), "-c", "SHOW RANGES").splitlines()} == {"target"})


@pytest.mark.long
def test_a_cluster_with_lock_waits_across_nodes(cluster, visit):
    nodes = three_nodes(cluster)
    holder, waiter, advisory = (connect(node, application_name=HOSTILE) for node in nodes)
    holder.execute(f'CREATE TABLE "{HOSTILE}" (k text PRIMARY KEY, "<b>" int)')
    holder.execute(f'''INSERT INTO "{HOSTILE}" VALUES ('<script>', 0)''')
    holder.execute(f'''ALTER TABLE "{HOSTILE}" SPLIT AT VALUES (''), ('</code><script>')''')
    all_replicas_serve(nodes[0])
    for c in (holder, waiter, advisory) * 30:
        c.execute(f'''SELECT "<b>" FROM "{HOSTILE}" WHERE k = '<script>' ''')
    # The view has the sum of all nodes.
    assert waiter.execute("""SELECT calls, rows FROM pg_stat_statements WHERE query LIKE 'SELECT "<b>"%'""").fetchall() == [(90, 90)]
    pids = [c.info.backend_pid for c in (holder, waiter, advisory)]

    with ThreadPoolExecutor(2) as threads, holder:
        waiter.execute("SELECT pg_advisory_lock(7)")
        holder.execute(f'''BEGIN; UPDATE "{HOSTILE}" SET "<b>" = 1 WHERE k = '<script>' ''')
        update = f'''UPDATE "{HOSTILE}" SET "<b>" = "<b>" + 1 WHERE k = '<script>' '''
        waits = [threads.submit(lambda: (waiter.execute(update), waiter.close())), threads.submit(advisory.execute, "SELECT pg_advisory_lock(7)")]
        desktop, phone = visit(nodes[2], "/hot-ranges"), visit(nodes[0], device=PHONE)
        # Earlier requests are forgotten with time, and the leadership may have moved.
        with connect(nodes[0]) as reader, load(1, lambda *_: reader.execute(f'''SELECT pg_sleep(0.05) FROM "{HOSTILE}" WHERE k = '<script>' ''')):
            expect(cell(row(desktop, "/</code><script> to <max>"), "Tables and keys")).to_contain_text(f"holdfast.public.{HOSTILE}")
            expect(cell(row(desktop, "/</code><script> to <max>"), "Cores")).to_contain_text(".", timeout=30_000)
        for page in (desktop, phone):
            go(page, "Sessions")
            first, second, third = (page.locator(f"tr:has(#session-{pid})") for pid in pids)
            expect(cell(first, "State")).to_have_text(f"idle in transactionblocks {pids[1]}")
            expect(cell(second, "State")).to_have_text(f"waitingrow lock of {pids[0]}blocks {pids[2]}")
            expect(cell(third, "State")).to_have_text(f"waitingadvisory lock of {pids[1]}")
            expect(cell(second, "Statement")).to_have_text(update)
            expect(page.locator("tbody tr").first).to_contain_text("idle in transaction")
            for title in PAGES:
                go(page, title)
                assert page.locator("main img, main script, main td b").count() == 0, title
                assert page.evaluate("document.documentElement.scrollWidth") == page.viewport_size["width"], title
        assert desktop.evaluate(background := "getComputedStyle(document.body).backgroundColor") != phone.evaluate(background)
        go(desktop, "Sessions")
        holder.execute("COMMIT")
        for wait in waits:
            wait.result()
    # Without a click.
    expect(desktop.get_by_text("No statement runs")).to_be_visible()

    go(desktop, "Nodes")
    expect(cell(desktop.locator("tbody tr"), "State")).to_have_text(["live"] * 3)
    expect(row(desktop, nodes[1].rpc_addr)).to_contain_text("zone=b")
    go(desktop, "Statements")
    desktop.get_by_role("searchbox").fill('select "<b>"')
    desktop.get_by_role("button", name="Filter").click()
    expect(desktop.get_by_role("searchbox")).to_have_value('select "<b>"')
    expect(cell(desktop.locator("tbody tr"), "Calls")).to_have_text(["90"])
    expect(desktop.locator("tbody code")).to_have_text(f'SELECT "<b>" FROM "{HOSTILE}" WHERE k = $1')
    advisory.execute("SELECT pg_stat_statements_reset()")
    expect(desktop.get_by_text("No statement matches")).to_be_visible()

    go(desktop, "Jobs")
    with connect(nodes[0]) as c, c.cursor().copy(f'COPY "{HOSTILE}" (k) FROM STDIN'):
        expect(cell(row(desktop, f'COPY "{HOSTILE}"'), "State")).to_have_text("running")
        assert advisory.execute("SELECT kind, pid FROM holdfast_jobs WHERE state = 'running'").fetchall() == [("copy", c.info.backend_pid)]
    go(desktop, "Placement")
    expect(row(desktop, "the node leads more ranges than others").first).to_contain_text("move the leadership")


@pytest.mark.long
def test_the_pages_say_what_is_missing_without_a_node_and_without_a_quorum(cluster, visit):
    nodes = three_nodes(cluster)
    all_replicas_serve(nodes[0])
    page, lost = visit(nodes[0]), visit(nodes[1])
    silent = cell(row(page, nodes[1].rpc_addr), "Node").inner_text()
    nodes[1].kill()
    expect(cell(row(page, nodes[1].rpc_addr), "State")).to_contain_text("silent")
    expect(page.locator(".tile").filter(has_text="not at target").locator("b")).to_have_text("1")
    expect(page.locator(".problems")).to_contain_text(f"Node {silent} is silent now")
    expect(lost.get_by_role("alert")).to_contain_text("This node does not answer")
    said = psql(nodes[0].url(), "-c", "SELECT count(*) FROM pg_stat_statements", "-c", "SELECT pg_stat_statements_reset()", check=False)
    assert f"node {silent} has not answered: its rows are missing" in said
    assert f"node {silent} has not answered: its statistics may not be reset" in said

    # A stopped process keeps its connections open, so only timeouts help.
    nodes[2].process.send_signal(signal.SIGSTOP)
    for title in ["Sessions", "Statements", "Jobs", "Placement", "Nodes"]:
        go(page, title)
        expect(page.get_by_text(re.compile(r"Node \d does not answer"))).to_have_count(2)
    expect(page.get_by_text("Ranges without a leaseholder")).to_contain_text("1 of 1")
    expect(page.get_by_role("link", name="No quorum")).to_be_visible()
    go(page, "History")
    expect(page.get_by_text(re.compile(r"Node \d has not answered in full"))).to_have_count(2)
    expect(row(page, "node lost").first).to_be_visible()
    go(page, "Ranges")
    expect(cell(page.locator("tbody tr"), "Mode")).to_have_text(["floor"])
    expect(cell(page.locator("tbody tr"), "Leaseholder")).to_have_text([""])
    go(page, "Jobs")
    expect(cell(row(page, "dropped data"), "State")).to_have_text("unknown")


@pytest.mark.long
def test_many_ranges_are_shown_in_pages(fresh_node, visit):
    splits = ", ".join(f"({n})" for n in range(110))
    psql(fresh_node.url(), "-c", "CREATE TABLE a (k int PRIMARY KEY)", "-c", "CREATE DATABASE other")
    psql(fresh_node.url("other"), "-c", "CREATE TABLE b (k int PRIMARY KEY)", "-c", f"ALTER TABLE b SPLIT AT VALUES {splits}")
    page = visit(fresh_node, "/ranges")
    expect(page.locator("tbody tr")).to_have_count(100)
    page.get_by_role("link", name="Next").click()
    expect(page.get_by_text("101 to 111 of 111")).to_be_visible()
    expect(page.locator("tbody tr").last).to_contain_text("other.public.b/b/b_pkey/109 to <max>")
    page.get_by_role("link", name="floor 0").click()
    expect(page.get_by_text("No range matches")).to_be_visible()
    page.goto("/ranges?q=holdfast.public.a&page=99999999999999999999")
    expect(cell(page.locator("tbody tr"), "Range")).to_have_text(["1"])


@pytest.mark.long
def test_upgrades_snapshots_and_decommissioning_are_jobs(cluster, start):
    def jobs(node):
        return psql(node.url(), "-c", "SELECT kind, state, description, progress FROM holdfast_jobs", check=False)

    held = start(flags=["--hold-version", "8"])
    assert jobs(held) == "upgrade|waiting|raise the cluster version from 8 to 9|waits for node 1\n"

    # At this rate, a snapshot takes minutes.
    [first] = nodes = cluster(flags=["--rebalance-rate", "10000"])
    psql(first.url(), "-c", "CREATE TABLE t AS SELECT g, repeat(md5(g::text), 100) FROM generate_series(1, 1000) g")
    others = [nodes.add(flags=[]) for _ in range(3)]
    eventually(lambda: "snapshot|running|copy range 1 to node" in jobs(others[0]))
    with ThreadPoolExecutor(1) as threads:
        threads.submit(holdfast, "node", "decommission", 1, "--rpc-addr", first.rpc_addr)
        try:
            eventually(lambda: "decommission|running|move all replicas off node 1|1 replicas left" in jobs(others[0]))
        finally:
            for node in (first, *others):
                node.process.kill()


def test_the_runs_of_scheduled_sql_are_on_the_page_of_jobs(fresh_node, visit):
    with connect(fresh_node) as session:
        session.execute("CREATE EXTENSION pg_cron")
        session.execute("SELECT cron.schedule(%s, '1 seconds', 'SELECT 1 / 0')", [HOSTILE])
        eventually(lambda: session.execute("SELECT FROM cron.job_run_details WHERE status = 'failed'").fetchall())
    run = row(visit(fresh_node, "/jobs"), "division by zero").first
    expect(cell(run, "Scheduled SQL")).to_contain_text(HOSTILE)
    expect(cell(run, "State")).to_have_text("failed")
    expect(cell(run, "Command")).to_contain_text("SELECT 1 / 0")
