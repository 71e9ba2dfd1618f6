"""The pages of the console that read the history, without a browser. One secure node has the past for all tests."""

import html
import re
import ssl
import subprocess
import urllib.error
import urllib.parse
import urllib.request

import psycopg
import pytest

import harness
from harness import ROOT, eventually

HOSTILE = "<img src=x>'&amp;</svg>"
LOOKUP = f'SELECT k FROM "{HOSTILE}" WHERE v = 7'


class Console:
    """A role that has logged in."""

    def __init__(self, node, role):
        tls = urllib.request.HTTPSHandler(context=ssl.create_default_context(cafile=node.certs.authority))
        self.opener = urllib.request.build_opener(urllib.request.ProxyHandler({}), tls, urllib.request.HTTPCookieProcessor())
        self.origin = f"https://{node.http_addr}"
        self.opener.open(f"{self.origin}/login", urllib.parse.urlencode({"user": role, "password": "p"}).encode(), 30).close()

    def get(self, path):
        """The markup of a page. It has no markup of a user, and nothing that the content security policy forbids."""
        with self.opener.open(self.origin + path, timeout=30) as answer:
            assert answer.url == self.origin + path
            page = answer.read().decode()
        assert not re.search(r"<img|<style|<[^>]* style=|<[^>]* src=\"(?!/)", page)
        return page

    def awaits(self, path, *texts):
        """The page, once it shows these texts."""
        eventually(lambda: all(text in words(self.get(path)) for text in texts), what=f"{texts} in {path}", interval=0.2)
        return self.get(path)

    def status(self, path):
        try:
            self.get(path)
        except urllib.error.HTTPError as error:
            with error:
                return error.code
        return 200


def words(markup):
    return html.unescape(re.sub(r"<[^>]*>", "", markup))


def section(page, name):
    return re.search(rf'<section id="{name}">.*?</section>', page, re.S)[0]


def link(markup, text):
    """Where the first link with this text leads."""
    links = re.findall(r'<a [^>]*?href="([^"]*)[^>]*>(.*?)</a>', markup, re.S)
    return next(html.unescape(href).partition("#")[0] for href, inside in links if text in words(inside))


@pytest.fixture(scope="module")
def past(tmp_path_factory):
    """A node at which a statement has lost its index, and ann has waited for a lock of root."""
    with harness.cluster(secure=True, folder=tmp_path_factory.mktemp("console")) as nodes, nodes[0].connect(application_name=HOSTILE) as root:
        node = nodes[0]

        def await_interval(calls):
            recorded = "SELECT sum(calls) FROM holdfast_statement_history WHERE query LIKE 'SELECT k FROM%'"
            eventually(lambda: root.execute(recorded).fetchone() == (calls,), interval=0.1)

        root.execute("SET CLUSTER SETTING history.interval = '1s'")
        root.execute("SET CLUSTER SETTING sql.stats.automatic_collection.enabled = off")
        root.execute("CREATE USER ann PASSWORD 'p'; CREATE USER ops PASSWORD 'p' IN ROLE pg_monitor")
        root.execute(f'CREATE TABLE "{HOSTILE}" (k int PRIMARY KEY, v int UNIQUE, w int); GRANT ALL ON "{HOSTILE}" TO ann')
        root.execute(f'CREATE INDEX "<img idle>" ON "{HOSTILE}" (w)')
        root.execute(f'INSERT INTO "{HOSTILE}" SELECT g, g, g FROM generate_series(1, 1200) g')
        root.execute(LOOKUP)
        await_interval(1)
        root.execute(f'ALTER TABLE "{HOSTILE}" DROP CONSTRAINT "{HOSTILE}_v_key"')
        root.execute(LOOKUP)
        await_interval(2)

        root.execute("BEGIN")
        root.execute(f'SELECT k AS of_root FROM "{HOSTILE}" WHERE k = 1 FOR UPDATE')
        with psycopg.connect(node.url(user="ann", password="p"), autocommit=True) as ann:
            ann.execute("SET lock_timeout = '2500ms'")
            with pytest.raises(psycopg.errors.LockNotAvailable):
                ann.execute(f'UPDATE "{HOSTILE}" AS of_ann SET v = 0 WHERE k = 1')
        root.execute("ROLLBACK")
        yield node


