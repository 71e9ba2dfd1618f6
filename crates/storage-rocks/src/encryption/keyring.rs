//! [`Keyring`]: the data keys of a directory, and their file.
//!
//! ```text
//!   KEYS = "holdfast keys 1\n"  salt(32)  sealed( { id(8)  creation(8)  key(32) }… )  crc32c(4)
//! ```
//! The newest key is the last. Each write of the file has a new salt, from which the store key derives the key that
//! seals. The checksum tells a damaged file from a wrong store key.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use std::{fs, io};

use parking_lot::Mutex;
use security::sealing::{Keystream, Secret, random, wipe};

use super::StoreKeys;
use super::header::Header;
use crate::error::{KeyError, OpenError, io_error};
use crate::open::replace_file;

pub(crate) const KEYS_FILE: &str = "KEYS";
const TITLE: &[u8] = b"holdfast keys 1\n";
const ENTRY_BYTES: usize = 8 + 8 + 32;

/// Names a data key. It is random, so the `KEYS` of another directory or time never give a file a wrong key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct KeyId(pub [u8; 8]);

/// The data keys of a directory.
pub(crate) struct Keyring {
    directory: PathBuf,
    store_key: Secret,
    /// The newest is the last. Each of them is durable (E2).
    keys: Mutex<Vec<Arc<DataKey>>>,
    /// Held while the file is replaced, so that no new file waits for its syncs.
    changing: Mutex<()>,
}

struct DataKey {
    id: KeyId,
    /// Nanoseconds since 1970.
    created: u64,
    secret: Secret,
}

/// The cipher of one file. Its offsets count the header.
pub(crate) struct FileCipher {
    pub stream: Keystream,
    /// A file that is being written keeps its data key, because its header may not be on the disk yet (E2).
    _key: Option<Arc<DataKey>>,
}

/// The data keys that the store keys have opened. Nothing was written for that (E4).
pub(crate) struct Unlocked {
    keyring: Keyring,
    /// The file is not sealed with the store key yet.
    needs_key: bool,
}

impl Unlocked {
    /// For a directory without data.
    pub fn empty(directory: &Path, store_keys: &StoreKeys) -> Unlocked {
        let keyring = Keyring {
            directory: directory.to_owned(),
            store_key: store_keys.key.clone(),
            keys: Mutex::default(),
            changing: Mutex::default(),
        };
        Unlocked { keyring, needs_key: true }
    }

    /// Reads the file of a directory.
    pub fn read(directory: &Path, store_keys: &StoreKeys) -> Result<Unlocked, OpenError> {
        let refused = |why| OpenError::Key { path: directory.to_owned(), why };
        let file = fs::read(directory.join(KEYS_FILE)).map_err(|e| match e.kind() {
            io::ErrorKind::NotFound => refused(KeyError::KeysLost),
            _ => io_error(directory, &e),
        })?;
        let (salt, sealed) = split(&file).ok_or_else(|| refused(KeyError::KeysLost))?;
        let open = |store_key: &Secret| {
            let mut entries = sealed.to_vec();
            sealing_key(store_key, salt).open(0, TITLE, &mut entries).ok()?;
            let keys: Option<Vec<_>> = entries.chunks(ENTRY_BYTES).map(DataKey::decode).collect();
            wipe(&mut entries);
            keys.filter(|keys| !keys.is_empty())
        };
        let (keys, needs_key) = match (open(&store_keys.key), &store_keys.old) {
            (Some(keys), _) => (keys, false),
            (None, Some(old)) => (open(old).ok_or_else(|| refused(KeyError::BothWrong))?, true),
            (None, None) => return Err(refused(KeyError::Wrong)),
        };
        let keyring = Unlocked::empty(directory, store_keys).keyring;
        *keyring.keys.lock() = keys;
        Ok(Unlocked { keyring, needs_key })
    }

    /// The keys as they are, for an instance that is only read.
    pub fn into_unchanged_keyring(self) -> Arc<Keyring> {
        Arc::new(self.keyring)
    }

    /// Completes a change of the store key. Whoever has the old one may know the data keys, so it adds one.
    pub fn into_keyring(self) -> io::Result<Arc<Keyring>> {
        if self.needs_key {
            self.keyring.add()?;
        } else {
            // The last process may have died between the rename of the file and the sync of its directory (E2).
            fs::File::open(&self.keyring.directory)?.sync_all()?;
        }
        Ok(Arc::new(self.keyring))
    }
}

impl Keyring {
    pub fn directory(&self) -> &Path {
        &self.directory
    }

    /// The header and the cipher of a new file.
    pub fn create(&self) -> (Header, FileCipher) {
        let key = self.keys.lock().last().expect("the newest key is never deleted").clone();
        let header = Header::new(key.id);
        let stream = key.stream(&header);
        (header, FileCipher { stream, _key: Some(key) })
    }

