//! Checks a history for what docs/sql/consistency.md promises:
//! - One order of all transactions explains all results.
//! - No stale reads: a transaction sees what was committed when it began, as far as any client has been told.
//! - In that order, a transaction comes after those that were acknowledged before it began, at its own node or with
//!   `commit_wait`. If all have `commit_wait`, that is strict serializability.
//!
//! Clients append unique numbers to lists. A read of a list shows which transactions wrote before, and in which order.
//! So the dependencies between transactions follow from the history, and a cycle among them is a violation. After
//! Kingsbury and Alvaro, "Elle: Inferring Isolation Anomalies from Experimental Observations" (2020).

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::time::Duration;

use crate::net::Host;
use crate::session::Outcome;

/// A transaction, as its client recorded it.
#[derive(Clone, Debug)]
pub struct Txn {
    pub client: &'static str,
    pub node: Host,
    /// It has `commit_wait`.
    pub waits: bool,
    pub begun: Duration,
    pub ended: Duration,
    pub outcome: Outcome,
    /// Appended numbers, each with its list.
    pub appends: Vec<(usize, u32)>,
    /// Lists that were read, with their contents. These include earlier appends of the same transaction.
    pub reads: Vec<(usize, Vec<u32>)>,
}

impl Txn {
    /// A transaction that begins now.
    pub fn new(client: &'static str, node: Host, waits: bool, now: Duration) -> Txn {
        let (appends, reads) = Default::default();
        Txn { client, node, waits, begun: now, ended: now, outcome: Outcome::Refused, appends, reads }
    }
}

impl fmt::Display for Txn {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (begun, ended) = (self.begun.as_secs_f64(), self.ended.as_secs_f64());
        write!(f, "{} {begun:.3}..{ended:.3} {:?}:", self.client, self.outcome)?;
        for (list, seen) in &self.reads {
            write!(f, " list {list} had {} up to {:?};", seen.len(), seen.last())?;
        }
        for (list, number) in &self.appends {
            write!(f, " {number} to list {list};")?;
        }
        Ok(())
    }
}

/// The dependency graph. Its nodes are the transactions, then points in time, which avoid an edge for each pair of
/// transactions.
struct Order<'a> {
    history: &'a [Txn],
    after: Vec<Vec<usize>>,
    /// For each transaction, those whose appends it has seen.
    sources: Vec<Vec<usize>>,
}

/// Looks for a violation. `lists` are the final contents of the lists.
///
/// # Errors
/// The first violation.
pub fn check(history: &[Txn], lists: &[Vec<u32>]) -> Result<(), String> {
    let mut writers = BTreeMap::new();
    for (i, txn) in history.iter().enumerate() {
        writers.extend(txn.appends.iter().map(|(list, number)| (*number, (i, *list))));
    }
    // For each transaction, the number of its appends in the final lists.
    let mut found = vec![0; history.len()];
    for (list, numbers) in lists.iter().enumerate() {
        for (index, number) in numbers.iter().enumerate() {
            match writers.get(number) {
                Some((writer, of)) if *of == list => found[*writer] += 1,
                _ => return Err(format!("{number} in list {list} was never appended")),
            }
            if numbers[..index].contains(number) {
                return Err(format!("{number} is in list {list} twice"));
            }
        }
    }
    for (txn, found) in history.iter().zip(&found) {
        let right = match txn.outcome {
            Outcome::Done => *found == txn.appends.len(),
            Outcome::Refused => *found == 0,
            Outcome::Unknown => [0, txn.appends.len()].contains(found),
        };
        if !right {
            return Err(format!("{found} of these appends are in the final lists: {txn}"));
        }
    }
    let committed = |i: usize| history[i].outcome == Outcome::Done || found[i] > 0;
    let no_edges = vec![Vec::new(); history.len()];
    let mut order = Order { history, after: no_edges.clone(), sources: no_edges };
    for numbers in lists {
        for two in numbers.windows(2) {
            order.seen_by(writers[&two[0]].0, writers[&two[1]].0);
        }
    }
    for (i, txn) in history.iter().enumerate() {
        for (list, seen) in &txn.reads {
            let own = |number: &u32| txn.appends.contains(&(*list, *number));
            let foreign = seen.len() - seen.iter().rev().take_while(|number| own(number)).count();
            if !lists[*list].starts_with(&seen[..foreign]) {
                return Err(format!("list {list} was never {seen:?}, but was read so by {txn}"));
            }
            // A failed transaction must have read a valid state, but has no place in the order.
            if !committed(i) {
                continue;
            }
            if let Some(last) = foreign.checked_sub(1) {
                order.seen_by(writers[&lists[*list][last]].0, i);
            }
            if let Some(next) = lists[*list].get(foreign) {
                order.edge(i, writers[next].0);
            }
        }
    }
    if let Some(stale) = order.stale_read() {
        return Err(stale);
    }
    order.add_time(|txn| txn.waits, committed);
    for node in history.iter().map(|txn| txn.node).collect::<BTreeSet<Host>>() {
        order.add_time(|txn| txn.node == node, |i| history[i].node == node && committed(i));
    }
    order.cycle().map_or(Ok(()), Err)
}

