//! Writes the files of a bundle as a tar.gz. It never replaces a file, and removes an archive that it cannot finish.

use std::fs::OpenOptions;
use std::io::{self, IsTerminal as _, Write};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::Path;

use anyhow::{Context as _, Result, ensure};
use flate2::Compression;
use flate2::write::GzEncoder;

/// Fails if the archive cannot be created, before the operator has waited for the nodes.
pub fn check(path: &Path) -> Result<()> {
    if is_standard_output(path) {
        ensure!(!io::stdout().is_terminal(), "standard output is a terminal; redirect it, or name a file");
        return Ok(());
    }
    ensure!(path.symlink_metadata().is_err(), "{} exists already; choose another name", name(path));
    let folder = path.parent().filter(|folder| !folder.as_os_str().is_empty()).unwrap_or(Path::new("."));
    // This file has no name, so an interrupted command leaves nothing. Only the kind of its error is of use.
    let created = tempfile::tempfile_in(folder).map(drop).map_err(|error| match error.kind() {
        io::ErrorKind::NotFound => io::Error::other("its directory does not exist"),
        kind => io::Error::from(kind),
    });
    created.with_context(|| format!("cannot write {}", name(path)))
}

/// Writes these names and contents below the folder `bundle`.
pub fn write(path: &Path, files: &[(String, &str)], unix_seconds: u64) -> Result<()> {
    let written = if is_standard_output(path) {
        pack(&mut io::stdout().lock(), files, unix_seconds)
    } else {
        OpenOptions::new().write(true).create_new(true).mode(0o600).open(path).and_then(|mut file| {
            let packed = pack(&mut file, files, unix_seconds).and_then(|()| file.sync_all());
            packed.inspect_err(|_| drop(std::fs::remove_file(path)))
        })
    };
    written.with_context(|| format!("cannot write {}", name(path)))
}

/// The archive in a message.
pub fn name(path: &Path) -> String {
    if is_standard_output(path) { "the bundle".to_owned() } else { path.display().to_string() }
}

fn is_standard_output(path: &Path) -> bool {
    path.as_os_str() == "-"
}

fn pack(out: &mut dyn Write, files: &[(String, &str)], unix_seconds: u64) -> io::Result<()> {
    let mut archive = tar::Builder::new(GzEncoder::new(out, Compression::default()));
    for (name, text) in files {
        let mut header = tar::Header::new_ustar();
        header.set_entry_type(tar::EntryType::Regular);
        header.set_size(text.len() as u64);
        header.set_mode(0o644);
        header.set_uid(0);
        header.set_gid(0);
        header.set_mtime(unix_seconds);
        archive.append_data(&mut header, format!("bundle/{name}"), text.as_bytes())?;
    }
    archive.into_inner()?.finish()?.flush()
}
