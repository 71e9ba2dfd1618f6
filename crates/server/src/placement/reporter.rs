//! [`Reporter`]: tells the planner the totals of this node, and those of its ranges that have changed.
//!
//! Both sides keep what was last reported of each range. A cursor names that state. If the planner has another cursor,
//! because it is new or an answer was lost, it gets all ranges again.

use std::collections::BTreeMap;
use std::sync::Arc;

use base::env::Cpu;
use base::{GroupId, ProcessId};
use parking_lot::Mutex;
use placement_planner::usage::{Usage, UsageMeter};
use proto::KvError;
use replica::{RangeCpu, RangeSelection, Store};
use serde::{Deserialize, Serialize};
use tokio::time::Instant;

use super::Limits;
use super::overview::LedRange;

/// A size or a rate is reported again when it has changed by this share.
const TOLERANCE: f64 = 0.05;
/// Smaller changes of requests per second, and of cores, do not count. So the load of an idle range stops changing.
const REQUESTS_MIN: f64 = 0.1;
const CORES_MIN: f64 = 1e-6;

/// The ranges that a node leads.
pub type LedRanges = BTreeMap<GroupId, (LedRange, RangeCpu)>;

/// Names one report: the run of the node's process, and the number of the report in it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Cursor(ProcessId, u64);

/// How the ranges that a node leads differ from an earlier report.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Changes {
    /// The name of this report.
    pub cursor: Cursor,
    /// There is no earlier report: `changed` has all ranges.
    pub is_whole: bool,
    /// New and changed ranges.
    pub changed: Vec<(LedRange, RangeCpu)>,
    /// Ranges that it no longer leads.
    pub gone: Vec<GroupId>,
}

impl Changes {
    /// Brings the ranges of the earlier report up to date.
    pub fn apply(self, ranges: &mut LedRanges) {
        if self.is_whole {
            ranges.clear();
        }
        for id in &self.gone {
            ranges.remove(id);
        }
        ranges.extend(self.changed.into_iter().map(|range| (range.0.descriptor.id, range)));
    }
}

/// Measures this node, and remembers what the planner knows of it.
pub struct Reporter {
    cpu: Arc<dyn Cpu>,
    limits: Limits,
    meter: Mutex<UsageMeter>,
    reported: Mutex<Reported>,
}

#[derive(Default)]
struct Reported {
    number: u64,
    ranges: LedRanges,
    /// The applied entry at which the descriptor of each range was read.
    applied: BTreeMap<GroupId, Option<u64>>,
}

impl Reporter {
    /// For a node with these processors and flags.
    pub fn new(cpu: Arc<dyn Cpu>, limits: Limits) -> Reporter {
        Reporter { cpu, limits, meter: Mutex::default(), reported: Mutex::default() }
    }

    /// The flags of this node, or the cluster settings that replace them.
    pub fn limits(&self) -> Limits {
        self.limits.with_settings()
    }

    /// Measures the usage of this node, which has had so many `commits` since it started.
    pub fn measure(&self, commits: u64) -> Usage {
        let meter = &mut *self.meter.lock();
        meter.update(Instant::now(), self.cpu.reading(), commits);
        meter.last()
    }

    /// The usage that was measured last.
    pub fn usage(&self) -> Usage {
        self.meter.lock().last()
    }

    /// What has changed `since` a report. Descriptors are read only of ranges that have applied an entry.
    ///
    /// # Errors
    /// If an engine cannot be read.
    pub fn changes(
        &self,
        store: &Store,
        process: ProcessId,
        since: Option<Cursor>,
    ) -> Result<Changes, KvError> {
        let reported = &mut *self.reported.lock();
        let (mut now, mut applied) = (LedRanges::new(), BTreeMap::new());
        for activity in store.activities(RangeSelection::All) {
            let id = activity.group;
            // A merge may have absorbed it by now.
            let Ok(bytes) = store.size(id) else { continue };
            let known =
                reported.ranges.get(&id).filter(|_| reported.applied.get(&id) == Some(&activity.applied));
            let (descriptor, mergeable) = match known {
                Some((known, _)) => (known.descriptor.clone(), known.mergeable),
                None => {
                    let Ok(Some(descriptor)) = store.led_range(id) else { continue };
                    (descriptor, store.is_mergeable(id)?)
                }
            };
            applied.insert(id, activity.applied);
            now.insert(id, (LedRange { descriptor, bytes, load: activity.load, mergeable }, activity.cpu));
        }
        reported.applied = applied;
        Ok(reported.advance(now, process, since))
    }
}

