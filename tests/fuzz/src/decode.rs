//! `decode`: every decoder of what lies on disk, comes from another node or stands for a value.
//!
//! The first byte says which decoder gets the rest. What is decoded must be encodable, and come back.

use std::fmt::Debug;
use std::sync::LazyLock;

use base::{Key, Timestamp};
use bytes::Bytes;
use catalog::streams::notes::{Message, Note};
use catalog::streams::{CatalogNote, RowNote, TruncateNote};
use datum::row::{KeyColumn, ValueColumn};
use datum::settings::{ByteaOutput, DateOrder, DateStyle, IntervalStyle};
use datum::types::all_types;
use datum::wire::Wire;
use datum::{ColumnType, Datum, FormatSettings, RowLayout, TimeZone, Type, binary, cast, codec, key, text};
use exec::testing::Stored;
use proto::wire::Durable;
use proto::wire::replication::{Applied, Entry, EntryPayload, LogId, Vote};
use proto::{BlockBuilder, Chunk, Evidence, Intent, Merge, RangeDescriptor, TxnRecord, TxnRef};
use sql::statement::{CopyFormat, CopyOptions};
use storage::mvcc::packed;
use storage::{Engine as _, MemEngine, Op, WriteBatch, keys};

use super::check::{comes_back, judge, text_of};
use super::input::{apply_edit, parts};
use super::samples::sample;

/// New ones go to the end: inputs that are kept name them by place.
const DECODERS: &[fn(&[u8])] = &[
    text_value,
    binary_value,
    casts,
    key_value,
    stored_value,
    row,
    |bytes| durable::<Intent>(bytes),
    |bytes| durable::<TxnRecord>(bytes),
    |bytes| durable::<RangeDescriptor>(bytes),
    |bytes| durable::<TxnRef>(bytes),
    |bytes| durable::<Evidence>(bytes),
    |bytes| durable::<Vote>(bytes),
    |bytes| durable::<LogId>(bytes),
    |bytes| durable::<Applied>(bytes),
    log_entry,
    write_batch,
    storage_keys,
    versions,
    |bytes| stored(Stored::Descriptor, bytes),
    |bytes| stored(Stored::Statistics, bytes),
    |bytes| stored(Stored::Change, bytes),
    |bytes| stored(Stored::Counter, bytes),
    |bytes| stored(Stored::Sequence, bytes),
    |bytes| stored(Stored::SortedRow, bytes),
    write_buffer,
    copied_rows,
    edited_sample,
    |bytes| durable::<Merge>(bytes),
    |bytes| stored(Stored::AdvisoryLock, bytes),
    |bytes| stored(Stored::Gateway, bytes),
    packed_batch,
    load_block,
    stream_notes,
    |bytes| message::<sql_eval::Program>(bytes),
    |bytes| message::<sql_eval::RowUpdate>(bytes),
    |bytes| message::<datum::Batch>(bytes),
];

/// Runs one input.
pub fn run(data: &[u8]) {
    if let Some((which, rest)) = data.split_first()
        && let Some(decoder) = DECODERS.get(usize::from(*which))
    {
        decoder(rest);
    }
}

/// The type that a byte stands for: the upper half are arrays.
fn type_of(byte: u8) -> Type {
    static TYPES: LazyLock<Vec<Type>> = LazyLock::new(|| all_types().map(|facts| facts.ty).collect());
    let ty = TYPES[usize::from(byte & 0x7f) % TYPES.len()];
    if byte < 0x80 { ty } else { ty.array_of().unwrap_or(ty) }
}

fn settings_of(byte: u8) -> FormatSettings {
    FormatSettings {
        timezone: if byte & 0x80 == 0 {
            TimeZone::utc()
        } else {
            TimeZone::named("Europe/Berlin").unwrap_or_else(TimeZone::utc)
        },
        date_style: [DateStyle::Iso, DateStyle::Sql, DateStyle::Postgres, DateStyle::German]
            [usize::from(byte & 3)],
        date_order: [DateOrder::Mdy, DateOrder::Dmy, DateOrder::Ymd, DateOrder::Mdy]
            [usize::from(byte >> 2 & 3)],
        interval_style: [
            IntervalStyle::Postgres,
            IntervalStyle::PostgresVerbose,
            IntervalStyle::SqlStandard,
            IntervalStyle::Iso8601,
        ][usize::from(byte >> 4 & 3)],
        bytea_output: if byte & 0x40 == 0 { ByteaOutput::Hex } else { ByteaOutput::Escape },
        now: 848_000_000_000_000,
        ..FormatSettings::default()
    }
}

