//! [`LentMachine`]: the state machine of a range, while an openraft instance uses it.
//!
//! openraft drops its state machine when it stops. A replica that hibernates needs it again for its next instance.

use std::io;
use std::sync::Arc;

use futures::Stream;
use openraft::OptionalSend;
use openraft::storage::{EntryResponder, RaftStateMachine};
use openraft::type_config::alias::SnapshotOf;
use tokio::sync::{Mutex, OwnedMutexGuard};

use super::snapshot::RangeSnapshot;
use super::state_machine::{StateMachine, VirtualSnapshot};
use super::types::{RaftLogId, RaftStoredMembership, SnapshotMeta, Types};

/// Owns a state machine, and lends it to one instance at a time. Clones share it.
#[derive(Clone)]
pub(super) struct Lender(Arc<Mutex<Owned>>);

struct Owned {
    machine: StateMachine,
    /// A write has failed or was interrupted, so the state in memory may be ahead of the engine.
    is_torn: bool,
}

/// Lends the state machine of a range to one openraft instance, until that drops it.
pub(super) struct LentMachine(OwnedMutexGuard<Owned>);

impl Lender {
    pub(super) fn new(machine: StateMachine) -> Lender {
        Lender(Arc::new(Mutex::new(Owned { machine, is_torn: false })))
    }

    /// Waits until the last instance has dropped the state machine.
    pub(super) async fn lend(&self) -> io::Result<LentMachine> {
        let owned = self.0.clone().lock_owned().await;
        match owned.is_torn {
            true => Err(io::Error::other("the state machine has failed")),
            false => Ok(LentMachine(owned)),
        }
    }
}

impl RaftStateMachine<Types> for LentMachine {
    type SnapshotData = RangeSnapshot;
    type SnapshotBuilder = VirtualSnapshot;

    async fn applied_state(&mut self) -> io::Result<(Option<RaftLogId>, RaftStoredMembership)> {
        self.0.machine.applied_state().await
    }

    async fn apply<S>(&mut self, entries: S) -> io::Result<()>
    where
        S: Stream<Item = io::Result<EntryResponder<Types>>> + Unpin + OptionalSend,
    {
        self.0.is_torn = true;
        self.0.machine.apply(entries).await?;
        self.0.is_torn = false;
        Ok(())
    }

    async fn get_snapshot_builder(&mut self) -> VirtualSnapshot {
        self.0.machine.get_snapshot_builder().await
    }

    async fn install_snapshot(&mut self, meta: &SnapshotMeta, snapshot: RangeSnapshot) -> io::Result<()> {
        self.0.is_torn = true;
        self.0.machine.install_snapshot(meta, snapshot).await?;
        self.0.is_torn = false;
        Ok(())
    }

    async fn get_current_snapshot(&mut self) -> io::Result<Option<SnapshotOf<Types, RangeSnapshot>>> {
        self.0.machine.get_current_snapshot().await
    }
}
