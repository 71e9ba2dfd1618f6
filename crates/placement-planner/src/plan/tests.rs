//! Plans for generated clusters, carried out until nothing is left to do.

use base::Key;
use base::env::Rng;

use super::draft::{REPLICA_COST, weight};
use super::*;
use crate::fit::{Misfit, zone};

mod closed_loop;
mod cut_shards;
mod raft_groups;
mod slices;
mod splits;
mod together;

const MIB: u64 = 1 << 20;

fn node(locality: &str) -> NodeView {
    NodeView {
        locality: Locality::parse(locality).expect("a locality"),
        live: true,
        leaving: false,
        usage: Usage::default(),
    }
}

fn range(voters: &[u64], leader: u64, bytes: u64) -> RangeView {
    RangeView {
        generation: 1,
        voters: voters.iter().copied().map(NodeId).collect(),
        non_voters: Default::default(),
        changing: false,
        leader: NodeId(leader),
        bytes,
        load: RangeLoad::default(),
        cost: None,
        span: Span::all(),
        guests: Vec::new(),
        zone: Arc::default(),
        quiet: false,
        mergeable: false,
        cohort: None,
        is_with_clients: false,
        moved_recently: false,
        is_tried: false,
    }
}

/// The ranges are neighbours, in this order.
fn cluster(nodes: &[&str], mut ranges: Vec<RangeView>) -> View {
    let key = |n: u64| Key::from(n.to_be_bytes().to_vec());
    for (n, range) in (0..).zip(&mut ranges) {
        range.span = Span::new(key(n), key(n + 1));
    }
    View {
        nodes: (1..).map(NodeId).zip(nodes.iter().map(|locality| node(locality))).collect(),
        ranges: (1..).map(GroupId).zip(ranges).collect(),
        complete: true,
        range_load: 2_500.0,
        ..View::default()
    }
}

/// Carries out a move.
fn execute(view: &mut View, step: &Move) {
    if let Change::Merge { right, generation } = step.change {
        let right = view.ranges.remove(&right).expect("the range exists");
        let left = view.ranges.get_mut(&step.range).expect("the range exists");
        assert_eq!((&left.voters, left.leader, &left.zone), (&right.voters, right.leader, &right.zone));
        assert!(left.span.end == right.span.start && right.generation == generation && right.mergeable);
        (left.span.end, left.bytes) = (right.span.end, left.bytes + right.bytes);
    }
    if let Change::Join { right, generation } = step.change {
        let right = view.ranges.remove(&right).expect("the range exists");
        let left = view.ranges.get_mut(&step.range).expect("the range exists");
        assert_eq!((&left.voters, left.leader, generation), (&right.voters, right.leader, right.generation));
        left.guests.extend(right.spans().cloned());
    }
    let range = view.ranges.get_mut(&step.range).expect("the range exists");
    assert_eq!(range.generation, step.generation);
    match step.change {
        Change::Replica { from, to } => {
            assert!(view.nodes[&to].live && !view.nodes[&to].leaving, "{step:?}");
            assert!(range.voters.insert(to), "{step:?}");
            if range.leader == from {
                assert!(step.via.is_some() || range.voters.len() == 2, "{step:?}");
                range.leader = step.via.unwrap_or(to);
            }
            assert!(range.voters.remove(&from), "{step:?}");
            range.generation += 1;
        }
        Change::Leader { to } => {
            assert!(range.voters.contains(&to) && range.leader != to, "{step:?}");
            range.leader = to;
        }
        Change::Merge { .. } | Change::Join { .. } => range.generation += 1,
    }
}

