"""Sinks that refuse batches, lose answers, or fail for good (docs/sql/changefeeds.md#errors-of-the-sink)."""

import json
from collections import Counter

import pytest

from harness import eventually
from streams import strict_kafka as codes
from streams.sinks import Webhook, serving
from streams.strict_kafka import StrictKafka
from streams.test_changefeeds import complete, create, show

IDS = list(range(1, 601))


@pytest.fixture
def db(one_node):
    one_node.run(f"CREATE TABLE t (id int PRIMARY KEY, b text); INSERT INTO t SELECT i, repeat('x', 300) FROM generate_series(1, {len(IDS)}) i")
    return one_node


@pytest.fixture
def webhook():
    with serving(Webhook()) as server:
        yield server


@pytest.fixture
def kafka():
    with serving(StrictKafka()) as server:
        yield server


def export(db, sink, options=""):
    return complete(db, create(db, sink.url, f"initial_scan_only{options}"))


def ids(webhook):
    return [value["key"][0] for value in webhook.values()]


def assert_each_row_once_and_in_order(kafka):
    logs = [[json.loads(key)[0] for key, _ in log] for log in kafka.logs.values()]
    assert all(log == sorted(log) for log in logs) and sorted(key for log in logs for key in log) == IDS


@pytest.mark.parametrize("answer", [413, pytest.param(400, marks=pytest.mark.long), pytest.param(Webhook.HANG_UP, marks=pytest.mark.long)])
def test_a_webhook_with_a_size_limit_gets_smaller_batches(db, webhook, answer):
    webhook.refusal = lambda body: len(body) > 50_000 and answer
    # A failure between two parts repeats none that was acknowledged.
    statuses = iter([200, 503])
    webhook.status = lambda: next(statuses, 200)
    assert export(db, webhook).status == "succeeded"
    assert ids(webhook) == IDS and len(webhook.requests) - len(webhook.bodies) <= 4


@pytest.mark.long
@pytest.mark.parametrize(("status", "state"), [(503, "trying again"), (422, "paused")])
def test_a_monitor_does_not_see_what_the_sink_has_answered(db, webhook, status, state):
    db.run("CREATE ROLE ops IN ROLE pg_monitor")
    webhook.status = lambda: status
    job = create(db, webhook.url, "initial_scan_only, on_error = pause")
    eventually(lambda: (show(db, job).running_status or "").startswith(f"{state} after: the webhook"))
    with db.connect() as ops:
        ops.execute("SET enforce_privileges = on")
        ops.execute("SET SESSION AUTHORIZATION ops")
        for question in ("SHOW JOBS", "SHOW CHANGEFEED JOBS", "TABLE holdfast_jobs"):
            monitored = str(ops.execute(question).fetchall())
            assert f"{state} after an error" in monitored and "has answered" not in monitored, question


@pytest.mark.long
def test_a_refused_message_pauses_the_feed_and_is_not_skipped(db, webhook):
    webhook.refusal = lambda body: b'"key": [77]' in body and 422
    paused = export(db, webhook, ", on_error = pause")
    assert paused.status == "paused" and 'has answered 422 Unprocessable Entity to a message of "t"' in paused.running_status
    assert ids(webhook) == IDS[:76]
    webhook.refusal = lambda _: None
    db.run(f"RESUME JOB {paused.job_id}")
    assert complete(db, paused.job_id).status == "succeeded" and set(ids(webhook)) == set(IDS)


@pytest.mark.long
def test_wrong_credentials_stop_a_feed_unless_it_is_to_wait(db, webhook, kafka, mock_s3):
    webhook.status, kafka.judge, mock_s3.fault = lambda: 401, lambda _: codes.TOPIC_DENIED, "deny"
    db.run(f"CREATE EXTERNAL CONNECTION hook AS '{webhook.url}'")
    waiting = [create(db, "external://hook"), create(db, webhook.url, """webhook_sink_config = '{"Retry": {"Max": "inf"}}'""")]
    eventually(lambda: all(show(db, job).running_status for job in waiting))
    failing = create(db, webhook.url, "on_error = fail")
    pausing = {"401": create(db, webhook.url), "TOPIC_AUTHORIZATION_FAILED": create(db, kafka.url), "AccessDenied": create(db, mock_s3.url())}
    for reason, job in pausing.items():
        assert reason in complete(db, job).running_status
    assert "401" in complete(db, failing).error
    assert [show(db, job).status for job in waiting] == ["running", "running"]


def test_kafka_stores_no_batch_twice(db, kafka):
    faults = iter([codes.LOSE_ANSWER, codes.NOT_LEADER])
    kafka.judge = lambda batch: next(faults, 0) if batch.partition == 1 else 0
    assert export(db, kafka).status == "succeeded"
    assert_each_row_once_and_in_order(kafka)
    assert Counter(batch.partition for batch in kafka.received if batch.sequence == 0) == {0: 2, 1: 3, 2: 2}


@pytest.mark.long
@pytest.mark.parametrize("id_code", [0, codes.CLUSTER_DENIED])
def test_a_topic_with_a_size_limit_gets_smaller_batches(db, kafka, id_code):
    kafka.id_code, kafka.judge = id_code, lambda batch: codes.TOO_LARGE if batch.size > 5000 else 0
    assert export(db, kafka).status == "succeeded"
    assert_each_row_once_and_in_order(kafka)
    assert {batch.producer for batch in kafka.received} == {-1 if id_code else 1}


@pytest.mark.long
def test_a_message_that_is_too_large_fails_the_feed(db, kafka):
    db.run("UPDATE t SET b = repeat('x', 9000) WHERE id = 300")
    kafka.judge = lambda batch: codes.TOO_LARGE if batch.size > 5000 else 0
    failed = export(db, kafka)
    assert failed.status == "failed" and "a message with 90" in failed.error and "MESSAGE_TOO_LARGE" in failed.error


@pytest.mark.long
def test_a_compacted_topic_and_a_broker_that_forgets_the_producer(db, kafka):
    kafka.judge = lambda batch: 0 if all(key for key, _ in batch.records) else codes.INVALID_RECORD
    create(db, kafka.url, "resolved = '100ms', envelope = 'row'")
    eventually(lambda: all(b'"resolved"' in dict(kafka.logs[number]) for number in range(codes.PARTITIONS)))
    kafka.last.clear()
    db.run("DELETE FROM t WHERE id = 5")
    eventually(lambda: any((b"[5]", None) in log for log in kafka.logs.values()))
    assert kafka.keys().count(b"[5]") == 2
