"""Fills the tables, and migrates them while clients place orders. It prints the notices of the migration."""

import os
import pathlib

import psycopg
import sqlalchemy as sa
from alembic import command
from alembic.config import Config
from load import load
from sqlalchemy.orm import DeclarativeBase, Mapped, Session, mapped_column

ROWS = 10_000


class Base(DeclarativeBase):
    """The models of the first revision: the load is the version that runs before a deployment."""


class Customer(Base):
    __tablename__ = "shop_customer"
    id: Mapped[int] = mapped_column(primary_key=True)
    spent: Mapped[int]


class Order(Base):
    __tablename__ = "shop_order"
    id: Mapped[int] = mapped_column(primary_key=True)
    customer_id: Mapped[int]
    amount: Mapped[int]


def connect() -> psycopg.Connection:
    # A prepared statement fails if a column of its result gets another type, as on PostgreSQL.
    connection = psycopg.connect(os.environ["DATABASE_URL"], prepare_threshold=None)
    connection.add_notice_handler(lambda notice: print(notice.message_primary, notice.message_detail))
    return connection


engine = sa.create_engine("postgresql+psycopg://", creator=connect)


def upgrade(revision: str) -> None:
    with engine.connect() as connection:
        config = Config(attributes={"connection": connection})
        config.set_main_option("script_location", str(pathlib.Path(__file__).parent))
        command.upgrade(config, revision)


def place_order(client: int, _: int) -> None:
    with Session(engine) as session, session.begin():
        customer, first = session.get_one(Customer, client + 1), session.get_one(Order, client + 1)
        first.amount += 1
        session.add(Order(customer_id=customer.id, amount=2))
        customer.spent += 3


upgrade("initial")
with engine.begin() as connection:
    connection.exec_driver_sql(f"INSERT INTO shop_customer (spent) SELECT 1 FROM generate_series(1, {ROWS})")
    connection.exec_driver_sql("INSERT INTO shop_order (customer_id, amount) SELECT id, 1 FROM shop_customer")
with load(2, place_order) as turns:
    upgrade("head")
with Session(engine) as session:
    assert session.scalar(sa.select(sa.func.count(Order.id))) == ROWS + sum(turns)
    assert session.scalar(sa.select(sa.func.sum(Order.amount))) == session.scalar(sa.select(sa.func.sum(Customer.spent))) == ROWS + 3 * sum(turns)
