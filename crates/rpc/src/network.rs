//! [`Network`]: this node's connections to the other nodes.
//!
//! ```text
//!   call(n2, …) ──► Link to n2 ══════ one connection ═════► server_conn at n2 ──► Service::call
//!                     ▲ connects, pings, reconnects            │ one task per call
//!                     └── NodeDirectory: address of n2 ◄───────┘ new addresses
//! ```
//!
//! One connection carries all requests from this node to another, for all ranges; only
//! [bulk data](crate::link::bulk) has another. A packet contains all frames that are
//! waiting when it is sent. A call on a link that is down fails immediately with "not sent", so the caller can try
//! another node. So does a call to a node that cannot call back ([`crate::reachability`]).

pub(crate) mod cuts;
mod withdrawal;

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use base::env::{Env, Stream};
use base::metrics::Counter;
use base::topology::Topology;
use base::version::{ClusterVersion, Version};
use base::{NodeId, ProcessId};
use bytes::Bytes;
use hybrid_clock::{Clock, Offset, Timestamp};
use parking_lot::Mutex;
use proto::BoxFuture;
use tokio::io::{AsyncRead, AsyncWriteExt as _};
use tokio::sync::watch;
use tokio::task::JoinHandle;

use crate::clock_offset::ClockOffset;
use crate::condition::Condition;
use crate::greeting::{Greeting, Hello};
use crate::last_clocks::{LastClock, LastClocks};
use crate::link::bulk::BULK_CALL_BYTES;
use crate::link::{Conn, Link};
use crate::node_directory::{EarlierRuns, NodeDirectory, NodeEntry};
use crate::packet::{self, Frame, Kind};
use crate::reachability::Cuts;
use crate::routes::{Route, Routes};
use crate::server_conn::Caller;
use crate::traffic::Traffic;
use crate::versions::Versions;

/// The first bytes of a connection between nodes. Connections that begin differently are admin calls. The last bytes
/// are the version of the packet and greeting format.
pub(crate) const PREFACE: [u8; 8] = *b"HOLDFS\x00\x01";

/// The flag with the memory limit of a node, if it has one. Nodes may differ in it. Release 0.5.0 ignores it.
pub const MEMORY_FLAG: &str = "process-bytes";

/// Handles the messages of other nodes.
pub trait Service: Send + Sync + 'static {
    /// Answers a message. The future is dropped when the caller stops waiting for the answer. An empty answer says that
    /// the call had no effect; a caller that is refused (RE1) gets the same.
    fn call(&self, from: NodeId, message: Bytes) -> BoxFuture<'static, Vec<u8>>;
}

/// What the disk of this node contained before the runs that another node may not know yet.
pub trait DiskHistory: Send + Sync + 'static {
    /// Whether the disk has a record of this run of this node's process.
    fn knows(&self, run: ProcessId) -> bool;
    /// The clock's bound on the disk when this node was started first after that node had last answered, in nanoseconds
    /// since the Unix epoch. `None`: when this run began.
    fn clock_bound(&self, node: NodeId) -> Option<u64>;
    /// That node has reported what it remembers of this node. Returns when this is stored.
    fn answered(&self, node: NodeId) -> BoxFuture<'static, Result<(), String>>;
}

/// Why a call returned no answer.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum CallError {
    /// The call was not sent, so it has no effect.
    #[error("node {} cannot be reached", .0.0)]
    NotSent(NodeId),
    /// The connection broke after the call was sent. It may have had an effect.
    #[error("the connection to node {} broke", .0.0)]
    Lost(NodeId),
    /// The call was not sent, because the binary of the node does not know it.
    #[error("node {} runs an older version of Holdfast", .0.0)]
    TooOld(NodeId),
}

/// What a [`Network`] is made of.
pub struct Parts {
    /// The environment.
    pub env: Env,
    /// The node's clock. Every packet carries it, and every packet received updates it.
    pub clock: Clock,
    /// The id of the cluster.
    pub cluster: u128,
    /// This node: its id, its address for other nodes, and this run of its process.
    pub me: NodeEntry,
    /// The versions of this node.
    pub versions: Versions,
    /// The names and values of the flags in which all nodes should agree, and [`MEMORY_FLAG`].
    pub flags: Vec<(String, String)>,
    /// What the disk of this node contained when it was opened.
    pub history: Arc<dyn DiskHistory>,
    /// The nodes that were known when this node stopped, or that it was told of when it joined.
    pub known: Vec<NodeEntry>,
    /// From [`Network::nodes_and_earlier_runs`] of the previous run.
    pub earlier_runs: EarlierRuns,
    /// The [`Network::last_clocks`] of the previous run.
    pub last_clocks: Vec<LastClock>,
    /// Handles the messages of other nodes.
    pub service: Arc<dyn Service>,
    /// Intervals and timeouts.
    pub timing: Timing,
}

