"""Each kind of schema change, with the tables that it needs. `test_kinds.py` runs them."""

import dataclasses

COLUMNS = "id int NOT NULL, a int, b text, c int, tags int[], doc jsonb, r int4range"


def new_rows(first: int, last: int) -> str:
    """`id`, `a` and `b` are unique, `c` is a key of `ref`, and the ranges do not overlap."""
    return f"""INSERT INTO t (id, a, b, c, tags, doc, r)
        SELECT i, i * 10, 'b' || i, i % 5 + 1, ARRAY[i % 3, i % 7], jsonb_build_object('k', i % 4), int4range(i * 10, i * 10 + 5)
        FROM generate_series({first}, {last}) i"""


def writes(turn: int) -> list[str]:
    """Changes that violate none of the new constraints. There are five turns, from 1."""
    return [
        new_rows(100 * turn, 100 * turn + 2),
        f"UPDATE t SET a = a + 1, b = b || 'x', tags = tags || 9, doc = '{{\"k\": 9}}' WHERE id IN ({turn}, {20 + turn})",
        # These two exchange their values of `a`.
        f"UPDATE t SET a = {400 + 20 * turn} - a WHERE id IN ({10 + turn}, {30 + turn})",
        f"UPDATE t SET id = {900 + turn} WHERE id = {5 + turn}",
        f"DELETE FROM t WHERE id = {15 + turn}",
        f"INSERT INTO ref VALUES ({20 + turn}, {20 + turn})",
        f"DELETE FROM ref WHERE id = {5 + turn}",
    ]


def tables(create: str, then: str = "") -> str:
    return f"""
        CREATE TABLE ref (id int PRIMARY KEY, code int UNIQUE);
        INSERT INTO ref SELECT i, i FROM generate_series(1, 10) i;
        {create}; {new_rows(1, 40)}; {then}"""


KEYED = f"CREATE TABLE t ({COLUMNS}, PRIMARY KEY (id))"
PARTS = f"""CREATE TABLE t ({COLUMNS}, PRIMARY KEY (id)) PARTITION BY RANGE (id);
    CREATE TABLE low PARTITION OF t FOR VALUES FROM (0) TO (20);
    CREATE TABLE high PARTITION OF t FOR VALUES FROM (20) TO (1000) PARTITION BY RANGE (id);
    CREATE TABLE middle PARTITION OF high FOR VALUES FROM (20) TO (200);
    CREATE TABLE rest PARTITION OF high DEFAULT"""
SEVERAL_INDEXES = "CREATE INDEX i ON t (a); CREATE UNIQUE INDEX ON t (b) INCLUDE (c); CREATE INDEX ON t USING gin (tags)"

PLAIN = tables(KEYED)
SPLIT = tables(KEYED, "ALTER TABLE t SPLIT AT VALUES (15), (30)")
INDEXED = tables(KEYED, SEVERAL_INDEXES)
NO_KEY = tables(f"CREATE TABLE t ({COLUMNS})", "CREATE INDEX i ON t (a)")
REFERENCING = tables(KEYED, "ALTER TABLE t ADD CONSTRAINT fk FOREIGN KEY (c) REFERENCES ref; CREATE INDEX ON t (c)")
DISTRIBUTE = "ALTER TABLE t SET (distribution_column = 'id', shard_count = 8)"
SHARDED = tables(KEYED, f"""{DISTRIBUTE}; ALTER TABLE ref SET (distribution_column = 'id', colocate_with = 't');
    CREATE INDEX ON t (c, id); ALTER TABLE t SPLIT AT VALUES (15), (30)""")
PARTITIONED = tables(PARTS)
PARENT = tables(KEYED, """CREATE TABLE child (own int) INHERITS (t);
    WITH moved AS (DELETE FROM ONLY t WHERE id > 20 RETURNING *) INSERT INTO child SELECT * FROM moved""")
UNATTACHED = tables(KEYED, f"""CREATE TABLE whole ({COLUMNS}, FOREIGN KEY (c) REFERENCES ref) PARTITION BY RANGE (id);
    CREATE INDEX ON whole (a)""")
