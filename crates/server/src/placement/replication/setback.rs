//! [`Setback`]: how long a node is avoided after a range could not get a new replica on it.
//!
//! The node may be the cause, for example with a full disk. But the change also fails if a busy leader misses its lease
//! for a moment. So the first pause is short, and only repeated failures make it long.

use std::time::Duration;

use tokio::time::Instant;

/// How long other nodes are preferred. It is also the longest pause.
const UNFIT_FOR: Duration = Duration::from_secs(600);
const FIRST_PAUSE: Duration = Duration::from_secs(10);

/// The last failure to add a replica on a node.
#[derive(Clone, Copy)]
pub(crate) struct Setback {
    at: Instant,
    pause: Duration,
}

impl Setback {
    /// A failure at this moment, which follows the `earlier` one of the same node.
    pub(super) fn after(earlier: Option<Setback>) -> Setback {
        let pause = match earlier {
            // One cause can fail the urgent changes of many ranges.
            Some(earlier) if earlier.is_paused() => earlier.pause,
            Some(earlier) if earlier.at.elapsed() < earlier.pause + UNFIT_FOR => {
                (earlier.pause * 2).min(UNFIT_FOR)
            }
            _ => FIRST_PAUSE,
        };
        Setback { at: Instant::now(), pause }
    }

    /// Whether the node is the last choice.
    pub(super) fn is_unfit(&self) -> bool {
        self.at.elapsed() < UNFIT_FOR
    }

    /// Whether the node gets only replicas that are urgent.
    pub(super) fn is_paused(&self) -> bool {
        self.at.elapsed() < self.pause
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::advance;

    use super::*;

    /// One expired lease once kept a range at three of five replicas for ten minutes.
    #[tokio::test(start_paused = true)]
    async fn only_repeated_failures_make_the_pause_long() {
        let mut last = None;
        for seconds in [10, 20, 40, 80, 160, 320, 600, 600] {
            let setback = Setback::after(last);
            assert_eq!(Setback::after(Some(setback)).pause, setback.pause);
            advance(Duration::from_secs(seconds - 1)).await;
            assert!(setback.is_paused());
            advance(Duration::from_secs(1)).await;
            assert!(!setback.is_paused());
            assert_eq!(setback.is_unfit(), seconds < 600);
            last = Some(setback);
        }
        advance(UNFIT_FOR).await;
        assert_eq!(Setback::after(last).pause, FIRST_PAUSE);
    }
}
