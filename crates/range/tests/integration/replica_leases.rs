//! A leaseholder and one near holder, between which the test carries each message (MR5, MR8, FR1 to FR3, FR6 to FR8).

use std::time::Duration;

use base::{NodeId, Span, Timestamp};
use proto::replica_leases::{NearAnswer, NearGrant};
use proto::{
    CommitRequest, GetRequest, LockStrength, LockWait, RangeDescriptor, ReadOptions, ReplicaDescriptor,
    Request, Response,
};
use range::planted::{Bug, plant};
use range::{LeaseHolding, LeasedRead, Leaseholder, NEAR_LEASE, ReadState, Settings};
use tokio::task::JoinHandle;

use crate::support::*;

const HOLDER: NodeId = NodeId(2);
const MAX_OFFSET: Duration = Duration::from_millis(100);
/// Keys of three indexes. The holder reads the first two.
const AUTHOR: &str = "\x03auth0001a";
const OTHER_AUTHOR: &str = "\x03auth0001b";
const POST: &str = "\x03post0001a";
const LOG: &str = "\x03logs0001a";

struct Pair {
    world: World,
    leaseholder: Leaseholder,
    holding: LeaseHolding,
    /// How far the leaseholder and the holder have applied the log.
    committed: u64,
    applied: u64,
    last_txn: u64,
}

impl Pair {
    fn new() -> Pair {
        let world = world_with(&[], Settings { max_offset: MAX_OFFSET, ..settings() });
        world.clock.advance(Duration::from_secs(10));
        let leaseholder = world.kv.range(&key(AUTHOR));
        let replicas = [NodeId(1), HOLDER].map(|node| ReplicaDescriptor { node, voter: true }).to_vec();
        leaseholder
            .set_replicas(&RangeDescriptor { replicas, ..RangeDescriptor::clone(&leaseholder.descriptor()) });
        let holding = LeaseHolding::new(world.kv.clock().now().unwrap());
        Pair { world, leaseholder, holding, committed: 1, applied: 1, last_txn: 0 }
    }

    fn leased() -> Pair {
        let mut pair = Pair::new();
        pair.ask_for(&[AUTHOR, POST]);
        pair.renew();
        pair.renew();
        assert!(pair.serve(AUTHOR).is_some() && pair.serve(POST).is_some());
        pair
    }

    fn now(&self) -> Timestamp {
        self.world.clock.advance(Duration::from_micros(1));
        self.world.kv.clock().now().unwrap()
    }

    async fn advance(&self, by: Duration) {
        self.world.clock.advance(by);
        tokio::time::advance(by).await;
        settle().await;
    }

    /// The holder's node sends many reads of these keys to the leaseholder.
    fn ask_for(&self, names: &[&str]) {
        for name in names {
            (0..128).for_each(|_| self.leaseholder.count_near_read(HOLDER, &get(name, self.now())));
        }
        (0..2).for_each(|_| self.leaseholder.review_near_leases(&[HOLDER]));
    }

    fn grant(&self, is_renewal: bool) -> NearGrant {
        let (_, mut near) = self.leaseholder.grant_near_leases(Timestamp::MAX, is_renewal).pop().unwrap();
        (near.grant.term, near.grant.applied) = (1, self.committed);
        near
    }

    fn accept(&mut self, grant: NearGrant, is_willing: bool) -> NearAnswer {
        let now = self.now();
        self.holding.accept_near(grant, is_willing, self.applied, now).unwrap()
    }

    fn deliver(&mut self, grant: NearGrant) {
        let answer = self.accept(grant, true);
        self.leaseholder.note_near_answer(HOLDER, &answer);
    }

    fn renew(&mut self) {
        self.deliver(self.grant(true));
    }

    /// The timestamp at which the holder has served a key, if it has.
    fn serve(&mut self, name: &str) -> Option<Timestamp> {
        let now = self.now();
        self.serves(&get(name, now), now).then_some(now)
    }

    fn serves(&mut self, request: &Request, now: Timestamp) -> bool {
        LeasedRead::of(request)
            .is_some_and(|read| self.holding.note(&read, self.applied, now) == ReadState::Ready)
    }

    /// Begins a commit at the least timestamp that it can get.
    async fn write(&mut self, names: &[&str]) -> JoinHandle<Timestamp> {
        self.last_txn += 1;
        let writes: Vec<(&str, &str)> = names.iter().map(|name| (*name, "v")).collect();
        let request = CommitRequest { deadline: Timestamp::MAX, ..commit(self.last_txn, &writes, NOW) };
        let leaseholder = self.leaseholder.clone();
        let writing = tokio::spawn(async move {
            match leaseholder.execute(Request::Commit(request)).await {
                Ok(Response::Committed(commit_ts)) => commit_ts,
                other => panic!("{other:?}"),
            }
        });
        settle().await;
        writing
    }

