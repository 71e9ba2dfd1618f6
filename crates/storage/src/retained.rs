//! Lets [`Sorted`] entries survive a crash, so that the next start can ingest them again.
//!
//! [`retain`] returns a *receipt*, which the caller stores durably. Files get a second name, which the engine does not
//! delete when it is opened, and the receipt lists these names. Entries in memory are copied into the receipt.
//!
//! ```text
//!   0 · write batch
//!   1 · names of files, each followed by a line feed
//! ```

use std::path::{Path, PathBuf};
use std::{fs, io};

use crate::batch::WriteBatch;
use crate::engine::Engine;
use crate::error::{Error, Result};
use crate::sorted::{Sorted, SortedFile};

const BATCH: u8 = 0;
const FILES: u8 = 1;
const PREFIX: &str = "retained-";

/// Makes the entries survive a crash, and returns their receipt. It can be repeated.
pub fn retain(engine: &dyn Engine, sorted: &Sorted) -> Result<Vec<u8>> {
    let files = match sorted {
        Sorted::Batch(batch) => return Ok([&[BATCH][..], batch.as_bytes()].concat()),
        Sorted::Files(files) => files,
    };
    let directory = directory(engine)?;
    let mut receipt = vec![FILES];
    for file in files {
        let name = format!("{PREFIX}{}", file.path().file_name().unwrap_or_default().to_string_lossy());
        link(file.path(), &directory.join(&name))?;
        sync(file.path())?;
        receipt.extend_from_slice(name.as_bytes());
        receipt.push(b'\n');
    }
    // The directory itself may be new.
    directory.ancestors().take(2).try_for_each(sync)?;
    Ok(receipt)
}

/// The entries of a receipt. They stay retained, also if the engine ingests them.
pub fn recall(engine: &dyn Engine, receipt: &[u8]) -> Result<Sorted> {
    if let [BATCH, batch @ ..] = receipt {
        return Ok(Sorted::Batch(WriteBatch::from_bytes(batch)?));
    }
    let directory = directory(engine)?;
    let mut files = Vec::new();
    for name in names(receipt)? {
        // An ingestion removes the name that it is given.
        let file = SortedFile(directory.join(format!("link-{name}")));
        link(&directory.join(name), file.path())?;
        files.push(file);
    }
    Ok(Sorted::Files(files))
}

/// Deletes the files of a receipt. No durable copy of the receipt may be left.
pub fn release(engine: &dyn Engine, receipt: &[u8]) -> Result<()> {
    if receipt.first() == Some(&BATCH) {
        return Ok(());
    }
    let directory = directory(engine)?;
    names(receipt)?.try_for_each(|name| remove(&directory.join(name)))
}

/// Deletes all retained files. A start calls this before it retains any, when no receipt is left.
pub fn release_all(engine: &dyn Engine) -> Result<()> {
    let Some(directory) = engine.sorted_directory().filter(|directory| directory.exists()) else {
        return Ok(());
    };
    for entry in fs::read_dir(&directory).map_err(|e| failed(&directory, &e))? {
        let path = entry.map_err(|e| failed(&directory, &e))?.path();
        if is_retained(&path) {
            remove(&path)?;
        }
    }
    Ok(())
}

/// Whether an engine must keep this file when it is opened.
pub fn is_retained(path: &Path) -> bool {
    path.file_name().is_some_and(|name| name.to_string_lossy().starts_with(PREFIX))
}

fn names(receipt: &[u8]) -> Result<std::str::Lines<'_>> {
    let text = receipt.strip_prefix(&[FILES]).and_then(|text| std::str::from_utf8(text).ok());
    text.map(str::lines)
        .ok_or_else(|| Error::Corrupt("a list of retained files has an unknown format".into()))
}

fn directory(engine: &dyn Engine) -> Result<PathBuf> {
    engine.sorted_directory().ok_or_else(|| Error::Corrupt("this engine has no sorted files".into()))
}

/// Gives a file a second name, unless an earlier attempt has done so.
fn link(file: &Path, name: &Path) -> Result<()> {
    if name.exists() || fs::hard_link(file, name).is_ok() {
        return Ok(());
    }
    // Some file systems have no hard links.
    let copy = SortedFile(name.with_extension("copy"));
    fs::copy(file, copy.path()).map_err(|e| failed(file, &e))?;
    sync(copy.path())?;
    fs::rename(copy.path(), name).map_err(|e| failed(name, &e))
}

fn sync(path: &Path) -> Result<()> {
    fs::File::open(path).and_then(|file| file.sync_all()).map_err(|e| failed(path, &e))
}

fn remove(path: &Path) -> Result<()> {
    fs::remove_file(path).map_err(|e| failed(path, &e))
}

fn failed(path: &Path, error: &io::Error) -> Error {
    let text = format!("{}: {error}", path.display());
    match error.kind() {
        io::ErrorKind::StorageFull => Error::DiskFull,
        io::ErrorKind::NotFound => Error::Corrupt(text),
        _ => Error::Io(text),
    }
}
