"""Stores on top of the database: RelStorage for the objects of ZODB, and Vault for secrets."""

import concurrent.futures
import json

from applications.run import Client, Run, expect, free_port

CLIENTS = 4
# Vault leaves its tables to the user.
VAULT_TABLES = """
    CREATE TABLE vault_kv_store (parent_path text COLLATE "C" NOT NULL, path text COLLATE "C", key text COLLATE "C", value bytea, PRIMARY KEY (path, key));
    CREATE INDEX ON vault_kv_store (parent_path);
    CREATE TABLE vault_ha_locks (ha_key text COLLATE "C" PRIMARY KEY, ha_identity text COLLATE "C" NOT NULL, ha_value text COLLATE "C",
                                 valid_until timestamptz NOT NULL)"""


def relstorage(run: Run) -> None:
    """Its two schemas, with and without history, follow each other in the database."""
    dsn = " ".join(f"{part.replace('database', 'dbname')}={value}" for part, value in run.connection().items())
    run.script("relstorage_objects.py", "history", dsn)
    run.query("DROP SCHEMA public CASCADE; CREATE SCHEMA public")
    run.script("relstorage_objects.py", "no-history", dsn)


def vault_server(run: Run, port: int) -> list[str]:
    """Returns the command of a server."""
    cluster = f"127.0.0.1:{free_port()}"
    settings = {"storage": {"postgresql": {"connection_url": run.url, "ha_enabled": "true", "max_idle_connections": str(CLIENTS)}},
                "listener": {"tcp": {"address": f"127.0.0.1:{port}", "cluster_address": cluster, "tls_disable": True}},
                "api_addr": f"http://127.0.0.1:{port}", "cluster_addr": f"https://{cluster}", "disable_mlock": True, "disable_cache": True}
    config = run.write(f"vault-{port}.json", json.dumps(settings))
    return ["vault", "server", f"-config={config}"]


def vault(run: Run) -> None:
    """Four clients write secrets. Then the active server is killed, and the other takes over."""
    run.query(VAULT_TABLES)
    ports = free_port(), free_port()
    with run.server(*vault_server(run, ports[1])):
        with run.server(*vault_server(run, ports[0])):
            api, standby = (run.client(port, "/v1/sys/seal-status") for port in ports)
            keys = api("POST", "/v1/sys/init", {"secret_shares": 1, "secret_threshold": 1})
            for server in (api, standby):
                server.headers["X-Vault-Token"] = keys["root_token"]
                server("POST", "/v1/sys/unseal", {"key": keys["keys"][0]})
                run.wait("the first server was active", lambda: api.is_up("/v1/sys/health"))
            api("POST", "/v1/sys/mounts/shop", {"type": "kv"})
            with concurrent.futures.ThreadPoolExecutor(CLIENTS) as clients:
                list(clients.map(lambda n: api("POST", f"/v1/shop/team{n % 2}/key{n}", {"number": n}), range(20)))
            api("POST", "/v1/shop/team0/key2", {"number": -2})
            api("DELETE", "/v1/shop/team0/key0")
            expect(standby("GET", "/v1/sys/leader")["leader_address"], api.base)
        run.wait("the second server was active", lambda: standby.is_up("/v1/sys/health"))
        expect(sorted(standby("LIST", "/v1/shop")["data"]["keys"]), ["team0/", "team1/"])
        expect(sorted(standby("LIST", "/v1/shop/team0")["data"]["keys"]), sorted(f"key{n}" for n in range(2, 20, 2)))
        expect(standby("GET", "/v1/shop/team0/key2")["data"], {"number": -2})
        lease_roles(run, standby)


def lease_roles(run: Run, api: Client) -> None:
    """Vault creates a role for each client, and at the end of its lease revokes its privileges and drops it."""
    run.query("CREATE TABLE prices AS SELECT 7 AS price")
    api("POST", "/v1/sys/mounts/database", {"type": "database"})
    api("POST", "/v1/database/config/shop", {"plugin_name": "postgresql-database-plugin", "connection_url": run.url, "allowed_roles": "reader"})
    statements = """CREATE ROLE "{{name}}" LOGIN PASSWORD '{{password}}' VALID UNTIL '{{expiration}}'; GRANT SELECT ON ALL TABLES IN SCHEMA public TO "{{name}}" """
    api("POST", "/v1/database/roles/reader", {"db_name": "shop", "creation_statements": statements, "default_ttl": "1h"})
    for lease in [api("GET", "/v1/database/creds/reader") for _ in range(CLIENTS)]:
        name, password = lease["data"]["username"], lease["data"]["password"]
        url = run.address._replace(netloc=f"{name}:{password}@{run.address.netloc.rpartition('@')[2]}").geturl()
        api("PUT", "/v1/sys/leases/renew", {"lease_id": lease["lease_id"]})
        expect(run.command("psql", "-X", "-A", "-t", url, "-c", "SELECT current_user, price FROM prices").strip(), f"{name}|7")
        api("PUT", "/v1/sys/leases/revoke", {"lease_id": lease["lease_id"], "sync": True})
        expect(run.query(f"SELECT count(*) FROM pg_roles WHERE rolname = '{name}'"), "0")
