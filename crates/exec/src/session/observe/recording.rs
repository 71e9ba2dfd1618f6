//! Decides which statements of a session are recorded, and passes them to the slow-statement log and to the exporter
//! of traces ([`exec_state::node::telemetry`]).
//!
//! A transaction belongs to one trace: a statement without a `traceparent` continues the trace of the one before it.
//! Drivers send COMMIT without a comment, and that is where the writes are replicated.

use std::sync::{Arc, Weak};
use std::time::Duration;

use base::trace::{self, Context, Kind, Recording, TraceParent};
use datum::{Error, Result};
use exec_state::basics::api::Completion;
use exec_state::node::telemetry::{Report, SpanIds, shorten};
use exec_state::observation::incidents::SLOW;
use exec_state::session::settings::CachedSettings;
use sql::StatementKind;
use sql::plan::Query;

use super::executions::{shown_plan, shown_text};
use crate::session::portal::{Portal, Prepared};
use crate::session::{Block, Session};

base::threshold! {
    /// Statements that take at least this long are logged in all sessions, whatever their
    /// `log_min_duration_statement` is; 0 leaves the choice to that setting.
    SLOW_AFTER: Duration = Duration::ZERO, Time "sql.log.slow_query.latency_threshold",
        settable Duration::ZERO..=Duration::from_secs(86_400);
}

/// What a session needs to observe its statements.
#[derive(Default)]
pub(in crate::session) struct Observer {
    /// log_min_duration_statement. This and `setting` are copies, so that a statement takes no lock for them.
    slow_after: Option<Duration>,
    /// The parent in `traceparent` or `application_name`.
    setting: Option<TraceParent>,
    /// The parent in a comment of the current query string.
    comment: Option<TraceParent>,
    /// The trace of the current transaction, once that is decided. The inner `None`: it is not traced.
    transaction: Option<Option<TraceParent>>,
    /// The time of parsing and planning before the next statement, and for which one; `None`: of a simple query.
    preparation: Option<(Option<Weak<Prepared>>, [(Kind, Duration); 2])>,
    /// The statement under way, if it is recorded.
    running: Option<Box<Observation>>,
    /// A COPY FROM whose data has not ended, and when it began by the monotonic clock.
    copy: Option<(Arc<Prepared>, Duration)>,
    /// How often the transaction was retried during the statement under way.
    pub(super) retries: u32,
    /// A statement has failed with transaction_timeout, so the end of the session is in the log already.
    pub(super) has_timed_out: bool,
}

struct Observation {
    recording: Recording,
    /// The setting at the start of the statement.
    slow_after: Option<Duration>,
    /// The trace that it continues.
    parent: Option<TraceParent>,
    /// Its span, if it is sampled.
    ids: Option<SpanIds>,
}

impl Observer {
    pub fn new(settings: &CachedSettings) -> Observer {
        let mut observer = Observer::default();
        observer.follow(settings);
        observer
    }

    /// The settings may have changed.
    pub fn follow(&mut self, settings: &CachedSettings) {
        (self.slow_after, self.setting) = (settings.slow_after, settings.trace_parent);
    }

    /// The lower one of the limits that the session and the cluster have for slow statements.
    fn slow_limit(&self) -> Option<Duration> {
        let of_cluster = Some(SLOW_AFTER.get()).filter(|limit| !limit.is_zero());
        self.slow_after.into_iter().chain(of_cluster).min()
    }

    /// Whether the history keeps the statement under way if it succeeds after this time.
    fn is_slow(&self, took: Duration) -> bool {
        took >= SLOW
            || self.running.as_ref().and_then(|running| running.slow_after).is_some_and(|limit| took >= limit)
    }

    /// The context of the statement under way.
    pub fn context(&self) -> Option<Context> {
        self.running.as_ref().map(|running| running.recording.context())
    }

    /// The transaction has ended.
    pub fn end_transaction(&mut self) {
        self.transaction = None;
    }

    /// The transaction is retried.
    pub fn retried(&mut self) {
        self.retries += 1;
    }
}

impl Session {
    fn is_observed(&self) -> bool {
        self.observer.slow_limit().is_some() || self.node.config.traces.is_some()
    }

