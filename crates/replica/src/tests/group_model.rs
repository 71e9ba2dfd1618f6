//! A model of [decision 0042](../../../../docs/internals/decisions/0042-a-raft-group-has-several-spans.md): ranges leave
//! and join Raft groups. It has no code of the product. Each test visits all states, with the rules and without one.

use std::hash::Hash;

use base::map::HashSet;

/// A set of ranges, with one bit for each, in the order of their keys.
type Ranges = u8;

/// A rule that is left out.
#[derive(Clone, Copy, PartialEq)]
enum Broken {
    /// RG1: any range may leave, and the first key names a group, as it names a range today.
    HomeLeaves,
    /// RG2
    JoinWithoutAllReplicas,
    /// RG3: a snapshot looks for other replicas only if its last key has grown.
    SnapshotChecksOnlyItsEnd,
    /// RG4
    LearnerKeepsOldReplica,
    /// RG5
    LeaveForgetsReads,
    /// RG5
    JoinForgetsReads,
}

type Outcome<T> = Result<T, &'static str>;

/// All states that these steps reach.
fn reach<S: Clone + Eq + Hash>(first: S, steps: impl Fn(&S) -> Outcome<Vec<S>>) -> Outcome<HashSet<S>> {
    let (mut seen, mut open) = (HashSet::from_iter([first.clone()]), vec![first]);
    while let Some(state) = open.pop() {
        open.extend(steps(&state)?.into_iter().filter(|next| seen.insert(next.clone())));
    }
    Ok(seen)
}

/// The sets of some, but not all of these ranges.
fn parts_of(ranges: Ranges) -> impl Iterator<Item = Ranges> {
    (1..ranges).filter(move |part| part & !ranges == 0)
}

fn first_of(ranges: Ranges) -> Ranges {
    1 << ranges.trailing_zeros()
}

/// A log entry, with the descriptor after it.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
struct Entry {
    ranges: Ranges,
    home: Ranges,
    generation: u8,
    /// Whether the observed node has a replica.
    is_member: bool,
    /// The group that leaves with this entry.
    child: Option<usize>,
    /// The group that ends with this entry.
    joined: Option<usize>,
}

impl Entry {
    fn next(self) -> Entry {
        Entry { generation: self.generation + 1, child: None, joined: None, ..self }
    }

    /// M5, for the descriptor of another group.
    fn supersedes(&self, other: &Entry) -> bool {
        self.generation > other.generation && self.ranges & other.home != 0
    }
}

#[derive(Clone, PartialEq, Eq, Hash)]
struct Group {
    log: Vec<Entry>,
    has_ended: bool,
    /// The position in the log that the observed node has applied, if it has a replica on its disk.
    applied: Option<usize>,
}

impl Group {
    fn newest(&self) -> Entry {
        self.log[self.log.len() - 1]
    }

    fn stored(&self) -> Option<Entry> {
        self.applied.map(|at| self.log[at])
    }

    fn is_wanted(&self) -> bool {
        !self.has_ended && self.newest().is_member
    }

    fn is_up_to_date(&self) -> bool {
        self.applied == self.is_wanted().then_some(self.log.len() - 1)
    }
}

/// The logs of all groups, and the disk of one node. The other nodes are the quorum, and are never behind.
#[derive(Clone, PartialEq, Eq, Hash)]
struct Cluster {
    groups: Vec<Group>,
    /// How often the node was removed from all groups, or added again.
    moves: u8,
}

impl Cluster {
    /// Two groups of two ranges.
    fn new() -> Cluster {
        let group = |ranges| {
            let home = first_of(ranges);
            let entry = Entry { ranges, home, generation: 0, is_member: true, child: None, joined: None };
            Group { log: vec![entry], has_ended: false, applied: Some(0) }
        };
        Cluster { groups: vec![group(0b0101), group(0b1010)], moves: 0 }
    }

    fn with(&self, change: impl FnOnce(&mut Cluster)) -> Cluster {
        let mut next = self.clone();
        change(&mut next);
        next
    }

    fn living(&self) -> impl Iterator<Item = (usize, &Group)> {
        self.groups.iter().enumerate().filter(|(_, group)| !group.has_ended)
    }

