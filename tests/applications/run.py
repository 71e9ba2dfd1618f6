"""What the script of an application uses: its commands, its server, and HTTP calls to that server."""

import contextlib
import http.cookiejar
import json
import os
import pathlib
import shutil
import signal
import socket
import subprocess
import time
import urllib.error
import urllib.parse
import urllib.request
from collections.abc import Callable, Iterator
from typing import Any

SCRIPTS = pathlib.Path(__file__).resolve().parent / "scripts"
# The limit of one command or wait. The longest migrations need it on a busy machine with a debug build.
SECONDS_MAX = 1200


class Failed(Exception):
    """The application did not do what it does on PostgreSQL."""


def expect(found: object, wanted: object) -> None:
    if found != wanted:
        raise Failed(f"expected {wanted!r}, found {found!r}")


def free_port() -> int:
    with socket.socket() as listener:
        listener.bind(("127.0.0.1", 0))
        return int(listener.getsockname()[1])


def heading(arguments: tuple[str, ...]) -> bytes:
    """What the log has before the output of a command."""
    return f"$ {' '.join(arguments)}\n".encode()


class Run:
    """One application on one empty database. Its commands run in `directory`, which is also their home."""

    def __init__(self, packages: pathlib.Path, directory: pathlib.Path, url: str) -> None:
        self.packages, self.directory = packages, directory
        address = urllib.parse.urlsplit(url)
        settings = dict(urllib.parse.parse_qsl(address.query))
        # Each driver spells these two in its own way in a URL, so `url` has neither. See `announce_tls`.
        self.sslmode, authority = settings.pop("sslmode", None), settings.pop("sslrootcert", None)
        self.address = address._replace(query=urllib.parse.urlencode(settings, quote_via=urllib.parse.quote))
        self.url = self.address.geturl()
        self.log = directory / "log"
        self.log.touch()
        self.servers: list[subprocess.Popen[bytes]] = []
        path = [packages / "bin", packages / "node_modules/.bin", os.environ["PATH"]]
        # Nothing else is inherited: a variable of the user could point the application to another database.
        self.env = {"PATH": os.pathsep.join(map(str, path)), "HOME": str(directory), "LANG": "C.UTF-8",
                    "DATABASE_URL": self.url, "DO_NOT_TRACK": "1", "NO_COLOR": "1", "PYTHONUNBUFFERED": "1",
                    "PYTHONDONTWRITEBYTECODE": "1"}
        if (packages / "node_modules").exists():
            (directory / "node_modules").symlink_to(packages / "node_modules")
        self.authority = self.write(".postgresql/root.crt", pathlib.Path(authority).read_text()) if authority else None
        self.announce_tls()

    def announce_tls(self) -> None:
        """Tells the drivers about TLS behind the back of the application, which may have no setting for it.

        libpq, asyncpg, node-postgres, pgx and lib/pq read the variables. Node.js and OpenSSL have their own for an authority.
        """
        if self.sslmode:
            self.env["PGSSLMODE"] = self.sslmode
        if self.authority:
            self.env |= dict.fromkeys(["PGSSLROOTCERT", "NODE_EXTRA_CA_CERTS", "SSL_CERT_FILE"], str(self.authority))

    def tls_query(self) -> str:
        """`?sslmode=…&sslrootcert=…` or nothing, for the URL of a driver that reads no variables, such as JDBC."""
        settings = {name: value for name, value in [("sslmode", self.sslmode), ("sslrootcert", self.authority)] if value}
        return f"?{urllib.parse.urlencode(settings, safe='/')}" if settings else ""

    def url_for(self, scheme: str) -> str:
        """The URL with the name of a driver, as SQLAlchemy wants it."""
        return self.address._replace(scheme=scheme).geturl()

    def connection(self) -> dict[str, Any]:
        """The parts of the URL, for applications that take no URL."""
        return {"host": self.address.hostname, "port": self.address.port or 5432, "database": self.address.path[1:],
                "user": self.address.username, "password": urllib.parse.unquote(self.address.password or "")}

    def write(self, name: str, text: str) -> pathlib.Path:
        path = self.directory / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)
        return path

    def copy(self, *names: str) -> None:
        """Copies files of `scripts` to the directory, where their imports find the installed packages."""
        for name in names:
            shutil.copy(SCRIPTS / name, self.directory)

    def command(self, *arguments: str) -> str:
        """Runs a command that must succeed. Returns what it printed."""
        start = self.log.stat().st_size
        with self.server(*arguments) as process:
            try:
                status = process.wait(SECONDS_MAX)
            except subprocess.TimeoutExpired:
                raise Failed(f"`{' '.join(arguments)}` did not end") from None
        if status != 0:
            raise Failed(f"`{' '.join(arguments)}` ended with status {status}")
        return self.log.read_bytes()[start + len(heading(arguments)):].decode(errors="replace")

    def query(self, statement: str) -> str:
        """The rows of a statement, as `psql -At` prints them."""
        return self.command("psql", "-X", "-A", "-t", "-q", self.url, "-c", statement).strip()

    def script(self, name: str, *arguments: str) -> None:
        """Runs a file of `scripts`. It checks its results, and prints `checked` at its end."""
        self.copy(name)
        interpreter = "python" if name.endswith(".py") else "node"
        if "checked" not in self.command(interpreter, name, *arguments).splitlines():
            raise Failed(f"{name} ended early")

    @contextlib.contextmanager
    def server(self, *arguments: str) -> Iterator[subprocess.Popen[bytes]]:
        """Runs a command until the block ends. Then it is killed, with its children."""
        with open(self.log, "ab", buffering=0) as log:
            log.write(heading(arguments))
            process = subprocess.Popen(arguments, cwd=self.directory, env=self.env, stdin=subprocess.DEVNULL,
                                       stdout=log, stderr=log, start_new_session=True)
        self.servers.append(process)
        try:
            yield process
        finally:
            self.servers.remove(process)
            with contextlib.suppress(ProcessLookupError):
                os.killpg(process.pid, signal.SIGKILL)
            process.wait()

    def wait(self, what: str, condition: Callable[[], object]) -> None:
        """Waits for a condition. Fails early if a server ends."""
        deadline = time.monotonic() + SECONDS_MAX
        while not condition():
            if any(server.poll() is not None for server in self.servers):
                raise Failed(f"the server ended before {what}")
            if time.monotonic() > deadline:
                raise Failed(f"timeout before {what}")
            time.sleep(0.5)

    def client(self, port: int, health: str) -> "Client":
        """Waits until the server on this port answers for the path `health`."""
        client = Client(port)
        self.wait("it was ready", lambda: client.is_up(health))
        return client


