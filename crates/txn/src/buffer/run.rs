//! [`Run`]: a part of a write buffer in a temporary file, sorted by key. It is a list of [`Segment`]s.
//!
//! All runs of a buffer share one file. A file is unlinked as soon as it is open, so it disappears with its buffer, even
//! after `kill -9`. If a crash happens between the two calls, the file is removed when the directory is opened the next
//! time.

use std::fs;
use std::io;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use base::memory::{Account, Reservation};
use base::{Key, Span};
use bytes::Bytes;
use parking_lot::Mutex;
use smallvec::SmallVec;

use super::Version;
use super::segment::{self, Block, Segment, SegmentWriter};
use crate::TempFile;
use crate::TempRoom;
use crate::error::Error;

const SUFFIX: &str = ".spill";

/// The versions of a key, newest first. There is nearly always one.
pub(crate) type Versions = SmallVec<Version, 1>;

/// The directory for temporary files of one process.
#[derive(Debug)]
pub struct SpillDir {
    path: PathBuf,
    room: TempRoom,
    next: AtomicU64,
}

impl SpillDir {
    /// Creates the directory if necessary, and removes files that an earlier process has left.
    ///
    /// # Errors
    /// If it cannot be created, listed or emptied.
    pub fn open(path: &Path, room: TempRoom) -> Result<Arc<SpillDir>, Error> {
        let opened = || -> io::Result<()> {
            fs::create_dir_all(path)?;
            for entry in fs::read_dir(path)? {
                let file = entry?.path();
                if file.to_string_lossy().ends_with(SUFFIX) {
                    fs::remove_file(file)?;
                }
            }
            Ok(())
        };
        opened().map_err(io_error)?;
        Ok(Arc::new(SpillDir { path: path.to_path_buf(), room, next: AtomicU64::new(0) }))
    }

    /// Whether the disk has space for more.
    pub(crate) fn has_room(&self) -> bool {
        self.room.is_there()
    }

    pub(crate) fn create(&self) -> io::Result<TempFile> {
        let number = self.next.fetch_add(1, Ordering::Relaxed);
        self.room.create(&self.path.join(format!("{number}{SUFFIX}")))
    }
}

pub(crate) fn io_error(error: io::Error) -> Error {
    match error.kind() {
        io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded => Error::DiskFull,
        _ => Error::Io(error.to_string()),
    }
}

pub(crate) fn damaged() -> Error {
    Error::Io("a temporary file is damaged".into())
}

/// The file of a buffer's runs. It grows at its end.
pub(super) struct RunFile {
    file: TempFile,
    room: TempRoom,
    end: AtomicU64,
    /// The memory for the indexes and filters of its segments.
    cache: Account,
    /// Its size, if it belongs to a session.
    disk: Option<Mutex<Reservation>>,
}

impl RunFile {
    pub fn create(dir: &SpillDir, cache: Account) -> Result<Arc<RunFile>, Error> {
        let file = dir.create().map_err(io_error)?;
        let disk = cache.disk().map(|disk| Mutex::new(disk.reservation()));
        Ok(Arc::new(RunFile { file, room: dir.room.clone(), end: AtomicU64::new(0), cache, disk }))
    }

    pub fn size(&self) -> u64 {
        self.end.load(Ordering::Relaxed)
    }

    /// Returns the offset of the bytes, and may overwrite them.
    pub fn append(&self, bytes: &mut [u8]) -> Result<u64, Error> {
        if !self.room.is_there() {
            return Err(Error::DiskFull);
        }
        if let Some(disk) = &self.disk {
            disk.lock().grow(bytes.len() as u64)?;
        }
        let offset = self.end.fetch_add(bytes.len() as u64, Ordering::Relaxed);
        self.file.write_all_at(bytes, offset).map_err(io_error)?;
        Ok(offset)
    }

    pub fn read(&self, offset: u64, len: usize) -> Result<Vec<u8>, Error> {
        let mut bytes = vec![0; len];
        self.file.read_exact_at(&mut bytes, offset).map_err(io_error)?;
        Ok(bytes)
    }

    pub fn free(&self, bytes: Range<u64>) {
        if let Some(disk) = &self.disk {
            disk.lock().shrink(bytes.end - bytes.start);
        }
        self.file.punch_hole(bytes);
    }

    pub fn reserve_cache(&self, bytes: usize) -> Option<Reservation> {
        self.cache.reserve(bytes as u64).ok()
    }
}

/// A sorted run. Cheap to clone.
#[derive(Clone)]
pub(super) struct Run {
    pub segments: Arc<[Arc<Segment>]>,
    /// How many merges its keys have passed.
    pub level: usize,
    /// The sum of [`Segment::memory_bytes`].
    pub memory_bytes: u64,
}

impl Run {
    pub fn overlaps(&self, span: &Span) -> bool {
        !self.segments_in(span).is_empty()
    }

    /// See [`Segment::get`].
    pub fn get(&self, key: &Key, hash: u64) -> Result<Option<Versions>, Error> {
        match self.segments.get(self.segments.partition_point(|segment| segment.last < *key)) {
            Some(segment) if segment.first <= *key => segment.get(key, hash),
            _ => Ok(None),
        }
    }

