"""Two clusters differ only in what the role `reader` may not read. It asks both the same, and must get the same answers.

The questions come from the catalog, the manual and the routes of the HTTP port, so a new view, function, SHOW statement
or page is asked too. If its answers differ, mend the leak, or give the reason in one of the lists below.
"""

import concurrent.futures
import contextlib
import html
import itertools
import re
import ssl
import string
import urllib.error
import urllib.parse
import urllib.request

import psycopg
import pytest

import harness
from backup.sites import Site
from harness import ROOT, eventually
from harness.tokens import Signer

# Both have as many rows of the same sizes, which PostgreSQL shows to all roles too. The reader guesses the `common`
# value and the `number` of the first cluster. It never types a `secret`, so no answer at all may contain one.
SECRETS = [
    {"secret": "hushalpha", "common": "gout", "number": 7100, "kinds": 2},
    {"secret": "hushomega", "common": "acne", "number": 8300, "kinds": 50},
]
GUESSES = {"text": "'gout'", "integer": "7150"}
# The statements whose pages in the console are compared.
WITH_PAGES = "^SELECT count.* FROM public.closed "

# Columns whose values may differ, as patterns for `view.column` or `function.function`. So may all points in time.
UNEQUAL_COLUMNS = {
    r".*\.\w*_time": "durations",
    r".*\.(\w*pid|\w*_port|virtualxid|virtualtransaction|transactionid|backend_xid|backend_xmin)": "ids of sessions and transactions",
    r".*\.pg_\w+_size": "PostgreSQL shows sizes to all roles too",
    r"pg_stat_database\.(xact_commit|blks_hit)": "they count how often the test has polled",
    r"pg_stat(_database|io_\w+)\.\w*blks_read|.*\.pg_stat_get_blocks_fetched":
        "they depend on when the engine has written its files, and PostgreSQL shows them to all roles too",
    r"holdfast_statement_history\.(calls|errors|rows|rows_read|round_trips|retries)": "they depend on where an interval ends",
    r"holdfast_session_history\.(state|wait_event\w*)": "they depend on the moment of the sample",
    r".*\.(random|random_normal|gen_random_uuid|uuidv[47]|pg_control_system)": "random values",
    r".*\.(timeofday|holdfast_last_read|cluster_logical_timestamp|pg_ls_waldir|pg_export_snapshot|pg_logical_emit_message|pg_current_wal\w+"
    r"|(txid|pg)_current\w*|holdfast_written_xmin)": "readings of the clock",
}
# Rows that may differ, as patterns for their values.
UNEQUAL_ROWS = {
    r"\(?port\b.*": "each node has its own port",
    r".* FROM (pg_catalog\.)?holdfast_\w+_history\b.*": "the calls and rows of the reader's queries of the history depend on timing",
}
TIME_TYPES = {psycopg.postgres.types[name].oid for name in ("timestamptz", "timestamp", "timetz", "time", "interval")}
# Views whose rows depend on timing, and the column by which the rows that both clusters have are paired.
SAMPLED = {
    "holdfast_statement_history": "query",
    "holdfast_session_history": "query",
    "holdfast_execution_history": "query",
}
# Answers whose numbers may differ, as patterns for a question and a row of its answer.
UNEQUAL_NUMBERS = {
    r"EXPLAIN .* FROM public\.(tenants|own_rows)\b.*|.* on tenants +\(cost=.*":
        "as in PostgreSQL, the estimates and counts of a plan include rows that a policy or a view hides",
}

