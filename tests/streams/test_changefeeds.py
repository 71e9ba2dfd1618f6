"""CREATE CHANGEFEED to the client, to files, to a webhook and to Kafka (docs/sql/changefeeds.md)."""

import asyncio
import contextlib
import json
import re
from collections import defaultdict
from decimal import Decimal

import asyncpg
import psycopg
import pytest
from psycopg.rows import namedtuple_row

from harness import eventually
from streams.bank import TOTAL, Bank
from streams.database import patiently, peer_ports
from streams.sinks import Login, MockKafka, Webhook, serving, tls_parameters

TABLE = "CREATE TABLE t (id int PRIMARY KEY, b text); INSERT INTO t VALUES (1, 'one')"


@pytest.fixture
def db(one_node):
    one_node.run(TABLE)
    return one_node


@pytest.fixture
def webhook():
    with serving(Webhook()) as server:
        yield server


def now(db):
    return db.value("SELECT cluster_logical_timestamp()")


def texts(row):
    topic, key, value = row
    return topic, key and key.decode(), value and value.decode()


def during(db, *statements):
    """Runs each in a transaction of its own. Returns the options of a feed for just that time."""
    cursor = now(db)
    for statement in statements:
        db.run(statement)
    return f"cursor = '{cursor}', end_time = '{now(db)}'"


def feed(db, options, tables="t"):
    """The rows of a feed to the client that ends."""
    return [texts(row) for row in db.run(f"CREATE CHANGEFEED FOR {tables} WITH {options}")]


def afters(rows):
    return [(json.loads(key), json.loads(value)["after"]) for _, key, value in rows]


def create(db, url, options="resolved = '100ms', updated", tables="t"):
    return db.run(f"CREATE CHANGEFEED FOR TABLE {tables} INTO '{url}' WITH {options}")[0][0]


def show(db, job):
    def read():
        with db.connect() as session:
            return session.cursor(row_factory=namedtuple_row).execute(f"SHOW CHANGEFEED JOB {job}").fetchone()

    return patiently(read)


def complete(db, job):
    db.run(f"SHOW JOB WHEN COMPLETE {job}")
    return show(db, job)


def await_resolved(values, at):
    eventually(lambda: any(Decimal(value.get("resolved", 0)) >= at for value in values()))


@contextlib.contextmanager
def refused(code, text):
    with pytest.raises(psycopg.Error) as caught:
        yield
    assert caught.value.sqlstate == code and text in str(caught.value), f"{caught.value.sqlstate} {caught.value}"


def file_names(folder):
    return sorted(str(path.relative_to(folder)) for path in folder.rglob("[0-9]*") if path.suffix in (".ndjson", ".RESOLVED"))


def file_values(folder):
    """In the order of the names. Each row gets the topic of its file."""
    values = []
    for name in file_names(folder):
        topic = {"topic": name.split("-")[-2]} if name.endswith("ndjson") else {}
        values += [json.loads(line) | topic for line in (folder / name).read_text().splitlines()]
    return values


