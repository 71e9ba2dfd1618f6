//! Executes the calls of advisory lock functions: waits for locks, and looks for deadlocks meanwhile.

use std::sync::Arc;
use std::time::Duration;

use datum::error::sqlstate;
use datum::{Error, Result};
use tokio::time::Instant;

use super::deadlock::Cycle;
use super::{Call, LockKey, Mode, Scope, SessionLocks};
use crate::error::lock_timeout;
use crate::node::Node;

/// How long a session waits for a lock.
pub(crate) struct WaitLimits {
    /// lock_timeout
    pub lock_timeout: Option<Duration>,
    /// deadlock_timeout
    pub deadlock_timeout: Duration,
}

impl SessionLocks {
    /// Executes a call. Returns whether it succeeded, and a warning if there was nothing to unlock.
    ///
    /// # Errors
    /// 55P03 or 40P01 after a wait.
    pub async fn call(
        &self,
        node: &Arc<Node>,
        call: Call,
        limits: WaitLimits,
    ) -> Result<(bool, Option<Error>)> {
        if let Some(done) = self.done_before(&call) {
            return Ok((done, None));
        }
        let (done, warning) = match call {
            Call::Lock { key, mode, scope, wait } => {
                let got = self.holds(key, mode) || self.take(node, key, mode, wait, limits).await?;
                if got {
                    self.count(key, mode, scope);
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
        node: &Arc<Node>,
        key: LockKey,
        mode: Mode,
        wait: bool,
        limits: WaitLimits,
    ) -> Result<bool> {
        let mut waiting = self.manager.request(key, self.pid, mode, !wait, node.now())?;
        let _span = base::trace::span(base::trace::Kind::LockWait);
        let asked = Instant::now();
        let mut look = limits.deadlock_timeout;
        let mut seen: Option<Cycle> = None;
        loop {
            let next = limits.lock_timeout.map_or(look, |limit| limit.min(look));
            tokio::select! {
                biased;
                answer = waiting.answer() => return answer,
                () = tokio::time::sleep_until(asked + next) => {}
            }
            if limits.lock_timeout.is_some_and(|limit| asked.elapsed() >= limit) {
                return Err(lock_timeout());
            }
            if let Some(deadlock) = node.deadlock(self.pid) {
                self.forbid_retry();
                return Err(deadlock);
            }
            if !node.is_sole_gateway() && self.holds_any() {
                let cycle = match self.manager.cycle(self.pid).await {
                    Ok(cycle) => cycle,
                    Err(error) => {
                        tracing::debug!(%error, "cannot check for a deadlock between nodes; will try again");
                        None
                    }
                };
                if let (Some(earlier), Some(now)) = (&seen, &cycle)
                    && now.confirms(earlier)
                {
                    self.forbid_retry();
                    return Err(Error::new(sqlstate::DEADLOCK_DETECTED, "deadlock detected")
                        .detail("Sessions of several nodes wait for each other's advisory locks."));
                }
                seen = cycle;
            }
            look = asked.elapsed() + limits.deadlock_timeout;
        }
    }
}
