//! [`SpillFile`]: a temporary file for what a statement cannot keep in memory.
//!
//! A file is unlinked as soon as it is created, and lives as long as its handle. So no file is left behind if the
//! process dies.

use std::path::PathBuf;
use std::sync::Arc;

use base::env::Env;
use base::memory::Reservation;
use datum::{Error, Result};
use parking_lot::Mutex;
use system_views::Counter;

use super::SessionShared;
use crate::basics::error::out_of_memory;
use crate::session::counters::SessionCounters;

/// Where a node keeps its temporary files.
pub struct TempFiles {
    pub(crate) env: Env,
    pub(crate) dir: PathBuf,
    pub(crate) room: txn::TempRoom,
}

/// A temporary file that grows at its end. It is created by the first write.
#[derive(Clone)]
pub struct SpillFile {
    /// The start of its name.
    kind: &'static str,
    file: Option<Arc<txn::TempFile>>,
    len: u64,
    /// Its size, in the account of its session.
    reserved: Option<Arc<Mutex<Reservation>>>,
}

impl SpillFile {
    pub fn new(kind: &'static str) -> SpillFile {
        SpillFile { kind, file: None, len: 0, reserved: None }
    }

    /// Its size in bytes.
    pub fn size(&self) -> u64 {
        self.len
    }

    pub async fn append(
        &mut self,
        mut bytes: Vec<u8>,
        files: &TempFiles,
        session: &SessionShared,
        counters: &SessionCounters,
    ) -> Result<()> {
        if bytes.is_empty() {
            return Ok(());
        }
        if !files.room.is_there() {
            return Err(io(std::io::ErrorKind::StorageFull.into()));
        }
        self.reserve(bytes.len() as u64, session)?;
        let file = match &self.file {
            Some(file) => file.clone(),
            None => self.file.insert(Arc::new(create(self.kind, files).await?)).clone(),
        };
        let (at, count) = (self.len, bytes.len() as u64);
        files.env.run_blocking(move || file.write_all_at(&mut bytes, at)).await.map_err(io)?;
        counters.add(Counter::TempFiles, u64::from(at == 0));
        counters.add(Counter::TempBytes, count);
        self.len += count;
        Ok(())
    }

    fn reserve(&mut self, bytes: u64, session: &SessionShared) -> Result<()> {
        let reserved = self.reserved.get_or_insert_with(|| Arc::new(Mutex::new(session.temp_file_room())));
        session.grow_temp_file(&mut reserved.lock(), bytes)
    }

    pub async fn read(&self, at: u64, count: usize, files: &TempFiles) -> Result<Vec<u8>> {
        self.read_blocks(vec![(at, count)], files).await
    }

    /// The bytes of several blocks, each given by its position and its length.
    pub async fn read_blocks(&self, blocks: Vec<(u64, usize)>, files: &TempFiles) -> Result<Vec<u8>> {
        let file = self.file.clone().ok_or_else(corrupt)?;
        let read = move || -> std::io::Result<Vec<u8>> {
            let (mut bytes, mut done) = (vec![0; blocks.iter().map(|(_, count)| count).sum()], 0);
            for (at, count) in blocks {
                file.read_exact_at(&mut bytes[done..done + count], at)?;
                done += count;
            }
            Ok(bytes)
        };
        files.env.run_blocking(read).await.map_err(io)
    }
}

impl SessionShared {
    /// An empty reservation for the size of a temporary file.
    pub fn temp_file_room(&self) -> Reservation {
        self.spill_files.reservation()
    }

    /// Adds bytes to such a reservation.
    ///
    /// # Errors
    /// 53400 above `temp_file_limit` or a `temp_disk_limit`.
    pub fn grow_temp_file(&self, room: &mut Reservation, bytes: u64) -> Result<()> {
        if let Some(kilobytes) = self.settings().temp_file_limit()
            && self.spill_files.used() + bytes > kilobytes * 1024
        {
            let message = format!("temporary file size exceeds temp_file_limit ({kilobytes}kB)");
            return Err(Error::new(datum::error::sqlstate::CONFIGURATION_LIMIT_EXCEEDED, message));
        }
        room.grow(bytes).map_err(out_of_memory)
    }
}

/// Creates a temporary file, and unlinks it.
async fn create(kind: &str, files: &TempFiles) -> Result<txn::TempFile> {
    let dir = files.dir.clone();
    let name = format!("{kind}-{:032x}", files.env.rng().next_u128());
    let room = files.room.clone();
    let create = move || std::fs::create_dir_all(&dir).and_then(|()| room.create(&dir.join(name)));
    files.env.run_blocking(create).await.map_err(io)
}

fn io(error: std::io::Error) -> Error {
    let code = match error.kind() {
        std::io::ErrorKind::StorageFull | std::io::ErrorKind::QuotaExceeded => {
            datum::error::sqlstate::DISK_FULL
        }
        std::io::ErrorKind::ResourceBusy => datum::error::sqlstate::INSUFFICIENT_RESOURCES,
        _ => datum::error::sqlstate::IO_ERROR,
    };
    Error::new(code, format!("temporary file: {error}"))
}

pub fn corrupt() -> Error {
    crate::basics::error::corrupt("a temporary file was changed")
}