ATTACH = "ALTER TABLE whole ATTACH PARTITION t FOR VALUES FROM (0) TO (1000)"
EXCLUDE = "ALTER TABLE t ADD CONSTRAINT k EXCLUDE USING gist (r WITH &&)"
FOREIGN_KEY = "ALTER TABLE t ADD CONSTRAINT k FOREIGN KEY (c) REFERENCES ref"


@dataclasses.dataclass
class Change:
    """A new column with the name `v` has other values in each run, and no value twice."""

    # Statements of one transaction, one on each line; at most four.
    text: str
    tables: str = PLAIN
    # A condition on `t` for which the index `i` is used afterwards.
    search: str | None = None
    has_job: bool = True
    # A build follows a statement whose lock on `t` cannot be suspended.
    keeps_lock: bool = False

    @property
    def statements(self) -> list[str]:
        return [line.strip() for line in self.text.strip().splitlines()]

    @property
    def ways(self) -> list[str]:
        """As a transaction of its own, or in a block."""
        alone = ["alone"] if len(self.statements) == 1 and self.has_job else []
        return alone if "CONCURRENTLY" in self.text or "REINDEX SCHEMA" in self.text else [*alone, "block"]


CHANGES = {
    "index": Change("CREATE INDEX i ON t (a)", SPLIT, "a = 211"),
    "concurrently": Change("CREATE INDEX CONCURRENTLY i ON t (a DESC NULLS LAST, b)", search="a = 310"),
    "unique_index": Change("CREATE UNIQUE INDEX i ON t (a) INCLUDE (b)", SPLIT, "a = 110"),
    "partial_index": Change("CREATE INDEX i ON t (upper(b)) WHERE a % 2 = 1", search="upper(b) = 'B1X' AND a % 2 = 1"),
    "hash": Change("CREATE INDEX i ON t USING hash (b)", search="b = 'b100'"),
    "gin": Change("CREATE INDEX i ON t USING gin (tags)", search="tags @> ARRAY[9]"),
    "gin_jsonb": Change("CREATE INDEX i ON t USING gin (doc jsonb_path_ops)", search="doc @> '{\"k\": 9}'"),
    "gist_and_brin": Change("""
        CREATE INDEX ON t USING gist (r)
        CREATE INDEX ON t USING brin (a)
        CREATE INDEX ON t USING spgist (b)"""),
    "reindex_index": Change("REINDEX INDEX i", INDEXED, "a = 211"),
    "reindex_table": Change("REINDEX TABLE CONCURRENTLY t", INDEXED, "a = 211"),
    "reindex_schema": Change("REINDEX SCHEMA s", INDEXED, "a = 211"),
    "primary_key": Change("ALTER TABLE t ADD PRIMARY KEY (a)", NO_KEY),
    "primary_key_from_index": Change("""
        CREATE UNIQUE INDEX u ON t (id)
        ALTER TABLE t ADD PRIMARY KEY USING INDEX u""", NO_KEY, "a = 211"),
    "deferrable_primary_key": Change("ALTER TABLE t ADD PRIMARY KEY (id) DEFERRABLE", NO_KEY, "a = 211"),
    "serial_primary_key": Change("ALTER TABLE t ADD v bigserial PRIMARY KEY", NO_KEY, "a = 211"),
    "distribute": Change(DISTRIBUTE, INDEXED, "a = 211"),
    "distribute_by_function": Change("SELECT create_distributed_table('t', 'id')", REFERENCING),
    "distribute_without_key": Change("ALTER TABLE t SET (distribution_column = 'a')", NO_KEY),
    "distribute_partitions": Change(DISTRIBUTE, PARTITIONED),
    "undistribute": Change("SELECT undistribute_table('t')", SHARDED),
    "shard_count": Change("ALTER TABLE t SET (shard_count = 3)", SHARDED),
    "index_in_shards": Change("CREATE UNIQUE INDEX i ON t (a, id)", SHARDED),
    "foreign_key_in_shards": Change(FOREIGN_KEY, SHARDED),
    "type_of_distribution_column": Change("ALTER TABLE t ALTER id TYPE float8", SHARDED),
    "drop_primary_key_in_shards": Change("ALTER TABLE t DROP CONSTRAINT t_pkey", SHARDED),
    "drop_primary_key": Change("ALTER TABLE t DROP CONSTRAINT t_pkey", INDEXED, "a = 211"),
    "drop_key_column": Change("ALTER TABLE t DROP id", INDEXED, "a = 211"),
    "other_primary_key": Change("ALTER TABLE t DROP CONSTRAINT t_pkey, ADD PRIMARY KEY (b, id)", INDEXED, "a = 211"),
    "unique": Change("ALTER TABLE t ADD CONSTRAINT i UNIQUE (a)", search="a = 110"),
    "deferrable_unique": Change("ALTER TABLE t ADD UNIQUE (a) DEFERRABLE INITIALLY DEFERRED"),
    "nulls_not_distinct": Change("ALTER TABLE t ADD UNIQUE NULLS NOT DISTINCT (a, c)"),
    "exclude": Change(EXCLUDE),
    "foreign_key": Change(FOREIGN_KEY),
    "foreign_key_to_unique": Change("ALTER TABLE t ADD FOREIGN KEY (c) REFERENCES ref (code) ON DELETE CASCADE"),
    "foreign_key_to_itself": Change("ALTER TABLE t ADD FOREIGN KEY (c) REFERENCES t"),
    "foreign_key_without_values": Change("ALTER TABLE t ADD other int REFERENCES ref", has_job=False),
    "foreign_key_with_default": Change("ALTER TABLE t ADD other int DEFAULT 2 REFERENCES ref"),
    "check": Change("ALTER TABLE t ADD CHECK (a > 0 AND b LIKE 'b%')"),
    "not_null": Change("ALTER TABLE t ALTER a SET NOT NULL"),
    "type": Change("ALTER TABLE t ALTER a TYPE numeric(10, 2) USING a / 4.0", INDEXED, "a = 52.75"),
    "type_of_key": Change("ALTER TABLE t ALTER id TYPE bigint", INDEXED, "a = 211"),
    "type_in_other_order": Change("ALTER TABLE t ALTER id TYPE int USING 2000 - id", SPLIT),
    "type_with_hidden_key": Change("ALTER TABLE t ALTER a TYPE bigint", NO_KEY, "a = 211"),
    "type_of_referenced_key": Change("ALTER TABLE ref ALTER id TYPE bigint", REFERENCING),
    "volatile_default": Change("ALTER TABLE t ADD v uuid NOT NULL UNIQUE DEFAULT gen_random_uuid()", INDEXED, "a = 211"),
    "serial": Change("ALTER TABLE t ADD v serial"),
    "identity": Change("ALTER TABLE t ADD v bigint GENERATED ALWAYS AS IDENTITY"),
    "generated": Change("ALTER TABLE t ADD twice int GENERATED ALWAYS AS (a * 2) STORED"),
    "no_work_on_rows": Change("""
        ALTER TABLE t ADD extra int NOT NULL DEFAULT 7, ALTER c SET DEFAULT 1
        ALTER TABLE t RENAME b TO label
        ALTER TABLE t DROP doc""", has_job=False),
    "several_actions": Change(
        "ALTER TABLE t DROP doc, ALTER a TYPE bigint, ADD v serial, ADD CONSTRAINT i UNIQUE (a), ALTER b SET NOT NULL, "
        "ADD CHECK (c > 0), ADD FOREIGN KEY (c) REFERENCES ref", search="a = 211"),
    "migration": Change("""
        ALTER TABLE t ADD v uuid NOT NULL DEFAULT gen_random_uuid()
        ALTER TABLE t ALTER id TYPE bigint
        CREATE UNIQUE INDEX ON t (v)
        CREATE TABLE migrations AS SELECT 42 AS version""", INDEXED, "a = 211"),
    "index_and_then_rewrite": Change("""
        CREATE UNIQUE INDEX i ON t (a)
        ALTER TABLE t ALTER a TYPE bigint USING a + 1
        ALTER TABLE t ADD CHECK (a > 10)""", search="a = 212", keeps_lock=True),
    "index_of_new_column": Change("""
        ALTER TABLE t ADD extra int DEFAULT 7
        CREATE INDEX i ON t (extra, a)
        ALTER TABLE t RENAME extra TO seven""", search="seven = 7 AND a = 211"),
    "both_sides_of_a_key": Change("""
        ALTER TABLE t DROP CONSTRAINT fk
        ALTER TABLE ref ALTER id TYPE bigint
        ALTER TABLE t ALTER c TYPE bigint
        ALTER TABLE t ADD CONSTRAINT fk FOREIGN KEY (c) REFERENCES ref""", REFERENCING),
    "key_to_new_index": Change("""
        CREATE UNIQUE INDEX ON ref (code, id)
        ALTER TABLE t ADD FOREIGN KEY (c, c2) REFERENCES ref (code, id)""", tables(KEYED, "ALTER TABLE t ADD c2 int GENERATED ALWAYS AS (c) STORED")),
    "validate_in_block": Change("""
        ALTER TABLE t ADD CONSTRAINT k CHECK (a > 0) NOT VALID
        CREATE INDEX ON t (a)
        ALTER TABLE t VALIDATE CONSTRAINT k""", keeps_lock=True),
    "built_and_dropped": Change("""
        CREATE INDEX gone ON t (b)
        DROP INDEX gone
        CREATE INDEX i ON t (a)
        ALTER TABLE ref RENAME code TO number""", search="a = 211"),
    "built_and_truncated": Change("""
        CREATE INDEX ON t (a)
        TRUNCATE t"""),
    "new_enum": Change("""
        CREATE TYPE size AS ENUM ('small', 'large')
        ALTER TABLE t ALTER c TYPE size USING (CASE WHEN c > 3 THEN 'large' ELSE 'small' END)::size
        CREATE INDEX i ON t (c, a)""", search="c = 'small' AND a = 211", keeps_lock=True),
    "new_domain": Change("""
        CREATE DOMAIN positive AS int NOT NULL DEFAULT 1 CHECK (VALUE > 0)
        ALTER TABLE t ALTER a TYPE positive
        ALTER TABLE t ADD amount positive""", keeps_lock=True),
    "new_collation": Change("""
        CREATE COLLATION caseless (provider = icu, locale = 'und-u-ks-level2', deterministic = false)
        ALTER TABLE t ALTER b TYPE text COLLATE caseless
        CREATE UNIQUE INDEX i ON t (b)""", search="b = 'B1X'", keeps_lock=True),
    "new_functions": Change("""
        CREATE FUNCTION half(n int) RETURNS int IMMUTABLE LANGUAGE plpgsql AS 'BEGIN RETURN n / 2; END'
        CREATE FUNCTION is_fine(n int) RETURNS bool IMMUTABLE LANGUAGE sql AS 'SELECT half(n) > 0'
        ALTER TABLE t ADD CHECK (is_fine(a)), ALTER a TYPE int USING half(a)
        CREATE INDEX i ON t (half(a))""", search="half(a) = 52", keeps_lock=True),
    "settings_of_the_session": Change("""
        SET LOCAL TimeZone = 'Asia/Tokyo'
        ALTER TABLE t ALTER b TYPE text USING to_timestamp(a)::text"""),
    "partitions_index": Change("CREATE UNIQUE INDEX ON t (id, a)", PARTITIONED),
    "partitions_reindex": Change("REINDEX TABLE CONCURRENTLY t", tables(PARTS, "CREATE INDEX ON t (a)")),
    "partitions_constraints": Change("ALTER TABLE t ADD CHECK (a > 0), ALTER b SET NOT NULL, ADD FOREIGN KEY (c) REFERENCES ref", PARTITIONED),
    "partitions_rewrite": Change("ALTER TABLE t ALTER a TYPE bigint, ADD v serial", tables(PARTS, "CREATE INDEX ON t (a)")),
    "partitions_referenced": Change("ALTER TABLE ref ADD FOREIGN KEY (code) REFERENCES t", tables(
        PARTS, "UPDATE ref SET code = NULL WHERE id > 5; CREATE FUNCTION no_code() RETURNS trigger LANGUAGE plpgsql AS "
        "'BEGIN NEW.code = NULL; RETURN NEW; END'; CREATE TRIGGER no_code BEFORE INSERT ON ref FOR EACH ROW EXECUTE FUNCTION no_code()")),
    "attach": Change(ATTACH, UNATTACHED),
    "parent_constraints": Change("ALTER TABLE t ADD CHECK (a > 0), ALTER b SET NOT NULL", PARENT),
    "parent_rewrite": Change("ALTER TABLE t ALTER a TYPE bigint, ADD v serial", PARENT),
}


