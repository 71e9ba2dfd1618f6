//! The simulated network: connections with latency, and paths between hosts that can fail.
//!
//! It behaves like TCP: data arrives in order or not at all. While a path is blocked, data waits, as if it were sent
//! again and again. When the path is open again, the data arrives with a delay, or the connection is reset. If a
//! process is killed, its kernel closes its connections. If a machine loses power, its connections stay open for the
//! other side until the machine is back and answers with a reset.

mod connection;

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use base::env::{Listener, Net, Rng, Stream};
use futures::future::{BoxFuture, poll_fn};
use parking_lot::Mutex;

use crate::time;
pub use connection::Socket;
use connection::{Connection, Segment};

/// The index of a host.
pub type Host = usize;

/// The path from one host to another.
#[derive(Clone, Default)]
pub struct Path {
    /// Since when it is blocked.
    blocked: Option<Duration>,
    /// The percentage of packets that are lost and sent again.
    pub lossy: u64,
    /// Additional latency.
    pub slow: Duration,
    /// The latency that comes from the distance between the hosts.
    pub distance: Duration,
    /// The same for the regions of the hosts. It lasts for the whole run, and the greater of both counts.
    pub between_regions: Duration,
    /// What a firewall does to the connections that are opened along this path.
    filter: Option<Filter>,
}

/// What a firewall does to a connection, whether it is new or open.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Filter {
    /// No packet arrives, in either direction.
    Drop,
    /// The connection is reset.
    Reject,
}

/// The hosts, paths and connections. All clones share one network.
#[derive(Clone)]
pub struct Network(Arc<Mutex<State>>);

struct State {
    names: Vec<&'static str>,
    rng: Rng,
    latency_max: Duration,
    /// Indexed by sender, then receiver.
    paths: Vec<Vec<Path>>,
    /// Hosts without power.
    off: Vec<bool>,
    ports: BTreeMap<(Host, u16), Port>,
    connections: BTreeMap<u64, Connection>,
    next: u64,
}

#[derive(Default)]
struct Port {
    /// Connections that wait to be accepted, each with the name of its client host.
    waiting: Vec<(Socket, String)>,
    waker: Option<Waker>,
}

impl Network {
    /// A network of hosts with these names. Without faults, no packet takes longer than `latency_max`.
    pub fn new(names: Vec<&'static str>, latency_max: Duration, rng: Rng) -> Network {
        let hosts = names.len();
        Network(Arc::new(Mutex::new(State {
            names,
            rng,
            latency_max,
            paths: vec![vec![Path::default(); hosts]; hosts],
            off: vec![false; hosts],
            ports: BTreeMap::new(),
            connections: BTreeMap::new(),
            next: 0,
        })))
    }

    /// Changes a path.
    pub fn change(&self, from: Host, to: Host, change: impl FnOnce(&mut Path)) {
        change(&mut self.0.lock().paths[from][to]);
    }

    /// Blocks a path.
    pub fn block(&self, from: Host, to: Host) {
        self.change(from, to, |path| path.blocked = path.blocked.or(Some(time::now())));
    }

    /// Whether a path is blocked.
    pub fn is_blocked(&self, from: Host, to: Host) -> bool {
        self.0.lock().paths[from][to].blocked.is_some()
    }

    /// Unblocks a path. All waiting data arrives at once, in order.
    pub fn release(&self, from: Host, to: Host) {
        self.change(from, to, |path| path.blocked = None);
    }

    /// Unblocks a path as after a real failure. TCP has increased its retransmission timeout, so data arrives with a
    /// delay of up to the length of the failure. Some connections are reset, as by a firewall that has forgotten them.
    pub fn mend(&self, from: Host, to: Host) {
        let state = &mut *self.0.lock();
        let Some(since) = state.paths[from][to].blocked.take() else { return };
        let late_max = (time::now() - since).min(Duration::from_secs(1)).as_millis() as u64;
        for connection in state.connections.values_mut() {
            let Some(side) = connection.side_of(from).filter(|side| connection.hosts[1 - side] == to) else {
                continue;
            };
            if state.rng.below(4) == 0 {
                connection.reset();
            } else {
                connection.delay(side, time::now() + Duration::from_millis(state.rng.below(late_max + 1)));
            }
        }
    }

    /// Sets or removes a firewall for the connections that one host opens to another.
    pub fn set_filter(&self, from: Host, to: Host, filter: Option<Filter>) {
        self.change(from, to, |path| path.filter = filter);
        if filter == Some(Filter::Reject) {
            self.reset(from, to);
        }
    }

    /// Resets the connections that one host has opened to another. Their data in flight is lost.
    pub fn reset(&self, from: Host, to: Host) {
        let state = &mut *self.0.lock();
        let open = state.connections.values_mut().filter(|connection| connection.hosts == [from, to]);
        open.for_each(Connection::reset);
    }

    /// Turns a host off or on.
    pub fn set_off(&self, host: Host, off: bool) {
        self.0.lock().off[host] = off;
    }

