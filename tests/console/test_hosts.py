"""An insecure node answered any `Host`, so a web page could read the console by DNS rebinding."""

import http.client

import pytest

PAGES = ["/", "/sessions", "/statements", "/history", "/tables", "/statement?id=1", "/console.js", "/none"]
PROBES = ["/healthz", "/startupz", "/readyz", "/readyz?scope=region", "/metrics"]
FOREIGN = ["rebound.example", "rebound.example:8433", "localhost.rebound.example", "127.0.0.1.rebound.example", "notlocalhost",
           "localhost:1@rebound.example", "db1.example.com.rebound.example", "[::1", "a b"]


def status(node, path, host, **headers):
    connection = http.client.HTTPConnection(node.http_addr, timeout=60)
    try:
        connection.request("GET", path, headers={"Host": host} | {name.replace("_", "-"): value for name, value in headers.items()})
        return connection.getresponse().status
    finally:
        connection.close()


def test_the_pages_are_shown_only_under_the_names_of_the_node(node):
    assert {status(node, path, host) for path in PAGES for host in FOREIGN} == {421}
    own = [node.http_addr, "localhost:8433", "LOCALHOST.", "one.localhost", "10.1.2.3", "[::1]:8433"]
    assert [status(node, "/runbooks", host) for host in own] == [200] * len(own)


def test_probes_and_scrapers_use_any_name_and_browsers_do_not(node):
    for path in PROBES:
        assert status(node, path, "holdfast-0.holdfast-nodes.default.svc:8433", user_agent="Prometheus/3.5.0") == 200
    for header in ({"user_agent": "Mozilla/5.0"}, {"accept_language": ""}, {"referer": "http://rebound.example/"}):
        assert [status(node, "/metrics", host, **header) for host in ("rebound.example", "localhost")] == [421, 200]
        assert status(node, "/readyz", "balancer.example", **header) == 200


@pytest.mark.long
def test_the_operator_adds_names(start):
    node = start(flags=["--http-hosts", "DB1.example.com,db1"])
    assert [status(node, "/", host) for host in ("db1.example.com:443", "db1", "db2", *FOREIGN)] == [200, 200] + [421] * (1 + len(FOREIGN))
