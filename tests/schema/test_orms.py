"""Migrations of Django and Alembic beside the old version of their application, with the default settings."""

import os
import pathlib
import subprocess

import pytest

from applications.install import PyPI, install
from harness import holdfast
from schema.client import Session

FOLDER = pathlib.Path(__file__).parent
PACKAGES = PyPI(["django==5.2.20", "alembic==1.21.0", "sqlalchemy==2.1.11", "psycopg[binary]==3.3.11"])
TYPES = """SELECT table_name || '.' || column_name, data_type FROM information_schema.columns
    WHERE table_name IN ('shop_customer', 'shop_order')"""
CONSTRAINTS = "SELECT contype::text FROM pg_constraint WHERE conrelid = 'shop_order'::regclass AND convalidated ORDER BY 1"


def migrate(program, trio, urls):
    """Runs a program of `orms` through a node that leads nothing. Returns the columns and the constraints afterwards."""
    python = install("orms", PACKAGES) / "bin/python"
    env = {"PATH": os.environ["PATH"], "DATABASE_URL": urls[1], "PYTHONPATH": f"{FOLDER}:{FOLDER / 'orms'}", "PYTHONDONTWRITEBYTECODE": "1"}
    with Session(urls[2]) as session:
        done = subprocess.run([python, "-m", program], env=env, capture_output=True, text=True, timeout=540)
        assert done.returncode == 0, done.stdout + done.stderr
        assert "wait until this transaction ends" not in done.stdout
        outcomes = session.outcomes()
        assert len(outcomes) >= 3 and set(outcomes) == {"succeeded"}, session.jobs()
        status, said = holdfast("debug", "check", "--only", "indexes", "--rpc-addr", trio[0].rpc_addr, *trio[0].certs.flags)
        assert status == 0, said
        return dict(session.run(TYPES)), [kind for (kind,) in session.run(CONSTRAINTS)], session.indexes("shop_order")


@pytest.mark.long
@pytest.mark.timeout(900)
def test_django(trio, urls):
    types, constraints, indexes = migrate("django_shop", trio, urls)
    assert types["shop_customer.id"] == types["shop_order.customer_id"] == types["shop_order.payer_id"] == "bigint"
    assert constraints == ["c", "f", "f", "p", "u"] and "by_amount" in indexes


@pytest.mark.long
@pytest.mark.timeout(900)
def test_alembic(trio, urls):
    types, constraints, indexes = migrate("alembic_shop", trio, urls)
    assert (types["shop_order.id"], types["shop_order.token"]) == ("bigint", "uuid")
    assert (constraints, indexes) == (["f", "p"], ["by_customer"])
