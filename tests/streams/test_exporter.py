"""Prometheus's postgres_exporter, with its default collectors."""

import contextlib
import shutil
import subprocess
import urllib.error

import psycopg
import pytest

from harness import HttpEndpoint, cache_dir, eventually, free_addr
from harness.postgres import program
from streams.bank import Bank
from streams.consumer import Consumer

NAME = "prometheus-postgres-exporter"


class Exporter(HttpEndpoint):
    def __init__(self, url, folder):
        cache = cache_dir()
        binary = shutil.which(NAME) or shutil.which(cache / NAME)
        assert binary, f"{NAME} is not installed: run `cargo xtask setup`"
        self.http_addr, self.log = free_addr(), folder / "exporter.log"
        with open(self.log, "wb") as log:
            self.process = subprocess.Popen([binary, f"--web.listen-address={self.http_addr}"], env={"DATA_SOURCE_NAME": url},
                                            cwd=folder, stdin=subprocess.DEVNULL, stdout=log, stderr=log)

    def listens(self):
        assert self.process.poll() is None, self.log.read_text()
        with contextlib.suppress(urllib.error.URLError):
            return self.get("/")

    def scrape(self):
        """The metrics of a scrape that had no error."""
        metrics = self.metrics()
        # It also looks for an optional file with settings.
        assert [line for line in self.log.read_text().splitlines() if "err=" in line and "loading config" not in line] == []
        assert (metrics["pg_up"], metrics["pg_exporter_last_scrape_error"]) == (1, 0)
        assert set(values(metrics, "pg_scrape_collector_success")) == {1}
        return metrics


def values(metrics, name, label=""):
    return [value for series, value in metrics.items() if series.partition("{")[0] == name and label in series]


@pytest.fixture
def exporter(one_node, tmp_path):
    exporter = Exporter(f"{one_node.url}&sslmode=disable", tmp_path)
    try:
        eventually(exporter.listens)
        yield exporter
    finally:
        exporter.process.kill()
        exporter.process.wait()


@pytest.mark.long
def test_scrapes_also_while_a_slot_streams(one_node, exporter, tmp_path):
    bank, own, slot = Bank(one_node), f'datname="{one_node.name}"', 'slot_name="watched"'
    metrics = exporter.scrape()
    assert values(metrics, "pg_settings_max_connections") == [int(one_node.value("SHOW max_connections"))]
    assert values(metrics, "pg_database_size_bytes", own) and values(metrics, "pg_stat_activity_count", own)

    one_node.run("SELECT pg_create_logical_replication_slot('watched', 'test_decoding')")
    assert values(exporter.scrape(), "pg_replication_slots_active", slot) == [0]
    command = [program("pg_recvlogical"), "-d", one_node.url, "--slot=watched", "--start", "--no-loop", "-s1", "-F1", "-f-"]
    with Consumer(command, tmp_path / "consumer.log") as consumer, bank.load(clients=1):
        assert consumer.line().startswith("BEGIN")

        def shows_lag():
            metrics = exporter.scrape()
            lags = values(metrics, "pg_replication_slots_pg_wal_lsn_diff", slot)
            lags += values(metrics, "pg_stat_replication_pg_wal_lsn_diff")
            return values(metrics, "pg_replication_slots_active", slot) == [1] and len(lags) == 2 and lags[0] >= 0

        eventually(shows_lag, 20)


@pytest.mark.long
def test_what_the_default_collectors_of_later_versions_call(one_node):
    [(segments, size)] = one_node.run("SELECT count(*), sum(size) FROM pg_ls_waldir() WHERE name ~ '^[0-9A-F]{24}$'")
    assert (segments, size) == (1, 0)
    assert one_node.run("""SELECT datname, relid::regclass::text, phase, param20
        FROM pg_stat_get_progress_info('VACUUM'::text) p(pid, datid, relid, phase) LEFT JOIN pg_database d ON d.oid = datid""") == []
    with pytest.raises(psycopg.errors.InvalidParameterValue):
        one_node.run("SELECT pg_stat_get_progress_info('other')")
    assert one_node.run("""SELECT pg_last_wal_receive_lsn(), pg_last_wal_replay_lsn(), pg_last_xact_replay_timestamp(),
        pg_current_wal_lsn() - '0/0' > 0""") == [(None, None, None, True)]