/// Intervals and timeouts of connections.
#[derive(Clone, Copy, Debug)]
pub struct Timing {
    /// Interval between two pings.
    pub ping_every: Duration,
    /// A connection that is silent for longer is closed. A busy machine answers within this time, and clients can wait
    /// that long.
    pub silent_max: Duration,
    /// Interval between two attempts to connect.
    pub dial_every: Duration,
}

/// The refusal for a node that has left the cluster. That node recognises it by its text, so the text must not change.
pub(crate) fn removal(node: NodeId) -> String {
    format!(
        "node {} was removed from the cluster. To add this machine again, start it with an empty data directory",
        node.0
    )
}

fn memory_in(flags: &[(String, String)]) -> Option<u64> {
    flags.iter().find(|(name, _)| name == MEMORY_FLAG)?.1.parse().ok()
}

impl Default for Timing {
    fn default() -> Timing {
        Timing {
            ping_every: Duration::from_millis(200),
            silent_max: Duration::from_millis(1200),
            dial_every: Duration::from_millis(100),
        }
    }
}

/// The connections of this node. Cheap to clone; all clones share the connections.
#[derive(Clone)]
pub struct Network(Arc<Inner>);

struct Inner {
    shared: Arc<Shared>,
    links: Mutex<BTreeMap<NodeId, Arc<Link>>>,
    tasks: Mutex<Vec<JoinHandle<()>>>,
}

/// State that all connections of this node share.
pub(crate) struct Shared {
    pub env: Env,
    pub clock: Clock,
    pub cluster: u128,
    pub me: NodeEntry,
    pub versions: watch::Sender<Versions>,
    pub cluster_version: ClusterVersion,
    /// For each node, the last run of its process that was refused because of its version.
    pub refused: Mutex<BTreeMap<NodeId, ProcessId>>,
    flags: Vec<(String, String)>,
    /// The memory limit in the last greeting of each other node.
    memory: Mutex<BTreeMap<NodeId, Option<u64>>>,
    /// For each node, the last run of its process whose flags were compared.
    compared: Mutex<BTreeMap<NodeId, ProcessId>>,
    pub history: Arc<dyn DiskHistory>,
    pub directory: NodeDirectory,
    pub routes: Routes,
    /// The nodes with which calls do not work in both directions.
    cuts: watch::Sender<Cuts>,
    /// See [`Network::set_condition`].
    pub condition: watch::Sender<Condition>,
    pub clock_offset: ClockOffset,
    pub service: Arc<dyn Service>,
    pub timing: Timing,
    pub traffic: Traffic,
    /// Why this node must stop.
    pub fault: watch::Sender<Option<String>>,
    /// See [`Network::removed`].
    pub removed: watch::Sender<bool>,
    /// See [`Network::set_back`].
    pub set_back: watch::Sender<bool>,
    /// See [`Network::greater_run`].
    pub greater_run: watch::Sender<Option<ProcessId>>,
    /// See [`Network::quarantined`].
    pub quarantined: watch::Sender<bool>,
    /// Nodes that have reported what they remember of this node.
    pub greeted: watch::Sender<BTreeSet<NodeId>>,
    pub last_clocks: LastClocks,
    /// Notified when a connection has been opened or has broken, or another node has changed its versions.
    pub links: watch::Sender<()>,
    /// Nodes that have been unreachable for so long that they may never come back.
    pub silent: Mutex<BTreeSet<NodeId>>,
    /// See [`Network::connections`].
    pub connections: AtomicU64,
}

impl Shared {
    pub fn greeting(&self) -> Greeting {
        let versions = *self.versions.borrow();
        let hello = Hello {
            protocol: versions.minimum,
            cluster: self.cluster,
            me: self.me.clone(),
            physical: self.clock.physical(),
            directory: self.directory.all(),
        };
        let (locality, flags) = (self.env.topology().locality().to_vec(), self.flags.clone());
        let max_offset = Some(self.clock.max_offset());
        Greeting { hello, versions, max_offset, locality, flags, for_pings: self.is_withdrawn() }
    }

