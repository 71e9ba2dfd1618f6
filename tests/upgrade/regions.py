"""A database in three regions, with a table of each locality. Each node is a region, so each restart takes one away."""

from typing import Any

import psycopg

from regions.far_waits import REGIONS
from streams.database import Database

from .member import Member, wait
from .transfers import Client

DATABASE = "CREATE DATABASE shop PRIMARY REGION eu REGIONS us, asia SURVIVE REGION FAILURE"
SCHEMA = """
    CREATE TABLE plan (id int PRIMARY KEY, price int NOT NULL) LOCALITY GLOBAL;
    CREATE TABLE office (id int PRIMARY KEY, visits int NOT NULL) LOCALITY REGIONAL BY TABLE IN us;
    CREATE TABLE person (id int8 PRIMARY KEY, email text UNIQUE, plan int NOT NULL REFERENCES plan) LOCALITY REGIONAL BY ROW"""
ROWS = "INSERT INTO plan VALUES (1, 0); INSERT INTO office VALUES (1, 0)"
INSERT = "INSERT INTO person VALUES (%s, %s, 1)"


class Registrar(Client):
    """Adds people in the region of its node."""

    database, pause_seconds = "shop", 0.5

    def transact(self, connection: psycopg.Connection[Any]) -> None:
        self.next_id += 1
        connection.execute(INSERT, [self.next_id, f"{self.next_id}@example.org"])
        self.acknowledged.append(self.next_id)


class Regions:
    def __init__(self, database: Database, members: list[Member]) -> None:
        self.members = members
        self.shop = Database(database.servers, "shop")
        self.checks = 0
        database.run(DATABASE)
        self.shop.run(SCHEMA)
        self.shop.run(ROWS)
        self.clients = [Registrar(member, number) for number, member in enumerate(members)]
        for client in self.clients:
            client.start()

    def check(self, restarted: Member) -> None:
        counts = [len(client.acknowledged) for client in self.clients]
        wait("people in each region", lambda: all(len(client.acknowledged) > count for client, count in zip(self.clients, counts)))
        self.checks += 1
        with restarted.connect("shop") as session:
            session.execute("UPDATE plan SET price = price + 1; UPDATE office SET visits = visits + 1")
            for client in self.clients:
                try:
                    session.execute(INSERT, [-1, f"{client.acknowledged[-1]}@example.org"])
                except psycopg.errors.UniqueViolation:
                    continue
                raise AssertionError(f"node {restarted.node.number} has accepted the address of person {client.acknowledged[-1]} again")
        self._check_rows(is_complete=False)
        home = self.members[REGIONS.index("us")].node
        wait("the lease in the table's region",
             lambda: {row["leaseholder"] for row in home.records("SHOW RANGES FROM TABLE office", dbname="shop")} == {home.id})

    def finish(self) -> None:
        for client in self.clients:
            client.over.set()
            client.join()
        self._check_rows(is_complete=True)

    def _check_rows(self, is_complete: bool) -> None:
        errors = [error for client in self.clients for error in client.errors]
        assert not errors, errors
        wanted = {(id, region) for client, region in zip(self.clients, REGIONS) for id in list(client.acknowledged)}
        for member in self.members:
            with member.connect("shop") as session:
                assert session.execute("SELECT price, visits FROM plan, office").fetchall() == [(self.checks, self.checks)]
                # The sort reads all rows before it sends one, so the query can be retried.
                found = set(session.execute("SELECT id, crdb_region::text FROM person ORDER BY email || ''").fetchall())
            assert found == wanted if is_complete else found >= wanted, f"node {member.node.number}: {sorted(found ^ wanted)[:10]}"
