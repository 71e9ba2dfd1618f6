"""docs/cookbook/regions.md on three nodes, each in a region of its own."""

import re
import threading

import psycopg
import pytest
from recipe import LEVELS, Recipe, choose_level, together

from docs.manual import DOCS
from harness import eventually


@pytest.mark.long
@pytest.mark.parametrize("level", LEVELS)
def test_a_customer_has_one_account_and_buys_at_home(cluster, monkeypatch, level):
    regions = re.findall(r"`--locality region=(\w+)`", (DOCS / "cookbook/regions.md").read_text())
    nodes = cluster(3, regions=regions)
    url = nodes[2].url()
    eventually(lambda: len(nodes[2].sql("SHOW REGIONS")) == 3)
    choose_level(url, level)
    monkeypatch.setenv("DATABASE_URL", url)
    page, client = Recipe("regions", url), threading.local()

    def traveller(region):
        client.url = nodes[region].url()
        customer = page.sign_up("bob@example.org")
        for cart in "abc":
            page.buy(customer, cart, "basic")
            page.relocate(customer, regions[region])
        return customer

    page.connect = lambda: psycopg.connect(client.url)
    with page.breaking_connections():
        [customer] = set(together(traveller, range(3)))
    [(home, orders)] = page.rows("SELECT crdb_region, count(*) FROM orders WHERE customer = %s GROUP BY 1", customer)
    assert orders == 3
    client.url = nodes[regions.index(home)].url(options="-c enforce_home_region=on")
    assert page.buy(customer, "d", "basic") == 40
