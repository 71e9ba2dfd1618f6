"""A program of ordinary style: it reads an object, decides, changes it, and knows nothing of retries."""

import random
import threading

import pytest
import sqlalchemy as sa
from sqlalchemy.orm import DeclarativeBase, Mapped, Session, mapped_column

# A client that is silent for 200 ms loses its turn. With many more threads, one waits that long for the lock of the interpreter.
WORKERS = 9
ROWS = 3
ROUNDS = 50


class Base(DeclarativeBase):
    pass


class Ticket(Base):
    __tablename__ = "ticket"
    id: Mapped[int] = mapped_column(primary_key=True, autoincrement=False)
    left: Mapped[int]
    sold: Mapped[int] = mapped_column(default=0)


@pytest.mark.long
def test_workers_are_told_of_no_conflict(database):
    engine = sa.create_engine(database.replace("postgres://", "postgresql+psycopg://"), pool_size=WORKERS)
    Base.metadata.create_all(engine)
    with Session(engine) as session, session.begin():
        session.add_all(Ticket(id=i, left=WORKERS * ROUNDS) for i in range(ROWS))
    errors = []

    def work(number):
        chance = random.Random(number)
        try:
            for _ in range(ROUNDS):
                with Session(engine) as session, session.begin():
                    ticket = session.get(Ticket, chance.randrange(ROWS))
                    if ticket.left > 0:
                        ticket.left -= 1
                        ticket.sold += 1
        except Exception as e:  # noqa: BLE001 - reported by the test
            errors.append(e)

    workers = [threading.Thread(target=work, args=(i,)) for i in range(WORKERS)]
    for worker in workers:
        worker.start()
    for worker in workers:
        worker.join()
    assert errors == [], f"{len(errors)} errors, the first: {errors[0]}"
    with Session(engine) as session:
        sold, left = session.execute(sa.select(sa.func.sum(Ticket.sold), sa.func.sum(Ticket.left))).one()
    assert (sold, left) == (WORKERS * ROUNDS, ROWS * WORKERS * ROUNDS - WORKERS * ROUNDS)
    engine.dispose()
