"""Differences that are not reported, each with its reason."""

import re
from typing import NamedTuple

from .answers import Answer, without_scale


class Known(NamedTuple):
    """A difference between answers that match these patterns; an answer is its SQLSTATE and message, or its rows."""

    reason: str
    statement: str = ""
    holdfast: str = ""
    postgres: str = ""


KNOWN = [
    # In docs/sql/compatibility.md, under "Not there yet".
    Known("there are no subqueries in ON CONFLICT DO UPDATE", holdfast="^0A000 a subquery in ON CONFLICT DO UPDATE"),
    # What only Holdfast accepts.
    Known("to_jsonb('a') and the like: Holdfast takes the literal for text", postgres="^42804 could not determine polymorphic"),
    Known("arrays of two integer types can be compared, as in earlier releases",
          postgres=r"^42883 operator does not exist: (smallint|integer|bigint)\[\] \S+ (smallint|integer|bigint)\[\]"),
    Known("string_agg(DISTINCT 'a', ',' ORDER BY 'a'): the same literal is the same expression",
          statement="DISTINCT '", postgres="^42P10 in an aggregate with DISTINCT"),
    # What PostgreSQL leaves open.
    Known("what takes too long is not compared", holdfast="^57014"),
    Known("what takes too long is not compared", postgres="^57014"),
    Known("PostgreSQL cannot do that, so there is nothing to compare with", postgres="^0A000"),
    Known("a statement that breaks two rules may be told of either", holdfast="^2[123]", postgres="^2[123]"),
]

# Where one of several equal values is shown.
ONE_OF_EQUALS = r"GROUP BY|DISTINCT|UNION|EXCEPT|INTERSECT|LIMIT|FETCH|OFFSET|min\(|max\("


def reason(statement: object, ours: Answer, theirs: Answer) -> str | None:
    """Why this difference is not reported, or None if it is."""
    statement = str(statement)
    if ours.rows != theirs.rows and without_scale(ours) == without_scale(theirs) and re.search(ONE_OF_EQUALS, statement):
        return "of equal values that look different, such as 1.5 and 1.50, any may be shown"
    for known in KNOWN:
        seen = [(known.statement, statement), (known.holdfast, str(ours)), (known.postgres, str(theirs))]
        if all(re.search(pattern, text) for pattern, text in seen):
            return known.reason
    return None
