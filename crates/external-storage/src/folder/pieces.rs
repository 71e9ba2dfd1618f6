//! Reads and writes the files of a [`Folder`] in pieces, for callers at other nodes.
//!
//! The only state of an upload is its temporary file. Pieces may be lost, repeated or late, and the machine may restart
//! between two of them: the file gets its name only if it has the size and the checksum that the sender has computed.

use std::fs::{self, File, OpenOptions};
use std::io::{self, ErrorKind, Read as _, Seek as _, SeekFrom};
use std::ops::Range;
use std::os::unix::fs::{FileExt as _, MetadataExt as _};

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use super::{Folder, if_present, temporary_path};
use crate::{Error, check_name};

/// One attempt to write a file in pieces.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Upload {
    /// The name of the file.
    pub name: String,
    /// Random, and used for one content only.
    pub id: u128,
    /// The size of the whole file.
    pub bytes: u64,
    /// Its CRC-32C.
    pub checksum: u32,
}

impl Upload {
    /// The upload of this content. It reads all of it.
    pub fn of(name: String, id: u128, content: &[u8]) -> Upload {
        Upload { name, id, bytes: content.len() as u64, checksum: crc32c::crc32c(content) }
    }
}

/// A part of a file.
#[derive(Debug, Serialize, Deserialize)]
pub struct Piece {
    /// Pieces belong together only if this is the same.
    pub version: FileVersion,
    /// The content.
    pub bytes: Bytes,
}

/// Tells a file from the one that replaces it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FileVersion {
    /// The size of the file.
    pub bytes: u64,
    /// Its inode, and the seconds and nanoseconds of its last write. As bytes, so that the length of a message does not
    /// depend on them in the simulator.
    stamp: [[u8; 8]; 3],
}

impl Folder {
    /// As [`crate::Store::get`].
    ///
    /// # Errors
    /// If the file cannot be read.
    pub async fn read_piece(&self, name: &str, range: Option<Range<u64>>) -> Result<Piece, Error> {
        check_name(name)?;
        let reading = self.run("read", name, |folder, name| {
            let path = folder.resolve(name)?;
            // Opening a named pipe would wait forever.
            if !if_present(fs::metadata(&path))?.is_some_and(|metadata| metadata.is_file()) {
                return Ok(None);
            }
            if_present(File::open(path))?.map(|file| read(file, range)).transpose()
        });
        reading.await?.ok_or_else(|| Error::NotFound(name.to_owned()))
    }

    /// Writes a piece of an upload. The piece at offset 0 comes first.
    ///
    /// # Errors
    /// If it cannot be written. The upload has then ended.
    pub async fn write_piece(&self, upload: Upload, offset: u64, bytes: Bytes) -> Result<(), Error> {
        check_name(&upload.name)?;
        self.run("write", &upload.name, move |folder, name| {
            let temporary = temporary_path(&folder.resolve(name)?, upload.id);
            folder.or_discard(&temporary, || {
                let file = match if_present(OpenOptions::new().write(true).open(&temporary))? {
                    Some(file) => file,
                    None if offset == 0 => folder.open_temporary(&temporary)?,
                    None => return Err(incomplete()),
                };
                file.write_all_at(&bytes, offset)
            })
        })
        .await
    }

    /// Makes the file of an upload visible and durable.
    ///
    /// # Errors
    /// [`Error::Failed`] if a piece is missing, or the upload has ended before.
    pub async fn finish_upload(&self, upload: Upload) -> Result<(), Error> {
        check_name(&upload.name)?;
        let own_id = self.env.rng().next_u128();
        self.run("write", &upload.name, move |folder, name| {
            let path = folder.resolve(name)?;
            let temporary = temporary_path(&path, own_id);
            folder.or_discard(&temporary, || {
                // Under the upload's name, a late first piece could begin a new file between the check and the end.
                if_present(fs::rename(temporary_path(&path, upload.id), &temporary))?
                    .ok_or_else(incomplete)?;
                let mut file = OpenOptions::new().read(true).write(true).open(&temporary)?;
                if size_and_checksum(&mut file)? != (upload.bytes, upload.checksum) {
                    return Err(incomplete());
                }
                folder.publish(&file, &temporary, &path)
            })
        })
        .await
    }

    /// Removes the pieces of an upload.
    ///
    /// # Errors
    /// If its name is invalid.
    pub async fn cancel_upload(&self, upload: Upload) -> Result<(), Error> {
        check_name(&upload.name)?;
        self.run("delete", &upload.name, move |folder, name| {
            folder.discard(&temporary_path(&folder.resolve(name)?, upload.id));
            Ok(())
        })
        .await
    }
}

fn read(mut file: File, range: Option<Range<u64>>) -> io::Result<Piece> {
    let metadata = file.metadata()?;
    let Range { start, end } = crate::clamp(range, metadata.len());
    let mut bytes = Vec::new();
    // A foreign file may be larger than the memory.
    bytes.try_reserve_exact((end - start) as usize).map_err(|_| ErrorKind::OutOfMemory)?;
    file.seek(SeekFrom::Start(start))?;
    file.take(end - start).read_to_end(&mut bytes)?;
    let stamp =
        [metadata.ino().to_be_bytes(), metadata.mtime().to_be_bytes(), metadata.mtime_nsec().to_be_bytes()];
    Ok(Piece { version: FileVersion { bytes: metadata.len(), stamp }, bytes: bytes.into() })
}

fn size_and_checksum(file: &mut File) -> io::Result<(u64, u32)> {
    let (mut buffer, mut size, mut checksum) = (vec![0; 256 << 10], 0, 0);
    loop {
        match file.read(&mut buffer)? {
            0 => return Ok((size, checksum)),
            read => (size, checksum) = (size + read as u64, crc32c::crc32c_append(checksum, &buffer[..read])),
        }
    }
}

fn incomplete() -> io::Error {
    io::Error::other("a part of the file was lost on its way")
}
