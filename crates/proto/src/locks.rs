//! How row locks are requested and granted: docs/internals/row-locks.md.

use std::time::Duration;

use base::{Key, Span, Timestamp, TxnId};
use serde::{Deserialize, Serialize};

use crate::kv::{LockStrength, LockWait};
use crate::records::TxnRef;

/// How to take a lock.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "SentOptions", into = "SentOptions")]
pub struct LockOptions {
    /// The strength.
    pub strength: LockStrength,
    /// What to do if another transaction holds the lock.
    pub wait: LockWait,
    /// Why the lock is taken.
    pub purpose: LockPurpose,
    /// [`UnlockNumbersRequest`] frees the lock by this number. 0: only the end of the transaction frees it.
    pub number: u64,
}

impl LockOptions {
    /// Options without a purpose and a number.
    pub fn new(strength: LockStrength, wait: LockWait) -> LockOptions {
        LockOptions { strength, wait, purpose: LockPurpose::Unstated, number: 0 }
    }

    /// The same options for another purpose.
    pub fn with_purpose(self, purpose: LockPurpose) -> LockOptions {
        LockOptions { purpose, ..self }
    }
}

/// Why a lock is taken.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum LockPurpose {
    /// Like `Change`, from a sender that may not know [`crate::KvError::Waited`].
    Unstated,
    /// The transaction changes the row.
    Change,
    /// The transaction only keeps others from changing the row, as SELECT FOR UPDATE does.
    Hold,
    /// Only for Get: locks absent keys FOR UPDATE, and waits for transactions that change the present ones.
    Claim,
    /// Only for Get: locks absent keys FOR UPDATE, and present ones with the strength of the options.
    ClaimOrLock,
    /// Only for Get: waits for transactions that change or have claimed the keys, and takes no lock.
    Await,
    /// Only for Get: the transaction needs the key to stay, whatever its value is. So a newer value does not make the
    /// read uncertain.
    Reference,
}

impl LockPurpose {
    /// Whether the request concerns absent keys too.
    pub fn is_claim(self) -> bool {
        matches!(self, LockPurpose::Claim | LockPurpose::ClaimOrLock | LockPurpose::Await)
    }
}

/// [`LockOptions`] in a message. Without a purpose and a number it has the bytes of cluster version 4.
#[derive(Serialize, Deserialize)]
struct SentOptions {
    strength: LockStrength,
    wait: SentWait,
}

#[derive(Serialize, Deserialize)]
enum SentWait {
    Wait(Duration),
    NoWait,
    SkipLocked,
    Stated(LockWait, LockPurpose, u64),
}

impl From<LockOptions> for SentOptions {
    fn from(LockOptions { strength, wait, purpose, number }: LockOptions) -> SentOptions {
        let wait = match wait {
            _ if purpose != LockPurpose::Unstated || number != 0 => SentWait::Stated(wait, purpose, number),
            LockWait::Wait(bound) => SentWait::Wait(bound),
            LockWait::NoWait => SentWait::NoWait,
            LockWait::SkipLocked => SentWait::SkipLocked,
        };
        SentOptions { strength, wait }
    }
}

impl From<SentOptions> for LockOptions {
    fn from(SentOptions { strength, wait }: SentOptions) -> LockOptions {
        match wait {
            SentWait::Wait(bound) => LockOptions::new(strength, LockWait::Wait(bound)),
            SentWait::NoWait => LockOptions::new(strength, LockWait::NoWait),
            SentWait::SkipLocked => LockOptions::new(strength, LockWait::SkipLocked),
            SentWait::Stated(wait, purpose, number) => LockOptions { strength, wait, purpose, number },
        }
    }
}

/// An interval of [`LockOptions::number`], with both ends.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LockNumbers {
    /// The least number.
    pub first: u64,
    /// The greatest number.
    pub last: u64,
}

impl LockNumbers {
    /// One number.
    pub fn of(number: u64) -> LockNumbers {
        LockNumbers { first: number, last: number }
    }

    /// Whether all of the other numbers are among these.
    pub fn contains(self, other: LockNumbers) -> bool {
        self.first <= other.first && other.last <= self.last
    }
}

/// One reason why a transaction holds the lock of a row. It holds the lock with the strength of its strongest grant.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Grant {
    /// The strength.
    pub strength: LockStrength,
    /// The numbers of the requests that it stands for.
    pub numbers: LockNumbers,
    /// The leaseholder's clock when the request arrived, if it was noted.
    pub since: Option<Timestamp>,
    /// See [`LockPurpose::Hold`].
    pub is_hold: bool,
}

impl Grant {
    /// A grant as cluster version 4 knows it.
    pub fn plain(strength: LockStrength) -> Grant {
        Grant { strength, numbers: LockNumbers::default(), since: None, is_hold: false }
    }
}

/// Frees the grants with these numbers that the transaction has in the ranges of these keys.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct UnlockNumbersRequest {
    /// The transaction.
    pub txn: TxnId,
    /// The keys. Requests with these numbers that still wait for one of them fail.
    pub keys: Vec<Key>,
    /// The numbers.
    pub numbers: LockNumbers,
}

/// Gives all locks that a transaction has in the ranges of these keys to its new id (K3b).
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct PassLocksRequest {
    /// The id under which it can no longer commit.
    pub from: TxnId,
    /// The same transaction with its new id.
    pub to: TxnRef,
    /// The keys.
    pub keys: Vec<Key>,
}

/// Locks a key if it is free, and lists the keys around it that other transactions have announced. It never waits.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct AnnounceRequest {
    /// The transaction.
    pub txn: TxnRef,
    /// The key.
    pub key: Key,
    /// The keys that may conflict with it. Only those in the range of the key are listed.
    pub span: Span,
    /// How to lock it.
    pub lock: LockOptions,
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::wire::message::{decode, encode};

    #[test]
    fn only_options_with_a_purpose_or_number_have_new_bytes() {
        for wait in [LockWait::Wait(Duration::from_secs(3)), LockWait::NoWait, LockWait::SkipLocked] {
            let released = LockOptions::new(LockStrength::Share, wait);
            assert_eq!(encode(&released), encode(&(LockStrength::Share, wait)));
            let stated = LockOptions { number: 7, ..released.with_purpose(LockPurpose::Claim) };
            for options in [released, stated] {
                assert_eq!(decode(&encode(&options)), Ok(options));
            }
        }
    }
}