def test_envelopes(db):
    time = during(db, "INSERT INTO t VALUES (2, 'two')", "UPDATE t SET b = NULL WHERE id = 2", "DELETE FROM t WHERE id = 1")
    assert feed(db, f"{time}, diff, initial_scan = 'yes'") == [
        ("t", "[1]", '{"after": {"b": "one", "id": 1}, "before": null}'),
        ("t", "[2]", '{"after": {"b": "two", "id": 2}, "before": null}'),
        ("t", "[2]", '{"after": {"b": null, "id": 2}, "before": {"b": "two", "id": 2}}'),
        ("t", "[1]", '{"after": null, "before": {"b": "one", "id": 1}}'),
    ]
    rows = ['{"b": "two", "id": 2}', '{"b": null, "id": 2}']
    for options, values in [
        ("envelope = key_only", [None, None, None]),
        ("envelope = 'row'", [*rows, None]),
        ("envelope = bare", [*rows, "{}"]),
        ("envelope = bare, key_in_value", [*('{"__crdb__": {"key": [2]}, ' + row[1:] for row in rows), '{"__crdb__": {"key": [1]}}']),
    ]:
        assert [value for _, _, value in feed(db, f"{time}, {options}")] == values
    topic, _, value = feed(db, f"{time}, full_table_name, topic_in_value, updated, mvcc_timestamp")[0]
    value = json.loads(value)
    assert topic == value["topic"] == "holdfast.public.t"
    assert re.fullmatch(r"\d{19}\.\d{10}", value["updated"]) and value["updated"] == value["mvcc_timestamp"]
    # A cursor leaves out its own commit, and an end includes it.
    cursor, end = time.split("'")[1::2]
    assert len(feed(db, f"cursor = '{value['updated']}', end_time = '{end}'")) == 2
    assert len(feed(db, f"cursor = '{cursor}', end_time = '{value['updated']}'")) == 1
    assert feed(db, f"{time}, resolved")[-1] == (None, None, f'{{"resolved":"{end}"}}')
    assert afters(feed(db, "initial_scan_only")) == [([2], {"id": 2, "b": None})]


@pytest.mark.long
def test_values(db):
    db.run(r"""
        CREATE TYPE mood AS ENUM ('sad', 'glad'); CREATE TYPE pair AS (x int, y text);
        CREATE TABLE v (n numeric, f float8, z timestamptz, s timestamp, d date, y bytea, a int[], j json, jb jsonb, m mood, p pair, i interval, o bool);
        INSERT INTO v VALUES (1.50, 'NaN', '2020-01-02 03:04:05.6+01', '2020-01-02 03:04:05', '2020-01-02', '\x00ff', '{{1,NULL}}',
                              E'{"a":\n1}', '[true]', 'glad', ROW(1, 'a"b'), '1 day', true)""")
    [(_, key, value)] = feed(db, "initial_scan = 'only'", "v")
    assert "\n" not in value and '"n": 1.50' in value
    assert json.loads(value)["after"] == {
        "n": 1.5, "f": "NaN", "z": "2020-01-02T02:04:05.6Z", "s": "2020-01-02T03:04:05", "d": "2020-01-02", "y": "\\x00ff",
        "a": [[1, None]], "j": {"a": 1}, "jb": [True], "m": "glad", "p": {"x": 1, "y": 'a"b'}, "i": "1 day", "o": True,
        "rowid": json.loads(key)[0],
    }


@pytest.mark.long
def test_transaction_markers(db):
    time = during(db, "BEGIN; INSERT INTO t VALUES (2, 'two'); DELETE FROM t WHERE id = 1; COMMIT")
    rows = feed(db, f"{time}, transaction_markers")
    begin, first, second, commit = (json.loads(value) for _, _, value in rows)
    assert [topic for topic, _, _ in rows] == ["holdfast_transactions", "t", "t", "holdfast_transactions"]
    assert begin["begin"] == first["txn"] == second["txn"] == commit["commit"]
    assert (commit["rows"], commit["updated"]) == (2, begin["updated"])


@pytest.mark.long
def test_rows_come_at_once_until_a_cancel_or_a_drain(db):
    with db.connect() as session:
        rows = session.cursor().stream("EXPERIMENTAL CHANGEFEED FOR t")
        assert texts(next(rows))[1] == "[1]"
        # The feed holds no lock.
        db.run("ALTER TABLE t ADD COLUMN c int; INSERT INTO t VALUES (2, 'two', 3)")
        assert afters([texts(next(rows))]) == [([2], {"id": 2, "b": "two", "c": 3})]
        session.cancel()
        with refused("57014", "user request"):
            next(rows)
        assert session.execute("SELECT 1").fetchone() == (1,)
    with contextlib.closing(db.connect()) as session:
        simple = session.pgconn
        simple.send_query(b"EXPERIMENTAL CHANGEFEED FOR t")
        simple.set_single_row_mode()
        assert [simple.get_result().get_value(0, 1) for _ in range(2)] == [rb"\x5b315d", rb"\x5b325d"]
        assert db.servers[0].stop(timeout=20) == 0
        assert simple.get_result().error_field(psycopg.pq.DiagnosticField.SQLSTATE) == b"57P01"


