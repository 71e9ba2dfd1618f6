"""NetBox, which keeps trees in `ltree` columns with triggers, and addresses in `inet` and `cidr` columns."""

import concurrent.futures
from collections.abc import Callable
from typing import Any

from applications.run import SECONDS_MAX, Client, Failed, Run, expect, free_port
from applications.servers import PASSWORD

CLIENTS = 4
RETRIES_MAX = 5


def netbox(run: Run) -> None:
    port, redis_port = free_port(), free_port()
    database = {"NAME" if part == "database" else part.upper(): value for part, value in run.connection().items()}
    redis = {"HOST": "127.0.0.1", "PORT": redis_port}
    settings = {"ALLOWED_HOSTS": ["127.0.0.1"], "DATABASES": {"default": database | {"CONN_MAX_AGE": 300}},
                "REDIS": {"tasks": redis, "caching": redis | {"DATABASE": 1}}, "SECRET_KEY": PASSWORD * 3, "API_TOKEN_PEPPERS": {1: PASSWORD * 3},
                "ISOLATED_DEPLOYMENT": True, "CENSUS_REPORTING_ENABLED": False, "COPILOT_ENABLED": False,
                "LOGGING": {"version": 1, "handlers": {"log": {"class": "logging.StreamHandler"}}, "root": {"handlers": ["log"]}}}
    # Django builds the classes of its models anew for each step of a migration, and would spend much of its time collecting them.
    run.write("conf/configuration.py", "import gc\ngc.set_threshold(200_000)\n" + "".join(f"{name} = {value!r}\n" for name, value in settings.items()))
    run.env |= {"NETBOX_ROOT": str(run.directory), "DJANGO_SUPERUSER_PASSWORD": PASSWORD}
    with run.server(str(run.packages / "programs/bin/redis-server"), "--bind", "127.0.0.1", "--port", str(redis_port), "--save", ""):
        with run.server("netbox", "migrate") as migrations:
            # They need more time than a command has, also on PostgreSQL if the machine is busy.
            expect(migrations.wait(3 * SECONDS_MAX), 0)
        run.command("netbox", "createsuperuser", "--no-input", "--username", "ann", "--email", "ann@example.com")
        with run.server("gunicorn", "--bind", f"127.0.0.1:{port}", "--threads", str(CLIENTS), "--timeout", "0", "netbox.wsgi"):
            api = run.client(port, "/login/")
            token = api("POST", "/api/users/tokens/provision/", {"username": "ann", "password": PASSWORD})
            api.headers["Authorization"] = f"Bearer nbt_{token['key']}.{token['token']}"
            site = regions(api)
            devices(api, site)
            addresses(api, site)
            # Each kind of object has its own query, with counts of related objects.
            for app in ("circuits", "dcim", "ipam", "tenancy", "virtualization", "vpn", "wireless"):
                for kind in api("GET", f"/api/{app}/").keys() - {"connected-device"}:
                    api("GET", f"/api/{app}/{kind}/?q=1")


def create(api: Client, kind: str, name: str, **fields: object) -> int:
    return int(api("POST", f"/api/{kind}/", {"name": name, "slug": name.lower().replace(" ", "-"), **fields})["id"])


def listed(api: Client, query: str, *fields: str) -> list[Any]:
    """One field of each object that the query finds, or a tuple of several."""
    rows = [tuple(found[field] for field in fields) for found in api("GET", f"/api/{query}")["results"]]
    return rows if len(fields) > 1 else [value for value, in rows]


def retried(call: Callable[..., Any], *arguments: object, **fields: object) -> Any:
    """A move of a subtree can deadlock with an insert into it, on PostgreSQL too. NetBox then rolls back, and asks for a retry."""
    for _ in range(RETRIES_MAX):
        try:
            return call(*arguments, **fields)
        except Failed as failure:
            if " answered 500: " not in str(failure) or "The hierarchy was modified concurrently; please retry." not in str(failure):
                raise
    return call(*arguments, **fields)


def regions(api: Client) -> int:
    """Clients add to a subtree while another moves it. Returns a site in it."""
    europe, nordics = (create(api, "dcim/regions", name) for name in ("Europe", "Nordics"))
    norway = create(api, "dcim/regions", "Norway", parent=europe)
    with concurrent.futures.ThreadPoolExecutor(CLIENTS) as clients:
        districts = [clients.submit(retried, create, api, "dcim/regions", name, parent=norway) for name in ("Viken", "Agder", "Troms")]
        retried(api, "PATCH", f"/api/dcim/regions/{norway}/", {"parent": nordics})
    site = create(api, "dcim/sites", "Oslo", region=districts[0].result())
    expect(listed(api, "dcim/regions/", "name", "_depth", "site_count"),
           [("Europe", 0, 0), ("Nordics", 0, 1), ("Norway", 1, 1), ("Agder", 2, 0), ("Troms", 2, 0), ("Viken", 2, 1)])
    expect(listed(api, f"dcim/sites/?region_id={nordics}", "name"), ["Oslo"])
    expect(listed(api, f"dcim/regions/?ancestor_id={europe}", "name"), [])
    api("PATCH", f"/api/dcim/regions/{nordics}/", {"parent": norway}, refused=400)
    api("DELETE", f"/api/dcim/regions/{europe}/")
    return site


