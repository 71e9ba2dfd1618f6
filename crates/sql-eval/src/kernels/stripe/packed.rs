//! [`Packed`]: the stored entries of one column in the rows of a stripe.
//!
//! Its form follows from the kinds of the entries ([`datum::codec`]), and not from a type. Each entry can be written
//! again as it was.

use datum::codec::{self, BYTES, DECIMAL, EIGHT, NULL, SIXTEEN, VARINT};
use datum::planted::{self, Bug};

use super::words::{ALLOCATION_BYTES, Words};
use crate::kernels::column::{Cell, Column, Kind, Selection};
use crate::kernels::rows::StoredRows;

/// To copy so many bytes costs about as much as to handle one text.
const COPY_BYTES_PER_ROW: usize = 256;

/// The kind and the body of an entry. `None` in a row that was written before the column existed.
pub(super) type Entry<'a> = Option<(u8, &'a [u8])>;

#[derive(Debug)]
pub(in crate::kernels) struct Packed {
    /// One for each row; none if all rows have a value.
    marks: Box<[Mark]>,
    values: Values,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Mark {
    Value,
    Null,
    Absent,
}

#[derive(Debug)]
enum Values {
    Varints(Words),
    Eights(Words),
    Decimals {
        mantissas: Words,
        scales: Words,
    },
    Bytes {
        contents: Slices,
        is_utf8: bool,
    },
    Sixteens(Slices),
    /// Entries of several kinds, or references to large values.
    Mixed {
        kinds: Words,
        bodies: Slices,
    },
}

/// Some bytes for each row. Equal ones mostly lie at the same place, so few different texts take little room.
#[derive(Debug)]
pub(super) struct Slices {
    bytes: Box<[u8]>,
    starts: Words,
    lengths: Words,
}

impl Packed {
    pub(super) fn new(entries: &[Entry<'_>]) -> Packed {
        let mark = |entry: &Entry<'_>| match entry {
            None => Mark::Absent,
            Some((kind, _)) if u64::from(*kind) == NULL => Mark::Null,
            Some(_) => Mark::Value,
        };
        let has_marks = entries.iter().any(|entry| mark(entry) != Mark::Value);
        let marks = if has_marks { entries.iter().map(mark).collect() } else { Box::default() };
        let with_values: Vec<Entry<'_>> =
            entries.iter().map(|entry| entry.filter(|(kind, _)| u64::from(*kind) != NULL)).collect();
        let values = Values::of_one_kind(&with_values).unwrap_or_else(|| Values::mixed(&with_values));
        Packed { marks, values }
    }

    /// Appends the entry at a position, with this number in its header. False if the row has no entry.
    #[inline]
    pub fn put_entry(&self, at: usize, number: u32, out: &mut Vec<u8>) -> bool {
        let head = |out: &mut Vec<u8>, kind: u64| codec::put_varint(out, (u64::from(number) << 3) | kind);
        match (self.marks.get(at), &self.values) {
            (Some(Mark::Absent), _) if !planted::on(Bug::StripeForgetsDefault) => return false,
            (Some(Mark::Null | Mark::Absent), _) => head(out, NULL),
            (_, Values::Varints(words)) => {
                head(out, VARINT);
                codec::put_varint(out, codec::zigzag(words.get(at)));
            }
            (_, Values::Eights(words)) => {
                head(out, EIGHT);
                out.extend_from_slice(&words.get(at).to_le_bytes());
            }
            (_, Values::Decimals { mantissas, scales }) => {
                head(out, DECIMAL);
                codec::put_varint(out, scales.get(at) as u64);
                codec::put_varint(out, codec::zigzag(mantissas.get(at)));
            }
            (_, Values::Bytes { contents, .. }) => {
                let content = contents.get(at);
                head(out, BYTES);
                codec::put_varint(out, content.len() as u64);
                out.extend_from_slice(content);
            }
            (_, Values::Sixteens(bodies)) => {
                head(out, SIXTEEN);
                out.extend_from_slice(bodies.get(at));
            }
            (_, Values::Mixed { kinds, bodies }) => {
                head(out, kinds.get(at) as u64);
                out.extend_from_slice(bodies.get(at));
            }
        }
        true
    }

