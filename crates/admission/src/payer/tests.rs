//! Sessions on the model of two cores, with a share of a fifth.

use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use base::env::{Cpu, ModelCpu};
use base::metrics::Registry;
use futures::FutureExt as _;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};

use crate::paced::SLICE;
use crate::planted::{self, Bug};
use crate::{Admission, FairRate, Payer, SLICE_KEYS, Share, Shares, Waiting, due_turn};

const SHARE: Share = Share { id: 7, percent: 20 };
const SECOND: Duration = Duration::from_secs(1);

struct Node {
    cpu: Arc<ModelCpu>,
    admission: Admission,
    shares: Arc<Shares>,
    /// The most steps that have run at once.
    peak: Arc<AtomicU32>,
    payers: Vec<Arc<Payer>>,
    tasks: JoinSet<()>,
}

impl Node {
    /// Each session computes without end. A step is charged only when it is over.
    fn with_sessions(count: i32) -> Node {
        let cpu = Arc::new(ModelCpu::new(2.0));
        let admission = Admission::new(2, SLICE_KEYS, &Registry::default());
        let shares = Shares::new(admission.clone(), cpu.clone());
        let mut node =
            Node { cpu, admission, shares, peak: Arc::default(), payers: Vec::new(), tasks: JoinSet::new() };
        let running = Arc::new(AtomicU32::new(0));
        for pid in 0..count {
            let (payer, cpu) = (node.session(pid), node.cpu.clone());
            let (running, peak) = (running.clone(), node.peak.clone());
            node.payers.push(payer.clone());
            node.tasks.spawn(payer.scope(async move {
                loop {
                    if let Some(turn) = due_turn() {
                        turn.await;
                    }
                    let step = Waiting::begin(&running);
                    peak.fetch_max(running.load(Ordering::Relaxed), Ordering::Relaxed);
                    sleep(SLICE).await;
                    drop(step);
                    cpu.charge(SLICE);
                    tokio::task::yield_now().await;
                }
            }));
        }
        node
    }

    fn session(&self, pid: i32) -> Arc<Payer> {
        let payer = Payer::of_session(self.shares.clone(), pid);
        payer.change(|terms| terms.shares = vec![SHARE]);
        payer
    }

    fn with_other_client(mut self) -> Node {
        let admission = self.admission.clone();
        self.tasks.spawn(async move {
            loop {
                admission.note_work();
                sleep(Duration::from_millis(10)).await;
            }
        });
        self
    }

    /// The cores that the sessions use after they have settled.
    async fn cores(&self) -> f64 {
        sleep(2 * SECOND).await;
        let before = self.cpu.thread_time();
        self.peak.store(0, Ordering::Relaxed);
        sleep(4 * SECOND).await;
        (self.cpu.thread_time() - before).as_secs_f64() / 4.0
    }
}

#[tokio::test(start_paused = true)]
async fn rl2_a_share_holds_on_a_full_node_until_it_is_lifted() {
    let node = Node::with_sessions(64).with_other_client();
    let cores = node.cores().await;
    assert!((0.35..0.45).contains(&cores), "{cores}");
    let usage = node.shares.usage(SHARE.id);
    assert!((15.0..25.0).contains(&usage.per_second) && usage.waiting.len() > 50, "{usage:?}");
    node.payers.iter().for_each(|payer| payer.change(|terms| terms.shares.clear()));
    assert!(node.cores().await > 40.0);
}

#[tokio::test(start_paused = true)]
async fn rl2_a_share_does_not_hold_on_a_node_with_room_or_without_other_work() {
    assert!(Node::with_sessions(1).with_other_client().cores().await > 0.7);
    assert!(Node::with_sessions(8).cores().await > 5.0);
    let _bug = planted::plant(Bug::ShareHoldsAlone);
    assert!(Node::with_sessions(8).cores().await < 1.0);
}

#[tokio::test(start_paused = true)]
async fn rl3_waiting_sessions_do_not_begin_at_once() {
    let peak = async || {
        let node = Node::with_sessions(64).with_other_client();
        node.cores().await;
        node.peak.load(Ordering::Relaxed)
    };
    assert!(peak().await <= 3);
    let _bug = planted::plant(Bug::TurnsNotSpaced);
    assert!(peak().await > 8);
}

#[tokio::test(start_paused = true)]
async fn rl4_a_commit_does_not_wait_and_a_holder_of_locks_goes_first() {
    let node = Node::with_sessions(64).with_other_client();
    node.cores().await;
    let wait = async |is_urgent: bool, is_committing: bool| {
        let (payer, began) = (node.session(99), Instant::now());
        payer.change(|terms| (terms.is_urgent, terms.is_committing) = (is_urgent, is_committing));
        if let Some(turn) = payer.turn_before_statement() {
            turn.await;
        }
        began.elapsed()
    };
    assert!(wait(false, false).await > SECOND / 2);
    assert!(wait(true, false).await < SECOND / 20);
    assert_eq!(wait(false, true).await, Duration::ZERO);
    let _bug = planted::plant(Bug::CommitWaitsForShare);
    assert!(wait(false, true).await > SECOND / 2);
}

#[tokio::test(start_paused = true)]
async fn rl5_a_gateway_pauses_for_short_requests_at_a_full_leaseholder() {
    let mut leaseholder = Node::with_sessions(0).with_other_client();
    let gateway = Node::with_sessions(0);
    for pid in 0..64 {
        let (session, shares, cpu) =
            (gateway.session(pid), leaseholder.shares.clone(), leaseholder.cpu.clone());
        leaseholder.tasks.spawn(async move {
            loop {
                if let Some(turn) = session.turn_before_statement() {
                    turn.await;
                }
                Payer::of_request(shares.clone(), session.terms()).poll(|| cpu.charge(SLICE / 4));
                session.pause(shares.pause(&[SHARE]));
                sleep(SLICE).await;
            }
        });
    }
    let cores = leaseholder.cores().await;
    assert!((0.35..0.45).contains(&cores), "{cores}");
}

#[tokio::test(start_paused = true)]
async fn a_waiter_that_is_not_polled_loses_its_place() {
    let rate = FairRate::default();
    rate.set(Some(1.0));
    rate.charge(1.0);
    let mut parked = Box::pin(rate.turn(1, 1.0, false, || false));
    assert_eq!(parked.as_mut().now_or_never(), None);
    let began = Instant::now();
    rate.turn(2, 1.0, false, || false).await;
    assert!((SECOND..2 * SECOND).contains(&began.elapsed()));
}