@pytest.mark.long
def test_a_portal_with_a_limit_until_a_disconnect(db):
    db.run("INSERT INTO t SELECT i FROM generate_series(2, 5) i")

    async def read():
        session = await asyncpg.connect(db.url_at(db.servers[0]))
        await session.transaction().start()
        portal = await session.cursor("EXPERIMENTAL CHANGEFEED FOR t WITH resolved = $1", "1h")
        assert [row["key"] for row in await portal.fetch(2) + await portal.fetch(4)] == [b"[1]", b"[2]", b"[3]", b"[4]", b"[5]", None]
        session.terminate()

    asyncio.run(read())
    eventually(lambda: db.value("SELECT count(*) FROM pg_stat_activity WHERE query LIKE 'EXPERIMENTAL%'") == 0)
    with refused("25001", "must be the first statement"):
        db.run("BEGIN; SELECT * FROM t; EXPERIMENTAL CHANGEFEED FOR t")


@pytest.mark.long
def test_schema_changes_send_the_rows_that_they_change(db):
    time = during(db, "ALTER TABLE t ADD COLUMN c int", "ALTER TABLE t ADD COLUMN d int DEFAULT 4")
    assert afters(feed(db, time)) == [([1], {"id": 1, "b": "one", "c": None, "d": 4})]
    assert len(feed(db, f"{time}, schema_change_events = column_changes")) == 2
    assert feed(db, f"{time}, schema_change_policy = nobackfill") == []
    with refused("55000", 'table "t" was altered at'):
        feed(db, f"{time}, schema_change_policy = stop")
    time = during(db, "ALTER TABLE t DROP COLUMN c, DROP COLUMN d", "ALTER TABLE t ALTER id TYPE bigint",
                  "ALTER TABLE t ALTER id TYPE int USING id + 10",
                  "BEGIN; ALTER TABLE t ALTER id TYPE bigint; UPDATE t SET b = 'new'; COMMIT")
    one = {"id": 1, "b": "one"}
    assert afters(feed(db, time)) == [([1], one), ([1], one), ([1], None), ([11], {"id": 11, "b": "one"}), ([11], {"id": 11, "b": "new"})]


@pytest.mark.long
def test_partitions_come_and_go(db):
    db.run("""CREATE TABLE p (id int PRIMARY KEY, b text) PARTITION BY RANGE (id); CREATE TABLE p1 PARTITION OF p FOR VALUES FROM (0) TO (10);
              CREATE TABLE other (b text, id int PRIMARY KEY); INSERT INTO other VALUES ('other', 2); INSERT INTO p VALUES (1, 'a'), (2, 'b')""")
    time = during(db, "CREATE TABLE p2 PARTITION OF p FOR VALUES FROM (10) TO (20); INSERT INTO p VALUES (11, 'c')",
                  "ALTER TABLE p DETACH PARTITION p1; ALTER TABLE p ATTACH PARTITION other FOR VALUES FROM (0) TO (10)", "DROP TABLE p2")
    rows = feed(db, time, "p")
    assert {topic for topic, _, _ in rows} == {"p"}
    assert afters(rows) == [([11], {"id": 11, "b": "c"}), ([1], None), ([2], {"id": 2, "b": "other"}), ([11], None)]
    with refused("0A000", "both"):
        feed(db, "initial_scan_only", "p, other")


@pytest.mark.long
@pytest.mark.parametrize("policy", ["backfill", "nobackfill"])
def test_a_row_that_outlasts_a_rewrite_is_not_deleted(db, policy):
    db.run("INSERT INTO t VALUES (2, 'two')")
    time = during(db, "DELETE FROM t WHERE id = 2; ALTER TABLE t ALTER id TYPE bigint")
    assert afters(feed(db, f"{time}, schema_change_policy = {policy}")) == [([2], None), ([1], {"id": 1, "b": "one"})]


