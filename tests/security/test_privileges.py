"""Privileges: the rows of privilege_rules.txt, what psql shows of them, and a dump that keeps them.

With PRIVILEGES_URL the tests run against that server, as a superuser named root. This is how the expected answers are
compared with PostgreSQL 15:

    PRIVILEGES_URL=postgres://root@127.0.0.1:5432/postgres pytest security/test_privileges.py
"""

import contextlib
import os
import pathlib
import string
import subprocess
import uuid
from typing import NamedTuple
from urllib.parse import urlsplit

import psycopg
import pytest

from harness import psql

POSTGRES = os.environ.get("PRIVILEGES_URL")

# The section whose rows are committed. Each of them gets new objects and roles.
COMMITTED = "outside_a_transaction"

SETUP = """
CREATE SCHEMA app AUTHORIZATION $owner;
CREATE SCHEMA closed AUTHORIZATION $owner;
GRANT USAGE ON SCHEMA app TO $me;
SET search_path = app;
SET ROLE $owner;
CREATE TABLE t (id int PRIMARY KEY, a int, b int);
CREATE TABLE u (id int PRIMARY KEY, c int CONSTRAINT u_positive CHECK (c > 0));
CREATE INDEX u_c ON u (c);
CREATE TABLE parent (id int PRIMARY KEY);
CREATE TABLE child (id int PRIMARY KEY, parent int REFERENCES parent ON DELETE CASCADE);
CREATE TABLE ser (id serial PRIMARY KEY, n int);
CREATE TABLE ident (id int GENERATED ALWAYS AS IDENTITY PRIMARY KEY, n int);
CREATE TABLE closed.t (id int PRIMARY KEY);
CREATE SEQUENCE s;
CREATE TYPE mood AS ENUM ('calm', 'cross');
CREATE VIEW v AS SELECT id, a FROM t;
CREATE VIEW invoker WITH (security_invoker = true) AS SELECT id, a FROM t;
INSERT INTO t VALUES (1, 1, 1), (2, 2, 2);
INSERT INTO u VALUES (1, 1);
INSERT INTO parent VALUES (1);
INSERT INTO child VALUES (1, 1);
RESET ROLE
"""


class Rule(NamedTuple):
    line: int
    setup: str
    statement: str
    answer: str


def read_rules():
    """The rules of each section."""
    sections = {}
    for number, line in enumerate(pathlib.Path(__file__).with_name("privilege_rules.txt").read_text().splitlines(), 1):
        if line.startswith("["):
            rules = sections.setdefault(line.strip("[]"), [])
        elif line and not line.startswith("#"):
            setup, statement, answer = line.split(" | ")
            rules.append(Rule(number, "" if setup == "-" else setup, statement, answer))
    return sections


RULES = read_rules()


def sibling(url, name):
    """The URL of another database of the same server."""
    return urlsplit(url)._replace(path=f"/{name}").geturl()


@contextlib.contextmanager
def new_database(url):
    name = f"privileges_{uuid.uuid4().hex[:8]}"
    psql(url, "-c", f"CREATE DATABASE {name}")
    try:
        yield sibling(url, name)
    finally:
        psql(url, "-c", f"DROP DATABASE {name}")


@pytest.fixture
def url(request):
    """An empty database of the server under test."""
    if POSTGRES:
        with new_database(POSTGRES) as made:
            yield made
    else:
        yield request.getfixturevalue("database")


class Session:
    """A connection of root, and three roles. Roles belong to the cluster, so their names end in a random suffix."""

    def __init__(self, url):
        self.suffix = f"_{uuid.uuid4().hex[:8]}"
        self.names = {name: name + self.suffix for name in ("me", "owner", "other", "spare")}
        self.names["db"] = urlsplit(url).path[1:]
        self.connection = psycopg.connect(url, autocommit=True, prepare_threshold=None)

    def __enter__(self):
        if not POSTGRES:
            self.run("SET enforce_privileges = on")
        self.run("CREATE ROLE $me; CREATE ROLE $owner; CREATE ROLE $other")
        return self

    def __exit__(self, *_):
        with self.connection:
            self.run("""ROLLBACK; RESET SESSION AUTHORIZATION; RESET ROLE;
                DROP DATABASE IF EXISTS $spare; DROP DATABASE IF EXISTS ${spare}_2;
                DROP OWNED BY $me, $other CASCADE; DROP OWNED BY $owner CASCADE; DROP ROLE $me, $owner, $other""")

    def run(self, script):
        """Runs the statements one by one. COPY FROM STDIN gets no rows."""
        for statement in string.Template(script).substitute(self.names).split(";"):
            if statement.startswith("COPY"):
                with self.connection.cursor().copy(statement) as copy:
                    if statement.endswith("STDOUT"):
                        list(copy)
            elif statement.strip():
                self.connection.execute(statement)

    def answer(self, rule):
        """What the statement of a rule comes to: ok or the SQLSTATE, and the message."""
        try:
            self.run(f"{rule.setup}; SET SESSION AUTHORIZATION $me")
        except psycopg.Error as error:
            return f"{error.sqlstate} in the setup", error.diag.message_primary
        try:
            self.run(rule.statement)
        except psycopg.Error as error:
            return error.sqlstate, error.diag.message_primary
        return "ok", ""


def rolled_back_answers(url, rules):
    with Session(url) as session:
        session.run(SETUP)
        for rule in rules:
            session.run("BEGIN")
            answer = session.answer(rule)
            session.run("ROLLBACK")
            yield answer


