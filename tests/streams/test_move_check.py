"""What `holdfast move check` says of the routines and the statements of a real PostgreSQL."""

import re

import psycopg
import pytest

from harness import Missing
from harness.postgres import postgres_18, program
from streams.database import Database
from streams.move import Move

TABLES = """
    CREATE TABLE orders (id int PRIMARY KEY, doc xml, at timestamptz, note text); CREATE SEQUENCE calls;
    SET check_function_bodies = off;
"""
# Holdfast has no functions of SQL/XML.
BREAKING = """
    CREATE FUNCTION place_order(wanted int, path text) RETURNS text LANGUAGE plpgsql AS $$
    DECLARE r record;
    BEGIN
        SELECT id, doc INTO r FROM orders WHERE id = wanted;
        UPDATE orders SET note = (xpath(path, r.doc))[1] WHERE id = $1 AND at < now() - interval '1 day';
        EXECUTE 'SELECT xpath($1, doc) FROM orders' USING path;
        CREATE TEMP TABLE work AS SELECT doc FROM orders;
        RETURN (SELECT xpath('/a', doc) FROM work);
    END$$;
    CREATE FUNCTION stamp() RETURNS trigger LANGUAGE plpgsql AS $$BEGIN NEW.note := xpath('/a', NEW.doc); RETURN NEW; END$$;
    CREATE TRIGGER stamp BEFORE INSERT ON orders FOR EACH ROW EXECUTE FUNCTION stamp();
    CREATE SCHEMA own; CREATE TABLE own.papers (doc xml);
    CREATE PROCEDURE tidy(path text) LANGUAGE sql SET search_path = own AS 'DELETE FROM papers WHERE xpath_exists(path, doc)';
    CREATE FUNCTION tag() RETURNS xml LANGUAGE plpgsql AS 'BEGIN RETURN xmlelement(name a); END';
"""
HARMLESS = """
    CREATE FUNCTION sound(n int) RETURNS int LANGUAGE plpgsql AS $$
    DECLARE r record;
    BEGIN
        CREATE TEMP TABLE work (id int);
        INSERT INTO work VALUES (n);
        FOR r IN SELECT id FROM work LOOP n := n + r.id; END LOOP;
        EXECUTE format('SELECT %s', n) INTO n;
        RETURN n;
    END$$;
    CREATE FUNCTION forgotten(n int) RETURNS void LANGUAGE plpgsql STABLE AS $$
    BEGIN
        DELETE FROM dropped WHERE id = n;
        PERFORM misspelt FROM orders WHERE id = n;
        PERFORM sound(n, 'x');
        PERFORM NULL::no_type;
        DELETE FROM orders;
    END$$;
    CREATE FUNCTION unfinished() RETURNS int LANGUAGE plpgsql AS 'BEGIN RETURN 1 +; END';
    CREATE FUNCTION mistyped() RETURNS int LANGUAGE sql AS 'SELEC 1';
    CREATE FUNCTION counts(int) RETURNS bool LANGUAGE sql AS $$SELECT nextval('public.calls') > 0$$;
    CREATE DOMAIN counted AS int CHECK (counts(VALUE));
    CREATE FUNCTION with_constant() RETURNS int LANGUAGE sql AS $$SELECT lost('{1}'::counted[])$$;
"""
WORKING = [
    "SELECT json_build_object('id', id, 'n', 1 + 2), extract(year FROM at) FROM orders WHERE at > now() - interval '1 day' AND id IN (1, 2, 3)",
    "SELECT date '2020-01-01', timestamp with time zone '2020-01-01', count(1) FROM generate_series(1, 3)",
    "SELECT date_trunc('day', at) FROM orders GROUP BY date_trunc('day', at) LIMIT 5",
    "SET work_mem = '8MB'", "SET app.tenant = 'a'", "BEGIN; SAVEPOINT s; RELEASE s; COMMIT", "VACUUM orders",
    "INSERT INTO orders (id) VALUES (nextval('calls'))", "CREATE ROLE ann PASSWORD 'hush'",
]
FAILING = [
    "SELECT xpath('/a', doc), 1 + 2 FROM orders WHERE at > now() - interval '1 day'",
    "UPDATE orders SET note = xpath_exists('/a', doc), id = nextval('calls') + extract(day FROM now())",
    "SET trace_notify = off",
    "LOAD 'plpgsql'",
]


def lines(output, kind):
    return [line.removeprefix(kind + ": ") for line in output.splitlines() if line.startswith(kind + ": ")]


def places(output, kind, text):
    return sorted(found[1] for line in lines(output, kind) if (found := re.match(rf"line (\d+ of [\w.]+)\(.*\) {text}", line)))


def start_move(start_postgres, one_node, version, **settings):
    return Move(start_postgres(programs=postgres_18() if version == 18 else None, **settings), one_node)


