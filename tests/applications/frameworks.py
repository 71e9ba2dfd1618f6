"""Frameworks and tools in PHP, Ruby and Perl, with small projects of our own."""

import json
from concurrent.futures import ThreadPoolExecutor

from applications.run import Run, expect

CLIENTS = 4
ORDERS_EACH = 5
LARAVEL_PROVIDERS = ["Bus\\Bus", "Cache\\Cache", "Database\\Database", "Filesystem\\Filesystem", "Foundation\\Providers\\ConsoleSupport",
                     "Pagination\\Pagination", "Queue\\Queue"]
# Each change has the statements that deploy, verify and revert it.
SQITCH_CHANGES = {
    "shop": ("CREATE SCHEMA shop", "SELECT 1 / has_schema_privilege('shop', 'usage')::int", "DROP SCHEMA shop"),
    "orders": ("CREATE TABLE shop.orders (id serial PRIMARY KEY, amount numeric)", "SELECT id, amount FROM shop.orders", "DROP TABLE shop.orders"),
    "total": ("CREATE FUNCTION shop.total() RETURNS numeric RETURN (SELECT sum(amount) FROM shop.orders)",
              "SELECT 'shop.total()'::regprocedure", "DROP FUNCTION shop.total"),
    "first": ("INSERT INTO shop.orders (amount) VALUES (5)", "SELECT 1 / count(*) FROM shop.orders", "TRUNCATE shop.orders"),
}


def concurrently(run: Run, *arguments: str) -> None:
    """Runs a command in several processes at once."""
    with ThreadPoolExecutor(CLIENTS) as pool:
        list(pool.map(lambda _: run.command(*arguments), range(CLIENTS)))


def active_record(run: Run) -> None:
    run.copy("active_record_shop.rb")
    expect(run.command("ruby", "active_record_shop.rb").splitlines()[-1], "checked")


def write_laravel_project(run: Run) -> None:
    parts = run.connection()
    database = {**parts, "driver": "pgsql", "username": parts["user"], "charset": "utf8", "schema": "public"}
    configs = {
        "app": {"env": "local", "providers": [f"Illuminate\\{name}ServiceProvider" for name in LARAVEL_PROVIDERS]},
        "database": {"default": "shop", "connections": {"shop": database}, "migrations": "migrations"},
        "cache": {"default": "shop", "stores": {"shop": {"driver": "database", "table": "cache"}}},
        "queue": {"default": "shop", "failed": {"driver": "null"},
                  "connections": {"shop": {"driver": "database", "table": "jobs", "queue": "default", "retry_after": 3600}}},
        "logging": {"default": "file", "channels": {"file": {"driver": "single", "path": str(run.write("errors", ""))}}},
    }
    for name, config in configs.items():
        run.write(f"config/{name}.php", f"<?php return json_decode(<<<'JSON'\n{json.dumps(config)}\nJSON, true);")
    for number, name in enumerate(["create", "change"]):
        run.write(f"database/migrations/2024_01_01_{number}_{name}.php", f"<?php return new class extends {name.title()}Shop {{}};")
    (run.directory / "bootstrap/cache").mkdir(parents=True)
    run.copy("laravel_artisan.php")


def laravel(run: Run) -> None:
    """Four buyers take from one stock, and four workers ship their orders. The workers take jobs with SKIP LOCKED."""
    write_laravel_project(run)
    artisan, orders = ["php", "laravel_artisan.php"], str(CLIENTS * ORDERS_EACH)
    for arguments in [["migrate", "--step"], ["migrate:rollback"], ["migrate:fresh"], ["shop:stock", orders]]:
        run.command(*artisan, *arguments)
    concurrently(run, *artisan, "shop:buy", str(ORDERS_EACH))
    concurrently(run, *artisan, "queue:work", "--stop-when-empty", "--sleep=0", "--timeout=0")
    # A worker logs an error, and goes on.
    expect((run.directory / "errors").read_text(), "")
    run.command(*artisan, "shop:check", orders)


def sqitch(run: Run) -> None:
    """Four processes deploy the same plan. An advisory lock lets only one do it."""
    run.env |= {"SQITCH_FULLNAME": "Ann", "SQITCH_EMAIL": "ann@example.com"}
    run.command("sqitch", "init", "shop", "--engine", "pg", "--target", run.url_for("db:pg"))
    for name, statements in SQITCH_CHANGES.items():
        for folder, statement in zip(["deploy", "verify", "revert"], statements, strict=True):
            run.write(f"{folder}/{name}.sql", f"BEGIN;\n{statement};\nCOMMIT;\n")
    with open(run.directory / "sqitch.plan", "a") as plan:
        plan.writelines(f"{name} 2024-01-01T00:00:00Z Ann <ann@example.com>\n" for name in [*SQITCH_CHANGES, "@v1"])
    run.command("sqitch", "deploy", "--to", "shop")
    concurrently(run, "sqitch", "deploy", "--verify", "--lock-timeout", "600")
    expect(run.query("SELECT shop.total()"), "5")
    expect("Nothing to deploy" in run.command("sqitch", "status", "--show-tags"), True)
    run.command("sqitch", "verify")
    run.command("sqitch", "revert", "-y")
    events = run.command("sqitch", "--no-pager", "log", "--reverse", "--no-headers", "--format", "format:%e %n").splitlines()
    expect(events, [f"deploy {name}" for name in SQITCH_CHANGES] + [f"revert {name}" for name in reversed(SQITCH_CHANGES)])
    expect(run.query("SELECT to_regnamespace('shop') IS NULL"), "t")