    pub fn cursor(&self, span: &Span, reverse: bool) -> RunCursor {
        let segments = self.segments_in(span);
        RunCursor {
            run: self.clone(),
            span: span.clone(),
            reverse,
            segments,
            open: None,
            entries: Vec::new(),
        }
    }

    /// A cursor over all keys, including those above [`Key::MAX`].
    pub fn whole(&self) -> RunCursor {
        let end = self.segments.last().map_or(Key::MIN, |segment| segment.last.next());
        self.cursor(&Span::new(Key::MIN, end), false)
    }

    fn segments_in(&self, span: &Span) -> Range<usize> {
        let low = self.segments.partition_point(|segment| segment.last < span.start);
        low..self.segments.partition_point(|segment| segment.first < span.end)
    }
}

/// Walks a run's entries within a span.
pub(super) struct RunCursor {
    run: Run,
    span: Span,
    reverse: bool,
    /// The positions of the segments that were not begun.
    segments: Range<usize>,
    open: Option<OpenSegment>,
    /// Entries of the current block, the next one last.
    entries: Vec<(Key, Versions)>,
}

struct OpenSegment {
    segment: Arc<Segment>,
    blocks: Arc<[Block]>,
    unread: Range<usize>,
}

impl RunCursor {
    pub fn next(&mut self) -> Result<Option<(Key, Versions)>, Error> {
        let span = &self.span;
        while self.entries.is_empty() {
            if let Some(open) = &mut self.open
                && let Some(block) = advance(&mut open.unread, self.reverse)
            {
                self.entries = open.segment.read(&open.blocks[block])?;
                if !self.reverse {
                    self.entries.reverse();
                }
                let is_within = |(key, _): &(Key, Versions)| span.contains(key.as_bytes());
                if !self.entries.first().into_iter().chain(self.entries.last()).all(is_within) {
                    self.entries.retain(is_within);
                }
                continue;
            }
            let Some(position) = advance(&mut self.segments, self.reverse) else { break };
            let segment = self.run.segments[position].clone();
            let blocks = segment.blocks(span.start > segment.first)?;
            let low = blocks.partition_point(|block| block.first <= span.start).saturating_sub(1);
            let unread = low..blocks.partition_point(|block| block.first < span.end);
            self.open = Some(OpenSegment { segment, blocks, unread });
        }
        Ok(self.entries.pop())
    }

    /// For a cursor from [`Run::whole`]: its next key. This reads nothing.
    pub fn peek(&self) -> Option<&Key> {
        self.peek_in_segment().or_else(|| Some(&self.next_segment()?.first))
    }

    /// For the same: the segment that begins with its next key.
    pub fn next_segment(&self) -> Option<&Arc<Segment>> {
        self.run.segments.get(self.segments.start).filter(|_| self.peek_in_segment().is_none())
    }

    /// Passes over [`RunCursor::next_segment`].
    pub fn skip_segment(&mut self) {
        self.segments.start += 1;
    }

    fn peek_in_segment(&self) -> Option<&Key> {
        if let Some((key, _)) = self.entries.last() {
            return Some(key);
        }
        let open = self.open.as_ref()?;
        Some(&open.blocks.get(open.unread.start)?.first)
    }
}

fn advance(positions: &mut Range<usize>, reverse: bool) -> Option<usize> {
    if reverse { positions.next_back() } else { positions.next() }
}

/// Writes a run, in key order. After an error it must be dropped.
pub(super) struct RunWriter {
    file: Arc<RunFile>,
    segments: Vec<Arc<Segment>>,
    next: SegmentWriter,
}

impl RunWriter {
    pub fn new(file: &Arc<RunFile>) -> RunWriter {
        RunWriter { file: file.clone(), segments: Vec::new(), next: SegmentWriter::default() }
    }

    /// Returns the size of the entry.
    pub fn push(&mut self, key: &Key, versions: &[&Version]) -> Result<usize, Error> {
        let bytes = self.next.push(key.as_bytes(), versions);
        if self.next.is_full() {
            self.end_segment()?;
        }
        Ok(bytes)
    }

    /// Shares a segment of another run, without copying it.
    pub fn push_segment(&mut self, segment: Arc<Segment>) -> Result<(), Error> {
        self.end_segment()?;
        self.segments.push(segment);
        Ok(())
    }

    /// The run; `None` if nothing was pushed.
    pub fn finish(mut self, level: usize) -> Result<Option<Run>, Error> {
        self.end_segment()?;
        if self.segments.is_empty() {
            return Ok(None);
        }
        let memory_bytes = self.segments.iter().map(|segment| segment.memory_bytes()).sum();
        Ok(Some(Run { segments: self.segments.into(), level, memory_bytes }))
    }

    fn end_segment(&mut self) -> Result<(), Error> {
        self.segments.extend(self.next.finish(&self.file)?.map(Arc::new));
        Ok(())
    }
}

/// The number of entries in a block without its checksum. Only for tests.
#[doc(hidden)]
pub fn entries_of(body: Bytes) -> Option<usize> {
    segment::entries(&body).map(|entries| entries.len())
}