@pytest.mark.parametrize("version", [15, pytest.param(18, marks=pytest.mark.long)])
def test_a_function_that_cannot_run_is_a_problem_unless_it_was_broken_before(start_postgres, one_node, version):
    move = start_move(start_postgres, one_node, version)
    move.source.run(TABLES + HARMLESS)
    output = move.run("check")
    assert places(output, "warning", "fails in the source too") == [
        "1 of public.mistyped", "1 of public.unfinished", "1 of public.with_constant", *(f"{n} of public.forgotten" for n in (3, 4, 5, 6))]
    assert places(output, "warning", "may fail") == ["7 of public.forgotten"]
    assert places(output, "warning", "was not checked") == ["7 of public.sound"]
    assert "lacks the extension pg_stat_statements" in output

    move.source.run(BREAKING)
    assert places(move.run("check", 3), "problem", "fails in Holdfast") == [
        "1 of public.stamp", "1 of public.tag", "1 of public.tidy", *(f"{n} of public.place_order" for n in (5, 6, 8))]
    assert len(places(move.run("check --skip-refused"), "warning", "fails in Holdfast")) == 6
    assert move.source.run("SELECT is_called FROM calls") == [(False,)]


@pytest.mark.long
@pytest.mark.parametrize("version", [15, 18])
def test_the_statements_of_the_application_are_prepared_and_none_runs(start_postgres, one_node, version):
    move = start_move(start_postgres, one_node, version, shared_preload_libraries="pg_stat_statements")
    move.source.run(TABLES + "CREATE EXTENSION pg_stat_statements")
    for statement in WORKING:
        move.source.run(statement)
    # The second check would find the queries of the first one, and those of its pg_dump.
    for _ in range(2):
        assert lines(move.run("check"), "warning") == []

    for statement in FAILING:
        move.source.run(statement)
    move.source.run("CREATE TEMP TABLE work (n int); INSERT INTO work VALUES (1)")
    move.source.run("CREATE RULE quiet AS ON DELETE TO orders DO INSTEAD NOTHING; DROP RULE quiet ON orders")
    before = move.source.rows("orders"), move.source.rows("calls")
    output = move.run("check", 3)
    assert sorted(line.split()[3] for line in lines(output, "problem")) == ["LOAD", "SELECT", "SET", "UPDATE"]
    assert "warning: Holdfast cannot prepare CREATE RULE quiet" in output and "neither server can prepare 1 statement " in output
    assert (move.source.rows("orders"), move.source.rows("calls")) == before


@pytest.mark.long
def test_a_missing_extension_is_named_with_its_alternative(postgres, one_node):
    move = Move(postgres, one_node)
    move.source.run("CREATE EXTENSION dblink; CREATE EXTENSION pg_stat_statements")
    output = move.run("check", 3)
    with pytest.raises(psycopg.errors.FeatureNotSupported) as error:
        one_node.run("CREATE EXTENSION dblink")
    assert error.value.diag.message_hint in lines(output, "problem")[0]
    assert "were not checked: pg_stat_statements must be loaded" in output


@pytest.mark.long
def test_privileges_on_a_missing_member_of_an_extension_are_left_out(start_postgres, start, certs):
    postgres = start_postgres(programs=postgres_18())
    node = start(certs=certs, flags=["--allowed-destinations", postgres.servers[0].sql_addr])
    move = Move(postgres, Database([node], "holdfast"))
    move.flags["--target"] = node.url("new_shop")
    move.source.run("""CREATE SCHEMA tools; CREATE EXTENSION pgcrypto SCHEMA tools; CREATE EXTENSION pg_stat_statements SCHEMA tools;
                       CREATE ROLE ann; GRANT ALL ON ALL ROUTINES IN SCHEMA tools TO ann; GRANT ALL ON ALL TABLES IN SCHEMA tools TO ann""")
    # Holdfast lacks its last argument.
    assert "left out GRANT ALL ON FUNCTION tools.pg_stat_statements_reset(" in move.run("check")


@pytest.mark.long
def test_a_database_with_pg_cron_moves_and_its_jobs_are_named(start_postgres, one_node):
    if not (program("initdb").parents[1] / "lib/pg_cron.so").exists():
        raise Missing("needs pg_cron: apt-get install postgresql-15-cron")
    move = start_move(start_postgres, one_node, 15, shared_preload_libraries="pg_cron", **{"cron.database_name": "shop"})
    move.source.run(TABLES + "CREATE EXTENSION pg_cron; SELECT cron.schedule('nightly', '0 3 1 1 *', $$SELECT 'hush'$$)")
    assert "job 1 of pg_cron (name 'nightly', role root, database shop, schedule '0 3 1 1 *') is not copied" in move.run("check")
    move.run("start")
    move.source.run("INSERT INTO orders (id) VALUES (1)")
    move.run("verify")
    move.run("finish --way-back")
    assert len(move.target.rows("orders")) == 1 and move.target.rows("cron.job") == []
    [(call,)] = move.source.run("SELECT format('SELECT cron.schedule(%L, %L, %L);', jobname, schedule, command) FROM cron.job")
    move.target.run(call)
    jobs = "(SELECT jobname::text, schedule, command FROM cron.job) j"
    assert move.target.rows(jobs) == move.source.rows(jobs)
    move.run("back")
