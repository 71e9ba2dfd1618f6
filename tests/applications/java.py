"""Programs in Java, which connect through JDBC."""

import concurrent.futures
import json
import urllib.parse

from applications.run import SCRIPTS, Run, expect

# These programs end before the second compiler of the JVM pays.
OPTIONS = ["-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC"]


def jdbc_url(run: Run) -> str:
    parts = run.connection()
    login = urllib.parse.urlencode({"user": parts["user"], "password": parts["password"]})
    return f"jdbc:postgresql://{parts['host']}:{parts['port']}/{parts['database']}?{login}{run.tls_query().replace('?', '&')}"


def script(run: Run, name: str, *jars: str) -> None:
    """Runs a file of `scripts` with Debian's libraries. It checks its results, and prints `checked` at its end."""
    path = ":".join(f"/usr/share/java/{jar}.jar" for jar in ("postgresql", "slf4j-api", "slf4j-simple", *jars))
    run.command("javac", *(f"-J{option}" for option in OPTIONS), "-proc:none", "-cp", path, "-d", ".", str(SCRIPTS / f"{name}.java"))
    output = run.command("java", *OPTIONS, "-enableassertions:...", "-cp", f".:{path}", name, jdbc_url(run)).splitlines()
    # Both libraries log some failed statements and go on.
    expect([line for line in output if line == "checked" or "PSQLException" in line or "Unsuccessful" in line], ["checked"])


def hibernate(run: Run) -> None:
    script(run, "HibernateShop", "hibernate3", "hibernate-commons-annotations", "geronimo-jpa_2.0_spec", "geronimo-jta-1.2-spec",
           "antlr", "commons-collections3", "dom4j", "javassist")
    expect(run.query("SELECT count(*) FROM pg_constraint WHERE contype = 'f'"), "4")


def quartz(run: Run) -> None:
    script(run, "QuartzJobs", "quartz2", "HikariCP")


def liquibase(run: Run) -> None:
    """Two deployments migrate at once. Then Liquibase reads the schema back, and undoes its changes."""
    run.copy("liquibase_shop.yaml")
    run.env |= {"LIQUIBASE_COMMAND_URL": jdbc_url(run), "JAVA_OPTS": " ".join(OPTIONS), "LIQUIBASE_CHANGELOG_LOCK_POLL_RATE": "1"}
    program = ["bash", str(run.packages / "node_modules/liquibase/dist/liquibase/liquibase")]
    changelog = "--changelog-file=liquibase_shop.yaml"
    run.command(*program, "update-count", "--count=1", changelog)
    with concurrent.futures.ThreadPoolExecutor() as deployments:
        list(deployments.map(lambda _: run.command(*program, "update", changelog), range(2)))
    expect(run.query("SELECT string_agg(id, ' ' ORDER BY orderexecuted) FROM databasechangelog"), "customers orders rows rename totals")
    expect(run.query("SELECT * FROM totals"), "Ann|12.50")

    run.command(*program, "generate-changelog", "--changelog-file=found.json")
    found = [change for entry in json.loads((run.directory / "found.json").read_text())["databaseChangeLog"] for change in entry["changeSet"]["changes"]]
    expect(sorted(kind for change in found for kind in change),
           ["addForeignKeyConstraint", "addUniqueConstraint", "createIndex", "createSequence", "createTable", "createTable", "createView"])
    tables = {table["tableName"]: [entry["column"] for entry in table["columns"]] for change in found if (table := change.get("createTable"))}
    expect([(column["name"], column["type"], column.get("autoIncrement", False)) for column in tables["customers"]],
           [("id", "BIGINT", True), ("full_name", "VARCHAR(100)", False), ("settings", "JSONB", False)])

    run.command(*program, "rollback-count", "--count=2", changelog)
    expect(run.query("SELECT name, to_regclass('totals') FROM customers"), "Ann|")
    run.command(*program, "drop-all")
    expect(run.query("SELECT count(*) FROM pg_class WHERE relnamespace = 'public'::regnamespace"), "0")
