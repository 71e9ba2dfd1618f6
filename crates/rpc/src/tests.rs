//! Nodes that communicate over TCP on loopback.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use base::env::{Env, Listener, Net, Stream};
use base::version::Version;
use base::{NodeId, ProcessId};
use bytes::Bytes;
use hybrid_clock::{Bound, Clock, MemoryBound, Options, Timestamp, UpperBound};
use proto::BoxFuture;
use tokio::sync::{Notify, watch};
use tokio::task::JoinHandle;
use tokio_util::sync::CancellationToken;

use crate::{
    Admin, CallError, DiskHistory, Network, NodeEntry, Parts, Service, Timing, Versions, ask, serve,
};

mod withdrawal;

const MAX_OFFSET: Duration = Duration::from_millis(250);
const WITHIN: Duration = Duration::from_secs(10);

/// Answers with the caller's id and the message. Never answers `wait`, and panics at `panic`.
#[derive(Default)]
struct Echo {
    begun: Notify,
    dropped: Arc<Notify>,
}

struct NotifyOnDrop(Arc<Notify>);

impl Drop for NotifyOnDrop {
    fn drop(&mut self) {
        self.0.notify_one();
    }
}

impl Service for Echo {
    fn call(&self, from: NodeId, message: Bytes) -> BoxFuture<'static, Vec<u8>> {
        if &message[..] == b"wait" {
            let notify = NotifyOnDrop(self.dropped.clone());
            self.begun.notify_one();
            return Box::pin(async move {
                let _notify = notify;
                std::future::pending().await
            });
        }
        Box::pin(async move {
            assert_ne!(&message[..], b"panic");
            format!("{from}: {}", String::from_utf8_lossy(&message)).into_bytes()
        })
    }
}

impl Admin for Echo {
    fn ask(&self, question: Bytes) -> BoxFuture<'static, Vec<u8>> {
        Box::pin(async move { [b"asked ", &question[..]].concat() })
    }
}

struct Node {
    env: Env,
    addr: String,
    network: Network,
    echo: Arc<Echo>,
    clock: Clock,
    stop: CancellationToken,
    serving: JoinHandle<()>,
}

/// A disk that knows the runs up to this one.
struct Disk(ProcessId);

impl DiskHistory for Disk {
    fn knows(&self, run: ProcessId) -> bool {
        run <= self.0
    }

    fn clock_bound(&self, _: NodeId) -> Option<u64> {
        None
    }

    fn answered(&self, _: NodeId) -> BoxFuture<'static, Result<(), String>> {
        Box::pin(async { Ok(()) })
    }
}

/// TCP, where each name leads to an address at which nothing answers.
struct StaleDns;

impl Net for StaleDns {
    fn listen<'a>(&'a self, at: &'a str) -> BoxFuture<'a, std::io::Result<Box<dyn Listener>>> {
        base::env::os::Tcp.listen(at)
    }

    fn connect<'a>(&'a self, to: &'a str) -> BoxFuture<'a, std::io::Result<Stream>> {
        if to.starts_with("127.0.0.1:") {
            base::env::os::Tcp.connect(to)
        } else {
            Box::pin(std::future::pending())
        }
    }
}

impl Node {
    async fn start(node: u64, cluster: u128, wall: &Arc<AtomicU64>, known: Vec<NodeEntry>) -> Node {
        Node::restart(node, (0, 1), cluster, wall, known).await
    }

    /// `runs`: the last run that the node's disk knows, and this one.
    async fn restart(
        node: u64,
        runs: (u64, u64),
        cluster: u128,
        wall: &Arc<AtomicU64>,
        known: Vec<NodeEntry>,
    ) -> Node {
        let wall = wall.clone();
        let clock = Clock::in_memory(Arc::new(move || wall.load(Ordering::SeqCst)), MAX_OFFSET);
        Node::start_with(clock, node, runs, cluster, known, Versions::at(Version::OLDEST)).await
    }