    /// The monotonic clock, if statements may be recorded.
    pub(in crate::session) fn observed_now(&self) -> Option<Duration> {
        self.is_observed().then(|| self.node.env.clock().monotonic())
    }

    /// Parsing began at `began` and ended at `parsed`, and planning ends now. That time counts for the statement if it
    /// is the next one that runs. The time until the client lets it run does not.
    pub(in crate::session) fn observe_preparation(
        &mut self,
        prepared: Option<&Arc<Prepared>>,
        began: Option<Duration>,
        parsed: Option<Duration>,
    ) {
        let (Some(began), Some(now)) = (began, self.observed_now()) else { return };
        let parsed = parsed.unwrap_or(now);
        let steps = [(Kind::Parse, parsed.saturating_sub(began)), (Kind::Plan, now.saturating_sub(parsed))];
        self.observer.preparation = Some((prepared.map(Arc::downgrade), steps));
    }

    /// The next statements come from this text.
    pub(in crate::session) fn observe_text(&mut self, text: &str) {
        self.observer.comment = None;
        if self.is_observed() && text.contains("traceparent") {
            let mut comments = sql::comments(text).into_iter();
            self.observer.comment =
                comments.find_map(|comment| TraceParent::find(comment.split_once("traceparent")?.1));
        }
    }

    /// Before a portal runs.
    pub(in crate::session) fn observe_begin(&mut self, portal: &Portal) {
        if self.observer.copy.is_some() {
            // The client has abandoned it.
            (self.observer.copy, self.observer.running) = (None, None);
            self.shared.watched.set_copying(false);
        }
        self.observer.retries = 0;
        self.shared.watched.begin(portal.prepared.parsed.as_ref().map_or(0, sql::Parsed::fingerprint));
        if self.is_observed() {
            let is_this = |prepared: &Option<Weak<Prepared>>| match prepared {
                Some(prepared) => prepared.as_ptr() == Arc::as_ptr(&portal.prepared),
                None => portal.prepared.simple,
            };
            let preparation = self.observer.preparation.take().filter(|(prepared, _)| is_this(prepared));
            self.begin_recording(preparation.as_ref().map_or(&[], |(_, steps)| steps));
        }
    }

    /// After a portal has run. `began` and `ended` are readings of the monotonic clock.
    pub(in crate::session) fn observe_end(
        &mut self,
        portal: &Portal,
        result: &Result<Completion>,
        (began, ended): (Duration, Duration),
    ) {
        if matches!(result, Ok(Completion::CopyIn)) {
            self.observer.copy = Some((portal.prepared.clone(), began));
            self.shared.watched.set_copying(true);
            return;
        }
        let took = ended.saturating_sub(began);
        self.node.counters.statement_metrics.observe(portal.kind(), took);
        // A failure was reported before its rollback.
        if result.is_ok() && self.observer.is_slow(took) {
            self.report_execution(Some(&portal.prepared), portal.plan.as_deref(), took, None);
        }
        self.end_recording(Some(&portal.prepared), portal.plan.as_deref(), result.as_ref().err());
        if self.block == Block::None {
            self.observer.end_transaction();
        }
        if result.is_err() {
            // The rollback may have restored settings.
            self.shared.change_settings(|settings| self.observer.follow(settings.cached()));
        }
    }

    /// The data of a COPY FROM has ended.
    pub(in crate::session) fn observe_copy(&mut self, error: Option<&Error>) {
        if let Some((prepared, began)) = self.observer.copy.take() {
            let took = self.node.env.clock().monotonic().saturating_sub(began);
            self.node.counters.statement_metrics.observe(Some(StatementKind::Copy), took);
            self.shared.watched.set_copying(false);
            if error.is_some() || self.observer.is_slow(took) {
                self.report_execution(Some(&prepared), None, took, error);
            }
            self.end_recording(Some(&prepared), None, error);
        }
    }