    /// Checks a greeting. If it is valid, learns the addresses in it, and returns its sender and the version of the
    /// connection. Otherwise says what is wrong.
    pub fn check_greeting(&self, greeting: Greeting) -> Result<(NodeEntry, Version), String> {
        let Greeting { hello, versions, max_offset, locality, flags, for_pings } = greeting;
        let known = self.directory.get(hello.me.node);
        if hello.cluster != self.cluster {
            return Err(format!("the node at {} belongs to another cluster", hello.me.addr));
        }
        if hello.me.node == self.me.node {
            return Err(format!("node {} has connected to itself", hello.me.node.0));
        }
        let version = self.negotiate(&hello.me, versions)?;
        if known.is_some_and(|known| known.process > hello.me.process) {
            return Err(format!("node {} has restarted since then", hello.me.node.0));
        }
        if self.directory.is_removed(hello.me.node) {
            return Err(removal(hello.me.node));
        }
        self.env.topology().set_locality(hello.me.node, &locality);
        self.learn(hello.directory);
        // A node that was given up is listed again only when it takes part.
        if for_pings {
            self.directory.learn([hello.me.clone()]);
        } else {
            self.directory.met(hello.me.clone());
        }
        self.memory.lock().insert(hello.me.node, memory_in(&flags));
        if self.compared.lock().insert(hello.me.node, hello.me.process) != Some(hello.me.process) {
            self.compare_flags(&hello.me, max_offset, &flags);
        }
        Ok((hello.me, version))
    }

    /// Warns of a node with other flags. It is not refused, because a value could then not be changed node by node. Nor
    /// does the smaller `max_offset` apply here: one mistyped flag would stop all nodes.
    fn compare_flags(&self, other: &NodeEntry, max_offset: Option<Duration>, flags: &[(String, String)]) {
        for (name, here) in self.flags.iter().filter(|(name, _)| name != MEMORY_FLAG) {
            if let Some((_, there)) = flags.iter().find(|(flag, there)| flag == name && there != here) {
                tracing::warn!(
                    "node {} at {} has --{name} {there}, and this node has {here}. Give all nodes the same value",
                    other.node.0,
                    other.addr
                );
            }
        }
        let here = self.clock.max_offset();
        if let Some(there) = max_offset.filter(|there| *there != here) {
            tracing::warn!(
                "node {} at {} has --max-offset {there:?}, and this node has {here:?}. Give all nodes the same value. \
                 Until then reads can be stale if two clocks differ by more than {:?}",
                other.node.0,
                other.addr,
                here.min(there)
            );
        }
    }

    /// The version of a connection with another node. A refusal is logged here too, once for each run of that node.
    fn negotiate(&self, other: &NodeEntry, there: Versions) -> Result<Version, String> {
        let here = *self.versions.borrow();
        here.negotiate(self.me.node, other.node, there).inspect_err(|why| {
            if self.refused.lock().insert(other.node, other.process) != Some(other.process) {
                tracing::warn!("refused a connection: {why}");
            }
        })
    }

    /// Serves a connection of this version, until this node's minimum version is raised above it. From then on the
    /// connection is not used, so a node that reports a minimum has no connection to an older binary.
    pub async fn while_supported(
        &self,
        version: Version,
        serving: impl Future<Output = io::Result<()>>,
    ) -> io::Result<()> {
        let mut versions = self.versions.subscribe();
        if version >= versions.borrow().newest {
            return serving.await;
        }
        tokio::select! {
            biased;
            // `self` owns the sender, so this never fails.
            _ = versions.wait_for(|versions| versions.minimum > version) => {
                Err(io::Error::other("the binary of the node is too old"))
            }
            ended = serving => ended,
        }
    }

    /// Learns the addresses that another node knows. Also notices if that node remembers a later run of this node than
    /// this node's disk does: then the disk is an older copy.
    pub fn learn(&self, entries: Vec<NodeEntry>) {
        for run in entries.iter().filter(|entry| entry.node == self.me.node).map(|entry| entry.process) {
            if run != self.me.process && !self.history.knows(run) {
                self.found_set_back();
            }
            if run > self.me.process && self.has_begun_earlier(run) {
                self.greater_run.send_modify(|greatest| *greatest = Some(run).max(*greatest));
            }
        }
        self.directory.learn(entries);
    }

