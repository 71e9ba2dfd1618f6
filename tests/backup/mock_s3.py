"""A small S3 server in memory, with faults. It has one bucket, and checks no signature."""

import base64
import contextlib
import hashlib
import http.server
import re
import ssl
import threading
import time
import urllib.parse
from collections.abc import Callable
from xml.sax.saxutils import escape

from backup.seaweed import s3_url

BUCKET = "mock"
PAGE = 100
CHUNK = 16 << 10
ERRORS = {"fail": (500, "InternalError"), "deny": (403, "AccessDenied"), "full": (507, "XMinioStorageFull")}


class MockS3:
    """Set `fault` to

    - "fail", "deny": each request gets 500, or 403;
    - "full": each PUT gets 507;
    - "hang": requests get no answer until the fault changes, and then lose their connection;
    - "lose": requests take effect, and lose their connection before the answer;
    - a function of the method and the name, which returns one of these or None.
    """

    def __init__(self, tls: ssl.SSLContext | None = None) -> None:
        self.files: dict[str, bytes] = {}
        self.fault: str | Callable[[str, str], str | None] | None = None
        # As under Object Lock.
        self.needs_checksums = False
        # As old servers do.
        self.ignores_conditions = False
        self.bytes_per_second: int | None = None
        # The method, the name and the headers of each request.
        self.requests: list[tuple[str, str, dict[str, str]]] = []
        self.server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), lambda *arguments: Handler(self, *arguments))
        self.server.socket.listen(128)
        if tls:
            self.server.socket = tls.wrap_socket(self.server.socket, server_side=True, do_handshake_on_connect=False)
        self.endpoint = f"{'https' if tls else 'http'}://127.0.0.1:{self.server.server_port}"
        threading.Thread(target=self.server.serve_forever, args=[0.05], daemon=True).start()

    def url(self, path: str = "backups", **parameters: str) -> str:
        return s3_url(BUCKET, path, self.endpoint, **parameters)

    def close(self) -> None:
        """From now on connections are refused."""
        self.fault = "lose"
        self.server.shutdown()
        self.server.server_close()

    def fault_of(self, method: str, name: str) -> str | None:
        fault = self.fault
        return fault(method, name) if callable(fault) else fault

    def page(self, query: dict[str, str]) -> bytes:
        prefix, after = query.get("prefix", ""), query.get("continuation-token", "")
        found = [(escape(name), len(content)) for name, content in sorted(self.files.copy().items()) if name.startswith(prefix) and name > after]
        text = "".join(f"<Contents><Key>{name}</Key><Size>{size}</Size><LastModified>2020-01-01T00:00:00Z</LastModified></Contents>" for name, size in found[:PAGE])
        token = f"<NextContinuationToken>{found[PAGE - 1][0]}</NextContinuationToken>" if len(found) > PAGE else ""
        return f"<ListBucketResult>{text}{token}</ListBucketResult>".encode()


def error(status: int, code: str) -> tuple[int, bytes, dict[str, str]]:
    return status, f"<Error><Code>{code}</Code></Error>".encode(), {}


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def __init__(self, mock: MockS3, *arguments) -> None:
        self.mock = mock
        # Clients are killed, give up, or refuse the certificate.
        with contextlib.suppress(OSError):
            super().__init__(*arguments)

    def serve(self) -> None:
        target = urllib.parse.urlsplit(self.path)
        bucket, _, name = urllib.parse.unquote(target.path)[1:].partition("/")
        self.mock.requests.append((self.command, name, {key.lower(): value for key, value in self.headers.items()}))
        size = int(self.headers.get("content-length", 0))
        body = b"".join(self.paced(self.rfile.read(min(CHUNK, size - at))) for at in range(0, size, CHUNK))
        fault = self.mock.fault_of(self.command, name)
        while fault == "hang" and self.mock.fault_of(self.command, name) == "hang":
            time.sleep(0.05)
        if fault == "hang" or len(body) < size:
            raise ConnectionAbortedError
        if fault in ERRORS and (fault != "full" or self.command == "PUT"):
            status, content, headers = error(*ERRORS[fault])
        elif bucket != BUCKET:
            status, content, headers = error(404, "NoSuchBucket")
        else:
            status, content, headers = self.carry_out(name, dict(urllib.parse.parse_qsl(target.query)), body)
        if fault == "lose":
            raise ConnectionAbortedError
        self.send_response(status)
        for key, value in {"content-length": str(len(content)), "etag": '"0"', "last-modified": self.date_time_string(), **headers}.items():
            self.send_header(key, value)
        self.end_headers()
        for at in range(0, len(content), CHUNK):
            self.wfile.write(self.paced(content[at:at + CHUNK]))

    do_GET = do_PUT = do_DELETE = serve

    def carry_out(self, name: str, query: dict[str, str], body: bytes) -> tuple[int, bytes, dict[str, str]]:
        if self.command == "PUT":
            if self.mock.needs_checksums and self.headers["x-amz-checksum-sha256"] != base64.b64encode(hashlib.sha256(body).digest()).decode():
                return error(400, "InvalidRequest")
            must_be_new = self.headers["if-none-match"] == "*" or self.headers["x-goog-if-generation-match"] == "0"
            if must_be_new and name in self.mock.files and not self.mock.ignores_conditions:
                return error(412, "PreconditionFailed")
            self.mock.files[name] = body
            return 200, b"", {}
        if self.command == "DELETE":
            self.mock.files.pop(name, None)
            return 204, b"", {}
        if not name:
            return 200, self.mock.page(query), {}
        if (content := self.mock.files.get(name)) is None:
            return error(404, "NoSuchKey")
        if not (asked := re.fullmatch(r"bytes=(\d+)-(\d+)", self.headers.get("range", ""))):
            return 200, content, {}
        start, end = int(asked[1]), min(int(asked[2]) + 1, len(content))
        if start >= len(content):
            return error(416, "InvalidRange")
        return 206, content[start:end], {"content-range": f"bytes {start}-{end - 1}/{len(content)}"}

    def paced(self, chunk: bytes) -> bytes:
        if rate := self.mock.bytes_per_second:
            time.sleep(len(chunk) / rate)
        return chunk

    def log_message(self, *arguments) -> None:
        pass
