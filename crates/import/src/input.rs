//! [`Input`]: a file, or standard input, unpacked.

use std::fs::File;
use std::io::{self, BufReader, Read};
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result, bail};
use encoding_rs_io::DecodeReaderBytesBuilder;
use sha2::{Digest as _, Sha256};
use tempfile::NamedTempFile;

use crate::progress::Progress;
use crate::spool::{self, Spool};

/// As much of the beginning as is needed to recognize a format.
const HEAD_BYTES: u64 = 64 << 10;

/// A file that can be read several times.
pub struct Input {
    name: String,
    place: Place,
    packing: Packing,
}

enum Place {
    File(PathBuf),
    Pipe(Spool),
}

/// The content of an [`Input`], for libraries that take no reader.
pub enum Unpacked {
    /// A path, and what keeps the file if it is a copy.
    File(PathBuf, Option<NamedTempFile>),
    Memory(Vec<u8>),
}

impl Place {
    /// A reader from the beginning, and the size.
    fn read(&self) -> Result<(Box<dyn Read + Send>, u64)> {
        match self {
            Place::File(path) => {
                let file = open(path)?;
                let size = file.metadata()?.len();
                Ok((Box::new(file), size))
            }
            Place::Pipe(spool) => Ok(spool.read()?),
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Packing {
    None,
    Gzip,
    Zstd,
}

impl Input {
    /// Opens a file. `-` is standard input. It is copied, because an import reads its input twice. Any other pipe is
    /// treated in the same way.
    ///
    /// # Errors
    /// If it cannot be read, or is packed in an unknown way.
    pub fn open(path: &Path) -> Result<Input> {
        let pipe: Box<dyn Read> = if path == Path::new("-") {
            Box::new(io::stdin().lock())
        } else if path.metadata().is_ok_and(|metadata| !metadata.is_file() && !metadata.is_dir()) {
            Box::new(open(path)?)
        } else {
            return Input::new(path.display().to_string(), Place::File(path.to_owned()));
        };
        Input::new("standard input".to_owned(), Place::Pipe(Spool::new(pipe)?))
    }

    fn new(name: String, place: Place) -> Result<Input> {
        if matches!(&place, Place::File(path) if path.is_dir()) {
            bail!("{name} is a directory");
        }
        let mut head = Vec::new();
        place.read()?.0.take(8).read_to_end(&mut head).with_context(|| format!("cannot read {name}"))?;
        let packing = match &head[..] {
            [0x1f, 0x8b, ..] => Packing::Gzip,
            [0x28, 0xb5, 0x2f, 0xfd, ..] => Packing::Zstd,
            [b'P', b'K', 3, 4, ..] => {
                bail!("{name} is a ZIP archive (or a spreadsheet): unpack it, or save it as CSV")
            }
            [b'B', b'Z', b'h', ..] => bail!("{name} is packed with bzip2: unpack it first"),
            [0xfd, b'7', b'z', b'X', b'Z', ..] => bail!("{name} is packed with xz: unpack it first"),
            [] => bail!("{name} is empty"),
            _ => Packing::None,
        };
        Ok(Input { name, place, packing })
    }

    /// Its name for messages.
    pub fn name(&self) -> &str {
        &self.name
    }

    /// The path as given, without folders and endings such as `.csv.gz`.
    pub fn stem(&self) -> &str {
        let name = Path::new(&self.name).file_name().and_then(|name| name.to_str()).unwrap_or("import");
        name.split_once('.').map_or(name, |(stem, _)| stem)
    }

    /// Reads from the beginning, unpacked. `progress` counts the bytes of the file.
    ///
    /// # Errors
    /// If it cannot be opened.
    pub fn read(&self, progress: &Progress) -> Result<Box<dyn Read + Send>> {
        let (file, size) = self.place.read()?;
        progress.begin(size);
        Ok(self.unpack(progress.count(file))?)
    }

    /// Reads a SQL script. UTF-16, which PowerShell and Management Studio write, becomes UTF-8. Other bytes stay.
    ///
    /// # Errors
    /// If it cannot be opened.
    pub fn read_script(&self, progress: &Progress) -> Result<impl Read + use<>> {
        Ok(DecodeReaderBytesBuilder::new().utf8_passthru(true).build(self.read(progress)?))
    }

    /// Whether [`Input::read_script`] converts the text. The encoding that the script names is then outdated.
    ///
    /// # Errors
    /// If the file cannot be read.
    pub fn is_utf_16(&self) -> Result<bool> {
        Ok(matches!(self.head()?[..], [0xff, 0xfe, ..] | [0xfe, 0xff, ..]))
    }

    fn unpack(&self, file: impl Read + Send + 'static) -> io::Result<Box<dyn Read + Send>> {
        let file = BufReader::with_capacity(256 << 10, file);
        Ok(match self.packing {
            Packing::None => Box::new(file),
            Packing::Gzip => Box::new(flate2::bufread::MultiGzDecoder::new(file)),
            Packing::Zstd => Box::new(zstd::Decoder::with_buffer(file)?),
        })
    }

    /// The first bytes, unpacked.
    ///
    /// # Errors
    /// If they cannot be read.
    pub fn head(&self) -> Result<Vec<u8>> {
        let mut head = Vec::new();
        let file = self.unpack(self.place.read()?.0)?;
        file.take(HEAD_BYTES).read_to_end(&mut head).with_context(|| format!("cannot read {}", self.name))?;
        Ok(head)
    }

    /// The unpacked file. If it is packed or a pipe, this is a copy.
    ///
    /// # Errors
    /// If there is no space for it.
    pub fn unpacked(&self) -> Result<Unpacked> {
        if let (Place::File(path), Packing::None) = (&self.place, self.packing) {
            return Ok(Unpacked::File(path.clone(), None));
        }
        let mut content = self.unpack(self.place.read()?.0)?;
        let Some(mut temporary) = spool::temporary_file() else {
            return Ok(Unpacked::Memory(spool::in_memory(content)?));
        };
        io::copy(&mut content, &mut temporary).with_context(|| format!("cannot unpack {}", self.name))?;
        Ok(Unpacked::File(temporary.path().to_owned(), Some(temporary)))
    }

    /// A hash of the content and these options. It identifies the import.
    ///
    /// # Errors
    /// If the file cannot be read.
    pub fn digest(&self, options: &str) -> Result<String> {
        let mut hash = Sha256::new();
        let mut add = |place: &Place| {
            let (mut file, mut buffer) = (place.read()?.0, vec![0; 256 << 10]);
            loop {
                match file.read(&mut buffer).with_context(|| format!("cannot read {}", self.name))? {
                    0 => return anyhow::Ok(()),
                    count => hash.update(&buffer[..count]),
                }
            }
        };
        add(&self.place)?;
        // The newest rows of a SQLite database.
        if let Place::File(path) = &self.place {
            let mut log = path.clone().into_os_string();
            log.push("-wal");
            if Path::new(&log).exists() {
                add(&Place::File(log.into()))?;
            }
        }
        hash.update(options.as_bytes());
        Ok(hash.finalize().iter().map(|byte| format!("{byte:02x}")).collect())
    }
}

/// Opens a file for reading.
fn open(path: &Path) -> Result<File> {
    File::open(path).with_context(|| format!("cannot open {}", path.display()))
}
