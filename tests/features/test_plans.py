"""Random queries that indexes can serve give the answers of a PostgreSQL that uses no index.

They have bounds of other types, ORs, orders, limits, joins, views and groups, with constants and with parameters.
`PLAN_SEEDS=100` runs more of them.
"""

import os
import random

import psycopg
import pytest

from harness.postgres import temporary_postgres

ROWS = 150
# New York's clocks went forward at 02:00 on 10 March, and back on 3 November.
TIMES = [f"2024-{day} {time}" for day in ("03-09", "03-10", "11-03") for time in ("00:00", "01:30", "02:30", "03:00", "03:15")]
VALUES = {
    "int": [*map(str, range(-1, 9)), "40", "77", "149", "40000", "3000000000", "-3000000000"],
    "char": ["", "a", "a ", "ab", "a b", "abc", "abcd", "abc  ", "b"],
    "text": ["", "a", "A", "a ", "ab", "Ab", "abc", "b", "é"],
    "time": [*TIMES, "infinity", "-infinity"],
    "float": ["0", "0.1", "0.5", "-1", "1e30", "NaN"],
}
# For each column: its type, and its kind of values.
COLUMNS = {"id": ("int NOT NULL", "int"), "ref": ("bigint", "int"), "k": ("smallint NOT NULL", "int"), "u": ("int", "int"),
           "code": ("char(3)", "char"), "name": ("varchar", "text"), "at": ("timestamp", "time"), "tz": ("timestamptz", "time"),
           "day": ("date", "time"), "f": ("real", "float")}
TYPES = {"int": ["int", "bigint"], "char": ["bpchar", "varchar"], "text": ["text", "varchar", "name"],
         "time": ["timestamp", "timestamptz", "date"], "float": ["real", "float8"]}
SCHEMA = """
CREATE TABLE a ({columns}, PRIMARY KEY (id)); CREATE INDEX ON a (ref); CREATE INDEX ON a (k, code); CREATE UNIQUE INDEX ON a (u);
CREATE INDEX ON a (lower(name)); CREATE INDEX ON a (at DESC); CREATE INDEX ON a (tz) INCLUDE (k); CREATE INDEX ON a (day NULLS FIRST);
CREATE INDEX ON a (f); CREATE INDEX ON a (name) WHERE k = 1; CREATE INDEX ON a (id) WHERE ref > 2 AND ref <> 5;
CREATE INDEX ON a (code) WHERE k IN (0, 2) OR ref < 2; CREATE INDEX ON a (id DESC) WHERE name IN ('a', 'ab');
CREATE TABLE b ({columns}, PRIMARY KEY (k, id)); CREATE INDEX ON b (k, ref DESC); CREATE INDEX ON b (code DESC, at);
CREATE UNIQUE INDEX ON b (name, u); CREATE INDEX ON b (id); CREATE INDEX ON b (ref) WHERE ref IS NOT NULL;
CREATE TABLE h ({columns}, PRIMARY KEY (id) {hash}); CREATE INDEX ON h (ref, k) {hash}; CREATE INDEX ON h (k);
CREATE TABLE p ({columns}, PRIMARY KEY (id)) PARTITION BY RANGE (id); CREATE INDEX ON p (ref); CREATE INDEX ON p (k, tz);
CREATE TABLE p1 PARTITION OF p FOR VALUES FROM (MINVALUE) TO (50); CREATE TABLE p2 PARTITION OF p FOR VALUES FROM (50) TO (MAXVALUE);
CREATE VIEW computed AS SELECT id, ref + 1 AS ref, k, coalesce(u, 0) AS u, code, name, at, tz, day, f FROM a WHERE k <> 2;
CREATE VIEW strict AS SELECT id, ref, k, u - 1 AS u, code, lower(name) AS name, at, tz, day, f FROM b;
CREATE VIEW joined AS SELECT a.id, a.ref, b.k, b.u, a.code, b.name, a.at, b.tz, a.day, b.f FROM a JOIN b ON b.id = a.ref;
CREATE VIEW united AS SELECT * FROM a UNION ALL SELECT * FROM b WHERE k < 2;
CREATE VIEW grouped AS SELECT ref AS id, ref, k, count(*) AS u, min(code) AS code, max(name) AS name, min(at) AS at, max(tz) AS tz,
    min(day) AS day, max(f) AS f FROM b GROUP BY k, ref;
CREATE VIEW latest AS SELECT DISTINCT ON (ref) * FROM a ORDER BY ref, id DESC;
CREATE VIEW padded AS SELECT a.id, a.ref, a.k, h.u, a.code, h.name, a.at, h.tz, a.day, h.f FROM a LEFT JOIN h ON h.id = a.ref
"""
TABLES = ["a", "a", "a", "b", "b", "h", "p"]
RELATIONS = [*TABLES, *TABLES, "computed", "strict", "joined", "united", "grouped", "latest", "padded"]
# Columns that follow each other in an index.
KEYS = [("k", "id"), ("k", "ref"), ("k", "code"), ("code", "at"), ("ref", "id"), ("at", "id"), ("k", "ref", "id"), ("name", "u")]


