//! [`Graph`]: the reports of all nodes, joined. It says who blocks whom, and how to end each cycle.
//!
//! A vertex is a session with all its transactions, or a transaction without a session. An edge is one blocker of one
//! wait. The nodes report at different times, so a cycle in one graph need not have existed at any moment. A cycle of
//! edges that two successive graphs have in common has existed between them ([`Graph::confirmed_by`]).

use std::cmp::Reverse;
use std::collections::VecDeque;
use std::time::Duration;

use base::map::{HashMap, HashSet};
use base::{NodeId, Timestamp, TxnId};

use crate::lock::{Lock, Object};
use crate::mailbox::Verdict;
use crate::report::{Blocker, Hindrance, Party, Report, Ruling};

/// The waits of a cluster.
#[derive(Clone, Default)]
pub struct Graph {
    edges: Vec<Edge>,
    waiters: HashMap<Party, Waiter>,
    sessions: HashMap<TxnId, i32>,
}

/// What a session waits for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Blocked {
    /// The lock.
    pub lock: Lock,
    /// The process ids of the sessions that block it, in order. Empty if none of them was reported.
    pub by: Vec<i32>,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash)]
struct Edge {
    from: Party,
    to: Party,
    /// The node of the wait, its party as that node knows it, and its id.
    wait: (NodeId, Party, u64),
    blocker: Blocker,
}

#[derive(Clone)]
struct Waiter {
    lock: Lock,
    /// The greatest gives way: the least deadlock_timeout, then the youngest.
    rank: (Reverse<Duration>, Timestamp),
}

impl Graph {
    /// Joins the reports of some nodes.
    pub fn new(reports: &[(NodeId, Report)]) -> Graph {
        let owners = || reports.iter().flat_map(|(_, report)| &report.owners);
        let sessions = owners().filter_map(|owner| Some((owner.txn?, owner.pid))).collect();
        let owners: HashMap<Party, _> = owners().map(|owner| (Party::Session(owner.pid), owner)).collect();
        let mut elsewhere: HashMap<(Party, &Lock), Vec<Blocker>> = HashMap::default();
        for (pid, lock, blockers) in reports.iter().flat_map(|(_, report)| &report.blockers) {
            elsewhere.entry((Party::Session(*pid), lock)).or_default().extend(blockers);
        }
        let mut graph = Graph { sessions, ..Graph::default() };
        for (node, report) in reports {
            let queued: HashSet<(Party, &Object)> =
                report.waits.iter().map(|wait| (wait.party, &wait.lock.object)).collect();
            for wait in &report.waits {
                let from = graph.vertex(wait.party);
                let owner = owners.get(&from).map(|owner| (owner.patience, owner.age));
                let rank = match (owner, wait.party) {
                    (Some((Some(patience), age)), _) => (Reverse(patience), age),
                    (Some((None, _)), Party::Txn(_)) => continue,
                    // Work of the system gives way first: it is repeated, and no client sees that. So does a session
                    // that only prepares a statement.
                    _ => (Reverse(Duration::ZERO), wait.age),
                };
                // A session's own wait says more than that of a transaction that works for it.
                if from == wait.party || !graph.waiters.contains_key(&from) {
                    graph.waiters.insert(from, Waiter { lock: wait.lock.clone(), rank });
                }
                let more = elsewhere.get(&(wait.party, &wait.lock)).into_iter().flatten();
                let blockers = wait.blockers.iter().chain(more).copied();
                let holds = blockers.clone().filter(|blocker| blocker.hindrance == Hindrance::Holds);
                let holders: HashSet<Party> = holds.map(|blocker| blocker.party).collect();
                for mut blocker in blockers {
                    // Only the node of a request may know that it has been granted.
                    if blocker.hindrance == Hindrance::Queued && holders.contains(&blocker.party) {
                        continue;
                    }
                    // A leaseholder names the waiter before this one like a holder.
                    if blocker.hindrance == Hindrance::Holds
                        && matches!(wait.lock.object, Object::Row(_))
                        && queued.contains(&(blocker.party, &wait.lock.object))
                    {
                        blocker.hindrance = Hindrance::Behind;
                    }
                    let to = graph.vertex(blocker.party);
                    if to != from {
                        graph.edges.push(Edge { from, to, wait: (*node, wait.party, wait.id), blocker });
                    }
                }
            }
        }
        graph
    }