    /// What leaders commit: at most two leaves and two joins, and the node goes and returns once.
    fn commits(&self, broken: Option<Broken>) -> Vec<Cluster> {
        let (mut all, count) = (Vec::new(), self.groups.len());
        let any_leaves = broken == Some(Broken::HomeLeaves);
        for (id, group) in self.living() {
            let next = group.newest().next();
            for part in
                parts_of(next.ranges).filter(|part| count < 4 && (any_leaves || part & next.home == 0))
            {
                let ranges = next.ranges & !part;
                let home = if any_leaves { first_of(ranges) } else { next.home };
                all.push(self.with(|it| {
                    it.groups[id].log.push(Entry { ranges, home, child: Some(count), ..next });
                    let log = vec![Entry { ranges: part, home: first_of(part), ..next }];
                    it.groups.push(Group { log, has_ended: false, applied: None });
                }));
            }
            for (other_id, other) in self.living().filter(|(other_id, _)| *other_id != id) {
                let are_ready = !next.is_member || group.is_up_to_date() && other.is_up_to_date();
                if count - self.living().count() < 2
                    && (are_ready || broken == Some(Broken::JoinWithoutAllReplicas))
                {
                    let theirs = other.newest().next();
                    let (ranges, generation) =
                        (next.ranges | theirs.ranges, next.generation.max(theirs.generation));
                    all.push(self.with(|it| {
                        it.groups[id].log.push(Entry { ranges, generation, joined: Some(other_id), ..next });
                        it.groups[other_id].has_ended = true;
                    }));
                }
            }
        }
        if self.moves < 2 {
            all.push(self.with(|it| {
                it.moves += 1;
                for group in it.groups.iter_mut().filter(|group| !group.has_ended) {
                    group.log.push(Entry { is_member: it.moves == 2, ..group.newest().next() });
                }
            }));
        }
        all
    }

    /// Each replica applies its next entry.
    fn applies(&self) -> Outcome<Vec<Cluster>> {
        let mut all = Vec::new();
        for (id, group) in self.groups.iter().enumerate() {
            // A node that was removed returns only by a snapshot.
            let entry = group.applied.and_then(|at| group.log.get(at + 1));
            let Some(entry) = entry.filter(|entry| entry.is_member) else { continue };
            let mut next = self.with(|it| it.groups[id].applied = group.applied.map(|at| at + 1));
            if let Some(child) = entry.child {
                next.groups[child].applied = Some(0);
            }
            if let Some(joined) = entry.joined {
                match next.groups[joined].applied.take() {
                    // M2: a later snapshot has replaced that replica, so this one is rebuilt.
                    None => next.groups[id].applied = None,
                    Some(at) if at + 1 == self.groups[joined].log.len() => {}
                    Some(_) => return Err("a replica takes over keys whose last writes it lacks"),
                }
            }
            all.push(next);
        }
        Ok(all)
    }

    /// The node installs a snapshot, or deletes a replica. It needs no log for these.
    fn repairs(&self, broken: Option<Broken>) -> Vec<Cluster> {
        let mut all = Vec::new();
        for (id, group) in self.groups.iter().enumerate() {
            all.extend(self.with_snapshot(id, broken));
            let Some(applied) = group.applied else { continue };
            let was_removed = group.log[applied..].iter().any(|entry| !entry.is_member);
            let is_discarded =
                was_removed && (!group.is_wanted() || broken != Some(Broken::LearnerKeepsOldReplica));
            let is_superseded =
                self.living().any(|(other, it)| other != id && it.newest().supersedes(&group.log[applied]));
            if is_discarded || is_superseded {
                all.push(self.with(|it| it.groups[id].applied = None));
            }
        }
        all
    }

    /// M6. `None` if the node refuses it.
    fn with_snapshot(&self, id: usize, broken: Option<Broken>) -> Option<Cluster> {
        let group = Some(&self.groups[id]).filter(|group| group.is_wanted() && !group.is_up_to_date())?;
        let (mut next, new) = (self.clone(), group.newest());
        next.groups[id].applied = Some(group.log.len() - 1);
        if broken == Some(Broken::SnapshotChecksOnlyItsEnd)
            && group.stored().is_some_and(|old| new.ranges.ilog2() <= old.ranges.ilog2())
        {
            return Some(next);
        }
        for (_, other) in next.groups.iter_mut().enumerate().filter(|(other, _)| *other != id) {
            match other.stored().filter(|old| old.ranges & new.ranges != 0) {
                Some(old) if new.supersedes(&old) => other.applied = None,
                Some(_) => return None,
                None => {}
            }
        }
        Some(next)
    }