    /// The cipher of the file that begins with these bytes; `None` if they name no key of this ring.
    pub fn open(&self, file: &[u8]) -> Option<FileCipher> {
        let header = Header::decode(file)?;
        let stream = self.keys.lock().iter().find(|key| key.id == header.key)?.stream(&header);
        Some(FileCipher { stream, _key: None })
    }

    /// All keys but the newest.
    pub fn old(&self) -> Vec<KeyId> {
        self.keys.lock().iter().rev().skip(1).map(|key| key.id).collect()
    }

    /// The old keys with which no file is being written. No further file can get one of them.
    pub fn idle(&self) -> Vec<KeyId> {
        let keys = self.keys.lock();
        keys.iter().rev().skip(1).filter(|key| Arc::strong_count(key) == 1).map(|key| key.id).collect()
    }

    /// The age of the newest key. A date in the future counts too: it must not put off the rotation.
    pub fn age(&self) -> Duration {
        let created = self.keys.lock().last().map_or(0, |key| key.created);
        Duration::from_nanos(now().abs_diff(created))
    }

    /// Adds a key, which all new files get.
    pub fn add(&self) -> io::Result<()> {
        let key = DataKey { id: KeyId(random()), created: now(), secret: Secret::random() };
        self.change(|keys| keys.push(Arc::new(key)))
    }

    /// Deletes keys that are [idle](Keyring::idle), and that no file names.
    pub fn delete(&self, ids: &[KeyId]) -> io::Result<()> {
        self.change(|keys| keys.retain(|key| !ids.contains(&key.id)))
    }

    fn change(&self, change: impl FnOnce(&mut Vec<Arc<DataKey>>)) -> io::Result<()> {
        let _changing = self.changing.lock();
        let mut keys = self.keys.lock().clone();
        change(&mut keys);
        // Large enough that no copy of the keys is left behind in freed memory.
        let mut sealed = Vec::with_capacity(keys.len() * ENTRY_BYTES + Secret::TAG_BYTES);
        keys.iter().for_each(|key| key.encode(&mut sealed));
        let salt = random();
        sealing_key(&self.store_key, &salt).seal(0, TITLE, &mut sealed);
        let mut file = [TITLE, &salt, &sealed].concat();
        file.extend(crc32c::crc32c(&file).to_be_bytes());
        replace_file(&self.directory, KEYS_FILE, &file)?;
        *self.keys.lock() = keys;
        Ok(())
    }
}

impl DataKey {
    fn stream(&self, header: &Header) -> Keystream {
        Keystream::new(&self.secret.derive(&header.salt, "holdfast file"))
    }

    fn encode(&self, out: &mut Vec<u8>) {
        out.extend(self.id.0);
        out.extend(self.created.to_be_bytes());
        out.extend(self.secret.as_bytes());
    }

    fn decode(entry: &[u8]) -> Option<Arc<DataKey>> {
        let (id, rest) = entry.split_first_chunk()?;
        let (created, secret) = rest.split_first_chunk()?;
        let secret = Secret::from_bytes(secret.try_into().ok()?);
        Some(Arc::new(DataKey { id: KeyId(*id), created: u64::from_be_bytes(*created), secret }))
    }
}

/// The salt and the sealed keys in an undamaged file.
fn split(file: &[u8]) -> Option<(&[u8; 32], &[u8])> {
    let (content, crc) = file.split_last_chunk()?;
    let rest = content.strip_prefix(TITLE).filter(|_| crc32c::crc32c(content) == u32::from_be_bytes(*crc))?;
    rest.split_first_chunk()
}

fn sealing_key(store_key: &Secret, salt: &[u8; 32]) -> Secret {
    store_key.derive(salt, "holdfast data keys")
}

fn now() -> u64 {
    base::env::os::env().clock().wall()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn e2_a_key_is_not_idle_while_a_file_is_written_with_it() {
        let dir = tempfile::tempdir().unwrap();
        let store_keys = StoreKeys { key: Secret::random(), old: None };
        let keyring = Unlocked::empty(dir.path(), &store_keys).into_keyring().unwrap();
        let (header, writer) = keyring.create();
        let _reader = keyring.open(&header.encode()).unwrap();
        keyring.add().unwrap();
        assert_eq!((keyring.old(), keyring.idle()), (vec![header.key], vec![]));
        drop(writer);
        assert_eq!(keyring.idle(), [header.key]);

        keyring.delete(&[header.key]).unwrap();
        let keyring = Unlocked::read(dir.path(), &store_keys).unwrap().into_keyring().unwrap();
        assert!(keyring.old().is_empty() && keyring.open(&header.encode()).is_none());
    }
}
