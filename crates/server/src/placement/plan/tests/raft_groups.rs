//! Which Raft groups join, and which ranges leave theirs.

use std::time::Duration;

use catalog::zone::ZoneMap;
use tokio::time::Instant;

use super::*;
use crate::placement::raft_groups::{ENABLED, Regrouping};
use crate::placement::ties::Ties;

const IDLE_AFTER: Duration = Duration::from_secs(60);

struct Planner {
    view: View,
    zones: ZoneMap,
    regrouping: Regrouping,
    now: Instant,
}

impl Planner {
    /// The first range, and then ranges of rows with these leaseholders and 20 requests per second.
    fn new(leaders: &[u64]) -> Planner {
        assert!(ENABLED.entry().set(1));
        let zones = ZoneMap::new(&catalog::Snapshot::default(), &Zone::default(), 3);
        let row = |n: u8| Key::from([exec::first_row_key().as_bytes(), &[n]].concat());
        let mut view =
            cluster(&[""; 3], [1].iter().chain(leaders).map(|at| range(&[1, 2, 3], *at, MIB)).collect());
        for (n, range) in (0..).zip(view.ranges.values_mut()) {
            range.span = Span::new(if n == 0 { Key::MIN } else { row(n) }, row(n + 1));
            (range.zone, range.load.requests) = (zones.at(&range.span).clone(), 20.0);
        }
        Planner { view, zones, regrouping: Regrouping::default(), now: Instant::now() }
    }

    /// The ids of the ranges that leave.
    fn advise(&mut self, ties: &[(u64, u64, f64)]) -> Vec<u64> {
        let ties = Ties(ties.iter().map(|(a, b, rate)| ((RangeId(*a), RangeId(*b)), *rate)).collect());
        self.view.joins.clear();
        let leaves = self.regrouping.advise(&mut self.view, (&self.zones, &ties), IDLE_AFTER, self.now);
        leaves.iter().map(|leave| leave.range.0).collect()
    }

    fn joins(&mut self, ties: &[(u64, u64, f64)]) -> Vec<(u64, u64)> {
        self.advise(ties);
        self.view.joins.iter().map(|(a, b)| (a.0, b.0)).collect()
    }

    fn host(&mut self) -> &mut RangeView {
        self.view.ranges.get_mut(&RangeId(2)).unwrap()
    }

    /// Makes the ranges 3 and 4 guests of 2.
    fn grouped() -> Planner {
        let mut planner = Planner::new(&[1, 1, 1]);
        let descriptor = |id: RangeId, range: &RangeView| RangeDescriptor {
            id,
            span: range.span.clone(),
            replicas: Vec::new(),
            generation: 1,
            raft_group: None,
        };
        let mut group = descriptor(RangeId(2), planner.host());
        for id in [3, 4].map(RangeId) {
            group = group.joined(&descriptor(id, &planner.view.ranges.remove(&id).unwrap()));
        }
        planner.view.raft_groups.insert(group.id, group);
        planner
    }
}

#[test]
fn many_weak_ties_join_ranges_and_a_single_one_does_not() {
    let mut planner = Planner::new(&[1; 4]);
    assert_eq!(planner.joins(&[(2, 3, 0.5)]), []);
    assert_eq!(planner.joins(&[(1, 2, 50.0)]), [], "the system keys stay alone");
    assert_eq!(planner.joins(&[(2, 3, 0.6), (2, 4, 0.5), (3, 5, 0.5), (4, 5, 0.6)]), [(2, 3), (4, 5)]);
    planner.host().bytes = 4 << 30;
    assert_eq!(planner.joins(&[(2, 3, 50.0)]), []);
}

#[test]
fn the_leaderships_come_together_before_a_join() {
    let mut planner = Planner::new(&[2, 3]);
    planner.advise(&[(2, 3, 10.0)]);
    let joining = |view: &View| plan(view).into_iter().find(|step| step.reason == Reason::Join).unwrap();
    let first = joining(&planner.view);
    assert_eq!((first.range, first.change), (RangeId(3), Change::Leader { to: NodeId(2) }));
    execute(&mut planner.view, &first);
    assert_eq!(joining(&planner.view).change, Change::Join { right: RangeId(3), generation: 1 });
}

#[test]
fn the_pause_after_a_failed_join_doubles() {
    let mut planner = Planner::new(&[1, 1]);
    for seconds in [5, 10, 20] {
        planner.regrouping.join_has_failed(RangeId(3), planner.now);
        planner.now += Duration::from_secs(seconds - 1);
        assert_eq!(planner.joins(&[(2, 3, 10.0)]), []);
        planner.now += Duration::from_secs(1);
        assert_eq!(planner.joins(&[(2, 3, 10.0)]), [(2, 3)]);
    }
}

#[test]
fn guests_leave_a_group_that_is_too_large_or_idle_or_has_another_zone() {
    let leaving = |change: fn(&mut Planner)| {
        let mut planner = Planner::grouped();
        assert_eq!(planner.advise(&[]), [0_u64; 0]);
        change(&mut planner);
        planner.advise(&[])
    };
    assert_eq!(leaving(|planner| planner.host().bytes = 5 << 30), [3]);
    assert_eq!(leaving(|planner| planner.host().zone = Arc::new(zone(&[("num_replicas", "5")]))), [3, 4]);
    assert_eq!(leaving(|planner| planner.now += IDLE_AFTER), [0_u64; 0]);
    assert_eq!(
        leaving(|planner| (planner.now, planner.host().load.requests) = (planner.now + IDLE_AFTER, 0.0)),
        [3, 4]
    );
}

#[test]
fn a_group_that_fills_its_node_ends_only_if_another_node_has_room() {
    let mut planner = Planner::grouped();
    planner.view.is_measured = true;
    planner.host().cost = Some(Cost { lead: 1.0, is_hot: true, ..Cost::default() });
    for node in planner.view.nodes.values_mut() {
        node.usage = Usage { cores: 2.0, utilization: 1.0, ..Usage::default() };
    }
    assert_eq!(planner.advise(&[]), [0_u64; 0]);
    planner.view.nodes.get_mut(&NodeId(3)).unwrap().usage.utilization = 0.2;
    assert_eq!(planner.advise(&[]), [3, 4]);
}
