//! [`Tables`]: the statements of a launcher and its runs on the tables of the extension.

use std::sync::Arc;

use catalog::DescriptorId;
use catalog::cron::TIME_ZONE;
use datum::error::sqlstate;
use datum::{Datum, Error, Type};
use exec::OwnerSession;
use jobs::{Result, Saver};

use crate::Service;

/// The owner of the database may have stored other values, and these sessions are a superuser's.
pub const SETTINGS: &[(&str, &str)] = &[
    ("application_name", "pg_cron"),
    ("search_path", "pg_catalog, pg_temp"),
    ("default_transaction_isolation", "serializable"),
    ("default_transaction_read_only", "off"),
    ("default_transaction_use_follower_reads", "off"),
    // A client may have locked a row. The search for deadlocks does not see these sessions.
    ("lock_timeout", "2s"),
    ("statement_timeout", "0"),
    ("transaction_timeout", "0"),
];

/// CR4. The caller adds which runs it means, and skips those that a client has locked (CR7).
const CLOSE_RUNS: &str = "
    UPDATE cron.job_run_details SET status = 'failed', end_time = clock_timestamp(),
        return_message = 'the run was interrupted, for example by the loss of its node, and may have committed'
    WHERE runid IN (SELECT runid FROM cron.job_run_details WHERE end_time IS NULL";

const ENTRIES: &str = "
    SELECT j.jobid, j.schedule, j.username, p.done_until
    FROM cron.job j JOIN cron.job_progress p ON p.jobid = j.jobid WHERE j.active";

/// The ids of entries that are long gone.
const ORPHANS: &str = "
    SELECT p.jobid FROM cron.job_progress p
    WHERE p.done_until < now() - interval '14 days' AND NOT EXISTS (SELECT FROM cron.job j WHERE j.jobid = p.jobid)";

const READ_ENTRY: &str = "
    SELECT j.command, j.username, j.database, r.id, d.id
    FROM cron.job j, cron.job_progress p, cron.job_name r, cron.job_name d
    WHERE j.jobid = $1 AND j.active AND j.schedule = $2 AND p.jobid = $1 AND p.done_until < $3
        AND r.kind = 'role' AND r.name = j.username AND r.copies = cron.copies()
        AND d.kind = 'database' AND d.name = j.database";

const ADVANCE: &str = "UPDATE cron.job_progress SET done_until = $2 WHERE jobid = $1 AND done_until < $2";

const ADD_RUN: &str = "
    INSERT INTO cron.job_run_details (jobid, job_pid, command, username, database, status, start_time)
    VALUES ($1, $2, $3, $4, $5, 'running', $6) RETURNING runid";

const END_RUN: &str =
    "UPDATE cron.job_run_details SET status = $2, return_message = $3, end_time = $4 WHERE runid = $1";

const REMOVE_OLD_RUNS: &str = "
    DELETE FROM cron.job_run_details WHERE runid IN (
        SELECT runid FROM cron.job_run_details WHERE jobid = $1 ORDER BY runid DESC OFFSET $2 LIMIT 20000)";

/// An active entry.
pub struct StoredEntry {
    pub id: i64,
    pub schedule: String,
    pub role: String,
    /// Only a later time starts a run.
    pub done_until: i64,
}

/// A time at which an entry is due.
#[derive(Clone)]
pub struct Due {
    pub entry: i64,
    /// The schedule that says so.
    pub schedule: String,
    pub at: i64,
}

/// A run whose start is recorded.
pub struct Started {
    pub id: i64,
    pub command: String,
    pub role: DescriptorId,
    pub database: DescriptorId,
}

/// A session of the owner of the tables. It commits only while the launcher has its claim (J1).
pub struct Tables {
    node: Arc<exec::Node>,
    database: DescriptorId,
    session: OwnerSession,
}

impl Tables {
    /// `None` if the extension was dropped, or the cluster is a standby (CR5).
    pub async fn open(service: &Service, extension: DescriptorId, claim: Saver) -> Result<Option<Tables>> {
        let catalog = service.catalog().await?;
        let database = catalog.get(extension).and_then(|it| it.database()).filter(|_| !catalog.is_standby());
        let Some(cron) = database.and_then(|database| catalog.cron(database)) else { return Ok(None) };
        let mut session = OwnerSession::open(&service.node, &catalog, cron.entries, SETTINGS)?;
        session.work_for(claim);
        Ok(Some(Tables { node: service.node.clone(), database: cron.extension.database, session }))
    }

    /// Marks all runs without an end as failed. Call it while the launcher has none.
    pub async fn close_runs(&mut self) -> Result<()> {
        Ok(self.session.run_alone(&format!("{CLOSE_RUNS} FOR UPDATE SKIP LOCKED)")).await?)
    }

    /// Follows renamed and dropped roles and databases, and removes the runs of entries that are long gone.
    pub async fn tidy(&mut self) -> Result<()> {
        self.session.run_alone("SELECT cron.follow_names()").await?;
        // No run starts meanwhile, so these wait for no client (CR7).
        let runs = format!(
            "DELETE FROM cron.job_run_details WHERE runid IN (
                 SELECT runid FROM cron.job_run_details WHERE jobid IN ({ORPHANS} LIMIT 100) FOR UPDATE SKIP LOCKED)"
        );
        let progress = format!(
            "DELETE FROM cron.job_progress WHERE jobid IN (
                 {ORPHANS} AND NOT EXISTS (SELECT FROM cron.job_run_details r WHERE r.jobid = p.jobid)
                 LIMIT 100 FOR UPDATE SKIP LOCKED)"
        );
        self.session.run_alone(&runs).await?;
        Ok(self.session.run_alone(&progress).await?)
    }

    /// The active entries, and the name of their time zone.
    pub async fn entries(&mut self) -> Result<(Vec<StoredEntry>, Option<String>)> {
        self.begin().await?;
        let rows = self.session.run(ENTRIES, Vec::new()).await?;
        let zone = self.session.run("SELECT current_setting($1, true)", vec![text(TIME_ZONE)]).await?;
        self.commit().await?;
        let entry = |row: &Vec<Datum>| match &row[..] {
            [Datum::Int8(id), schedule, role, Datum::TimestampTz(done_until)] => Ok(StoredEntry {
                id: *id,
                schedule: string(schedule),
                role: string(role),
                done_until: *done_until,
            }),
            _ => Err(altered()),
        };
        let zone = zone.iter().flatten().next().map(string).filter(|name| !name.is_empty());
        Ok((rows.iter().map(entry).collect::<Result<_>>()?, zone))
    }

    /// Records the start of a run (CR3). `None` if the entry has changed, or this time has had its run.
    pub async fn start(&mut self, due: &Due, pid: Option<i32>) -> Result<Option<Started>> {
        self.begin().await?;
        // An earlier start or end of this entry may have had an unknown outcome.
        let close_runs = format!("{CLOSE_RUNS} AND jobid = $1 FOR UPDATE SKIP LOCKED)");
        self.session.run(&close_runs, vec![number(due.entry)]).await?;
        let found =
            self.session.run(READ_ENTRY, vec![number(due.entry), text(&due.schedule), time(due.at)]).await?;
        let Some(row) = found.first() else { return self.commit().await.map(|()| None) };
        let [command, role_name, database_name, Datum::Int8(role), Datum::Int8(database)] = &row[..] else {
            return Err(altered());
        };
        let now = self.node.now();
        self.session.run(ADVANCE, vec![number(due.entry), time(now.max(due.at))]).await?;
        let mut values = vec![number(due.entry), (Type::Int4, pid.map_or(Datum::Null, Datum::Int4))];
        values.extend([command, role_name, database_name].map(|value| (Type::Text, value.clone())));
        values.push(time(now));
        let added = self.session.run(ADD_RUN, values).await?;
        let id = added.iter().flatten().next().and_then(Datum::as_i64).ok_or_else(altered)?;
        self.commit().await?;
        let descriptor = |id: i64| u32::try_from(id).map(DescriptorId).map_err(|_| altered());
        let database = if *database == 0 { self.database } else { descriptor(*database)? };
        Ok(Some(Started { id, command: string(command), role: descriptor(*role)?, database }))
    }

    /// Records the end of a run. The due times up to `at` are skipped (CR3).
    pub async fn end(
        &mut self,
        entry: i64,
        run: i64,
        (status, message): (&str, &str),
        at: i64,
    ) -> Result<()> {
        self.begin().await?;
        self.session.run(END_RUN, vec![number(run), text(status), text(message), time(at)]).await?;
        self.session.run(ADVANCE, vec![number(entry), time(at)]).await?;
        self.commit().await
    }

    /// Removes the runs of an entry but for the newest ones.
    pub async fn remove_old_runs(&mut self, entry: i64, kept: usize) -> Result<()> {
        self.begin().await?;
        self.session.run(REMOVE_OLD_RUNS, vec![number(entry), number(kept as i64)]).await?;
        self.commit().await
    }

    /// Also ends the block that an error has left.
    async fn begin(&mut self) -> Result<()> {
        self.session.rollback();
        Ok(self.session.run_alone("BEGIN").await?)
    }

    async fn commit(&mut self) -> Result<()> {
        Ok(self.session.run_alone("COMMIT").await?)
    }
}

fn number(value: i64) -> (Type, Datum) {
    (Type::Int8, Datum::Int8(value))
}

fn text(value: &str) -> (Type, Datum) {
    (Type::Text, Datum::text(value))
}

fn time(micros: i64) -> (Type, Datum) {
    (Type::TimestampTz, Datum::TimestampTz(micros))
}

/// The empty text for NULL.
pub fn string(value: &Datum) -> String {
    value.as_str().unwrap_or_default().to_owned()
}

fn altered() -> jobs::Error {
    Error::new(sqlstate::DATATYPE_MISMATCH, "the tables of pg_cron have been altered").into()
}
