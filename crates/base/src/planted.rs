//! Switches for planted bugs. Each planted bug turns off one rule, so that a test can show that the rule is needed.
//!
//! A crate lists its bugs with [`planted_bugs!`](crate::planted_bugs). The switches exist only in builds with debug
//! assertions, which no release has. Without them, `on` is a constant `false`.
//!
//! A test in Rust switches a bug on for its own thread. A test that starts real nodes names the bugs in the
//! environment, for example `HOLDFAST_TEST_PLANT=SkipRecheck,NotifyOnce`, which switches them on in all threads.

use std::cell::Cell;
use std::thread::LocalKey;

/// The environment variable that lists the bugs of the whole process.
pub const VARIABLE: &str = "HOLDFAST_TEST_PLANT";

/// One bit for each planted bug of a crate. The value belongs to a thread.
pub type Switches = LocalKey<Cell<u128>>;

std::thread_local! {
    /// The number of live [`Planted`] values of this thread.
    static PLANTED: Cell<usize> = const { Cell::new(0) };
}

/// Whether a test has switched on a bug of any crate in this thread.
pub(crate) fn is_any_in_thread() -> bool {
    PLANTED.get() > 0
}

/// A bug that stays switched on in this thread until this value is dropped. For tests on a current-thread runtime.
#[must_use]
pub struct Planted {
    switches: &'static Switches,
    bit: u128,
}

impl Planted {
    /// Switches a bug on. Called by [`planted_bugs!`](crate::planted_bugs).
    pub fn new(switches: &'static Switches, bit: u128) -> Planted {
        switches.set(switches.get() | bit);
        PLANTED.set(PLANTED.get() + 1);
        Planted { switches, bit }
    }
}

impl Drop for Planted {
    fn drop(&mut self) {
        self.switches.set(self.switches.get() & !self.bit);
        PLANTED.set(PLANTED.get().saturating_sub(1));
    }
}

/// The names of the bugs of one crate, in the order of their bits.
#[doc(hidden)]
pub struct BugNames(pub &'static [&'static str]);

inventory::collect!(BugNames);

impl BugNames {
    /// The switches with which each thread starts.
    pub fn initial_switches(&self) -> u128 {
        let bit = |name: &String| self.0.iter().position(|known| *known == name.as_str());
        from_environment().iter().filter_map(bit).fold(0, |switches, bit| switches | (1u128 << bit))
    }
}

/// The names in [`VARIABLE`].
pub fn from_environment() -> Vec<String> {
    let list = std::env::var(VARIABLE).unwrap_or_default();
    list.split(',').map(str::trim).filter(|name| !name.is_empty()).map(str::to_owned).collect()
}

/// Whether this program has a planted bug with this name. A build without debug assertions has none.
pub fn exists(name: &str) -> bool {
    inventory::iter::<BugNames>.into_iter().any(|names| names.0.contains(&name))
}

/// Defines the enum `Bug` with these variants, `plant` to switch a bug on, and `on` to ask for it.
#[macro_export]
macro_rules! planted_bugs {
    ($($(#[$doc:meta])* $name:ident,)*) => {
        /// A planted bug.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub enum Bug { $($(#[$doc])* $name,)* }

        #[cfg(debug_assertions)]
        const BUG_NAMES: $crate::planted::BugNames = $crate::planted::BugNames(&[$(stringify!($name)),*]);

        #[cfg(debug_assertions)]
        $crate::inventory::submit! { BUG_NAMES }

        #[cfg(debug_assertions)]
        ::std::thread_local! {
            static SWITCHES: ::std::cell::Cell<u128> = ::std::cell::Cell::new(BUG_NAMES.initial_switches());
        }

        /// Switches a bug on in this thread, until the result is dropped.
        #[cfg(debug_assertions)]
        pub fn plant(bug: Bug) -> $crate::planted::Planted {
            $crate::planted::Planted::new(&SWITCHES, 1 << bug as u32)
        }

        /// Whether the bug is switched on in this thread.
        #[cfg(debug_assertions)]
        #[inline]
        pub fn on(bug: Bug) -> bool {
            SWITCHES.get() & (1 << bug as u32) != 0
        }

        /// Whether the bug is switched on: never.
        #[cfg(not(debug_assertions))]
        #[inline(always)]
        pub const fn on(_bug: Bug) -> bool {
            false
        }
    };
}
