//! The columns and rows of the statements about backups, changefeeds, jobs, schedules and external connections.
//!
//! A moment that can be restored comes twice. As a numeric it is exact. As a timestamptz it is rounded to microseconds,
//! always towards the time that the backups cover.

use std::time::Duration;

use ::jobs::{JobStatus, ScheduleStatus};
use base::Timestamp;
use base::thresholds::{self, Unit};
use base::version::Version;
use catalog::system_tables::statistics::HOLDFAST_SCHEDULES;
use datum::Type::{Bytea, Float8, Int8, Numeric, Text, TimestampTz};
use datum::datetime::Interval;
use datum::{Datum, Error, Type};
use sql::statement::JobCommand;

use crate::basics::api::Field;
use crate::basics::time::{to_numeric, to_postgres};
use crate::services::backups::{BackedUpObject, FullBackup, HistoryEvent, StandbyStatus, Totals};
use crate::services::changefeeds::FeedStatus;
use crate::services::connections::Connection;

pub type Row = Vec<Datum>;
type Columns = &'static [(&'static str, Type)];

/// The kind of the schedules and launchers of the extension pg_cron.
pub const CRON_KIND: &str = "SCHEDULED SQL";
/// The kind of the schedules and jobs of row TTL, as SHOW JOBS names it.
pub const ROW_TTL_KIND: &str = "ROW LEVEL TTL";

const DETACHED: Columns = &[("job_id", Int8)];
const FINISHED: Columns = &[
    ("job_id", Int8),
    ("status", Text),
    ("fraction_completed", Float8),
    ("rows", Int8),
    ("index_entries", Int8),
    ("bytes", Int8),
    ("moment", Numeric),
];
const JOB: Columns = &[
    ("job_id", Int8),
    ("job_type", Text),
    ("description", Text),
    ("user_name", Text),
    ("status", Text),
    ("running_status", Text),
    ("created", TimestampTz),
    ("finished", TimestampTz),
    ("fraction_completed", Float8),
    ("error", Text),
    ("coordinator_id", Int8),
    ("schedule_id", Int8),
    ("warning", Text),
];
const FEED_MESSAGE: Columns = &[("table", Text), ("key", Bytea), ("value", Bytea)];
const FEED: Columns = &[
    ("job_id", Int8),
    ("description", Text),
    ("user_name", Text),
    ("status", Text),
    ("running_status", Text),
    ("created", TimestampTz),
    ("finished", TimestampTz),
    ("high_water_timestamp", Numeric),
    ("readable_high_water_timestamptz", TimestampTz),
    ("error", Text),
    ("sink_uri", Text),
    ("full_table_names", Type::Array(&Text)),
    ("topics", Text),
    ("format", Text),
    ("coordinator_id", Int8),
];
const NEW_SCHEDULE: Columns = &[
    ("schedule_id", Int8),
    ("label", Text),
    ("status", Text),
    ("first_run", TimestampTz),
    ("schedule", Text),
    ("backup_stmt", Text),
];
const FULL_BACKUP: Columns = &[
    ("path", Text),
    ("restorable_from", TimestampTz),
    ("restorable_until", TimestampTz),
    ("increments", Int8),
    ("first_moment", Numeric),
    ("moment", Numeric),
];
const OBJECT: Columns = &[
    ("database_name", Text),
    ("parent_schema_name", Text),
    ("object_name", Text),
    ("object_type", Text),
    ("end_time", TimestampTz),
    ("rows", Int8),
    ("moment", Numeric),
];
const EVENT: Columns = &[
    ("time", TimestampTz),
    ("event", Text),
    ("object", Text),
    ("rows_written", Int8),
    ("rows_deleted", Int8),
    ("moment_before", Numeric),
    ("moment", Numeric),
];
const CONNECTION: Columns = &[("connection_name", Text), ("connection_uri", Text), ("connection_type", Text)];
const ROLE: Columns = &[("state", Text), ("source_time", TimestampTz), ("demoted_at", TimestampTz)];
const ALTERED_FEED: Columns = &[("job_id", Int8), ("job_description", Text)];
const CLUSTER_SETTING: Columns = &[
    ("variable", Text),
    ("value", Text),
    ("setting_type", Text),
    ("description", Text),
    ("default_value", Text),
    ("origin", Text),
    ("allowed_values", Text),
];

