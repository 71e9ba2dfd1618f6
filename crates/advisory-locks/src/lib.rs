//! Advisory locks: locks on numbers, whose meaning the application defines (`pg_advisory_lock` and similar functions).
//!
//! ```text
//!   session        counts how often it holds each lock, for the session and for the transaction    session.rs
//!      │ requests the lock at the first count, and waits for it (call.rs); releases it at the last
//!      ▼
//!   Manager        one per process: holders and waiters, in memory                                 manager.rs
//!      │ if the process does not hold the lock, or not in that mode
//!      ▼
//!   claim          a durable row per lock: the processes that hold it                              claim.rs
//! ```
//!
//! Losing a row lock is harmless, because validation guards the row. Nothing else guards what an advisory lock
//! protects, so it must never be lost. Therefore it is stored in a row, which small transactions of their own change,
//! not that of the user. A session releases its locks when it ends.
//!
//! A process holds its claims under a lease. If it cannot renew the lease, it ends the sessions that hold locks
//! (`manager/lease.rs`). Only after that do other nodes remove its claims (`manager/revocation.rs`).
//!
//! The waits are part of the cluster's graph ([`lock_waits`]), which finds deadlocks.
//!
//! Among the sessions of one process a lock is passed on in memory, in the order of the requests. A claim is kept for
//! a moment after its last use, so that taking the same lock again is cheap. A waiter for a lock of another process
//! polls the row, and announces its request, so that the processes take turns (`manager/turns.rs`).
//!
//! A transaction that has got a lock moves its snapshot to now, so that it sees what the last holder has committed. If
//! something that it has read before has changed by then, it conflicts.

mod call;
mod claim;
mod host;
mod lease_records;
mod manager;
pub mod planted;
mod session;

use catalog::DescriptorId;
use datum::{Datum, Error, Result};
use lock_waits::{Lock, Object};
use serde::{Deserialize, Serialize};

pub use call::WaitLimits;
pub use claim::recode;
pub use host::{Announcer, Host, SessionHandle};
pub use manager::Manager;
pub use manager::{Announcement, Peers, Usage};
pub use session::SessionLocks;

/// The filter `HOLDFAST_LOG=exec=debug` shows the log lines of this crate too.
const LOG_TARGET: &str = "exec::advisory";

/// The identity of an advisory lock.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct LockKey {
    /// Each database has its own locks.
    pub database: DescriptorId,
    /// The key was given as two numbers. Such keys differ from all keys of one number.
    pub(crate) pair: bool,
    /// The number; of two numbers, the first is in the upper half.
    pub value: i64,
}

impl LockKey {
    /// classid, objid and objsubid of pg_locks.
    pub fn shown(&self) -> (u32, u32, i16) {
        ((self.value >> 32) as u32, self.value as u32, if self.pair { 2 } else { 1 })
    }

    /// The lock in the graph of waits.
    fn lock(&self, mode: Mode) -> Lock {
        let object = Object::Advisory { database: self.database.0, key: self.shown() };
        let mode = if mode == Mode::Shared { lock_waits::Mode::Share } else { lock_waits::Mode::Exclusive };
        Lock { object, mode }
    }

    /// The inverse of [`LockKey::lock`]; `None` for a lock of another kind.
    fn of(lock: &Lock) -> Option<(LockKey, Mode)> {
        let Object::Advisory { database, key: (high, low, sub) } = lock.object else { return None };
        let value = i64::from(high) << 32 | i64::from(low);
        let mode = if lock.mode == lock_waits::Mode::Share { Mode::Shared } else { Mode::Exclusive };
        Some((LockKey { database: DescriptorId(database), pair: sub == 2, value }, mode))
    }
}

/// The mode of a lock.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Mode {
    /// Several sessions can hold it at once.
    Shared,
    /// Only one session can hold it.
    Exclusive,
}

