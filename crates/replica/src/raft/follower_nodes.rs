//! [`FollowerNodes`]: what the leaders of this node share for each other node.
//!
//! That is a budget for pipelined appends, and the commit notices that wait. A notice is an append without entries that
//! gets no answer. It costs little if it travels with the entries of any other range:
//!
//! ```text
//!   range 1: "7 is committed" ──┐
//!   range 2: "4 is committed" ──┼─► one frame       without entries, they leave after `NOTICE_WAIT_MAX`
//!   range 3: entries 9 ─────────┘
//! ```

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::Duration;

use base::env::Env;
use base::{GroupId, NodeId};
use openraft::raft::AppendEntriesRequest;
use parking_lot::Mutex;
use tokio::time::Instant;

use super::commit_notifier::DEFER_FOR;
use super::network::{Message, Request, Transport};
use super::types::Types;

base::threshold! {
    /// How long a commit index waits for entries of any range to the same node, before it is sent without them.
    NOTICE_WAIT_MAX: Duration = Duration::from_millis(100), Time "raft.commit_notice_wait",
        drawn Duration::from_millis(2)..=Duration::from_millis(40);
    /// While this many bytes of entries are in flight to a node, each range sends it one append at a time.
    BUDGET_BYTES: usize = 32 << 20, Bytes "raft.node_window_bytes", drawn 512..=(256 << 10);
}

/// The nodes to which this node has sent Raft messages.
#[derive(Default)]
pub(crate) struct FollowerNodes(Mutex<BTreeMap<NodeId, Arc<FollowerNode>>>);

/// One of them.
pub(super) struct FollowerNode {
    node: NodeId,
    transport: Arc<dyn Transport>,
    env: Env,
    bytes_in_flight: AtomicUsize,
    notices: Mutex<Notices>,
}

#[derive(Default)]
struct Notices {
    waiting: BTreeMap<GroupId, Notice>,
    /// When entries last took notices along.
    accompanied: Option<Instant>,
    /// A task sends the notices that become due.
    has_timer: bool,
    /// The next notice of each of these groups is sent at once.
    hurried: BTreeSet<GroupId>,
}

struct Notice {
    request: AppendEntriesRequest<Types>,
    quiescent: Arc<AtomicBool>,
    /// Until then it waits for entries of its own range, which make it needless.
    earliest: Instant,
    due: Instant,
}

/// Bytes that count against the budget of a node, until this is dropped.
pub(super) struct Charge {
    node: Arc<FollowerNode>,
    pub(super) bytes: usize,
}

impl Drop for Charge {
    fn drop(&mut self) {
        self.node.bytes_in_flight.fetch_sub(self.bytes, Ordering::Relaxed);
    }
}

impl FollowerNodes {
    pub(super) fn get(&self, node: NodeId, transport: &Arc<dyn Transport>, env: &Env) -> Arc<FollowerNode> {
        let create = || {
            Arc::new(FollowerNode {
                node,
                transport: transport.clone(),
                env: env.clone(),
                bytes_in_flight: AtomicUsize::new(0),
                notices: Mutex::default(),
            })
        };
        self.0.lock().entry(node).or_insert_with(create).clone()
    }

    /// Sends a node the notices of these groups at once. A group that has none may be about to defer one.
    pub(crate) fn hurry(&self, node: NodeId, mut groups: BTreeSet<GroupId>) {
        let Some(follower) = self.0.lock().get(&node).cloned() else { return };
        let (mut notices, mut ready) = (follower.notices.lock(), Vec::new());
        groups.retain(|group| {
            let Some(notice) = notices.waiting.remove(group) else { return true };
            ready.push((*group, notice.message()));
            false
        });
        notices.hurried = groups;
        drop(notices);
        follower.send(ready);
    }
}

impl FollowerNode {
    /// Counts entries that are sent.
    pub(super) fn charge(self: &Arc<Self>, bytes: usize) -> Charge {
        self.bytes_in_flight.fetch_add(bytes, Ordering::Relaxed);
        Charge { node: self.clone(), bytes }
    }

    /// Whether a range may have more than one append in flight.
    pub(super) fn has_budget(&self) -> bool {
        self.bytes_in_flight.load(Ordering::Relaxed) < BUDGET_BYTES.get()
    }

    /// Sends a notice later, in place of an earlier one of its range. An urgent one does not wait for other ranges.
    pub(super) fn defer(
        self: &Arc<Self>,
        group: GroupId,
        request: AppendEntriesRequest<Types>,
        quiescent: Arc<AtomicBool>,
        is_urgent: bool,
    ) {
        let now = Instant::now();
        let mut notices = self.notices.lock();
        let earliest = now + DEFER_FOR.get();
        let due = if is_urgent { earliest } else { earliest.max(now + NOTICE_WAIT_MAX.get()) };
        let mut notice = Notice { request, quiescent, earliest, due };
        if notices.hurried.remove(&group) {
            drop(notices);
            return self.send(vec![(group, notice.message())]);
        }
        if let Some(replaced) = notices.waiting.get(&group) {
            notice.earliest = replaced.earliest;
            notice.due = due.min(replaced.due);
        }
        notices.waiting.insert(group, notice);
        let has_timer = std::mem::replace(&mut notices.has_timer, true);
        drop(notices);
        if !has_timer {
            self.env.spawn("commit-notices", self.clone().run_timer());
        }
    }

