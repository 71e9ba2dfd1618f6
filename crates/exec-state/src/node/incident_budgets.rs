//! [`Budgets`]: limits the rate of lines or records. Each [`Class`] has its own, so that a flood of one hides no other.

use std::sync::atomic::AtomicBool;
use std::time::Duration;

use base::map::HashMap;
use parking_lot::Mutex;
use tokio::time::Instant;

/// After a quiet time, so many of a class pass at once.
const BURST: u32 = 100;
/// Then one passes in this time.
const EVERY: Duration = Duration::from_secs(1);
/// Beyond the limit a statement still passes if it took this long, and twice as long as the last one that has passed.
const WORSE_FROM: Duration = Duration::from_millis(100);
/// What was left out is summed up after this time.
const SUM_UP_AFTER: Duration = Duration::from_secs(2);

/// What a line or a record is about.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Class {
    Timeout,
    Deadlock,
    LockWait,
    Cancel,
    /// An error that is not the client's fault, such as a full disk.
    Fault,
    /// Any other error.
    Error,
    Slow,
}

/// The names of the classes, in their order.
const NAMES: [&str; 7] = ["timeout", "deadlock", "lock wait", "cancel", "fault", "error", "slow"];

/// The budgets of all classes.
#[derive(Default)]
pub(crate) struct Budgets([Mutex<Budget>; NAMES.len()]);

#[derive(Default)]
struct Budget {
    /// When a whole burst may pass again.
    full_at: Option<Instant>,
    /// The time of the last statement that has passed.
    last_took: Duration,
    /// Since when, and how many.
    left_out: Option<(Instant, u64)>,
}

impl Budgets {
    /// Whether a statement that took this long passes. Otherwise it is counted as left out.
    pub(crate) fn admit(&self, class: Class, took: Duration) -> bool {
        let now = Instant::now();
        let mut budget = self.0[class as usize].lock();
        let full_at = budget.full_at.map_or(now, |at| at.max(now));
        if full_at - now < EVERY * BURST {
            budget.full_at = Some(full_at + EVERY);
        } else if took < budget.last_took.saturating_mul(2).max(WORSE_FROM) {
            budget.left_out.get_or_insert((now, 0)).1 += 1;
            return false;
        }
        budget.last_took = took;
        true
    }

    /// The classes of which some were left out a while ago, with their numbers. Each is returned once.
    pub(crate) fn take_left_out(&self) -> Vec<(&'static str, u64)> {
        let take = |(name, budget): (&'static str, &Mutex<Budget>)| {
            let (_, count) = budget.lock().left_out.take_if(|(since, _)| since.elapsed() >= SUM_UP_AFTER)?;
            Some((name, count))
        };
        NAMES.into_iter().zip(&self.0).filter_map(take).collect()
    }
}

/// What a node keeps for its [reports of incidents](crate::observation::incidents).
#[derive(Default)]
pub(crate) struct Incidents {
    pub(crate) lines: Budgets,
    pub(crate) records: Budgets,
    /// `Node::watch_waits` runs.
    pub(crate) is_watching: AtomicBool,
    /// The last look has found a session that waits at another node.
    pub(crate) has_remote_wait: AtomicBool,
    /// When each wait that goes on was first seen, by process id.
    pub(crate) waits_since: Mutex<HashMap<i32, Instant>>,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_flood_is_counted_and_hides_neither_another_class_nor_a_worse_statement() {
        let budgets = Budgets::default();
        let flood = || (0..1000).filter(|_| budgets.admit(Class::Error, Duration::ZERO)).count();
        assert_eq!(flood(), 100);
        assert!(budgets.admit(Class::Timeout, Duration::ZERO));
        let passed = [1, 1, 3, 5, 6].map(|seconds| budgets.admit(Class::Error, Duration::from_secs(seconds)));
        assert_eq!(passed, [true, false, true, false, true]);
        assert!(budgets.take_left_out().is_empty());
        tokio::time::advance(Duration::from_secs(3)).await;
        assert_eq!(budgets.take_left_out(), [("error", 902)]);
        assert!(budgets.take_left_out().is_empty());
        assert_eq!(flood(), 3);
    }
}