@dataclasses.dataclass
class Violation:
    statement: str
    # A write that the old schema allows, and the new one does not.
    write: str
    code: str
    # A part of the error's detail that names the row.
    row: str
    tables: str = PLAIN


SAME_A = "UPDATE t SET a = 10 WHERE id = 37"
NO_A = "UPDATE t SET a = NULL WHERE id = 37"
VIOLATIONS = {
    "unique": Violation("CREATE UNIQUE INDEX k ON t (a)", SAME_A, "23505", "(a)=(10)"),
    "unique_across_shards": Violation("ALTER TABLE t ADD CONSTRAINT k UNIQUE (a)", SAME_A, "23505", "(a)=(10)", SHARDED),
    "referenced_row_in_shard_deleted": Violation(FOREIGN_KEY, "DELETE FROM ref WHERE id = 2", "23503", "(c)=(2)", SHARDED),
    "null_in_distribution_column": Violation("ALTER TABLE t SET (distribution_column = 'a')", NO_A, "23502", "(37, null, b37", NO_KEY),
    "unique_across_ranges": Violation("ALTER TABLE t ADD CONSTRAINT k UNIQUE (a)", SAME_A, "23505", "(a)=(10)", SPLIT),
    "deferrable_unique": Violation("ALTER TABLE t ADD CONSTRAINT k UNIQUE (a) DEFERRABLE", SAME_A, "23505", "(a)=(10)"),
    "nulls_not_distinct": Violation("ALTER TABLE t ADD UNIQUE NULLS NOT DISTINCT (a)", f"{NO_A} OR id = 1", "23505", "(a)=(null)"),
    "primary_key": Violation("ALTER TABLE t ADD PRIMARY KEY (a)", SAME_A, "23505", "(a)=(10)", NO_KEY),
    "null_in_primary_key": Violation("ALTER TABLE t ADD PRIMARY KEY (a)", NO_A, "23502", "(37, null, b37", NO_KEY),
    "exclude": Violation(EXCLUDE, "UPDATE t SET r = '[12,14)' WHERE id = 37", "23P01", "[12,14)"),
    "foreign_key": Violation(FOREIGN_KEY, "UPDATE t SET c = 77 WHERE id = 37", "23503", "(c)=(77)"),
    "referenced_row_deleted": Violation(FOREIGN_KEY, "DELETE FROM ref WHERE id = 2", "23503", "(c)=(2)"),
    "referenced_key_changed": Violation(FOREIGN_KEY, "UPDATE ref SET id = 77 WHERE id = 2", "23503", "(c)=(2)",
                                        tables(KEYED, "CREATE INDEX ON t (c)")),
    "many_referenced_rows_deleted": Violation(FOREIGN_KEY, "DELETE FROM ref WHERE id >= 5", "23503", "(c)=(5)"),
    "check": Violation("ALTER TABLE t ADD CONSTRAINT k CHECK (a > 0)", "UPDATE t SET a = -1 WHERE id = 37", "23514", "(37, -1, b37"),
    "not_null": Violation("ALTER TABLE t ALTER a SET NOT NULL", NO_A, "23502", "(37, null, b37"),
    "type": Violation("ALTER TABLE t ALTER a TYPE smallint", "UPDATE t SET a = 99999 WHERE id = 37", "22003", "(37, 99999, b37"),
    "type_makes_duplicates": Violation("ALTER TABLE t ALTER b TYPE text USING lower(b)", "UPDATE t SET b = 'B1' WHERE id = 37",
                                       "23505", "(b)=(b1)", INDEXED),
    "index_expression": Violation("CREATE INDEX ON t ((100 / a))", "UPDATE t SET a = 0 WHERE id = 37", "22012", "(37, 0, b37"),
    "partition_check": Violation("ALTER TABLE t ADD CONSTRAINT k CHECK (a > 0)", "UPDATE t SET a = -1 WHERE id = 37",
                                 "23514", "(37, -1, b37", PARTITIONED),
    "child_not_null": Violation("ALTER TABLE t ALTER a SET NOT NULL", NO_A, "23502", "(37, null, b37", PARENT),
    "attach": Violation(ATTACH, "UPDATE t SET id = 5000 WHERE id = 37", "23514", "(5000, 370, b37", UNATTACHED),
}
