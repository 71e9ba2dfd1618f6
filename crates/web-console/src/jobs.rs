//! The page of long work: the rows of holdfast_schedules, cron.job_run_details and holdfast_jobs.

use std::time::Duration;

use exec::job_list::ListedJob;
use exec::jobs::JobState;
use exec::to_postgres;

use super::html::Column::{Long, Number, Word};
use super::html::{Html, Tone, code, optional, small, table, text};
use super::layout::{note, paged, warning};
use super::{Visit, units};

const DESCRIPTION_BYTES_MAX: usize = 500;
/// The runs are rows of tables, so they cannot be read without a quorum.
const RUNS_WAIT_MAX: Duration = Duration::from_secs(2);

pub async fn page(visit: &Visit<'_>) -> Html {
    let (sql, observer) = (&visit.parts().sql, visit.observer);
    let (mut all, schedules, runs) = tokio::join!(sql.jobs(), schedules(visit), cron_runs(visit));
    all.found
        .retain(|job| job.role().map_or(observer.sees_cluster(), |role| observer.sees_sessions_of(role)));
    all.found.iter_mut().for_each(|it| it.hide_with(|stored| observer.hide_values(stored)));
    let (shown, pages) = paged(&visit.query, &all.found);
    let now = sql.now();
    let columns = [
        Word("Kind"),
        Word("State"),
        Long("Work"),
        Word("Progress"),
        Number("Node"),
        Number("Started (UTC)"),
        Number("Duration"),
    ];
    let table = table(columns, shown.iter().map(|job| cells(job, now)), "There is no long work.");
    let note = note(
        "Each node remembers its last 100 statements and checks that have taken a second or more, until it stops. \
         Backups and restores are stored.",
    );
    [visit.missing(&all.missing, "Its jobs are missing."), schedules, runs, table, pages, note]
        .into_iter()
        .collect()
}

fn cells(listed: &ListedJob, now: i64) -> [Html; 7] {
    let (job, stored) = (&listed.job, listed.stored.as_ref());
    let tone = match job.state {
        JobState::Running => Tone::Good,
        JobState::Waiting | JobState::Done => Tone::Plain,
        JobState::Unknown => Tone::Warn,
        JobState::Failed => Tone::Bad,
    };
    let statement = || code(&job.description, DESCRIPTION_BYTES_MAX);
    let work = match (stored, &job.session) {
        (Some(stored), _) => {
            html!(
                "{}<small>{}, job {}</small>{}",
                statement(),
                stored.user,
                stored.id.0,
                small(listed.error())
            )
        }
        (None, Some((pid, role))) => html!("{}<small>{}, session {}</small>", statement(), role, pid),
        (None, None) => text(&job.description),
    };
    let progress = match stored.filter(|_| job.ended.is_none()) {
        Some(stored) => {
            let percent = (stored.fraction * 100.0).floor();
            html!(
                r#"{} %<progress max="100" value="{}"></progress>{}"#,
                percent,
                percent,
                small(job.progress.as_ref())
            )
        }
        None => optional(job.progress.as_ref()),
    };
    [
        text(&job.kind),
        tone.badge(stored.map_or(job.state.name(), |stored| stored.state.name())),
        work,
        progress,
        optional(job.node.map(|node| node.0)),
        optional(job.started.map(units::time)),
        optional(job.started.map(|started| units::between(started, job.ended.unwrap_or(now)))),
    ]
}

/// The table of the last runs of pg_cron, if there are any.
async fn cron_runs(visit: &Visit<'_>) -> Html {
    let sql = &visit.parts().sql;
    let reading = tokio::time::timeout(RUNS_WAIT_MAX, scheduled_sql::recent_runs(sql, visit.observer));
    let Ok(Ok(runs)) = reading.await else { return warning("The runs of scheduled SQL cannot be read now.") };
    if runs.is_empty() {
        return Html::default();
    }
    let now = sql.now();
    let rows = runs.iter().map(|run| {
        let tone = match run.status.as_str() {
            "running" => Tone::Good,
            "failed" => Tone::Bad,
            _ => Tone::Plain,
        };
        [
            html!("{}<small>{}, in {}</small>", run.job, run.schedule, run.database),
            tone.badge(&run.status),
            html!("{}<small>{}</small>", code(&run.command, DESCRIPTION_BYTES_MAX), run.role),
            code(&run.message, DESCRIPTION_BYTES_MAX),
            optional(run.started.map(units::time)),
            optional(run.started.map(|started| units::between(started, run.ended.unwrap_or(now)))),
        ]
    });
    let columns = [
        Word("Scheduled SQL"),
        Word("State"),
        Long("Command"),
        Long("Result"),
        Number("Started (UTC)"),
        Number("Duration"),
    ];
    table(columns, rows, "")
}

/// The table of schedules, if there are any.
async fn schedules(visit: &Visit<'_>) -> Html {
    let (sql, observer) = (&visit.parts().sql, visit.observer);
    if !observer.may_read("holdfast_schedules") {
        return Html::default();
    }
    let Some(mut all) = sql.schedules_soon().await else {
        return warning("The schedules of backups cannot be read now.");
    };
    all.retain(|schedule| observer.sees_sessions_of(&schedule.user));
    all.iter_mut().for_each(|schedule| observer.hide_schedule_values(schedule));
    if all.is_empty() {
        return Html::default();
    }
    let now = sql.now();
    let rows = all.iter().map(|schedule| {
        let state = match (schedule.is_paused, &schedule.last_error) {
            (true, _) => Tone::Warn.badge("paused"),
            (false, Some(_)) => Tone::Bad.badge("failing"),
            (false, None) => Tone::Good.badge("active"),
        };
        let last = schedule.done_until.map(|until| to_postgres(until.wall));
        [
            html!("{}<small>schedule {}</small>", schedule.name, schedule.id.0),
            state,
            html!(
                "{}{}",
                code(&schedule.description, DESCRIPTION_BYTES_MAX),
                small(schedule.last_error.as_ref())
            ),
            last.map_or(text("none"), |last| {
                html!("{}<small>{}</small>", units::between(last.min(now), now), units::time(last))
            }),
            optional(schedule.next_run.map(|next| units::time(to_postgres(next.wall)))),
        ]
    });
    let columns = [
        Word("Schedule"),
        Word("State"),
        Long("Statement"),
        Number("Age of last backup"),
        Number("Next run (UTC)"),
    ];
    table(columns, rows, "")
}
