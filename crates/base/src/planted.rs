//! Switches for planted bugs. Each planted bug turns off one rule, so that a test can show that the rule is needed.
//!
//! A crate lists its bugs with [`planted_bugs!`](crate::planted_bugs). The switches exist only in builds with debug
//! assertions, which no release has. Without them, `on` is a constant `false`.

use std::cell::Cell;
use std::thread::LocalKey;

/// One bit for each planted bug of a crate. The value belongs to a thread.
pub type Switches = LocalKey<Cell<u64>>;

/// A bug that stays switched on in this thread until this value is dropped. For tests on a current-thread runtime.
#[must_use]
pub struct Planted {
    switches: &'static Switches,
    bit: u64,
}

impl Planted {
    /// Switches a bug on. Called by [`planted_bugs!`](crate::planted_bugs).
    pub fn new(switches: &'static Switches, bit: u64) -> Planted {
        switches.set(switches.get() | bit);
        Planted { switches, bit }
    }
}

impl Drop for Planted {
    fn drop(&mut self) {
        self.switches.set(self.switches.get() & !self.bit);
    }
}

/// Defines the enum `Bug` with these variants, `plant` to switch a bug on, and `on` to ask for it.
#[macro_export]
macro_rules! planted_bugs {
    ($($(#[$doc:meta])* $name:ident,)*) => {
        /// A planted bug.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub enum Bug { $($(#[$doc])* $name,)* }

        #[cfg(debug_assertions)]
        ::std::thread_local! {
            static SWITCHES: ::std::cell::Cell<u64> = const { ::std::cell::Cell::new(0) };
        }

        /// Switches a bug on in this thread, until the result is dropped.
        #[cfg(debug_assertions)]
        pub fn plant(bug: Bug) -> $crate::planted::Planted {
            $crate::planted::Planted::new(&SWITCHES, 1 << bug as u32)
        }

        /// Whether the bug is switched on in this thread.
        #[cfg(debug_assertions)]
        #[inline]
        pub(crate) fn on(bug: Bug) -> bool {
            SWITCHES.get() & (1 << bug as u32) != 0
        }

        /// Whether the bug is switched on: never.
        #[cfg(not(debug_assertions))]
        #[inline(always)]
        pub(crate) const fn on(_bug: Bug) -> bool {
            false
        }
    };
}