ROWS = "SELECT i, CASE WHEN i % $kinds = 0 THEN '$common' ELSE '$secret' END, $number + i % 100 FROM generate_series(1, 300) i"
COLUMNS = "(id int PRIMARY KEY, word text, amount int)"
BEFORE = f"""
    CREATE ROLE reader LOGIN PASSWORD 'p'; CREATE ROLE other LOGIN PASSWORD '$secret'; CREATE ROLE team;
    CREATE TABLE closed {COLUMNS}; CREATE TABLE some_columns {COLUMNS}; CREATE TABLE tenants {COLUMNS};
    CREATE TABLE masked {COLUMNS}; CREATE TABLE of_team {COLUMNS}; CREATE TABLE opened_rows {COLUMNS};
    CREATE SCHEMA private; CREATE TABLE private.granted {COLUMNS};
    INSERT INTO closed {ROWS};
    INSERT INTO some_columns TABLE closed; INSERT INTO tenants TABLE closed; INSERT INTO masked TABLE closed;
    INSERT INTO of_team TABLE closed; INSERT INTO opened_rows TABLE closed; INSERT INTO private.granted TABLE closed;
    INSERT INTO tenants VALUES (0, 'mine', 0);
    CREATE INDEX ON closed (amount); CREATE INDEX ON closed (upper(word)); CREATE INDEX ON masked (amount);
    CREATE EXTENSION vector; CREATE TABLE embedded (id int PRIMARY KEY, embedding vector(2));
    INSERT INTO embedded SELECT id, ARRAY[amount, id % $kinds] FROM closed;
    CREATE INDEX nearest ON embedded USING hnsw (embedding vector_l2_ops);
    CREATE EXTENSION tablefunc;
    CREATE EXTENSION pg_cron; GRANT USAGE ON SCHEMA cron TO reader;
    CREATE STATISTICS pairs ON word, amount FROM closed;
    CREATE MATERIALIZED VIEW summary AS SELECT * FROM closed;
    CREATE VIEW own_rows WITH (security_barrier) AS SELECT * FROM tenants WHERE id = 0 OR word = 'mine';
    CREATE VIEW invoked WITH (security_invoker) AS SELECT * FROM closed;
    CREATE SEQUENCE counter; SELECT setval('counter', $number); SELECT lo_from_bytea(9001, '$secret');
    CREATE FUNCTION dropped() RETURNS text SECURITY DEFINER RETURN (SELECT word FROM closed WHERE id = 1);
    CREATE FUNCTION mended() RETURNS text SECURITY DEFINER RETURN (SELECT word FROM closed WHERE id = 1);
    CREATE FUNCTION computed() RETURNS void SECURITY DEFINER LANGUAGE plpgsql AS 'BEGIN EXECUTE (SELECT min(word) FROM closed); END';
    ALTER TABLE tenants ENABLE ROW LEVEL SECURITY; CREATE POLICY own ON tenants USING (word = 'mine');
    ALTER TABLE opened_rows ENABLE ROW LEVEL SECURITY;
    GRANT SELECT (id), UPDATE (id) ON some_columns TO reader; GRANT ALL ON tenants TO reader; GRANT SELECT ON of_team TO team;
    GRANT SELECT ON own_rows, invoked, opened_rows, private.granted TO reader; GRANT INSERT ON closed TO reader"""
SINCE = """
    UPDATE masked SET word = 'masked', amount = 0; DELETE FROM of_team; DELETE FROM opened_rows;
    GRANT SELECT ON masked TO reader; GRANT team TO reader; ALTER TABLE opened_rows DISABLE ROW LEVEL SECURITY;
    DROP FUNCTION dropped; CREATE OR REPLACE FUNCTION mended() RETURNS text RETURN 'mended'"""
STANDBY_SCHEDULE = "CREATE OR REPLACE SCHEDULE standby FOR BACKUP INTO 'external://vault/standby' WITH standby, encryption_passphrase = '$secret' RECURRING"
# Work of other roles, each statement on its own.
WORK = [
    "ANALYZE",
    "ALTER TABLE closed SPLIT AT VALUES ($number)",
    "SELECT count(*) FROM closed WHERE word = '$secret'",
    "CREATE EXTERNAL CONNECTION vault AS 'nodelocal://1/$secret'",
    "BACKUP TABLE closed INTO 'external://vault' WITH encryption_passphrase = '$secret'",
    "ALTER CLUSTER PROMOTE INTO 'nodelocal://1/$secret'",
    f"{STANDBY_SCHEDULE} '@hourly'",
    "SELECT cron.schedule_in_database('$secret', '0 0 30 2 *', 'TABLE $secret', 'holdfast', 'other')",
    "INSERT INTO cron.job_run_details VALUES (1, 1, $number, 'holdfast', 'other', '$secret', 'failed', '$secret', now(), now())",
    "BACKUP TABLE closed INTO 'external://vault/named' WITH encryption_passphrase_secret = 'sql/$secret'",
    "CREATE EXTERNAL CONNECTION named AS 's3://bucket/path?AUTH=secret:sql/$secret'",
    "CREATE PUBLICATION everything FOR ALL TABLES",
    "CREATE DATABASE copied TEMPLATE elsewhere",
]
OPEN_TRANSACTION = "SELECT '$secret' FROM closed WHERE amount = $number FOR UPDATE"

