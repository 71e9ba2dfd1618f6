"""Random queries of the shapes with which ORMs load relations: lists within lists, and rows with several references."""

from .pieces import Part, Piece, listed, optional, sql
from .queries import Queries, Scope, named
from .tables import TABLES, Column, columns_of
from .templates import PEER_FUNCTIONS

# The columns with small numbers at which an index begins.
INDEXED = {"people": ["id", "boss"], "orders": ["id", "person"], "stock": ["id", "place"], "events": ["id", "person"]}


class Relations(Queries):
    def page(self) -> Piece:
        """Some rows of a table, with their relations."""
        name, table = next(self.names), self.chance.choice(list(TABLES))
        columns = columns_of(table, name)
        if self.one_in(5):
            return self.first_ranks(f"{table} {name}", f"{name}.id", columns)
        if self.one_in(4):
            return self.report()
        joins, items = self.related(columns, self.chance.randint(1, 3))
        limit = optional(f" ORDER BY {name}.id LIMIT {self.chance.randint(1, 12)}") if self.one_in(2) else ""
        return sql("query", f"SELECT $items FROM {table} {name}$joins$where$limit", items=named([f"{name}.id", *items]),
                   joins=joins, where=self.where(Scope(columns), 0), limit=limit)

    def first_ranks(self, source: str, identity: str, columns: list[Column]) -> Piece:
        """The first rows for each value of a column, as Django loads a slice of a relation."""
        group, key = self.chance.choice(columns), self.chance.choice(columns)
        order = self.chance.choice(["", " DESC", " NULLS FIRST"])
        parts: dict[str, Part] = {"id": identity, "group": group, "key": key, "where": self.where(Scope(columns), 0)}
        if self.one_in(4):
            return sql("query", f"SELECT DISTINCT ON ($group) $id AS c0 FROM {source}$where ORDER BY $group, $key{order}, $id", **parts)
        rank, last = self.chance.choice([("row_number", ", $id"), ("rank", ""), ("dense_rank", "")])
        rows = f"SELECT $id AS c0, {rank}() OVER (PARTITION BY $group ORDER BY $key{order}{last}) AS c1 FROM {source}$where"
        bound = f"{self.chance.choice(['<', '<=', '='])} {self.chance.randint(0, 3)}"
        return sql("query", f"SELECT c0, c1 FROM ({rows}) {next(self.names)} WHERE c1 {bound}", **parts)

    def report(self) -> Piece:
        """Windows or groups by the first column of a primary key, which is the distribution column if tables lie in shards."""
        name, result = next(self.names), next(self.names)
        source: list[Part] = [f"stock {name}"]
        columns, keys = columns_of("stock", name), [f"{name}.place"]
        for table in self.chance.sample(["people", "orders", "events"], self.chance.choice([0, 0, 1, 2, 3])):
            other, join = next(self.names), self.chance.choice(["JOIN", "JOIN", "LEFT JOIN", "RIGHT JOIN"])
            source.append(f" {join} {table} {other} ON {other}.id = {self.number(columns) if table == 'events' else keys[0]}")
            columns, keys = columns + columns_of(table, other), [*keys, f"{other}.id"]
        scope, key = Scope(columns), self.chance.choice(keys)
        types = self.chance.choices(list(PEER_FUNCTIONS), k=self.chance.randint(1, 3))
        if self.one_in(2):
            items, groups = [self.window(type_, scope, key) for type_ in types], ""
        else:
            items = [self.aggregate(type_, scope) for type_ in types]
            groups = f" GROUP BY {key}, {self.number(columns)}" if self.one_in(2) else f" GROUP BY {key}"
        rows = sql("rows", f"SELECT $items FROM $source$where{groups}", items=named([key, *items]),
                   source=Piece("joins", source), where=self.where(scope, 0))
        shown = Scope([Column(result, f"c{at}", type_) for at, type_ in enumerate(["integer", *types])])
        output: Part = "*"
        order = self.chance.choice(["", "", f" ORDER BY {', '.join(map(str, reversed(shown.columns)))} LIMIT 3"])
        if self.one_in(3):
            output, order = named(self.aggregate(type_, shown) for type_ in types), ""
        return sql("query", f"SELECT $output FROM ($rows) {result}$where{order}", output=output, rows=rows, where=self.where(shown, 0))

    def related(self, columns: list[Column], depth: int) -> tuple[Piece, list[Part]]:
        """Joins that keep each row at most once, and what they and further subqueries show."""
        joins: list[Part] = []
        items: list[Part] = []
        for _ in range(self.chance.randint(1, 3) if depth > 0 else 0):
            name = next(self.names)
            if self.one_in(3):
                table, join = self.chance.choice(list(TABLES)), self.chance.choice(["LEFT JOIN", "LEFT JOIN", "JOIN"])
                joins.append(f" {join} {table} {name} ON {name}.id = {self.number(columns)}")
                items.append(self.chance.choice(columns_of(table, name)))
                columns = columns + columns_of(table, name)
            elif self.one_in(3):
                items.append(sql("list", "($query)", query=self.children(columns, depth)))
            else:
                joins.append(sql("join", f" LEFT JOIN LATERAL ($query) {name} ON true", query=self.children(columns, depth)))
                items.append(f"{name}.c0")
        return Piece("joins", joins), items

    def number(self, columns: list[Column]) -> Column:
        return self.chance.choice([column for column in columns if column.type == "integer"])

    def children(self, outer: list[Column], depth: int) -> Piece:
        """One value for the rows that refer to an outer row."""
        name, table = next(self.names), self.chance.choice(list(TABLES))
        columns = columns_of(table, name)
        joins, items = self.related(columns, depth - 1 if self.one_in(2) else 0)
        items.append(self.expression(self.chance.choice(["integer", "text"]), Scope(columns, outer), 1))
        more = optional(" AND $search", search=self.search(Scope(columns, outer))) if self.one_in(3) else ""
        limit = self.chance.choice(["", "", " LIMIT 1", " LIMIT 3", " LIMIT 2 OFFSET 1"])
        rows = (f"SELECT {name}.id, jsonb_build_array($items) AS row FROM {table} {name}$joins "
                f"WHERE {name}.{self.chance.choice(INDEXED[table])} = {self.number(outer)}$more "
                f"ORDER BY {name}.id {self.chance.choice(['ASC', 'DESC'])}{limit}")
        value = self.chance.choice(["jsonb_agg(row ORDER BY id)", "coalesce(jsonb_agg(row ORDER BY id), '[]')", "count(*)"])
        return sql("children", f"SELECT {value} AS c0 FROM ({rows}) {next(self.names)}", items=listed(items), joins=joins, more=more)
