//! Where the ranges of the system keys may be split, and what a cluster cannot do without.
//!
//! ```text
//!   02 a …  ids, jobs, advisory locks, sequences, counters   │ 02 c …  the catalog │ 03 …  rows
//!           split anywhere                                   │ one range           │ split anywhere
//! ```
//! All system keys are written in ordinary transactions, so no invariant needs two of them in one range. The catalog stays
//! together because DDL then commits with one log entry, and leaves no intent on the version that all transactions read.

use base::{Key, Span};
use catalog::keys;

/// The part of a range in which to look for a split key. It may be empty.
pub fn divisible(range: &Span) -> Span {
    if !keys::whole_catalog().contains_span(range) {
        return range.clone();
    }
    Span::new(range.start.clone().max(keys::first_row()), range.end.clone())
}

/// Where to split a range whose best key is `at`. A key inside of the catalog moves to one of its ends. `None` if the range
/// has nothing but the catalog.
pub fn boundary(range: &Span, at: Key) -> Option<Key> {
    let catalog = keys::whole_catalog();
    if !catalog.contains(at.as_bytes()) {
        return Some(at);
    }
    [catalog.end, catalog.start].into_iter().find(|edge| range.start < *edge && *edge < range.end)
}

/// Whether a range may begin at this key.
pub fn may_begin_range(at: &Key) -> bool {
    let catalog = keys::whole_catalog();
    *at >= catalog.end || *at <= catalog.start
}

/// Whether the cluster could go on if these keys were lost. Advisory locks end with the restart of their nodes, and counters
/// are only statistics. Without the other system keys, ids and the values of sequences would be given out again.
pub fn may_be_lost(span: &Span) -> bool {
    span.start >= keys::first_row()
        || [keys::all_advisory_locks(), keys::all_counters(None)].iter().any(|all| all.contains_span(span))
}

#[cfg(test)]
mod tests {
    use catalog::DescriptorId;

    use super::*;

    #[test]
    fn the_catalog_stays_in_one_range() {
        let catalog = keys::whole_catalog();
        let system = Span::new(Key::MIN, keys::first_row());
        for key in [keys::barriers(), keys::descriptor(DescriptorId(20_000)), keys::catalog_version()] {
            assert!(!may_begin_range(&key));
            assert_eq!(boundary(&Span::all(), key.clone()), Some(keys::first_row()));
            assert_eq!(boundary(&system, key.clone()), Some(catalog.start.clone()));
            assert_eq!(boundary(&catalog, key), None);
        }
        assert!(divisible(&catalog).is_empty());
    }

    #[test]
    fn other_system_keys_are_split_anywhere() {
        let sequence = keys::sequence(DescriptorId(20_000));
        assert!(may_begin_range(&sequence) && may_begin_range(&keys::first_row()));
        assert_eq!(divisible(&Span::all()), Span::all());
        assert_eq!(boundary(&Span::all(), sequence.clone()), Some(sequence));
    }
}
