//! How many bytes a span has before compression. That size does not change when the engine flushes or compacts.

use base::Span;

use crate::engine::{CursorOptions, Engine, Snapshot, Space};
use crate::error::Result;
use crate::{keys, split_key};

/// So much of each part of a span is read. It must be several blocks of a file: the engine knows sizes by the block.
const SAMPLE_BYTES: u64 = 128 << 10;
/// The parts of a span differ. After a large transaction, the files of some still have its intents beside its versions.
const PARTS: usize = 8;

/// The size of all versions and intents of a span, with their keys.
///
/// A small span is read, so its size is exact. A larger one is divided, and only the beginning of each part is read. That
/// shows how many bytes of rows a byte of the files stands for, and the rest of the part is scaled by the same factor.
///
/// # Errors
/// If the engine cannot be read.
pub fn uncompressed(engine: &dyn Engine, span: &Span) -> Result<u64> {
    let snapshot = engine.snapshot()?;
    let whole = estimate(engine, &*snapshot, span)?;
    if whole.is_exact {
        return Ok(whole.bytes);
    }
    let parts = split_key::divide(engine, &*snapshot, span, PARTS)?;
    parts.iter().map(|part| Ok(estimate(engine, &*snapshot, part)?.bytes)).sum()
}

struct Estimate {
    bytes: u64,
    is_exact: bool,
}

/// The size of a span, from one sample at its beginning.
fn estimate(engine: &dyn Engine, snapshot: &dyn Snapshot, span: &Span) -> Result<Estimate> {
    let (start, end) = keys::mvcc_span(span);
    let options = CursorOptions { bypass_cache: true, ..CursorOptions::within(start.clone(), end.clone()) };
    let mut cursor = snapshot.cursor(Space::Mvcc, options)?;
    cursor.seek_to_first()?;
    let (mut read, mut sample_bytes) = (0, SAMPLE_BYTES);
    loop {
        while read < sample_bytes && cursor.valid() {
            read += (cursor.key().len() + cursor.value().len()) as u64;
            cursor.next()?;
        }
        if !cursor.valid() {
            return Ok(Estimate { bytes: read, is_exact: true });
        }
        let at = cursor.key();
        let rest_in_files = engine.approximate_size(Space::Mvcc, at, &end)?;
        let read_from_files = read.saturating_sub(engine.unflushed_size(Space::Mvcc, &start, at)?);
        if rest_in_files > 0 && read_from_files < SAMPLE_BYTES / 2 {
            // Rows in memory say nothing about the files.
            sample_bytes = read * 2;
            continue;
        }
        let factor = match engine.approximate_size(Space::Mvcc, &start, at)? {
            0 => 1.0,
            compressed => read_from_files as f64 / compressed as f64,
        };
        let rest = (rest_in_files as f64 * factor) as u64 + engine.unflushed_size(Space::Mvcc, at, &end)?;
        return Ok(Estimate { bytes: read + rest, is_exact: rest_in_files == 0 });
    }
}
