//! Below cluster version 6: detects deadlocks among advisory locks of several processes, as nodes of 0.2.0 do.
//!
//! ```text
//!   node 1: session 12 has A, wants B ──►  node 2: session 7 has B, wants C ──► session 9 has C, wants A
//! ```
//!
//! When a session that holds a lock has waited for a while, its process writes a list of its waiting sessions: which
//! locks they hold and want. Then it reads the lists of all processes. A cycle is a deadlock if it is still there one
//! round later, and each of its processes has written a new list meanwhile: then none of its sessions has moved. The
//! session with the largest id in the cycle gets the error.

use base::encoding::{put_i64, put_u32, put_u64, take_i64, take_u32, take_u64};
use base::map::HashSet;
use base::{NodeId, ProcessId};
use catalog::DescriptorId;
use catalog::corrupt;
use datum::Result;

use super::{LockKey, Mode};

const FORMAT: u8 = 1;

/// A session that holds a lock and waits for another.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Edge {
    pub pid: i32,
    pub held: (LockKey, Mode),
    pub wanted: (LockKey, Mode),
}

/// The list of waiting sessions that a process has written.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Round {
    pub node: NodeId,
    pub process: ProcessId,
    /// Increases with each list.
    pub number: u64,
    pub edges: Vec<Edge>,
}

/// A session of the cluster.
pub(crate) type Member = (NodeId, i32);

/// A cycle of waits: its sessions, and the lists of their processes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Cycle {
    members: Vec<Member>,
    rounds: Vec<(NodeId, u64)>,
}

impl Cycle {
    /// A cycle through this session in which this session must get the error.
    pub fn through(me: Member, rounds: &[Round]) -> Option<Cycle> {
        let edges: Vec<(Member, &Edge)> = rounds
            .iter()
            .flat_map(|round| round.edges.iter().map(|edge| ((round.node, edge.pid), edge)))
            .collect();
        let wanted = edges.iter().find(|(member, _)| *member == me)?.1.wanted;
        let mut seen: HashSet<Member> = HashSet::default();
        let mut paths = vec![(vec![me], wanted)];
        while let Some((path, (key, mode))) = paths.pop() {
            for (member, edge) in &edges {
                if edge.held.0 != key || !edge.held.1.conflicts(mode) || path.last() == Some(member) {
                    continue;
                }
                if *member == me {
                    if path.iter().max() != Some(&me) {
                        continue;
                    }
                    let of = |round: &&Round| path.iter().any(|(node, _)| *node == round.node);
                    let rounds = rounds.iter().filter(of).map(|round| (round.node, round.number)).collect();
                    return Some(Cycle { members: path, rounds });
                }
                if seen.insert(*member) {
                    paths.push(([&path[..], &[*member]].concat(), edge.wanted));
                }
            }
        }
        None
    }

    /// Whether it is the same cycle as an earlier one, and each of its processes has written a new list since.
    pub fn confirms(&self, earlier: &Cycle) -> bool {
        self.members == earlier.members
            && self.rounds.iter().zip(&earlier.rounds).all(|(now, then)| now.0 == then.0 && now.1 > then.1)
    }
}

fn put_lock(out: &mut Vec<u8>, (key, mode): (LockKey, Mode)) {
    put_u32(out, key.database.0);
    out.push(u8::from(key.pair));
    put_i64(out, key.value);
    out.push(mode as u8);
}

fn take_lock(bytes: &mut &[u8]) -> Option<(LockKey, Mode)> {
    let database = DescriptorId(take_u32(bytes).ok()?);
    let pair = take_flag(bytes)?;
    let value = take_i64(bytes).ok()?;
    let mode = if take_flag(bytes)? { Mode::Exclusive } else { Mode::Shared };
    Some((LockKey { database, pair, value }, mode))
}

fn take_flag(bytes: &mut &[u8]) -> Option<bool> {
    let (first, rest) = bytes.split_first()?;
    *bytes = rest;
    (*first <= 1).then_some(*first == 1)
}

