"""SeaweedFS: a real S3 server that checks signatures."""

import contextlib
import hashlib
import hmac
import http.client
import json
import pathlib
import socket
import subprocess
import time
import urllib.parse
from dataclasses import dataclass
from xml.etree import ElementTree

PACKAGE = "seaweedfs=4.18"
PARTS = ["master", "volume", "filer", "s3"]
KEY_ID, SECRET = "holdfast", "not+for/anybody+else/0123456789"
# The keys of the URLs may not make buckets: SeaweedFS would make a missing one at the first write.
ADMIN_ID, ADMIN_SECRET = "admin", "secret-of-the-fixture"


def s3_url(bucket: str, path: str, endpoint: str, **parameters: str) -> str:
    """`parameters` add to those of the URL, or replace them."""
    given = {"AWS_ACCESS_KEY_ID": KEY_ID, "AWS_SECRET_ACCESS_KEY": SECRET, "AWS_ENDPOINT": endpoint, **parameters}
    return f"s3://{bucket}/{path}?" + "&".join(f"{name}={value}" for name, value in given.items())


def signed_request(addr: str, method: str, path: str, body: bytes = b"", query: dict[str, str] | None = None,
                   headers: dict[str, str] | None = None) -> bytes:
    """A request of the administrator, with the signature of version 4."""
    path, encoded = urllib.parse.quote(path), urllib.parse.urlencode(sorted((query or {}).items()), quote_via=urllib.parse.quote)
    now, digest = time.strftime("%Y%m%dT%H%M%SZ", time.gmtime()), hashlib.sha256(body).hexdigest()
    headers = dict(sorted({"host": addr, "x-amz-content-sha256": digest, "x-amz-date": now, **(headers or {})}.items()))
    names, scope = ";".join(headers), f"{now[:8]}/us-east-1/s3/aws4_request"
    canonical = "\n".join([method, path, encoded, *(f"{name}:{value}" for name, value in headers.items()), "", names, digest])
    signature = f"AWS4{ADMIN_SECRET}".encode()
    for part in [*scope.split("/"), f"AWS4-HMAC-SHA256\n{now}\n{scope}\n{hashlib.sha256(canonical.encode()).hexdigest()}"]:
        signature = hmac.digest(signature, part.encode(), "sha256")
    headers["authorization"] = f"AWS4-HMAC-SHA256 Credential={ADMIN_ID}/{scope}, SignedHeaders={names}, Signature={signature.hex()}"
    with contextlib.closing(http.client.HTTPConnection(addr, timeout=60)) as connection:
        connection.request(method, f"{path}?{encoded}" if encoded else path, body, headers)
        answer = connection.getresponse()
        content = answer.read()
    if answer.status >= 300:
        raise OSError(f"{method} {path}: {answer.status} {content[:500]!r}")
    return content


class Seaweed:
    """One `weed server`, on free ports of 127.0.0.1."""

    def __init__(self, weed: str, directory: pathlib.Path) -> None:
        identities = [("admin", ADMIN_ID, ADMIN_SECRET, ["Admin", "Read", "Write", "List"]), ("node", KEY_ID, SECRET, ["Read", "Write", "List"])]
        (directory / "s3.json").write_text(json.dumps({"identities": [
            {"name": name, "credentials": [{"accessKey": key_id, "secretKey": secret}], "actions": actions}
            for name, key_id, secret, actions in identities]}))
        flags = [f"-{part}.port{kind}" for part in PARTS for kind in ("", ".grpc")]
        with contextlib.ExitStack() as held:
            ports = {flag: held.enter_context(socket.create_server(("127.0.0.1", 0))).getsockname()[1] for flag in flags}
        # It makes these in any case, and removes them only when it stops slowly.
        self.sockets = [pathlib.Path(f"/tmp/seaweedfs-{part}-grpc-{ports[f'-{part}.port.grpc']}.sock") for part in PARTS]
        self.addr, self.log = f"127.0.0.1:{ports['-s3.port']}", directory / "log"
        command = [weed, "-logtostderr", "server", "-dir=.", "-ip=127.0.0.1", "-ip.bind=127.0.0.1", "-master.telemetry=false",
                   "-master.peers=none", "-master.volumeSizeLimitMB=1024", "-volume.max=200", "-volume.minFreeSpace=0",
                   "-filer.localSocket=filer.sock", "-s3", "-s3.config=s3.json", "-s3.localSocket=s3.sock", "-s3.port.iceberg=0",
                   *(f"{flag}={port}" for flag, port in ports.items())]
        with open(self.log, "wb") as log:
            # No variable of the user's, such as keys of AWS or a proxy, reaches it.
            self.process = subprocess.Popen(command, cwd=directory, env={"HOME": str(directory)}, stdout=log, stderr=log)
        try:
            self.await_writable()
        except BaseException:
            self.close()
            raise

    def await_writable(self) -> None:
        deadline = time.monotonic() + 120
        for path, content in [("/probe", b""), ("/probe/file", bytes(1 << 16))]:
            while True:
                try:
                    self.request("PUT", path, content)
                    break
                except OSError as error:
                    assert self.process.poll() is None and time.monotonic() < deadline, f"{error}\n{self.log.read_text()[-2000:]}"
                    time.sleep(0.1)

    def request(self, method: str, path: str, body: bytes = b"", query: dict[str, str] | None = None) -> bytes:
        return signed_request(self.addr, method, path, body, query)

    def close(self) -> None:
        self.process.kill()
        self.process.wait()
        for path in self.sockets:
            path.unlink(missing_ok=True)


@dataclass
class Bucket:
    """A bucket, and its files as another client sees them."""

    server: Seaweed
    name: str

    def url(self, path: str = "backups", **parameters: str) -> str:
        return s3_url(self.name, path, f"http://{self.server.addr}", **parameters)

    def names(self) -> list[str]:
        names: list[str] = []
        while True:
            query = {"list-type": "2", **({"start-after": names[-1]} if names else {})}
            page = ElementTree.fromstring(self.server.request("GET", f"/{self.name}", query=query))
            names += [key.text or "" for key in page.iterfind(".//{*}Key")]
            if page.findtext("{*}IsTruncated") != "true":
                return sorted(names)

    def get(self, name: str) -> bytes:
        return self.server.request("GET", f"/{self.name}/{name}")

    def put(self, name: str, content: bytes) -> None:
        self.server.request("PUT", f"/{self.name}/{name}", content)

    def delete(self, name: str) -> None:
        self.server.request("DELETE", f"/{self.name}/{name}")
