"""ORMs and job queues for Node.js. The actions and their checks are in `scripts`."""

import json

from applications.run import Failed, Run


def expect_in(text: str, output: str) -> None:
    if text not in output:
        raise Failed(f"the output does not say {text!r}")


def knex(run: Run) -> None:
    run.script("knex_shop.mjs")


def migrate_sequelize(run: Run) -> None:
    run.write("config/config.json", json.dumps({"development": {"use_env_variable": "DATABASE_URL", "dialect": "postgres"}}))
    run.write("migrations/1-shop.js", 'module.exports = require("../sequelize_migration.cjs");')
    run.copy("sequelize_migration.cjs")
    run.command("sequelize", "db:migrate")


def sequelize(run: Run) -> None:
    migrate_sequelize(run)
    run.script("sequelize_shop.mjs")
    expect_in("1-shop: reverted", run.command("sequelize", "db:migrate:undo:all"))


def typeorm(run: Run) -> None:
    run.script("typeorm_shop.mjs")


def drizzle(run: Run) -> None:
    run.copy("drizzle_schema.mjs")
    config = {"dialect": "postgresql", "schema": "drizzle_schema.mjs", "out": "migrations", "dbCredentials": {"url": run.url}}
    run.write("drizzle.config.json", json.dumps(config))
    run.command("drizzle-kit", "generate")
    run.command("drizzle-kit", "migrate")
    run.script("drizzle_shop.mjs")
    # `push` reads the catalogs and compares them with the schema.
    expect_in("No changes detected", run.command("drizzle-kit", "push"))


def pg_boss(run: Run) -> None:
    run.script("pg_boss_jobs.mjs")


def graphile_worker(run: Run) -> None:
    run.command("graphile-worker", "--schema-only")
    run.script("graphile_worker_jobs.mjs")
