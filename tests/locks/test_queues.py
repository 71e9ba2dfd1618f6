"""Job queues: finished jobs cost nothing, and workers do not disturb each other."""

from concurrent.futures import ThreadPoolExecutor

import psycopg
import pytest

import harness
from harness import eventually

FINISHED = 4000
KEYS_MAX = 200
LOCKED = "LIMIT 1 FOR UPDATE SKIP LOCKED"
DELETE = "DELETE FROM {t} WHERE id = (SELECT id FROM {t} %s) RETURNING id"
FINISH = "UPDATE {t} SET state = 'done' WHERE id = (SELECT id FROM {t} WHERE state = 'new' %s) RETURNING id"

# The index, and the statement that takes a job. A priority and a ticket put new jobs between the finished ones.
SHAPES = {
    "first": (None, DELETE % f"ORDER BY id {LOCKED}"),
    "last": (None, DELETE % f"ORDER BY id DESC {LOCKED}"),
    "unlocked": (None, DELETE % "ORDER BY id LIMIT 1"),
    "least": (
        None,
        "DELETE FROM {t} WHERE id = (SELECT min(id) FROM {t}) RETURNING id",
    ),
    "filtered": (None, DELETE % f"WHERE state = 'new' ORDER BY id {LOCKED}"),
    "plain_index": ("(state, id)", FINISH % f"ORDER BY id {LOCKED}"),
    "partial_index": ("(id) WHERE state = 'new'", FINISH % f"ORDER BY id {LOCKED}"),
    "priority": ("(priority, run_at)", DELETE % f"ORDER BY priority, run_at {LOCKED}"),
    "random": ("(ticket)", DELETE % f"ORDER BY ticket {LOCKED}"),
}


@pytest.fixture(scope="module")
def alone(tmp_path_factory):
    """A node whose metrics count only these tests."""
    with harness.cluster(folder=tmp_path_factory.mktemp("queues")) as [node]:
        yield node


def create(c, table, index=None):
    c.execute(
        f"""CREATE TABLE {table} (id bigserial PRIMARY KEY, state text DEFAULT 'new', ticket float8 DEFAULT random(),
        priority int DEFAULT (random() * 3)::int, run_at timestamptz DEFAULT clock_timestamp())
        WITH (autovacuum_enabled = false)"""
    )
    if index:
        c.execute(f"CREATE INDEX ON {table} {index}")


def add(c, table, jobs):
    c.execute(
        f"INSERT INTO {table} (state) SELECT 'new' FROM generate_series(1, {jobs})"
    )


def keys_for_each_job(node, c, table, take, jobs=40):
    """How many keys the node looks at for a job. The first scan may pay for the history."""

    def cycle():
        add(c, table, 1)
        assert len(c.execute(take.format(t=table)).fetchall()) == 1

    cycle()
    before = node.metrics()["holdfast_scan_keys_total"]
    for _ in range(jobs):
        cycle()
    return (node.metrics()["holdfast_scan_keys_total"] - before) / jobs


@pytest.mark.parametrize("shape", SHAPES)
def test_finished_jobs_are_not_stepped_over(alone, shape):
    (index, take), table = SHAPES[shape], f"jobs_{shape}"
    with (
        psycopg.connect(alone.url(), autocommit=True) as c,
        psycopg.connect(alone.url()) as long,
    ):
        create(c, table, index)
        add(c, table, FINISHED)
        assert long.execute(f"SELECT count(*) FROM {table}").fetchone() == (FINISHED,)
        if shape == "filtered":
            c.execute(f"UPDATE {table} SET state = 'failed' WHERE id % 1000 = 500")
        finish = (
            f"UPDATE {table} SET state = 'done'"
            if take.startswith("UPDATE")
            else f"DELETE FROM {table}"
        )
        c.execute(f"{finish} WHERE state = 'new'")
        c.execute(f"ANALYZE {table}")
        # The keys are not dead before their intents are resolved.
        eventually(lambda: keys_for_each_job(alone, c, table, take) < KEYS_MAX, seconds=10)
        assert long.execute(
            f"SELECT count(*) FROM {table} WHERE state = 'new'"
        ).fetchone() == (FINISHED,)


