//! What the first page shows of a cluster that is no primary: a tile, and its problems.

use std::time::Duration;

use exec::backups::{StandbyState, StandbyStatus};

use super::html::{Html, Tone, text};
use super::layout::{Page, tile};
use super::problems::{Problem, State};
use super::{Visit, units};

/// The status needs a quorum, and the page does not.
const READ_WITHIN: Duration = Duration::from_secs(2);
/// As in the alert.
const BEHIND_MIN: Duration = Duration::from_secs(60);

/// `None` at a primary, and for a role that does not see holdfast_standby.
pub async fn section(visit: &Visit<'_>) -> Option<(Html, Vec<Problem>)> {
    let (sql, observer) = (&visit.parts().sql, visit.observer);
    if !sql.is_standby() || !observer.sees_cluster() || !observer.may_read("holdfast_standby") {
        return None;
    }
    let backups = sql.backups().ok()?;
    let Ok(Ok(status)) = tokio::time::timeout(READ_WITHIN, backups.standby()).await else {
        return Some((tile(Tone::Warn, "standby", "its state cannot be read now"), Vec::new()));
    };
    let lag = status.lag(sql.env.clock().wall());
    let problems = problems(&status, lag);
    let tone = if problems.is_empty() { Tone::Good } else { Tone::Bad };
    let what = lag.map_or("takes no writes".to_owned(), |lag| format!("standby, {} behind", length(lag)));
    Some((tile(tone, status.state.name(), &what), problems))
}

fn problems(status: &StandbyStatus, lag: Option<Duration>) -> Vec<Problem> {
    let behind = lag.filter(|lag| lag.saturating_sub(status.delay) > BEHIND_MIN);
    let demoted = match status.state {
        StandbyState::Demoted => Some("Perhaps no site takes writes."),
        StandbyState::Replaced => Some("The other site takes the writes, and this one does not follow it."),
        StandbyState::Primary | StandbyState::Loading | StandbyState::Following | StandbyState::Promoting => {
            None
        }
    };
    // The text of a difference may name a table of any database.
    let differs = status.difference.as_ref().map(|_| "Its last check has failed: see holdfast_standby.");
    let found = [
        ("Standby is behind", behind.map(|lag| html!("It shows the primary of {} ago.", length(lag)))),
        ("Standby is stopped", status.error.as_ref().map(text)),
        ("Standby differs", differs.map(text)),
        ("Cluster is demoted", demoted.map(text)),
    ];
    let problem = |(title, detail): (&'static str, Option<Html>)| {
        let evidence = Page::Jobs.path().to_owned();
        Some(Problem {
            tone: Tone::Bad,
            state: State::Now,
            title,
            detail: detail?,
            evidence,
            runbook: "standby",
        })
    };
    found.into_iter().filter_map(problem).collect()
}

fn length(duration: Duration) -> String {
    units::millis(duration.as_secs_f64() * 1e3)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_standby_is_behind_only_beyond_its_delay() {
        let titles = |delay: u64, lag: u64| -> Vec<&str> {
            let delay = Duration::from_secs(delay);
            let status = StandbyStatus { state: StandbyState::Following, delay, ..StandbyStatus::default() };
            problems(&status, Some(Duration::from_secs(lag))).iter().map(|problem| problem.title).collect()
        };
        assert!(titles(0, 2).is_empty() && titles(3600, 3602).is_empty());
        assert_eq!(titles(0, 62), ["Standby is behind"]);
    }
}
