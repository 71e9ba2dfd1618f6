//! [`Notifications`]: carries the notifications of committed transactions (NOTIFY) to the other nodes.
//!
//! Each other node has a queue here, and a task that sends it. While the sending node runs:
//! - NT1: a node gets each notification once and in order. The sender repeats a message until it is accepted, and the
//!   receiver skips the numbers that it knows.
//! - NT2: a node whose listeners have too many unread notifications refuses more. They stay in the sender's queue, and
//!   when that is full, transactions that notify fail before they commit ([`exec::notify`]).
//! - NT3: a node that does not answer must not stop the others, so its queue is given up when room gets scarce. The
//!   node is told when it is back, and ends its sessions that listen. So no session goes on after a gap.
//!
//! And when it does not:
//! - NT4: a node commits a notification only while a stored record says that others may lack some (module `backlog`).
//!   If it restarts or falls silent then, they end their sessions that listen (module `senders`).

mod backlog;
mod senders;

use std::collections::{BTreeSet, VecDeque};
use std::sync::{Arc, Weak};
use std::time::Duration;

use base::map::{HashMap, HashSet};
use base::{NodeId, ProcessId};
use exec::notify::{CommitGuard, Outgoing, queued_bytes};
use parking_lot::Mutex;
use proto::{BoxFuture, Notification};
use serde::{Deserialize, Serialize};
use tokio::time::Instant;
use txn::Coordinator;

use self::backlog::Backlog;
use self::senders::Senders;
use super::Peers;
use super::calls::Call;
use crate::planted::{self, Bug};

/// The pause before a message is sent again.
const PAUSE: Duration = Duration::from_millis(200);
/// The queue of a node is given up if the node has been silent for this long, and ...
const GIVE_UP_AFTER: Duration = Duration::from_secs(5);
/// ... this share of the room for outgoing notifications is used.
const GIVE_UP_USAGE: f64 = 0.5;
/// How long a node that stops waits until its queues are sent, and how often it looks.
const FLUSH_WAIT_MAX: Duration = Duration::from_secs(5);
const FLUSH_PAUSE: Duration = Duration::from_millis(10);
/// After this long without a notification, the node stores who still lacks some. The next one costs another commit.
const SETTLE_AFTER: Duration = Duration::from_secs(10);
const SETTLE_PAUSE: Duration = Duration::from_secs(1);

base::threshold! {
    /// A message to another node takes more notifications until it has this size.
    MESSAGE_BYTES: u64 = 1 << 20, Bytes "notify.message_bytes", drawn 1..=(1 << 10);
}

/// Notifications to and from other nodes.
pub struct Notifications {
    peers: Peers,
    /// No session of this node is older.
    started: Instant,
    queues: Mutex<HashMap<NodeId, Queue>>,
    /// When the last transaction was queued.
    last_sent: Mutex<Option<Instant>>,
    received: Mutex<Received>,
    backlog: Backlog,
}

/// Consecutive notifications from one run of a node's process.
#[derive(Serialize, Deserialize)]
pub struct Notices {
    from: NodeId,
    process: ProcessId,
    /// The number of the first one.
    first: u64,
    notifications: Vec<Notification>,
}

/// How long ago notifications were committed. Those from before the start of the receiver concern none of its sessions.
#[derive(Clone, Copy, Serialize, Deserialize)]
pub struct Ages {
    /// Of the last one in the message.
    newest: Duration,
    /// Of the last one that the sender has given up since the receiver has last accepted a message (NT3).
    given_up: Option<Duration>,
}

impl Notifications {
    /// Without any notifications.
    pub fn new(peers: Peers) -> Notifications {
        Notifications {
            backlog: Backlog::new(peers.me().node, peers.me().process),
            peers,
            started: Instant::now(),
            queues: Mutex::default(),
            last_sent: Mutex::default(),
            received: Mutex::default(),
        }
    }

