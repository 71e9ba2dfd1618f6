"""Work on whole tables: reports, sweeps and vectors. Its tables and statements are those of no benchmark."""

import contextlib
import itertools
import random
from collections.abc import Iterator

import psycopg

from bench.servers import Server

REPORT_TABLES = """
CREATE TABLE sites (id int PRIMARY KEY, name text NOT NULL, country text NOT NULL);
CREATE TABLE visitors (id bigint PRIMARY KEY, plan text NOT NULL, joined date NOT NULL);
CREATE TABLE visits (id bigint PRIMARY KEY, site int NOT NULL, visitor bigint NOT NULL, at timestamptz NOT NULL, day date NOT NULL,
    path text NOT NULL, seconds int, score float8 NOT NULL, paid numeric(12, 2) NOT NULL, is_new boolean NOT NULL, details jsonb);
INSERT INTO sites SELECT n, 'site ' || n, (ARRAY['de', 'fr', 'jp', 'us', 'br'])[n % 5 + 1] FROM generate_series(1, 50) n;
INSERT INTO visitors SELECT n, (ARRAY['free', 'team', 'large'])[n % 3 + 1], date '2024-01-01' + n % 400 FROM generate_series(1, {visitors}) n;
INSERT INTO visits SELECT n, 1 + floor(50 * random() ^ 2), 1 + floor({visitors} * random()), at, at::date,
        (ARRAY['/docs/', '/shop/', '/blog/'])[n % 3 + 1] || floor(200 * random()), nullif(floor(600 * random()), 0), random(), 500 * random(),
        random() < 0.3, jsonb_build_object('device', (ARRAY['phone', 'tablet', 'desktop'])[1 + floor(3 * random())], 'clicks', n % 17,
                                           'source', jsonb_build_object('campaign', 'c' || n % 12))
    FROM (SELECT n, timestamptz '2025-01-01 00:00Z' + interval '360 days' * n / {visits} AS at FROM generate_series(1, {visits}) n) times;
ANALYZE sites, visitors, visits
"""
REPORTS = [
    "SELECT count(*), sum(paid), avg(score), min(at), max(seconds) FROM visits",
    "SELECT sum(paid * (1 + site % 3)) FROM visits WHERE day >= '2025-03-01' AND day < '2025-10-01' AND paid BETWEEN 20 AND 400",
    "SELECT is_new, count(*), sum(paid), sum(paid * 0.19), avg(seconds) FROM visits GROUP BY 1",
    "SELECT path, site, count(*) FROM visits WHERE path LIKE '/docs/%' OR path LIKE '%7%' GROUP BY 1, 2 ORDER BY 3 DESC LIMIT 20",
    "SELECT visitor, sum(paid) FROM visits GROUP BY 1 HAVING count(*) > 5 ORDER BY 2 DESC LIMIT 10",
    "SELECT date_trunc('month', at), count(*), count(DISTINCT visitor) FROM visits GROUP BY 1 ORDER BY 1",
    "SELECT extract(dow FROM day), count(*) FILTER (WHERE is_new), sum(paid) FILTER (WHERE seconds > 60) FROM visits GROUP BY 1",
    "SELECT site, sum(CASE WHEN score > 0.5 THEN paid ELSE 0 END), avg(coalesce(seconds, 0)) FROM visits WHERE site IN (1, 2, 5, 9) GROUP BY 1",
    "SELECT details ->> 'device', sum((details ->> 'clicks')::int) FROM visits WHERE details #>> '{source,campaign}' <> 'c3' GROUP BY 1",
    "SELECT DISTINCT site, is_new FROM visits WHERE seconds IS NOT NULL",
    "SELECT id, path, score FROM visits WHERE NOT is_new ORDER BY score DESC LIMIT 10",
    "SELECT s.country, sum(v.paid) FROM visits v JOIN sites s ON s.id = v.site GROUP BY 1 ORDER BY 2 DESC",
    """SELECT s.name, u.plan, count(*), avg(v.score) FROM visits v JOIN sites s ON s.id = v.site JOIN visitors u ON u.id = v.visitor
       WHERE s.country IN ('de', 'us') AND u.joined < '2024-06-01' AND v.day > u.joined GROUP BY 1, 2""",
    "SELECT u.plan, count(v.id) FROM visitors u LEFT JOIN visits v ON v.visitor = u.id AND v.paid > 300 GROUP BY 1",
    "SELECT count(*) FROM visits WHERE visitor IN (SELECT id FROM visitors WHERE plan = 'team')",
    "SELECT count(*) FROM visitors u WHERE NOT EXISTS (SELECT FROM visits v WHERE v.visitor = u.id AND v.seconds > 500)",
]
# The second scan at a node fills its cache of columns, and the later ones read it.
REPORT_ROUNDS = 12
DIMENSIONS, TOPICS = 128, 30
# An index of fewer than 2,000 vectors has one cell.
VECTORS_MIN = 2500
SEARCHES = 200


