"""Back ends that developers build on: GraphQL, content, a shop, logins, durable workflows, and a store of JSON records."""

import concurrent.futures
import json
from typing import Any

from applications.run import SCRIPTS, Client, Run, expect, free_port
from applications.servers import PASSWORD

CLIENTS = 4


def postgraphile(run: Run) -> None:
    """It makes its API from the catalogs. Four members write posts and vote, under the policies of the table."""
    port = free_port()
    run.command("psql", "-X", "-q", "-v", "ON_ERROR_STOP=1", run.url, "-f", str(SCRIPTS / "postgraphile_forum.sql"))
    run.write("graphile.config.mjs", f"""\
import {{ makePgService }} from "postgraphile/adaptors/pg";
import {{ PostGraphileAmberPreset }} from "postgraphile/presets/amber";
export default {{
  extends: [PostGraphileAmberPreset],
  pgServices: [makePgService({{ connectionString: process.env.DATABASE_URL, schemas: ["forum"] }})],
  grafast: {{ context: (request) => ({{ pgSettings: {{ "forum.member": request.node?.req.headers["x-member"] ?? "0" }} }}) }},
  grafserv: {{ host: "127.0.0.1", port: {port}, maskError: (error) => error }},
}};
""")

    def ask(member: int, query: str, error: str | None = None) -> Any:
        api = Client(port)
        api.headers["X-Member"] = str(member)
        answer = api("POST", "/graphql", {"query": query})
        expect([problem["message"] for problem in answer.get("errors", [])], [error] if error else [])
        return answer["data"]

    def take_part(member: int) -> None:
        for state in ("draft", "public"):
            post = f'{{title: "Lamps of {member}", state: {state}, tags: ["light", "{member}"], place: {{city: "Oslo", floor: {member}}}}}'
            ask(member, f"mutation {{ createPost(input: {{post: {post}}}) {{ post {{ rowId }} }} }}")
        for _ in range(5):
            ask(member, "mutation { vote(input: {postId: 1}) { result } }")

    with run.server("postgraphile"):
        run.client(port, "/")
        with concurrent.futures.ThreadPoolExecutor(CLIENTS) as members:
            list(members.map(take_part, range(1, CLIENTS + 1)))
        expect(ask(0, "{ postByRowId(rowId: 1) { votes headline(letters: 3) memberByAuthorId { name } } }")["postByRowId"],
               {"votes": 5 * CLIENTS, "headline": "Wel", "memberByAuthorId": {"name": "member 1"}})
        expect([ask(member, "{ allPosts { totalCount } }")["allPosts"]["totalCount"] for member in (0, 2)], [CLIENTS + 1, CLIENTS + 2])
        page = ask(0, '{ searchPosts(words: "lamp", first: 3) { pageInfo { endCursor hasNextPage } } }')["searchPosts"]["pageInfo"]
        expect(page["hasNextPage"], True)
        rest = ask(0, f'{{ searchPosts(words: "lamp", after: "{page["endCursor"]}") {{ nodes {{ tags place {{ city floor }} }} }} }}')
        expect(rest["searchPosts"]["nodes"], [{"tags": ["light", "4"], "place": {"city": "Oslo", "floor": 4}}])
        members = ask(3, "{ allMembers(orderBy: NAME_DESC, first: 2) { nodes { postsByAuthorId { totalCount } } } allAuthors { totalCount } }")
        expect([member["postsByAuthorId"]["totalCount"] for member in members["allMembers"]["nodes"]], [1, 2])
        expect(members["allAuthors"]["totalCount"], CLIENTS)
        ask(2, 'mutation { createPost(input: {post: {title: "Forged", authorId: 3}}) { post { rowId } } }',
            error='new row violates row-level security policy for table "posts"')
        expect(ask(1, 'mutation { updatePostByRowId(input: {rowId: 1, postPatch: {title: "Hello"}}) { post { title } } }')["updatePostByRowId"],
               {"post": {"title": "Hello"}})
        ask(1, "mutation { deletePostByRowId(input: {rowId: 1}) { deletedPostId } }")
        expect(ask(0, "{ allPosts { totalCount } }")["allPosts"]["totalCount"], CLIENTS)