    /// The timestamp of a commit that waits for nothing more.
    async fn finish(&mut self, writing: JoinHandle<Timestamp>) -> Timestamp {
        settle().await;
        assert!(writing.is_finished());
        self.committed += 1;
        writing.await.unwrap()
    }

    async fn write_announced(&mut self, names: &[&str]) -> Timestamp {
        let writing = self.write(names).await;
        assert!(!writing.is_finished());
        self.deliver(self.grant(false));
        self.finish(writing).await
    }
}

fn get(name: &str, read_ts: Timestamp) -> Request {
    Request::Get(GetRequest { keys: vec![key(name)], read: read(None, read_ts, read_ts) })
}

/// Whether a scenario shows its fault: only with the bug.
async fn needs(bug: Bug, scenario: impl AsyncFn() -> bool) {
    assert!(!scenario().await);
    let _planted = plant(bug);
    assert!(scenario().await);
}

#[tokio::test(start_paused = true)]
async fn a_write_lies_above_the_reads_of_the_holder_and_other_indexes_pay_nothing() {
    let mut pair = Pair::leased();
    assert_eq!(pair.leaseholder.replica_lease_holders(&[span(AUTHOR)]), [HOLDER]);
    assert!(pair.leaseholder.replica_lease_holders(&[span(LOG)]).is_empty());
    assert!(pair.serve(LOG).is_none());
    let unleased = pair.write(&[LOG]).await;
    pair.finish(unleased).await;
    pair.applied = pair.committed;
    let read_ts = pair.serve(AUTHOR).unwrap();
    assert!(pair.write_announced(&[AUTHOR]).await > read_ts);
    assert!(pair.serve(AUTHOR).is_none() && pair.serve(OTHER_AUTHOR).is_some());
    let now = pair.now();
    let scan_to = |end: &str| Request::Scan(scan(&format!("\x03auth0001..{end}"), now.wall));
    assert!(pair.serves(&scan_to(AUTHOR), now) && !pair.serves(&scan_to(OTHER_AUTHOR), now));
    pair.applied = pair.committed;
    pair.renew();
    assert!(pair.serve(AUTHOR).is_some());
}

