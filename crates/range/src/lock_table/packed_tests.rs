//! Packed locks behave like all others.

use LockStrength::{KeyShare, NoKeyUpdate, Share, Update};
use base::Timestamp;
use base::env::Rng;
use futures::FutureExt as _;
use proto::LockNumbers;
use proto::LockWait::{NoWait, SkipLocked};

use super::tests::{BOUND, table_with, txn};
use super::*;

pub(super) fn row(number: u64) -> Key {
    Key::from(number.to_be_bytes().as_slice())
}

pub(super) fn packing_after(queued_locks_max: usize) -> Arc<LockTable> {
    table_with(Settings { queued_locks_max, ..Settings::default() })
}

async fn hold(table: &Arc<LockTable>, holder: &TxnRef, rows: std::ops::Range<u64>) -> Result<(), KvError> {
    for number in rows {
        let grant = Grant { is_hold: true, ..Grant::plain(Update) };
        table.acquire_grant(&row(number), holder, grant, NoWait).await?;
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn random_requests_get_the_same_answers_with_and_without_packing() {
    let rng = Rng::new(7);
    let tables = [packing_after(2), packing_after(usize::MAX)];
    for step in 0..20_000 {
        let id = rng.below(4);
        let asker = txn(id.into(), id);
        let key = row(rng.below(100));
        let strength = [KeyShare, Share, NoKeyUpdate, Update][rng.below(4) as usize];
        let numbers = LockNumbers::of(rng.below(3));
        let grant =
            Grant { strength, numbers, since: Some(Timestamp::new(step, 0)), is_hold: rng.below(2) == 0 };
        let action = rng.below(60);
        let mut answers = Vec::new();
        for table in &tables {
            match action {
                0 => table.release_txn(asker.id),
                1 | 2 => table.release_numbers(asker.id, &[], LockNumbers { first: action, last: 2 }),
                3 => table.release_keys(asker.id, std::slice::from_ref(&key)),
                _ => {}
            }
            let is_free = match action {
                0..10 => table.blocker(asker.id, [(&key, strength)]).is_none(),
                10..15 => table.wait_for_writer(&key, &asker, NoWait).await.is_ok(),
                15..20 => table.acquire_grant(&key, &asker, grant, BOUND).now_or_never().is_some(),
                _ => table.acquire_grant(&key, &asker, grant, SkipLocked).await != Ok(LockOutcome::Skip),
            };
            answers.push((is_free, table.held(), table.held_since(asker.id, &key).is_some()));
        }
        assert_eq!(answers[0], answers[1], "step {step}");
        assert!(tables[0].held_since(asker.id, &key) <= tables[1].held_since(asker.id, &key));
    }
}

#[tokio::test(start_paused = true)]
async fn packed_locks_are_waited_for_and_count_for_deadlocks() {
    let table = packing_after(0);
    let txns = [txn(1, 1), txn(2, 2)];
    hold(&table, &txns[0], 0..10).await.unwrap();
    hold(&table, &txns[1], 10..20).await.unwrap();
    let wanted = row(15);
    let mut waiting = Box::pin(table.acquire(&wanted, &txns[0], Update, BOUND));
    assert!(waiting.as_mut().now_or_never().is_none());
    assert_eq!(table.acquire(&row(5), &txns[1], Update, BOUND).await, Err(KvError::Deadlock { key: row(5) }));
    table.release_txn(txns[1].id);
    assert_eq!(waiting.await, Ok(LockOutcome::Held { waited: true }));
    assert_eq!(table.held(), 11);
}

#[tokio::test(start_paused = true)]
async fn an_announcement_finds_a_rival_whose_lock_is_packed() {
    for table in [packing_after(0), packing_after(usize::MAX)] {
        let (holder, rival) = (txn(1, 1), txn(2, 2));
        hold(&table, &holder, 0..10).await.unwrap();
        let (key, span) = (row(5), base::Span::point(row(5)));
        assert!(table.announce(&key, &span, &holder, Grant::plain(Update)).is_empty());
        assert_eq!(table.announce(&key, &span, &rival, Grant::plain(Update)), [row(5)]);
    }
}

#[tokio::test(start_paused = true)]
async fn a_full_table_refuses_only_large_transactions() {
    let lock_memory = Account::root("row locks", 32 << 10);
    let table =
        table_with(Settings { locks_max: 400, lock_memory: lock_memory.clone(), ..Settings::default() });
    let refused = hold(&table, &txn(1, 1), 100..100_000).await;
    assert!(matches!(refused, Err(KvError::Eval(error)) if error.code() == "53200"));
    hold(&table, &txn(2, 2), 0..60).await.unwrap();
    assert!(table.has_room_for_claims(TxnId(2)));
    assert!(!table.has_room_for_claims(TxnId(1)));
    table.release_txn(TxnId(1));
    assert_eq!((table.held(), lock_memory.used()), (60, 0));
}

#[tokio::test(start_paused = true)]
async fn a_split_divides_packed_locks() {
    let parent = packing_after(10);
    let child = packing_after(10);
    hold(&parent, &txn(1, 1), 0..1000).await.unwrap();
    let (locks, packed) =
        parent.split_off(&base::Span::new(row(300), Key::MAX).into(), GroupId(2), &KvError::DiskFull);
    let handoff = crate::lease_handoff::HandoffState::new(GroupId(1), Timestamp::ZERO, locks, packed);
    parent.handoffs.begin(GroupId(2), &child, Some(handoff));
    assert_eq!((parent.held(), child.held()), (300, 700));
    assert!(child.blocker(TxnId(2), [(&row(300), Share)]).is_some());
    parent.release_txn(TxnId(1));
    assert_eq!((parent.held(), child.held()), (0, 0));
}

#[tokio::test(start_paused = true)]
async fn a_transfer_carries_the_locks_of_small_transactions_first() {
    let table = packing_after(10);
    hold(&table, &txn(1, 1), 0..1000).await.unwrap();
    hold(&table, &txn(2, 2), 1000..1020).await.unwrap();
    assert_eq!(table.all(30).iter().filter(|lock| lock.txn.id == TxnId(2)).count(), 20);
    assert_eq!(table.all(1020).len(), 1020);
    assert!(table.has_more_holds_than(1019) && !table.has_more_holds_than(1020));
}