@contextlib.contextmanager
def sessions_in_turn(server: Server) -> Iterator[Iterator[psycopg.Connection]]:
    """A session at each node."""
    with contextlib.ExitStack() as stack:
        yield itertools.cycle([stack.enter_context(psycopg.connect(gateway, autocommit=True)) for gateway in server.gateways()])


def execute_each(server: Server, statements: str) -> None:
    for statement in statements.split(";"):
        server.sql(statement)


def reports(server: Server, rows: int) -> None:
    """A few writes after each round empty some of the cached columns."""
    execute_each(server, REPORT_TABLES.format(visits=rows, visitors=rows // 5))
    chance = random.Random(0)
    with sessions_in_turn(server) as sessions:
        for session in itertools.islice(sessions, REPORT_ROUNDS):
            for report in REPORTS:
                session.execute(report.encode())
            for _ in range(3):
                session.execute("UPDATE visits SET seconds = seconds + 1 WHERE id = %s", [chance.randint(1, rows)])


def old_versions(server: Server, rows: int) -> None:
    """Scans before and after sweeps. VACUUM begins one at once, where a node would wait for seconds."""
    scans = "SELECT max(state), sum(tries) FROM tasks; SELECT id FROM tasks WHERE tries >= 0 ORDER BY tries LIMIT 50"
    execute_each(server, f"""CREATE TABLE tasks (id int PRIMARY KEY, tries int NOT NULL, state text); CREATE INDEX ON tasks (tries);
                             INSERT INTO tasks SELECT n, n % 10, 'new' FROM generate_series(1, {rows // 10}) n""")
    for deleted in range(2):
        for _ in range(3):
            server.sql("UPDATE tasks SET tries = tries + 1, state = 'tried'")
        execute_each(server, f"DELETE FROM tasks WHERE id % 3 = {deleted}; {scans}; VACUUM tasks; {scans}")


def vectors(server: Server, rows: int) -> None:
    """Builds an index for each of two distances, and then searches and inserts. A few searches have a filter, or are exact."""
    def vector() -> str:
        return str([round(chance.gauss(mean, 0.7), 3) for mean in chance.choice(topics)])

    chance, count = random.Random(0), max(VECTORS_MIN, rows // 5)
    topics = [[chance.gauss() for _ in range(DIMENSIONS)] for _ in range(TOPICS)]
    execute_each(server, f"CREATE EXTENSION vector; CREATE TABLE passages (id int PRIMARY KEY, shelf int, embedding vector({DIMENSIONS}))")
    with sessions_in_turn(server) as sessions:
        with next(sessions).cursor().copy("COPY passages FROM STDIN") as copy:
            for key in range(count):
                copy.write_row((key, key % 5, vector()))
        for distance in ("cosine", "l2"):
            server.sql(f"CREATE INDEX ON passages USING hnsw (embedding vector_{distance}_ops)")
        server.sql("ANALYZE passages")
        for number, session in enumerate(itertools.islice(sessions, SEARCHES)):
            # The inner product has no index.
            operator = "<#>" if number % 50 == 0 else "<->" if number % 4 == 0 else "<=>"
            condition = "WHERE shelf < 3" if number % 7 == 0 else ""
            session.execute(f"SELECT id FROM passages {condition} ORDER BY embedding {operator} %s LIMIT 10".encode(), [vector()])
            session.execute("INSERT INTO passages VALUES (%s, %s, %s)", [count + number, number % 5, vector()])