    /// The background work for NT4. Call it before the first session. It never ends.
    pub fn run(self: Arc<Self>, sql: Arc<exec::Node>) -> BoxFuture<'static, ()> {
        let senders = Senders::new(self.peers.clone(), sql.clone());
        Box::pin(async move {
            let settling = async {
                loop {
                    tokio::time::sleep(SETTLE_PAUSE).await;
                    self.settle(&sql.coordinator, SETTLE_AFTER).await;
                }
            };
            futures::future::join(senders.watch(), settling).await;
        })
    }

    /// See [`exec::Gateways::prepare_to_notify`].
    ///
    /// # Errors
    /// If the record cannot be stored.
    pub async fn prepare(&self, coordinator: &Arc<Coordinator>) -> txn::Result<CommitGuard> {
        self.backlog.open(coordinator).await
    }

    /// Queues the notifications of a transaction for all other nodes.
    pub fn send(self: &Arc<Self>, outgoing: Outgoing) {
        let outgoing = Arc::new(outgoing);
        let nodes = self.peers.members();
        let mut queues = self.queues.lock();
        // A node that was taken for lost can return, and must then learn of the gap (NT3).
        for (_, queue) in queues.iter_mut().filter(|(node, _)| !nodes.contains(*node)) {
            queue.transactions.push_back((Instant::now(), outgoing.clone()));
            if !queue.has_task {
                queue.give_up();
            }
        }
        // A node without a queue was not listed during the earlier transactions. If it is new, it ignores that gap.
        let given_up = self.last_sent.lock().replace(Instant::now());
        let new_queue = || Queue { first: u64::from(given_up.is_some()), given_up, ..Queue::default() };
        for node in nodes.into_iter().filter(|node| *node != self.peers.me().node) {
            if queues.entry(node).or_insert_with(new_queue).push(outgoing.clone()) {
                tokio::spawn(deliver(Arc::downgrade(self), node));
            }
        }
    }

    /// Passes a message of another node to the sessions of this one. Returns false if they have no room for it (NT2).
    pub fn receive(&self, sql: &exec::Node, notices: &Notices, ages: Ages) -> bool {
        let uptime = self.started.elapsed();
        // Locked throughout: a repeated message must not overtake the first one.
        let mut received = self.received.lock();
        if received.skip_to(notices)
            && ages.given_up.is_some_and(|age| !received.is_before_start(notices.from, age, uptime))
        {
            let sessions = sql.end_listeners();
            tracing::warn!(from = %notices.from, sessions, "ended the sessions that listen: they have missed notifications");
        }
        let is_old = received.is_before_start(notices.from, ages.newest, uptime);
        received.accept(notices, |new| is_old || sql.notify_here(new))
    }

    /// For a node that stops: waits until the nodes that can be reached have all notifications, and stores which ones do
    /// not. The others keep their listeners.
    pub async fn flush(&self, coordinator: &Arc<Coordinator>) {
        let began = Instant::now();
        let is_sending = |node: &NodeId| self.queues.lock().get(node).is_some_and(|queue| queue.has_task);
        while self.peers.live().iter().any(is_sending) {
            if began.elapsed() > FLUSH_WAIT_MAX {
                tracing::warn!("the node stops before the other nodes have accepted all its notifications");
                break;
            }
            tokio::time::sleep(FLUSH_PAUSE).await;
        }
        let _ = tokio::time::timeout(FLUSH_WAIT_MAX, self.settle(coordinator, Duration::ZERO)).await;
    }

    async fn settle(&self, coordinator: &Arc<Coordinator>, quiet_for: Duration) {
        if let Err(error) = self.backlog.settle(coordinator, quiet_for, || self.nodes_behind()).await {
            tracing::debug!(%error, "cannot store which nodes lack notifications");
        }
    }

    fn nodes_behind(&self) -> BTreeSet<NodeId> {
        let queues = self.queues.lock();
        queues.iter().filter(|(_, queue)| queue.has_news()).map(|(node, _)| *node).collect()
    }

    fn with_queue<T>(&self, to: NodeId, use_queue: impl FnOnce(&mut Queue) -> T) -> T {
        use_queue(self.queues.lock().entry(to).or_default())
    }
}

/// Sends the queue of a node, until it is empty or this node has stopped.
async fn deliver(all: Weak<Notifications>, to: NodeId) {
    let mut answered_at = Instant::now();
    let mut bytes_max = MESSAGE_BYTES.get();
    while let Some(all) = all.upgrade() {
        let Some((first, notifications, ages)) = all.with_queue(to, |queue| queue.next(bytes_max)) else {
            return;
        };
        let peers = &all.peers;
        let count = notifications.len();
        let notices = Notices { from: peers.me().node, process: peers.me().process, first, notifications };
        // Without a time limit: the answer comes at once, unless the link is slow or breaks.
        let answer = peers.call_around(to, &Call::offer_notifications(notices, ages)).await;
        if planted::on(Bug::NotifyIgnoresAnswer) {
            drop(all);
            tokio::time::sleep(PAUSE).await;
            continue;
        }
        if answer.is_ok() {
            answered_at = Instant::now();
        }
        if answer == Ok(true) || planted::on(Bug::NotifyOnce) {
            all.with_queue(to, |queue| queue.accepted(count));
            bytes_max = MESSAGE_BYTES.get();
            continue;
        }
        let has_left = !peers.members().contains(&to);
        let lost = all.with_queue(to, |queue| {
            let is_in_the_way = answered_at.elapsed() > GIVE_UP_AFTER && queue.usage() > GIVE_UP_USAGE;
            queue.has_task = !has_left;
            if has_left || is_in_the_way { queue.give_up() } else { 0 }
        });
        if has_left {
            return;
        }
        if lost > 0 {
            tracing::warn!(%to, lost, "a node does not answer; its sessions have missed notifications");
        }
        // One notification is enough to find out whether the node accepts them again.
        bytes_max = 1;
        drop(all);
        tokio::time::sleep(PAUSE).await;
    }
}

