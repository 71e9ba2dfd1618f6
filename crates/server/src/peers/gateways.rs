//! Calls between the gateways of a cluster: signals to sessions, the status of sessions, and notifications (NOTIFY).

use std::collections::BTreeMap;
use std::sync::{Arc, Weak};
use std::time::Duration;

use advisory_locks::{Announcement, Usage};
use base::{NodeId, Timestamp};
use exec::blocking::{BusySession, NodeLocks};
use exec::id_registry::IdStatus;
use exec::jobs::Job;
use exec::notify::{CommitGuard, Outgoing};
use exec::plan_pins::OutlineAnswer;
use exec::running_ids::IdReport;
use exec::sequence::{NoReply, Reply, Request, SequencePeers};
use exec::statement_stats::{StatementKey, StatementReport};
use exec::totals::{CounterFilter, NodeCounters};
use exec::{CopyStatus, Gathered, IndexBuild};
use futures::future::join_all;
use parking_lot::Mutex;
use proto::{BoxFuture, SessionSignal, SessionStatus};
use tokio::time::Instant;
use txn::Coordinator;

use super::Peers;
use super::calls::Call;
use super::inspection::{self, Inspection};
use super::measurement::Measurement;
use super::notifications::Notifications;
use super::range_status::RangeStatuses;
use super::txn_status::LOCKS_OUTLIVE;

/// The change of a sequence is sent again if it is not acknowledged within this time.
const ANSWER_WITHIN: Duration = Duration::from_secs(5);
const PAUSE: Duration = Duration::from_millis(200);
/// Longer than a node waits for its disk, so that the records in its memory still arrive.
const HISTORY_WITHIN: Duration = Duration::from_secs(4);
/// When a node has not answered for this long, it is not told of that change any more.
const GIVE_UP_AFTER: Duration = Duration::from_secs(60);

/// The sessions of the other nodes. Cheap to clone.
#[derive(Clone)]
pub struct OtherGateways(Arc<Inner>);

struct Inner {
    peers: Peers,
    ranges: RangeStatuses,
    notifications: Arc<Notifications>,
    /// The counters of changed sequences that a node has not acknowledged, with the times of the changes. A node has an
    /// entry while a task sends them.
    untold: Mutex<BTreeMap<NodeId, BTreeMap<u32, Instant>>>,
}

impl OtherGateways {
    /// The sessions of the nodes that have these ranges.
    pub fn new(ranges: RangeStatuses) -> OtherGateways {
        OtherGateways(Arc::new(Inner {
            peers: ranges.peers.clone(),
            notifications: Arc::new(Notifications::new(ranges.peers.clone())),
            untold: Mutex::default(),
            ranges,
        }))
    }

