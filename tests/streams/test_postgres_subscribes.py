"""PostgreSQL subscribes to Holdfast."""

import pytest

from streams.bank import SCHEMA, TABLES, Bank, check_books
from streams.database import await_equal
from streams.subscription import audited, await_copied, await_flow, await_server, change_schema, rounds, subscribe, unsubscribe

NOTES = "CREATE TABLE notes (id int PRIMARY KEY, body text UNIQUE, tags text[], details jsonb, due timestamptz)"


def test_copy_changes_and_refresh(one_node, postgres):
    source, copy = one_node, postgres
    bank = Bank(source)
    source.run(f"""{NOTES}; INSERT INTO notes VALUES (1, E'a\\tb', '{{x,NULL}}', '{{"a": 1}}', now()), (2, NULL, NULL, NULL, NULL)""")
    copy.run(f"{SCHEMA}; {NOTES}")
    with bank.load(clients=2):
        subscribe(source, copy, ["accounts", "notes"])
        await_copied(copy, 2)
        await_equal(source, copy, "notes")
        for change in [
            "INSERT INTO notes SELECT i, 'é' || i, ARRAY[i::text], to_jsonb(i), now() FROM generate_series(3, 9) i",
            "UPDATE notes SET id = 10 WHERE id = 1; DELETE FROM notes WHERE id = 2; UPDATE notes SET tags = NULL WHERE id = 3",
            # The subscriber checks the unique key after each row.
            "UPDATE notes SET body = NULL WHERE id = 4; UPDATE notes SET body = 'é4' WHERE id = 5; UPDATE notes SET body = 'é5' WHERE id = 4",
            "TRUNCATE notes; INSERT INTO notes (id, body) VALUES (3, 'again')",
        ]:
            source.run(change)
            await_equal(source, copy, "notes")

        source.run("ALTER PUBLICATION bank ADD TABLE history")
        copy.run("ALTER SUBSCRIPTION bank REFRESH PUBLICATION")
        await_copied(copy, 3)
        check_books(copy)
    await_equal(source, copy, *TABLES)
    assert copy.run("SELECT apply_error_count, sync_error_count FROM pg_stat_subscription_stats") == [(0, 0)]
    unsubscribe(source, copy)


@pytest.mark.long
def test_through_kills_splits_and_a_schema_change(three_nodes, postgres):
    source, copy = three_nodes, postgres
    bank = Bank(source)
    copy.run(SCHEMA)

    def node_of_stream():
        return source.server_of(copy.value("SELECT pid FROM pg_stat_subscription WHERE relid IS NULL"))

    with bank.load():
        bank.split()
        subscribe(source, copy, TABLES)
        with source.without(await_server(node_of_stream)):
            await_copied(copy, len(TABLES))
        with audited(copy):
            for number in rounds():
                bank.split()
                await_flow(bank, copy)
                if number == 1:
                    change_schema(source, copy, source)
                with source.without(await_server(node_of_stream)):
                    await_flow(bank, copy)
    await_equal(source, copy, *TABLES)
    assert copy.value("SELECT count(remark) FROM history")
    assert "duplicate key" not in copy.servers[0].log.read_text()
    unsubscribe(source, copy)
