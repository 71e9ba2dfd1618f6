//! Pauses, resumes and cancels the jobs of schema changes, and judges how they have ended.

use std::cell::Cell;

use super::{ask, contest, linger};
use crate::session::{Failure, Session};

/// Parts of the errors that blame rows. No client gets the error of a job whose session is gone.
const VIOLATIONS: [&str; 3] = ["could not create", "violate", "contains null"];
const CORRUPTION: &str = "differs from its rows";

/// Checks all jobs, and resumes those that are paused. Returns the ids of those that have not ended, the newest first.
pub async fn look(session: &Session) -> Result<Vec<String>, Failure> {
    let mut live = Vec::new();
    for row in ask(session, "SHOW JOBS", &[]).await? {
        let [id, kind, description, _, status, _, _, _, _, error, _, _, warnings] = &row[..] else {
            return Err(Failure::Wrong(format!("expected a job, not {row:?}")));
        };
        if kind != "SCHEMA CHANGE" {
            continue;
        }
        let is_false =
            VIOLATIONS.iter().any(|text| error.contains(text)) && !description.contains(contest::NAME);
        if is_false || error.contains(CORRUPTION) || !warnings.is_empty() {
            return Err(Failure::Wrong(format!("no fault explains the end of a job: {row:?}")));
        }
        if status == "paused" {
            ask(session, &format!("RESUME JOB {id}"), &[]).await?;
        }
        if !matches!(status.as_str(), "succeeded" | "failed" | "canceled") {
            live.push(id.clone());
        }
    }
    Ok(live)
}

/// Sometimes waits for a job of the session `changing`. Then it pauses or cancels that job, or cuts the session's
/// connection.
pub async fn disturb(session: &Session, changing: &Session, is_over: &Cell<bool>) -> Result<(), Failure> {
    let rng = &session.rng;
    let verb = match rng.below(12) {
        0 | 1 => Some("PAUSE"),
        2 => Some("CANCEL"),
        3 => None,
        _ => return Ok(()),
    };
    let job = loop {
        linger(rng, 1_000).await;
        if is_over.get() {
            return Ok(());
        }
        if let Some(job) = look(session).await?.into_iter().next() {
            break job;
        }
    };
    let Some(verb) = verb else {
        changing.hang_up();
        return Ok(());
    };
    let ordered = ask(session, &format!("{verb} JOB {job}"), &[]).await;
    linger(rng, 1_500).await;
    look(session).await?;
    ordered.map(drop)
}
