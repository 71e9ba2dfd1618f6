"""A few seeds. `python -m dumps` runs many."""

import pytest

import harness
from dumps.round_trip import FLAGS, Servers
from harness.postgres import postgres_18, temporary_postgres


@pytest.fixture(scope="module")
def servers():
    with temporary_postgres(postgres_18()) as postgres, harness.cluster(flags=FLAGS) as [node]:
        yield Servers(postgres, node)


@pytest.mark.long
@pytest.mark.parametrize("seed", [*range(6), 8])
def test_the_dump_of_each_side_restores_on_the_other(servers, seed):
    servers.check(seed)