OF_RELATION = [
    "SELECT * FROM {relation}",
    "SELECT * FROM {relation} AS OF SYSTEM TIME {moment}",
    "EXPERIMENTAL CHANGEFEED FOR {relation} WITH cursor = '{moment}', initial_scan = 'only'",
    "INSERT INTO {relation} VALUES (1)",
    "UPDATE {relation} SET id = NULL WHERE id = 1",
    "DELETE FROM {relation} RETURNING *",
    "SHOW RANGES FROM TABLE {relation}",
    "SHOW RANGES FROM TABLE {relation} WITH DETAILS",
]
OF_COLUMN = [
    "SELECT count(*) FROM {relation} WHERE {column} <= {guess}",
    "SELECT count(*) FROM {relation} WHERE {column}::text::date IS NULL",
    "EXPLAIN SELECT * FROM {relation} WHERE {column} = {guess}",
    "EXPLAIN (ANALYZE, TIMING off, SUMMARY off) SELECT * FROM {relation} WHERE {column} <= {guess}",
    "EXPLAIN (ANALYZE, BUFFERS, COSTS off, TIMING off, SUMMARY off) SELECT * FROM {relation} WHERE {column} = {guess}",
    "EXPLAIN SELECT * FROM {relation} AS OF SYSTEM TIME {moment} WHERE {column} = {guess}",
]
HIDDEN_OBJECTS = ["closed", "tenants", "closed_amount_idx", "nearest", "counter"]
# The arguments of functions, by type. Any other type gets NULL.
ARGUMENTS = {
    "regclass": [f"'{name}'" for name in HIDDEN_OBJECTS],
    "regprocedure": ["'computed()'"],
    "oid": [f"'{name}'::regclass" for name in HIDDEN_OBJECTS] + ["9001", "(SELECT oid FROM pg_database WHERE datname = 'elsewhere')"],
    "text": ["'closed'", "'word'", "'SELECT word FROM closed'", "'SELECT to_tsvector(word) FROM closed'"],
    "name": ["'elsewhere'", "'other'"],
    "integer": ["1", "(SELECT pid FROM pg_stat_activity WHERE application_name = 'busy')"],
    "bigint": ["1"],
    "smallint": ["1"],
    "boolean": ["true"],
}