def devices(api: Client, site: int) -> None:
    """Devices get their interfaces from a template, a context from their site, a custom field and a cable."""
    api("POST", "/api/extras/custom-fields/", {"name": "watts", "type": "integer", "object_types": ["dcim.device"]})
    create(api, "extras/config-contexts", "Time", sites=[site], data={"ntp": "192.0.2.1"})
    model = create(api, "dcim/device-types", "Switch", model="Switch", manufacturer=create(api, "dcim/manufacturers", "Acme"))
    for name in ("eth10", "eth2"):
        create(api, "dcim/interface-templates", name, device_type=model, type="1000base-t")
    role, rack = create(api, "dcim/device-roles", "Access"), create(api, "dcim/racks", "Rack 1", site=site)

    def mount(n: int) -> int:
        return create(api, "dcim/devices", f"sw{n}", site=site, role=role, device_type=model, rack=rack, position=n, face="front",
                      custom_fields={"watts": 10 * n})

    with concurrent.futures.ThreadPoolExecutor(CLIENTS) as clients:
        first, second, third, _ = clients.map(mount, range(8, 12))
    expect(listed(api, "dcim/devices/?cf_watts__gte=90", "name", "interface_count"), [("sw9", 2), ("sw10", 2), ("sw11", 2)])
    expect(api("GET", f"/api/dcim/devices/{first}/")["config_context"], {"ntp": "192.0.2.1"})
    expect(listed(api, f"dcim/interfaces/?device_id={first}", "name"), ["eth2", "eth10"])
    near, far = listed(api, f"dcim/interfaces/?name=eth2&device_id={first}&device_id={second}", "id")
    api("POST", "/api/dcim/cables/", {f"{side}_terminations": [{"object_type": "dcim.interface", "object_id": end}] for side, end in (("a", near), ("b", far))})
    [[_, _, [end]]] = api("GET", f"/api/dcim/interfaces/{near}/trace/")
    expect(end["id"], far)
    api("DELETE", f"/api/dcim/devices/{third}/")
    expect(listed(api, "dcim/device-types/", "device_count"), [3])
    expect(listed(api, "core/object-changes/?action=delete&changed_object_type=dcim.device", "object_repr"), ["sw10"])
    answer = api("POST", "/graphql/", {"query": "{ site_list { region { parent { name } } racks { devices { name } } } }"})
    expect(answer, {"data": {"site_list": [{"region": {"parent": {"name": "Norway"}}, "racks": [{"devices": [{"name": f"sw{n}"} for n in (8, 9, 11)]}]}]}})


def addresses(api: Client, site: int) -> None:
    """Clients ask for the next free address and VLAN at once. Advisory locks keep them apart."""
    _, prefix = api("POST", "/api/ipam/prefixes/", [{"prefix": "192.0.2.0/24"}, {"prefix": "192.0.2.0/26", "scope_type": "dcim.site", "scope_id": site}])
    group = create(api, "ipam/vlan-groups", "Office", vid_ranges=[[10, 13], [20, 23]])

    def allocate(n: int) -> tuple[str, int]:
        return (api("POST", f"/api/ipam/prefixes/{prefix['id']}/available-ips/", {})["address"],
                api("POST", f"/api/ipam/vlan-groups/{group}/available-vlans/", {"name": f"Floor {n}"})["vid"])

    with concurrent.futures.ThreadPoolExecutor(CLIENTS) as clients:
        hosts, vlans = zip(*clients.map(allocate, range(6)), strict=True)
    expect((sorted(hosts), sorted(vlans)), ([f"192.0.2.{n}/26" for n in range(1, 7)], [10, 11, 12, 13, 20, 21]))
    expect(listed(api, "ipam/vlan-groups/?contains_vid=22", "utilization"), ["75.0"])
    expect(listed(api, "ipam/prefixes/?contains=192.0.2.5", "prefix", "_depth", "children"), [("192.0.2.0/24", 0, 1), ("192.0.2.0/26", 1, 0)])
    expect(listed(api, "ipam/ip-addresses/?parent=192.0.2.4/31", "address"), ["192.0.2.4/26", "192.0.2.5/26"])
    api("POST", "/api/ipam/ip-addresses/", {"address": "192.0.2.1/24"}, refused=400)
