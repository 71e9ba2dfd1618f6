//! [`Deleter`]: deletes the rows that a search has found, through SQL, so that foreign keys and triggers work.
//!
//! ```text
//!   BEGIN ISOLATION LEVEL SERIALIZABLE
//!   SELECT key, expiration <= cutoff FROM t WHERE key IN (found) FOR UPDATE SKIP LOCKED       L1, L2
//!   DELETE FROM t WHERE key IN (those that are still expired)
//!   COMMIT, with the table's descriptor and the job's claim in the read set                   L1, J1
//! ```

use std::time::Duration;

use catalog::{Snapshot, TTL_DELETE_BATCH_SIZE, TTL_DELETE_RATE_LIMIT, TTL_SELECT_RATE_LIMIT, layout};
use datum::error::sqlstate;
use datum::semantics::unmarked;
use datum::{Datum, Error, Result, Type};
use exec::OwnerSession;
use jobs::{Saver, encode};
use sql::deparse::quote_identifier;
use tokio::time::Instant;
use txn::FailureKind;

use crate::job::{Leftovers, Progress};
use crate::plan::{Plan, Source};
use crate::planted::{self, Bug};
use crate::{Service, number};

base::threshold! {
    /// The rows per second that row TTL deletes from a table without `ttl_delete_rate_limit`; 0 means no limit.
    DEFAULT_RATE: u64 = 0, Count "sql.ttl.default_delete_rate_limit", settable 0..=1_000_000_000;
    /// The rows that row TTL deletes in one transaction from a table without `ttl_delete_batch_size`.
    BATCH_ROWS: u64 = 100, Count "sql.ttl.default_delete_batch_size", settable 1..=BATCH_ROWS_MAX;
}

/// The optimiser does not look up longer lists of keys.
const BATCH_ROWS_MAX: u64 = 500;

/// These replace the stored settings of the owner and of the database.
const SETTINGS: &[(&str, &str)] = &[
    ("application_name", "row-level-ttl"),
    // As in the search.
    ("TimeZone", "UTC"),
    ("DateStyle", "ISO, MDY"),
    // A cascade or a trigger may meet a lock, while a client waits for a row of the batch.
    ("lock_timeout", "250ms"),
    ("statement_timeout", "0"),
    ("transaction_timeout", "0"),
    ("default_transaction_use_follower_reads", "off"),
];

/// The values of a primary key.
type RowKey = Vec<Datum>;

/// Deletes the rows of one page.
pub struct Deleter<'a> {
    service: &'a Service,
    plan: &'a Plan,
    source: &'a Source,
    saver: Saver,
    until: i64,
    progress: &'a mut Progress,
    session: OwnerSession,
    left: Leftovers,
}

/// What the statements of a batch have done.
struct Counts {
    prolonged: usize,
    /// `None`: there was no row to delete.
    deleted: Option<usize>,
}