@pytest.fixture(scope="module")
def ops(past):
    return Console(past, "ops")


def test_the_first_page_has_plots_a_banner_and_the_nodes(past, ops):
    page = ops.awaits("/", "Lock waits", "Slow statements")
    for title in ("Statements per second", "Latency", "Errors per second", "CPU", "Disk in use"):
        assert re.search(rf"<figcaption><strong>{title}(?:(?!</figure>).)*<polygon", page, re.S), title
    assert page.index("<figure") < page.index(past.rpc_addr)
    waits = words(section(ops.get(link(page, "Lock waits")), "waits"))
    for part in ("of_ann", f"table {HOSTILE}", "of_root", f"root in holdfast, {HOSTILE}, session", "idle in transaction"):
        assert part in waits


def test_a_time_has_its_statements_failures_and_events(ops):
    page = ops.awaits("/history?all=statements", "55P03", "2 plans")
    assert f'SELECT k FROM "{HOSTILE}" WHERE v = $1' in words(section(page, "statements"))
    assert "of_root" in words(section(page, "executions"))
    assert f'DROP CONSTRAINT "{HOSTILE}_v_key"' in words(section(page, "events"))
    assert "had space" in section(page, "nodes") and 'id="still"' not in page

    earlier = ops.get("/history?until=2020-02-03T04:05&span=60")
    assert 'value="2020-02-03T04:05:00"' in earlier and 'id="still"' in earlier and "<tbody>" not in earlier


def test_a_statement_has_its_plans_and_the_call_that_pins_one(past, ops):
    path = link(ops.awaits("/history?all=statements", "2 plans"), "SELECT k FROM")
    page = ops.get(path)
    by_index, scan = re.findall(r'<article class="plan">.*?</article>', page, re.S)
    assert f"{HOSTILE}_v_key" in words(by_index) and "rows read by a call1,200" in words(scan)
    assert f'index "{HOSTILE}_v_key" of table "{HOSTILE}" was dropped' in words(by_index) and "pin_plan" not in by_index
    assert re.search("plan 1.*plan 2", words(section(page, "changes")))

    past.sql(re.search(r"SELECT holdfast_pin_plan.*?;", scan)[0])
    assert ">pinned<" in ops.awaits(path.replace("span=3600", "span=300"), "holdfast_unpin_plan")


def test_the_tables_have_sizes_old_statistics_unused_indexes_and_wasteful_statements(ops):
    page = ops.get("/tables")
    assert re.search(rf"public\.{re.escape(HOSTILE)}[\d.]+ KiB[\d.]+ KiB1,200", words(section(page, "sizes")))
    assert "<img idle>" in words(section(page, "indexes")) and "pkey" not in section(page, "indexes")
    assert "SELECT k FROM" in words(section(page, "reads"))
    assert HOSTILE in words(section(page, "statistics"))


def test_tables_and_ranges_give_a_table_one_name_and_lead_to_each_other(ops):
    name = f"holdfast.public.{HOSTILE}"
    ranges = ops.get(link(section(ops.get("/tables?span=600"), "sizes"), name))
    assert "Leaseholder" in ranges and f"Only the table {name} is shown" in words(ranges)
    back = link(ranges, name)
    assert back.startswith("/tables?span=600&") and name in words(section(ops.get(back), "sizes"))
    assert "No range matches" in ops.get("/ranges?table=holdfast.public.none")


def test_the_disk_in_use_is_that_of_df(past, ops):
    """The blocks that are reserved for root counted as used."""
    def agrees():
        of_df = subprocess.run(["df", "--output=pcent", past.directory], capture_output=True, text=True, check=True).stdout.split()[-1]
        return f'"Most disk in use">{of_df.replace("%", " %")}<' in ops.get("/history?span=3")

    eventually(agrees, interval=0.5)