/// Carries out a split or a leave. The new range gets this id.
fn divide(view: &mut View, division: Division, child: GroupId) {
    let left = view.ranges.get_mut(&division.range.founded_group()).expect("the range exists");
    let leaving = match division.cut {
        Cut::At(at) => Span::new(at, left.span.end.clone()).into(),
        Cut::Leave(keys) => keys,
    };
    assert!(!leaving.contains(left.span.start.as_bytes()) && leaving.without(&left.keys()).is_empty());
    let (mut staying, mut guests) = (Vec::new(), Vec::new());
    for own in left.spans().cloned().map(SpanSet::from) {
        staying.extend(own.without(&leaving).into_spans());
        guests.extend(own.shared_with(&leaving).into_spans());
    }
    guests.sort();
    (left.span, left.guests) = (staying.remove(0), staying);
    let right = RangeView { span: guests.remove(0), mergeable: guests.is_empty(), guests, ..left.clone() };
    view.ranges.insert(child, right);
}

/// Carries out plans until the cluster is even. Returns all moves.
fn settle(view: &mut View) -> Vec<Move> {
    let mut all = Vec::new();
    // The placements that the cluster had: none may come back.
    let mut had = BTreeSet::new();
    loop {
        let moves = plan(view);
        if moves.is_empty() {
            return all;
        }
        let now: Vec<_> = view.ranges.values().map(|range| (range.voters.clone(), range.leader)).collect();
        assert!(had.insert(now), "{moves:?} follow an earlier placement again");
        for step in &moves {
            execute(view, step);
        }
        all.extend(moves);
        assert!(
            all.len() < 20 * view.ranges.len() + 100,
            "the moves do not end: {:?}",
            &all[all.len() - 10..]
        );
    }
}

fn stored(view: &View, node: NodeId) -> u64 {
    view.ranges.values().filter(|range| range.voters.contains(&node)).map(weight).sum()
}

#[test]
fn a_new_node_takes_its_share_and_nothing_else_moves() {
    let ranges = (0..40).map(|n| range(&[1, 2, 3], n % 3 + 1, 200 * MIB)).collect();
    let mut view = cluster(&["", "", "", ""], ranges);
    let moves = settle(&mut view);
    let arrived = moves.iter().filter(|step| matches!(step.change, Change::Replica { .. })).count();
    assert!(moves.iter().all(|step| !matches!(step.change, Change::Replica { to, .. } if to != NodeId(4))));
    assert!((28..=30).contains(&arrived), "{arrived} of 120 replicas have moved");
}

/// Moves take long, and end in any order.
#[test]
fn moves_at_the_same_time_do_not_overshoot() {
    for seed in 0..200 {
        let rng = Rng::new(seed);
        let ranges =
            (0..20).map(|_| range(&[1, 2, 3], 1 + rng.below(3), (120 + rng.below(60)) * MIB)).collect();
        let (mut view, mut moved) = (cluster(&[""; 5], ranges), 0);
        view.queued_max = if seed % 2 == 0 { 0 } else { 14 };
        loop {
            let planned = plan(&view);
            view.moving.extend(planned);
            if view.moving.is_empty() {
                break;
            }
            let step = view.moving.swap_remove(rng.below(view.moving.len() as u64) as usize);
            moved += usize::from(matches!(step.change, Change::Replica { .. }));
            execute(&mut view, &step);
        }
        assert!((22..=26).contains(&moved), "seed {seed}: {moved} of 60 replicas have moved, and 24 had to");
    }
}

#[test]
fn an_even_cluster_does_not_move() {
    let ranges = (0..9).map(|n| range(&[1, 2, 3], n % 3 + 1, n * 10 * MIB)).collect();
    assert_eq!(plan(&cluster(&["", "", ""], ranges)), []);
    // One range cannot be shared out.
    assert_eq!(plan(&cluster(&["", "", "", ""], vec![range(&[1, 2, 3], 1, 200 * MIB)])), []);
}

#[test]
fn a_range_waits_for_its_silent_replica() {
    let ranges = (0..10).map(|_| range(&[1, 2, 3], 1, 200 * MIB)).collect();
    let mut view = cluster(&["", "", "", ""], ranges);
    view.nodes.get_mut(&NodeId(2)).expect("a node").live = false;
    assert_eq!(plan(&view), []);
}