    /// Whether a run with a greater id has begun before this one: no node has accepted this one, or that id is a time in
    /// the future. Otherwise a second process may have taken the place of this one, and must keep it.
    fn has_begun_earlier(&self, run: ProcessId) -> bool {
        self.greeted.borrow().is_empty() || run.0 > self.clock.physical() / 1_000_000
    }

    /// Another node has answered this node's greeting. `remembered` is the greatest reading that it knows of this node's
    /// clock in earlier runs.
    ///
    /// # Errors
    /// While the data directory is an older copy whose replicas are not in quarantine yet. Until then no replica here may
    /// communicate with other nodes. Also if the disk cannot be written, or the two clocks are too far apart (CL2).
    pub async fn greeted_by(&self, node: NodeId, remembered: u64) -> Result<(), String> {
        let bound = self.history.clock_bound(node);
        if remembered > bound.unwrap_or_else(|| self.clock.bound_at_start().wall) {
            self.found_set_back();
        }
        if *self.set_back.borrow() && !*self.quarantined.borrow() {
            return Err("the data directory of this node is an older copy".to_owned());
        }
        self.history.answered(node).await?;
        self.greeted.send_if_modified(|greeted| greeted.insert(node));
        self.clock_offset.check_distance(node)
    }

    fn found_set_back(&self) {
        self.set_back.send_if_modified(|set_back| !std::mem::replace(set_back, true));
    }

    /// Receives the next packet. The sender's clock is checked before any frame is used (T12), and raises `latest`, the
    /// greatest reading of that clock. A connection `for_pings` uses no timestamp, so it does not wait for a disk to
    /// store the clock's next bound.
    pub async fn receive(
        &self,
        from: &mut (impl AsyncRead + Unpin),
        latest: &AtomicU64,
        for_pings: bool,
    ) -> io::Result<(Timestamp, Vec<Frame>)> {
        let (clock, frames) = packet::read(from).await?;
        self.traffic.received_bytes.add(packet::size(&frames) as u64);
        if !for_pings {
            self.clock.wait_update(clock).await.map_err(io::Error::other)?;
        } else if let Err(error @ hybrid_clock::Error::TooFarAhead { .. }) = self.clock.update(clock) {
            return Err(io::Error::other(error));
        }
        latest.fetch_max(clock.wall, Ordering::Relaxed);
        Ok((clock, packet::expand(frames)?))
    }

    /// The number of nodes whose clocks count for the comparison. Two entries with one address are one node: the later
    /// one has replaced the other. Nodes that have been silent for long do not count, as they may never come back.
    fn clock_count(&self) -> usize {
        let silent = self.silent.lock().clone();
        self.directory.address_count(&silent)
    }

    /// Compares the physical clock of another node with that of this node.
    pub fn compare_clocks(&self, node: NodeId, asked: u64, there: u64) {
        let answered = self.clock.physical();
        if Offset::measure(asked, there, answered).is_some_and(|offset| self.clock.explains(offset)) {
            return;
        }
        let known = self.clock_count();
        if let Some(off) = self.clock_offset.sample(node, asked, there, answered, known) {
            base::sometimes!("a node found that its clock is wrong");
            let off_ms = off.as_millis();
            let why = format!(
                "the clock of this machine differs by {off_ms} ms from the clocks of the other nodes"
            );
            self.fault.send_if_modified(|fault| fault.replace(why).is_none());
        }
    }
}