    /// A node whose binary has these versions.
    async fn with_versions(node: u64, versions: Versions, known: Vec<NodeEntry>) -> Node {
        let clock = Clock::in_memory(Arc::new(|| 1_000_000_000_000), MAX_OFFSET);
        Node::start_with(clock, node, (0, 1), 7, known, versions).await
    }

    async fn start_with(
        clock: Clock,
        node: u64,
        runs: (u64, u64),
        cluster: u128,
        known: Vec<NodeEntry>,
        versions: Versions,
    ) -> Node {
        Node::start_in(base::env::os::env(), "127.0.0.1", clock, (node, runs), cluster, known, versions).await
    }

    /// A node that advertises a host name, which DNS does not resolve to its present address.
    async fn with_stale_name(node: u64, known: Vec<NodeEntry>) -> Node {
        let clock = Clock::in_memory(Arc::new(|| 1_000_000_000_000), MAX_OFFSET);
        let env = base::env::os::env().with_net(Arc::new(StaleDns));
        Node::start_in(env, "pod.invalid", clock, (node, (0, 1)), 7, known, Versions::at(Version::NEWEST))
            .await
    }

    async fn start_in(
        env: Env,
        host: &str,
        clock: Clock,
        (node, runs): (u64, (u64, u64)),
        cluster: u128,
        known: Vec<NodeEntry>,
        versions: Versions,
    ) -> Node {
        let listener = env.net().listen("127.0.0.1:0").await.expect("a port");
        let addr = listener.addr().expect("an address").replace("127.0.0.1", host);
        let (stop, echo) = (CancellationToken::new(), Arc::new(Echo::default()));
        let network = Network::start(Parts {
            env: env.clone(),
            clock: clock.clone(),
            cluster,
            me: NodeEntry { node: NodeId(node), addr: addr.clone(), process: ProcessId(runs.1) },
            versions,
            flags: Vec::new(),
            history: Arc::new(Disk(ProcessId(runs.0))),
            known,
            earlier_runs: crate::EarlierRuns::new(),
            last_clocks: Vec::new(),
            service: echo.clone(),
            timing: Timing { silent_max: Duration::from_secs(5), ..Timing::default() },
        });
        let open = watch::Sender::new(Some(network.clone())).subscribe();
        let serving = tokio::spawn({
            let (env, echo, stop, mut listener) = (env.clone(), echo.clone(), stop.clone(), listener);
            async move { serve(env, &mut *listener, Default::default(), echo, open, stop).await }
        });
        Node { env, addr, network, echo, clock, stop, serving }
    }

    /// Retries until the link is up.
    async fn call(&self, to: u64, message: &[u8]) -> String {
        let calling = async {
            loop {
                match self.network.call(NodeId(to), Version::OLDEST, message).await {
                    Ok(answer) => return String::from_utf8_lossy(&answer).into_owned(),
                    Err(_) => tokio::task::yield_now().await,
                }
            }
        };
        tokio::time::timeout(WITHIN, calling).await.expect("an answer")
    }

    async fn stop(self) {
        self.network.shutdown().await;
        self.stop.cancel();
        self.serving.await.expect("no panic");
    }
}

fn at(seconds: u64) -> Arc<AtomicU64> {
    Arc::new(AtomicU64::new(seconds * 1_000_000_000))
}

#[tokio::test]
async fn nodes_find_each_other_and_update_their_clocks() {
    let wall = at(1000);
    let first = Node::start(1, 7, &wall, Vec::new()).await;
    let later = Arc::new(AtomicU64::new(1_000_200_000_000));
    let second = Node::start(2, 7, &later, vec![first.network.me().clone()]).await;
    // The third node knows only the second one, and the first node hears of the third from the second.
    let third = Node::start(3, 7, &wall, vec![second.network.me().clone()]).await;
    assert_eq!(third.call(1, b"x").await, "n3: x");
    assert_eq!(first.call(3, b"y").await, "n1: y");
    assert_eq!(first.network.nodes().len(), 3);
    assert_eq!(first.call(2, b"z").await, "n1: z");
    assert!(first.clock.last() >= Timestamp::new(1_000_200_000_000, 0), "{}", first.clock.last());
    assert!(first.network.is_live(NodeId(2)));
    second.stop().await;
    // A link that is down fails at once.
    while first.network.is_live(NodeId(2)) {
        tokio::task::yield_now().await;
    }
    assert_eq!(
        first.network.call(NodeId(2), Version::OLDEST, b"x").await,
        Err(CallError::NotSent(NodeId(2)))
    );
    assert!(first.network.silent_for(NodeId(2)).is_some() && first.network.silent_for(NodeId(3)).is_none());
    first.stop().await;
    third.stop().await;
}

