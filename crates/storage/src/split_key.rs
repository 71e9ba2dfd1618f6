//! Where to divide a span into parts of about the same size: [`middle_key`] for splits, [`divide`] for parallel scans.

use base::{Key, Span};

use crate::engine::{CursorOptions, Engine, Snapshot, Space};
use crate::error::Result;
use crate::keys;

/// A user key that divides the data of a span so that each part has at least about a third of it. `None` if there is no
/// such key: one row has most of the data, or there are none.
///
/// The sizes are those of [`Engine::approximate_size`], so only a few entries are read. Of all suitable places the search
/// finds one that needs few bytes to describe. That is often the beginning of a table or an index.
///
/// # Errors
/// If the engine cannot be read.
pub fn middle_key(engine: &dyn Engine, span: &Span) -> Result<Option<Key>> {
    let (start, end) = keys::mvcc_span(span);
    let mut cursor =
        engine.snapshot()?.cursor(Space::Mvcc, CursorOptions::within(start.clone(), end.clone()))?;
    if !cursor.seek_to_first()? {
        return Ok(None);
    }
    let (first, mut low) = (user_key(cursor.key())?, cursor.key().to_vec());
    cursor.seek_to_last()?;
    let mut high = cursor.key().to_vec();
    let size_below = |key: &[u8]| engine.approximate_size(Space::Mvcc, &start, key);
    let all = size_below(&end)?;
    // Each step decides one bit of the key.
    for _ in 0..8 * (low.len().max(high.len()) + 1) {
        let Some(middle) = between(&low, &high) else { return Ok(None) };
        let below = size_below(&middle)?;
        if below < all / 3 {
            low = middle;
        } else if below > all - all / 3 {
            high = middle;
        } else if cursor.seek(&middle)? {
            let key = user_key(cursor.key())?;
            // The middle can lie between two versions of the first row.
            return Ok((key != first).then_some(key));
        } else {
            return Ok(None);
        }
    }
    Ok(None)
}

/// Divides a span into at most `count` adjacent spans, in key order. Only a few entries are read for each.
///
/// The heaviest part is halved between its first and its last key, again and again. The weight of a part is its size
/// plus its share of the key space, because [`Engine::approximate_size`] may not know recent writes.
///
/// # Errors
/// If the engine cannot be read.
pub fn divide(engine: &dyn Engine, snapshot: &dyn Snapshot, span: &Span, count: usize) -> Result<Vec<Span>> {
    struct Part {
        first: Key,
        last: Key,
        halvings: u32,
        weight: u64,
    }
    let (start, end) = keys::mvcc_span(span);
    let all = engine.approximate_size(Space::Mvcc, &start, &end)?.max(1 << 20);
    let part = |first: Key, last: Key, halvings: u32| -> Result<Part> {
        let (start, end) = keys::mvcc_span(&Span::new(first.clone(), last.clone()));
        let weight = engine.approximate_size(Space::Mvcc, &start, &end)? + (all >> halvings.min(63)) + 1;
        Ok(Part { first, last, halvings, weight })
    };
    let mut cursor = snapshot.cursor(Space::Mvcc, CursorOptions::within(start, end))?;
    let mut parts = Vec::with_capacity(count);
    if cursor.seek_to_first()? {
        let first = user_key(cursor.key())?;
        cursor.seek_to_last()?;
        parts.push(part(first, user_key(cursor.key())?, 0)?);
    }
    while parts.len() < count {
        let divisible = (0..parts.len()).filter(|at| parts[*at].weight > 0);
        let Some(at) = divisible.max_by_key(|at| parts[*at].weight) else { break };
        let Part { first, last, halvings, weight } = &mut parts[at];
        let Some(middle) = between(first.as_bytes(), last.as_bytes()) else {
            *weight = 0;
            continue;
        };
        let middle = keys::mvcc_prefix(&middle);
        cursor.seek_before(&middle)?;
        let left = part(first.clone(), user_key(cursor.key())?, *halvings + 1)?;
        cursor.seek(&middle)?;
        let right = part(user_key(cursor.key())?, last.clone(), *halvings + 1)?;
        parts[at] = left;
        parts.insert(at + 1, right);
    }
    let mut start = span.start.clone();
    let ends = parts.into_iter().skip(1).map(|part| part.first).chain([span.end.clone()]);
    Ok(ends.map(|end| Span::new(std::mem::replace(&mut start, end.clone()), end)).collect())
}

fn user_key(entry: &[u8]) -> Result<Key> {
    let mut key = Vec::new();
    keys::decode_mvcc_prefix(keys::split_mvcc(entry)?.0, &mut key)?;
    Ok(Key::from(key))
}

