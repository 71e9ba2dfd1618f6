//! Queues with locks of several strengths: the wait graph stays small, and still has every wait.

use std::collections::BTreeSet;

use LockStrength::{KeyShare, NoKeyUpdate, Share, Update};
use base::env::Rng;
use futures::FutureExt as _;
use lock_waits::RowWaits as _;
use proto::BoxFuture;

use super::tests::{BOUND, key, table, txn};
use super::*;

type Request = BoxFuture<'static, Result<LockOutcome, KvError>>;

/// Asks for a lock. Returns the request if it has to wait.
fn try_ask(
    table: &Arc<LockTable>,
    name: &str,
    id: u64,
    strength: LockStrength,
) -> Result<Option<Request>, KvError> {
    let (table, key) = (table.clone(), key(name));
    let request = async move { table.acquire(&key, &txn(id.into(), id), strength, BOUND).await };
    let mut request = tokio::task::unconstrained(request).boxed();
    Ok(request.as_mut().now_or_never().transpose()?.is_none().then_some(request))
}

fn ask(table: &Arc<LockTable>, name: &str, id: u64, strength: LockStrength) -> Option<Request> {
    try_ask(table, name, id, strength).expect("there is no deadlock")
}

fn edges(table: &LockTable) -> BTreeSet<(TxnId, TxnId)> {
    let all = table.waits.all().into_iter();
    all.flat_map(|(waiter, _, targets)| targets.into_iter().map(move |target| (waiter, target))).collect()
}

/// Lets 60 transactions ask for these locks in turn, and end in their order.
fn assert_releases_change_few_edges(table: &Arc<LockTable>, strengths: &[LockStrength]) {
    let asking = (0..60).zip(strengths.iter().cycle());
    let waiting: Vec<_> = asking.filter_map(|(id, strength)| ask(table, "k", id, *strength)).collect();
    assert_eq!(waiting.len(), 59);
    for id in 0..60 {
        let before = edges(table);
        table.release_txn(TxnId(id));
        let changed = before.symmetric_difference(&edges(table)).count();
        assert!(changed <= 4, "{changed} edges changed with {strengths:?}");
    }
    for request in waiting {
        assert_eq!(request.now_or_never(), Some(Ok(LockOutcome::Held { waited: true })));
    }
}

#[tokio::test(start_paused = true)]
async fn a_release_changes_only_the_head_of_a_mixed_queue() {
    assert_releases_change_few_edges(&table(), &[Update, NoKeyUpdate]);
    assert_releases_change_few_edges(&table(), &[NoKeyUpdate, Share, Share]);
    assert_releases_change_few_edges(&table(), &[Update, KeyShare, Share, NoKeyUpdate]);
}

#[tokio::test(start_paused = true)]
async fn a_release_changes_only_the_head_of_a_queue_of_upgrades() {
    let table = table();
    assert!((0..60).all(|id| ask(&table, "k", id, KeyShare).is_none()));
    assert_releases_change_few_edges(&table, &[NoKeyUpdate]);
}

#[tokio::test(start_paused = true)]
async fn a_lock_that_overtakes_a_waiter_counts_for_deadlocks() {
    let table = table();
    assert!(ask(&table, "x", 2, Share).is_none() && ask(&table, "y", 3, Update).is_none());
    let _waiting = ask(&table, "x", 3, Update).expect("it waits");
    tokio::time::advance(Duration::from_millis(10)).await;
    assert!(ask(&table, "x", 1, Share).is_none());
    let closing = table.acquire(&key("y"), &txn(1, 1), Share, BOUND).await;
    assert_eq!(closing, Err(KvError::Deadlock { key: key("y") }));
}