/// The notifications that one node has not accepted yet.
#[derive(Default)]
struct Queue {
    /// With the times of their commits. The queues of all nodes share them.
    transactions: VecDeque<(Instant, Arc<Outgoing>)>,
    /// How many notifications of the first transaction the node has accepted.
    done: usize,
    /// The number of the next notification.
    first: u64,
    /// See [`Ages::given_up`].
    given_up: Option<Instant>,
    has_task: bool,
}

impl Queue {
    /// Returns true if the caller must start a task that sends the queue.
    fn push(&mut self, outgoing: Arc<Outgoing>) -> bool {
        self.transactions.push_back((Instant::now(), outgoing));
        !std::mem::replace(&mut self.has_task, true)
    }

    /// Whether the node lacks notifications, or does not know of a gap.
    fn has_news(&self) -> bool {
        !self.transactions.is_empty() || self.given_up.is_some()
    }

    /// The next message, with the number of its first notification. After `None` the task must end.
    fn next(&mut self, bytes_max: u64) -> Option<(u64, Vec<Notification>, Ages)> {
        self.has_task = self.has_news();
        let mut ages = Ages { newest: Duration::ZERO, given_up: self.given_up.map(|at| at.elapsed()) };
        let mut notifications = Vec::new();
        let mut bytes = 0;
        let mut done = self.done;
        'message: for (committed_at, outgoing) in &self.transactions {
            ages.newest = committed_at.elapsed();
            for notification in &outgoing.notifications()[std::mem::take(&mut done)..] {
                notifications.push(notification.clone());
                bytes += queued_bytes(notification);
                if bytes >= bytes_max {
                    break 'message;
                }
            }
        }
        self.has_task.then_some((self.first, notifications, ages))
    }

    /// The node has accepted a message with this many notifications.
    fn accepted(&mut self, count: usize) {
        self.given_up = None;
        self.first += count as u64;
        self.done += count;
        while let Some((_, outgoing)) = self.transactions.front()
            && outgoing.notifications().len() <= self.done
        {
            self.done -= outgoing.notifications().len();
            self.transactions.pop_front();
        }
    }

    /// See [`Outgoing::usage`].
    fn usage(&self) -> f64 {
        self.transactions.front().map_or(0.0, |(_, outgoing)| outgoing.usage())
    }

    /// Empties the queue (NT3). Returns the number of its notifications.
    fn give_up(&mut self) -> usize {
        let transactions = std::mem::take(&mut self.transactions);
        let all: usize = transactions.iter().map(|(_, outgoing)| outgoing.notifications().len()).sum();
        let lost = all - std::mem::take(&mut self.done);
        self.first += lost as u64;
        self.given_up = transactions.back().map(|(at, _)| *at).or(self.given_up);
        lost
    }
}

/// What has come from the other nodes.
#[derive(Default)]
struct Received {
    /// For each node, its latest known run and the number of the next notification from it.
    positions: HashMap<NodeId, (ProcessId, u64)>,
    /// The nodes of which the sessions may have got a notification.
    heard: HashSet<NodeId>,
}

impl Received {
    /// Whether a message may be left out because of its [`Ages`]. An age lacks the time in transit, so a delayed message
    /// can pass although the next one looks too old. Leaving that one out would make a gap (NT1).
    fn is_before_start(&mut self, from: NodeId, age: Duration, uptime: Duration) -> bool {
        if age <= uptime {
            self.heard.insert(from);
        }
        !self.heard.contains(&from)
    }

    /// Expects nothing before this message any more. Returns whether that leaves a gap.
    fn skip_to(&mut self, notices: &Notices) -> bool {
        let position = self.positions.entry(notices.from).or_insert((notices.process, 0));
        let is_ahead = (notices.process, notices.first) > *position;
        if is_ahead {
            *position = (notices.process, notices.first);
        }
        is_ahead && notices.first > 0
    }

