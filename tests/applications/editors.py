"""Applications that rely on PostgreSQL's isolation levels. On Holdfast they need `compatibility`."""

import json
from concurrent.futures import ThreadPoolExecutor

from applications.run import Client, Run, expect, free_port

EDITORS = 4
POSTS_EACH = 10
# Lets everybody use the API of both content types.
STRAPI_BOOTSTRAP = """
module.exports = {
  async bootstrap({ strapi }) {
    const role = await strapi.db.query('plugin::users-permissions.role').findOne({ where: { type: 'public' } });
    for (const type of ['post', 'tag'])
      for (const verb of ['find', 'create', 'update', 'delete'])
        await strapi.db.query('plugin::users-permissions.permission').create({ data: { action: `api::${type}.${type}.${verb}`, role: role.id } });
  },
};
"""


def set_compatibility(run: Run) -> None:
    if run.query("SELECT count(*) FROM pg_settings WHERE name = 'compatibility'") == "1":
        run.query(f"ALTER DATABASE \"{run.connection()['database']}\" SET compatibility = 'postgresql-18'")


def duckdb(run: Run) -> None:
    set_compatibility(run)
    run.script("duckdb_scanner.py")


def write_strapi_project(run: Run, port: int) -> None:
    """A blog whose posts have drafts and tags."""
    secret = "pencil-and-paper"
    packages = json.loads((run.packages / "package.json").read_text())
    run.write("package.json", json.dumps({**packages, "name": "blog", "strapi": {"telemetryDisabled": True}}))
    configs = {
        "server": {"host": "127.0.0.1", "port": port, "app": {"keys": [secret]}, "logger": {"updates": {"enabled": False}}},
        "database": {"connection": {"client": "postgres", "connection": run.connection()}},
        "admin": {"serveAdminPanel": False, "auth": {"secret": secret}, "apiToken": {"salt": secret},
                  "transfer": {"token": {"salt": secret}}, "secrets": {"encryptionKey": secret}},
    }
    for name, config in configs.items():
        run.write(f"config/{name}.json", json.dumps(config))
    run.env["JWT_SECRET"] = secret
    many = {"type": "relation", "relation": "manyToMany"}
    relations = {"post": {"tags": {**many, "target": "api::tag.tag", "inversedBy": "posts"}},
                 "tag": {"posts": {**many, "target": "api::post.post", "mappedBy": "tags"}}}
    for name, relation in relations.items():
        schema = {"kind": "collectionType", "collectionName": f"{name}s", "options": {"draftAndPublish": name == "post"},
                  "info": {"singularName": name, "pluralName": f"{name}s", "displayName": name},
                  "attributes": {"title": {"type": "string"}, **relation}}
        run.write(f"src/api/{name}/content-types/{name}/schema.json", json.dumps(schema))
        for folder, kind in [("controllers", "Controller"), ("routes", "Router"), ("services", "Service")]:
            factory = f"require('@strapi/strapi').factories.createCore{kind}"
            run.write(f"src/api/{name}/{folder}/{name}.js", f"module.exports = {factory}('api::{name}.{name}');")
    run.write("src/index.js", STRAPI_BOOTSTRAP)
    (run.directory / "public/uploads").mkdir(parents=True)


def strapi(run: Run) -> None:
    """Four editors publish posts with the same tag. Strapi does not notice a failed COMMIT, so the posts are counted."""
    set_compatibility(run)
    port = free_port()
    write_strapi_project(run, port)
    run.env |= {"NODE_ENV": "production", "STRAPI_TELEMETRY_DISABLED": "true"}
    with run.server("node", "--eval", "require('@strapi/strapi').createStrapi().start()"):
        api = run.client(port, "/_health")
        tag = api("POST", "/api/tags", {"data": {"title": "news"}})["data"]["documentId"]

        def publish(editor: int) -> None:
            own = Client(port)
            for number in range(POSTS_EACH):
                own("POST", "/api/posts", {"data": {"title": f"{editor}-{number}", "tags": [tag]}})

        with ThreadPoolExecutor(EDITORS) as pool:
            list(pool.map(publish, range(EDITORS)))
        posts = api("GET", "/api/posts?filters[tags][title]=news&sort=title&pagination[pageSize]=100")["data"]
        expect([post["title"] for post in posts], [f"{editor}-{number}" for editor in range(EDITORS) for number in range(POSTS_EACH)])
        api("PUT", f"/api/posts/{posts[0]['documentId']}", {"data": {"title": "first"}})
        api("DELETE", f"/api/posts/{posts[1]['documentId']}")
        titles = {post["title"] for post in api("GET", "/api/tags?populate=posts")["data"][0]["posts"]}
        expect(titles, {"first", *(post["title"] for post in posts[2:])})
