"""Under cut_off_max_staleness, a node that is cut off answers from one old snapshot, and warns (CO1 to CO7)."""

import re
import urllib.error

import psycopg
import pytest

from harness import Node, eventually

pytestmark = pytest.mark.long

SETTING = "cut_off_max_staleness"
TOTAL = "SELECT sum(balance), count(*) FROM account"
PRICE = "SELECT price FROM plan WHERE id = 1"
SCHEMA = """
    CREATE TABLE plan (id serial PRIMARY KEY, price int);
    CREATE TABLE account (id int PRIMARY KEY, balance int);
    CREATE TYPE mood AS ENUM ('fine', 'sad');
    CREATE FUNCTION price() RETURNS int LANGUAGE plpgsql AS 'BEGIN RETURN (SELECT max(price) FROM plan); END';
    INSERT INTO plan (price) VALUES (10);
    INSERT INTO account SELECT n, 100 FROM generate_series(1, 30) n"""


class Client:
    """A session that keeps the warnings of its last statement."""

    def __init__(self, node: Node, limit: str | None = "1h", **options):
        self.session = node.connect(**options)
        self.warnings: list[tuple[str, str]] = []
        self.session.add_notice_handler(lambda it: self.warnings.append((it.message_primary, it.message_detail)))
        if limit:
            self.session.execute(f"SET {SETTING} = '{limit}'")

    def ask(self, sql: str, values=None, **options) -> list[tuple] | str:
        """The rows, or the error."""
        self.warnings.clear()
        try:
            cursor = self.session.execute(sql, values, **options)
            return cursor.fetchall() if cursor.description else []
        except psycopg.Error as error:
            return f"{error.sqlstate}: {error}"

    def stale(self, sql: str, values=None, **options) -> list[tuple] | str:
        """The same for a statement that must have one warning."""
        answer = self.ask(sql, values, **options)
        assert len(self.warnings) == 1, (sql, answer, self.warnings)
        assert re.fullmatch(r"this node is cut off: the answer is \d+\.\d s old", self.warnings[0][0])
        return answer

    def is_fresh(self, sql: str, rows: list[tuple]) -> bool:
        return self.ask(sql) == rows and not self.warnings

    def refusal(self, sql: str) -> str:
        answer = self.ask(sql)
        assert isinstance(answer, str) and answer.startswith("57P03"), (sql, answer)
        return answer


def is_ready(node: Node, path: str) -> bool:
    try:
        return node.get(path) == "ready\n"
    except urllib.error.HTTPError:
        return False


def await_closed(writer: Node) -> None:
    """Waits until all ranges have closed a timestamp after the commits so far. An idle one closes one every 3 s."""
    [(now,)] = writer.sql("SELECT cluster_logical_timestamp()")
    past = "SELECT cluster_logical_timestamp() - 4e9 FROM pg_database AS OF SYSTEM TIME with_max_staleness('1h') LIMIT 1"
    eventually(lambda: writer.sql(past) > [(now,)], interval=0.3)


def shop(cluster, **options):
    nodes = cluster(3, partitions=True, **options)
    nodes.await_replicas()
    nodes[0].sql(SCHEMA)
    nodes[0].sql("ALTER TABLE account SPLIT AT VALUES (10), (20)")
    return nodes