#[test]
fn zones_get_one_replica_each() {
    let zones = ["zone=a", "zone=a", "zone=b", "zone=b", "zone=c"];
    let ranges = (0..30).map(|_| range(&[1, 2, 3], 1, 10 * MIB)).collect();
    let mut view = cluster(&zones, ranges);
    settle(&mut view);
    for range in view.ranges.values() {
        let zones: BTreeSet<&str> = range.voters.iter().map(|node| zones[node.0 as usize - 1]).collect();
        assert_eq!(zones.len(), 3, "{range:?}");
    }
}

#[test]
fn a_range_is_led_where_its_clients_are() {
    let mut busy = range(&[1, 2, 3], 1, 0);
    busy.load = RangeLoad { requests: 5_000.0, gateway: Some(NodeId(3)), ..RangeLoad::default() };
    let mut view = cluster(&["", "", ""], vec![busy.clone(), busy.clone()]);
    let moves = settle(&mut view);
    assert!(moves.iter().all(|step| step.change == Change::Leader { to: NodeId(3) }), "{moves:?}");
    assert_eq!(moves.len(), 2);
}

#[test]
fn busy_ranges_are_led_by_different_nodes() {
    let mut busy = range(&[1, 2, 3], 1, 0);
    busy.load.requests = 2_000.0;
    let mut view = cluster(&["", "", ""], vec![busy.clone(), busy.clone(), busy]);
    settle(&mut view);
    let leaders: BTreeSet<NodeId> = view.ranges.values().map(|range| range.leader).collect();
    assert_eq!(leaders.len(), 3);
}

#[test]
fn a_node_without_replicas_of_the_busy_ranges_gets_its_share_of_the_load() {
    let mut busy = range(&[1, 2, 3], 1, 0);
    busy.load.requests = 2_000.0;
    let idle = range(&[4, 5, 6], 4, 80 * MIB);
    let mut view = cluster(&[""; 6], vec![busy; 6].into_iter().chain([idle]).collect());
    settle(&mut view);
    let leaders: BTreeSet<NodeId> = view.ranges.values().take(6).map(|range| range.leader).collect();
    assert_eq!(leaders.len(), 6);
}

#[test]
fn idle_ranges_are_led_by_all_nodes() {
    let mut view = cluster(&[""; 3], vec![range(&[1, 2, 3], 1, 0); 12]);
    assert_eq!(settle(&mut view).len(), 8);
    assert_eq!(view.ranges.values().filter(|range| range.leader == NodeId(1)).count(), 4);
}

#[test]
fn a_plan_moves_more_leaderships_if_there_are_many_ranges() {
    let mut view = cluster(&[""; 3], vec![range(&[1, 2, 3], 1, 0); 3_200]);
    assert_eq!(plan(&view).len(), 50);
    // Each one moves at most once, until the nodes differ by about 5 %.
    let moved = settle(&mut view).len();
    assert!((2_090..=2_133).contains(&moved), "{moved}");
}

#[test]
fn a_leadership_that_has_just_moved_does_not_even_out_the_numbers() {
    let moves = |moved_recently| {
        plan(&cluster(&[""; 3], vec![RangeView { moved_recently, ..range(&[1, 2, 3], 1, 0) }; 6])).len()
    };
    assert!(moves(false) > 0);
    assert_eq!(moves(true), 0);
}

