"""Two applications that need only seconds. `python -m applications` runs all of them."""

import pytest

from applications.catalog import run_application
from applications.run import Failed, Run
from applications.site import three_nodes
from harness import default_binary

pytestmark = pytest.mark.long


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    with three_nodes(default_binary(), tmp_path_factory.mktemp("nodes")) as site:
        yield site


@pytest.mark.parametrize("name", ["sequelize", "typeorm"])
def test_application(name, site, tmp_path):
    try:
        run_application(name, tmp_path, site, site.create(name, {"compatibility": "postgresql-18"}))
    except Failed as error:
        pytest.fail(f"{error}\n{(tmp_path / 'log').read_text()[-4000:]}")


def test_an_ordinary_owner_reaches_each_node_in_turn_with_tls_and_a_password(site, tmp_path):
    database = site.create("shop", {})
    run = Run(tmp_path / "no-packages", tmp_path, site.url(database))
    site.take_connections()
    rights = """SELECT rolsuper, rolcreatedb, rolcreaterole, datdba = pg_roles.oid FROM pg_roles, pg_database
                WHERE rolname = current_user AND datname = current_database()"""
    assert [run.query(rights) for _ in range(3)] == ["f|f|f|t"] * 3
    assert site.take_connections() == [1, 1, 1]
    for url, refusal in [(f"{run.url}?sslmode=disable", "no encryption"), (run.url.replace(site.password, "wrong"), "password authentication failed")]:
        with pytest.raises(Failed):
            run.command("psql", "-X", url, "-c", "SELECT 1")
        assert refusal in run.log.read_text()
    site.drop(database)
    assert site.administer(f"SELECT count(*) FROM pg_roles WHERE rolname = '{database}'") == "0\n"
