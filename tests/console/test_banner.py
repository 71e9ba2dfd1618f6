"""The banner tells what lasts from what is over. With HOLDFAST_SCREENSHOTS=DIR its states are stored there."""

import datetime
import os
import pathlib
import re

import pytest
from browsing import PHONE, browser, go, three_nodes, visit  # noqa: F401
from playwright.sync_api import expect

from harness import eventually, psql
from schema.load import load

# ruff: noqa: F811


def problem(page, title):
    return page.locator(".problems li").filter(has=page.get_by_role("link", name=title, exact=True))


def store(page, name):
    if folder := os.environ.get("HOLDFAST_SCREENSHOTS"):
        page.screenshot(path=pathlib.Path(folder, f"banner-{name}.png"), full_page=True)


def second_before(moment):
    """The first page for the whole second that ends before a moment."""
    return f"/?until={moment.astimezone(datetime.UTC):%Y-%m-%dT%H:%M:%S}&span=1"


def await_record(node, kind, seconds_ago=0):
    """The present, once the node has recorded such an event so long ago."""
    query = f"""SELECT now() FROM holdfast_event_history WHERE node_id = {node.id} AND kind = '{kind}'
                AND recorded_at < now() - interval '{seconds_ago} s'"""
    eventually(lambda: node.sql(query), what=kind, interval=0.5)
    return node.sql(query)[0][0]


@pytest.mark.long
def test_an_outage_while_it_lasts_after_it_and_at_a_time_inside_of_it(cluster, visit):
    first, second, third = three_nodes(cluster)
    eventually(lambda: "|target|" in psql(first.url(), "-c", "SHOW RANGES"))
    before = await_record(first, "node started", seconds_ago=2)
    page = visit(first)
    down = problem(page, "Node down").filter(has_text=f"Node {third.id} ")
    third.kill()
    # No event of the outage is in this second.
    inside = second_before(await_record(first, "node lost", seconds_ago=4))
    survivors = sorted([first.id, second.id])
    expect(down).to_contain_text("as seen by nodes {}, {}.".format(*survivors))
    expect(down).to_contain_text("One more failure, of node {} or {}, would stop 1 of 1 range.".format(*survivors))
    expect(down).to_have_class("bad")
    expect(down.locator(".state")).to_have_text("now")
    since = re.search(r"is silent now, since (\d\d:\d\d:\d\d) ", down.inner_text())[1]
    store(page, "during")

    second.kill()
    without_quorum = second_before(await_record(first, "quorum lost", seconds_ago=3))
    expect(problem(page, "No quorum")).to_contain_text("1 of 1 range cannot serve now, since")
    store(page, "no-quorum")
    for node in (second, third):
        node.launch()
    for node in (second, third):
        node.await_ready()
    expect(down).to_have_class("over")
    expect(down).to_contain_text(re.compile(rf"was silent from {since} to \d\d:\d\d:\d\d"))
    expect(problem(page, "No quorum")).to_have_class("over")
    expect(page.locator(".problems li.bad")).to_have_count(0)
    store(page, "after")

    page.goto(inside)
    expect(down.locator(".state")).to_have_text("at that time")
    expect(down).to_have_class("bad")
    expect(down).to_contain_text(f"was silent from {since} to")
    expect(problem(page, "No quorum")).to_have_count(0)
    store(page, "inside")
    phone = visit(second, without_quorum, PHONE)
    expect(problem(phone, "No quorum").locator(".state")).to_have_text("at that time")
    assert phone.evaluate("document.documentElement.scrollWidth") == phone.viewport_size["width"]
    store(phone, "phone")
    page.goto(second_before(before - datetime.timedelta(seconds=1)))
    expect(page.locator(".problems")).to_be_visible()
    expect(down).to_have_count(0)


@pytest.mark.long
def test_a_stop_that_no_other_node_has_seen_is_an_outage(fresh_node, visit):
    assert fresh_node.stop() == 0
    fresh_node.start()
    down = problem(visit(fresh_node), "Node down")
    expect(down).to_contain_text("Node 1 was silent")
    expect(down).to_have_class("over")


@pytest.mark.long
def test_a_worse_plan_is_named_as_long_as_it_runs(fresh_node, visit):
    """It vanished when the last call with the good plan had left the chosen time."""
    node, index = fresh_node, "CREATE INDEX by_hash ON people (md5(name))"
    node.sql("SET CLUSTER SETTING history.interval = '1s'")
    node.sql(f"CREATE TABLE people AS SELECT g AS id, repeat('n', 2000) || g AS name FROM generate_series(1, 2000) g; {index}; ANALYZE people")

    def looks_up(session):
        return load(1, lambda *_: session.execute("SELECT id, name FROM people WHERE md5(name) = 'a'").connection.execute("SELECT pg_sleep(0.1)"))

    def await_calls(condition):
        calls = f"SELECT 1 FROM holdfast_statement_history WHERE query LIKE 'SELECT id,%' AND {condition} HAVING sum(calls) >= 10 AND count(*) >= 4"
        eventually(lambda: node.sql(calls), what=condition, interval=0.5)

    with node.connect() as session, looks_up(session):
        await_calls("plan LIKE '%by_hash%'")
        node.sql("DROP INDEX by_hash")
        await_calls("plan NOT LIKE '%by_hash%'")
        page = visit(node)
        worse = problem(page, "Worse plan")
        expect(worse).to_contain_text('index "by_hash" of table "people" was dropped')
        store(page, "worse-plan")
        worse.locator(".evidence").click()
        expect(page.locator(".plan").first).to_contain_text('index "by_hash" of table "people" was dropped')
        store(page, "dropped-index")
    assert node.stop() == 0
    node.start()
    with node.connect() as session, looks_up(session):
        page = visit(node, "/?span=3")
        worse = problem(page, "Worse plan")
        expect(worse.locator(".state")).to_have_text("now")
        node.sql(index)
        go(page, "Nodes")
        page.get_by_role("link", name="15 min").click()
        expect(worse.locator(".state")).to_have_text("over")


@pytest.mark.long
def test_the_latency_of_a_long_statement_is_not_cut_off(fresh_node):
    """The 99th percentile never exceeded 8.4 s."""
    fresh_node.sql("SET CLUSTER SETTING history.interval = '1s'")
    with fresh_node.connect() as session:
        session.execute("SELECT pg_sleep(9.5)")
    eventually(lambda: re.search(r"99th percentile</strong><a [^>]*>peak (9\.[3-9]|1\d\.\d) s<", fresh_node.get("/")), interval=1)
