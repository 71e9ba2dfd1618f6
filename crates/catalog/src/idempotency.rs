//! How idempotency keys are stored: docs/internals/exactly-once.md.
//!
//! ```text
//!   03 <storage> 4 <scope> <digest>     an [`Entry`]: 01 · committed or closed · expiry · the time in the key, if any
//!   03 <storage> 5 <scope>              the horizon: the latest time in a key whose entry was deleted
//!   03 <storage> 6                      [`Scopes`], only after a restore: 01 · generation · each role with its scope
//! ```
//! The storage is that of the database itself, which has its large objects too. So a backup has the entries together with
//! the rows of their transactions, and no change stream has them. Times are nanoseconds since 1970. Times and scopes have
//! eight bytes, other numbers four. All are big endian.

use std::collections::BTreeMap;

use base::encoding::{put_u32, put_u64, take_u8, take_u32, take_u64};
use base::{Key, Span, Timestamp};
use datum::{Error, Result};

use crate::{DescriptorId, IndexId, corrupt, keys, layout};

/// The function that gives a transaction a key.
pub const ONCE: &str = "holdfast_once";
/// The function that tells whether a key has committed.
pub const OUTCOME: &str = "holdfast_outcome";

const ENTRIES: IndexId = 4;
const HORIZONS: IndexId = 5;
const SCOPES: IndexId = 6;
const FORMAT_VERSION: u8 = 1;

/// The keys of one role in one database.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Scope(u64);

impl Scope {
    /// The entry of the key with this digest.
    pub fn entry(self, storage: u32, digest: &[u8]) -> Key {
        Key::from([&layout::index_prefix(storage, ENTRIES)[..], &self.0.to_be_bytes()[..], digest].concat())
    }

    /// Its horizon. The value is that of [`keys::encode_u64`].
    pub fn horizon(self, storage: u32) -> Key {
        Key::from([&layout::index_prefix(storage, HORIZONS)[..], &self.0.to_be_bytes()[..]].concat())
    }

    /// The scope in the key of an entry.
    ///
    /// # Errors
    /// XX001 if it has none.
    pub fn of_entry(key: &Key) -> Result<Scope> {
        const PREFIX: usize = 9;
        let mut rest = key.as_bytes().get(PREFIX..).unwrap_or_default();
        take_u64(&mut rest).map(Scope).map_err(|_| unknown())
    }
}

/// The entries of all scopes.
pub fn entries(storage: u32) -> Span {
    keys::index_span(storage, ENTRIES)
}

/// All that a database stores of its keys.
pub fn span(storage: u32) -> Span {
    Span::new(entries(storage).start, keys::index_span(storage, SCOPES).end)
}

/// What has become of a key. It never changes until it is deleted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Entry {
    /// A transaction has committed with the key. If not, the key is closed.
    pub is_committed: bool,
    /// When it may be deleted.
    pub expires: Timestamp,
    /// The time in the key, if that is a UUID of version 7.
    pub time: Option<Timestamp>,
}

impl Entry {
    /// Its stored form.
    pub fn encode(&self) -> Vec<u8> {
        let mut out = vec![FORMAT_VERSION, u8::from(self.is_committed)];
        put_u64(&mut out, self.expires.wall);
        if let Some(time) = self.time {
            put_u64(&mut out, time.wall);
        }
        out
    }

    /// The inverse of [`Entry::encode`].
    ///
    /// # Errors
    /// XX001 if the bytes are no entry.
    pub fn decode(mut rest: &[u8]) -> Result<Entry> {
        let mut read = || {
            take_u8(&mut rest).ok().filter(|version| *version == FORMAT_VERSION)?;
            let is_committed = take_u8(&mut rest).ok().filter(|state| *state <= 1)? == 1;
            let expires = Timestamp::new(take_u64(&mut rest).ok()?, 0);
            let time =
                if rest.is_empty() { None } else { Some(Timestamp::new(take_u64(&mut rest).ok()?, 0)) };
            rest.is_empty().then_some(Entry { is_committed, expires, time })
        };
        read().ok_or_else(unknown)
    }
}

/// The scope of each role in a database.
///
/// A role can be renamed, so its scope is made of its id. But a restore gives roles other ids, and cannot change the order
/// of the keys that it moves. So it lists the scopes of the restored roles, and all other roles get a new generation.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Scopes {
    generation: u32,
    restored: BTreeMap<DescriptorId, Scope>,
}

