"""Applications whose sessions work at the same time, and never run a transaction again."""

import concurrent.futures
import json
import sqlite3
import urllib.parse
import urllib.request
from typing import Any

from applications.run import SECONDS_MAX, Failed, Run, expect, free_port

EDITORS = 4
EDITS = 6


def dbt(run: Run) -> None:
    """Builds tables, views, incremental models and a snapshot in four threads; then again, over the old ones."""
    parts = run.connection()
    output = {"type": "postgres", "host": parts["host"], "port": parts["port"], "user": parts["user"],
              "password": parts["password"], "dbname": parts["database"], "schema": "shop", "threads": 4}
    run.write("profiles.yml", json.dumps({"shop": {"target": "test", "outputs": {"test": output}}}))
    run.write("dbt_project.yml", json.dumps({"name": "shop", "profile": "shop", "flags": {"send_anonymous_usage_stats": False}}))
    for region in range(4):
        run.write(f"models/orders_{region}.sql", "{{ config(materialized='table', indexes=[{'columns': ['id'], 'unique': true}]) }}"
                  f"select * from {{{{ ref('orders') }}}} where region = {region}")
        run.write(f"models/total_{region}.sql", f"select sum(amount) as total from {{{{ ref('orders_{region}') }}}}")
        run.write(f"models/latest_{region}.sql", "{{ config(materialized='incremental', unique_key='id') }}"
                  f"select id, amount from {{{{ ref('orders_{region}') }}}}")
    totals = " union all ".join(f"select total from {{{{ ref('total_{region}') }}}}" for region in range(4))
    run.write("models/total.sql", f"{{{{ config(materialized='materialized_view') }}}} select sum(total) as total from ({totals}) parts")
    run.write("snapshots/history.sql", "{% snapshot history %}{{ config(unique_key='id', strategy='check', check_cols='all') }}"
              "select id, amount from {{ ref('orders') }}{% endsnapshot %}")
    tests = [{"name": f"latest_{region}", "columns": [{"name": "id", "data_tests": ["unique", "not_null"]}]} for region in range(4)]
    run.write("models/tests.yml", json.dumps({"models": tests}))
    for orders, amount in [(20, 1), (40, 2)]:
        run.write("seeds/orders.csv", "id,region,amount\n" + "".join(f"{n},{n % 4},{amount}\n" for n in range(orders)))
        run.command("dbt", "build")
    expect(run.query("SELECT total, (SELECT sum(amount) FROM shop.latest_1), (SELECT count(*) FROM shop.history) FROM shop.total"), "80|20|60")
    run.command("dbt", "docs", "generate")


def pgloader(run: Run) -> None:
    """Moves a SQLite database twice. pgloader copies the tables, and then builds their indexes, in several sessions."""
    with sqlite3.connect(run.directory / "shop.db") as source:
        source.execute("CREATE TABLE customers (id integer PRIMARY KEY AUTOINCREMENT, name text NOT NULL UNIQUE)")
        source.executemany("INSERT INTO customers (name) VALUES (?)", [(f"customer {n}",) for n in range(100)])
        for year in range(2020, 2026):
            source.execute(f"CREATE TABLE orders_{year} (id integer PRIMARY KEY, customer integer REFERENCES customers (id), day text, amount real)")
            for column in ("customer", "day", "amount"):
                source.execute(f"CREATE INDEX orders_{year}_{column} ON orders_{year} ({column})")
            rows = [(n, 1 + n % 100, f"{year}-01-{1 + n % 28:02}", n / 4) for n in range(500)]
            source.executemany(f"INSERT INTO orders_{year} VALUES (?, ?, ?, ?)", rows)
    if run.sslmode in ("verify-ca", "verify-full"):
        # pgloader knows no stricter mode.
        run.env["PGSSLMODE"] = "require"
    for _ in range(2):
        # pgloader reports a failed statement and goes on.
        output = run.command("pgloader", "--root-dir", str(run.directory), "shop.db", run.url_for("postgresql"))
        expect([line for line in output.splitlines() if " ERROR " in line or " FATAL " in line], [])
    expect(run.query("SELECT count(*), sum(amount) FROM orders_2025"), "500|31187.5")
    expect(run.query("SELECT count(*) FROM pg_indexes WHERE schemaname = 'public'"), "26")
    expect(run.query("SELECT count(*) FROM pg_constraint WHERE contype = 'f'"), "6")
    expect(run.query("INSERT INTO customers (name) VALUES ('new') RETURNING id"), "101")


