//! [`Loader`]: decodes columns from the stored rows of a batch, for the selected rows only.
//!
//! The entries of a value can only be read from its start. So the loader keeps its position in each row, and notes where
//! the entries are that later stages need. It passes each entry once, and never goes beyond the last needed one.
//!
//! The columns of a [stripe](super::stripe) are only unpacked.

use datum::codec::{self, BYTES, DECIMAL, EIGHT, NULL, SIXTEEN, VARINT};
use datum::row::{Decoder, EntryCursor, RowLayout};
use datum::types::Type;
use datum::value::Datum;

use super::column::{BATCH_ROWS, Cell, Column, Frame, Kind, Selection};
use super::rows::{KeyReader, StoredRows};
use super::stripe::StripeRows;

/// In place of the position of an entry: the row was written before the column existed.
const ABSENT: u32 = u32::MAX;

/// A column of the layout, and the column of the frame that gets its values.
#[derive(Clone, Copy, Debug)]
pub(super) struct Load {
    pub ordinal: u32,
    pub ty: Type,
    pub kind: Kind,
    pub column: usize,
    /// For a column of the value: its id, and the cell for rows that lack it.
    pub entry: Option<(u32, Cell)>,
}

/// The columns that one step decodes.
#[derive(Debug)]
pub(super) struct Loads {
    pub columns: Vec<Load>,
    /// Decodes those of the key, if there are any.
    pub key: Option<Decoder>,
}

impl Loads {
    pub fn is_empty(&self) -> bool {
        self.columns.is_empty()
    }
}

#[derive(Debug)]
pub(super) struct Loader {
    /// For each value column that any step decodes, by id: the id, and where each row has its entry.
    entries: Vec<(u32, [u32; BATCH_ROWS])>,
    /// For so many of them, the entries of the selected rows are found.
    found: usize,
    /// Each row's position behind these.
    cursors: Vec<EntryCursor>,
    keys: KeyReader,
    key_width: usize,
    /// A row of the layout, for what a [`Decoder`] decodes.
    row: Vec<Datum>,
    /// An entry that is rebuilt from a stripe.
    entry: Vec<u8>,
}

impl Loader {
    pub fn new(loads: &[Load], layout: &RowLayout, keys: KeyReader) -> Loader {
        let mut ids: Vec<u32> = loads.iter().filter_map(|load| Some(load.entry?.0)).collect();
        ids.sort_unstable();
        Loader {
            entries: ids.into_iter().map(|id| (id, [ABSENT; BATCH_ROWS])).collect(),
            found: 0,
            cursors: vec![EntryCursor::default(); BATCH_ROWS],
            keys,
            key_width: layout.key.len(),
            row: vec![Datum::Null; layout.width as usize],
            entry: Vec::new(),
        }
    }

    /// Begins a batch. Within it, each selection must be a part of the one before.
    pub fn restart(&mut self) {
        self.found = 0;
    }

    /// `None` if a value is damaged, or does not fit its column.
    pub fn load(&mut self, loads: &Loads, frame: &mut Frame, selection: &Selection) -> Option<()> {
        if let Some(stripe) = frame.rows.stripe().cloned() {
            return loads.columns.iter().try_for_each(|load| self.unpack(load, &stripe, frame, selection));
        }
        if let Some(last) = loads.columns.iter().filter_map(|load| Some(load.entry?.0)).max() {
            self.find_entries(self.entries.partition_point(|(id, _)| *id <= last), &frame.rows, selection)?;
        }
        for load in &loads.columns {
            let Some((id, missing)) = load.entry else { continue };
            let (_, entries) = self.entries.iter().find(|(known, _)| *known == id)?;
            let source = Entries { bytes: frame.rows.bytes(), entries, missing, selection };
            source.decode(load, &mut frame.columns[load.column])?;
        }
        let Some(decoder) = &loads.key else { return Some(()) };
        for &row in selection.rows() {
            let decoded = self.decode_row(decoder, &mut frame.rows, row)?;
            for load in &loads.columns {
                if load.entry.is_none() {
                    let cell = load.kind.cell(&decoded[load.ordinal as usize], &mut frame.rows)?;
                    frame.columns[load.column][usize::from(row)] = cell;
                }
            }
        }
        Some(())
    }

    /// A row of the layout, with the columns of the decoder. The others have no meaning.
    #[inline]
    pub(crate) fn decode_row(
        &mut self,
        decoder: &Decoder,
        rows: &mut StoredRows,
        row: u8,
    ) -> Option<&[Datum]> {
        let (stored_key, value) = rows.row(row);
        let key = if decoder.needs_key() { self.keys.read(stored_key).ok()? } else { &[] };
        decoder.decode_over(key, value, &mut self.row).ok()?;
        Some(&self.row)
    }

