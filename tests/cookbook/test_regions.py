"""docs/cookbook/regions.md on three nodes, each in a region of its own."""

import contextlib
import re
import threading

import psycopg
import pytest
from recipe import LEVELS, Recipe, choose_level, together

from docs.manual import DOCS
from harness import eventually, psql


@pytest.mark.long
@pytest.mark.parametrize("level", LEVELS)
def test_reads_are_near_and_contain_the_writes_of_their_user(cluster, monkeypatch, level):
    regions = re.findall(r"`--locality (\S+)`", (DOCS / "cookbook/regions.md").read_text())
    nodes = cluster(3, localities=regions)
    url = nodes[2].url()
    eventually(lambda: all(region in psql(url, "-c", "SHOW RANGES") for region in regions))
    ids = [node.id for node in nodes]
    choose_level(url, level)
    monkeypatch.setenv("DATABASE_URL", url)
    page, client = Recipe("regions", url), threading.local()
    eventually(lambda: [row[4] for row in page.rows("SHOW RANGES FROM TABLE profiles")] == [ids[0]])

    @contextlib.contextmanager
    def connect():
        with psycopg.connect(nodes[client.region].url()) as db:
            yield db
            db.commit()
            client.answered = db.execute("SELECT nodes FROM holdfast_last_read()").fetchall()

    def traveller(member):
        for turn in range(6):
            client.region = (member + turn) % 3
            token = page.rename(member, f"name {turn}")
            for client.region in range(3):
                assert page.name_of(member, token) == f"name {turn}"
        return token

    def is_near(token):
        return page.name_of(0, token) == "name 5" and client.answered == [([ids[client.region]],)]

    page.connect = connect
    with page.breaking_connections():
        tokens = together(traveller, range(4))
    for client.region in range(3):
        eventually(lambda: is_near(tokens[0]))
    for client.region in range(3):
        eventually(lambda: page.rows("SELECT follower_read_timestamp() > to_timestamp(%s::numeric / 1e9)", tokens[0]) == [(True,)])
        eventually(lambda: is_near(""))
    with pytest.raises(psycopg.errors.InvalidParameterValue):
        page.name_of(0, "not a token")
