//! Key spans that a node lacks because of a split that it never applied.
//!
//! ```text
//!   other nodes       r1 [a, z) ──split──► r1 [a, m)  r2 [m, z) ──► the log entry of the split is purged
//!   this node         r1 [a, z) ─────────────────────────────────► snapshot of r1 [a, m); r2 is missing
//! ```
//!
//! The other members of r2 know that this node is a member, and keep sending. This node creates an empty replica for an
//! unknown range only if the keys of that range are missing here, and accepts a snapshot there only for missing keys.
//! Otherwise a new range could overlap a replica that lags.

use base::{GroupId, Span};
use proto::wire::Durable;
use proto::{RangeDescriptor, SpanSet};
use storage::keys::{self, RangeState};
use storage::{CursorOptions, Engine, Error, Space, WriteBatch};

/// Records the keys that a snapshot removes from a range. `old` is the range's descriptor here, `new` that of the
/// snapshot.
pub(crate) fn note(
    data: &dyn Engine,
    old: Option<&RangeDescriptor>,
    new: Option<&RangeDescriptor>,
    batch: &mut WriteBatch,
) -> Result<bool, Error> {
    let Some(new) = new else { return Ok(false) };
    let key = keys::range_state_key(new.id, RangeState::Overtaken);
    let Some(old) = old else {
        // The sender may lack keys too. That does not matter here.
        batch.delete(Space::Local, &key);
        return Ok(false);
    };
    let lost = with_skipped(data, old)?.without(&new.key_set());
    if lost.is_empty() {
        batch.delete(Space::Local, &key);
        return Ok(false);
    }
    batch.put(Space::Local, &key, &lost.encode());
    Ok(true)
}

/// The keys of a replica, and those of the splits that it has skipped.
pub(crate) fn with_skipped(data: &dyn Engine, range: &RangeDescriptor) -> Result<SpanSet, Error> {
    let skipped = data.get(Space::Local, &keys::range_state_key(range.id, RangeState::Overtaken))?;
    let skipped = skipped.map(|bytes| SpanSet::decode(&bytes)).transpose()?.unwrap_or_default();
    Ok(skipped.spans().iter().chain(range.spans()).cloned().collect())
}

/// Records that all keys are missing, so that the node accepts any range: it is new, or was replaced in a range.
pub(crate) fn mark_all_missing(batch: &mut WriteBatch) {
    let all = SpanSet::new(vec![Span::all()]);
    batch.put(Space::Local, &keys::range_state_key(GroupId(0), RangeState::Overtaken), &all.encode());
}

/// Whether [`mark_all_missing`] holds. Then a span is missing unless a replica has some of its keys.
pub(crate) fn are_all_marked(data: &dyn Engine) -> bool {
    matches!(data.get(Space::Local, &keys::range_state_key(GroupId(0), RangeState::Overtaken)), Ok(Some(_)))
}

/// The recorded spans without the keys of these ranges. `counts` selects records by the range that has lost the keys.
pub(crate) fn missing(
    data: &dyn Engine,
    ranges: &[RangeDescriptor],
    counts: impl Fn(GroupId) -> bool,
) -> Result<Vec<Span>, Error> {
    let (lower, upper) = keys::all_ranges_span();
    let mut cursor = data.snapshot()?.cursor(Space::Local, CursorOptions::within(lower, upper))?;
    let taken: SpanSet = ranges.iter().flat_map(RangeDescriptor::spans).cloned().collect();
    let mut out = Vec::new();
    let mut more = cursor.seek_to_first()?;
    while more {
        let (range, state) = keys::decode_range_state_key(cursor.key())?;
        if state == RangeState::Overtaken as u8 && counts(range) {
            out.extend_from_slice(SpanSet::decode(cursor.value())?.without(&taken).spans());
        }
        more = cursor.next()?;
    }
    Ok(out)
}

#[cfg(test)]
mod tests {
    use base::Key;
    use storage::MemEngine;

    use super::*;

    fn range(id: u64, start: &'static str, end: &'static str) -> RangeDescriptor {
        let span = Span::new(Key::from(start.as_bytes()), Key::from(end.as_bytes()));
        RangeDescriptor { id: GroupId(id), span, replicas: Vec::new(), generation: 1, raft_group: None }
    }

    #[test]
    fn lost_keys_are_missing_until_a_range_has_them() {
        let data = MemEngine::new();
        let lose = |old: &RangeDescriptor, new: &RangeDescriptor| {
            let mut batch = WriteBatch::new();
            let lost = note(&data, Some(old), Some(new), &mut batch).unwrap();
            data.write(&batch).unwrap();
            lost
        };
        let whole = range(1, "a", "z");
        assert!(!lose(&whole, &whole));
        assert_eq!(missing(&data, std::slice::from_ref(&whole), |_| true), Ok(vec![]));
        let (left, least) = (range(1, "a", "p"), range(1, "a", "f"));
        assert!(lose(&whole, &left));
        assert_eq!(missing(&data, std::slice::from_ref(&left), |_| true), Ok(vec![range(0, "p", "z").span]));
        assert!(lose(&left, &least));
        assert_eq!(missing(&data, std::slice::from_ref(&least), |_| true), Ok(vec![range(0, "f", "z").span]));
        let some = [least.clone(), range(2, "h", "k"), range(3, "k", "p")];
        assert_eq!(
            missing(&data, &some, |_| true),
            Ok(vec![range(0, "f", "h").span, range(0, "p", "z").span])
        );
        assert_eq!(missing(&data, &[least, range(4, "f", "z")], |_| true), Ok(vec![]));
        // Merges make the range larger than its record, and then it skips another split.
        assert!(lose(&range(1, "a", "zz"), &whole));
        assert_eq!(missing(&data, &[whole], |_| true), Ok(vec![range(0, "z", "zz").span]));
    }
}
