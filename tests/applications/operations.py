"""Applications for those who operate systems: a ticket system in Perl, and monitoring in C and PHP."""

import contextlib
import gzip
import json
import pathlib
import random
import socket
import struct
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from applications.run import SECONDS_MAX, Client, Failed, Run, expect, free_port

HOSTS = 4
VALUES_EACH = 20
# Of Zabbix's initial data. The rest has 130,000 rows of templates, and a host that the server would call.
ZABBIX_TABLES = {"role", "role_rule", "users", "usrgrp", "users_groups", "hstgrp", "config", "config_autoreg_tls"}
# The processes of Zabbix that call other machines.
ZABBIX_CALLERS = ["Pollers", "PollersUnreachable", "Pingers", "Discoverers", "HTTPPollers", "ProxyPollers", "ODBCPollers"]


def request_tracker(run: Run) -> None:
    parts = run.connection()
    settings = {"rtname": "help", "Organization": "example.com", "WebDomain": "localhost", "DatabaseType": "Pg", "DatabaseHost": parts["host"],
                "DatabasePort": parts["port"], "DatabaseName": parts["database"], "DatabaseUser": parts["user"],
                "DatabasePassword": parts["password"], "LogToSyslog": "", "LogToSTDERR": "error", "LogToFile": "",
                "MailCommand": "sendmailpipe", "SendmailPath": str(run.write("sendmail", "#!/bin/sh\ncat >> mails\n"))}
    (run.directory / "sendmail").chmod(0o755)
    config = "".join(f"Set(${name}, '{value}');\n" for name, value in settings.items()) + "Set(%GnuPG, Enable => 0);\n"
    run.env |= {"RT_SITE_CONFIG": str(run.write("site.pm", config + "1;\n")), "RT_SITE_CONFIG_DIR": str(run.directory / "site.d")}
    owner = ["--dba", parts["user"], "--dba-password", parts["password"]]
    run.command("/usr/sbin/rt-setup-database", "--action", "init", "--skip-create", *owner)
    run.copy("request_tracker_tickets.pl")
    run.command("perl", "request_tracker_tickets.pl", "open")
    run.command("/usr/sbin/rt-setup-fulltext-index", "--table", "AttachmentsIndex", "--column", "ContentIndex", "--index-type", "GIN", *owner)
    run.write("site.pm", config + "Set(%FullTextSearch, Enable => 1, Indexed => 1, Table => 'AttachmentsIndex', Column => 'ContentIndex');\n1;\n")
    run.command("perl", "request_tracker_tickets.pl", "check")
    run.command("/usr/sbin/rt-validator", "--check")
    # RT logs a failed statement, and goes on.
    expect([line for line in run.log.read_text().splitlines() if "DBD::Pg" in line], [])


def low_port() -> int:
    """A free port below 32768. Zabbix refuses the higher ones, from which the system chooses."""
    while True:
        with socket.socket() as listener, contextlib.suppress(OSError):
            listener.bind(("127.0.0.1", random.randrange(20000, 32768)))
            return int(listener.getsockname()[1])


def install_zabbix(run: Run, port: int) -> None:
    """Loads the schema, and configures the server for this port and the frontend."""
    parts, files = run.connection(), pathlib.Path("/usr/share/zabbix-server-pgsql")
    with gzip.open(files / "schema.sql.gz", "rt") as schema, gzip.open(files / "data.sql.gz", "rt") as data:
        rows = [line for line in data if line.startswith("INSERT INTO ") and line.split(maxsplit=3)[2] in ZABBIX_TABLES]
        run.write("zabbix.sql", schema.read() + "".join(rows))
    run.command("psql", "-X", "-q", "-v", "ON_ERROR_STOP=1", "-f", "zabbix.sql", run.url)
    settings = {"DBHost": parts["host"], "DBPort": parts["port"], "DBName": parts["database"], "DBUser": parts["user"],
                "DBPassword": parts["password"], "ListenIP": "127.0.0.1", "ListenPort": port, "LogType": "console", "AllowRoot": 1,
                "PidFile": run.directory / "pid", "SocketDir": run.directory, "AllowUnsupportedDBVersions": 1,
                **{f"Start{name}": 0 for name in ZABBIX_CALLERS}}
    run.write("server.conf", "".join(f"{name}={value}\n" for name, value in settings.items()))
    database = {"TYPE": "POSTGRESQL", "SERVER": parts["host"], "PORT": str(parts["port"]), "DATABASE": parts["database"],
                "USER": parts["user"], "PASSWORD": parts["password"], "DOUBLE_IEEE754": True}
    config = run.write("frontend.php", f"<?php $DB = json_decode('{json.dumps(database)}', true); $ZBX_SERVER = '127.0.0.1'; $ZBX_SERVER_PORT = {port};")
    # The frontend has the path of its settings in a constant. PHP loads this copy of the class first.
    reader = pathlib.Path("/usr/share/zabbix/include/classes/core/CConfigFile.php").read_text()
    run.write("reader.php", reader.replace("/etc/zabbix/zabbix.conf.php", str(config)))