#[tokio::test(start_paused = true)]
async fn a_waiter_is_seldom_passed_after_its_first_blocker_has_ended() {
    let table = table();
    assert!(ask(&table, "k", 1, KeyShare).is_none());
    let deleting = ask(&table, "k", 2, Update).expect("it waits");
    let early = ask(&table, "k", 3, KeyShare).expect("a short wait is not passed");
    assert_eq!(early.await, Ok(LockOutcome::Held { waited: true }));
    assert!(ask(&table, "k", 4, NoKeyUpdate).is_none());
    assert_follows_the_rule(&table, 0);
    table.release_txn(TxnId(1));
    let end = 3 + queue::PASSES_MAX;
    assert!((5..end).all(|id| ask(&table, "k", id, KeyShare).is_none()));
    let _late = ask(&table, "k", end, KeyShare).expect("it would starve the waiter");
    (3..end).for_each(|id| table.release_txn(TxnId(id.into())));
    assert_eq!(deleting.now_or_never(), Some(Ok(LockOutcome::Held { waited: true })));
}

#[tokio::test(start_paused = true)]
async fn a_waiter_is_always_passed_while_its_first_blocker_lasts() {
    let table = table();
    assert!(ask(&table, "k", 1, KeyShare).is_none());
    let _deleting = ask(&table, "k", 2, Update).expect("it waits");
    tokio::time::advance(Duration::from_millis(10)).await;
    assert!((3..3 + 2 * queue::PASSES_MAX).all(|id| ask(&table, "k", id, KeyShare).is_none()));
}

#[tokio::test(start_paused = true)]
async fn an_outdated_wait_between_upgrades_is_no_deadlock() {
    let table = table();
    assert!(
        [(1, KeyShare), (2, KeyShare), (3, Share)]
            .iter()
            .all(|(id, lock)| ask(&table, "k", *id, *lock).is_none())
    );
    let [older, younger] = [1, 2].map(|id| ask(&table, "k", id, NoKeyUpdate).expect("it waits"));
    assert!(ask(&table, "k", 2, Share).is_none());
    for (holder, next) in [(3, younger), (2, older)] {
        table.release_txn(TxnId(holder));
        assert_eq!(next.await, Ok(LockOutcome::Held { waited: true }));
    }
}

#[tokio::test(start_paused = true)]
async fn a_victim_fails_although_other_holders_change() {
    let table = table();
    assert!((1..3).all(|id| ask(&table, "k", id, KeyShare).is_none()));
    let victim = ask(&table, "k", 3, Update).expect("it waits");
    let wait = table.waits.report(None).pop().expect("its wait is reported");
    table.waits.post(TxnId(3), wait.id, lock_waits::Verdict::Fail { detail: String::new() });
    table.release_txn(TxnId(2));
    assert_eq!(victim.await, Err(KvError::Deadlock { key: key("k") }));
}

/// Compares the table and the wait graph with the plain rule: a waiter waits for each conflicting holder and, unless
/// it upgrades, for each conflicting waiter before it.
fn assert_follows_the_rule(table: &LockTable, seed: u64) {
    for queue in table.inner.lock().queues.values() {
        let held: Vec<_> = queue.holders.iter().map(|held| (held.txn.id, held.strength)).collect();
        let wanted: Vec<_> = queue.waiters.iter().map(|waiter| (waiter.txn.id, waiter.strength)).collect();
        let clash = |a: &(TxnId, LockStrength), b: &(TxnId, LockStrength)| a.0 != b.0 && conflicts(a.1, b.1);
        assert!(!held.iter().any(|a| held.iter().any(|b| clash(a, b))), "seed {seed}: {held:?}");
        for (at, waiter) in wanted.iter().enumerate() {
            let upgrades = held.iter().any(|(txn, _)| *txn == waiter.0);
            let before = held.iter().chain(if upgrades { &[] } else { &wanted[..at] });
            let blockers: BTreeSet<_> =
                before.filter(|other| clash(other, waiter)).map(|(txn, _)| *txn).collect();
            let reached = reachable(waiter.0, |txn| table.waits.blockers(txn));
            let is_real = |txn: &TxnId| {
                held.iter().chain(&wanted[..at]).any(|other| other.0 == *txn && clash(other, waiter))
            };
            let state =
                || format!("seed {seed}: waiter {at} of {wanted:?} behind {held:?} reaches {reached:?}");
            assert!(!blockers.is_empty() && blockers.is_subset(&reached), "{}", state());
            assert!(!reached.contains(&waiter.0), "{}", state());
            assert!(queue.waiters[at].targets.iter().all(is_real), "{}", state());
        }
    }
}

