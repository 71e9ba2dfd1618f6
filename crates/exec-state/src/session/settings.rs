//! Settings for SET, SHOW and RESET, with PostgreSQL's names and defaults.
//!
//! The value of a setting comes from SET LOCAL, SET, the start-up packet, or the default, in this order. A rollback of
//! the transaction or to a savepoint restores the old values.

mod connection;
mod identity;
pub(crate) mod units;
mod without_effect;

use std::sync::Arc;

use base::Timestamp;
use base::map::{HashMap, HashSet};
use base::trace::TraceParent;
use base::version::Version;
use catalog::Compatibility;
use datum::builtin::tid::TidNumbers;
use datum::charset::Encoding;
use datum::error::sqlstate;
use datum::settings::{ByteaOutput, DateOrder, DateStyle, IntervalStyle};
use datum::{Error, FormatSettings, PlannerSettings, Result};
use parking_lot::Mutex;
use sql::statement::IsolationLevel;

use crate::basics::time::{from_decimal, to_decimal};
use crate::session::audit_classes::Classes;

pub use identity::{Identity, Role};

/// The valid values of a setting.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Kind {
    /// on or off.
    Bool,
    /// An integer within these bounds, without unit.
    Int(i64, i64),
    /// An integer number of milliseconds, at least this many, with an optional time unit.
    Millis(i64),
    /// An integer number of seconds, with an optional time unit.
    Seconds,
    /// A number of kilobytes, with an optional memory unit.
    Kilobytes,
    /// A number.
    Real,
    /// One of these words.
    Enum(&'static [&'static str]),
    /// Any text.
    Text,
    /// Settings with rules of their own: TimeZone, DateStyle, client_encoding, search_path …
    Special,
    /// Cannot be changed.
    Fixed,
}

/// A setting's definition.
#[derive(Debug)]
pub struct Definition {
    /// Its name in SHOW ALL.
    pub name: &'static str,
    /// The default value.
    pub default: &'static str,
    /// The valid values.
    pub kind: Kind,
    /// Changes are reported to the client (ParameterStatus).
    pub reported: bool,
    /// For SHOW ALL and pg_settings.
    pub description: &'static str,
    /// The unit in pg_settings, if the kind does not say it.
    unit: Option<&'static units::Units>,
    /// The first cluster version at which each node knows it. Only from then on may a value be stored.
    pub first_version: Version,
}

impl Definition {
    const fn in_unit(self, unit: &'static units::Units) -> Definition {
        Definition { unit: Some(unit), ..self }
    }

    /// Marks a setting that the last release lacks.
    const fn since(self, first_version: Version) -> Definition {
        Definition { first_version, ..self }
    }

    /// The unit of its number in pg_settings.
    pub(crate) fn unit(&self) -> Option<&'static units::Units> {
        self.unit.or(match self.kind {
            Kind::Millis(_) => Some(&units::TIME),
            Kind::Seconds => Some(&units::SECONDS),
            Kind::Kilobytes => Some(&units::MEMORY),
            _ => None,
        })
    }

    /// Its type in pg_settings, also if it is fixed or has rules of its own.
    pub(crate) fn shown_kind(&self) -> Kind {
        let whole = Kind::Int(self.default.parse::<i64>().unwrap_or(0).min(0), i32::MAX as i64);
        match (self.name, self.kind, self.default) {
            ("transaction_isolation", ..) => Kind::Enum(LEVELS),
            ("wal_level", ..) => Kind::Enum(&["minimal", "replica", "logical"]),
            ("archive_mode", ..) => Kind::Enum(&["always", "on", "off"]),
            ("io_method", ..) => Kind::Enum(&["sync", "worker"]),
            ("huge_pages", ..) => Kind::Enum(&["off", "on", "try"]),
            ("default_toast_compression", ..) => Kind::Enum(&["pglz", "lz4"]),
            ("array_nulls" | "standard_conforming_strings", ..) => Kind::Bool,
            ("autovacuum_vacuum_cost_delay", ..) => Kind::Real,
            ("server_version", ..) => Kind::Text,
            (_, Kind::Fixed | Kind::Text, _) if self.unit.is_some() => whole,
            (_, Kind::Fixed | Kind::Special, "on" | "off") => Kind::Bool,
            (_, Kind::Fixed, number) if number.parse::<i64>().is_ok() => whole,
            (_, Kind::Fixed, number) if number.parse::<f64>().is_ok() => Kind::Real,
            (_, kind, _) => kind,
        }
    }
}

const fn s(name: &'static str, default: &'static str, kind: Kind, description: &'static str) -> Definition {
    Definition {
        name,
        default,
        kind,
        reported: false,
        description,
        unit: None,
        first_version: Version::OLDEST,
    }
}

const fn r(name: &'static str, default: &'static str, kind: Kind, description: &'static str) -> Definition {
    Definition {
        name,
        default,
        kind,
        reported: true,
        description,
        unit: None,
        first_version: Version::OLDEST,
    }
}

/// The setting that says whether transactions run at the level that they ask for.
pub const ISOLATION_LEVELS: &str = "isolation_levels";
/// The setting that shows the session's token. [`Settings`] does not hold its value, so a
/// commit keeps the plans, and a rollback keeps the value.
pub const LAST_COMMIT: &str = "last_commit_timestamp";
/// The setting that lets a node that is cut off serve reads.
pub const CUT_OFF_MAX_STALENESS: &str = "cut_off_max_staleness";
/// The setting that has a causality token.
pub(crate) const READ_AFTER: &str = "read_after";
const DEFAULT_ISOLATION: &str = "default_transaction_isolation";
const LEVELS: &[&str] = &["serializable", "repeatable read", "read committed", "read uncommitted"];
const MESSAGE_LEVELS: &[&str] = &[
    "debug5", "debug4", "debug3", "debug2", "debug1", "log", "notice", "warning", "error", "fatal", "panic",
];