@pytest.mark.parametrize("leads", [False, True])
def test_a_node_that_is_cut_off_serves_one_snapshot_until_the_cut_ends(cluster, leads):
    nodes = shop(cluster)
    await_closed(nodes[0])
    leader = nodes.leader()
    follower = next(node for node in nodes if node is not leader)
    inside, outside = (leader, follower) if leads else (follower, leader)
    early, strict, short = Client(inside), Client(inside, None), Client(inside, "1s")
    assert early.ask("UPDATE account SET balance = balance + CASE id WHEN 1 THEN -5 ELSE 5 END WHERE id IN (1, 30)") == []
    assert early.ask(TOTAL, prepare=True) == [(3000, 30)] and not early.warnings
    [(token,)] = early.ask("SHOW last_commit_timestamp")
    assert inside.metrics()["holdfast_sql_stale_reads_total"] == 0

    nodes.network.isolate(inside)
    # The node has not noticed the cut, and may answer under a lease. None of these queries may fail.
    while early.ask(TOTAL, prepare=True) == [(3000, 30)] and not early.warnings:
        pass
    assert early.warnings and early.stale(TOTAL, prepare=True) == [(3000, 30)]
    assert "It lacks the last commit of this session." in early.warnings[0][1]
    eventually(lambda: Client(outside, None).ask("UPDATE plan SET price = 11") == [], interval=0.3)

    client = Client(inside)
    before = inside.metrics()["holdfast_sql_stale_reads_total"]
    assert client.stale(PRICE) == [(10,)]
    assert "last commit" not in client.warnings[0][1]
    assert client.stale("SELECT price, %s::mood::text FROM plan WHERE id = %s", ("sad", 1), prepare=True) == [(10, "sad")]
    assert client.stale("SELECT price()") == [(10,)]
    assert client.stale("SELECT now() > to_timestamp(cluster_logical_timestamp() / 1e9) + '2s'") == [(True,)]
    assert client.ask("PREPARE p AS " + PRICE) == [] and client.stale("EXECUTE p") == [(10,)]
    assert inside.metrics()["holdfast_sql_stale_reads_total"] == before + 5
    for write in ("UPDATE plan SET price = 0", PRICE + " FOR SHARE", "SELECT nextval('plan_id_seq')",
                  "SELECT pg_advisory_lock(1)", "CREATE TABLE other ()"):
        assert "cannot write or lock" in client.refusal(write)
    assert client.ask("BEGIN READ ONLY; DELETE FROM plan").startswith("25006")
    client.ask("ROLLBACK; SET default_transaction_use_follower_reads = on")
    assert client.stale(PRICE) == [(10,)]
    client.ask(f"RESET default_transaction_use_follower_reads; SET read_after = '{token}'")
    assert "older than read_after" in client.refusal(PRICE)
    client.ask("RESET read_after")
    assert client.ask("BEGIN") == [] and client.stale(PRICE) == [(10,)]
    # Parse tried to move the snapshot to the token, and its errors did not mention the cut.
    client.ask(f"SET read_after = '{token}'")
    assert "older than read_after" in client.ask("SELECT price FROM plan WHERE id = %s", (1,))
    client.ask("ROLLBACK")
    assert "this node is cut off" in client.ask("SELECT * FROM newer WHERE id = %s", (1,))

    assert "no quorum" in strict.refusal(PRICE)
    assert f"older than {SETTING}" in short.refusal(PRICE)
    assert short.is_fresh("SELECT 1", [(1,)])
    assert (is_ready(inside, "/readyz"), is_ready(inside, "/readyz?scope=node")) == (False, True)

    # Blocks that outlast the cut.
    blocks = [Client(inside) for _ in range(4)]
    for block in blocks:
        assert block.ask("BEGIN") == [] and block.stale(PRICE) == [(10,)]
    assert blocks[0].stale("DECLARE c CURSOR FOR " + TOTAL) == []
    nodes.network.heal()
    eventually(lambda: all(it.is_fresh(PRICE, [(11,)]) for it in (client, early, strict, short)), interval=0.3)
    assert blocks[0].stale("FETCH c") == [(3000, 30)] and blocks[0].stale(PRICE) == [(10,)]
    blocks[0].ask(f"SET LOCAL {SETTING} = '1s'")
    assert f"older than {SETTING}" in blocks[0].refusal(PRICE)
    for block, refused in zip(blocks[1:], ("DELETE FROM plan", "SELECT pg_advisory_xact_lock(1)", "SET TRANSACTION READ WRITE"), strict=True):
        assert "cannot write or lock" in block.refusal(refused)
    assert blocks[1].ask("ROLLBACK AND CHAIN") == []
    assert blocks[1].is_fresh("UPDATE plan SET price = 12 RETURNING price", [(12,)])


