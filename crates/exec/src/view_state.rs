//! Gives the crate `system_views` the state of a session, of its node, and of all nodes.

use datum::expr::Session as _;
use system_views::{
    AdvisoryLock, ClusterReport, Connection, Cursor, JobStatus, SessionState, Setting, StatementStatistics,
    Topic,
};

use crate::gateways::Gathered;
use crate::jobs::Job;
use crate::node::Node;
use crate::settings::{DEFINITIONS, Definition, Kind, units};
use crate::state::StatementSession;
use crate::statement_stats::StatementRow;

impl SessionState for StatementSession {
    fn settings(&self) -> Vec<Setting> {
        DEFINITIONS.iter().map(|d| setting(d, &self.setting(d.name).unwrap_or_default())).collect()
    }

    fn cursors(&self) -> Vec<Cursor> {
        let portals = self.portals.lock();
        let cursors = portals.iter().map(|portal| Cursor {
            name: portal.name.clone(),
            statement: portal.statement.clone(),
            hold: portal.hold,
            binary: portal.binary,
            scroll: portal.scroll,
            created: portal.created,
        });
        cursors.collect()
    }

    fn node_started(&self) -> i64 {
        self.node.started
    }

    fn connections(&self) -> Vec<Connection> {
        let connections = self.node.sessions().into_iter().map(|session| Connection {
            pid: session.pid,
            user: session.login.session.name.clone(),
            tls: session.tls.clone(),
        });
        connections.collect()
    }

    fn advisory_locks(&self) -> Vec<AdvisoryLock> {
        let locks = self.node.advisory.all().into_iter().map(|lock| AdvisoryLock {
            database: lock.key.database,
            key: lock.key.shown(),
            pid: lock.pid,
            mode: lock.mode.name(),
            waits_since: lock.waits_since,
        });
        locks.collect()
    }
}

/// Asks all nodes about a topic.
pub(crate) async fn gather(node: &Node, topic: Topic) -> Gathered<ClusterReport> {
    let mut report = ClusterReport::default();
    let mut missing = Vec::new();
    match topic {
        Topic::Sessions => report.sessions = node.statuses().await,
        Topic::Statements => {
            let answers = Box::pin(node.statements()).await;
            report.statements = answers.found.rows.into_iter().map(statement).collect();
            report.statement_evictions = answers.found.evictions;
            report.statements_since = answers.found.since;
            missing = answers.missing;
        }
        Topic::Jobs => {
            let answers = Box::pin(node.jobs()).await;
            report.jobs = answers.found.into_iter().map(job).collect();
            missing = answers.missing;
        }
    }
    Gathered { found: report, missing }
}

fn statement(row: StatementRow) -> StatementStatistics {
    StatementStatistics {
        role: row.key.role,
        database: row.key.database,
        query_id: row.key.query_id,
        calls: row.calls,
        rows: row.rows,
        total_ms: row.total_ms,
        min_ms: row.min_ms,
        max_ms: row.max_ms,
        mean_ms: row.mean_ms(),
        stddev_ms: row.stddev_ms(),
        text: row.text,
    }
}

fn job(job: Job) -> JobStatus {
    let Job { kind, description, state, progress, node, session, started, ended } = job;
    JobStatus { kind, description, state: state.name(), progress, node, session, started, ended }
}

fn setting(d: &Definition, value: &str) -> Setting {
    let (type_name, unit) = match d.kind {
        Kind::Bool => ("bool", None),
        Kind::Int(..) => ("integer", None),
        Kind::Millis(_) => ("integer", Some("ms")),
        Kind::Kilobytes => ("integer", Some("kB")),
        Kind::Real => ("real", None),
        Kind::Enum(_) => ("enum", None),
        Kind::Text | Kind::Special => ("string", None),
        Kind::Fixed => (
            match d.default {
                "on" | "off" => "bool",
                number if number.parse::<i64>().is_ok() => "integer",
                _ => "string",
            },
            None,
        ),
    };
    // pg_settings shows numbers in base units, SHOW with their units.
    let base = |value: &str| {
        let number = match d.kind {
            Kind::Millis(_) => units::TIME.parse(value).ok(),
            Kind::Kilobytes => units::MEMORY.parse(value).ok(),
            _ => None,
        };
        number.map_or_else(|| value.to_owned(), |n| n.to_string())
    };
    // Values that only the session itself can set count as defaults.
    let own = d.kind == Kind::Fixed || d.name == "session_authorization";
    let limits = match d.kind {
        Kind::Int(low, high) => Some((low, high)),
        Kind::Millis(low) => Some((low, i64::from(i32::MAX))),
        Kind::Kilobytes => Some((64, i64::from(i32::MAX))),
        _ => None,
    };
    Setting {
        name: d.name,
        description: d.description,
        value: base(value),
        default: base(d.default),
        unit,
        type_name,
        limits,
        words: if let Kind::Enum(words) = d.kind { Some(words) } else { None },
        is_fixed: d.kind == Kind::Fixed,
        is_default: value == d.default || own,
    }
}
