//! [`Waiter`]: what can end a session's wait for a table lock, besides the lock.

use std::future::pending;

use lock_waits::{Lock, Mode, Object, Party, SessionWait, Verdict};
use tokio::time::{Instant, sleep_until};

use crate::acquire::{Error, Options, Wait};
use crate::request::Request;
use crate::session::SessionLocks;

/// A wait for one lock. It begins when [`Waiter::interrupted`] is first called.
pub(crate) struct Waiter<'a> {
    session: &'a SessionLocks,
    table: u32,
    mode: Mode,
    options: Options,
    /// The end of [`Wait::Drain`], for all locks of a call.
    drain_end: Option<Instant>,
    began: Option<Instant>,
    in_graph: Option<SessionWait>,
}

impl<'a> Waiter<'a> {
    pub fn new(
        session: &'a SessionLocks,
        (table, mode): (u32, Mode),
        options: Options,
        called: Instant,
    ) -> Waiter<'a> {
        let drain_end = match options.wait {
            Wait::Drain(limit) => Some(called + limit),
            Wait::Block | Wait::NoWait => None,
        };
        Waiter { session, table, mode, options, drain_end, began: None, in_graph: None }
    }

    /// Resolves when the wait must end: with `Ok` at the end of a drain. `request` is the one that waits in a queue.
    /// The future can be dropped and made again.
    pub async fn interrupted(&mut self, request: Option<&Request>) -> Result<(), Error> {
        let SessionLocks { manager, owner, database, .. } = self.session;
        if self.options.wait == Wait::NoWait {
            return Err(Error::NotAvailable { table: self.table });
        }
        let began = *self.began.get_or_insert_with(|| {
            manager.metrics.waits.inc();
            Instant::now()
        });
        // A drain ends by itself, so it is no part of a deadlock.
        if let Some(end) = self.drain_end {
            sleep_until(end).await;
            return Ok(());
        }
        let lock =
            Lock { object: Object::Relation { database: *database, relation: self.table }, mode: self.mode };
        let in_graph = self.in_graph.get_or_insert_with(|| manager.waits.begin(owner.pid, lock));
        let deadline = self.options.timeout.map(|limit| began + limit);
        loop {
            let late = async {
                match deadline {
                    Some(deadline) => sleep_until(deadline).await,
                    None => pending().await,
                }
            };
            let verdict = tokio::select! {
                biased;
                verdict = in_graph.verdict() => verdict,
                () = late => return Err(Error::Timeout),
            };
            match (verdict, request) {
                (Verdict::Fail { detail }, _) => return Err(Error::Deadlock { detail }),
                (Verdict::Overtake { party: Party::Session(pid) }, Some(request)) => {
                    manager.overtake(request, pid);
                }
                (Verdict::Overtake { .. }, _) => {}
            }
        }
    }
}
