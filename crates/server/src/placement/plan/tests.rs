//! Plans for generated clusters, carried out until nothing is left to do.

use base::env::Rng;

use super::*;

const MIB: u64 = 1 << 20;

fn node(locality: &str) -> NodeView {
    NodeView { locality: Locality::parse(locality).expect("a locality"), live: true, leaving: false }
}

fn range(voters: &[u64], leader: u64, bytes: u64) -> RangeView {
    RangeView {
        generation: 1,
        voters: voters.iter().copied().map(NodeId).collect(),
        changing: false,
        leader: NodeId(leader),
        bytes,
        load: RangeLoad::default(),
    }
}

fn cluster(nodes: &[&str], ranges: Vec<RangeView>) -> View {
    View {
        nodes: (1..).map(NodeId).zip(nodes.iter().map(|locality| node(locality))).collect(),
        ranges: (1..).map(RangeId).zip(ranges).collect(),
        moving: Vec::new(),
    }
}

/// Carries out a move.
fn execute(view: &mut View, step: &Move) {
    let range = view.ranges.get_mut(&step.range).expect("the range exists");
    assert_eq!(range.generation, step.generation);
    match step.change {
        Change::Replica { from, to } => {
            assert!(view.nodes[&to].live && !view.nodes[&to].leaving, "{step:?}");
            assert!(range.voters.insert(to), "{step:?}");
            if range.leader == from {
                assert_eq!(range.voters.len(), 2, "only a replica that was alone: {step:?}");
                range.leader = to;
            }
            assert!(range.voters.remove(&from), "{step:?}");
            range.generation += 1;
        }
        Change::Leader { to } => {
            assert!(range.voters.contains(&to) && range.leader != to, "{step:?}");
            range.leader = to;
        }
    }
}

/// Carries out plans until the cluster is even. Returns all moves.
fn settle(view: &mut View) -> Vec<Move> {
    let mut all = Vec::new();
    // The placements that each range had: none may come back.
    let mut had: BTreeSet<(RangeId, BTreeSet<NodeId>)> =
        view.ranges.iter().map(|(id, range)| (*id, range.voters.clone())).collect();
    loop {
        let moves = plan(view);
        if moves.is_empty() {
            return all;
        }
        for step in &moves {
            execute(view, step);
            if let Change::Replica { .. } = step.change {
                let now = (step.range, view.ranges[&step.range].voters.clone());
                assert!(had.insert(now), "{step:?} brings back an earlier placement");
            }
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

/// Any cluster becomes even, no range loses a replica, and no placement comes back.
#[test]
fn generated_clusters_settle() {
    for seed in 0..2_000 {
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
        let ranges = (0..below(40))
            .map(|_| {
                let mut voters: Vec<u64> = (1..=nodes).collect();
                while voters.len() > count {
                    voters.swap_remove(below(voters.len() as u64) as usize);
                }
                let leader = voters[below(voters.len() as u64) as usize];
                let mut range = range(&voters, leader, below(300) * MIB);
                if below(3) == 0 {
                    range.load.requests = below(5_000) as f64;
                    range.load.gateway = Some(NodeId(1 + below(nodes))).filter(|_| below(3) == 0);
                }
                range
            })
            .collect();
        let mut view = cluster(&names.iter().map(String::as_str).collect::<Vec<_>>(), ranges);
        for node in view.nodes.values_mut() {
            node.leaving = below(5) == 0;
        }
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
        }
        if zones == 0 && staying.len() > count {
            let sizes: Vec<u64> = staying.iter().map(|node| stored(&view, *node)).collect();
            let (least, most) = (sizes.iter().min().unwrap_or(&0), sizes.iter().max().unwrap_or(&0));
            let even = largest + REPLICA_COST + most / 10;
            assert!(most - least <= even, "seed {seed}: {sizes:?}");
        }
    }
}