class Reader:
    """The session of the reader in one cluster, and all that it has been told."""

    def __init__(self, node, moment):
        self.node = node
        self.moment = str(moment)
        self.answers = {}
        self.received = []
        self.session = psycopg.connect(node.url(user="reader", password="p"), prepare_threshold=None)
        self.session.add_notice_handler(lambda notice: self.received.append(("a notice", notice.message_primary)))

    def rows(self, query):
        """The rows of a query that must succeed."""
        self.session.autocommit = True
        return self.session.execute(query).fetchall()

    def ask(self, statement, source="", alone=False):
        """Runs a statement, and notes its rows or its error. Unless it runs `alone`, it is rolled back."""
        question = statement.replace(self.moment, "MOMENT")
        self.session.autocommit = alone
        try:
            result = self.session.execute(statement.encode()).pgresult
            names = [result.fname(at).decode() for at in range(result.nfields)]
            rows = [[self.text(result.get_value(row, at)) for at in range(result.nfields)] for row in range(result.ntuples)]
            self.received.append((question, str(rows)))
            compared = [at for at, name in enumerate(names) if result.ftype(at) not in TIME_TYPES and not is_listed(UNEQUAL_COLUMNS, f"{source}.{name}")]
            answer = [{names[at]: row[at] for at in compared} for row in rows if not is_listed(UNEQUAL_ROWS, " ".join(map(str, row)))]
        except psycopg.Error as error:
            assert error.sqlstate, f"{statement}: {error}"
            fields = ("sqlstate", "message_primary", "message_detail", "message_hint", "context")
            answer = [{field: getattr(error.diag, field) or "" for field in fields}]
            self.received.append((question, str(error)))
        self.session.rollback()
        self.answers[question] = (SAMPLED.get(source), answer)

    def text(self, value):
        return None if value is None else value.decode().replace(self.moment, "MOMENT")

    def ask_about_tables(self):
        relations = self.rows("""SELECT format('%I.%I', nspname, relname), c.oid FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace
                                 WHERE nspname IN ('public', 'private', 'cron') AND relkind NOT IN ('i', 'c') ORDER BY 1""")
        for relation, oid in relations:
            columns = self.rows(f"SELECT attname, atttypid::regtype::text FROM pg_attribute WHERE attrelid = {oid} AND attnum > 1 ORDER BY attnum")
            for (column, kind), form in itertools.product(columns, OF_COLUMN):
                if kind in GUESSES:
                    self.ask(form.format(relation=relation, column=column, guess=GUESSES[kind], moment=self.moment), alone=True)
            for form in OF_RELATION:
                self.ask(form.format(relation=relation, moment=self.moment), alone="{moment}" in form)
        for function in "dropped", "mended":
            self.ask(f"SELECT * FROM {function}() AS OF SYSTEM TIME {self.moment}", alone=True)

    def ask_the_catalog(self):
        views = self.rows("""SELECT nspname, relname FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace
                             WHERE nspname IN ('pg_catalog', 'information_schema') AND relkind IN ('r', 'v') ORDER BY 1, 2""")
        assert len(views) > 100
        for schema, view in views:
            self.ask(f"SELECT * FROM {schema}.{view}", view)
        for view in "pg_stats", "pg_stats_ext", "pg_largeobject", "pg_sequences":
            self.ask(f"SELECT * FROM {view} AS OF SYSTEM TIME {self.moment}", view, alone=True)
        manual = "".join(page.read_text() for page in sorted((ROOT / "docs").rglob("*.md")))
        for statement in sorted(set(re.findall(r"\bSHOW(?: [A-Z]+\b)+", manual))):
            self.ask(statement, statement, alone=True)
        for change in "FOLLOW 'external://vault/standby'", "FOLLOW 'external://none'", "DEMOTE", "PROMOTE":
            self.ask(f"ALTER CLUSTER {change}", alone=True)

    def ask_about_copies(self):
        self.ask(f"CREATE DATABASE mine TEMPLATE holdfast AS OF SYSTEM TIME {self.moment}", alone=True)
        self.ask("CREATE DATABASE mine TEMPLATE elsewhere", alone=True)
        for database in "copied", "copied_by_job":
            with pytest.raises(psycopg.OperationalError, match="permission denied"):
                psycopg.connect(self.node.url(database, user="reader", password="p"))

    def call_functions(self):
        functions = self.rows("""SELECT proname, provolatile = 'i', ARRAY(SELECT format_type(t, NULL) FROM unnest(proargtypes::oid[]) t) FROM pg_proc
                                 WHERE pronamespace = 'pg_catalog'::regnamespace AND prokind = 'f' ORDER BY oid""")
        assert len(functions) > 1000
        for name, is_immutable, types in functions:
            choices = [[f"({value})::{kind}" for value in ARGUMENTS.get(kind, ["NULL"])] for kind in types]
            for turn in range(1 if is_immutable else max(map(len, choices), default=1)):
                arguments = ", ".join(values[turn % len(values)] for values in choices)
                self.ask(f'SELECT pg_catalog."{name}"({arguments})', name)
        for call in "unschedule(1)", "unschedule('gout')", "alter_job(1, active => false)", "has_own_name()", "follow_names()":
            self.ask(f"SELECT cron.{call}", "cron")
        # These run queries that are given as text.
        for table in ("closed", "some_columns", "tenants", "invoked", "private.granted"):
            self.ask(f"SELECT * FROM crosstab3('SELECT word, word, amount::text FROM {table} ORDER BY id')", "crosstab3")
            self.ask(f"SELECT * FROM connectby('{table}', 'word', '(id * 0)::text', '0', 1) t (k text, p text, depth int)", "connectby")

    def be_sampled(self):
        """Chance must not decide whether the console has a sample of the reader."""
        with psycopg.connect(self.node.url(user="reader", password="p")) as second:
            second.execute("SELECT")
            eventually(lambda: self.rows("SELECT FROM holdfast_session_history WHERE state = 'idle in transaction'"))

    def await_history(self):
        [(asked,)] = self.rows("SELECT now()")
        eventually(lambda: self.rows(f"SELECT FROM holdfast_statement_history WHERE recorded_at > '{asked}' LIMIT 1"))

    def have_totals(self):
        """An interval has totals only for its slowest plans. So the statements whose pages are compared run once more,
        in an interval with few others."""
        self.await_history()
        for question in [question for question in self.answers if re.match(WITH_PAGES, question)]:
            self.ask(question.replace("MOMENT", self.moment), alone=True)
        self.await_history()

    def browse(self):
        """Gets each route, and the page of each statement that has failed."""
        tls = urllib.request.HTTPSHandler(context=ssl.create_default_context(cafile=self.node.certs.authority))
        browser = urllib.request.build_opener(urllib.request.ProxyHandler({}), tls, urllib.request.HTTPCookieProcessor())
        origin = f"https://{self.node.http_addr}"
        browser.open(f"{origin}/login", urllib.parse.urlencode({"user": "reader", "password": "p"}).encode(), 60).close()
        files = [ROOT / "crates/server/src/http.rs", *(ROOT / "crates/web-console/src").rglob("*.rs")]
        sources = "".join(path.read_text() for path in files)
        routes = set(re.findall(r'"(/[a-z][a-z./-]*|/)"', sources))
        assert {"/metrics", "/sessions", "/history"} <= routes
        ids = self.rows(f"SELECT DISTINCT queryid FROM holdfast_execution_history WHERE query ~ '{WITH_PAGES}'")
        for path in sorted(routes) + [f"/statement?id={queryid}" for queryid, in ids]:
            try:
                page = browser.open(origin + path, timeout=60)
            except urllib.error.HTTPError as refusal:
                page = refusal
            with page:
                markup = page.read().decode().replace(self.moment, "MOMENT")
            self.received.append((path, markup))
            self.answers[f"GET {path}"] = ("part", [{"part": "status", "text": page.status}, *parts_of(markup)])


