//! Ranges that transactions use together: their cohorts, and the plans for them.

use super::*;
use crate::cohorts::{Cohorts, assign};
use crate::ties::Ties;

/// A range of a cohort, with replicas on the first three nodes.
fn member(cohort: u64, leader: u64, requests: f64) -> RangeView {
    let load = RangeLoad { requests, ..RangeLoad::default() };
    RangeView { cohort: Some(GroupId(cohort)), load, ..range(&[1, 2, 3], leader, 0) }
}

fn leaders(view: &View) -> Vec<u64> {
    view.ranges.values().map(|range| range.leader.0).collect()
}

/// The leaseholders of these ranges after all moves.
fn settled(nodes: &[&str], ranges: Vec<RangeView>) -> Vec<u64> {
    let mut view = cluster(nodes, ranges);
    settle(&mut view);
    leaders(&view)
}

#[test]
fn a_cohort_goes_to_the_node_that_leads_most_of_it_and_stays_there() {
    for requests in [10.0, 2_000.0] {
        let mut view = cluster(&[""; 3], [1, 2, 2, 3].map(|leader| member(1, leader, requests)).to_vec());
        let moves = settle(&mut view);
        assert_eq!(leaders(&view), [2; 4]);
        assert_eq!(moves.iter().map(|step| step.reason).collect::<Vec<_>>(), [Reason::Together; 2]);
    }
}

#[test]
fn load_and_numbers_are_evened_out_with_whole_cohorts() {
    for requests in [10.0, 1_000.0] {
        let led = settled(&[""; 3], (0..9).map(|n| member(n / 3, 1, requests)).collect());
        assert!(led.chunks(3).all(|cohort| cohort == [cohort[0]; 3]), "{led:?}");
        assert_eq!(led.iter().collect::<BTreeSet<_>>().len(), 3, "{led:?}");
    }
}

#[test]
fn a_cohort_follows_a_range_that_cannot_move() {
    let places = ["zone=a", "zone=b", "zone=c"];
    let mut near_clients = member(1, 3, 500.0);
    near_clients.load.gateway = Some(NodeId(3));
    let preferred = Arc::new(zone(&[("lease_preferences", "[[+zone=c]]")]));
    for fixed in [
        near_clients,
        RangeView { zone: preferred, ..member(1, 3, 10.0) },
        RangeView { moved_recently: true, ..member(1, 3, 10.0) },
    ] {
        assert_eq!(settled(&places, vec![fixed, member(1, 1, 10.0), member(1, 1, 10.0)]), [3; 3]);
    }
    let mut view = cluster(&places, [3, 1, 1].map(|leader| member(1, leader, 10.0)).to_vec());
    view.ranges.get_mut(&GroupId(1)).expect("the first range").span.start = Key::MIN;
    settle(&mut view);
    assert_eq!(leaders(&view), [3; 3]);
}

#[test]
fn a_cohort_without_a_common_node_has_few_leaseholders() {
    let far = |leader| RangeView { cohort: Some(GroupId(1)), ..range(&[4, 5, 6], leader, 0) };
    let led = settled(&[""; 6], vec![member(1, 1, 0.0), member(1, 2, 0.0), far(4), far(5)]);
    assert!(led[0] == led[1] && led[2] == led[3], "{led:?}");
}

#[test]
fn a_cohort_leaves_a_node_that_leaves() {
    let mut view = cluster(&[""; 4], vec![member(1, 1, 500.0); 4]);
    view.nodes.get_mut(&NodeId(1)).expect("a node").leaving = true;
    settle(&mut view);
    let led = leaders(&view);
    assert!(led[0] != 1 && led == [led[0]; 4], "{led:?}");
}

#[test]
fn only_an_overloaded_node_gives_away_a_part_of_a_cohort() {
    // Between the two limits, a cohort is neither taken apart nor brought together.
    assert_eq!(plan(&cluster(&[""; 3], vec![member(1, 1, 3_000.0); 6])), []);
    let spread = (0..6).map(|n| member(1, n % 3 + 1, 3_000.0)).collect();
    assert_eq!(plan(&cluster(&[""; 3], spread)), []);

    let led = settled(&[""; 3], vec![member(1, 1, 2_500.0); 10]);
    assert_eq!(led.iter().filter(|leader| **leader == 1).count(), 8, "{led:?}");
}

