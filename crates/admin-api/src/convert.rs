//! Converts between the types of a node and the messages of the API.

use base::NodeId;
use base::version::Version;
use proto::{RangeMode, RangeStatus};
use rpc::{Condition, Versions};
use server::membership::join_service::NodeStatus;
use server::membership::upgrade::VersionReport;
use server::placement::overview::{NodeSummary, Summary};
use server::repair::{CheckedRange, TableReport, Verdict};

use crate::pb;

impl pb::GetStatusResponse {
    /// The versions of the node that has answered, and of all nodes.
    pub fn version_report(&self) -> VersionReport {
        let typed = |versions: pb::Versions| Versions {
            active: Version(versions.active),
            minimum: Version(versions.minimum),
            wanted: Version(versions.wanted),
            newest: Version(versions.newest),
        };
        let ids = self.nodes.iter().map(|node| node.node_id);
        VersionReport {
            here: typed(self.versions.unwrap_or_default()),
            nodes: ids.map(|id| (NodeId(id), self.node_versions.get(&id).copied().map(typed))).collect(),
        }
    }
}

pub(crate) fn node(status: NodeStatus, condition_of: impl Fn(NodeId) -> Option<Condition>) -> pb::Node {
    let condition = condition_of(status.entry.node).unwrap_or_default();
    let state = match (status.live && !condition.is_withdrawn, status.entry.process.0) {
        (true, _) => pb::NodeState::Live,
        (false, 0) => pb::NodeState::New,
        (false, _) => pb::NodeState::Silent,
    };
    let sickness = condition.description().unwrap_or_default();
    pb::Node { node_id: status.entry.node.0, address: status.entry.addr, state: state.into(), sickness }
}

pub(crate) fn status(
    nodes: Vec<pb::Node>,
    report: &VersionReport,
    summary: &Summary,
) -> pb::GetStatusResponse {
    let answering = report.nodes.iter().filter_map(|&(node, known)| Some((node.0, versions(known?))));
    let decommissioned = summary.left.iter().filter(|node| summary.node(**node).is_none());
    pb::GetStatusResponse {
        versions: Some(versions(report.here)),
        nodes,
        placements: summary.nodes.iter().map(|known| (known.node.0, placement(known))).collect(),
        node_versions: answering.collect(),
        decommissioned_node_ids: decommissioned.map(|node| node.0).collect(),
    }
}

pub(crate) fn range(status: RangeStatus) -> pb::Range {
    let descriptor = status.descriptor;
    let learners = descriptor.replicas.iter().filter(|replica| !replica.voter);
    let mode = match status.mode {
        RangeMode::Target => pb::RangeMode::Target,
        RangeMode::Recovery => pb::RangeMode::Recovery,
        RangeMode::Degraded => pb::RangeMode::Degraded,
        RangeMode::Floor => pb::RangeMode::Floor,
    };
    pb::Range {
        range_id: descriptor.range_id().0,
        start_key: descriptor.span.start.as_bytes().to_vec(),
        end_key: descriptor.span.end.as_bytes().to_vec(),
        voter_node_ids: descriptor.voters().map(|node| node.0).collect(),
        learner_node_ids: learners.map(|replica| replica.node.0).collect(),
        leaseholder_node_id: status.leaseholder.map(|node| node.0),
        mode: mode.into(),
        size_bytes: status.bytes,
    }
}

pub(crate) fn range_check(CheckedRange { id: range_id, report }: CheckedRange) -> pb::RangeCheck {
    let replicas =
        report.replicas.iter().zip(report.lines(true)).map(|(replica, description)| pb::ReplicaCheck {
            node_id: replica.node.0,
            checksum: replica.checksum.as_ref().ok().map(|checksum| format!("{checksum:032x}")),
            rebuilding: matches!(replica.rebuilt, Some(Ok(()))),
            description,
        });
    pb::RangeCheck {
        range_id: range_id.0,
        start_key: report.span.start.as_bytes().to_vec(),
        end_key: report.span.end.as_bytes().to_vec(),
        verdict: verdict(report.verdict()).into(),
        replicas: replicas.collect(),
        log_index: report.index.as_ref().copied().unwrap_or(0),
        error: report.index.err(),
    }
}

pub(crate) fn table_check(table: String, report: TableReport) -> pb::TableCheck {
    let verdict = verdict(report.verdict());
    let problems = report.problems.into_iter().map(|problem| pb::IndexProblem {
        index: problem.index,
        kind: problem.kind,
        values: problem.values,
    });
    pb::TableCheck {
        table,
        verdict: verdict.into(),
        row_count: report.rows,
        problem_count: report.count,
        problems: problems.collect(),
        error: report.error,
    }
}

fn versions(versions: Versions) -> pb::Versions {
    let Versions { active, minimum, wanted, newest } = versions;
    pb::Versions { active: active.0, minimum: minimum.0, wanted: wanted.0, newest: newest.0 }
}

fn placement(node: &NodeSummary) -> pb::Placement {
    pb::Placement {
        locality: node.locality.to_string(),
        replica_count: node.replicas,
        leader_count: node.leaders,
        size_bytes: node.bytes,
        leaving: node.leaving,
    }
}

fn verdict(verdict: Verdict) -> pb::Verdict {
    match verdict {
        Verdict::Consistent => pb::Verdict::Consistent,
        Verdict::Incomplete => pb::Verdict::Incomplete,
        Verdict::Inconsistent => pb::Verdict::Inconsistent,
    }
}
