//! What a node tells about single statements: their durations by class, the slow-statement log, and traces.
//!
//! Like the audit log, these have no values of parameters and no error messages, and no constants of a statement that
//! may contain a secret.

use std::time::Duration;

use base::NodeId;
use base::metrics::{Counter, Histogram, Registry};
use base::trace::{Part, Recorded};
use base::unicode;
use sql::StatementKind;
use tokio::sync::mpsc;

/// The text of a statement or of a plan is cut after this many bytes.
const TEXT_BYTES_MAX: usize = 4096;

/// The values of the label `class`.
const CLASSES: [&str; 8] = ["select", "insert", "update", "delete", "copy", "ddl", "transaction", "other"];

/// Where traces go, and which.
#[derive(Clone, Debug)]
pub struct TraceExport {
    /// To the exporter. A trace that does not fit is dropped.
    pub queue: mpsc::Sender<StatementTrace>,
    /// The share of transactions that are traced although their client has given no `traceparent`.
    pub sample_ratio: f64,
}

impl TraceExport {
    /// The share that the cluster setting gives, or else `sample_ratio`.
    pub fn current_ratio(&self) -> f64 {
        let per_million = base::trace::SAMPLES_PER_MILLION.entry().setting();
        per_million.map_or(self.sample_ratio, |samples| samples as f64 / 1e6)
    }
}

/// The place of a statement's span in a trace.
#[derive(Clone, Copy, Debug)]
pub struct SpanIds {
    /// The trace.
    pub trace: u128,
    /// The statement's span.
    pub span: u64,
    /// The span of the client, or that of the first statement of the transaction.
    pub parent: Option<u64>,
}

/// A statement that has ended.
#[derive(Debug)]
pub struct Report {
    /// Its command tag.
    pub command: &'static str,
    /// Its text, without secrets.
    pub statement: String,
    /// The gateway.
    pub node: NodeId,
    /// The process id of the session.
    pub session: i32,
    /// The role that has logged in.
    pub user: String,
    /// The database.
    pub database: String,
    /// application_name
    pub application: String,
    /// How often its transaction was retried while it ran.
    pub retries: u32,
    /// The SQLSTATE of its error.
    pub sqlstate: Option<&'static str>,
    /// When it ended, in nanoseconds since the Unix epoch.
    pub ended: u64,
    /// Its spans.
    pub recorded: Recorded,
}

/// A statement for the exporter.
#[derive(Debug)]
pub struct StatementTrace {
    /// Its place in a trace.
    pub ids: SpanIds,
    /// The statement.
    pub report: Report,
    /// Counts it if the collector takes it.
    pub exported: Counter,
    /// Counts it otherwise.
    pub dropped: Counter,
}

/// The metrics.
pub struct StatementMetrics {
    durations: [Histogram; CLASSES.len()],
    slow: Counter,
    exported: Counter,
    dropped: Counter,
}

impl StatementMetrics {
    pub(crate) fn new(registry: &Registry) -> StatementMetrics {
        let duration = |class| {
            let help = "Duration of statements, by class.";
            registry.histogram("sql_statement_duration_seconds", &[("class", class)], help)
        };
        let traces = |outcome| {
            let help = "Traced statements, by whether the OTLP collector has received them.";
            registry.counter("sql_traces_total", &[("outcome", outcome)], help)
        };
        let help = "Statements that took at least log_min_duration_statement.";
        StatementMetrics {
            durations: CLASSES.map(duration),
            slow: registry.counter("sql_slow_statements_total", &[], help),
            exported: traces("exported"),
            dropped: traces("dropped"),
        }
    }

    /// Counts the duration of a statement. `None` is the empty statement.
    pub fn observe(&self, kind: Option<StatementKind>, took: Duration) {
        use StatementKind as K;
        let [select, insert, update, delete, copy, ddl, transaction, other] = &self.durations;
        let class = match kind {
            Some(K::Select | K::Fetch) => select,
            Some(K::Insert) => insert,
            Some(K::Update | K::Merge) => update,
            Some(K::Delete) => delete,
            Some(K::Copy) => copy,
            Some(K::Ddl(_)) => ddl,
            Some(kind) if kind.is_transaction_control() => transaction,
            _ => other,
        };
        class.observe(took);
    }

