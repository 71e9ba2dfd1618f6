"""The console of a secure node: who may log in, what a role sees, and when a login ends."""

import json
import time

import psycopg
import pytest
from browsing import PAGES, PHONE, browser, cell, go, log_in, row, three_nodes, visit  # noqa: F401
from playwright.sync_api import expect

from harness import eventually, psql

# ruff: noqa: F811

PATHS = ["/", "/ranges", "/hot-ranges", "/sessions", "/statements", "/jobs", "/streams", "/placement", "/tables", "/history", "/statement", "/runbooks"]


def attempt(page, user, password, **more):
    """A login without the form: the status, and the page."""
    answer = page.request.post("/login", form={"user": user, "password": password, **more}, max_redirects=0)
    return answer.status, answer.text().replace("&#34;", '"')


@pytest.mark.long
def test_a_role_sees_what_it_sees_in_sql(start, certs, visit):
    # A node of its own, because the statistics of a shared one have the statements of other tests.
    secure_node = start(certs=certs)
    psql(secure_node.url(), "-c", "CREATE ROLE ann LOGIN PASSWORD 'pencil'")
    psql(secure_node.url(), "-c", """CREATE ROLE "<i>ops" LOGIN PASSWORD 'p&ss wörd+' IN ROLE pg_monitor""")
    ops, ann = visit(secure_node, device=PHONE), visit(secure_node)
    assert {ops.request.get(path, max_redirects=0).headers["location"] for path in PATHS} == {"/login"}
    log_in(ops, "<i>ops", "p&ss wörd+")
    expect(ops.locator(".account")).to_contain_text("<i>ops")
    for title in PAGES:
        go(ops, title)
        expect(ops.locator(".warning:visible")).to_have_count(0)
    [cookie] = ops.context.cookies()
    assert (cookie["secure"], cookie["httpOnly"], cookie["sameSite"]) == (True, True, "Strict")

    log_in(ann, "ann", "pencil")
    with psycopg.connect(secure_node.url()) as root, psycopg.connect(secure_node.url(user="ann", password="pencil")) as own:
        root.execute("SELECT 1 AS of_root")
        root.execute("CREATE ROLE of_root PASSWORD 'hunter2'")
        own.execute("SELECT 1 AS of_ann")
        for title in ("Sessions", "Statements"):
            for page in (ops, ann):
                go(page, title)
                expect(row(page, "of_ann")).to_be_visible()
            expect(row(ops, "CREATE ROLE of_root")).to_be_visible()
            assert "of_root" not in ann.content() and "hunter2" not in ops.content()
        root.rollback()
    assert [ann.request.get(path).status for path in PATHS] == [403, 403, 403, 200, 200, 200, 200, 403, 403, 200, 200, 200]
    psql(secure_node.url(), "-c", 'REVOKE pg_monitor FROM "<i>ops"')
    go(ops, "Nodes")
    expect(ops.get_by_text("This page needs a superuser")).to_be_visible()

    ops.get_by_role("button", name="Log out").click()
    expect(ops.get_by_label("Password")).to_be_visible()
    # The node has forgotten the login too.
    ops.context.add_cookies([cookie])
    assert ops.request.get("/sessions", max_redirects=0).status == 303


@pytest.mark.long
def test_slots_and_subscriptions_are_for_those_who_look_after_them(start, certs, visit):
    node = start(certs=certs)
    node.sql("CREATE USER ann PASSWORD 'p'; CREATE USER ops PASSWORD 'p' IN ROLE pg_monitor; CREATE USER feed PASSWORD 'p' REPLICATION")
    node.sql("SELECT pg_create_logical_replication_slot('the_slot', 'pgoutput')")
    node.sql("CREATE SUBSCRIPTION the_subscription CONNECTION 'host=127.0.0.1 user=u' PUBLICATION p WITH (connect = false)")
    for role, expected in [("ann", []), ("feed", ["the_slot"]), ("ops", ["the_slot", "the_subscription"])]:
        page = visit(node)
        log_in(page, role, "p")
        text = page.request.get("/streams").text()
        assert "There is no changefeed" in text
        assert [name for name in ("the_slot", "the_subscription") if name in text] == expected, role