/// G1.
#[tokio::test]
async fn a_caller_that_is_not_listed_makes_the_known_runs_incomplete() {
    let wall = at(1000);
    let first = Node::start(1, 7, &wall, Vec::new()).await;
    let second = Node::start(2, 7, &wall, vec![first.network.me().clone()]).await;
    assert_eq!(second.call(1, b"x").await, "n2: x");
    assert!(second.network.connections() > 0);
    let both = [1, 2].map(|node| (NodeId(node), ProcessId(1)));
    assert_eq!(first.network.known_runs(WITHIN), Some(both.into()));
    second.stop().await;
    first.network.remove(NodeId(2));
    assert_eq!(first.network.known_runs(WITHIN), None);
    first.stop().await;
}

#[tokio::test]
async fn nodes_are_found_where_their_connections_come_from_while_dns_is_stale() {
    let first = Node::with_stale_name(1, Vec::new()).await;
    let by_ip =
        NodeEntry { addr: first.addr.replace("pod.invalid", "127.0.0.1"), ..first.network.me().clone() };
    let second = Node::with_stale_name(2, vec![by_ip.clone()]).await;
    assert_eq!(first.call(2, b"x").await, "n1: x");
    // The second and the third node have never seen each other: the first one tells them the routes.
    let third = Node::with_stale_name(3, vec![by_ip]).await;
    assert_eq!(third.call(2, b"y").await, "n3: y");
    assert_eq!(second.call(3, b"z").await, "n2: z");
    assert!(third.network.is_mutual(NodeId(2)));
    assert_eq!(third.network.running(), [NodeId(1), NodeId(2)].into());
    // A node that knows only names begins with the routes that it has stored.
    let fourth = Node::with_stale_name(4, first.network.nodes()).await;
    assert!(fourth.network.running().is_empty());
    fourth.network.learn_routes(first.network.routes().borrow().clone());
    assert_eq!(fourth.call(2, b"w").await, "n4: w");
    for node in [first, second, third, fourth] {
        node.stop().await;
    }
}

#[tokio::test]
async fn a_call_is_cancelled_when_its_caller_stops_waiting() {
    let wall = at(1000);
    let first = Node::start(1, 7, &wall, Vec::new()).await;
    let second = Node::start(2, 7, &wall, vec![first.network.me().clone()]).await;
    second.call(1, b"x").await;
    let asking = tokio::spawn({
        let network = second.network.clone();
        async move { network.call(NodeId(1), Version::OLDEST, b"wait").await }
    });
    first.echo.begun.notified().await;
    asking.abort();
    tokio::time::timeout(WITHIN, first.echo.dropped.notified()).await.expect("the call is dropped");
    // A caller that waits when the connection breaks gets an error.
    let asking = tokio::spawn({
        let network = second.network.clone();
        async move { network.call(NodeId(1), Version::OLDEST, b"wait").await }
    });
    first.echo.begun.notified().await;
    first.stop().await;
    assert_eq!(asking.await.expect("no panic"), Err(CallError::Lost(NodeId(1))));
    second.stop().await;
}

