//! Executes the calls of advisory lock functions: waits for locks, and for verdicts on these waits.

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use datum::error::sqlstate;
use datum::{Error, Result};
use lock_waits::Verdict;

use super::{Call, LockKey, Mode, Scope, SessionHandle, SessionLocks};

/// How long a session waits for a lock.
pub struct WaitLimits {
    /// When the wait begins, as pg_locks shows it: microseconds since 2000-01-01 UTC.
    pub since: i64,
    /// lock_timeout
    pub lock_timeout: Option<Duration>,
}

impl SessionLocks {
    /// Executes a call. Returns whether it succeeded, and a warning if there was nothing to unlock.
    ///
    /// # Errors
    /// 55P03 or 40P01 after a wait. 57P01 if the session has lost its locks.
    pub async fn call(
        &self,
        call: Call,
        limits: WaitLimits,
        session: &Arc<dyn SessionHandle>,
    ) -> Result<(bool, Option<Error>)> {
        self.check_lease(session.as_ref())?;
        if let Some(done) = self.done_before(&call) {
            return Ok((done, None));
        }
        let (done, warning) = match call {
            Call::Lock { key, mode, scope, wait } => {
                let got = self.holds(key, mode) || self.take(key, mode, wait, limits, session).await?;
                if got {
                    self.count(key, mode, scope);
                    self.check_lease(session.as_ref())?;
                }
                (got, None)
            }
            Call::Unlock { key, mode } => match self.unlock(key, mode) {
                true => (true, None),
                false => {
                    let message = format!("you don't own a lock of type {}", mode.name());
                    (false, Some(Error::new(sqlstate::WARNING, message)))
                }
            },
            Call::UnlockAll => {
                self.unlock_all();
                (true, None)
            }
        };
        if !matches!(call, Call::Lock { scope: Scope::Transaction, .. }) {
            self.remember(call, done);
        }
        Ok((done, warning))
    }

    async fn take(
        &self,
        key: LockKey,
        mode: Mode,
        wait: bool,
        limits: WaitLimits,
        session: &Arc<dyn SessionHandle>,
    ) -> Result<bool> {
        let mut request = self.manager.request(key, self.pid, mode, !wait, limits.since, session.clone())?;
        let _span = base::trace::span(base::trace::Kind::LockWait);
        let mut timeout = pin!(async {
            match limits.lock_timeout {
                Some(limit) => tokio::time::sleep(limit).await,
                None => std::future::pending().await,
            }
        });
        if !wait || request.is_answered() {
            // At most it waits for the claim, and not for long.
            return tokio::select! {
                biased;
                answer = request.answer() => answer,
                () = timeout => Err(self.manager.host.lock_timeout()),
            };
        }
        let mut waiting = self.manager.waits.begin(self.pid, key.lock(mode));
        let detail = loop {
            tokio::select! {
                biased;
                answer = request.answer() => return answer,
                () = &mut timeout => return Err(self.manager.host.lock_timeout()),
                verdict = waiting.verdict() => match verdict {
                    Verdict::Fail { detail } => break detail,
                    Verdict::Overtake { .. } => request.overtake(),
                },
            }
        };
        self.forbid_retry();
        Err(Error::new(sqlstate::DEADLOCK_DETECTED, "deadlock detected").detail(detail))
    }
}
