"""The golden sessions of `exec`, with psql through a node that leads no range: requests, programs and values cross the network."""

import subprocess

import pytest

from harness import ROOT

# The landing check has these sessions in thresholds/test_golden.py. Here they run with the defaults, and keep their order.
pytestmark = pytest.mark.long

TESTDATA = ROOT / "crates" / "exec" / "testdata"
SESSIONS = """
    aggregates_created array_dimensions composite_types constraint_changes current_of dependencies domains effects excluded_rows
    casts_created event_triggers fuzzy_matching operators_created text_search_created type_functions
    extensions first_error key_dependencies null_rows polymorphic_domains
    functions_catalog functions_guards functions_sql functions_writing inheritance inverted_indexes json_to_rows jsonpath materialized_views
    partition_triggers partitions plan_safety plpgsql_control plpgsql_errors plpgsql_queries range_types range_types_created
    records referential_actions regular_expressions scalar_types stored_names
    text_search triggers unique_keys volatile_operands writable_views
""".split()


@pytest.mark.parametrize("name", SESSIONS)
def test_a_session_gives_the_recorded_answers(urls, name):
    # The command is that of record.sh.
    command = ["psql", "-X", "-A", "-a", "-v", "VERBOSITY=verbose", urls[1]]
    sql = (TESTDATA / f"{name}.sql").read_text()
    done = subprocess.run(command, input=sql, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=300)
    answers = [line for line in done.stdout.splitlines() if not line.startswith("LOCATION:")]
    assert answers == (TESTDATA / f"{name}.out").read_text().splitlines()
