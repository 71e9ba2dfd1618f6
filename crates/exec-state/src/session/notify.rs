//! LISTEN and NOTIFY: the sessions of this node that listen, and the notifications that wait for them.
//!
//! ```text
//!   COMMIT ── Outgoing ──┬─► the mailbox of each listener here ──► its client, between transactions
//!                        └─► the other nodes, and their mailboxes
//! ```
//!
//! No notification is dropped to make room. A node has one budget for outgoing notifications and one for unread ones. If
//! either is used up, a transaction that notifies fails before it commits, as in PostgreSQL. With a single budget, two
//! nodes whose outgoing notifications had filled it would refuse each other's for ever.

use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use base::map::{HashMap, HashSet};
use base::memory::{Account, Reservation};
use datum::error::sqlstate;
use datum::{Error, Result};
use parking_lot::Mutex;
use proto::Notification;
use tokio::sync::Notify;

use crate::basics::seldom_used::SeldomUsed;

/// Each budget is the memory for the statements of the node divided by this, and at least [`BUDGET_BYTES_MIN`].
const BUDGET_DIVISOR: u64 = 8;
const BUDGET_BYTES_MIN: u64 = 16 << 20;
/// The memory of a notification, beside its channel and payload.
const NOTIFICATION_BYTES: u64 = 100;

base::threshold! {
    /// How much of its notifications a session sends at once. The rest stays within the budget until the client has
    /// read that.
    TAKE_BYTES: u64 = 256 << 10, Bytes "notify.take_bytes", drawn 1..=(1 << 10);
}

/// What a notification counts in a budget.
pub fn queued_bytes(notification: &Notification) -> u64 {
    NOTIFICATION_BYTES + (notification.channel.len() + notification.payload.len()) as u64
}

/// A transaction keeps this from before its commit until its notifications are queued for the other nodes.
pub type CommitGuard = Arc<()>;

/// The notifications of one transaction, from before its commit until all nodes have them.
pub struct Outgoing {
    notifications: Vec<Notification>,
    budget: Account,
    _reservation: Reservation,
}

impl Outgoing {
    /// Reserves room for the notifications. Of equal ones, only the first is kept.
    ///
    /// # Errors
    /// 54000 if the budget is used up.
    pub fn new(mut notifications: Vec<Notification>, budget: &Account) -> Result<Outgoing> {
        let is_first: Vec<bool> = {
            let mut seen: HashSet<&Notification> = HashSet::default();
            notifications.iter().map(|notification| seen.insert(notification)).collect()
        };
        let mut is_first = is_first.into_iter();
        notifications.retain(|_| is_first.next() == Some(true));
        notifications.shrink_to_fit();
        let bytes: u64 = notifications.iter().map(queued_bytes).sum();
        let reservation = budget.reserve(bytes).map_err(|_| {
            queue_is_full().detail(format!(
                "The transaction has {bytes} bytes of notifications, {} bytes wait for other nodes, and the limit is {} bytes.",
                budget.used(),
                budget.bytes_max()
            ))
        })?;
        Ok(Outgoing { notifications, budget: budget.clone(), _reservation: reservation })
    }

    /// The notifications, in order.
    pub fn notifications(&self) -> &[Notification] {
        &self.notifications
    }

    /// The share of the budget that all outgoing notifications of the node use.
    pub fn usage(&self) -> f64 {
        self.budget.used() as f64 / self.budget.bytes_max() as f64
    }
}

fn queue_is_full() -> Error {
    Error::new(sqlstate::PROGRAM_LIMIT_EXCEEDED, "too many notifications in the NOTIFY queue")
        .hint("A session that listens gets no notifications while it is in a transaction, or its client does not read.")
}

/// A notification in mailboxes. It counts once, until the last listener has read it.
pub struct Unread {
    pub notification: Notification,
    bytes: u64,
    total_bytes: Arc<AtomicU64>,
}

impl Drop for Unread {
    fn drop(&mut self) {
        self.total_bytes.fetch_sub(self.bytes, Ordering::Relaxed);
    }
}

/// The notifications that wait for a session.
#[derive(Default)]
pub struct Mailbox {
    queue: SeldomUsed<VecDeque<Arc<Unread>>>,
    arrived: Notify,
}

impl Mailbox {
    /// Takes the oldest notifications.
    pub fn take(&self) -> Vec<Arc<Unread>> {
        let Some(mut queue) = self.queue.if_used() else { return Vec::new() };
        let mut taken = Vec::new();
        let mut bytes = 0;
        while bytes < TAKE_BYTES.get() {
            let Some(unread) = queue.pop_front() else {
                queue.shrink_to_fit();
                break;
            };
            bytes += queued_bytes(&unread.notification);
            taken.push(unread);
        }
        taken
    }

    /// The number of notifications.
    pub fn count(&self) -> usize {
        self.queue.if_used().map_or(0, |queue| queue.len())
    }

