//! Where a session waits for its [limits](crate::session::limits), and where it checks the stored bytes (RL4).
//!
//! ```text
//!   before a statement      its share of CPU time; before a transaction's first write, the rate of writes
//!   between batches         its share of CPU time (`admission::due_turn`)
//!   before COMMIT           the stored bytes; the rate of writes, unless it is small and has waited before
//!   from then on            nothing
//! ```

mod definitions;
mod measure;
pub(crate) mod view;

use std::sync::Arc;

use admission::{FairRate, Waiting};
use datum::Result;
use datum::error::sqlstate;
use proto::BoxFuture;
use sql::StatementKind;

use crate::node::Node;
use crate::session::builds::OwnedJob;
use crate::session::limits::{Committing, Limit, LimitKind, Meter, Room, SessionLimits};
use crate::transaction::Tx;

/// A commit up to this size does not wait with its locks, if its transaction has waited before its first write.
const SMALL_COMMIT_BYTES: u64 = 8 << 10;

/// The bytes of a database that a job is copying. They count for `storage_limit` until they can be measured.
pub struct CopyRoom {
    _rooms: Vec<Room>,
}

impl SessionLimits {
    /// Waits before a statement of the client that is no transaction control.
    pub fn before_statement<'a>(&'a self, kind: StatementKind, tx: Option<&Tx>) -> BoxFuture<'a, ()> {
        use StatementKind::{Delete, Insert, Merge, Select, Session, Show, Update};
        let has_writes = tx.is_some_and(|tx| tx.txn().has_writes());
        let has_locks = has_writes || tx.is_some_and(Tx::has_locks);
        let writes = matches!(kind, Insert | Update | Delete | Merge);
        let mut state = self.state.lock();
        state.only_deletes = match kind {
            Delete => !has_writes || state.only_deletes,
            Select | Session(_) | Show => has_writes && state.only_deletes,
            _ => false,
        };
        let estimate = state.paid.1.min(SMALL_COMMIT_BYTES);
        let limits = if writes && !has_locks { state.limits.clone() } else { Vec::new() };
        drop(state);
        Box::pin(async move {
            if !limits.is_empty() {
                self.wait_for_rates(&limits, estimate, false).await;
                self.state.lock().has_waited = true;
            }
            self.payer.change(|terms| terms.is_urgent = has_locks);
            if let Some(turn) = self.payer.turn_before_statement() {
                turn.await;
            }
            self.payer.change(|terms| terms.is_urgent = has_locks || writes);
        })
    }

    /// Checks the stored bytes, and waits for the rates of writes.
    ///
    /// # Errors
    /// 53400 above a `storage_limit`.
    pub fn before_commit<'a>(&'a self, node: &'a Node, tx: &'a mut Tx) -> BoxFuture<'a, Result<()>> {
        Box::pin(async move {
            self.payer.change(|terms| terms.is_committing = true);
            let mut committing = Committing { payer: self.payer.clone(), rooms: Vec::new() };
            let (age, bytes) = (tx.txn().age(), tx.txn().written_bytes());
            let (limits, has_waited, only_deletes, paid) = {
                let mut state = self.state.lock();
                let paid = if state.paid.0 == age { state.paid.1 } else { 0 };
                (state.limits.clone(), std::mem::take(&mut state.has_waited), state.only_deletes, paid)
            };
            if limits.iter().any(|limit| limit.kind == LimitKind::Storage) {
                let jobs: Vec<_> = tx.effects.online.builds.iter().map(|build| build.job.clone()).collect();
                let defined = definitions::added_bytes(tx);
                let built = measure::built_bytes(node, &jobs).await?;
                let added = measure::added_bytes(tx.txn()).await? + defined + built;
                if added > 0 {
                    for limit in &limits {
                        committing.rooms.extend(measure::take_room(node, limit, added, only_deletes).await?);
                    }
                }
            }
            let owed = bytes.saturating_sub(paid);
            if owed > SMALL_COMMIT_BYTES || (owed > 0 && !has_waited && paid == 0) {
                self.wait_for_rates(&limits, owed, true).await;
            }
            rates(&limits).into_iter().for_each(|rate| rate.charge(owed as f64));
            self.state.lock().paid = (age, paid + owed);
            tx.committing = Some(Box::new(committing));
            Ok(())
        })
    }

    /// Checks that what the jobs of a transaction have written so far could be committed, so that they cannot fill the
    /// disks first. If that cannot be measured now, the commit decides.
    ///
    /// # Errors
    /// 53400 above a `storage_limit`.
    pub fn check_builds<'a>(&'a self, node: &'a Node, jobs: Vec<Arc<OwnedJob>>) -> BoxFuture<'a, Result<()>> {
        let mut limits = self.state.lock().limits.clone();
        limits.retain(|limit| limit.kind == LimitKind::Storage);
        Box::pin(async move {
            if limits.is_empty() {
                return Ok(());
            }
            let Ok(built @ 1..) = measure::built_bytes(node, &jobs).await else { return Ok(()) };
            check_room(node, &limits, built).await
        })
    }

    /// Before a job copies a database of about this size: checks the stored bytes, and pays for the rates of writes.
    ///
    /// # Errors
    /// 53400 above a `storage_limit`.
    pub fn pay_for_copy<'a>(&'a self, node: &'a Node, bytes: u64) -> BoxFuture<'a, Result<()>> {
        let limits = self.in_all_databases();
        Box::pin(async move {
            check_room(node, &limits, bytes.max(1)).await?;
            self.pay_rates(&limits, bytes).await;
            Ok(())
        })
    }

    /// Counts the bytes of a copy as stored while its job runs.
    ///
    /// # Errors
    /// 53400 above a `storage_limit`.
    pub fn room_for_copy<'a>(&self, node: &'a Node, bytes: u64) -> BoxFuture<'a, Result<CopyRoom>> {
        let limits = self.in_all_databases();
        Box::pin(async move { Ok(CopyRoom { _rooms: take_rooms(node, &limits, bytes.max(1)).await? }) })
    }

    /// The limits that hold in a new database. Those of the session's database would stop the writers of a template.
    fn in_all_databases(&self) -> Vec<Arc<Limit>> {
        self.state.lock().limits.iter().filter(|limit| limit.database.is_none()).cloned().collect()
    }

    /// Waits for the rates of writes, and pays for bytes that a job is about to write.
    pub fn before_job_writes(&self, bytes: u64) -> BoxFuture<'_, ()> {
        let limits = self.state.lock().limits.clone();
        Box::pin(async move { self.pay_rates(&limits, bytes).await })
    }

    async fn pay_rates(&self, limits: &[Arc<Limit>], bytes: u64) {
        self.wait_for_rates(limits, bytes, false).await;
        rates(limits).into_iter().for_each(|rate| rate.charge(bytes as f64));
    }

    async fn wait_for_rates(&self, limits: &[Arc<Limit>], bytes: u64, is_urgent: bool) {
        let _waiting = Waiting::begin(&self.write_waits);
        for rate in rates(limits) {
            rate.turn(self.pid, bytes as f64, is_urgent, || false).await;
        }
    }
}

async fn check_room(node: &Node, limits: &[Arc<Limit>], bytes: u64) -> Result<()> {
    take_rooms(node, limits, bytes).await?.into_iter().for_each(Room::give_back);
    Ok(())
}

/// Passes over a limit that cannot be measured now.
async fn take_rooms(node: &Node, limits: &[Arc<Limit>], bytes: u64) -> Result<Vec<Room>> {
    let mut rooms = Vec::new();
    for limit in limits {
        match measure::take_room(node, limit, bytes, false).await {
            Ok(room) => rooms.extend(room),
            Err(error) if error.code() == sqlstate::CONFIGURATION_LIMIT_EXCEEDED => {
                rooms.into_iter().for_each(Room::give_back);
                return Err(error);
            }
            Err(_) => {}
        }
    }
    Ok(rooms)
}

fn rates(limits: &[Arc<Limit>]) -> Vec<&FairRate> {
    limits.iter().filter_map(|it| if let Meter::Rate(rate) = &it.meter { Some(rate) } else { None }).collect()
}
