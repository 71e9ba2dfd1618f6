"""Random statements. Each is made for what PostgreSQL's catalog has at that moment, and may still be invalid."""

import dataclasses
import itertools
import random
from collections.abc import Callable, Iterator, Sequence
from typing import Any, TypeVar

import psycopg

from .columns import COMPOSITES, ENUMS, FAMILIES, INTEGERS, Family, family_of

ROLE = "clerk"
USERS = "(SELECT oid FROM pg_namespace WHERE nspname !~ '^(pg_|information_schema)')"
COLUMNS = """
    SELECT quote_ident(attname), typtype, attidentity <> '' OR attgenerated <> '' OR coalesce(pg_get_expr(adbin, adrelid) LIKE 'nextval%%', false),
           CASE typtype WHEN 'd' THEN format_type(typbasetype, typtypmod) ELSE format_type(atttypid, atttypmod) END
    FROM pg_attribute JOIN pg_type t ON t.oid = atttypid LEFT JOIN pg_attrdef ON (adrelid, adnum) = (attrelid, attnum)
    WHERE attrelid = %s::regclass AND attnum > 0 ORDER BY attnum"""
RENAMED_KEYS = """
    SELECT 1 FROM pg_index JOIN pg_attribute own ON own.attrelid = indexrelid
    JOIN pg_attribute present ON (present.attrelid, present.attnum) = (indrelid, indkey[own.attnum - 1])
    WHERE indrelid = %s::regclass AND NOT indisprimary AND NOT starts_with(own.attname, present.attname)"""
SEQUENCE_OPTIONS = ["START WITH 100", "INCREMENT BY 3", "MINVALUE -4", "MAXVALUE 32000", "CYCLE", "NO CYCLE", "RESTART WITH 500"]
ACTIONS = ["", " ON DELETE CASCADE", " ON DELETE SET NULL", " ON UPDATE CASCADE ON DELETE RESTRICT", " MATCH FULL",
           " DEFERRABLE INITIALLY DEFERRED", " NOT VALID", " NOT ENFORCED"]
KEYWORDS = ["user", "order", "select", "table", "group", "left", "time", "end", "check", "values"]
# Expressions over the text `{v}`. `{s}` is the schema of the extension with a dot, and `{o}` an operator.
EXTENSIONS = {
    "pgcrypto": [("encode({s}digest({v}, 'sha1'), 'hex')", "")],
    "fuzzystrmatch": [("{s}levenshtein(left({v}, 20), 'v1')", "")],
    "pg_trgm": [("{v} {o} 'v1000'", "%"), ("{s}similarity({v}, 'v') > 0", "")],
    "citext": [("({v})::{s}citext {o} 'V1000'", "=")],
    "hstore": [("{s}hstore('k', {v}) {o} 'k'::text", "->"), ("{s}hstore('k', {v}) {o} 'k=>1'::{s}hstore", "=")],
    "intarray": [("{s}icount(ARRAY[length({v})])", ""), ("ARRAY[length({v})] {o} 5", "-"), ("ARRAY[length({v})] {o} '5|6'::{s}query_int", "@@")],
    "ltree": [("{s}text2ltree(md5({v})) {o} 'a'::{s}ltree", "<")],
}
# The column of the views that `Generator.reader` makes.
SEEN = "seen"

T = TypeVar("T")


class NothingFits(Exception):
    """The schema has no object for this kind of statement."""


@dataclasses.dataclass
class Column:
    name: str
    family: Family
    # A sequence or an expression gives its values.
    is_computed: bool