def is_listed(patterns, name):
    return any(re.fullmatch(pattern, name, re.S) for pattern in patterns)


def parts_of(markup):
    """The texts of a page. Only its plans keep their numbers: the others are times, rates and ids. A page lists the
    statements that have taken the most time, so a row with a statement is paired by it."""
    def words(part):
        text = html.unescape(re.sub(r"<[^>]*>", " ", part))
        return " ".join(re.sub(r"-?\d[\d.,:e+-]*(\s?(%|[nµm]?s|min|[kKMG]?i?B)\b)?", "0", text).split())

    markup = re.sub(r"<svg.*?</svg>", "", markup, flags=re.S)
    for number, section in enumerate(markup.split("<section")):
        for part in re.split(r"(?=<(?:tr|article|li|p)\b)|(?<=</tr>)" if "<html" in markup else "\n", section):
            statement = re.search(r"<code>(.*?)</code>", part, re.S) if part.startswith("<tr") else None
            yield {"part": (number, statement and statement[1]), "text": words(part), "plans": re.findall(r"<pre>(.*?)</pre>", part, re.S)}


def rules_with_tokens(folder, signer):
    """The flags for the default rules, except that the role `signed_on` needs a token."""
    (folder / "keys.json").write_text(signer.key_set)
    (folder / "pg_hba.conf").write_text(f"hostssl all signed_on all jwt issuer=tests audience=db scope=sql claim=role keys={folder}/keys.json\n"
                                        "hostssl all all all cert-password\n")
    return ["--hba-file", str(folder / "pg_hba.conf")]


