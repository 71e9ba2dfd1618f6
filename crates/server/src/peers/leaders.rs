//! [`Leaders`]: what the leaders of all ranges know of their followers.

use std::collections::BTreeSet;
use std::time::Duration;

use base::GroupId;
use proto::{ClusterView as _, RangeDescriptor, SpanSet};
use replica::{Followers, Store};

use super::Peers;
use super::calls::Call;

/// How long a busy node may take to answer, beyond the time that its followers get.
const ANSWER_WITHIN: Duration = Duration::from_secs(3);

/// The answers of the nodes that could be reached.
pub(crate) struct Leaders {
    /// The ranges that have a leader, in key order. One whose leadership moves may be there twice.
    pub(crate) led: Vec<Followers>,
    /// The ranges with a replica on this node for whose keys no leader has answered.
    pub(crate) leaderless: Vec<RangeDescriptor>,
}

impl Leaders {
    /// Asks all live nodes. For `within` see [`Store::followers`].
    pub(crate) async fn ask(store: &Store, peers: &Peers, within: Duration) -> Leaders {
        let others = peers.live().into_iter().map(|node| async move {
            let call = Call::followers(within);
            let answer = tokio::time::timeout(within + ANSWER_WITHIN, peers.call(node, &call)).await;
            answer.ok().and_then(Result::ok).unwrap_or_default()
        });
        let here = store.followers(within, |node| peers.is_live(node));
        let (mut led, others) = futures::future::join(here, futures::future::join_all(others)).await;
        led.extend(others.into_iter().flatten());
        Leaders::new(led, store.descriptors().unwrap_or_default())
    }

    /// From the answers of the leaders, and the replicas of this node.
    fn new(mut led: Vec<Followers>, mut replicas: Vec<RangeDescriptor>) -> Leaders {
        led.sort_by(|a, b| a.descriptor.span.start.cmp(&b.descriptor.span.start));
        let covered: SpanSet = led.iter().flat_map(|range| range.descriptor.spans()).cloned().collect();
        replicas.retain(|range| !range.spans().iter().all(|span| covered.covers(span)));
        Leaders { led, leaderless: replicas }
    }

    /// Divides `leaderless`: the replicas whose own leader has answered, but not for all of their keys, as after a split;
    /// and all keys of the others.
    pub(crate) fn outdated_and_unled(&self) -> (BTreeSet<GroupId>, SpanSet) {
        let answered: BTreeSet<GroupId> = self.led.iter().map(|range| range.descriptor.id).collect();
        let (outdated, unled): (Vec<_>, Vec<_>) =
            self.leaderless.iter().partition(|range| answered.contains(&range.id));
        let unled_keys = unled.into_iter().flat_map(RangeDescriptor::spans).cloned().collect();
        (outdated.into_iter().map(|range| range.id).collect(), unled_keys)
    }
}

#[cfg(test)]
mod tests {
    use base::{Key, Span};

    use super::*;

    fn descriptor(id: u64, start: u8, end: u8) -> RangeDescriptor {
        let span = Span::new(Key::from(vec![start]), Key::from(vec![end]));
        RangeDescriptor { id: GroupId(id), span, replicas: Vec::new(), generation: 1, raft_group: None }
    }

    #[test]
    fn a_replica_that_missed_a_split_is_outdated_until_a_round_shows_the_new_range() {
        let (whole, left, right) = (descriptor(1, 0, 9), descriptor(1, 0, 5), descriptor(2, 5, 9));
        let round = |led: &[&RangeDescriptor], here: &[&RangeDescriptor]| {
            let led = led.iter().map(|&range| Followers {
                descriptor: range.clone(),
                voters: Vec::new(),
                applied: 1,
                behind: BTreeSet::new(),
            });
            let leaders = Leaders::new(led.collect(), here.iter().copied().cloned().collect());
            leaders.outdated_and_unled()
        };
        // The new range has no leader yet. Nothing names it before the split is applied here, so it needs another round.
        assert_eq!(round(&[&left], &[&whole]), (BTreeSet::from([left.id]), SpanSet::default()));
        assert_eq!(round(&[&left], &[&left, &right]), (BTreeSet::new(), right.key_set()));
        // If both leaders answer, one round is enough.
        assert_eq!(round(&[&right, &left], &[&whole]), (BTreeSet::new(), SpanSet::default()));
        // Without the leader of the old range, the keys of the new one count as unled too.
        assert_eq!(round(&[&right], &[&whole]), (BTreeSet::new(), whole.key_set()));
    }
}
