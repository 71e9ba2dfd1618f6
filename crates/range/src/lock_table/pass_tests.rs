//! K3b: a commit that begins anew passes its locks to its new id.

use LockStrength::Update;
use base::Timestamp;
use futures::FutureExt as _;

use super::packed_tests::{packing_after, row};
use super::tests::{BOUND, txn};
use super::*;
use crate::lease_handoff::HandoffState;

const OLD: TxnId = TxnId(1);
const NEW: TxnId = TxnId(2);
const ROWS: u64 = 20;

fn granted_at() -> Timestamp {
    Timestamp::new(70, 0)
}

/// The old id has locked all rows. The second half of its locks is packed.
async fn locked() -> Arc<LockTable> {
    let table = packing_after(10);
    let grant = Grant { since: Some(granted_at()), ..Grant::plain(Update) };
    for number in 0..ROWS {
        table.acquire_grant(&row(number), &txn(OLD.0, 5), grant, LockWait::NoWait).await.unwrap();
    }
    assert_eq!(table.inner.lock().packed[&OLD].count(), 10);
    table
}

fn rows_of_new_id(table: &LockTable) -> usize {
    (0..ROWS).filter(|number| table.held_since(NEW, &row(*number)) == Some(granted_at())).count()
}

/// Whether an older transaction that waits for this row gets it before the new id has ended.
async fn waiter_overtakes(number: u64) -> bool {
    let table = locked().await;
    let wanted = row(number);
    let waiter = txn(3, 1);
    let mut waiting = Box::pin(table.acquire(&wanted, &waiter, Update, BOUND));
    assert!(waiting.as_mut().now_or_never().is_none());
    table.pass(OLD, &txn(NEW.0, 5));
    table.release_txn(OLD);
    if waiting.as_mut().now_or_never().is_some() {
        return true;
    }
    table.release_txn(NEW);
    assert_eq!(waiting.await, Ok(LockOutcome::Held { waited: true }));
    false
}

#[tokio::test(start_paused = true)]
async fn queued_and_packed_locks_keep_their_times_also_if_the_request_is_repeated() {
    let table = locked().await;
    for _ in 0..2 {
        table.pass(OLD, &txn(NEW.0, 5));
        table.release_txn(OLD);
        assert_eq!((rows_of_new_id(&table), table.held()), (20, 20));
    }
    assert!(table.blocker(NEW, [(&row(15), Update)]).is_none());
    assert_eq!(table.blocker(TxnId(3), [(&row(15), Update)]).map(|(_, _, holder)| holder.id), Some(NEW));
    table.release_txn(NEW);
    assert_eq!(table.held(), 0);
}

#[tokio::test(start_paused = true)]
async fn a_waiter_goes_on_waiting_for_the_new_id() {
    for number in [5, 15] {
        assert!(!waiter_overtakes(number).await);
        #[cfg(debug_assertions)]
        {
            let _planted = planted::plant(Bug::WaiterOvertakesPass);
            assert!(waiter_overtakes(number).await);
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_deadlock_with_the_new_id_is_found() {
    let table = locked().await;
    let wanted = row(5);
    let waiter = txn(3, 1);
    table.acquire(&row(ROWS), &waiter, Update, BOUND).await.unwrap();
    let mut waiting = Box::pin(table.acquire(&wanted, &waiter, Update, BOUND));
    assert!(waiting.as_mut().now_or_never().is_none());
    table.pass(OLD, &txn(NEW.0, 5));
    let closing = table.acquire(&row(ROWS), &txn(NEW.0, 5), Update, BOUND).await;
    assert_eq!(closing, Err(KvError::Deadlock { key: row(ROWS) }));
}

/// A large transaction names only some of its keys. Its locks in a new range without such a key stayed with the old id.
#[tokio::test(start_paused = true)]
async fn locks_are_passed_in_a_range_that_was_split_off() {
    for child_begins_first in [true, false] {
        let parent = locked().await;
        let handoffs = parent.handoffs.clone();
        handoffs.begin(GroupId(1), &parent, None);
        let child =
            Arc::new(LockTable::new(GroupId(2), Arc::default(), handoffs.clone(), &Settings::default()));
        let (locks, packed) =
            parent.split_off(&base::Span::new(row(5), Key::MAX).into(), GroupId(2), &KvError::DiskFull);
        handoffs.put(GroupId(2), HandoffState::new(GroupId(1), Timestamp::ZERO, locks, packed));
        let begin_child = || handoffs.begin(GroupId(2), &child, handoffs.take(GroupId(2)));
        if child_begins_first {
            begin_child();
        }
        parent.pass(OLD, &txn(NEW.0, 5));
        if !child_begins_first {
            begin_child();
        }
        assert_eq!((rows_of_new_id(&parent), rows_of_new_id(&child)), (5, 15));
        parent.release_txn(NEW);
        assert_eq!((parent.held(), child.held()), (0, 0));
    }
}