impl Round {
    /// `format · node · process · number · (pid · held · wanted)…`
    pub fn encode(&self) -> Vec<u8> {
        let mut out = vec![FORMAT];
        put_u64(&mut out, self.node.0);
        put_u64(&mut out, self.process.0);
        put_u64(&mut out, self.number);
        for edge in &self.edges {
            put_i64(&mut out, i64::from(edge.pid));
            put_lock(&mut out, edge.held);
            put_lock(&mut out, edge.wanted);
        }
        out
    }

    /// The inverse of [`Round::encode`].
    pub fn decode(bytes: &[u8]) -> Result<Round> {
        let unknown = || corrupt("a list of waits for advisory locks has an unknown format");
        let [FORMAT, rest @ ..] = bytes else { return Err(unknown()) };
        let mut rest = rest;
        let mut number = || take_u64(&mut rest).map_err(|_| unknown());
        let (node, process, number) = (NodeId(number()?), ProcessId(number()?), number()?);
        let mut edges = Vec::new();
        while !rest.is_empty() {
            let pid = take_i64(&mut rest).ok().and_then(|pid| i32::try_from(pid).ok()).ok_or_else(unknown)?;
            let held = take_lock(&mut rest).ok_or_else(unknown)?;
            let wanted = take_lock(&mut rest).ok_or_else(unknown)?;
            edges.push(Edge { pid, held, wanted });
        }
        Ok(Round { node, process, number, edges })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn lock(value: i64) -> LockKey {
        LockKey { database: DescriptorId(1), pair: false, value }
    }

    fn edge(pid: i32, held: i64, wanted: i64) -> Edge {
        Edge { pid, held: (lock(held), Mode::Exclusive), wanted: (lock(wanted), Mode::Exclusive) }
    }

    fn round(node: u64, number: u64, edges: Vec<Edge>) -> Round {
        Round { node: NodeId(node), process: ProcessId(1), number, edges }
    }

    #[test]
    fn one_session_of_a_deadlock_gets_the_error() {
        let rounds = [round(1, 5, vec![edge(12, 1, 2)]), round(2, 8, vec![edge(7, 2, 3), edge(9, 3, 1)])];
        let members = [(NodeId(1), 12), (NodeId(2), 7), (NodeId(2), 9)];
        let found: Vec<_> = members.iter().filter_map(|me| Cycle::through(*me, &rounds)).collect();
        let [cycle] = found.as_slice() else { panic!("exactly one session gets the error: {found:?}") };
        assert_eq!(cycle.members[0], (NodeId(2), 9));
        // First no process has written a new list, then one of two, then both.
        assert!(!cycle.confirms(cycle));
        let mut later = rounds.clone();
        later[0].number += 1;
        assert!(!Cycle::through(members[2], &later).is_some_and(|again| again.confirms(cycle)));
        later[1].number += 1;
        assert!(Cycle::through(members[2], &later).is_some_and(|again| again.confirms(cycle)));
        // One of the sessions has got its lock.
        later[0].edges.clear();
        assert_eq!(Cycle::through(members[2], &later), None);
    }

    #[test]
    fn shared_locks_cause_no_deadlock() {
        let mut rounds = [round(1, 1, vec![edge(1, 1, 2)]), round(2, 1, vec![edge(2, 2, 1)])];
        assert!(Cycle::through((NodeId(2), 2), &rounds).is_some());
        rounds[0].edges[0].held.1 = Mode::Shared;
        rounds[1].edges[0].wanted.1 = Mode::Shared;
        assert_eq!(Cycle::through((NodeId(2), 2), &rounds), None);
    }

    #[test]
    fn a_round_survives_encoding() {
        let round = round(3, 9, vec![edge(-1, i64::MIN, 2), edge(5, 2, i64::MAX)]);
        let bytes = round.encode();
        assert_eq!(Round::decode(&bytes).ok(), Some(round));
        for broken in [&[][..], &[9], &bytes[..bytes.len() - 1], &[&bytes[..], &[1]].concat()] {
            assert_eq!(Round::decode(broken).map_err(|e| e.code()), Err("XX001"));
        }
    }
}
