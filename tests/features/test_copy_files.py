"""COPY reads the files below --external-io-dir, and no others (docs/sql/loading.md)."""

import concurrent.futures

import psycopg
import pytest

from harness import eventually


@pytest.fixture
def files(tmp_path):
    folder = tmp_path / "files"
    folder.mkdir()
    return folder.resolve()


@pytest.fixture
def reader(start, files):
    node = start(flags=["--external-io-dir", str(files)])
    node.sql("CREATE TABLE t (id int PRIMARY KEY, name text)")
    return node


def refusal(session, statement):
    with pytest.raises(psycopg.Error) as raised:
        session.execute(statement)
    return raised.value


def test_a_file_is_loaded_whole_or_not_at_all(reader, files):
    # Its pieces end in the middle of lines and of characters.
    (files / "long.tsv").write_text("".join(f"{n}\t{'€' * 100_000}\n" for n in range(8)))
    (files / "short.csv").write_text("id,name\n10,ten\n11,\n12,twelve")
    (files / "wrong.tsv").write_text("20\ta\nx\tb\n")
    (files / "empty").touch()
    with reader.connect() as session:
        assert session.execute(f"COPY t FROM '{files}/long.tsv'").statusmessage == "COPY 8"
        assert session.execute("COPY t FROM 'short.csv' (FORMAT csv, HEADER) WHERE id > 10", prepare=True).statusmessage == "COPY 2"
        assert session.execute("COPY t FROM 'empty'").statusmessage == "COPY 0"
        assert refusal(session, "COPY t FROM 'wrong.tsv'").diag.context == 'COPY t, line 2, column id: "x"'
        assert refusal(session, "DELETE FROM t; COPY t FROM 'long.tsv'; COPY t FROM 'long.tsv'").sqlstate == "23505"
        rows = session.execute("SELECT id, length(name) FROM t ORDER BY id").fetchall()
        assert rows == [*((n, 100_000) for n in range(8)), (11, None), (12, 6)]


def test_other_files_are_refused(reader, files):
    outside = files.with_name("files-not")
    outside.write_text("1\tprivate\n")
    (files / "link").symlink_to(outside)
    with reader.connect() as session:
        for path in [outside, "../files-not", f"{files}/../files-not", "link"]:
            assert refusal(session, f"COPY t FROM '{path}'").sqlstate == "42501", path
        assert refusal(session, "COPY t FROM 'missing'").sqlstate == "58P01"
        for statement in ["COPY t TO 'out'", "COPY t FROM PROGRAM 'link'", "DO $$BEGIN COPY t FROM 'missing'; END$$"]:
            assert refusal(session, statement).sqlstate == "0A000", statement
        assert session.execute("TABLE t").fetchall() == []


def test_a_node_without_the_directory_reads_no_file(database):
    with psycopg.connect(database, autocommit=True) as session:
        assert refusal(session, "CREATE TABLE t (line text); COPY t FROM 'rows'").sqlstate == "55000"


def test_a_directory_with_the_key_of_the_store_is_not_read(start, files):
    key = files / "key"
    key.write_text("5a" * 32)
    key.chmod(0o600)
    node = start(flags=["--external-io-dir", str(files), f"--encryption-key-file={key}"])
    with node.connect() as session:
        assert refusal(session, "CREATE TABLE t (line text); COPY t FROM 'key'").sqlstate == "55000"


@pytest.mark.parametrize("own", ["audit-file", "audit-store", "audit-store above", "hba-file", "linked key"])
def test_a_directory_with_another_file_of_the_node_is_not_read(start, certs, files, tmp_path, own):
    # A superuser could read the audit log, the rules for logins, and a key that was only linked into --certs-dir.
    (files / "rows").write_text("hostssl all all all cert\n")
    (files / "audit").mkdir()
    if own == "linked key":
        (certs.folder / "node.key").rename(files / "node.key")
        (certs.folder / "node.key").symlink_to(files / "node.key")
    flags = {
        "audit-file": [f"--audit-file={files}/audit/records"],
        "audit-store": [f"--audit-store={files}/audit"],
        "audit-store above": [f"--audit-store={tmp_path}"],
        "hba-file": [f"--hba-file={files}/rows"],
    }
    node = start(certs=certs, flags=["--external-io-dir", str(files), *flags.get(own, [])])
    with node.connect() as session:
        assert refusal(session, "CREATE TABLE t (line text); COPY t FROM 'rows'").sqlstate == "55000"


@pytest.mark.parametrize("target", ["files/rows", "files", "elsewhere"])
def test_a_directory_with_a_linked_secret_is_not_read(start, files, tmp_path, target):
    (files / "rows").write_text("password\n")
    (tmp_path / "elsewhere").write_text("password\n")
    secrets = tmp_path / "secrets"
    (secrets / "sql").mkdir(parents=True)
    (secrets / "sql" / "cycle").symlink_to(secrets)
    (secrets / "sql" / "linked").symlink_to(tmp_path / target)
    node = start(flags=["--external-io-dir", str(files), f"--secrets={secrets}"])
    with node.connect() as session:
        session.execute("CREATE TABLE t (line text)")
        if target == "elsewhere":
            assert session.execute("COPY t FROM 'rows'").statusmessage == "COPY 1"
        else:
            assert refusal(session, "COPY t FROM 'rows'").sqlstate == "55000"


def test_a_file_that_changes_is_not_loaded(reader, files):
    (files / "rows").write_text("1\tone\n")
    with reader.connect() as session, reader.connect() as other, concurrent.futures.ThreadPoolExecutor() as pool:
        # The trigger runs after the first piece is read.
        other.execute("""CREATE FUNCTION pause() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN PERFORM pg_advisory_xact_lock(1); RETURN NULL; END';
                         CREATE TRIGGER pause BEFORE INSERT ON t EXECUTE FUNCTION pause()""")
        other.execute("SELECT pg_advisory_lock(1)")
        copy = pool.submit(refusal, session, "COPY t FROM 'rows'")
        eventually(lambda: other.execute("SELECT type, bytes_processed FROM pg_stat_progress_copy").fetchall() == [("FILE", 6)])
        (files / "rows").write_text("2\ttwo\n3\tthree\n")
        other.execute("SELECT pg_advisory_unlock(1)")
        assert copy.result().sqlstate == "55006"
        assert session.execute("TABLE t").fetchall() == []
