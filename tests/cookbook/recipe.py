"""Follows a page of docs/cookbook, and calls the functions that it defines from several clients."""

import contextlib
import functools
import io
import itertools
from concurrent.futures import ThreadPoolExecutor

import psycopg

from docs.manual import blocks
from harness import psql

CLIENTS = 4
# What `isolation_levels` is set to, and the level at which a transaction then runs.
LEVELS = {"serializable": "serializable", "postgresql": "read committed"}


def rows(url, query, *parameters):
    """Of the first statement, in a session of its own."""
    with psycopg.connect(url, autocommit=True) as db:
        cursor = db.execute(query, parameters or None)
        return cursor.fetchall() if cursor.description else []


def choose_level(url, setting):
    rows(url, f"ALTER DATABASE {url.rpartition('/')[2]} SET isolation_levels = '{setting}'")
    assert rows(url, "SHOW transaction_isolation") == [(LEVELS[setting],)]


def code(page):
    """The blocks of the index, which has the retry loop, and those of the page."""
    return [block for name in ("README", page) for block in blocks(f"cookbook/{name}.md") if block.language != "prose"]


class Recipe:
    """Runs a page in the database of DATABASE_URL. A block `text` is the output of the block before it.

    The names that the page defines become attributes.
    """

    def __init__(self, page, url):
        self.rows = functools.partial(rows, url)
        printed, compared = None, False
        for block in code(page):
            if block.language == "sql":
                printed = psql(url, stdin=block.text)
            elif block.language == "python":
                with contextlib.redirect_stdout(io.StringIO()) as output:
                    exec(compile("\n" * block.line + block.text, f"{page}.md", "exec"), vars(self))
                printed = output.getvalue()
            else:
                assert block.language == "text", f"{page}.md:{block.line}: the test does not understand this block"
                assert printed == block.text
                compared = True
        assert compared, "the page shows no output"

    @contextlib.contextmanager
    def breaking_connections(self):
        """Of seven transactions, one loses its connection before its commit, and one after it."""
        sound, turns = self.connect, itertools.count()

        @contextlib.contextmanager
        def connect():
            turn = next(turns) % 7
            with sound() as db:
                yield db
                if turn == 1:
                    raise psycopg.OperationalError("the COMMIT was lost")
            if turn == 4:
                raise psycopg.OperationalError("the answer was lost")

        self.connect = connect
        try:
            yield
        finally:
            self.connect = sound


def together(function, arguments):
    """The results of the calls, which several clients make."""
    with ThreadPoolExecutor(CLIENTS) as clients:
        return list(clients.map(function, arguments))
