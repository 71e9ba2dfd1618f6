//! [`Link`]: the connection on which this node sends calls to another one. It reconnects after each failure.

pub(crate) mod bulk;

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use base::env::Stream;
use base::map::HashMap;
use base::metrics::Counter;
use base::version::Version;
use base::{NodeId, ProcessId};
use bytes::Bytes;
use hybrid_clock::Timestamp;
use parking_lot::{Mutex, RwLock};
use proto::wire::message::{decode, encode};
use tokio::io::{AsyncWriteExt as _, BufReader, ReadHalf, WriteHalf};
use tokio::sync::oneshot;
use tokio::time::{Instant, timeout_at};

use self::bulk::Bulk;
use crate::condition::Condition;
use crate::greeting::Greeting;
use crate::network::{PREFACE, Shared};
use crate::node_directory::NodeEntry;
use crate::observed_clocks::ObservedClocks;
use crate::outbox::Outbox;
use crate::packet::{self, ASK_FOR_CALLERS, Kind, malformed};
use crate::planted::{self, Bug};
use crate::round_trip::RoundTrips;
use crate::routes::Callers;
use crate::versions::Versions;

/// When a node has been unreachable for longer, its clock no longer counts.
const SILENT_FOR_LONG: Duration = Duration::from_secs(60);

/// How long the advertised name of a node is tried alone, before its route is tried too.
const NAME_FIRST: Duration = Duration::from_millis(50);

/// A connection that was just opened. With it come the greatest reading of the other node's clock, to be raised, and the
/// greatest reading of this node's clock in earlier runs that the other node remembers.
type Opened = (Stream, Conn, Arc<AtomicU64>, u64);

/// The link to one node.
pub(crate) struct Link {
    node: NodeId,
    /// The open connection, unless one of the two nodes has withdrawn.
    conn: RwLock<Option<Arc<Conn>>>,
    /// Since when there is none.
    down_since: Mutex<Instant>,
    condition: Mutex<Reported>,
}

/// What the other node has said about itself.
#[derive(Default)]
struct Reported {
    /// In its last pong. It outlasts a connection, so that a node that has withdrawn is not live on the next one.
    last: Condition,
    is_connected: bool,
}

/// An open connection.
pub(crate) struct Conn {
    /// The version on which both nodes have agreed.
    pub version: Version,
    /// The versions of the other node.
    pub there: Mutex<Versions>,
    /// The nodes that have a connection to the other node.
    pub callers: Mutex<Vec<NodeId>>,
    /// Those of its pings.
    pub round_trips: Mutex<RoundTrips>,
    /// The second connection of a main one.
    pub bulk: Bulk,
    is_bulk: bool,
    /// This node has withdrawn, and sends only pings.
    for_pings: bool,
    /// The run of the other node.
    process: ProcessId,
    outbox: Outbox,
    next: AtomicU64,
    waiting: Mutex<Waiting>,
}

#[derive(Default)]
struct Waiting {
    closed: bool,
    calls: HashMap<u64, Pending>,
    observed_clocks: ObservedClocks,
}

struct Pending {
    answer: oneshot::Sender<Bytes>,
    /// The greatest time that the clock of this node had shown before the call was sent.
    here: Timestamp,
    /// The fragments of the answer that have arrived.
    fragments: Vec<u8>,
}

/// A call in progress. If it is dropped before the answer arrives, the other node is told to cancel.
struct Call<'c> {
    conn: &'c Conn,
    id: u64,
}

impl Drop for Call<'_> {
    fn drop(&mut self) {
        if self.conn.waiting.lock().calls.remove(&self.id).is_some() {
            self.conn.outbox.withdraw(self.id);
            self.conn.outbox.push(Kind::Cancel, self.id, &[]);
        }
    }
}

impl Conn {
    fn new(version: Version, there: Versions, process: ProcessId) -> Conn {
        let (callers, round_trips, next, waiting, bulk) = Default::default();
        let outbox = Outbox::new();
        Conn {
            version,
            there: Mutex::new(there),
            callers,
            round_trips,
            bulk,
            is_bulk: false,
            for_pings: false,
            process,
            outbox,
            next,
            waiting,
        }
    }

    /// Sends a message and waits for the answer; `None` if the connection breaks first. `here` is the greatest time
    /// that the clock of this node has shown. With a counter of `frames`, the message is part of a batch.
    pub async fn call(&self, message: &[u8], here: Timestamp, frames: Option<&Counter>) -> Option<Bytes> {
        let (answer, answered) = oneshot::channel();
        let id = self.next.fetch_add(1, Ordering::Relaxed);
        {
            let mut waiting = self.waiting.lock();
            if waiting.closed {
                return None;
            }
            waiting.calls.insert(id, Pending { answer, here, fragments: Vec::new() });
        }
        let _call = Call { conn: self, id };
        match frames {
            Some(frames) => frames.add(u64::from(self.outbox.push_batched(Kind::Call, id, message))),
            None => self.outbox.push_message(Kind::Call, id, message),
        }
        answered.await.ok()
    }

