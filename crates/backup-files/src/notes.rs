//! Notes: small files by which the clusters that share a collection tell each other of their roles. They lie in `sites/`,
//! and no retention deletes them. The crate `backup` says what they mean.
//!
//! ```text
//!   "HFNOTE" · format · derivation and salt, if it is sealed · body · SHA-256 of all that
//! ```

use bytes::Bytes;
use security::sealing::{self, sha256};

use crate::collection::Collection;
use crate::encryption::{ChainKey, Derivation, Salt};
use crate::error::{Error, Result, damaged};
use crate::manifest::ITERATIONS_MAX;

const MAGIC: &[u8] = b"HFNOTE";
const FORMAT: u8 = 1;
const BYTES_MAX: u64 = 64 << 10;

/// A note that was read and checked.
pub struct Note {
    /// What it says.
    pub body: Vec<u8>,
    /// The key that has sealed it.
    pub key: Option<ChainKey>,
}

impl Collection {
    /// Writes or replaces a note.
    ///
    /// # Errors
    /// If the store fails. The note may then be written or not.
    pub async fn put_note(&self, name: &str, body: &[u8], key: Option<&ChainKey>) -> Result<()> {
        let file = file_of(name);
        self.store.put(&file, encode(&file, body, key)).await.map_err(Error::Store)
    }

    /// Writes a note unless it exists. Returns the one that exists then, whoever has written it.
    ///
    /// # Errors
    /// As [`Collection::put_note`] and [`Collection::note`].
    pub async fn create_note(&self, name: &str, body: &[u8], key: Option<&ChainKey>) -> Result<Note> {
        let file = file_of(name);
        // Each attempt has another salt, so only the body tells who has won.
        self.store.create(&file, encode(&file, body, key)).await.map_err(Error::Store)?;
        self.note(name).await?.ok_or(Error::Missing(file))
    }

    /// Reads a note, if it exists.
    ///
    /// # Errors
    /// If it is damaged, the key does not fit, or the store fails.
    pub async fn note(&self, name: &str) -> Result<Option<Note>> {
        let file = file_of(name);
        let stored = match self.store.get(&file, Some(0..BYTES_MAX)).await {
            Err(external_storage::Error::NotFound(_)) => return Ok(None),
            stored => stored?,
        };
        let checked = stored.split_last_chunk().filter(|(content, hash)| sha256(content) == **hash);
        let content = checked.ok_or_else(|| damaged(&file, "its checksum is wrong"))?.0;
        let malformed = || damaged(&file, "it is malformed");
        let after_format = match content.strip_prefix(MAGIC) {
            Some([FORMAT, rest @ ..]) => rest,
            Some([format, ..]) if *format > FORMAT => return Err(Error::TooNew(file)),
            _ => return Err(malformed()),
        };
        let (encryption, body): (Option<(Derivation, Salt)>, _) =
            postcard::take_from_bytes(after_format).map_err(|_| malformed())?;
        let derivation = encryption.map(|(derivation, _)| derivation);
        if derivation.is_some_and(|it| it.iterations.get() > ITERATIONS_MAX) {
            return Err(malformed());
        }
        let key = self.keys.key(&self.env, &file, derivation).await?;
        let head = &content[..content.len() - body.len()];
        let mut body = body.to_vec();
        if let Some((key, (_, salt))) = key.as_ref().zip(encryption) {
            key.of_file(&salt, &file).open(0, head, &mut body).map_err(|_| Error::WrongPassphrase)?;
        }
        Ok(Some(Note { body, key }))
    }
}

fn file_of(name: &str) -> String {
    format!("sites/{name}")
}

fn encode(file: &str, body: &[u8], key: Option<&ChainKey>) -> Bytes {
    let encryption: Option<(Derivation, Salt)> = key.map(|key| (key.derivation, sealing::random()));
    let header = postcard::to_vec(&encryption).expect("postcard takes all of its types");
    let mut stored = [MAGIC, &[FORMAT], &header].concat();
    let mut body = body.to_vec();
    if let Some((key, (_, salt))) = key.zip(encryption) {
        key.of_file(&salt, file).seal(0, &stored, &mut body);
    }
    stored.extend_from_slice(&body);
    stored.extend_from_slice(&sha256(&stored));
    stored.into()
}
