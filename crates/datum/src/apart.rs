//! Large values, which lie *apart* from their rows. docs/internals/large-values.md has the invariants.
//!
//! ```text
//!   <place> <storage> <primary index>     <key>  →  02 · … · reference · …     the row
//!   <place> <storage> <2³⁰ + column id>   <key>  →  an entry of the codec      the value
//! ```
//! A [`Reference`] is an entry of the row with the length and the hash of the value. A [`Decoder`](crate::row::Decoder)
//! that needs its column fails. So a reader fetches the values first, and [joins](join) them with the row.

use base::Key;
use base::encoding::{DecodeError, take};
use bytes::Bytes;
use siphasher::sip::SipHasher13;

use crate::builtin::Builtin;
use crate::error::{Error, Result, sqlstate};
use crate::row::{FORMAT_VERSION, FORMAT_WITH_REFERENCES, unreadable_value};
use crate::{Datum, Shards, Type, codec};

base::threshold! {
    /// A value of this size lies apart from its row.
    ///
    /// It must never rise: writers look for the old value of a row only if that has this size (LV4).
    pub BYTES_MIN: usize = 4 << 10, Bytes "sql.large_value_bytes", drawn 8..=64;
}

/// The values of a column lie in the index that has this id plus the id of the column. The ids from 2³¹ on are those
/// of indexes that were built online.
pub const FIRST_INDEX: u32 = 1 << 30;

/// The first byte of the keys of tables outside of shards.
pub const UNSHARDED_KEY_BYTE: u8 = 0x03;

pub(crate) const NOT_FETCHED: &str = "a large value was not fetched with its row";
const MISMATCH: &str = "a large value is missing or does not belong to its row";

/// What a row has in place of a value that lies apart.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Reference {
    /// The size of the stored value.
    pub len: u64,
    /// Its SipHash-1-3, with a key of zeros.
    pub hash: u64,
}

impl Reference {
    /// The reference to a stored value. Rows contain the result, so this never changes.
    pub fn of(stored: &[u8]) -> Reference {
        Reference { len: stored.len() as u64, hash: SipHasher13::new().hash(stored) }
    }

    /// Whether it can be the reference to this stored value.
    pub fn matches(self, stored: &[u8]) -> bool {
        self == Reference::of(stored)
    }

    /// Its 16 bytes.
    pub fn to_bytes(self) -> [u8; 16] {
        ((u128::from(self.hash) << 64) | u128::from(self.len)).to_le_bytes()
    }

    /// The inverse of [`Reference::to_bytes`].
    pub fn from_bytes(bytes: [u8; 16]) -> Reference {
        let both = u128::from_le_bytes(bytes);
        Reference { len: both as u64, hash: (both >> 64) as u64 }
    }
}

/// Whether values of this type may lie apart.
///
/// Vectors stay in their rows, because their search reads all of them. A template changes the OIDs in `regclass[]` row
/// by row. The size of a composite value changes when an attribute is dropped.
pub fn fits_type(ty: Type) -> bool {
    match ty {
        Type::Text | Type::Varchar | Type::Bpchar | Type::Bytea | Type::Json | Type::Jsonb => true,
        Type::Builtin(Builtin::Xml | Builtin::TsVector | Builtin::Hstore | Builtin::Citext) => true,
        Type::Array(element) => !element.is_row() && !element.is_object(),
        _ => false,
    }
}

/// Whether a whole value has at least [`BYTES_MIN`] bytes.
pub fn is_large(value: &Datum) -> bool {
    // No encoding is four times the size in memory.
    if value.memory_size() < BYTES_MIN.get() / 4 {
        return false;
    }
    let len = match value {
        Datum::Text(text) => text.len(),
        Datum::Json(text) => text.len(),
        Datum::Bytea(bytes) => bytes.len(),
        Datum::Packed(_, bytes) => bytes.len(),
        Datum::Jsonb(_) | Datum::Array(_) => content_len(stored(value).get(1..).unwrap_or_default()),
        _ => 0,
    };
    len >= BYTES_MIN.get()
}

/// What the key of a value that lies apart holds.
pub fn stored(value: &Datum) -> Vec<u8> {
    let mut out = Vec::new();
    codec::put_datum(&mut out, value);
    out
}

/// The length of a body of the kind [`codec::BYTES`], without its own.
fn content_len(mut body: &[u8]) -> usize {
    codec::take_slice(&mut body).map_or(0, <[u8]>::len)
}

/// The id of the index with the values of a column.
pub fn index_of(column: u32) -> u32 {
    FIRST_INDEX | column
}