/// The columns of a statement, unless it returns no rows.
pub fn fields(command: &JobCommand) -> Option<Vec<Field>> {
    use JobCommand as C;
    let columns = match command {
        C::Backup { detached: true, .. } | C::Restore { detached: true, .. } => DETACHED,
        C::Backup { .. } | C::Restore { .. } => FINISHED,
        C::Changefeed { has_sink: true, .. } => DETACHED,
        C::Changefeed { has_sink: false, .. } => FEED_MESSAGE,
        C::AlterChangefeed(_) => ALTERED_FEED,
        C::ShowChangefeeds => FEED,
        C::CreateSchedule { .. } => NEW_SCHEDULE,
        C::ShowJobs | C::ShowJob { .. } => JOB,
        C::ShowSchedules | C::ShowBackupSchedules | C::ShowSchedule => {
            return Some(
                HOLDFAST_SCHEDULES.columns.iter().map(|(name, ty)| Field::computed(name, *ty)).collect(),
            );
        }
        C::AlterCluster(_) => ROLE,
        C::ShowBackups => FULL_BACKUP,
        C::ShowBackup => OBJECT,
        C::ShowHistory { .. } => EVENT,
        C::ShowConnections => CONNECTION,
        C::ShowClusterSettings => CLUSTER_SETTING,
        C::ShowClusterSetting(name) => {
            return Some(vec![Field::computed(name, setting_type(name).into())]);
        }
        C::SetClusterSetting(_)
        | C::CopyDatabase { .. }
        | C::ControlJob(_)
        | C::ControlSchedule { .. }
        | C::CreateConnection(_)
        | C::AlterConnection
        | C::DropConnection { .. } => return None,
    };
    Some(columns.iter().map(|(name, ty)| Field::computed(name, (*ty).into())).collect())
}

pub fn int8(value: u64) -> Datum {
    Datum::Int8(i64::try_from(value).unwrap_or(i64::MAX))
}

fn optional<T>(value: Option<T>, datum: impl FnOnce(T) -> Datum) -> Datum {
    value.map_or(Datum::Null, datum)
}

fn rounded_down(at: Timestamp) -> Datum {
    Datum::TimestampTz(to_postgres(at.wall))
}

fn rounded_up(at: Timestamp) -> Datum {
    Datum::TimestampTz(to_postgres(at.prev().wall) + 1)
}

/// The message and the detail of a job's error or warning.
pub(crate) fn problem(error: &Error) -> String {
    let fields = error.fields();
    match &fields.detail {
        Some(detail) => format!("{}. {detail}", fields.message),
        None => fields.message.clone(),
    }
}

/// The row of ALTER CLUSTER.
pub fn role(status: &StandbyStatus) -> Row {
    vec![
        Datum::text(status.state.name()),
        optional(status.position, rounded_down),
        optional(status.demoted_at, rounded_up),
    ]
}

/// The row of holdfast_standby. `wall` is the time of the node's clock.
pub(crate) fn standby(status: &StandbyStatus, version: Version, wall: u64) -> Row {
    let id = |cluster: u128| Datum::Uuid(cluster.to_be_bytes());
    let interval = |length: Duration| {
        let micros = i64::try_from(length.as_micros()).unwrap_or(i64::MAX);
        Datum::Interval(Interval { months: 0, days: 0, micros })
    };
    vec![
        Datum::text(status.state.name()),
        id(status.cluster),
        int8(version.0.into()),
        optional(status.source_cluster, id),
        optional(status.position, rounded_down),
        optional(status.lag(wall), interval),
        optional(status.job.map(|_| status.delay), interval),
        optional(status.demoted_at, rounded_up),
        optional(status.job, |job| int8(job.0)),
        optional(status.error.as_ref(), Datum::text),
        optional(status.checked_at, rounded_down),
        optional(status.difference.as_ref(), Datum::text),
    ]
}

pub fn finished(job: &JobStatus, totals: &Totals) -> Row {
    vec![
        int8(job.id.0),
        Datum::text(job.state.name()),
        Datum::Float8(job.fraction),
        int8(totals.rows),
        int8(totals.index_entries),
        int8(totals.bytes),
        to_numeric(totals.moment),
    ]
}