    /// Writes a statement to the slow-statement log.
    pub fn log_slow(&self, report: &mut Report, plan: Option<&str>, trace: Option<u128>) {
        self.slow.inc();
        let millis = |time: Duration| time.as_micros() as f64 / 1000.0;
        let Recorded { took, breakdown, .. } = &mut report.recorded;
        let gateway = took.saturating_sub(breakdown.total());
        let mut part = |part| millis(breakdown.of(part));
        tracing::info!(
            target: "slow_statement",
            duration_ms = millis(*took),
            parse_ms = part(Part::Parse),
            plan_ms = part(Part::Plan),
            lock_wait_ms = part(Part::LockWait),
            replication_ms = part(Part::Replication),
            disk_ms = part(Part::Disk),
            ranges_ms = part(Part::Ranges),
            network_ms = part(Part::Network),
            unanswered_ms = part(Part::Unanswered),
            gateway_ms = millis(gateway),
            retries = report.retries,
            sqlstate = report.sqlstate,
            session = report.session,
            user = report.user.as_str(),
            database = report.database.as_str(),
            application = report.application.as_str(),
            trace_id = trace.map(|id| format!("{id:032x}")),
            statement = report.statement.as_str(),
            plan,
            "slow statement"
        );
    }

    /// Hands a statement to the exporter. Never waits.
    pub fn export(&self, to: &TraceExport, ids: SpanIds, report: Report) {
        let (exported, dropped) = (self.exported.clone(), self.dropped.clone());
        if to.queue.try_send(StatementTrace { ids, report, exported, dropped }).is_err() {
            self.dropped.inc();
        }
    }
}

/// Whether a text may have arguments of EXECUTE. They are values of parameters, and the text does not say what they are
/// for. `kind` is `None` if the text is not known to be one statement.
pub fn has_arguments(text: &str, kind: Option<StatementKind>) -> bool {
    let is_execute = |word: &str| word.eq_ignore_ascii_case("execute");
    matches!(
        kind,
        None | Some(StatementKind::Execute | StatementKind::Explain | StatementKind::Ddl("SELECT"))
    ) && text.split(|c: char| !unicode::is_alphanumeric(c) && c != '_').any(is_execute)
}

/// The text of a statement for the log, a trace or the history.
pub fn statement_text(text: &str, kind: Option<StatementKind>) -> String {
    shorten(if has_arguments(text, kind) { sql::without_constants(text) } else { sql::redact(text) })
}

/// The same for a text that is cut off or has a syntax error. It keeps no constant. After a missing quote a secret is no
/// constant, so a text that may have one ends before its first string or comment.
pub fn doubtful_text(text: &str) -> String {
    let whole = (!sql::is_sensitive(text)).then(|| sql::without_constants(text));
    shorten(whole.filter(|whole| !whole.is_empty()).unwrap_or_else(|| {
        let text = sql::without_secrets(text);
        let end = ["'", "$", "/*", "--"].iter().filter_map(|start| text.find(*start)).min();
        let mut head = text.get(..end.unwrap_or(text.len())).unwrap_or_default();
        if head.matches('"').count() % 2 == 1 {
            head = head.rsplit_once('"').map_or(head, |(before, _)| before);
        }
        format!("{}{}", sql::without_constants(head), if head.len() < text.len() { " ..." } else { "" })
    }))
}

/// Cuts a long text.
pub fn shorten(text: String) -> String {
    if text.len() <= TEXT_BYTES_MAX {
        return text;
    }
    format!("{}...", text.get(..text.floor_char_boundary(TEXT_BYTES_MAX)).unwrap_or_default())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_wrong_or_cut_text_keeps_no_secret() {
        for (text, shown) in [
            ("SELEC 's3', 4 FROM t", "SELEC '<redacted>', <redacted> FROM t"),
            ("ALTER ROLE a PASWORD 's3'", "ALTER ROLE a PASWORD '<redacted>'"),
            ("ALTER ROLE a PASSWORD s3", "ALTER ROLE a PASSWORD <redacted>"),
            ("UPDATE u SET a = 'b, token = 's3', c = 'd", "UPDATE u SET a = ..."),
            ("INSERT INTO t VALUES (1, 's3", "INSERT INTO t VALUES (<redacted>, ..."),
            ("SELECT a, \"cut", "SELECT a, ..."),
            ("", ""),
        ] {
            assert_eq!(doubtful_text(text), shown);
        }
        assert_eq!(statement_text("BEGIN; EXECUTE p('s3')", None), "BEGIN; EXECUTE p('<redacted>')");
        assert_eq!(statement_text("SELECT 'a', executed_at", None), "SELECT 'a', executed_at");
    }
}
