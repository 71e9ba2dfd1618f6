"""pg_dump: what it writes restores, and is then written the same again."""

import pathlib
import subprocess

import pytest

from harness import psql

SHOP = pathlib.Path(__file__).with_name("shop.sql")


def run(*command, stdin=None):
    done = subprocess.run(command, input=stdin, capture_output=True, text=True, timeout=120)
    assert done.returncode == 0, done.stderr
    return done.stdout


def dump(url, *options):
    """A dump without the lines that name a random key."""
    text = run("pg_dump", *options, url)
    return "".join(line for line in text.splitlines(True) if not line.startswith((r"\restrict", r"\unrestrict")))


@pytest.fixture
def shop(database):
    psql(database, "-f", str(SHOP))
    return database


@pytest.fixture
def empty(node, shop):
    """A second database; its URL."""
    name = shop.rpartition("/")[2] + "_2"
    psql(node.url(), "-c", f'CREATE DATABASE "{name}"')
    yield node.url(name)
    psql(node.url(), "-c", f'DROP DATABASE "{name}"')


@pytest.mark.long
@pytest.mark.parametrize("parts", [[[]], [["--inserts"]], [["--schema-only"], ["--data-only"]]],
                         ids=["copy", "inserts", "in-two-parts"])
def test_a_dump_restores(shop, empty, parts):
    first = dump(shop)
    for options in parts:
        psql(empty, stdin=run("pg_dump", *options, shop))
    assert dump(empty) == first
    # Sequences go on, and constraints hold.
    insert = "INSERT INTO shop.orders (customer, net, note) VALUES ({}, 5, 'new') RETURNING id, gross"
    assert psql(empty, "-c", insert.format(1)) == "4|5.9500\n"
    assert "orders_customer_fkey" in psql(empty, "-c", insert.format(9), check=False)


@pytest.mark.long
def test_an_archive_restores(shop, empty, tmp_path):
    archive = tmp_path / "shop.dump"
    run("pg_dump", "--format=custom", f"--file={archive}", shop)
    run("pg_restore", "--exit-on-error", f"--dbname={empty}", str(archive))
    assert dump(empty) == dump(shop)
    # Once more over what is there.
    run("pg_restore", "--exit-on-error", "--clean", "--if-exists", f"--dbname={empty}", str(archive))
    assert dump(empty) == dump(shop)


@pytest.mark.long
def test_one_table_is_dumped(shop):
    text = dump(shop, "--table", "shop.items")
    assert "CREATE TABLE shop.items (" in text and "1\t10\tfirst\t\\N\n" in text
    assert "shop.customers" not in text


@pytest.mark.long
def test_several_jobs_dump_and_restore(shop, empty, tmp_path):
    archive = tmp_path / "shop"
    run("pg_dump", "--format=directory", "--jobs=3", f"--file={archive}", shop)
    run("pg_restore", "--exit-on-error", "--jobs=3", f"--dbname={empty}", str(archive))
    assert dump(empty) == dump(shop)


@pytest.mark.long
def test_many_jobs_restore_keys_partitions_and_grants(shop, empty, tmp_path):
    script = """
        CREATE TABLE parent (id int PRIMARY KEY);
        INSERT INTO parent SELECT generate_series(0, 99);
        CREATE TABLE event (id int PRIMARY KEY, parent int REFERENCES parent) PARTITION BY HASH (id);
        CREATE INDEX ON event (parent);
    """
    for n in range(6):
        script += f"""
            CREATE TABLE event{n} PARTITION OF event FOR VALUES WITH (MODULUS 6, REMAINDER {n});
            CREATE TABLE child{n} (id serial PRIMARY KEY, parent int REFERENCES parent, code int UNIQUE);
            CREATE INDEX ON child{n} (parent);
            CREATE INDEX ON child{n} (code, parent);
            INSERT INTO child{n} (parent, code) SELECT id, id FROM parent;
            CREATE MATERIALIZED VIEW total{n} AS SELECT count(*) FROM child{n};
            GRANT SELECT ON child{n}, event{n} TO pg_monitor;
        """
    psql(shop, stdin=script + "INSERT INTO event SELECT id, id FROM parent")
    run("pg_dump", "--format=directory", f"--file={tmp_path / 'all'}", shop)
    run("pg_restore", "--exit-on-error", "--jobs=8", f"--dbname={empty}", str(tmp_path / "all"))
    assert dump(empty) == dump(shop)


@pytest.mark.long
@pytest.mark.parametrize("jobs", [False, True], ids=["plain", "jobs"])
def test_each_kind_of_object_is_restored_with_its_behaviour(database, empty, tmp_path, jobs):
    psql(database, "-f", str(SHOP.with_name("clinic.sql")))
    if jobs:
        run("pg_dump", "--format=directory", "--jobs=3", f"--file={tmp_path / 'clinic'}", database)
        # The disabled trigger of a subpartition must come after that of its root. pg_dump records no such dependency,
        # also not for PostgreSQL.
        entries = run("pg_restore", "--list", str(tmp_path / "clinic")).splitlines(True)
        for is_last in (False, True):
            (tmp_path / "list").write_text("".join(it for it in entries if ("TRIGGER public visit_old_0 seen" in it) == is_last))
            run("pg_restore", "--exit-on-error", "--jobs=3", f"--use-list={tmp_path / 'list'}", f"--dbname={empty}", str(tmp_path / "clinic"))
    else:
        psql(empty, stdin=run("pg_dump", database))
    assert dump(empty) == dump(database)
    use = SHOP.with_name("clinic_use.sql")
    for url in (database, empty):
        done = subprocess.run(["psql", "-XqAt", url], input=use.read_text(), stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=120)
        assert done.stdout == use.with_suffix(".out").read_text()
