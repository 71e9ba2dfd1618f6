"""Web applications. Each migrates its database; then a user logs in, creates, lists, changes and deletes."""

import base64
import json
import urllib.parse

from applications.run import Run, expect, free_port

PASSWORD = "Pencil-and-paper-1"


def directus(run: Run) -> None:
    port = free_port()
    run.env |= {
        "DB_CLIENT": "pg", "DB_CONNECTION_STRING": run.url, "HOST": "127.0.0.1", "PORT": str(port), "SECRET": PASSWORD * 2,
        "ADMIN_EMAIL": "ann@example.com", "ADMIN_PASSWORD": PASSWORD, "TELEMETRY": "false",
        "PRESSURE_LIMITER_ENABLED": "false",
    }
    for folder in ("uploads", "extensions"):
        (run.directory / folder).mkdir()
    # The command `directus` is this module and a check for updates.
    cli = ["node", "node_modules/@directus/api/dist/cli/run.js"]
    run.command(*cli, "bootstrap")
    with run.server(*cli, "start"):
        api = run.client(port, "/server/ping")
        login = api("POST", "/auth/login", {"email": "ann@example.com", "password": PASSWORD})
        api.headers["Authorization"] = f"Bearer {login['data']['access_token']}"
        key = {"field": "id", "type": "integer", "schema": {"is_primary_key": True, "has_auto_increment": True}}
        fields = [key, {"field": "title", "type": "string"}]
        api("POST", "/collections", {"collection": "books", "schema": {}, "meta": {}, "fields": fields})
        api("POST", "/fields/books", {"field": "pages", "type": "integer", "schema": {"default_value": 100}})
        emma, ulysses = api("POST", "/items/books", [{"title": "Emma"}, {"title": "Ulysses", "pages": 730}])["data"]
        expect(api("GET", "/items/books?search=emm")["data"], [{"id": emma["id"], "title": "Emma", "pages": 100}])
        api("PATCH", f"/items/books/{emma['id']}", {"pages": 474})
        api("DELETE", f"/items/books/{ulysses['id']}")
        expect(api("GET", "/items/books?fields=title,pages")["data"], [{"title": "Emma", "pages": 474}])
        api("DELETE", "/collections/books")


def n8n(run: Run) -> None:
    port = free_port()
    run.env |= {f"DB_POSTGRESDB_{part.upper()}": str(value) for part, value in run.connection().items()}
    run.env |= {"DB_TYPE": "postgresdb", "N8N_LISTEN_ADDRESS": "127.0.0.1", "N8N_PORT": str(port), "N8N_SECURE_COOKIE": "false",
                "N8N_RUNNERS_BROKER_PORT": str(free_port()), "N8N_DISABLE_UI": "true", "N8N_DISABLED_MODULES": "mcp-registry"}
    if run.authority:
        run.env["DB_POSTGRESDB_SSL_ENABLED"] = "true"
    # These would call the servers of its makers.
    for feature in ("DIAGNOSTICS", "VERSION_NOTIFICATIONS", "TEMPLATES", "COMMUNITY_PACKAGES", "LICENSE_AUTO_RENEW"):
        run.env[f"N8N_{feature}_ENABLED"] = "false"
    hook = {"name": "order", "type": "n8n-nodes-base.webhook", "typeVersion": 2, "position": [0, 0], "webhookId": "orders",
            "parameters": {"httpMethod": "POST", "path": "orders", "responseMode": "lastNode"}}
    end = {"name": "end", "type": "n8n-nodes-base.noOp", "typeVersion": 1, "position": [200, 0], "parameters": {}}
    edges = {"order": {"main": [[{"node": "end", "type": "main", "index": 0}]]}}
    # The server migrates its database when it starts.
    with run.server("n8n", "start"):
        api = run.client(port, "/healthz/readiness")
        api("POST", "/rest/owner/setup", {"email": "ann@example.com", "firstName": "Ann", "lastName": "Lee", "password": PASSWORD})
        flow = api("POST", "/rest/workflows", {"name": "orders", "nodes": [hook, end], "connections": edges, "settings": {}})["data"]
        path = f"/rest/workflows/{flow['id']}"
        api("POST", f"{path}/activate", {"versionId": flow["versionId"]})
        run.wait("the webhook was registered", lambda: run.query("SELECT count(*) FROM webhook_entity") == "1")
        for number in range(3):
            expect(api("POST", "/webhook/orders", {"number": number})["body"], {"number": number})
        run.wait("the executions were stored",
                 lambda: [found["status"] for found in api("GET", "/rest/executions")["data"]["results"]] == ["success"] * 3)
        expect([found["name"] for found in api("GET", "/rest/workflows?includeFolders=true")["data"]], ["orders"])
        api("GET", "/rest/insights/summary")
        api("POST", f"{path}/archive", {})
        run.wait("the workflow was unpublished", lambda: run.query("SELECT count(*) FROM workflow_published_version") == "0")
        api("DELETE", path)
        expect(api("GET", "/rest/workflows")["data"], [])


