use proto::wire::replication::LogId;

use super::*;

/// `keys` are two letters, of which `_` is either end of the key space. `voters` are digits. The generation is the index.
fn replica(id: u64, keys: &str, voters: &str, (term, index): (u64, u64)) -> Survivor {
    let key = |at: usize, end| if &keys[at..=at] == "_" { end } else { Key::from(&keys.as_bytes()[at..=at]) };
    let set = |digits: &str| digits.bytes().map(|digit| NodeId(u64::from(digit - b'0'))).collect();
    let span = Span::new(key(0, Key::MIN), key(1, Key::MAX));
    let descriptor =
        RangeDescriptor { id: GroupId(id), span, replicas: Vec::new(), generation: index, raft_group: None };
    Survivor {
        applied: descriptor.clone(),
        applied_index: index,
        descriptor,
        last: LogId { term, index },
        voters: voters.split(' ').map(set).collect(),
        quarantined: false,
        parent: None,
        lag_max: None,
    }
}

/// The orders of the nodes 1, 2, …
fn planned<const N: usize>(nodes: [Vec<Survivor>; N]) -> Result<[String; N], String> {
    let plan = plan(&(1..).map(NodeId).zip(nodes).collect())?;
    Ok(std::array::from_fn(|at| {
        let Orders { keep, create, discard } =
            plan.assignment(NodeId(at as u64 + 1), 7, &[], NodeId(9)).orders;
        let letter =
            |key: &Key| key.as_bytes().first().filter(|b| b.is_ascii()).map_or('_', |b| char::from(*b));
        let show = |verb, range: &RangeDescriptor| {
            format!("{verb} {} {}{}", range.id.0, letter(&range.span.start), letter(&range.span.end))
        };
        let all = keep
            .iter()
            .map(|range| show("keep", range))
            .chain(create.iter().map(|range| show("create", range)));
        all.chain(discard.iter().map(|range| format!("discard {}", range.0))).collect::<Vec<_>>().join(", ")
    }))
}

#[test]
fn a_range_with_a_quorum_is_not_touched() {
    let first = |last| replica(1, "_m", "128", last);
    let nodes = [vec![first((2, 9))], vec![first((2, 7)), replica(2, "m_", "289", (1, 9))]];
    assert_eq!(planned(nodes).unwrap(), ["", "keep 2 m_"]);
    // Node 3 has a replica that was replaced long ago.
    let all = |voters, last| vec![replica(1, "__", voters, last)];
    assert_eq!(planned([all("128", (2, 9)), all("128", (2, 9)), all("389", (1, 3))]).unwrap(), ["", "", ""]);
}

#[test]
fn the_newest_log_is_kept() {
    let all = |last| vec![replica(1, "__", "12789", last)];
    assert_eq!(planned([all((2, 9)), all((2, 10))]).unwrap(), ["discard 1", "keep 1 __"]);
    assert_eq!(planned([all((3, 9)), all((2, 10))]).unwrap(), ["keep 1 __", "discard 1"]);
}

#[test]
fn a_change_of_voters_needs_both_majorities() {
    let all = || vec![replica(1, "__", "128 189", (2, 9))];
    assert_eq!(planned([all(), all()]).unwrap(), ["keep 1 __", "discard 1"]);
}

#[test]
fn a_replica_in_quarantine_has_no_vote_and_is_the_last_choice() {
    let all = |quarantined, last| vec![Survivor { quarantined, ..replica(1, "__", "128", last) }];
    assert_eq!(planned([all(true, (2, 9)), all(false, (2, 5))]).unwrap(), ["discard 1", "keep 1 __"]);
    assert_eq!(planned([all(true, (2, 9))]).unwrap(), ["keep 1 __"]);
}

#[test]
fn a_replica_from_before_a_split_gives_up_keys() {
    let nodes = [vec![replica(1, "__", "189", (1, 3))], vec![replica(2, "mp", "289", (1, 8))]];
    assert_eq!(planned(nodes).unwrap(), ["keep 1 _m, create 1002 p_", "keep 2 mp"]);
}

#[test]
fn a_split_in_a_log_counts_only_where_that_log_is_kept() {
    let split = |voters, last| {
        let parent =
            Survivor { applied: replica(1, "__", voters, (1, 2)).applied, ..replica(1, "_m", voters, last) };
        vec![parent, Survivor { parent: Some(GroupId(1)), ..replica(2, "m_", voters, (0, 0)) }]
    };
    assert_eq!(planned([split("189", (1, 5))]).unwrap(), ["keep 1 _m, keep 2 m_"]);
    let overwritten = vec![replica(1, "__", "12789", (2, 5))];
    assert_eq!(planned([split("12789", (1, 5)), overwritten]).unwrap(), ["discard 1", "keep 1 __"]);
    assert_eq!(planned([split("128", (1, 5)), split("128", (1, 5))]).unwrap(), ["", ""]);
}

