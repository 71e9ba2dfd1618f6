//! The memory of what a session keeps between its statements: prepared statements, cursors and named portals.
//!
//! It has a limit of its own. So the statements that a pool of connections has prepared take no memory from queries.

use base::memory::Reservation;
use datum::error::sqlstate;
use datum::interrupt::Interrupt;
use datum::{Datum, Error, Result};
use exec_state::basics::error::out_of_memory;

use super::Session;
use super::portal::{Portal, Prepared};

/// About what a statement or a portal needs beside its text, its plan and its parameters.
pub(super) const FIXED_BYTES: u64 = 1 << 10;

impl Session {
    /// Counts a prepared statement that has been bound.
    pub(super) fn reserve_statement(&self, prepared: &Prepared) -> Result<Reservation> {
        self.reserve_kept(statement_bytes(prepared))
    }

    /// Counts a portal, with its statement unless that is counted already.
    pub(super) fn reserve_portal(&self, portal: &Portal) -> Result<Reservation> {
        let params: usize = portal.params.iter().map(Datum::memory_size).sum();
        let is_counted = portal.prepared.memory.get().is_some();
        self.reserve_kept(params as u64 + if is_counted { 0 } else { statement_bytes(&portal.prepared) })
    }

    /// The last one may exceed the limit, so that a session can prepare any statement that it can run.
    fn reserve_kept(&self, bytes: u64) -> Result<Reservation> {
        let (kept, limit) = (&self.shared.kept_memory, self.node.config.session_bytes_max);
        let refused = |error: Error| error.hint("Close cursors, or deallocate prepared statements.");
        if base::heap::is_too_much(kept.used()) {
            return Err(refused(Interrupt::OutOfMemory.into()));
        }
        let reserved = kept.reserve(FIXED_BYTES + bytes).map_err(|error| refused(out_of_memory(error)))?;
        let reserved = Some(reserved).filter(|own| kept.used() - own.bytes() < limit);
        reserved.ok_or_else(|| {
            let message = format!(
                "out of memory: the prepared statements and cursors of a session are limited to {limit} bytes"
            );
            refused(Error::new(sqlstate::OUT_OF_MEMORY, message))
        })
    }
}

fn statement_bytes(prepared: &Prepared) -> u64 {
    bytes_of(&prepared.text, prepared.last_bound().map_or(0, |bound| bound.bytes))
}

/// The syntax tree has about the size of the plan, and repeats the literals of the text.
pub(super) fn bytes_of(text: &str, plan_bytes: u64) -> u64 {
    3 * text.len() as u64 + 2 * plan_bytes
}
