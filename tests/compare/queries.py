"""Random queries."""

import itertools
import random
from collections.abc import Iterable
from typing import NamedTuple

from .pieces import Part, Piece, fill, listed, optional, sql
from .tables import CONSTANTS, TABLES, Column, columns_of
from .templates import AGGREGATES, EXPRESSIONS, FOR_ALL_TYPES, FRAMES, PEER_FRAMES, PEER_FUNCTIONS, ROW_FUNCTIONS, SEARCHES

TYPES = list(CONSTANTS)
SET_OPERATIONS = ["UNION", "UNION ALL", "EXCEPT", "EXCEPT ALL", "INTERSECT", "INTERSECT ALL"]
GROUPINGS = ["$keys", "$keys", "$keys", "ROLLUP ($keys)", "CUBE ($keys)", "GROUPING SETS (($keys), ())"]
LIMITS = ["LIMIT 0", "LIMIT 1", "LIMIT 5", "LIMIT 3 OFFSET 2", "OFFSET 1", "FETCH FIRST 2 ROWS WITH TIES"]
JOINS = ["JOIN", "JOIN", "LEFT JOIN", "LEFT JOIN", "RIGHT JOIN", "FULL JOIN", "CROSS JOIN", "CROSS JOIN LATERAL",
         "LEFT JOIN LATERAL"]

# What stands in FROM, and its columns.
Source = tuple[Piece, list[Column]]


class Scope(NamedTuple):
    """Columns that an expression can name: those of its own FROM, and those of the queries around it."""

    columns: list[Column]
    outer: list[Column] = []

    def for_subqueries(self) -> list[Column]:
        return self.columns + self.outer


