"""Five incidents on three nodes. After each has ended and its node has restarted, a few clicks lead to its cause.

With HOLDFAST_SCREENSHOTS=DIR each page on the way is stored there.
"""

import contextlib
import os
import pathlib
import re
import time
from concurrent.futures import ThreadPoolExecutor

import psycopg
import pytest
from playwright.sync_api import expect

from console.browsing import DESKTOP, PHONE, browser, cell, visit  # noqa: F401
from harness import eventually
from on_call.alerting import Alerting
from schema.load import load

# ruff: noqa: F811

# How long an incident lasts. `Alerting` stretches that to half an hour.
SECONDS = 6
CLICKS_MAX = 3


class Trail:
    """The way from the first page to a cause."""

    def __init__(self, page, name):
        self.page, self.name, self.clicks = page, name, 0

    def click(self, link):
        expect(link).to_be_visible()
        self.store()
        self.clicks += 1
        assert self.clicks <= CLICKS_MAX
        with self.page.expect_navigation():
            link.click()

    def problem(self, title):
        return self.page.locator(".problems li").filter(has=self.page.get_by_role("link", name=title, exact=True))

    def follow(self, title):
        self.click(self.problem(title).locator(".evidence"))

    def rows(self, section, text=None):
        return self.page.locator(f"#{section} tbody tr").filter(has_text=text)

    def store(self):
        assert self.page.evaluate("document.documentElement.scrollWidth") == self.page.viewport_size["width"]
        if folder := os.environ.get("HOLDFAST_SCREENSHOTS"):
            self.page.screenshot(path=pathlib.Path(folder, f"{self.name}-{self.clicks}.png"), full_page=True)


class Stage:
    """The operator looks at `leader`. The incidents happen at `subject`, and at `other` if they need a second node."""

    def __init__(self, nodes, visit):
        self.nodes, self.visit = nodes, visit
        nodes.await_replicas()
        self.leader = nodes.pin_leases()
        self.other, self.subject = (node for node in nodes if node is not self.leader)
        self.leader.sql("SET CLUSTER SETTING history.interval = '1s'")
        self.leader.sql("CREATE TABLE visits (id uuid PRIMARY KEY DEFAULT gen_random_uuid(), page text)")
        settled = "SELECT count(DISTINCT node_id) FROM holdfast_metric_history WHERE interval_time < 2000"
        eventually(lambda: self.leader.sql(settled) == [(3,)], interval=0.2)

    @contextlib.contextmanager
    def incident(self, *alerts):
        """Ordinary work goes on beside the block. Afterwards the alerts must have fired, and `subject` restarts."""
        with self.leader.connect() as first, self.other.connect() as second:

            def work(client, _):
                (first, second)[client].execute("INSERT INTO visits (page) VALUES ('/')")
                time.sleep(0.1)

            with load(2, work), Alerting(self.nodes) as alerting:
                yield
        assert self.subject.stop() == 0
        self.subject.start()
        self.nodes.await_replicas()
        assert set(alerts) <= alerting.fired()

    @contextlib.contextmanager
    def trail(self, name, device=DESKTOP):
        page = self.visit(self.leader, device=device)
        trail = Trail(page, name)
        yield trail
        trail.store()
        # It would go on refreshing.
        page.close()


def repeat(seconds, work):
    end = time.monotonic() + seconds
    while time.monotonic() < end:
        work()


def a_query_fills_a_node(stage):
    def report(_):
        with stage.subject.connect(application_name="reports") as session, pytest.raises(psycopg.errors.QueryCanceled):
            session.execute(f"SET statement_timeout = '{SECONDS}s'")
            session.execute("SELECT max(md5(a::text || b)) FROM generate_series(1, 50000) a, generate_series(1, 50000) b")

    with stage.incident("HoldfastStatementRunsLong"), ThreadPoolExecutor(2) as threads:
        list(threads.map(report, range(2)))
    with stage.trail("full-node") as trail:
        trail.follow("Slow statements")
        expect(trail.rows("statements").first).to_contain_text("max(md5(")
        trail.click(trail.rows("statements").first.get_by_role("link"))
        expect(trail.page.locator(".plan")).to_contain_text("Nested Loop")
        expect(trail.rows("executions", "57014")).to_contain_text(["reports"] * 2)


def a_forgotten_transaction_blocks_a_migration(stage):
    stage.leader.sql("CREATE TABLE accounts (id int PRIMARY KEY, balance int); INSERT INTO accounts VALUES (1, 0)")
    with (stage.incident("HoldfastTransactionOpenLong", "HoldfastLockWaitLong"),
          stage.other.connect(application_name="billing") as forgotten, stage.subject.connect(application_name="migrate") as migration):
        pid = forgotten.info.backend_pid
        forgotten.execute("BEGIN")
        forgotten.execute("UPDATE accounts SET balance = balance + 10")
        migration.execute(f"SET lock_timeout = '{SECONDS}s'")
        with pytest.raises(psycopg.errors.LockNotAvailable):
            migration.execute("ALTER TABLE accounts ALTER balance TYPE bigint")
        forgotten.execute("ROLLBACK")
    with stage.trail("forgotten-transaction") as trail:
        trail.follow("Lock waits")
        blocker = cell(trail.rows("waits", "ALTER TABLE accounts").filter(has_text="billing").first, "Blocker")
        for part in ("UPDATE accounts SET balance", f"billing, session {pid}", "idle in transaction"):
            expect(blocker).to_contain_text(part)


