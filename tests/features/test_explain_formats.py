"""The formats and options of EXPLAIN, read by the parsers that tools use."""

import json
from typing import Any
from xml.etree import ElementTree

import pytest
import yaml

from harness import psql

TABLE = "CREATE TABLE t (k int PRIMARY KEY, v text); INSERT INTO t VALUES (1, 'a'), (2, 'b')"
QUERY = """SELECT a.v, count(*) FROM t a JOIN t b USING (v) WHERE a.v <> E'<&> "x": #\\n' GROUP BY 1 ORDER BY 2"""


@pytest.fixture
def url(database: str) -> str:
    psql(database, "-c", TABLE)
    return database


def check_same(element: ElementTree.Element, value: Any) -> None:
    if isinstance(value, dict):
        assert [child.tag.partition("}")[2] for child in element] == [key.replace(" ", "-") for key in value]
        value = list(value.values())
    if isinstance(value, list):
        for child, item in zip(element, value, strict=True):
            check_same(child, item)
    else:
        text = element.text or ""
        assert (text if isinstance(value, str) else json.loads(text)) == value


def test_all_formats_hold_the_same_plan(url: str) -> None:
    def explain(form: str) -> str:
        return psql(url, "-c", "SET work_mem = '9MB'", "-c", f"EXPLAIN (VERBOSE, SETTINGS, FORMAT {form}) {QUERY}")

    plan = json.loads(explain("JSON"))
    assert plan[0]["Plan"]["Plans"] and plan[0]["Settings"]["work_mem"] == "9MB"
    assert yaml.safe_load(explain("YAML")) == plan
    check_same(ElementTree.fromstring(explain("XML")), plan)


def test_options(url: str) -> None:
    options = "ANALYZE, BUFFERS, WAL, MEMORY, TIMING OFF, SERIALIZE BINARY, FORMAT JSON"
    [run] = json.loads(psql(url, "-c", f"EXPLAIN ({options}) SELECT repeat(v, 5120) FROM t"))
    assert run["Plan"]["Actual Rows"] == 2
    assert run["Serialization"] == {"Output Volume": 11, "Format": "binary"}
    assert "$1" in psql(url, "-c", "EXPLAIN (GENERIC_PLAN) SELECT v FROM t WHERE k = $1")
    assert "Planning Time" in psql(url, "-c", "EXPLAIN (SUMMARY) TABLE t")
    for wrong in ["GENERIC_PLAN, ANALYZE", "SERIALIZE", "ANALYZE, SERIALIZE morse", "FORMAT morse"]:
        assert "22023" in psql(url, "-v", "VERBOSITY=sqlstate", "-c", f"EXPLAIN ({wrong}) TABLE t", check=False), wrong
