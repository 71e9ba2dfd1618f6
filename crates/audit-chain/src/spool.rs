//! [`Spool`]: the folder in which segments wait for their upload. All its methods block.
//!
//! A file has a salt, and then the text of one segment. At a node with a store key, the text is encrypted. A file is only
//! appended to, and never after a write has failed, so no part of a key stream is used twice.

use std::fs::{DirBuilder, File, OpenOptions};
use std::io::{self, Write as _};
use std::os::unix::fs::{DirBuilderExt as _, OpenOptionsExt as _};
use std::path::PathBuf;

use security::sealing::{self, Keystream, Secret};

use crate::format::{Kind, Link, MARK_START, Mark, SegmentName, intact_hash, seconds_of};
use crate::planted::{self, Bug};

/// The name of the spool in the data directory.
pub const FOLDER: &str = "audit-spool";
/// Has the id of the last chain, and [`STOPPED`] behind it if that has ended in order.
const LAST: &str = "LAST";
const STOPPED: &str = " stopped";
const SALT_BYTES: usize = 16;
const PURPOSE: &str = "audit spool";

pub(crate) struct Spool {
    pub folder: PathBuf,
    /// The first one encrypts. Empty at a node without encryption.
    pub keys: Vec<Secret>,
}

/// The file of the open segment.
pub(crate) struct SpoolFile {
    file: File,
    stream: Option<Keystream>,
    text_bytes: u64,
}

/// What earlier runs have left.
#[derive(Default)]
pub(crate) struct Remains {
    /// In order, with the sizes of their files.
    pub segments: Vec<(SegmentName, u64)>,
    pub last_chain: Option<String>,
    pub has_crashed: bool,
}

impl Spool {
    pub fn remains(&self) -> io::Result<Remains> {
        DirBuilder::new().recursive(true).mode(0o700).create(&self.folder)?;
        let mut remains = Remains::default();
        for entry in std::fs::read_dir(&self.folder)? {
            let entry = entry?;
            if let Some(name) = SegmentName::parse(&entry.file_name().to_string_lossy().replace('+', "/")) {
                remains.segments.push((name, entry.metadata()?.len()));
            }
        }
        remains.segments.sort();
        match std::fs::read(self.folder.join(LAST)) {
            Ok(bytes) => {
                let text = String::from_utf8_lossy(&bytes);
                remains.has_crashed = !text.ends_with(STOPPED);
                remains.last_chain = Some(text.trim_end_matches(STOPPED).to_owned());
            }
            Err(error) if error.kind() == io::ErrorKind::NotFound => {}
            Err(error) => return Err(error),
        }
        // If this fails, `verify` reports the missing end.
        if let Some(chain) = &remains.last_chain
            && !planted::on(Bug::CrashLeavesNoMark)
            && let Ok(Some(name)) = self.reopen(&remains.segments, chain)
        {
            remains.segments.retain(|(other, _)| *other != name);
            remains.segments.push((name, 0));
        }
        Ok(remains)
    }

    /// A crash between two segments leaves no open one for its mark. Then this adds one, and returns its name.
    fn reopen(&self, segments: &[(SegmentName, u64)], chain: &str) -> io::Result<Option<SegmentName>> {
        for (name, _) in segments.iter().rev().filter(|(name, _)| name.chain == chain) {
            let Some(text) = self.load(name)? else { continue };
            let line = text.lines().next_back().unwrap_or_default();
            let end = mark_of(line).filter(|end| end.mark == Kind::Close);
            let Some((end, hash)) = end.zip(intact_hash(line)) else { break };
            let first = Mark { segment: end.segment + 1, ..end.followed_by(Kind::Open, hash) };
            let opened = seconds_of(&first.time).unwrap_or(name.opened);
            let next = SegmentName { segment: first.segment, opened, ..name.clone() };
            // The crash may have left this file without its first line.
            drop(self.remove(&next));
            self.create(&next, &first.line().0)?;
            return Ok(Some(next));
        }
        Ok(None)
    }