    /// Adds a message without an answer to the batch.
    pub fn post(&self, message: &[u8], frames: &Counter) {
        frames.add(u64::from(self.outbox.push_batched(Kind::Post, 0, message)));
    }

    /// See [`ObservedClocks::since`].
    pub fn shown_since(&self, here: Timestamp) -> Option<Timestamp> {
        self.waiting.lock().observed_clocks.since(here)
    }

    fn answer(&self, id: u64, body: Bytes, clock: Timestamp) {
        let pending = {
            let mut waiting = self.waiting.lock();
            let pending = waiting.calls.remove(&id);
            if let Some(pending) = &pending {
                waiting.observed_clocks.learn(pending.here, clock);
            }
            pending
        };
        if let Some(pending) = pending {
            // Fails if the caller has just stopped waiting.
            let _gone = pending.answer.send(packet::reassemble(pending.fragments, body));
        }
    }

    fn close(&self) {
        let calls = {
            let mut waiting = self.waiting.lock();
            waiting.closed = true;
            std::mem::take(&mut waiting.calls)
        };
        drop(calls);
        self.bulk.close();
    }
}

impl Link {
    pub fn new(node: NodeId) -> Link {
        let (conn, condition) = Default::default();
        Link { node, conn, down_since: Mutex::new(Instant::now()), condition }
    }

    /// The condition of the other node, while there is a connection of any kind.
    pub fn condition(&self) -> Option<Condition> {
        let reported = self.condition.lock();
        reported.is_connected.then_some(reported.last)
    }

    /// Lets calls use an open connection, unless one of the two nodes has withdrawn (SN6).
    fn offer(&self, shared: &Shared, conn: Option<&Arc<Conn>>) {
        let has_withdrawn = self.condition.lock().last.is_withdrawn && !planted::on(Bug::WithdrawnNodeIsLive);
        let usable = conn.filter(|conn| !conn.for_pings && !has_withdrawn);
        if usable.is_some() == self.conn.read().is_some() {
            return;
        }
        *self.down_since.lock() = Instant::now();
        *self.conn.write() = usable.cloned();
        shared.links.send_replace(());
    }

    /// The connection, if it is open and may carry calls.
    pub fn conn(&self) -> Option<Arc<Conn>> {
        self.conn.read().clone()
    }

    pub fn down_for(&self) -> Duration {
        self.down_since.lock().elapsed()
    }

    /// Connects, and reconnects whenever the connection breaks. Returns when the node is not listed any more.
    pub async fn run(self: Arc<Self>, shared: Arc<Shared>) {
        let mut logged = None;
        while shared.directory.get(self.node).is_some() {
            let connected = match self.connect(&shared).await {
                // Outside of the time limit of a connection, because it may wait for a slow disk.
                Ok((stream, conn, latest, remembered)) => shared
                    .greeted_by(self.node, remembered)
                    .await
                    .map(|()| (stream, conn, latest))
                    .map_err(io::Error::other),
                Err(why) => Err(why),
            };
            let why = match connected {
                Ok((stream, conn, latest)) => {
                    logged = None;
                    shared.silent.lock().remove(&self.node);
                    tracing::info!(node = %self.node, version = %conn.version, "connected");
                    let why = self.serve(&shared, stream, conn, &latest).await;
                    tracing::info!(node = %self.node, %why, "disconnected");
                    why
                }
                Err(why) => {
                    if self.down_for() > SILENT_FOR_LONG {
                        shared.silent.lock().insert(self.node);
                    }
                    why
                }
            };
            // Repeated failures for the same reason are logged once.
            let refused = why.kind() == io::ErrorKind::PermissionDenied;
            let why = why.to_string();
            if refused && why == crate::network::removal(shared.me.node) {
                shared.removed.send_replace(true);
            }
            if logged.as_ref() != Some(&why) {
                if refused {
                    tracing::warn!(node = %self.node, %why, "the connection was refused");
                } else {
                    tracing::debug!(node = %self.node, %why, "cannot connect");
                }
                logged = Some(why);
            }
            tokio::time::sleep(shared.timing.dial_every).await;
        }
    }

