//! [`JoinService`]: answers admin calls: from founders, from nodes that want to join the cluster, and from operators.

use std::ops::RangeInclusive;
use std::sync::Arc;

use base::NodeId;
use base::version::Version;
use parking_lot::Mutex;
use placement_planner::Locality;
use rpc::{Network, NodeEntry};
use serde::{Deserialize, Serialize};
use tokio::sync::watch;
use txn::{Coordinator, TxnOptions};

use super::bootstrap::{Bootstrap, Founder, NO_CLUSTER};
use super::full_stop::{FullStop, WAITING};
use super::identity::Identity;
use super::upgrade::{self, VersionReport};
use crate::clock::{self, ClockReading, SteadyClock};
use crate::debug_bundle::{BundleFile, BundleSource};
use crate::placement::departures::{self, DepartureError, Member};
use crate::placement::overview::{Overview, Summary};
use crate::repair::{Repair, RepairAnswer, RepairQuestion};
use crate::telemetry::{LogChange, LogFilter};

pub(crate) const NOT_RUNNING: &str = "the node is starting or stopping";

/// An admin call. New variants go to the end, here and in [`Answer`], and released ones never change ([`super::admin`]).
#[derive(Debug, Serialize, Deserialize)]
pub enum Question {
    /// Asks whether the node belongs to a cluster.
    Meet,
    /// Asks a founder to create a cluster with exactly these founders.
    Promise {
        /// The number of the founder that asks.
        leader: u64,
        /// The numbers of all founders, in ascending order.
        founders: Vec<u64>,
    },
    /// Asks for a node id for a binary of the first release, which is always refused.
    Join {
        /// The address of the new node for other nodes.
        addr: String,
    },
    /// Asks for all nodes of the cluster.
    Nodes,
    /// Asks the node to drain and stop.
    Drain,
    /// Asks for the replicas of each node.
    Placement,
    /// Asks to move all replicas off these nodes and to remove them from the cluster; `false` takes that back.
    SetLeaving(Vec<NodeId>, bool),
    /// Asks for the versions of all nodes.
    Versions,
    /// Asks for a node id in the cluster.
    JoinWith {
        /// The address of the new node for other nodes.
        addr: String,
        /// The oldest cluster version at which its binary runs.
        oldest: Version,
        /// The newest version that its binary knows.
        newest: Version,
    },
    /// Asks for a check or a repair.
    Repair(RepairQuestion),
    /// Asks for the filter of the log, after this change.
    LogFilter(LogChange),
    /// Asks for the time of the node and of its machine.
    Clock,
    /// Asks for one file of a debug bundle.
    BundleFile(BundleFile),
}

/// The answer to an admin call.
#[derive(Debug, Serialize, Deserialize)]
pub enum Answer {
    /// The node belongs to no cluster yet.
    Founder(Founder),
    /// The node belongs to a cluster.
    Member(Identity),
    /// Answers [`Question::Promise`].
    Promised(bool),
    /// Answered [`Question::Join`]: the identity of the new node, and the nodes of the cluster.
    Joined(Identity, Vec<NodeEntry>),
    /// Answers [`Question::Nodes`].
    Nodes(Vec<NodeStatus>),
    /// Answers [`Question::Drain`].
    Draining,
    /// The node cannot do this now; the text says why.
    Refused(String),
    /// Answers [`Question::Placement`].
    Placement(Summary),
    /// Answers [`Question::SetLeaving`].
    Changed,
    /// Answers [`Question::Versions`].
    Versions(VersionReport),
    /// Answers [`Question::JoinWith`]: as [`Answer::Joined`], and the cluster version.
    JoinedAt(Identity, Vec<NodeEntry>, Version),
    /// Answers [`Question::Repair`].
    Repair(RepairAnswer),
    /// Answers [`Question::LogFilter`].
    LogFilter(String),
    /// Answers [`Question::Clock`]. A founder has no identity yet.
    Clock(Option<Identity>, ClockReading),
    /// Answers [`Question::BundleFile`]: the content, or why there is none. A bundle may show either.
    BundleFile(Result<String, String>),
}

/// The state of a node, as another one sees it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeStatus {
    /// Its id and address.
    pub entry: NodeEntry,
    /// Whether it answers.
    pub live: bool,
}

enum Role {
    /// Also while the node is stopping.
    Starting,
    Bootstrap(Arc<Bootstrap>),
    FullStop(FullStop),
    Member(Identity, Network),
}

/// Answers the admin calls of founders, joining nodes and operators.
pub struct JoinService {
    role: Mutex<Role>,
    /// Runs the transactions that assign node ids. Set when the cluster serves.
    coordinator: Mutex<Option<Arc<Coordinator>>>,
    /// Called before a node joins, which may then serve SQL.
    on_join: Mutex<Option<Box<dyn Fn() + Send>>>,
    drain: watch::Sender<bool>,
    /// Set when the node serves.
    overview: Mutex<Option<Overview>>,
    /// Set when the replicas are open, also if their ranges have no quorum.
    repair: Mutex<Option<Repair>>,
    log_filter: Mutex<Option<Arc<dyn LogFilter>>>,
    clock: Mutex<Option<(Arc<SteadyClock>, Option<Identity>)>>,
    /// The start adds the parts of the node as they open.
    pub(crate) bundle_source: Mutex<BundleSource>,
}

