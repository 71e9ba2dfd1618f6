//! [`Inspection`]: questions to all nodes about their work, for the console and for the views of statistics.

use std::time::Duration;

use exec::Gathered;
use exec::blocking::BusySession;
use exec::jobs::{Job, JobState};
use exec::statement_stats::{MultiRangeCalls, StatementKey, StatementReport};
use range::{WaitGraph, Waits};
use serde::{Deserialize, Serialize};

use super::Peers;
use super::ask::{calls, retired};
use super::calls::Call;
use super::range_status::RangeStatuses;
use crate::membership::upgrade;

calls! {
    /// A question about the work of a node.
    pub enum Inspection, sent as Call = Call::Inspect, answered with (node: &Inspected<'_>);

    /// Replaced by [`Inspection::StatementsWithRanges`].
    RetiredStatements retired_statements -> () => retired()?;
    /// Forgets the statements that match this filter.
    ResetStatements reset_statements(filter: StatementKey) -> bool
        => { node.sql.reset_statements_here(filter); true };
    /// The jobs of the node.
    Jobs jobs -> Vec<Job> => [node.sql.jobs_here(), snapshot_jobs(node.ranges)].concat();
    /// Its sessions and waits.
    Work work -> Work => node.work();
    /// The node itself.
    Node node -> NodeFacts => node.facts();
    /// The statistics of the node's statements, and of their commits in several ranges.
    StatementsWithRanges statements_with_ranges -> (StatementReport, Vec<MultiRangeCalls>)
        => node.sql.statements_here().with_multi_range();
    /// The databases whose clients have got 40001 without asking for SERIALIZABLE.
    UnaskedConflicts unasked_conflicts -> Vec<String> => node.sql.unasked_conflicts_here();
}

/// The sessions of a node, and the waits for row locks in the ranges that it leads.
#[derive(Serialize, Deserialize)]
pub struct Work {
    /// The sessions that may wait, or block others.
    pub sessions: Vec<BusySession>,
    /// The waits.
    pub waits: Waits,
}

/// What only a node itself knows.
#[derive(Serialize, Deserialize)]
pub struct NodeFacts {
    /// Where it is.
    pub locality: String,
    /// For how long it has served SQL.
    pub uptime: Duration,
    /// The number of its sessions.
    pub sessions: u64,
    /// The memory that queries and write buffers use, and its limit, in bytes.
    pub memory: (u64, u64),
    /// The number of its replicas that have lost their log, and wait to be rebuilt.
    pub quarantined: u64,
}

/// This node, as it answers. Cheap to make.
pub struct Inspected<'a> {
    /// Its SQL layer.
    pub sql: &'a exec::Node,
    /// Its replicas.
    pub ranges: &'a RangeStatuses,
    /// The waits for row locks in the ranges that it leads.
    pub waits: &'a WaitGraph,
}

impl Inspected<'_> {
    /// See [`Inspection::Work`].
    pub fn work(&self) -> Work {
        Work { sessions: self.sql.busy_sessions_here(), waits: self.waits.all() }
    }

    /// See [`Inspection::Node`].
    pub fn facts(&self) -> NodeFacts {
        let sql = self.sql;
        NodeFacts {
            locality: self.ranges.overview.locality().to_string(),
            uptime: Duration::from_micros(u64::try_from(sql.now() - sql.started).unwrap_or(0)),
            sessions: sql.sessions().len() as u64,
            memory: (sql.memory.used(), sql.memory.bytes_max()),
            quarantined: self.ranges.store.quarantined().len() as u64,
        }
    }
}

/// See [`exec::Gateways::jobs`].
pub async fn jobs(ranges: &RangeStatuses) -> Gathered<Vec<Job>> {
    let others = ranges.peers.ask_all(&Inspection::jobs()).await;
    let leaving = ranges.overview.summary().nodes.into_iter().filter(|node| node.leaving).map(|node| Job {
        progress: Some(format!("{} replicas left", node.replicas)),
        ..Job::new("decommission", format!("move all replicas off node {}", node.node.0))
    });
    let here = snapshot_jobs(ranges).into_iter().chain(leaving).chain(upgrade_job(&ranges.peers));
    others.map(|others| others.into_iter().flat_map(|(_, jobs)| jobs).chain(here).collect())
}

/// The snapshots that this node is sending.
pub(crate) fn snapshot_jobs(ranges: &RangeStatuses) -> Vec<Job> {
    let job = |sent: replica::SnapshotProgress| Job {
        progress: Some(format!("{:.1} MiB sent", sent.bytes as f64 / f64::from(1 << 20))),
        node: Some(ranges.store.node()),
        started: Some(exec::to_postgres(sent.began)),
        ..Job::new("snapshot", format!("copy range {} to node {}", sent.range.0, sent.to.0))
    };
    ranges.store.snapshots_sent().into_iter().map(job).collect()
}

fn upgrade_job(peers: &Peers) -> Option<Job> {
    let upgrade::VersionReport { here, nodes } = upgrade::report(peers.network());
    if here.active >= here.newest {
        return None;
    }
    let late =
        nodes.iter().filter(|(_, versions)| versions.is_none_or(|versions| versions.wanted < here.newest));
    let late: Vec<String> = late.map(|(node, _)| format!("node {}", node.0)).collect();
    Some(Job {
        state: if late.is_empty() { JobState::Running } else { JobState::Waiting },
        progress: (!late.is_empty()).then(|| format!("waits for {}", late.join(", "))),
        ..Job::new("upgrade", format!("raise the cluster version from {} to {}", here.active, here.newest))
    })
}
