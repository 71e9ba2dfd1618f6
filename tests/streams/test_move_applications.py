"""Real applications move in while they run, and back. The command is killed once in each step."""

import pytest

from applications.steady import Application
from harness.postgres import postgres_18
from streams.move import Move


@pytest.mark.long
@pytest.mark.parametrize("name, version", [("sequelize", 15), ("procrastinate", 18)])
def test_an_application_moves_in_and_back(start_postgres, three_nodes, tmp_path_factory, name, version):
    move = Move(start_postgres(programs=postgres_18() if version == 18 else None), three_nodes)
    assert int(move.source.value("SHOW server_version_num")) // 10000 == version
    application = Application(name, tmp_path_factory.mktemp(name), move.source.url)

    def running(database):
        return application.running(database.url_at(database.servers[-1]))

    def kill_and_repeat(step, text):
        move.kill(step, text)
        move.run(step)

    def assert_complete(database):
        assert sorted(found for (found,) in database.run(application.ids)) == application.written()

    with running(move.source):
        kill_and_repeat("check", "trying the roles")
        kill_and_repeat("start", "copied 0 of")
        kill_and_repeat("verify", "same ")
    kill_and_repeat("finish --way-back", "creating slot")
    assert_complete(move.target)
    with running(move.target):
        move.run("verify")
    kill_and_repeat("back", "waiting for the last change")
    move.run("verify")
    with running(move.source):
        assert move.leftovers() == []
    assert_complete(move.source)