/// A short byte string between two others, near the middle. Both are read as fractions in base 256. `None` if they are
/// equal except for zeros at their ends.
fn between(low: &[u8], high: &[u8]) -> Option<Vec<u8>> {
    // One more digit than both have, for the half.
    let digits = low.len().max(high.len()) + 1;
    let digit = |of: &[u8], at: usize| u32::from(of.get(at).copied().unwrap_or(0));
    let mut sum = vec![0; digits];
    let mut carry = 0;
    for at in (0..digits).rev() {
        let total = digit(low, at) + digit(high, at) + carry;
        (sum[at], carry) = (total % 256, total / 256);
    }
    let mut middle = Vec::with_capacity(digits);
    for digit in sum {
        let whole = carry * 256 + digit;
        middle.push((whole / 2) as u8);
        carry = whole % 2;
    }
    let length = (1..=digits).find(|length| &middle[..*length] > low)?;
    middle.truncate(length);
    (middle.as_slice() < high).then_some(middle)
}

#[cfg(test)]
mod tests {
    use base::Timestamp;

    use super::*;
    use crate::{MemEngine, WriteBatch};

    fn engine(rows: impl IntoIterator<Item = (Vec<u8>, usize)>) -> MemEngine {
        let engine = MemEngine::new();
        let mut batch = WriteBatch::new();
        for (key, size) in rows {
            batch.put(Space::Mvcc, &keys::version_key(&key, Timestamp::new(1, 0)), &vec![7; size]);
        }
        engine.write(&batch).expect("a write");
        engine
    }

    #[test]
    fn parts_have_similar_sizes_even_if_keys_are_skewed() {
        let rows = (0..4000_u64).map(|n| ((n * n * n).to_be_bytes().to_vec(), 1000));
        let engine = engine(rows);
        let parts = divide(&engine, &*engine.snapshot().unwrap(), &Span::all(), 16).unwrap();
        assert_eq!(parts.len(), 16);
        for part in parts {
            let rows = (0..4000_u64).filter(|n| part.contains(&(n * n * n).to_be_bytes())).count();
            assert!((1..=800).contains(&rows), "{rows} rows in {part}");
        }
    }

    #[test]
    fn a_short_string_lies_between_two_others() {
        let cases: [(&[u8], &[u8], Option<&[u8]>); 7] = [
            (b"a", b"c", Some(b"b")),
            (b"a", b"b", Some(b"a\x80")),
            (b"ab1", b"ab3", Some(b"ab2")),
            (b"", b"\xff", Some(b"\x7f")),
            (b"a\xff\xff", b"b", Some(b"a\xff\xff\x80")),
            (b"a", b"a", None),
            (b"a", b"a\0", None),
        ];
        for (low, high, expected) in cases {
            assert_eq!(between(low, high).as_deref(), expected, "{low:?} {high:?}");
        }
    }

    #[test]
    fn both_parts_get_a_third_at_least() {
        let row = |n: u32| [b"table".to_vec(), n.to_be_bytes().to_vec()].concat();
        // Dense, sparse and skewed keys.
        let keys: [Vec<u32>; 3] = [
            (0..1000).collect(),
            (0..1000).map(|n| n * 4_000_000).collect(),
            (0..1000).map(|n: u32| n.pow(3)).collect(),
        ];
        for all in keys {
            let engine = engine(all.iter().map(|n| (row(*n), 100)));
            let at = middle_key(&engine, &Span::all()).expect("readable").expect("a key");
            let below = all.iter().filter(|n| row(**n).as_slice() < at.as_bytes()).count();
            assert!((300..=700).contains(&below), "{below} of 1000 rows are below {at}");
            assert!(all.iter().any(|n| row(*n) == at.as_bytes()), "{at} is not a row");
        }
    }

    #[test]
    fn the_beginning_of_a_table_is_preferred() {
        let rows = |table: u8, count: u32| {
            (0..count).map(move |n| ([&[3, 0, 0, 0, table][..], &n.to_be_bytes()].concat(), 100))
        };
        let engine = engine(rows(7, 450).chain(rows(8, 550)));
        let at = middle_key(&engine, &Span::all()).expect("readable").expect("a key");
        assert_eq!(at.as_bytes(), [3, 0, 0, 0, 8, 0, 0, 0, 0]);
    }

    #[test]
    fn a_large_row_cannot_be_divided() {
        let rows = [(b"a".to_vec(), 10), (b"b".to_vec(), 10_000), (b"c".to_vec(), 10)];
        assert_eq!(middle_key(&engine(rows), &Span::all()), Ok(None));
        assert_eq!(middle_key(&engine([]), &Span::all()), Ok(None));
        assert_eq!(middle_key(&engine([(b"a".to_vec(), 10_000)]), &Span::all()), Ok(None));
    }

    #[test]
    fn only_the_span_counts() {
        let engine = engine((0..=255).map(|n| (vec![n], 100)));
        let span = Span::new(Key::from(vec![200]), Key::from(vec![230]));
        let at = middle_key(&engine, &span).expect("readable").expect("a key");
        assert!((210..=220).contains(&at.as_bytes()[0]), "{at}");
    }
}