def send_to_zabbix(port: int, host: str, values: list[tuple[str, str]]) -> None:
    """Sends values of items, as `zabbix_sender` does."""
    body = json.dumps({"request": "sender data", "data": [{"host": host, "key": key, "value": value} for key, value in values]}).encode()
    with socket.create_connection(("127.0.0.1", port), SECONDS_MAX) as server, server.makefile("rb") as answer:
        server.sendall(b"ZBXD\x01" + struct.pack("<Q", len(body)) + body)
        expect(json.loads(answer.read()[13:])["info"].partition(";")[0], f"processed: {len(values)}")


def zabbix(run: Run) -> None:
    """Four clients add hosts with one template, and send their values. The server stores them, and raises and ends problems."""
    port, web_port = low_port(), free_port()
    install_zabbix(run, port)
    run.env["PHP_CLI_SERVER_WORKERS"] = str(HOSTS)
    token = None

    def api(method: str, parameters: object) -> Any:
        answer = Client(web_port)("POST", "/api_jsonrpc.php", {"jsonrpc": "2.0", "id": 1, "method": method, "params": parameters, "auth": token})
        if "result" not in answer:
            raise Failed(f"{method} failed: {answer}")
        return answer["result"]

    php = ["php", "-d", "opcache.enable_cli=1", "-d", "max_execution_time=0", "-d", f"auto_prepend_file={run.directory}/reader.php"]
    with run.server(*php, "-S", f"127.0.0.1:{web_port}", "-t", "/usr/share/zabbix"), ThreadPoolExecutor(HOSTS) as clients:
        run.client(web_port, "/robots.txt")
        token = api("user.login", {"username": "Admin", "password": "zabbix"})
        groups = [{"groupid": api("hostgroup.create", {"name": "Shops"})["groupids"][0]}]
        [template] = api("template.create", {"host": "Shop", "groups": groups})["templateids"]
        # The server waits for the values of these items: a float, and a text.
        api("item.create", [{"hostid": template, "name": key, "key_": key, "type": 2, "value_type": kind} for key, kind in [("load", 0), ("note", 4)]])
        api("trigger.create", {"description": "Busy", "expression": f"last(/Shop/load)>={VALUES_EACH}", "tags": [{"tag": "team", "value": "web"}]})
        names = [f"shop-{n}" for n in range(HOSTS)]
        hosts = list(clients.map(lambda name: api("host.create", {"host": name, "groups": groups, "templates": [{"templateid": template}]})["hostids"][0], names))
        with run.server("/usr/sbin/zabbix_server", "--foreground", "--config", "server.conf") as server:
            run.wait("the server was ready", lambda: "[trapper #1]" in run.log.read_text())
            values = [("note", "it's a \\ test"), *(("load", f"{n}.5") for n in range(1, VALUES_EACH + 1))]
            list(clients.map(lambda name: send_to_zabbix(port, name, values), names))
            run.wait("the problems began", lambda: len(api("problem.get", {"tags": [{"tag": "team", "value": "we"}]})) == HOSTS)
            send_to_zabbix(port, names[0], [("load", "0")])
            run.wait("a problem ended", lambda: len(api("problem.get", {})) == HOSTS - 1)
            # It writes what it has in memory, and frees its semaphores.
            server.terminate()
            server.wait(SECONDS_MAX)
        history = api("history.get", {"history": 0, "hostids": hosts[1:]})
        expect(sorted(float(row["value"]) for row in history), [n + 0.5 for n in range(1, VALUES_EACH + 1) for _ in hosts[1:]])
        expect([row["value"] for row in api("history.get", {"history": 4})], [values[0][1]] * HOSTS)
        api("host.delete", hosts[:2])
        found = api("host.get", {"search": {"host": "SHOP"}, "selectItems": "count", "sortfield": "host"})
        expect([(host["host"], host["items"]) for host in found], [(name, "2") for name in names[2:]])
    expect([line for line in run.log.read_text().splitlines() if "query failed" in line], [])
