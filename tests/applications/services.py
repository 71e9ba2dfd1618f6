"""Services that keep their state in the database: a Git host, a name server, a hub for notebooks, and an ERP system."""

import base64
import concurrent.futures
import os
import shutil
import socket
import struct

from applications.run import Run, expect, free_port
from applications.servers import PASSWORD

WRITERS = 4


def gitea(run: Run) -> None:
    """Four clients open issues in one repository, which numbers and counts them."""
    port, parts = free_port(), run.connection()
    config = run.write("app.ini", f"""\
WORK_PATH = {run.directory}
[database]
DB_TYPE = postgres
HOST = {parts['host']}:{parts['port']}
NAME = {parts['database']}
USER = {parts['user']}
PASSWD = {parts['password']}
SSL_MODE = {run.sslmode or 'disable'}
[server]
HTTP_ADDR = 127.0.0.1
HTTP_PORT = {port}
DISABLE_SSH = true
OFFLINE_MODE = true
[security]
INSTALL_LOCK = true
[indexer]
ISSUE_INDEXER_TYPE = db
[cron.update_checker]
ENABLED = false
""")
    program = ["gitea"]
    if os.geteuid() == 0:
        # Gitea must not run as root, and other users cannot read root's cache.
        copy = shutil.copy(run.packages / "bin/gitea", run.directory)
        run.command("chown", "-R", "nobody", ".")
        run.env |= {"USER": "nobody", "PATH": os.defpath}
        program = ["setpriv", "--reuid=nobody", "--regid=nogroup", "--clear-groups", str(copy)]
    program += ["--config", str(config)]
    run.command(*program, "migrate")
    run.command(*program, "admin", "user", "create", "--username", "ann", "--password", PASSWORD, "--email", "ann@example.com", "--admin")
    with run.server(*program, "web"):
        api, repository = run.client(port, "/api/healthz"), "/api/v1/repos/ann/shop"
        api.headers["Authorization"] = "Basic " + base64.b64encode(f"ann:{PASSWORD}".encode()).decode()
        token = api("POST", "/api/v1/users/ann/tokens", {"name": "test", "scopes": ["all"]})["sha1"]
        api.headers["Authorization"] = f"token {token}"
        api("POST", "/api/v1/user/repos", {"name": "shop"})
        label = api("POST", f"{repository}/labels", {"name": "bug", "color": "#ff0000"})["id"]
        milestone = api("POST", f"{repository}/milestones", {"title": "Spring"})["id"]

        def report(n: int) -> int:
            return int(api("POST", f"{repository}/issues", {"title": f"Wrong price {n}", "labels": [label], "milestone": milestone})["number"])

        with concurrent.futures.ThreadPoolExecutor(WRITERS) as writers:
            expect(sorted(writers.map(report, range(12))), list(range(1, 13)))
        api("POST", f"{repository}/issues/3/comments", {"body": "Only in Norway"})
        api("PATCH", f"{repository}/issues/4", {"state": "closed"})
        api("DELETE", f"{repository}/issues/5")
        expect([issue["number"] for issue in api("GET", "/api/v1/repos/issues/search?q=norway")], [3])
        counts = api("GET", f"{repository}/milestones/{milestone}")
        expect((counts["open_issues"], counts["closed_issues"]), (10, 1))
        expect(api("GET", "/api/v1/users/ann/heatmap") != [], True)
        api("DELETE", repository)
    run.command(*program, "doctor", "check", "--run", "check-db-consistency")
    # At each start Gitea compares its tables with its models, and warns of differences. It spells some defaults in another way.
    warnings = [line for line in run.log.read_text().splitlines() if "[W] Table" in line or "pq:" in line]
    expect([line for line in warnings if "db default is" not in line], [])


