"""A subscription belongs to a superuser, but the code of a table runs as the table's owner."""

import pytest

from harness import eventually
from streams.subscription import await_copied

TABLES = """
CREATE TABLE public.t (id int PRIMARY KEY, writer text DEFAULT current_user);
CREATE TABLE public.seen (trigger text, role text);
CREATE FUNCTION public.note() RETURNS trigger LANGUAGE plpgsql
    AS 'BEGIN INSERT INTO public.seen VALUES (TG_NAME, current_user); RETURN NEW; END';
CREATE TRIGGER early BEFORE INSERT ON t FOR EACH ROW EXECUTE FUNCTION note();
CREATE CONSTRAINT TRIGGER late AFTER INSERT ON t INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION note();
CREATE TRIGGER emptied AFTER TRUNCATE ON t EXECUTE FUNCTION note();
ALTER TABLE t ENABLE ALWAYS TRIGGER early, ENABLE ALWAYS TRIGGER late, ENABLE ALWAYS TRIGGER emptied;
ALTER TABLE t OWNER TO tenant;
ALTER TABLE seen OWNER TO tenant
"""


@pytest.mark.long
def test_defaults_and_triggers_run_as_the_owner_of_the_table(one_node, postgres):
    [(database,)] = one_node.run("SELECT current_database()")
    one_node.run(f'CREATE ROLE tenant; ALTER DATABASE "{database}" SET enforce_privileges = on; {TABLES}')
    postgres.run("CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1); CREATE PUBLICATION p FOR TABLE t")
    one_node.run(f"CREATE SUBSCRIPTION s CONNECTION '{postgres.url}' PUBLICATION p")
    await_copied(one_node, 1)
    assert one_node.rows("t") == [(1, "tenant")]
    postgres.run("TRUNCATE t; INSERT INTO t VALUES (2)")
    eventually(lambda: one_node.rows("t") == [(2, "tenant")])
    assert set(one_node.rows("seen")) == {(trigger, "tenant") for trigger in ("early", "late", "emptied")}
    one_node.run("DROP SUBSCRIPTION s")
    one_node.run("DROP OWNED BY tenant; DROP ROLE tenant")


def test_the_name_of_a_subscription_cannot_forge_a_line_of_the_log(one_node, postgres):
    [node] = one_node.servers
    postgres.run("CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1); CREATE PUBLICATION p FOR TABLE t")
    # The row stops the copy, and the warning has the name.
    one_node.run("CREATE TABLE t (id int PRIMARY KEY CHECK (id > 1))")
    name = "s\nforged\r\x07\u2028é"
    one_node.run(f"CREATE SUBSCRIPTION \"{name}\" CONNECTION '{postgres.url}' PUBLICATION p WITH (slot_name = s)")
    eventually(lambda: "a subscription has met an error" in node.log.read_text())
    lines = [line for line in node.log.read_text().splitlines() if "forged" in line]
    assert lines and all(line[:4].isdigit() for line in lines), lines
    assert any(r"subscription=s\nforged\r\u0007\u2028é" in line for line in lines), lines
