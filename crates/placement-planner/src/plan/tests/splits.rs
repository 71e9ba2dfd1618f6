//! Where the parts of a range are after its split (GR8).

use std::time::Duration;

use catalog::zone::ZoneMap;
use tokio::time::Instant;

use super::*;
use crate::raft_groups::Regrouping;
use crate::ties::{AVERAGED_OVER, Ties};

const PARENT: GroupId = GroupId(2);
const CHILD: GroupId = GroupId(9);

struct Planner {
    view: View,
    zones: ZoneMap,
    regrouping: Regrouping,
    ties: Ties,
    now: Instant,
}

fn row(n: u8) -> Key {
    Key::from([catalog::keys::first_row().as_bytes(), &[n]].concat())
}

impl Planner {
    /// Node 1 leads the first range and the parent, which has the rows 10 to 20. The others lead one range each.
    fn new(change: impl FnOnce(&mut RangeView)) -> Planner {
        let zones = ZoneMap::new(&catalog::Snapshot::default(), &Zone::default(), 3);
        let mut view = cluster(&[""; 3], [1, 1, 2, 3].map(|at| range(&[1, 2, 3], at, MIB)).to_vec());
        for (n, range) in (0..4_u8).zip(view.ranges.values_mut()) {
            range.span = Span::new(if n == 0 { Key::MIN } else { row(10 * n) }, row(10 * n + 10));
            range.zone = zones.at(&range.span).clone();
        }
        view.shares_groups = true;
        let (regrouping, ties) = (Regrouping::default(), Ties::default());
        let mut planner = Planner { view, zones, regrouping, ties, now: Instant::now() };
        planner.range(PARENT).load.requests = 50.0;
        change(planner.range(PARENT));
        assert_eq!(planner.plan(), []);
        planner
    }

    fn range(&mut self, id: GroupId) -> &mut RangeView {
        self.view.ranges.get_mut(&id).unwrap()
    }

    /// As on a node, the load of both parts is counted anew, and the child is in no cohort.
    fn split(&mut self) {
        let parent = self.range(PARENT);
        parent.load = RangeLoad::default();
        let span = Span::new(row(15), std::mem::replace(&mut parent.span.end, row(15)));
        let child = RangeView { span, guests: Vec::new(), cohort: None, ..parent.clone() };
        self.view.ranges.insert(CHILD, child);
    }

    /// Carries out one plan, and returns the reasons of its moves.
    fn plan(&mut self) -> Vec<Reason> {
        self.view.joins.clear();
        self.regrouping.advise(&mut self.view, (&self.zones, &self.ties), Duration::MAX, self.now);
        let moves = plan(&self.view);
        moves.iter().for_each(|step| execute(&mut self.view, step));
        moves.iter().map(|step| step.reason).collect()
    }

    fn load_both(&mut self, requests: f64) {
        for id in [PARENT, CHILD] {
            self.range(id).load.requests = requests;
        }
    }
}

fn with_guest(range: &mut RangeView) {
    range.guests.push(Span::new(row(40), row(50)));
}

fn in_cohort(range: &mut RangeView) {
    range.cohort = Some(PARENT);
}

#[test]
fn the_child_of_a_tied_range_joins_it_without_a_transfer() {
    for tie in [with_guest as fn(&mut RangeView), in_cohort] {
        let mut planner = Planner::new(tie);
        planner.split();
        // The child has no leaseholder at first.
        let child = planner.view.ranges.remove(&CHILD).unwrap();
        planner.view.complete = false;
        assert_eq!(planner.plan(), []);
        planner.view.ranges.insert(CHILD, child);
        planner.view.complete = true;
        assert_eq!(planner.plan(), []);
        planner.load_both(1_000.0);
        assert_eq!(planner.plan(), []);
        planner.ties.0.insert((PARENT, CHILD), 100.0);
        assert_eq!(planner.plan(), [Reason::Join]);
        assert!(!planner.view.ranges.contains_key(&CHILD));
        assert_eq!(planner.plan(), []);
        assert!(planner.view.just_split.is_empty());
    }
}

#[test]
fn a_child_that_gets_no_ties_is_spread_later() {
    let mut planner = Planner::new(with_guest);
    planner.split();
    assert_eq!(planner.plan(), []);
    planner.now += AVERAGED_OVER - Duration::from_secs(1);
    assert_eq!(planner.plan(), []);
    planner.now += Duration::from_secs(1);
    assert_eq!(planner.plan(), [Reason::Leaders]);
}

#[test]
fn the_parts_of_a_range_without_ties_are_spread_at_once() {
    let idle_group: fn(&mut RangeView) = |range| {
        with_guest(range);
        range.load.requests = 0.0;
    };
    for change in [idle_group, |_| {}] {
        let mut planner = Planner::new(change);
        planner.split();
        assert_eq!(planner.plan(), [Reason::Leaders]);
    }
}

#[test]
fn a_split_for_load_spreads_the_load_at_once() {
    let mut planner = Planner::new(|range| {
        in_cohort(range);
        range.load.requests = 2_400.0;
    });
    planner.split();
    planner.load_both(1_300.0);
    assert_eq!(planner.plan(), [Reason::Load]);
}

#[test]
fn an_overloaded_node_gives_a_part_away() {
    let mut planner = Planner::new(with_guest);
    planner.split();
    planner.load_both(11_000.0);
    assert_eq!(planner.plan(), [Reason::Load]);
}

#[test]
fn a_child_follows_its_clients() {
    let mut planner = Planner::new(with_guest);
    planner.split();
    let load = &mut planner.range(CHILD).load;
    (load.requests, load.gateway) = (200.0, Some(NodeId(3)));
    assert_eq!(planner.plan(), [Reason::Clients]);
}

#[test]
fn the_halves_of_a_raft_group_are_not_held() {
    let planner = &mut Planner::new(with_guest);
    let mut splits = crate::splits::RecentSplits::default();
    splits.update(&planner.view, |id| id == PARENT, planner.now);
    planner.split();
    assert!(splits.update(&planner.view, |_| false, planner.now).is_empty());
}