/// The inverse of [`index_of`]. `None` for any other index.
pub fn column_of(index: u32) -> Option<u32> {
    index.checked_sub(FIRST_INDEX).filter(|column| *column < FIRST_INDEX)
}

/// The key of a row's value in a column.
pub fn key(row_key: &[u8], column: u32) -> Key {
    in_index(row_key, index_of(column))
}

/// The inverse of [`key`].
pub fn row_key(value_key: &[u8], primary_index: u32) -> Key {
    in_index(value_key, primary_index)
}

/// The column, if this is the key of a value. It may be any key.
pub fn column_of_key(key: &[u8]) -> Option<u32> {
    column_of(u32::from_be_bytes(*key.get(index_start(key)?..)?.first_chunk()?))
}

/// Where the key of a table has the id of its index: after its place and its storage.
fn index_start(key: &[u8]) -> Option<usize> {
    match *key.first()? {
        UNSHARDED_KEY_BYTE => Some(1 + 4),
        Shards::FIRST_KEY_BYTE => Some(Shards::KEY_BYTES.end + 4),
        _ => None,
    }
}

fn in_index(key: &[u8], index: u32) -> Key {
    let mut out = key.to_vec();
    let id = index_start(key).and_then(|at| out.get_mut(at..at + 4));
    base::invariant!(id.is_some(), "a row has the key of an index");
    if let Some(id) = id {
        id.copy_from_slice(&index.to_be_bytes());
    }
    Key::from(out)
}

/// Whether the stored value of a row has a reference.
#[inline]
pub fn has_references(value: &[u8]) -> bool {
    value.first() == Some(&FORMAT_WITH_REFERENCES)
}

/// The references of a row, with the ascending ids of their columns. Those of dropped columns have no value any more.
pub fn references(value: &[u8]) -> Result<Vec<(u32, Reference)>> {
    if !has_references(value) {
        return Ok(Vec::new());
    }
    let (_, entries) = entries(value).map_err(unreadable_value)?;
    Ok(entries.iter().filter_map(|entry| Some((entry.column, entry.reference()?))).collect())
}

/// The size of the values that a row refers to. Damage is left to its decoder.
pub fn referenced_bytes(value: &[u8]) -> u64 {
    references(value).unwrap_or_default().iter().fold(0_u64, |sum, (_, it)| sum.saturating_add(it.len))
}

/// The size of a row with its large values inside. Damage is left to its decoder.
pub fn whole_len(value: &[u8]) -> usize {
    // A stored value begins with a header of one byte.
    let growth = |reference: Reference| (reference.len as usize).saturating_sub(1 + size_of::<Reference>());
    references(value)
        .unwrap_or_default()
        .into_iter()
        .fold(value.len(), |len, (_, it)| len.saturating_add(growth(it)))
}

/// What [`join`] does with a reference.
#[derive(Clone, Copy, Debug)]
pub enum Part<'a> {
    /// Replaces it with what was found under its [`key`].
    Fetched(Option<&'a [u8]>),
    /// Lets it be decoded as [`Datum::Apart`], for the writer of its row.
    Carried,
    /// Nothing: its column is not needed.
    Left,
}

/// A row for its decoder. `part` is called for each of its [`references`], in their order.
///
/// # Errors
/// XX001 if a value is missing or not that of its reference. If [`references`] can read the row, it has no other.
pub fn join<'a>(value: &[u8], mut part: impl FnMut(u32, Reference) -> Part<'a>) -> Result<Vec<u8>> {
    let (head, entries) = entries(value).map_err(unreadable_value)?;
    let mut out = [&[FORMAT_VERSION][..], head].concat();
    for entry in entries {
        let Some(reference) = entry.reference() else {
            entry.put(entry.kind, entry.body, &mut out);
            continue;
        };
        let kind = match part(entry.column, reference) {
            Part::Fetched(stored) => {
                let whole = stored.filter(|stored| reference.matches(stored)).and_then(<[u8]>::split_first);
                let (_, body) = whole.ok_or_else(|| Error::new(sqlstate::DATA_CORRUPTED, MISMATCH))?;
                entry.put(codec::BYTES, body, &mut out);
                continue;
            }
            Part::Carried => codec::CARRIED,
            Part::Left => codec::REFERENCE,
        };
        out[0] = FORMAT_WITH_REFERENCES;
        entry.put(kind, entry.body, &mut out);
    }
    Ok(out)
}

