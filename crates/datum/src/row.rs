//! [`RowLayout`]: how the rows of a table or index are encoded in keys and values.
//!
//! A row of the primary index: `prefix · key columns (order-preserving) → format version · the other columns by id`.
//! An entry of a secondary index: `prefix · indexed columns · (primary key columns that are missing, unless unique and
//! without NULLs) → stored columns`. With [`Buckets`], one byte with the bucket follows the prefix. A column that was added later is absent in older rows and reads as its `missing`
//! value; a dropped column is skipped.
//!
//! ```text
//! value   01 · n · n entries of key columns · entries of value columns, by id
//! ```
//!
//! The first byte is 02 if one of the entries refers to a value that lies [apart].
//!
//! Entries are those of [`crate::codec`], with the distance to the last position or id in the header. The value also
//! contains key columns that the key lacks (the rest of a unique index) or that it stores incompletely (the display
//! scale of numeric, the sign of -0, the parts of an interval).

use base::encoding::DecodeError;
use base::{Key, Span};
use bytes::Bytes;

use crate::batch::Batch;
use crate::collation::{self, Rules};
use crate::error::{Error, Result, sqlstate};
use crate::regions::{RegionSet, in_region};
use crate::shards::{Shards, stored_hash};
use crate::types::Type;
use crate::value::Datum;
use crate::{Interval, Jsonb, apart, codec, key};

/// The first byte of a value. Unknown versions are refused.
pub(crate) const FORMAT_VERSION: u8 = 1;
/// That of a row with [references](apart). Since cluster version 9.
pub(crate) const FORMAT_WITH_REFERENCES: u8 = 2;

/// A column inside a key.
#[derive(Clone, Debug)]
pub struct KeyColumn {
    /// Position in the decoded row.
    pub ordinal: u32,
    /// Its type.
    pub ty: Type,
    /// Descending.
    pub desc: bool,
    /// NULLs before other values.
    pub nulls_first: bool,
    /// The collation whose [keys](crate::collation::key) take the place of the values, unless their bytes give the order.
    pub order: Option<KeyCollation>,
}

/// The collation of a column inside a key.
#[derive(Clone, Copy, Debug)]
pub struct KeyCollation {
    /// Its rules.
    pub rules: &'static Rules,
    /// The stored keys have the [version](crate::collation::VERSION) of this program. Others can only be read.
    pub is_current: bool,
}

impl KeyColumn {
    /// An ascending column in the order of its type.
    pub fn plain(ordinal: u32, ty: Type) -> KeyColumn {
        KeyColumn { ordinal, ty, desc: false, nulls_first: false, order: None }
    }

    /// Appends a value, or its collation key. 55000 if the stored keys have another version.
    #[inline]
    pub fn encode(&self, value: &Datum, out: &mut Vec<u8>) -> Result<()> {
        match self.order {
            None => key::encode(value, self.desc, self.nulls_first, out),
            Some(KeyCollation { rules, is_current: true }) => {
                key::encode(&collation::key::of(value, self.ty, rules)?, self.desc, self.nulls_first, out)
            }
            Some(KeyCollation { rules, .. }) => Err(Error::new(
                sqlstate::OBJECT_NOT_IN_PREREQUISITE_STATE,
                format!(
                    "an index was built with another version of collation \"{}\"",
                    rules.definition().locale()
                ),
            )
            .hint("Rebuild the indexes of the table with REINDEX TABLE.")),
        }
    }

    /// Reads a value. In a nondeterministic collation it is only a collation key: the row's value has the text.
    #[inline]
    pub fn decode(&self, input: &mut &[u8]) -> Result<Datum> {
        let stored = key::decode(input, self.stored_type(), self.desc, self.nulls_first)?;
        Ok(match self.order {
            None => stored,
            Some(order) => collation::key::from_index(stored, self.ty, order.rules),
        })
    }

    /// Whether values with different bytes can have the same key.
    pub fn is_nondeterministic(&self) -> bool {
        self.order.is_some_and(|order| !order.rules.definition().is_deterministic)
    }

