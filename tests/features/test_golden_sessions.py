"""The golden sessions of `exec`, with psql through a node that leads no range: requests, programs and values cross the network.

The nodes have the default thresholds. `cargo xtask test --golden` runs this file on an optimised binary, where it finds
what the compiler has changed.
"""

import pytest

from thresholds import registry, sessions
from thresholds.transcripts import difference

# The lower levels have these sessions in Rust, and in thresholds/test_golden.py.
pytestmark = pytest.mark.long

# These must give each line as it is recorded, also the order of rows that no ORDER BY defines.
EXACT = """
    aggregates_created array_dimensions composite_types constraint_changes current_of dependencies domains effects excluded_rows
    casts_created event_triggers fuzzy_matching operators_created text_search_created type_functions
    extensions first_error key_dependencies null_rows polymorphic_domains
    functions_catalog functions_guards functions_sql functions_writing inheritance inverted_indexes json_to_rows jsonpath materialized_views
    partition_triggers partitions plan_safety plpgsql_control plpgsql_errors plpgsql_queries range_types range_types_created
    records referential_actions regular_expressions scalar_types stored_names
    text_search triggers unique_keys volatile_operands writable_views
""".split()


@pytest.fixture(scope="module")
def nodes():
    with sessions.three_nodes({registry.SEED: "", registry.PINS: ""}) as nodes:
        yield nodes


@pytest.fixture
def url(nodes, name):
    with sessions.empty_database(nodes, nodes[nodes.index(nodes.leader()) - 1], name) as url:
        yield url


@pytest.mark.parametrize("name", sessions.NAMES)
def test_a_session_gives_the_recorded_answers(url, name):
    printed = sessions.play(url, name)
    if diff := difference(sessions.script(name), sessions.recorded(name), printed):
        pytest.fail(diff, pytrace=False)
    if name in EXACT:
        answers = [line for line in printed.splitlines() if not line.startswith("LOCATION:")]
        assert answers == sessions.recorded(name).splitlines()
