//! The sizes of spans and ranges, as the nodes with their replicas measure them.
//!
//! Each node gets one question for all ranges that it is to measure. The leaseholder is asked first, because it has
//! applied all writes that were acknowledged. If it does not answer, the other voters follow.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use base::{GroupId, NodeId, RangeId, Span};
use futures::future::join_all;
use proto::{ClusterView, KvError, RangeStatus, SpanSizes};
use replica::Store;

use super::measurement::Measurement;
use super::range_status::{RangeStatuses, covers};

/// A node reads the beginning of each span.
const MEASURE_WITHIN: Duration = Duration::from_secs(30);
/// A list of ranges does not wait longer for what is not flushed.
const UNFLUSHED_WITHIN: Duration = Duration::from_secs(2);

/// The parts of some spans that lie in one range.
struct Task {
    group: GroupId,
    /// The position of each span, and its part.
    parts: Vec<(usize, Span)>,
    /// The nodes that have not been asked, the best one last.
    nodes: Vec<NodeId>,
}

/// See [`Measurement::Sizes`].
pub(super) async fn measure_here(store: &Store, parts: Vec<(GroupId, Vec<Span>)>) -> Vec<Option<Vec<u64>>> {
    let mut sizes = Vec::with_capacity(parts.len());
    for (range, spans) in parts {
        sizes.push(store.uncompressed_sizes(range, spans).await.ok());
    }
    sizes
}

impl RangeStatuses {
    /// See [`proto::RangeAdmin::sizes`].
    ///
    /// # Errors
    /// If the ranges cannot be read here.
    pub async fn sizes(&self, spans: &[Span]) -> Result<SpanSizes, KvError> {
        let mut sizes = SpanSizes { bytes: vec![0; spans.len()], is_complete: true };
        let (starts, ends) = (spans.iter().map(|span| &span.start), spans.iter().map(|span| &span.end));
        let (Some(start), Some(end)) = (starts.min(), ends.max()) else { return Ok(sizes) };
        let ranges = self.all(&Span::new(start.clone(), end.clone())).await?;
        let mut parts = vec![Vec::new(); ranges.len()];
        for (at, span) in spans.iter().enumerate() {
            let first = ranges.partition_point(|range| range.descriptor.span.end <= span.start);
            let count = ranges[first..].partition_point(|range| range.descriptor.span.start < span.end);
            let overlapping = &ranges[first..first + count];
            sizes.is_complete &= covers(overlapping, span);
            for (range, parts) in overlapping.iter().zip(&mut parts[first..]) {
                parts.extend(range.descriptor.span.intersect(span).map(|part| (at, part)));
            }
        }
        let tasks = ranges.iter().zip(parts).filter(|(_, parts)| !parts.is_empty());
        let mut tasks: Vec<Task> = tasks.map(|(range, parts)| self.task(range, parts)).collect();
        while !tasks.is_empty() {
            let mut by_node: BTreeMap<NodeId, Vec<Task>> = BTreeMap::new();
            for mut task in tasks.drain(..) {
                match task.nodes.pop() {
                    Some(node) => by_node.entry(node).or_default().push(task),
                    None => sizes.is_complete = false,
                }
            }
            let asking = by_node.into_iter().map(|(node, tasks)| self.measure_at(node, tasks));
            for (task, answer) in join_all(asking).await.into_iter().flatten() {
                match answer {
                    Some(bytes) => {
                        task.parts.iter().zip(bytes).for_each(|((at, _), n)| sizes.bytes[*at] += n)
                    }
                    None => tasks.push(task),
                }
            }
        }
        Ok(sizes)
    }

    fn task(&self, range: &RangeStatus, parts: Vec<(usize, Span)>) -> Task {
        let here = self.store.node();
        let voters = range.descriptor.voters();
        let mut nodes: Vec<NodeId> =
            voters.filter(|node| *node == here || self.peers.is_live(*node)).collect();
        nodes.sort_by_key(|node| (range.leaseholder == Some(*node), *node == here));
        Task { group: range.descriptor.id, parts, nodes }
    }

    /// Each task with the sizes of its parts, if the node has measured them.
    async fn measure_at(&self, node: NodeId, tasks: Vec<Task>) -> Vec<(Task, Option<Vec<u64>>)> {
        let mut question = Vec::with_capacity(tasks.len());
        for task in &tasks {
            question.push((task.group, task.parts.iter().map(|(_, span)| span.clone()).collect()));
        }
        let answers = if node == self.store.node() {
            measure_here(&self.store, question).await
        } else {
            let call = Measurement::sizes(question);
            let answers = tokio::time::timeout(MEASURE_WITHIN, self.peers.call_around(node, &call)).await;
            answers.ok().and_then(Result::ok).unwrap_or_default()
        };
        let mut answers = answers.into_iter();
        tasks.into_iter().map(|task| (task, answers.next().flatten())).collect()
    }

    /// [`RangeStatuses::all`] for people: the sizes include what the leaseholders have not flushed yet.
    ///
    /// # Errors
    /// If the ranges cannot be read here.
    pub async fn all_with_unflushed(&self, span: &Span) -> Result<Vec<RangeStatus>, KvError> {
        let mut ranges = self.all(span).await?;
        let nodes: BTreeSet<NodeId> = ranges.iter().filter_map(|range| range.leaseholder).collect();
        let answers = join_all(nodes.into_iter().map(|node| self.unflushed_at(node))).await;
        let unflushed: BTreeMap<RangeId, u64> = answers.into_iter().flatten().collect();
        for range in &mut ranges {
            range.bytes += unflushed.get(&range.descriptor.range_id()).copied().unwrap_or(0);
        }
        Ok(ranges)
    }

    async fn unflushed_at(&self, node: NodeId) -> Vec<(RangeId, u64)> {
        if node == self.store.node() {
            return self.store.unflushed_sizes().await;
        }
        let call = Measurement::unflushed();
        let answer = tokio::time::timeout(UNFLUSHED_WITHIN, self.peers.call(node, &call)).await;
        answer.ok().and_then(Result::ok).unwrap_or_default()
    }
}