/// The settings by name, without those in [`without_effect`].
#[rustfmt::skip]
static DEFINITIONS: &[Definition] = &[
    s("allow_in_place_tablespaces", "off", Kind::Bool, "Accepted and ignored."),
    r("application_name", "", Kind::Text, "Sets the application name to be reported in statistics and logs."),
    s("audit_log", "none", Kind::Special, "Sets the classes of statements that are written to the audit log."),
    s("autovacuum", "on", Kind::Fixed, "Old versions are removed in the background."),
    s("autovacuum_analyze_scale_factor", "0.1", Kind::Fixed, "Shown for compatibility."),
    s("autovacuum_analyze_threshold", "50", Kind::Fixed, "Shown for compatibility."),
    s("autovacuum_freeze_max_age", "200000000", Kind::Fixed, "Shown for compatibility."),
    s("autovacuum_max_workers", "3", Kind::Fixed, "Shown for compatibility."),
    s("autovacuum_naptime", "1min", Kind::Fixed, "Shown for compatibility.").in_unit(&units::SECONDS),
    s("autovacuum_vacuum_scale_factor", "0.2", Kind::Fixed, "Shown for compatibility."),
    s("autovacuum_vacuum_threshold", "50", Kind::Fixed, "Shown for compatibility."),
    s("backslash_quote", "safe_encoding", Kind::Enum(&["safe_encoding", "on", "off"]), "Accepted and ignored."),
    s("block_size", "8192", Kind::Fixed, "Shows the size of a disk block."),
    s("bytea_output", "hex", Kind::Enum(&["hex", "escape"]), "Sets the output format for bytea."),
    s("change_stream_delay", "100ms", Kind::Millis(0), "Sets how far a replication stream stays behind the clock. A commit that takes longer has to move to a later timestamp."),
    s("check_function_bodies", "on", Kind::Bool, "CREATE FUNCTION and CREATE PROCEDURE check the body."),
    s("client_connection_check_interval", "10s", Kind::Millis(0), "Sets the time between checks for a lost client while a statement runs and much of the client's input is unread. Otherwise the loss is noticed at once."),
    r("client_encoding", "UTF8", Kind::Special, "Sets the client's character set encoding."),
    s("client_min_messages", "notice", Kind::Enum(MESSAGE_LEVELS), "Sets the message levels that are sent to the client."),
    s("commit_delay", "0", Kind::Int(0, 100_000), "Accepted and ignored."),
    s("commit_wait", "off", Kind::Bool, "Answers a COMMIT when the clocks of all nodes have passed it."),
    s("compatibility", "holdfast", Kind::Enum(&Compatibility::NAMES), "With postgresql-18, the session sees the version number, the system tables and the isolation levels of PostgreSQL 18."),
    s("constraint_exclusion", "partition", Kind::Enum(&["partition", "on", "off"]), "Accepted and ignored."),
    s("cpu_index_tuple_cost", "0.005", Kind::Real, "Accepted and ignored."),
    s("cpu_operator_cost", "0.0025", Kind::Real, "Accepted and ignored."),
    s("cpu_tuple_cost", "0.01", Kind::Real, "Accepted and ignored."),
    s("createrole_self_grant", "", Kind::Special, "Sets the options, set and inherit, with which a role that is no superuser becomes a member of the roles that it creates."),
    s("cursor_tuple_fraction", "0.1", Kind::Real, "Accepted and ignored."),
    s("cut_off_max_staleness", "0", Kind::Millis(0), "Lets a node that is cut off answer reads from a snapshot of at most this age, with a warning. 0 turns this off.").since(Version::RELEASE_0_6),
    s("data_directory_mode", "0700", Kind::Fixed, "Shown for compatibility."),
    r("DateStyle", "ISO, MDY", Kind::Special, "Sets the display format for date and time values."),
    s("deadlock_timeout", "1s", Kind::Millis(1), "Sets the time to wait on a lock before checking for deadlock."),
    s("default_statistics_target", "100", Kind::Int(1, 10_000), "Accepted and ignored."),
    s("default_table_access_method", "heap", Kind::Text, "Accepted and ignored."),
    s("default_tablespace", "", Kind::Text, "Accepted and ignored."),
    s("default_text_search_config", "pg_catalog.english", Kind::Text, "Sets default text search configuration."),
    s("default_toast_compression", "pglz", Kind::Text, "Accepted and ignored."),
    s("default_transaction_deferrable", "off", Kind::Bool, "Sets the default deferrable status of new transactions."),
    s("default_transaction_isolation", "serializable", Kind::Enum(LEVELS), "Sets the transaction isolation level of each new transaction."),
    r("default_transaction_read_only", "off", Kind::Bool, "Sets the default read-only status of new transactions."),
    s("default_transaction_use_follower_reads", "off", Kind::Bool, "Lets new transactions read slightly in the past, so that any replica can serve them."),
    s("effective_cache_size", "4GB", Kind::Text, "Accepted and ignored.").in_unit(&units::BLOCKS),
    s("effective_io_concurrency", "1", Kind::Int(0, 1000), "Accepted and ignored."),
    s("enable_async_append", "on", Kind::Bool, "Accepted and ignored."),
    s("enable_bitmapscan", "on", Kind::Bool, "Lets the optimiser search inverted indexes and combine indexes."),
    s("enable_gathermerge", "on", Kind::Bool, "Accepted and ignored."),
    s("enable_hashagg", "on", Kind::Bool, "Lets the optimiser group rows with a hash table."),
    s("enable_hashjoin", "on", Kind::Bool, "Lets the optimiser use hash joins."),
    s("enable_incremental_sort", "on", Kind::Bool, "Lets the optimiser sort rows that are sorted by their first keys already."),
    s("enable_indexonlyscan", "on", Kind::Bool, "Lets the optimiser answer from an index without fetching the rows."),
    s("enable_indexscan", "on", Kind::Bool, "Lets the optimiser use index scans."),
    s("enable_material", "on", Kind::Bool, "Accepted and ignored."),
    s("enable_memoize", "on", Kind::Bool, "Accepted and ignored."),
    s("enable_mergejoin", "on", Kind::Bool, "Accepted and ignored."),
    s("enable_nestloop", "on", Kind::Bool, "Lets the optimiser use nested loops and lookup joins."),
    s("enable_parallel_append", "on", Kind::Bool, "Accepted and ignored."),
    s("enable_parallel_hash", "on", Kind::Bool, "Lets hash joins, and filters of their keys, run in the scans of large tables."),
    s("enable_partition_pruning", "on", Kind::Bool, "Lets the optimiser leave out partitions that cannot have matching rows."),
    s("enable_partitionwise_aggregate", "off", Kind::Bool, "Accepted and ignored."),
    s("enable_partitionwise_join", "off", Kind::Bool, "Accepted and ignored."),
    s("enable_seqscan", "on", Kind::Bool, "Lets the optimiser scan whole tables."),
    s("enable_sort", "on", Kind::Bool, "Lets the optimiser sort rows that an index could give in order."),
    s("enable_tidscan", "on", Kind::Bool, "Accepted and ignored."),
    s("enforce_home_region", "off", Kind::Bool, "Refuses statements that need rows in another region."),
    s("enforce_privileges", "off", Kind::Bool, "Checks privileges on an insecure node. A secure node always checks them."),
    s("escape_string_warning", "on", Kind::Bool, "Accepted and ignored."),
    s("event_triggers", "on", Kind::Bool, "Lets event triggers fire."),
    s("extra_float_digits", "1", Kind::Int(-15, 3), "Sets the number of digits displayed for floating-point values."),
    s("force_parallel_mode", "off", Kind::Enum(&["off", "on", "regress"]), "Accepted and ignored."),
    s("from_collapse_limit", "8", Kind::Int(1, i32::MAX as i64), "With 1, the tables of a view or a subquery are joined among themselves first. Other values set no limit."),
    s("fsync", "on", Kind::Fixed, "Commits are durable."),
    s("full_page_writes", "on", Kind::Fixed, "Commits are durable."),
    s("geqo", "on", Kind::Bool, "Accepted and ignored."),
    s("geqo_threshold", "12", Kind::Int(2, i32::MAX as i64), "Accepted and ignored."),
    s("gin_pending_list_limit", "4MB", Kind::Kilobytes, "Accepted and ignored."),
    s("hash_mem_multiplier", "2", Kind::Real, "Accepted and ignored."),
    s("hnsw.ef_search", "40", Kind::Int(1, 1000), "Scales the work of a search in an hnsw index. A greater value finds more of the nearest rows."),
    s("idempotency_key_ttl", "1d", Kind::Millis(1000), "Sets how long a key of holdfast_once or holdfast_outcome is kept."),
    s("idle_in_transaction_session_timeout", "0", Kind::Millis(0), "Sets the maximum allowed idle time between queries, when in a transaction."),
    s("idle_replication_slot_timeout", "1d", Kind::Millis(1), "Sets the time after which a replication slot expires that has not advanced."),
    s("idle_session_timeout", "0", Kind::Millis(0), "Sets the maximum allowed idle time between queries, when not in a transaction."),
    r("in_hot_standby", "off", Kind::Fixed, "Shows whether hot standby is currently active."),
    r("integer_datetimes", "on", Kind::Fixed, "Shows whether datetimes are integer based."),
    r("IntervalStyle", "postgres", Kind::Enum(&["postgres", "postgres_verbose", "sql_standard", "iso_8601"]), "Sets the display format for interval values."),
    r("is_superuser", "on", Kind::Fixed, "Shows whether the current user is a superuser."),
    s("isolation_levels", "serializable", Kind::Enum(&["serializable", "postgresql"]), "Whether all transactions run as SERIALIZABLE, or at PostgreSQL's levels with READ COMMITTED as the default."),
    s("ivfflat.probes", "1", Kind::Int(1, 32768), "Above 10, scales the work of a search in an ivfflat index. With as many probes as the index has lists, the search is exact."),
    s("jit", "off", Kind::Bool, "Accepted and ignored."),
    s("jit_above_cost", "100000", Kind::Real, "Accepted and ignored."),
    s("jit_inline_above_cost", "500000", Kind::Real, "Accepted and ignored."),
    s("jit_optimize_above_cost", "500000", Kind::Real, "Accepted and ignored."),
    s("join_collapse_limit", "8", Kind::Int(1, i32::MAX as i64), "With 1, explicit joins run in the order of the text. Other values set no limit."),
    s("last_commit_timestamp", "", Kind::Fixed, "Shows the timestamp of the session's last commit that has written something, as a token for read_after."),
    s("lc_collate", "C", Kind::Fixed, "Shows the collation order locale."),
    s("lc_ctype", "C", Kind::Fixed, "Shows the character classification and case conversion locale."),
    s("lc_messages", "C", Kind::Text, "Accepted and ignored."),
    s("lc_monetary", "C", Kind::Text, "Accepted and ignored."),
    s("lc_numeric", "C", Kind::Text, "Accepted and ignored."),
    s("lc_time", "C", Kind::Text, "Accepted and ignored."),
    s("listen_addresses", "localhost", Kind::Fixed, "Sets the host name or IP address(es) to listen to."),
    s("lo_compat_privileges", "off", Kind::Bool, "Turns off the checks of privileges on large objects."),
    s("lock_timeout", "0", Kind::Millis(0), "Sets the maximum allowed duration of any wait for a lock."),
    s("log_lock_waits", "on", Kind::Bool, "Logs waits for locks that last longer than deadlock_timeout."),
    s("log_min_duration_statement", "-1", Kind::Millis(-1), "Sets the minimum execution time above which all statements will be logged."),
    s("log_min_error_statement", "error", Kind::Enum(MESSAGE_LEVELS), "Causes all statements generating error at or above this level to be logged."),
    s("log_min_messages", "warning", Kind::Enum(MESSAGE_LEVELS), "Accepted and ignored."),
    s("log_statement", "none", Kind::Enum(&["none", "ddl", "mod", "all"]), "Accepted and ignored."),
    s("logical_decoding_work_mem", "64MB", Kind::Kilobytes, "Accepted and ignored."),
    s("maintenance_io_concurrency", "10", Kind::Int(0, 1000), "Accepted and ignored."),
    s("maintenance_work_mem", "64MB", Kind::Kilobytes, "Accepted and ignored."),
    s("max_connections", "10000", Kind::Fixed, "Sets the maximum number of concurrent connections."),
    s("max_identifier_length", "63", Kind::Fixed, "Shows the maximum identifier length."),
    s("max_index_keys", "32", Kind::Fixed, "Shows the maximum number of index keys."),
    s("max_locks_per_transaction", "64", Kind::Fixed, "Shown for compatibility."),
    s("max_parallel_maintenance_workers", "2", Kind::Int(0, 1024), "Accepted and ignored."),
    s("max_parallel_workers", "8", Kind::Int(0, 1024), "Accepted and ignored."),
    s("max_parallel_workers_per_gather", "2", Kind::Int(0, 1024), "With 0, a leaseholder uses one thread for a scan. Other values make no difference."),
    s("max_prepared_transactions", "0", Kind::Fixed, "Two-phase commit by clients is not supported."),
    s("max_replication_slots", "1000", Kind::Fixed, "Shows the maximum number of replication slots in the cluster."),
    s("max_slot_wal_keep_size", "-1", Kind::Fixed, "The history of a replication slot is limited by time, not by size.").in_unit(&units::MEGABYTES),
    s("max_wal_senders", "1000", Kind::Fixed, "Each replication slot can have one stream."),
    s("max_worker_processes", "8", Kind::Fixed, "Shown for compatibility."),
    s("min_parallel_index_scan_size", "512kB", Kind::Text, "Accepted and ignored.").in_unit(&units::BLOCKS),
    s("min_parallel_table_scan_size", "8MB", Kind::Text, "Accepted and ignored.").in_unit(&units::BLOCKS),
    s("mistyped_columns", "", Kind::Text, "Names columns and their previous types, to repair rows that cannot be read (XX001)."),
    s("parallel_leader_participation", "on", Kind::Bool, "Accepted and ignored."),
    s("parallel_setup_cost", "1000", Kind::Real, "Accepted and ignored."),
    s("parallel_tuple_cost", "0.1", Kind::Real, "Accepted and ignored."),
    s("password_encryption", "scram-sha-256", Kind::Enum(&["scram-sha-256"]), "Chooses the algorithm for encrypting passwords."),
    s("pg_trgm.similarity_threshold", "0.3", Kind::Real, "Sets the threshold used by the % operator."),
    s("pg_trgm.strict_word_similarity_threshold", "0.5", Kind::Real, "Sets the threshold used by the <<% operator."),
    s("pg_trgm.word_similarity_threshold", "0.6", Kind::Real, "Sets the threshold used by the <% operator."),
    s("plan_cache_mode", "auto", Kind::Enum(&["auto", "force_generic_plan", "force_custom_plan"]), "Whether expensive statements are planned for the values of their parameters."),
    s("port", "5433", Kind::Fixed, "Sets the TCP port the server listens on."),
    s("quote_all_identifiers", "off", Kind::Bool, "Accepted and ignored."),
    s("random_page_cost", "4", Kind::Real, "Accepted and ignored."),
    s("read_after", "", Kind::Special, "Sets a token, such as a last_commit_timestamp, at or after which transactions and follower reads take their snapshots."),
    s("role", "none", Kind::Special, "Sets the current role."),
    s("row_security", "on", Kind::Bool, "Applies row security. If off, a statement that a policy would affect fails."),
    s("schema_change_batch_rows", "2048", Kind::Int(1, 100_000), "Sets the number of rows that an online schema change writes in one transaction."),
    s("schema_change_max_pause", "0", Kind::Millis(0), "Sets how long an online schema change may keep writers waiting. 0 begins with 1 s, and allows more if that is too short."),
    s("schema_change_online_rows", "10000", Kind::Int(-1, 2_147_483_647), "Sets the number of rows from which the schema of a table is changed online. -1 means never."),
    s("search_path", "\"$user\", public", Kind::Special, "Sets the schema search order for names that are not schema-qualified."),
    s("seq_page_cost", "1", Kind::Real, "Accepted and ignored."),
    r("server_encoding", "UTF8", Kind::Fixed, "Shows the server (database) character set encoding."),
    r("server_version", Compatibility::Holdfast.server_version(), Kind::Fixed, "Shows the server version."),
    s("server_version_num", Compatibility::Holdfast.server_version_num(), Kind::Fixed, "Shows the server version as an integer."),
    r("session_authorization", "", Kind::Special, "Sets the session user name."),
    s("session_replication_role", "origin", Kind::Enum(&["origin", "replica", "local"]), "Sets the session's behavior for triggers and foreign keys."),
    s("shared_buffers", "128MB", Kind::Fixed, "Shown for compatibility.").in_unit(&units::BLOCKS),
    s("shared_preload_libraries", "", Kind::Fixed, "Shown for compatibility."),
    s("ssl", "off", Kind::Fixed, "Shows whether connections may be encrypted."),
    r("standard_conforming_strings", "on", Kind::Enum(&["on"]), "Causes '...' strings to treat backslashes literally."),
    s("statement_timeout", "0", Kind::Millis(0), "Sets the maximum allowed duration of any statement."),
    s("superuser_reserved_connections", "3", Kind::Fixed, "Shows the number of connection slots reserved for superusers."),
    s("synchronize_seqscans", "on", Kind::Bool, "Accepted and ignored."),
    s("synchronous_commit", "on", Kind::Enum(&["on", "off", "local", "remote_write", "remote_apply"]), "Accepted; commits are always durable."),
    s("tcp_keepalives_count", "6", Kind::Int(0, i32::MAX as i64), "Sets the number of unanswered TCP keepalives after which the session ends. 0 uses the system default."),
    s("tcp_keepalives_idle", "60", Kind::Seconds, "Sets the seconds of silence before the first TCP keepalive. 0 uses the system default."),
    s("tcp_keepalives_interval", "10", Kind::Seconds, "Sets the seconds between TCP keepalives. 0 uses the system default."),
    s("tcp_user_timeout", "0", Kind::Millis(0), "Sets how long sent data may stay unacknowledged before the session ends. 0 uses the system default."),
    s("temp_buffers", "8MB", Kind::Kilobytes, "Accepted and ignored.").in_unit(&units::BLOCKS),
    s("temp_file_limit", "-1", Kind::Int(-1, i32::MAX as i64), "Limits the total size of the temporary files of the session's sorts, hash tables and cursors. -1 means no limit.").in_unit(&units::MEMORY),
    s("temp_tablespaces", "", Kind::Text, "Accepted and ignored."),
    r("TimeZone", "UTC", Kind::Special, "Sets the time zone for displaying and interpreting time stamps."),
    s("timezone_abbreviations", "Default", Kind::Text, "Accepted and ignored."),
    s("traceparent", "", Kind::Special, "Sets the W3C trace context that statements belong to."),
    s("track_activities", "on", Kind::Bool, "Accepted and ignored."),
    s("transaction_deferrable", "off", Kind::Special, "Whether to defer a read-only serializable transaction."),
    s("transaction_isolation", "serializable", Kind::Special, "Sets the current transaction's isolation level."),
    s("transaction_read_only", "off", Kind::Special, "Sets the current transaction's read-only status."),
    s("transaction_replay", "on", Kind::Bool, "Retries transactions after a conflict if their results stay the same."),
    s("transaction_timeout", "0", Kind::Millis(0), "Sets the maximum allowed duration of any transaction within a session (not a prepared transaction)."),
    s("transform_null_equals", "off", Kind::Bool, "Treats \"expr = NULL\" as \"expr IS NULL\" in statements, but not in stored expressions."),
    s("vacuum_cost_delay", "0", Kind::Millis(0), "Accepted and ignored."),
    s("vacuum_cost_limit", "200", Kind::Int(1, 10_000), "Accepted and ignored."),
    s("vacuum_freeze_min_age", "50000000", Kind::Int(0, 1_000_000_000), "Accepted and ignored."),
    s("vector_search", "approximate", Kind::Enum(&["approximate", "exhaustive", "exact"]), "Whether a search reads a part of its vector index, all of it, or the table instead.").since(Version::RELEASE_0_6),
    s("wal_level", "logical", Kind::Fixed, "Logical replication is always available."),
    s("wal_segment_size", "16MB", Kind::Fixed, "Shown for compatibility.").in_unit(&units::BYTES),
    s("wal_sender_timeout", "1min", Kind::Millis(0), "Sets the time after which a replication stream ends whose client is silent."),
    s("work_mem", "4MB", Kind::Kilobytes, "Sets the maximum memory of a sort or hash before it writes to disk."),
    s("xmlbinary", "base64", Kind::Enum(&["base64", "hex"]), "Accepted and ignored."),
    s("xmloption", "content", Kind::Enum(&["content", "document"]), "Accepted and ignored."),
    s("zero_damaged_pages", "off", Kind::Bool, "Accepted and ignored."),
];