def test_truncate_and_drop_end_a_job_and_a_rename_does_not(db, webhook):
    job = create(db, webhook.url)
    for statement in ["ALTER TABLE t RENAME TO u", "INSERT INTO u VALUES (2)", "TRUNCATE u", "INSERT INTO u VALUES (3)"]:
        db.run(statement)
    failed = complete(db, job)
    truncated = re.fullmatch(r'table "u" was truncated at ([\d.]+)\. .*', failed.error)[1]
    assert failed.status == "failed" and 0 < Decimal(truncated) - failed.high_water_timestamp <= 1
    assert [(value["topic"], value["key"]) for value in webhook.values() if "key" in value] == [("t", [1]), ("t", [2])]
    job = create(db, webhook.url, f"cursor = '{truncated}', on_error = pause", "u")
    db.run("DROP TABLE u")
    paused = complete(db, job)
    assert paused.status == "paused" and 'table "u" was dropped at' in paused.running_status
    assert webhook.values()[-1] == {"after": {"id": 3, "b": None}, "key": [3], "topic": "u"}


@pytest.mark.long
def test_what_is_refused(db):
    db.run("CREATE VIEW v AS SELECT 1")
    for rest, code, text in [
        ("FOR t WITH format = avro", "0A000", "avro"),
        ("FOR t WITH envelope = enriched", "0A000", "enriched"),
        ("FOR t WITH unordered", "0A000", "unordered"),
        ("AS SELECT * FROM t", "0A000", "query"),
        ("FOR t INTO 'gcpubsub://b'", "0A000", "scheme"),
        ("FOR t INTO 'nodelocal://1/f' WITH envelope = key_only", "22023", "wrapped or bare"),
        ("FOR t INTO 'nodelocal://1/f' WITH kafka_sink_config = '{}'", "22023", "not for"),
        ("FOR t INTO 'external://nothing'", "42704", "nothing"),
        ("FOR t WITH difference", "42601", "not recognized"),
        ("FOR t WITH diff, diff", "42601", "more than once"),
        ("FOR t WITH diff, envelope = 'row'", "22023", "envelope"),
        ("FOR t WITH resolved = '5'", "22023", "duration"),
        ("FOR t WITH initial_scan, no_initial_scan", "22023", "only one"),
        ("FOR t WITH cursor = '2999-01-01'", "22023", "future"),
        ("FOR t WITH cursor = '-1 hour'", "42P01", "did not exist"),
        ("FOR t WITH end_time = '-1 hour'", "22023", "end_time"),
        ("FOR nothing", "42P01", "nothing"),
        ("FOR v", "42809", '"v"'),
    ]:
        with refused(code, text):
            db.run(f"CREATE CHANGEFEED {rest}")
    assert db.run("SHOW CHANGEFEED JOBS") == []


@pytest.mark.long
def test_privileges(db):
    db.run("CREATE ROLE ann; GRANT SELECT (id) ON t TO ann")
    with db.connect() as ann:
        ann.execute("SET enforce_privileges = on; SET ROLE ann")
        with refused("42501", "permission denied for table t"):
            ann.execute("EXPERIMENTAL CHANGEFEED FOR t")
        db.run("GRANT SELECT (b) ON t TO ann")
        with refused("42501", "superuser"):
            ann.execute("CREATE CHANGEFEED FOR t INTO 'nodelocal://1/f'")
        for change, undo, text in [
            ("ALTER TABLE t ENABLE ROW LEVEL SECURITY", "ALTER TABLE t DISABLE ROW LEVEL SECURITY", "row-level security"),
            ("ALTER TABLE t ADD COLUMN c int", "ALTER TABLE t DROP COLUMN c", "permission denied"),
            ("REVOKE SELECT (b) ON t FROM ann", "SELECT", "permission denied"),
        ]:
            rows = ann.cursor().stream("EXPERIMENTAL CHANGEFEED FOR t")
            next(rows)
            db.run(f"{change}; UPDATE t SET b = 'secret'")
            with refused("42501", text):
                next(rows)
            db.run(undo)


