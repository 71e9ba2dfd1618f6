"""A changefeed to a webhook. It follows tables whose size stays about the same, because their copy is in memory."""

from streams.database import Database
from streams.mirror import Mirror
from streams.sinks import Webhook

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
        self.mirror.check(self.database, TABLES)
        self.checked = self.mirror.resolved
