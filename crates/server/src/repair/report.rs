//! [`RangeReport`]: the checksums of the replicas of a range, and what follows from them. No I/O.

use std::collections::{BTreeMap, BTreeSet};

use base::{GroupId, Key, NodeId, Span};
use replica::{CheckError, Position};
use serde::{Deserialize, Serialize};

/// How many differing entries of a replica are reported.
const DIFFERENCES_MAX: usize = 5;

/// The result of a check.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Verdict {
    /// Everything was compared, and is equal.
    Consistent,
    /// No difference was found, but not everything could be compared.
    Incomplete,
    /// Something differs, or is unreadable.
    Inconsistent,
}

impl Verdict {
    /// The word for it.
    pub fn name(self) -> &'static str {
        match self {
            Verdict::Consistent => "consistent",
            Verdict::Incomplete => "incomplete",
            Verdict::Inconsistent => "inconsistent",
        }
    }
}

/// The check of one range.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct RangeReport {
    /// The Raft group.
    pub range: GroupId,
    /// Its keys.
    pub span: Span,
    /// The log index at which the replicas were compared, or why they were not.
    pub index: Result<u64, String>,
    /// All voters, and then the non-voters.
    pub replicas: Vec<ReplicaReport>,
}

/// One replica in a check.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct ReplicaReport {
    /// Its node.
    pub node: NodeId,
    /// The checksum of its data.
    pub checksum: Result<u128, CheckError>,
    /// The first entries in which it differs from [`RangeReport::reference`].
    pub differences: Vec<Difference>,
    /// Set if it differs: whether it is rebuilt, or why not.
    pub rebuilt: Option<Result<(), String>>,
}

/// An entry that differs between two replicas.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Difference {
    /// What differs, for people. It contains no values of rows.
    pub what: String,
    /// The key. It contains values of rows.
    pub key: Option<Key>,
}

impl RangeReport {
    /// The result.
    pub fn verdict(&self) -> Verdict {
        let is_unreadable =
            |replica: &ReplicaReport| matches!(replica.checksum, Err(CheckError::Unreadable(_)));
        if self.groups().len() > 1 || self.replicas.iter().any(is_unreadable) {
            Verdict::Inconsistent
        } else if self.index.is_err() || self.replicas.iter().any(|replica| replica.checksum.is_err()) {
            Verdict::Incomplete
        } else {
            Verdict::Consistent
        }
    }

    /// The nodes with the checksum that most of these voters have, voters first, and whether a majority has it (MR4).
    pub(super) fn reference(&self, voters: &[NodeId]) -> (Vec<NodeId>, bool) {
        let votes = |nodes: &[NodeId]| nodes.iter().filter(|node| voters.contains(node)).count();
        let largest =
            self.groups().into_values().max_by_key(|nodes| (votes(nodes), std::cmp::Reverse(nodes[0])));
        let largest = largest.unwrap_or_default();
        let is_majority = votes(&largest) * 2 > voters.len();
        (largest, is_majority)
    }

    fn groups(&self) -> BTreeMap<u128, Vec<NodeId>> {
        let mut groups: BTreeMap<u128, Vec<NodeId>> = BTreeMap::new();
        for replica in &self.replicas {
            if let Ok(checksum) = replica.checksum {
                groups.entry(checksum).or_default().push(replica.node);
            }
        }
        groups
    }

    /// The evidence, for people: a line for each replica. Only `with_keys` shows values of rows.
    pub fn lines(&self, with_keys: bool) -> Vec<String> {
        let line = |replica: &ReplicaReport| {
            let mut line = format!("node {}: ", replica.node.0);
            line += &match &replica.checksum {
                Ok(checksum) => format!("checksum {checksum:032x}"),
                Err(CheckError::Unreadable(why)) => format!("unreadable: {why}"),
                Err(CheckError::Unknown(why)) => format!("unknown: {why}"),
            };
            for Difference { what, key } in &replica.differences {
                line += &match key {
                    Some(key) if with_keys => format!(", {what} of {key}"),
                    Some(key) => format!(", {what} of {}", redacted(key)),
                    None => format!(", {what}"),
                };
            }
            match &replica.rebuilt {
                Some(Ok(())) => line + "; it is rebuilt",
                Some(Err(why)) => format!("{line}; it is not rebuilt: {why}"),
                None => line,
            }
        };
        self.replicas.iter().map(line).collect()
    }
}