def test_the_login_and_the_menu_keep_the_chosen_time(past):
    chosen = "until=2020-02-03T04%3A05&span=60"
    for role, path, expected in [("ops", "/tables", "/tables"), ("ann", "/history", "/history"), ("ann", "/tables", "/sessions")]:
        console = Console(past, role)
        console.opener.open(f"{console.origin}/logout", b"", 30).close()
        with console.opener.open(f"{console.origin}{path}?{chosen}", timeout=30) as form:
            action = html.unescape(re.search(r'action="([^"]*)"', form.read().decode())[1])
        with console.opener.open(console.origin + action, f"user={role}&password=p".encode(), 30) as page:
            assert page.url == f"{console.origin}{expected}?{chosen}"
            assert link(console.get(link(page.read().decode(), "Jobs")), "History") == f"/history?{chosen}"
    # Only a page of the console can be the destination.
    with console.opener.open(f"{console.origin}/login?to=/metrics", b"user=ops&password=p", 30) as page:
        assert page.url == f"{console.origin}/"


def test_a_role_sees_only_its_own_past(past, ops):
    of_root = link(ops.awaits("/history?all=statements", "2 plans"), "SELECT k FROM")
    ops.get(of_root)
    ann = Console(past, "ann")
    page = ann.awaits("/history?all=statements", "55P03")
    assert "of_ann" in section(page, "waits") and "root in holdfast" in section(page, "waits")
    assert not [hidden for hidden in ("of_root", "SELECT k FROM", "DROP CONSTRAINT", "node started", "had space") if hidden in page]
    assert "SELECT k FROM" not in ann.get(of_root) and "pin_plan" not in ann.get(of_root)
    assert [ann.status(path) for path in ("/", "/tables", "/runbooks")] == [403, 403, 200]

    past.sql("REVOKE SELECT ON holdfast_execution_history FROM PUBLIC")
    assert "55P03" not in ann.awaits("/history", "need the privilege SELECT on holdfast_execution_history")
    past.sql("GRANT SELECT ON holdfast_execution_history TO PUBLIC")

    past.sql("REVOKE SELECT ON pg_stat_activity, pg_stat_statements FROM PUBLIC")
    assert "of_ann" not in ann.awaits("/history", "SELECT on pg_stat_activity", "SELECT on pg_stat_statements")
    past.sql("GRANT SELECT ON pg_stat_activity, pg_stat_statements TO PUBLIC")


def test_each_runbook_is_served_and_its_links_lead_to_others(ops):
    pages = {file.stem: ops.get(f"/runbooks?name={file.stem}") for file in (ROOT / "docs/operate/runbooks").glob("*.md")}
    assert "<table>" in pages["full-disk"] and "rm /var/lib/holdfast/ballast" in pages["full-disk"]
    for own, page in pages.items():
        assert "There is no runbook" not in page
        for name, anchor in re.findall(r'href="(?:/runbooks\?name=([\w-]+)|(?=#))#?([^"]*)"', page):
            target = pages[name or own]
            assert not anchor or f'id="{anchor}"' in target, (own, name, anchor)


@pytest.mark.parametrize("path, said", [
    ("/?until=%22%3E%3Cimg&span=-1", "The time is not of the form"),
    ("/history?span=%22%3E%3Cimg&all=%22%3E%3Cimg&page=99999999999999999999", "15 min until"),
    ("/history?until=9900-01-01&span=9223372036854775807", "No statement has ended"),
    ("/statement?id=%3Cimg", "needs the field id"),
    ("/statement?id=-9223372036854775808&until=2000-01-01", "No call of this statement has ended in this time, or it was not among those that took the most time."),
    ("/tables?database=%3Cimg", "no tables to show"),
    ("/runbooks?name=../console", "There is no runbook"),
])
def test_a_wrong_query_gets_a_page(ops, path, said):
    assert said in words(ops.get(path))
