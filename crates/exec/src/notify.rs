//! LISTEN and NOTIFY: the sessions of this node that listen, and the notifications that wait for them.

use std::collections::VecDeque;
use std::sync::Arc;

use base::map::HashMap;
use parking_lot::Mutex;
use proto::Notification;
use tokio::sync::Notify;

/// The maximum number of waiting notifications for a session. Beyond it, the oldest are dropped.
const QUEUE_MAX: usize = 10_000;

/// The notifications that wait for a session.
#[derive(Default)]
pub(crate) struct Mailbox {
    queue: Mutex<VecDeque<Notification>>,
    arrived: Notify,
}

impl Mailbox {
    pub fn take(&self) -> Vec<Notification> {
        self.queue.lock().drain(..).collect()
    }

    /// The part of the queue that is filled.
    pub fn usage(&self) -> f64 {
        self.queue.lock().len() as f64 / QUEUE_MAX as f64
    }

    /// Drops the notifications of other channels than these.
    pub fn keep(&self, channels: &[String]) {
        self.queue.lock().retain(|notification| channels.contains(&notification.channel));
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
pub(crate) struct Listening {
    /// As of the last commit, in the order of their LISTEN.
    pub committed: Vec<String>,
    /// Those that the current transaction has named in LISTEN, even if it has taken that back.
    pub added: Vec<String>,
}

/// A channel of one database.
pub(crate) type Channel = (u32, String);

/// The sessions of this node that listen, by channel.
#[derive(Default)]
pub(crate) struct Channels(Mutex<HashMap<Channel, HashMap<i32, Arc<Mailbox>>>>);

impl Channels {
    pub fn listen(&self, channel: Channel, pid: i32, mailbox: &Arc<Mailbox>) {
        self.0.lock().entry(channel).or_default().insert(pid, mailbox.clone());
    }

    pub fn unlisten(&self, channel: &Channel, pid: i32) {
        let mut channels = self.0.lock();
        if let Some(listeners) = channels.get_mut(channel) {
            listeners.remove(&pid);
            if listeners.is_empty() {
                channels.remove(channel);
            }
        }
    }

    pub fn unlisten_all(&self, pid: i32) {
        self.0.lock().retain(|_, listeners| {
            listeners.remove(&pid);
            !listeners.is_empty()
        });
    }

    /// Delivers notifications to the sessions that listen.
    pub fn send(&self, notifications: &[Notification]) {
        let channels = self.0.lock();
        for notification in notifications {
            let channel = (notification.database, notification.channel.clone());
            let Some(listeners) = channels.get(&channel) else { continue };
            for mailbox in listeners.values() {
                let mut queue = mailbox.queue.lock();
                if queue.len() >= QUEUE_MAX {
                    queue.pop_front();
                }
                queue.push_back(notification.clone());
                mailbox.arrived.notify_one();
            }
        }
    }
}