#[tokio::test(start_paused = true)]
async fn a_key_is_listed_until_the_log_of_a_later_grant_is_applied() {
    needs(Bug::UnlistedBeforeApplied, async || {
        let mut pair = Pair::leased();
        pair.write_announced(&[AUTHOR]).await;
        pair.renew();
        pair.serve(AUTHOR).is_some()
    })
    .await;
    needs(Bug::LateGrantUnlists, async || {
        let mut pair = Pair::leased();
        let late = pair.grant(true);
        pair.write_announced(&[AUTHOR]).await;
        pair.deliver(late);
        pair.serve(AUTHOR).is_some()
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn a_silent_holder_delays_writes_once() {
    let mut pair = Pair::leased();
    let until = pair.grant(true).grant.until;
    let writing = pair.write(&[AUTHOR]).await;
    pair.advance(NEAR_LEASE + MAX_OFFSET * 2).await;
    assert!(pair.finish(writing).await > until);
    // It is back, and reads as before.
    pair.ask_for(&[AUTHOR]);
    assert!(pair.leaseholder.grant_near_leases(Timestamp::MAX, true).is_empty());
    let writing = pair.write(&[OTHER_AUTHOR]).await;
    assert!(pair.finish(writing).await > until);
}

#[tokio::test(start_paused = true)]
async fn a_lease_runs_from_the_last_answer_and_ends_on_all_clocks() {
    needs(Bug::SilentHolderRenewed, async || {
        let pair = Pair::leased();
        pair.advance(NEAR_LEASE).await;
        pair.grant(true).grant.until > pair.now()
    })
    .await;
    needs(Bug::LeaseEndsWithoutOffset, async || {
        let mut pair = Pair::leased();
        let writing = pair.write(&[AUTHOR]).await;
        pair.advance(NEAR_LEASE + MAX_OFFSET / 2).await;
        let slow_clock = pair.now().sub(MAX_OFFSET);
        assert!(pair.serves(&get(AUTHOR, slow_clock), slow_clock));
        writing.is_finished()
    })
    .await;
}

/// A pair whose leaseholder has just decided that posts are written too much.
async fn leaving() -> Pair {
    let mut pair = Pair::leased();
    let posts: Vec<String> = (100..300).map(|number| format!("{POST}{number}")).collect();
    let mut names = vec![AUTHOR];
    names.extend(posts.iter().map(String::as_str));
    pair.write_announced(&names).await;
    assert!(pair.serve(OTHER_AUTHOR).is_some(), "each index is announced as a span of its own");
    pair.applied = pair.committed;
    pair.renew();
    pair.leaseholder.review_near_leases(&[HOLDER]);
    pair
}

#[tokio::test(start_paused = true)]
async fn an_index_leaves_when_the_holder_has_answered() {
    needs(Bug::IndexLeavesUnannounced, async || {
        let mut pair = leaving().await;
        pair.write(&[POST]).await.is_finished() && pair.serve(POST).is_some()
    })
    .await;
    let mut pair = leaving().await;
    let read_ts = pair.serve(POST).unwrap();
    for _ in 0..2 {
        pair.renew();
        assert!(pair.serve(POST).is_none() && pair.serve(AUTHOR).is_some());
    }
    let writing = pair.write(&[POST]).await;
    assert!(pair.finish(writing).await > read_ts);
}

#[tokio::test(start_paused = true)]
async fn an_index_is_served_when_its_earlier_writes_are_applied() {
    needs(Bug::IndexLeasedOverWrites, async || {
        let mut pair = Pair::leased();
        pair.world.kv.hold(&key(LOG));
        let _in_flight = pair.write(&[LOG]).await;
        pair.ask_for(&[LOG]);
        pair.renew();
        pair.serve(LOG).is_some()
    })
    .await;
    needs(Bug::SpansCountBeforeApplied, async || {
        let mut pair = Pair::leased();
        let writing = pair.write(&[LOG]).await;
        pair.finish(writing).await;
        pair.ask_for(&[LOG]);
        pair.renew();
        let is_early = pair.serve(LOG).is_some();
        pair.applied = pair.committed;
        assert!(pair.serve(LOG).is_some());
        is_early
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn a_returned_lease_delays_no_write_and_no_earlier_grant_brings_it_back() {
    needs(Bug::ReturnForgetsReads, async || {
        let mut pair = Pair::leased();
        let read_ts = pair.serve(AUTHOR).unwrap();
        let (first, second) = (pair.grant(true), pair.grant(true));
        let answer = pair.accept(first, false);
        pair.leaseholder.note_near_answer(HOLDER, &answer);
        pair.deliver(second);
        assert!(pair.serve(AUTHOR).is_none());
        let writing = pair.write(&[AUTHOR]).await;
        pair.finish(writing).await <= read_ts
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn a_holder_whose_log_lags_returns_its_lease() {
    let mut pair = Pair::leased();
    pair.committed += 1;
    let mut renewals = 0;
    while pair.accept(pair.grant(false), true).is_willing {
        pair.advance(Duration::from_millis(100)).await;
        renewals += 1;
    }
    assert_eq!(renewals, 10);
}

#[tokio::test(start_paused = true)]
async fn a_transfer_takes_the_lease_back() {
    let mut pair = Pair::leased();
    let read_ts = pair.serve(AUTHOR).unwrap();
    let until = pair.grant(true).grant.until;
    assert_eq!(pair.leaseholder.highest_read(), until.add(MAX_OFFSET), "a new term would wait for the lease");
    let leaseholder = pair.leaseholder.clone();
    let taking_back = tokio::spawn(async move { leaseholder.take_back_leases().await });
    settle().await;
    assert!(!taking_back.is_finished());
    pair.deliver(pair.grant(false));
    settle().await;
    assert!(taking_back.is_finished() && pair.serve(AUTHOR).is_none());
    assert!((read_ts..pair.now()).contains(&pair.leaseholder.highest_read()));
}

#[tokio::test(start_paused = true)]
async fn locks_stay_at_the_leaseholder() {
    needs(Bug::HolderServesLocks, async || {
        let mut pair = Pair::leased();
        let now = pair.now();
        let read =
            ReadOptions { lock: locking(LockStrength::Update, LockWait::NoWait), ..read(Some(9), now, now) };
        pair.serves(&Request::Get(GetRequest { keys: vec![key(AUTHOR)], read }), now)
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn a_far_holder_lets_a_read_wait_for_the_writes_that_were_announced_before() {
    let mut pair = Pair::new();
    let exchange = |pair: &mut Pair| {
        let until = pair.now().add(Duration::from_secs(1));
        let (_, mut grant) =
            pair.leaseholder.grant_replica_leases(&[Span::all()], &[HOLDER], until).pop().unwrap();
        (grant.term, grant.applied) = (1, pair.committed);
        let now = pair.now();
        let answer = pair.holding.accept(grant, pair.applied, now).unwrap();
        pair.leaseholder.note_lease_answer(HOLDER, &answer);
    };
    (0..2).for_each(|_| exchange(&mut pair));
    let read_ts = pair.serve(AUTHOR).unwrap();
    let writing = pair.write(&[AUTHOR]).await;
    exchange(&mut pair);
    let now = pair.now();
    let request = get(AUTHOR, now);
    let read = LeasedRead::of(&request).unwrap();
    let ReadState::Waiting(noted) = pair.holding.note(&read, pair.applied, now) else {
        panic!("it must wait")
    };
    assert!(pair.finish(writing).await > read_ts);
    exchange(&mut pair);
    let states =
        [pair.applied, pair.committed].map(|applied| pair.holding.state_of(&read, noted, applied, now));
    assert_eq!(states, [ReadState::Waiting(noted), ReadState::Ready]);
}
