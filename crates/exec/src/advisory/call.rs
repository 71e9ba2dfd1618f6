//! Executes the calls of advisory lock functions: waits for locks, and for verdicts on these waits.

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use base::version::Version;
use datum::error::sqlstate;
use datum::{Error, Result};
use lock_waits::Verdict;

use super::deadlock::Cycle;
use super::{Call, LockKey, Mode, Scope, SessionLocks};
use crate::cancel::CancelHandle;
use crate::error::lock_timeout;
use crate::node::Node;
use crate::waits::deadlock_detected;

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
    /// 55P03 or 40P01 after a wait. 57P01 if the session has lost its locks.
    pub async fn call(
        &self,
        node: &Arc<Node>,
        call: Call,
        limits: WaitLimits,
        cancel: &CancelHandle,
    ) -> Result<(bool, Option<Error>)> {
        self.check_lease(cancel)?;
        if let Some(done) = self.done_before(&call) {
            return Ok((done, None));
        }
        let (done, warning) = match call {
            Call::Lock { key, mode, scope, wait } => {
                let got = self.holds(key, mode) || self.take(node, key, mode, wait, limits, cancel).await?;
                if got {
                    self.count(key, mode, scope);
                    self.check_lease(cancel)?;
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
        cancel: &CancelHandle,
    ) -> Result<bool> {
        let mut request = self.manager.request(key, self.pid, mode, !wait, node.now(), cancel.clone())?;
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
                () = timeout => Err(lock_timeout()),
            };
        }
        let mut waiting = node.waits.begin(self.pid, key.lock(mode));
        let mut older_search = pin!(self.search_by_lists(node, limits.deadlock_timeout));
        let detail = loop {
            tokio::select! {
                biased;
                answer = request.answer() => return answer,
                () = &mut timeout => return Err(lock_timeout()),
                verdict = waiting.verdict() => match verdict {
                    Verdict::Fail { detail } => break detail,
                    Verdict::Overtake { .. } => request.overtake(),
                },
                () = &mut older_search => {
                    break "Sessions of several nodes wait for each other's advisory locks.".to_owned();
                }
            }
        };
        self.forbid_retry();
        Err(deadlock_detected(detail))
    }

    /// Below cluster version 6: completes if this session must end a deadlock among advisory locks of several nodes.
    async fn search_by_lists(&self, node: &Node, every: Duration) {
        let mut seen: Option<Cycle> = None;
        while !node.version.is_active(Version::RELEASE_0_3) {
            tokio::time::sleep(every).await;
            if node.is_sole_gateway() || !self.holds_any() {
                continue;
            }
            let cycle = Box::pin(self.manager.cycle(self.pid)).await.unwrap_or_else(|error| {
                tracing::debug!(%error, "cannot check for a deadlock between nodes; will try again");
                None
            });
            if cycle.as_ref().zip(seen.as_ref()).is_some_and(|(now, earlier)| now.confirms(earlier)) {
                return;
            }
            seen = cycle;
        }
        std::future::pending().await
    }
}
