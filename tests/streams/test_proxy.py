"""--outbound-proxy (docs/operate/security.md). The proxy and all servers are on this machine."""

import base64
import contextlib
import http.server
import select
import socket

import pytest

from harness import eventually, holdfast
from harness.relay import Relay
from streams.database import Database
from streams.sinks import MockKafka, Webhook, serving
from streams.test_changefeeds import TABLE, complete, create, refused, show

# A node never sends 127.0.0.1 to a proxy. It takes this spelling for a host name, which resolves without DNS.
NAME = "127.1"


class Proxy(http.server.ThreadingHTTPServer):
    """Opens tunnels for the user `ann`. `targets` has the destinations that were asked for."""

    def __init__(self):
        super().__init__(("127.0.0.1", 0), Tunnel)
        self.targets = set()
        self.url = f"http://ann:hush@127.0.0.1:{self.server_address[1]}"


class Tunnel(http.server.BaseHTTPRequestHandler):
    def do_CONNECT(self):
        self.server.targets.add(self.path)
        if self.headers["Proxy-Authorization"] != "Basic " + base64.b64encode(b"ann:hush").decode():
            self.send_error(407)
            return
        port = int(self.path.rpartition(":")[2])
        with contextlib.suppress(OSError), socket.create_connection(("127.0.0.1", port)) as server:
            self.send_response(200)
            self.end_headers()
            other = {server: self.connection, self.connection: server}
            while True:
                source = select.select(list(other), [], [])[0][0]
                if not (data := source.recv(1 << 16)):
                    return
                other[source].sendall(data)

    def log_message(self, *_):
        pass


@pytest.fixture
def proxy():
    with serving(Proxy()) as server:
        yield server


def named(url):
    return url.replace("127.0.0.1", NAME)


def export(db, url):
    assert complete(db, create(db, named(url), "initial_scan = 'only'")).status == "succeeded"


def test_the_proxy_carries_only_what_is_allowed(start_cluster, proxy, mock_s3):
    with serving(Webhook()) as far, serving(Webhook()) as near, serving(Webhook()) as forbidden:
        allowed = f"{NAME}:{far.port},{NAME}:{near.port},127.0.0.1:{proxy.port}"
        bypass = f"{NAME}:{near.port}"
        db = start_cluster(1, "--outbound-proxy", proxy.url, "--outbound-proxy-bypass", bypass, "--allowed-destinations", allowed)
        db.run(TABLE)
        export(db, far.url)
        export(db, near.url)
        with refused("42501", "are not allowed"):
            export(db, forbidden.url)
        assert [len(webhook.values()) for webhook in (far, near, forbidden)] == [1, 1, 0]
        assert proxy.targets == {f"{NAME}:{far.port}"}
        assert "Proxy-Authorization" not in far.requests[0][1]
    db.run(f"BACKUP INTO '{named(mock_s3.url())}'")
    assert mock_s3.files
    assert named(mock_s3.endpoint).removeprefix("http://") in proxy.targets
    proxy.targets.clear()
    assert holdfast("backup", "verify", named(mock_s3.url()), "--outbound-proxy", proxy.url)[0] == 0 and proxy.targets


def test_the_variables_of_other_programs_are_not_read(cluster, proxy, mock_s3):
    names = ["HTTP_PROXY", "HTTPS_PROXY", "ALL_PROXY", "http_proxy", "https_proxy", "all_proxy"]
    db = Database(cluster(1, env=dict.fromkeys(names, proxy.url)).nodes, "holdfast")
    db.run(TABLE)
    with serving(Webhook()) as webhook:
        export(db, webhook.url)
    export(db, mock_s3.url())
    assert proxy.targets == set()


@pytest.mark.long
def test_kafka_and_a_subscription(start_cluster, proxy, postgres):
    db = start_cluster(1, "--outbound-proxy", proxy.url)
    postgres.run(f"{TABLE}; CREATE PUBLICATION p FOR TABLE t")
    db.run(f"{TABLE}; DELETE FROM t")
    # PostgreSQL listens on another loopback address than the one that the proxy connects to.
    with contextlib.closing(Relay(postgres.servers[0].sql_addr)) as relay:
        url = postgres.url.replace(postgres.servers[0].sql_addr, named(relay.addr))
        db.run(f"CREATE SUBSCRIPTION s CONNECTION '{url}' PUBLICATION p")
        eventually(lambda: db.run("TABLE t") == [(1, "one")])
        db.run("DROP SUBSCRIPTION s")
    kafka = MockKafka(1)
    export(db, f"kafka://{kafka.address}")
    assert len(kafka.records("t")) == 1
    assert proxy.targets == {named(relay.addr), named(kafka.address)}


@pytest.mark.long
def test_a_refusal_is_shown_without_the_password(start_cluster, proxy):
    db = start_cluster(1, "--outbound-proxy", proxy.url.replace("ann", "bob"))
    db.run(TABLE)
    with serving(Webhook()) as webhook:
        job = create(db, named(webhook.url))
        eventually(lambda: "refused with 407" in (show(db, job).running_status or ""))
        assert webhook.requests == []
    assert "hush" not in repr(show(db, job)) + db.servers[0].log.read_text()


def test_a_wrong_url_is_not_repeated(proxy, tmp_path):
    status, output = holdfast("start", "--insecure", "--data-dir", tmp_path, "--outbound-proxy", proxy.url.replace("http", "socks5"))
    assert status == 2 and "--outbound-proxy must have the form" in output and "hush" not in output