def redmine(run: Run) -> None:
    port = free_port()
    run.env |= {"RAILS_ENV": "production", "REDMINE_LANG": "en", "SCHEMA": str(run.directory / "schema.rb"),
                "DATABASE_URL": run.url_for("postgresql"), "RAILS_LOG_TO_STDOUT": "1"}
    # Redmine's Gemfile has the driver only if the package has configured a database.
    gemfile = "eval_gemfile '/usr/share/redmine/Gemfile'\ngem 'pg' if dependencies.none? { |gem| gem.name == 'pg' }\n"
    run.env["BUNDLE_GEMFILE"] = str(run.write("Gemfile", gemfile))
    rails = ["env", "--chdir=/usr/share/redmine", "ruby", "bin/rails"]
    run.command(*rails, "db:migrate")
    run.command(*rails, "redmine:load_default_data")
    # Redmine's Gemfile names no web server, so `rails server` finds none.
    serve = f"""
        Setting.rest_api_enabled = '1'
        User.find_by_login('admin').update!(password: '{PASSWORD}', must_change_passwd: false)
        $LOAD_PATH.concat(Dir['/usr/share/rubygems-integration/all/gems/webrick-*/lib'])
        Rack::Handler::WEBrick.run(Rails.application, Host: '127.0.0.1', Port: {port})"""
    with run.server(*rails, "runner", serve):
        api = run.client(port, "/robots.txt")
        api("GET", "/my/account.json", refused=401)
        api.headers["Authorization"] = "Basic " + base64.b64encode(f"admin:{PASSWORD}".encode()).decode()
        project = api("POST", "/projects.json", {"project": {"name": "Shop", "identifier": "shop"}})["project"]
        first, second = (api("POST", "/issues.json", {"issue": {"project_id": project["id"], "subject": subject}})["issue"]
                         for subject in ("Wrong price", "Slow search"))
        api("PUT", f"/issues/{first['id']}.json", {"issue": {"subject": "Wrong tax", "notes": "Only in Norway"}})
        expect([found["id"] for found in api("GET", "/search.json?q=norway")["results"]], [first["id"]])
        api("DELETE", f"/issues/{second['id']}.json")
        expect([issue["subject"] for issue in api("GET", "/issues.json?sort=priority:desc")["issues"]], ["Wrong tax"])


def superset(run: Run) -> None:
    port, url = free_port(), run.url_for("postgresql+psycopg2")
    settings = {"SQLALCHEMY_DATABASE_URI": url, "SECRET_KEY": PASSWORD * 2, "WTF_CSRF_ENABLED": False, "TALISMAN_ENABLED": False}
    config = run.write("settings.py", "".join(f"{name} = {value!r}\n" for name, value in settings.items()))
    run.env |= {"SUPERSET_CONFIG_PATH": str(config), "SCARF_ANALYTICS": "false"}
    run.command("superset", "db", "upgrade")
    run.command("superset", "fab", "create-admin", "--username", "ann", "--firstname", "Ann", "--lastname", "Lee",
                "--email", "ann@example.com", "--password", PASSWORD)
    run.command("superset", "init")
    with run.server("superset", "run", "--host", "127.0.0.1", "--port", str(port)):
        api = run.client(port, "/health")
        login = api("POST", "/api/v1/security/login", {"username": "ann", "password": PASSWORD, "provider": "db"})
        api.headers["Authorization"] = f"Bearer {login['access_token']}"
        # Superset's own database is also the source of a chart's data.
        source = api("POST", "/api/v1/database/", {"database_name": "own", "sqlalchemy_uri": url})["id"]
        dataset = api("POST", "/api/v1/dataset/", {"database": source, "schema": "public", "table_name": "ab_user"})["id"]
        query = {"datasource": {"id": dataset, "type": "table"}, "queries": [{"columns": ["username"], "metrics": ["count"]}]}
        expect(api("POST", "/api/v1/chart/data", query)["result"][0]["data"], [{"username": "ann", "count": 1}])
        sales, costs = (api("POST", "/api/v1/dashboard/", {"dashboard_title": title})["id"] for title in ("Sales", "Costs"))
        api("PUT", f"/api/v1/dashboard/{sales}", {"dashboard_title": "Revenue"})
        api("DELETE", f"/api/v1/dashboard/{costs}")
        expect([found["dashboard_title"] for found in api("GET", "/api/v1/dashboard/")["result"]], ["Revenue"])


