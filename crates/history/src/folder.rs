//! [`Folder`]: the files of a history. All methods block, and one thread at a time calls them.

use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Weak;

use base::metrics::{Counter, Gauge, Registry};
use parking_lot::Mutex;
use security::sealing::Secret;

use crate::block::{self, Decoder, Period, RAW_BYTES_MAX};
use crate::buffer::{Buffers, Entry};
use crate::record::Kind;
use crate::ring::{self, COPY, KINDS, Ring};
use crate::selection::Selection;

/// An empty file that a clean stop leaves, and that the next start deletes.
const STOPPED: &str = "stopped";

/// Where and how a history is stored.
#[derive(Clone, Debug)]
pub struct Config {
    /// Its folder, which is created at the first write.
    pub folder: PathBuf,
    /// The limit of all its files together.
    pub bytes_max: u64,
    /// None without encryption. Otherwise the key that all files get, and then those that they may still have.
    pub keys: Vec<Secret>,
}

/// How the previous run of a node has ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LastStop {
    /// It has closed its history.
    Clean,
    /// It was killed, or has failed.
    Unclean,
    /// It has left no history, or that cannot be read now.
    Unknown,
}

pub(crate) struct Folder {
    config: Config,
    has_room: Box<dyn Fn() -> bool + Send + Sync>,
    /// Empty until the folder was listed.
    rings: Vec<Ring>,
    last_stop: LastStop,
    /// The last flush has failed, and that was logged.
    is_failing: bool,
    bytes: Gauge,
    skipped: Counter,
    write_errors: Counter,
}

impl Folder {
    /// It does not touch the disk.
    pub fn new(config: Config, has_room: Box<dyn Fn() -> bool + Send + Sync>, metrics: &Registry) -> Folder {
        let counter = |name, help| metrics.counter(name, &[], help);
        Folder {
            config,
            has_room,
            rings: Vec::new(),
            last_stop: LastStop::Unknown,
            is_failing: false,
            bytes: metrics.gauge("history_disk_bytes", &[], "The size of the files of the history."),
            skipped: counter(
                "history_skipped_blocks_total",
                "Damaged blocks that reads of the history have met.",
            ),
            write_errors: counter("history_write_errors_total", "Failed attempts to write the history."),
        }
    }

    pub fn last_stop(&mut self) -> LastStop {
        self.open().map_or(LastStop::Unknown, |()| self.last_stop)
    }

    /// Moves records from the buffers to the rings, as long as the disk has room.
    pub fn flush(&mut self, buffers: &Buffers) {
        let mut result = self.open();
        for ring in &mut self.rings {
            let flushed = flush_ring(ring, buffers, &self.config, &*self.has_room);
            result = result.and(flushed);
        }
        self.bytes.set(self.rings.iter().map(Ring::bytes).sum::<u64>() as i64);
        if let Err(error) = &result {
            self.write_errors.inc();
            if !self.is_failing {
                let folder = self.config.folder.display();
                tracing::warn!(%error, %folder, "cannot write the history; its newest records stay in memory");
            }
        }
        self.is_failing = result.is_err();
    }

    /// Leaves the mark of a clean stop. It has no content, so it needs no room.
    pub fn mark_stopped(&self) {
        if let Err(error) = File::create(self.config.folder.join(STOPPED)) {
            tracing::debug!(%error, "cannot note the clean stop in the history");
        }
    }

    /// Offers the records of a kind to a selection, until that is dropped.
    pub fn read(&mut self, kind: Kind, selection: &Weak<Mutex<Selection>>) -> io::Result<()> {
        self.open()?;
        let wants = |period: Period| selection.upgrade().is_some_and(|it| it.lock().wants(period));
        let mut decoder = Decoder::new(&self.config.keys)?;
        for segment in self.rings[kind as usize].segments.iter_mut().rev() {
            if !wants(segment.period) {
                continue;
            }
            let content = match segment.read() {
                Ok(content) => content,
                Err(error) => {
                    self.skipped.add(u64::from(error.kind() != io::ErrorKind::NotFound));
                    continue;
                }
            };
            let (blocks, damaged) = block::split(&content);
            self.skipped.add(damaged);
            segment.period = blocks.iter().map(|block| block.period).fold(Period::EMPTY, Period::union);
            for block in blocks.iter().rev().filter(|block| wants(block.period)) {
                let Some(records) = decoder.records(block) else {
                    self.skipped.inc();
                    continue;
                };
                let Some(selection) = selection.upgrade() else { return Ok(()) };
                let mut selection = selection.lock();
                for (record, bytes) in records.into_iter().rev() {
                    selection.offer(record, bytes);
                }
            }
        }
        Ok(())
    }

    /// Finds the segments, unless that was done.
    fn open(&mut self) -> io::Result<()> {
        if !self.rings.is_empty() {
            return Ok(());
        }
        let Config { folder, bytes_max, .. } = &self.config;
        let files = list(folder)?;
        if files.iter().any(|(name, _)| name == STOPPED) {
            self.last_stop = LastStop::Clean;
        } else if !files.is_empty() {
            self.last_stop = LastStop::Unclean;
        }
        for (name, _) in files.iter().filter(|(name, _)| name == STOPPED || name == COPY) {
            ring::remove(&folder.join(name))?;
        }
        self.rings = KINDS.into_iter().map(|kind| Ring::new(kind, folder, *bytes_max, &files)).collect();
        Ok(())
    }
}

/// The names and sizes of the regular files.
fn list(folder: &Path) -> io::Result<Vec<(String, u64)>> {
    let entries = match fs::read_dir(folder) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Vec::new()),
        entries => entries?,
    };
    let mut files = Vec::new();
    for entry in entries {
        let entry = entry?;
        if let (Ok(name), Ok(about)) = (entry.file_name().into_string(), entry.metadata())
            && about.is_file()
        {
            files.push((name, about.len()));
        }
    }
    Ok(files)
}

fn flush_ring(
    ring: &mut Ring,
    buffers: &Buffers,
    config: &Config,
    has_room: &dyn Fn() -> bool,
) -> io::Result<()> {
    // An earlier run may have had a higher limit.
    ring.make_room(0)?;
    if !ring.change_key(&config.keys, has_room)? {
        return Ok(());
    }
    let entries = buffers.entries(ring.kind);
    let raw_bytes = (ring.segment_bytes() as usize).min(RAW_BYTES_MAX / 4);
    let mut rest = &entries[..];
    while !rest.is_empty() && has_room() {
        let (taken, later) = rest.split_at(count_within(rest, raw_bytes));
        let period = taken.iter().map(|entry| Period::at(entry.at)).fold(Period::EMPTY, Period::union);
        let encoded: Vec<&[u8]> = taken.iter().map(|entry| &entry.encoded[..]).collect();
        let block = block::encode(period, block::compress(&encoded.concat())?, config.keys.first());
        // No segment may be larger than the smallest share, or than the space for its copy.
        if block.len() as u64 <= config.bytes_max / 16 {
            ring.append(period, &block)?;
        } else {
            buffers.dropped.add(taken.len() as u64);
        }
        buffers.remove_through(ring.kind, taken[taken.len() - 1].number);
        rest = later;
    }
    Ok(())
}

/// How many of the first entries fit into so many bytes; at least one.
fn count_within(entries: &[Entry], bytes_max: usize) -> usize {
    let mut bytes = 0;
    let fitting = entries.iter().take_while(|entry| {
        bytes += entry.encoded.len();
        bytes <= bytes_max
    });
    fitting.count().max(1)
}
