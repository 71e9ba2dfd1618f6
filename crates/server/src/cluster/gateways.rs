//! Calls between the gateways of a cluster: signals to sessions, the status of sessions, and notifications (NOTIFY).

use std::collections::VecDeque;
use std::sync::{Arc, Weak};
use std::time::Duration;

use base::map::HashMap;
use base::{NodeId, ProcessId};
use exec::blocking::BusySession;
use exec::counters::{CounterFilter, NodeCounters};
use exec::jobs::Job;
use exec::locks::NodeLocks;
use exec::statement_stats::{StatementKey, StatementReport};
use exec::{AdvisoryAnnouncement, AdvisoryUsage, Gathered, IndexBuild};
use futures::future::join_all;
use parking_lot::Mutex;
use proto::{BoxFuture, Notification, SessionSignal, SessionStatus};
use serde::{Deserialize, Serialize};
use tokio::time::Instant;

use super::calls::Call;
use super::inspection::{self, Inspection, Work};
use super::measurement::Measurement;
use super::peers::Peers;
use super::range_status::RangeStatuses;

/// The number of notifications that are queued for a node that does not answer. Beyond it, the oldest are dropped.
const WAITING_MAX: usize = 10_000;
/// The number of notifications in one message.
const BATCH_MAX: usize = 500;
/// Notifications that are not acknowledged within this time are sent again.
const ANSWER_WITHIN: Duration = Duration::from_secs(5);
const PAUSE: Duration = Duration::from_millis(200);
/// When a node has not answered for this long, its queued notifications are dropped.
const GIVE_UP_AFTER: Duration = Duration::from_secs(60);

/// The sessions of the other nodes. Cheap to clone.
#[derive(Clone)]
pub struct OtherGateways(Arc<Inner>);

struct Inner {
    peers: Peers,
    ranges: RangeStatuses,
    notices: NoticeQueues,
}

impl OtherGateways {
    /// The sessions of the nodes that have these ranges.
    pub fn new(ranges: RangeStatuses) -> OtherGateways {
        OtherGateways(Arc::new(Inner {
            peers: ranges.peers.clone(),
            ranges,
            notices: NoticeQueues::default(),
        }))
    }

    /// Accepts notifications from another node. Returns those that have not been received before.
    pub fn receive(&self, notices: Notices) -> Vec<Notification> {
        self.0.notices.receive(notices)
    }
}

impl exec::Gateways for OtherGateways {
    fn has_others(&self) -> bool {
        self.0.peers.members().len() > 1
    }