@pytest.mark.long
def test_files(db, folder):
    job = create(db, "nodelocal://self/feed?partition_format=hourly&file_size=1KB")
    db.run("INSERT INTO t SELECT i FROM generate_series(2, 40) i")
    await_resolved(lambda: file_values(folder / "feed"), now(db))
    db.run(f"CANCEL JOB {job}")
    assert complete(db, job).status == "canceled"
    name = rf"(\d{{4}})-(\d\d)-(\d\d)/(\d\d)/\1\2\3\4\d{{23}}(\.RESOLVED|-[0-9a-f]{{16}}-1-{job}-[0-9a-f]{{8}}-t-[0-9a-f]+\.ndjson)"
    assert [it for it in file_names(folder / "feed") if not re.fullmatch(name, it)] == []
    assert all(path.stat().st_size <= 1000 for path in folder.rglob("*.ndjson"))
    assert latest(versions_of(file_values(folder / "feed")), "t") == {(key,): {"id": key, "b": b} for key, b in db.rows("t")}


@pytest.mark.long
def test_a_bucket(db, mock_s3):
    job = create(db, mock_s3.url("feed", partition_format="flat"), "initial_scan = 'only', resolved")
    assert complete(db, job).status == "succeeded"
    rows, marker = sorted(mock_s3.files)
    assert mock_s3.files[rows] == b'{"after": {"b": "one", "id": 1}, "key": [1]}\n'
    assert marker == rows.partition("-")[0] + ".RESOLVED"


@pytest.mark.long
def test_a_webhook_with_tls_and_its_secrets(db, certs):
    with serving(Webhook(), certs) as webhook:
        url = f"{webhook.url.replace('-http', '-https')}?token=hush&{tls_parameters(certs)}"
        config = json.dumps({"Flush": {"Messages": 2, "Frequency": "1s"}})
        db.run("INSERT INTO t VALUES (2), (3)")
        job = create(db, url, f"webhook_auth_header = 'Bearer hush', webhook_sink_config = '{config}', resolved")
        await_resolved(webhook.values, now(db))
        assert [body.get("length") for body in webhook.bodies[:3]] == [2, 1, None]
        assert webhook.bodies[1] == {"payload": [{"after": {"id": 3, "b": None}, "key": [3], "topic": "t"}], "length": 1}
        assert {(path, headers["Authorization"]) for path, headers in webhook.requests} == {("/feed?token=hush", "Bearer hush")}
        shown = show(db, job)
        assert (shown.full_table_names, shown.topics) == (["holdfast.public.t"], "t")
        # Without its authority the server is not trusted.
        doubting = create(db, url.partition("&ca_cert")[0])
        eventually(lambda: "certificate" in (show(db, doubting).running_status or ""))
    views = [db.run(query) for query in ["SHOW JOBS", "SHOW CHANGEFEED JOBS", "TABLE holdfast_jobs", "TABLE pg_stat_statements"]]
    assert "hush" not in repr(views) + db.servers[0].log.read_text()


@pytest.mark.long
@pytest.mark.parametrize("status", [503, 307])
def test_a_failing_sink_holds_the_checkpoint(db, webhook, status):
    job, metrics = create(db, webhook.url), db.servers[0].metrics
    await_resolved(webhook.values, now(db))
    webhook.status = lambda: status
    eventually(lambda: f"has answered {status}" in (show(db, job).running_status or ""))
    held = show(db, job).high_water_timestamp
    db.run("INSERT INTO t VALUES (2)")
    eventually(lambda: metrics()["holdfast_changefeed_lag_seconds"] > 1.5 and metrics()['holdfast_changefeeds{state="retrying"}'] == 1)
    assert show(db, job).high_water_timestamp == held
    webhook.status = lambda: 200
    await_resolved(webhook.values, now(db))
    assert set(latest(versions_of(webhook.values()), "t")) == {(1,), (2,)}
    assert show(db, job).running_status is None and {path for path, _ in webhook.requests} == {"/feed"}


