#!/usr/bin/env python3
"""Makes src/builtin/registry.rs: the functions, operators and aggregates of the types in `datum::builtin`.

    PGHOST=... PGPORT=... PGUSER=... python3 testdata/builtin_types.py [--missing]

It asks a PostgreSQL 15 for all overloads that take or return one of these types. An overload is taken if src/builtin
has a function with the name of its C function (prosrc).
"""

import json
import re
import subprocess
import sys
from pathlib import Path
from typing import Any

Row = dict[str, Any]

SOURCES = Path(__file__).resolve().parent.parent / "src" / "builtin"
TYPES = SOURCES.parents[2] / "datum" / "src" / "builtin"
CODE = "\n".join(path.read_text() for path in sorted(TYPES.rglob("*.rs")))
PLAIN = {
    "bool": "Bool", "int2": "Int2", "int4": "Int4", "int8": "Int8", "float4": "Float4", "float8": "Float8",
    "numeric": "Numeric", "text": "Text", "bytea": "Bytea", "date": "Date", "timestamp": "Timestamp",
    "timestamptz": "TimestampTz", "jsonb": "Jsonb",
}  # fmt: skip
POLYMORPHIC = {"anyrange": "AnyRange", "anymultirange": "AnyMultirange", "anyelement": "AnyElement"}
BUILTIN = {name: variant for variant, name in re.findall(r'\(\s*Builtin::(\w+),\s*"(\w+)",\s*\d+,', CODE)}
del BUILTIN["xid8"]  # src/builtin/xid8.rs has its own table.
COMPARISONS = {"=": "Eq", "<>": "Ne", "<": "Lt", "<=": "Le", ">": "Gt", ">=": "Ge"}
# Types whose comparison operators are no B-tree order.
UNORDERED = {"point", "box", "path", "polygon", "circle", "lseg", "line"}
VOLATILITY = {"i": "Immutable", "s": "Stable", "v": "Volatile"}
AGGREGATES = {
    "min": "Min", "max": "Max", "bit_and": "BitAnd", "bit_or": "BitOr", "bit_xor": "BitXor", "sum": "Combine",
    "range_agg": "Collect", "range_intersect_agg": "Combine", "xmlagg": "Collect",
}  # fmt: skip
SPANS = {
    "@>": "range_contains", "<@": "range_contained_by", "&&": "range_overlaps", "<<": "range_before",
    ">>": "range_after", "&<": "range_overleft", "&>": "range_overright", "-|-": "range_adjacent",
    "+": "range_union", "-": "range_minus", "*": "range_intersect",
}  # fmt: skip
# Functions that serve several types.
SHARED = [("^multirange", "range"), ("macaddr8", "macaddr"),
          ("from_multirange", "from_range"), (r"(int|flt)\d(?=_mul_cash)", r"\1"),
          (r"(cash_..._(int|flt))\d", r"\1"),
          (r"^(point|box|poly|circle)_((over)?(left|right|below|above))$", r"shape_\2"),
          (r"^(point_eq|box_same|circle_same|lseg_eq)$", "shape_same"), ("^lseg_ne$", "point_ne"),
          (r"^(box|circle|lseg|path_n)_(eq|ne|lt|le|gt|ge)$", r"shape_\2"),
          (r"^(box|circle)_(overlap|contain|contained)$", r"shape_\2"),
          (r"^(box|poly|circle)_contain_pt$", "shape_contain"),
          (r"^(on_pb|pt_contained_poly|pt_contained_circle)$", "shape_contained"),
          (r"^((point|box|circle)_distance|dist_(pc|cpoint|pb|bp))$", "shape_distance"),
          (r"^((point|box)_(add|sub|mul|div)|(path|circle)_(add|sub|mul|div)_pt)$", r"shape_\3\5"),
          (r"^(box|circle|lseg|path|poly)_(center|area|length|npoints)$", r"shape_\2")]  # fmt: skip