    /// Commits an implicit transaction after its last statement has ended: at a Sync, or after a COPY. If it has writes,
    /// it is observed as a statement COMMIT.
    pub(in crate::session) async fn observed_commit(&mut self) -> Result<()> {
        let writes = self.observer.copy.is_none() && self.tx.as_ref().is_some_and(|tx| tx.txn().has_writes());
        let began = writes.then(|| self.node.env.clock().monotonic());
        if writes && self.is_observed() {
            self.begin_recording(&[]);
        }
        self.observer.retries = 0;
        self.shared.watched.begin(self.shared.watched.query_id());
        let result = trace::scope(self.observer.context(), self.commit_log()).await;
        if let Some(began) = began {
            let took = self.node.env.clock().monotonic().saturating_sub(began);
            self.node.counters.statement_metrics.observe(Some(StatementKind::Commit), took);
            if result.is_err() || self.observer.is_slow(took) {
                self.report_execution(None, None, took, result.as_ref().err());
            }
            self.end_recording(None, None, result.as_ref().err());
        } else if let Err(error) = &result {
            self.report_execution(None, None, Duration::ZERO, Some(error));
        }
        result
    }

    fn begin_recording(&mut self, earlier: &[(Kind, Duration)]) {
        let slow_after = self.observer.slow_limit();
        let Observer { setting, comment, transaction, .. } = self.observer;
        let parent = comment.or(setting).or(transaction.flatten());
        let sampled = self.node.config.traces.as_ref().is_some_and(|export| match parent {
            Some(parent) => parent.sampled,
            None if transaction.is_some() || export.current_ratio() <= 0.0 => false,
            None => self.node.env.rng().next_f64() < export.current_ratio(),
        });
        let ids = sampled.then(|| self.new_span(parent));
        let own = ids.map(|ids| TraceParent { trace_id: ids.trace, span_id: ids.span, sampled });
        self.observer.transaction = Some(parent.or(own));
        if sampled || slow_after.is_some() {
            let recording = Recording::begin(earlier);
            self.observer.running = Some(Box::new(Observation { recording, slow_after, parent, ids }));
        }
    }

    fn new_span(&self, parent: Option<TraceParent>) -> SpanIds {
        let rng = self.node.env.rng();
        SpanIds {
            trace: parent.map_or_else(|| rng.next_u128().max(1), |parent| parent.trace_id),
            span: rng.next_u64().max(1),
            parent: parent.map(|parent| parent.span_id),
        }
    }

    /// `prepared` is `None` for an implicit commit.
    fn end_recording(&mut self, prepared: Option<&Prepared>, plan: Option<&Query>, error: Option<&Error>) {
        let Some(running) = self.observer.running.take() else { return };
        let Observation { recording, slow_after, parent, mut ids } = *running;
        let recorded = recording.finish();
        let is_slow = slow_after.is_some_and(|limit| recorded.took >= limit);
        if !is_slow && ids.is_none() {
            return;
        }
        let (kind, text) = match prepared.map(|prepared| &prepared.parsed) {
            Some(Some(parsed)) => (parsed.kind(), parsed.text()),
            Some(None) => return,
            None => (StatementKind::Commit, "COMMIT"),
        };
        let (node, shared) = (&self.node, &self.shared);
        if ids.is_none() && parent.is_none() && node.config.traces.is_some() {
            // A slow statement is worth a trace, unless its client has decided against one.
            ids = Some(self.new_span(None));
        }
        let mut report = Report {
            command: kind.command_tag().trim_end_matches(" 0"),
            statement: shown_text(text, kind, error),
            node: node.coordinator.node(),
            session: shared.pid,
            user: shared.login.session.name.clone(),
            database: shared.database_name.to_string(),
            application: shorten(shared.change_settings(|s| s.get("application_name")).unwrap_or_default()),
            retries: self.observer.retries,
            sqlstate: error.map(Error::code),
            ended: node.env.clock().wall(),
            recorded,
        };
        if is_slow {
            let plan = prepared.and_then(|prepared| shown_plan(prepared, plan)).map(|(plan, _)| plan);
            let trace = ids.map(|ids| ids.trace).or(parent.map(|parent| parent.trace_id));
            node.counters.statement_metrics.log_slow(&mut report, plan.as_deref(), trace);
        }
        if let (Some(export), Some(ids)) = (&node.config.traces, ids) {
            node.counters.statement_metrics.export(export, ids, report);
        }
    }
}
