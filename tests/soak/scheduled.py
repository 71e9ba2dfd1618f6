"""Scheduled SQL: a job of pg_cron adds a row each second. It has a database of its own, which a restore changes."""

from chaos.verdict import some
from streams.database import Database

from .journal import Journal
from .tasks import NotYet

SETUP = """
    CREATE EXTENSION pg_cron; CREATE TABLE ticks (at timestamptz PRIMARY KEY DEFAULT now());
    SELECT cron.schedule('tick', '1 seconds', 'INSERT INTO ticks DEFAULT VALUES');
    SELECT cron.schedule('clean', '* * * * *', $$DELETE FROM ticks WHERE at < now() - interval '10 minutes'$$)"""
DATABASE = "scheduled"
RUNS_KEPT = 100


class Ticks:
    def __init__(self, database: Database, journal: Journal) -> None:
        self.journal = journal
        database.run(f"CREATE DATABASE {DATABASE}")
        database.run(f"SET CLUSTER SETTING cron.max_run_details = {RUNS_KEPT}")
        self.database = Database(database.servers, DATABASE)
        self.database.run(SETUP)
        self.newest: object = None

    def step(self) -> None:
        """Counts as progress only if the job has added a row since the last step."""
        doubled = self.database.run("SELECT date_trunc('second', at)::text FROM ticks GROUP BY 1 HAVING count(*) > 1")
        kept = self.database.run(f"SELECT jobid FROM cron.job_run_details GROUP BY 1 HAVING count(*) > {2 * RUNS_KEPT}")
        findings = some("seconds have two rows", [row[0] for row in doubled]) + some("jobs keep too many runs", [row[0] for row in kept])
        assert not findings, "; ".join(findings)
        newest = self.database.value("SELECT max(at) FROM ticks")
        if newest == self.newest:
            raise NotYet("the job has added no row")
        self.newest = newest
        self.journal.seen("scheduled SQL", f"the job has added a row at {newest}")

    def pause(self) -> None:
        self.database.run("SELECT cron.unschedule(jobid) FROM cron.job")