    #[inline]
    fn stored_type(&self) -> Type {
        if self.order.is_some() { collation::key::type_for(self.ty) } else { self.ty }
    }

    /// Whether the key does not give back this very value.
    #[inline]
    fn loses(&self, value: &Datum) -> bool {
        let loses_text = || self.is_nondeterministic() || self.ty.innermost() == Type::Bpchar;
        loses_in_key(value) || (self.order.is_some() && !value.is_null() && loses_text())
    }
}

/// A column inside a value.
#[derive(Clone, Debug)]
pub struct ValueColumn {
    /// Position in the decoded row.
    pub ordinal: u32,
    /// Stable id of the column within its table.
    pub id: u32,
    /// Its type.
    pub ty: Type,
    /// The value in rows that were written before the column existed.
    pub missing: Datum,
}

/// Spreads the rows of an index with sequential keys over several parts of the key space.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Buckets {
    /// Their number, at most [`Buckets::MAX`].
    pub count: u16,
    /// The bucket of a row depends on so many of the first key columns.
    pub columns: u32,
}

impl Buckets {
    /// The bucket is one byte of the key.
    pub const MAX: u16 = 256;
    /// Their number if a statement does not say it.
    pub const DEFAULT: u16 = 16;

    /// The bucket for the encoded columns. Stored keys contain the result, so this never changes.
    fn of(self, columns: &[u8]) -> u8 {
        (stored_hash(columns) % u64::from(self.count.max(1))) as u8
    }
}

/// How rows are encoded in keys and values.
#[derive(Clone, Debug)]
pub struct RowLayout {
    /// The prefix of every key. With shards it is that of the first shard: see [`RowLayout::spans`].
    pub prefix: Bytes,
    /// The shards, if the index lies in shards.
    pub shards: Option<Shards>,
    /// The buckets of the index, if it has any.
    pub buckets: Option<Buckets>,
    /// Columns in the key, in order.
    pub key: Vec<KeyColumn>,
    /// How many of the key columns make the key unique where none of them is NULL. Fewer than `key.len()` only in
    /// unique secondary indexes, and in a primary one that ends with the region: then the rest of `key` lies in the
    /// value, unless one of the first is NULL.
    pub unique_prefix: Option<u32>,
    /// Columns in the value.
    pub value: Vec<ValueColumn>,
    /// Columns of the decoded row.
    pub width: u32,
}

impl RowLayout {
    /// The key of a row (all `width` columns).
    pub fn encode_key(&self, row: &[Datum]) -> Result<Vec<u8>> {
        let mut out = Vec::with_capacity(self.prefix.len() + 9 * self.key.len() + 8);
        self.encode_key_into(row, &mut out)?;
        Ok(out)
    }

    /// Appends the key of a row.
    pub fn encode_key_into(&self, row: &[Datum], out: &mut Vec<u8>) -> Result<()> {
        let start = out.len();
        out.extend_from_slice(&self.prefix);
        let columns = &self.key[..self.columns_in_key(row)];
        for column in columns {
            check_type(&row[column.ordinal as usize], column.ty)?;
        }
        self.encode_columns(columns.iter().map(|column| &row[column.ordinal as usize]), out)?;
        if let Some(shards) = self.shards {
            let column = &self.key[shards.column as usize];
            set_shard(&mut out[start..], shards.of(&row[column.ordinal as usize], column)?);
        }
        check_key_size(&out[start..])
    }

    /// The prefix and the first `values.len()` key columns: a bound of a scan. All keys of rows that have these
    /// values begin with it, and no others do. XX000 if the shard or bucket depends on more columns: see
    /// [`RowLayout::key_prefixes`].
    pub fn encode_key_prefix(&self, values: &[Datum]) -> Result<Vec<u8>> {
        let mut out = Vec::with_capacity(self.prefix.len() + 9 * values.len() + 8);
        out.extend_from_slice(&self.prefix);
        let unique = self.regions().and(self.unique_prefix).and_then(|count| values.get(..count as usize));
        let in_key = unique.filter(|unique| !unique.iter().any(Datum::is_null)).unwrap_or(values);
        self.encode_columns(in_key.iter(), &mut out)?;
        if self.shards.is_some() {
            let unknown = || Error::internal("the shard of an incomplete key is unknown");
            set_shard(&mut out, self.shard_of(values)?.ok_or_else(unknown)?);
        }
        Ok(out)
    }