@pytest.mark.long
def test_a_scan_goes_on_after_a_pause(db, webhook):
    db.run("INSERT INTO t SELECT i, repeat('x', 2000) FROM generate_series(2, 2000) i")
    webhook.status = lambda: 200 if len(webhook.values()) < 1200 else 503
    job = create(db, webhook.url, "resolved, updated, min_checkpoint_frequency = '0s'")
    eventually(lambda: show(db, job).running_status)
    db.run(f"PAUSE JOB {job}")
    assert show(db, job).high_water_timestamp is None
    db.run("DELETE FROM t WHERE id = 2000")
    webhook.status = lambda: 200
    db.run(f"RESUME JOB {job}")
    await_resolved(webhook.values, now(db))
    assert set(latest(versions_of(webhook.values()), "t")) == {(key,) for key in range(1, 2000)}
    assert sum(value.get("key") == [1] for value in webhook.values()) == 1


@pytest.mark.long
def test_a_feed_protects_its_history_until_it_expires(db, webhook):
    def protected_age():
        return db.servers[0].metrics()["holdfast_jobs_protected_age_seconds"]

    cursor = now(db)
    job = create(db, webhook.url, f"cursor = '{cursor}', gc_protect_expires_after = '4s'")
    eventually(lambda: (show(db, job).high_water_timestamp or 0) > cursor)
    db.run(f"PAUSE JOB {job}")
    eventually(lambda: protected_age() > 0)
    eventually(lambda: show(db, job).status == "failed")
    failed = show(db, job)
    assert "more than 4 s behind" in failed.error and failed.high_water_timestamp > cursor
    eventually(lambda: protected_age() == 0)


@pytest.mark.long
def test_an_external_connection_can_be_mended(db, webhook):
    with serving(Webhook()) as broken:
        broken.status = lambda: 401
        db.run(f"CREATE EXTERNAL CONNECTION hook AS '{broken.url}?token=hush'")
        assert db.run("SHOW EXTERNAL CONNECTIONS") == [("hook", f"{broken.url}?token=redacted", "webhook")]
        job = create(db, "external://hook")
        eventually(lambda: broken.requests)
        with refused("2BP01", f"job {job}"):
            db.run("DROP EXTERNAL CONNECTION hook")
        db.run(f"ALTER EXTERNAL CONNECTION hook AS '{webhook.url}'")
        await_resolved(webhook.values, now(db))
    assert webhook.values()[0]["key"] == [1]


@pytest.mark.long
@pytest.mark.parametrize("compression", ["NONE", "GZIP"])
def test_kafka(db, compression):
    kafka, config = MockKafka(3), json.dumps({"Compression": compression, "Flush": {"MaxMessages": 70}})
    time = during(db, "INSERT INTO t SELECT i, repeat('x', i) FROM generate_series(2, 200) i", "UPDATE t SET b = 'new'", "DELETE FROM t WHERE id > 100")
    job = create(db, f"kafka://{kafka.address}?topic_prefix=a_", f"{time}, initial_scan, updated, resolved, kafka_sink_config = '{config}'")
    assert complete(db, job).status == "succeeded"
    records, rows = kafka.records("a_t"), {}
    keyed = {record.key(): record.partition() for record in records if record.key()}
    assert keyed == kafka.partitions_of(keyed)
    for partition in range(4):
        values = [json.loads(it.value()) | {"topic": "t", "key": json.loads(it.key() or "null")} for it in records if it.partition() == partition]
        assert values[-1]["resolved"] == time.split("'")[3]
        rows |= latest(versions_of(values), "t")
    assert rows == {(key,): {"id": key, "b": "new"} for key in range(1, 101)}
    complete(db, create(db, f"kafka://{kafka.address}?topic_name=keys", "initial_scan_only, envelope = key_only"))
    assert [record.value() for record in kafka.records("keys")] == [None] * 100