    /// Sets the cells of the selected rows, of which row 0 is at the position `first`. Rows without an entry get
    /// `missing`. `None` if there is no quick way for this kind: then the caller must decode the entries.
    #[inline(never)]
    pub fn load(
        &self,
        (kind, missing): (Kind, Cell),
        first: usize,
        selection: &Selection,
        out: &mut Column,
        rows: &mut StoredRows,
    ) -> Option<()> {
        match (&self.values, kind) {
            (Values::Varints(words), Kind::Bool) => {
                words.each(first, selection, out, |cell, word| *cell = Cell::bool(word != 0));
            }
            (Values::Decimals { mantissas, scales }, Kind::Numeric) => {
                let extra = scales.least as u32;
                mantissas
                    .each(first, selection, out, |cell, word| *cell = Cell { word, extra, is_null: false });
                if scales.constant().is_none() {
                    scales.each(first, selection, out, |cell, scale| cell.extra = scale as u32);
                }
            }
            (Values::Bytes { contents: slices, is_utf8: true }, Kind::Text)
            | (Values::Bytes { contents: slices, .. }, Kind::Jsonb)
            | (Values::Sixteens(slices), Kind::Uuid) => slices.load(first, selection, out, rows)?,
            _ => self.words(kind)?.each(first, selection, out, |cell, word| *cell = Cell::int(word)),
        }
        if !self.marks.is_empty() {
            for &row in selection.rows() {
                match self.marks[first + usize::from(row)] {
                    Mark::Value => {}
                    Mark::Absent if !planted::on(Bug::StripeForgetsDefault) => {
                        out[usize::from(row)] = missing
                    }
                    Mark::Null | Mark::Absent => out[usize::from(row)] = Cell::NULL,
                }
            }
        }
        Some(())
    }

    /// The words of two cells between which all cells of this kind lie that are not NULL.
    pub(super) fn extremes(&self, kind: Kind) -> Option<(i64, i64)> {
        let words = self.words(kind).filter(|_| !self.marks.contains(&Mark::Absent))?;
        Some((words.least, words.greatest))
    }

    /// The numbers, if they are the words of the cells of this kind, and all are valid.
    fn words(&self, kind: Kind) -> Option<&Words> {
        match (&self.values, kind) {
            (Values::Varints(words), _) => {
                let (min, max) = if kind == Kind::Date { Kind::Int4 } else { kind }.int_range()?;
                (min <= words.least && words.greatest <= max).then_some(words)
            }
            (Values::Eights(words), Kind::Time | Kind::Timestamp | Kind::TimestampTz | Kind::Float8) => {
                Some(words)
            }
            _ => None,
        }
    }