def test_co6_an_idle_node_that_is_cut_off_knows_what_was_revoked_before(cluster):
    nodes = shop(cluster)
    writer, idle = nodes[0], nodes[2]
    writer.sql(f"""
        CREATE ROLE clerk LOGIN; CREATE ROLE former LOGIN; GRANT SELECT ON plan, account TO clerk, former;
        ALTER ROLE clerk SET {SETTING} = '1h'; ALTER ROLE clerk SET enforce_privileges = on""")
    assert Client(idle, user="former").is_fresh(PRICE, [(10,)])
    writer.sql("""
        ALTER TABLE account ENABLE ROW LEVEL SECURITY; CREATE POLICY few ON account USING (id <= 3);
        REVOKE SELECT ON plan FROM clerk""")
    writer.sql("ALTER ROLE former NOLOGIN")
    await_closed(writer)

    nodes.network.isolate(idle)
    with pytest.raises(psycopg.OperationalError, match="not permitted to log in"):
        idle.connect(user="former")
    # While its leases last, the node rightly reads the present. This commit waits for their end.
    writer.sql("UPDATE account SET balance = 0")
    clerk = Client(idle, None, user="clerk")
    assert clerk.stale(TOTAL) == [(300, 3)]
    assert clerk.stale(PRICE).startswith("42501")


@pytest.mark.parametrize("options", [{}, {"regions": ["eu", "us", "asia"], "delay_ms": 5}], ids=["near", "regions"])
def test_a_node_whose_requests_are_relayed_serves_the_present(cluster, options):
    """It has no connection to most replicas of the catalog. So it counted as cut off, and used old roles and rows."""
    nodes = cluster(4, partitions=True, **options)
    nodes.await_replicas()
    inside, others = nodes[3], [nodes[0], nodes[1], nodes[2]]
    # At least one of them makes no quorum with it.
    for number, relay in enumerate(others):
        for other in others:
            if other is not relay:
                nodes.network.cut(inside, other)
                nodes.network.cut(other, inside)
        eventually(lambda number=number, relay=relay: Client(relay, None).ask(f"CREATE TABLE IF NOT EXISTS t{number} ()") == [], interval=0.3)
        eventually(lambda: inside.metrics()['holdfast_nodes{state="live"}'] == 2)
        eventually(lambda number=number: Client(inside, None).ask(f"TABLE t{number}") == [], interval=0.3)
        relay.sql(f"CREATE ROLE clerk{number} LOGIN")
        inside.connect(user=f"clerk{number}").close()
        relay.sql(f"ALTER ROLE clerk{number} NOLOGIN; INSERT INTO t{number} DEFAULT VALUES")
        with pytest.raises(psycopg.OperationalError, match="not permitted to log in"):
            inside.connect(user=f"clerk{number}")
        assert Client(inside).is_fresh(f"SELECT count(*) FROM t{number}", [(1,)])
        nodes.network.heal()
        eventually(lambda: all(node.metrics()['holdfast_nodes{state="live"}'] == 4 for node in nodes), interval=0.3)
        eventually(lambda: all(is_ready(node, "/readyz") for node in nodes), interval=0.3)


def test_a_cut_may_last_longer_than_old_versions_are_kept(cluster):
    """Beyond --gc-ttl, each query looked for dropped tables in a catalog that the node cannot have, and failed."""
    nodes = shop(cluster, flags=["--gc-ttl", "15s"])
    await_closed(nodes[0])
    client = Client(nodes[2])
    nodes.network.isolate(nodes[2])

    def is_long_ago() -> bool:
        assert client.ask(TOTAL) == [(3000, 30)]
        return any(float(re.findall(r"[\d.]+", message)[0]) > 25 for message, _ in client.warnings)

    eventually(is_long_ago, interval=0.3)
