//! Work whose size is not known in advance: a statement, a scan, a validation.
//!
//! [`Admission::paced`] measures each poll of its future. A poll cannot wait, so neither can its permit (A3).

use std::cell::Cell;
use std::future::poll_fn;
use std::pin::Pin;
use std::task::{Context, Poll};
use std::time::Duration;

use tokio::time::Instant;

use crate::permits::Queue;
use crate::{Admission, Permit};

/// Work is small until it has computed for this long.
const SMALL: Duration = Duration::from_millis(20);
/// Bulk work needs a permit each time it has computed for this long. Work that mostly waits then seldom queues.
pub(crate) const SLICE: Duration = Duration::from_millis(4);

thread_local! {
    /// When the poll of paced work that runs in this thread has begun.
    static POLLED_SINCE: Cell<Option<Instant>> = const { Cell::new(None) };
    /// How long that work had computed before this poll.
    static COMPUTED: Cell<Duration> = const { Cell::new(Duration::ZERO) };
}

/// Lets other tasks run if paced work has used up its slice. Other work yields after a number of calls.
pub async fn yield_point() {
    match POLLED_SINCE.get() {
        Some(since) if since.elapsed() >= SLICE => tokio::task::yield_now().await,
        _ => tokio::task::consume_budget().await,
    }
}

/// Waits for a poll of paced work whose slice is not used up. It is for steps of which many run at once in one task: after
/// [`yield_point`] they would all continue in the same poll (A1).
pub async fn wait_for_slice() {
    while POLLED_SINCE.get().is_some_and(|since| since.elapsed() >= SLICE) {
        tokio::task::yield_now().await;
    }
}

/// Whether the caller may soon have to wait for a permit. What others wait for should then run in a task of its own.
pub fn may_need_permit() -> bool {
    POLLED_SINCE.get().is_some_and(|since| COMPUTED.get() + since.elapsed() >= SMALL / 2)
}

/// Whether the caller is a part of paced work.
pub(crate) fn is_polled() -> bool {
    POLLED_SINCE.get().is_some()
}

/// The time that one piece of work has computed.
#[derive(Default)]
struct Meter {
    total: Duration,
    /// Since its last permit was taken.
    unpaid: Duration,
    /// The part of that during which it held no permit.
    unpermitted: Duration,
    /// When the last poll has begun. `total` lacks that poll if it has ended the work.
    polled_at: Option<Instant>,
}

/// Ends a poll, also after a panic.
struct Polling;

impl Drop for Polling {
    fn drop(&mut self) {
        POLLED_SINCE.set(None);
    }
}

impl Meter {
    fn poll<F: Future>(
        &mut self,
        work: Pin<&mut F>,
        mut permit: Option<Permit>,
        cx: &mut Context<'_>,
    ) -> Poll<F::Output> {
        if is_polled() {
            // It is a part of other paced work, which pays for it.
            return work.poll(cx);
        }
        if let Some(permit) = &mut permit {
            (permit.earlier, self.unpaid) = (std::mem::take(&mut self.unpermitted), Duration::ZERO);
        }
        let (began, _polling) = (Instant::now(), Polling);
        self.polled_at = Some(began);
        POLLED_SINCE.set(Some(began));
        COMPUTED.set(self.total);
        let polled = base::long_polls::poll_of_user(|| work.poll(cx));
        if polled.is_pending() {
            let took = began.elapsed();
            self.total += took;
            self.unpaid += took;
            if permit.is_none() {
                self.unpermitted += took;
            }
        }
        polled
    }

    fn total_at_end(&self) -> Duration {
        self.total + self.polled_at.map_or_default(|at| at.elapsed())
    }

    fn needs_permit(&self) -> bool {
        self.total >= SMALL && self.unpaid >= SLICE
    }
}

impl Admission {
    /// Runs `work`, as small work at first. Its loops must call [`yield_point`], or yield in another way.
    pub fn paced<F: Future>(&self, work: Pin<&mut F>) -> impl Future<Output = F::Output> {
        self.pace(work, false)
    }

    /// Like [`Admission::paced`], for a message of a client. If it is short, bulk work leaves room for more of its kind (A2).
    pub fn paced_message<F: Future>(&self, work: Pin<&mut F>) -> impl Future<Output = F::Output> {
        self.pace(work, true)
    }

    async fn pace<F: Future>(&self, mut work: Pin<&mut F>, is_message: bool) -> F::Output {
        let (mut meter, mut permit) = (Meter::default(), None);
        loop {
            let running = poll_fn(|cx| match permit.take() {
                None if meter.needs_permit() => Poll::Ready(None),
                permit => {
                    self.note_work();
                    meter.poll(work.as_mut(), permit, cx).map(Some)
                }
            });
            if let Some(output) = running.await {
                if is_message && let Some((permits, _)) = &self.pacing {
                    permits.note_message(|| meter.total_at_end());
                }
                return output;
            }
            permit = Some(Box::pin(self.turn_in(Queue::PacedWork)).await);
        }
    }
}
