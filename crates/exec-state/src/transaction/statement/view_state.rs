//! Gives the crate `system_views` the state of a session, of its node, and of all nodes.

use std::sync::Arc;

use catalog::access::Privileges;
use catalog::{DescriptorId, Subset};
use datum::Result;
use proto::BoxFuture;
use sql_eval::expr::Session as _;
use system_views::{
    ClusterReport, Connection, Cursor, JobStatus, PreparedStatement, SessionState, Setting,
    StatementStatistics, StoredJob, Topic,
};

use crate::node::jobs::Job;
use crate::node::statement_stats::StatementRow;
use crate::node::status::QUERY_BYTES_MAX;
use crate::node::totals::DATABASES;
use crate::observation::job_list::ListedJob;
use crate::services::job_rows;
use crate::session::settings::{Definition, Kind, Settings, definitions};
use crate::transaction::limit_checks::view;
use crate::transaction::statement::{Measurement, StatementSession};

impl SessionState for StatementSession {
    fn settings(&self) -> Vec<Setting> {
        let settings = self.shared.settings();
        let shown = |d: &Definition| setting(d, &self.setting(d.name).unwrap_or_default(), &settings);
        definitions().iter().copied().map(shown).collect()
    }

    fn cursors(&self) -> Vec<Cursor> {
        let portals = self.portals.lock();
        let cursors = portals.iter().map(|portal| Cursor {
            name: portal.name.clone(),
            statement: sql::without_secrets(&portal.statement).into_owned(),
            hold: portal.hold,
            binary: portal.binary,
            scroll: portal.scroll,
            created: portal.created,
        });
        cursors.collect()
    }

    fn prepared_statements(&self) -> Vec<PreparedStatement> {
        self.shared.prepared.lock().values().map(|listed| listed.shown()).collect()
    }

    fn node_started(&self) -> i64 {
        self.node.started
    }

    fn connections(&self) -> Vec<Connection> {
        let catalog = self.node.catalog.latest();
        let connections = self.node.sessions().into_iter().map(|session| Connection {
            pid: session.pid,
            user: session.shown_user(&catalog),
            tls: session.connection.tls.clone(),
        });
        connections.collect()
    }

    fn is_replication(&self) -> bool {
        self.shared.connection.is_replication
    }

    fn plan_pins(&self) -> Vec<system_views::PinStatus> {
        self.node.plan_pins_known()
    }
}

/// Adds what all nodes know about a topic to a report. `objects`: those that the query asks for.
pub fn gather<'a>(
    session: &'a StatementSession,
    topic: Topic,
    objects: &'a Subset<'a>,
    report: &'a mut ClusterReport,
) -> BoxFuture<'a, Result<()>> {
    Box::pin(async move {
        let (node, database) = (&session.node, session.catalog.database);
        match topic {
            Topic::Sessions => report.sessions = node.statuses().await,
            Topic::WaitingSessions => {
                report.sessions = node.statuses().await;
                node.add_remote_waits(&mut report.sessions, session.pid).await;
                node.add_remote_limit_waits(&mut report.sessions).await;
            }
            Topic::QueryIds => {
                let ids = report.sessions.iter().filter_map(|it| Some((it.pid, query_id(&it.query)?)));
                report.query_ids = ids.collect();
            }
            Topic::Limits => report.limits = view::rows(session).await?,
            Topic::Locks => {
                session.measure(Measurement::Locks).await?;
                report.locks = session.measurements(|known| known.locks.clone());
            }
            Topic::Copies => {
                let answers = node.all_copies().await;
                report.copies = answers.found;
                session.warn_of(&answers.missing, "its rows are missing");
            }
            Topic::IndexBuilds => {
                let answers = node.index_builds().await;
                report.index_builds = answers.found;
                session.warn_of(&answers.missing, "its rows are missing");
            }
            Topic::Sizes => {
                for measurement in sizes_of(objects, database) {
                    session.measure(measurement).await?;
                }
                report.sizes = session.measurements(|known| known.sizes.clone());
            }
            Topic::Sequences => {
                session.shared.table_locks.keep_locks();
                let sequences: Vec<_> = objects.sequences().cloned().collect();
                for sequence in sequences {
                    if session.rights.require(sequence.id, Privileges::USAGE | Privileges::SELECT).is_ok() {
                        let sequence = session.present_sequence(sequence.id).await.unwrap_or(sequence);
                        let state = node.sequences.state(&sequence).await?;
                        report.last_values.extend(state.called.then_some((sequence.id, state.last)));
                    }
                }
            }
            Topic::DatabaseCounters | Topic::RelationCounters => {
                let scope = if topic == Topic::DatabaseCounters { DATABASES } else { database.0 };
                session.measure(Measurement::Counters(scope)).await?;
                report.counters =
                    session.measurements(|known| known.counters.get(&scope).cloned().unwrap_or_default());
            }
            Topic::TransactionCounters => {
                report.counters = Arc::new(session.shared.counters.of_transaction())
            }
            Topic::Slots(view) => {
                if let Some(publisher) = node.publisher() {
                    report.slots = publisher.rows(session.caller(), view).await?;
                }
            }
            Topic::Statements => {
                let answers = node.statements().await;
                report.statements = answers.found.rows.into_iter().map(statement).collect();
                report.statement_evictions = answers.found.evictions;
                report.statements_since = answers.found.since;
                session.warn_of(&answers.missing, "its rows are missing");
            }
            Topic::Schedules => {
                report.schedules = session.schedules().await?.iter().map(job_rows::schedule).collect()
            }
            Topic::Standby => report.standby = session.standby_row().await?,
            Topic::Jobs => {
                let mut answers = node.jobs().await;
                answers.found.iter_mut().for_each(|it| it.hide_with(|stored| session.hide_values(stored)));
                report.jobs = answers.found.into_iter().map(job).collect();
                session.warn_of(&answers.missing, "its rows are missing");
            }
        }
        Ok(())
    })
}

