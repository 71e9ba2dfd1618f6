"""The gRPC API for operators, called by a standard client that learns the messages by reflection."""

import concurrent.futures
import contextlib
import itertools

import grpc
import pytest
from google.protobuf.descriptor_pool import DescriptorPool
from google.protobuf.json_format import MessageToDict
from google.protobuf.message_factory import GetMessageClass
from grpc import StatusCode
from grpc_health.v1.health_pb2 import HealthCheckRequest, HealthCheckResponse
from grpc_health.v1.health_pb2_grpc import HealthStub
from grpc_reflection.v1alpha.proto_reflection_descriptor_database import ProtoReflectionDescriptorDatabase
from harness import Certs, eventually, holdfast
from psycopg.rows import dict_row

ADMIN = "holdfast.admin.v1.Admin"
SERVING = HealthCheckResponse.SERVING
NOT_SERVING = HealthCheckResponse.NOT_SERVING
TIMEOUT = 60


class Api:
    """Calls methods by name. A stream is returned as a list."""

    def __init__(self, channel):
        self.channel = channel
        grpc.channel_ready_future(channel).result(TIMEOUT)
        self.reflection = ProtoReflectionDescriptorDatabase(channel)
        self.methods = DescriptorPool(self.reflection).FindServiceByName(ADMIN).methods_by_name

    def __call__(self, name, **fields):
        method = self.methods[name]
        request = GetMessageClass(method.input_type)(**fields).SerializeToString()
        call = self.channel.unary_stream(f"/{ADMIN}/{name}", response_deserializer=GetMessageClass(method.output_type).FromString)
        responses = list(call(request, timeout=TIMEOUT))
        return responses if method.server_streaming else responses[0]

    def accepts_changes(self):
        """A new node is unavailable for Decommission and Recommission until it has read the zones."""
        with contextlib.suppress(grpc.RpcError):
            return self("Recommission", node_ids=[1]) is not None
        return False

    def health(self, service=""):
        return HealthStub(self.channel).Check(HealthCheckRequest(service=service), timeout=TIMEOUT).status


@pytest.fixture
def connect():
    """Opens channels to the rpc port of a node, which end with the test."""
    with contextlib.ExitStack() as stack:
        def connect(node, credentials=None):
            options = [("grpc.enable_http_proxy", 0), ("grpc.initial_reconnect_backoff_ms", 100)]
            if credentials is None:
                return stack.enter_context(grpc.insecure_channel(node.rpc_addr, options))
            # The node may listen on a loopback address that its certificate does not name.
            options.append(("grpc.ssl_target_name_override", "localhost"))
            return stack.enter_context(grpc.secure_channel(node.rpc_addr, credentials, options))

        yield connect


def tls(trusted, name=None, issuer=None):
    """Credentials that trust this authority, and present the certificate with this file name."""
    own = [((issuer or trusted).folder / f"{name}.{suffix}").read_bytes() for suffix in ("key", "crt")] if name else []
    return grpc.ssl_channel_credentials((trusted.folder / "ca.crt").read_bytes(), *own)


@contextlib.contextmanager
def fails(code, text=""):
    with pytest.raises(grpc.RpcError) as raised:
        yield
    assert raised.value.code() == code and text in raised.value.details(), raised.value


def enum_names(messages, field):
    return {MessageToDict(message)[field] for message in messages}


def test_a_cluster_is_inspected_checked_and_drained(cluster, connect):
    nodes = cluster(3, secure=True, localities=["zone=a", "zone=b", "zone=c"])
    api = Api(connect(nodes[0], tls(nodes.certs, "client.root")))
    nodes[0].sql("CREATE TABLE t (k int PRIMARY KEY, v int UNIQUE)")
    nodes[0].sql("INSERT INTO t VALUES (1, 1), (9, 9)")
    nodes[0].sql("ALTER TABLE t SPLIT AT VALUES (5)")
    eventually(lambda: enum_names(api("ListRanges"), "mode") == {"RANGE_MODE_TARGET"})

    listed = api("ListNodes").nodes
    assert [(node.node_id, node.address) for node in listed] == sorted((node.id, node.rpc_addr) for node in nodes)
    assert enum_names(listed, "state") == {"NODE_STATE_LIVE"}
    localities = {node.id: node.locality for node in nodes}
    eventually(lambda: {node: at.locality for node, at in api("GetStatus").placements.items()} == localities)
    status = api("GetStatus")
    assert set(status.node_versions) == {1, 2, 3} and status.versions.active == status.versions.newest >= 7

    ranges = api("ListRanges")
    assert len(ranges) > 1 and (ranges[0].start_key, ranges[-1].end_key) == (b"", b"\xff\xff")
    assert all(left.end_key == right.start_key for left, right in itertools.pairwise(ranges))
    assert all(sorted(each.voter_node_ids) == [1, 2, 3] for each in ranges)

    checks = api("CheckReplicas")
    assert (checks[0].start_key, checks[-1].end_key) == (b"", b"\xff\xff")
    assert enum_names(checks, "verdict") == {"VERDICT_CONSISTENT"}
    assert all([replica.checksum for replica in check.replicas] == [check.replicas[0].checksum] * 3 for check in checks)
    assert [MessageToDict(check) for check in api("CheckIndexes")] == [
        {"table": "holdfast.public.t", "verdict": "VERDICT_CONSISTENT", "rowCount": "2"}]

    # A client that watches the node sees it drain, and does not keep it from stopping.
    other = Api(connect(nodes[2], tls(nodes.certs, "node")))
    eventually(lambda: other.health() == SERVING)
    watch = HealthStub(other.channel).Watch(HealthCheckRequest(), timeout=TIMEOUT)
    assert next(watch).status == SERVING
    other("Drain")
    assert [change.status for change in watch][-1] == NOT_SERVING
    assert nodes[2].await_exit() == 0
    eventually(lambda: enum_names(api("ListNodes").nodes, "state") == {"NODE_STATE_LIVE", "NODE_STATE_SILENT"})


