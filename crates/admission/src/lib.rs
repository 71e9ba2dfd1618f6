//! Admission control: small work goes first. Each node has one [`Admission`].
//!
//! ```text
//!   small work ───────────────────────────────────────────────────────────────► runs at once (A4)
//!   bulk work ──► write(bytes): the rate that the engines can take (A5)
//!                   └─► turn(): a permit, in order of arrival (A2) ──► one step, without waiting (A1, A3)
//!   work of unknown size ──► paced(): small until it has computed for a while, then bulk
//! ```
//!
//! A role or a database may also have a share of the CPU time: see [`Payer`] and docs/internals/role-limits.md.
//!
//! *Guarantees*: A2 and A5 of docs/internals/admission.md. Callers keep A1, A3 and A4, and [`checker`] tests them.
//! *Not guaranteed*: fairness between sessions without a share. A step that has begun is never interrupted.
//! *Failure*: each wait ends when its future is dropped. No other node can block a wait here.
//!
//! It has no threads, and knows neither ranges nor SQL.

pub mod checker;
mod fair_rate;
mod paced;
mod payer;
mod permits;
pub mod planted;
mod rate_limit;
mod shares;
#[cfg(test)]
mod tests;
mod write_rate;

use std::fmt;
use std::sync::Arc;

use base::metrics::Registry;

pub use fair_rate::{FairRate, RateUsage};
pub use paced::{may_need_permit, wait_for_slice, yield_point};
pub use payer::{Payer, Terms, Turn, Waiting, charge_so_far, charged, due_turn, payer};
pub use permits::Permit;
use permits::{Permits, Queue};
pub use rate_limit::RateLimit;
pub use shares::{Share, Shares};
use write_rate::WriteRate;

/// The keys of one slice of bulk work: a few milliseconds, even if each one needs a seek.
pub const SLICE_KEYS: usize = 1_024;

base::threshold! {
    /// A step that writes this many bytes is bulk work, however few its keys are.
    BULK_BYTES: u64 = 256 << 10, Bytes "admission.bulk_bytes", drawn 512..=(16 << 10);
}

/// Paces the bulk work of a node. Cheap to clone. The default paces nothing: it is for tests without a node.
#[derive(Clone)]
pub struct Admission {
    slice_keys: usize,
    pacing: Option<(Arc<Permits>, Arc<WriteRate>)>,
}

/// The size of one step.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Cost {
    /// The keys that it writes.
    pub keys: usize,
    /// The bytes that it writes.
    pub bytes: u64,
}

impl Admission {
    /// For a runtime with this many workers. The caller must run [`Admission::watch_timers`].
    pub fn new(workers: usize, slice_keys: usize, metrics: &Registry) -> Admission {
        let pacing = (Arc::new(Permits::new(workers.max(1), metrics)), Arc::new(WriteRate::new(metrics)));
        Admission { pacing: Some(pacing), ..Admission::unpaced(slice_keys) }
    }

    /// Has the limits of this size of slices, and never makes work wait.
    pub fn unpaced(slice_keys: usize) -> Admission {
        Admission { slice_keys: slice_keys.max(4), pacing: None }
    }

    /// The keys of a step, for work that can be divided freely.
    pub fn slice_keys(&self) -> usize {
        self.slice_keys
    }

    /// The most keys of any step (A1).
    pub fn step_keys_max(&self) -> usize {
        4 * self.slice_keys
    }

    /// A step with at least this many keys is bulk work.
    pub fn bulk_keys(&self) -> usize {
        (self.slice_keys / 4).max(2)
    }

    /// Whether a step of this size needs [`Admission::write`] and [`Admission::turn`].
    pub fn is_bulk(&self, cost: Cost) -> bool {
        checker::step(cost.keys, self.step_keys_max());
        cost.keys >= self.bulk_keys() || cost.bytes >= BULK_BYTES.get()
    }

    /// Waits for a permit for one step. Drop it before the next `await` (A3).
    pub async fn turn(&self) -> Permit {
        self.turn_in(Queue::Steps).await
    }

    async fn turn_in(&self, queue: Queue) -> Permit {
        match &self.pacing {
            Some((permits, _)) if !paced::is_polled() => permits.take(queue).await,
            // Paced work pays for all that it does.
            _ => Permit::unpaced(),
        }
    }

    /// Waits until the engines can take this many more bytes of bulk writes (A5).
    pub async fn write(&self, bytes: u64) {
        if let Some((_, rate)) = &self.pacing {
            rate.pay(bytes).await;
        }
    }

    /// Tells the shares of limited roles that somebody else has work here (RL2). Without such roles it is one atomic load.
    #[inline]
    pub fn note_work(&self) {
        if let Some((permits, _)) = &self.pacing {
            permits.note_work();
        }
    }

    /// How many workers of the runtime are awake now. `usize::MAX` while bulk work rests (A2): then no core is idle,
    /// even if some workers are.
    pub fn busy_workers(&self) -> usize {
        if self.pacing.as_ref().is_some_and(|(permits, _)| permits.lacks_cpu()) {
            return usize::MAX;
        }
        let Ok(runtime) = tokio::runtime::Handle::try_current() else { return 0 };
        let metrics = runtime.metrics();
        // The count is odd while a worker is parked.
        let is_awake = |worker: &usize| metrics.worker_park_unpark_count(*worker).is_multiple_of(2);
        (0..metrics.num_workers()).filter(is_awake).count()
    }

    /// Whether there was work without a share since the last call, and how many steps wait for a permit.
    fn take_demand(&self) -> (bool, usize) {
        self.pacing.as_ref().map_or((true, 0), |(permits, _)| permits.take_demand())
    }

    /// Measures how late timers fire while there is bulk work, and sets the number of permits (A2). Never returns.
    pub async fn watch_timers(&self) {
        match &self.pacing {
            Some((permits, _)) => permits.watch_timers().await,
            None => std::future::pending().await,
        }
    }

    /// Sets the rate of bulk writes (A5). While there are any, it regularly asks `is_pressed` whether an engine that gets
    /// them falls behind. Never returns.
    pub async fn watch_engines<F: Future<Output = bool>>(&self, is_pressed: impl Fn() -> F) {
        let Some((_, rate)) = &self.pacing else { return std::future::pending().await };
        loop {
            rate.next_interval().await;
            rate.adjust(is_pressed().await);
        }
    }
}

impl Default for Admission {
    fn default() -> Admission {
        Admission::unpaced(SLICE_KEYS)
    }
}

impl fmt::Debug for Admission {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Admission").field("slice_keys", &self.slice_keys).finish_non_exhaustive()
    }
}