/// Whether a new request would be on a cycle by the plain rule. Of two upgrades to one lock, the earlier gets it first.
fn closes_a_cycle(table: &LockTable, name: &str, id: TxnId, strength: LockStrength) -> bool {
    let mut edges = Vec::new();
    for (locked, queue) in &table.inner.lock().queues {
        let mut wanted: Vec<_> =
            queue.waiters.iter().map(|waiter| (waiter.txn.id, waiter.strength)).collect();
        if *locked == key(name) {
            let own = wanted.iter().rposition(|(txn, _)| *txn == id);
            wanted.insert(own.map_or(wanted.len(), |at| at + 1), (id, strength));
        }
        let upgrades = |txn| queue.held_by(txn).is_some();
        for (at, &(waiter, wants)) in wanted.iter().enumerate() {
            let earlier = wanted[..at].iter().copied();
            let earlier =
                earlier.filter(|(other, lock)| !upgrades(waiter) || (upgrades(*other) && *lock == wants));
            let others = queue.holders.iter().map(|held| (held.txn.id, held.strength)).chain(earlier);
            let blockers = others.filter(|(other, lock)| *other != waiter && conflicts(*lock, wants));
            edges.extend(blockers.map(|(other, _)| (waiter, other)));
        }
    }
    reachable(id, |txn| edges.iter().filter(|edge| edge.0 == txn).map(|edge| edge.1).collect()).contains(&id)
}

fn reachable(from: TxnId, blockers: impl Fn(TxnId) -> Vec<TxnId>) -> BTreeSet<TxnId> {
    let (mut reached, mut todo) = (BTreeSet::new(), blockers(from));
    while let Some(txn) = todo.pop() {
        if reached.insert(txn) {
            todo.extend(blockers(txn));
        }
    }
    reached
}

#[tokio::test(start_paused = true)]
async fn random_requests_wait_exactly_for_their_blockers() {
    let mut deadlocks = 0;
    for seed in 0..500 {
        let (rng, table, mut waiting) = (Rng::new(seed), table(), Vec::new());
        for _ in 0..80 {
            let id = rng.below(8);
            match rng.below(6) {
                0 => table.release_txn(TxnId(id.into())),
                1 => waiting.retain(|(other, _)| *other != id),
                _ => {
                    let strength = [KeyShare, KeyShare, Share, NoKeyUpdate, Update][rng.below(5) as usize];
                    let name = ["x", "x", "y"][rng.below(3) as usize];
                    let is_deadlock = closes_a_cycle(&table, name, TxnId(id.into()), strength);
                    match try_ask(&table, name, id, strength) {
                        Ok(request) => waiting.push((id, request)),
                        Err(KvError::Deadlock { .. }) if is_deadlock => deadlocks += 1,
                        Err(error) => panic!("seed {seed}: {error}"),
                    }
                }
            }
            // A waiter that is told to overtake does so when it runs, and that may concern others.
            for _ in 0..=waiting.len() {
                for (_, request) in &mut waiting {
                    request.take_if(|request| request.as_mut().now_or_never().is_some());
                }
            }
            assert_follows_the_rule(&table, seed);
        }
        drop(waiting);
        (0..8).for_each(|id| table.release_txn(TxnId(id)));
        assert!(table.waits.is_empty() && table.held() == 0 && table.inner.lock().queues.is_empty());
    }
    assert!(deadlocks > 100, "{deadlocks}");
}
