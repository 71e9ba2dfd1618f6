//! [`LogFile`]: the file that receives the log of one node of the demo.

use std::fs::File;
use std::io::{Read as _, Seek as _, SeekFrom};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::Path;

use anyhow::{Context, Result};

/// How much of a log is shown when its node has failed. The reason is in the last lines.
const SHOWN_LINES: usize = 10;
const READ_BYTES_MAX: u64 = 64 << 10;

/// The log of one run of a node. Later runs append to the same file.
pub struct LogFile {
    file: File,
    /// The offset at which this run begins.
    start: u64,
}

impl LogFile {
    /// Opens or creates the file, and its directory.
    pub fn open(path: &Path) -> Result<LogFile> {
        let open = || {
            path.parent().map_or(Ok(()), std::fs::create_dir_all)?;
            File::options().create(true).append(true).read(true).mode(0o600).open(path)
        };
        let file = open().with_context(|| format!("cannot open {}", path.display()))?;
        Ok(LogFile { start: file.metadata()?.len(), file })
    }

    /// A handle for the standard error of the node.
    pub fn writer(&self) -> Result<File> {
        Ok(self.file.try_clone()?)
    }

    /// Prints the last lines of this run to standard error. The demo may delete the file before anybody can read it.
    pub fn show_end(&mut self) -> Result<()> {
        let end = self.file.metadata()?.len();
        self.file.seek(SeekFrom::Start(self.start.max(end.saturating_sub(READ_BYTES_MAX))))?;
        let mut bytes = Vec::new();
        self.file.read_to_end(&mut bytes)?;
        let text = String::from_utf8_lossy(&bytes);
        for line in text.lines().skip(text.lines().count().saturating_sub(SHOWN_LINES)) {
            base::errln!("{line}");
        }
        Ok(())
    }
}
