"""The thresholds of a binary, the variables that draw them, and their list."""

import json
import os
from collections.abc import Mapping
from typing import Any

from harness import holdfast

SEED = "HOLDFAST_TEST_THRESHOLD_SEED"
PINS = "HOLDFAST_TEST_THRESHOLDS"
# The pins that put all tables with a primary key into shards, and run even small joins, windows and groups there.
IN_SHARDS = "test.forced_shard_count=5,pushdown.colocated_join_rows=0,pushdown.colocated_stage_rows=0"
# The pins that give even tiny tables stripes and kernels.
TINY_STRIPES = "cache.stripe_rows=3,cache.stripe_scan_rows=1,range.short_scan_keys=1,pushdown.kernel_batch_rows=1"


def draw(seed: int, *pins: str) -> dict[str, str]:
    """The environment of a node that draws from this seed. Of two pins for one threshold, the later one counts."""
    return {SEED: str(seed), PINS: ",".join(filter(None, pins)), "HOLDFAST_TEST_DISPOSABLE_NODE": "1"}


def thresholds(env: Mapping[str, str]) -> list[dict[str, Any]]:
    """All thresholds in the order of their names, with the values that they have in this environment."""
    status, output = holdfast("debug", "thresholds", env={**os.environ, **env})
    if status:
        raise ValueError(output.strip())
    return json.loads(output)


def changed_values(env: Mapping[str, str]) -> dict[str, int]:
    return {entry["name"]: entry["value"] for entry in thresholds(env) if not entry["is_default"]}


def listing() -> str:
    """A line for each threshold. The cluster settings that no test draws have their own reference, and are left out."""
    listed = [entry for entry in thresholds({}) if entry["drawn"] or not entry["is_settable"]]
    rows = [("name", "default", "tests draw", "meaning")]
    rows += [(entry["name"], entry["default"], entry["drawn"] or "never", entry["description"]) for entry in listed]
    widths = [max(map(len, column)) for column in zip(*rows, strict=True)]
    return "\n".join("  ".join(map(str.ljust, row, widths)).rstrip() for row in rows)