// -- values ------------------------------------------------------------------------------------------------

fn text_value(bytes: &[u8]) {
    let [ty, settings, typmod, rest @ ..] = bytes else { return };
    let Some(input) = text_of(rest) else { return };
    let (ty, settings) = (type_of(*ty), settings_of(*settings));
    let typmod = if *typmod == 0 { -1 } else { i32::from(*typmod) + 3 };
    match text::from_text(input, ColumnType::with_typmod(ty, typmod), &settings) {
        Ok(value) => {
            text::to_string(&value, ty, &settings);
            comes_back(&value, ty);
        }
        Err(error) => judge(&error),
    }
}

fn binary_value(bytes: &[u8]) {
    let [ty, rest @ ..] = bytes else { return };
    let ty = type_of(*ty);
    match binary::from_binary(rest, ty) {
        Ok(value) => comes_back(&value, ty),
        Err(error) => judge(&error),
    }
}

fn casts(bytes: &[u8]) {
    let [from, to, settings, rest @ ..] = bytes else { return };
    let Some(input) = text_of(rest) else { return };
    let (from, to, settings) = (type_of(*from), type_of(*to), settings_of(*settings));
    let Ok(value) = text::from_text(input, from.into(), &settings) else { return };
    if cast::find(from, to).is_none() || from.is_object() || to.is_object() {
        return;
    }
    match cast::cast(value, from, to.into(), true, &settings) {
        Ok(value) => comes_back(&value, to),
        Err(error) => judge(&error),
    }
}

fn key_value(bytes: &[u8]) {
    let [ty, flags, rest @ ..] = bytes else { return };
    let (ty, desc, nulls_first) = (type_of(*ty), flags & 1 != 0, flags & 2 != 0);
    let mut left = rest;
    let Ok(value) = key::decode(&mut left, ty, desc, nulls_first) else { return };
    let mut skipped = rest;
    assert_eq!(key::skip(&mut skipped, ty, desc).map_err(|e| e.to_string()), Ok(value.is_null()));
    assert_eq!(skipped.len(), left.len(), "a key is passed over as it is read");
    text::to_string(&value, ty, &FormatSettings::default());
    let mut again = Vec::new();
    key::encode(&value, desc, nulls_first, &mut again).expect("what was a key can be one");
    assert_eq!(key::decode(&mut again.as_slice(), ty, desc, nulls_first).expect("as it was"), value);
}

fn stored_value(bytes: &[u8]) {
    let [ty, rest @ ..] = bytes else { return };
    let ty = type_of(*ty);
    let Ok(value) = codec::take_datum(&mut &*rest, ty) else { return };
    // It may be one that no input gives (a date beyond the last): still it can be shown.
    text::to_string(&value, ty, &FormatSettings::default());
    let mut again = Vec::new();
    codec::put_datum(&mut again, &value);
    assert_eq!(codec::take_datum(&mut again.as_slice(), ty).expect("as it was"), value);
}

/// A valid value in one of its forms, after some edits.
fn edited_sample(bytes: &[u8]) {
    let [type_byte, number, form, edits @ ..] = bytes else { return };
    let ty = type_of(*type_byte);
    let Some(value) = sample(ty, usize::from(*number)) else { return };
    let edited = |head: &[u8], mut encoded: Vec<u8>| {
        parts(edits).into_iter().for_each(|edit| apply_edit(&mut encoded, edit));
        [head, encoded.as_slice()].concat()
    };
    let mut encoded = Vec::new();
    match *form % 4 {
        0 if binary::to_binary(&value, ty, &mut encoded).is_ok() => {
            binary_value(&edited(&[*type_byte], encoded))
        }
        1 if key::encode(&value, false, false, &mut encoded).is_ok() => {
            key_value(&edited(&[*type_byte, 0], encoded))
        }
        2 => {
            codec::put_datum(&mut encoded, &value);
            stored_value(&edited(&[*type_byte], encoded));
        }
        _ => {
            let written = text::to_string(&value, ty, &FormatSettings::default());
            text_value(&edited(&[*type_byte, 0, 0], written.into_bytes()));
        }
    }
}