#[test]
fn a_range_does_not_leave_its_cohort_for_a_merge() {
    let small = |range: RangeView| RangeView { quiet: true, mergeable: true, ..range };
    let ranges = vec![small(range(&[1, 2, 3], 1, MIB)), small(member(1, 2, 10.0)), member(1, 2, 10.0)];
    assert_eq!(plan(&cluster(&[""; 3], ranges)), []);
}

/// The name of the cohort of each range, or 0. The ranges have these loads, and each has another leaseholder than the
/// one before it.
fn cohorts_of(loads: &[f64], ties: &[(u64, u64, f64)], before: Option<&[u64]>) -> Vec<u64> {
    let ranges = (0..).zip(loads).map(|(n, requests)| member(0, n % 3 + 1, *requests)).collect();
    let view = cluster(&[""; 3], ranges);
    let ties = Ties(ties.iter().map(|(a, b, rate)| ((GroupId(*a), GroupId(*b)), *rate)).collect());
    let before: Option<Cohorts> = before.map(|names| {
        let named = (1..).zip(names).filter(|(_, name)| **name > 0);
        named.map(|(id, name)| (GroupId(id), GroupId(*name))).collect()
    });
    let cohorts = assign(&view, &ties, before.as_ref());
    assert_eq!(assign(&view, &ties, Some(&cohorts)), cohorts, "the same ties give the same cohorts again");
    view.ranges.keys().map(|id| cohorts.get(id).map_or(0, |name| name.0)).collect()
}

#[test]
fn frequent_ties_make_cohorts() {
    let ties = [(1, 2, 50.0), (2, 3, 6.0), (4, 5, 50.0), (3, 4, 4.0), (6, 99, 50.0)];
    assert_eq!(cohorts_of(&[100.0; 6], &ties, Some(&[])), [1, 1, 1, 4, 4, 0]);
}

#[test]
fn a_few_transactions_do_not_tie_busy_ranges() {
    assert_eq!(cohorts_of(&[2_000.0; 2], &[(1, 2, 20.0)], Some(&[])), [0, 0]);
    // Nor through a quiet range.
    assert_eq!(cohorts_of(&[2_000.0, 30.0, 2_000.0], &[(1, 2, 20.0), (2, 3, 10.0)], Some(&[])), [1, 1, 0]);
}

#[test]
fn a_cohort_holds_with_less_than_it_needs_to_form() {
    assert_eq!(cohorts_of(&[10.0; 2], &[(1, 2, 1.0)], Some(&[])), [0, 0]);
    assert_eq!(cohorts_of(&[10.0; 2], &[(1, 2, 1.0)], Some(&[1, 1])), [1, 1]);
    assert_eq!(cohorts_of(&[10.0; 2], &[(1, 2, 0.4)], Some(&[1, 1])), [0, 0]);
    // A new planner sees what is together.
    assert_eq!(cohorts_of(&[10.0; 4], &[(1, 4, 1.0), (2, 3, 1.0)], None), [1, 0, 0, 1]);
}

#[test]
fn the_weakest_tie_of_a_cohort_that_is_too_busy_is_cut() {
    let ties = [(1, 2, 900.0), (2, 3, 500.0), (3, 4, 900.0)];
    assert_eq!(cohorts_of(&[4_000.0; 4], &ties, Some(&[])), [1, 1, 3, 3]);
    assert_eq!(cohorts_of(&[4_000.0; 4], &ties, Some(&[1; 4])), [1; 4]);
    assert_eq!(cohorts_of(&[6_000.0; 4], &ties, Some(&[1; 4])), [1, 1, 3, 3]);
}

#[test]
fn a_cohort_has_at_most_32_ranges() {
    let ties: Vec<_> = (2..=40).map(|n| (1, n, 10.0)).collect();
    assert_eq!(cohorts_of(&[10.0; 40], &ties, Some(&[])).iter().filter(|name| **name == 1).count(), 32);
}
