//! Which modes of table locks conflict.

use lock_waits::Mode;

/// Whether two transactions cannot hold these modes on one table at once.
pub fn conflict(a: Mode, b: Mode) -> bool {
    use Mode::*;
    let stronger = a.max(b);
    match a.min(b) {
        AccessShare => stronger == AccessExclusive,
        RowShare => stronger >= Exclusive,
        RowExclusive => stronger >= Share,
        Share => stronger != Share,
        ShareUpdateExclusive | ShareRowExclusive | Exclusive | AccessExclusive => true,
    }
}

/// Whether queries and changes of rows take this mode. Weak modes do not conflict with each other.
pub fn is_weak(mode: Mode) -> bool {
    mode <= Mode::RowExclusive
}

/// Whether a lock in this mode makes the writers of its table wait.
pub fn stops_writers(mode: Mode) -> bool {
    conflict(mode, Mode::RowExclusive)
}

/// The bit of a mode in a set of modes.
pub(crate) fn bit(mode: Mode) -> u8 {
    1 << mode as u8
}