def test_bad_requests_get_their_status_codes(cluster, connect):
    api = Api(connect(cluster()[0]))
    assert {ADMIN, "grpc.health.v1.Health"} <= set(api.reflection.get_services())
    eventually(api.accepts_changes)
    for method in ("Decommission", "Recommission"):
        with fails(StatusCode.INVALID_ARGUMENT, "at least one node"):
            api(method)
        for unknown in (0, 2**64 - 1):
            with fails(StatusCode.NOT_FOUND, f"the cluster has no node {unknown}"):
                api(method, node_ids=[1, unknown])
    with fails(StatusCode.FAILED_PRECONDITION, "Add nodes first"):
        api("Decommission", node_ids=[1])
    with fails(StatusCode.NOT_FOUND):
        api.health("other")
    for path, request, code in [
        (f"/{ADMIN}/Other", b"", StatusCode.UNIMPLEMENTED),
        ("/other.Service/Drain", b"", StatusCode.UNIMPLEMENTED),
        (f"/{ADMIN}/Drain", b"\xff", StatusCode.INTERNAL),
    ]:
        with fails(code):
            api.channel.unary_unary(path)(request, timeout=TIMEOUT)

    at_start = api("GetLogFilter").filter
    assert api("SetLogFilter", filter="warn,txn=debug").filter == "warn,txn=debug"
    for wrong in ("", "loud", "\N{ANCHOR}" * 100_000):
        with fails(StatusCode.INVALID_ARGUMENT, "invalid log filter"):
            api("SetLogFilter", filter=wrong)
    assert api("GetLogFilter").filter == "warn,txn=debug"
    assert api("ResetLogFilter").filter == at_start
    assert api.health() == SERVING


def test_a_node_that_waits_for_its_cluster_is_alive_but_unavailable(cluster, connect):
    node = cluster(3, start=False)[0]
    node.launch()
    api = Api(connect(node))
    assert (api.health(), api.health(ADMIN)) == (NOT_SERVING, SERVING)
    for method in ("ListNodes", "GetStatus", "ListRanges", "Drain", "CheckReplicas", "CheckIndexes"):
        with fails(StatusCode.UNAVAILABLE, "the node "):
            api(method)
    with fails(StatusCode.UNAVAILABLE, "the node "):
        api("Decommission", node_ids=[1])


def test_only_root_and_nodes_may_call(cluster, connect, tmp_path):
    (node,) = cluster(secure=True)
    certs = node.certs
    certs.create("client", "ann")
    paths = [f"/{ADMIN}/Drain", "/grpc.health.v1.Health/Check", "/grpc.reflection.v1.ServerReflection/ServerReflectionInfo"]
    for credentials in (None, tls(certs), tls(certs, "client.ann"), tls(certs, "client.root", Certs(tmp_path / "foreign"))):
        for path in paths:
            with connect(node, credentials) as channel, fails(StatusCode.UNAVAILABLE):
                channel.unary_unary(path)(b"", timeout=TIMEOUT)
    api = Api(connect(node, tls(certs, "client.root")))
    eventually(lambda: api.health() == SERVING)


