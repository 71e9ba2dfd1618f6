//! Compares the replicas of a range at one log index, and has those rebuilt that differ from a majority.
//!
//! The leaseholder asks for one chunk at a time, so each call is short, and it pauses between the chunks. A replica that
//! does not answer is unknown, and never counts as different.

use std::time::Duration;

use base::{GroupId, NodeId};
use exec::jobs::Job;
use futures::future::join_all;
use placement_planner::fit;
use proto::RangeEvent;
use replica::{CheckError, CheckId, CheckMarker, Chunk, Position};
use serde::de::DeserializeOwned;
use tokio::time::Instant;

use super::report::{self, Difference, RangeReport, ReplicaReport, Verdict};
use super::{Pace, Repair, RepairCall};
use crate::peers::ask::Ask;
use crate::peers::range_status::RangeStatuses;
use crate::placement::range_log::Action;

/// Timeout of a call to a replica.
const ANSWER_WITHIN: Duration = Duration::from_secs(10);
/// How often a chunk is asked for, or a group is checked for an operator, while the result is incomplete.
pub(super) const ATTEMPTS: u32 = 4;
pub(super) const ATTEMPT_PAUSE: Duration = Duration::from_millis(500);

/// The chunks of one replica so far.
struct Reading {
    node: NodeId,
    chunks: Result<Vec<Chunk>, CheckError>,
}

impl Reading {
    /// Where its next chunk begins, if there is one.
    fn next(&self) -> Option<Position> {
        self.chunks.as_ref().ok()?.last().map_or_else(|| Some(Position::default()), |last| last.next.clone())
    }
}

impl Repair {
    /// Checks a range that is led here. Reports a difference, and repairs it if there is a majority.
    pub(super) async fn check_range(&self, group: GroupId, pace: Pace) -> Result<RangeReport, String> {
        let id = CheckId::new(self.env.rng().next_u64()).unwrap_or(CheckId::MIN);
        let marker = self.ranges.store.begin_check(group, id).await.map_err(|error| {
            self.range_checks.count(Verdict::Incomplete);
            error.to_string()
        })?;
        let job = Job::new("check", format!("compare the replicas of range {}", group.0));
        let job = self.sql.get().map(|sql| sql.begin_job(job));
        let readings = self.read_replicas(&marker, pace).await;
        let replica = |Reading { node, chunks }: &Reading| ReplicaReport {
            node: *node,
            checksum: chunks.as_deref().map(Chunk::total).map_err(Clone::clone),
            differences: Vec::new(),
            rebuilt: None,
        };
        let (span, replicas) = (marker.descriptor.span.clone(), readings.iter().map(replica).collect());
        let mut report = RangeReport { range: group, span, index: Ok(marker.index), replicas };
        self.range_checks.count(report.verdict());
        if let Some(job) = job {
            job.progress(report.verdict().name().to_owned());
            job.end(report.verdict() == Verdict::Consistent);
        }
        match report.verdict() {
            Verdict::Consistent => base::sometimes!("the replicas of a range had equal checksums"),
            Verdict::Incomplete => {}
            Verdict::Inconsistent => {
                self.repair_range(&marker, &readings, &mut report).await;
                self.publish(&marker, &report);
            }
        }
        self.ranges.store.end_check(id);
        let end = RepairCall::end_check(id);
        let others =
            marker.descriptor.replicas.iter().filter(|replica| replica.node != self.ranges.store.node());
        // If this is lost, the replica drops its snapshot some seconds later.
        join_all(others.map(|replica| self.ranges.peers.look_up(replica.node, &end))).await;
        Ok(report)
    }

    async fn read_replicas(&self, marker: &CheckMarker, pace: Pace) -> Vec<Reading> {
        let mut nodes: Vec<NodeId> = marker.descriptor.voters().collect();
        // In other clusters, a replica without a vote is only coming or going.
        if self.ranges.overview.zones().is_some_and(|zones| zones.zones().any(fit::has_roles)) {
            nodes.extend(marker.descriptor.non_voters());
        }
        let mut all: Vec<_> =
            nodes.into_iter().map(|node| Reading { node, chunks: Ok(Vec::new()) }).collect();
        while all.iter().any(|reading| reading.next().is_some()) {
            let asking = all.iter_mut().map(async |reading| {
                let chunk = self.chunk(reading.node, marker.id, reading.next()?, false).await;
                let bytes = chunk.as_ref().map_or(0, |chunk| chunk.bytes);
                match (&mut reading.chunks, chunk) {
                    (Ok(chunks), Ok(chunk)) => chunks.push(chunk),
                    (chunks, chunk) => *chunks = chunk.map(|chunk| vec![chunk]),
                }
                Some(bytes)
            });
            let asking: Vec<_> = asking.collect();
            let bytes = join_all(asking).await.into_iter().flatten().max().unwrap_or(0);
            tokio::time::sleep(Duration::from_secs_f64(bytes as f64 / pace.bytes_per_second() as f64)).await;
        }
        all
    }

