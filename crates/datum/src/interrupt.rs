//! [`base::interrupt`] with the errors of SQL: how loops over a user's values, and the compiler of statements, stop.

pub use base::interrupt::{Interrupt, checkpoint, shielded};
pub use base::long_polls::leave_worker;

use crate::error::{Error, Result, sqlstate};

/// What parsing, binding or planning a statement may allocate, and how much more for each byte of its text.
const COMPILE_BYTES_MAX: u64 = 1 << 30;
const COMPILE_BYTES_PER_BYTE: u64 = 512;

/// Fails if the statement has to stop. A loop that can take long calls it in each round: it costs almost nothing.
#[inline]
pub fn check() -> Result<()> {
    Ok(base::interrupt::check()?)
}

/// Runs code that cannot fail, and ends it at a [`checkpoint`] if the statement has to stop.
#[inline]
pub fn stoppable<T>(work: impl FnOnce() -> T) -> Result<T> {
    Ok(base::interrupt::stoppable(work)?)
}

/// Parses, binds or plans a statement whose text has so many bytes. Each level of a recursion can end it.
///
/// # Errors
/// Those of `work`; 53200 if it needs too much memory, 54001 if it needs too much stack, 57014 if it is cancelled.
pub fn compiling<T>(text_bytes: usize, work: impl FnOnce() -> Result<T>) -> Result<T> {
    base::interrupt::limited(COMPILE_BYTES_MAX + COMPILE_BYTES_PER_BYTE * text_bytes as u64, work)?
}

impl From<Interrupt> for Error {
    #[cold]
    fn from(interrupt: Interrupt) -> Error {
        match interrupt {
            Interrupt::Canceled => {
                Error::new(sqlstate::QUERY_CANCELED, "canceling statement due to user request")
            }
            Interrupt::TimedOut => {
                Error::new(sqlstate::QUERY_CANCELED, "canceling statement due to statement timeout")
            }
            Interrupt::TooLarge(bytes) => Error::new(
                sqlstate::OUT_OF_MEMORY,
                format!("out of memory: the plan of this statement is limited to {bytes} bytes"),
            ),
            Interrupt::OutOfMemory => Error::new(
                sqlstate::OUT_OF_MEMORY,
                "out of memory: the node is near the limit of its process",
            ),
            Interrupt::TooDeep => Error::new(sqlstate::STATEMENT_TOO_COMPLEX, "stack depth limit exceeded"),
            Interrupt::NoThread => {
                Error::new(sqlstate::INSUFFICIENT_RESOURCES, "too many statements compute at the same time")
            }
        }
    }
}
