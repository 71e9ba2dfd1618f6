//! What a transaction needs to store some of its writes in another way than by its commit. Private loads do that
//! (docs/internals/private-loads.md).

use base::{Span, Timestamp};
use proto::TxnRef;

use crate::buffer::{Cursor, OwnWrites};
use crate::coordinator::Coordinator;
use crate::push::Liveness;
use crate::read_set::ReadSet;
use crate::registry::Registration;
use crate::transaction::Transaction;

/// Stands for work of this process. Any node can ask whether it still exists: see [`Coordinator::liveness_of`].
pub struct LivenessToken {
    /// Its name, which no real transaction has.
    pub owner: TxnRef,
    _registration: Registration,
}

impl Coordinator {
    /// A new token.
    pub fn liveness_token(&self) -> LivenessToken {
        let owner = self.fresh_ref(self.clock.last());
        LivenessToken { _registration: self.live.register(owner.id), owner }
    }

    /// Asks the node of a token or of a transaction about it.
    pub async fn liveness_of(&self, owner: &TxnRef) -> Liveness {
        match &self.peers {
            Some(peers) if owner.coordinator != self.node => peers.liveness(owner.clone()).await,
            _ if owner.coordinator == self.node && owner.process == self.process => {
                self.live.liveness(owner.id)
            }
            _ => Liveness::Gone,
        }
    }
}

impl Transaction {
    /// See [`crate::WriteBuffer::written_bytes`].
    pub fn written_bytes(&self) -> u64 {
        self.buffer.written_bytes()
    }

    /// What the commit would write in a span, in key order. The values of deferred updates are provisional.
    pub fn writes_in(&self, span: &Span) -> Cursor<'_> {
        self.buffer.cursor(span, false, self.buffer.read_sequence(OwnWrites::All))
    }

    /// The commit writes nothing in these spans. This replaces the spans of an earlier call.
    pub fn omit_writes(&mut self, spans: Vec<Span>) {
        let mut disjoint = ReadSet::new(usize::MAX);
        spans.into_iter().for_each(|span| disjoint.add(span));
        self.buffer.omit(disjoint.spans().collect());
    }

    /// Whether a write in this span could make the commit fail, because reads were joined across it.
    pub fn has_read_across(&self, span: &Span) -> bool {
        self.reads.overlaps(span) || self.guards.are_joined_across(span)
    }

    /// The commit fails if another transaction writes in this span after `since_ts`. That may lie above the snapshot, which
    /// should not move afterwards: a refresh validates from the snapshot on.
    pub fn require_unchanged(&mut self, span: Span, since_ts: Timestamp) {
        self.guards.add_lasting(span, since_ts);
    }
}