    /// Loads a column of a stripe. Where there is no quick way, it rebuilds the selected entries and decodes them.
    fn unpack(
        &mut self,
        load: &Load,
        stripe: &StripeRows,
        frame: &mut Frame,
        selection: &Selection,
    ) -> Option<()> {
        let (packed, first) = (stripe.column(load)?, stripe.positions.start);
        let missing = load.entry.map_or(Cell::NULL, |(_, missing)| missing);
        let (out, rows) = (&mut frame.columns[load.column], &mut frame.rows);
        if packed.load((load.kind, missing), first, selection, out, rows).is_some() {
            return Some(());
        }
        let mut entries = [ABSENT; BATCH_ROWS];
        for &row in selection.rows() {
            self.entry.clear();
            if packed.put_entry(first + usize::from(row), 0, &mut self.entry) {
                entries[usize::from(row)] = rows.add_text(&self.entry)?.word as u32;
            }
        }
        Entries { bytes: rows.bytes(), entries: &entries, missing, selection }.decode(load, out)
    }

    /// Finds the entries of the first `count` columns.
    #[inline(never)]
    fn find_entries(&mut self, count: usize, rows: &StoredRows, selection: &Selection) -> Option<()> {
        if count <= self.found {
            return Some(());
        }
        let (bytes, wanted) = (rows.bytes(), &mut self.entries[self.found..count]);
        for &row in selection.rows() {
            let mut cursor = self.cursors[usize::from(row)];
            if self.found == 0 {
                let (start, end) = rows.value_extent(row);
                cursor = EntryCursor::new(bytes, start, end, self.key_width)?;
            }
            for (id, entries) in &mut *wanted {
                entries[usize::from(row)] = cursor.find(bytes, *id).ok()?.map_or(ABSENT, |at| at as u32);
            }
            self.cursors[usize::from(row)] = cursor;
        }
        self.found = count;
        Some(())
    }
}

/// The entries of one column in the selected rows.
struct Entries<'a> {
    bytes: &'a [u8],
    entries: &'a [u32; BATCH_ROWS],
    missing: Cell,
    selection: &'a Selection,
}

impl Entries<'_> {
    #[inline(never)]
    fn decode(&self, load: &Load, out: &mut Column) -> Option<()> {
        let position = |rest: &[u8], len: usize| Cell::text(self.bytes.len() - rest.len() - len, len);
        match load.kind {
            Kind::Int8 => self.each(out, VARINT, |mut body| {
                Some(Cell::int(codec::unzigzag(codec::take_varint(&mut body).ok()?)))
            }),
            Kind::Int4 | Kind::Date => {
                self.each(out, VARINT, |mut body| Some(Cell::int(codec::take_i32(&mut body).ok()?.into())))
            }
            Kind::Bool | Kind::Int2 | Kind::Float4 => self.each(out, VARINT, |mut body| {
                match codec::take_body(&mut body, VARINT, load.ty, 0).ok()? {
                    Datum::Bool(value) => Some(Cell::bool(value)),
                    Datum::Int2(int) => Some(Cell::int(int.into())),
                    other => other.as_f64().map(Cell::float),
                }
            }),
            Kind::Time | Kind::Timestamp | Kind::TimestampTz | Kind::Float8 => {
                self.each(out, EIGHT, |body| Some(Cell::int(i64::from_le_bytes(*body.first_chunk()?))))
            }
            Kind::Numeric => self.each(out, DECIMAL, |mut body| {
                let (word, scale) = codec::take_decimal(&mut body).ok()?;
                Some(Cell { word, extra: scale.into(), is_null: false })
            }),
            Kind::Text => self.each(out, BYTES, |mut body| {
                let text = codec::take_slice(&mut body).ok()?;
                (text.is_ascii() || std::str::from_utf8(text).is_ok()).then_some(position(body, text.len()))
            }),
            Kind::Jsonb => self.each(out, BYTES, |mut body| {
                let document = codec::take_slice(&mut body).ok()?;
                Some(position(body, document.len()))
            }),
            Kind::Uuid => self.each(out, SIXTEEN, |body| Some(position(body.get(16..)?, 16))),
        }
    }

    /// Decodes each entry, which must be NULL or have a body of this kind. `decode` gets all bytes from the body on.
    #[inline(always)]
    fn each(&self, out: &mut Column, kind: u64, decode: impl Fn(&[u8]) -> Option<Cell>) -> Option<()> {
        for &row in self.selection.rows() {
            out[usize::from(row)] = match self.entries[usize::from(row)] {
                ABSENT => self.missing,
                at => {
                    let mut entry = self.bytes.get(at as usize..)?;
                    match codec::take_varint(&mut entry).ok()? & 7 {
                        found if found == kind => decode(entry)?,
                        NULL => Cell::NULL,
                        _ => return None,
                    }
                }
            };
        }
        Some(())
    }
}
