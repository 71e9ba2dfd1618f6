"""Statements that need the new cluster version. Until then each new node refuses them, and afterwards they work at all nodes."""

import pathlib
from typing import Any, NamedTuple

import psycopg

import harness
from streams.database import Database, await_equal

from .member import NEW_VERSION, Member, wait
from .transfers import TABLES

SECRET = "WITH encryption_passphrase_secret = 'sql/backup'"
PASSPHRASE = "encryption_passphrase = 'upgrade'"
FOLLOW = f"ALTER CLUSTER FOLLOW 'nodelocal://1/standby' WITH {PASSPHRASE}"
SCHEMA = "CREATE TABLE loaded (n int); CREATE TABLE owner (name text PRIMARY KEY); CREATE FUNCTION one() RETURNS int RETURN 1"


class Feature(NamedTuple):
    statement: str
    # It soon gives `value` at each node, after `statement` and `use`.
    query: str
    value: Any
    use: str = ""


FEATURES = [
    Feature("CREATE EXTENSION pg_cron", "SELECT count(*) > 0 FROM tick", True,
            use="CREATE TABLE tick (); SELECT cron.schedule('1 seconds', 'INSERT INTO tick DEFAULT VALUES')"),
    Feature("CREATE EXTENSION cube", "SELECT id FROM box WHERE area @> '(1, 1)'::cube", 1,
            use="CREATE TABLE box (id int, area cube); CREATE INDEX ON box USING gist (area); INSERT INTO box VALUES (1, '(0, 0),(2, 2)'), (2, '(3, 3)')"),
    Feature("CREATE EXTENSION earthdistance CASCADE", "SELECT lat FROM town ORDER BY ll_to_earth(lat, 11) <-> ll_to_earth(49, 11) LIMIT 1", 48,
            use="CREATE TABLE town (lat float8); CREATE INDEX ON town USING gist (ll_to_earth(lat, 11)); INSERT INTO town VALUES (52), (48)"),
    Feature("CREATE EXTENSION intarray", "SELECT readers FROM folder WHERE readers @@ '3 & !9'", [3, 7],
            use="CREATE TABLE folder (readers int[]); CREATE INDEX ON folder USING gin (readers gin__int_ops); INSERT INTO folder VALUES ('{3,7}'), ('{3,9}')"),
    Feature("CREATE EXTENSION tablefunc", "SELECT a FROM crosstab($$VALUES ('row', 'a', 4)$$) AS t (name text, a int)", 4),
    Feature(f"BACKUP DATABASE holdfast INTO 'nodelocal://1/secret' {SECRET}", "SELECT count(*) FROM pg_database WHERE datname = 'decrypted'", 1,
            use=f"RESTORE DATABASE holdfast FROM LATEST IN 'nodelocal://1/secret' WITH {PASSPHRASE}, new_db_name = 'decrypted'"),
    Feature("COPY loaded FROM 'numbers.txt'", "SELECT sum(n) FROM loaded", 3),
    Feature("CREATE DATABASE earlier TEMPLATE holdfast AS OF SYSTEM TIME '-1s'", "SELECT count(*) FROM pg_database WHERE datname = 'earlier'", 1),
    Feature("ALTER DATABASE features SET cut_off_max_staleness = '5s'", "SHOW cut_off_max_staleness", "5s"),
    Feature("CREATE FUNCTION way() RETURNS text SET vector_search = exact RETURN current_setting('vector_search')", "SELECT way()", "exact"),
    Feature("CREATE VIEW mistake AS SELECT message FROM holdfast_check_routine('one()')", "SELECT count(*) FROM mistake", 0),
    Feature("CREATE TABLE checked (a int CHECK (tableoid <> 0))", "SELECT a FROM checked", 1, use="INSERT INTO checked VALUES (1)"),
    Feature("CREATE TABLE owned (name name REFERENCES owner)", "SELECT name FROM owned", "a",
            use="INSERT INTO owner VALUES ('a'); INSERT INTO owned VALUES ('a')"),
    Feature('CREATE TYPE words AS RANGE (subtype = text, collation = "en-x-icu")', "SELECT words('a', 'c') @> 'B'::text", True),
    # `Features.finish` lets a standby follow it.
    Feature(f"CREATE SCHEDULE standby FOR BACKUP INTO 'nodelocal://1/standby' WITH standby, {PASSPHRASE} RECURRING '@every 1s'",
            "SELECT state FROM holdfast_standby", "primary"),
]


class Features:
    def __init__(self, database: Database, members: list[Member], new: str, external: pathlib.Path, secrets: pathlib.Path) -> None:
        self.database, self.members, self.new, self.external = database, members, new, external
        for path, content in [(external / "numbers.txt", "1\n2\n"), (secrets / "sql" / "backup", "upgrade")]:
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_text(content)
        database.run("CREATE DATABASE features")
        Database(database.servers, "features").run(SCHEMA)

    def check(self, restarted: Member) -> None:
        for member in self.members:
            if member.node.binary == self.new and not member.has_new_version():
                for statement in [*(feature.statement for feature in FEATURES), FOLLOW]:
                    self._is_refused(member, statement)

    def finish(self) -> None:
        for number, feature in enumerate(FEATURES):
            self._works(self.members[number % len(self.members)], feature)
        wait("the first backup for the standby", lambda: self.members[0].query("SHOW SCHEDULE standby")[0]["moment"])
        with harness.cluster(1, binary=self.new, flags=[f"--external-io-dir={self.external}"]) as standby:
            standby[0].sql(FOLLOW)
            wait("the standby", lambda: standby[0].sql("SELECT state FROM holdfast_standby") == [("following",)])
            await_equal(self.database, Database(standby.nodes, "holdfast"), *TABLES)

    def _is_refused(self, member: Member, statement: str) -> None:
        try:
            member.node.sql(statement, dbname="features")
        except psycopg.errors.ObjectNotInPrerequisiteState as error:
            assert f"needs cluster version {NEW_VERSION}" in str(error), f"{statement}: {error}"
        else:
            raise AssertionError(f"node {member.node.number} has accepted {statement}")

    def _works(self, through: Member, feature: Feature) -> None:
        for statement in filter(None, [feature.statement, feature.use]):
            through.node.sql(statement, dbname="features")

        def is_right() -> bool:
            found = [member.node.sql(feature.query, dbname="features", options="-c enable_seqscan=off") for member in self.members]
            return all(rows == [(feature.value,)] for rows in found)

        wait(f"{feature.query} gives {feature.value}", is_right)
