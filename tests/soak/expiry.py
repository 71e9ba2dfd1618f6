"""Row TTL: tokens that expire, of which some are renewed while the job may be deleting them."""

import itertools
import time
from collections.abc import Mapping

from chaos.verdict import some
from streams.database import Database

TABLE = "CREATE TABLE tokens (id bigint PRIMARY KEY, expires bigint NOT NULL)"
TTL = "ALTER TABLE tokens SET (ttl_expiration_expression = 'to_timestamp(expires)', ttl_job_cron = '@every 20s')"
BATCH, LIFETIME_SECONDS, OVERDUE_SECONDS_MAX = 20, 20, 120


class Tokens:
    def __init__(self, database: Database, patience: float) -> None:
        self.database, self.overdue_max = database, OVERDUE_SECONDS_MAX * patience
        self.turns = itertools.count()
        # The acknowledged expiry of each token that has not been seen to be gone, in Unix time.
        self.promised: dict[int, int] = {}
        database.run(f"{TABLE}; {TTL}")

    def step(self) -> None:
        turn, now = next(self.turns), int(time.time())
        expires = now + LIFETIME_SECONDS
        with self.database.connect(turn) as session:
            for statement in (f"INSERT INTO tokens SELECT {turn * BATCH} + i, {expires} FROM generate_series(1, {BATCH}) i",
                              f"UPDATE tokens SET expires = {expires} WHERE expires BETWEEN {now - 10} AND {now} AND random() < 0.2"):
                self.promised.update(session.execute(f"{statement} RETURNING id, expires").fetchall())
            stored = dict(session.execute("SELECT id, expires FROM tokens").fetchall())
        findings = of_tokens(self.promised, stored, time.time(), self.overdue_max)
        self.promised = stored
        assert not findings, "; ".join(findings)

    def pause(self) -> None:
        self.database.run("ALTER TABLE tokens SET (ttl_pause = true)")


def of_tokens(promised: Mapping[int, int], stored: Mapping[int, int], now: float, overdue_max: float) -> list[str]:
    """`stored` was read before `now`. A second is allowed for the clocks."""
    return (some("tokens are gone before their time", [token for token, expires in promised.items() if token not in stored and expires > now + 1])
            + some("renewals are lost", [token for token, expires in stored.items() if expires < promised.get(token, 0)])
            + some("expired tokens are still there", [token for token, expires in stored.items() if expires < now - overdue_max]))