    fn signal(&self, pid: i32, signal: SessionSignal) -> BoxFuture<'_, bool> {
        Box::pin(async move {
            let peers = &self.0.peers;
            for node in peers.live().into_iter().filter(|node| exec::may_be_at(pid, *node)) {
                if peers.look_up(node, &Call::Signal(pid, signal)).await == Some(true) {
                    return true;
                }
            }
            false
        })
    }

    fn sessions(&self) -> BoxFuture<'_, Vec<SessionStatus>> {
        Box::pin(async move {
            let peers = &self.0.peers;
            let ask = |node| peers.look_up::<Vec<SessionStatus>>(node, &Call::Sessions);
            join_all(peers.live().into_iter().map(ask)).await.into_iter().flatten().flatten().collect()
        })
    }

    fn statements(&self) -> BoxFuture<'_, Gathered<Vec<StatementReport>>> {
        Box::pin(async move {
            let all = self.0.peers.ask_all(&Call::Inspect(Inspection::Statements)).await;
            all.map(|reports| reports.into_iter().map(|(_, report)| report).collect())
        })
    }

    fn reset_statements(&self, filter: StatementKey) -> BoxFuture<'_, Vec<NodeId>> {
        let call = Call::Inspect(Inspection::ResetStatements(filter));
        Box::pin(async move { self.0.peers.ask_all::<bool>(&call).await.missing })
    }

    fn forget_sequence(&self, counter: u32) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            let peers = &self.0.peers;
            let (me, live) = (peers.me().node, peers.live());
            let mut waited_for = Vec::new();
            for node in peers.members().into_iter().filter(|node| *node != me) {
                let telling = tokio::spawn(tell_of_sequence(Arc::downgrade(&self.0), node, counter));
                waited_for.extend(live.contains(&node).then_some(telling));
            }
            drop(tokio::time::timeout(ANSWER_WITHIN, join_all(waited_for)).await);
        })
    }

    fn jobs(&self) -> BoxFuture<'_, Gathered<Vec<Job>>> {
        Box::pin(inspection::jobs(&self.0.ranges))
    }

    fn counters(&self, scope: u32) -> BoxFuture<'_, Gathered<Vec<(NodeId, NodeCounters)>>> {
        Box::pin(async move { self.0.peers.ask_all(&Call::Measure(Measurement::Counters(scope))).await })
    }

    fn reset_counters(&self, filters: Vec<CounterFilter>) -> BoxFuture<'_, Vec<NodeId>> {
        let call = Call::Measure(Measurement::ResetCounters(filters));
        Box::pin(async move { self.0.peers.ask_all::<bool>(&call).await.missing })
    }

    fn busy_sessions(&self) -> BoxFuture<'_, Gathered<Vec<BusySession>>> {
        Box::pin(async move {
            let all = self.0.peers.ask_all::<Work>(&Call::Inspect(Inspection::Work)).await;
            all.map(|all| all.into_iter().flat_map(|(_, work)| work.sessions).collect())
        })
    }

    fn locks(&self) -> BoxFuture<'_, Gathered<NodeLocks>> {
        Box::pin(async move {
            let answers = self.0.peers.ask_all::<NodeLocks>(&Call::Measure(Measurement::Locks)).await;
            let mut all = NodeLocks { rows: self.0.ranges.store.row_locks(), ..NodeLocks::default() };
            for (_, locks) in answers.found {
                all.rows.extend(locks.rows);
                all.advisory_waits.extend(locks.advisory_waits);
                all.tables.extend(locks.tables);
            }
            Gathered { found: all, missing: answers.missing }
        })
    }

    fn index_builds(&self) -> BoxFuture<'_, Gathered<Vec<IndexBuild>>> {
        Box::pin(async move {
            let all = self.0.peers.ask_all::<Vec<IndexBuild>>(&Call::Measure(Measurement::IndexBuilds)).await;
            all.map(|all| all.into_iter().flat_map(|(_, builds)| builds).collect())
        })
    }

    fn writers(&self, tables: Vec<u32>) -> BoxFuture<'_, Vec<(NodeId, Vec<(i32, i64)>)>> {
        Box::pin(async move {
            let (peers, call) = (&self.0.peers, Call::Measure(Measurement::Writers(tables)));
            let others: Vec<NodeId> = table_locks::Peers::others(peers);
            let answers =
                join_all(others.iter().map(|node| peers.look_up::<Vec<(i32, i64)>>(*node, &call))).await;
            others.into_iter().zip(answers).filter_map(|(node, writers)| Some((node, writers?))).collect()
        })
    }

    fn announce(&self, announcement: AdvisoryAnnouncement) -> BoxFuture<'_, Vec<AdvisoryUsage>> {
        Box::pin(async move {
            let (peers, call) = (&self.0.peers, Call::AdvisoryRequests(announcement));
            let tell = |node| peers.look_up::<AdvisoryUsage>(node, &call);
            join_all(peers.live().into_iter().map(tell)).await.into_iter().flatten().collect()
        })
    }

    fn notify(&self, notifications: Vec<Notification>) {
        let Inner { peers, notices, .. } = &*self.0;
        let (me, nodes) = (peers.me().node, peers.network().nodes());
        for node in nodes.into_iter().map(|entry| entry.node).filter(|node| *node != me) {
            if notices.enqueue(node, &notifications) {
                tokio::spawn(deliver(Arc::downgrade(&self.0), node));
            }
        }
    }
}

