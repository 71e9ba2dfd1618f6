"""The options of the OTLP exporter, and collectors that fail."""

import threading
import time
from concurrent.futures import ThreadPoolExecutor

import grpc
import psycopg
import pytest
from opentelemetry.proto.collector.trace.v1 import trace_service_pb2, trace_service_pb2_grpc

from harness import eventually, holdfast, psql


def values(attributes):
    return {pair.key: getattr(pair.value, pair.value.WhichOneof("value")) for pair in attributes}


class Collector(trace_service_pb2_grpc.TraceServiceServicer):
    """Receives OTLP over gRPC. It answers while `answering` is set, with an error while `refusing`."""

    def __init__(self):
        self.spans, self.resource, self.headers, self.calls = [], {}, {}, 0
        self.answering, self.refusing = threading.Event(), False
        self.answering.set()
        self.server = grpc.server(ThreadPoolExecutor(4))
        trace_service_pb2_grpc.add_TraceServiceServicer_to_server(self, self.server)
        self.url = f"http://127.0.0.1:{self.server.add_insecure_port('127.0.0.1:0')}"
        self.server.start()

    def Export(self, request, context):
        self.calls += 1
        self.answering.wait()
        if self.refusing:
            context.abort(grpc.StatusCode.PERMISSION_DENIED, "no")
        self.headers = dict(context.invocation_metadata())
        for part in request.resource_spans:
            self.resource = values(part.resource.attributes)
            self.spans.extend([span for scope in part.scope_spans for span in scope.spans])
        return trace_service_pb2.ExportTraceServiceResponse()

    def statements(self, text):
        return [span for span in self.spans if text in values(span.attributes).get("db.query.text", "")]

    def statement(self, text):
        """Waits for the span of the statement with this text."""
        eventually(lambda: self.statements(text))
        return self.statements(text)[-1]

    def close(self):
        self.answering.set()
        self.server.stop(0).wait()


@pytest.fixture
def collector():
    collector = Collector()
    yield collector
    collector.close()


def traces(node, outcome):
    return sum(value for name, value in node.metrics().items() if name.endswith(f'sql_traces_total{{outcome="{outcome}"}}'))


@pytest.mark.long
def test_standard_variables_and_sampled_transactions(start, collector, monkeypatch):
    monkeypatch.setenv("OTEL_EXPORTER_OTLP_ENDPOINT", collector.url)
    monkeypatch.setenv("OTEL_EXPORTER_OTLP_HEADERS", "tenant=shop")
    monkeypatch.setenv("OTEL_SERVICE_NAME", "orders-db")
    node = start(flags=["--trace-sample-ratio", "1"])
    psql(node.url(), "-c", "BEGIN", "-c", "SELECT 'inside'", "-c", "COMMIT", "-c", "SELECT 'last'")
    # A node that stops sends what it still has.
    assert node.stop() == 0
    begin, inside, commit, last = map(collector.statement, ["BEGIN", "inside", "COMMIT", "last"])
    assert begin.trace_id == inside.trace_id == commit.trace_id != last.trace_id
    assert (begin.parent_span_id, inside.parent_span_id, commit.parent_span_id) == (b"", begin.span_id, begin.span_id)
    assert (collector.resource["service.name"], collector.headers["tenant"]) == ("orders-db", "shop")


@pytest.mark.long
def test_a_collector_that_hangs_delays_neither_statements_nor_the_stop(start, collector):
    collector.answering.clear()
    node = start(flags=["--otlp-endpoint", collector.url, "--trace-sample-ratio", "1"])
    with psycopg.connect(node.url(), autocommit=True) as c:
        for _ in range(1400):
            c.execute("SELECT 1")
    eventually(lambda: collector.calls > 0)
    assert traces(node, "dropped") > 0 and traces(node, "exported") == 0
    began = time.monotonic()
    assert node.stop() == 0
    # The time limit of an export is 10 s.
    assert time.monotonic() - began < 5


@pytest.mark.long
def test_a_collector_that_fails_causes_one_warning(start, collector):
    collector.refusing = True
    node = start(flags=["--otlp-endpoint", collector.url, "--trace-sample-ratio", "1"])
    for count in range(1, 4):
        psql(node.url(), "-c", "SELECT 1")
        eventually(lambda count=count: traces(node, "dropped") == count)
    collector.refusing = False
    node.logs("traces are exported again", lambda: psql(node.url(), "-c", "SELECT 2"))
    assert collector.resource["service.name"] == "holdfast"
    collector.close()
    psql(node.url(), "-c", "SELECT 3")
    eventually(lambda: traces(node, "dropped") == 4)
    assert traces(node, "exported") == 1
    assert node.log.read_text().count("cannot export traces") == 1


@pytest.mark.long
@pytest.mark.parametrize("flag, value", [
    ("--otlp-endpoint", "https://127.0.0.1:1"), ("--otlp-endpoint", "a b"), ("--otlp-endpoint", ""),
    ("--trace-sample-ratio", "1.5"), ("--trace-sample-ratio", "NaN"),
    ("--log-min-duration-statement", "5"), ("--log-min-duration-statement", "30d"),
])
def test_wrong_options_are_refused(tmp_path, flag, value):
    status, said = holdfast("start", "--insecure", "--data-dir", tmp_path / "data", flag, value)
    assert status == 2 and flag in said and said.count("\n") == 1, said


@pytest.mark.long
def test_a_cluster_setting_replaces_the_sample_ratio(start, collector):
    node = start(flags=["--otlp-endpoint", collector.url, "--trace-sample-ratio", "0"])
    node.sql("SET CLUSTER SETTING sql.trace.samples_per_million = 1000000")
    node.sql("SELECT 'sampled'")
    assert node.stop() == 0
    assert collector.statement("sampled").trace_id