    /// As [`RowLayout::encode_key_prefix`], but one prefix for each shard and bucket that can contain such rows, in the
    /// order of their keys.
    pub fn key_prefixes(&self, values: &[Datum]) -> Result<Vec<Vec<u8>>> {
        let buckets = self.buckets.filter(|buckets| values.len() < buckets.columns as usize);
        if buckets.is_none() && self.shards.is_none_or(|shards| values.len() > shards.column as usize) {
            return Ok(vec![self.encode_key_prefix(values)?]);
        }
        let mut columns = Vec::with_capacity(9 * values.len() + 8);
        let endings: Vec<Vec<u8>> = if let Some(buckets) = buckets {
            for (column, value) in self.key.iter().zip(values) {
                column.encode(value, &mut columns)?;
            }
            (0..buckets.count).map(|bucket| [&[bucket as u8][..], &columns[..]].concat()).collect()
        } else {
            self.encode_columns(values.iter(), &mut columns)?;
            vec![columns]
        };
        let mut prefixes = Vec::new();
        for shard in self.shard_of(values)?.map_or_else(|| self.shards_in_use(), |shard| vec![shard]) {
            let prefix = self.prefix_in(shard);
            prefixes.extend(endings.iter().map(|ending| [&prefix[..], &ending[..]].concat()));
        }
        Ok(prefixes)
    }

    /// All keys of the index, in their order: one span, or one in each shard.
    pub fn spans(&self) -> Vec<Span> {
        self.shards_in_use().into_iter().map(|shard| Span::prefix(Key::from(self.prefix_in(shard)))).collect()
    }

    /// Whether the key is one of this index.
    pub fn contains(&self, key: &[u8]) -> bool {
        if self.shards.is_none() {
            return key.starts_with(&self.prefix);
        }
        let shard = Shards::KEY_BYTES;
        key.starts_with(&self.prefix[..shard.start])
            && key.get(shard.end..).is_some_and(|rest| rest.starts_with(&self.prefix[shard.end..]))
    }

    /// The shard of the rows with these first key columns. `None` without shards, or if it depends on a later column.
    pub fn shard_of(&self, values: &[Datum]) -> Result<Option<u16>> {
        let Some(shards) = self.shards else { return Ok(None) };
        let at = shards.column as usize;
        values.get(at).map(|value| shards.of(value, &self.key[at])).transpose()
    }

    /// The prefix of the keys in a shard. Without shards it is the prefix of all keys.
    pub fn prefix_in(&self, shard: u16) -> Vec<u8> {
        let mut prefix = self.prefix.to_vec();
        if self.shards.is_some() {
            set_shard(&mut prefix, shard);
        }
        prefix
    }

    /// The regions, if the table is regional by row.
    #[inline]
    pub fn regions(&self) -> Option<RegionSet> {
        self.shards?.regions
    }

    /// The regions, if the first `known` key columns do not say which of them has a row.
    #[inline]
    pub fn open_regions(&self, known: usize) -> Option<RegionSet> {
        self.shards.filter(|shards| shards.column as usize >= known)?.regions
    }

    /// The regions, if the index is unique and each of its keys may lie in any of them.
    #[inline]
    pub fn unique_across(&self) -> Option<RegionSet> {
        self.open_regions(self.unique_prefix? as usize)
    }

    /// As [`RowLayout::encode_key_prefix`]. If the values do not decide the region, it is the first one.
    pub fn first_key_prefix(&self, values: &[Datum]) -> Result<Vec<u8>> {
        let Some(first) = self.open_regions(values.len()).and_then(|regions| regions.iter().next()) else {
            return self.encode_key_prefix(values);
        };
        let mut out = self.prefix_in(first);
        self.encode_columns(values.iter(), &mut out)?;
        Ok(out)
    }

