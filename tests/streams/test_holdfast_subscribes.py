"""Holdfast subscribes to PostgreSQL, while both lose servers."""

import pytest

from streams.bank import SCHEMA, TABLES, Bank
from streams.database import await_equal
from streams.subscription import audited, await_copied, await_flow, await_server, change_schema, rounds, subscribe, unsubscribe


@pytest.mark.long
def test_through_kills_restarts_splits_and_a_schema_change(three_nodes, postgres):
    source, copy = postgres, three_nodes
    bank, [publisher] = Bank(source), source.servers
    copy.run(SCHEMA)

    def node_of_stream():
        return copy.client_of(source)

    with bank.load(pause=0.05):
        bank.split(copy)
        subscribe(source, copy, TABLES)
        with copy.without(await_server(node_of_stream)):
            await_copied(copy, len(TABLES))
        with audited(copy):
            for number in rounds():
                bank.split(copy)
                if number % 2:
                    assert publisher.stop() == 0
                else:
                    # The slot goes back to its last checkpoint, and offers again what was applied.
                    publisher.kill()
                publisher.start()
                await_flow(bank, copy)
                if number == 1:
                    change_schema(source, copy, copy)
                with copy.without(await_server(node_of_stream)):
                    await_flow(bank, copy)
    await_equal(source, copy, *TABLES)
    assert copy.value("SELECT count(remark) FROM history")
    unsubscribe(source, copy)