def a_plan_turns_bad(stage):
    with stage.subject.connect() as session:
        session.execute("CREATE TABLE customers (id int PRIMARY KEY, email text)")
        session.execute("CREATE INDEX customers_by_hash ON customers (md5(lower(email)))")
        session.execute("INSERT INTO customers SELECT g, repeat('Ab', 200) || g FROM generate_series(1, 2000) g")
        session.execute("ANALYZE customers")
    with stage.incident("HoldfastStatementsSlower"), stage.subject.connect(application_name="shop") as shop:

        def look_up():
            shop.execute("SELECT id FROM customers WHERE md5(lower(email)) = %s", ["0" * 32])

        repeat(SECONDS - 2, look_up)
        stage.other.sql("DROP INDEX customers_by_hash", application_name="cleanup")
        repeat(SECONDS, look_up)
    with stage.trail("bad-plan") as trail:
        expect(trail.problem("Worse plan")).to_contain_text("FROM customers")
        trail.follow("Worse plan")
        good, bad = trail.page.locator(".plan").first, trail.page.locator(".plan").last
        expect(good).to_contain_text("customers_by_hash")
        expect(good.locator(".warning")).to_contain_text('index "customers_by_hash" of table "customers" was dropped')
        expect(good.locator(".call")).to_have_count(0)
        expect(bad.locator(".call")).to_have_text(re.compile(r"SELECT holdfast_pin_plan\(-?\d+, -?\d+\);"))
        expect(bad).to_contain_text("slower than plan 1")
        expect(bad).not_to_contain_text("customers_by_hash")
        trail.click(trail.rows("changes").first.get_by_role("link"))
        expect(trail.rows("events", "DROP INDEX customers_by_hash")).to_contain_text("cleanup")


def a_disk_fills(stage):
    def is_sick():
        return stage.subject.metrics()['holdfast_node_sick{cause="full_disk"}'] == 1

    def has_recovered():
        metrics = stage.subject.metrics()
        return metrics["holdfast_node_ready"] == 1 and metrics["holdfast_history_buffer_bytes"] == 0

    with stage.incident("HoldfastDiskFull"):
        stage.subject.disk.fill()
        eventually(is_sick, interval=0.2)
        time.sleep(SECONDS)
        stage.subject.disk.heal()
        eventually(lambda: not is_sick() and has_recovered(), interval=0.2)
    with stage.trail("full-disk") as trail:
        expect(trail.problem("Full disk")).to_contain_text(f"at node {stage.subject.id},")
        trail.follow("Full disk")
        full = trail.rows("nodes").filter(has=trail.page.locator(".badge.bad"))
        expect(cell(full, "Node")).to_have_text([str(stage.subject.id)])
        expect(cell(full, "Least free")).to_have_text("200.0 MiB")
    with stage.trail("full-disk-phone", PHONE) as trail:
        trail.click(trail.problem("Full disk").get_by_role("link", name="Runbook"))
        expect(trail.page.get_by_role("heading", name="Full disk")).to_be_visible()


def a_row_is_hot(stage):
    stage.leader.sql("CREATE TABLE stock (item int PRIMARY KEY, amount int); INSERT INTO stock VALUES (1, 100000)")

    def sell(_):
        def once():
            with contextlib.suppress(psycopg.errors.SerializationFailure), session.transaction():
                session.execute("UPDATE stock SET amount = amount - 1 WHERE item = 1 RETURNING amount")
                # The application calls another service.
                time.sleep(0.05)

        with stage.subject.connect(application_name="checkout") as session:
            repeat(SECONDS, once)

    with stage.incident("HoldfastLockWaitsHigh"), ThreadPoolExecutor(8) as threads:
        list(threads.map(sell, range(8)))
    with stage.trail("hot-row") as trail:
        # This time the operator clicks on the spike itself.
        plot = trail.page.locator(".plot").filter(has_text="wait for a lock")
        trail.click(plot.get_by_title(re.compile(r": [4-8]$")).last)
        wait = trail.rows("waits", "a row of table stock").filter(has=trail.page.locator('[data-title="Blocker"] code')).first
        expect(cell(wait, "Blocker")).to_contain_text("checkout")
        trail.click(wait.get_by_role("link"))
        expect(trail.page.locator("pre.text")).to_contain_text("UPDATE stock SET amount")
        expect(trail.page.locator(".tile.warn").filter(has_text="lock waits")).to_be_visible()


@pytest.mark.long
def test_each_incident_fires_an_alert_and_leaves_a_short_way_to_its_cause(cluster, visit):
    stage = Stage(cluster(3, disks=True, localities=["zone=a", "zone=b", "zone=c"]), visit)
    a_query_fills_a_node(stage)
    a_forgotten_transaction_blocks_a_migration(stage)
    a_plan_turns_bad(stage)
    a_disk_fills(stage)
    a_row_is_hot(stage)