impl Network {
    /// Starts connecting to the other nodes.
    pub fn start(parts: Parts) -> Network {
        parts.env.topology().set_locality(parts.me.node, parts.env.topology().locality());
        let known = parts.known.into_iter().chain([parts.me.clone()]);
        let cuts = watch::Sender::new(Cuts::default());
        let shared = Arc::new(Shared {
            directory: NodeDirectory::new(known, parts.earlier_runs),
            routes: Routes::default(),
            clock_offset: ClockOffset::new(parts.clock.max_offset())
                .with_topology(parts.env.topology().clone()),
            env: parts.env,
            clock: parts.clock,
            cluster: parts.cluster,
            me: parts.me,
            versions: watch::Sender::new(parts.versions),
            cluster_version: ClusterVersion::new(parts.versions.active),
            refused: Mutex::default(),
            flags: parts.flags,
            memory: Mutex::default(),
            compared: Mutex::default(),
            history: parts.history,
            service: Arc::new(cuts::CallFilter { service: parts.service, cuts: cuts.subscribe() }),
            cuts,
            condition: watch::Sender::default(),
            timing: parts.timing,
            traffic: Traffic::default(),
            fault: watch::Sender::new(None),
            removed: watch::Sender::new(false),
            set_back: watch::Sender::new(false),
            greater_run: watch::Sender::new(None),
            quarantined: watch::Sender::new(false),
            greeted: watch::Sender::default(),
            last_clocks: LastClocks::new(parts.last_clocks),
            links: watch::Sender::new(()),
            silent: Mutex::default(),
            connections: AtomicU64::new(0),
        });
        let inner = Inner { shared: shared.clone(), links: Mutex::default(), tasks: Mutex::default() };
        let network = Network(Arc::new(inner));
        network.link_all();
        let weak = Arc::downgrade(&network.0);
        let mut changes = shared.directory.watch();
        let linking = shared.env.spawn("links", async move {
            while changes.changed().await.is_ok() {
                let Some(inner) = weak.upgrade() else { return };
                Network(inner).link_all();
            }
        });
        let cutting = shared.env.spawn("cuts", cuts::maintain(Arc::downgrade(&network.0), shared.clone()));
        network.0.tasks.lock().extend([linking, cutting]);
        network
    }

    /// How much this node has sent to other nodes, and received from them.
    pub fn traffic(&self) -> &Traffic {
        &self.0.shared.traffic
    }

    /// Creates a link to every known node that has none.
    fn link_all(&self) {
        let shared = &self.0.shared;
        let mut links = self.0.links.lock();
        // Their tasks end by themselves.
        links.retain(|node, _| shared.directory.get(*node).is_some());
        for entry in shared.directory.all() {
            if entry.node != shared.me.node && !links.contains_key(&entry.node) {
                let link = Arc::new(Link::new(entry.node));
                links.insert(entry.node, link.clone());
                let task = shared.env.spawn("link", link.run(shared.clone()));
                self.0.tasks.lock().push(task);
            }
        }
    }

    /// This node.
    pub fn me(&self) -> &NodeEntry {
        &self.0.shared.me
    }

    /// Sends a message to another node and waits for the answer, as long as the connection is open. `since` is the
    /// oldest version that knows the message.
    ///
    /// # Errors
    /// See [`CallError`].
    pub async fn call(&self, to: NodeId, since: Version, message: &[u8]) -> Result<Bytes, CallError> {
        self.call_on(to, since, message, message.len() >= BULK_CALL_BYTES.get()).await
    }

    /// [`Network::call`] for bulk data, in the message or in its answer. A large message counts as that by itself.
    ///
    /// # Errors
    /// See [`CallError`].
    pub async fn call_bulk(&self, to: NodeId, since: Version, message: &[u8]) -> Result<Bytes, CallError> {
        self.call_on(to, since, message, true).await
    }

    async fn call_on(
        &self,
        to: NodeId,
        since: Version,
        message: &[u8],
        is_bulk: bool,
    ) -> Result<Bytes, CallError> {
        let conn = self.usable_conn(to).ok_or(CallError::NotSent(to))?;
        if conn.version < since {
            return Err(CallError::TooOld(to));
        }
        let conn = if is_bulk { conn.bulk.get().unwrap_or(conn) } else { conn };
        conn.call(message, self.0.shared.clock.last(), None).await.ok_or(CallError::Lost(to))
    }

    /// [`Network::call`] for a message that needs little CPU time. All such messages that wait for a node travel in one
    /// frame, and so do their answers. Each has its own outcome, and none waits for another. `frames` counts the
    /// frames.
    ///
    /// # Errors
    /// See [`CallError`].
    pub async fn call_batched(
        &self,
        to: NodeId,
        since: Version,
        message: &[u8],
        frames: &Counter,
    ) -> Result<Bytes, CallError> {
        let Some(conn) = self.batching_conn(to, since).filter(|_| message.len() < BULK_CALL_BYTES.get())
        else {
            frames.inc();
            return self.call(to, since, message).await;
        };
        conn.call(message, self.0.shared.clock.last(), Some(frames)).await.ok_or(CallError::Lost(to))
    }