    /// The notifications to and from the other nodes.
    pub fn notifications(&self) -> &Arc<Notifications> {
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
                if peers.look_up(node, &Call::signal(pid, signal)).await == Some(true) {
                    return true;
                }
            }
            false
        })
    }

    fn sessions(&self) -> BoxFuture<'_, Vec<SessionStatus>> {
        Box::pin(async move {
            let peers = &self.0.peers;
            let call = Call::sessions();
            let ask = |node| peers.look_up(node, &call);
            join_all(peers.live().into_iter().map(ask)).await.into_iter().flatten().flatten().collect()
        })
    }

    fn statements(&self) -> BoxFuture<'_, Gathered<Vec<StatementReport>>> {
        Box::pin(async move {
            let all = self.0.peers.ask_all(&Inspection::statements_with_ranges()).await;
            all.map(|all| all.into_iter().map(|(_, sent)| StatementReport::received(sent)).collect())
        })
    }

    fn reset_statements(&self, filter: StatementKey) -> BoxFuture<'_, Vec<NodeId>> {
        let call = Inspection::reset_statements(filter);
        Box::pin(async move { self.0.peers.ask_all(&call).await.missing })
    }

    fn forget_sequence(&self, counter: u32) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            let others = self.0.peers.others();
            let telling: Vec<_> =
                others.into_iter().map(|node| tell_of_sequence(&self.0, node, counter)).collect();
            join_all(telling).await;
        })
    }

    fn jobs(&self) -> BoxFuture<'_, Gathered<Vec<Job>>> {
        Box::pin(inspection::jobs(&self.0.ranges))
    }

    fn counters(&self, filter: CounterFilter) -> BoxFuture<'_, Gathered<Vec<(NodeId, NodeCounters)>>> {
        let question = Measurement::some_counters(filter);
        Box::pin(async move { self.0.peers.ask_all(&question).await })
    }

    fn reset_counters(&self, filters: Vec<CounterFilter>) -> BoxFuture<'_, Vec<NodeId>> {
        let call = Measurement::reset_counters(filters);
        Box::pin(async move { self.0.peers.ask_all(&call).await.missing })
    }

    fn busy_sessions(&self) -> BoxFuture<'_, Gathered<Vec<BusySession>>> {
        Box::pin(async move {
            let all = self.0.peers.ask_all(&Inspection::work()).await;
            all.map(|all| all.into_iter().flat_map(|(_, work)| work.sessions).collect())
        })
    }

    fn locks(&self) -> BoxFuture<'_, Gathered<NodeLocks>> {
        Box::pin(async move {
            let answers = self.0.peers.ask_all(&Measurement::locks()).await;
            let mut all = NodeLocks { rows: self.0.ranges.store.row_locks(), ..NodeLocks::default() };
            for (_, locks) in answers.found {
                all.rows.extend(locks.rows);
                all.advisory_waits.extend(locks.advisory_waits);
                all.tables.extend(locks.tables);
            }
            Gathered { found: all, missing: answers.missing }
        })
    }

    fn running_ids(
        &self,
        nodes: Option<Vec<NodeId>>,
        read_ts: Timestamp,
    ) -> BoxFuture<'_, Vec<(NodeId, IdReport)>> {
        Box::pin(async move {
            let peers = &self.0.peers;
            let mut nodes = nodes.unwrap_or_else(|| peers.members().into_iter().collect());
            nodes.retain(|node| *node != peers.me().node);
            let calls: Vec<_> = nodes.into_iter().map(|node| ask_for_ids(peers, node, read_ts)).collect();
            join_all(calls).await.into_iter().flatten().collect()
        })
    }

    fn id_status(&self, id: u64) -> BoxFuture<'_, Option<IdStatus>> {
        Box::pin(async move {
            let call = Measurement::id_status(id);
            let all = self.0.peers.ask_all(&call).await;
            all.found.into_iter().find_map(|(_, status)| status)
        })
    }

    fn index_builds(&self) -> BoxFuture<'_, Gathered<Vec<IndexBuild>>> {
        Box::pin(async move {
            let all = self.0.peers.ask_all(&Measurement::index_builds()).await;
            all.map(|all| all.into_iter().flat_map(|(_, builds)| builds).collect())
        })
    }

    fn history(&self, query: history::Query) -> BoxFuture<'_, Gathered<Vec<(NodeId, history::Excerpt)>>> {
        let call = Measurement::history(query);
        Box::pin(async move { self.0.peers.ask_all_within(&call, HISTORY_WITHIN).await })
    }

    fn outlines(
        &self,
        database: u32,
        query_id: u64,
        plan_id: u64,
    ) -> BoxFuture<'_, Gathered<Vec<(NodeId, OutlineAnswer)>>> {
        let call = Measurement::outline(database, query_id, plan_id);
        Box::pin(async move { self.0.peers.ask_all_within(&call, HISTORY_WITHIN).await })
    }

    fn limits(&self) -> BoxFuture<'_, Gathered<Vec<(NodeId, Vec<exec::LimitUsage>)>>> {
        Box::pin(async move { self.0.peers.ask_all(&Call::limits()).await })
    }

    fn refresh_limits(&self) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            self.0.peers.ask_all(&Call::refresh_limits()).await;
        })
    }

    fn copies(&self) -> BoxFuture<'_, Gathered<Vec<CopyStatus>>> {
        Box::pin(async move {
            let all = self.0.peers.ask_all(&Measurement::copies()).await;
            all.map(|all| all.into_iter().flat_map(|(_, copies)| copies).collect())
        })
    }

    fn flush_notifications<'a>(&'a self, coordinator: &'a Arc<Coordinator>) -> BoxFuture<'a, ()> {
        Box::pin(self.0.notifications.flush(coordinator))
    }

    fn prepare_to_notify<'a>(
        &'a self,
        coordinator: &'a Arc<Coordinator>,
    ) -> BoxFuture<'a, txn::Result<CommitGuard>> {
        Box::pin(self.0.notifications.prepare(coordinator))
    }

    fn notify(&self, outgoing: Outgoing) {
        self.0.notifications.send(outgoing);
    }
}