@pytest.mark.long
@pytest.mark.parametrize("mechanism", ["PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512"])
def test_kafka_with_tls_and_sasl(db, certs, mechanism):
    kafka = MockKafka(1)
    with serving(Login(kafka), certs) as login:
        url = f"kafka://127.0.0.1:{login.port}?tls_enabled=true&{tls_parameters(certs)}&sasl_enabled=true&sasl_mechanism={mechanism}&sasl_user=ann"
        with refused("28000", "SASL_AUTHENTICATION_FAILED"):
            create(db, f"{url}&sasl_password=pen")
        assert complete(db, create(db, f"{url}&sasl_password=pencil", "initial_scan_only")).status == "succeeded"
    assert [record.key() for record in kafka.records("t")] == [b"[1]"]


@pytest.mark.long
def test_each_host_must_be_allowed(start_cluster, webhook):
    kafka = MockKafka(3)
    db = start_cluster(1, "--allowed-destinations", kafka.address)
    db.run(TABLE)
    bucket = f"s3://b/p?AWS_ACCESS_KEY_ID=a&AWS_SECRET_ACCESS_KEY=b&AWS_ENDPOINT=http://127.0.0.1:{webhook.port}"
    for url in [webhook.url, bucket]:
        with refused("42501", f"port {webhook.port} are not allowed"):
            create(db, url)
    # The first broker names the others as leaders.
    db.run("CREATE TABLE u (id int); CREATE TABLE v (id int)")
    with refused("42501", "are not allowed"):
        create(db, f"kafka://{kafka.address}", tables="t, u, v")


def versions_of(values):
    """Checks the order of a feed with `updated`. Returns for each topic and key its rows by their timestamps."""
    versions, resolved = defaultdict(dict), 0
    for value in values:
        if "resolved" in value:
            resolved = max(resolved, Decimal(value["resolved"]))
            continue
        known, updated = versions[value["topic"], tuple(value["key"])], Decimal(value["updated"])
        if updated in known:
            assert known[updated] == value["after"]
        else:
            assert updated > max(resolved, *known, 0), f"{value} comes after {resolved} and {list(known)}"
            known[updated] = value["after"]
    return versions


def latest(versions, topic, at=Decimal("inf")):
    """The rows of a table at a timestamp, by their keys."""
    rows = {key: known.get(max((it for it in known if it <= at), default=None)) for (of, key), known in versions.items() if of == topic}
    return {key: row for key, row in rows.items() if row}


@pytest.mark.long
def test_transfers_through_the_loss_of_a_node(three_nodes, webhook, folder):
    db, bank = three_nodes, Bank(three_nodes)
    options = "resolved = '200ms', updated"
    with bank.load():
        create(db, webhook.url, options, "accounts, history")
        create(db, "nodelocal://1/feed", options, "accounts, history")
        await_resolved(webhook.values, now(db))
        bank.split()
        bank.await_transfers(30)
        [runner] = [server for server in db.servers if webhook.port in peer_ports(server.process.pid)]
        with db.without(runner):
            bank.split()
            await_resolved(webhook.values, now(db))
        bank.split()
        bank.await_transfers(30)
    end = now(db)
    for values in [webhook.values, lambda: file_values(folder / "feed")]:
        await_resolved(values, end)
        seen = values()
        versions = versions_of(seen)
        for resolved in {Decimal(value["resolved"]) for value in seen if "resolved" in value}:
            assert sum(row["balance"] for row in latest(versions, "accounts", resolved).values()) == TOTAL, resolved
        assert {(row["id"], row["balance"]) for row in latest(versions, "accounts").values()} == set(db.rows("accounts"))
        assert {key for (key,) in latest(versions, "history")} == {row[0] for row in db.rows("history")}