#[tokio::test]
async fn a_call_that_panics_fails_for_its_caller() {
    let wall = at(1000);
    let first = Node::start(1, 7, &wall, Vec::new()).await;
    let second = Node::start(2, 7, &wall, vec![first.network.me().clone()]).await;
    assert_eq!(second.call(1, b"x").await, "n2: x");
    let asked = tokio::time::timeout(WITHIN, second.network.call(NodeId(1), Version::OLDEST, b"panic")).await;
    assert!(matches!(asked, Ok(Err(_))), "{asked:?}");
    assert_eq!(second.call(1, b"y").await, "n2: y", "the link has reconnected");
    first.stop().await;
    second.stop().await;
}

#[tokio::test]
async fn nodes_with_a_clock_too_far_ahead_or_of_another_cluster_are_refused() {
    let first = Node::start(1, 7, &at(1000), Vec::new()).await;
    let ahead = Node::start(2, 7, &at(1001), vec![first.network.me().clone()]).await;
    let foreign = Node::start(3, 8, &at(1000), vec![first.network.me().clone()]).await;
    for (node, stranger) in [(2, &ahead), (3, &foreign)] {
        let asked = tokio::time::timeout(Duration::from_millis(500), stranger.call(1, b"x")).await;
        assert!(asked.is_err(), "n{node} was answered: {asked:?}");
    }
    assert!(first.clock.last() < Timestamp::new(1_000_500_000_000, 0), "{}", first.clock.last());
    assert!(first.network.nodes().iter().all(|entry| entry.node != NodeId(3)));
    for node in [first, ahead, foreign] {
        node.stop().await;
    }
}

#[tokio::test]
async fn a_node_that_replaced_another_at_its_address_counts_as_one_clock() {
    // The fourth node has the address that the third had, and its clock is slightly wrong.
    let wrong = Node::start(4, 7, &Arc::new(AtomicU64::new(1_000_150_000_000)), Vec::new()).await;
    let gone = NodeEntry { node: NodeId(3), addr: wrong.addr.clone(), process: ProcessId(1) };
    let first = Node::start(1, 7, &at(1000), vec![wrong.network.me().clone(), gone]).await;
    let second = Node::start(2, 7, &at(1000), vec![first.network.me().clone()]).await;
    let mut fault = wrong.network.fault();
    let found = tokio::time::timeout(WITHIN, fault.wait_for(Option::is_some)).await;
    assert!(found.expect("it notices its wrong clock").is_ok());
    for right in [&first, &second] {
        assert_eq!(*right.network.fault().borrow(), None);
    }
    for node in [first, second, wrong] {
        node.stop().await;
    }
}

#[tokio::test]
async fn a_node_with_an_old_copy_of_its_disk_notices_it() {
    let wall = at(1000);
    let first = Node::start(1, 7, &wall, Vec::new()).await;
    let known = vec![first.network.me().clone()];
    for (runs, is_old) in [((0, 10), false), ((10, 20), false), ((10, 30), true), ((30, 40), false)] {
        let second = Node::restart(2, runs, 7, &wall, known.clone()).await;
        talk_unless_old(&first, &second, is_old).await;
        second.stop().await;
    }
    first.stop().await;
}

/// The answer to a greeting was lost, or a third node has passed the new run on.
#[tokio::test]
async fn an_old_copy_is_noticed_if_its_new_run_is_known_already() {
    for (last_on_disk, is_old) in [(10, true), (20, false)] {
        let wall = at(1000);
        let lost = NodeEntry { node: NodeId(2), addr: String::new(), process: ProcessId(20) };
        let first = Node::start(1, 7, &wall, vec![lost]).await;
        let second = Node::restart(2, (last_on_disk, 30), 7, &wall, Vec::new()).await;
        first.network.learn(vec![second.network.me().clone()]);
        talk_unless_old(&first, &second, is_old).await;
        assert!(first.network.nodes_and_earlier_runs().1.is_empty());
        second.stop().await;
        first.stop().await;
    }
}