    /// A span of keys that share their first `known` columns, in each region that can have such keys.
    pub fn in_each_region(&self, span: Span, known: usize) -> Vec<Span> {
        let Some(regions) = self.open_regions(known) else { return vec![span] };
        regions
            .iter()
            .map(|region| Span::new(in_region(&span.start, region), in_region(&span.end, region)))
            .collect()
    }

    fn shards_in_use(&self) -> Vec<u16> {
        self.shards.map_or_else(|| vec![0], |shards| shards.in_use().collect())
    }

    /// Appends the bucket and the first key columns.
    fn encode_columns<'d>(&self, values: impl Iterator<Item = &'d Datum>, out: &mut Vec<u8>) -> Result<()> {
        let mut unknown = self.buckets.map(|buckets| (buckets, out.len()));
        if unknown.is_some() {
            out.push(0);
        }
        for ((n, column), value) in (1_u32..).zip(&self.key).zip(values) {
            column.encode(value, out)?;
            if let Some((buckets, at)) = unknown
                && buckets.columns == n
            {
                out[at] = buckets.of(&out[at + 1..]);
                unknown = None;
            }
        }
        match unknown {
            Some(_) => Err(Error::internal("the bucket of an incomplete key is unknown")),
            None => Ok(()),
        }
    }

    /// The value of a row (all `width` columns).
    pub fn encode_value(&self, row: &[Datum]) -> Result<Vec<u8>> {
        let mut out = Vec::with_capacity(2 + 10 * self.value.len());
        self.encode_value_into(row, &mut out)?;
        Ok(out)
    }

    /// Appends the value of a row.
    pub fn encode_value_into(&self, row: &[Datum], out: &mut Vec<u8>) -> Result<()> {
        self.put_value(row, false, out)
    }

    /// The same for a row of the primary index that keeps its key. Only that may have a [`Datum::Apart`] (LV2).
    pub fn encode_update_into(&self, row: &[Datum], out: &mut Vec<u8>) -> Result<()> {
        self.put_value(row, true, out)
    }

    fn put_value(&self, row: &[Datum], keeps_references: bool, out: &mut Vec<u8>) -> Result<()> {
        let in_key = self.columns_in_key(row);
        for column in &self.key[in_key..] {
            check_type(&row[column.ordinal as usize], column.ty)?;
        }
        let mut format = FORMAT_VERSION;
        for column in &self.value {
            match &row[column.ordinal as usize] {
                Datum::Apart(_) if keeps_references => format = FORMAT_WITH_REFERENCES,
                datum => check_type(datum, column.ty)?,
            }
        }
        out.push(format);
        let kept = |(position, column): &(usize, &KeyColumn)| {
            *position >= in_key || column.loses(&row[column.ordinal as usize])
        };
        let count = self.key.iter().enumerate().filter(kept).count();
        codec::put_varint(out, count as u64);
        let mut last = 0;
        for (position, column) in self.key.iter().enumerate().filter(kept) {
            codec::put_entry(out, (position - last) as u64, &row[column.ordinal as usize]);
            last = position;
        }
        let mut last = 0;
        let mut put = |column: &ValueColumn| {
            codec::put_entry(out, u64::from(column.id - last), &row[column.ordinal as usize]);
            last = column.id;
        };
        if self.value.is_sorted_by_key(|column| column.id) {
            self.value.iter().for_each(&mut put);
        } else {
            let mut columns: Vec<&ValueColumn> = self.value.iter().collect();
            columns.sort_by_key(|column| column.id);
            columns.into_iter().for_each(&mut put);
        }
        Ok(())
    }

    /// Appends one more column to an encoded value. Its id must be greater than those of the layout.
    pub fn append_to_value(&self, id: u32, datum: &Datum, out: &mut Vec<u8>) {
        let last = self.value.iter().map(|column| column.id).max().unwrap_or(0);
        codec::put_entry(out, u64::from(id - last), datum);
    }

    /// A decoder for the columns that are needed (`None`: all), built once per scan. Other columns are decoded as
    /// NULL.
    pub fn decoder(&self, needed: Option<&[bool]>) -> Decoder {
        let needs = |ordinal: u32| needed.is_none_or(|n| n.get(ordinal as usize).copied().unwrap_or(false));
        self.decoder_into(self.width as usize, |ordinal| needs(ordinal).then_some(ordinal))
    }

    /// A decoder for rows of another width. `place` gives the position of each needed column in them.
    pub fn decoder_into(&self, width: usize, place: impl Fn(u32) -> Option<u32>) -> Decoder {
        let step = |column: &KeyColumn| match place(column.ordinal) {
            Some(ordinal) => KeyStep { column: KeyColumn { ordinal, ..*column }, needed: true },
            None => KeyStep { column: column.clone(), needed: false },
        };
        let key: Vec<KeyStep> = self.key.iter().map(step).collect();
        let placed =
            |column: &ValueColumn| Some(ValueColumn { ordinal: place(column.ordinal)?, ..column.clone() });
        let mut value: Vec<ValueColumn> = self.value.iter().filter_map(placed).collect();
        value.sort_by_key(|column| column.id);
        let last_key = key.iter().rposition(|step| step.needed).map_or(0, |at| at + 1);
        Decoder {
            prefix: self.prefix.len() + usize::from(self.buckets.is_some()),
            key,
            last_key,
            unique_prefix: self.unique_prefix.map(|n| n as usize),
            value,
            width,
        }
    }

    /// How many key columns the key of this row has.
    fn columns_in_key(&self, row: &[Datum]) -> usize {
        match self.unique_prefix {
            Some(unique)
                if !self.key[..unique as usize].iter().any(|c| row[c.ordinal as usize].is_null()) =>
            {
                unique as usize
            }
            _ => self.key.len(),
        }
    }
}

