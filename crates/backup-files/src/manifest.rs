//! [`Manifest`]: describes one layer. A layer exists from the moment at which its manifest is stored (B7).
//!
//! ```text
//!   "HFBACKUP" · header · body · SHA-256 of all that
//! ```
//! Header and body are in postcard's encoding, so fields keep their order. The body is compressed, and sealed if the
//! header has a derivation.

use base::env::Env;
use base::{Key, Span, Timestamp};
use bytes::Bytes;
use security::sealing::{self, sha256};
use serde::{Deserialize, Serialize};

use crate::block::{Section, compress, decompress};
use crate::encryption::{ChainKey, Derivation, Keyring, Salt};
use crate::error::{Error, Result, damaged};
use crate::names::LayerName;
use crate::sums::Sums;

const MAGIC: &[u8] = b"HFBACKUP";
/// The format of a manifest and of the files that it names.
const FORMAT: u8 = 1;
/// A forged header could otherwise keep a reader busy for an hour.
pub(crate) const ITERATIONS_MAX: u32 = 10_000_000;

/// Describes one layer.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Manifest {
    /// Its layer.
    pub name: LayerName,
    /// The cluster that has written it.
    pub cluster: u128,
    /// The version of that cluster. It says in which formats the keys and values are.
    pub cluster_version: u32,
    /// What was backed up, in the encoding of the crate `backup`.
    pub scope: Bytes,
    /// An increment has all versions, and not only the last of each key.
    pub has_history: bool,
    /// Layers of its chain that existed when it was written, so that their loss is noticed. An increment without any
    /// begins a chain whose first full backup comes later.
    pub follows: Vec<LayerName>,
    /// The run with the descriptors.
    pub catalog: Vec<FileRef>,
    /// The run with all other keys. Its pieces cover the keyspace without gaps (B6).
    pub pieces: Vec<Piece>,
    /// An increment has the whole state of these spans. What earlier layers have there does not count (B5).
    pub fresh: Vec<Span>,
    /// Of a full backup: the sum of each span.
    pub sums: Sums,
    /// How much it contains.
    pub totals: Totals,
    /// What has happened in the time of an increment.
    pub events: Vec<Event>,
}

/// The files that one piece of a job has written.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Piece {
    /// Its share of the keyspace.
    pub span: Span,
    /// In the order of their keys.
    pub files: Vec<FileRef>,
}

impl Piece {
    /// Whether these pieces cover the keyspace, and each has only files of its own span, in order.
    pub fn are_whole(pieces: &[Piece]) -> bool {
        let mut end = &Key::MIN;
        for Piece { span, files } in pieces {
            let is_inside =
                |file: &FileRef| span.start <= file.first && file.first <= file.last && file.last < span.end;
            if span.start != *end
                || !files.iter().all(is_inside)
                || !files.is_sorted_by(|a, b| a.last <= b.first)
            {
                return false;
            }
            end = &span.end;
        }
        *end == Key::MAX
    }
}

/// A data file.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct FileRef {
    /// Its name in the folder of its layer.
    pub(crate) name: String,
    /// Its size.
    pub bytes: u64,
    /// Its first key.
    pub first: Key,
    /// Its last key. Older versions of that key may follow in the next file.
    pub last: Key,
    pub(crate) index: Section,
    pub(crate) salt: Option<Salt>,
}

/// How much a layer or a restore contains.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Totals {
    /// Versions of rows.
    pub rows: u64,
    /// Versions of the entries of other indexes than the first.
    pub index_entries: u64,
    /// Keys and values before compression.
    pub bytes: u64,
}

impl std::ops::AddAssign for Totals {
    fn add_assign(&mut self, other: Totals) {
        self.rows = self.rows.saturating_add(other.rows);
        self.index_entries = self.index_entries.saturating_add(other.index_entries);
        self.bytes = self.bytes.saturating_add(other.bytes);
    }
}

/// A change of an object, or a notable transaction.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Event {
    /// When it has committed.
    pub at: Timestamp,
    /// Such as `DROP TABLE`.
    pub what: String,
    /// The parts of the object's name.
    pub object: Vec<String>,
    /// How many rows it has written, and how many it has deleted.
    pub rows: Option<(u64, u64)>,
}

#[derive(Serialize, Deserialize)]
struct Header {
    format: u8,
    /// In the clear, so that a copy of another manifest is not taken for a wrong passphrase.
    file: String,
    encryption: Option<(Derivation, Salt)>,
    raw_bytes: u64,
}

impl Manifest {
    /// The files of [`Manifest::pieces`].
    pub fn data_files(&self) -> impl Iterator<Item = &FileRef> {
        self.pieces.iter().flat_map(|piece| &piece.files)
    }

    pub(crate) fn encode(&self, key: Option<&ChainKey>) -> Bytes {
        let raw = postcard::to_vec(self).expect("postcard takes all of its types");
        let encryption = key.map(|key| (key.derivation, sealing::random()));
        let header =
            Header { format: FORMAT, file: self.name.manifest(), encryption, raw_bytes: raw.len() as u64 };
        let mut file = [MAGIC, &postcard::to_vec(&header).expect("postcard takes all of its types")].concat();
        let mut body = compress(&raw);
        if let Some((key, (_, salt))) = key.zip(encryption) {
            key.of_file(&salt, &self.name.manifest()).seal(0, &file, &mut body);
        }
        file.extend_from_slice(&body);
        file.extend_from_slice(&sha256(&file));
        file.into()
    }

    /// The manifest that is stored under this name, and its key.
    pub(crate) async fn decode(
        env: &Env,
        name: &LayerName,
        stored: &[u8],
        keys: &Keyring,
    ) -> Result<(Manifest, Option<ChainKey>)> {
        let file = name.manifest();
        if !stored.starts_with(MAGIC) {
            return Err(damaged(&file, "it is not a manifest"));
        }
        let checked = stored.split_last_chunk().filter(|(content, hash)| sha256(content) == **hash);
        let content = checked.ok_or_else(|| damaged(&file, "its checksum is wrong"))?.0;
        let malformed = || damaged(&file, "it is malformed");
        let after_magic = content.strip_prefix(MAGIC).ok_or_else(malformed)?;
        if after_magic.first() > Some(&FORMAT) {
            return Err(Error::TooNew(file));
        }
        let (header, body): (Header, _) = postcard::take_from_bytes(after_magic).map_err(|_| malformed())?;
        let derivation = header.encryption.map(|(derivation, _)| derivation);
        if header.format != FORMAT || derivation.is_some_and(|it| it.iterations.get() > ITERATIONS_MAX) {
            return Err(malformed());
        }
        if header.file != file {
            return Err(damaged(&file, format!("it is a copy of \"{}\"", header.file.escape_debug())));
        }
        let key = keys.key(env, &file, derivation).await?;
        let (head, mut body) = (&content[..content.len() - body.len()], body.to_vec());
        if let Some((key, (_, salt))) = key.as_ref().zip(header.encryption) {
            key.of_file(&salt, &file).open(0, head, &mut body).map_err(|_| Error::WrongPassphrase)?;
        }
        let raw = decompress(&body, header.raw_bytes).ok_or_else(malformed)?;
        let manifest: Manifest = postcard::from_bytes(&raw).map_err(|_| malformed())?;
        if manifest.name != *name
            || !manifest.catalog.iter().flat_map(|file| [&file.first, &file.last]).is_sorted()
        {
            return Err(malformed());
        }
        if !Piece::are_whole(&manifest.pieces) {
            return Err(damaged(&file, "its files do not cover all keys"));
        }
        Ok((manifest, key))
    }
}
