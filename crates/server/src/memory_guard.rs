//! Keeps a process below the memory limit of its container.
//!
//! Statements reserve an estimate of their memory, and ranges, connections and the allocator reserve nothing. So the
//! guard watches the resident memory. When that nears the limit, the guard itself reserves what statements have left.
//! A statement that grows then spills to disk or fails with 53200, and the kernel need not kill the process.

use std::time::Duration;

use base::memory::{Account, Reservation};
use base::metrics::Gauge;

/// Interval between two looks. A statement allocates about 20 MB in this time.
const LOOK_EVERY: Duration = Duration::from_millis(50);
/// Always left to statements, so that small ones work and an operator can look for the cause.
const LEFT_BYTES_MIN: u64 = 8 << 20;

/// Runs for ever. `withheld` shows what the guard has reserved.
pub async fn run(statements: Account, process_bytes: u64, withheld: Gauge) {
    let mut held = statements.reservation();
    while let Some(resident) = resident_bytes() {
        withhold(&statements, &mut held, process_bytes, resident);
        withheld.set(held.bytes() as i64);
        tokio::time::sleep(LOOK_EVERY).await;
    }
    tracing::warn!("cannot read /proc/self/statm: only --memory-bytes limits the memory of statements");
}

fn withhold(statements: &Account, held: &mut Reservation, process_bytes: u64, resident: u64) {
    // A fifth is for the code, the kernel's buffers and the page cache. A reserved byte takes up to two real ones.
    let left = ((process_bytes / 5 * 4).saturating_sub(resident) / 2).max(LEFT_BYTES_MIN);
    let free = statements.bytes_max().saturating_sub(statements.used());
    if free > left {
        // Fails if a statement has been faster. The next look corrects that.
        let _ = held.grow(free - left);
    } else if left > LEFT_BYTES_MIN || statements.used().saturating_sub(held.bytes()) < LEFT_BYTES_MIN {
        held.shrink(left - free);
    }
}

/// The memory of this process that the kernel cannot take back.
fn resident_bytes() -> Option<u64> {
    Some(base::heap::resident()?.anonymous)
}

#[cfg(test)]
mod tests {
    use super::*;

    const MB: u64 = 1 << 20;

    #[test]
    fn statements_get_less_while_the_process_is_near_its_limit() {
        let statements = Account::root("node", 100 * MB);
        let mut held = statements.reservation();
        let mut free_at = |resident| {
            withhold(&statements, &mut held, 500 * MB, resident * MB);
            (statements.bytes_max() - statements.used()) / MB
        };
        assert_eq!([100, 300, 390, 450, 300, 100].map(&mut free_at), [100, 50, 8, 8, 50, 100]);
        // A large statement does not get the minimum again and again.
        let mut large = statements.reserve(50 * MB).expect("free");
        assert_eq!(free_at(450), 8);
        large.grow(8 * MB).expect("free");
        assert_eq!(free_at(460), 0);
        drop(large);
        assert_eq!(free_at(460), 8);
    }

    #[test]
    fn the_resident_memory_can_be_read() {
        assert!(resident_bytes().is_some_and(|bytes| bytes > 100 << 10));
    }
}