def synapse(run: Run) -> None:
    port = free_port()
    listener = {"port": port, "bind_addresses": ["127.0.0.1"], "type": "http", "resources": [{"names": ["client"]}]}
    run.write("homeserver.yaml", json.dumps({
        "server_name": "localhost", "listeners": [listener], "database": {"name": "psycopg2", "args": run.connection()},
        "report_stats": False, "trusted_key_servers": [], "federation_domain_whitelist": [],
        "enable_registration": True, "enable_registration_without_verification": True,
        "signing_key_path": "signing.key", "macaroon_secret_key": PASSWORD, "bcrypt_rounds": 4,
    }))
    run.command("synapse_homeserver", "-c", "homeserver.yaml", "--generate-keys")
    # This includes the migrations that a server would run in the background, which build many of the indexes.
    run.command("update_synapse_database", "--database-config", "homeserver.yaml", "--run-background-updates")
    with run.server("synapse_homeserver", "-c", "homeserver.yaml"):
        api, v3 = run.client(port, "/health"), "/_matrix/client/v3"
        api("POST", f"{v3}/register", {"username": "ann", "password": PASSWORD, "auth": {"type": "m.login.dummy"}})
        login = {"type": "m.login.password", "identifier": {"type": "m.id.user", "user": "ann"}, "password": PASSWORD}
        api.headers["Authorization"] = f"Bearer {api('POST', f'{v3}/login', login)['access_token']}"
        room_id = api("POST", f"{v3}/createRoom", {"name": "Lunch", "preset": "public_chat"})["room_id"]
        room = f"{v3}/rooms/{urllib.parse.quote(room_id)}"
        kept, removed = (api("PUT", f"{room}/send/m.room.message/{i}", {"msgtype": "m.text", "body": body})["event_id"]
                         for i, body in enumerate(["The kitchens are open", "Wrong room"]))
        api("PUT", f"{room}/state/m.room.name", {"name": "Dinner"})
        expect(api("GET", f"{room}/state/m.room.name"), {"name": "Dinner"})
        api("PUT", f"{room}/redact/{urllib.parse.quote(removed)}/2", {})
        events = api("GET", f"{v3}/sync")["rooms"]["join"][room_id]["timeline"]["events"]
        expect([event["content"].get("body") for event in events if event["type"] == "m.room.message"],
               ["The kitchens are open", None])
        found = api("POST", f"{v3}/search", {"search_categories": {"room_events": {"search_term": "kitchen"}}})
        expect([hit["result"]["event_id"] for hit in found["search_categories"]["room_events"]["results"]], [kept])
        run.wait("the user directory had the user", lambda: api("POST", f"{v3}/user_directory/search", {"search_term": "an"})["results"])


def unleash(run: Run) -> None:
    port = free_port()
    run.env |= {"DATABASE_SSL": "{}" if run.authority else "false", "HTTP_HOST": "127.0.0.1", "HTTP_PORT": str(port), "CHECK_VERSION": "false",
                "SEND_TELEMETRY": "false", "UNLEASH_DEFAULT_ADMIN_USERNAME": "ann", "UNLEASH_DEFAULT_ADMIN_PASSWORD": PASSWORD}
    # The server migrates its database when it starts.
    with run.server("node", "--input-type=module", "--eval", "import { start } from 'unleash-server'; await start();"):
        api, flags = run.client(port, "/health"), "/api/admin/projects/default/features"
        api("POST", "/auth/simple/login", {"username": "ann", "password": PASSWORD})
        for name in ("dark-mode", "old-cart"):
            api("POST", flags, {"name": name})
        api("POST", f"{flags}/dark-mode/environments/development/strategies", {"name": "default"})
        api("POST", f"{flags}/dark-mode/environments/development/on", {})
        api("DELETE", f"{flags}/old-cart")
        # The server records the stage after it has answered, and crashes if the flag is deleted before that.
        run.wait("the flag was archived", lambda: "archived" in [found["stage"] for found in api("GET", f"{flags}/old-cart/lifecycle")])
        api("DELETE", "/api/admin/archive/old-cart")
        [flag] = api("GET", "/api/admin/search/features?project=IS:default")["features"]
        expect((flag["name"], [found["name"] for found in flag["environments"] if found["enabled"]]), ("dark-mode", ["development"]))


def wagtail(run: Run) -> None:
    run.command("wagtail", "start", "website", ".")
    database = {"NAME" if part == "database" else part.upper(): value for part, value in run.connection().items()}
    run.write("website/settings/local.py", f"""\
from .base import INSTALLED_APPS
INSTALLED_APPS = list(dict.fromkeys([*INSTALLED_APPS, "django.contrib.postgres"]))
DATABASES = {{"default": {dict(database, ENGINE="django.db.backends.postgresql")!r}}}
WAGTAIL_ENABLE_UPDATE_CHECK = False
""")
    run.command("python", "manage.py", "migrate")
    run.env["DJANGO_SETTINGS_MODULE"] = "website.settings.dev"
    run.script("wagtail_pages.py")
