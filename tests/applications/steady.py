"""Applications that write until they are stopped, for tests that change the database under them."""

import contextlib
import pathlib
import re
from collections.abc import Callable, Iterator

from applications.catalog import APPLICATIONS
from applications.install import install
from applications.libraries import migrate_sequelize
from applications.run import Run, expect

# How each creates its tables, how it runs, and the ids of what it has written.
USES: dict[str, tuple[Callable[[Run], object], list[str], str]] = {
    "sequelize": (migrate_sequelize, ["node", "sequelize_steady.mjs"], "SELECT id FROM books"),
    "procrastinate": (lambda run: run.command("python", "procrastinate_steady.py", "migrate"), ["python", "procrastinate_steady.py"],
                      "SELECT job_id FROM procrastinate_events WHERE type = 'succeeded'"),
    # It migrates at each start.
    "pg-boss": (lambda _: None, ["node", "pg_boss_steady.mjs"], "SELECT (data->>'number')::int FROM pgboss.job WHERE name = 'mail' AND state = 'completed'"),
}


class Application:
    """One of `USES`, with its tables in the database of this URL."""

    def __init__(self, name: str, directory: pathlib.Path, url: str) -> None:
        migrate, self.command, self.ids = USES[name]
        self.run = Run(install(name, APPLICATIONS[name][0]), directory, url)
        self.run.copy(self.command[1])
        migrate(self.run)

    def written(self) -> list[int]:
        return sorted(map(int, re.findall(r"(?m)^wrote (\d+)$", self.run.log.read_text())))

    @contextlib.contextmanager
    def running(self, url: str) -> Iterator[None]:
        """It writes before, during and after the block. It never retries, so any error ends it."""
        run = self.run

        def await_writes() -> None:
            before = len(self.written())
            run.wait("it had written", lambda: len(self.written()) >= before + 5)

        run.env["DATABASE_URL"] = url
        try:
            with run.server(*self.command) as process:
                await_writes()
                yield
                await_writes()
                stop = run.write("stop", "")
                expect(process.wait(120), 0)
                stop.unlink()
        finally:
            print(run.log.read_text()[-1500:])
