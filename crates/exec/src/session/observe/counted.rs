//! Counts the statements of a session for pg_stat_statements and the history, and its end for pg_stat_database. Lists
//! its long statements as jobs.

use std::sync::Arc;
use std::time::Duration;

use datum::error::sqlstate;
use datum::{Error, Result};
use exec_state::basics::api::Completion;
use exec_state::node::jobs::{Job, RunningJob};
use exec_state::node::plan_pins;
use exec_state::node::statement_intervals::{PlanDescription, Work};
use exec_state::node::statement_stats::{Sample, StatementKey, TEXT_BYTES_MAX};
use sql::StatementKind;
use sql::plan::Query;
use system_views::Counter;

use crate::session::Session;
use crate::session::portal::{Portal, Prepared};

/// Longer texts of plans are cut.
const PLAN_BYTES_MAX: usize = 8 << 10;

/// What a session has done since it began.
#[derive(Default)]
pub(in crate::session) struct Totals {
    rows_read: u64,
    round_trips: u64,
    lock_wait: Duration,
}

/// A run of a portal that has begun.
pub(in crate::session) struct Counting {
    /// By the monotonic clock.
    began: Duration,
    /// The portal starts, and is not asked for more rows.
    is_first: bool,
    job: Option<Box<RunningJob>>,
}

/// A COPY FROM whose data has not ended.
pub(in crate::session) struct Copying {
    counting: Counting,
    prepared: Arc<Prepared>,
    rows: u64,
}

fn job_kind(kind: StatementKind) -> Option<&'static str> {
    Some(match kind {
        StatementKind::Ddl("CREATE INDEX") | StatementKind::Utility(sql::Utility::Reindex) => "index build",
        StatementKind::Ddl(_) => "schema change",
        StatementKind::Copy => "copy",
        StatementKind::Utility(sql::Utility::Analyze | sql::Utility::Vacuum) => "analyze",
        _ => return None,
    })
}

impl Session {
    /// The session ends although its client has not asked for that: with this error, or because the connection is lost.
    pub fn count_abnormal_end(&self, error: Option<&Error>) {
        let counter = match error.map(Error::code) {
            None => Counter::SessionsAbandoned,
            Some(sqlstate::ADMIN_SHUTDOWN) => Counter::SessionsKilled,
            Some(_) => Counter::SessionsFatal,
        };
        self.shared.counters.add(counter, 1);
    }

    /// Before a portal runs.
    pub(in crate::session) fn count_begin(&mut self, portal: &Portal, began: Duration) -> Counting {
        self.watch_statement_writes();
        if self.node.keeps_history() {
            self.earlier_work = self.totals();
        }
        let job = portal.prepared.parsed.as_ref().and_then(|parsed| {
            let job = Job::new(job_kind(parsed.kind())?, parsed.normalized(TEXT_BYTES_MAX));
            let session = Some((self.shared.pid, self.shared.shown_user(&self.node.catalog.latest())));
            Some(Box::new(self.node.begin_job(Job { session, ..job })))
        });
        Counting { began, is_first: !portal.has_begun(), job }
    }

    fn totals(&self) -> Totals {
        Totals {
            rows_read: self.shared.counters.rows_read(),
            round_trips: self.shared.round_trips.count(),
            lock_wait: self.shared.lock_wait_total(),
        }
    }

    /// After a portal has run for this time.
    pub(in crate::session) fn count_end(
        &mut self,
        counting: Counting,
        portal: &mut Portal,
        (took, max_rows): (Duration, usize),
        result: &Result<Completion>,
    ) {
        let rows = match result {
            Ok(Completion::Done(tag)) => rows_in(tag),
            Ok(Completion::Suspended) => max_rows as u64,
            Ok(Completion::CopyIn) => {
                self.copying =
                    Some(Box::new(Copying { counting, prepared: portal.prepared.clone(), rows: 0 }));
                return;
            }
            Ok(Completion::Empty) => return,
            Err(_) => 0,
        };
        let earlier = (!counting.is_first).then_some(portal.spent);
        portal.spent = earlier.unwrap_or_default() + took;
        // COPY TO and CREATE TABLE AS have their plan inside of the statement.
        let has_inner_plan = matches!(portal.kind(), Some(StatementKind::Copy | StatementKind::Ddl(_)));
        let bound = if has_inner_plan || result.is_err() { portal.prepared.last_bound() } else { None };
        let inner = bound.as_ref().filter(|_| has_inner_plan).and_then(|bound| bound.plan());
        let is_hidden = bound.as_ref().is_some_and(|bound| bound.hides_plan());
        let plan = portal.plan.as_deref().or(inner).filter(|_| !is_hidden);
        self.count_run(counting, &portal.prepared, plan, Sample { earlier, took, rows }, result.is_err());
    }