impl SequencePeers for OtherGateways {
    fn ask(&self, node: NodeId, term: u64, request: Request) -> BoxFuture<'_, Result<Reply, NoReply>> {
        Box::pin(async move {
            self.0.peers.call_around(node, &Call::sequence(term, request)).await.map_err(
                |error| match error {
                    rpc::CallError::Lost(_) => NoReply::Lost,
                    rpc::CallError::NotSent(_) | rpc::CallError::TooOld(_) => NoReply::NotSent,
                },
            )
        })
    }
}

impl advisory_locks::Announcer for OtherGateways {
    fn announce(&self, announcement: Announcement) -> BoxFuture<'_, Vec<Usage>> {
        Box::pin(async move {
            let (peers, call) = (&self.0.peers, Call::advisory_requests(announcement));
            let tell = |node| peers.look_up(node, &call);
            join_all(peers.live().into_iter().map(tell)).await.into_iter().flatten().collect()
        })
    }
}

/// Without an answer, the node's open transactions may fail. So it gets as long to return as for its row locks.
async fn ask_for_ids(peers: &Peers, node: NodeId, read_ts: Timestamp) -> Option<(NodeId, IdReport)> {
    let (call, since) = (Measurement::running_ids(read_ts), Instant::now());
    loop {
        match tokio::time::timeout(ANSWER_WITHIN, peers.call_around(node, &call)).await {
            Ok(Ok(report)) => return Some((node, report)),
            _ if since.elapsed() > LOCKS_OUTLIVE => return None,
            _ => tokio::time::sleep(PAUSE).await,
        }
    }
}

/// Tells a node that a sequence has changed. If it does not answer, one task for each node goes on trying.
async fn tell_of_sequence(gateways: &Arc<Inner>, to: NodeId, counter: u32) {
    if gateways.peers.network().is_live(to) && has_forgotten(&gateways.peers, to, counter).await {
        return;
    }
    let mut untold = gateways.untold.lock();
    if !untold.contains_key(&to) {
        tokio::spawn(keep_telling(Arc::downgrade(gateways), to));
    }
    untold.entry(to).or_default().insert(counter, Instant::now());
}

/// Sends the [`Inner::untold`] changes of a node, each until it is answered or [`GIVE_UP_AFTER`] has passed.
async fn keep_telling(gateways: Weak<Inner>, to: NodeId) {
    let mut has_warned = false;
    while let Some(gateways) = gateways.upgrade() {
        let (counter, since) = {
            let mut untold = gateways.untold.lock();
            let Some(next) = untold.get_mut(&to).and_then(BTreeMap::pop_first) else {
                untold.remove(&to);
                return;
            };
            next
        };
        if since.elapsed() > GIVE_UP_AFTER {
            if !std::mem::replace(&mut has_warned, true) {
                tracing::warn!(%to, counter, "a node does not answer; it may still return cached values of a sequence");
            }
        } else if !has_forgotten(&gateways.peers, to, counter).await {
            gateways.untold.lock().entry(to).or_default().entry(counter).or_insert(since);
            drop(gateways);
            tokio::time::sleep(PAUSE).await;
        }
    }
}

async fn has_forgotten(peers: &Peers, node: NodeId, counter: u32) -> bool {
    let call = Call::forget_sequence(counter);
    let answer = tokio::time::timeout(ANSWER_WITHIN, peers.call_around(node, &call)).await;
    matches!(answer, Ok(Ok(_)))
}