impl Mode {
    /// Whether two sessions cannot hold these modes at once.
    pub fn conflicts(self, other: Mode) -> bool {
        self == Mode::Exclusive || other == Mode::Exclusive
    }

    /// The name in pg_locks and messages.
    pub fn name(self) -> &'static str {
        match self {
            Mode::Shared => "ShareLock",
            Mode::Exclusive => "ExclusiveLock",
        }
    }
}

/// How long a lock is held.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Scope {
    /// Until it is released or the session ends, also after a rollback.
    Session,
    /// Until the transaction ends.
    Transaction,
}

/// One call of an advisory lock function.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Call {
    /// Takes a lock. `wait`: waits until it is free.
    Lock { key: LockKey, mode: Mode, scope: Scope, wait: bool },
    /// Releases one of the session's locks.
    Unlock { key: LockKey, mode: Mode },
    /// Releases all of the session's locks.
    UnlockAll,
}

impl Call {
    /// The call of an advisory lock function.
    pub fn of(name: &str, args: &[Datum], database: DescriptorId) -> Result<Call> {
        let unknown = || Error::internal(format!("{name} has unexpected arguments"));
        if name == "pg_advisory_unlock_all" {
            return Ok(Call::UnlockAll);
        }
        let (pair, value) = match args {
            [Datum::Int8(value)] => (false, *value),
            [Datum::Int4(high), Datum::Int4(low)] => (true, i64::from(*high) << 32 | i64::from(*low as u32)),
            _ => return Err(unknown()),
        };
        let key = LockKey { database, pair, value };
        let (name, mode) = match name.strip_suffix("_shared") {
            Some(name) => (name, Mode::Shared),
            None => (name, Mode::Exclusive),
        };
        let (scope, wait) = match name {
            "pg_advisory_unlock" => return Ok(Call::Unlock { key, mode }),
            "pg_advisory_lock" => (Scope::Session, true),
            "pg_advisory_xact_lock" => (Scope::Transaction, true),
            "pg_try_advisory_lock" => (Scope::Session, false),
            "pg_try_advisory_xact_lock" => (Scope::Transaction, false),
            _ => return Err(unknown()),
        };
        Ok(Call::Lock { key, mode, scope, wait })
    }

    /// Whether the call may acquire a lock.
    pub fn takes(&self) -> bool {
        matches!(self, Call::Lock { .. })
    }

    /// The function's result.
    pub fn returns(&self, done: bool) -> Datum {
        match self {
            // The value of the type void.
            Call::Lock { wait: true, .. } | Call::UnlockAll => Datum::text(""),
            _ => Datum::Bool(done),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn function_names_are_parsed() {
        let database = DescriptorId(5);
        let one = [Datum::Int8(-2)];
        let two = [Datum::Int4(-1), Datum::Int4(-2)];
        let of = |name: &str, args: &[Datum]| Call::of(name, args, database).map_err(|e| e.code());
        let key = LockKey { database, pair: false, value: -2 };
        let lock = |mode, scope, wait| Ok(Call::Lock { key, mode, scope, wait });
        assert_eq!(of("pg_advisory_lock", &one), lock(Mode::Exclusive, Scope::Session, true));
        assert_eq!(
            of("pg_try_advisory_xact_lock_shared", &one),
            lock(Mode::Shared, Scope::Transaction, false)
        );
        assert_eq!(of("pg_advisory_unlock_shared", &one), Ok(Call::Unlock { key, mode: Mode::Shared }));
        // The same bits given as two numbers are another lock.
        let pair = LockKey { pair: true, ..key };
        assert_eq!(of("pg_advisory_unlock", &two), Ok(Call::Unlock { key: pair, mode: Mode::Exclusive }));
        assert_eq!(pair.shown(), (u32::MAX, u32::MAX - 1, 2));
        assert_eq!(of("pg_advisory_lock", &[]), Err("XX000"));
        assert_eq!(of("pg_advisory_nonsense", &one), Err("XX000"));
    }
}
