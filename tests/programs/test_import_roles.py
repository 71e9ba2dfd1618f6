"""`holdfast import` of a script that has roles."""

import pytest

from harness import holdfast, psql

ORDINARY_ROOT = "CREATE ROLE root;\nALTER ROLE root WITH NOSUPERUSER INHERIT;\nCREATE TABLE t (a int);\n"


@pytest.mark.parametrize("use", ["GRANT root TO app GRANTED BY postgres;", 'ALTER TABLE t OWNER TO "root";'])
def test_an_ordinary_role_root_is_not_merged_into_the_superuser(database, tmp_path, use):
    script = tmp_path / "roles.sql"
    script.write_text(f"{ORDINARY_ROOT}{use}\n")
    status, output = holdfast("import", script, "--format", "postgres", "--url", database)
    assert status == 1 and "line 4: root is an ordinary role in the script" in output, output
    assert psql(database, "-c", "SELECT to_regclass('t') IS NULL") == "t\n"


def test_a_superuser_root_keeps_its_tables(database, tmp_path):
    script = tmp_path / "roles.sql"
    script.write_text(ORDINARY_ROOT.replace("NOSUPERUSER", "SUPERUSER") + "ALTER TABLE t OWNER TO root;\n")
    holdfast("import", script, "--format", "postgres", "--url", database)
    assert psql(database, "-c", "SELECT tableowner FROM pg_tables WHERE tablename = 't'") == "root\n"
