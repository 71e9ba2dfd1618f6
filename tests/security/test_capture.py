"""Records all traffic of a cluster: between its nodes, to SQL clients, to HTTP clients and to `holdfast node`.

A relay stands before each port, because a packet capture needs root.
"""

import struct

import psycopg
import pytest
from test_logins import SSL_REQUEST

from harness import MARKER, Relay, holdfast

CHANGE_CIPHER_SPEC, HANDSHAKE, APPLICATION_DATA = 20, 22, 23
CLIENT_HELLO, SERVER_HELLO = 1, 2
# What each kind of port shows without TLS.
READABLE = {"rpc": MARKER.encode(), "sql": MARKER.encode(), "http": b"sql_logins_total"}


def is_tls(stream):
    """Whether a stream has only a hello and encrypted records of TLS 1.3. The last record may be incomplete."""
    at, is_encrypted = 0, False
    while at + 6 <= len(stream):
        kind, version, length, first = struct.unpack_from("!BHHB", stream, at)
        is_encrypted |= kind == APPLICATION_DATA
        is_hello = kind == HANDSHAKE and first in (CLIENT_HELLO, SERVER_HELLO) and not is_encrypted
        is_allowed = is_hello or at > 0 and (kind == APPLICATION_DATA or (kind, length) == (CHANGE_CIPHER_SPEC, 1))
        if not is_allowed or version not in (0x301, 0x303) or length > (1 << 14) + 256:
            return False
        at += 5 + length
    return at > 0


def work(nodes, flags, rpc_addr):
    """Writes a marked row at each node, and reads all rows at each node."""
    with psycopg.connect(nodes[0].url(), autocommit=True) as c:
        c.execute(f"""CREATE TABLE t (id int PRIMARY KEY, note text); CREATE ROLE ann LOGIN PASSWORD '{MARKER}';
            GRANT ALL ON t TO ann""")
    for number, node in enumerate(nodes):
        with psycopg.connect(node.url(user="ann", password=MARKER), autocommit=True) as c:
            c.execute("INSERT INTO t VALUES (%s, %s)", [number, MARKER])
            assert c.execute("SELECT note FROM t").fetchall() == [(MARKER,)] * (number + 1)
        node.get("/metrics")
    status, said = holdfast("node", "ls", "--rpc-addr", rpc_addr, *flags)
    assert status == 0, said


@pytest.mark.parametrize("secure", [True, False], ids=["secure", "insecure"])
def test_only_tls_records_flow_unless_the_cluster_is_insecure(cluster, certs, secure):
    nodes = cluster(3, relays=True, certs=certs if secure else None)
    relays = {"rpc": [node.relay for node in nodes], "sql": [], "http": []}
    try:
        for node in nodes:
            relays["sql"].append(Relay(node.sql_addr))
            relays["http"].append(Relay(node.http_addr))
            node.sql_addr, node.http_addr = relays["sql"][-1].addr, relays["http"][-1].addr
        work(nodes, certs.flags if secure else [], relays["rpc"][0].addr)
    finally:
        for relay in relays["sql"] + relays["http"]:
            relay.close()

    for port, own in relays.items():
        assert all(any(relay.streams) for relay in own), f"a relay of {port} has seen nothing"
        streams = [bytes(stream) for relay in own for stream in relay.streams if stream]
        assert any(READABLE[port] in stream for stream in streams) != secure, port
        for stream in streams:
            # PostgreSQL's clients ask for TLS first, and the server agrees.
            negotiation = (SSL_REQUEST if stream[0] == 0 else b"S") if port == "sql" else b""
            assert is_tls(stream.removeprefix(negotiation)) == secure, (port, stream[:100])
