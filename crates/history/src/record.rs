//! [`Record`]: what a node keeps about its past.
//!
//! Moments are microseconds since 2000-01-01 UTC, by the wall clock of the node. No record has values of parameters,
//! error messages, or the constants of a statement that may contain a secret.

use serde::{Deserialize, Serialize};

/// One entry of the history.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Record {
    /// See [`Metrics`].
    Metrics(Metrics),
    /// See [`StatementInterval`].
    Statement(StatementInterval),
    /// See [`SessionSample`].
    Session(SessionSample),
    /// See [`Execution`].
    Execution(Execution),
    /// See [`Event`].
    Event(Event),
}

/// The kinds of records. Each has its own share of the space, so that many of one do not displace the others.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Kind {
    /// [`Record::Metrics`]
    Metrics,
    /// [`Record::Statement`]
    Statement,
    /// [`Record::Session`]
    Session,
    /// [`Record::Execution`]
    Execution,
    /// [`Record::Event`]
    Event,
}

impl Record {
    /// Its kind.
    pub fn kind(&self) -> Kind {
        match self {
            Record::Metrics(_) => Kind::Metrics,
            Record::Statement(_) => Kind::Statement,
            Record::Session(_) => Kind::Session,
            Record::Execution(_) => Kind::Execution,
            Record::Event(_) => Kind::Event,
        }
    }

    /// When it was taken: the end of its interval or of its execution.
    pub fn at(&self) -> i64 {
        match self {
            Record::Metrics(record) => record.at,
            Record::Statement(record) => record.at,
            Record::Session(record) => record.at,
            Record::Execution(record) => record.at,
            Record::Event(record) => record.at,
        }
    }

    /// The OID of the role whose work it shows. Metrics and the events of nodes have none.
    pub fn role(&self) -> Option<u32> {
        match self {
            Record::Metrics(_) => None,
            Record::Statement(record) => Some(record.role),
            Record::Session(record) => Some(record.client.role),
            Record::Execution(record) => Some(record.client.role),
            Record::Event(record) => record.client.as_ref().map(|client| client.role),
        }
    }

    /// Its approximate size in memory. The encoded size stands for its texts.
    pub fn memory_bytes(&self) -> u64 {
        (size_of::<Record>() + postcard::serialized_size(self).unwrap_or(0)) as u64
    }
}

/// The main metrics of a node. Counts are those of the interval, and the other values those of its end.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Metrics {
    /// The end of the interval.
    pub at: i64,
    /// Its length.
    pub interval_us: u64,
    /// Statements that have begun.
    pub statements: u64,
    /// Statements that have failed.
    pub errors: u64,
    /// Transactions that were retried.
    pub retries: u64,
    /// The median time of the statements that have ended.
    pub latency_p50_us: u64,
    /// Their 99th percentile.
    pub latency_p99_us: u64,
    /// The CPU time of the process.
    pub cpu_us: u64,
    /// The CPUs that it may use.
    pub cpus: f64,
    /// Its resident memory.
    pub memory_bytes: u64,
    /// The size of the file system of its data, without the free blocks that are reserved for root.
    pub disk_bytes: u64,
    /// How much of that is free.
    pub disk_free_bytes: u64,
    /// The node has refused writes for lack of space during the interval.
    pub is_disk_full: bool,
    /// Open sessions.
    pub sessions: u32,
    /// Sessions that run a statement.
    pub active_sessions: u32,
    /// Sessions that wait for a lock.
    pub waiting_sessions: u32,
    /// The age of the oldest open transaction.
    pub oldest_transaction_us: u64,
}

/// The calls of one statement with one plan that have ended at a node during an interval.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct StatementInterval {
    /// The end of the interval.
    pub at: i64,
    /// Its length.
    pub interval_us: u64,
    /// The OID of the current role, as `userid` in pg_stat_statements.
    pub role: u32,
    /// The OID of the database.
    pub database: u32,
    /// The fingerprint of the statement.
    pub query_id: u64,
    /// The fingerprint of the shape of its plan; 0 if it has no plan.
    pub plan_id: u64,
    /// The statement without constants.
    pub text: String,
    /// The plan as EXPLAIN shows it, without constants and costs.
    pub plan: String,
    /// What is needed to make this plan again, for a pin. Empty if it cannot be pinned.
    pub outline: Vec<u8>,
    /// Calls, with those that have failed.
    pub calls: u64,
    /// Calls that have failed.
    pub errors: u64,
    /// The time of all calls.
    pub total_us: u64,
    /// The longest call.
    pub max_us: u64,
    /// Rows that were returned or changed.
    pub rows: u64,
    /// Rows and index entries that were read.
    pub rows_read: u64,
    /// Round trips to other nodes.
    pub round_trips: u64,
    /// Retries of the transaction.
    pub retries: u64,
    /// The time of waits for locks.
    pub lock_wait_us: u64,
}

/// Who runs a statement.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Client {
    /// The process id of the session.
    pub pid: i32,
    /// The OID of the role that has logged in. It decides who may see the record, because names can be reused.
    pub role: u32,
    /// The name of that role.
    pub user: String,
    /// The name of the database.
    pub database: String,
    /// application_name
    pub application: String,
}

/// The session that another one waits for, as it was during the wait.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Blocker {
    /// The session.
    pub client: Client,
    /// Its state in pg_stat_activity.
    pub state: String,
    /// The start of its transaction.
    pub xact_start: Option<i64>,
    /// Its current or last statement.
    pub statement: String,
}

/// A session that runs a statement, or that is idle in a transaction.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct SessionSample {
    /// When it was seen.
    pub at: i64,
    /// The session.
    pub client: Client,
    /// Its state in pg_stat_activity.
    pub state: String,
    /// The start of its transaction.
    pub xact_start: Option<i64>,
    /// The start of its statement.
    pub query_start: i64,
    /// The fingerprint of the statement; 0 if it is not known.
    pub query_id: u64,
    /// Its current or last statement.
    pub statement: String,
    /// `wait_event_type` and `wait_event`.
    pub wait: Option<(String, String)>,
    /// What it waits to lock, such as a table or a row, in words and without values of keys.
    pub lock: Option<String>,
    /// Whom it waits for.
    pub blocker: Option<Blocker>,
}

/// A statement that was slow or has failed.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Execution {
    /// When it ended.
    pub at: i64,
    /// Its time.
    pub duration_us: u64,
    /// The session.
    pub client: Client,
    /// The fingerprint of the statement; 0 if it could not be parsed.
    pub query_id: u64,
    /// As in [`StatementInterval`].
    pub plan_id: u64,
    /// The statement.
    pub statement: String,
    /// Its plan.
    pub plan: Option<String>,
    /// The SQLSTATE of its error.
    pub sqlstate: Option<String>,
    /// Retries of its transaction.
    pub retries: u32,
    /// The time of its waits for locks.
    pub lock_wait_us: u64,
    /// What it has waited to lock, as in [`SessionSample`].
    pub lock: Option<String>,
    /// Whom it has waited for last.
    pub blocker: Option<Blocker>,
}

/// Something that has happened once.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Event {
    /// When.
    pub at: i64,
    /// A few words, such as `node started`. It is text, so that an older binary can show the kinds of a newer one.
    pub kind: String,
    /// What has happened, in one line.
    pub detail: String,
    /// The session that has caused it.
    pub client: Option<Client>,
}
