//! Calls between the gateways of a cluster: signals to sessions, the status of sessions, and notifications (NOTIFY).

use std::sync::{Arc, Weak};
use std::time::Duration;

use advisory_locks::{Announcement, Usage};
use base::NodeId;
use base::version::Version;
use exec::blocking::BusySession;
use exec::counters::{CounterFilter, NodeCounters};
use exec::jobs::Job;
use exec::locks::NodeLocks;
use exec::notify::Outgoing;
use exec::statement_stats::{MultiRangeCalls, StatementKey, StatementReport};
use exec::{CopyStatus, Gathered, IndexBuild};
use futures::future::join_all;
use proto::{BoxFuture, SessionSignal, SessionStatus};
use tokio::time::Instant;

use super::calls::Call;
use super::inspection::{self, Inspection, Work};
use super::measurement::Measurement;
use super::notifications::Notifications;
use super::peers::Peers;
use super::range_status::RangeStatuses;

/// The change of a sequence is sent again if it is not acknowledged within this time.
const ANSWER_WITHIN: Duration = Duration::from_secs(5);
const PAUSE: Duration = Duration::from_millis(200);
/// When a node has not answered for this long, it is not told of that change any more.
const GIVE_UP_AFTER: Duration = Duration::from_secs(60);

/// The sessions of the other nodes. Cheap to clone.
#[derive(Clone)]
pub struct OtherGateways(Arc<Inner>);

struct Inner {
    peers: Peers,
    ranges: RangeStatuses,
    notifications: Arc<Notifications>,
}

impl OtherGateways {
    /// The sessions of the nodes that have these ranges.
    pub fn new(ranges: RangeStatuses) -> OtherGateways {
        OtherGateways(Arc::new(Inner {
            peers: ranges.peers.clone(),
            notifications: Arc::new(Notifications::new(ranges.peers.clone())),
            ranges,
        }))
    }

    /// The notifications to and from the other nodes.
    pub fn notifications(&self) -> &Notifications {
        &self.0.notifications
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
            let call = Call::Inspect(Inspection::StatementsWithRanges);
            if self.0.peers.network().version().is_active(call.since()) {
                let all = self.0.peers.ask_all::<(StatementReport, Vec<MultiRangeCalls>)>(&call).await;
                return all
                    .map(|all| all.into_iter().map(|(_, sent)| StatementReport::received(sent)).collect());
            }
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

    fn counters(&self, filter: CounterFilter) -> BoxFuture<'_, Gathered<Vec<(NodeId, NodeCounters)>>> {
        let question = match self.0.peers.network().version().is_active(Version::RELEASE_0_4) {
            true => Measurement::SomeCounters(filter),
            false => Measurement::Counters(filter.scope),
        };
        Box::pin(async move { self.0.peers.ask_all(&Call::Measure(question)).await })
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

    fn copies(&self) -> BoxFuture<'_, Gathered<Vec<CopyStatus>>> {
        Box::pin(async move {
            let all = self.0.peers.ask_all::<Vec<CopyStatus>>(&Call::Measure(Measurement::Copies)).await;
            all.map(|all| all.into_iter().flat_map(|(_, copies)| copies).collect())
        })
    }

    fn flush_notifications(&self) -> BoxFuture<'_, ()> {
        Box::pin(self.0.notifications.flush())
    }

    fn notify(&self, outgoing: Outgoing) {
        self.0.notifications.send(outgoing);
    }
}

impl advisory_locks::Announcer for OtherGateways {
    fn announce(&self, announcement: Announcement) -> BoxFuture<'_, Vec<Usage>> {
        Box::pin(async move {
            let (peers, call) = (&self.0.peers, Call::AdvisoryRequests(announcement));
            let tell = |node| peers.look_up::<Usage>(node, &call);
            join_all(peers.live().into_iter().map(tell)).await.into_iter().flatten().collect()
        })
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