class Client:
    """Calls a JSON API on this machine, and keeps its cookies."""

    def __init__(self, port: int) -> None:
        self.base = f"http://127.0.0.1:{port}"
        self.headers = {"Content-Type": "application/json"}
        cookies = urllib.request.HTTPCookieProcessor(http.cookiejar.CookieJar())
        self.opener = urllib.request.build_opener(urllib.request.ProxyHandler({}), cookies)

    def is_up(self, path: str) -> bool:
        try:
            self.opener.open(self.base + path, timeout=60).close()
        except OSError:
            return False
        return True

    def __call__(self, method: str, path: str, body: object = None, refused: int | None = None) -> Any:
        """The call must succeed, or else fail with the status `refused`. Returns the answer."""
        data = None if body is None else json.dumps(body).encode()
        request = urllib.request.Request(self.base + path, data, self.headers, method=method)
        try:
            answer = self.opener.open(request, timeout=SECONDS_MAX)
        except urllib.error.HTTPError as error:
            answer = error
        with answer:
            text = answer.read().decode()
        if answer.status != refused and (refused or answer.status >= 300):
            raise Failed(f"{method} {path} answered {answer.status}: {text[:500]}")
        return json.loads(text) if text.strip() and "json" in answer.headers.get("Content-Type", "") else text