    /// Opens a connection at the advertised address, or at the route of the node.
    async fn connect(&self, shared: &Arc<Shared>) -> io::Result<Opened> {
        let entry =
            shared.directory.get(self.node).ok_or_else(|| malformed("the node's address is unknown"))?;
        let mut routes = shared.routes.watch();
        let known = routes.borrow_and_update().get(&self.node).copied();
        let route = known.filter(|route| route.process >= entry.process).map(|route| route.addr.to_string());
        let (name, route) = (entry.addr.as_str(), route.as_deref());
        // TCP, TLS and the greeting take one round trip each.
        let deadline =
            Instant::now() + shared.timing.silent_max + shared.env.topology().round_trip(self.node) * 3;
        let (addr, stream) = tokio::select! {
            biased;
            dialed = timeout_at(deadline, dial(shared, name, route)) => dialed??,
            // An old address may not answer at all. Do not wait for its timeout.
            _ = routes.wait_for(|routes| routes.get(&self.node).copied() != known) => {
                return Err(io::Error::other("the node has a new IP address"));
            }
        };
        // Not cancelled by a new route: a node with an older binary reports the earlier runs only in its first answer.
        let opened = self.greet(shared, addr, stream, deadline).await;
        let Some(route) = route.filter(|_| opened.is_err()) else { return opened };
        // Another node may have got the old address.
        let other = if addr == name { route } else { name };
        let deadline = Instant::now() + shared.timing.silent_max;
        match timeout_at(deadline, shared.env.net().connect(other)).await {
            Ok(Ok(stream)) => self.greet(shared, other, stream, deadline).await.or(opened),
            _ => opened,
        }
    }

    async fn greet(
        &self,
        shared: &Shared,
        addr: &str,
        mut stream: Stream,
        deadline: Instant,
    ) -> io::Result<Opened> {
        let greeting = async {
            let asked = shared.clock.physical();
            stream.write_all(&PREFACE).await?;
            let ours = shared.greeting();
            stream.write_all(&ours.to_packet(0)).await?;
            stream.flush().await?;
            let (remembered, frames) = packet::read(&mut stream).await?;
            let greeting = Greeting::from_frames(&frames)?;
            let (hello, there) = (&greeting.hello, greeting.versions);
            // The sample counts for the node that answers. It may not be the node that is expected at this address.
            if hello.cluster == shared.cluster {
                shared.compare_clocks(hello.me.node, asked, hello.physical);
            }
            let (NodeEntry { node, process, .. }, version) =
                shared.check_greeting(greeting).map_err(io::Error::other)?;
            if node != self.node {
                return Err(io::Error::other(format!("node {} answers at {}", node.0, addr)));
            }
            Ok((
                stream,
                Conn { for_pings: ours.for_pings, ..Conn::new(version, there, process) },
                shared.last_clocks.connected(node, process).0,
                remembered.wall,
            ))
        };
        timeout_at(deadline, greeting).await?
    }

    /// Sends calls and receives answers until the connection breaks. Returns the reason.
    async fn serve(
        self: &Arc<Self>,
        shared: &Arc<Shared>,
        stream: Stream,
        conn: Conn,
        latest: &AtomicU64,
    ) -> io::Error {
        let conn = Arc::new(conn);
        self.condition.lock().is_connected = true;
        self.offer(shared, Some(&conn));
        let (from, to) = tokio::io::split(stream);
        let last_received = Mutex::new(Instant::now());
        // On a task of its own, so that compression does not hold up this connection. It is aborted with the set.
        let mut bulk = tokio::task::JoinSet::new();
        let (link, network, main) = (self.clone(), shared.clone(), conn.clone());
        bulk.spawn(async move { link.run_bulk(&network, &main).await });
        let serving = async {
            tokio::select! {
                broken = self.receive(shared, &conn, from, &last_received, latest) => broken,
                broken = send(shared, &conn.outbox, to) => broken,
                broken = self.watch(shared, &conn, &last_received) => broken,
                broken = shared.withdrawal_changed(conn.for_pings) => broken,
            }
        };
        let broken = shared.while_supported(conn.version, serving).await;
        self.condition.lock().is_connected = false;
        self.offer(shared, None);
        // First, so that it opens no connection afterwards.
        bulk.shutdown().await;
        conn.close();
        broken.err().unwrap_or_else(|| io::ErrorKind::ConnectionAborted.into())
    }