#[tokio::test]
async fn a_run_learns_of_a_greater_one_unless_that_has_replaced_it() {
    // The clocks show 1,000,000 ms.
    for (greater, is_accepted, is_told) in [(20, false, true), (20, true, false), (2_000_000, true, true)] {
        let wall = at(1000);
        let first = Node::start(1, 7, &wall, Vec::new()).await;
        let known = if is_accepted { vec![first.network.me().clone()] } else { Vec::new() };
        let second = Node::restart(2, (0, 10), 7, &wall, known).await;
        if is_accepted {
            second.call(1, b"x").await;
        }
        second.network.learn(vec![NodeEntry { process: ProcessId(greater), ..second.network.me().clone() }]);
        assert_eq!(*second.network.greater_run().borrow(), is_told.then_some(ProcessId(greater)));
        second.stop().await;
        first.stop().await;
    }
}

/// The disk of a running node is copied: the copy knows the run that is under way.
#[tokio::test]
async fn the_clock_reveals_a_copy_of_a_running_node() {
    let wall = at(1000);
    let first = Node::start(1, 7, &wall, Vec::new()).await;
    let known = vec![first.network.me().clone()];
    let second = |bound: u64, runs| {
        let (wall, store) = (wall.clone(), MemoryBound::default());
        store.store(Bound::fixed(Timestamp::new(bound, 0))).expect("memory takes it");
        let physical = Arc::new(move || wall.load(Ordering::SeqCst));
        let clock = Clock::new(physical, Arc::new(store), Options::default()).expect("a clock");
        clock.extend().expect("memory takes it");
        Node::start_with(clock, 2, runs, 7, known.clone(), Versions::at(Version::OLDEST))
    };
    let now = wall.load(Ordering::SeqCst);
    for (bound, runs, is_old) in
        [(0, (0, 10), false), (now + 1_000_000, (10, 20), false), (now - 1, (20, 30), true)]
    {
        let second = second(bound, runs).await;
        talk_unless_old(&first, &second, is_old).await;
        second.stop().await;
    }
    first.stop().await;
}

/// A node whose disk is an older copy does not communicate until its replicas are in quarantine.
async fn talk_unless_old(first: &Node, second: &Node, is_old: bool) {
    if is_old {
        let mut old = second.network.set_back();
        let told = tokio::time::timeout(WITHIN, old.wait_for(|old| *old)).await;
        assert!(told.expect("the node learns it").is_ok());
        assert_eq!(
            second.network.call(NodeId(1), Version::OLDEST, b"x").await,
            Err(CallError::NotSent(NodeId(1)))
        );
        second.network.quarantined();
    }
    second.call(1, b"x").await;
    first.call(2, b"x").await;
    assert_eq!(*second.network.set_back().borrow(), is_old);
    assert!(!*first.network.set_back().borrow());
}

/// Waits until the links of a node fulfil a condition.
async fn until(node: &Node, condition: impl Fn(&Network) -> bool) {
    let mut links = node.network.watch_links();
    let waited = tokio::time::timeout(WITHIN, links.wait_for(|()| condition(&node.network))).await;
    assert!(waited.expect("it happens").is_ok());
}

#[tokio::test]
async fn an_older_node_gets_only_its_messages_and_is_cut_off_by_a_higher_minimum() {
    let (ready, only_old) = (Versions::at(Version::OLDEST), Versions::only(Version::OLDEST));
    let first = Node::with_versions(1, ready, Vec::new()).await;
    let new = Node::with_versions(2, ready, vec![first.network.me().clone()]).await;
    let old = Node::with_versions(3, only_old, vec![first.network.me().clone()]).await;
    for (from, to) in [(&first, 2), (&first, 3), (&new, 1), (&old, 1), (&old, 2)] {
        from.call(to, b"x").await;
    }
    let call = |to| first.network.call(NodeId(to), Version::NEWEST, b"new");
    assert_eq!(call(2).await, Ok(Bytes::from_static(b"n1: new")));
    assert_eq!(call(3).await, Err(CallError::TooOld(NodeId(3))));
    assert_eq!(first.network.versions_of(NodeId(3)), Some(only_old));

    let raised = Versions { active: Version::OLDEST, ..Versions::at(Version::NEWEST) };
    first.network.set_versions(raised);
    // Not even a connection that was open carries another call.
    assert!(old.network.call(NodeId(1), Version::OLDEST, b"x").await.is_err());
    until(&new, |network| network.versions_of(NodeId(1)) == Some(raised)).await;
    until(&first, |network| !network.is_live(NodeId(3))).await;
    let again = tokio::time::timeout(Duration::from_millis(500), old.call(1, b"x")).await;
    assert!(again.is_err(), "the old node has connected again");
    assert_eq!(old.call(2, b"x").await, "n3: x");
    for node in [first, new, old] {
        node.stop().await;
    }
}