impl Default for JoinService {
    fn default() -> JoinService {
        JoinService {
            role: Mutex::new(Role::Starting),
            coordinator: Mutex::default(),
            on_join: Mutex::default(),
            drain: watch::Sender::new(false),
            overview: Mutex::default(),
            repair: Mutex::default(),
            log_filter: Mutex::default(),
            clock: Mutex::default(),
            bundle_source: Mutex::default(),
        }
    }
}

impl JoinService {
    /// The node is bootstrapping a cluster, or looking for one to join.
    pub fn set_bootstrap(&self, bootstrap: Arc<Bootstrap>) {
        *self.role.lock() = Role::Bootstrap(bootstrap);
    }

    /// The node waits for the other members, because this binary does not run at its cluster version.
    pub(crate) fn set_full_stop(&self, full_stop: FullStop) {
        *self.role.lock() = Role::FullStop(full_stop);
    }

    /// The node belongs to a cluster, and its identity is on disk.
    pub fn set_member(&self, identity: Identity, network: Network) {
        *self.role.lock() = Role::Member(identity, network);
    }

    /// The cluster serves, so other nodes may join. `on_join` is called before each one does.
    pub fn set_open(
        &self,
        coordinator: Arc<Coordinator>,
        overview: Overview,
        on_join: impl Fn() + Send + 'static,
    ) {
        *self.overview.lock() = Some(overview);
        *self.on_join.lock() = Some(Box::new(on_join));
        *self.coordinator.lock() = Some(coordinator);
    }

    /// The replicas of the node are open.
    pub fn set_repair(&self, repair: Repair) {
        *self.repair.lock() = Some(repair);
    }

    /// Lets operators change the filter of the log.
    pub fn set_log_filter(&self, filter: Option<Arc<dyn LogFilter>>) {
        *self.log_filter.lock() = filter;
    }

    /// Lets other nodes read this clock, or none.
    pub(crate) fn set_clock(&self, steady: Option<Arc<SteadyClock>>, identity: Option<Identity>) {
        *self.clock.lock() = steady.map(|steady| (steady, identity));
    }

    fn read_clock(&self) -> Answer {
        match &*self.clock.lock() {
            Some((steady, identity)) => clock::answer(steady, *identity),
            None => Answer::Refused("the node is starting".to_owned()),
        }
    }

    async fn bundle_file(&self, file: BundleFile) -> Answer {
        let source = self.bundle_source.lock().clone();
        Answer::BundleFile(source.render(file).await.map_err(str::to_owned))
    }

    fn change_log_filter(&self, change: LogChange) -> Answer {
        let filter =
            self.log_filter.lock().clone().ok_or_else(|| "the log filter cannot be changed".to_owned());
        filter.and_then(|filter| filter.change(change)).map_or_else(Answer::Refused, Answer::LogFilter)
    }

    /// The node is stopping.
    pub fn close(&self) {
        *self.repair.lock() = None;
        *self.bundle_source.lock() = BundleSource::default();
        *self.role.lock() = Role::Starting;
        *self.coordinator.lock() = None;
        *self.on_join.lock() = None;
    }

    /// Becomes true when an operator wants the node to stop.
    pub fn drain(&self) -> watch::Receiver<bool> {
        self.drain.subscribe()
    }

    /// The connections to the cluster, or why the node has none.
    pub(super) fn network(&self) -> Result<Network, String> {
        match &*self.role.lock() {
            Role::Starting => Err(NOT_RUNNING.to_owned()),
            Role::Bootstrap(_) => Err(NO_CLUSTER.to_owned()),
            Role::FullStop(_) => Err(WAITING.to_owned()),
            Role::Member(_, network) => Ok(network.clone()),
        }
    }

    /// The checks and repairs of the node, once its replicas are open.
    pub(super) fn repair(&self) -> Result<Repair, String> {
        self.repair.lock().clone().ok_or_else(|| "the node is starting".to_owned())
    }