static LAYOUT: LazyLock<RowLayout> = LazyLock::new(|| {
    let types =
        [Type::Int4, Type::Text, Type::Numeric, Type::Jsonb, Type::Interval, Type::Array(&Type::Text)];
    let column = |i: usize| (i as u32, types[i]);
    RowLayout {
        prefix: Bytes::from_static(b"\x89"),
        shards: None,
        buckets: None,
        key: (0..3)
            .map(column)
            .map(|(ordinal, ty)| KeyColumn {
                ordinal,
                ty,
                desc: ordinal == 1,
                nulls_first: false,
                order: None,
            })
            .collect(),
        unique_prefix: Some(1),
        value: (3..types.len())
            .map(column)
            .map(|(ordinal, ty)| ValueColumn { ordinal, id: ordinal * 2, ty, missing: Datum::Null })
            .collect(),
        width: types.len() as u32,
    }
});

fn row(bytes: &[u8]) {
    let [length, rest @ ..] = bytes else { return };
    let (key, value) = rest.split_at(usize::from(*length).min(rest.len()));
    let mut row = Vec::new();
    if LAYOUT.decoder(None).decode(key, value, &mut row).is_ok() {
        let (key, value) = (LAYOUT.encode_key(&row), LAYOUT.encode_value(&row));
        let (Ok(key), Ok(value)) = (key, value) else { return };
        let mut again = Vec::new();
        LAYOUT.decoder(None).decode(&key, &value, &mut again).expect("what was a row is one");
        assert_eq!(again, row);
    }
}

// -- records -----------------------------------------------------------------------------------------------

fn durable<T: Durable + PartialEq + Debug>(bytes: &[u8]) {
    if let Ok(record) = T::decode(bytes) {
        assert_eq!(T::decode(&record.encode()), Ok(record));
    }
}

fn log_entry(bytes: &[u8]) {
    durable::<Entry>(bytes);
    let shared = Entry::decode_shared(Bytes::copy_from_slice(bytes));
    assert_eq!(shared, Entry::decode(bytes));
    if let Ok(Entry { payload: EntryPayload::Proposal(proposal), .. }) = shared {
        proposal.commands.iter().for_each(|command| write_batch(&command.writes));
    }
}

fn write_batch(bytes: &[u8]) {
    if let Ok(batch) = WriteBatch::from_bytes(bytes) {
        assert_eq!(batch.as_bytes(), bytes);
        assert_eq!(batch.iter().count(), batch.len());
        MemEngine::new().write(&batch).expect("there is room");
        let again = unpack(&packed::pack(&batch, false)).expect("it was packed");
        // No writer adds the deletion of an empty span to a batch.
        let effective =
            batch.iter().filter(|op| !matches!(op, Op::DeleteRange { start, end, .. } if start >= end));
        assert!(again.iter().eq(effective), "packing changes a batch");
    }
}

fn unpack(bytes: &[u8]) -> Option<WriteBatch> {
    let snapshot = MemEngine::new().snapshot().expect("memory can be read");
    packed::unpack(bytes, &*snapshot).ok().flatten()
}

fn packed_batch(bytes: &[u8]) {
    if let Some(batch) = unpack(bytes) {
        write_batch(batch.as_bytes());
    }
}

fn load_block(bytes: &[u8]) {
    let Ok(chunk) = Chunk::decode(bytes) else { return };
    let mut builder = BlockBuilder::default();
    for (key, value) in chunk.entries() {
        builder.add(key, value);
    }
    let written = builder.finish().map(|block| block.chunks).unwrap_or_default();
    let again: Vec<Chunk> =
        written.iter().map(|bytes| Chunk::decode(bytes).expect("it was written")).collect();
    assert!(again.iter().flat_map(Chunk::entries).eq(chunk.entries()), "a block changes its entries");
}

