"""What receives changefeeds in tests, all on 127.0.0.1: a webhook, librdkafka's mock of Kafka, and a login in front of that."""

import base64
import contextlib
import hashlib
import hmac
import http.server
import json
import socket
import socketserver
import ssl
import struct
import sys
import threading

from confluent_kafka import OFFSET_BEGINNING, Consumer, Producer, TopicPartition


@contextlib.contextmanager
def serving(server, certs=None):
    """With `certs` it has TLS, and wants a client's certificate."""
    if certs:
        context = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH, cafile=certs.authority)
        context.load_cert_chain(certs.folder / "node.crt", certs.folder / "node.key")
        context.verify_mode = ssl.CERT_REQUIRED
        server.socket = context.wrap_socket(server.socket, server_side=True)
    server.daemon_threads, server.port = True, server.server_address[1]
    threading.Thread(target=server.serve_forever, args=[0.02], daemon=True).start()
    try:
        yield server
    finally:
        server.shutdown()
        server.server_close()


def tls_parameters(certs):
    files = {"ca_cert": "ca.crt", "client_cert": "client.root.crt", "client_key": "client.root.key"}
    return "&".join(f"{name}={base64.b64encode((certs.folder / file).read_bytes()).decode()}" for name, file in files.items())


class Webhook(http.server.ThreadingHTTPServer):
    """`status` gives the answer to a request. `bodies` has those that were acknowledged, and `requests` the heads of all.

    `refusal` may give another status for the bytes of a body, or `HANG_UP`.
    """

    HANG_UP = -1

    def __init__(self):
        super().__init__(("127.0.0.1", 0), WebhookHandler)
        self.bodies, self.requests, self.status = [], [], lambda: 200
        self.refusal = lambda _: None
        self.url = f"webhook-http://127.0.0.1:{self.server_address[1]}/feed"

    def handle_error(self, request, client_address):
        # A node that is killed resets its connection.
        if not isinstance(sys.exception(), ConnectionError):
            super().handle_error(request, client_address)

    def values(self):
        """Those of rows and of resolved timestamps, in their order."""
        return [value for body in list(self.bodies) for value in body.get("payload", [body])]

    def take_values(self):
        """Like `values`, but forgets them and their requests."""
        bodies = [self.bodies.pop(0) for _ in range(len(self.bodies))]
        self.requests.clear()
        return [value for body in bodies for value in body.get("payload", [body])]


class WebhookHandler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def do_POST(self):
        content = self.rfile.read(int(self.headers["Content-Length"]))
        body, status = json.loads(content), self.server.refusal(content) or self.server.status()
        self.server.requests.append((self.path, self.headers))
        if status == Webhook.HANG_UP:
            self.close_connection = True
            return
        if status == 200:
            self.server.bodies.append(body)
        self.send_response(status)
        self.send_header("Location", "/elsewhere")
        self.send_header("Content-Length", "0")
        self.end_headers()

    def log_message(self, *_):
        pass


class MockKafka:
    """It speaks Kafka's protocol, but is no real broker. A topic is made when it is named, with four partitions."""

    def __init__(self, brokers):
        self.owner = Producer({"test.mock.num.brokers": brokers, "partitioner": "murmur2", "log_level": 0})
        self.ports = [broker.port for broker in self.owner.list_topics(timeout=10).brokers.values()]
        self.address = f"127.0.0.1:{self.ports[0]}"

    def records(self, topic):
        """The records of a topic, as a real consumer gets them. It checks their checksums."""
        consumer = Consumer({"bootstrap.servers": self.address, "group.id": "test", "enable.auto.commit": False,
                             "enable.partition.eof": True, "check.crcs": True, "fetch.wait.max.ms": 10})
        with contextlib.closing(consumer):
            consumer.assign([TopicPartition(topic, partition, OFFSET_BEGINNING) for partition in range(4)])
            records, ended = [], set()
            while len(ended) < 4:
                record = consumer.poll(20)
                assert record is not None
                if record.error():
                    assert record.error().name() == "_PARTITION_EOF", record.error()
                    ended.add(record.partition())
                else:
                    records.append(record)
            return records

    def partitions_of(self, keys):
        """Where librdkafka puts these keys if it is told to do as Java."""
        found = {}
        for key in keys:
            self.owner.produce("reference", key=key, on_delivery=lambda _, record: found.update({record.key(): record.partition()}))
        assert self.owner.flush(20) == 0
        return found


class Login(socketserver.ThreadingTCPServer):
    """Stands in front of a mock with one broker, which has no SASL. It knows the user `ann` with the password `pencil`."""

    def __init__(self, kafka):
        super().__init__(("127.0.0.1", 0), LoginHandler)
        [self.broker_port] = kafka.ports


class LoginHandler(socketserver.StreamRequestHandler):
    def handle(self):
        api, body = self.request_of_client()
        assert api == 17
        mechanism = body[2:].decode()
        self.answer(struct.pack(">hi", 0, 0))
        if mechanism == "PLAIN":
            last = b"" if self.sasl_message() == b"\0ann\0pencil" else None
        else:
            last = self.scram(mechanism.replace("SCRAM-SHA-", "sha"))
        self.sasl_answer(last or b"", code=58 if last is None else 0)
        if last is not None:
            self.relay()

    def scram(self, digest):
        first = self.sasl_message().removeprefix(b"n,,")
        challenge = b"r=" + first.removeprefix(b"n=ann,r=") + b"own,s=" + base64.b64encode(b"salt") + b",i=4096"
        self.sasl_answer(challenge)
        unproven, _, proof = self.sasl_message().rpartition(b",p=")
        salted, transcript = hashlib.pbkdf2_hmac(digest, b"pencil", b"salt", 4096), b",".join([first, challenge, unproven])
        key = hmac.digest(salted, b"Client Key", digest)
        mask = hmac.digest(hashlib.new(digest, key).digest(), transcript, digest)
        if base64.b64decode(proof) != bytes(a ^ b for a, b in zip(key, mask)):
            return None
        return b"v=" + base64.b64encode(hmac.digest(hmac.digest(salted, b"Server Key", digest), transcript, digest))

    def relay(self):
        """The metadata then name this server as the broker."""
        theirs, ours = (b"127.0.0.1" + struct.pack(">i", port) for port in [self.server.broker_port, self.server.port])
        with socket.create_connection(("127.0.0.1", self.server.broker_port)) as broker, broker.makefile("rb") as answers:
            while request := frame(self.rfile):
                broker.sendall(request)
                self.wfile.write(frame(answers).replace(theirs, ours))

    def request_of_client(self):
        request = frame(self.rfile)
        api, _version, self.correlation, id_bytes = struct.unpack_from(">hhih", request, 4)
        return api, request[14 + id_bytes:]

    def answer(self, body):
        self.wfile.write(struct.pack(">ii", 4 + len(body), self.correlation) + body)

    def sasl_message(self):
        api, body = self.request_of_client()
        assert api == 36
        return body[4:]

    def sasl_answer(self, message, code=0):
        self.answer(struct.pack(">hhi", code, -1, len(message)) + message)


def frame(stream):
    """With its length. Empty at the end."""
    with contextlib.suppress(OSError):
        length = stream.read(4)
        return length + stream.read(int.from_bytes(length))
    return b""