    /// Delivers the data that is due.
    pub fn tick(&self) {
        let (mut wakers, mut accepted) = (Vec::new(), Vec::new());
        {
            let State { paths, off, connections, ports, names, rng, latency_max, .. } = &mut *self.0.lock();
            let now = time::now();
            for (id, connection) in connections.iter_mut() {
                let filter = paths[connection.hosts[0]][connection.hosts[1]].filter;
                if filter == Some(Filter::Drop) {
                    continue;
                }
                for side in 0..2 {
                    let (from, to) = (connection.hosts[side], connection.hosts[1 - side]);
                    // While the receiver is off, the sender keeps trying.
                    if !connection.is_due(side, now) || paths[from][to].blocked.is_some() || off[to] {
                        continue;
                    }
                    let back = latency(&paths[to][from], *latency_max, rng);
                    while let Some(port) = connection.deliver(side, now, back, &mut wakers) {
                        let answer = match ports.get_mut(&(to, port)).filter(|_| filter.is_none()) {
                            Some(open) => {
                                connection.gone[1] = false;
                                accepted.push((*id, (to, port), names[from].to_owned()));
                                wakers.extend(open.waker.take());
                                Segment::Accepted
                            }
                            None => Segment::Reset,
                        };
                        connection.push(1, now + back, answer);
                    }
                }
            }
            connections.retain(|_, connection| !connection.is_over());
            for (connection, port, from) in accepted {
                let socket = Socket::new(self.clone(), connection, 1);
                // The port exists: it was found above, under the same lock.
                if let Some(port) = ports.get_mut(&port) {
                    port.waiting.push((socket, from));
                }
            }
        }
        wakers.into_iter().for_each(Waker::wake);
    }

    /// Connects from this host to `name:port`.
    ///
    /// # Errors
    /// If the port is closed or the host is unknown.
    pub async fn connect(&self, from: Host, to: &str) -> io::Result<Socket> {
        let (name, port) = to.rsplit_once(':').ok_or(io::ErrorKind::InvalidInput)?;
        let port = port.parse().map_err(|_| io::ErrorKind::InvalidInput)?;
        let socket = {
            let state = &mut *self.0.lock();
            let to = state.names.iter().position(|host| *host == name).ok_or(io::ErrorKind::NotFound)?;
            let at = time::now() + latency(&state.paths[from][to], state.latency_max, &state.rng);
            let mut connection = Connection::new([from, to]);
            connection.push(0, at, Segment::Connect(port));
            state.next += 1;
            state.connections.insert(state.next, connection);
            Socket::new(self.clone(), state.next, 0)
        };
        poll_fn(|cx| socket.poll_connected(cx)).await?;
        Ok(socket)
    }
}

/// Draws the latency of a packet. Most packets are fast.
fn latency(path: &Path, max: Duration, rng: &Rng) -> Duration {
    let mut latency = Duration::from_micros(100)
        + path.distance.max(path.between_regions)
        + path.slow
        + max.mul_f64(rng.next_f64().powi(4));
    let mut retransmit_after = Duration::from_millis(200);
    while path.lossy > 0 && rng.below(100) < path.lossy && retransmit_after < Duration::from_secs(3) {
        latency += retransmit_after;
        retransmit_after *= 2;
    }
    latency
}

/// The network interface of the node on one host.
pub struct SimNet {
    /// The whole network.
    pub network: Network,
    /// The node's host.
    pub host: Host,
}

struct Listening {
    network: Network,
    at: (Host, u16),
    addr: String,
}

impl Drop for Listening {
    fn drop(&mut self) {
        // Waiting connections must be dropped after the lock is released.
        let port = self.network.0.lock().ports.remove(&self.at);
        drop(port);
    }
}

impl Listening {
    fn poll_accept(&self, cx: &mut Context<'_>) -> Poll<io::Result<(Stream, String)>> {
        let mut state = self.network.0.lock();
        let port = state.ports.get_mut(&self.at).ok_or(io::ErrorKind::NotConnected)?;
        if port.waiting.is_empty() {
            port.waker = Some(cx.waker().clone());
            return Poll::Pending;
        }
        let (socket, from) = port.waiting.remove(0);
        Poll::Ready(Ok((Box::new(socket), from)))
    }
}

impl Listener for Listening {
    fn accept(&mut self) -> BoxFuture<'_, io::Result<(Stream, String)>> {
        Box::pin(poll_fn(|cx| self.poll_accept(cx)))
    }

    fn addr(&self) -> io::Result<String> {
        Ok(self.addr.clone())
    }
}

impl Net for SimNet {
    fn listen<'a>(&'a self, at: &'a str) -> BoxFuture<'a, io::Result<Box<dyn Listener>>> {
        Box::pin(async move {
            let port = at.rsplit_once(':').and_then(|(_, port)| port.parse::<u16>().ok());
            let port = port.ok_or(io::ErrorKind::InvalidInput)?;
            let mut state = self.network.0.lock();
            if state.ports.contains_key(&(self.host, port)) {
                return Err(io::ErrorKind::AddrInUse.into());
            }
            state.ports.insert((self.host, port), Port::default());
            let addr = format!("{}:{port}", state.names[self.host]);
            let listening = Listening { network: self.network.clone(), at: (self.host, port), addr };
            Ok(Box::new(listening) as Box<dyn Listener>)
        })
    }

    fn connect<'a>(&'a self, to: &'a str) -> BoxFuture<'a, io::Result<Stream>> {
        Box::pin(async move { Ok(Box::new(self.network.connect(self.host, to).await?) as Stream) })
    }
}