fn stream_notes(bytes: &[u8]) {
    let _ = Note::decode(&Key::from([catalog::keys::stream_notes().as_bytes(), bytes].concat()));
    let _ = (Message::decode(bytes), CatalogNote::decode(bytes), TruncateNote::decode(bytes));
    if let Ok(note) = RowNote::decode(&Key::from(bytes), &Key::MIN)
        && let [key] = note.keys(&Key::MIN, 0).as_slice()
    {
        assert_eq!(RowNote::decode(key, &Key::MIN), Ok(note));
    }
}

fn message<T: Wire>(bytes: &[u8]) {
    if let Ok(first) = T::from_bytes(bytes).map(|message| message.to_bytes()) {
        assert_eq!(T::from_bytes(&first).expect("it was a message").to_bytes(), first);
    }
}

fn storage_keys(bytes: &[u8]) {
    if let Ok(keys::Beside::Record(key, txn)) = keys::decode_beside(bytes) {
        let again = keys::record_key(key.as_bytes(), txn);
        assert_eq!(keys::decode_beside(&again), Ok(keys::Beside::Record(key, txn)));
    }
    if let Ok((range, index)) = keys::decode_entry_key(bytes) {
        assert_eq!(keys::entry_key(range, index), bytes);
    }
    let _ = keys::decode_range_state_key(bytes);
    if let Ok((prefix, suffix)) = keys::split_mvcc(bytes) {
        let mut key = Vec::new();
        if keys::decode_mvcc_prefix(prefix, &mut key).is_ok()
            && let keys::Suffix::Version(ts) = suffix
        {
            let again = keys::version_key(&key, ts);
            assert_eq!(keys::split_mvcc(&again).map(|(_, suffix)| suffix), Ok(suffix));
        }
    }
}

fn versions(bytes: &[u8]) {
    let _ = storage::mvcc::decode_version(bytes);
    if let Ok(at) = range::decode_threshold(bytes) {
        assert_eq!(range::encode_threshold(at), bytes);
        assert_eq!(Timestamp::from_bytes(at.to_bytes()), at);
    }
}

fn stored(kind: Stored, bytes: &[u8]) {
    if let Ok(first) = exec::testing::recode(kind, bytes) {
        assert_eq!(exec::testing::recode(kind, &first).as_ref(), Ok(&first), "{kind:?}");
    }
}

fn write_buffer(bytes: &[u8]) {
    txn::buffer::run::entries_of(Bytes::copy_from_slice(bytes));
}

// -- COPY --------------------------------------------------------------------------------------------------

/// Rows do not depend on how their bytes come in.
fn copied_rows(bytes: &[u8]) {
    let [flags, columns, data @ ..] = bytes else { return };
    let format = [CopyFormat::Text, CopyFormat::Csv, CopyFormat::Binary][usize::from(flags & 3) % 3];
    let csv = format == CopyFormat::Csv;
    let options = CopyOptions {
        format,
        delimiter: if csv { b',' } else { b'\t' },
        null: if csv { String::new() } else { "\\N".into() },
        header: flags & 4 != 0,
        header_match: flags & 8 != 0,
        quote: b'"',
        escape: if flags & 16 == 0 { b'"' } else { b'\\' },
        force_quote: Vec::new(),
        force_not_null: Vec::new(),
        force_null: Vec::new(),
        encoding: None,
        default: (flags & 32 != 0).then(|| "D".into()),
        reads_past_end_marker: csv && flags & 64 != 0,
        skipping: None,
    };
    let names: Vec<String> = ('a'..='e').take(usize::from(columns % 6)).map(String::from).collect();
    let whole = exec::testing::copy_rows(options.clone(), &names, std::iter::once(data));
    for size in [1, 3, 7] {
        assert_eq!(exec::testing::copy_rows(options.clone(), &names, data.chunks(size)), whole, "{size}");
    }
    if let Err(error) = whole.1 {
        judge(&error);
    }
}
