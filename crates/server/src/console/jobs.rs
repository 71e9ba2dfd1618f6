//! The page of long work: the rows of holdfast_jobs.

use exec::jobs::{Job, JobState};

use super::html::Column::{Long, Number, Word};
use super::html::{Html, Tone, code, optional, table, text};
use super::layout::{note, paged};
use super::{Visit, units};

const DESCRIPTION_BYTES_MAX: usize = 500;

pub async fn page(visit: &Visit<'_>) -> Html {
    let (sql, observer) = (&visit.parts().sql, visit.observer);
    let mut all = sql.jobs().await;
    let is_seen = |job: &Job| {
        job.session.as_ref().map_or(observer.sees_cluster(), |(_, role)| observer.sees_sessions_of(role))
    };
    all.found.retain(is_seen);
    let (shown, pages) = paged(&visit.query, &all.found);
    let now = sql.now();
    let rows = shown.iter().map(|job| {
        let tone = match job.state {
            JobState::Running => Tone::Good,
            JobState::Waiting | JobState::Done => Tone::Plain,
            JobState::Unknown => Tone::Warn,
            JobState::Failed => Tone::Bad,
        };
        [
            text(&job.kind),
            tone.badge(job.state.name()),
            match &job.session {
                Some((pid, role)) => html!(
                    "{}<small>{}, session {}</small>",
                    code(&job.description, DESCRIPTION_BYTES_MAX),
                    role,
                    pid
                ),
                None => text(&job.description),
            },
            optional(job.progress.as_ref()),
            optional(job.node.map(|node| node.0)),
            optional(job.started.map(units::time)),
            optional(job.started.map(|started| units::between(started, job.ended.unwrap_or(now)))),
        ]
    });
    let columns = [
        Word("Kind"),
        Word("State"),
        Long("Work"),
        Word("Progress"),
        Number("Node"),
        Number("Started (UTC)"),
        Number("Duration"),
    ];
    let table = table(columns, rows, "There is no long work.");
    let note = note(
        "Each node remembers its last 100 statements and checks that have taken a second or more, until it stops.",
    );
    [visit.missing(&all.missing, "Its jobs are missing."), table, pages, note].into_iter().collect()
}
