"""The tables that a consumer builds from a changefeed with the options `updated` and `resolved`."""

import json
from collections import OrderedDict, defaultdict
from collections.abc import Iterable, Mapping
from decimal import Decimal
from typing import Any

from chaos.verdict import some

from .database import Database

Row = dict[str, Any]
Key = tuple[Any, ...]
# The timestamp, topic and key of a message.
Version = tuple[Decimal, str, Key]
# A feed repeats only what follows its last checkpoint, so older versions are forgotten.
REMEMBERED_VERSIONS = 100_000


class Mirror:
    """`tables` has the rows at the timestamp `resolved`, by topic and key.

    `gaps` names each version that first came after its resolved timestamp, and with the option `diff` each that was skipped.
    """

    def __init__(self) -> None:
        self.resolved = Decimal(0)
        self.tables: dict[str, dict[Key, Row]] = defaultdict(dict)
        self.gaps: list[str] = []
        self._pending: dict[Version, Row] = {}
        self._applied: OrderedDict[Version, None] = OrderedDict()

    def receive(self, value: Row) -> None:
        """Takes the value of a message, which has `key` and `topic` as those of a webhook do."""
        if "resolved" in value:
            self._resolve(Decimal(value["resolved"]))
            return
        version = Decimal(value["updated"]), value["topic"], tuple(value["key"])
        if version[0] > self.resolved:
            self._pending[version] = value
        elif version not in self._applied:
            self.gaps.append(f"{value} has first come after the resolved timestamp {self.resolved}")

    def check(self, database: Database, tables: Iterable[str]) -> None:
        """Fails for new gaps, and unless the tables had exactly these rows with these keys at the resolved timestamp."""
        findings = some("versions are missing", self.gaps)
        for table in tables:
            stored = [row for (row,) in database.run(f"SELECT to_jsonb(t) FROM {table} t AS OF SYSTEM TIME {self.resolved}")]
            columns = key_columns(database, table)
            by_key = {tuple(row[column] for column in columns): row for row in stored}
            findings += differences(table, by_key, self.tables[table.rpartition(".")[2]])
        self.gaps.clear()
        assert not findings, f"at {self.resolved}: {'; '.join(findings)}"

    def _resolve(self, resolved: Decimal) -> None:
        self.resolved = max(self.resolved, resolved)
        for updated, topic, key in sorted(place for place in self._pending if place[0] <= resolved):
            value = self._pending.pop((updated, topic, key))
            self._applied[updated, topic, key] = None
            if len(self._applied) > REMEMBERED_VERSIONS:
                self._applied.popitem(last=False)
            last = self.tables[topic].pop(key, None)
            # The rows of a backfill have no `before`.
            if value.get("before") not in (None, last):
                self.gaps.append(f"{topic} {key} was {value['before']} before {updated}, but the feed had sent {last}")
            if value["after"] is not None:
                self.tables[topic][key] = value["after"]


def key_columns(database: Database, table: str) -> list[str]:
    """The columns of the primary key, in its order."""
    return [name for (name,) in database.run(f"""
        SELECT attname FROM pg_constraint JOIN pg_attribute ON attrelid = conrelid AND attnum = ANY (conkey)
        WHERE conrelid = '{table}'::regclass AND contype = 'p' ORDER BY array_position(conkey, attnum)""")]


def differences(table: str, stored: Mapping[Key, Row], sent: Mapping[Key, Row]) -> list[str]:
    wanted, found = ({json.dumps(pair, sort_keys=True) for pair in rows.items()} for rows in (stored, sent))
    return some(f"rows of {table} were not sent", wanted - found) + some(f"rows were sent that {table} lacks", found - wanted)
