//! The record of indexes that are being filled. Since cluster version 9.

use base::{Key, Span};
use datum::Result;

use super::VERSION;
use super::reader::Reader;
use super::writer::Writer;
use crate::backup::Unpublished;
use crate::corrupt;

/// Encodes the record.
pub fn encode_unpublished(record: &Unpublished) -> Vec<u8> {
    let mut w = Writer::new(VERSION);
    w.list(&record.databases, |w, id| w.id(*id));
    w.list(&record.tables, |w, id| w.id(*id));
    w.list(&record.indexes, |w, span| {
        w.bytes(span.start.as_bytes());
        w.bytes(span.end.as_bytes());
    });
    w.done()
}

/// The inverse of [`encode_unpublished`].
///
/// # Errors
/// XX001 if the bytes are not such a record.
pub fn decode_unpublished(bytes: &[u8]) -> Result<Unpublished> {
    let mut r = Reader::new(bytes);
    if r.byte()? != VERSION {
        return Err(corrupt("a record of unpublished indexes has an unknown format"));
    }
    let databases = r.list(Reader::id)?;
    let tables = r.list(Reader::id)?;
    let indexes = r.list(|r| {
        let start = Key::from(r.bytes()?);
        Ok(Span::new(start, Key::from(r.bytes()?)))
    })?;
    r.end("a record of unpublished indexes")?;
    Ok(Unpublished { databases, tables, indexes })
}
