//! [`IdempotencyKey`]: a key that a client has named, and what is stored of it (G3, docs/internals/exactly-once.md).
//!
//! `operators::exactly_once` writes its entry in the client's transaction. All reads and writes here have transactions of
//! their own. [`catalog::idempotency`] has the formats, and the crate `row-ttl` deletes the entries.

use std::time::Duration;

use base::{Key, Timestamp};
use catalog::idempotency::Entry;
use catalog::keys;
use datum::error::sqlstate;
use datum::{Datum, Error, Result, Type};
use proto::{LockOptions, LockPurpose, LockStrength, LockWait};
use security::sealing::sha256;
use txn::{CommitStatus, ScanOptions, Transaction};

use crate::basics::error::from_repeatable;
use crate::basics::planted::{self, Bug};
use crate::node::Node;
use crate::node::idempotency::{self, TTL};
use crate::transaction::{StatementSession, Tx};

const KEY_BYTES_MAX: usize = 512;
/// Only keys of one role can collide, and so much of their hashes rules that out.
const DIGEST_BYTES: usize = 16;
/// An entry stays so long after the time in its key, whatever the TTL is. So a new key needs no look at the horizon.
const TIMED_KEPT_MIN: Duration = Duration::from_secs(60);
/// A UUID with a time that lies further ahead has its version by chance. Its entry would never expire.
const AHEAD_MAX: Duration = Duration::from_secs(366 * 86_400);
/// How long holdfast_outcome waits for a transaction that has the key. It waits in a transaction of its own, so no search
/// would find a deadlock with the locks of its caller.
const OUTCOME_WAIT_MAX: Duration = Duration::from_secs(30);

/// A key of the session's role and database.
pub struct IdempotencyKey {
    text: String,
    /// Where its entry is stored.
    pub entry: Key,
    horizon: Key,
    /// The time in it, if it is a UUID of version 7.
    time: Option<Timestamp>,
    ttl: Duration,
    /// When the client has named it.
    named_at: Timestamp,
}

impl IdempotencyKey {
    /// The key for the argument of a function. `storage` is that of the session's database.
    pub async fn new(session: &StatementSession, storage: u32, argument: &Datum) -> Result<IdempotencyKey> {
        let (node, shared) = (&session.node, &session.shared);
        let text = text_of(argument)?;
        let scope = idempotency::scopes(node, shared.database, storage).await?.of(shared.outer_role());
        let named_at = node.coordinator.clock().wait_now().await;
        let named_at = named_at.map_err(|error| from_repeatable(&error.into()))?;
        Ok(IdempotencyKey {
            entry: scope.entry(storage, &sha256(text.as_bytes())[..DIGEST_BYTES]),
            horizon: scope.horizon(storage),
            time: time_in(&text).filter(|time| *time <= named_at.add(AHEAD_MAX)),
            ttl: shared.change_settings(|settings| settings.timeout(TTL)).unwrap_or_default(),
            named_at,
            text,
        })
    }

    /// The lock that a claim of a key takes.
    pub fn claim(wait: LockWait) -> LockOptions {
        LockOptions::new(LockStrength::NoKeyUpdate, wait).with_purpose(LockPurpose::Claim)
    }

    /// The value of a new entry.
    pub fn new_entry(&self, is_committed: bool) -> Vec<u8> {
        let least = self.time.map_or(Timestamp::ZERO, |time| time.add(self.ttl.max(TIMED_KEPT_MIN)));
        Entry { is_committed, expires: self.named_at.add(self.ttl).max(least), time: self.time }.encode()
    }

    /// Its entry now.
    pub async fn stored_entry(&self, node: &Node) -> txn::Result<Option<Entry>> {
        let stored = read_now(node, &self.entry).await?;
        stored.map(|bytes| Entry::decode(&bytes)).transpose().map_err(txn::Error::User)
    }

    /// After a read has found no entry: whether the time in the key says that there may have been one (G9).
    pub async fn may_have_expired(&self, node: &Node) -> txn::Result<bool> {
        let Some(time) = self.time else { return Ok(false) };
        // It lies above that read, and so above each deletion that the read has seen.
        let now = node.coordinator.clock().wait_now().await?;
        if now < time.add(TIMED_KEPT_MIN) {
            return Ok(false);
        }
        if now >= time.add(self.ttl) {
            return Ok(true);
        }
        // The entry may have had a shorter TTL.
        let horizon = read_now(node, &self.horizon).await?;
        let horizon = horizon.map(|bytes| keys::decode_u64(&bytes)).transpose().map_err(txn::Error::User)?;
        Ok(horizon.is_some_and(|horizon| time.wall <= horizon))
    }

    /// holdfast_outcome: waits for a transaction that has the key, and closes the key unless it has an entry.
    pub async fn outcome(&self, node: &Node, lock_timeout: Option<Duration>) -> Result<CommitStatus> {
        let wait = lock_timeout.map_or(OUTCOME_WAIT_MAX, |timeout| timeout.min(OUTCOME_WAIT_MAX));
        let context = (self, node, wait);
        let closing = node
            .durable_jobs
            .transact(&context, |txn, &(key, node, wait)| Box::pin(key.close(txn, node, wait)));
        closing.await.map_err(|error| match error {
            txn::Error::Locked { .. } => {
                let message = "idempotency key is in use by a transaction that has not ended";
                self.error(sqlstate::LOCK_NOT_AVAILABLE, message).hint("Ask again later.")
            }
            error => from_repeatable(&error),
        })
    }