/// [`join`] with the values that another version of the row has in itself. References to others are left.
pub fn join_from(value: &[u8], other: &[u8]) -> Result<Vec<u8>> {
    let referred = references(value)?;
    let (_, mut found) = entries(other).map_err(unreadable_value)?;
    found.retain(|entry| entry.kind == codec::BYTES && referred.iter().any(|(id, _)| *id == entry.column));
    let values: Vec<(u32, Vec<u8>)> = found.iter().map(|entry| (entry.column, entry.stored())).collect();
    join(value, |column, _| match values.iter().find(|(id, _)| *id == column) {
        Some((_, stored)) => Part::Fetched(Some(stored)),
        None => Part::Left,
    })
}

/// Takes the large values out of a row. Returns the row to store, and each value with the id of its column. `None` if
/// there are none.
pub fn split(
    value: &[u8],
    may_lie_apart: impl Fn(u32) -> bool,
) -> Result<Option<(Vec<u8>, Vec<(u32, Bytes)>)>> {
    if value.len() < BYTES_MIN.get() {
        return Ok(None);
    }
    let (head, entries) = entries(value).map_err(unreadable_value)?;
    let (mut out, mut values) = ([&[FORMAT_WITH_REFERENCES][..], head].concat(), Vec::new());
    for entry in entries {
        if entry.kind == codec::BYTES
            && content_len(entry.body) >= BYTES_MIN.get()
            && may_lie_apart(entry.column)
        {
            let stored = entry.stored();
            entry.put(codec::REFERENCE, &Reference::of(&stored).to_bytes(), &mut out);
            values.push((entry.column, Bytes::from(stored)));
        } else {
            entry.put(entry.kind, entry.body, &mut out);
        }
    }
    Ok((!values.is_empty()).then_some((out, values)))
}

/// [`split`] for the row with this key. Returns the row to store, and the values with their keys.
pub fn divide(
    row_key: &Key,
    value: Bytes,
    may_lie_apart: impl Fn(u32) -> bool,
) -> Result<(Bytes, Vec<(Key, Bytes)>)> {
    let Some((row, values)) = split(&value, may_lie_apart)? else { return Ok((value, Vec::new())) };
    let with_key = |(column, stored): (u32, Bytes)| (key(row_key.as_bytes(), column), stored);
    Ok((Bytes::from(row), values.into_iter().map(with_key).collect()))
}

/// The error of a decoder that meets a reference.
pub fn not_fetched() -> Error {
    Error::internal(NOT_FETCHED)
}

/// Whether it is [`not_fetched`]. A leaseholder sends only the fields of an error, so these must never change.
pub fn is_not_fetched(error: &Error) -> bool {
    error.code() == sqlstate::INTERNAL_ERROR && error.fields().message == NOT_FETCHED
}

/// The entry of a value column.
struct Entry<'v> {
    column: u32,
    /// From the column of the entry before it.
    distance: u64,
    kind: u64,
    body: &'v [u8],
}

impl Entry<'_> {
    fn reference(&self) -> Option<Reference> {
        let bytes = self.body.first_chunk().filter(|_| self.kind == codec::REFERENCE)?;
        Some(Reference::from_bytes(*bytes))
    }

    /// What its key holds if it lies apart. It has the kind [`codec::BYTES`].
    fn stored(&self) -> Vec<u8> {
        [&[codec::BYTES as u8][..], self.body].concat()
    }

    /// Appends an entry for the same column.
    fn put(&self, kind: u64, body: &[u8], out: &mut Vec<u8>) {
        codec::put_varint(out, (self.distance << 3) | kind);
        out.extend_from_slice(body);
    }
}