fn set_shard(key: &mut [u8], shard: u16) {
    key[Shards::KEY_BYTES].copy_from_slice(&shard.to_be_bytes());
}

/// Appends a NULL to an encoded value. Its column id is the next after that of the last entry.
pub fn append_null(value: &mut Vec<u8>) {
    codec::put_entry(value, 1, &Datum::Null);
}

/// Whether an encoded value has an entry for this column.
pub fn has_entry(value: &[u8], id: u32) -> bool {
    EntryCursor::new(value, 0, value.len(), usize::MAX)
        .is_some_and(|mut entries| matches!(entries.find(value, id), Ok(Some(_))))
}

/// Checks the types of every row that is written. The bytes do not contain the type: a value of another type than its
/// column could not be read again, or would be read as another value.
fn check_type(datum: &Datum, ty: Type) -> Result<()> {
    match datum.is_of(ty) {
        true => Ok(()),
        false if matches!(datum, Datum::Apart(_)) => Err(apart::not_fetched()),
        false => Err(Error::internal(format!("a value is not of its column's type {}", ty.pg_name()))),
    }
}

/// Longer keys than this are refused: 54000, as PostgreSQL does with index rows.
pub const KEY_BYTES_MAX: usize = 64 << 10;

/// Fails with 54000 if a key is longer than [`KEY_BYTES_MAX`].
pub fn check_key_size(key: &[u8]) -> Result<()> {
    if key.len() > KEY_BYTES_MAX {
        return Err(Error::new(
            sqlstate::PROGRAM_LIMIT_EXCEEDED,
            format!("key size {} exceeds the maximum {KEY_BYTES_MAX}", key.len()),
        ));
    }
    Ok(())
}

/// Whether a key gives back an equal value, but not the identical one.
fn loses_in_key(datum: &Datum) -> bool {
    match datum {
        Datum::Float4(f) => *f == 0.0 && f.is_sign_negative(),
        Datum::Float8(f) => *f == 0.0 && f.is_sign_negative(),
        Datum::Numeric(n) => n.min_scale().is_some_and(|scale| scale != n.scale()),
        Datum::Interval(i) => {
            let canonical = Interval::from_span(i.span());
            (canonical.months, canonical.days, canonical.micros) != (i.months, i.days, i.micros)
        }
        Datum::Packed(ty, bytes) => ty.key(bytes).len() < bytes.len(),
        Datum::Jsonb(j) => loses_jsonb(j),
        Datum::Record(row) => row.fields.iter().any(loses_in_key),
        Datum::Array(array) => {
            array.items.iter().any(loses_in_key) || (array.items.is_empty() && array.lower != 1)
        }
        _ => false,
    }
}

