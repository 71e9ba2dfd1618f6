//! The newest runs of each entry, for the console.

use std::sync::Arc;

use datum::error::sqlstate;
use datum::{Datum, Result};
use exec::{Node, Observer, OwnerSession};
use proto::BoxFuture;

use crate::tables::{SETTINGS, string};

const QUERY: &str = "
    SELECT j.jobid, j.jobname, j.schedule, r.username, left(r.command, 1000), r.status, r.return_message,
        r.start_time, r.end_time
    FROM cron.job j, LATERAL (
        SELECT * FROM cron.job_run_details d WHERE d.jobid = j.jobid ORDER BY d.runid DESC LIMIT 3) r
    ORDER BY r.runid DESC LIMIT 100";

/// A row of `cron.job_run_details`. Times are microseconds since 2000-01-01 UTC.
pub struct RecentRun {
    /// The database that has the entry.
    pub database: String,
    /// The name of the entry, or else its id.
    pub job: String,
    pub schedule: String,
    pub role: String,
    pub command: String,
    pub status: String,
    pub message: String,
    pub started: Option<i64>,
    pub ended: Option<i64>,
}

/// The last three runs of each entry, and at most 100 of a database. They are read as the observer's role, so it gets
/// what it would get in SQL.
pub fn recent_runs<'a>(node: &'a Arc<Node>, observer: &'a Observer) -> BoxFuture<'a, Result<Vec<RecentRun>>> {
    Box::pin(async move {
        let (catalog, role) = observer.catalog_and_role();
        let Some(role) = catalog.role_by_id(role) else { return Ok(Vec::new()) };
        let open =
            catalog.databases().filter(|it| catalog.cron(it.id).is_some() && observer.may_connect(it.id));
        let databases: Vec<_> = open.cloned().collect();
        let mut runs = Vec::new();
        for database in databases {
            let mut session = OwnerSession::of_role(node, catalog, database.id, role, SETTINGS)?;
            let rows = match session.run(QUERY, Vec::new()).await {
                Err(error) if error.code() == sqlstate::INSUFFICIENT_PRIVILEGE => continue,
                rows => rows?,
            };
            runs.extend(rows.iter().filter_map(|row| run_of(&database.name, row)));
        }
        Ok(runs)
    })
}

fn run_of(database: &str, row: &[Datum]) -> Option<RecentRun> {
    let [id, name, schedule, role, command, status, message, started, ended] = row else { return None };
    let time = |value: &Datum| if let Datum::TimestampTz(micros) = value { Some(*micros) } else { None };
    Some(RecentRun {
        database: database.to_owned(),
        job: name.as_str().map_or(format!("job {}", id.as_i64()?), str::to_owned),
        schedule: string(schedule),
        role: string(role),
        command: string(command),
        status: string(status),
        message: string(message),
        started: time(started),
        ended: time(ended),
    })
}