    /// Entries of `group` are about to be sent. They replace its notice, and those of other groups go along.
    pub(super) fn accompany(&self, group: GroupId) {
        let now = Instant::now();
        let mut notices = self.notices.lock();
        notices.waiting.remove(&group);
        // Not each append looks at all notices.
        if notices.accompanied.is_some_and(|last| now < last + DEFER_FOR.get() / 2) {
            return;
        }
        notices.accompanied = Some(now);
        let ready = notices.take_ready(now);
        drop(notices);
        self.send(ready);
    }

    /// Sends the notices whenever one is due, until none is left.
    async fn run_timer(self: Arc<Self>) {
        loop {
            let now = Instant::now();
            let (ready, next) = {
                let mut notices = self.notices.lock();
                let is_due = notices.first_due().is_some_and(|due| due <= now);
                let ready = if is_due { notices.take_ready(now) } else { Vec::new() };
                let next = notices.first_due();
                notices.has_timer = next.is_some();
                (ready, next)
            };
            self.send(ready);
            let Some(next) = next else { return };
            // No notice that is added meanwhile is due sooner.
            tokio::time::sleep_until(next.min(now + DEFER_FOR.get())).await;
        }
    }

    /// If a notice is lost, the next heartbeat of its range contains the commit index.
    fn send(&self, notices: Vec<(GroupId, Message)>) {
        if !notices.is_empty() {
            self.transport.tell_committed(self.node, notices);
        }
    }
}

impl Notice {
    fn message(&self) -> Message {
        Message(Request::Append(self.request.clone(), self.quiescent.load(Ordering::Relaxed)))
    }
}

impl Notices {
    fn first_due(&self) -> Option<Instant> {
        self.waiting.values().map(|notice| notice.due).min()
    }

    /// Removes the notices that have waited long enough for entries of their own range.
    fn take_ready(&mut self, now: Instant) -> Vec<(GroupId, Message)> {
        let mut ready = Vec::new();
        self.waiting.retain(|range, notice| {
            let is_ready = notice.earliest <= now;
            if is_ready {
                ready.push((*range, notice.message()));
            }
            !is_ready
        });
        ready
    }
}

#[cfg(test)]
mod tests {
    use base::env::Blocking;
    use proto::BoxFuture;
    use tokio::time::sleep;

    use super::*;
    use crate::closed_ts::Closed;
    use crate::raft::types::RaftVote;
    use crate::raft::{NoTransport, Reply, TransportError};

    /// The ranges of each message with notices.
    #[derive(Default)]
    struct Told(Mutex<Vec<Vec<u64>>>);

    impl Transport for Told {
        fn call(
            &self,
            to: NodeId,
            group: GroupId,
            message: Message,
            within: Duration,
        ) -> BoxFuture<'static, Result<Reply, TransportError>> {
            NoTransport.call(to, group, message, within)
        }

        fn tell_committed(&self, _: NodeId, notices: Vec<(GroupId, Message)>) {
            self.0.lock().push(notices.iter().map(|(range, _)| range.0).collect());
        }

        fn tell_closed(&self, _: NodeId, _: Vec<Closed>) {}
    }

    fn follower(transport: Arc<dyn Transport>) -> Arc<FollowerNode> {
        FollowerNodes::default().get(NodeId(2), &transport, &crate::testing::env(Blocking::Inline))
    }

    #[tokio::test(start_paused = true)]
    async fn notices_go_with_the_entries_of_another_range_or_together() {
        let told = Arc::new(Told::default());
        let node = follower(told.clone());
        let sent = || std::mem::take(&mut *told.0.lock());
        let defer = |range: u64, is_urgent: bool| {
            let vote = RaftVote::new_committed(3, 1);
            let request =
                AppendEntriesRequest { vote, prev_log_id: None, entries: Vec::new(), leader_commit: None };
            node.defer(GroupId(range), request, Arc::default(), is_urgent);
        };
        (1..=3).for_each(|range| defer(range, false));
        sleep(DEFER_FOR.get() * 2).await;
        assert!(sent().is_empty());
        defer(4, false);
        node.accompany(GroupId(3));
        assert_eq!(sent(), [[1, 2]]);
        sleep(DEFER_FOR.get()).await;
        defer(5, false);
        sleep(NOTICE_WAIT_MAX.get()).await;
        assert_eq!(sent(), [[4, 5]]);
        defer(6, true);
        sleep(DEFER_FOR.get() * 2).await;
        assert_eq!(sent(), [[6]]);
    }

    #[tokio::test(start_paused = true)]
    async fn a_hurried_notice_is_sent_at_once_even_if_it_comes_a_moment_later() {
        let (told, nodes) = (Arc::new(Told::default()), FollowerNodes::default());
        let transport: Arc<dyn Transport> = told.clone();
        let node = nodes.get(NodeId(2), &transport, &crate::testing::env(Blocking::Inline));
        let defer = |range: u64| {
            let vote = RaftVote::new_committed(3, 1);
            let request =
                AppendEntriesRequest { vote, prev_log_id: None, entries: Vec::new(), leader_commit: None };
            node.defer(GroupId(range), request, Arc::default(), false);
        };
        [1, 3].into_iter().for_each(defer);
        nodes.hurry(NodeId(2), [GroupId(1), GroupId(2)].into());
        [1, 2, 2].into_iter().for_each(defer);
        assert_eq!(*told.0.lock(), [[1], [2]]);
    }

    #[tokio::test]
    async fn all_ranges_share_the_budget() {
        let node = follower(Arc::new(NoTransport));
        let first = node.charge(BUDGET_BYTES.get() - 1);
        assert!(node.has_budget());
        let _second = node.charge(1);
        assert!(!node.has_budget());
        drop(first);
        assert!(node.has_budget());
    }
}