def test_after_a_restart_only_the_first_scan_pays(fresh_node):
    with psycopg.connect(fresh_node.url(), autocommit=True) as c:
        create(c, "jobs")
        add(c, "jobs", FINISHED)
        c.execute("DELETE FROM jobs")
    fresh_node.kill()
    fresh_node.start()
    with psycopg.connect(fresh_node.url(), autocommit=True) as c:
        eventually(
            lambda: keys_for_each_job(fresh_node, c, "jobs", SHAPES["first"][1]) < KEYS_MAX,
            seconds=10,
        )


@pytest.mark.parametrize("levels", ["serializable", "postgresql"])
def test_each_job_is_handed_out_once(database, levels):
    def work(_):
        taken = []
        with psycopg.connect(database, options=f"-c isolation_levels={levels}") as c:
            while jobs := c.execute(
                "SELECT id FROM jobs ORDER BY id LIMIT 3 FOR UPDATE SKIP LOCKED"
            ).fetchall():
                c.execute(
                    "DELETE FROM jobs WHERE id = ANY (%s)", ([job for (job,) in jobs],)
                )
                c.commit()
                taken += jobs
        return taken

    with psycopg.connect(database, autocommit=True) as c:
        create(c, "jobs")
        add(c, "jobs", 240)
        c.execute("ALTER TABLE jobs SPLIT AT VALUES (101), (102)")
    with ThreadPoolExecutor(4) as workers:
        taken = [job for jobs in workers.map(work, range(4)) for (job,) in jobs]
    assert sorted(taken) == list(range(1, 241))


@pytest.mark.parametrize("levels", ["serializable", "postgresql"])
@pytest.mark.parametrize("order", ["id", "id DESC", "id % 2, id"])
def test_only_the_first_free_rows_are_locked(database, levels, order):
    def lock(c, limit):
        return c.execute(
            f"SELECT id FROM jobs ORDER BY {order} LIMIT {limit} FOR UPDATE SKIP LOCKED"
        ).fetchall()

    options = f"-c isolation_levels={levels}"
    with psycopg.connect(database, autocommit=True) as c:
        create(c, "jobs")
        add(c, "jobs", 60)
        c.execute("ALTER TABLE jobs SPLIT AT VALUES (20), (41)")
        rows = c.execute(f"SELECT id FROM jobs ORDER BY {order}").fetchall()
        with (
            psycopg.connect(database, options=options) as a,
            psycopg.connect(database, options=options) as b,
        ):
            assert lock(a, 39) == rows[:39]
            assert lock(b, 3) == rows[39:42]
            assert lock(c, 100) == rows[42:]


@pytest.mark.parametrize(
    "take",
    [
        "DELETE FROM jobs WHERE id = ({next}) RETURNING id",
        "DELETE FROM jobs WHERE id IN ({next}) RETURNING id",
        "WITH next AS ({next}) UPDATE jobs SET state = 'done' FROM next WHERE jobs.id = next.id RETURNING jobs.id",
        "UPDATE jobs SET state = 'done' FROM ({next}) next WHERE jobs.id = next.id RETURNING jobs.id",
    ],
    ids=["scalar", "in", "with", "from"],
)
def test_workers_of_a_queue_that_looks_empty_read_only_their_jobs(database, take):
    take = take.format(next=f"SELECT id FROM jobs WHERE state = 'new' ORDER BY id {LOCKED}")
    with psycopg.connect(database, autocommit=True) as c:
        create(c, "jobs")
        c.execute("ANALYZE jobs")
        add(c, "jobs", 3)
        assert not any("Seq Scan" in line for (line,) in c.execute(f"EXPLAIN {take}"))
        with psycopg.connect(database) as a, psycopg.connect(database) as b:
            assert (a.execute(take).fetchall(), b.execute(take).fetchall()) == ([(1,)], [(2,)])
            b.commit()
            a.commit()
