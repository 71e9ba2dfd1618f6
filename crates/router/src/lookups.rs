//! [`Lookups`]: fills the cache from the source. Requests that miss at the same place share one lookup.

use std::collections::BTreeMap;
use std::time::Duration;

use base::{Key, NodeId};
use parking_lot::Mutex;
use proto::{KvError, RangeDescriptor};
use tokio::sync::watch;

use crate::cache::DescriptorCache;
use crate::source::{DescriptorSource, Seek, range_not_found};

/// How long a request waits for the lookup of another one. That may be a read ahead which nobody polls now.
const SHARED_WAIT_MAX: Duration = Duration::from_millis(500);

/// The running lookups, by the first key of the cached range or of the gap that they ask about. The value becomes true when
/// the answer is in the cache.
#[derive(Default)]
pub(crate) struct Lookups(Mutex<BTreeMap<Key, watch::Receiver<bool>>>);

/// Other requests wait while this lives.
struct RunningLookup<'a> {
    lookups: &'a Lookups,
    place: Key,
    answered: watch::Sender<bool>,
}

impl Lookups {
    /// Asks the source for the range at a position, whatever the cache has.
    pub(crate) async fn find(
        &self,
        seek: &Seek,
        cache: &DescriptorCache,
        source: &dyn DescriptorSource,
    ) -> Result<RangeDescriptor, KvError> {
        if let Some(found) = source.lookup_here(seek) {
            return learn(seek, cache, found);
        }
        // A new range begins on the nodes of its left neighbour.
        let near = cache.get(seek).or_else(|| cache.below(seek.key()));
        let place = match &near {
            Some(range) if seek.finds(range) => range.span.start.clone(),
            Some(range) => range.span.end.clone(),
            None => Key::MIN,
        };
        let running = match self.begin(place) {
            Ok(running) => Some(running),
            Err(mut other) => {
                let answered = tokio::time::timeout(SHARED_WAIT_MAX, other.changed()).await;
                if let (Ok(Ok(())), Some(range)) = (answered, cache.get(seek)) {
                    return Ok(range);
                }
                None
            }
        };
        let mut likely: Vec<NodeId> = Vec::new();
        if let Some(range) = &near {
            likely.extend(range.voters().chain(cache.leaseholder(range.id)));
        }
        let range = learn(seek, cache, source.lookup(seek, likely).await?);
        if let Some(running) = running {
            running.answered.send_replace(true);
        }
        range
    }

    /// Notes a lookup, or returns the one that runs there.
    fn begin(&self, place: Key) -> Result<RunningLookup<'_>, watch::Receiver<bool>> {
        let mut all = self.0.lock();
        if let Some(other) = all.get(&place) {
            return Err(other.clone());
        }
        let (answered, waiting) = watch::channel(false);
        all.insert(place.clone(), waiting);
        Ok(RunningLookup { lookups: self, place, answered })
    }
}

impl Drop for RunningLookup<'_> {
    fn drop(&mut self) {
        self.lookups.0.lock().remove(&self.place);
    }
}

fn learn(
    seek: &Seek,
    cache: &DescriptorCache,
    found: Vec<RangeDescriptor>,
) -> Result<RangeDescriptor, KvError> {
    let sought =
        found.iter().filter_map(|range| seek.in_group_of(range)).max_by_key(|range| range.generation);
    for range in found {
        cache.insert(range);
    }
    // A higher generation in the cache, learnt from the range itself, takes precedence over the source.
    cache.get(seek).or(sought).ok_or_else(range_not_found)
}

#[cfg(test)]
mod tests {
    use base::{GroupId, Span};
    use futures::future::join_all;
    use proto::{BoxFuture, ReplicaDescriptor};

    use super::*;

    const ROUND_TRIP: Duration = Duration::from_millis(10);

    /// Has a range for each first byte, on the node of that number. Notes the likely nodes of each lookup.
    #[derive(Default)]
    struct FarSource(Mutex<Vec<Vec<NodeId>>>);

    impl DescriptorSource for FarSource {
        fn lookup<'a>(
            &'a self,
            seek: &'a Seek,
            likely: Vec<NodeId>,
        ) -> BoxFuture<'a, Result<Vec<RangeDescriptor>, KvError>> {
            self.0.lock().push(likely);
            Box::pin(async move {
                tokio::time::sleep(ROUND_TRIP).await;
                let first = seek.key().as_bytes()[0];
                let span = Span::prefix(Key::from(vec![first]));
                let replicas = vec![ReplicaDescriptor { node: NodeId(first.into()), voter: true }];
                Ok(vec![RangeDescriptor {
                    id: GroupId(first.into()),
                    span,
                    replicas,
                    generation: 1,
                    raft_group: None,
                }])
            })
        }
    }

    #[derive(Default)]
    struct Fixture {
        lookups: Lookups,
        cache: DescriptorCache,
        source: FarSource,
    }

    impl Fixture {
        async fn find(&self, key: [u8; 2]) -> u64 {
            let seek = Seek::At(Key::from(key.to_vec()));
            self.lookups.find(&seek, &self.cache, &self.source).await.unwrap().id.0
        }
    }

    #[tokio::test(start_paused = true)]
    async fn concurrent_misses_share_a_lookup() {
        let fixture = Fixture::default();
        for _cold_and_cached in 0..2 {
            assert_eq!(join_all((0..100).map(|n| fixture.find([7, n]))).await, [7; 100]);
        }
        assert_eq!(*fixture.source.0.lock(), [vec![], vec![NodeId(7)]]);
    }

    #[tokio::test(start_paused = true)]
    async fn a_request_that_the_shared_lookup_does_not_answer_asks_itself() {
        let fixture = Fixture::default();
        assert_eq!(tokio::join!(fixture.find([1, 0]), fixture.find([5, 0])), (1, 5));
        let cancelled = tokio::time::timeout(ROUND_TRIP / 2, fixture.find([7, 0]));
        assert_eq!(futures::future::join(cancelled, fixture.find([7, 1])).await.1, 7);
        let mut parked = Box::pin(fixture.find([9, 0]));
        assert!(tokio::time::timeout(ROUND_TRIP / 2, &mut parked).await.is_err());
        assert_eq!(fixture.find([9, 1]).await, 9);
        assert_eq!(fixture.source.0.lock().len(), 6);
    }
}