class Queries:
    """Writes queries. `chance` decides everything, so that a seed repeats them.

    Depth is how many more levels of expressions and subqueries there may be.
    """

    def __init__(self, chance: random.Random) -> None:
        self.chance = chance
        self.names = (f"t{number}" for number in itertools.count(1))
        # Common table expressions of this statement: names, and the types of their columns.
        self.common: list[tuple[str, list[str]]] = []

    def one_in(self, number: int) -> bool:
        return self.chance.randrange(number) == 0

    def statement(self) -> Piece:
        """A whole query, perhaps with common table expressions."""
        self.common = []
        expressions = []
        while self.one_in(4):
            query, types = self.query([], 1)
            name = next(self.names)
            how = self.chance.choice(["", "MATERIALIZED ", "NOT MATERIALIZED "])
            expressions.append(sql("expression", f"{name} AS {how}($query)", query=query))
            self.common.append((name, types))
        query, _ = self.query([], self.chance.choice([0, 0, 1, 1, 1, 2]))
        if not expressions:
            return query
        return sql("query", "$expressions$query", expressions=optional("WITH $list ", list=listed(expressions)), query=query)

    # Expressions

    def expression(self, type_: str, scope: Scope, depth: int) -> Piece:
        if depth <= 0 or self.one_in(3):
            return self.leaf(type_, scope)
        templates = FOR_ALL_TYPES if self.one_in(6) else EXPRESSIONS[type_]
        return self.fill(type_, self.chance.choice(templates), scope, depth - 1)

    def leaf(self, type_: str, scope: Scope) -> Piece:
        """A column or a constant."""
        columns = scope.outer if scope.outer and self.one_in(3) else scope.columns
        choices: list[Part] = [column for column in columns if column.type == type_]
        if not choices or self.one_in(6):
            choices = list(CONSTANTS[type_])
        return Piece(type_, [self.chance.choice(choices)])

    def fill(self, type_: str, template: str, scope: Scope, depth: int) -> Piece:
        """The template (see `templates`) with its expressions."""
        drawn = {"same": type_, "other": self.chance.choice(TYPES)}
        made: list[Piece] = []

        def slot(name: str) -> Piece:
            *types, shape = name.split("_")
            types = [drawn.get(type_, type_) for type_ in types]
            if shape == "again":
                return made[-1]
            if shape == "constant":
                return Piece(types[0], [self.chance.choice(CONSTANTS[types[0]])])
            if shape == "value":
                return self.single_value(types[0], scope.for_subqueries(), depth)
            if shape == "rows":
                return self.query(scope.for_subqueries(), depth, types)[0]
            made.append(self.expression(drawn.get(shape, shape), scope, depth))
            return made[-1]

        return fill(type_, template, slot)

    def single_value(self, type_: str, outer: list[Column], depth: int) -> Piece:
        """A subquery with one column and at most one row."""
        if self.one_in(2):
            source, columns = self.source(outer, depth - 1)
            return sql(type_, "(SELECT $value FROM $source$where)", value=self.aggregate(type_, Scope(columns)), source=source,
                       where=self.where(Scope(columns, outer), depth))
        query, _ = self.query(outer, depth - 1, [type_])
        return sql(type_, f"(SELECT c0 FROM ($query) {next(self.names)} ORDER BY c0 LIMIT 1)", query=query)

    # FROM and WHERE

    def relation(self, outer: list[Column], depth: int) -> Source:
        """A table, a subquery or the like, and its columns."""
        name = next(self.names)
        if self.common and self.one_in(2):
            common, types = self.chance.choice(self.common)
            return Piece("relation", [f"{common} {name}"]), outputs(name, types)
        if depth > 0 and self.one_in(4):
            return self.subquery(name, outer, depth - 1)
        if self.one_in(12):
            return Piece("relation", [f"generate_series(0, 3) {name}(c0)"]), outputs(name, ["integer"])
        table = self.chance.choice(list(TABLES))
        return Piece("relation", [f"{table} {name}"]), columns_of(table, name)

    def subquery(self, name: str, outer: list[Column], depth: int) -> Source:
        query, types = self.query(outer, depth)
        return sql("relation", f"($query) {name}", query=query), outputs(name, types)

    def source(self, outer: list[Column], depth: int) -> Source:
        """What stands behind FROM, and its columns."""
        source, columns = self.relation(outer, depth)
        for _ in range(self.chance.choice([0, 0, 0, 1, 1, 2])):
            join = self.chance.choice(JOINS)
            if "LATERAL" in join:
                right, more = self.subquery(next(self.names), columns + outer, depth - 1)
            else:
                right, more = self.relation(outer, depth)
            template = f"$left {join} $right" + " ON $condition" * (not join.startswith("CROSS"))
            condition = self.join_condition(join, columns, more, outer, depth)
            source = sql("relation", template, left=source, right=right, condition=condition)
            columns = columns + more
        return source, columns

    def join_condition(self, join: str, left: list[Column], right: list[Column], outer: list[Column], depth: int) -> Piece:
        """Mostly that two columns are equal; for a FULL JOIN PostgreSQL takes nothing else."""
        pairs = [(one, other) for one in left for other in right if one.type == other.type]
        equal = Piece("equality", ["{} = {}".format(*self.chance.choice(pairs)) if pairs else "true"])
        if join == "FULL JOIN" or self.one_in(2):
            return equal
        more = optional(" AND $more", more=self.expression("boolean", Scope(left + right, outer), min(depth, 1)))
        return sql("condition", "$equal$more", equal=equal, more=more)

    def where(self, scope: Scope, depth: int) -> Part:
        if self.one_in(3):
            return ""
        condition = self.search(scope) if self.one_in(2) else self.expression("boolean", scope, max(depth, 1))
        return optional(" WHERE $condition", condition=condition)

    def search(self, scope: Scope) -> Piece:
        """A condition that indexes can answer, or two."""
        one, other = (self.fill("boolean", self.chance.choice(SEARCHES), scope, 0) for _ in range(2))
        if self.one_in(2):
            return one
        return sql("boolean", f"(($one) {self.chance.choice(['AND', 'OR'])} ($other))", one=one, other=other)

    # SELECT

    def query(self, outer: list[Column], depth: int, types: list[str] | None = None) -> tuple[Piece, list[str]]:
        """A query, and the types of its columns, which are called c0, c1 and so on."""
        types = types or self.chance.choices(TYPES, k=self.chance.randint(1, 4))
        shapes = [self.plain, self.plain, self.plain, self.grouped, self.grouped, self.windowed]
        if depth > 0:
            shapes += [self.combined, self.first_of_each]
        query = self.chance.choice(shapes)(outer, depth, types)
        if self.one_in(6):
            order = ", ".join(f"{at} {self.direction()}" for at in range(1, len(types) + 1))
            limited = f"SELECT * FROM ($query) {next(self.names)} ORDER BY {order} {self.chance.choice(LIMITS)}"
            query = sql("query", limited, query=query)
        return query, types

    def direction(self) -> str:
        return self.chance.choice(["ASC", "DESC", "NULLS FIRST", "DESC NULLS LAST"])

    def plain(self, outer: list[Column], depth: int, types: list[str]) -> Piece:
        source, columns = self.source(outer, depth)
        scope = Scope(columns, outer)
        items = [self.expression(type_, scope, min(depth, 2)) for type_ in types]
        distinct: Part = ""
        end: Part = ""
        order = order_of_rows(columns)
        if order and self.one_in(4):
            # The order of an index, perhaps.
            end = optional(f" ORDER BY {self.chance.choice(columns)} {self.direction()}, {order} LIMIT {self.chance.randint(1, 9)}")
        elif self.one_in(6):
            distinct = optional("DISTINCT ")
        return sql("query", "SELECT $distinct$items FROM $source$where$end", distinct=distinct, items=named(items), source=source,
                   where=self.where(scope, depth), end=end)

    def grouped(self, outer: list[Column], depth: int, types: list[str]) -> Piece:
        """Keys and aggregates."""
        source, columns = self.source(outer, depth)
        # Aggregates of nothing but outer columns would belong to the outer query.
        inside = Scope(columns)
        keys, items = [], []
        for type_ in types:
            same_type = [column for column in columns if column.type == type_]
            if same_type and self.one_in(2):
                template = self.chance.choice(["$key", "$key", "coalesce($key, $other)"])
                key = Piece("key", [self.chance.choice(same_type)])
                keys.append(sql(type_, template, key=key, other=self.leaf(type_, inside)))
                items.append(keys[-1])
            else:
                items.append(self.aggregate(type_, inside))
        group: Part = ""
        having: Part = ""
        if keys:
            group = sql("group", f" GROUP BY {self.chance.choice(GROUPINGS)}", keys=listed(keys))
        if self.one_in(4):
            having = optional(" HAVING $value > 1", value=self.aggregate("bigint", inside))
        return sql("query", "SELECT $items FROM $source$where$group$having", items=named(items), source=source,
                   where=self.where(Scope(columns, outer), depth), group=group, having=having)

    def aggregate(self, type_: str, scope: Scope) -> Piece:
        """An aggregate, perhaps of some rows only."""
        value = self.fill(type_, self.chance.choice(AGGREGATES[type_]), scope, 1)
        if not self.one_in(4):
            return value
        only = optional(" FILTER (WHERE $condition)", condition=self.expression("boolean", scope, 1))
        return sql(type_, "$value$only", value=value, only=only)

    def windowed(self, outer: list[Column], depth: int, types: list[str]) -> Piece:
        source, columns = self.source(outer, depth)
        scope = Scope(columns, outer)
        items = [self.window(type_, scope) if type_ in PEER_FUNCTIONS else self.expression(type_, scope, 1) for type_ in types]
        return sql("query", "SELECT $items FROM $source$where", items=named(items), source=source, where=self.where(scope, depth))

    def window(self, type_: str, scope: Scope, key: Part = None) -> Piece:
        """A window function whose result does not depend on how rows were found. `key` is its PARTITION BY."""
        order = order_of_rows(scope.columns)
        if order and self.one_in(2):
            functions, frames, order = ROW_FUNCTIONS, FRAMES, f", {order}"
        else:
            functions, frames, order = PEER_FUNCTIONS, PEER_FRAMES, ""
        function = self.fill("function", self.chance.choice(functions[type_]), scope, 0)
        partition = optional("PARTITION BY $key ", key=key or self.expression(self.chance.choice(TYPES), scope, 1))
        return sql(type_, f"$function OVER ($partition$order{order}$frame)", function=function, partition=partition,
                   order=sql("order", "ORDER BY $key", key=self.expression("integer", scope, 1)),
                   frame=optional(self.chance.choice(frames)))

    def combined(self, outer: list[Column], depth: int, types: list[str]) -> Piece:
        """Set operations."""
        left, _ = self.query(outer, depth - 1, types)
        right, _ = self.query(outer, depth - 1, types)
        return sql("query", f"($left) {self.chance.choice(SET_OPERATIONS)} ($right)", left=left, right=right)

    def first_of_each(self, outer: list[Column], depth: int, types: list[str]) -> Piece:
        """DISTINCT ON, in an order that leaves no choice."""
        query, _ = self.query(outer, depth - 1, types)
        order = ", ".join(f"c{at}" for at in range(len(types)))
        return sql("query", f"SELECT DISTINCT ON (c0) * FROM ($query) {next(self.names)} ORDER BY {order}", query=query)


def outputs(name: str, types: list[str]) -> list[Column]:
    """The columns of a subquery."""
    return [Column(name, f"c{at}", type_) for at, type_ in enumerate(types)]


def named(items: Iterable[Part]) -> Piece:
    return listed(sql("item", f"$item AS c{at}", item=item) for at, item in enumerate(items))


def order_of_rows(columns: list[Column]) -> str:
    """An order that leaves no two rows equal, if everything in FROM is a table."""
    tables = sorted({column.table for column in columns})
    with_id = sorted({column.table for column in columns if column.name == "id"})
    return ", ".join(f"{table}.id" for table in tables) if tables == with_id else ""
