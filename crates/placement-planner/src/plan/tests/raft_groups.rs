//! Which Raft groups join, and which ranges leave theirs.

use std::time::Duration;

use catalog::zone::ZoneMap;
use tokio::time::Instant;

use super::*;
use crate::alignment::tests::key;
use crate::raft_groups::Regrouping;
use crate::ties::Ties;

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
        let zones = ZoneMap::new(&catalog::Snapshot::default(), &Zone::default(), 3);
        let row = |n: u16| Key::from([catalog::keys::first_row().as_bytes(), &n.to_be_bytes()].concat());
        let mut view =
            cluster(&[""; 3], [1].iter().chain(leaders).map(|at| range(&[1, 2, 3], *at, MIB)).collect());
        for (n, range) in (0..).zip(view.ranges.values_mut()) {
            range.span = Span::new(if n == 0 { Key::MIN } else { row(n) }, row(n + 1));
            (range.zone, range.load.requests) = (zones.at(&range.span).clone(), 20.0);
        }
        view.shares_groups = true;
        Planner { view, zones, regrouping: Regrouping::default(), now: Instant::now() }
    }

    /// The ids of the ranges that leave, and of the groups that are split or halved.
    fn advise(&mut self, ties: &[(u64, u64, f64)]) -> Vec<u64> {
        let ties = Ties(ties.iter().map(|(a, b, rate)| ((GroupId(*a), GroupId(*b)), *rate)).collect());
        self.view.joins.clear();
        let advice = self.regrouping.advise(&mut self.view, (&self.zones, &ties), IDLE_AFTER, self.now);
        let divided = advice.divisions.iter().map(|division| division.range.0);
        divided.chain(advice.halves.iter().map(|half| half.group.0)).collect()
    }

    fn joins(&mut self, ties: &[(u64, u64, f64)]) -> Vec<Vec<u64>> {
        self.advise(ties);
        self.view.joins.iter().map(|groups| groups.iter().map(|id| id.0).collect()).collect()
    }

    fn host(&mut self) -> &mut RangeView {
        self.view.ranges.get_mut(&GroupId(2)).unwrap()
    }

    /// Makes the ranges 3 and 4 guests of 2.
    fn grouped() -> Planner {
        let mut planner = Planner::new(&[1; 4]);
        let descriptor = |id: GroupId, range: &RangeView| RangeDescriptor {
            id,
            span: range.span.clone(),
            replicas: Vec::new(),
            generation: 1,
            raft_group: None,
        };
        let mut group = descriptor(GroupId(2), planner.host());
        for id in [3, 4].map(GroupId) {
            group = group.joined(&descriptor(id, &planner.view.ranges.remove(&id).unwrap()));
        }
        planner.host().guests = group.guests().cloned().collect();
        planner.view.raft_groups.insert(group.id, group);
        planner
    }
}

#[test]
fn many_weak_ties_join_ranges_and_a_single_one_does_not() {
    let mut planner = Planner::new(&[1; 4]);
    assert!(planner.joins(&[(2, 3, 2.0)]).is_empty());
    assert_eq!(planner.joins(&[(2, 3, 2.0), (2, 4, 1.0), (3, 5, 1.0), (4, 5, 2.0)]), [[2, 3, 4, 5]]);
    planner.host().bytes = 4 << 30;
    assert_eq!(planner.joins(&[(2, 3, 50.0), (3, 4, 10.0)]), [[3, 4]]);
}

#[test]
fn the_weak_ties_of_one_table_add_up() {
    let ties: Vec<_> = (1..=10).map(|n| (2 * n, 2 * n + 1, 0.5)).collect();
    let mut planner = Planner::new(&[1; 20]);
    assert!(planner.joins(&ties).is_empty());
    for (id, range) in planner.view.ranges.iter_mut().skip(1) {
        range.span = Span::new(key(1, &[id.0]), key(1, &[id.0 + 1]));
    }
    assert_eq!(planner.joins(&ties).len(), 10);
}

#[test]
fn large_values_without_requests_join_their_rows_while_these_are_in_use_and_have_room() {
    let mut planner = Planner::new(&[1; 5]);
    let row = |id: u64| datum::apart::row_key(key(1, &[id]).as_bytes(), 3);
    let value = |id: u64| datum::apart::key(row(id).as_bytes(), 2);
    let edges = [key(0, &[]), row(50), value(10), value(20), value(60), Key::MAX];
    for (range, edges) in planner.view.ranges.values_mut().skip(1).zip(edges.windows(2)) {
        range.span = Span::new(edges[0].clone(), edges[1].clone());
        range.load.requests = if edges[0] < value(0) { 20.0 } else { 0.0 };
    }
    planner.view.primary_indexes.insert(1, 3);
    assert_eq!(planner.joins(&[]), [vec![2, 4, 5], vec![3, 6]]);
    // Ties come first.
    assert_eq!(planner.joins(&[(2, 3, 10.0)]), [[2, 3]]);
    planner.host().bytes = (2 << 30) - MIB;
    assert_eq!(planner.joins(&[]), [[2, 4], [3, 6]]);
    planner.host().load.requests = 1.0;
    assert_eq!(planner.joins(&[]), [[3, 6]]);
}

#[test]
fn a_range_with_system_keys_is_split_before_its_rows_join() {
    let mut planner = Planner::new(&[1; 2]);
    assert_eq!(planner.advise(&[(1, 2, 50.0)]), [1]);
    assert!(planner.view.joins.is_empty());
}

#[test]
fn a_weak_tie_to_a_guest_joins_its_busy_group() {
    assert_eq!(Planner::grouped().joins(&[(4, 5, 0.5)]), [[2, 5]]);
}