def query(select: str) -> list[Row]:
    """The rows of a query."""
    command = ["psql", "-XqAtc", f"select json_agg(q) from ({select}) q"]
    rows: list[Row] = json.loads(subprocess.run(command, check=True, capture_output=True, text=True).stdout)
    return rows


def implemented() -> dict[str, str]:
    """Maps the names of the functions in src/builtin to their code."""
    found = {name: f"Plain(misc::{name})" for name in ("cmp", "larger", "smaller")}
    found |= {name.lower(): f"Plain(compare::{name.lower()})" for name in COMPARISONS.values()}
    for path in sorted(SOURCES.rglob("*.rs")):
        module = "::".join(["super", *path.relative_to(SOURCES).with_suffix("").parts]).removesuffix("::mod")
        text = path.read_text()
        for block in re.findall(r"^scalars! \{\n(.*?)^\}", text, re.S | re.M):
            for name in re.findall(r"^    (\w+)(?:\[\w+\])?\(.*=>", block, re.M):
                found[name] = f"Plain({module}::{name})"
        for name in re.findall(r"^    (make_\w+) =>", text, re.M):
            found[name] = f"Plain({module}::{name})"
        for name, types in re.findall(r"^pub\(crate\) fn (\w+)\(\s*args: &\[Datum\],\s*(types)?", text, re.M):
            found[name] = f"{'Typed' if types else 'Plain'}({module}::{name})"
    return found


def rust_type(name: str) -> str | None:
    """The expression for a type, if it exists."""
    if name.startswith("_"):
        element = rust_type(name[1:])
        return element and f"Type::Array(&{element})"
    if name in POLYMORPHIC:
        return POLYMORPHIC[name]
    if name in BUILTIN:
        return f"Builtin(B::{BUILTIN[name]})"
    return f"Type::{PLAIN[name]}" if name in PLAIN else None


def signature(proc: Row) -> list[str] | None:
    """The types of the parameters and of the result, if one of them is in src/builtin."""
    types = [*proc["args"], proc["result"]]
    if proc["variadic"]:
        types[-2] = types[-2].removeprefix("_")
    is_own = any(name.removeprefix("_") in BUILTIN or name in ("anyrange", "anymultirange") for name in types)
    return types if is_own or proc["name"].startswith("xml_is_") else None


def code_name(proc: Row, types: list[str], symbol: str | None, code: dict[str, str]) -> str:
    """The name of the function that implements an overload."""
    source: str = proc["source"]
    if symbol in COMPARISONS and types[0] not in UNORDERED:
        return COMPARISONS[symbol].lower()
    if proc["name"] in BUILTIN and source.startswith(("range_constructor", "multirange_constructor")):
        return f"make_{proc['name']}"
    if symbol and "range" in types[0] + types[-2]:
        element = "range" not in types[0] or "range" not in types[1]
        return {"@>": "range_contains_elem", "<@": "elem_contained_by_range"}[symbol] if element else SPANS[symbol]
    if proc["name"] == "multirange":
        return "range_as_multirange"
    for pattern, replacement in SHARED:
        source = re.sub(pattern, replacement, source)
    if source not in code and (general := re.search(r"(cmp|larger|smaller)$", source)):
        return general[1] if len(types) == 3 and types[0] == types[1] and "gin" not in source else source
    # Functions that are written in SQL have no C function.
    return source or "_".join([proc["name"], *proc["args"]])


