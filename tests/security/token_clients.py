"""Clients that log in with a token. Each returns who it is, or the error."""

import json
import pathlib
import ssl
import subprocess
import sys
import urllib.error
import urllib.parse
import urllib.request
from typing import Any

import psycopg

from harness import Node, node_js
from harness.postgres import postgres_18


def authority(node: Node) -> str:
    assert node.certs
    return node.certs.authority


def with_psycopg(node: Node, user: str, token: str) -> str:
    """`system_user`, or the error."""
    try:
        with psycopg.connect(node.url(user=user), password=token) as session:
            return str(session.execute("SELECT system_user").fetchall()[0][0])
    except psycopg.OperationalError as error:
        return str(error)


def with_node_postgres(node: Node, user: str, token: str) -> str:
    """The role and the mechanism of SASL, or the error."""
    tls = {"ca": pathlib.Path(authority(node)).read_text()}
    config = {"host": node.host, "port": node.port, "database": "holdfast", "user": user, "password": token, "ssl": tls}
    return node_js("node_postgres_login.js", json.dumps(config)).strip()


def with_libpq_18(node: Node, user: str, token: str, issuer: str) -> Any:
    """`system_user` or the error, and what libpq has asked its hook for. Another process keeps it apart from psycopg's libpq."""
    library = postgres_18().parent / "lib" / "libpq.so.5"
    url = node.url(user=user, oauth_issuer=issuer, oauth_client_id="tests", require_auth="oauth")
    command = [sys.executable, str(pathlib.Path(__file__).with_name("libpq_oauth.py")), str(library) if library.exists() else library.name, url]
    return json.loads(subprocess.run(command, input=token, stdout=subprocess.PIPE, text=True, check=True, timeout=60).stdout)


class Browser:
    """A client of the console that keeps its cookie."""

    def __init__(self, node: Node) -> None:
        tls = urllib.request.HTTPSHandler(context=ssl.create_default_context(cafile=authority(node)))
        self.opener = urllib.request.build_opener(urllib.request.ProxyHandler({}), tls, urllib.request.HTTPCookieProcessor())
        self.origin = f"https://{node.http_addr}"

    def open(self, path: str, **form: str) -> tuple[int, str, str]:
        """The status, the path and the text of the page at which it arrives."""
        try:
            page = self.opener.open(self.origin + path, urllib.parse.urlencode(form).encode() or None, 60)
        except urllib.error.HTTPError as refusal:
            page = refusal
        with page:
            return page.status, urllib.parse.urlsplit(page.url).path, page.read().decode()

    def log_in(self, user: str, token: str) -> int:
        """The status."""
        status, _, text = self.open("/login", user=user, password=token)
        assert len(token) < 20 or token[-20:] not in text
        return status

    def is_logged_in(self) -> bool:
        return self.open("/sessions")[:2] == (200, "/sessions")