    /// What each waiting session waits for, by process id.
    pub fn blocked(&self) -> HashMap<i32, Blocked> {
        let mut all: HashMap<i32, Blocked> = HashMap::default();
        for (party, waiter) in &self.waiters {
            if let Party::Session(pid) = party {
                all.insert(*pid, Blocked { lock: waiter.lock.clone(), by: Vec::new() });
            }
        }
        for edge in &self.edges {
            if let (Party::Session(from), Party::Session(to)) = (edge.from, edge.to) {
                all.entry(from).and_modify(|blocked| blocked.by.push(to));
            }
        }
        for blocked in all.values_mut() {
            blocked.by.sort_unstable();
            blocked.by.dedup();
        }
        all
    }

    /// The sessions that block a session, each with [`Blocker::grant`], in the order of their process ids.
    pub(crate) fn grants_against(&self, pid: i32) -> Vec<(i32, u64)> {
        let grant = |edge: &Edge| match edge.to {
            Party::Session(holder) if edge.wait.1 == Party::Session(pid) => {
                Some((holder, edge.blocker.grant))
            }
            _ => None,
        };
        let mut grants: Vec<(i32, u64)> = self.edges.iter().filter_map(grant).collect();
        grants.sort_unstable();
        grants
    }

    /// The waits of a cycle through this transaction, one in each line.
    pub fn cycle_of(&self, txn: TxnId) -> Option<String> {
        let start = self.vertex(Party::Txn(txn));
        Some(self.describe(&path(&self.edges, start, |edge| edge.to == start)?))
    }

    /// Keeps the edges from which a cycle can be made. Returns whether there is one.
    pub(crate) fn keep_cycles(&mut self) -> bool {
        trim(&mut self.edges);
        !self.edges.is_empty()
    }

    /// Keeps the edges that a graph has too whose reports were all made after those of this one (K10).
    pub(crate) fn confirmed_by(mut self, later: &Graph) -> Graph {
        let later: HashSet<&Edge> = later.edges.iter().collect();
        self.edges.retain(|edge| later.contains(edge));
        self
    }

    /// Verdicts that end all cycles, each with the node of its wait. All nodes find the same for the same cycles.
    pub(crate) fn rulings(&self) -> Vec<(NodeId, Ruling)> {
        let mut rulings = Vec::new();
        let (mut queued, mut firm): (Vec<Edge>, Vec<Edge>) =
            self.edges.iter().partition(|edge| edge.blocker.hindrance == Hindrance::Queued);
        let mut victims = HashSet::default();
        let mut cyclic = firm.clone();
        while let Some(cycle) = self.next_deadlock(&mut cyclic) {
            let victim = cycle[0].from;
            rulings.push(self.ruling(&cycle, Verdict::Fail { detail: self.describe(&cycle) }));
            cyclic.retain(|edge| edge.from != victim);
            victims.insert(victim);
        }
        // K11: the cycles that remain need no victim.
        firm.append(&mut queued);
        let mut rest = firm;
        rest.retain(|edge| !victims.contains(&edge.from));
        while let Some(cycle) = self.next_to_reorder(&mut rest) {
            let passed = cycle[0];
            rulings.push(self.ruling(&cycle, Verdict::Overtake { party: passed.blocker.party }));
            rest.retain(|edge| edge.wait != passed.wait || edge.blocker.hindrance != Hindrance::Queued);
        }
        rulings
    }

    /// A cycle that begins with its victim. That holds something that the last member wants: to fail one that only
    /// stands in a queue would free nothing.
    fn next_deadlock(&self, edges: &mut Vec<Edge>) -> Option<Vec<Edge>> {
        trim(edges);
        [true, false].into_iter().find_map(|must_hold| {
            let enters = |edge: &Edge| !must_hold || edge.blocker.hindrance == Hindrance::Holds;
            let mut candidates: Vec<Party> =
                edges.iter().filter(|edge| enters(edge)).map(|edge| edge.to).collect();
            candidates.sort_by_key(|party| Reverse(self.rank(*party)));
            candidates.dedup();
            candidates
                .into_iter()
                .find_map(|victim| path(edges, victim, |edge| edge.to == victim && enters(edge)))
        })
    }