def row(chance, key):
    def value(name, kind):
        if name in ("id", "k", "u"):
            return {"id": str(key), "k": str(chance.randrange(4)), "u": chance.choice([str(key), "NULL"])}[name]
        if chance.random() < 0.1:
            return "NULL"
        if name == "ref":
            return chance.choice([*VALUES["int"], *map(str, range(60))])
        return f"'{chance.choice([text for text in VALUES[kind] if text != 'abcd'])}'"

    return f"({', '.join(value(name, kind) for name, (_, kind) in COLUMNS.items())})"


class Statement:
    """Makes the text of one statement, and collects its parameters."""

    def __init__(self, chance):
        self.chance, self.params = chance, []
        self.pick = chance.choice

    def typed(self, text, type_):
        if self.chance.random() < 0.5:
            return f"NULL::{type_}" if text is None else f"'{text}'::{type_}"
        self.params.append(None if text is None else text.encode())
        return f"${len(self.params)}::{type_}"

    def value(self, column):
        kind = COLUMNS[column][1]
        text = self.pick(VALUES[kind])
        type_ = "bigint" if kind == "int" and len(text) > 9 else self.pick(TYPES[kind])
        return self.typed(None if self.chance.random() < 0.03 else text, type_)

    def condition(self, table, depth=0):
        column = self.pick([*COLUMNS, "id", "ref", "k"])
        name, kind, operator = f"{table}.{column}", COLUMNS[column][1], self.pick(["=", "=", "<", "<=", ">", ">="])
        key = self.pick(KEYS)
        names = f"({', '.join(f'{table}.{part}' for part in key)})"

        def values(columns):
            return f"({', '.join(map(self.value, columns))})"

        def array():
            items = ",".join(f'"{text}"' for text in self.chance.choices(VALUES[kind], k=self.pick([0, 2, 12])))
            return self.typed(f"{{{items}}}", {"int": "bigint", "char": "bpchar"}.get(kind, self.pick(TYPES[kind])) + "[]")

        forms = [lambda: f"{name} {operator} {self.value(column)}"] * 6 + [
            lambda: f"{self.value(column)} {operator} {name}",
            lambda: self.pick(["NOT ({})", "({}) IS TRUE", "({}) = true"]).format(f"{name} {operator} {self.value(column)}"),
            lambda: f"{table}.k IN {values(['k'] * 2)}",
            lambda: f"{name} BETWEEN {self.value(column)} AND {self.value(column)}",
            lambda: f"{table}.ref IN {values(['ref'] * 3)}",
            lambda: f"{table}.id IN {values(['id'] * 3)}",
            lambda: f"{table}.code IN ('a', 'abcd', 'ab ')",
            lambda: f"{name} = ANY ({array()})",
            lambda: f"{name} IS {self.pick(['', 'NOT'])} NULL",
            lambda: f"{names} {operator} {values(key)}",
            lambda: f"{names} IN ({values(key)}, {values(key)}, {values(key)})",
            lambda: f"lower({table}.name) {operator} {self.value('name')}",
            lambda: f"{table}.{self.pick(['name', 'code'])} LIKE {self.typed(self.pick(['a%', 'a_', '%b', 'ab', 'a %']), 'text')}",
            lambda: f"{table}.name {self.pick(['~', '^@'])} {self.typed(self.pick(['^a', '^ab?', '^a|b', '^ab*$', 'a', 'ab']), 'text')}",
        ]
        if depth < 2:
            inner = f"s{depth}"
            forms += [
                lambda: f"({self.condition(table, depth + 1)} OR {self.condition(table, depth + 1)} AND {self.condition(table, depth + 1)})",
                lambda: f"{self.pick(['', 'NOT'])} EXISTS (SELECT FROM {self.pick(RELATIONS)} {inner} WHERE {self.on(inner, table, depth + 1)})",
                lambda: f"{name} {self.pick(['', 'NOT'])} IN (SELECT {column} FROM {self.pick(RELATIONS)} {inner} WHERE {self.condition(inner, depth + 1)})",
            ]
        return self.pick(forms)()

    def on(self, new, old, depth=1):
        pairs = [("id", "ref"), ("ref", "id"), ("id", "id"), ("id", "ref"), ("u", "ref"), ("ref", "u")]
        parts = ["{0}.{2} = {1}.{3}".format(new, old, *self.pick(pairs))]
        if self.chance.random() < 0.4:
            parts.append("{0}.{2} = {1}.{3}".format(new, old, *self.pick([("k", "k"), ("code", "code"), ("at", "tz"), ("tz", "day")])))
        if self.chance.random() < 0.3:
            parts.append(self.condition(new, depth))
        return " AND ".join(parts) if self.chance.random() < 0.9 else f"({' AND '.join(parts)} OR {new}.u = {old}.id)"

    def query(self):
        tables = [f"t{number}" for number in range(self.pick([1, 1, 1, 2, 2, 3]))]
        source = f"{self.pick(RELATIONS)} t0"
        for at, table in enumerate(tables[1:], 1):
            join = self.pick(["JOIN", "JOIN", "JOIN", "LEFT JOIN", "LEFT JOIN", "RIGHT JOIN"])
            source += f" {join} {self.pick(RELATIONS)} {table} ON {self.on(table, self.pick(tables[:at]))}"
        conditions = [self.condition(self.pick(tables)) for _ in range(self.pick([0, 1, 1, 2]))]
        if self.chance.random() < 0.1:
            conditions.append(f"({self.condition('t0')} AND {self.condition(tables[-1])} OR {self.condition('t0')} AND {self.condition(tables[-1])})")
        source += f" WHERE {' AND '.join(conditions)}" if conditions else ""
        first = self.pick(tables)
        keys = [f"{first}.{column}" for column in self.pick([*KEYS, *([column] for column in COLUMNS), ["id"], ["id"]])]
        keys = [f"lower({first}.name)"] if self.chance.random() < 0.05 else keys
        keys = list(dict.fromkeys(keys + [f"{self.pick(tables)}.{self.pick(list(COLUMNS))}" for _ in range(self.pick([0, 0, 1, 2]))]))
        # All columns of the result are sorted, so only one answer is right.
        shown, direction = ", ".join(keys), self.pick(["", " DESC"])
        order = ", ".join(key + self.pick([direction] * 8 + [" DESC NULLS LAST", " NULLS FIRST"]) for key in keys)
        limit = self.pick([lambda: "", lambda: f" LIMIT {self.typed(self.pick(['1', '3', '20']), 'bigint')}",
                           lambda: " LIMIT 5", lambda: f" LIMIT 4 OFFSET {self.typed('7', 'bigint')}"])
        return self.pick([
            *[lambda: f"SELECT {shown} FROM {source} ORDER BY {order}{limit()}"] * 4,
            lambda: f"SELECT DISTINCT {shown} FROM {source} ORDER BY {order}{limit()}",
            lambda: f"SELECT {shown}, count(*), sum({tables[-1]}.id) FROM {source} GROUP BY {shown} ORDER BY {order}{limit()}",
            lambda: f"SELECT {shown} FROM {source} ORDER BY {order} FETCH FIRST 3 ROWS WITH TIES",
            lambda: f"SELECT min({keys[0]}), max({keys[0]}), max({keys[-1]}) FROM {source}",
            lambda: f"SELECT count(*) FROM (SELECT {keys[0]} FROM {source} {self.pick(['', f'GROUP BY {shown}'])}{limit()}) s",
        ])()

    def change(self):
        table = self.pick(TABLES)
        where = f"WHERE {self.condition('t', 2)} AND t.id % 4 = {self.chance.randrange(4)}"
        sets = self.pick(["ref = id % 9", "code = 'ab'", "at = tz", "f = 0.1"])
        return self.pick([f"UPDATE {table} t SET {sets} {where}"] * 4 + [f"DELETE FROM {table} t {where}"])