/// The bytes between the format of a row and its value columns, and the entries of those.
fn entries(value: &[u8]) -> std::result::Result<(&[u8], Vec<Entry<'_>>), DecodeError> {
    let [FORMAT_VERSION | FORMAT_WITH_REFERENCES, all @ ..] = value else {
        return Err(DecodeError("unknown format version"));
    };
    let mut rest = all;
    for _ in 0..codec::take_varint(&mut rest)? {
        let (_, len) = codec::measure_entry(rest, 0)?;
        take(&mut rest, len)?;
    }
    let (head, mut entries, mut column) = (&all[..all.len() - rest.len()], Vec::new(), 0_u32);
    while !rest.is_empty() {
        let header = codec::take_varint(&mut rest)?;
        let (distance, kind, start) = (header >> 3, header & 7, rest);
        codec::skip_body(&mut rest, kind)?;
        column = u32::try_from(u64::from(column) + distance).or(Err(DecodeError("unknown column")))?;
        entries.push(Entry { column, distance, kind, body: &start[..start.len() - rest.len()] });
    }
    Ok((head, entries))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::RowLayout;
    use crate::row::ValueColumn;

    fn layout() -> RowLayout {
        let column = |ordinal, id, ty| ValueColumn { ordinal, id, ty, missing: Datum::Null };
        RowLayout {
            prefix: Bytes::new(),
            shards: None,
            buckets: None,
            key: Vec::new(),
            unique_prefix: None,
            value: vec![column(0, 1, Type::Text), column(1, 2, Type::Int4), column(2, 40, Type::Bytea)],
            width: 3,
        }
    }

    fn row() -> Vec<Datum> {
        let len = BYTES_MIN.get();
        vec![Datum::text("x".repeat(len)), Datum::Int4(7), Datum::bytea(vec![1_u8; len + 3])]
    }

    fn decoded(value: &[u8], needed: [bool; 3]) -> Result<Vec<Datum>> {
        let mut row = Vec::new();
        layout().decoder(Some(&needed[..])).decode(&[], value, &mut row).map(|()| row)
    }

    #[test]
    fn a_row_is_split_and_joined() {
        let whole = layout().encode_value(&row()).unwrap();
        assert!(split(&whole, |_| false).unwrap().is_none() && references(&whole).unwrap().is_empty());
        let (short, values) = split(&whole, |_| true).unwrap().unwrap();
        assert_eq!((short.len(), &short[..3]), (2 + 17 + 2 + 18, &[2_u8, 0, 14][..]));
        assert_eq!(values[0].1, stored(&row()[0]));
        let expected: Vec<_> = values.iter().map(|(id, value)| (*id, Reference::of(value))).collect();
        assert_eq!((references(&short).unwrap(), whole_len(&short)), (expected, whole.len()));
        let value_of = |id: u32| values.iter().find(|it| it.0 == id).map(|it| &it.1[..]);
        assert_eq!(join(&short, |id, _| Part::Fetched(value_of(id))).unwrap(), whole);
        for wrong in [value_of(1), None] {
            let error = join(&short, |_, _| Part::Fetched(wrong)).unwrap_err();
            assert_eq!(error.code(), sqlstate::DATA_CORRUPTED);
        }
        assert_eq!(join_from(&short, &whole).unwrap(), whole);
        assert_eq!(join_from(&short, &short).unwrap(), short);
        assert_eq!(referenced_bytes(&short), values.iter().map(|it| it.1.len() as u64).sum::<u64>());
    }

    #[test]
    fn a_reference_is_decoded_only_if_it_is_carried() {
        let (short, _) = split(&layout().encode_value(&row()).unwrap(), |_| true).unwrap().unwrap();
        assert_eq!(decoded(&short, [false, true, false]).unwrap()[1], Datum::Int4(7));
        assert!(is_not_fetched(&decoded(&short, [false, true, true]).unwrap_err()));
        let carried = decoded(&join(&short, |_, _| Part::Carried).unwrap(), [true; 3]).unwrap();
        assert!(layout().encode_value(&carried).is_err());
        let mut again = Vec::new();
        layout().encode_update_into(&carried, &mut again).unwrap();
        assert_eq!(again, short);
    }

    #[test]
    fn a_value_is_large_exactly_if_it_is_split_off() {
        let numbers = |count: usize| Datum::array(Type::Int4, vec![Datum::Int4(1); count]);
        let limit = BYTES_MIN.get();
        let texts = (limit - 2..limit + 2).map(|len| Datum::text("x".repeat(len)));
        for value in texts.chain((limit / 2 - 4..limit / 2 + 4).map(numbers)) {
            let mut row = vec![FORMAT_VERSION, 0];
            codec::put_entry(&mut row, 1, &value);
            assert_eq!(split(&row, |_| true).unwrap().is_some(), is_large(&value));
        }
    }

    #[test]
    fn a_value_lies_in_the_place_of_its_row() {
        let plain = [3_u8, 0, 0, 0, 9, 0, 0, 0, 1, 42];
        assert_eq!(key(&plain, 5).as_bytes(), [3, 0, 0, 0, 9, 64, 0, 0, 5, 42]);
        let sharded = [&[4_u8, 0, 0, 0, 1, 0, 2, 0, 64, 0, 7][..], &plain[1..]].concat();
        let value = key(&sharded, 5);
        assert_eq!(value.as_bytes()[15..], [64, 0, 0, 5, 42]);
        assert_eq!((column_of_key(value.as_bytes()), column_of_key(&sharded)), (Some(5), None));
        assert_eq!(column_of((1 << 31) | 5), None);
        assert_eq!(row_key(value.as_bytes(), 1).as_bytes(), sharded);
    }

    #[test]
    fn the_hash_never_changes() {
        assert_eq!(Reference::of(b"a large value"), Reference { len: 13, hash: 0x375b_90e2_e816_7187 });
    }
}