/// Tells a node that a sequence has changed, until it answers or has been silent for [`GIVE_UP_AFTER`].
async fn tell_of_sequence(gateways: Weak<Inner>, to: NodeId, counter: u32) {
    let (call, since) = (Call::ForgetSequence(counter), Instant::now());
    while let Some(peers) = gateways.upgrade().map(|gateways| gateways.peers.clone()) {
        match tokio::time::timeout(ANSWER_WITHIN, peers.call_around::<bool>(to, &call)).await {
            Ok(Ok(_) | Err(rpc::CallError::TooOld(_))) => return,
            _ if since.elapsed() > GIVE_UP_AFTER => {
                tracing::warn!(%to, counter, "a node does not answer; it may still return cached values of a sequence");
                return;
            }
            _ => tokio::time::sleep(PAUSE).await,
        }
    }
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

/// Sends the notifications that are queued for a node, until the queue is empty or this node has stopped.
async fn deliver(gateways: Weak<Inner>, to: NodeId) {
    let mut silent_since = None;
    while let Some(gateways) = gateways.upgrade() {
        let Inner { peers, notices, .. } = &*gateways;
        let Some((first, notifications)) = notices.next(to) else { return };
        let (me, next) = (peers.me(), first + notifications.len() as u64);
        let call = Call::Notify(Notices { from: me.node, process: me.process, first, notifications });
        match tokio::time::timeout(ANSWER_WITHIN, peers.call_around::<()>(to, &call)).await {
            Ok(Ok(())) => {
                notices.delivered(to, next);
                silent_since = None;
            }
            _ if silent_since.get_or_insert_with(Instant::now).elapsed() > GIVE_UP_AFTER => {
                let lost = notices.give_up(to);
                tracing::warn!(%to, lost, "a node does not answer; its sessions have missed notifications");
                return;
            }
            _ => tokio::time::sleep(PAUSE).await,
        }
    }
}

/// Notifications to and from other nodes. Numbers make sure that each one arrives once and in order.
#[derive(Default)]
struct NoticeQueues {
    waiting: Mutex<HashMap<NodeId, Waiting>>,
    /// For each node, its latest known run and the number of the next notification from it.
    received: Mutex<HashMap<NodeId, (ProcessId, u64)>>,
}

#[derive(Default)]
struct Waiting {
    queue: VecDeque<Notification>,
    /// The number of the first notification in the queue.
    first: u64,
    /// A task is delivering the queue.
    delivering: bool,
}

impl NoticeQueues {
    /// Adds notifications to the queue of a node. Returns true if the caller must start a task that delivers them.
    fn enqueue(&self, to: NodeId, notifications: &[Notification]) -> bool {
        let mut all = self.waiting.lock();
        let waiting = all.entry(to).or_default();
        waiting.queue.extend(notifications.iter().cloned());
        let excess = waiting.queue.len().saturating_sub(WAITING_MAX);
        waiting.queue.drain(..excess);
        waiting.first += excess as u64;
        !std::mem::replace(&mut waiting.delivering, true)
    }

    /// The next notifications for a node, with the number of the first one.
    fn next(&self, to: NodeId) -> Option<(u64, Vec<Notification>)> {
        let mut all = self.waiting.lock();
        let waiting = all.get_mut(&to)?;
        waiting.delivering = !waiting.queue.is_empty();
        let next = || waiting.queue.iter().take(BATCH_MAX).cloned().collect();
        waiting.delivering.then(|| (waiting.first, next()))
    }

    /// The node has received all notifications before the number `next`.
    fn delivered(&self, to: NodeId, next: u64) {
        if let Some(waiting) = self.waiting.lock().get_mut(&to) {
            while waiting.first < next && waiting.queue.pop_front().is_some() {
                waiting.first += 1;
            }
        }
    }

    /// Empties the queue of a node. Returns the number of notifications lost.
    fn give_up(&self, to: NodeId) -> usize {
        let mut all = self.waiting.lock();
        let Some(waiting) = all.get_mut(&to) else { return 0 };
        let lost = waiting.queue.len();
        waiting.queue.clear();
        (waiting.first, waiting.delivering) = (waiting.first + lost as u64, false);
        lost
    }

    /// See [`OtherGateways::receive`].
    fn receive(&self, notices: Notices) -> Vec<Notification> {
        let Notices { from, process, first, mut notifications } = notices;
        let mut all = self.received.lock();
        let (run, next) = all.entry(from).or_insert((process, first));
        if process < *run {
            return Vec::new();
        }
        if process > *run {
            (*run, *next) = (process, first);
        }
        let known =
            usize::try_from(next.saturating_sub(first)).unwrap_or(usize::MAX).min(notifications.len());
        *next = (*next).max(first + notifications.len() as u64);
        notifications.drain(..known);
        notifications
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn notifications(payloads: &[&str]) -> Vec<Notification> {
        let notification = |payload: &&str| Notification {
            pid: 1,
            database: 5,
            channel: "c".to_owned(),
            payload: (*payload).to_owned(),
        };
        payloads.iter().map(notification).collect()
    }

    fn notices(process: u64, first: u64, payloads: &[&str]) -> Notices {
        Notices {
            from: NodeId(1),
            process: ProcessId(process),
            first,
            notifications: notifications(payloads),
        }
    }

    #[test]
    fn notifications_are_sent_in_order_until_they_are_acknowledged() {
        let (queues, to) = (NoticeQueues::default(), NodeId(2));
        assert!(queues.enqueue(to, &notifications(&["a"])));
        assert!(!queues.enqueue(to, &notifications(&["b"])), "a task is already delivering");
        assert_eq!(queues.next(to), Some((0, notifications(&["a", "b"]))));
        // The answer is lost, and another notification is queued.
        queues.enqueue(to, &notifications(&["c"]));
        assert_eq!(queues.next(to), Some((0, notifications(&["a", "b", "c"]))));
        queues.delivered(to, 3);
        assert_eq!(queues.next(to), None);
        assert!(queues.enqueue(to, &notifications(&["d"])));
        assert_eq!(queues.next(to), Some((3, notifications(&["d"]))));
        assert_eq!(queues.give_up(to), 1);
        assert!(queues.enqueue(to, &notifications(&["e"])));
        assert_eq!(queues.next(to), Some((4, notifications(&["e"]))));
    }

    #[test]
    fn repeated_or_late_notifications_are_received_once() {
        let queues = NoticeQueues::default();
        assert_eq!(queues.receive(notices(1, 0, &["a", "b"])), notifications(&["a", "b"]));
        assert_eq!(queues.receive(notices(1, 0, &["a", "b", "c"])), notifications(&["c"]));
        assert_eq!(queues.receive(notices(1, 1, &["b"])), []);
        // Some were lost, then the node restarted.
        assert_eq!(queues.receive(notices(1, 7, &["d"])), notifications(&["d"]));
        assert_eq!(queues.receive(notices(2, 0, &["e"])), notifications(&["e"]));
        assert_eq!(queues.receive(notices(1, 8, &["f"])), []);
    }

    #[test]
    fn the_queue_is_limited() {
        let (queues, to) = (NoticeQueues::default(), NodeId(2));
        queues.enqueue(to, &vec![notifications(&["a"]).remove(0); WAITING_MAX + 3]);
        let (first, next) = queues.next(to).expect("some");
        assert_eq!((first, next.len()), (3, BATCH_MAX));
    }
}
