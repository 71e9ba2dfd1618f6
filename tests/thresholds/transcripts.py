"""Compares what psql prints for a golden session with the recorded output, apart from what a draw may change."""

import difflib
import re

ROW_COUNT = re.compile(r"\((\d+) rows?\)")
# An online schema change tells its client who waits. It has the usual notices too, and these are compared.
ONLINE_NOTICE = re.compile(r'^NOTICE:  00000: writers of table ".*" wait until this transaction ends\nDETAIL:  .*\n', re.M)
# On a busy machine it reports that it needs another attempt.
PAUSE_NOTICE = re.compile(r"^NOTICE:  00000: a pause of \d+ ms is too short .*\nHINT:  .*\n", re.M)
# It also shows the row that has failed it, where a blocking change and PostgreSQL show none.
ONLINE_DETAIL = re.compile(r"^((?:ALTER|CREATE TABLE .* PARTITION OF) .*\n(?:NOTICE: .*\n)*ERROR: .*\n)DETAIL:  Failing row contains .*\n", re.M)
# A join that spills returns its rows in another order, so another one may be the first to violate a constraint.
MERGE_DETAIL = re.compile(r"^(MERGE .*\nERROR: .*\nDETAIL:  Failing row contains ).*", re.M)
ERROR_POSITION = re.compile(r"^LINE \d+: .*\n *\^\n", re.M)
# On real nodes, the size of a table shrinks for a moment after a large commit, while its intents are resolved.
SIZE_CHECK = re.compile(r"^SELECT .*relation_size\(.*\n.*\n[tf|]+\n\(1 row\)\n", re.M)
SOURCE_LOCATION = re.compile(r"^LOCATION: .*\n", re.M)
PLAN = re.compile(r"^QUERY PLAN\n(?:.*\n)*?\(\d+ rows?\)\n", re.M)


def difference(script: str, recorded: str, printed: str) -> str:
    """A diff of the two outputs of a script. It is empty if they agree."""
    for addition in (SOURCE_LOCATION, ONLINE_NOTICE, PAUSE_NOTICE):
        printed = addition.sub("", printed)
    printed = ONLINE_DETAIL.sub(r"\1", printed)
    if "recorded-by-hand" in script.partition("\n")[0]:
        # These were not recorded with psql, which shortens the line that it quotes.
        recorded = ERROR_POSITION.sub("", recorded)
        printed = ERROR_POSITION.sub("", printed)
    expected = with_sorted_rows(script, without_varying_parts(recorded))
    found = with_sorted_rows(script, without_varying_parts(printed))
    return "\n".join(difflib.unified_diff(expected, found, "recorded", "printed", lineterm=""))


def without_plans(output: str) -> str:
    return PLAN.sub("", output)


def without_varying_parts(output: str) -> str:
    return MERGE_DETAIL.sub(r"\1", SIZE_CHECK.sub("", output))


def with_sorted_rows(script: str, output: str) -> list[str]:
    """The lines of the output, where the rows of each statement that asks for no order are sorted."""
    echoed = set(script.splitlines())
    lines: list[str] = []
    statement = ""
    for line in output.splitlines():
        if counted := ROW_COUNT.fullmatch(line):
            if not is_ordered(statement):
                first = len(lines) - int(counted[1])
                lines[first:] = sorted(lines[first:])
        elif line in echoed and not line.startswith("--"):
            # A row can equal a line of the script, but such a line does not begin with a keyword.
            if not statement.endswith(";"):
                statement += f" {line}"
            elif re.match(r"\(*[A-Za-z]+[ ;]|[A-Z]{4,}$", line):
                statement = line
        lines.append(line)
    return lines


def is_ordered(statement: str) -> bool:
    """Whether the order of the rows is defined. The ORDER BY of a subquery, a window or an aggregate does not do that."""
    outer = re.sub(r"'[^']*'", "", statement)
    while (shorter := re.sub(r"\([^()]*\)", "", outer)) != outer:
        outer = shorter
    return re.search(r"\b(ORDER\s+BY|FETCH|EXPLAIN|EXECUTE)\b", outer, re.I) is not None