#[test]
fn constraints_and_lease_preferences_are_followed() {
    let places = ["region=eu", "region=eu", "region=eu", "region=us,zone=a", "region=us,zone=b"];
    let with = |settings: &[(&str, &str)]| {
        let ranges = vec![RangeView { zone: Arc::new(zone(settings)), ..range(&[1, 2, 4], 1, 100 * MIB) }; 6];
        let mut view = cluster(&places, ranges);
        settle(&mut view);
        let placed = view
            .ranges
            .values()
            .map(|range| (range.voters.iter().map(|node| node.0).collect(), range.leader.0));
        placed.collect::<Vec<(Vec<u64>, u64)>>()
    };
    assert!(with(&[("constraints", "[+region=eu]")]).iter().all(|(voters, _)| *voters == [1, 2, 3]));
    assert!(with(&[("constraints", "{+region=us: 2}")]).iter().all(|(voters, _)| voters[1..] == [4, 5]));
    assert!(with(&[("lease_preferences", "[[+zone=c], [+zone=b]]")]).iter().all(|(_, leader)| *leader == 5));
}

#[test]
fn small_and_quiet_neighbours_are_brought_together_and_merged() {
    let small =
        |voters: &[u64], leader| RangeView { quiet: true, mergeable: true, ..range(voters, leader, MIB) };
    let merged = |ranges: Vec<RangeView>| {
        let mut view = cluster(&[""; 5], ranges);
        settle(&mut view);
        view.ranges.len()
    };
    let (left, right) = (small(&[1, 2, 3], 1), small(&[3, 4, 5], 5));
    assert_eq!(
        merged(vec![left.clone(), right.clone(), small(&[1, 2, 4], 2), left.clone(), right.clone()]),
        1
    );
    for stays in [
        RangeView { mergeable: false, ..right.clone() },
        RangeView { quiet: false, ..right.clone() },
        RangeView { bytes: 128 * MIB, ..right.clone() },
        RangeView { zone: Arc::new(zone(&[("gc.ttlseconds", "700")])), ..right.clone() },
    ] {
        assert_eq!(merged(vec![left.clone(), stays]), 2);
    }
}

/// With a slow disk at one node, merges fail again and again.
#[test]
fn a_pair_whose_merge_has_failed_stays_together_and_holds_up_no_other() {
    let small = |mergeable| RangeView { quiet: true, mergeable, ..range(&[1, 2, 3], 1, MIB) };
    let mut view = cluster(&[""; 5], (0..8).map(|n| small(n % 2 == 1)).collect());
    view.failed_merges = [2, 4, 6].map(GroupId).into();
    let moves: Vec<_> = plan(&view).into_iter().map(|step| (step.range, step.change)).collect();
    assert_eq!(moves, [(GroupId(7), Change::Merge { right: GroupId(8), generation: 1 })]);
}

#[test]
fn the_planner_stays_where_it_is_for_a_merge() {
    let small =
        |leader, bytes| RangeView { quiet: true, mergeable: true, ..range(&[1, 2, 3], leader, bytes) };
    let mut view = cluster(&[""; 3], vec![small(1, MIB), small(2, 2 * MIB)]);
    view.ranges.get_mut(&GroupId(1)).expect("the first range").span.start = Key::MIN;
    let moves: Vec<_> = settle(&mut view).into_iter().map(|step| (step.range, step.change)).collect();
    let merge = Change::Merge { right: GroupId(2), generation: 1 };
    assert_eq!(moves, [(GroupId(2), Change::Leader { to: NodeId(1) }), (GroupId(1), merge)]);
}

#[test]
fn sizes_are_not_compared_while_ranges_are_missing() {
    let mut view = cluster(&[""; 4], vec![range(&[1, 2, 3], 1, 200 * MIB); 10]);
    view.complete = false;
    assert_eq!(plan(&view), []);
}

