"""Real applications move in while they run, and back. The command is killed once in each step."""

import contextlib
import re

import pytest

from applications.catalog import APPLICATIONS
from applications.install import install
from applications.libraries import migrate_sequelize
from applications.run import Run
from harness.postgres import postgres_18
from streams.move import Move

# How each creates its tables, how it runs, and the ids of what it has written.
USES = {
    "sequelize": (migrate_sequelize, ["node", "sequelize_steady.mjs"], "SELECT id FROM books"),
    "procrastinate": (lambda run: run.command("python", "procrastinate_steady.py", "migrate"), ["python", "procrastinate_steady.py"],
                      "SELECT job_id FROM procrastinate_events WHERE type = 'succeeded'"),
}


def written(run):
    return sorted(map(int, re.findall(r"(?m)^wrote (\d+)$", run.log.read_text())))


@contextlib.contextmanager
def running(run, command, database):
    """The application writes before, during and after the block. It never retries, so any error ends it."""

    def await_writes():
        before = len(written(run))
        run.wait("it had written", lambda: len(written(run)) >= before + 5)

    run.env["DATABASE_URL"] = database.url_at(database.servers[-1])
    try:
        with run.server(*command) as process:
            await_writes()
            yield
            await_writes()
            stop = run.write("stop", "")
            assert process.wait(120) == 0
            stop.unlink()
    finally:
        print(run.log.read_text()[-1500:])


@pytest.mark.long
@pytest.mark.parametrize("name, version", [("sequelize", 15), ("procrastinate", 18)])
def test_an_application_moves_in_and_back(start_postgres, three_nodes, tmp_path_factory, name, version):
    move = Move(start_postgres(programs=postgres_18() if version == 18 else None), three_nodes)
    assert int(move.source.value("SHOW server_version_num")) // 10000 == version
    migrate, command, ids = USES[name]
    run = Run(install(name, APPLICATIONS[name][0]), tmp_path_factory.mktemp(name), move.source.url)
    run.copy(command[1])
    migrate(run)

    def kill_and_repeat(step, text):
        move.kill(step, text)
        move.run(step)

    def assert_complete(database):
        assert sorted(found for (found,) in database.run(ids)) == written(run)

    with running(run, command, move.source):
        kill_and_repeat("check", "trying the roles")
        kill_and_repeat("start", "copied 0 of")
        kill_and_repeat("verify", "same ")
    kill_and_repeat("finish --way-back", "creating slot")
    assert_complete(move.target)
    with running(run, command, move.target):
        move.run("verify")
    kill_and_repeat("back", "waiting for the last change")
    move.run("verify")
    with running(run, command, move.source):
        assert move.leftovers() == []
    assert_complete(move.source)