#[test]
fn an_empty_range_avoids_nodes_with_an_old_replica_of_its_keys() {
    let nodes = [vec![replica(1, "__", "12789", (1, 3))], vec![replica(1, "_m", "12789", (1, 8))]];
    assert_eq!(planned(nodes).unwrap(), ["discard 1", "keep 1 _m, create 1001 m_"]);
}

#[test]
fn a_range_whose_first_key_belongs_to_a_newer_one_has_ended() {
    let old = || vec![replica(2, "m_", "289", (1, 3))];
    assert_eq!(planned([vec![replica(1, "__", "189", (1, 8))], old()]).unwrap(), ["keep 1 __", ""]);
    let again = vec![replica(1, "_m", "189", (1, 8)), replica(3, "m_", "189", (1, 8))];
    assert_eq!(planned([again, old()]).unwrap(), ["keep 1 _m, keep 3 m_", ""]);
}

#[test]
fn a_raft_group_keeps_the_ranges_that_no_newer_one_has() {
    let first = || replica(1, "_c", "189", (1, 1));
    let mut group = replica(2, "mp", "189", (1, 3));
    for guest in [replica(3, "cm", "", (0, 0)), replica(4, "p_", "", (0, 0))] {
        group.descriptor = group.descriptor.joined(&guest.descriptor);
    }
    group.applied = group.descriptor.clone();
    let kept = |others: Vec<Survivor>| -> Vec<(u64, Vec<u64>)> {
        let plan = plan(&[(NodeId(1), vec![first(), group.clone()]), (NodeId(2), others)].into()).unwrap();
        let ids = |range: &RangeDescriptor| range.each_range().map(|range| range.range_id().0).collect();
        plan.kept.iter().map(|kept| (kept.range.id.0, ids(&kept.range))).collect()
    };
    assert_eq!(kept(vec![replica(3, "cm", "289", (1, 2))]), [(1, vec![1]), (2, vec![3, 2, 4])]);
    assert_eq!(kept(vec![replica(5, "cm", "289", (1, 4))]), [(1, vec![1]), (5, vec![5]), (2, vec![2, 4])]);
    assert_eq!(kept(vec![replica(5, "mp", "289", (1, 4))]), [(1, vec![1]), (5, vec![5])]);
    // The highest id is that of a guest.
    let alone = Survivors::from([(NodeId(1), vec![first(), group.clone()])]);
    assert_eq!(plan(&alone).unwrap().next_range, GroupId(4 + RANGE_IDS_SKIPPED));
}

#[test]
fn there_is_no_plan_without_the_catalog() {
    assert!(planned([vec![replica(2, "m_", "189", (1, 3))]]).unwrap_err().contains("catalog"));
    assert!(planned([vec![]]).is_err());
}

/// A cluster with a range of its own for `middle`. That has these voters, or no survivor. The others have a quorum.
fn with_system_range(middle: Span, voters: Option<&str>) -> Result<Assignment, String> {
    let part = |id: u64, span: Span, voters: &str| {
        let mut part = replica(id, "__", voters, (1, 3));
        part.descriptor.span = span.clone();
        part.applied.span = span;
        part
    };
    let mut parts = vec![
        part(1, Span::new(Key::MIN, middle.start.clone()), "1"),
        part(3, Span::new(middle.end.clone(), Key::MAX), "1"),
    ];
    parts.extend(voters.map(|voters| part(2, middle, voters)));
    Ok(plan(&Survivors::from([(NodeId(1), parts)]))?.assignment(NodeId(1), 7, &[], NodeId(9)))
}

#[test]
fn only_locks_and_counters_among_the_system_keys_may_become_empty() {
    use catalog::keys;
    let sequence = Span::point(keys::sequence(catalog::DescriptorId(20_000)));
    for needed in [keys::whole_catalog(), Span::point(keys::next_id()), Span::prefix(keys::jobs()), sequence]
    {
        assert!(with_system_range(needed, None).unwrap_err().contains("system keys"));
    }
    for spare in [keys::all_advisory_locks(), keys::all_counters(None)] {
        assert_eq!(with_system_range(spare.clone(), None).unwrap().orders.create[0].span, spare);
    }
}

#[test]
fn ids_are_skipped_if_the_range_of_their_counter_may_have_lost_writes() {
    let skips = |span| with_system_range(span, Some("189")).unwrap().has_id_counter;
    assert!(skips(Span::point(catalog::keys::next_id())));
    assert!(!skips(catalog::keys::all_advisory_locks()));
}