    async fn close(&self, txn: &mut Transaction, node: &Node, wait: Duration) -> txn::Result<CommitStatus> {
        let lock = IdempotencyKey::claim(LockWait::Wait(wait));
        let found = txn.claim(std::slice::from_ref(&self.entry), lock, &|_, _| None).await?.pop().flatten();
        if let Some(bytes) = found {
            let entry = Entry::decode(&bytes).map_err(txn::Error::User)?;
            return Ok(if entry.is_committed { CommitStatus::Committed } else { CommitStatus::NotCommitted });
        }
        // The primary may have the entry.
        crate::node::standby::require_primary(txn).await?;
        if self.may_have_expired(node).await? {
            return Ok(CommitStatus::Unknown);
        }
        // An attempt may still arrive, or have lost its claim. This entry fails its validation.
        if !planted::on(Bug::OutcomeWithoutClosing) {
            txn.put(self.entry.clone(), self.new_entry(false).into())?;
        }
        Ok(CommitStatus::NotCommitted)
    }

    /// The error for a transaction that names the key although it has this entry.
    pub fn refusal(&self, entry: &Entry) -> Error {
        if entry.is_committed {
            let message = "a transaction with this idempotency key has already committed";
            return self.error(sqlstate::IDEMPOTENCY_KEY_COMMITTED, message);
        }
        self.error(sqlstate::IDEMPOTENCY_KEY_CLOSED, "idempotency key is closed")
            .hint("holdfast_outcome has answered that it is not committed. Use a new key.")
    }

    /// The same if it [may have expired](IdempotencyKey::may_have_expired).
    pub fn too_old(&self) -> Error {
        self.error(sqlstate::IDEMPOTENCY_KEY_TOO_OLD, "idempotency key is too old")
            .hint(format!("Keys with its time are no longer kept, so it may have committed. See {TTL}."))
    }

    /// An error or a warning that names the key.
    pub fn error(&self, code: &'static str, message: &str) -> Error {
        Error::new(code, message).detail(format!("The key is \"{}\".", self.text))
    }
}

impl Tx {
    /// Whether the storage of a database has anything of idempotency keys.
    pub async fn has_idempotency_keys(&mut self, storage: u32) -> Result<bool> {
        let options = ScanOptions { row_limit: 1, ..ScanOptions::default() };
        Ok(!self.scan_keys(catalog::idempotency::span(storage), options).await?.is_empty())
    }
}

/// Whether an error says that no transaction with its key can commit any more.
pub fn is_refusal(error: &Error) -> bool {
    use sqlstate::{IDEMPOTENCY_KEY_CLOSED, IDEMPOTENCY_KEY_COMMITTED, IDEMPOTENCY_KEY_TOO_OLD};
    !error.fields().is_raised
        && matches!(
            error.code(),
            IDEMPOTENCY_KEY_COMMITTED | IDEMPOTENCY_KEY_CLOSED | IDEMPOTENCY_KEY_TOO_OLD
        )
}

async fn read_now(node: &Node, key: &Key) -> txn::Result<Option<bytes::Bytes>> {
    let reading = node.durable_jobs.transact(key, |txn, key| txn.get(std::slice::from_ref(key), None));
    Ok(reading.await?.pop().flatten())
}

/// A `uuid` is the same key as its text.
fn text_of(argument: &Datum) -> Result<String> {
    if let Datum::Uuid(_) = argument {
        return Ok(datum::text::to_string(argument, Type::Uuid, datum::settings::default_settings()));
    }
    match argument.as_str() {
        None => Err(Error::new(sqlstate::NULL_VALUE_NOT_ALLOWED, "idempotency key must not be null")),
        Some("") => Err(Error::new(sqlstate::INVALID_PARAMETER_VALUE, "idempotency key must not be empty")),
        Some(text) if text.len() > KEY_BYTES_MAX => {
            Err(Error::new(sqlstate::PROGRAM_LIMIT_EXCEEDED, "idempotency key is too long")
                .detail(format!("It has {} bytes, and the maximum is {KEY_BYTES_MAX}.", text.len())))
        }
        Some(text) => Ok(text.to_owned()),
    }
}

/// The time in a UUID of version 7 that is written with hyphens (RFC 9562). `None` for any other text.
fn time_in(text: &str) -> Option<Timestamp> {
    const FORM: &[u8] = b"xxxxxxxx-xxxx-7xxx-vxxx-xxxxxxxxxxxx";
    let fits = |(byte, form): (u8, &u8)| match form {
        b'x' => byte.is_ascii_hexdigit(),
        b'v' => b"89abAB".contains(&byte),
        _ => byte == *form,
    };
    if text.len() != FORM.len() || !text.bytes().zip(FORM).all(fits) {
        return None;
    }
    let millis = u64::from_str_radix(&[&text[..8], &text[9..13]].concat(), 16).ok()?;
    Some(Timestamp::new(millis.checked_mul(1_000_000)?, 0))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_uuid_of_version_7_has_a_time() {
        let time = Some(Timestamp::new(0x0190_a1b2_c3d4 * 1_000_000, 0));
        assert_eq!(time_in("0190a1b2-c3d4-7e5f-8a6b-7c8d9e0f1a2b"), time);
        assert_eq!(time_in("0190A1B2-C3D4-7E5F-BA6B-7C8D9E0F1A2B"), time);
        for other in [
            "0190a1b2-c3d4-4e5f-8a6b-7c8d9e0f1a2b",
            "0190a1b2-c3d4-7e5f-ca6b-7c8d9e0f1a2b",
            "ffffffff-ffff-7fff-bfff-ffffffffffff",
            "0190a1bé-c3d4-7e5f-8a6b-7c8d9e0f1a2",
            "pay-0190a1b2-c3d4-7e5f-8a6b-7c8d9e0f1a2b",
        ] {
            assert_eq!(time_in(other), None, "{other}");
        }
    }
}