def main() -> None:
    """Writes the file."""
    procs = query("""
        select p.oid::int, proname name, prokind kind, proretset set, provolatile volatility, proisstrict strict,
          provariadic <> 0 variadic, pronargdefaults defaults, case prolang when 12 then lower(prosrc) else '' end source,
          array(select typname from unnest(proargtypes) with ordinality a(t, n) join pg_type on oid = t order by n) args,
          (select typname from pg_type where oid = prorettype) result
        from pg_proc p where pronamespace = 11 order by proname, p.oid""")
    operators = query("""
        select o.oid::int, o.oprname symbol, o.oprcode::int function, coalesce(c.oprname, '') commutator,
          coalesce(n.oprname, '') negator
        from pg_operator o left join pg_operator c on c.oid = o.oprcom left join pg_operator n on n.oid = o.oprnegate
        order by o.oid""")
    code = implemented()
    tables: dict[str, list[str]] = {"functions": [], "operators": [], "sets": [], "aggregates": []}
    for proc in procs:
        own = [operator for operator in operators if operator["function"] == proc["oid"]]
        symbol = own[0]["symbol"] if own else None
        name, volatility = proc["name"], VOLATILITY[proc["volatility"]]
        strict, variadic = json.dumps(proc["strict"] and not proc["variadic"]), json.dumps(proc["variadic"])
        if types := signature(proc):
            rust = [rust_type(each) for each in types]
            found = code.get(code_name(proc, types, symbol, code))
            if None in rust or not (name in AGGREGATES if proc["kind"] == "a" else found):
                if "--missing" in sys.argv and None not in rust:
                    print(name, types, proc["source"], file=sys.stderr)
                continue
            oid = proc["oid"]
            result = f"ReturnType::{rust[-1]}" if types[-1] in POLYMORPHIC else f"Returns({rust[-1]})"
            params = [str(each) if each in POLYMORPHIC.values() else f"Exact({each})" for each in rust]
            # Each parameter with a default adds an overload without it.
            for count in range(len(types) - 1, len(types) - 2 - proc["defaults"], -1):
                args = "&[" + ", ".join(params[:count]) + "]"
                head = f'name: "{name}", oid: {oid}, args: {args}'
                if proc["kind"] == "a":
                    kind = f"partial: {json.dumps(AGGREGATES[name] != 'Collect')}, kind: AggregateKind::{AGGREGATES[name]}"
                    tables["aggregates"].append(f"AggregateFunction {{ {head}, ret: {result}, {kind} }}")
                elif proc["set"]:
                    tables["sets"].append(
                        f'SetFunction {{ {head}, variadic: false, columns: &[("{name}", {result})], strict: {strict}, '
                        f"volatility: {volatility}, eval: {str(found).removeprefix('Plain(')[:-1]} }}"
                    )
                else:
                    order = f"Some({COMPARISONS[str(symbol)]})" if "compare::" in str(found) else "None"
                    shown = f'Some("{symbol}")' if symbol else "None"
                    tables["functions"].append(
                        f'f("{name}", {oid}, {args}, {variadic}, {result}, {strict}, {volatility}, {found}, {order}, {shown})'
                    )
            for operator in own:
                symbols = f'"{operator["commutator"]}", "{operator["negator"]}"'
                tables["operators"].append(f'o("{operator["symbol"]}", {operator["oid"]}, {oid}, {symbols})')
    body = "".join(
        f"    {field}: &[\n" + "".join(f"        {line},\n" for line in lines) + "    ],\n"
        for field, lines in tables.items()
    )
    (SOURCES / "registry.rs").write_text(f"{HEAD}{body}}};\n")


HEAD = """//! The functions, operators and aggregates of the types in [`datum::builtin`].
//!
//! Made by `testdata/builtin_types.py` from the catalog of a PostgreSQL 15; not to be edited.

use datum::builtin::Builtin as B;
use datum::types::Type::{self, Builtin};
use datum::volatility::Volatility::{Immutable, Stable};

use super::Part;
use crate::aggregate::{AggregateFunction, AggregateKind};
use crate::function::ArgType::{AnyElement, AnyMultirange, AnyRange, Exact};
use crate::function::Comparison::{Eq, Ge, Gt, Le, Lt, Ne};
use crate::function::ReturnType::{self, Exact as Returns};
use crate::function::SetFunction;
use crate::functions::registry::Code::Plain;
use crate::functions::registry::{f, o};
use crate::functions::{compare, misc};

#[rustfmt::skip]
pub(super) static PART: Part = Part {
"""

if __name__ == "__main__":
    main()
