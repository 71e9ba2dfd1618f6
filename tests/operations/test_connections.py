"""Clients that vanish lose their sessions, and superusers get in when all others are refused."""

import contextlib
import ctypes
import fcntl
import os
import pathlib
import socket
import struct
import termios

import psycopg
import pytest

from harness import eventually

SO_ATTACH_FILTER = 26
KEEPALIVE_TIMER = 2


def socket_of(session):
    return socket.socket(fileno=os.dup(session.fileno()))


def seconds_to_probe(session):
    """When the node's end of the connection sends its next keepalive. The timer shows once all data is acknowledged."""
    with socket_of(session) as own:
        ports = [f"{end[1]:04X}" for end in (own.getpeername(), own.getsockname())]
    found = []

    def has_timer():
        for fields in map(str.split, pathlib.Path("/proc/net/tcp").read_text().splitlines()):
            if [address[-4:] for address in fields[1:3]] == ports and int(fields[5][:2]) == KEEPALIVE_TIMER:
                found.append(int(fields[5][3:], 16) / os.sysconf("SC_CLK_TCK"))
        return found

    eventually(has_timer, 10)
    return found[0]


def go_deaf(session):
    """From now on the client's socket ignores all packets, like a machine without power."""
    seconds_to_probe(session)
    accept_nothing = (ctypes.c_uint16 * 4)(6, 0, 0, 0)
    with socket_of(session) as own:
        own.setsockopt(socket.SOL_SOCKET, SO_ATTACH_FILTER, struct.pack("HP", 1, ctypes.addressof(accept_nothing)))


@contextlib.contextmanager
def losing_its_lock(url, settings):
    """A session with an advisory lock. After the block, another session must get that lock."""
    with contextlib.closing(psycopg.connect(url, autocommit=True, keepalives=0)) as holder, psycopg.connect(url, autocommit=True) as other:
        holder.execute(f"{settings}; SELECT pg_advisory_lock(70)")
        assert other.execute("SELECT pg_try_advisory_xact_lock(70)").fetchone() == (False,)
        yield holder
        eventually(lambda: other.execute("SELECT pg_try_advisory_xact_lock(70)").fetchone()[0], 30)


def test_keepalives_follow_the_settings(database):
    of_system = int(pathlib.Path("/proc/sys/net/ipv4/tcp_keepalive_time").read_text())
    with psycopg.connect(database, autocommit=True) as session:
        for statement, seconds in [
            ("SELECT 1", 60),
            ("SET tcp_keepalives_idle = '5min'", 300),
            ("BEGIN; SET LOCAL tcp_keepalives_idle = 1000000", 32767),
            ("ROLLBACK", 300),
            ("SET tcp_keepalives_idle = 0", of_system),
            ("RESET ALL", 60),
        ]:
            session.execute(statement)
            assert seconds_to_probe(session) == pytest.approx(seconds, abs=30), statement
    with psycopg.connect(database, options="-c tcp_keepalives_idle=10min") as session:
        assert seconds_to_probe(session) == pytest.approx(600, abs=30)
        assert session.execute("SHOW tcp_keepalives_idle").fetchone() == ("600",)


@pytest.mark.long
@pytest.mark.parametrize("statement", [None, "SELECT pg_sleep(600)", "DO $$ BEGIN LOOP END LOOP; END $$"], ids=["idle", "waiting", "busy"])
def test_a_client_that_vanishes_loses_its_locks(secure_node, statement):
    with losing_its_lock(secure_node.url(), "SET tcp_keepalives_idle = 1; SET tcp_keepalives_interval = 1; SET tcp_keepalives_count = 1") as holder:
        if statement:
            holder.pgconn.send_query(statement.encode())
            # A client that repeats unacknowledged data shows that it is alive.
            with socket_of(holder) as own:
                eventually(lambda: fcntl.ioctl(own, termios.TIOCOUTQ, bytes(4)) == bytes(4))
        go_deaf(holder)


@pytest.mark.long
def test_an_answer_that_is_never_acknowledged_ends_the_session(database):
    with losing_its_lock(database, "SET tcp_user_timeout = 500; LISTEN news") as holder, psycopg.connect(database) as sender:
        go_deaf(holder)
        sender.execute("NOTIFY news")


@pytest.mark.long
def test_a_lost_client_is_noticed_behind_unread_input(database):
    with losing_its_lock(database, "SET client_connection_check_interval = 100") as holder, socket_of(holder) as own:
        holder.pgconn.send_query(b"SELECT pg_sleep(600)")
        own.setblocking(True)
        own.sendall(b"S\0\0\0\4" * 20000)
        own.shutdown(socket.SHUT_WR)


@pytest.mark.parametrize(("flags", "reserved"), [([], 3), (["--superuser-reserved-connections", "1"], 1)])
def test_the_last_connections_are_for_superusers(start, flags, reserved):
    node = start(flags=["--max-connections", "8", *flags])
    with contextlib.ExitStack() as stack:
        def connect(user, count=1, **settings):
            return [stack.enter_context(psycopg.connect(node.url(user=user, **settings), autocommit=True)) for _ in range(count)]

        [first] = connect("root")
        first.execute("CREATE USER app")
        connect("app", 7 - reserved)
        for user, settings in [("app", {}), ("root", {"replication": "database"})]:
            with pytest.raises(psycopg.OperationalError, match="remaining connection slots are reserved"):
                connect(user, **settings)
        assert first.execute("SHOW superuser_reserved_connections").fetchone() == (str(reserved),)
        connect("root", reserved)
        with pytest.raises(psycopg.OperationalError, match="too many clients"):
            connect("root")
