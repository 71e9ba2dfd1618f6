//! [`DeletedKeys`]: the keys of the replicas that a node has deleted since its start.
//!
//! They are evidence that the node has missed a split, so that the empty replica of the new range may vote
//! (`create_replica`). Forgetting them is safe: without evidence the replica waits for a leader's snapshot before it
//! votes, as it does after each restart. The evidence matters until the new range has had a leader, so the oldest goes.

use std::collections::VecDeque;

use base::Span;
use proto::SpanSet;

const BYTES_MAX: usize = 4 << 20;

#[derive(Default)]
pub(super) struct DeletedKeys {
    /// Those of each replica, the oldest first.
    sets: VecDeque<SpanSet>,
    bytes: usize,
}

impl DeletedKeys {
    /// Adds the keys of a replica. They stay until the next call at least.
    pub(super) fn add(&mut self, keys: SpanSet) {
        self.bytes += bytes_of(&keys);
        while self.bytes > BYTES_MAX
            && let Some(oldest) = self.sets.pop_front()
        {
            self.bytes -= bytes_of(&oldest);
        }
        self.sets.push_back(keys);
    }

    pub(super) fn is_empty(&self) -> bool {
        self.sets.is_empty()
    }

    pub(super) fn spans(&self) -> impl Iterator<Item = &Span> {
        self.sets.iter().flat_map(SpanSet::spans)
    }
}

fn bytes_of(keys: &SpanSet) -> usize {
    let of_span = |span: &Span| size_of::<Span>() + span.start.as_bytes().len() + span.end.as_bytes().len();
    size_of::<SpanSet>() + keys.spans().iter().map(of_span).sum::<usize>()
}

#[cfg(test)]
mod tests {
    use base::Key;

    use super::*;

    #[test]
    fn the_oldest_keys_are_forgotten() {
        let span = |byte: u8| Span::new(Key::from(vec![byte; BYTES_MAX / 4]), Key::from(vec![byte + 1]));
        let mut deleted = DeletedKeys::default();
        for byte in 0..9 {
            deleted.add(SpanSet::from(span(byte)));
        }
        let firsts: Vec<u8> = deleted.spans().map(|span| span.start.as_bytes()[0]).collect();
        assert_eq!(firsts, [6, 7, 8]);
    }
}
