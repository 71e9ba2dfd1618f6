"""ALTER CHANGEFEED (docs/sql/changefeeds.md#change-a-feed)."""

import pytest

from harness import eventually
from streams.sinks import MockKafka, Webhook, serving
from streams.test_changefeeds import TABLE, await_resolved, complete, create, latest, now, refused, show, versions_of


@pytest.fixture
def db(one_node):
    one_node.run(f"{TABLE}; CREATE TABLE u (id int PRIMARY KEY, b text); CREATE TABLE v (id int PRIMARY KEY); INSERT INTO u VALUES (1); INSERT INTO v VALUES (1)")
    return one_node


@pytest.fixture
def webhook():
    with serving(Webhook()) as server:
        yield server


def changes(webhook):
    return [(value["topic"], *value["key"]) for value in webhook.values() if "key" in value]


def paused_feed(db, webhook):
    job = create(db, webhook.url)
    await_resolved(webhook.values, now(db))
    db.run(f"PAUSE JOB {job}")
    return job


def resume(db, job, webhook):
    db.run(f"RESUME JOB {job}")
    await_resolved(webhook.values, now(db))


def test_tables_options_and_the_sink_change_at_the_checkpoint(db, webhook):
    job = paused_feed(db, webhook)
    for table in "tuv":
        db.run(f"INSERT INTO {table} VALUES (2)")
    with serving(Webhook()) as other:
        db.run(f"ALTER CHANGEFEED {job} ADD u WITH initial_scan = 'yes' SET diff")
        [(_, description)] = db.run(f"ALTER CHANGEFEED {job} ADD v DROP t UNSET updated SET sink = '{other.url}?token=hush', webhook_auth_header = 'hush'")
        resume(db, job, other)
    assert changes(other) == [("u", 1), ("u", 2), ("v", 2)]
    assert {tuple(value) for value in other.values()} == {("after", "before", "key", "topic"), ("resolved",)}
    shown = show(db, job)
    assert (shown.description, shown.topics, other.requests[0][1]["Authorization"]) == (description, "u,v", "hush")
    assert "hush" not in repr([shown, db.run("TABLE pg_stat_statements")]) + db.servers[0].log.read_text()


@pytest.mark.long
@pytest.mark.parametrize("is_initial", [True, False])
def test_a_scan_that_has_begun_goes_on(db, webhook, is_initial):
    db.run("INSERT INTO u SELECT i, repeat('x', 2000) FROM generate_series(2, 2000) i")
    webhook.status = lambda: 200 if len(changes(webhook)) < 1200 else 503
    if is_initial:
        job = create(db, webhook.url, "resolved = '100ms', updated, min_checkpoint_frequency = '0s'", "t, u")
    else:
        job = paused_feed(db, webhook)
        db.run(f"ALTER CHANGEFEED {job} ADD u WITH initial_scan SET min_checkpoint_frequency = '0s'")
        db.run(f"RESUME JOB {job}")
    eventually(lambda: show(db, job).running_status)
    db.run(f"PAUSE JOB {job}")
    db.run("DELETE FROM u WHERE id = 2000")
    db.run(f"ALTER CHANGEFEED {job} DROP t ADD v WITH initial_scan")
    webhook.status = lambda: 200
    resume(db, job, webhook)
    assert set(latest(versions_of(webhook.values()), "u")) == {(key,) for key in range(1, 2000)}
    assert [change for change in changes(webhook) if change[1] == 1] == [("t", 1), ("u", 1), ("v", 1)]


@pytest.mark.long
def test_a_feed_goes_on_without_a_table_that_was_dropped(db, webhook):
    job = create(db, webhook.url, "resolved = '100ms', on_error = pause, no_initial_scan", "t, u")
    db.run("DROP TABLE u; INSERT INTO t VALUES (2)")
    assert complete(db, job).status == "paused"
    db.run(f"ALTER CHANGEFEED {job} DROP u")
    resume(db, job, webhook)
    assert changes(webhook) == [("t", 2)]


@pytest.mark.long
def test_a_new_prefix_renames_the_topics(db):
    kafka = MockKafka(1)
    job = create(db, f"kafka://{kafka.address}")
    db.run(f"PAUSE JOB {job}")
    db.run(f"ALTER CHANGEFEED {job} ADD u SET sink = 'kafka://{kafka.address}?topic_prefix=a_', transaction_markers")
    assert show(db, job).topics == "a_holdfast_transactions,a_t,a_u"


@pytest.mark.long
def test_what_is_refused(db, webhook):
    job = paused_feed(db, webhook)
    db.run("CREATE TABLE late (id int); CREATE VIEW w AS SELECT 1; CREATE ROLE ann")
    before = show(db, job)
    for rest, code, text in [
        ("", "42601", "syntax"), ("ADD t", "42710", "already"), ("ADD late", "42P01", "did not exist"), ("ADD w", "42809", '"w"'),
        ("ADD u WITH initial_scan = 'only'", "42601", "yes or no"), ("DROP u", "42P01", "not in"), ("DROP t", "22023", "all tables"),
        ("SET cursor = '-1s'", "22023", "cannot alter"), ("UNSET difference", "42601", "not recognized"),
        ("SET diff UNSET diff", "22023", "both"), ("SET envelope = key_only", "22023", "wrapped or bare"),
        ("SET sink = 'nodelocal://1/f'", "22023", "must remain a webhook"),
    ]:
        with refused(code, text):
            db.run(f"ALTER CHANGEFEED {job} {rest}")
    with db.connect() as ann, refused("42501", "superuser"):
        ann.execute("SET enforce_privileges = on; SET ROLE ann")
        ann.execute(f"ALTER CHANGEFEED {job} SET diff")
    assert show(db, job) == before
    db.run(f"RESUME JOB {job}")
    with refused("55000", "is not paused"):
        db.run(f"ALTER CHANGEFEED {job} SET diff")
    with refused("42809", "not a changefeed"):
        db.run(f"""ALTER CHANGEFEED {db.run("BACKUP INTO 'nodelocal://1/b'")[0][0]} SET diff""")
