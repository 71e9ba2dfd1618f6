//! What the tables need besides the catalog: the state of the session, of its node, and of all nodes.
//!
//! Times are microseconds since 2000-01-01 UTC.

use std::sync::Arc;

use base::NodeId;
use base::map::HashMap;
use catalog::DescriptorId;
use proto::SessionStatus;

use crate::{CopyStatus, CounterReport, IndexBuild};

/// The session that reads a table, and its node. Only the tables that show a list ask for it.
pub trait SessionState: sql_eval::expr::Session {
    /// The session's settings, by name.
    fn settings(&self) -> Vec<Setting>;
    /// The session's cursors and portals.
    fn cursors(&self) -> Vec<Cursor>;
    /// The session's prepared statements that have a name.
    fn prepared_statements(&self) -> Vec<PreparedStatement>;
    /// When the node started.
    fn node_started(&self) -> i64;
    /// The connections of the node's sessions, by process id.
    fn connections(&self) -> Vec<Connection>;
    /// Whether it is a replication connection.
    fn is_replication(&self) -> bool;
    /// The pinned plans of all databases.
    fn plan_pins(&self) -> Vec<crate::PinStatus>;
}

/// A setting of a session, for pg_settings.
pub struct Setting {
    /// Its name.
    pub name: &'static str,
    /// What it does.
    pub description: &'static str,
    /// Its value. A number is in the base unit.
    pub value: String,
    /// Its default, in the same form.
    pub default: String,
    /// The value that RESET gives it, in the same form.
    pub after_reset: String,
    /// The base unit, such as `ms`.
    pub unit: Option<&'static str>,
    /// `bool`, `integer`, `real`, `enum` or `string`.
    pub type_name: &'static str,
    /// The lowest and the highest value of an integer.
    pub limits: Option<(i64, i64)>,
    /// The values of an enum.
    pub words: Option<&'static [&'static str]>,
    /// It cannot be changed.
    pub is_fixed: bool,
    /// The value counts as the default.
    pub is_default: bool,
}

/// A cursor or a portal, for pg_cursors.
pub struct Cursor {
    /// Its name; empty for the unnamed portal.
    pub name: String,
    /// Its statement.
    pub statement: String,
    /// WITH HOLD
    pub hold: bool,
    /// BINARY
    pub binary: bool,
    /// SCROLL
    pub scroll: bool,
    /// When it was made.
    pub created: i64,
}

/// A prepared statement, for pg_prepared_statements.
#[derive(Clone)]
pub struct PreparedStatement {
    /// Its name.
    pub name: String,
    /// The text with which the client has prepared it.
    pub statement: String,
    /// When that was.
    pub prepared: i64,
    /// The OIDs of its parameters' types.
    pub parameter_types: Vec<u32>,
    /// It comes from PREPARE, not from the protocol.
    pub from_sql: bool,
    /// How often it has run with its generic plan.
    pub generic_plans: i64,
    /// How often it has run with a plan for the values of its parameters.
    pub custom_plans: i64,
}

/// The connection of a session, for pg_stat_ssl.
pub struct Connection {
    /// The session's process id.
    pub pid: i32,
    /// The role that has logged in.
    pub user: String,
    /// Its encryption, if it has one.
    pub tls: Option<security::Encrypted>,
}

/// A lock that a session holds or waits for, for pg_locks.
pub struct Lock {
    /// The database of the lock.
    pub database: DescriptorId,
    /// What is locked.
    pub target: LockTarget,
    /// The session's process id.
    pub pid: i32,
    /// The name of the mode.
    pub mode: &'static str,
    /// The session holds it.
    pub granted: bool,
    /// When the session began to wait, if it waits and that is known.
    pub waits_since: Option<i64>,
}

/// What a [`Lock`] is on.
#[derive(Clone, Copy)]
pub enum LockTarget {
    /// The key of an advisory lock, as the columns classid, objid and objsubid.
    Advisory(u32, u32, i16),
    /// A table or view.
    Relation(DescriptorId),
    /// A row of a table. The locks of one row have the same number within one report.
    Row(DescriptorId, u32),
    /// The transaction of the session itself.
    Transaction,
}