def mediawiki(run: Run) -> None:
    """Four editors write pages that share a category, a link and a template, and add to one common page."""
    port, parts, home = free_port(), run.connection(), "/usr/share/mediawiki"
    run.env |= {"MW_CONFIG_FILE": str(run.directory / "LocalSettings.php"), "PHP_CLI_SERVER_WORKERS": str(EDITORS)}
    run.command("php", f"{home}/maintenance/install.php", "--dbtype=postgres", f"--dbserver={parts['host']}", f"--dbport={parts['port']}",
                f"--dbname={parts['database']}", f"--dbuser={parts['user']}", f"--dbpass={parts['password'] or 'unused'}",
                f"--confpath={run.directory}", f"--server=http://127.0.0.1:{port}", "--scriptpath=", "--pass=Pencil-and-paper-1", "Wiki", "Ann")
    with open(run.directory / "LocalSettings.php", "a") as settings:
        settings.write(f"$wgRateLimits = [];\n$wgPingback = false;\n$wgShowExceptionDetails = true;\n$wgCacheDirectory = '{run.directory}/cache';\n"
                       f"$wgDBerrorLog = '{run.directory}/database-errors';\n")
    errors = run.write("database-errors", "")
    with run.server("php", "-d", "opcache.enable_cli=1", "-S", f"127.0.0.1:{port}", "-t", home):
        client = run.client(port, "/api.php")

        def api(**fields: str) -> Any:
            data = urllib.parse.urlencode({"format": "json", "formatversion": "2", **fields}).encode()
            with client.opener.open(urllib.request.Request(f"{client.base}/api.php", data), timeout=SECONDS_MAX) as answer:
                return json.load(answer)

        def edit(editor: int) -> list[int]:
            """Returns the revisions that the common page has accepted. It may refuse one as an edit conflict."""
            accepted = []
            for n in range(EDITS):
                text = f"{{{{Note}}}} [[Index]] [[Category:Shared]] [[Category:Round {n}]]"
                answer = api(action="edit", title=f"Page {editor}-{n}", text=text, token="+\\")
                expect(answer.get("edit", {}).get("result", answer), "Success")
                answer = api(action="edit", title="Index", appendtext=f" {editor}-{n}", token="+\\")
                if "edit" in answer:
                    accepted.append(answer["edit"]["newrevid"])
                elif answer["error"]["code"] != "editconflict":
                    raise Failed(f"an edit failed: {answer}")
            return accepted

        first = api(action="edit", title="Index", text="start", token="+\\")["edit"]["newrevid"]
        with concurrent.futures.ThreadPoolExecutor(EDITORS) as editors:
            accepted = [revision for revisions in editors.map(edit, range(EDITORS)) for revision in revisions]
        run.command("php", f"{home}/maintenance/runJobs.php")
        [page] = api(action="query", prop="revisions", titles="Index", rvlimit="max", rvdir="newer")["query"]["pages"]
        expect([revision["revid"] for revision in page["revisions"]], [first, *sorted(accepted)])
        expect(len(api(action="query", list="categorymembers", cmtitle="Category:Shared", cmlimit="max")["query"]["categorymembers"]), EDITORS * EDITS)
        # With the common page and the main page.
        expect(len(api(action="query", list="recentchanges", rclimit="max", rctype="new")["query"]["recentchanges"]), EDITORS * EDITS + 2)
    expect([line for line in errors.read_text().splitlines() if "40001" in line], [])


def procrastinate(run: Run) -> None:
    run.script("procrastinate_jobs.py")
