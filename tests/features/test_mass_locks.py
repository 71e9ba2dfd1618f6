"""One statement locks a quarter of a million rows, while another client writes the rest of the table."""

import psycopg
import pytest

ROWS = 250_000


@pytest.mark.long
@pytest.mark.parametrize("levels", ["serializable", "postgresql"])
def test_a_mass_change_by_key_locks_only_its_rows(database, levels):
    options = {"autocommit": True, "options": f"-c isolation_levels={levels} -c lock_timeout=10s"}
    with psycopg.connect(database, **options) as a, psycopg.connect(database, **options) as b:
        a.execute("CREATE TABLE t (id int PRIMARY KEY, n int)")
        a.execute(f"INSERT INTO t SELECT generate_series(1, {ROWS + 10}), 0")
        for statement in ["SELECT FROM t WHERE id <= {} FOR UPDATE", "DELETE FROM t WHERE id <= {}"]:
            with a.transaction():
                assert a.execute(statement.format(ROWS)).rowcount == ROWS
                assert b.execute(f"UPDATE t SET n = n + 1 WHERE id > {ROWS}").rowcount == 10
                with pytest.raises(psycopg.errors.LockNotAvailable):
                    b.execute(f"SELECT FROM t WHERE id = {ROWS} FOR SHARE NOWAIT")
        assert b.execute("SELECT count(*), sum(n) FROM t").fetchone() == (10, 20)
