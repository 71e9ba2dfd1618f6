//! The versions of a loaded block: what its keys have before, and how they enter an engine.

use base::Span;
use proto::wire::Durable as _;
use proto::{Chunk, Intent, Load};

use super::bulk::{advance, set_intent_key};
use super::version::{VersionMeta, decode_version, header};
use crate::batch::WriteBatch;
use crate::engine::{Cursor, CursorOptions, Engine, Snapshot, Space};
use crate::error::{Error, Result};
use crate::keys::{Suffix, mvcc_span, put_user_key, split_mvcc, user_key_prefix, version_suffix};
use crate::sorted::{Sorted, SortedWriter};

/// Adds the versions of a load to an engine, all at once. It reads nothing, so a repetition changes nothing (IN4).
pub fn ingest(engine: &dyn Engine, load: &Load) -> Result<()> {
    let span = &load.block.span;
    match versions(load, engine.sorted_writer()).and_then(|sorted| engine.ingest_ahead(&sorted, span)) {
        // The load is committed. A batch may use the reserve of the disk, and files may not.
        Err(Error::DiskFull) => engine.ingest_ahead(&versions(load, Box::new(WriteBatch::new()))?, span),
        ingested => ingested,
    }
}

/// Gives the versions of a load to a writer.
pub fn versions(load: &Load, mut writer: Box<dyn SortedWriter>) -> Result<Sorted> {
    let suffix = version_suffix(load.commit_ts);
    let mut entry = Vec::new();
    let mut version = header(load.id, false).to_vec();
    let header_len = version.len();
    for chunk in &load.block.chunks {
        let chunk = Chunk::decode(chunk)?;
        for (key, value) in chunk.entries() {
            entry.clear();
            put_user_key(&mut entry, key);
            entry.extend_from_slice(&suffix);
            version.truncate(header_len);
            version.extend_from_slice(value);
            writer.put(&entry, &version)?;
        }
    }
    writer.finish()
}

/// Finds the newest entries of ascending keys with one cursor. An empty span costs one seek.
pub struct NewestEntries {
    cursor: Box<dyn Cursor>,
    target: Vec<u8>,
}

/// The newest entry of a key.
pub enum NewestEntry<'a> {
    /// An intent, decided or not.
    Intent(Intent),
    /// A version with its value; `None` for a tombstone.
    Version(VersionMeta, Option<&'a [u8]>),
}

impl NewestEntries {
    /// For keys in this span.
    pub fn new(snapshot: &dyn Snapshot, span: &Span) -> Result<NewestEntries> {
        let (lower, upper) = mvcc_span(span);
        let options = CursorOptions { bypass_cache: true, ..CursorOptions::within(lower, upper) };
        let mut cursor = snapshot.cursor(Space::Mvcc, options)?;
        cursor.seek_to_first()?;
        Ok(NewestEntries { cursor, target: Vec::new() })
    }

    /// The newest entry of a key that lies above those of all earlier calls.
    pub fn find(&mut self, key: &[u8]) -> Result<Option<NewestEntry<'_>>> {
        if !self.cursor.valid() {
            return Ok(None);
        }
        set_intent_key(&mut self.target, key);
        advance(&mut *self.cursor, &self.target)?;
        if !self.cursor.valid() || user_key_prefix(self.cursor.key()) != user_key_prefix(&self.target) {
            return Ok(None);
        }
        Ok(Some(match split_mvcc(self.cursor.key())?.1 {
            Suffix::Intent => NewestEntry::Intent(Intent::decode(self.cursor.value())?),
            Suffix::Version(ts) => {
                let (txn, value) = decode_version(self.cursor.value())?;
                NewestEntry::Version(VersionMeta { ts, txn }, value)
            }
        }))
    }
}