    pub(super) fn memory_bytes(&self) -> usize {
        let values = match &self.values {
            Values::Varints(words) | Values::Eights(words) => words.heap_bytes(),
            Values::Decimals { mantissas, scales } => mantissas.heap_bytes() + scales.heap_bytes(),
            Values::Bytes { contents: slices, .. } | Values::Sixteens(slices) => slices.heap_bytes(),
            Values::Mixed { kinds, bodies } => kinds.heap_bytes() + bodies.heap_bytes(),
        };
        size_of::<Packed>() + 3 * ALLOCATION_BYTES + self.marks.len() + values
    }
}

impl Values {
    /// `None` if the entries differ in their kind, or one is invalid.
    fn of_one_kind(entries: &[Entry<'_>]) -> Option<Values> {
        let kind = entries.iter().flatten().next().map_or(VARINT, |(kind, _)| u64::from(*kind));
        if entries.iter().flatten().any(|(other, _)| u64::from(*other) != kind) {
            return None;
        }
        Some(match kind {
            VARINT => {
                let words =
                    parse(entries, |mut body| codec::take_varint(&mut body).ok().map(codec::unzigzag))?;
                Values::Varints(Words::new(&words))
            }
            EIGHT => {
                let words = parse(entries, |body| Some(i64::from_le_bytes(*body.first_chunk()?)))?;
                Values::Eights(Words::new(&words))
            }
            DECIMAL => {
                let decimals = parse(entries, |mut body| codec::take_decimal(&mut body).ok())?;
                let mantissas: Vec<_> =
                    decimals.iter().map(|both| both.map(|(mantissa, _)| mantissa)).collect();
                let scales: Vec<_> =
                    decimals.iter().map(|both| both.map(|(_, scale)| i64::from(scale))).collect();
                Values::Decimals { mantissas: Words::new(&mantissas), scales: Words::new(&scales) }
            }
            BYTES => {
                let all = parse(entries, |mut body| codec::take_slice(&mut body).ok())?;
                let contents = Slices::new(&all);
                let is_utf8 = contents.bytes.is_ascii()
                    || all.iter().flatten().all(|content| std::str::from_utf8(content).is_ok());
                Values::Bytes { contents, is_utf8 }
            }
            SIXTEEN => Values::Sixteens(Slices::new(&parse(entries, |body| body.get(..16))?)),
            _ => return None,
        })
    }

    fn mixed(entries: &[Entry<'_>]) -> Values {
        let kinds: Vec<_> = entries.iter().map(|entry| entry.map(|(kind, _)| i64::from(kind))).collect();
        let bodies: Vec<_> = entries.iter().map(|entry| entry.map(|(_, body)| body)).collect();
        Values::Mixed { kinds: Words::new(&kinds), bodies: Slices::new(&bodies) }
    }
}

/// What `read` makes of each body. `None` if it fails for one.
#[inline(always)]
fn parse<'a, T>(entries: &[Entry<'a>], read: impl Fn(&'a [u8]) -> Option<T>) -> Option<Vec<Option<T>>> {
    let mut all = Vec::with_capacity(entries.len());
    for entry in entries {
        all.push(match *entry {
            Some((_, body)) => Some(read(body)?),
            None => None,
        });
    }
    Some(all)
}

impl Slices {
    pub fn new(slices: &[Option<&[u8]>]) -> Slices {
        let mut bytes = Vec::<u8>::with_capacity(slices.iter().flatten().map(|slice| slice.len()).sum());
        // For each hash, the start of the last slice that had it.
        let mut recent = [0usize; 256];
        let mut place = |slice: &[u8]| {
            let start = &mut recent[usize::from(quick_hash(slice))];
            if bytes.get(*start..*start + slice.len()) != Some(slice) {
                *start = bytes.len();
                bytes.extend_from_slice(slice);
            }
            *start as i64
        };
        let starts: Vec<_> = slices.iter().map(|slice| slice.map(&mut place)).collect();
        let lengths: Vec<_> = slices.iter().map(|slice| slice.map(|slice| slice.len() as i64)).collect();
        Slices { bytes: bytes.as_slice().into(), starts: Words::new(&starts), lengths: Words::new(&lengths) }
    }

    /// The bytes of a row that has some.
    #[inline]
    pub fn get(&self, at: usize) -> &[u8] {
        &self.bytes[self.starts.get(at) as usize..][..self.lengths.get(at) as usize]
    }

    pub fn heap_bytes(&self) -> usize {
        ALLOCATION_BYTES + self.bytes.len() + self.starts.heap_bytes() + self.lengths.heap_bytes()
    }

    /// Copies all bytes into the batch. `None` if too few rows are selected for that, or there is no room.
    fn load(
        &self,
        first: usize,
        selection: &Selection,
        out: &mut Column,
        rows: &mut StoredRows,
    ) -> Option<()> {
        if self.bytes.len() > COPY_BYTES_PER_ROW * selection.rows().len() {
            return None;
        }
        let (copy, extra) = (rows.add_text(&self.bytes)?.word, self.lengths.least as u32);
        let set = |cell: &mut Cell, start: i64| *cell = Cell { word: copy + start, extra, is_null: false };
        self.starts.each(first, selection, out, set);
        if self.lengths.constant().is_none() {
            self.lengths.each(first, selection, out, |cell, length| cell.extra = length as u32);
        }
        Some(())
    }
}

/// A hash of the length, and of the first and last eight bytes.
#[inline(always)]
fn quick_hash(slice: &[u8]) -> u8 {
    let word = match (slice.first_chunk::<8>(), slice.last_chunk::<8>()) {
        (Some(first), Some(last)) => u64::from_le_bytes(*first) ^ u64::from_le_bytes(*last).rotate_left(29),
        _ => slice.iter().fold(0, |word, byte| (word << 8) | u64::from(*byte)),
    };
    ((word ^ slice.len() as u64).wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 56) as u8
}
