"""The tables that a consumer builds from a changefeed with the options `updated` and `resolved`."""

from collections import defaultdict
from decimal import Decimal
from typing import Any

Row = dict[str, Any]


class Mirror:
    """`tables` has the rows at the timestamp `resolved`, by topic and key. Only later messages are kept.

    A message below `resolved` counts as a repeat, so one that comes too late shows as a wrong row.
    With the option `diff`, `gaps` also names a version that is missing between two others.
    """

    def __init__(self) -> None:
        self.resolved = Decimal(0)
        self.tables: dict[str, dict[tuple[Any, ...], Row]] = defaultdict(dict)
        self.gaps: list[str] = []
        self._pending: dict[tuple[Decimal, str, tuple[Any, ...]], Row] = {}

    def receive(self, value: Row) -> None:
        """Takes the value of a message, which has `key` and `topic` as those of a webhook do."""
        if "resolved" in value:
            self._resolve(Decimal(value["resolved"]))
        elif (updated := Decimal(value["updated"])) > self.resolved:
            self._pending[updated, value["topic"], tuple(value["key"])] = value

    def _resolve(self, resolved: Decimal) -> None:
        self.resolved = max(self.resolved, resolved)
        for updated, topic, key in sorted(place for place in self._pending if place[0] <= resolved):
            value = self._pending.pop((updated, topic, key))
            last = self.tables[topic].pop(key, None)
            # The rows of a backfill have no `before`.
            if value.get("before") not in (None, last):
                self.gaps.append(f"{topic} {key} was {value['before']} before {updated}, but the feed had sent {last}")
            if value["after"] is not None:
                self.tables[topic][key] = value["after"]