#[test]
fn three_hundred_ranges_of_three_nodes_join_in_fifty_plans() {
    let mut planner = Planner::new(&(0..300).map(|n| 1 + n % 3).collect::<Vec<_>>());
    let mut transfers = 0;
    for _ in 0..50 {
        let ids: Vec<u64> = planner.view.ranges.keys().skip(1).map(|id| id.0).collect();
        planner.advise(&ids.windows(2).map(|pair| (pair[0], pair[1], 0.5)).collect::<Vec<_>>());
        for step in plan(&planner.view).iter().filter(|step| step.reason == Reason::Join) {
            transfers += usize::from(matches!(step.change, Change::Leader { .. }));
            execute(&mut planner.view, step);
        }
    }
    assert_eq!((planner.view.ranges.len(), transfers), (2, 200));
}

#[test]
fn without_rebalancing_only_groups_on_the_same_nodes_join() {
    let mut planner = Planner::new(&[1, 1, 2]);
    planner.advise(&[(2, 3, 50.0), (3, 4, 50.0)]);
    let mut draft = Draft::new(&planner.view);
    draft.join_raft_groups(&planner.view, false);
    let moves: Vec<_> = draft.moves.into_iter().map(|step| (step.range, step.change)).collect();
    assert_eq!(moves, [(GroupId(2), Change::Join { right: GroupId(3), generation: 1 })]);
}

#[test]
fn replicas_that_have_come_for_a_join_do_not_move_back_for_sizes_while_the_leadership_cannot_follow() {
    let mut planner = Planner::new(&[1, 2]);
    let empty = planner.view.nodes[&NodeId(3)].clone();
    planner.view.nodes.insert(NodeId(4), empty);
    planner.view.nodes.get_mut(&NodeId(1)).unwrap().leaving = true;
    let mut moves = |ties: &[(u64, u64, f64)]| {
        planner.advise(ties);
        let mut draft = Draft::new(&planner.view);
        draft.free.remove(&GroupId(1));
        draft.join_raft_groups(&planner.view, true);
        draft.even_out_sizes();
        draft.moves.iter().map(|step| step.reason).collect::<Vec<_>>()
    };
    assert!(moves(&[]).contains(&Reason::Size));
    assert_eq!(moves(&[(2, 3, 50.0)]), []);
}

#[test]
fn ranges_with_clients_at_different_nodes_stay_apart() {
    let mut planner = Planner::new(&[2, 3, 1]);
    for id in [2, 3].map(GroupId) {
        let range = planner.view.ranges.get_mut(&id).unwrap();
        (range.load.requests, range.is_with_clients, range.moved_recently) = (200.0, true, true);
    }
    assert_eq!(planner.joins(&[(2, 3, 50.0), (3, 4, 10.0)]), [[3, 4]]);
}

#[test]
fn the_pause_after_a_failed_join_doubles() {
    let mut planner = Planner::new(&[1, 1]);
    for seconds in [5, 10, 20] {
        planner.regrouping.join_has_failed(GroupId(3), planner.now);
        planner.now += Duration::from_secs(seconds - 1);
        assert!(planner.joins(&[(2, 3, 10.0)]).is_empty());
        planner.now += Duration::from_secs(1);
        assert_eq!(planner.joins(&[(2, 3, 10.0)]), [[2, 3]]);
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
    assert_eq!(leaving(|planner| planner.host().bytes = 5 << 30), [2]);
    assert_eq!(leaving(|planner| planner.host().zone = Arc::new(zone(&[("num_replicas", "5")]))), [3, 4]);
    assert_eq!(leaving(|planner| planner.now += IDLE_AFTER), [0_u64; 0]);
    assert_eq!(
        leaving(|planner| (planner.now, planner.host().load.requests) = (planner.now + IDLE_AFTER, 0.0)),
        [3, 4]
    );
}

#[test]
fn a_group_has_no_limit_of_size_until_a_second_node_comes() {
    let mut planner = Planner::grouped();
    let others = planner.view.nodes.split_off(&NodeId(2));
    planner.view.ranges.values_mut().for_each(|range| range.voters = [NodeId(1)].into());
    planner.host().bytes = 50 << 30;
    assert_eq!(planner.advise(&[(2, 5, 50.0)]), [0_u64; 0]);
    assert_eq!(planner.joins(&[(2, 5, 50.0)]), [[2, 5]]);
    planner.view.nodes.extend(others);
    assert_eq!(planner.advise(&[(2, 5, 50.0)]), [2]);
    assert!(planner.view.joins.is_empty());
}

#[test]
fn a_group_that_a_cut_has_left_as_large_loses_whole_guests() {
    for (after, by_value) in [(7 << 30, false), (5 << 30, true)] {
        let mut planner = Planner::grouped();
        let halves = [8 << 30, after].map(|bytes| {
            planner.host().bytes = bytes;
            planner.now += Duration::from_secs(30);
            let Planner { view, zones, regrouping, now } = &mut planner;
            regrouping.advise(view, (zones, &Ties::default()), IDLE_AFTER, *now).halves[0].by_value
        });
        assert_eq!(halves, [true, by_value]);
    }
}

#[test]
fn a_group_of_many_cores_is_halved_and_then_measured_again() {
    let mut planner = Planner::grouped();
    planner.view.is_measured = true;
    for (cores, seconds, halved) in
        [(7.0, 0, vec![]), (9.0, 0, vec![2]), (9.0, 29, vec![]), (9.0, 1, vec![2])]
    {
        planner.host().cost = Some(Cost { lead: cores, is_hot: true, ..Cost::default() });
        planner.now += Duration::from_secs(seconds);
        assert_eq!(planner.advise(&[]), halved);
    }
}