pub fn job(job: &JobStatus) -> Row {
    let warnings = job.warnings.iter().map(problem).reduce(|all, next| format!("{all}\n{next}"));
    vec![
        int8(job.id.0),
        Datum::text(&job.kind),
        Datum::text(&job.description),
        Datum::text(&job.user),
        Datum::text(job.state.name()),
        optional(job.running_status(), Datum::text),
        rounded_down(job.created),
        optional(job.ended, rounded_down),
        Datum::Float8(job.fraction),
        optional(job.error.as_ref().map(problem), Datum::text),
        optional(job.node, |node| int8(node.0)),
        optional(job.schedule, |schedule| int8(schedule.0)),
        optional(warnings, Datum::text),
    ]
}

pub fn feed(feed: &FeedStatus) -> Row {
    let job = &feed.job;
    vec![
        int8(job.id.0),
        Datum::text(&job.description),
        Datum::text(&job.user),
        Datum::text(job.state.name()),
        optional(job.running_status(), Datum::text),
        rounded_down(job.created),
        optional(job.ended, rounded_down),
        optional(feed.high_water, to_numeric),
        optional(feed.high_water, rounded_down),
        optional(job.error.as_ref().map(problem), Datum::text),
        optional(feed.sink.as_ref(), Datum::text),
        optional(feed.tables.as_ref(), |names| Datum::array(Text, names.iter().map(Datum::text).collect())),
        optional(feed.topics.as_ref(), |topics| Datum::text(topics.join(","))),
        Datum::text("json"),
        optional(job.node, |node| int8(node.0)),
    ]
}

fn schedule_status(schedule: &ScheduleStatus) -> Datum {
    Datum::text(if schedule.is_paused { "PAUSED" } else { "ACTIVE" })
}

pub fn new_schedule(schedule: &ScheduleStatus) -> Row {
    vec![
        int8(schedule.id.0),
        Datum::text(&schedule.name),
        schedule_status(schedule),
        optional(schedule.next_run, rounded_down),
        Datum::text(&schedule.recurrence),
        Datum::text(&schedule.description),
    ]
}

/// A row of SHOW SCHEDULES and of holdfast_schedules.
pub fn schedule(schedule: &ScheduleStatus) -> Row {
    vec![
        int8(schedule.id.0),
        Datum::text(&schedule.name),
        schedule_status(schedule),
        optional(schedule.next_run, rounded_down),
        optional(schedule.last_error.as_ref(), Datum::text),
        Datum::text(&schedule.recurrence),
        int8(schedule.running.len() as u64),
        Datum::text(&schedule.user),
        rounded_down(schedule.created),
        Datum::text(&schedule.description),
        optional(schedule.done_until, rounded_down),
        optional(schedule.done_until, to_numeric),
    ]
}

pub fn full_backup(backup: &FullBackup) -> Row {
    vec![
        Datum::text(&backup.path),
        rounded_up(backup.at),
        rounded_down(backup.restorable_until),
        int8(backup.increments),
        to_numeric(backup.at),
        to_numeric(backup.restorable_until),
    ]
}

pub fn object(object: &BackedUpObject) -> Row {
    vec![
        optional(object.database.as_ref(), Datum::text),
        optional(object.schema.as_ref(), Datum::text),
        Datum::text(&object.name),
        Datum::text(object.kind),
        rounded_down(object.moment),
        optional(object.rows, int8),
        to_numeric(object.moment),
    ]
}

pub fn event(event: &HistoryEvent) -> Row {
    vec![
        // A restore to this time must not include the event, even if that fell on a whole microsecond.
        rounded_down(event.at.prev()),
        Datum::text(&event.event),
        Datum::text(&event.object),
        optional(event.rows_written, int8),
        optional(event.rows_deleted, int8),
        to_numeric(event.moment_before),
        to_numeric(event.at),
    ]
}

pub fn connection(connection: &Connection) -> Row {
    vec![Datum::text(&connection.name), Datum::text(&connection.url), Datum::text(connection.kind)]
}

/// The type of the column of SHOW CLUSTER SETTING.
fn setting_type(name: &str) -> Type {
    match thresholds::find(name).map(|entry| entry.unit) {
        Some(Unit::Switch) => Type::Bool,
        Some(Unit::Count) => Type::Int8,
        Some(Unit::Bytes | Unit::Time) | None => Type::Text,
    }
}