    fn check(&self) -> Outcome<()> {
        let stored = || self.groups.iter().filter_map(Group::stored).map(|entry| entry.ranges);
        if stored().map(Ranges::count_ones).sum::<u32>() != stored().fold(0, |all, it| all | it).count_ones()
        {
            return Err("two replicas of one node have the same keys");
        }
        for (id, group) in self.living() {
            let others = self.groups.iter().enumerate().filter(|(other, _)| *other != id);
            if others.flat_map(|(_, it)| &it.log).any(|new| group.log.iter().any(|old| new.supersedes(old))) {
                return Err("a living group counts as ended");
            }
        }
        Ok(())
    }
}

/// Returns the number of states.
fn move_ranges(broken: Option<Broken>) -> Outcome<usize> {
    let states = reach(Cluster::new(), |cluster| {
        cluster.check()?;
        Ok([cluster.commits(broken), cluster.applies()?, cluster.repairs(broken)].concat())
    })?;
    // Each repair brings a replica to its newest state or deletes it, so repairs end. They must not end too early.
    let is_stuck =
        |it: &Cluster| it.repairs(broken).is_empty() && !it.groups.iter().all(Group::is_up_to_date);
    if states.iter().any(is_stuck) { Err("a node never catches up") } else { Ok(states.len()) }
}

#[test]
fn a_node_follows_any_leaves_and_joins() {
    assert!(move_ranges(None).unwrap() > 100_000);
}

#[test]
fn each_rule_for_replicas_is_needed() {
    for (broken, violation) in [
        (Broken::HomeLeaves, "a living group counts as ended"),
        (Broken::JoinWithoutAllReplicas, "a replica takes over keys whose last writes it lacks"),
        (Broken::SnapshotChecksOnlyItsEnd, "two replicas of one node have the same keys"),
        (Broken::LearnerKeepsOldReplica, "a node never catches up"),
    ] {
        assert_eq!(move_ranges(Some(broken)), Err(violation));
    }
}

/// A commit whose send has got no answer, and may arrive at any time (T9).
#[derive(Clone, PartialEq, Eq, Hash)]
struct LostSend {
    /// The ranges of each group, and whether its timestamp cache refuses the send. In the order of their ranges.
    groups: Vec<(Ranges, bool)>,
    has_committed: bool,
    /// The gateway has told its client that the commit has failed.
    has_failed: bool,
}

impl LostSend {
    const FIRST_KEY: Ranges = 0b010;
    const WRITTEN: Ranges = 0b110;

    fn steps(&self, broken: Option<Broken>) -> Vec<LostSend> {
        let mut all = Vec::new();
        let mut replace = |old: &[Ranges], new: &[(Ranges, bool)], has_failed: bool| {
            let kept = self.groups.iter().filter(|(ranges, _)| !old.contains(ranges));
            let mut groups: Vec<_> = kept.chain(new).copied().collect();
            groups.sort_unstable();
            all.push(LostSend { groups, has_failed, ..*self });
        };
        for &(ranges, is_fenced) in &self.groups {
            if ranges & Self::FIRST_KEY != 0 {
                // The gateway exports the first write key up to the greatest timestamp of the send.
                replace(&[ranges], &[(ranges, true)], !self.has_committed);
            }
            for part in parts_of(ranges) {
                let child = (part, is_fenced && broken != Some(Broken::LeaveForgetsReads));
                replace(&[ranges], &[(ranges & !part, is_fenced), child], self.has_failed);
            }
            for &(other, is_other_fenced) in self.groups.iter().filter(|(other, _)| *other != ranges) {
                let is_fenced = is_fenced || is_other_fenced && broken != Some(Broken::JoinForgetsReads);
                replace(&[ranges, other], &[(ranges | other, is_fenced)], self.has_failed);
            }
        }
        if self.groups.iter().any(|(ranges, is_fenced)| ranges & Self::WRITTEN == Self::WRITTEN && !is_fenced)
        {
            all.push(LostSend { has_committed: true, ..self.clone() });
        }
        all
    }
}

#[test]
fn a_lost_send_stays_harmless_if_leaves_and_joins_inherit_the_reads() {
    let can_commit_after_failure = |broken| {
        let first = LostSend { groups: vec![(0b111, false)], has_committed: false, has_failed: false };
        let states = reach(first, |state| Ok(state.steps(broken))).unwrap();
        states.iter().any(|state| state.has_failed && state.has_committed)
    };
    assert!(!can_commit_after_failure(None));
    assert!(can_commit_after_failure(Some(Broken::LeaveForgetsReads)));
    assert!(can_commit_after_failure(Some(Broken::JoinForgetsReads)));
}