/// The definition of a setting. The name is not case-sensitive.
pub fn definition(name: &str) -> Option<&'static Definition> {
    DEFINITIONS
        .iter()
        .chain(without_effect::DEFINITIONS)
        .chain(without_effect::OBSOLETE)
        .find(|d| d.name.eq_ignore_ascii_case(name))
}

/// All settings, by name.
pub(crate) fn definitions() -> &'static [&'static Definition] {
    static SORTED: std::sync::LazyLock<Vec<&Definition>> = std::sync::LazyLock::new(|| {
        let mut all: Vec<&Definition> = DEFINITIONS.iter().chain(without_effect::DEFINITIONS).collect();
        all.sort_by_cached_key(|d| d.name.to_ascii_lowercase());
        all
    });
    SORTED.as_slice()
}

/// Whether only a superuser may change a setting.
pub fn is_for_superusers(name: &str) -> bool {
    const NAMES: [&str; 17] = [
        "allow_in_place_tablespaces",
        "audit_log",
        "change_stream_delay",
        "commit_delay",
        "deadlock_timeout",
        "event_triggers",
        "idle_replication_slot_timeout",
        "lc_messages",
        "lo_compat_privileges",
        "log_min_duration_statement",
        "log_min_messages",
        "log_statement",
        "mistyped_columns",
        "session_replication_role",
        "temp_file_limit",
        "track_activities",
        "zero_damaged_pages",
    ];
    NAMES.iter().any(|known| known.eq_ignore_ascii_case(name)) || was_for_anyone(name)
}

