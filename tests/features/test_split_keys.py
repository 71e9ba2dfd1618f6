"""A range begins only at a key that a row could have."""

import psycopg
import pytest


@pytest.mark.parametrize("target", ["TABLE t", "INDEX by_note"])
def test_a_split_key_has_the_limit_of_other_keys(database, target):
    with psycopg.connect(database, autocommit=True) as session:
        session.execute("CREATE TABLE t (name text PRIMARY KEY, note text); CREATE INDEX by_note ON t (note)")
        with pytest.raises(psycopg.errors.ProgramLimitExceeded, match="key size"):
            session.execute(f"ALTER {target} SPLIT AT VALUES ('a'), (repeat('k', 70000))")
        assert session.execute(f"ALTER {target} UNSPLIT ALL").fetchall() == []
