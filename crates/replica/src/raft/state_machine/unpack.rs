//! Applies commands whose writes are [packed](storage::mvcc::packed).
//!
//! A packed resolution takes its values from the intents in the engine (T3a). The leaseholder had applied these before it
//! proposed the resolution, so they come from earlier entries. The pending batch is therefore written first.

use std::io;

use proto::wire::replication::Command;
use storage::WriteBatch;
use storage::mvcc::packed;

use super::{StateMachine, failed};
use crate::planted::Bug;
use crate::raft::types::RaftEntry;

fn commands(entry: &RaftEntry) -> &[Command] {
    match &entry.payload {
        openraft::EntryPayload::Normal(proposal) => &proposal.0.commands,
        _ => &[],
    }
}

/// Whether an entry needs [`StateMachine::unpack`].
pub(super) fn is_packed(entry: &RaftEntry) -> bool {
    commands(entry).iter().any(|command| packed::is_packed(&command.writes))
}

impl StateMachine {
    /// Whether all earlier entries must be in the engine before this one is unpacked.
    pub(super) fn reads_intents(&self, entry: &RaftEntry) -> bool {
        commands(entry).iter().any(|command| packed::needs_intents(&command.writes))
            && !self.bugs.has(Bug::UnpackBeforeWrite)
    }

    /// Prepares the writes of the next entry, on a thread that may wait for the disk. Returns whether all intents were found.
    /// They may be missing for a command that the chain will refuse (T6).
    pub(super) async fn unpack(&mut self, entry: &RaftEntry) -> io::Result<bool> {
        let mut is_complete = true;
        for command in commands(entry) {
            if packed::is_packed(&command.writes) {
                let data = self.data.clone();
                let bytes = command.writes.clone();
                let unpacking =
                    move || data.snapshot().and_then(|snapshot| packed::unpack(&bytes, &*snapshot));
                match self.env.run_blocking(unpacking).await.map_err(failed)? {
                    Some(writes) => self.unpacked.push((command.number, writes)),
                    None => is_complete = false,
                }
            }
        }
        Ok(is_complete)
    }

    /// In place of [`StateMachine::unpack`], if nothing is written.
    pub(super) fn skip_packed(&mut self, entry: &RaftEntry) {
        self.unpacked = commands(entry).iter().map(|command| (command.number, WriteBatch::new())).collect();
    }

    /// The writes of a command that is applied.
    pub(super) fn writes_of(&mut self, command: &Command) -> io::Result<WriteBatch> {
        if !packed::is_packed(&command.writes) {
            return WriteBatch::from_bytes(&command.writes).map_err(|e| self.corrupt(e));
        }
        base::sometimes!("a packed command was applied");
        let place = self.unpacked.iter().position(|(number, _)| *number == command.number);
        let writes = place.map(|place| self.unpacked.swap_remove(place).1);
        base::check_invariant!(writes.is_some(), "T3a: {} lacks an intent that its log resolves", self.group)
            .map_err(io::Error::other)?;
        writes.ok_or_else(|| self.corrupt("an intent is missing"))
    }
}