/// Whether it is a setting of superusers that version 0.4.0 let each role change, without effect.
pub(crate) fn was_for_anyone(name: &str) -> bool {
    ["log_lock_waits", "log_min_error_statement"].iter().any(|known| known.eq_ignore_ascii_case(name))
}

/// The error 42704 for an unknown setting.
pub fn unknown(name: &str) -> Error {
    Error::new(sqlstate::UNDEFINED_OBJECT, format!("unrecognized configuration parameter \"{name}\""))
}

fn invalid(definition: &Definition, value: &str) -> Error {
    Error::new(
        sqlstate::INVALID_PARAMETER_VALUE,
        format!("invalid value for parameter \"{}\": \"{value}\"", definition.name),
    )
}

// SHOW does not follow these thresholds, because the answers of a test must not depend on its draw.
base::threshold! {
    /// The memory of a sort before it spills, and the least of a hash table, unless `work_mem` is set.
    WORK_MEM: u64 = 4 << 20, Bytes "spill.work_mem_bytes", drawn 512..=(64 << 10);
    /// The most memory of a hash table on a node of any size, unless `work_mem` is set.
    HASH_MEM_MAX: u64 = 16 << 30, Bytes "spill.hash_mem_bytes", drawn 512..=(64 << 10);
    /// The rows from which the schema of a table is changed online, unless `schema_change_online_rows` is set.
    ONLINE_ROWS: u64 = 10_000, Count "ddl.online_rows", drawn 1..=16;
}