    /// Adds a message without an answer to the frame of [`Network::call_batched`]. It is lost if the node cannot be
    /// reached, or does not know it.
    pub fn post(&self, to: NodeId, since: Version, message: &[u8], frames: &Counter) {
        if let Some(conn) = self.batching_conn(to, since) {
            conn.post(message, frames);
        }
    }

    fn batching_conn(&self, to: NodeId, since: Version) -> Option<Arc<Conn>> {
        self.usable_conn(to).filter(|conn| conn.version >= since)
    }

    /// The shortest round trip of the last pings to a node. `None` without a connection.
    pub fn round_trip(&self, node: NodeId) -> Option<Duration> {
        Some(self.conn(node)?.round_trips.lock().shortest())
    }

    /// The regions of the nodes, and how far they are.
    pub fn topology(&self) -> &Topology {
        self.0.shared.env.topology()
    }

    /// The cluster version, which says what formats may be written.
    pub fn version(&self) -> &ClusterVersion {
        &self.0.shared.cluster_version
    }

    /// The versions of this node.
    pub fn versions(&self) -> Versions {
        *self.0.shared.versions.borrow()
    }

    /// Notifies when [`Network::versions`] has changed.
    pub fn watch_versions(&self) -> watch::Receiver<Versions> {
        self.0.shared.versions.subscribe()
    }

    /// Changes the versions of this node, which must be durable, and tells the other nodes. Connections with nodes below
    /// the new minimum end.
    pub fn set_versions(&self, versions: Versions) {
        self.0.shared.versions.send_replace(versions);
        self.0.shared.cluster_version.raise(versions.active);
    }

    /// The versions of another node; `None` if there is no connection to it. [`Network::watch_links`] notifies of changes.
    pub fn versions_of(&self, node: NodeId) -> Option<Versions> {
        Some(*self.conn(node)?.there.lock())
    }

    /// A time that the other node's clock showed after the clock of this node had shown `here`: the smallest one known.
    pub fn shown_since(&self, node: NodeId, here: Timestamp) -> Option<Timestamp> {
        self.conn(node)?.shown_since(here)
    }

    /// The connection to a node, if it is up.
    fn conn(&self, node: NodeId) -> Option<Arc<Conn>> {
        self.0.links.lock().get(&node)?.conn()
    }

    /// The connection to a node, if it is up and may carry calls (RE2).
    fn usable_conn(&self, node: NodeId) -> Option<Arc<Conn>> {
        self.conn(node).filter(|_| !self.0.shared.cuts.borrow().avoided.contains_key(&node))
    }

    /// Learns addresses of nodes of this cluster.
    pub fn learn(&self, entries: Vec<NodeEntry>) {
        self.0.shared.learn(entries);
    }

    /// Removes a node from the cluster: it is not listed any more, and can never connect again.
    pub fn remove(&self, node: NodeId) {
        self.0.shared.directory.remove(node);
        self.topology().set_round_trip(node, Duration::ZERO);
    }

    /// Stops listing a node that was lost, until it connects again. `process` is the last run of its process.
    pub fn forget(&self, node: NodeId, process: ProcessId) {
        self.0.shared.directory.forget(node, process);
    }

    /// Takes back [`Network::forget`]: the node has returned, and may see no reason to connect again.
    pub fn recall(&self, node: NodeId) {
        self.0.shared.directory.recall(node);
    }

    /// The lowest memory limit of this node and of the listed nodes that have greeted it.
    pub fn least_memory(&self) -> Option<u64> {
        let (shared, nodes) = (&self.0.shared, self.nodes());
        let memory = shared.memory.lock();
        let others = nodes.iter().filter_map(|entry| memory.get(&entry.node).copied().flatten());
        others.chain(memory_in(&shared.flags)).min()
    }

    /// All known nodes, including this one.
    pub fn nodes(&self) -> Vec<NodeEntry> {
        self.0.shared.directory.all()
    }

    /// The last known run of each node, including this one. `None` if that is not all nodes that may use an answer of
    /// this one: a node that is not listed has a connection to it, or had one within this time.
    pub fn known_runs(&self, within: Duration) -> Option<BTreeMap<NodeId, ProcessId>> {
        let runs: BTreeMap<_, _> = self.nodes().iter().map(|entry| (entry.node, entry.process)).collect();
        let callers = self.0.shared.routes.recent_callers(within);
        callers.iter().all(|caller| runs.contains_key(caller)).then_some(runs)
    }

