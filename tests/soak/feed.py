"""A changefeed to a webhook. It follows tables whose size stays about the same, because their copy is in memory."""

import json
from collections.abc import Iterable

from chaos.verdict import some
from streams.database import Database
from streams.mirror import Mirror, Row
from streams.sinks import Webhook

from .digests import snapshot
from .tasks import NotYet

TABLES = ["public.accounts", "public.tokens", "tpcc.warehouse", "tpcc.district", "tpcc.new_order"]


class Feed:
    def __init__(self, database: Database, webhook: Webhook) -> None:
        self.database, self.webhook = database, webhook
        self.mirror = Mirror()
        self.checked = self.mirror.resolved
        database.run(f"""
            CREATE CHANGEFEED FOR {", ".join(TABLES)} INTO '{webhook.url}'
            WITH updated, diff, resolved = '3s', webhook_sink_config = '{{"Flush": {{"Frequency": "1s"}}}}'""")

    def check(self) -> None:
        """The messages give exactly the rows that the tables had at the last resolved timestamp."""
        for value in self.webhook.take_values():
            self.mirror.receive(value)
        if self.mirror.resolved == self.checked:
            raise NotYet("there is no new resolved timestamp")
        findings = some("versions are missing", self.mirror.gaps)
        with snapshot(self.database, self.mirror.resolved) as session:
            for table in TABLES:
                rows = [row for (row,) in session.execute(f"SELECT to_jsonb(t) FROM {table} t")]
                findings += differences(table, rows, self.mirror.tables[table.partition(".")[2]].values())
        self.checked = self.mirror.resolved
        self.mirror.gaps.clear()
        assert not findings, f"at {self.checked}: {'; '.join(findings)}"


def differences(table: str, stored: Iterable[Row], sent: Iterable[Row]) -> list[str]:
    wanted, found = ({json.dumps(row, sort_keys=True) for row in rows} for rows in (stored, sent))
    return some(f"rows of {table} were not sent", wanted - found) + some(f"rows were sent that {table} lacks", found - wanted)