    async fn chunk(
        &self,
        node: NodeId,
        id: CheckId,
        from: Position,
        with_entries: bool,
    ) -> Result<Chunk, CheckError> {
        if node == self.ranges.store.node() {
            return self.ranges.store.checksum(id, from, with_entries).await;
        }
        // A broken connection must not cost the chunks that were read. A node that is missing from the start, or that lets
        // the timeout pass, is not waited for.
        let mut attempts = if from == Position::default() { 1 } else { ATTEMPTS };
        let begun = Instant::now();
        loop {
            let answer = self.call(node, RepairCall::checksum(id, from.clone(), with_entries)).await;
            attempts -= 1;
            if answer.is_ok() || attempts == 0 || begun.elapsed() >= ANSWER_WITHIN {
                return answer.map_err(CheckError::Unknown)?;
            }
            tokio::time::sleep(ATTEMPT_PAUSE).await;
        }
    }

    async fn call<T: DeserializeOwned>(&self, node: NodeId, call: Ask<T>) -> Result<T, String> {
        let answer = tokio::time::timeout(ANSWER_WITHIN, self.ranges.peers.call_around(node, &call)).await;
        answer.ok().and_then(Result::ok).ok_or_else(|| "the node gave no answer".to_owned())
    }

    /// Collects the evidence for each replica with another checksum, and quarantines it. A node with an unreadable
    /// replica acts by itself ([`super::damage`]).
    async fn repair_range(&self, marker: &CheckMarker, readings: &[Reading], report: &mut RangeReport) {
        let voters: Vec<NodeId> = marker.descriptor.voters().collect();
        let (equal, is_majority) = report.reference(&voters);
        let Some(reference) = readings.iter().find(|reading| equal.contains(&reading.node)) else { return };
        let (store, group) = (&self.ranges.store, report.range);
        let mut differing = Vec::new();
        for (replica, reading) in report.replicas.iter_mut().zip(readings) {
            if replica.checksum.is_ok() && !equal.contains(&replica.node) {
                replica.differences =
                    self.differences(marker.id, reference, reading).await.unwrap_or_default();
                differing.push(replica);
            }
        }
        // The majority must still be one, and must be able to serve the range alone.
        let now = store.led_range(group).ok().flatten();
        let refusal = if !is_majority {
            Some("no majority of the replicas has one checksum")
        } else if marker.changing || now.is_none_or(|now| now.generation != marker.descriptor.generation) {
            Some("the range has changed during the check")
        } else if equal.iter().any(|node| store.lost_log(group).contains(node)) {
            Some("another replica is in quarantine")
        } else {
            None
        };
        for replica in differing {
            let successor = reference.node;
            replica.rebuilt = Some(match refusal {
                Some(why) => Err(why.to_owned()),
                None if replica.node == store.node() => store.quarantine_differing(group, successor).await,
                None => self
                    .call(replica.node, RepairCall::quarantine(group, successor))
                    .await
                    .unwrap_or_else(Err),
            });
        }
    }

    /// The first entries in which a replica differs.
    async fn differences(
        &self,
        id: CheckId,
        reference: &Reading,
        other: &Reading,
    ) -> Option<Vec<Difference>> {
        let (expected, found) = (reference.chunks.as_ref().ok()?, other.chunks.as_ref().ok()?);
        // Only the end of an equal chunk is a position from which both continue alike.
        let equal = expected.iter().zip(found).take_while(|(a, b)| a.checksum == b.checksum).last();
        let from = match equal {
            Some((a, b)) => a.next.iter().chain(&b.next).min()?.clone(),
            None => Position::default(),
        };
        let expected = self.chunk(reference.node, id, from.clone(), true).await.ok()?;
        let found = self.chunk(other.node, id, from, true).await.ok()?;
        let end = expected.next.iter().chain(&found.next).min();
        Some(report::differences(expected.entries, found.entries, end))
    }

    /// Writes the evidence to the log and to SHOW RANGE LOG.
    fn publish(&self, marker: &CheckMarker, report: &RangeReport) {
        let RangeStatuses { store, overview, .. } = &self.ranges;
        let evidence =
            format!("the replicas differ at log index {}: {}", marker.index, report.lines(false).join(". "));
        self.found(format!("range {}: {evidence}", report.range.0));
        let rebuilt = report.replicas.iter().filter(|replica| replica.rebuilt == Some(Ok(())));
        let rebuilt: Vec<String> = rebuilt.map(|replica| replica.node.0.to_string()).collect();
        let mut differences = report.replicas.iter().flat_map(|replica| &replica.differences);
        overview.log().add(
            Action::Repair,
            RangeEvent {
                at: store.wall_time(),
                node: store.node(),
                range: report.range.home_range(),
                change: match rebuilt.is_empty() {
                    true => "keep replicas that differ".to_owned(),
                    false => format!("rebuild the replica on node {}, which differs", rebuilt.join(" and ")),
                },
                key: differences.find_map(|difference| difference.key.clone()),
                reason: evidence,
                error: report.replicas.iter().find_map(|replica| replica.rebuilt.clone()?.err()),
            },
        );
    }
}
