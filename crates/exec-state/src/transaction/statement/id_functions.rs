//! The ids of its transaction as a statement sees them: txid_current(), xmin, pg_current_snapshot().

use std::sync::Arc;

use datum::builtin::Builtin;
use datum::{Datum, Error, Result};

use super::StatementSession;
use super::measurements::Measurement;
use crate::node::Node;
use crate::session::transaction_ids::TransactionIds;

impl StatementSession {
    /// pg_current_snapshot() as a value of this type.
    pub(crate) fn current_snapshot(&self, ty: Builtin) -> Result<Datum> {
        self.measured(Measurement::IdSnapshot, |known| Datum::Packed(ty, known.id_snapshot.clone()))
    }

    /// The bytes of that value. They stay the same while the transaction keeps its snapshot.
    pub(super) async fn measure_id_snapshot(&self) -> Result<Arc<Vec<u8>>> {
        let snapshot = self
            .snapshot
            .as_ref()
            .ok_or_else(|| Error::unsupported("pg_current_snapshot() in this place"))?;
        let read_ts = snapshot.read_ts();
        let known = snapshot.ids.lock().clone().filter(|(known_ts, _)| *known_ts == read_ts);
        if let Some((_, bytes)) = known {
            return Ok(bytes);
        }
        let bytes = Arc::new(self.node.id_snapshot(read_ts, self.is_as_of).await?.encode());
        *snapshot.ids.lock() = Some((read_ts, bytes.clone()));
        Ok(bytes)
    }

    /// pg_xact_status()
    pub(crate) fn transaction_status(&self, id: u64) -> Result<Datum> {
        let status =
            self.measured(Measurement::IdStatus(id), |known| known.id_statuses.get(&id).copied().flatten())?;
        Ok(status.map_or(Datum::Null, |status| Datum::text(status.name())))
    }

    /// txid_current()
    pub(crate) fn transaction_id(&self) -> u64 {
        let mut ids = self.shared.transaction_ids.lock();
        let id = ids.of_transaction(&self.node);
        if let Some(open) = ids.open.as_mut().filter(|open| !open.is_shown) {
            open.is_shown = true;
            // A new id is a reading of the clock.
            self.note_present();
        }
        id
    }

    /// The same, if the transaction has written or has asked for its id.
    pub(crate) fn assigned_transaction_id(&self) -> Option<u64> {
        let is_assigned = self.has_written || self.shared.transaction_ids.lock().used > 0;
        is_assigned.then(|| self.transaction_id())
    }

    /// The xmin of the rows that are written now.
    pub fn written_xmin(&self) -> u32 {
        self.shared.transaction_ids.lock().of_savepoint(&self.node) as u32
    }
}

impl TransactionIds {
    fn draw(&mut self, node: &Node) -> u64 {
        if self.drawn.is_empty() {
            self.drawn.push(self.open.insert(node.ids.registry.open(node.now())).id);
        } else if self.used == self.drawn.len() {
            self.drawn.push(node.ids.registry.draw(node.now()));
        }
        self.used += 1;
        self.drawn[self.used - 1]
    }

    fn of_transaction(&mut self, node: &Node) -> u64 {
        if self.used == 0 { self.draw(node) } else { self.drawn[0] }
    }

    fn of_savepoint(&mut self, node: &Node) -> u64 {
        let outermost = self.of_transaction(node);
        let Some(innermost) = self.savepoints.pop() else { return outermost };
        let id = innermost.unwrap_or_else(|| self.draw(node));
        self.savepoints.push(Some(id));
        id
    }
}