fn loses_jsonb(value: &Jsonb) -> bool {
    match value {
        Jsonb::Number(n) => n.min_scale().is_some_and(|scale| scale != n.scale()),
        Jsonb::Array(items) => items.iter().any(loses_jsonb),
        Jsonb::Object(fields) => fields.iter().any(|(_, value)| loses_jsonb(value)),
        _ => false,
    }
}

/// How a scan reads rows of a layout: built once by [`RowLayout::decoder`].
#[derive(Clone, Debug)]
pub struct Decoder {
    prefix: usize,
    key: Vec<KeyStep>,
    /// Key columns from here on are not needed.
    last_key: usize,
    unique_prefix: Option<usize>,
    /// The needed ones, by id.
    value: Vec<ValueColumn>,
    width: usize,
}

#[derive(Clone, Debug)]
struct KeyStep {
    column: KeyColumn,
    needed: bool,
}

#[cold]
pub(crate) fn unreadable_value(error: DecodeError) -> Error {
    if error.0 == apart::NOT_FETCHED {
        return apart::not_fetched();
    }
    let message = format!("the value of a row cannot be read: {}", error.0);
    with_repair_hint(Error::new(sqlstate::DATA_CORRUPTED, message))
}

#[cold]
fn with_repair_hint(error: Error) -> Error {
    error.hint("If the type of a column was changed, the setting mistyped_columns may repair the row.")
}

impl Decoder {
    /// Columns of a row.
    pub fn width(&self) -> usize {
        self.width
    }

    /// Appends the row's columns to `out`. XX001 if the bytes are invalid; then `out` is unchanged.
    pub fn decode(&self, key: &[u8], value: &[u8], out: &mut Vec<Datum>) -> Result<()> {
        let start = out.len();
        out.resize_with(start + self.width, Datum::default);
        let result = self.decode_over(key, value, &mut out[start..]);
        if result.is_err() {
            out.truncate(start);
        }
        result
    }