impl Scopes {
    /// Where they are stored. A database without this key has the default.
    pub fn key(storage: u32) -> Key {
        Key::from(layout::index_prefix(storage, SCOPES))
    }

    /// The scope of a role.
    pub fn of(&self, role: DescriptorId) -> Scope {
        let own = Scope((u64::from(self.generation) << 32) | u64::from(role.0));
        self.restored.get(&role).copied().unwrap_or(own)
    }

    /// The scopes after a restore. `roles` has the new id for each id in the backup.
    pub fn after_restore(&self, roles: &BTreeMap<DescriptorId, DescriptorId>) -> Scopes {
        let restored = roles.iter().map(|(old, new)| (*new, self.of(*old))).collect();
        Scopes { generation: self.generation.wrapping_add(1), restored }
    }

    /// Their stored form.
    pub fn encode(&self) -> Vec<u8> {
        let mut out = vec![FORMAT_VERSION];
        put_u32(&mut out, self.generation);
        for (role, scope) in &self.restored {
            put_u32(&mut out, role.0);
            put_u64(&mut out, scope.0);
        }
        out
    }

    /// The scopes for the value of [`Scopes::key`].
    ///
    /// # Errors
    /// XX001 if it has an unknown format.
    pub fn decode(value: Option<&[u8]>) -> Result<Scopes> {
        let Some(mut rest) = value else { return Ok(Scopes::default()) };
        let mut read = || {
            take_u8(&mut rest).ok().filter(|version| *version == FORMAT_VERSION)?;
            let (generation, mut restored) = (take_u32(&mut rest).ok()?, BTreeMap::new());
            while !rest.is_empty() {
                restored.insert(DescriptorId(take_u32(&mut rest).ok()?), Scope(take_u64(&mut rest).ok()?));
            }
            Some(Scopes { generation, restored })
        };
        read().ok_or_else(unknown)
    }
}

fn unknown() -> Error {
    corrupt("an idempotency key has an unknown format")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn entries_keep_their_bytes() {
        let scope = Scopes::default().of(DescriptorId(10));
        let key = scope.entry(6, b"digest");
        assert_eq!(key.as_bytes(), b"\x03\0\0\0\x06\0\0\0\x04\0\0\0\0\0\0\0\x0adigest");
        assert_eq!(scope.horizon(6).as_bytes(), b"\x03\0\0\0\x06\0\0\0\x05\0\0\0\0\0\0\0\x0a");
        assert_eq!(Scope::of_entry(&key), Ok(scope));
        let closed = Entry { is_committed: false, expires: Timestamp::new(9, 0), time: None };
        let timed = Entry { is_committed: true, time: Some(Timestamp::new(7, 0)), ..closed };
        let stored: [&[u8]; 2] =
            [b"\x01\0\0\0\0\0\0\0\0\x09", b"\x01\x01\0\0\0\0\0\0\0\x09\0\0\0\0\0\0\0\x07"];
        for (entry, bytes) in [closed, timed].into_iter().zip(stored) {
            assert_eq!((entry.encode().as_slice(), Entry::decode(bytes)), (bytes, Ok(entry)));
            assert!(Entry::decode(&bytes[..bytes.len() - 1]).is_err());
        }
    }

    #[test]
    fn a_role_keeps_its_scope_through_restores_and_no_other_gets_it() {
        let [a, b, c] = [20, 21, 22].map(DescriptorId);
        let first = Scopes::default();
        let second = first.after_restore(&BTreeMap::from([(a, b)]));
        assert_eq!(second.encode(), b"\x01\0\0\0\x01\0\0\0\x15\0\0\0\0\0\0\0\x14");
        assert_eq!(Scopes::decode(Some(&second.encode()[..])), Ok(second.clone()));
        let third = second.after_restore(&BTreeMap::from([(b, c), (a, a)]));
        assert_eq!([second.of(b), third.of(c)], [first.of(a); 2]);
        assert_eq!(third.of(a), second.of(a));
        assert!([second.of(a), third.of(b)].iter().all(|scope| ![first.of(a), first.of(b)].contains(scope)));
    }
}