/// Settings that each statement minds, and that are off in most sessions.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct RareSettings {
    /// statement_timeout
    pub statement_timeout: Option<std::time::Duration>,
    /// lock_timeout
    pub lock_timeout: Option<std::time::Duration>,
    /// transaction_timeout
    pub transaction_timeout: Option<std::time::Duration>,
    /// idle_session_timeout
    pub idle_session_timeout: Option<std::time::Duration>,
    /// idle_in_transaction_session_timeout
    pub idle_in_transaction_timeout: Option<std::time::Duration>,
    /// commit_wait
    pub commit_wait: bool,
    /// enforce_home_region
    pub enforce_home_region: bool,
    /// read_after
    pub read_after: Option<Timestamp>,
    /// cut_off_max_staleness
    pub cut_off_max_staleness: Option<std::time::Duration>,
}

/// Parsed values of the settings that every statement uses.
#[derive(Clone, Debug, Default)]
pub struct CachedSettings {
    /// compatibility
    pub compatibility: Compatibility,
    /// `None` if all of them are off.
    pub(crate) rare: Option<RareSettings>,
    /// work_mem in bytes.
    pub work_mem: u64,
    /// default_transaction_read_only
    pub read_only: bool,
    /// default_transaction_use_follower_reads
    pub follower_reads: bool,
    /// default_transaction_isolation, if isolation_levels is `postgresql`.
    pub default_isolation: Option<IsolationLevel>,
    /// transaction_replay
    pub replay: bool,
    /// enforce_privileges
    pub enforce_privileges: bool,
    /// session_replication_role is `replica`
    pub is_replica: bool,
    /// audit_log
    pub audit: Classes,
    /// log_min_duration_statement
    pub slow_after: Option<std::time::Duration>,
    /// traceparent, or else one in application_name.
    pub trace_parent: Option<TraceParent>,
    /// search_path
    pub search_path: String,
    /// client_encoding, unless it is UTF8.
    pub client_encoding: Option<&'static Encoding>,
    /// plan_cache_mode is `force_custom_plan`
    pub forces_custom_plans: bool,
    /// enable_seqscan and the other settings that steer the optimiser.
    pub planner: PlannerSettings,
}

impl CachedSettings {
    /// The size at which a hash table spills, on a node with so much memory for queries.
    pub fn hash_mem(&self, node_bytes: u64) -> u64 {
        PlannerSettings { node_bytes, ..self.planner }.hash_mem().min(HASH_MEM_MAX.get()).max(self.work_mem)
    }
}

/// The settings of a session. Cheap to clone: a transaction keeps a copy of the initial state.
#[derive(Clone, Debug)]
pub struct Settings {
    values: Arc<HashMap<String, String>>,
    defaults: Arc<HashMap<String, String>>,
    /// The custom settings that the session has named. They stay known, and empty, even after a rollback.
    custom: Arc<Mutex<HashSet<String>>>,
    format: Arc<FormatSettings>,
    /// `format` has them too while `compatibility` asks for that.
    tid_numbers: Option<Arc<TidNumbers>>,
    cached: Arc<CachedSettings>,
    identity: Arc<Identity>,
    /// Increases with every change: plans from before it must compare their inputs.
    pub generation: u64,
}

impl Default for Settings {
    fn default() -> Settings {
        let mut settings = Settings {
            values: Arc::default(),
            defaults: Arc::default(),
            custom: Arc::default(),
            format: Arc::new(FormatSettings::default()),
            tid_numbers: None,
            cached: Arc::default(),
            identity: Arc::default(),
            generation: 0,
        };
        settings.refresh_cached();
        settings
    }
}

/// The canonical name of a setting: that of its definition, or lower case for a custom one (with a dot).
fn canonical(name: &str) -> Result<String> {
    match definition(name) {
        Some(d) => Ok(d.name.to_owned()),
        None if name.contains('.') => Ok(name.to_ascii_lowercase()),
        None => Err(unknown(name)),
    }
}

impl Settings {
    /// The value, if the setting exists.
    pub fn get(&self, name: &str) -> Option<String> {
        let key = canonical(name).ok()?;
        if let Some(value) = self.identity.setting(&key) {
            return Some(value.to_owned());
        }
        if let Some(value) = self.values.get(&key) {
            return Some(value.clone());
        }
        if let Some(value) = self.defaults.get(&key) {
            return Some(value.clone());
        }
        match definition(&key) {
            Some(d) => Some(self.built_in_default(d).to_owned()),
            None => self.custom.lock().contains(&key).then(String::new),
        }
    }

    /// Whether the session, its role or its database has given the setting a value. `name` must be canonical.
    fn is_given(&self, name: &str) -> bool {
        self.values.contains_key(name) || self.defaults.contains_key(name)
    }

    /// The number of rows from which the schema of a table is changed online. `None` means never.
    pub fn online_rows(&self) -> Option<u64> {
        let name = "schema_change_online_rows";
        if self.is_given(name) { self.get(name)?.parse().ok() } else { Some(ONLINE_ROWS.get()) }
    }

    /// The value that RESET gives a setting.
    pub fn after_reset(&self, d: &Definition) -> &str {
        self.defaults.get(d.name).map_or_else(|| self.built_in_default(d), String::as_str)
    }