/// What a table shows of all nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Topic {
    /// The sessions.
    Sessions,
    /// The sessions, with their waits for locks at other nodes.
    WaitingSessions,
    /// The fingerprints of the statements of the sessions that were gathered before.
    QueryIds,
    /// The limits of roles and databases.
    Limits,
    /// The locks.
    Locks,
    /// The progress of index builds.
    IndexBuilds,
    /// The progress of COPY statements.
    Copies,
    /// The sizes of the relations of the session's database.
    Sizes,
    /// The last values of the sequences of that database.
    Sequences,
    /// The counters of the databases.
    DatabaseCounters,
    /// The counters of the tables and indexes of the session's database.
    RelationCounters,
    /// What the session's transaction has added to these.
    TransactionCounters,
    /// The replication slots.
    Slots(SlotView),
    /// The statistics of statements.
    Statements,
    /// The jobs.
    Jobs,
    /// The schedules.
    Schedules,
    /// The role of the cluster.
    Standby,
}

/// A view of the replication slots.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SlotView {
    /// pg_replication_slots
    Slots,
    /// pg_stat_replication
    Senders,
    /// pg_stat_replication_slots
    Totals,
}

/// What the nodes have reported on some [`Topic`]s. The fields of the other topics are empty.
#[derive(Default)]
pub struct ClusterReport {
    /// The sessions.
    pub sessions: Vec<SessionStatus>,
    /// The fingerprints of their statements, by process id.
    pub query_ids: HashMap<i32, u64>,
    /// The records of a view of the history, as the current user may see them. See [`crate::history_kind`].
    pub history: Vec<(NodeId, history::Record)>,
    /// The rows of holdfast_limits for the current user.
    pub limits: Vec<Vec<datum::Datum>>,
    /// The locks.
    pub locks: Arc<Vec<Lock>>,
    /// The index builds.
    pub index_builds: Vec<IndexBuild>,
    /// The COPY statements.
    pub copies: Vec<CopyStatus>,
    /// The bytes of relations.
    pub sizes: Arc<HashMap<DescriptorId, u64>>,
    /// The last value of each sequence that has given one, if the current user may read it.
    pub last_values: HashMap<DescriptorId, i64>,
    /// The counters.
    pub counters: Arc<CounterReport>,
    /// The rows of one [`SlotView`] for the current user.
    pub slots: Vec<Vec<datum::Datum>>,
    /// The statistics of each statement.
    pub statements: Vec<StatementStatistics>,
    /// How often statements were dropped for lack of room.
    pub statement_evictions: u64,
    /// The last full reset of the statistics, or start of a node.
    pub statements_since: i64,
    /// The jobs.
    pub jobs: Vec<JobStatus>,
    /// The rows of SHOW SCHEDULES for the current user.
    pub schedules: Vec<Vec<datum::Datum>>,
    /// The row of holdfast_standby, if the current user sees it.
    pub standby: Option<Vec<datum::Datum>>,
}

/// The statistics of one statement, for pg_stat_statements.
pub struct StatementStatistics {
    /// The OID of the current role.
    pub role: u32,
    /// The OID of the database.
    pub database: u32,
    /// The fingerprint of the statement.
    pub query_id: u64,
    /// Its text without constants.
    pub text: String,
    /// How often it has succeeded.
    pub calls: u64,
    /// The rows that it has returned or changed.
    pub rows: u64,
    /// The time of all calls.
    pub total_ms: f64,
    /// The shortest call.
    pub min_ms: f64,
    /// The longest call.
    pub max_ms: f64,
    /// The mean time of a call.
    pub mean_ms: f64,
    /// The standard deviation of the times.
    pub stddev_ms: f64,
    /// The calls that have written in a transaction which committed in several ranges.
    pub multi_range_calls: u64,
    /// The mean number of ranges of those commits.
    pub mean_ranges: f64,
    /// The most ranges of one of them.
    pub max_ranges: u64,
}

/// A piece of long work, for holdfast_jobs.
pub struct JobStatus {
    /// Such as `schema change`.
    pub kind: String,
    /// What it works on.
    pub description: String,
    /// The name of its state.
    pub state: &'static str,
    /// How far it is.
    pub progress: Option<String>,
    /// The node that does the work; `None` for work of the whole cluster.
    pub node: Option<NodeId>,
    /// The process id of its session, if it is a statement.
    pub pid: Option<i32>,
    /// The role that has started it. `None` for the cluster's own work.
    pub role: Option<String>,
    /// When it began, if that is known.
    pub started: Option<i64>,
    /// When it ended.
    pub ended: Option<i64>,
    /// What only a stored job has.
    pub stored: Option<StoredJob>,
}

/// A job that SHOW JOBS lists too.
pub struct StoredJob {
    /// Its id.
    pub id: u64,
    /// Its status in SHOW JOBS.
    pub status: &'static str,
    /// How far it is, from 0 to 1.
    pub fraction: f64,
    /// Why it has failed.
    pub error: Option<String>,
    /// The schedule that has started it.
    pub schedule: Option<u64>,
}