#[tokio::test]
async fn admin_calls_are_answered_on_the_same_port() {
    let node = Node::start(1, 7, &at(1000), Vec::new()).await;
    let answer = ask(&node.env, &node.addr, b"who".to_vec(), WITHIN).await.expect("an answer");
    assert_eq!(&answer[..], b"asked who");
    let (env, addr) = (node.env.clone(), node.addr.clone());
    node.stop().await;
    let error = ask(&env, &addr, b"who".to_vec(), WITHIN).await.expect_err("the node has stopped");
    assert_eq!(error.addr, addr);
}

#[tokio::test]
async fn calls_share_a_frame_and_end_one_by_one() {
    let one = Node::with_versions(1, Versions::only(Version::OLDEST), Vec::new()).await;
    let two = Node::with_versions(2, Versions::at(Version::OLDEST), vec![one.network.me().clone()]).await;
    two.call(1, b"connected").await;
    let frames = base::metrics::Counter::default();
    let call =
        |message: &'static [u8]| two.network.call_batched(NodeId(1), Version::OLDEST, message, &frames);
    let (first, second) = tokio::select! {
        biased;
        answer = call(b"wait") => panic!("{answer:?}"),
        answers = futures::future::join(call(b"first"), call(b"second")) => answers,
    };
    assert!(first.expect("an answer").ends_with(b"first"));
    assert!(second.expect("an answer").ends_with(b"second"));
    assert_eq!(frames.get(), 1);
    tokio::time::timeout(WITHIN, one.echo.dropped.notified()).await.expect("the slow call is cancelled");
}

#[tokio::test]
async fn bulk_calls_are_compressed_and_their_connection_breaks_alone() {
    let versions = Versions::at(Version::NEWEST);
    let first = Node::with_versions(1, versions, Vec::new()).await;
    let second = Node::with_versions(2, versions, vec![first.network.me().clone()]).await;
    let large = vec![b'x'; 1 << 20];
    let traffic = second.network.traffic();
    let opening = async {
        while traffic.bulk_bytes.get() < 1 << 20 {
            second.call(1, &large).await;
        }
    };
    tokio::time::timeout(WITHIN, opening).await.expect("a bulk connection");
    let carried = || traffic.sent_bytes.get() + traffic.received_bytes.get();
    let before = carried();
    assert!(second.call(1, &large).await.as_bytes().ends_with(&large));
    assert!(carried() - before < 50_000);

    let connections = second.network.connections();
    let broken = second.network.call_bulk(NodeId(1), Version::OLDEST, b"panic").await;
    assert_eq!(broken, Err(CallError::Lost(NodeId(1))));
    assert!(second.network.call_bulk(NodeId(1), Version::OLDEST, b"again").await.is_ok());
    assert_eq!(second.network.connections(), connections);
    second.stop().await;
    first.stop().await;
}

#[tokio::test]
async fn a_node_that_is_removed_while_it_is_connected_learns_of_it() {
    let wall = at(1000);
    let first = Node::start(1, 7, &wall, Vec::new()).await;
    let second = Node::start(2, 7, &wall, vec![first.network.me().clone()]).await;
    assert_eq!(second.call(1, b"x").await, "n2: x");
    first.network.remove(NodeId(2));
    tokio::time::timeout(WITHIN, second.network.removed()).await.expect("a refusal");
    second.stop().await;
    first.stop().await;
}