    /// The value of a setting that nothing has set.
    pub(crate) fn built_in_default(&self, d: &Definition) -> &'static str {
        match d.name {
            DEFAULT_ISOLATION if self.has_postgresql_levels() => "read committed",
            ISOLATION_LEVELS if self.compatibility().is_18() => "postgresql",
            "server_version" => self.compatibility().server_version(),
            "server_version_num" => self.compatibility().server_version_num(),
            _ => d.default,
        }
    }

    /// The setting `compatibility`.
    pub fn compatibility(&self) -> Compatibility {
        let given =
            self.values.get(Compatibility::SETTING).or_else(|| self.defaults.get(Compatibility::SETTING));
        given.and_then(|name| Compatibility::named(name)).unwrap_or_default()
    }

    /// default_transaction_isolation, unless it has its built-in default.
    pub fn asked_isolation(&self) -> Option<IsolationLevel> {
        let level = self.values.get(DEFAULT_ISOLATION).or_else(|| self.defaults.get(DEFAULT_ISOLATION))?;
        isolation_level(level)
    }

    fn has_postgresql_levels(&self) -> bool {
        self.get(ISOLATION_LEVELS).is_some_and(|levels| levels == "postgresql")
    }

    /// The settings that every statement uses.
    pub fn cached(&self) -> &Arc<CachedSettings> {
        &self.cached
    }

    fn refresh_cached(&mut self) {
        let rare = RareSettings {
            statement_timeout: self.timeout("statement_timeout"),
            lock_timeout: self.timeout("lock_timeout"),
            transaction_timeout: self.timeout("transaction_timeout"),
            idle_session_timeout: self.timeout("idle_session_timeout"),
            idle_in_transaction_timeout: self.timeout("idle_in_transaction_session_timeout"),
            commit_wait: self.is_on("commit_wait"),
            enforce_home_region: self.is_on("enforce_home_region"),
            read_after: self.get(READ_AFTER).and_then(|token| from_decimal(&token)),
            cut_off_max_staleness: self.timeout(CUT_OFF_MAX_STALENESS),
        };
        let work_mem = self.bytes("work_mem").filter(|_| self.is_given("work_mem"));
        self.cached = Arc::new(CachedSettings {
            rare: (rare != RareSettings::default()).then_some(rare),
            compatibility: self.compatibility(),
            work_mem: work_mem.unwrap_or(WORK_MEM.get()),
            read_only: self.is_on("default_transaction_read_only"),
            follower_reads: self.is_on("default_transaction_use_follower_reads"),
            default_isolation: self
                .get(DEFAULT_ISOLATION)
                .filter(|_| self.has_postgresql_levels())
                .and_then(|level| isolation_level(&level)),
            replay: self.is_on("transaction_replay"),
            enforce_privileges: self.is_on("enforce_privileges"),
            is_replica: self.get("session_replication_role").is_some_and(|role| role == "replica"),
            audit: self.get("audit_log").and_then(|list| Classes::parse(&list)).unwrap_or_default(),
            slow_after: self
                .get("log_min_duration_statement")
                .and_then(|value| u64::try_from(units::TIME.parse(&value).ok()?).ok())
                .map(std::time::Duration::from_millis),
            trace_parent: ["traceparent", "application_name"]
                .iter()
                .find_map(|name| TraceParent::find(&self.get(name)?)),
            search_path: self.get("search_path").unwrap_or_default(),
            client_encoding: self
                .get("client_encoding")
                .and_then(|name| Encoding::named(&name))
                .and_then(Encoding::converting),
            forces_custom_plans: self.get("plan_cache_mode").is_some_and(|mode| mode == "force_custom_plan"),
            planner: PlannerSettings { work_mem, ..self.planner() },
        });
    }

    /// This runs for each SET, so it does not look up definitions. All these switches are on by default.
    fn planner(&self) -> PlannerSettings {
        let is_not = |name: &str, value: &str| {
            self.values.get(name).or_else(|| self.defaults.get(name)).is_none_or(|own| own != value)
        };
        PlannerSettings {
            seqscan: is_not("enable_seqscan", "off"),
            indexscan: is_not("enable_indexscan", "off"),
            indexonlyscan: is_not("enable_indexonlyscan", "off"),
            bitmapscan: is_not("enable_bitmapscan", "off"),
            nestloop: is_not("enable_nestloop", "off"),
            hashjoin: is_not("enable_hashjoin", "off"),
            sort: is_not("enable_sort", "off"),
            incremental_sort: is_not("enable_incremental_sort", "off"),
            hashagg: is_not("enable_hashagg", "off"),
            partition_pruning: is_not("enable_partition_pruning", "off"),
            reorders_joins: is_not("join_collapse_limit", "1"),
            merges_subqueries: is_not("from_collapse_limit", "1"),
            ..PlannerSettings::default()
        }
    }

    /// The settings for text formats.
    pub fn format(&self) -> &Arc<FormatSettings> {
        &self.format
    }

    /// Checks and sets a value; `None` resets it. Returns the canonical name.
    pub fn set(&mut self, name: &str, value: Option<&str>) -> Result<String> {
        let key = canonical(name)?;
        if key.contains('.') {
            self.custom.lock().insert(key.clone());
        }
        let Some(value) = value else {
            Arc::make_mut(&mut self.values).remove(&key);
            self.changed(&key)?;
            return Ok(key);
        };
        let value = match definition(&key) {
            // A part that is not given keeps its value.
            Some(d) if d.name == "DateStyle" => date_style(d, &self.get(d.name).unwrap_or_default(), value)?,
            Some(d) => check(d, value)?,
            None => value.to_owned(),
        };
        self.check_size(&key, &value)?;
        let before = Arc::make_mut(&mut self.values).insert(key.clone(), value);
        if let Err(error) = self.changed(&key) {
            let values = Arc::make_mut(&mut self.values);
            match before {
                Some(before) => values.insert(key, before),
                None => values.remove(&key),
            };
            return Err(error);
        }
        Ok(key)
    }

    /// No memory account knows the settings. With their copies in a transaction, they may be as large as one value.
    fn check_size(&self, key: &str, value: &str) -> Result<()> {
        let bytes_max = datum::value_limit::value_bytes_max() / 4;
        let others = self.values.iter().filter(|(name, _)| name.as_str() != key);
        if others.map(|(name, own)| name.len() + own.len()).sum::<usize>() + key.len() + value.len()
            <= bytes_max
        {
            return Ok(());
        }
        let message = format!("out of memory: the settings of a session are limited to {bytes_max} bytes");
        Err(Error::new(sqlstate::OUT_OF_MEMORY, message))
    }

    /// Sets the value that RESET restores: it comes from the start-up packet.
    pub fn set_default(&mut self, name: &str, value: &str) -> Result<()> {
        let key = canonical(name)?;
        let value = match definition(&key) {
            Some(d) if d.kind == Kind::Fixed => return Err(fixed(d)),
            Some(d) => check(d, value)?,
            None => value.to_owned(),
        };
        Arc::make_mut(&mut self.defaults).insert(key.clone(), value);
        self.changed(&key)
    }

    /// Sets a value that comes from the node's configuration.
    pub fn force(&mut self, name: &str, value: &str) {
        self.show(name, value);
        self.refresh_cached();
    }

    /// The same for a setting that is only shown.
    pub fn show(&mut self, name: &str, value: &str) {
        Arc::make_mut(&mut self.defaults).insert(name.to_owned(), value.to_owned());
    }

    /// Makes a copy that is only shown have this value, whatever the session has set.
    pub(crate) fn overrule(&mut self, name: &str, value: &str) {
        Arc::make_mut(&mut self.values).insert(name.to_owned(), value.to_owned());
    }

    /// The values that differ from the built-in defaults, by name.
    pub fn chosen(&self) -> Vec<(String, String)> {
        let all =
            self.defaults.iter().chain(self.values.iter()).map(|(name, value)| (name.clone(), value.clone()));
        all.collect::<std::collections::BTreeMap<_, _>>().into_iter().collect()
    }

    /// The inverse of [`Settings::chosen`], without roles.
    pub fn with_chosen(values: &[(String, String)]) -> Result<Settings> {
        let mut settings =
            Settings { defaults: Arc::new(values.iter().cloned().collect()), ..Settings::default() };
        settings.refresh_cached();
        settings.refresh_format().map(|()| settings)
    }

    /// The roles of the session.
    pub fn identity(&self) -> &Arc<Identity> {
        &self.identity
    }

    /// Changes the roles of the session. The caller has checked that it may.
    pub fn set_identity(&mut self, identity: Identity) {
        self.identity = Arc::new(identity);
        self.generation += 1;
    }

    /// RESET ALL. It keeps the roles, and for an ordinary role also what only a superuser may set.
    pub fn reset_all(&mut self, is_superuser: bool) {
        Arc::make_mut(&mut self.values).retain(|name, _| !is_superuser && is_for_superusers(name));
        // The defaults were checked when they were set.
        let _ = self.refresh_format();
        self.refresh_cached();
        self.generation += 1;
    }

    /// The names and values of all settings, for SHOW ALL.
    pub fn all(&self) -> Vec<(String, String, &'static str)> {
        definitions()
            .iter()
            .map(|d| (d.name.to_owned(), self.get(d.name).unwrap_or_default(), d.description))
            .collect()
    }

    /// The settings that are reported to the client at start-up and after each change.
    pub fn reported(&self) -> Vec<(&'static str, String)> {
        DEFINITIONS
            .iter()
            .filter(|d| d.reported)
            // It is the last one, so that the others keep their places.
            .chain(definition("search_path").filter(|_| self.compatibility().is_18()))
            .map(|d| (d.name, self.get(d.name).unwrap_or_default()))
            .collect()
    }

    /// A duration setting; `None` when it is 0 (off).
    pub fn timeout(&self, name: &str) -> Option<std::time::Duration> {
        let value = self.get(name)?;
        let millis = units::TIME.parse(&value).ok()?;
        (millis > 0).then(|| std::time::Duration::from_millis(millis as u64))
    }

    /// A boolean setting.
    pub fn is_on(&self, name: &str) -> bool {
        self.get(name).is_some_and(|v| v == "on")
    }

    /// temp_file_limit in kilobytes, unless it is off.
    pub(crate) fn temp_file_limit(&self) -> Option<u64> {
        u64::try_from(units::MEMORY.parse(&self.get("temp_file_limit")?).ok()?).ok()
    }

    /// A memory setting in bytes.
    pub fn bytes(&self, name: &str) -> Option<u64> {
        self.get(name).and_then(|v| units::MEMORY.parse(&v).ok()).map(|kb| kb as u64 * 1024)
    }

    fn changed(&mut self, key: &str) -> Result<()> {
        self.generation += 1;
        if definition(key).is_some() {
            self.refresh_cached();
        }
        match key {
            "TimeZone"
            | "DateStyle"
            | "IntervalStyle"
            | "extra_float_digits"
            | "bytea_output"
            | Compatibility::SETTING => self.refresh_format(),
            _ => Ok(()),
        }
    }

    fn refresh_format(&mut self) -> Result<()> {
        let get = |name: &str| self.get(name).unwrap_or_default();
        let zone = get("TimeZone");
        let timezone = datum::datetime::TimeZone::parse_setting(&zone).ok_or_else(|| {
            Error::new(
                sqlstate::INVALID_PARAMETER_VALUE,
                format!("invalid value for parameter \"TimeZone\": \"{zone}\""),
            )
        })?;
        let date = get("DateStyle");
        let mut words = date.split(',').map(str::trim);
        let date_style = match words.next().unwrap_or_default() {
            "SQL" => DateStyle::Sql,
            "Postgres" => DateStyle::Postgres,
            "German" => DateStyle::German,
            _ => DateStyle::Iso,
        };
        let date_order = match words.next().unwrap_or_default() {
            "DMY" => DateOrder::Dmy,
            "YMD" => DateOrder::Ymd,
            _ => DateOrder::Mdy,
        };
        let interval_style = match get("IntervalStyle").as_str() {
            "postgres_verbose" => IntervalStyle::PostgresVerbose,
            "sql_standard" => IntervalStyle::SqlStandard,
            "iso_8601" => IntervalStyle::Iso8601,
            _ => IntervalStyle::Postgres,
        };
        let bytea_output =
            if get("bytea_output") == "escape" { ByteaOutput::Escape } else { ByteaOutput::Hex };
        let extra_float_digits = get("extra_float_digits").parse().unwrap_or(1);
        let now = self.format.now;
        self.format = Arc::new(FormatSettings {
            timezone,
            date_style,
            date_order,
            interval_style,
            extra_float_digits,
            bytea_output,
            now,
            tid_numbers: self.tid_numbers.clone().filter(|_| self.compatibility().is_18()),
        });
        Ok(())
    }

    /// Gives a new session the means to show a ctid as `(page,item)`.
    pub fn set_tid_numbers(&mut self, numbers: TidNumbers) {
        self.tid_numbers = Some(Arc::new(numbers));
        let shown = self.tid_numbers.clone().filter(|_| self.compatibility().is_18());
        Arc::make_mut(&mut self.format).tid_numbers = shown;
    }

    /// The format settings of a transaction that began at this time (microseconds since 2000-01-01).
    pub fn format_at(&mut self, now: i64) -> Arc<FormatSettings> {
        if self.format.now != now {
            Arc::make_mut(&mut self.format).now = now;
        }
        self.format.clone()
    }
}