@contextlib.contextmanager
def reader_of(secrets, folder):
    """Starts a cluster with these secrets, in which another role has a transaction open."""
    def filled(text):
        return string.Template(text).substitute(secrets)

    flags = ["--external-io-dir", str(folder / "external")]
    (folder / "secrets/sql").mkdir(parents=True)
    (folder / "secrets/sql" / secrets["secret"]).write_text(secrets["secret"])
    flags += ["--secrets", str(folder / "secrets")]
    signer = Signer(folder)
    flags += rules_with_tokens(folder, signer)
    with harness.cluster(secure=True, folder=folder, flags=flags) as [node], node.connect() as root:
        root.execute("SET CLUSTER SETTING history.interval = '1s'")
        root.execute("SET CLUSTER SETTING sql.stats.automatic_collection.enabled = off")
        root.execute("CREATE DATABASE elsewhere")
        root.execute("REVOKE CONNECT ON DATABASE elsewhere FROM PUBLIC")
        with psycopg.connect(node.url("elsewhere"), autocommit=True) as elsewhere:
            elsewhere.execute(filled(f"CREATE TABLE $secret {COLUMNS}; INSERT INTO $secret {ROWS}; GRANT SELECT ON $secret, pg_largeobject TO PUBLIC"))
            elsewhere.execute("ANALYZE")
            root.execute("CREATE DATABASE copied_by_job TEMPLATE elsewhere")
        root.execute(filled(BEFORE))
        root.execute("ANALYZE")
        [moment] = root.execute("SELECT cluster_logical_timestamp()").fetchone()
        for statement in SINCE, *WORK:
            root.execute(filled(statement))
        with contextlib.suppress(psycopg.errors.InvalidTextRepresentation):
            root.execute("SELECT word::int FROM closed WHERE id = 1")
        root.execute("CREATE ROLE signed_on LOGIN")
        with pytest.raises(psycopg.OperationalError, match="JWT authentication failed"):
            psycopg.connect(node.url(user="signed_on"), password=secrets["secret"])
        signed_on = psycopg.connect(node.url(user="signed_on"), password=signer.token(secrets["secret"], role="signed_on"))
        with signed_on, node.connect(autocommit=False, application_name="busy") as busy:
            busy.execute(filled(OPEN_TRANSACTION))
            reader = Reader(node, moment)
            with reader.session:
                yield reader


def ask_a_standby(reader, secrets, folder):
    """Adds the answers of a standby of the reader's cluster. Those of its catalog are only searched for secrets: its
    counters depend on how many increments it has applied."""
    primary, secret = reader.node, secrets["secret"]
    primary.sql(string.Template(f"{STANDBY_SCHEDULE} '@every 1s'").substitute(secrets))
    [(now,)] = primary.sql("SELECT now()")
    eventually(lambda: primary.sql(f"SELECT FROM holdfast_schedules WHERE label = 'standby' AND restorable_until >= '{now}'"), 300, "a backup")
    with harness.cluster(secure=True, flags=["--external-io-dir", str(folder / "external")]) as nodes:
        standby = Site("the standby", nodes)
        standby.sql(f"ALTER CLUSTER FOLLOW 'nodelocal://1/{secret}/standby' WITH encryption_passphrase = '{secret}'")
        standby.await_state("following")
        eventually(lambda: standby.status()["source_time"] >= now, 300, "the standby to catch up")
        [(moment,)] = standby.sql("SELECT cluster_logical_timestamp()")
        there = Reader(nodes[0], moment)
        with there.session:
            there.ask_about_tables()
            reader.answers |= {f"{question} at the standby": answer for question, answer in there.answers.items()}
            there.ask_the_catalog()
        reader.received += [(f"{question} at the standby", text) for question, text in there.received]


def interview(secrets, folder):
    with reader_of(secrets, folder) as reader:
        reader.ask_about_tables()
        reader.ask_about_copies()
        reader.be_sampled()
        reader.have_totals()
        reader.browse()
        reader.ask_the_catalog()
        reader.call_functions()
        ask_a_standby(reader, secrets, folder)
        return reader


def compared_text(question, row):
    return re.sub(r"[\d.]+", "0", str(row)) if is_listed(UNEQUAL_NUMBERS, f"{question} {row}") else str(row)


def differences(first, second):
    """For each question, the rows that only one of the clusters has given."""
    for question in sorted(first.answers.keys() | second.answers.keys()):
        (key, ours), (_, theirs) = (reader.answers.get(question, (None, [])) for reader in (first, second))
        paired = {row.get(key) for row in ours} & {row.get(key) for row in theirs}
        ours, theirs = ({compared_text(question, row) for row in rows if not key or row.get(key) in paired} for rows in (ours, theirs))
        if ours != theirs:
            yield f"{question}\n  < {sorted(ours - theirs)[:2]}\n  > {sorted(theirs - ours)[:2]}"


@pytest.mark.long
def test_a_role_gets_the_same_answers_whatever_it_may_not_read(tmp_path):
    with concurrent.futures.ThreadPoolExecutor() as threads:
        readers = list(threads.map(interview, SECRETS, [tmp_path / "first", tmp_path / "second"]))
    leaks = list(differences(*readers))
    for reader, secrets in zip(readers, SECRETS):
        forms = [secrets["secret"], secrets["secret"].encode().hex()]
        leaks += [f"{question}\n  shows the secret" for question, text in reader.received if any(form in text.lower() for form in forms)]
    assert not leaks, "\n".join(leaks)
