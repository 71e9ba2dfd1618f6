//! [`RowNote`]: where the change of a row stands in its transaction. Since cluster version 7.
//!
//! ```text
//!   <row key> ff <step> <flags>                            the transaction has not given the row a value before
//!   <row key> ff <step> <flags> <time> <part> <bytes>      with a part of the value that it overwrites
//! ```
//! Like [all notes](super::notes), it is the key of a tombstone, so no scan returns it. No key of a row is a prefix of
//! another one. So the notes of a row follow it directly in an export, and no row can be mistaken for a note.

use base::Key;
use base::encoding::{put_u32, put_u64, take_u8, take_u32, take_u64};
use datum::Result;

use super::notes::{PART_BYTES, unknown};

const TAG: u8 = 0xff;
const ROLE_BITS: u8 = 0x07;
const AFTER_DELETION: u8 = 0x10;
const AFTER_VALUE: u8 = 0x20;

/// One change of a key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RowNote<'a> {
    /// Its place in the transaction.
    pub step: u64,
    /// What it stands for.
    pub role: Role,
    /// The transaction's earlier write of the key, if there is one: a value, or `None` for a deletion.
    pub overwritten: Option<Option<&'a [u8]>>,
}

/// What the change of a key stands for. The numbers are stored.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub enum Role {
    /// An insert, an update or a delete.
    Whole = 0,
    /// The same, and the following keys of its table that have no note share its step.
    FirstOfRun = 1,
    /// An update takes the row from this key.
    OldKey = 2,
    /// The update of the same step gives the row this key.
    NewKey = 3,
    /// The delete or the insert of an update that had to be split (N5).
    Half = 4,
}

impl<'a> RowNote<'a> {
    /// The keys to delete. A busy row gets the same few keys again and again, unless they have values. Those are sorted
    /// by `time`, so that old ones form dead spans, which scans skip.
    pub fn keys(&self, row: &Key, time: u64) -> Vec<Key> {
        let mut head = Vec::with_capacity(row.as_bytes().len() + 10);
        head.extend_from_slice(row.as_bytes());
        head.push(TAG);
        put_u64(&mut head, self.step);
        let Some(Some(value)) = self.overwritten else {
            head.push(self.role as u8 | if self.overwritten.is_some() { AFTER_DELETION } else { 0 });
            return vec![Key::from(head)];
        };
        head.push(self.role as u8 | AFTER_VALUE);
        put_u64(&mut head, time);
        let parts = value.chunks(PART_BYTES.max(head.len())).chain(value.is_empty().then_some(value));
        let key = |(part, bytes): (u32, &[u8])| {
            let mut key = head.clone();
            put_u32(&mut key, part);
            key.extend_from_slice(bytes);
            Key::from(key)
        };
        (0..).zip(parts).map(key).collect()
    }

    /// Whether a key is a note of this row.
    pub fn belongs_to(key: &Key, row: &Key) -> bool {
        key.as_bytes().len() > row.as_bytes().len() && key.as_bytes().starts_with(row.as_bytes())
    }

    /// The note in a key that [belongs to](RowNote::belongs_to) a row. The parts of one value have the same step.
    ///
    /// # Errors
    /// XX001 if it has an unknown format.
    pub fn decode(key: &'a Key, row: &Key) -> Result<RowNote<'a>> {
        key.as_bytes().strip_prefix(row.as_bytes()).and_then(RowNote::read).ok_or_else(unknown)
    }

    fn read(suffix: &'a [u8]) -> Option<RowNote<'a>> {
        let mut rest = suffix.strip_prefix(&[TAG])?;
        let step = take_u64(&mut rest).ok()?;
        let flags = take_u8(&mut rest).ok()?;
        let roles = [Role::Whole, Role::FirstOfRun, Role::OldKey, Role::NewKey, Role::Half];
        let role = *roles.get(usize::from(flags & ROLE_BITS))?;
        let overwritten = match flags & !ROLE_BITS {
            0 => None,
            AFTER_DELETION => Some(None),
            AFTER_VALUE => {
                take_u64(&mut rest).ok()?;
                take_u32(&mut rest).ok()?;
                Some(Some(rest))
            }
            _ => return None,
        };
        Some(RowNote { step, role, overwritten })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_notes_of_a_row_keep_their_bytes() {
        let row = Key::from(b"row".to_vec());
        let cases: [(Role, Option<Option<&[u8]>>, &[u8]); 4] = [
            (Role::FirstOfRun, None, b"\x01"),
            (Role::NewKey, Some(None), b"\x13"),
            (Role::Whole, Some(Some(b"".as_slice())), b"\x20\0\0\0\0\0\0\0\x09\0\0\0\0"),
            (Role::OldKey, Some(Some(b"old".as_slice())), b"\x22\0\0\0\0\0\0\0\x09\0\0\0\0old"),
        ];
        for (role, overwritten, end) in cases {
            let note = RowNote { step: 7, role, overwritten };
            let keys = note.keys(&row, 9);
            assert_eq!(keys, [Key::from([b"row\xff\0\0\0\0\0\0\0\x07".as_slice(), end].concat())]);
            assert_eq!(RowNote::decode(&keys[0], &row), Ok(note));
        }
    }
}
