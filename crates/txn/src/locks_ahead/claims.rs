//! The keys that the upserts of a routine will probably check, among the [locks ahead](super). Unlike those of
//! [`crate::claim_ahead`] they are guessed, so they count only when they are used (W9).
//!
//! DO NOTHING does not lock a duplicate. Under READ COMMITTED that may go after the try, so it counts only if the snapshot
//! of the statement has it too (W10).

use base::{Key, Span};
use bytes::Bytes;
use proto::{LockOptions, LockPurpose};

use super::LocksAhead;
use crate::buffer::OwnWrites;
use crate::error::Error;
use crate::transaction::Transaction;

impl Transaction {
    /// What [`Transaction::claim`] would return, if each of these keys is written or was tried with this lock. If one has
    /// a value, the absent ones do not count as used: ON CONFLICT then inserts nothing.
    ///
    /// # Errors
    /// If a temporary file cannot be read.
    pub fn use_claims_ahead(
        &mut self,
        keys: &[Key],
        lock: LockOptions,
    ) -> Result<Option<Vec<Option<Bytes>>>, Error> {
        let Some(mut ahead) = self.ahead.locks.take() else { return Ok(None) };
        let values = self.use_claims(&mut ahead, keys, lock);
        self.ahead.locks = Some(ahead);
        values
    }

    /// Adds the duplicates that the try has not locked to the next read ahead. Returns whether any is not in memory.
    pub fn want_duplicates(&mut self) -> bool {
        let groups = self.ahead.locks.iter().flat_map(|ahead| &ahead.groups);
        let rows = groups.filter(|group| group.lock.purpose == LockPurpose::Claim).flat_map(|it| &it.rows);
        let keys: Vec<Key> = rows.filter(|(_, row)| !row.is_locked).map(|(key, _)| key.clone()).collect();
        let mut is_any_wanted = false;
        for key in &keys {
            is_any_wanted |= self.want_row(key);
        }
        is_any_wanted
    }

    fn use_claims(
        &mut self,
        ahead: &mut LocksAhead,
        keys: &[Key],
        lock: LockOptions,
    ) -> Result<Option<Vec<Option<Bytes>>>, Error> {
        let is_in_place = ahead.savepoint_number == self.locks.numbering.current();
        let (Some(read_ts), true) =
            (self.read_ts(), is_in_place && !self.is_checking() && !self.is_dry_run())
        else {
            return Ok(None);
        };
        let (rule, upto) = (self.rules().snapshot, self.buffer.read_sequence(OwnWrites::All));
        // The keys that are not written, each with the position of its group.
        let (mut values, mut stored) = (Vec::with_capacity(keys.len()), Vec::new());
        for key in keys {
            if self.deferred.contains(key) {
                return Ok(None);
            }
            if let Some(own) = self.buffer.get(key, upto)? {
                values.push(own);
                continue;
            }
            let found = ahead.groups.iter().enumerate().find_map(|(at, group)| {
                let row = group.rows.get(key)?;
                (group.lock == lock && group.serves(read_ts, rule)).then_some((at, group.read_ts, row))
            });
            let Some((at, since, row)) = found else { return Ok(None) };
            if !row.is_locked && since != read_ts && self.peek_row(key).flatten().is_none() {
                return Ok(None);
            }
            values.push(row.value.clone());
            stored.push((key, at));
        }
        let (has_duplicate, mut absent) = (values.iter().any(Option::is_some), Vec::new());
        for (key, at) in stored {
            let group = &mut ahead.groups[at];
            let since = group.read_ts;
            let Some(row) = group.rows.get_mut(key) else { continue };
            match row.value.is_some() {
                false if has_duplicate => continue,
                false => absent.push(key.clone()),
                true => {}
            }
            row.is_used = true;
            match row.is_locked {
                true => self.guard_from_try(key, since, read_ts),
                // Below SERIALIZABLE no write depends on it.
                false => self.track(Span::point(key.clone()), None),
            }
        }
        if !absent.is_empty() {
            self.locks.claims.keep_last(absent, read_ts);
        }
        base::sometimes!("an upsert of a routine found its keys claimed");
        Ok(Some(values))
    }
}
