//! `cut_off_max_staleness`: at a node that is cut off, a transaction reads the last state that the node's side of the
//! cut has. It is then a transaction AS OF SYSTEM TIME that has not asked for that, so each answer has a warning.
//! docs/internals/cut-off-reads.md has the invariants CO1 to CO7.
//!
//! ```text
//!   a transaction begins ── the node has a quorum ──► the present ── its first query fails with 57P03 ──┐
//!            │                                                                                          │ one replay
//!            └── it has none ──► a stale snapshot, read-only ◄──────────────────────────────────────────┘
//! ```

use std::sync::atomic::Ordering;
use std::time::Duration;

use base::Timestamp;
use catalog::keys;
use datum::error::sqlstate;
use datum::{Error, Result};
use exec_state::basics::api::Severity;
use exec_state::basics::error::from_txn;
use exec_state::basics::planted::{self, Bug};
use exec_state::basics::time::to_decimal;
use exec_state::session::read_only::refused_on_stale_snapshot;
use exec_state::session::settings::CUT_OFF_MAX_STALENESS;
use exec_state::transaction::{ReadsAt, Tx};
use proto::BoxFuture;
use sql::StatementKind;

use crate::session::Session;
use crate::session::portal::Portal;

fn cannot_read(why: &str) -> Error {
    Error::new(sqlstate::CANNOT_CONNECT_NOW, format!("cannot read at a node that is cut off: {why}"))
        .hint("Connect to a node that has a quorum.")
}

fn too_old(age: Duration, limit: Duration) -> Error {
    cannot_read(&format!("its snapshot is older than {CUT_OFF_MAX_STALENESS}")).detail(format!(
        "The snapshot is {:.1} s old, and the limit is {:.1} s.",
        age.as_secs_f64(),
        limit.as_secs_f64()
    ))
}

fn age_at(now: Timestamp, read_ts: Timestamp) -> Duration {
    Duration::from_nanos(now.wall.saturating_sub(read_ts.wall))
}

impl Session {
    /// From now on a client sends the statements. Only it can get a stale answer: jobs and the triggers of a login have
    /// the stored settings of a role too, but nobody who reads a warning.
    pub fn serve_client(&mut self) {
        self.has_client = true;
    }

    /// Whether the transaction reads a stale snapshot because the node is, or was, cut off.
    pub(in crate::session) fn reads_stale(&self) -> bool {
        self.tx.as_ref().is_some_and(Tx::is_stale)
    }

    /// The setting, if a transaction that begins now may be stale (CO4, CO5).
    pub(in crate::session) fn staleness_allowed(&self) -> Option<Duration> {
        let limit = self.shared.rare_settings().cut_off_max_staleness?;
        let has_client = self.has_client && !self.shared.connection.is_replication;
        let is_in_routine = self.nesting.depth > 0;
        let has_own_time = self.read_at.is_some() && self.read_at != self.follower_ts;
        // The client has seen results of the present from an earlier attempt.
        let repeats_present = self.log.runs > 0 && !self.log.has_met_cut;
        let has_locks = self.shared.advisory.holds_any();
        (has_client && !is_in_routine && !has_own_time && !repeats_present && !has_locks).then_some(limit)
    }

    /// Whether a transaction must ask for the quorum, although the node's lease on the catalog may still last.
    pub(in crate::session) fn doubts_quorum(&self) -> bool {
        self.log.has_met_cut || planted::on(Bug::StaleWithQuorum) && self.staleness_allowed().is_some()
    }