@pytest.mark.long
@pytest.mark.parametrize("change", ["DROP ROLE {}", "ALTER ROLE {} PASSWORD 'new'", "ALTER ROLE {} NOLOGIN", "ALTER ROLE {} VALID UNTIL '2001-01-01'"])
def test_a_login_ends_with_the_right_to_log_in(secure_node, visit, change):
    role = f"console_{sum(change.encode())}"
    psql(secure_node.url(), "-c", f"CREATE ROLE {role} LOGIN PASSWORD 'old'")
    page = visit(secure_node)
    log_in(page, role, "old")
    expect(page.get_by_role("heading")).to_have_text("Sessions")
    psql(secure_node.url(), "-c", change.format(role))
    expect(page.get_by_label("Password")).to_be_visible()


@pytest.mark.long
def test_refusals_are_those_of_sql(start, certs, tmp_path, visit):
    rules, audit = tmp_path / "pg_hba.conf", tmp_path / "audit.json"
    rules.write_text("hostssl all root,certified all cert\nhost all far 127.0.0.0/8 reject\nhost all trusted all trust\n"
                     "hostssl all all all scram-sha-256\n")
    node = start(certs=certs, flags=["--hba-file", str(rules), "--audit-file", str(audit)])
    roles = "; ".join(f"CREATE ROLE {role} LOGIN PASSWORD 'a'" for role in ("ann", "certified", "far", "trusted", "expired"))
    psql(node.url(), "-c", f"{roles}; ALTER ROLE expired VALID UNTIL '2001-01-01'; ALTER ROLE ALL SET audit_log = 'login'")
    page = visit(node)
    answers = {attempt(page, user, password)[1].replace(user, "ROLE")
               for user, password in [("trusted", ""), ("expired", "a"), ("unknown", "a"), ("postgres", "")]}
    assert len(answers) == 1 and 'password authentication failed for user "ROLE"' in answers.pop()
    assert "connection requires a valid client certificate" in attempt(page, "certified", "a")[1]
    assert 'pg_hba.conf rejects connection for host "127.0.0.1"' in attempt(page, "far", "a")[1]
    assert 'database "none" does not exist' in attempt(page, "ann", "a", database="none")[1]
    assert attempt(page, "ann", "a" * 5000)[0] == 413
    for header in ({"Origin": "https://other.example"}, {"Sec-Fetch-Site": "same-site"}):
        assert page.request.post("/login", form={"user": "ann", "password": "a"}, headers=header).status == 403
    assert page.context.cookies() == []

    # Wrong passwords at the SQL port delay the console too.
    for _ in range(4):
        psql(node.url(user="ann", password="wrong"), "-c", "SELECT 1", check=False)
    began = time.monotonic()
    assert attempt(page, "ann", "a")[0] == 303
    assert time.monotonic() - began >= 0.8

    def audited():
        records = [json.loads(line) for line in audit.read_text().split("\n")[:-1]]
        return [(r["user"], r["sqlstate"]) for r in records if r["application"] == "holdfast console"]

    eventually(lambda: ("ann", None) in audited())
    assert {("unknown", "28P01"), ("far", "28000")} <= set(audited())
    rules.write_text("host all all all reject\n")
    eventually(lambda: page.request.get("/sessions", max_redirects=0).status == 303)


@pytest.mark.long
def test_an_operator_can_log_in_without_a_quorum(cluster, certs, visit):
    nodes = three_nodes(cluster, certs=certs)
    psql(nodes[0].url(), "-c", "CREATE ROLE ops LOGIN PASSWORD 'a' IN ROLE pg_monitor")
    eventually(lambda: "|target|" in psql(nodes[0].url(), "-c", "SHOW RANGES"))
    for node in nodes[1:]:
        node.kill()
    page = visit(nodes[0])
    log_in(page, "ops", "a")
    expect(page.get_by_text("1 of 3")).to_be_visible()
    expect(cell(row(page, nodes[0].rpc_addr), "State")).to_have_text("live")