@pytest.mark.parametrize("service", [ADMIN, "holdfast.rpc.Node"])
def test_the_command_line_needs_only_the_api(cluster, connect, service):
    """The commands go through a proxy for one service. With `holdfast.rpc.Node`, it looks like a node of 0.3.0, which is refused."""
    (node,) = cluster()
    api = Api(connect(node))
    eventually(api.accepts_changes)

    class Proxy(grpc.GenericRpcHandler):
        def service(self, details):
            if not details.method.startswith(f"/{service}/"):
                return None
            return grpc.unary_stream_rpc_method_handler(lambda request, _: api.channel.unary_stream(details.method)(request))

    with concurrent.futures.ThreadPoolExecutor(2) as threads:
        proxy = grpc.server(threads, [Proxy()])
        addr = f"127.0.0.1:{proxy.add_insecure_port('127.0.0.1:0')}"
        proxy.start()
        try:
            for command, expected in [
                ("node ls", f"   1  live    {node.rpc_addr}"),
                ("node status", "\n\ncluster version "),
                ("node log-level warn", "warn"),
                ("node recommission 1", "the nodes stay in the cluster"),
                ("debug check --only replicas", "ranges: 1 consistent, 0 not consistent"),
                ("node drain", f"{addr} is draining"),
            ]:
                status, said = holdfast(*command.split(), "--rpc-addr", addr)
                if service == ADMIN:
                    assert status == 0 and expected in said, (command, said)
                else:
                    assert status != 0 and "runs an older release" in said, (command, said)
        finally:
            proxy.stop(None).wait()
    if service == ADMIN:
        assert node.await_exit() == 0


@pytest.mark.long
def test_a_check_names_each_range_of_a_raft_group(cluster, connect):
    (node,) = cluster()
    api, session = Api(connect(node)), node.connect(row_factory=dict_row)
    for table in ("head", "line"):
        session.execute(f"CREATE TABLE {table} (k uuid PRIMARY KEY DEFAULT gen_random_uuid())")
        session.execute(f"ALTER TABLE {table} SPLIT AT VALUES ('00000000-0000-0000-0000-000000000000')")

    def share_a_group():
        for _ in range(50):
            session.execute("INSERT INTO head DEFAULT VALUES; INSERT INTO line DEFAULT VALUES")
        groups = [row["raft_group"] for row in session.execute("SHOW RANGES WITH DETAILS").fetchall()]
        return len(set(groups)) < len(groups)

    eventually(share_a_group, seconds=120)
    assert [check.range_id for check in api("CheckReplicas")] == [each.range_id for each in api("ListRanges")]

    # The node reads 128 MiB a second for a check. It once forgot the result after two seconds, and read the group again.
    session.execute("ALTER TABLE head ADD COLUMN body text")
    for _ in range(30):
        session.execute("INSERT INTO head (body) SELECT repeat('x', 100000) FROM generate_series(1, 100)")

    def comparisons(**request):
        counted = 'holdfast_check_ranges_total{result="consistent"}'
        before = node.metrics()[counted]
        checks = api("CheckReplicas", **request)
        return node.metrics()[counted] - before, checks

    def reads_each_group_once():
        def groups_of(ranges):
            return [row["raft_group"] for row in session.execute(f"SHOW {ranges} WITH DETAILS").fetchall()]

        # The ranges that the load has split off must join again.
        if not share_a_group() or len(set(groups_of("RANGES FROM TABLE head")[1:])) > 1:
            return False
        groups = groups_of("RANGES")
        count, checks = comparisons()
        return (count, len(checks)) == (len(set(groups)), len(groups))

    eventually(reads_each_group_once, seconds=240)
    last = api("ListRanges")[-1]
    count, checks = comparisons(start_key=last.start_key)
    assert (count, [check.range_id for check in checks]) == (1, [last.range_id])


@pytest.mark.long
def test_a_check_names_missing_nodes_and_tries_no_range_without_a_quorum(cluster):
    nodes = cluster(3)
    nodes[0].sql("CREATE TABLE t (k int PRIMARY KEY)")
    nodes[0].sql("ALTER TABLE t SPLIT AT VALUES (1), (2), (3), (4), (5)")
    nodes.await_replicas()
    for node in nodes[1], nodes[2]:
        node.kill()
    attempts = 'holdfast_check_ranges_total{result="incomplete"}'

    def gives_up_at_once():
        before = nodes[0].metrics()[attempts]
        status, said = holdfast("debug", "check", "--only", "replicas", "--rpc-addr", nodes[0].rpc_addr)
        is_named = all(f"node {node.id} does not answer" in said for node in (nodes[1], nodes[2]))
        has_tried = nodes[0].metrics()[attempts] > before
        return status == 1 and is_named and said.count("it has no quorum without node") >= 6 and not has_tried

    eventually(gives_up_at_once, seconds=120)


@pytest.mark.long
def test_a_node_is_decommissioned(cluster, connect):
    nodes = cluster(3)
    added = nodes.add()
    api = Api(connect(added))
    eventually(lambda: len(api("GetStatus").placements) == 4)
    leaving = nodes[0].id
    api("Decommission", node_ids=[leaving])
    eventually(lambda: api("GetStatus").decommissioned_node_ids == [leaving], 120)
    assert all(leaving not in each.voter_node_ids for each in api("ListRanges"))
    api("Decommission", node_ids=[leaving])
    with fails(StatusCode.FAILED_PRECONDITION, "has left the cluster"):
        api("Recommission", node_ids=[leaving])