    /// How many of this node's connections have brought it the clock of another node so far.
    pub fn connections(&self) -> u64 {
        self.0.shared.connections.load(Ordering::SeqCst)
    }

    /// Notifies when [`Network::nodes`] has changed.
    pub fn watch_nodes(&self) -> watch::Receiver<()> {
        self.0.shared.directory.watch()
    }

    /// Notifies when the result of [`Network::is_live`] may have changed.
    pub fn watch_links(&self) -> watch::Receiver<()> {
        self.0.shared.links.subscribe()
    }

    /// Whether this node can call that node now: it has a connection to it, and RE2 does not forbid its use.
    pub fn is_live(&self, node: NodeId) -> bool {
        node == self.0.shared.me.node || self.usable_conn(node).is_some()
    }

    /// Whether there are connections in both directions between this node and that one.
    pub fn is_mutual(&self, node: NodeId) -> bool {
        let shared = &self.0.shared;
        node == shared.me.node || (self.is_live(node) && shared.routes.callers().borrow().contains_key(&node))
    }

    /// The other nodes that run, as far as this node knows: they are live, or a live node serves their calls.
    pub fn running(&self) -> BTreeSet<NodeId> {
        let mut running = BTreeSet::new();
        for NodeEntry { node, .. } in self.nodes() {
            if let Some(conn) = self.usable_conn(node) {
                running.insert(node);
                running.extend(conn.callers.lock().iter());
            }
        }
        running.retain(|node| *node != self.me().node && !self.has_withdrawn(*node));
        running
    }

    /// Where the nodes that advertise a host name were last seen, and the changes.
    pub fn routes(&self) -> watch::Receiver<BTreeMap<NodeId, Route>> {
        self.0.shared.routes.watch()
    }

    /// Adds the [`Network::routes`] of the previous run.
    pub fn learn_routes(&self, routes: BTreeMap<NodeId, Route>) {
        self.0.shared.routes.learn(routes);
    }

    /// How far the clock of this node is ahead of the median of all clocks, in nanoseconds.
    pub fn clock_ahead(&self) -> i64 {
        self.0.shared.clock_offset.ahead()
    }

    /// Whether [`Network::clock_ahead`] is out of bounds. If that lasts, it becomes a [`Network::fault`].
    pub fn is_clock_wrong(&self) -> bool {
        self.0.shared.clock_offset.is_wrong() || self.0.shared.fault.borrow().is_some()
    }

    /// How long that node has not been live; `None` if it is.
    pub fn silent_for(&self, node: NodeId) -> Option<Duration> {
        if self.is_live(node) {
            return None;
        }
        let Some(link) = self.0.links.lock().get(&node).cloned() else { return Some(Duration::MAX) };
        let avoided_for = self.0.shared.cuts.borrow().avoided.get(&node).map(|since| since.elapsed());
        let down_for = link.conn().is_none().then(|| link.down_for());
        avoided_for.max(down_for)
    }

    /// Whether that run of the node's process has ended: a later one is known.
    pub fn is_gone(&self, node: NodeId, process: ProcessId) -> bool {
        self.0.shared.directory.get(node).is_some_and(|entry| entry.process > process)
    }

    /// Becomes `Some`, with the reason, when this node must stop because its clock is wrong.
    pub fn fault(&self) -> watch::Receiver<Option<String>> {
        self.0.shared.fault.subscribe()
    }

    /// Resolves with the reason when another node refuses this one, because it has left the cluster. Only so does a node
    /// learn it that was down or cut off at that time.
    pub async fn removed(&self) -> String {
        // `self` owns the sender, so this never fails.
        drop(self.0.shared.removed.subscribe().wait_for(|removed| *removed).await);
        removal(self.0.shared.me.node)
    }

    /// Becomes true if the data directory is an older copy: another node remembers a run of this node's process that this
    /// node's disk does not, or a reading of this node's clock above the bound that was on the disk. After that, this node
    /// does not communicate with other nodes until [`Network::quarantined`] is called.
    pub fn set_back(&self) -> watch::Receiver<bool> {
        self.0.shared.set_back.subscribe()
    }

    /// Becomes `Some` if other nodes remember an earlier run of this node with a greater id, so that they refuse this run.
    /// That run had a fast clock, and the disk is a copy from before it.
    pub fn greater_run(&self) -> watch::Receiver<Option<ProcessId>> {
        self.0.shared.greater_run.subscribe()
    }

