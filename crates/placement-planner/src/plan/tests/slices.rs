//! Trials that divide Raft groups, or make them of tables which begin with the tenant.

use replica::KeySample;

use super::*;
use crate::alignment::AlignedIndexes;
use crate::alignment::tests::{key, order};
use crate::cuts;
use crate::slices::Slicer;

/// Node 1 is full of the work of this range, and the others have little to do.
fn full_cluster(nodes: usize, hot: RangeView) -> View {
    let cost = Some(Cost { lead: 0.85, writes: 0.6, divided: 0.0, is_hot: true });
    let mut view = View { is_measured: true, shares_groups: true, ..cluster(&vec![""; nodes], Vec::new()) };
    view.ranges.insert(GroupId(1), RangeView { cost, ..hot });
    for (id, node) in &mut view.nodes {
        let used = 0.15 + view.ranges[&GroupId(1)].cost_at(*id);
        node.usage = Usage { cores: 1.0, used, utilization: used, commits: 100.0 };
    }
    view
}

/// For transactions that write the first three keys of an [`order`], or of two orders.
fn slicer(range: &RangeView, is_one_tenant: bool) -> Slicer {
    let rng = Rng::new(1);
    let keys = |_| [&order(&rng)[..1], &order(&rng)[1..3]].concat();
    let all: Vec<Vec<Key>> =
        (0..600).map(|n| if is_one_tenant { order(&rng)[..3].to_vec() } else { keys(n) }).collect();
    let sample = |keys: &Vec<Key>| KeySample {
        first: keys[0].clone(),
        last: keys[2].clone(),
        is_write: true,
        cpu_ns: 1_000,
    };
    let samples: Vec<KeySample> = all.iter().map(sample).collect();
    Slicer::new(range, &samples, AlignedIndexes::of(&all[..20]), cuts::profile)
}

fn propose(view: &View, is_one_tenant: bool) -> Vec<Target> {
    let slicers = BTreeMap::from([(GroupId(1), slicer(&view.ranges[&GroupId(1)], is_one_tenant))]);
    relief::propose(view, &slicers, &BTreeSet::new())
}

/// Returns the number of splits and leaves.
fn reach(view: &mut View, targets: Vec<Target>) -> u64 {
    view.targets = targets;
    let mut divisions = 0;
    for _ in 0..100 {
        plan(view).iter().filter(|step| step.reason.is_trial()).for_each(|step| execute(view, step));
        for division in view.divisions() {
            divisions += 1;
            divide(view, division, GroupId(100 + divisions));
        }
        if view.distance(&view.targets) == 0 {
            return divisions;
        }
    }
    panic!("the targets are not reached: {view:?}");
}

fn group_of(view: &View, key: &Key) -> GroupId {
    *view.ranges.iter().find(|(_, range)| range.keys().contains(key.as_bytes())).expect("a range").0
}

/// Its ranges are the halves of three tables.
fn group() -> RangeView {
    let edges: Vec<Key> = (1..=4).flat_map(|table| [key(table, &[]), key(table, &[90])]).collect();
    let mut guests: Vec<Span> =
        edges[..7].windows(2).map(|pair| Span::new(pair[0].clone(), pair[1].clone())).collect();
    RangeView { span: guests.remove(3), guests, ..range(&[1, 2, 3], 1, 0) }
}

#[test]
fn the_tenants_of_one_range_are_spread_over_nine_nodes_and_can_come_back() {
    let mut view = full_cluster(9, range(&[1, 2, 3], 1, 0));
    let (before, targets) = (Target::of(&view.ranges[&GroupId(1)], Reason::Undo), propose(&view, true));
    assert!(targets.iter().map(|target| target.leader).collect::<BTreeSet<_>>().len() >= 8, "{targets:?}");
    let count = targets.len();
    assert_eq!(reach(&mut view, targets) as usize + 1, count, "each group costs one command");
    assert_eq!(view.ranges[&GroupId(1)].keys(), Span::new(Key::MIN, catalog::keys::first_row()).into());
    for tenant in 0..180 {
        let keys = [key(1, &[tenant]), key(2, &[tenant, 0]), key(3, &[tenant, 1 << 30])];
        assert!(keys.iter().all(|other| group_of(&view, other) == group_of(&view, &keys[0])), "{tenant}");
    }
    reach(&mut view, vec![before]);
    assert_eq!(view.ranges.len(), 2);
}

#[test]
fn a_group_whose_commits_use_all_keys_is_divided_only_for_many_nodes() {
    assert_eq!(propose(&full_cluster(3, group()), false), []);
    let mut view = full_cluster(9, group());
    let (before, targets) = (Target::of(&group(), Reason::Undo), propose(&view, false));
    assert!(reach(&mut view, targets) >= 2);
    for span in view.ranges.values().flat_map(RangeView::spans) {
        assert!(group().spans().any(|old| old.start == span.start), "no range is cut");
    }
    reach(&mut view, vec![before]);
    assert_eq!(view.ranges.len(), 1);
}

#[test]
fn a_group_of_many_ranges_is_divided_at_the_boundaries_that_it_has() {
    let edges: Vec<Key> = (1..=3).flat_map(|table| (0..=90).map(move |n| key(table, &[2 * n]))).collect();
    let mut guests: Vec<Span> =
        edges.windows(2).map(|pair| Span::new(pair[0].clone(), pair[1].clone())).collect();
    let slices = slicer(&RangeView { span: guests.remove(0), guests, ..group() }, true).slices(9);
    assert_eq!(slices.len(), 9);
    let starts = slices.iter().flat_map(|slice| slice.keys.spans()).map(|span| &span.start);
    let index_ends = [1, 2].map(|table| key(table, &[]).prefix_end());
    assert_eq!(starts.filter(|start| !edges.contains(start) && !index_ends.contains(start)).count(), 0);
}

#[test]
fn a_group_is_halved_by_tenant_if_its_commits_allow_that() {
    let has = |half: &SpanSet, tenant| [1, 2, 3].map(|table| half.contains(key(table, &[tenant]).as_bytes()));
    let half = slicer(&group(), true).half(true);
    assert!((0..180).all(|tenant| matches!(has(&half, tenant), [true, true, true] | [false, false, false])));
    assert!((70..110).contains(&(0..180).filter(|tenant| has(&half, *tenant)[0]).count()));
    let half = slicer(&group(), false).half(true);
    assert_eq!([has(&half, 0), has(&half, 100)], [[false, true, true], [false, false, true]]);
}
