//! The greatest size of one value, and the memory of all values that are being built.
//!
//! Functions build their results without the memory account of a session. So a process with little memory lowers the
//! limit for one value. And code whose result can be many times larger than its input counts the parts in a
//! `BuildMemory`, so that many threads together cannot exhaust the process either.

use std::cell::Cell;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicUsize, Ordering};

use base::memory::{Account, Reservation};

use crate::error::{Error, Result, sqlstate};
use crate::value::Datum;

/// 1 GiB, as in PostgreSQL.
const DEFAULT: usize = 0x3fff_ffff;
/// A [`BuildMemory`] reserves in steps of this size. So small values never touch the shared account, and never fail.
const STEP_BYTES: usize = 1 << 20;

static BYTES_MAX: AtomicUsize = AtomicUsize::new(DEFAULT);
static BUILDS: OnceLock<Account> = OnceLock::new();

thread_local! {
    static IS_EXEMPT: Cell<bool> = const { Cell::new(false) };
}

/// Decodes a value of the catalog without the limits of this process. A node must be able to read the catalog even if
/// it is busy, or has less memory than the node that wrote the value.
pub fn exempt<T>(decode: impl FnOnce() -> T) -> T {
    let before = IS_EXEMPT.replace(true);
    let decoded = crate::interrupt::shielded(decode);
    IS_EXEMPT.set(before);
    decoded
}

/// Limits the memory of all values that the process builds at one time. Only the first call counts.
pub fn limit_builds(bytes: u64) {
    BUILDS.get_or_init(|| Account::root("the construction of large values", bytes));
}

/// Lowers the limit for the whole process.
pub fn lower(bytes: usize) {
    BYTES_MAX.fetch_min(bytes, Ordering::Relaxed);
}

/// The limit, if it was lowered: the process has little memory.
pub fn lowered() -> Option<usize> {
    Some(value_bytes_max()).filter(|bytes| *bytes < DEFAULT)
}

/// Bytes that one value may have.
pub fn value_bytes_max() -> usize {
    if IS_EXEMPT.get() { DEFAULT } else { BYTES_MAX.load(Ordering::Relaxed) }
}

/// The error for a result beyond the limit: 54000, or 53200 if the limit was lowered.
#[cold]
pub fn too_large() -> Error {
    match lowered() {
        None => Error::new(sqlstate::PROGRAM_LIMIT_EXCEEDED, "requested length too large"),
        Some(bytes) => {
            Error::new(sqlstate::OUT_OF_MEMORY, format!("out of memory: a value is limited to {bytes} bytes"))
        }
    }
}

/// Fails if a value cannot have so many bytes.
#[inline]
pub fn check_bytes(bytes: usize) -> Result<()> {
    if bytes > value_bytes_max() { Err(too_large()) } else { Ok(()) }
}

/// Call this before a value is written as text. Each level of nested rows and arrays doubles the quotes and
/// backslashes of the level below, so 40 rows around one word have a text of a terabyte.
///
/// # Errors
/// 54000 or 53200 if the quotes alone exceed the limit for one value.
#[inline]
pub fn check_quoting(value: &Datum) -> Result<()> {
    match value {
        Datum::Record(_) | Datum::Array(_) if value.row_depth() > 1 => check_bytes(quotes_in_text(value)),
        _ => Ok(()),
    }
}

fn quotes_in_text(value: &Datum) -> usize {
    let in_text = |text: &[u8]| text.iter().filter(|byte| matches!(byte, b'"' | b'\\')).count();
    let parts = match value {
        Datum::Record(row) => &row.fields,
        Datum::Array(array) => &array.items,
        Datum::Text(text) => return in_text(text.as_bytes()),
        Datum::Json(text) => return in_text(text.as_bytes()),
        Datum::Packed(_, bytes) => return in_text(bytes),
        Datum::Jsonb(document) => {
            let mut text = Vec::new();
            document.write(&mut text);
            return in_text(&text);
        }
        _ => return 0,
    };
    let quoted = |part: &Datum| quotes_in_text(part).saturating_add(1).saturating_mul(2);
    parts.iter().map(quoted).fold(0, usize::saturating_add)
}

/// The memory of a value, or of the rows of a function, while it is being built.
#[derive(Default)]
pub struct BuildMemory {
    unreserved_bytes: usize,
    reservation: Option<Reservation>,
}

impl BuildMemory {
    /// Counts a part. 53200 beyond the limit of [`limit_builds`].
    #[inline]
    pub fn grow(&mut self, bytes: usize) -> Result<()> {
        self.unreserved_bytes = self.unreserved_bytes.saturating_add(bytes);
        if self.unreserved_bytes < STEP_BYTES { Ok(()) } else { self.reserve() }
    }

    /// Counts an element, and returns it.
    #[inline]
    pub fn counted(&mut self, element: Datum) -> Result<Datum> {
        self.grow(element.memory_size()).map(|()| element)
    }

    #[cold]
    fn reserve(&mut self) -> Result<()> {
        crate::interrupt::check()?;
        let bytes = std::mem::take(&mut self.unreserved_bytes) as u64;
        let Some(account) = BUILDS.get().filter(|_| !IS_EXEMPT.get()) else { return Ok(()) };
        let reservation = self.reservation.get_or_insert_with(|| account.reservation());
        reservation.grow(bytes).map_err(|error| Error::new(sqlstate::OUT_OF_MEMORY, error.to_string()))
    }
}

/// Collects values, and counts their memory meanwhile.
pub fn collect_values(values: impl Iterator<Item = Result<Datum>>) -> Result<Vec<Datum>> {
    let mut memory = BuildMemory::default();
    values.map(|value| memory.counted(value?)).collect()
}

/// The same for the rows of a set-returning function.
pub fn collect_rows(rows: impl Iterator<Item = Result<Vec<Datum>>>) -> Result<Vec<Vec<Datum>>> {
    let mut memory = BuildMemory::default();
    let mut all = Vec::new();
    for row in rows {
        let row = row?;
        memory.grow(size_of::<Vec<Datum>>() + row.iter().map(Datum::memory_size).sum::<usize>())?;
        all.push(row);
    }
    Ok(all)
}