/// The fingerprint of a text in pg_stat_activity, if that is one whole statement. EXECUTE counts for another one.
fn query_id(text: &str) -> Option<u64> {
    if text.len() + char::MAX.len_utf8() > QUERY_BYTES_MAX {
        return None;
    }
    match sql::parse(text).ok()?.as_slice() {
        [parsed] if parsed.kind() != sql::StatementKind::Execute => Some(parsed.fingerprint()),
        _ => None,
    }
}

fn sizes_of(objects: &Subset<'_>, database: DescriptorId) -> Vec<Measurement> {
    if objects.is_everything() {
        return vec![Measurement::DatabaseSize(database)];
    }
    let ids = objects.tables().map(|table| table.id).chain(objects.sequences().map(|sequence| sequence.id));
    ids.map(Measurement::RelationSize).collect()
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
        multi_range_calls: row.multi_range.calls,
        mean_ranges: row.multi_range.mean_ranges(),
        max_ranges: row.multi_range.ranges_max,
        text: row.text,
    }
}

fn job(listed: ListedJob) -> JobStatus {
    let (role, error) = (listed.role().map(str::to_owned), listed.error());
    let stored = listed.stored.map(|job| StoredJob {
        id: job.id.0,
        status: job.state.name(),
        fraction: job.fraction,
        error,
        schedule: job.schedule.map(|schedule| schedule.0),
    });
    let Job { kind, description, state, progress, node, session, started, ended } = listed.job;
    let pid = session.map(|(pid, _)| pid);
    JobStatus { kind, description, state: state.name(), progress, node, pid, role, started, ended, stored }
}

fn setting(d: &Definition, value: &str, settings: &Settings) -> Setting {
    let (kind, unit, default) = (d.shown_kind(), d.unit(), settings.built_in_default(d));
    let type_name = match kind {
        Kind::Bool => "bool",
        Kind::Int(..) | Kind::Millis(_) | Kind::Seconds | Kind::Kilobytes => "integer",
        Kind::Real => "real",
        Kind::Enum(_) => "enum",
        Kind::Text | Kind::Special | Kind::Fixed => "string",
    };
    // pg_settings shows numbers in base units, SHOW with their units.
    let base = |value: &str| {
        unit.and_then(|unit| unit.parse(value).ok()).map_or_else(|| value.to_owned(), |n| n.to_string())
    };
    // Values that only the session itself can set count as defaults.
    let own = d.kind == Kind::Fixed || d.name == "session_authorization";
    let limits = match kind {
        Kind::Int(low, high) => Some((low, high)),
        Kind::Millis(low) => Some((low, i64::from(i32::MAX))),
        Kind::Seconds => Some((0, i64::from(i32::MAX))),
        Kind::Kilobytes => Some((64, i64::from(i32::MAX))),
        _ => None,
    };
    Setting {
        name: d.name,
        description: d.description,
        value: base(value),
        default: base(default),
        after_reset: base(settings.after_reset(d)),
        unit: unit.map(|unit| unit.base),
        type_name,
        limits,
        words: if let Kind::Enum(words) = kind { Some(words) } else { None },
        is_fixed: d.kind == Kind::Fixed,
        is_default: value == default || own,
    }
}
