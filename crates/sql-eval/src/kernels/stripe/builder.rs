//! [`StripeBuilder`]: copies the stored rows of a scan, and then packs them column by column.

use std::ops::Range;
use std::sync::Arc;

use base::key::common_length;
use datum::codec;
use datum::row::{Decoder, EntryCursor};
use datum::value::Datum;

use super::packed::{Entry, Packed, Slices};
use super::{KeyColumns, KeyForm, Stripe, StripeColumns};
use crate::kernels::column::Kind;
use crate::kernels::rows::KeyReader;

/// The most bytes of a key and of its value up to the last needed column.
const ROW_BYTES_MAX: usize = 16 << 10;
/// The needed entries may have so many bytes for each row, and a few more in all. A stripe of wider ones would be too large
/// for the cache, so each scan would build it in vain.
const MEAN_ENTRY_BYTES_MAX: usize = 1 << 10;
const SPARE_ENTRY_BYTES: usize = 4 << 10;

/// Makes one stripe after the other, with at least the columns of one program.
#[derive(Debug)]
pub struct StripeBuilder {
    columns: Arc<StripeColumns>,
    /// The value columns of the current stripe, in ascending order.
    ids: Vec<u32>,
    /// It gets the columns of the key too.
    has_key: bool,
    /// All positions below refer to this.
    bytes: Vec<u8>,
    keys: Vec<Range<usize>>,
    heads: Vec<Range<usize>>,
    /// For each value column, its entry in each row. That is empty if the row has none.
    entries: Vec<Vec<Range<usize>>>,
    /// The size of all these.
    entry_bytes: usize,
    key_form: Arc<KeyForm>,
    key_reader: KeyReader,
    /// Decodes the columns of the key that have kernels into `row`.
    key_decoder: Decoder,
    row: Vec<Datum>,
    /// For each column of the key that it decodes, the entries that it has made of the values.
    key_entries: Vec<Option<Vec<Range<usize>>>>,
}

impl StripeBuilder {
    pub(crate) fn new(columns: Arc<StripeColumns>, key_reader: KeyReader) -> StripeBuilder {
        let layout = &columns.layout;
        let place = |ordinal: u32| {
            let position = layout.key.iter().position(|column| column.ordinal == ordinal)?;
            Kind::of(layout.key[position].ty).map(|_| position as u32)
        };
        let key_entries =
            (0..).zip(&layout.key).map(|(at, it)| (place(it.ordinal) == Some(at)).then(Vec::new));
        let mut builder = StripeBuilder {
            ids: Vec::new(),
            has_key: false,
            bytes: Vec::new(),
            keys: Vec::new(),
            heads: Vec::new(),
            entries: Vec::new(),
            entry_bytes: 0,
            key_form: Arc::new(KeyForm::of(layout)),
            key_reader,
            key_decoder: layout.decoder_into(layout.key.len(), place),
            row: vec![Datum::Null; layout.key.len()],
            key_entries: key_entries.collect(),
            columns,
        };
        builder.restart(None);
        builder
    }

    /// Begins a stripe. It also gets the columns of `neighbour`, so that other programs need not read its rows again.
    pub fn restart(&mut self, neighbour: Option<&Stripe>) {
        self.ids.clone_from(&self.columns.ids);
        self.has_key = self.columns.key_form.is_some();
        if let Some(neighbour) = neighbour {
            let exists = |id: &u32| self.columns.layout.value.iter().any(|column| column.id == *id);
            self.ids.extend(neighbour.values.iter().map(|(id, _)| *id).filter(exists));
            self.ids.sort_unstable();
            self.ids.dedup();
            self.has_key |= neighbour.key_columns.as_ref().is_some_and(|key| key.form == self.key_form);
        }
        self.bytes.clear();
        self.keys.clear();
        self.heads.clear();
        self.entry_bytes = 0;
        self.entries.resize_with(self.ids.len(), Vec::new);
        self.entries.iter_mut().chain(self.key_entries.iter_mut().flatten()).for_each(Vec::clear);
    }

    /// Adds a row whose key is above all before. `None` if the stripe is full, the row is damaged, or rows are too wide. Then
    /// only [`StripeBuilder::restart`] may follow.
    pub fn push(&mut self, key: &[u8], value: &[u8]) -> Option<()> {
        let mut cursor = EntryCursor::new(value, 0, value.len(), self.columns.layout.key.len())?;
        let start = self.bytes.len();
        let head = start..start + cursor.position();
        for (id, entries) in self.ids.iter().zip(&mut self.entries) {
            let found = cursor.find(value, *id).ok()?;
            let entry = found.map_or(0..0, |at| start + at..start + cursor.position());
            self.entry_bytes += entry.len();
            entries.push(entry);
        }
        let is_too_wide = key.len() + cursor.position() > ROW_BYTES_MAX
            || self.entry_bytes > SPARE_ENTRY_BYTES + (self.count() + 1) * MEAN_ENTRY_BYTES_MAX;
        if is_too_wide || self.count() == Stripe::ROWS_MAX {
            return None;
        }
        self.bytes.extend_from_slice(&value[..cursor.position()]);
        self.heads.push(head);
        self.keys.push(self.bytes.len()..self.bytes.len() + key.len());
        self.bytes.extend_from_slice(key);
        if !self.has_key {
            return Some(());
        }
        self.key_decoder.decode_over(self.key_reader.read(key).ok()?, value, &mut self.row).ok()?;
        for (datum, entries) in self.row.iter().zip(&mut self.key_entries) {
            let Some(entries) = entries else { continue };
            let start = self.bytes.len();
            codec::put_datum(&mut self.bytes, datum);
            entries.push(start..self.bytes.len());
        }
        Some(())
    }

    /// The number of rows so far.
    pub fn count(&self) -> usize {
        self.keys.len()
    }

    /// The stripe of the rows since [`StripeBuilder::restart`].
    pub fn build(&self) -> Stripe {
        let key = |key: Option<&Range<usize>>| key.map_or(&[][..], |key| &self.bytes[key.clone()]);
        let (first, last) = (key(self.keys.first()), key(self.keys.last()));
        let prefix = &first[..common_length(first, last)];
        let values = self.ids.iter().zip(&self.entries);
        let key_columns = self.has_key.then(|| {
            let columns = self.key_entries.iter().map(|entries| entries.as_deref().map(|all| self.pack(all)));
            Arc::new(KeyColumns { form: self.key_form.clone(), columns: columns.collect() })
        });
        Stripe {
            count: self.count(),
            key_prefix: prefix.into(),
            key_suffixes: self.slices(&self.keys, prefix.len()),
            heads: self.slices(&self.heads, 0),
            values: values.map(|(id, entries)| (*id, Arc::new(self.pack(entries)))).collect(),
            key_columns,
        }
    }

    /// These bytes, each without its first `skipped`.
    fn slices(&self, places: &[Range<usize>], skipped: usize) -> Slices {
        let all: Vec<_> = places.iter().map(|at| Some(&self.bytes[at.start + skipped..at.end])).collect();
        Slices::new(&all)
    }

    fn pack(&self, entries: &[Range<usize>]) -> Packed {
        let split = |at: &Range<usize>| {
            let mut body = &self.bytes[at.clone()];
            let header = codec::take_varint(&mut body).ok()?;
            Some(((header & 7) as u8, body))
        };
        Packed::new(&entries.iter().map(split).collect::<Vec<Entry<'_>>>())
    }
}
