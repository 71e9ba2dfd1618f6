//! The bytes that the process and each thread have allocated, and how much one piece of work may hold.
//!
//! The program's allocator calls [`count`]. Without such an allocator, as in the simulator, all counts stay at zero.
//!
//! [Accounts](crate::memory) limit the memory that code reserves. These counts also see what nobody reserves, so they
//! are the last defence of the process: see [`is_too_much`].

use std::cell::Cell;
use std::sync::atomic::{AtomicIsize, AtomicU64, Ordering::Relaxed};

/// A thread adds to the shared count in steps of this size, so that threads seldom touch it.
const STEP_BYTES: usize = 64 << 10;
/// Work that holds less is never refused.
const SMALL_BYTES: u64 = 1 << 20;

static PROCESS_BYTES: AtomicIsize = AtomicIsize::new(0);
static PROCESS_BYTES_MAX: AtomicU64 = AtomicU64::new(u64::MAX);

thread_local! {
    /// Both are constant and have no destructor, so that their use allocates nothing.
    static UNREPORTED_BYTES: Cell<isize> = const { Cell::new(0) };
    static REPORTED_BYTES: Cell<isize> = const { Cell::new(0) };
}

/// Counts bytes that this thread has allocated, or with a negative number, freed.
#[inline]
pub fn count(bytes: isize) {
    let unreported = UNREPORTED_BYTES.get().wrapping_add(bytes);
    UNREPORTED_BYTES.set(unreported);
    if unreported.unsigned_abs() >= STEP_BYTES {
        report();
    }
}

/// Adds the count of this thread to that of the process. A thread calls it before it ends.
pub fn report() {
    let bytes = UNREPORTED_BYTES.replace(0);
    REPORTED_BYTES.set(REPORTED_BYTES.get().wrapping_add(bytes));
    PROCESS_BYTES.fetch_add(bytes, Relaxed);
    if bytes > 0 {
        crate::long_polls::note_allocation(bytes.unsigned_abs());
        crate::interrupt::look_soon();
    }
}

/// What the process has allocated and not freed.
pub fn process_bytes() -> u64 {
    PROCESS_BYTES.load(Relaxed).max(0) as u64
}

/// What this thread has allocated, less what it has freed. Only the difference of two readings has a meaning.
#[inline]
pub fn thread_bytes() -> isize {
    REPORTED_BYTES.get().wrapping_add(UNREPORTED_BYTES.get())
}

/// How much more this thread holds than at an earlier reading of [`thread_bytes`].
pub fn growth_since(reading: isize) -> u64 {
    thread_bytes().wrapping_sub(reading).max(0) as u64
}

/// Sets the memory that the whole process may use.
pub fn limit_process(bytes: u64) {
    PROCESS_BYTES_MAX.store(bytes, Relaxed);
}

/// Whether work that holds so many bytes must end, because the process is near its limit.
pub fn is_too_much(bytes: u64) -> bool {
    let (limit, heap) = (PROCESS_BYTES_MAX.load(Relaxed), process_bytes());
    // Pages stay resident for a while after they were freed. So they count only beside a large heap.
    if bytes <= SMALL_BYTES || heap <= limit / 4 {
        return false;
    }
    let Resident { anonymous, of_files } = resident().unwrap_or_default();
    // The program's code must not be pushed out either, but some of it is not needed any more.
    bytes > allowance(limit, heap.max(anonymous + of_files.saturating_sub(limit / 8)))
}

/// The largest consumers end first. Mostly that makes room for the others.
fn allowance(limit: u64, used: u64) -> u64 {
    match used {
        _ if used > limit / 8 * 7 => SMALL_BYTES,
        _ if used > limit / 5 * 4 => limit / 16,
        _ => u64::MAX,
    }
}

/// The resident bytes of the process.
#[derive(Clone, Copy, Debug, Default)]
pub struct Resident {
    /// Those that the kernel cannot take back.
    pub anonymous: u64,
    /// Those that it can read again.
    pub of_files: u64,
}

/// The resident memory now. Only Linux tells.
pub fn resident() -> Option<Resident> {
    let text = std::fs::read_to_string("/proc/self/statm").ok()?;
    // SAFETY: the call has no preconditions.
    let page = u64::try_from(unsafe { libc::sysconf(libc::_SC_PAGESIZE) }).ok()?;
    let mut sizes = text.split(' ').skip(1).map(|pages| Some(pages.parse::<u64>().ok()? * page));
    let (all, of_files) = sizes.next()?.zip(sizes.next()?)?;
    Some(Resident { anonymous: all.saturating_sub(of_files), of_files })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_fuller_the_process_the_less_may_one_piece_of_work_hold() {
        let allowed = [800, 850, 900].map(|used: u64| allowance(1024 << 20, used << 20));
        assert_eq!(allowed, [u64::MAX, 64 << 20, 1 << 20]);
    }

    #[test]
    fn a_thread_knows_its_exact_growth() {
        let before = thread_bytes();
        [100, 1 << 20, -30].into_iter().for_each(count);
        assert_eq!(growth_since(before), (1 << 20) + 70);
        count(-(2 << 20));
        assert_eq!(growth_since(before), 0);
    }
}