    /// Begins a stale transaction if the node is cut off. Returns whether it has.
    pub(in crate::session) fn begin_stale_tx(&mut self, limit: Duration) -> BoxFuture<'_, Result<bool>> {
        Box::pin(async move {
            let (node, catalog_key) = (self.node.clone(), keys::catalog_version());
            let sender = node.coordinator.sender();
            if !sender.is_cut_off(&catalog_key).await && !planted::on(Bug::StaleWithQuorum) {
                return Ok(false);
            }
            let now = node.coordinator.clock().wait_now().await.map_err(|error| from_txn(&error.into()))?;
            let oldest = if planted::on(Bug::StaleBeyondLimit) { Timestamp::ZERO } else { now.sub(limit) };
            let token = self.shared.read_after().filter(|_| !planted::on(Bug::StaleIgnoresToken));
            let at_least = oldest.max(token.unwrap_or(Timestamp::ZERO));
            let at_least = if planted::on(Bug::StaleAtCatalogTime) { Timestamp::MAX } else { at_least };
            let Some(read_ts) = sender.closed_within_reach(&catalog_key, at_least).await else {
                return Err(cannot_read("it reaches no replica that can serve the catalog"));
            };
            let read_ts = read_ts.min(now);
            self.check_staleness(read_ts, now)?;
            let tx = self.new_tx(None, ReadsAt::AsOf(read_ts)).await?;
            // Otherwise a name could mean another table than in the session's last statement.
            if !self.shared.temporary_commits.are_in(&tx.catalog) {
                return Err(cannot_read("the temporary tables of this session are newer than its snapshot"));
            }
            base::sometimes!("a node that was cut off served a stale snapshot");
            tx.snapshot.is_stale.store(true, Ordering::Relaxed);
            self.tx = Some(tx);
            self.is_read_only_by_cut = !self.shared.is_read_only();
            self.shared.set_read_only(true);
            Ok(true)
        })
    }

    /// CO2: returns the age of a snapshot, or 57P03 if the session does not accept it.
    fn check_staleness(&self, read_ts: Timestamp, now: Timestamp) -> Result<Duration> {
        let settings = self.shared.rare_settings();
        let (age, limit) = (age_at(now, read_ts), settings.cut_off_max_staleness.unwrap_or_default());
        if age > limit && !planted::on(Bug::StaleBeyondLimit) {
            return Err(too_old(age, limit));
        }
        if settings.read_after.is_some_and(|token| token > read_ts) && !planted::on(Bug::StaleIgnoresToken) {
            base::sometimes!("a stale snapshot lay before a token");
            return Err(cannot_read("its snapshot is older than read_after"));
        }
        Ok(age)
    }

    /// Before a statement of a stale transaction starts or continues: checks the age (CO2), and warns (CO3).
    #[cold]
    pub(in crate::session) fn admit_stale_answer(&self, kind: StatementKind) -> Result<()> {
        use StatementKind::{Ddl, Delete, Insert, Merge, Update};
        let Some(tx) = &self.tx else { return Ok(()) };
        let clock = self.node.coordinator.clock();
        // The last timestamp does not go back with the wall clock.
        let (read_ts, now) = (tx.read_ts(), clock.last().max(Timestamp::new(clock.physical(), 0)));
        let age = self.check_staleness(read_ts, now)?;
        if matches!(kind, Insert | Update | Delete | Merge | Ddl(_))
            || tx.statements > 0 && planted::on(Bug::StaleWarnsOnce)
        {
            return Ok(());
        }
        self.node.counters.stale_reads.inc();
        let message = format!("this node is cut off: the answer is {:.1} s old", age.as_secs_f64());
        let mut detail = format!("It is as of {}.", to_decimal(read_ts));
        if self.shared.last_commit.lock().is_some_and(|commit_ts| commit_ts > read_ts) {
            detail.push_str(" It lacks the last commit of this session.");
        }
        self.shared.notice(Severity::Warning, Error::new(sqlstate::WARNING, message).detail(detail));
        Ok(())
    }

    /// Whether a query that has failed should run again on a stale snapshot: it began before the node had noticed the
    /// cut, and its transaction has done nothing else. The caller knows that the client has got nothing from it.
    pub(in crate::session) fn may_repeat_stale<'a>(
        &'a mut self,
        portal: &Portal,
        failure: &Error,
    ) -> BoxFuture<'a, bool> {
        let is_first = |tx: &Tx| {
            let has_only_read = tx.has_only_read() || tx.is_as_of();
            !tx.is_stale() && tx.is_untouched() && tx.savepoints.is_empty() && has_only_read
        };
        let is_possible = failure.code() == sqlstate::CANNOT_CONNECT_NOW
            && !portal.prepared.reads_as_of()
            && self.log.runs == 0
            && self.staleness_allowed().is_some()
            && self.tx.as_ref().is_some_and(is_first);
        Box::pin(async move {
            let node = self.node.clone();
            self.log.has_met_cut =
                is_possible && node.coordinator.sender().is_cut_off(&keys::catalog_version()).await;
            self.log.has_met_cut
        })
    }

    /// CO3 for an error of Parse, Bind or Describe. These send no warning, but a table may be missing only in the snapshot.
    pub(in crate::session) fn with_stale_context(&self, error: Error) -> Error {
        match self.tx.as_ref().filter(|tx| tx.is_stale()) {
            Some(tx) => error.within(format!(
                "this node is cut off, and has the definitions as of {}",
                to_decimal(tx.read_ts())
            )),
            None => error,
        }
    }

    /// CO4: to a client that has not asked for READ ONLY, a refused write says that the cluster is unavailable.
    pub(in crate::session) fn explain_cut(&self, error: Error) -> Error {
        if self.is_read_only_by_cut && error.code() == sqlstate::READ_ONLY_SQL_TRANSACTION {
            return refused_on_stale_snapshot();
        }
        error
    }
}