def payload(run: Run) -> None:
    run.write("package.json", json.dumps({"type": "module"}))
    run.copy("payload_config.mjs")
    run.env |= {"PAYLOAD_CONFIG_PATH": "payload_config.mjs"}
    run.command("payload", "migrate:create", "blog")
    run.command("payload", "migrate")
    run.script("payload_blog.mjs")
    run.command("payload", "migrate:reset")
    expect(run.query("SELECT count(*) FROM pg_tables WHERE schemaname = 'public'"), "0")


def medusa(run: Run) -> None:
    """Four customers order a product at once, and its stock is reserved for them."""
    port = free_port()
    config = {"projectConfig": {"databaseUrl": run.url, "http": {"jwtSecret": PASSWORD, "cookieSecret": PASSWORD},
                                "databaseDriverOptions": {"connection": {"ssl": bool(run.sslmode)}}},
              "admin": {"disable": True}}
    run.write("package.json", (run.packages / "package.json").read_text())
    run.write("medusa-config.js", f"module.exports = require('@medusajs/framework/utils').defineConfig({json.dumps(config)});")
    run.env |= {"NODE_ENV": "production", "MEDUSA_DISABLE_TELEMETRY": "true"}
    run.command("medusa", "db:migrate")
    run.command("medusa", "user", "--email", "ann@example.com", "--password", PASSWORD)
    with run.server("medusa", "start", "--host", "127.0.0.1", "--port", str(port)):
        api = run.client(port, "/health")
        token = api("POST", "/auth/user/emailpass", {"email": "ann@example.com", "password": PASSWORD})["token"]
        api.headers["Authorization"] = f"Bearer {token}"
        region, product, stock, key = open_medusa_shop(api)

        def order(customer: int) -> int:
            shop = Client(port)
            shop.headers["x-publishable-api-key"] = key
            items = [{"variant_id": product["variants"][0]["id"], "quantity": 2}]
            cart = shop("POST", "/store/carts", {"region_id": region, "email": f"{customer}@example.com", "items": items})["cart"]["id"]
            payment = shop("POST", "/store/payment-collections", {"cart_id": cart})["payment_collection"]["id"]
            shop("POST", f"/store/payment-collections/{payment}/payment-sessions", {"provider_id": "pp_system_default"})
            return int(shop("POST", f"/store/carts/{cart}/complete", {})["order"]["display_id"])

        with concurrent.futures.ThreadPoolExecutor(CLIENTS) as customers:
            expect(len(set(customers.map(order, range(CLIENTS)))), CLIENTS)
        orders = api("GET", "/admin/orders?order=-created_at")["orders"]
        expect([order["total"] for order in orders], [25] * CLIENTS)
        api("POST", f"/admin/orders/{orders[0]['id']}/cancel", {})
        expect(api("GET", f"/admin/inventory-items/{stock}")["inventory_item"]["reserved_quantity"], 2 * (CLIENTS - 1))
        expect([found["id"] for found in api("GET", "/admin/products?q=LAM")["products"]], [product["id"]])
        # The workflow undoes its first steps when it finds the reservations.
        api("DELETE", f"/admin/products/{product['id']}", refused=400)
        expect(len(api("GET", f"/admin/products/{product['id']}")["product"]["variants"]), 1)
        for other in orders[1:]:
            api("POST", f"/admin/orders/{other['id']}/cancel", {})
        api("DELETE", f"/admin/products/{product['id']}")
        expect(api("GET", "/admin/products")["count"], 0)