def committed_answers(url, rules):
    for rule in rules:
        with Session(url) as session:
            session.run(SETUP)
            yield session.answer(rule)


@pytest.mark.parametrize("section", RULES)
def test_rules(url, section):
    rules = RULES[section]
    answers = list((committed_answers if section == COMMITTED else rolled_back_answers)(url, rules))
    differing = [
        f"line {rule.line}: {rule.setup or '-'} | {rule.statement} | expected {rule.answer}, got {answer} {message}"
        for rule, (answer, message) in zip(rules, answers, strict=True)
        if answer != rule.answer
    ]
    if differing:
        pytest.fail("\n".join([f"{len(differing)} of {len(rules)} rows differ:", *differing]), pytrace=False)


SHOP = """
ALTER ROLE $me LOGIN CREATEDB CONNECTION LIMIT 3 VALID UNTIL 'infinity';
ALTER ROLE $other NOINHERIT CREATEROLE BYPASSRLS;
GRANT $owner TO $other;
CREATE SCHEMA shop AUTHORIZATION $owner;
COMMENT ON SCHEMA shop IS 'for sale';
SET ROLE $owner;
GRANT USAGE ON SCHEMA shop TO $me;
CREATE TABLE shop.item (id serial PRIMARY KEY, seller text, cost int);
CREATE TABLE shop.plain (id int PRIMARY KEY);
CREATE VIEW shop.offer AS SELECT id FROM shop.item;
INSERT INTO shop.item (seller, cost) VALUES ('nobody', 5);
GRANT SELECT ON shop.item TO $me WITH GRANT OPTION;
GRANT INSERT (seller, cost), UPDATE (cost) ON shop.item TO $me;
GRANT USAGE ON shop.item_id_seq TO $me;
GRANT SELECT ON shop.offer TO PUBLIC;
REVOKE TRUNCATE ON shop.offer FROM $owner;
ALTER TABLE shop.item ENABLE ROW LEVEL SECURITY;
CREATE POLICY priced ON shop.item AS RESTRICTIVE FOR UPDATE TO $me USING (cost > 0) WITH CHECK (cost < 100);
CREATE POLICY sold_by ON shop.item USING (seller = current_user);
ALTER DEFAULT PRIVILEGES IN SCHEMA shop GRANT SELECT, INSERT ON TABLES TO $me;
ALTER DEFAULT PRIVILEGES REVOKE USAGE ON TYPES FROM PUBLIC;
SET ROLE $me;
GRANT SELECT ON shop.item TO $other;
RESET ROLE
"""

# What psql prints for SHOP, unaligned, without the suffix of the roles.
SHOWN = {
    r"\du *_SUFFIX": """\
List of roles
Role name|Attributes|Member of
me|Create DB
3 connections
Password valid until infinity|{}
other|No inheritance, Create role, Cannot login, Bypass RLS|{owner}
owner|Cannot login|{}
""",
    r"\dp shop.*": """\
Access privileges
Schema|Name|Type|Access privileges|Column privileges|Policies
shop|item|table|owner=arwdDxt/owner
me=r*/owner
other=r/me|seller:
  me=a/owner
cost:
  me=aw/owner|priced (RESTRICTIVE) (w):
  (u): (cost > 0)
  (c): (cost < 100)
  to: me
sold_by:
  (u): (seller = CURRENT_USER)
shop|item_id_seq|sequence|owner=rwU/owner
me=U/owner||
shop|offer|view|owner=arwdxt/owner
=r/owner||
shop|plain|table|||
(4 rows)
""",
    r"\ddp": """\
Default access privileges
Owner|Schema|Type|Access privileges
owner|shop|table|me=ar/owner
owner||type|owner=U/owner
(2 rows)
""",
    r"\dn+": """\
List of schemas
Name|Owner|Access privileges|Description
public|pg_database_owner|pg_database_owner=UC/pg_database_owner
=U/pg_database_owner|standard public schema
shop|owner|owner=UC/owner
me=U/owner|for sale
(2 rows)
""",
    r"\d shop.item": """\
Table "shop.item"
Column|Type|Collation|Nullable|Default
id|integer||not null|nextval('shop.item_id_seq'::regclass)
seller|text|||
cost|integer|||
Indexes:
    "item_pkey" PRIMARY KEY, btree (id)
Policies:
    POLICY "priced" AS RESTRICTIVE FOR UPDATE
      TO me
      USING ((cost > 0))
      WITH CHECK ((cost < 100))
    POLICY "sold_by"
      USING ((seller = CURRENT_USER))
""",
}


def shown(url, command, suffix):
    return psql(url, "-P", "tuples_only=off", "-c", command.replace("_SUFFIX", suffix)).replace(suffix, "")


@pytest.fixture
def shop(url):
    """The suffix of the roles of SHOP."""
    with Session(url) as session:
        session.run(SHOP)
        yield session.suffix


def test_psql_shows_privileges(url, shop):
    assert {command: shown(url, command, shop) for command in SHOWN} == SHOWN


def test_a_dump_keeps_privileges(url, shop):
    dump = subprocess.run(["pg_dump", url], capture_output=True, text=True, timeout=120)
    assert dump.returncode == 0, dump.stderr
    with new_database(url) as restored:
        psql(restored, stdin=dump.stdout)
        assert {command: shown(restored, command, shop) for command in SHOWN} == SHOWN
