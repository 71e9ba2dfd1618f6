//! [`Search`]: how long one request has been looking for a leaseholder. [`GivenUp`]: remembers that a search was
//! hopeless.

use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

use crate::settings::Settings;

/// Measures the time spent on a search. If the process was stopped in between (SIGSTOP, live migration), that time
/// does not count: a moment after it continues, the cluster may be fine.
pub(crate) struct Search {
    spent: Duration,
    since: Instant,
    step_max: Duration,
}

impl Search {
    /// Starts a search.
    pub(crate) fn begin(settings: &Settings) -> Search {
        // A request or a pause takes less time than this. If it took more, the node was stopped.
        Search { spent: Duration::ZERO, since: Instant::now(), step_max: settings.floor_max * 3 / 4 }
    }

    /// The time spent so far. Call it after each step, that is, after each request or pause.
    pub(crate) fn spent(&mut self) -> Duration {
        let now = Instant::now();
        self.spent += (now - self.since).min(self.step_max);
        self.since = now;
        self.spent
    }
}

/// How long a failed search is remembered. After that one request searches again, since this node's view may be
/// wrong.
const GIVEN_UP_FOR: Duration = Duration::from_secs(5);

/// Why the last searches failed: too few nodes can be reached. While that stays the same, later requests fail at once.
/// Otherwise a statement that uses several ranges would wait for each of them.
#[derive(Default)]
pub(crate) struct GivenUp(Mutex<Vec<(String, Instant)>>);

impl GivenUp {
    /// A search has failed for this reason.
    pub(crate) fn remember(&self, why: &str) {
        let mut known = self.0.lock();
        known.retain(|(other, _)| other != why);
        known.push((why.to_owned(), Instant::now()));
    }

    /// The reasons, if searches have failed recently. Ranges with other voters have other reasons.
    pub(crate) fn lately(&self) -> Option<Vec<String>> {
        let mut known = self.0.lock();
        known.retain(|(_, at)| at.elapsed() < GIVEN_UP_FOR);
        (!known.is_empty()).then(|| known.iter().map(|(why, _)| why.clone()).collect())
    }
}
