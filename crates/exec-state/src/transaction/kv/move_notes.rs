//! [`Note`]: where a row has gone that an UPDATE has given another key (RC2a). Since cluster version 8.
//!
//! ```text
//!   <keys::moved_row of the key> <step> o <arrival> <new key>    the row that had the key before the transaction leaves
//!   <keys::moved_row of the key> <step> l <arrival> <new key>    a row that has come there in the transaction leaves
//!   <keys::moved_row of the key> <step> r                        a row takes the key, which the transaction has freed
//! ```
//! A transaction writes a note by deleting its key, so garbage collection removes it with the history of the row.
//! Steps and arrivals count the transaction's writes. They order what it has done to one key.

use base::encoding::{put_u64, take_u8, take_u64};
use base::{Key, Timestamp};
use catalog::keys;
use proto::ExportedVersion;

const ORIGINAL: u8 = b'o';
const LATER: u8 = b'l';
const REPLACED: u8 = b'r';

/// What has happened at the key of a row.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Note {
    /// Its row has left. It has been at `to` since the step `arrival`.
    Left { is_original: bool, to: Key, arrival: u64 },
    /// Another row has taken it.
    Replaced,
}

impl Note {
    /// The key to delete.
    pub fn key(&self, row: &Key, step: u64) -> Key {
        let mut key = keys::moved_row(row).as_bytes().to_vec();
        put_u64(&mut key, step);
        match self {
            Note::Left { is_original, to, arrival } => {
                key.push(if *is_original { ORIGINAL } else { LATER });
                put_u64(&mut key, *arrival);
                key.extend_from_slice(to.as_bytes());
            }
            Note::Replaced => key.push(REPLACED),
        }
        Key::from(key)
    }

    /// The step and the note in what follows [`keys::moved_row`]. Below cluster version 8 nothing follows.
    pub fn decode(mut rest: &[u8]) -> Option<(u64, Note)> {
        let (step, kind) = (take_u64(&mut rest).ok()?, take_u8(&mut rest).ok()?);
        if kind == REPLACED {
            return Some((step, Note::Replaced));
        }
        let arrival = take_u64(&mut rest).ok()?;
        Some((step, Note::Left { is_original: kind == ORIGINAL, to: Key::from(rest.to_vec()), arrival }))
    }
}

/// The commit and the step with which a row has come to a key.
pub(super) type Arrival = (Timestamp, u64);

/// What has become of the row at a key.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Fate {
    Stayed,
    Moved(Key, Arrival),
    /// Or it has moved without such a note.
    Deleted,
}

/// The fate of the row that has come to a key, or without `arrival` that of the snapshot's row.
///
/// `ends` are the tombstones and reinserted values since the snapshot, and `notes` the tombstones of notes. Both are in
/// the order of keys and timestamps, and may concern other rows too.
pub(super) fn fate(
    key: &Key,
    arrival: Option<Arrival>,
    ends: &[ExportedVersion],
    notes: &[ExportedVersion],
) -> Fate {
    let prefix = keys::moved_row(key);
    let first_note = |commit_ts: Timestamp, first_step: u64| {
        notes[notes.partition_point(|note| note.key < prefix)..]
            .iter()
            .map_while(|note| Some((note.commit_ts, note.key.as_bytes().strip_prefix(prefix.as_bytes())?)))
            .filter(|(at, _)| *at == commit_ts)
            .filter_map(|(_, rest)| Note::decode(rest))
            .find_map(|(step, note)| (step >= first_step).then_some(note))
    };
    match arrival.and_then(|(commit_ts, step)| Some((commit_ts, first_note(commit_ts, step)?))) {
        Some((commit_ts, Note::Left { to, arrival, .. })) => return Fate::Moved(to, (commit_ts, arrival)),
        Some((_, Note::Replaced)) => return Fate::Deleted,
        None => {}
    }
    let came_at = arrival.map(|(commit_ts, _)| commit_ts);
    for end in ends[ends.partition_point(|end| end.key < *key)..].iter().take_while(|end| end.key == *key) {
        if came_at < Some(end.commit_ts) {
            return match first_note(end.commit_ts, 0) {
                Some(Note::Left { is_original: true, to, arrival }) => {
                    Fate::Moved(to, (end.commit_ts, arrival))
                }
                _ => Fate::Deleted,
            };
        }
        // The value of that commit is this row, even if it has the mark.
        if came_at == Some(end.commit_ts) && end.value.is_none() {
            return Fate::Deleted;
        }
    }
    Fate::Stayed
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_key_of_a_note_keeps_its_bytes() {
        let (from, to) = (Key::from(b"\x03a".to_vec()), Key::from(b"\x03b".to_vec()));
        let left = |is_original| Note::Left { is_original, to: to.clone(), arrival: 9 };
        for (note, rest) in [
            (left(true), b"o\0\0\0\0\0\0\0\x09\x03b".as_slice()),
            (left(false), b"l\0\0\0\0\0\0\0\x09\x03b"),
            (Note::Replaced, b"r"),
        ] {
            let key = note.key(&from, 7);
            assert_eq!(key.as_bytes(), [b"\x02av\x03a\0\0\0\0\0\0\0\x07".as_slice(), rest].concat());
            assert_eq!(Note::decode(&key.as_bytes()[5..]), Some((7, note)));
        }
        assert_eq!(Note::decode(&[]), None);
    }
}