def open_medusa_shop(api: Client) -> tuple[str, Any, str, str]:
    """Returns the id of a region, a product, the id of its stock, and the key for customers."""
    region = api("POST", "/admin/regions", {"name": "Europe", "currency_code": "eur", "countries": ["de"], "payment_providers": ["pp_system_default"]})
    channel = api("POST", "/admin/sales-channels", {"name": "Web"})["sales_channel"]["id"]
    key = api("POST", "/admin/api-keys", {"title": "Web", "type": "publishable"})["api_key"]
    api("POST", f"/admin/api-keys/{key['id']}/sales-channels", {"add": [channel]})
    location = api("POST", "/admin/stock-locations", {"name": "Cellar"})["stock_location"]["id"]
    api("POST", f"/admin/stock-locations/{location}/sales-channels", {"add": [channel]})
    stock = api("POST", "/admin/inventory-items", {"sku": "lamp", "requires_shipping": False})["inventory_item"]["id"]
    api("POST", f"/admin/inventory-items/{stock}/location-levels", {"location_id": location, "stocked_quantity": 100})
    variant = {"title": "Red", "options": {"Colour": "red"}, "prices": [{"currency_code": "eur", "amount": 12.5}],
               "inventory_items": [{"inventory_item_id": stock, "required_quantity": 1}]}
    product = api("POST", "/admin/products", {"title": "Lamp", "status": "published", "sales_channels": [{"id": channel}],
                                              "options": [{"title": "Colour", "values": ["red"]}], "variants": [variant]})["product"]
    return region["region"]["id"], product, stock, key["token"]


def better_auth(run: Run) -> None:
    run.script("better_auth_teams.mjs")


def dbos(run: Run) -> None:
    run.script("dbos_orders.py")


def kinto(run: Run) -> None:
    """Four clients write to one collection. Its trigger gives each change a new timestamp, by which other clients synchronise."""
    port = free_port()
    stores = "".join(f"kinto.{store}_backend = kinto.core.{store}.postgresql\nkinto.{store}_url = {run.url_for('postgresql+psycopg2')}\n"
                     for store in ("storage", "cache", "permission"))
    run.write("config/kinto.ini", f"""\
[server:main]
use = egg:waitress#main
host = 127.0.0.1
port = {port}
[app:main]
use = egg:kinto
kinto.includes = kinto.plugins.history
kinto.userid_hmac_secret = {PASSWORD}
multiauth.policies = basicauth
{stores}""")
    run.command("kinto", "migrate")
    with run.server("kinto", "start"):
        api, bucket = run.client(port, "/v1/__heartbeat__"), "/v1/buckets/shop"
        records = f"{bucket}/collections/lamps/records"
        # With this policy, each name and password is a user: "ann:" and "bob:".
        ann, bob = "Basic YW5uOg==", "Basic Ym9iOg=="
        api.headers["Authorization"] = ann
        api("PUT", bucket, {})
        api("PUT", f"{bucket}/collections/lamps", {})

        def write(n: int) -> int:
            record = {"price": n, "tags": ["even" if n % 2 == 0 else "odd"], "maker": {"name": f"Maker {n % 5}"}}
            return int(api("PUT", f"{records}/lamp{n}", {"data": record})["data"]["last_modified"])

        def prices(query: str) -> list[int]:
            return [record["price"] for record in api("GET", f"{records}?_sort=price&{query}")["data"]]

        with concurrent.futures.ThreadPoolExecutor(CLIENTS) as clients:
            times = set(clients.map(write, range(20)))
        expect(len(times), 20)
        expect(prices("min_price=12&contains_tags=even&not_price=14"), [12, 16, 18])
        expect(prices("like_maker.name=*ER%203&in_price=3,4,8"), [3, 8])
        expect(prices("contains_any_tags=odd&_limit=2"), [1, 3])
        api("PATCH", f"{records}/lamp1", {"data": {"price": 100}, "permissions": {"read": ["system.Authenticated"]}})
        expect(len(api("DELETE", f"{records}?lt_price=3")["data"]), 2)
        changes = api("GET", f"{records}?_since={max(times)}&_sort=id")["data"]
        expect([(change["id"], change.get("deleted")) for change in changes], [("lamp0", True), ("lamp1", None), ("lamp2", True)])
        expect([entry["action"] for entry in api("GET", f"{bucket}/history?record_id=lamp1")["data"]], ["update", "create"])
        api.headers["Authorization"] = bob
        expect(prices(""), [100])
        api("GET", f"{records}/lamp3", refused=403)
        api.headers["Authorization"] = ann
        api("DELETE", bucket)
        expect(api("GET", "/v1/buckets")["data"], [])