    /// Drops the notifications of other channels than these.
    pub fn keep(&self, channels: &[String]) {
        self.queue.lock().retain(|unread| channels.contains(&unread.notification.channel));
    }

    pub async fn arrived(&self) {
        loop {
            let arrived = self.arrived.notified();
            if !self.queue.lock().is_empty() {
                return;
            }
            arrived.await;
        }
    }
}

/// The channels of a session.
#[derive(Default)]
pub struct Listening {
    /// As of the last commit, in the order of their LISTEN.
    pub committed: Vec<String>,
    /// Those that the current transaction has named in LISTEN, even if it has taken that back.
    pub added: Vec<String>,
}

/// A channel of one database.
pub type Channel = (u32, String);

/// The sessions of this node that listen, by channel.
pub struct Channels {
    listeners: Mutex<HashMap<Channel, HashMap<i32, Arc<Mailbox>>>>,
    outgoing: Account,
    /// Has the same limit as `outgoing`. What was admitted below the limit may pass it.
    unread_bytes: Arc<AtomicU64>,
}

impl Channels {
    /// For a node with this much memory for statements.
    pub(crate) fn new(memory_bytes: u64) -> Channels {
        let outgoing = Account::root("notifications", (memory_bytes / BUDGET_DIVISOR).max(BUDGET_BYTES_MIN));
        Channels { listeners: Mutex::default(), outgoing, unread_bytes: Arc::default() }
    }

    pub fn listen(&self, channel: Channel, pid: i32, mailbox: &Arc<Mailbox>) {
        self.listeners.lock().entry(channel).or_default().insert(pid, mailbox.clone());
    }

    pub fn unlisten(&self, channel: &Channel, pid: i32) {
        let mut channels = self.listeners.lock();
        if let Some(listeners) = channels.get_mut(channel) {
            listeners.remove(&pid);
            if listeners.is_empty() {
                channels.remove(channel);
            }
        }
    }

    pub fn unlisten_all(&self, pid: i32) {
        self.listeners.lock().retain(|_, listeners| {
            listeners.remove(&pid);
            !listeners.is_empty()
        });
    }

    pub(crate) fn has_listeners(&self) -> bool {
        !self.listeners.lock().is_empty()
    }

    /// No session listens any more. Returns those that did.
    pub(crate) fn remove_listeners(&self) -> BTreeSet<i32> {
        let channels = std::mem::take(&mut *self.listeners.lock());
        channels.values().flat_map(|listeners| listeners.keys().copied()).collect()
    }

    /// The used share of the fuller budget.
    pub(crate) fn usage(&self) -> f64 {
        let bytes = self.unread_bytes.load(Ordering::Relaxed).max(self.outgoing.used());
        (bytes as f64 / self.outgoing.bytes_max() as f64).min(1.0)
    }

    /// Before a commit: reserves room for its notifications, if it has any, or fails with 54000.
    pub(crate) fn admit(&self, notifications: Vec<Notification>) -> Result<Option<Outgoing>> {
        if notifications.is_empty() {
            return Ok(None);
        }
        if !self.has_room_for(&notifications) {
            let channels = self.listeners.lock();
            let slowest = channels.values().flatten().map(|(pid, mailbox)| (mailbox.count(), *pid)).max();
            let (count, pid) = slowest.unwrap_or_default();
            return Err(queue_is_full()
                .detail(format!("The session with PID {pid} has {count} unread notifications.")));
        }
        Outgoing::new(notifications, &self.outgoing).map(Some)
    }

    /// Whether the mailboxes may take these notifications. Those without a listener need no room.
    pub(crate) fn has_room_for(&self, notifications: &[Notification]) -> bool {
        if self.unread_bytes.load(Ordering::Relaxed) < self.outgoing.bytes_max() {
            return true;
        }
        let channels = self.listeners.lock();
        !notifications.iter().any(|notification| channels.contains_key(&channel_of(notification)))
    }

    /// Delivers notifications to the sessions that listen.
    pub fn send(&self, notifications: &[Notification]) {
        let channels = self.listeners.lock();
        for notification in notifications {
            let Some(listeners) = channels.get(&channel_of(notification)) else { continue };
            let bytes = queued_bytes(notification) + (listeners.len() * size_of::<Arc<Unread>>()) as u64;
            let total_bytes = self.unread_bytes.clone();
            total_bytes.fetch_add(bytes, Ordering::Relaxed);
            let unread = Arc::new(Unread { notification: notification.clone(), bytes, total_bytes });
            for mailbox in listeners.values() {
                mailbox.queue.lock().push_back(unread.clone());
                mailbox.arrived.notify_one();
            }
        }
    }
}

fn channel_of(notification: &Notification) -> Channel {
    (notification.database, notification.channel.clone())
}
