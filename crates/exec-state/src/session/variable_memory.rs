//! [`VariableMemory`]: counts the large values in the variables of a routine as memory of its session.
//!
//! An assignment or a call shares a value and does not copy it. So the session knows each large value by its address,
//! and counts it once: an array that is passed down a recursion is neither counted nor measured at each level.

use std::sync::Arc;

use base::map::HashMap;
use base::memory::{Account, Reservation};
use datum::{Datum, Result};

use super::SessionShared;
use crate::basics::error::out_of_memory;

/// Smaller values are not counted. The length of a routine and the depth of calls limit their number.
const COUNTED_BYTES_MIN: usize = 1024;

/// The large values in the variables of one call. Dropping it releases them.
pub struct VariableMemory {
    session: Arc<SessionShared>,
    /// The address of the value of each variable, if it is large. It ends after the last variable that had one.
    addresses: Vec<Option<usize>>,
}

/// The large values in the variables of all running routines of a session, by address.
#[derive(Default)]
pub(crate) struct HeldValues(HashMap<usize, HeldValue>);

struct HeldValue {
    /// Keeps the address from being used for another value.
    _value: Datum,
    variables: usize,
    memory: Reservation,
}

impl VariableMemory {
    pub fn new(session: Arc<SessionShared>) -> VariableMemory {
        VariableMemory { session, addresses: Vec::new() }
    }

    /// Counts a value in place of the variable's last one. After 53200 the last one still counts.
    pub fn assign(&mut self, variable: usize, value: &Datum, account: &Account) -> Result<()> {
        self.replace(variable, value, account, Datum::memory_size)
    }

    /// The same for a value whose memory is the business of the caller.
    pub fn lend(&mut self, variable: usize, value: &Datum, account: &Account) -> Result<()> {
        self.replace(variable, value, account, |_| COUNTED_BYTES_MIN)
    }

    fn replace(
        &mut self,
        variable: usize,
        value: &Datum,
        account: &Account,
        measure: fn(&Datum) -> usize,
    ) -> Result<()> {
        let old = self.addresses.get(variable).copied().flatten();
        let mut new = address_if_large(value);
        if old == new {
            return Ok(());
        }
        let mut held = self.session.held_values.lock();
        if let Some(address) = new {
            if let Some(known) = held.0.get_mut(&address) {
                known.variables += 1;
            } else if let bytes @ COUNTED_BYTES_MIN.. = measure(value) {
                let memory = held.reserve(bytes as u64, old, account)?;
                held.0.insert(address, HeldValue { _value: value.clone(), variables: 1, memory });
            } else {
                new = None;
            }
        }
        if let Some(address) = old {
            held.release(address);
        }
        if self.addresses.len() <= variable {
            self.addresses.resize(variable + 1, None);
        }
        self.addresses[variable] = new;
        Ok(())
    }
}

impl Drop for VariableMemory {
    fn drop(&mut self) {
        for address in self.addresses.iter().flatten() {
            self.session.held_values.lock().release(*address);
        }
    }
}

impl HeldValues {
    /// Takes over the memory of the `replaced` value if no other variable has it, so that an array can grow up to the
    /// limit, and not only to half of it.
    fn reserve(&mut self, bytes: u64, replaced: Option<usize>, account: &Account) -> Result<Reservation> {
        let last = replaced.and_then(|address| self.0.get_mut(&address)).filter(|held| held.variables == 1);
        let Some(HeldValue { memory, .. }) = last else {
            return account.reserve(bytes).map_err(out_of_memory);
        };
        let before = memory.bytes();
        if bytes > before {
            memory.grow(bytes - before).map_err(out_of_memory)?;
        } else {
            memory.shrink(before - bytes);
        }
        Ok(std::mem::replace(memory, account.reservation()))
    }

    fn release(&mut self, address: usize) {
        let Some(held) = self.0.get_mut(&address) else { return };
        held.variables -= 1;
        if held.variables == 0 {
            self.0.remove(&address);
        }
    }
}

/// The address of a value's contents, unless it is plain to see that they are small.
fn address_if_large(value: &Datum) -> Option<usize> {
    let address = match value {
        // Measuring these takes a walk over all of their elements.
        Datum::Array(array) => return Some(Arc::as_ptr(array).addr()),
        Datum::Jsonb(document) => return Some(Arc::as_ptr(document).addr()),
        Datum::Text(text) => text.as_bytes().as_ptr().addr(),
        Datum::Json(text) => text.as_bytes().as_ptr().addr(),
        Datum::Bytea(bytes) => Arc::as_ptr(bytes).addr(),
        Datum::Packed(_, bytes) => Arc::as_ptr(bytes).addr(),
        Datum::Record(row) => Arc::as_ptr(row).addr(),
        _ => return None,
    };
    (value.memory_size() >= COUNTED_BYTES_MIN).then_some(address)
}