    pub fn note_chain(&self, chain: &str, has_stopped: bool) -> io::Result<()> {
        let partial = self.folder.join(format!("{LAST}.partial"));
        let mut file = File::create(&partial)?;
        write!(file, "{chain}{}", if has_stopped { STOPPED } else { "" })?;
        file.sync_all()?;
        std::fs::rename(partial, self.folder.join(LAST))?;
        File::open(&self.folder)?.sync_all()
    }

    /// Makes the file of a segment, and its first line, durable.
    pub fn create(&self, name: &SegmentName, first_line: &str) -> io::Result<SpoolFile> {
        let mut file = OpenOptions::new().write(true).create_new(true).mode(0o600).open(self.path(name))?;
        let salt: [u8; SALT_BYTES] = sealing::random();
        file.write_all(&salt)?;
        let stream = self.keys.first().map(|key| Keystream::new(&key.derive(&salt, PURPOSE)));
        let file = SpoolFile { file, stream, text_bytes: 0 }.append(first_line, true)?;
        File::open(&self.folder)?.sync_all()?;
        Ok(file)
    }

    /// The text of a segment, which is the same each time. One that a crash has left open is closed. `None` if the
    /// crash came before its first line.
    pub fn load(&self, name: &SegmentName) -> io::Result<Option<String>> {
        let bytes = std::fs::read(self.path(name))?;
        let Some((salt, stored)) =
            bytes.split_at_checked(SALT_BYTES).filter(|(_, rest)| rest.len() >= MARK_START.len())
        else {
            return Ok(None);
        };
        for key in self.keys.iter().map(Some).chain([None]) {
            let mut text = stored.to_vec();
            if let Some(key) = key {
                Keystream::new(&key.derive(salt, PURPOSE)).apply(0, &mut text);
            }
            if text.starts_with(MARK_START.as_bytes()) {
                return Ok(closed(&String::from_utf8_lossy(&text)));
            }
        }
        Err(io::Error::other("it is damaged, or has another store key"))
    }

    pub fn remove(&self, name: &SegmentName) -> io::Result<()> {
        std::fs::remove_file(self.path(name))
    }

    fn path(&self, name: &SegmentName) -> PathBuf {
        self.folder.join(name.to_string().replace('/', "+"))
    }
}

impl SpoolFile {
    /// After an error the file is closed.
    pub fn append(mut self, text: &str, syncs: bool) -> io::Result<SpoolFile> {
        let mut bytes = text.as_bytes().to_vec();
        if let Some(stream) = &self.stream {
            stream.apply(self.text_bytes, &mut bytes);
        }
        self.file.write_all(&bytes)?;
        self.text_bytes += bytes.len() as u64;
        if syncs {
            self.file.sync_data()?;
        }
        Ok(self)
    }
}

fn mark_of(line: &str) -> Option<Mark> {
    intact_hash(line).and_then(|_| serde_json::from_str::<Mark>(line).ok())
}

/// A closed segment as it is, so that `verify` sees what was changed here. An open one ends with its last whole record,
/// and gets the mark of a crash.
fn closed(text: &str) -> Option<String> {
    if text.ends_with('\n')
        && text.lines().next_back().and_then(mark_of).is_some_and(|it| it.mark != Kind::Open)
    {
        return Some(text.to_owned());
    }
    let (first, _) = text.split_once('\n')?;
    let mut end = mark_of(first)?.followed_by(Kind::Crash, intact_hash(first)?);
    let (mut offset, mut whole_bytes) = (0, first.len() + 1);
    for line in text.split_inclusive('\n') {
        offset += line.len();
        if let Some(line) = line.strip_suffix('\n').filter(|line| !line.starts_with(MARK_START))
            && let Some(hash) = intact_hash(line)
            && let Ok(link) = serde_json::from_str::<Link>(line)
        {
            end.number = link.number;
            end.last = hash.to_owned();
            whole_bytes = offset;
        }
    }
    Some(format!("{}{}", &text[..whole_bytes], end.line().0))
}
