//! [`RangeLookup`]: finds the range of a key. No node lists all of its ranges for that.
//!
//! ```text
//!   a replica here that has a leader ──else──► the likely nodes, at once ──else──► all other nodes, at once
//! ```
//! The first answer of the range's leader ends the search. That of another replica does not: it may have been replaced without
//! being told. All answers are hints, and generations decide between them.

use std::collections::BTreeSet;

use base::{GroupId, Key, NodeId, Span};
use futures::StreamExt as _;
use futures::stream::FuturesUnordered;
use proto::{BoxFuture, KvError, RangeDescriptor};
use replica::Store;
use router::{DescriptorSource, Seek};
use serde::{Deserialize, Serialize};

use super::Peers;
use super::calls::Call;

base::threshold! {
    /// The ranges on each side of a key whose descriptors a node adds to its answer to a lookup.
    NEIGHBOURS: usize = 8, Count "router.lookup_neighbours", drawn 1..=3;
}

/// A question about the replicas of a node.
#[derive(Clone, Serialize, Deserialize)]
pub enum Lookup {
    /// The range of this key, and its neighbours.
    Around(Key),
    /// These ranges, and those that have these keys.
    Listed(BTreeSet<GroupId>, Vec<Key>),
}

/// The answer to a [`Lookup`].
#[derive(Serialize, Deserialize)]
pub struct LookupAnswer {
    /// The descriptors, as the node has applied them.
    pub ranges: Vec<RangeDescriptor>,
    /// Those of the ranges that it leads.
    led: Vec<GroupId>,
}

impl Lookup {
    /// The answer of this node. `None` if its engine cannot be read.
    pub fn answer(&self, store: &Store) -> Option<LookupAnswer> {
        let ranges = match self {
            Lookup::Around(key) => store.descriptors_around(key, NEIGHBOURS.get()).ok()?,
            Lookup::Listed(ranges, keys) => {
                let mut found = store.descriptors_of(ranges).ok()?;
                found.extend(keys.iter().filter_map(|key| store.descriptor_of_key(key)));
                found
            }
        };
        // A frozen range is not led: other nodes may have merged it.
        let led = ranges.iter().map(|range| range.id).filter(|id| store.is_leading(*id) && store.is_led(*id));
        let led = led.collect();
        Some(LookupAnswer { ranges, led })
    }

    /// The answer of another node.
    pub async fn ask(&self, peers: &Peers, node: NodeId) -> Option<LookupAnswer> {
        peers.look_up(node, &Call::lookup(self.clone())).await.flatten()
    }
}

impl LookupAnswer {
    fn is_from_leader(&self, seek: &Seek) -> bool {
        self.ranges.iter().any(|range| seek.in_group_of(range).is_some() && self.led.contains(&range.id))
    }
}

/// Finds ranges among the replicas of this node and of the others.
pub struct RangeLookup {
    /// The other nodes.
    pub peers: Peers,
    /// The replicas of this node.
    pub store: Store,
}

impl RangeLookup {
    /// The first keys of the ranges that begin in a span, as their leaders know them.
    ///
    /// # Errors
    /// If no node that answers has one of the ranges.
    pub async fn starts_in(&self, span: &Span) -> Result<Vec<Key>, KvError> {
        let mut starts = Vec::new();
        let mut likely = Vec::new();
        let mut at = span.start.clone();
        while at < span.end {
            let seek = Seek::At(at);
            let found = self.search(&seek, likely).await;
            let Some(range) = found.iter().find_map(|range| seek.in_group_of(range)) else {
                return Err(KvError::Unavailable {
                    range: GroupId(0),
                    why: "no range is known for a key".into(),
                });
            };
            likely = range.voters().collect();
            if range.span.start == *seek.key() {
                starts.push(range.span.start);
            }
            at = range.span.end;
        }
        Ok(starts)
    }

    /// All answers up to that of the leader, the newest descriptor first.
    async fn search(&self, seek: &Seek, mut likely: Vec<NodeId>) -> Vec<RangeDescriptor> {
        let question = Lookup::Around(seek.key().clone());
        let here = question.answer(&self.store);
        let mut is_settled = here.as_ref().is_some_and(|here| here.is_from_leader(seek));
        let mut found = here.map(|here| here.ranges).unwrap_or_default();
        let mut unasked = self.peers.live();
        while !is_settled && !unasked.is_empty() {
            // An answer may name further replicas.
            let sought = found.iter().filter(|range| seek.in_group_of(range).is_some());
            likely.extend(sought.flat_map(RangeDescriptor::voters));
            let mut answers = FuturesUnordered::new();
            for node in next_to_ask(&mut unasked, &likely) {
                answers.push(question.ask(&self.peers, node));
            }
            while let Some(answer) = answers.next().await {
                let Some(answer) = answer else { continue };
                is_settled = answer.is_from_leader(seek);
                found.extend(answer.ranges);
                if is_settled {
                    break;
                }
            }
        }
        tracing::debug!(key = %seek.key(), is_settled, unasked = unasked.len(), "looked up a range");
        found.sort_by_key(|range| std::cmp::Reverse(range.generation));
        found
    }
}

/// Takes the likely nodes out of `unasked`. If there are none, it takes all.
fn next_to_ask(unasked: &mut Vec<NodeId>, likely: &[NodeId]) -> Vec<NodeId> {
    let (next, rest): (Vec<NodeId>, Vec<NodeId>) =
        std::mem::take(unasked).into_iter().partition(|node| likely.contains(node));
    if next.is_empty() {
        return rest;
    }
    *unasked = rest;
    next
}

impl DescriptorSource for RangeLookup {
    fn lookup_here(&self, seek: &Seek) -> Option<Vec<RangeDescriptor>> {
        let found = self.store.descriptors_around(seek.key(), NEIGHBOURS.get()).ok()?;
        // Without a leader, the replica here may be outdated: a replica that was replaced is not told.
        let is_led =
            found.iter().any(|range| seek.in_group_of(range).is_some() && self.store.is_led(range.id));
        is_led.then_some(found)
    }

    fn lookup<'a>(
        &'a self,
        seek: &'a Seek,
        likely: Vec<NodeId>,
    ) -> BoxFuture<'a, Result<Vec<RangeDescriptor>, KvError>> {
        Box::pin(async move { Ok(self.search(seek, likely).await) })
    }
}

#[cfg(test)]
mod tests {
    use proto::wire::message::encode;

    use super::*;

    #[test]
    fn all_nodes_are_asked_only_after_the_likely_ones() {
        let mut unasked: Vec<NodeId> = (1..=100).map(NodeId).collect();
        let likely = [NodeId(7), NodeId(40), NodeId(7), NodeId(200)];
        assert_eq!(next_to_ask(&mut unasked, &likely), [NodeId(7), NodeId(40)]);
        assert_eq!(next_to_ask(&mut unasked, &likely).len(), 98);
        assert!(unasked.is_empty());
    }

    #[test]
    fn lookups_keep_their_bytes() {
        let key = Key::from(vec![9_u8]);
        assert_eq!(encode(&Lookup::Around(key.clone())), [0, 1, 9]);
        assert_eq!(encode(&Lookup::Listed(BTreeSet::from([GroupId(5)]), vec![key])), [1, 1, 5, 1, 1, 9]);
        assert_eq!(encode(&LookupAnswer { ranges: Vec::new(), led: vec![GroupId(5)] }), [0, 1, 5]);
    }
}
