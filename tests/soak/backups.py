"""Continuous backup, and restores of it into a new cluster. The standby follows it too."""

import pathlib
import random
from decimal import Decimal

from harness import cluster
from streams.database import Database

from .digests import assert_equal, digests
from .tasks import NotYet

FULL_EVERY_SECONDS = 300
PASSPHRASE = "encryption_passphrase = 'soak'"
# The same folder, for a cluster of one node.
PLACE_OF_SINGLE_NODE = "nodelocal://1/backups"
SCHEDULE = f"""
    CREATE SCHEDULE continuous FOR BACKUP INTO '{{place}}' WITH revision_history, standby, {PASSPHRASE}
    RECURRING '@every 10s' FULL BACKUP '@every {FULL_EVERY_SECONDS}s' WITH SCHEDULE OPTIONS retention = '10 minutes'"""


class Backups:
    def __init__(self, database: Database, external: pathlib.Path) -> None:
        self.database, self.external = database, external
        self.place = f"nodelocal://{database.servers[0].id}/backups"
        database.run(SCHEDULE.format(place=self.place))

    def check_restore(self) -> None:
        """A moment inside of one of the last increments must come back exactly."""
        chains = self.database.servers[0].records(f"SHOW BACKUPS IN '{self.place}'")
        if not (chains := [chain for chain in chains if chain["increments"]]):
            raise NotYet("there is no increment")
        chain = max(chains, key=lambda chain: chain["moment"])
        moment = max(chain["first_moment"], Decimal(int(chain["moment"]) - random.randrange(20 * 10**9)))
        # Retention keeps this chain for ten more minutes at least, and garbage collection the moment.
        wanted = digests(self.database, moment)
        with cluster(1, binary=self.database.servers[0].binary, flags=[f"--external-io-dir={self.external}"]) as spare:
            spare[0].sql(f"RESTORE FROM '{chain['path']}' IN '{PLACE_OF_SINGLE_NODE}' AS OF SYSTEM TIME {moment} WITH {PASSPHRASE}")
            assert_equal(wanted, digests(Database(spare.nodes, "holdfast")))