    pub(super) async fn answer(self: Arc<Self>, question: Question) -> Answer {
        // Also while the node waits for its cluster: then its log is needed most.
        if let Question::LogFilter(change) = question {
            return self.change_log_filter(change);
        }
        if let Question::BundleFile(file) = question {
            return self.bundle_file(file).await;
        }
        // Nodes that start together ask each other.
        if matches!(question, Question::Clock) {
            return self.read_clock();
        }
        let member = match &*self.role.lock() {
            Role::Starting => None,
            Role::Bootstrap(bootstrap) => return bootstrap.answer(question),
            Role::FullStop(full_stop) => return full_stop.answer(&question),
            Role::Member(identity, network) => Some((*identity, network.clone())),
        };
        let Some((identity, network)) = member else {
            return Answer::Refused(NOT_RUNNING.to_owned());
        };
        match question {
            Question::Meet => Answer::Member(identity),
            Question::Promise { .. } => Answer::Promised(false),
            Question::Join { addr } => {
                self.join(identity, &network, addr, Version::INITIAL..=Version::INITIAL).await
            }
            Question::JoinWith { addr, oldest, newest } => {
                self.join(identity, &network, addr, oldest..=newest).await
            }
            Question::LogFilter(change) => self.change_log_filter(change),
            Question::Clock => self.read_clock(),
            Question::BundleFile(file) => self.bundle_file(file).await,
            Question::Versions => Answer::Versions(upgrade::report(&network)),
            Question::Nodes => {
                let status = |entry: NodeEntry| NodeStatus { live: network.is_live(entry.node), entry };
                Answer::Nodes(network.nodes().into_iter().map(status).collect())
            }
            Question::Drain => {
                self.drain.send_replace(true);
                Answer::Draining
            }
            Question::Placement => match &*self.overview.lock() {
                Some(overview) => Answer::Placement(overview.summary()),
                None => Answer::Refused("the node is starting".to_owned()),
            },
            Question::SetLeaving(nodes, leaving) => self
                .set_leaving(&network, &nodes, leaving)
                .await
                .map_or_else(|error| Answer::Refused(error.to_string()), |()| Answer::Changed),
            Question::Repair(question) => match self.repair() {
                Ok(repair) => repair.answer(question).await.map_or_else(Answer::Refused, Answer::Repair),
                Err(why) => Answer::Refused(why),
            },
        }
    }

    /// `known` are the versions of the new node's binary.
    async fn join(
        &self,
        identity: Identity,
        network: &Network,
        addr: String,
        known: RangeInclusive<Version>,
    ) -> Answer {
        let versions = network.versions();
        if let Err(why) = upgrade::check_join(versions, &known) {
            return Answer::Refused(why);
        }
        let nodes = network.nodes();
        // A founder for which the cluster has stored an id that it has not taken yet.
        if let Some(expected) = nodes.iter().find(|node| node.addr == addr && node.process.0 == 0) {
            return Answer::JoinedAt(Identity { node: expected.node, ..identity }, nodes, versions.active);
        }
        let coordinator = self.coordinator.lock().clone();
        let Some(coordinator) = coordinator else {
            return Answer::Refused("the cluster does not serve yet".to_owned());
        };
        if let Some(on_join) = &*self.on_join.lock() {
            on_join();
        }
        let above = nodes.iter().map(|node| node.node.0).max().unwrap_or(0);
        match next_id(&coordinator, above).await {
            Ok(node) => Answer::JoinedAt(Identity { node, ..identity }, nodes, versions.active),
            Err(error) => Answer::Refused(format!("cannot get an id for a new node: {error}")),
        }
    }
}

impl JoinService {
    /// Decommissions these nodes, or takes that back.
    ///
    /// # Errors
    /// If the rest of the cluster cannot hold the replicas, or the record of nodes that leave cannot be changed.
    pub async fn set_leaving(
        &self,
        network: &Network,
        nodes: &[NodeId],
        leaving: bool,
    ) -> Result<(), DepartureError> {
        let (coordinator, overview) = (self.coordinator.lock().clone(), self.overview.lock().clone());
        let known = overview.and_then(|overview| Some((overview.zones()?, overview)));
        let (coordinator, (zones, overview)) = coordinator
            .zip(known)
            .ok_or_else(|| DepartureError::Unavailable("the cluster does not serve yet".to_owned()))?;
        let summary = overview.summary();
        let member = |NodeEntry { node, .. }| Member {
            node,
            live: network.is_live(node),
            locality: locality_of(node, network, &summary).unwrap_or_default(),
        };
        let (members, nodes): (Vec<Member>, _) =
            (network.nodes().into_iter().map(member).collect(), nodes.to_vec());
        let change = move |all: &mut _| departures::set_leaving(all, &nodes, leaving, &members, &zones);
        departures::try_update(&coordinator, change).await.map(drop)
    }
}

fn locality_of(node: NodeId, network: &Network, summary: &Summary) -> Option<Locality> {
    Locality::greeted(network.topology(), node).or_else(|| Some(summary.node(node)?.locality.clone()))
}

/// An id that no node has ever had: from a counter in a system key, and above the ids of all known nodes.
async fn next_id(coordinator: &Arc<Coordinator>, above: u64) -> Result<NodeId, txn::Error> {
    let taken = coordinator.run(TxnOptions::default(), |txn| {
        Box::pin(async move {
            let key = exec::next_node_key();
            let found = txn.get(std::slice::from_ref(&key), None).await?.into_iter().next().flatten();
            let last = match found {
                Some(bytes) => exec::decode_counter(&bytes).map_err(txn::Error::User)?,
                None => 0,
            };
            let next = last.max(above) + 1;
            txn.put(key, exec::encode_counter(next).into())?;
            Ok(NodeId(next))
        })
    });
    taken.await
}
