//! The waits of this node's transactions for intents. They end by themselves, so the search for deadlocks does not know
//! them. They are listed only to be shown.

use std::collections::BTreeMap;

use base::{Key, TxnId};
use parking_lot::Mutex;

use crate::coordinator::Coordinator;

/// A transaction waits for the commit of another one.
#[derive(Clone, Debug)]
pub struct IntentWait {
    /// The one that waits.
    pub waiter: TxnId,
    /// The one that has written the intent.
    pub owner: TxnId,
    /// The key of the intent.
    pub key: Key,
}

/// The number of the last wait, and the waits that go on, by their numbers.
#[derive(Default)]
pub(crate) struct IntentWaits(Mutex<(u64, BTreeMap<u64, IntentWait>)>);

/// Dropping it takes a wait from the list.
pub(crate) struct ListedWait<'a>(&'a IntentWaits, u64);

impl IntentWaits {
    pub(crate) fn begin(&self, wait: IntentWait) -> ListedWait<'_> {
        let mut guard = self.0.lock();
        let (last, waits) = &mut *guard;
        *last += 1;
        waits.insert(*last, wait);
        ListedWait(self, *last)
    }
}

impl Drop for ListedWait<'_> {
    fn drop(&mut self) {
        let ListedWait(list, number) = self;
        list.0.lock().1.remove(&*number);
    }
}

impl Coordinator {
    /// The waits for intents that go on now.
    pub fn intent_waits(&self) -> Vec<IntentWait> {
        self.intent_waits.0.lock().1.values().cloned().collect()
    }
}