    /// A cycle that begins with a wait behind a request that has not been granted.
    fn next_to_reorder(&self, edges: &mut Vec<Edge>) -> Option<Vec<Edge>> {
        trim(edges);
        let mut candidates: Vec<Edge> =
            edges.iter().filter(|edge| edge.blocker.hindrance == Hindrance::Queued).copied().collect();
        candidates.sort_by_key(|edge| (Reverse(self.rank(edge.from)), edge.to));
        candidates.into_iter().find_map(|first| {
            let back = path(edges, first.to, |edge| edge.to == first.from)?;
            let mut cycle: Vec<Edge> = [first].into_iter().chain(back).collect();
            // Any of them would do. PostgreSQL takes the last one, as seen from the session that finds the cycle.
            let last = cycle.iter().rposition(|edge| edge.blocker.hindrance == Hindrance::Queued)?;
            cycle.rotate_left(last);
            Some(cycle)
        })
    }

    fn rank(&self, party: Party) -> (Option<(Reverse<Duration>, Timestamp)>, Party) {
        (self.waiters.get(&party).map(|waiter| waiter.rank), party)
    }

    fn ruling(&self, cycle: &[Edge], verdict: Verdict) -> (NodeId, Ruling) {
        let (node, party, id) = cycle[0].wait;
        (node, Ruling { id, party, verdict, cycle: self.describe(cycle) })
    }

    fn vertex(&self, party: Party) -> Party {
        match party {
            Party::Txn(txn) => self.sessions.get(&txn).map_or(party, |pid| Party::Session(*pid)),
            Party::Session(_) => party,
        }
    }

    /// PostgreSQL's DETAIL of 40P01.
    fn describe(&self, cycle: &[Edge]) -> String {
        let line = |edge: &Edge| {
            let waiter = match edge.from {
                Party::Session(pid) => format!("Process {pid}"),
                Party::Txn(txn) => format!("Transaction {txn}"),
            };
            let blocker = match edge.to {
                Party::Session(pid) => format!("process {pid}"),
                Party::Txn(txn) => format!("transaction {txn}"),
            };
            Some(format!("{waiter} waits for {}; blocked by {blocker}.", self.waiters.get(&edge.from)?.lock))
        };
        cycle.iter().filter_map(line).collect::<Vec<_>>().join("\n")
    }
}

/// Removes the edges that lead to no cycle. So a long queue costs one pass, and no search for each of its members.
fn trim(edges: &mut Vec<Edge>) {
    let mut degrees: HashMap<Party, usize> = HashMap::default();
    let mut waiters: HashMap<Party, Vec<Party>> = HashMap::default();
    for edge in edges.iter() {
        *degrees.entry(edge.from).or_default() += 1;
        waiters.entry(edge.to).or_default().push(edge.from);
    }
    let mut free: Vec<Party> =
        waiters.keys().filter(|party| !degrees.contains_key(*party)).copied().collect();
    while let Some(party) = free.pop() {
        for waiter in waiters.remove(&party).unwrap_or_default() {
            let degree = degrees.entry(waiter).or_insert(1);
            *degree -= 1;
            if *degree == 0 {
                free.push(waiter);
            }
        }
    }
    edges.retain(|edge| waiters.contains_key(&edge.to));
}

/// A shortest path from `start` whose last edge is such a one.
fn path(edges: &[Edge], start: Party, is_last: impl Fn(&Edge) -> bool) -> Option<Vec<Edge>> {
    let mut leaving: HashMap<Party, Vec<&Edge>> = HashMap::default();
    edges.iter().for_each(|edge| leaving.entry(edge.from).or_default().push(edge));
    let mut reached_by: HashMap<Party, Edge> = HashMap::default();
    let mut todo = VecDeque::from([start]);
    while let Some(party) = todo.pop_front() {
        for edge in leaving.remove(&party).unwrap_or_default() {
            if is_last(edge) {
                let back = std::iter::successors(Some(*edge), |edge| reached_by.get(&edge.from).copied());
                let mut path: Vec<Edge> = back.collect();
                path.reverse();
                return Some(path);
            }
            if edge.to != start && !reached_by.contains_key(&edge.to) {
                reached_by.insert(edge.to, *edge);
                todo.push_back(edge.to);
            }
        }
    }
    None
}