    /// A COPY FROM has taken data, and has this many rows now.
    pub(in crate::session) fn count_copied(&mut self, rows: &Result<u64>, is_last: bool) {
        let Some(mut copying) = self.copying.take() else { return };
        let (has_failed, rows) = (rows.is_err(), rows.as_ref().copied().unwrap_or(0));
        // Clients may send one message for each row, and the number changes once for each batch.
        if let Some(job) = &copying.counting.job
            && !has_failed
            && std::mem::replace(&mut copying.rows, rows) != rows
        {
            job.progress(format!("{rows} rows"));
        }
        if !is_last && !has_failed {
            self.copying = Some(copying);
            return;
        }
        let Copying { counting, prepared, .. } = *copying;
        let took = self.node.env.clock().monotonic().saturating_sub(counting.began);
        self.count_run(counting, &prepared, None, Sample { earlier: None, took, rows }, has_failed);
    }

    /// As in PostgreSQL, pg_stat_statements does not count a statement that fails. The history does.
    fn count_run(
        &mut self,
        counting: Counting,
        prepared: &Prepared,
        plan: Option<&Query>,
        sample: Sample,
        has_failed: bool,
    ) {
        // A job that is dropped has failed.
        if let Some(job) = counting.job.filter(|_| !has_failed) {
            job.end(true);
        }
        let Some(parsed) = &prepared.parsed else { return };
        if let Some(query) = plan.filter(|query| query.pinning.is_some()) {
            self.node.note_pinned_run(&self.shared, parsed.fingerprint(), query);
        }
        let describe = || plan.map(|query| description(query, parsed.kind())).unwrap_or_default();
        let work = self.node.keeps_history().then(|| {
            let (now, before) = (self.totals(), &self.earlier_work);
            Work {
                plan_id: plan.map_or(0, sql::plan_id),
                describe: &describe,
                has_failed,
                rows_read: now.rows_read.saturating_sub(before.rows_read),
                round_trips: now.round_trips.saturating_sub(before.round_trips),
                retries: u64::from(self.observer.retries),
                lock_wait: now.lock_wait.saturating_sub(before.lock_wait),
            }
        });
        if has_failed && work.is_none() {
            return;
        }
        // As in PostgreSQL, only what it prepares has a row.
        if matches!(parsed.kind(), StatementKind::Session("PREPARE")) {
            return;
        }
        let role = self.shared.change_settings(|settings| settings.identity().current().id.0);
        let key = StatementKey { role, database: self.shared.database.0, query_id: parsed.fingerprint() };
        self.node.statement_stats.add(key, sample, work.as_ref(), || parsed.normalized(TEXT_BYTES_MAX));
        if !has_failed && sample.earlier.is_none() && !parsed.kind().is_transaction_control() {
            self.note_statement_writes(key);
        }
    }
}

/// A plan as the records of a statement of this kind have it.
#[cold]
fn description(query: &Query, kind: StatementKind) -> PlanDescription {
    use StatementKind::{Copy, Ddl, Declare, Delete, Insert, Merge, Select, Update};
    let mut text = exec_operators::explain::for_log(query, true);
    if text.len() > PLAN_BYTES_MAX {
        text.truncate(text.floor_char_boundary(PLAN_BYTES_MAX));
        text.push('…');
    }
    text.shrink_to_fit();
    // FETCH and MOVE only run the plan of another statement.
    let is_own = matches!(kind, Select | Insert | Update | Delete | Merge | Declare | Copy | Ddl(_));
    PlanDescription { text, outline: if is_own { plan_pins::outline(query) } else { Vec::new() } }
}

/// The number at the end of a command tag such as `INSERT 0 3`.
fn rows_in(tag: &str) -> u64 {
    tag.rsplit_once(' ').and_then(|(_, count)| count.parse().ok()).unwrap_or(0)
}
