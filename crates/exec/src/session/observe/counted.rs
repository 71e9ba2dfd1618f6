//! Counts the statements of a session for pg_stat_statements and its end for pg_stat_database, and lists its long ones as jobs.

use std::sync::Arc;
use std::time::Duration;

use datum::error::sqlstate;
use datum::{Error, Result};
use exec_state::api::Completion;
use exec_state::jobs::{Job, RunningJob};
use exec_state::statement_stats::{Sample, StatementKey, TEXT_BYTES_MAX};
use sql::StatementKind;
use system_views::Counter;

use crate::session::Session;
use crate::session::portal::{Portal, Prepared};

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
        let job = portal.prepared.parsed.as_ref().and_then(|parsed| {
            let job = Job::new(job_kind(parsed.kind())?, parsed.normalized(TEXT_BYTES_MAX));
            let session = Some((self.shared.pid, self.shared.login.session.name.clone()));
            Some(Box::new(self.node.begin_job(Job { session, ..job })))
        });
        Counting { began, is_first: !portal.has_begun(), job }
    }

    /// After a portal has run for this time. As in PostgreSQL, a statement that fails is not counted.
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
            Ok(Completion::Empty) | Err(_) => return,
        };
        let earlier = (!counting.is_first).then_some(portal.spent);
        portal.spent = earlier.unwrap_or_default() + took;
        self.count_success(counting, &portal.prepared, Sample { earlier, took, rows });
    }

    /// A COPY FROM has taken data, and has this many rows now.
    pub(in crate::session) fn count_copied(&mut self, rows: &Result<u64>, is_last: bool) {
        let (Some(mut copying), &Ok(rows)) = (self.copying.take(), rows) else { return };
        // Clients may send one message for each row, and the number changes once for each batch.
        if let Some(job) = &copying.counting.job
            && std::mem::replace(&mut copying.rows, rows) != rows
        {
            job.progress(format!("{rows} rows"));
        }
        if !is_last {
            self.copying = Some(copying);
            return;
        }
        let Copying { counting, prepared, .. } = *copying;
        let took = self.node.env.clock().monotonic().saturating_sub(counting.began);
        self.count_success(counting, &prepared, Sample { earlier: None, took, rows });
    }

    fn count_success(&mut self, counting: Counting, prepared: &Prepared, sample: Sample) {
        if let Some(job) = counting.job {
            job.end(true);
        }
        let Some(parsed) = &prepared.parsed else { return };
        // As in PostgreSQL, only what it prepares has a row.
        if matches!(parsed.kind(), StatementKind::Session("PREPARE")) {
            return;
        }
        let role = self.shared.change_settings(|settings| settings.identity().current().id.0);
        let key = StatementKey { role, database: self.shared.database.0, query_id: parsed.fingerprint() };
        self.node.statement_stats.add(key, sample, || parsed.normalized(TEXT_BYTES_MAX));
        if sample.earlier.is_none() && !parsed.kind().is_transaction_control() {
            self.note_statement_writes(key);
        }
    }
}

/// The number at the end of a command tag such as `INSERT 0 3`.
fn rows_in(tag: &str) -> u64 {
    tag.rsplit_once(' ').and_then(|(_, count)| count.parse().ok()).unwrap_or(0)
}
