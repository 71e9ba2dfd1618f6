"""The types of the random columns, with values and expressions for each.

In a value, `{n}` is a number that grows with each row. In an expression, `{c}` is the column.
"""

import dataclasses


@dataclasses.dataclass(frozen=True)
class Family:
    """Types that take the same values. ALTER COLUMN … TYPE changes between them, or to `text`."""

    types: list[str]
    value: str
    defaults: list[str]
    checks: list[str] = dataclasses.field(default_factory=list)
    # For indexes and generated columns, with their types.
    expressions: list[tuple[str, str]] = dataclasses.field(default_factory=list)
    # USING and the operator class.
    methods: list[tuple[str, str]] = dataclasses.field(default_factory=list)


INTEGERS = Family(["integer", "bigint", "smallint"], "{n}", ["0", "-1", "42", "1 + 2"],
                  ["{c} > -5", "{c} <> 0 OR {c} IS NULL", "{c} BETWEEN -9 AND 30000", "{c} NOT IN (-7, -8)"],
                  [("{c} * 2", "bigint"), ("abs({c})", "bigint"), ("{c}::text", "text"), ("coalesce({c}, 0)", "bigint")],
                  [("hash", ""), ("brin", "")])
TEXTS = Family(["text", "character varying(40)", "character varying", "character(12)"], "'v{n:04}'", ["''", "'it''s'", "upper('x')"],
               ["{c} <> ''", "length({c}) < 99", "{c} NOT LIKE 'z%'", "{c} !~ '^z'", "{c} NOT IN ('y', 'z')"],
               [("lower({c})", "text"), ("{c} || '!'", "text"), ("length({c})", "integer")],
               [("hash", ""), ("btree", "text_pattern_ops")])
FAMILIES = [
    INTEGERS, INTEGERS, INTEGERS, TEXTS, TEXTS, TEXTS,
    Family(["numeric", "numeric(12,2)", "double precision"], "{n}.5", ["0", "1.25", "-2.5"], ["{c} >= -10", "{c} < 1e6"],
           [("{c} + 1", "numeric"), ("round({c})", "numeric")]),
    Family(["boolean"], "{n} % 2 = 0", ["true", "false"], ["{c} OR NOT {c}", "{c} IS NOT NULL"], [("NOT {c}", "boolean")]),
    Family(["date", "timestamp without time zone", "timestamp(3) with time zone"], "date '2020-01-01' + {n}",
           ["'2001-02-03'", "now()", "CURRENT_DATE"], ["{c} > '1999-01-01'"], [], [("brin", "")]),
    Family(["interval"], "'{n} hours'", ["'1 day'"], ["{c} > '0'"]),
    Family(["uuid"], "'00000000-0000-0000-0000-{n:012}'", ["gen_random_uuid()"], [], [], [("hash", "")]),
    Family(["bytea"], "'b{n:04}'", ["'\\x00ff'"], ["octet_length({c}) < 99"], [("md5({c})", "text")]),
    Family(["jsonb"], "'{{\"k\": {n}}}'", ["'{}'"], ["jsonb_typeof({c}) = 'object'"], [("{c} ->> 'k'", "text")],
           [("gin", ""), ("gin", "jsonb_path_ops")]),
    Family(["integer[]", "bigint[]"], "'{{{n},1}}'", ["'{}'", "ARRAY[1, 2]"], ["cardinality({c}) < 9"], [("{c}[1]", "bigint")], [("gin", "")]),
    Family(["inet"], "'10.0.0.0'::inet + {n}", ["'127.0.0.1'"], ["family({c}) = 4"], [("host({c})", "text")], [("gist", "inet_ops")]),
    Family(["int4range"], "int4range({n}, {n} + 1)", ["'empty'"], [], [("lower({c})", "integer")], [("gist", "")]),
]
# A column has the family of its type, or of its domain's base type. Enums and composite types have these.
ENUMS = Family([], "'one'", ["'two'"], ["{c} <> 'never'"])
COMPOSITES = Family([], "NULL", [])


def family_of(type_name: str) -> Family:
    return next(family for family in FAMILIES if type_name in family.types)