    /// Appends the row to a batch of [`Decoder::width`] columns, and returns it. Fails as [`Decoder::decode`] does.
    #[inline]
    pub fn push_to<'b>(&self, key: &[u8], value: &[u8], batch: &'b mut Batch) -> Result<&'b [Datum]> {
        base::invariant!(batch.width() == self.width, "a row fits its batch");
        let at = batch.len();
        if let Err(error) = self.decode_over(key, value, batch.push_nulls()) {
            batch.truncate(at);
            return Err(error);
        }
        Ok(batch.row(at))
    }

    /// Overwrites the needed columns in a row of [`Decoder::width`] columns. The others stay as they are.
    pub fn decode_over(&self, key: &[u8], value: &[u8], row: &mut [Datum]) -> Result<()> {
        if self.needs_key() {
            self.decode_key(key, row).map_err(with_repair_hint)?;
        }
        self.decode_value(value, row).map_err(unreadable_value)
    }

    /// Whether it reads the value column with this id.
    pub fn needs_column(&self, id: u32) -> bool {
        self.value.binary_search_by_key(&id, |column| column.id).is_ok()
    }

    /// Whether it reads the key of a row.
    #[inline]
    pub fn needs_key(&self) -> bool {
        self.last_key > 0
    }

    #[inline]
    fn decode_key(&self, key: &[u8], row: &mut [Datum]) -> Result<()> {
        let mut rest = key
            .get(self.prefix..)
            .ok_or_else(|| Error::new(sqlstate::DATA_CORRUPTED, "a key is shorter than its prefix"))?;
        let mut has_null = false;
        for (position, KeyStep { column, needed }) in self.key[..self.last_key].iter().enumerate() {
            if self.unique_prefix == Some(position) && !has_null {
                // The rest is in the value.
                break;
            }
            if !*needed {
                has_null |= key::skip(&mut rest, column.stored_type(), column.desc)?;
                continue;
            }
            let datum = &mut row[column.ordinal as usize];
            if column.desc || !key::decode_int_over(&mut rest, column.ty, datum) {
                datum.set(column.decode(&mut rest)?);
                has_null |= datum.is_null();
            }
        }
        if self.last_key == self.key.len() && !rest.is_empty() {
            return Err(Error::new(sqlstate::DATA_CORRUPTED, "a key is longer than its columns"));
        }
        Ok(())
    }

    /// Decodes the start of a value: its format, and the key columns that it has. Returns the other columns.
    #[inline(never)]
    fn decode_key_columns<'v>(
        &self,
        value: &'v [u8],
        row: &mut [Datum],
    ) -> std::result::Result<&'v [u8], DecodeError> {
        let mut input = value;
        match base::encoding::take_u8(&mut input)? {
            FORMAT_VERSION | FORMAT_WITH_REFERENCES => {}
            _ => return Err(DecodeError("unknown format version")),
        }
        let mut position = 0usize;
        for _ in 0..codec::take_varint(&mut input)? {
            let header = codec::take_varint(&mut input)?;
            position = position.saturating_add((header >> 3) as usize);
            let step = self.key.get(position).ok_or(DecodeError("unknown key column"))?;
            if step.needed {
                row[step.column.ordinal as usize] =
                    codec::take_body(&mut input, header & 7, step.column.ty, 0)?;
            } else {
                codec::skip_body(&mut input, header & 7)?;
            }
        }
        Ok(input)
    }

    #[inline(always)]
    fn decode_value(&self, value: &[u8], row: &mut [Datum]) -> std::result::Result<(), DecodeError> {
        if self.value.is_empty() && self.last_key == 0 {
            return Ok(());
        }
        let columns = match value {
            [FORMAT_VERSION, 0, columns @ ..] => columns,
            _ => self.decode_key_columns(value, row)?,
        };
        let mut entries = EntryCursor { at: 0, end: columns.len(), id: 0 };
        for column in &self.value {
            let datum = &mut row[column.ordinal as usize];
            match entries.find(columns, column.id)? {
                Some(at) => codec::read_entry_over(&columns[at..], column.ty, datum)?,
                None => *datum = column.missing.clone(),
            }
        }
        Ok(())
    }
}

/// A position among the entries of the value columns of one row. The row is a part of some bytes.
#[derive(Clone, Copy, Debug, Default)]
pub struct EntryCursor {
    /// The next entry.
    at: usize,
    end: usize,
    /// The column of the entry before it.
    id: u64,
}

impl EntryCursor {
    /// At the first value column of the value `bytes[at..end]`. `None` if that is invalid for a key of `key_width` columns.
    #[inline(always)]
    pub fn new(bytes: &[u8], at: usize, end: usize, key_width: usize) -> Option<EntryCursor> {
        let [FORMAT_VERSION | FORMAT_WITH_REFERENCES, rest @ ..] = bytes.get(at..end)? else { return None };
        let mut rest = rest;
        let mut position = 0usize;
        for _ in 0..codec::take_varint(&mut rest).ok()? {
            let (header, len) = codec::measure_entry(rest, 0).ok()?;
            position = position.saturating_add((header >> 3) as usize);
            rest = rest.get(len..).filter(|_| position < key_width)?;
        }
        Some(EntryCursor { at: end - rest.len(), end, id: 0 })
    }

    /// Where the next entry begins.
    #[inline(always)]
    pub fn position(&self) -> usize {
        self.at
    }

    /// Moves past the entry of a column, and returns where it begins. `None`: the column was added after the row was
    /// written. The ids of the calls must ascend.
    #[inline(always)]
    pub fn find(&mut self, bytes: &[u8], id: u32) -> std::result::Result<Option<usize>, DecodeError> {
        while self.at < self.end {
            let at = self.at;
            let (header, len) = codec::measure_entry(bytes, at)?;
            let found = self.id + (header >> 3);
            if len > self.end - at {
                return Err(DecodeError("too short"));
            }
            if found > u64::from(id) {
                break;
            }
            (self.at, self.id) = (at + len, found);
            if found == u64::from(id) {
                return Ok(Some(at));
            }
        }
        Ok(None)
    }
}