    /// After [`Received::skip_to`]: offers the new notifications of the message to `take`, and returns its answer.
    fn accept(&mut self, notices: &Notices, take: impl FnOnce(&[Notification]) -> bool) -> bool {
        let position = self.positions.get_mut(&notices.from).filter(|(run, _)| *run == notices.process);
        let Some((_, next)) = position else { return true };
        let known = usize::try_from(next.saturating_sub(notices.first)).unwrap_or(usize::MAX);
        let new = notices.notifications.get(known..).unwrap_or_default();
        let is_taken = take(if planted::on(Bug::NotifyTwice) { &notices.notifications[..] } else { new });
        if is_taken {
            *next = next.saturating_add(new.len() as u64);
        }
        is_taken
    }
}

#[cfg(test)]
mod tests {
    use base::memory::Account;

    use super::*;

    /// One for each character.
    fn notifications(payloads: &str) -> Vec<Notification> {
        let notification = |payload: char| Notification {
            pid: 1,
            database: 5,
            channel: "c".to_owned(),
            payload: payload.to_string(),
        };
        payloads.chars().map(notification).collect()
    }

    fn notices(process: u64, first: u64, payloads: &str) -> Notices {
        Notices {
            from: NodeId(1),
            process: ProcessId(process),
            first,
            notifications: notifications(payloads),
        }
    }

    #[test]
    fn nt1_notifications_are_sent_in_order_until_they_are_acknowledged() {
        let room = Account::root("test", 1 << 20);
        let outgoing = |payloads: &str| Arc::new(Outgoing::new(notifications(payloads), &room).unwrap());
        let next = |queue: &mut Queue, bytes_max: u64| {
            queue.next(bytes_max).map(|(first, sent, ages)| (first, sent, ages.given_up.is_some()))
        };
        let mut queue = Queue::default();
        assert!(queue.push(outgoing("a")));
        assert!(!queue.push(outgoing("b")), "a task is already delivering");
        assert_eq!(next(&mut queue, MESSAGE_BYTES.get()), Some((0, notifications("ab"), false)));
        // The answer is lost, and another notification is queued.
        queue.push(outgoing("c"));
        assert_eq!(next(&mut queue, MESSAGE_BYTES.get()), Some((0, notifications("abc"), false)));
        queue.accepted(3);
        assert_eq!(next(&mut queue, MESSAGE_BYTES.get()), None);
        assert!(queue.push(outgoing("def")));
        assert_eq!(next(&mut queue, 1), Some((3, notifications("d"), false)));
        queue.accepted(1);
        assert_eq!(next(&mut queue, MESSAGE_BYTES.get()), Some((4, notifications("ef"), false)));
        // NT3: the node is told of the gap, even if no notification follows.
        assert_eq!(queue.give_up(), 2);
        assert_eq!(room.used(), 0);
        assert_eq!(next(&mut queue, MESSAGE_BYTES.get()), Some((6, Vec::new(), true)));
        queue.accepted(0);
        assert_eq!(next(&mut queue, MESSAGE_BYTES.get()), None);
    }

    #[test]
    fn nt1_repeated_or_late_notifications_are_received_once() {
        let mut received = Received::default();
        // Returns the payloads that are offered, after "!" if there is a gap.
        let mut receive = |notices: Notices, has_room: bool| {
            let mut seen = String::from(if received.skip_to(&notices) { "!" } else { "" });
            let is_accepted = received.accept(&notices, |new| {
                seen.extend(new.iter().map(|notification| notification.payload.as_str()));
                has_room
            });
            assert_eq!(is_accepted, has_room);
            seen
        };
        assert_eq!(receive(notices(1, 0, "ab"), true), "ab");
        assert_eq!(receive(notices(1, 0, "abc"), true), "c");
        assert_eq!(receive(notices(1, 1, "b"), true), "");
        // Some were given up. The next one is refused at first (NT2). Then the sender restarts.
        assert_eq!(receive(notices(1, 7, "d"), false), "!d");
        assert_eq!(receive(notices(1, 7, "d"), true), "d");
        assert_eq!(receive(notices(2, 0, "e"), true), "e");
        assert_eq!(receive(notices(1, 8, "f"), true), "");
    }

    #[test]
    fn ages_keep_their_bytes() {
        let ages = Ages { newest: Duration::new(3, 4), given_up: Some(Duration::new(5, 6)) };
        assert_eq!(proto::wire::message::encode(&ages), [3, 4, 1, 5, 6]);
    }
}