impl Reported {
    fn advance(&mut self, mut now: LedRanges, process: ProcessId, since: Option<Cursor>) -> Changes {
        let is_whole = since != Some(Cursor(process, self.number));
        if is_whole {
            self.ranges.clear();
        }
        self.number += 1;
        let gone = self.ranges.keys().copied().filter(|id| !now.contains_key(id)).collect();
        now.retain(|id, range| self.ranges.get(id).is_none_or(|known| differ(known, range)));
        let changes = Changes {
            cursor: Cursor(process, self.number),
            is_whole,
            changed: now.into_values().collect(),
            gone,
        };
        changes.clone().apply(&mut self.ranges);
        changes
    }
}

fn differ((a, a_cpu): &(LedRange, RangeCpu), (b, b_cpu): &(LedRange, RangeCpu)) -> bool {
    let far = |a: f64, b: f64, least: f64| (a - b).abs() > least.max(TOLERANCE * a.max(b));
    a.descriptor != b.descriptor
        || a.mergeable != b.mergeable
        || a.load.gateway != b.load.gateway
        || far(a.bytes as f64, b.bytes as f64, 0.0)
        || far(a.load.requests, b.load.requests, REQUESTS_MIN)
        || far(a_cpu.reads, b_cpu.reads, CORES_MIN)
        || far(a_cpu.writes, b_cpu.writes, CORES_MIN)
        || far(a_cpu.divided, b_cpu.divided, TOLERANCE)
}

#[cfg(test)]
mod tests {
    use base::Span;
    use proto::wire::message::{decode, encode};
    use proto::{RangeDescriptor, RangeLoad};

    use super::*;

    fn ranges(count: u64) -> LedRanges {
        let range = |id| {
            let descriptor = RangeDescriptor {
                id,
                span: Span::all(),
                generation: 1,
                replicas: Vec::new(),
                raft_group: None,
            };
            let range = LedRange { descriptor, bytes: 1_000, load: RangeLoad::default(), mergeable: false };
            (id, (range, RangeCpu::default()))
        };
        (0..count).map(GroupId).map(range).collect()
    }

    #[test]
    fn a_report_has_only_the_changes() {
        let (mut node, mut now, mut planner) = (Reported::default(), ranges(1_000), LedRanges::new());
        let mut cursor = None;
        let mut report = |now: &LedRanges| {
            let sent = encode(&node.advance(now.clone(), ProcessId(1), cursor));
            let changes: Changes = decode(&sent).unwrap();
            let counts = (changes.changed.len(), changes.gone.len());
            cursor = Some(changes.cursor);
            changes.apply(&mut planner);
            assert!(planner.len() == now.len() && now.iter().all(|(id, range)| !differ(range, &planner[id])));
            counts
        };
        assert_eq!(report(&now), (1_000, 0));
        assert_eq!(report(&now), (0, 0));
        now.remove(&GroupId(1));
        now.get_mut(&GroupId(2)).unwrap().0.descriptor.generation += 1;
        assert_eq!(report(&now), (1, 1));
        // Small changes add up.
        for changed in [0, 1] {
            now.get_mut(&GroupId(3)).unwrap().0.bytes += 30;
            assert_eq!(report(&now), (changed, 0));
        }
    }

    #[test]
    fn a_lost_answer_or_a_restart_gives_a_whole_report() {
        let mut node = Reported::default();
        let known = Some(node.advance(ranges(3), ProcessId(1), None).cursor);
        assert!(!node.advance(ranges(2), ProcessId(1), known).is_whole);
        let mut planner = ranges(3);
        node.advance(ranges(2), ProcessId(1), known).apply(&mut planner);
        assert_eq!(planner.len(), 2);

        let mut restarted = Reported::default();
        restarted.advance(ranges(2), ProcessId(2), None);
        assert!(restarted.advance(ranges(2), ProcessId(2), known).is_whole);
    }
}