impl Order<'_> {
    fn edge(&mut self, before: usize, after: usize) {
        if before != after {
            self.after[before].push(after);
        }
    }

    fn seen_by(&mut self, writer: usize, reader: usize) {
        self.edge(writer, reader);
        self.sources[reader].push(writer);
    }

    /// The acknowledged transactions, in the order of their ends.
    fn acknowledged(&self) -> Vec<usize> {
        let mut ends: Vec<usize> =
            (0..self.history.len()).filter(|i| self.history[*i].outcome == Outcome::Done).collect();
        ends.sort_by_key(|i| self.history[*i].ended);
        ends
    }

    /// Describes a transaction that must come before one that had committed when it began. Call it before
    /// [`Order::add_time`].
    fn stale_read(&self) -> Option<String> {
        // For each transaction, the first acknowledged one that is itself, or has seen it directly or through others.
        let mut witnesses: Vec<Option<usize>> = vec![None; self.history.len()];
        for witness in self.acknowledged() {
            let mut seen = vec![witness];
            while let Some(next) = seen.pop() {
                if witnesses[next].is_none() {
                    witnesses[next] = Some(witness);
                    seen.extend(&self.sources[next]);
                }
            }
        }
        self.history.iter().zip(&self.after).find_map(|(txn, after)| {
            let mut known = after.iter().filter_map(|i| Some((&self.history[*i], &self.history[witnesses[*i]?])));
            let (committed, witness) = known.find(|(_, witness)| witness.ended < txn.begun)?;
            Some(format!(
                "no order agrees with real time: the first must come before the second, which had committed when the \
                 third ended:\n  {txn}\n  {committed}\n  {witness}"
            ))
        })
    }

    /// A `later` transaction that begins after an `earlier` one was acknowledged comes after it.
    fn add_time(&mut self, earlier: impl Fn(&Txn) -> bool, later: impl Fn(usize) -> bool) {
        let mut ends = self.acknowledged();
        ends.retain(|i| earlier(&self.history[*i]));
        let marks = self.after.len();
        for (n, txn) in ends.iter().enumerate() {
            self.after.push(if n + 1 < ends.len() { vec![marks + n + 1] } else { Vec::new() });
            self.after[*txn].push(marks + n);
        }
        for i in (0..self.history.len()).filter(|i| later(*i)) {
            // Strictly earlier, because the order of events within one millisecond is unknown.
            let before = ends.partition_point(|end| self.history[*end].ended < self.history[i].begun);
            if let Some(last) = before.checked_sub(1) {
                self.after[marks + last].push(i);
            }
        }
    }

    /// Describes a cycle, if there is one.
    fn cycle(&self) -> Option<String> {
        // Topological sort: removes all nodes that are not on or after a cycle.
        let mut predecessors = vec![0; self.after.len()];
        for after in self.after.iter().flatten() {
            predecessors[*after] += 1;
        }
        let mut free: Vec<usize> = (0..self.after.len()).filter(|i| predecessors[*i] == 0).collect();
        while let Some(next) = free.pop() {
            for after in &self.after[next] {
                predecessors[*after] -= 1;
                if predecessors[*after] == 0 {
                    free.push(*after);
                }
            }
        }
        // Each remaining node has a remaining predecessor, so going back must end in a cycle.
        let mut at = predecessors.iter().position(|count| *count > 0)?;
        let mut path = Vec::new();
        while !path.contains(&at) {
            path.push(at);
            at = (0..self.after.len()).find(|i| predecessors[*i] > 0 && self.after[*i].contains(&at))?;
        }
        let begin = path.iter().position(|i| *i == at)?;
        let cycle = path[begin..].iter().rev().filter_map(|i| self.history.get(*i));
        let lines: Vec<String> = cycle.map(|txn| format!("\n  {txn}")).collect();
        Some(format!("no order is possible: each of these must come before the next one:{}", lines.concat()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn txn(begun: u64, ended: u64, appends: &[(usize, u32)], reads: &[(usize, &[u32])]) -> Txn {
        Txn {
            client: "c",
            // Each at a node of its own, unless they begin together.
            node: begun as Host,
            waits: false,
            begun: Duration::from_secs(begun),
            ended: Duration::from_secs(ended),
            outcome: Outcome::Done,
            appends: appends.to_vec(),
            reads: reads.iter().map(|(list, seen)| (*list, seen.to_vec())).collect(),
        }
    }

    fn found(history: &[Txn], lists: &[&[u32]]) -> String {
        let lists: Vec<Vec<u32>> = lists.iter().map(|list| list.to_vec()).collect();
        check(history, &lists).expect_err("a violation")
    }

    #[test]
    fn a_serializable_history_is_accepted() {
        let mut unknown = txn(0, 9, &[(1, 3)], &[(0, &[1])]);
        unknown.outcome = Outcome::Unknown;
        let history = [
            txn(0, 5, &[(0, 1)], &[(0, &[])]),
            txn(1, 6, &[(0, 2)], &[(0, &[1]), (0, &[1, 2])]),
            txn(1, 6, &[], &[(1, &[]), (0, &[])]),
            unknown,
        ];
        check(&history, &[vec![1, 2], vec![3]]).expect("there is an order");
        check(&history, &[vec![1, 2], vec![]]).expect("there is an order");
    }

    #[test]
    fn anomalies_are_found() {
        let lost = found(&[txn(0, 1, &[(0, 1)], &[])], &[&[]]);
        assert!(lost.contains("0 of these appends"), "{lost}");
        let mut refused = txn(0, 1, &[(0, 1)], &[]);
        refused.outcome = Outcome::Refused;
        assert!(found(&[refused], &[&[1]]).contains("1 of these appends"));
        let half = Txn { outcome: Outcome::Unknown, ..txn(0, 1, &[(0, 1), (1, 2)], &[]) };
        assert!(found(&[half], &[&[1], &[]]).contains("1 of these appends"));
        let dirty = [txn(0, 1, &[(0, 1)], &[]), txn(0, 1, &[], &[(0, &[7])])];
        assert!(found(&dirty, &[&[1]]).contains("was never [7]"));
        assert!(found(&[txn(0, 1, &[(0, 1)], &[])], &[&[1, 1]]).contains("twice"));
    }

    #[test]
    fn cycles_are_found() {
        let skew = [txn(0, 9, &[(0, 1)], &[(1, &[])]), txn(0, 9, &[(1, 2)], &[(0, &[])])];
        assert!(found(&skew, &[&[1], &[2]]).contains("no order"));
        let update = [txn(0, 9, &[(0, 1)], &[(0, &[])]), txn(0, 9, &[(0, 2)], &[(0, &[])])];
        assert!(found(&update, &[&[1, 2]]).contains("no order"));
        let fracture = [txn(0, 9, &[(0, 1), (1, 2)], &[]), txn(0, 9, &[], &[(0, &[1]), (1, &[])])];
        assert!(found(&fracture, &[&[1], &[2]]).contains("no order"));
        let stale = [txn(0, 1, &[(0, 1)], &[]), txn(2, 3, &[], &[(0, &[])])];
        let error = found(&stale, &[&[1]]);
        assert!(error.contains("no order") && error.contains("1 to list 0"), "{error}");
    }

    #[test]
    fn a_read_that_misses_what_an_earlier_one_has_seen_is_found() {
        let writer = txn(0, 9, &[(0, 1), (1, 2)], &[]);
        let history = [writer, txn(1, 2, &[], &[(0, &[1])]), txn(3, 4, &[], &[(1, &[])])];
        assert!(found(&history, &[&[1], &[2]]).contains("real time"));
    }

    #[test]
    fn the_later_of_two_commits_may_be_seen_alone_only_across_nodes_and_without_commit_wait() {
        let reader = txn(0, 9, &[], &[(0, &[]), (1, &[2])]);
        let (first, second) = (txn(1, 2, &[(0, 1)], &[]), txn(3, 4, &[(1, 2)], &[]));
        let checked = |first: Txn| check(&[reader.clone(), first, second.clone()], &[vec![1], vec![2]]);
        checked(first.clone()).expect("the clocks may differ");
        checked(Txn { waits: true, ..first.clone() }).expect_err("G1");
        checked(Txn { node: second.node, ..first }).expect_err("one clock");
    }
}
