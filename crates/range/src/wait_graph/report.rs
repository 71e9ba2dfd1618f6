//! What the [`WaitGraph`] of a node reports to the graph of the cluster, and the verdicts that it gets from there.

use std::sync::Arc;

use base::TxnId;
use lock_waits::{Blocker, Hindrance, Lock, Mode, Object, Party, RowWaits, Verdict, Wait};
use proto::LockStrength;
use tokio::sync::Notify;
use tokio::time::Instant;

use super::{Place, WaitGraph, WaitId};

impl RowWaits for WaitGraph {
    fn watch(&self, alarm: Arc<Notify>) {
        self.alarm.get_or_init(|| alarm);
    }

    fn changes(&self) -> Vec<Instant> {
        self.inner.lock().waits.values().flatten().map(|place| place.changes.1).collect()
    }

    fn report(&self, victim: Option<TxnId>) -> Vec<Wait> {
        let inner = self.inner.lock();
        let waiting = inner.waits.iter().flat_map(|(txn, places)| {
            places.iter().filter(|place| !place.is_brief).map(|place| place.report(*txn))
        });
        let failed = victim.and_then(|victim| inner.failed.iter().find(|(txn, _)| *txn == victim));
        waiting.chain(failed.map(|(txn, place)| place.report(*txn))).collect()
    }

    fn is_waiting(&self, txn: TxnId) -> bool {
        self.inner.lock().waits.contains_key(&txn)
    }

    fn post(&self, txn: TxnId, id: u64, verdict: Verdict) {
        let mut inner = self.inner.lock();
        if matches!(verdict, Verdict::Fail { .. }) {
            inner.note_failure(WaitId(id), txn);
        }
        if let Some(place) = inner.place(WaitId(id), txn) {
            place.mailbox.post(verdict);
        }
    }
}

impl Place {
    fn report(&self, txn: TxnId) -> Wait {
        let hindrance = if self.is_only_queued { Hindrance::Queued } else { Hindrance::Holds };
        let blocker = |txn: &TxnId| Blocker { party: Party::Txn(*txn), hindrance, grant: self.changes.0 };
        let mode = match self.strength {
            LockStrength::KeyShare => Mode::AccessShare,
            LockStrength::Share => Mode::RowShare,
            LockStrength::NoKeyUpdate => Mode::Exclusive,
            LockStrength::Update => Mode::AccessExclusive,
        };
        Wait {
            id: self.id.0,
            party: Party::Txn(txn),
            age: self.age,
            lock: Lock { object: Object::Row(self.key.clone()), mode },
            blockers: self.targets.iter().map(blocker).collect(),
        }
    }
}