impl<'a> Deleter<'a> {
    /// It deletes rows that expire at `until` or before, and saves `progress` with each batch.
    pub fn new(
        service: &'a Service,
        plan: &'a Plan,
        source: &'a Source,
        saver: Saver,
        until: i64,
        progress: &'a mut Progress,
    ) -> Result<Deleter<'a>> {
        let session = OwnerSession::open(&service.node, &plan.catalog, &plan.table, SETTINGS)?;
        Ok(Deleter { service, plan, source, saver, until, progress, session, left: Leftovers::default() })
    }

    /// Returns the rows that stay. `None` if it has stopped because the plan no longer holds, or row TTL is off.
    pub async fn delete(mut self, keys: &[RowKey]) -> jobs::Result<Option<Leftovers>> {
        let plan = self.plan;
        let limit = |option: &str| number(&plan.table.ttl, option).filter(|value| *value > 0);
        let mut rest = keys;
        while !rest.is_empty() {
            // An operator may change the defaults between two batches.
            let deletions = number(&plan.table.ttl, TTL_DELETE_RATE_LIMIT).unwrap_or(DEFAULT_RATE.get());
            let rate =
                limit(TTL_SELECT_RATE_LIMIT).into_iter().chain([deletions]).filter(|rate| *rate > 0).min();
            // A batch has the rows of one second at most.
            let size = limit(TTL_DELETE_BATCH_SIZE).unwrap_or(BATCH_ROWS.get()).min(rate.unwrap_or(u64::MAX));
            let (batch, later) = rest.split_at(rest.len().min(size.min(BATCH_ROWS_MAX) as usize));
            rest = later;
            let began = Instant::now();
            if !crate::IS_ENABLED.get() || !self.delete_batch(batch).await? {
                return Ok(None);
            }
            if let Some(rate) = rate {
                tokio::time::sleep_until(began + Duration::from_secs_f64(batch.len() as f64 / rate as f64))
                    .await;
            }
        }
        Ok(Some(self.left))
    }

    /// L2: halves a batch that fails, down to the rows that fail. Returns whether the plan still holds.
    async fn delete_batch(&mut self, batch: &[RowKey]) -> jobs::Result<bool> {
        let mut pending = vec![batch];
        while let Some(keys) = pending.pop() {
            let attempt = self.attempt(keys).await;
            self.session.rollback();
            let error = match attempt {
                Ok(true) => continue,
                Ok(false) => return Ok(false),
                Err(error) => error,
            };
            if let Some(stop) = interruption(&error) {
                return Err(stop);
            }
            let service = self.service;
            let catalog = service.catalog().await?;
            if !self.plan.holds_in(&catalog, self.source) {
                return Ok(false);
            }
            if keys.len() == batch.len() {
                // What fails without any row, such as a missing privilege or a locked table, would fail for each.
                let without_rows = self.run_statements(&[]).await;
                self.session.rollback();
                without_rows?;
            }
            if keys.len() > 1 {
                let (first, second) = keys.split_at(keys.len() / 2);
                pending.extend([second, first]);
            } else if is_contention(&error) {
                self.left.skipped += 1;
            } else {
                self.left.add_failure(&error);
            }
        }
        Ok(true)
    }

    /// One transaction. Returns whether the plan still holds.
    async fn attempt(&mut self, keys: &[RowKey]) -> Result<bool> {
        let Counts { prolonged, deleted } = self.run_statements(keys).await?;
        let (plan, source, count) = (self.plan, self.source, deleted.unwrap_or(0));
        if deleted.is_some() {
            let mut progress = self.progress.clone();
            progress.deleted += count as u64;
            let holds = |catalog: &Snapshot| plan.holds_in(catalog, source);
            let tables = (plan.table.id, source.table.id);
            if !self.session.commit_if(tables, &holds, &self.saver, encode(&progress)).await? {
                return Ok(false);
            }
            *self.progress = progress;
            self.service.metrics.deleted.add(count as u64);
        }
        self.left.skipped += keys.len().saturating_sub(prolonged + count) as u64;
        Ok(true)
    }

    /// All of a transaction but its end.
    async fn run_statements(&mut self, keys: &[RowKey]) -> Result<Counts> {
        let (plan, source) = (self.plan, self.source);
        let table = &source.name;
        self.session.run("BEGIN ISOLATION LEVEL SERIALIZABLE", Vec::new()).await?;

        let KeyList { columns, condition, mut params } = KeyList::new(source, keys);
        params.push((Type::TimestampTz, Datum::TimestampTz(self.until)));
        let is_expired = format!("({}) <= ${}", unmarked(plan.table.ttl.expiration()), params.len());
        let select = format!(
            "SELECT {columns}, {is_expired} FROM ONLY {table} WHERE {condition} FOR UPDATE SKIP LOCKED"
        );
        let (mut expired, mut prolonged) = (Vec::new(), 0);
        for mut row in self.session.run(&select, params).await? {
            let is_expired = row.pop().and_then(|value| value.as_bool()) == Some(true);
            if is_expired || planted::on(Bug::TtlWithoutRecheck) {
                expired.push(row);
            } else {
                prolonged += 1;
            }
        }
        if expired.is_empty() && !keys.is_empty() {
            return Ok(Counts { prolonged, deleted: None });
        }

        let KeyList { condition, params, .. } = KeyList::new(source, &expired);
        let delete = format!("DELETE FROM ONLY {table} WHERE {condition} RETURNING 1");
        let deleted = self.session.run(&delete, params).await?.len();
        Ok(Counts { prolonged, deleted: Some(deleted) })
    }
}

/// Rows by their primary keys, in SQL.
struct KeyList {
    /// `a, b`
    columns: String,
    /// `(a, b) IN (($1, $2), ($3, $4))`
    condition: String,
    params: Vec<(Type, Datum)>,
}

impl KeyList {
    fn new(source: &Source, keys: &[RowKey]) -> KeyList {
        let table = &source.table;
        let key: Vec<_> =
            layout::primary_key_ordinals(table).into_iter().map(|at| &table.columns[at]).collect();
        let columns = key.iter().map(|column| quote_identifier(&column.name)).collect::<Vec<_>>().join(", ");
        let (mut params, mut rows) = (Vec::new(), Vec::new());
        for values in keys {
            let first = params.len() + 1;
            params.extend(key.iter().map(|column| column.ty.ty).zip(values.iter().cloned()));
            let places: Vec<String> = (first..=params.len()).map(|place| format!("${place}")).collect();
            rows.push(format!("({})", places.join(", ")));
        }
        let condition = if rows.is_empty() {
            "false".to_owned()
        } else {
            format!("({columns}) IN ({})", rows.join(", "))
        };
        KeyList { columns, condition, params }
    }
}

/// Why the job stops, if an error is about the cluster or the job's claim, and not about the rows.
fn interruption(error: &Error) -> Option<jobs::Error> {
    let code = error.code();
    let is_of_cluster = ["08", "57", "58", "72"].iter().any(|class| code.starts_with(*class))
        || matches!(code, sqlstate::STATEMENT_COMPLETION_UNKNOWN | sqlstate::DISK_FULL);
    if !is_of_cluster || error.fields().is_raised {
        return None;
    }
    Some(match jobs::Error::from(error.clone()) {
        jobs::Error::Replaced => jobs::Error::Replaced,
        _ => jobs::Error::Interrupted(error.clone()),
    })
}

/// Whether another transaction was in the way.
fn is_contention(error: &Error) -> bool {
    matches!(FailureKind::from(error), FailureKind::Conflict(_) | FailureKind::LockTimeout)
}
