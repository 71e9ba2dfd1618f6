"""The usual parts of a dashboard in the scans of large tables: the same answers as at the gateway."""

import psycopg
import pytest

pytestmark = pytest.mark.usefixtures("reads_at_leaseholders")

# The times span the nights in which Berlin and Lord Howe Island turn their clocks back.
EVENTS = """
CREATE TABLE events (id int PRIMARY KEY, at timestamptz, day date, visitor int, code char(3), price numeric, props jsonb);
INSERT INTO events SELECT n, CASE n % 2 WHEN 0 THEN timestamptz '2021-10-29 00:00+00' ELSE '2021-04-01 00:00+00' END
        + n * interval '61 seconds',
    date '2021-03-01' + n % 60, nullif(n % 97, 3), (n % 13)::text, round(n % 7 / 2.0, 1 + n % 2),
    jsonb_build_object('page', 'p' || n % 5, 'size', n % 11, 'device', jsonb_build_object('os', nullif(n % 3, 0)))
    FROM generate_series(1, 6000) n;
UPDATE events SET at = 'infinity', props = NULL WHERE id = 3000;
ANALYZE events
"""
IN_SCAN = [
    "SELECT date_trunc('hour', at), count(*), count(*) FILTER (WHERE at < date '2021-10-31') FROM events GROUP BY 1",
    "SELECT date_trunc('day', at), sum(CASE WHEN visitor < 9 THEN price ELSE 0 END) FROM events GROUP BY 1",
    "SELECT at::date, extract(hour FROM at), max(at::timestamp(0)) FROM events WHERE at >= timestamp '2021-04-03' GROUP BY 1, 2",
    "SELECT date_trunc('month', day), date_trunc('week', at, 'Asia/Kolkata'), min(date_part('dow', at)) FROM events GROUP BY 1, 2",
    "SELECT props->>'page', props#>>'{device,os}', sum((props->'size')::int) FROM events WHERE props ? 'size' GROUP BY 1, 2",
    "SELECT count(DISTINCT visitor), count(DISTINCT code), count(*), sum(DISTINCT price) FROM events",
    "SELECT at::date, avg(price), count(DISTINCT visitor) FILTER (WHERE props->>'page' = 'p1'), max(code) FROM events GROUP BY 1",
    "SELECT count(DISTINCT visitor), sum(price) FROM events WHERE visitor * visitor < 0",
]
# The order of the rows could change these results.
AT_GATEWAY = [
    "SELECT count(DISTINCT visitor), sum(price::float8 / 3) FROM events",
    "SELECT count(DISTINCT visitor), max(price) FROM events",
]


def run(c, sql):
    """The rows as texts, which show scales, and whether the scan has aggregated them."""
    rows = c.execute(f"SELECT answer::text FROM ({sql}) answer").fetchall()
    plan = "\n".join(line for (line,) in c.execute(f"EXPLAIN ANALYZE {sql}"))
    return sorted(rows), "Evaluated In: scan" in plan


@pytest.mark.long
def test_dashboards_run_in_the_scan_in_each_time_zone(urls):
    with psycopg.connect(urls[0], autocommit=True) as c:
        for statement in EVENTS.split(";"):
            c.execute(statement)
    for url, zone in zip(urls, ["Europe/Berlin", "Australia/Lord_Howe", "-3.5"]):
        with psycopg.connect(url, autocommit=True, prepare_threshold=None) as c:
            c.execute("SELECT set_config('TimeZone', %s, false)", [zone])
            for sql in IN_SCAN + AT_GATEWAY:
                c.execute("SET enable_parallel_hash = off")
                expected, _ = run(c, sql)
                c.execute("RESET enable_parallel_hash")
                assert run(c, sql) == (expected, sql in IN_SCAN), (zone, sql)