    async fn receive(
        &self,
        shared: &Shared,
        conn: &Arc<Conn>,
        from: ReadHalf<Stream>,
        last_received: &Mutex<Instant>,
        latest: &AtomicU64,
    ) -> io::Result<()> {
        let mut from = BufReader::new(from);
        let mut is_first = !conn.is_bulk && !conn.for_pings;
        loop {
            let (clock, frames) = shared.receive(&mut from, latest, conn.for_pings).await?;
            if std::mem::take(&mut is_first) {
                shared.connections.fetch_add(1, Ordering::SeqCst);
            }
            *last_received.lock() = Instant::now();
            for frame in frames {
                match frame.kind {
                    Kind::Answer => conn.answer(frame.id, frame.body, clock),
                    Kind::Batch => {
                        for answer in packet::split_frames(frame.body)? {
                            if answer.kind != Kind::Answer {
                                return Err(malformed("a frame of unexpected kind in a batch"));
                            }
                            conn.answer(answer.id, answer.body, clock);
                        }
                    }
                    Kind::Fragment => {
                        conn.outbox.push(Kind::FragmentAck, frame.id, &[]);
                        if let Some(pending) = conn.waiting.lock().calls.get_mut(&frame.id) {
                            pending.fragments.extend_from_slice(&frame.body);
                        }
                    }
                    Kind::LastFragment => {
                        conn.outbox.push(Kind::FragmentAck, frame.id, &[]);
                        conn.answer(frame.id, frame.body, clock);
                    }
                    Kind::FragmentAck => conn.outbox.acknowledged(),
                    Kind::Pong if conn.is_bulk => {}
                    // The id is the time of this clock when the ping was sent.
                    Kind::Pong => {
                        let round_trip =
                            Duration::from_nanos(shared.clock.physical().saturating_sub(frame.id));
                        conn.round_trips.lock().record(round_trip);
                        shared.env.topology().set_round_trip(self.node, conn.round_trips.lock().shortest());
                        let (condition, physical) = Condition::from_pong(&frame.body)?;
                        shared.compare_clocks(self.node, frame.id, physical);
                        self.condition.lock().last = condition;
                        self.offer(shared, Some(conn));
                    }
                    Kind::NodeDirectory => shared.learn(decode(&frame.body).map_err(io::Error::other)?),
                    Kind::Versions => {
                        *conn.there.lock() = decode(&frame.body).map_err(io::Error::other)?;
                        shared.links.send_replace(());
                    }
                    Kind::Callers => {
                        let callers: Callers = decode(&frame.body).map_err(io::Error::other)?;
                        *conn.callers.lock() = callers.keys().copied().collect();
                        shared
                            .routes
                            .learn(callers.into_iter().filter_map(|(node, route)| Some((node, route?))));
                    }
                    _ => return Err(malformed("a frame of unexpected kind")),
                }
            }
        }
    }

    /// Sends pings and new addresses. Returns when the other node has been silent for too long, or is not listed any more.
    async fn watch(&self, shared: &Shared, conn: &Conn, last_received: &Mutex<Instant>) -> io::Result<()> {
        let mut changes = shared.directory.watch();
        let mut body = ASK_FOR_CALLERS;
        loop {
            if last_received.lock().elapsed() > shared.timing.silent_max {
                return Err(io::ErrorKind::TimedOut.into());
            }
            if shared.directory.get(self.node).is_none() {
                return Err(io::Error::other("the node was removed"));
            }
            conn.outbox.push(Kind::Ping, shared.clock.physical(), std::mem::take(&mut body));
            let next = tokio::time::sleep(shared.timing.ping_every);
            tokio::pin!(next);
            loop {
                tokio::select! {
                    biased;
                    () = &mut next => break,
                    // `shared` owns the sender, so this never fails.
                    _ = changes.changed() => conn.outbox.push(Kind::NodeDirectory, 0, &encode(&shared.directory.all())),
                }
            }
        }
    }
}

/// The first connection to the name or to the route, with its address.
async fn dial<'a>(shared: &Shared, name: &'a str, route: Option<&'a str>) -> io::Result<(&'a str, Stream)> {
    let by_name = async { Ok((name, shared.env.net().connect(name).await?)) };
    let by_route = async {
        let route = route?;
        tokio::time::sleep(NAME_FIRST).await;
        Some((route, shared.env.net().connect(route).await.ok()?))
    };
    tokio::pin!(by_name, by_route);
    tokio::select! {
        biased;
        dialed = &mut by_name => match dialed {
            Ok(dialed) => Ok(dialed),
            Err(why) => by_route.await.ok_or(why),
        },
        dialed = &mut by_route => match dialed {
            Some(dialed) => Ok(dialed),
            None => by_name.await,
        },
    }
}

/// Sends the frames of the outbox, in packets.
pub(crate) async fn send(shared: &Shared, outbox: &Outbox, mut to: WriteHalf<Stream>) -> io::Result<()> {
    loop {
        let mut packet = outbox.take().await;
        if outbox.is_compressed() {
            shared.traffic.bulk_bytes.add(packet.len() as u64);
            packet = packet::compress(packet);
        }
        // A node whose disk hangs cannot issue a new timestamp, but must still be able to send.
        packet::seal(&mut packet, shared.clock.now().unwrap_or_else(|_| shared.clock.last()));
        shared.traffic.sent_bytes.add(packet.len() as u64);
        to.write_all(&packet).await?;
        to.flush().await?;
    }
}
