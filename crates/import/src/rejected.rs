//! [`Rejected`]: the file for rows that could not be loaded. It can be corrected and imported again.

use std::fs::File;
use std::io::{self, Seek as _, SeekFrom, Write as _};
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result, bail};
use tokio_postgres::Client;

use crate::journal::Journal;

/// The file that receives the rows that could not be loaded.
pub struct Rejected(File);

impl Rejected {
    /// Opens the file. It must be empty, unless the journal says that this import has written it.
    ///
    /// # Errors
    /// If the file cannot be written, or if the import would overwrite other content.
    pub async fn open(path: &Path, journal: &mut Journal, client: &Client) -> Result<Rejected> {
        let context = || format!("cannot write {}", path.display());
        let file =
            File::options().create(true).truncate(false).write(true).open(path).with_context(context)?;
        let absolute = path.canonicalize().with_context(context)?.display().to_string();
        let (length, committed) =
            (file.metadata().with_context(context)?.len(), journal.position.rejected_bytes);
        if length == 0 {
            journal.set_rejected_file(client, absolute).await?;
        } else if journal.rejected_file == Some(absolute) && length >= committed {
            // The transaction of the rest was not committed.
            file.set_len(committed).with_context(context)?;
        } else {
            bail!("{} exists already; rename or delete it", path.display());
        }
        Ok(Rejected(file))
    }

    /// Writes a row after the first `length` bytes, and removes what was there: rows whose transaction was not committed.
    /// Returns the new length.
    ///
    /// # Errors
    /// If the file cannot be written.
    pub fn add(&mut self, length: u64, header: &[u8], row: &[u8]) -> io::Result<u64> {
        let mut text = Vec::new();
        if length == 0 && !header.is_empty() {
            text.extend_from_slice(header);
            text.push(b'\n');
        }
        text.extend_from_slice(row);
        text.push(b'\n');
        self.0.set_len(length)?;
        self.0.seek(SeekFrom::Start(length))?;
        self.0.write_all(&text)?;
        Ok(length + text.len() as u64)
    }
}

/// The file for the bad rows of the input at this place, from 0: `bad.csv`, `bad-2.csv`. Inputs differ in their headers
/// and formats, so they cannot share one.
pub fn numbered(path: &Path, at: usize) -> PathBuf {
    if at == 0 {
        return path.to_owned();
    }
    let mut name = path.file_stem().unwrap_or_default().to_owned();
    name.push(format!("-{}", at + 1));
    path.with_file_name(name).with_added_extension(path.extension().unwrap_or_default())
}