fn fixed(d: &Definition) -> Error {
    Error::new(sqlstate::CANT_CHANGE_RUNTIME_PARAM, format!("parameter \"{}\" cannot be changed", d.name))
}

/// Checks a value, and converts it to the form that SHOW returns.
fn check(d: &'static Definition, value: &str) -> Result<String> {
    match d.kind {
        Kind::Fixed => Err(fixed(d)),
        Kind::Text => Ok(value.to_owned()),
        Kind::Bool => parse_bool(value).map(|b| if b { "on" } else { "off" }.to_owned()).ok_or_else(|| {
            Error::new(
                sqlstate::INVALID_PARAMETER_VALUE,
                format!("parameter \"{}\" requires a Boolean value", d.name),
            )
        }),
        Kind::Int(min, max) => in_range(
            d,
            value,
            d.unit.map_or_else(|| units::whole(value), |unit| unit.parse(value)),
            min,
            max,
            d.unit,
        ),
        Kind::Millis(min) => {
            let max = i64::from(i32::MAX);
            in_range(d, value, units::TIME.parse(value), min, max, Some(&units::TIME))
        }
        Kind::Seconds => {
            in_range(d, value, units::SECONDS.parse(value), 0, i64::from(i32::MAX), Some(&units::SECONDS))
        }
        Kind::Kilobytes => {
            let max = i64::from(i32::MAX);
            in_range(d, value, units::MEMORY.parse(value), 64, max, Some(&units::MEMORY))
        }
        Kind::Real => {
            let number: f64 = value.trim().parse().map_err(|_| invalid(d, value))?;
            Ok(number.to_string())
        }
        Kind::Enum(words) => {
            let lower = value.trim().to_ascii_lowercase();
            let lower = match lower.as_str() {
                "true" | "yes" | "1" if words.contains(&"on") => "on",
                "false" | "no" | "0" if words.contains(&"off") => "off",
                other => other,
            };
            words
                .iter()
                .find(|w| **w == lower)
                .map(|w| (*w).to_owned())
                .ok_or_else(|| invalid(d, value).hint(format!("Available values: {}.", words.join(", "))))
        }
        Kind::Special => special(d, value),
    }
}

/// Checks the bounds of a number, and converts it to the form that SHOW returns.
fn in_range(
    d: &Definition,
    value: &str,
    number: std::result::Result<i64, units::InvalidNumber>,
    min: i64,
    max: i64,
    units: Option<&units::Units>,
) -> Result<String> {
    let number = number.map_err(|hint| match hint {
        Some(hint) => invalid(d, value).hint(hint),
        None => invalid(d, value),
    })?;
    if (min..=max).contains(&number) {
        // PostgreSQL shows the options of the socket without a unit.
        let units = units.filter(|_| !d.name.starts_with("tcp_"));
        return Ok(units.map_or_else(|| number.to_string(), |units| units.show(number)));
    }
    let unit = units.map(|units| format!(" {}", units.base)).unwrap_or_default();
    let message =
        format!("{number}{unit} is outside the valid range for parameter \"{}\" ({min} .. {max})", d.name);
    Err(Error::new(sqlstate::INVALID_PARAMETER_VALUE, message))
}

