//! [`Ring`]: the segment files of one kind of records. When they reach their share, the oldest one is deleted.
//!
//! A segment is named `KIND-NUMBER`, and is a sequence of [blocks](crate::block). The numbers give the order, so no
//! clock decides what is deleted.

use std::collections::VecDeque;
use std::fs::{self, File, OpenOptions};
use std::io::{self, Read as _, Write as _};
use std::path::{Path, PathBuf};

use security::sealing::Secret;

use crate::block::{self, Block, HEADER_BYTES, Period};
use crate::record::Kind;

/// In the order of their numbers.
pub(crate) const KINDS: [Kind; 5] =
    [Kind::Metrics, Kind::Statement, Kind::Session, Kind::Execution, Kind::Event];
/// The copy of a segment that is getting a new key.
pub(crate) const COPY: &str = "copy";
/// A read holds one segment in memory.
const SEGMENT_BYTES_MAX: u64 = 1 << 20;

/// The share of a kind in the space. One sixteenth is left for the [`COPY`].
pub(crate) fn sixteenths(kind: Kind) -> u64 {
    match kind {
        Kind::Metrics | Kind::Execution => 2,
        Kind::Statement => 6,
        Kind::Session => 4,
        Kind::Event => 1,
    }
}

fn prefix(kind: Kind) -> &'static str {
    match kind {
        Kind::Metrics => "metrics-",
        Kind::Statement => "statements-",
        Kind::Session => "sessions-",
        Kind::Execution => "executions-",
        Kind::Event => "events-",
    }
}

/// All methods block.
pub(crate) struct Ring {
    pub kind: Kind,
    /// Oldest first.
    pub segments: VecDeque<Segment>,
    folder: PathBuf,
    bytes_max: u64,
    next_number: u64,
}

pub(crate) struct Segment {
    /// It contains the moments of all records. For a segment of an earlier run, the first read narrows it.
    pub period: Period,
    path: PathBuf,
    bytes: u64,
    /// It is known to have the present key, or none is needed.
    has_key: bool,
    /// It could not be opened, so nothing more is appended.
    is_closed: bool,
}

impl Ring {
    /// The ring among these files of the folder, which are given with their sizes.
    pub fn new(kind: Kind, folder: &Path, total_bytes_max: u64, files: &[(String, u64)]) -> Ring {
        let number = |name: &str| name.strip_prefix(prefix(kind))?.parse::<u64>().ok();
        let mut own: Vec<_> =
            files.iter().filter_map(|(name, bytes)| Some((number(name)?, name, *bytes))).collect();
        own.sort();
        let next_number = own.last().map_or(1, |(last, ..)| last.wrapping_add(1));
        let segments = own.into_iter().map(|(_, name, bytes)| Segment {
            period: Period::ALWAYS,
            path: folder.join(name),
            bytes,
            has_key: false,
            is_closed: false,
        });
        Ring {
            kind,
            segments: segments.collect(),
            folder: folder.to_owned(),
            bytes_max: total_bytes_max / 16 * sixteenths(kind),
            next_number,
        }
    }

    pub fn bytes(&self) -> u64 {
        self.segments.iter().map(|segment| segment.bytes).sum()
    }

    /// Only a segment with a single block is larger than this.
    pub fn segment_bytes(&self) -> u64 {
        (self.bytes_max / 8).min(SEGMENT_BYTES_MAX)
    }

    /// Deletes the oldest segments until so many more bytes fit.
    pub fn make_room(&mut self, bytes: u64) -> io::Result<()> {
        let mut needed = self.bytes() + bytes;
        while needed > self.bytes_max
            && let Some(oldest) = self.segments.front()
        {
            remove(&oldest.path)?;
            needed -= oldest.bytes;
            self.segments.pop_front();
        }
        Ok(())
    }

    pub fn append(&mut self, period: Period, block: &[u8]) -> io::Result<()> {
        let (bytes, segment_bytes) = (block.len() as u64, self.segment_bytes());
        self.make_room(bytes)?;
        fs::create_dir_all(&self.folder)?;
        let open = |path: &Path| OpenOptions::new().append(true).create(true).open(path);
        if let Some(last) = self.segments.back_mut()
            && !last.is_closed
            && last.bytes + bytes <= segment_bytes
        {
            let opened = open(&last.path);
            last.is_closed = opened.is_err();
            return last.write(opened?, period, block);
        }
        let path = self.folder.join(format!("{}{:08}", prefix(self.kind), self.next_number));
        self.next_number = self.next_number.wrapping_add(1);
        let file = open(&path)?;
        let mut new = Segment { period: Period::EMPTY, path, bytes: 0, has_key: true, is_closed: false };
        let written = new.write(file, period, block);
        self.segments.push_back(new);
        written
    }

    /// Gives all segments the first of the keys. Returns `false` if the disk has no room for that. Nothing may be
    /// appended until it has succeeded, so that the first block of a segment tells the key of all.
    pub fn change_key(&mut self, keys: &[Secret], has_room: &dyn Fn() -> bool) -> io::Result<bool> {
        if keys.is_empty() {
            return Ok(true);
        }
        for segment in self.segments.iter_mut().filter(|segment| !segment.has_key) {
            if !segment.begins_with(&keys[..1]) {
                if !has_room() {
                    return Ok(false);
                }
                segment.rewrite(keys, &self.folder.join(COPY))?;
            }
            segment.has_key = true;
        }
        Ok(true)
    }
}

impl Segment {
    pub fn read(&self) -> io::Result<Vec<u8>> {
        self.read_start(SEGMENT_BYTES_MAX)
    }

    fn read_start(&self, bytes_max: u64) -> io::Result<Vec<u8>> {
        let mut content = Vec::with_capacity(self.bytes.min(bytes_max) as usize);
        File::open(&self.path)?.take(bytes_max).read_to_end(&mut content)?;
        Ok(content)
    }

    fn write(&mut self, mut file: File, period: Period, block: &[u8]) -> io::Result<()> {
        let written = file.write_all(block);
        self.period = self.period.union(period);
        // A write that fails may have added a part of the block.
        self.bytes = file.metadata().map_or(self.bytes + block.len() as u64, |about| about.len());
        written
    }

    /// Whether one of these keys opens the first block.
    fn begins_with(&self, keys: &[Secret]) -> bool {
        let open = || {
            let size = block::stored_size(&self.read_start(HEADER_BYTES as u64).ok()?)?;
            let start = self.read_start(size as u64).ok()?;
            Block::parse(&start)?.0.open(keys)
        };
        open().is_some()
    }

    /// Seals the blocks with the first key. Those that no key opens are left out.
    fn rewrite(&mut self, keys: &[Secret], copy: &Path) -> io::Result<()> {
        let (old, mut new) = (self.read().unwrap_or_default(), Vec::<u8>::new());
        for block in block::split(&old).0 {
            if let Some(body) = block.open(keys) {
                new.extend(block::encode(block.period, body, keys.first()));
            }
        }
        if new.is_empty() {
            remove(&self.path)?;
        } else {
            let mut file = File::create(copy)?;
            file.write_all(&new)?;
            file.sync_all()?;
            fs::rename(copy, &self.path)?;
        }
        self.bytes = new.len() as u64;
        Ok(())
    }
}

/// Deletes a file, unless it is gone already.
pub(crate) fn remove(path: &Path) -> io::Result<()> {
    match fs::remove_file(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        removed => removed,
    }
}
