//! A second node finds the outcome of each form of commit, whatever has become of its commands (G7).

use std::mem::discriminant;
use std::sync::Arc;
use std::time::Duration;

use base::GroupId;
use hybrid_clock::Clock;
use parking_lot::Mutex;
use proto::{BoxFuture, KvError, KvSender, Request, Response, TxnRecord};
use range::LocalKv;
use tokio::time::{Instant, sleep};
use txn::CommitStatus::{Committed, NotCommitted};
use txn::{CommitStatus, Coordinator, Error, SentCommit, Settings};

use crate::support::{self, begin, key};

#[derive(Clone, Copy, PartialEq)]
enum Fate {
    Answered,
    /// It arrives, and its answer is lost.
    Unanswered,
    /// It stays in the network.
    Held,
}

/// The network of the commit. After a request without an answer, its range is unavailable for requests of that kind.
struct Wire {
    kv: LocalKv,
    fate: fn(&Request) -> Fate,
    lost: Mutex<Vec<Request>>,
}

impl KvSender for Wire {
    fn send(&self, request: Request) -> BoxFuture<'_, Result<Response, KvError>> {
        Box::pin(async move {
            let fate = (self.fate)(&request);
            if fate == Fate::Answered {
                return self.kv.send(request).await;
            }
            let is_same = |lost: &Request| {
                discriminant(lost) == discriminant(&request) && lost.route_key() == request.route_key()
            };
            if self.lost.lock().iter().any(is_same) {
                return Err(KvError::Unavailable { range: GroupId(1), why: "no leaseholder".into() });
            }
            self.lost.lock().push(request.clone());
            if fate == Fate::Unanswered {
                self.kv.send(request).await.expect("nothing is in its way");
            }
            Err(KvError::Unknown("the connection broke".into()))
        })
    }
}

#[derive(Clone, Copy, PartialEq)]
enum Form {
    OneRange,
    Staged,
    Open,
}

struct World {
    wire: Arc<Wire>,
    other: Arc<Coordinator>,
    sent: SentCommit,
}

impl World {
    /// A commit of the keys `a` and `b` has ended with an unknown outcome.
    async fn new(form: Form, fate: fn(&Request) -> Fate) -> World {
        let began = Instant::now();
        let physical = move || 1_000_000_000_000 + u64::try_from(began.elapsed().as_nanos()).unwrap();
        let clock = Clock::in_memory(Arc::new(physical), Duration::from_millis(250));
        let splits = if form == Form::OneRange { Vec::new() } else { vec![key("b")] };
        let kv = LocalKv::new(clock.clone(), &splits, range::Settings::default());
        let wire = Arc::new(Wire { kv: kv.clone(), fate, lost: Mutex::default() });
        let gateway = |node, sender: Arc<dyn KvSender>| {
            let evidence_count_max = if form == Form::Open { 1 } else { 2 };
            let settings = Settings { evidence_count_max, ..Settings::default() };
            support::coordinator(node, sender, Arc::new(kv.clone()), clock.clone(), settings, None)
        };
        let (first, other) = (gateway(1, wire.clone()), gateway(2, Arc::new(kv.clone())));
        sleep(Duration::from_secs(1)).await;
        let mut txn = begin(&first);
        for name in ["a", "b"] {
            txn.put(key(name), "first".into()).expect("a write");
        }
        match txn.commit().await {
            Err(Error::Unknown { sent: Some(sent), .. }) => World { wire, other, sent: *sent },
            answer => panic!("expected an unknown outcome, not {answer:?}"),
        }
    }

    async fn settle(&self) -> CommitStatus {
        self.other.settle(&self.sent).await.expect("an answer")
    }

    /// The requests in the network arrive.
    async fn deliver(&self) {
        let lost = self.wire.lost.lock().clone();
        for request in lost {
            let _maybe_refused = self.wire.kv.send(request).await;
        }
    }

    /// The status, after a check that it is true and final.
    async fn final_status(&self) -> CommitStatus {
        let status = self.settle().await;
        self.deliver().await;
        assert_eq!(self.settle().await, status);
        let found = begin(&self.other).get(&[key("b")], None).await.expect("a read");
        assert_eq!(found[0].is_some(), status == Committed);
        status
    }
}

#[tokio::test(start_paused = true)]
async fn a_commit_in_one_range_is_found_below_later_versions() {
    let world = World::new(Form::OneRange, |_| Fate::Unanswered).await;
    let mut later = begin(&world.other);
    later.put(key("a"), "second".into()).expect("a write");
    later.commit().await.expect("a commit");
    let began = Instant::now();
    assert_eq!((world.settle().await, began.elapsed()), (Committed, Duration::ZERO));
    let _bug = txn::planted::plant(txn::planted::Bug::StatusFromNewestVersion);
    assert_eq!(world.settle().await, NotCommitted);
}

#[tokio::test(start_paused = true)]
async fn a_command_in_the_network_counts_until_its_deadline() {
    let world = World::new(Form::OneRange, |_| Fate::Held).await;
    let arriving = async {
        sleep(Duration::from_secs(5)).await;
        world.deliver().await;
    };
    assert_eq!(tokio::join!(world.final_status(), arriving).0, Committed);

    assert_eq!(World::new(Form::OneRange, |_| Fate::Held).await.final_status().await, NotCommitted);
}

#[tokio::test(start_paused = true)]
async fn a_staged_commit_is_decided_by_its_prepares() {
    let all_arrive: fn(&Request) -> Fate = |request| match request {
        Request::Prepare(_) => Fate::Unanswered,
        _ => Fate::Held,
    };
    assert_eq!(World::new(Form::Staged, all_arrive).await.final_status().await, Committed);
    let first_arrives: fn(&Request) -> Fate = |request| match request {
        Request::Prepare(prepare) if prepare.stage.is_some() => Fate::Unanswered,
        _ => Fate::Held,
    };
    assert_eq!(World::new(Form::Staged, first_arrives).await.final_status().await, NotCommitted);
    assert_eq!(World::new(Form::Staged, |_| Fate::Held).await.final_status().await, NotCommitted);
}

#[tokio::test(start_paused = true)]
async fn an_open_commit_is_decided_by_its_record() {
    fn commits(request: &Request) -> bool {
        matches!(request, Request::Record(record) if matches!(record.new, Some(TxnRecord::Committed { .. })))
    }
    let arrives: fn(&Request) -> Fate =
        |request| if commits(request) { Fate::Unanswered } else { Fate::Answered };
    assert_eq!(World::new(Form::Open, arrives).await.final_status().await, Committed);
    let stays: fn(&Request) -> Fate = |request| if commits(request) { Fate::Held } else { Fate::Answered };
    assert_eq!(World::new(Form::Open, stays).await.final_status().await, NotCommitted);
}
