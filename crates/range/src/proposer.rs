//! [`Proposer`]: what the evaluation of a range needs from its replication.
//!
//! ```text
//!   evaluate ──► Effect ──► propose() ──► one ordered queue per range (T6) ──► log ──► apply ──► Done::complete
//!                             │ number and predecessor are assigned here
//!                             ▼
//!                    visible to later evaluations from now on
//! ```
//!
//! *Operations*: add an effect to the end of the chain; ask whether the lease covers a timestamp.
//! *Guarantees*: effects are applied in the order of the `propose` calls, each at most once, completely or not at
//! all. If an effect is not applied, no effect proposed after it is applied until the chain is quiet, that is, until
//! the fate of every earlier one is known (T6). [`Fate::Applied`] is reported in the order of the chain, and only
//! after the effect can be read from the engine (T10).
//! *Not guaranteed*: that a fate ever becomes known; after losing leadership it is [`Fate::Unknown`].
//! *Failure*: on any fate but `Applied` the evaluator drops its overlay of effects in flight, waits for
//! [`Proposer::quiet`], and continues from the applied state. After `Unknown`, and when [`Proposer::ended`] returns
//! true, the incarnation is over and evaluates nothing more.
//!
//! One `Proposer` serves one incarnation.

use base::{NodeId, Timestamp};
use proto::wire::replication::Split;
use proto::{BoxFuture, Load, Merge};
use storage::WriteBatch;

/// What a command changes when it is applied. Applying it needs no clock, no randomness and no configuration.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Effect {
    /// Writes into [`storage::Space::Mvcc`] and [`storage::Space::Local`]. Never into the log's space, never
    /// [`storage::keys::RangeState::Applied`] or [`storage::keys::RangeState::Replication`].
    pub writes: WriteBatch,
    /// The same writes in the [short form](storage::mvcc::packed), if the log gets that.
    pub packed: Option<Vec<u8>>,
    /// Set if the range splits. The replica that applies it writes both descriptors together with `writes`, and then
    /// starts the new range.
    pub split: Option<Box<Split>>,
    /// Set if the next range is merged into this one. The replica that applies it stops its replica of that range, and
    /// writes the new descriptor together with `writes`.
    pub merge: Option<Box<Merge>>,
    /// Set if each replica ingests a block. Then `writes` has no versions.
    pub load: Option<Box<Load>>,
    /// The writes contain intents or a record, which must be cleaned up later.
    pub lays: bool,
    /// Requests hardly ever wait for it. It waits a moment to share the log entry of the next effect, unless
    /// [`Proposer::hurry`] is called.
    pub patient: bool,
}

impl Effect {
    /// About the bytes that it adds to the engine of each replica.
    pub(crate) fn applied_bytes(&self) -> u64 {
        self.writes.byte_len() as u64 + self.load.as_ref().map_or(0, |load| load.block.expanded_bytes)
    }
}

impl From<WriteBatch> for Effect {
    fn from(writes: WriteBatch) -> Effect {
        Effect { writes, packed: None, split: None, merge: None, load: None, lays: false, patient: false }
    }
}

/// What became of an effect.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fate {
    /// It is in the engine.
    Applied,
    /// It is not applied, and never will be.
    NotApplied,
    /// This node cannot know. The incarnation is over.
    Unknown,
}

/// Reports the fate of one effect. Dropping it without a call reports [`Fate::Unknown`].
///
/// A callback and not a future: the evaluator must clean up after a command in flight even if no request waits for
/// the answer any more.
pub struct Done(Option<Box<dyn FnOnce(Fate) + Send>>);

impl Done {
    /// Calls `then` once, with the fate. It must be short and must not block.
    pub fn new(then: impl FnOnce(Fate) + Send + 'static) -> Done {
        Done(Some(Box::new(then)))
    }

    /// Reports the fate. Never call it from within [`Proposer::propose`] while holding a lock that `propose` itself
    /// takes: waiters wake up and may propose at once.
    pub fn complete(mut self, fate: Fate) {
        if let Some(then) = self.0.take() {
            then(fate);
        }
    }
}

impl Drop for Done {
    fn drop(&mut self) {
        if let Some(then) = self.0.take() {
            then(Fate::Unknown);
        }
    }
}

/// Replicates the effects of one incarnation of a range, in order.
pub trait Proposer: Send + Sync + 'static {
    /// Adds the effect to the end of the chain. It is called exactly where the effect becomes visible to later
    /// evaluations, under the lock that orders these points. It must not block; `done` may be completed before it
    /// returns.
    fn propose(&self, effect: Effect, done: Done);

    /// A request waits for a patient effect: propose it now.
    fn hurry(&self) {}

    /// Waits until the fate of every effect proposed so far is known. Evaluation may then continue after a refusal.
    fn quiet(&self) -> BoxFuture<'_, ()>;

    /// Whether the lease covers `ts` at this moment (T7a).
    fn lease_covers(&self, ts: Timestamp) -> bool;

    /// Tries to make the lease cover `ts` by one round of heartbeats. Returns whether it does then.
    fn renew_lease(&self, ts: Timestamp) -> BoxFuture<'_, bool> {
        Box::pin(async move { self.lease_covers(ts) })
    }

    /// The term of this incarnation, and the nodes that could elect another leader. `None` while these change.
    fn term_and_voters(&self) -> Option<(u64, Vec<NodeId>)> {
        None
    }

    /// Whether this incarnation is over.
    fn ended(&self) -> bool;

    /// The node that may lead the range, for clients that ask the wrong one.
    fn leader_hint(&self) -> Option<NodeId> {
        None
    }
}