def jupyterhub(run: Run) -> None:
    port, token = free_port(), "t" * 32
    run.write("jupyterhub_config.py", f"""\
from jupyterhub.proxy import Proxy

class NoProxy(Proxy):
    should_start = False
    async def add_route(self, routespec, target, data): pass
    async def delete_route(self, routespec): pass
    async def get_all_routes(self): return {{}}

c.JupyterHub.proxy_class = NoProxy
c.JupyterHub.db_url = {run.url_for("postgresql+psycopg2")!r}
c.JupyterHub.bind_url = c.JupyterHub.hub_bind_url = "http://127.0.0.1:{port}"
c.JupyterHub.authenticator_class = "dummy"
c.JupyterHub.services = [{{"name": "test", "api_token": "{token}"}}]
c.JupyterHub.load_roles = [{{"name": "admin", "services": ["test"]}}]
""")
    with run.server("jupyterhub"):
        api = run.client(port, "/hub/health")
        api.headers["Authorization"] = f"token {token}"
        api("POST", "/hub/api/users", {"usernames": ["ann", "bob", "eve"]})
        api("POST", "/hub/api/groups/class", {"users": ["ann", "bob"]})
        own_token = api("POST", "/hub/api/users/ann/tokens", {"expires_in": 3600})["token"]
        api("PATCH", "/hub/api/users/eve", {"name": "eva"})
        api("DELETE", "/hub/api/users/bob")
        expect([user["name"] for user in api("GET", "/hub/api/users?state=inactive&sort=-name")], ["eva", "ann"])
        expect(api("GET", "/hub/api/groups/class")["users"], ["ann"])
        api.headers["Authorization"] = f"token {own_token}"
        expect(api("GET", "/hub/api/user")["groups"], ["class"])


def address_of(name: str, port: int) -> str | None:
    """Asks the name server on this port for the only IPv4 address of a name."""
    labels = b"".join(bytes([len(label)]) + label.encode() for label in name.split("."))
    question = struct.pack("!6H", 1, 0, 1, 0, 0, 0) + labels + struct.pack("!2H", 1, 1)
    with socket.socket(type=socket.SOCK_DGRAM) as client:
        client.settimeout(60)
        client.sendto(question, ("127.0.0.1", port))
        answer = client.recv(512)
    [records] = struct.unpack_from("!H", answer, 6)
    return socket.inet_ntoa(answer[-4:]) if records else None


def powerdns(run: Run) -> None:
    """Four clients change their signed zones through the API, and the server answers queries from the database."""
    port, dns_port, parts = free_port(), free_port(), run.connection()
    settings = {"launch": "gpgsql", "gpgsql-dnssec": "yes", "local-address": "127.0.0.1", "local-port": dns_port,
                "api": "yes", "api-key": PASSWORD, "webserver": "yes", "webserver-address": "127.0.0.1", "webserver-port": port,
                "socket-dir": run.directory, "security-poll-suffix": "", "disable-syslog": "yes"}
    settings |= {f"gpgsql-{part.replace('database', 'dbname')}": value for part, value in parts.items()}
    run.write("pdns.conf", "".join(f"{name}={value}\n" for name, value in settings.items()))
    run.command("psql", "-X", "-q", "-v", "ON_ERROR_STOP=1", run.url, "-f", "/usr/share/pdns-backend-pgsql/schema/schema.pgsql.sql")
    with run.server("/usr/sbin/pdns_server", "--config-dir=."):
        api, server = run.client(port, "/"), "/api/v1/servers/localhost"
        api.headers["X-API-Key"] = PASSWORD

        def maintain(n: int) -> None:
            zone = f"shop{n}.example."
            api("POST", f"{server}/zones", {"name": zone, "kind": "Native", "dnssec": True, "nameservers": ["ns.example."]})
            for address in ("192.0.2.100", f"192.0.2.{n}"):
                change = {"name": f"www.eu.{zone}", "type": "A", "ttl": 60, "changetype": "REPLACE", "records": [{"content": address}]}
                api("PATCH", f"{server}/zones/{zone}", {"rrsets": [change]})
            expect(address_of(f"www.eu.{zone}", dns_port), f"192.0.2.{n}")
            expect(address_of(f"mail.{zone}", dns_port), None)

        with concurrent.futures.ThreadPoolExecutor(WRITERS) as writers:
            list(writers.map(maintain, range(WRITERS)))
        api("DELETE", f"{server}/zones/shop0.example.")
        expect(len(api("GET", f"{server}/search-data?q=www*")), WRITERS - 1)
    run.command("pdnsutil", "--config-dir=.", "check-all-zones")
    # PowerDNS's own test of a database, which checks the order of names for DNSSEC.
    run.command("pdnsutil", "--config-dir=.", "test-schema", "schema.example")


def tryton(run: Run) -> None:
    server = run.address._replace(scheme="postgresql", path="/").geturl()
    config = run.write("trytond.conf", f"[database]\nuri = {server}\npath = {run.directory}\n")
    run.env |= {"TRYTOND_CONFIG": str(config), "TRYTONPASSFILE": str(run.write("password", PASSWORD + "\n"))}
    database = run.connection()["database"]
    run.query("CREATE EXTENSION pg_trgm; CREATE EXTENSION unaccent")
    run.command("trytond-admin", "--database", database, "--update", "party", "--activate-dependencies", "--email", "ann@example.com")
    run.script("tryton_parties.py", database)
