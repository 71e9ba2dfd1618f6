//! How many bytes a span has before compression. That size does not change when the engine flushes or compacts.

use base::Span;

use crate::engine::{CursorOptions, Engine, Space};
use crate::error::Result;
use crate::keys;

/// So much of a span is read. It must be many blocks of a file, because the engine knows sizes by the block.
const SAMPLE_BYTES: u64 = 512 << 10;

/// The size of all versions and intents of a span, with their keys.
///
/// A small span is read, so its size is exact. Of a larger one only the beginning is read. That shows how well the files
/// compress its rows, and the size of the rest in the files is scaled by the same factor.
///
/// # Errors
/// If the engine cannot be read.
pub fn uncompressed(engine: &dyn Engine, span: &Span) -> Result<u64> {
    let (start, end) = keys::mvcc_span(span);
    let options = CursorOptions { bypass_cache: true, ..CursorOptions::within(start.clone(), end.clone()) };
    let mut cursor = engine.snapshot()?.cursor(Space::Mvcc, options)?;
    cursor.seek_to_first()?;
    let (mut read, mut sample_bytes) = (0, SAMPLE_BYTES);
    loop {
        while read < sample_bytes && cursor.valid() {
            read += (cursor.key().len() + cursor.value().len()) as u64;
            cursor.next()?;
        }
        if !cursor.valid() {
            return Ok(read);
        }
        let at = cursor.key();
        let rest_in_files = engine.approximate_size(Space::Mvcc, at, &end)?;
        let read_from_files = read.saturating_sub(engine.unflushed_size(Space::Mvcc, &start, at)?);
        if rest_in_files > 0 && read_from_files < SAMPLE_BYTES / 2 {
            // Rows in memory say nothing about the compression.
            sample_bytes = read * 2;
            continue;
        }
        let factor = match engine.approximate_size(Space::Mvcc, &start, at)? {
            0 => 1.0,
            compressed => read_from_files as f64 / compressed as f64,
        };
        let rest = (rest_in_files as f64 * factor) as u64;
        return Ok(read + rest + engine.unflushed_size(Space::Mvcc, at, &end)?);
    }
}