def answer(session, sql, params=()):
    result = session.pgconn.exec_params(sql.encode(), params)
    assert not result.error_message, f"{sql} {params}: {result.error_message.decode()}"
    return result.command_status, [[result.get_value(at, column) for column in range(result.nfields)] for at in range(result.ntuples)]


@pytest.fixture(scope="module")
def postgres():
    with temporary_postgres() as server:
        yield server


@pytest.mark.long
@pytest.mark.parametrize("seed", range(int(os.environ.get("PLAN_SEEDS", "2"))))
def test_random_queries_give_the_answers_of_postgres(database, postgres, seed):
    chance = random.Random(seed)
    columns = ", ".join(f"{name} {type_}" for name, (type_, _) in COLUMNS.items())
    rows = {table: ", ".join(row(chance, key) for key in range(ROWS)) for table in "abhp"}
    with psycopg.connect(database, autocommit=True) as ours, psycopg.connect(postgres.url(), autocommit=True) as theirs:
        theirs.execute("DROP SCHEMA public CASCADE; CREATE SCHEMA public")
        theirs.execute("SET enable_indexscan = off; SET enable_bitmapscan = off; SET enable_mergejoin = off; SET jit = off")
        for session, sharded in ((ours, "USING HASH"), (theirs, "")):
            session.execute("SET timezone = 'America/New_York'; SET work_mem = '64kB'")
            session.execute(SCHEMA.format(columns=columns, hash=sharded))
            for table, values in rows.items():
                session.execute(f"INSERT INTO {table} VALUES {values}")
        # Without statistics, with them, and with writes of the transaction itself.
        for before, changes in (("SELECT", 0), ("ANALYZE", 0), ("BEGIN", 0.15)):
            ours.execute(before), theirs.execute(before)
            for _ in range(150):
                statement = Statement(chance)
                sql = statement.change() if chance.random() < changes else statement.query()
                assert answer(ours, sql, statement.params) == answer(theirs, sql, statement.params), f"{sql} {statement.params}"
