"""One database of Holdfast or PostgreSQL, as a client sees it that knows all its servers."""

import contextlib
import pathlib
import time
import urllib.parse

import psycopg

from harness import eventually

# What a conflict or the loss of a node may cause. A lost connection has no SQLSTATE.
PASSING = (None, "40001", "40003", "40P01", "57P01", "57P03")


def is_passing(error):
    return isinstance(error, psycopg.OperationalError) and error.sqlstate in PASSING


def patiently(work, seconds=60):
    """Repeats it after passing errors, so it must bear to be done twice. Returns its result."""
    deadline = time.monotonic() + seconds
    while True:
        try:
            return work()
        except psycopg.Error as error:
            if not is_passing(error) or time.monotonic() > deadline:
                raise
            time.sleep(0.05)


class Database:
    """`servers` are the nodes of a cluster, or one `Postgres`."""

    def __init__(self, servers, name):
        self.servers, self.name = servers, name
        self.url = self.url_from(0)

    def url_from(self, first):
        """The URL with all servers, beginning with the one of this number. libpq takes the first that answers."""
        first %= len(self.servers)
        hosts = ",".join(server.sql_addr for server in self.servers[first:] + self.servers[:first])
        certs = self.servers[0].certs
        settings = urllib.parse.urlencode({"connect_timeout": 10, **(certs.settings("root") if certs else {})}, quote_via=urllib.parse.quote)
        return f"postgres://root@{hosts}/{self.name}?{settings}"

    def url_at(self, server):
        return server.url(self.name)

    def connect(self, first=0):
        # A prepared statement fails if its result gets other columns.
        return psycopg.connect(self.url_from(first), autocommit=True, prepare_threshold=None)

    def run(self, statement, *parameters):
        """The rows of the first statement of a text, in a session of its own."""
        with self.connect() as session:
            cursor = session.execute(statement, parameters or None)
            return cursor.fetchall() if cursor.description else None

    def value(self, query, *parameters):
        [(value,)] = patiently(lambda: self.run(query, *parameters))
        return value

    def rows(self, table):
        """All rows, in an order that depends on nothing but their values."""
        return sorted(patiently(lambda: self.run(f"SELECT * FROM {table}")), key=repr)

    def split(self, table, key):
        patiently(lambda: self.run(f"ALTER TABLE {table} SPLIT AT VALUES ({key})"))

    def await_replicas(self):
        """Before this, a new cluster may not outlive a kill."""

        def is_whole():
            ranges = patiently(lambda: self.run("SHOW RANGES"))
            return all(row[5] == "target" and row[3].count(",") + 1 == len(self.servers) for row in ranges)

        eventually(is_whole, 120)

    def server_of(self, pid):
        """The server to which this process has a connection, or None."""
        ports = peer_ports(pid)
        return next((server for server in self.servers if server.port in ports), None)

    def client_of(self, other):
        """The server that has a connection to the one server of another database, or None."""
        [target] = other.servers
        return next((server for server in self.servers if target.port in peer_ports(server.process.pid)), None)

    @contextlib.contextmanager
    def without(self, server):
        """Kills it, and starts it again after the block."""
        server.kill()
        yield
        server.launch()
        server.await_ready()


def peer_ports(pid):
    """The remote ports of the established TCP connections of a process."""
    files = set()
    for path in pathlib.Path(f"/proc/{pid}/fd").glob("*"):
        with contextlib.suppress(OSError):
            files.add(str(path.readlink()))
    sockets = map(str.split, pathlib.Path("/proc/net/tcp").read_text().splitlines()[1:])
    return {int(words[2].rpartition(":")[2], 16) for words in sockets if words[3] == "01" and f"socket:[{words[9]}]" in files}


def await_equal(source, copy, *tables, seconds=60):
    """Waits until the copy has the rows that the source has now."""
    for table in tables:
        wanted, deadline = source.rows(table), time.monotonic() + seconds
        while (found := copy.rows(table)) != wanted:
            if time.monotonic() > deadline:
                missing, extra = (sorted(set(map(repr, a)) - set(map(repr, b))) for a, b in [(wanted, found), (found, wanted)])
                raise AssertionError(f"{table} has {len(found)} rows for {len(wanted)}; missing: {missing[:5]}; extra: {extra[:5]}")
            time.sleep(0.05)