class Generator:
    def __init__(self, chance: random.Random, postgres: psycopg.Connection[Any]) -> None:
        self.chance, self.postgres = chance, postgres
        self.names, self.rows = itertools.count(1), itertools.count(1000)

    def statements(self, count: int) -> Iterator[str]:
        """The caller runs each statement before it asks for the next one."""
        kinds: list[tuple[Callable[[], str], int]] = [
            (self.table, 2), (self.other_object, 4), (self.insert, 6), (self.index, 3), (self.constraint, 4), (self.foreign_key, 2),
            (self.alter_column, 7), (self.identity, 3), (self.alter_table, 3), (self.rename, 8), (self.move, 2), (self.partition, 3),
            (self.alter_sequence, 1), (self.alter_type, 1), (self.view, 1), (self.attachment, 4), (self.drop, 1),
            (self.extension, 2), (self.row_function, 4), (self.reader, 7),
        ]
        first = [self.other_object, self.other_object, self.table, self.table, self.table]
        for kind in first + self.chance.choices([kind for kind, _ in kinds], [weight for _, weight in kinds], k=count):
            try:
                yield kind()
            except NothingFits:
                continue

    def next_rows(self) -> list[str]:
        return [self.insert(table) for table in self.relations("rp")]

    def readings(self) -> list[str]:
        """A query for each view and function that `reader` has made."""
        views = [view for view in self.relations("v") if [column.name for column in self.columns(view)] == [SEEN]]
        return [f"TABLE {view}" for view in views] + [f"SELECT unnest({function}())" for function in self.functions("text[]")]

    # What exists

    def query(self, statement: str, *parameters: object) -> list[Any]:
        return [row[0] for row in self.postgres.execute(statement.encode(), parameters or None)]

    def relations(self, kinds: str) -> list[str]:
        return self.query(f"SELECT oid::regclass::text FROM pg_class WHERE relnamespace IN {USERS} AND strpos('{kinds}', relkind::text) > 0 ORDER BY oid")

    def types(self, kinds: str) -> list[str]:
        return self.query(f"""SELECT t.oid::regtype::text FROM pg_type t LEFT JOIN pg_class c ON c.oid = typrelid
                              WHERE typnamespace IN {USERS} AND strpos('{kinds}', typtype::text) > 0 AND coalesce(relkind, 'c') = 'c' ORDER BY t.oid""")

    def schemas(self) -> list[str]:
        return self.query(f"SELECT quote_ident(nspname) FROM pg_namespace WHERE oid IN {USERS} ORDER BY oid")

    def functions(self, result: str) -> list[str]:
        return self.query(f"""SELECT oid::regproc::text FROM pg_proc WHERE pronamespace IN {USERS} AND prorettype = '{result}'::regtype
                              AND oid NOT IN (SELECT objid FROM pg_depend WHERE deptype = 'e') ORDER BY oid""")

    def row_functions(self, table: str, condition: str) -> list[tuple[str, str, bool]]:
        """Each with its name alone, and whether the search path finds it."""
        return self.postgres.execute(f"""
            SELECT p.oid::regproc::text, quote_ident(proname), pg_function_is_visible(p.oid) FROM pg_proc p, pg_class
            WHERE pg_class.oid = %s::regclass AND {condition} = reltype ORDER BY p.oid""".encode(), [table]).fetchall()

    def extensions(self) -> list[tuple[str, str]]:
        """With their schemas."""
        query = "SELECT extname, extnamespace::regnamespace::text FROM pg_extension WHERE extname <> 'plpgsql' ORDER BY 1"
        return self.postgres.execute(query).fetchall()

    def parts(self, catalog: str, prefix: str, table: str) -> list[str]:
        """The constraints, triggers or policies of a table."""
        # PostgreSQL adds a constraint for each partition that a foreign key refers to.
        own = {"tg": "AND NOT tgisinternal",
               "con": "AND conparentid NOT IN (SELECT oid FROM pg_constraint whole WHERE whole.conrelid = pg_constraint.conrelid)"}.get(prefix, "")
        return self.query(f"SELECT quote_ident({prefix}name) FROM {catalog} WHERE {prefix}relid = %s::regclass {own} ORDER BY 1", table)

    def columns(self, table: str) -> list[Column]:
        special = {"e": ENUMS, "c": COMPOSITES}
        found = self.postgres.execute(COLUMNS, [table])
        return [Column(name, special.get(kind) or family_of(base), is_computed) for name, kind, is_computed, base in found]

    # Choices

    def pick(self, choices: Sequence[T]) -> T:
        if not choices:
            raise NothingFits
        return self.chance.choice(choices)

    def maybe(self, text: str, share: float = 0.3) -> str:
        return text if self.chance.random() < share else ""

    def name(self, word: str) -> str:
        number = next(self.names)
        return self.pick([f"{word}{number}"] * 8 + [f'"{word.title()} {number}"', f"{word}{number}_{'long' * 13}", f'"{self.pick(KEYWORDS)}"'])

    def new_name(self, word: str) -> str:
        return f"{self.pick(self.schemas())}.{self.name(word)}"

    def some_column(self, kinds: str = "rp") -> tuple[str, Column]:
        table = self.pick(self.relations(kinds))
        return table, self.pick(self.columns(table))

    def with_named_indexes(self, table: str) -> str:
        """The table, unless an indexed column was renamed. Copies of that index get other names: see docs/sql/compatibility.md."""
        if self.query(RENAMED_KEYS, table):
            raise NothingFits
        return table

    def condition(self, column: Column) -> str:
        return self.pick(column.family.checks).format(c=column.name)

    def sequence_options(self) -> str:
        return " ".join(self.chance.sample(SEQUENCE_OPTIONS, self.chance.randrange(3)))

    def identity_clause(self) -> str:
        options = f"{self.maybe('SEQUENCE NAME ' + self.name('counter'))} {self.sequence_options()}".strip()
        return f"GENERATED {self.pick(['ALWAYS', 'BY DEFAULT'])} AS IDENTITY" + (f" ({options})" if options else "")

    def column_type(self) -> str:
        """With a default that gives all existing rows the same value."""
        own = self.types("dec")
        if own and self.chance.random() < 0.25:
            return self.pick(own)
        family = self.pick(FAMILIES)
        default = self.pick(family.defaults)
        is_constant = default not in ("now()", "CURRENT_DATE", "gen_random_uuid()")
        return self.pick(family.types) + self.maybe(f" DEFAULT {default}" * is_constant) + self.maybe(" NOT NULL", 0.2)

    # Statements

    def table(self) -> str:
        name, key = self.new_name("t"), self.name("id")
        if self.chance.random() < 0.15 and (others := self.relations("r")):
            return f"CREATE TABLE {name} (LIKE {self.with_named_indexes(self.pick(others))} INCLUDING {self.pick(['ALL', 'ALL', 'IDENTITY', 'DEFAULTS', 'INDEXES'])})"
        key_type = self.pick(["serial", "bigserial", "integer", f"integer {self.identity_clause()}", f"bigint {self.identity_clause()}"])
        columns = [f"{key} {key_type}{self.maybe(' PRIMARY KEY', 0.7)}"]
        columns += [f"{self.name('c')} {self.column_type()}" for _ in range(self.chance.randint(1, 4))]
        ending = self.pick([""] * 7 + [f" PARTITION BY {self.pick(['RANGE', 'LIST', 'HASH'])} ({key})"] * 2 + [" WITH (fillfactor = 70)"])
        return f"CREATE {self.maybe('UNLOGGED ', 0.07)}TABLE {name} ({', '.join(columns)}){ending}"

    def other_object(self) -> str:
        family = self.pick([family for family in FAMILIES if family.checks])
        check = self.pick(family.checks).format(c="VALUE")
        return self.pick([
            f"CREATE SCHEMA {self.name('s')}",
            f"CREATE SEQUENCE {self.new_name('q')} {self.maybe('AS integer')} {self.sequence_options()}",
            f"CREATE TYPE {self.new_name('e')} AS ENUM ('one', 'two', 'never')",
            f"CREATE TYPE {self.new_name('r')} AS (a integer, b text)",
            f"CREATE DOMAIN {self.new_name('d')} AS {self.pick(family.types)}{self.maybe(f' CHECK ({check})', 0.7)}",
            f"CREATE FUNCTION {self.new_name('f')}(n bigint) RETURNS bigint IMMUTABLE LANGUAGE sql AS 'SELECT n + 1'",
            f"CREATE FUNCTION {self.new_name('g')}() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NEW; END'",
        ])

    def insert(self, table: str | None = None) -> str:
        table = table or self.pick(self.relations("rp"))
        number, given = next(self.rows), [column for column in self.columns(table) if not column.is_computed]
        names = ", ".join(column.name for column in given)
        values = ", ".join(column.family.value.format(n=number) for column in given)
        rows = f"({names}) VALUES ({values})" if given else "DEFAULT VALUES"
        return f"INSERT INTO {table} AS new_row {rows} RETURNING new_row::text"

    def index(self) -> str:
        table, column = self.some_column()
        start = f"INDEX {self.maybe(self.name('i'), 0.5)} ON {table}"
        if column.family.methods and self.chance.random() < 0.4:
            method, operators = self.pick(column.family.methods)
            return f"CREATE {start} USING {method} ({column.name} {operators})"
        keys = [column.name, f"{column.name} DESC", f"{column.name} NULLS FIRST, {self.pick(self.columns(table)).name}"]
        keys += [f"({expression.format(c=column.name)})" for expression, _ in column.family.expressions]
        keys += [f"{function}({column.name})" for function in self.functions("bigint") if column.family is INTEGERS]
        include = self.maybe(f" INCLUDE ({self.pick(self.columns(table)).name})", 0.2)
        where = self.maybe(f" WHERE {self.condition(column)}") if column.family.checks else ""
        return f"CREATE {self.maybe('UNIQUE ')}{start} ({self.pick(keys)}){include}{where}"

    def constraint(self) -> str:
        table, column = self.some_column()
        kinds = [f"UNIQUE {self.maybe('NULLS NOT DISTINCT ', 0.2)}({column.name}){self.maybe(' DEFERRABLE', 0.2)}",
                 f"PRIMARY KEY ({column.name})", f"NOT NULL {column.name}", f"EXCLUDE ({column.name} WITH =)"]
        if column.family.checks:
            kinds += [f"CHECK ({self.condition(column)}){self.pick(['', '', ' NOT VALID', ' NO INHERIT', ' NOT ENFORCED'])}"] * 4
        return f"ALTER TABLE {table} ADD {self.maybe('CONSTRAINT ' + self.name('k'), 0.5)} {self.pick(kinds)}"

    def foreign_key(self) -> str:
        table, target = self.pick(self.relations("rp")), self.pick(self.relations("rp"))
        column = self.pick([column for column in self.columns(table) if column.family is INTEGERS])
        return f"ALTER TABLE {table} ADD FOREIGN KEY ({column.name}) REFERENCES {target}{self.pick(ACTIONS)}"

    def alter_column(self) -> str:
        table, column = self.some_column()
        family, alter = column.family, f"ALTER {column.name}"
        actions = [f"ADD {self.name('c')} {self.column_type()}", f"DROP {column.name}{self.maybe(' CASCADE')}",
                   f"{alter} SET NOT NULL", f"{alter} DROP NOT NULL", f"{alter} DROP DEFAULT", f"{alter} DROP EXPRESSION"]
        if family.types:
            actions += [f"{alter} TYPE {self.pick(family.types)}"] * 3 + [f"{alter} SET DEFAULT {self.pick(family.defaults)}"]
            actions += [f"{alter} TYPE text"]
        if family.expressions:
            expression, result = self.pick(family.expressions)
            actions += [f"ADD {self.name('c')} {result} GENERATED ALWAYS AS ({expression.format(c=column.name)}) {self.pick(['STORED', 'VIRTUAL'])}"]
        if family is INTEGERS:
            actions += [f"{alter} SET DEFAULT nextval('{sequence}')" for sequence in self.free_sequences()[:1]]
        return f"ALTER TABLE {table} {self.pick(actions)}"

    def free_sequences(self) -> list[str]:
        owned = self.query("SELECT objid::regclass::text FROM pg_depend WHERE classid = 'pg_class'::regclass AND deptype IN ('a', 'i')")
        return [sequence for sequence in self.relations("S") if sequence not in owned]

    def identity(self) -> str:
        table = self.pick(self.relations("rp"))
        column = self.pick([column for column in self.columns(table) if column.family is INTEGERS]).name
        actions = [f"ALTER {column} DROP DEFAULT, ALTER {column} SET NOT NULL, ALTER {column} ADD {self.identity_clause()}",
                   f"ALTER {column} DROP IDENTITY", f"ALTER {column} SET GENERATED {self.pick(['ALWAYS', 'BY DEFAULT'])}",
                   f"ALTER {column} SET INCREMENT BY 2", f"ALTER {column} RESTART WITH {next(self.rows) * 3}"]
        # Several rows would get their numbers in the order in which they are stored.
        if self.query(f"SELECT count(*) FROM {table}")[0] < 2:
            actions += [f"ADD {self.name('c')} serial", f"ADD {self.name('c')} integer {self.identity_clause()}"]
        action = self.pick(actions)
        # PostgreSQL cannot restore its own dump if the identity of a child has replaced a default of its parent.
        if "DROP DEFAULT" in action and self.query("SELECT 1 FROM pg_inherits WHERE inhrelid = %s::regclass", table):
            raise NothingFits
        return f"ALTER TABLE {table} {action}"

    def alter_table(self) -> str:
        table = self.pick(self.relations("rp"))
        actions = [f"OWNER TO {ROLE}", "REPLICA IDENTITY FULL", "ENABLE ROW LEVEL SECURITY", "SET UNLOGGED", "SET LOGGED",
                   "SET (fillfactor = 80)", "RESET (fillfactor)"]
        for constraint in self.parts("pg_constraint", "con", table):
            actions += [f"DROP CONSTRAINT {constraint}", f"VALIDATE CONSTRAINT {constraint}"]
        return f"ALTER TABLE {table} {self.pick(actions)}"

    def rename(self) -> str:
        table, column = self.some_column()
        kinds: list[Callable[[], str]] = [
            lambda: f"TABLE {table} RENAME", lambda: f"TABLE {table} RENAME",
            lambda: f"TABLE {table} RENAME {column.name}", lambda: f"TABLE {table} RENAME {column.name}",
            lambda: f"TABLE {table} RENAME CONSTRAINT {self.pick(self.parts('pg_constraint', 'con', table))}",
            lambda: f"TRIGGER {self.pick(self.parts('pg_trigger', 'tg', table))} ON {table} RENAME",
            lambda: f"POLICY {self.pick(self.parts('pg_policy', 'pol', table))} ON {table} RENAME",
            lambda: f"INDEX {self.pick(self.relations('iI'))} RENAME",
            lambda: f"SCHEMA {self.pick(self.schemas()[1:])} RENAME",
            lambda: f"{self.movable()} RENAME", lambda: f"{self.movable()} RENAME",
        ]
        return f"ALTER {self.pick(kinds)()} TO {self.name('n')}"

    def movable(self) -> str:
        return self.pick([f"SEQUENCE {name}" for name in self.relations("S")] + [f"VIEW {name}" for name in self.relations("v")]
                         + [f"TYPE {name}" for name in self.types("ec")] + [f"DOMAIN {name}" for name in self.types("d")]
                         + [f"FUNCTION {name}" for result in ("bigint", "trigger", "text", "text[]") for name in self.functions(result)])

    def move(self) -> str:
        what = self.movable() if self.chance.random() < 0.4 else f"TABLE {self.pick(self.relations('rp'))}"
        return f"ALTER {what} SET SCHEMA {self.pick(self.schemas())}"

    def partition(self) -> str:
        if self.chance.random() < 0.2:
            return f"CREATE TABLE {self.new_name('t')} ({self.name('c')} {self.column_type()}) INHERITS ({self.pick(self.relations('r'))})"
        table = self.pick(self.relations("p"))
        children = self.query("SELECT inhrelid::regclass::text FROM pg_inherits WHERE inhparent = %s::regclass ORDER BY inhrelid", table)
        if children and self.chance.random() < 0.2:
            return f"ALTER TABLE {table} DETACH PARTITION {self.pick(children)}"
        bounds = {"r": ["DEFAULT", "FOR VALUES FROM (MINVALUE) TO (200)", "FOR VALUES FROM (200) TO (MAXVALUE)"],
                  "l": ["DEFAULT", "FOR VALUES IN (1, 2, 100)"],
                  "h": [f"FOR VALUES WITH (MODULUS 2, REMAINDER {remainder})" for remainder in (0, 1)]}
        [strategy] = self.query("SELECT partstrat FROM pg_partitioned_table WHERE partrelid = %s::regclass", table)
        return f"CREATE TABLE {self.new_name('p')} PARTITION OF {self.with_named_indexes(table)} {self.pick(bounds[strategy])}"

    def alter_sequence(self) -> str:
        table, column = self.some_column()
        change = self.pick(["INCREMENT BY 5", "MAXVALUE 31000", "AS bigint", f"OWNED BY {table}.{column.name}", "OWNED BY NONE"])
        return f"ALTER SEQUENCE {self.pick(self.relations('S'))} {change}"

    def alter_type(self) -> str:
        label = f"label{next(self.names)}"
        return self.pick([f"ALTER TYPE {name} ADD VALUE '{label}'{self.maybe(' BEFORE $$two$$')}" for name in self.types("e")]
                         + [f"ALTER TYPE {name} ADD ATTRIBUTE {label} date" for name in self.types("c")]
                         + [f"ALTER DOMAIN {name} ADD CHECK (VALUE IS NOT NULL OR true)" for name in self.types("d")])

    def view(self) -> str:
        (left, shown), (right, other) = self.some_column("rpv"), self.some_column()
        return (f"CREATE VIEW {self.new_name('v')} AS SELECT a.{shown.name}, b.{other.name} AS {self.name('c')} FROM {left} a, {right} b "
                f"WHERE b.{other.name} IS NOT NULL")

    def extension(self) -> str:
        name, schema = self.pick(list(EXTENSIONS)), self.pick(self.schemas())
        if name in dict(self.extensions()):
            return f"ALTER EXTENSION {name} SET SCHEMA {schema}"
        return f"CREATE EXTENSION {name} SCHEMA {schema}"

    def row_function(self) -> str:
        """It returns the rows of a table, or takes one."""
        table, column = self.some_column()
        value = self.pick(["to_jsonb(r)", f"r.{column.name}", f"($1).{column.name}"])
        return self.pick([
            f"CREATE FUNCTION {self.new_name('rows')}() RETURNS SETOF {table} STABLE BEGIN ATOMIC SELECT a FROM {table} a; END",
            f"CREATE FUNCTION {self.new_name('m')}(r {table}) RETURNS text STABLE RETURN ({value})::text",
        ])

    def reader(self) -> str:
        """A view or a standard body that reads a column or a whole row, from a table or from a function."""
        table, column = self.some_column()
        sources = [table, f"unnest(ARRAY(SELECT b FROM {table} b))"]
        sources += [f"{function}()" for function, _, _ in self.row_functions(table, "prorettype")] * 3
        source = self.pick(sources)
        # A restore may reorder the columns of a child, and PostgreSQL dumps the aliases of a function by position.
        if source != table and self.query("SELECT 1 FROM pg_inherits WHERE inhrelid = %s::regclass", table):
            raise NothingFits
        values = [f"a.{column.name}", column.name, "to_jsonb(a)"]
        if source == table:
            for function, name, is_visible in self.row_functions(table, "proargtypes[0]"):
                values += [f"{function}(a)", *[f"a.{name}"] * is_visible]
        value = f"({self.pick(values)})::text"
        if (extensions := self.extensions()) and self.chance.random() < 0.5:
            name, schema = self.pick(extensions)
            expression, symbol = self.pick(EXTENSIONS[name])
            prefix, operator = ("", symbol) if schema == "public" else (f"{schema}.", f"OPERATOR({schema}.{symbol})")
            value = f"({expression.format(v=value, s=prefix, o=operator)})::text"
        query = f"SELECT {value} AS {SEEN} FROM {source} a"
        return self.pick([f"CREATE VIEW {self.new_name('v')} AS {query}",
                          f"CREATE FUNCTION {self.new_name('b')}() RETURNS text[] STABLE RETURN ARRAY({query})"])

    def attachment(self) -> str:
        table, column = self.some_column()
        kinds: list[Callable[[], str]] = [
            lambda: f"COMMENT ON {self.pick([f'TABLE {table}', f'COLUMN {table}.{column.name}'])} IS 'it''s {next(self.names)}'",
            lambda: f"COMMENT ON CONSTRAINT {self.pick(self.parts('pg_constraint', 'con', table))} ON {table} IS 'a rule'",
            lambda: f"COMMENT ON INDEX {self.pick(self.relations('iI'))} IS 'an index'",
            lambda: f"GRANT {self.pick(['SELECT', 'ALL', f'UPDATE ({column.name})'])} ON {table} TO {self.pick([ROLE, 'PUBLIC'])}",
            lambda: f"GRANT USAGE ON SEQUENCE {self.pick(self.relations('S'))} TO {ROLE}",
            lambda: f"CREATE POLICY {self.name('y')} ON {table} TO {ROLE} USING ({self.condition(column)})",
            lambda: (f"CREATE TRIGGER {self.name('w')} BEFORE INSERT OR UPDATE OF {column.name} ON {table} FOR EACH ROW "
                     f"{self.maybe(f'WHEN (NEW.{column.name} IS NULL)')} EXECUTE FUNCTION {self.pick(self.functions('trigger'))}()"),
        ]
        return self.pick(kinds)()

    def drop(self) -> str:
        what = self.pick([f"TABLE {name}" for name in self.relations("rp")[2:]] + [f"INDEX {name}" for name in self.relations("iI")]
                         + [f"TYPE {name}" for name in self.types("ec")])
        return f"DROP {what} CASCADE"