fn special(d: &'static Definition, value: &str) -> Result<String> {
    match d.name {
        "audit_log" => match Classes::parse(value) {
            Some(_) => Ok(value.to_ascii_lowercase()),
            None => Err(invalid(d, value).hint(Classes::HINT)),
        },
        "client_encoding" => {
            let encoding = Encoding::named(value).ok_or_else(|| invalid(d, value))?;
            if !encoding.is_supported() {
                let message = invalid(d, value).fields().message.clone();
                return Err(Error::new(sqlstate::FEATURE_NOT_SUPPORTED, message)
                    .detail(format!("Conversion between {} and UTF8 is not supported.", encoding.name)));
            }
            // Old drivers expect exactly this word.
            Ok(if value == "UNICODE" { value } else { encoding.name }.to_owned())
        }
        "createrole_self_grant" => {
            let lower = value.trim().to_ascii_lowercase();
            let is_valid =
                lower.is_empty() || lower.split(',').all(|word| matches!(word.trim(), "set" | "inherit"));
            if is_valid { Ok(lower) } else { Err(invalid(d, value)) }
        }
        "DateStyle" => date_style(d, d.default, value),
        "default_with_oids" => match parse_bool(value) {
            Some(false) => Ok("off".to_owned()),
            Some(true) => Err(Error::new(
                sqlstate::FEATURE_NOT_SUPPORTED,
                "tables declared WITH OIDS are not supported",
            )),
            None => Err(invalid(d, value)),
        },
        READ_AFTER if value.trim().is_empty() => Ok(String::new()),
        READ_AFTER => from_decimal(value.trim()).map(to_decimal).ok_or_else(|| {
            invalid(d, value).hint("Give a value of last_commit_timestamp or cluster_logical_timestamp().")
        }),
        "TimeZone" => {
            let trimmed = value.trim();
            match trimmed.to_ascii_lowercase().as_str() {
                "default" | "local" => Ok("UTC".into()),
                "utc" | "gmt" => Ok(trimmed.to_ascii_uppercase()),
                // Hours east of UTC are shown as the resulting zone.
                _ if trimmed.parse::<f64>().is_ok() => datum::datetime::TimeZone::parse_setting(trimmed)
                    .map(|zone| zone.name().to_owned())
                    .ok_or_else(|| invalid(d, value)),
                _ => Ok(trimmed.to_owned()),
            }
        }
        "traceparent" if !value.is_empty() && TraceParent::parse(value).is_none() => Err(invalid(d, value)
            .hint("Give 00-TRACE-SPAN-FLAGS with 32, 16 and 2 hexadecimal digits in lower case.")),
        "transaction_isolation" => {
            let lower = value.trim().to_ascii_lowercase();
            // The session knows the level that is in effect, and shows that one.
            if LEVELS.contains(&lower.as_str()) { Ok("serializable".into()) } else { Err(invalid(d, value)) }
        }
        "transaction_read_only" | "transaction_deferrable" => parse_bool(value)
            .map(|b| if b { "on" } else { "off" }.to_owned())
            .ok_or_else(|| invalid(d, value)),
        _ => Ok(value.to_owned()),
    }
}

/// `now` is the current style and order, in the format that this function returns.
fn date_style(d: &Definition, now: &str, value: &str) -> Result<String> {
    let (mut style, mut order) = now.split_once(", ").unwrap_or(("ISO", "MDY"));
    for word in value.split(',').map(str::trim) {
        match word.to_ascii_lowercase().as_str() {
            "iso" => style = "ISO",
            "sql" => style = "SQL",
            "postgres" | "postgresql" => style = "Postgres",
            "german" => {
                style = "German";
                order = "DMY";
            }
            "mdy" | "us" | "noneuro" | "noneuropean" => order = "MDY",
            "dmy" | "euro" | "european" => order = "DMY",
            "ymd" => order = "YMD",
            "default" => (style, order) = ("ISO", "MDY"),
            unknown => {
                return Err(invalid(d, value).detail(format!("Unrecognized key word: \"{unknown}\".")));
            }
        }
    }
    Ok(format!("{style}, {order}"))
}

/// The isolation level with this name.
pub fn isolation_level(name: &str) -> Option<IsolationLevel> {
    use IsolationLevel::{ReadCommitted, ReadUncommitted, RepeatableRead, Serializable};
    let levels = [Serializable, RepeatableRead, ReadCommitted, ReadUncommitted];
    levels.into_iter().find(|level| level.name().eq_ignore_ascii_case(name.trim()))
}

/// The Boolean values that PostgreSQL accepts in settings.
pub fn parse_bool(value: &str) -> Option<bool> {
    match value.trim().to_ascii_lowercase().as_str() {
        "on" | "true" | "tru" | "tr" | "t" | "yes" | "ye" | "y" | "1" => Some(true),
        "off" | "of" | "false" | "fals" | "fal" | "fa" | "f" | "no" | "n" | "0" => Some(false),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_are_checked_and_shown_as_in_postgres() {
        let mut settings = Settings::default();
        for (name, value, shown) in [
            ("statement_timeout", "1500", "1500ms"),
            ("statement_timeout", "2min", "2min"),
            ("work_mem", "8192", "8MB"),
            ("DATESTYLE", "german", "German, DMY"),
            ("datestyle", "iso", "ISO, DMY"),
            ("datestyle", "sql, mdy", "SQL, MDY"),
            ("my.own", "x", "x"),
            ("client_encoding", "iso-8859-15", "LATIN9"),
            ("client_encoding", "UNICODE", "UNICODE"),
            ("client_encoding", "unicode", "UTF8"),
            ("enable_seqscan", "no", "off"),
            ("default_transaction_isolation", "READ COMMITTED", "read committed"),
            ("transaction_isolation", "read committed", "serializable"),
        ] {
            settings.set(name, Some(value)).expect(name);
            assert_eq!(settings.get(name).as_deref(), Some(shown), "{name}");
        }
        for (name, value, code) in [
            ("nonsense", "1", "42704"),
            ("server_version", "16", "55P02"),
            ("statement_timeout", "soon", "22023"),
            ("extra_float_digits", "99", "22023"),
            ("client_encoding", "klingon", "22023"),
            ("client_encoding", "SJIS", "0A000"),
        ] {
            assert_eq!(settings.set(name, Some(value)).map_err(|e| e.code()), Err(code), "{name}");
        }
        settings.set("work_mem", None).expect("reset");
        assert_eq!(settings.get("work_mem").as_deref(), Some("4MB"));
    }

    /// A node refuses each login and call with a stored setting that it does not know.
    #[test]
    fn a_setting_that_the_last_release_lacks_names_its_first_version() {
        let all = definitions().iter().copied().chain(without_effect::OBSOLETE);
        let released = all.filter(|d| d.first_version == Version::OLDEST).count();
        // `pg_settings` of 0.5.0 has 300 names, and leaves out the obsolete ones.
        assert_eq!(
            released,
            300 + without_effect::OBSOLETE.len(),
            "add `.since(VERSION)` to the definition of a new setting"
        );
    }

    #[test]
    fn reset_restores_the_values_of_the_startup_packet() {
        let mut settings = Settings::default();
        settings.set_default("application_name", "psql").expect("known");
        settings.set("application_name", Some("x")).expect("known");
        settings.reset_all(true);
        assert_eq!(settings.get("application_name").as_deref(), Some("psql"));
    }
}