    /// To be called when the replicas of a data directory that is an older copy are in quarantine.
    pub fn quarantined(&self) {
        self.0.shared.quarantined.send_replace(true);
    }

    /// Whether [`Network::quarantined`] was called.
    pub fn is_quarantined(&self) -> bool {
        *self.0.shared.quarantined.borrow()
    }

    /// The greatest readings of the other nodes' clocks, for the next run of this node ([`Parts::last_clocks`]).
    pub fn last_clocks(&self) -> Vec<LastClock> {
        self.0.shared.last_clocks.all()
    }

    /// For the next run of this node: the [`Network::nodes`], and what they must still be told.
    pub fn nodes_and_earlier_runs(&self) -> (Vec<NodeEntry>, EarlierRuns) {
        // In this order, each run that the entries have replaced is included.
        let nodes = self.nodes();
        let mut runs = self.0.shared.directory.earlier_runs();
        runs.remove(&self.me().node);
        (nodes, runs)
    }

    /// Serves an incoming connection whose preface has been read.
    pub(crate) async fn accept(&self, stream: Stream, peer: &str) {
        if let Err(error) = self.serve_conn(stream, peer).await {
            tracing::debug!(%error, "a connection from another node has ended");
        }
    }

    async fn serve_conn(&self, mut stream: Stream, peer: &str) -> io::Result<()> {
        let shared = &self.0.shared;
        let greeting = tokio::time::timeout(shared.timing.silent_max, packet::read(&mut stream));
        let (_, frames) = greeting.await??;
        let greeting = Greeting::from_frames(&frames)?;
        let (is_withdrawn, only_pings) = (shared.is_withdrawn(), greeting.for_pings);
        let (from, version) = match shared.check_greeting(greeting) {
            Ok(checked) => checked,
            Err(why) => {
                stream.write_all(&packet::greeting(Kind::Refusal, &[why.as_bytes()], 0)).await?;
                stream.flush().await?;
                stream.shutdown().await?;
                return Err(io::Error::other(why));
            }
        };
        shared.routes.observe(&from, peer);
        let (latest, remembered) = shared.last_clocks.connected(from.node, from.process);
        // Before the greeting, so that no later change is missed.
        let versions = shared.versions.subscribe();
        let mut answer = shared.greeting();
        // A restarted node learns from its earlier runs whether its disk is an old copy.
        answer.hello.directory = shared.directory.report(&from);
        stream.write_all(&answer.to_packet(remembered)).await?;
        stream.flush().await?;
        // Calls are answered only after the other node has reported what it remembers of this node. That comes with its
        // answer to this node's own greeting.
        let mut greeted = shared.greeted.subscribe();
        let greeting = greeted.wait_for(|greeted| only_pings || greeted.contains(&from.node));
        tokio::time::timeout(shared.timing.silent_max, greeting).await?.map_err(io::Error::other)?;
        // The versions of a node do not change any more once its newest one is active.
        let may_change = answer.versions.active < answer.versions.newest;
        let versions = may_change.then_some(versions);
        // SN6. A node without such a connection is mute, and RE2 does not count it as live either.
        let carries_calls = !only_pings || crate::planted::on(crate::planted::Bug::WithdrawnNodeIsLive);
        let _incoming = carries_calls.then(|| shared.routes.accept(from.node));
        let caller = Caller { entry: &from, latest, for_pings: is_withdrawn || only_pings };
        let serving = crate::server_conn::run(shared.clone(), caller, versions, stream);
        tokio::select! {
            biased;
            ended = shared.withdrawal_changed(is_withdrawn) => ended,
            ended = shared.while_supported(version, serving) => ended,
            () = cuts::refused_and_unlisted(shared, from.node), if !only_pings => {
                Err(io::Error::other("the node is not listed"))
            }
        }
    }

    /// Closes all connections that this node has opened. Calls in flight fail.
    pub async fn shutdown(&self) {
        let tasks = std::mem::take(&mut *self.0.tasks.lock());
        for task in &tasks {
            task.abort();
        }
        for task in tasks {
            // The error says that the task was aborted, as intended.
            drop(task.await);
        }
        self.0.links.lock().clear();
    }
}

impl Drop for Inner {
    fn drop(&mut self) {
        for task in self.tasks.get_mut() {
            task.abort();
        }
    }
}