/// A key without the values of its row.
pub(super) fn redacted(key: &Key) -> String {
    match catalog::KeyOwner::of(key.as_bytes()).filter(|owner| owner.index.is_some()) {
        Some(owner) => format!("{} and {} more bytes", Key::from(owner.prefix), owner.rest.len()),
        None => key.to_string(),
    }
}

/// The first differences between the entries of two chunks with the same beginning. Entries from `end` on are in one
/// chunk only, because the other one has ended.
pub(super) fn differences(
    reference: Vec<(Position, u128)>,
    other: Vec<(Position, u128)>,
    end: Option<&Position>,
) -> Vec<Difference> {
    let [reference, other] = [reference, other].map(BTreeMap::from_iter);
    let all: BTreeSet<&Position> = reference.keys().chain(other.keys()).collect();
    let difference = |at: &Position| {
        let how = match (reference.get(at), other.get(at)) {
            (expected, found) if expected == found => return None,
            (_, None) => "lacks",
            (None, _) => "has in addition",
            _ => "differs in",
        };
        let (what, key) = at.describe();
        Some(Difference { what: format!("{how} {what}"), key })
    };
    let within = all.into_iter().take_while(|at| end.is_none_or(|end| *at < end));
    within.filter_map(difference).take(DIFFERENCES_MAX).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// One character for each voter: a digit is a checksum, `?` is unknown, `!` is unreadable. Non-voters follow a space.
    fn judged(states: &str) -> (Verdict, Option<Vec<u64>>) {
        let (voters, others) = states.split_once(' ').unwrap_or((states, ""));
        let replica = |(node, state): (u64, char)| ReplicaReport {
            node: NodeId(node),
            checksum: match state {
                '?' => Err(CheckError::Unknown(String::new())),
                '!' => Err(CheckError::Unreadable(String::new())),
                digit => Ok(digit as u128),
            },
            differences: Vec::new(),
            rebuilt: None,
        };
        let replicas = (1..).zip(voters.chars().chain(others.chars())).map(replica).collect();
        let report = RangeReport { range: GroupId(1), span: Span::all(), index: Ok(7), replicas };
        let voters: Vec<NodeId> = (1..).take(voters.len()).map(NodeId).collect();
        let (nodes, is_majority) = report.reference(&voters);
        (report.verdict(), is_majority.then(|| nodes.iter().map(|node| node.0).collect()))
    }

    #[test]
    fn only_a_majority_of_all_voters_is_right() {
        use Verdict::{Consistent, Incomplete, Inconsistent};
        assert_eq!(judged("111"), (Consistent, Some(vec![1, 2, 3])));
        assert_eq!(judged("211"), (Inconsistent, Some(vec![2, 3])));
        assert_eq!(judged("1?1"), (Incomplete, Some(vec![1, 3])));
        assert_eq!(judged("???"), (Incomplete, None));
        assert_eq!(judged("12?"), (Inconsistent, None));
        assert_eq!(judged("123"), (Inconsistent, None));
        assert_eq!(judged("1122"), (Inconsistent, None));
        assert_eq!(judged("112??"), (Inconsistent, None));
        assert_eq!(judged("11!"), (Inconsistent, Some(vec![1, 2])));
        assert_eq!(judged("!"), (Inconsistent, None));
        assert_eq!(judged("111 2"), (Inconsistent, Some(vec![1, 2, 3])));
        assert_eq!(judged("112 221"), (Inconsistent, Some(vec![1, 2, 6])));
        assert_eq!(judged("12? 11"), (Inconsistent, None));
        assert_eq!(judged("111 ?"), (Incomplete, Some(vec![1, 2, 3])));
    }
}