/// Any cluster becomes even, no range loses a replica, and no placement comes back.
#[test]
fn generated_clusters_settle() {
    for (seed, has_cohorts) in (0..2_000).map(|seed| (seed, false)).chain((0..1_000).map(|seed| (seed, true)))
    {
        let rng = Rng::new(seed);
        let below = |n: u64| rng.below(n);
        let nodes = 1 + below(9);
        let zones = below(5);
        let names: Vec<String> = (0..nodes)
            .map(|_| {
                if zones == 0 {
                    String::new()
                } else {
                    format!("region=r{},zone=z{}", below(2), below(zones))
                }
            })
            .collect();
        let count = if nodes < 3 { 1 } else { 3 };
        let settings = [
            ("num_replicas", "3"),
            ("constraints", "[+region=r0]"),
            ("constraints", "{+region=r0: 1, +region=r1: 2}"),
            ("lease_preferences", "[[+zone=z1], [+region=r1]]"),
        ];
        let used = if zones == 0 { 1 } else { 1 + below(4) as usize };
        let configured: Vec<Arc<Zone>> = settings[..used].iter().map(|one| Arc::new(zone(&[*one]))).collect();
        let ranges = (0..below(40))
            .map(|_| {
                let mut voters: Vec<u64> = (1..=nodes).collect();
                while voters.len() > count {
                    voters.swap_remove(below(voters.len() as u64) as usize);
                }
                let leader = voters[below(voters.len() as u64) as usize];
                let mut range = range(&voters, leader, below(300) * MIB);
                range.zone = configured[below(configured.len() as u64) as usize].clone();
                if below(3) == 0 {
                    (range.bytes, range.quiet, range.mergeable) = (range.bytes / 10, true, below(5) > 0);
                } else if below(2) == 0 {
                    range.load.requests = below(5_000) as f64;
                    let gateway = NodeId(1 + below(nodes));
                    range.load.gateway = (below(3) == 0).then_some(gateway);
                }
                range
            })
            .collect();
        let mut view = cluster(&names.iter().map(String::as_str).collect::<Vec<_>>(), ranges);
        for node in view.nodes.values_mut() {
            node.leaving = below(5) == 0;
        }
        if has_cohorts {
            let cohorts = 1 + below(8);
            view.range_load = (500 + below(5_000)) as f64;
            for range in view.ranges.values_mut() {
                let cohort = GroupId(below(cohorts));
                range.cohort = (below(3) > 0).then_some(cohort);
            }
        }
        println!("seed {seed}, cohorts: {has_cohorts}");
        settle(&mut view);
        let staying: Vec<NodeId> =
            view.nodes.iter().filter(|(_, node)| !node.leaving).map(|(id, _)| *id).collect();
        let largest = view.ranges.values().map(weight).max().unwrap_or(0);
        for range in view.ranges.values() {
            assert_eq!(range.voters.len(), count, "seed {seed}");
            let left = range.voters.iter().filter(|node| !staying.contains(node)).count();
            assert!(
                left <= count.saturating_sub(staying.len()),
                "seed {seed}: {range:?} stays on a leaving node"
            );
            // No single move would make it fit its zone better.
            let misfit = |voters: &BTreeSet<NodeId>| {
                Misfit::of(&range.zone, voters.iter().map(|node| &view.nodes[node].locality))
            };
            for (from, to) in range.voters.iter().flat_map(|from| staying.iter().map(move |to| (*from, *to)))
            {
                let after: BTreeSet<NodeId> =
                    range.voters.iter().map(|node| if *node == from { to } else { *node }).collect();
                assert!(
                    after.len() < count || misfit(&range.voters) <= misfit(&after),
                    "seed {seed}: {range:?}"
                );
            }
        }
        // The replica of a leaseholder does not move for size if its range is busy or in a cohort.
        let can_even_out = !has_cohorts && (count > 1 || !view.ranges.values().any(RangeView::is_busy));
        if zones == 0 && staying.len() > count && can_even_out {
            let sizes: Vec<u64> = staying.iter().map(|node| stored(&view, *node)).collect();
            let (least, most) = (sizes.iter().min().unwrap_or(&0), sizes.iter().max().unwrap_or(&0));
            let even = largest + REPLICA_COST + most / 10;
            assert!(most - least <= even, "seed {seed}: {sizes:?}");
        }
    }
}
