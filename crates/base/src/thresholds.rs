//! The registry of thresholds: the sizes, counts and times at which the code takes another path.
//!
//! A batch is sent when it has 1,024 rows, and a sort spills when its memory is full. Small tests stay below such
//! numbers, so they would never run the code behind them. Tests therefore [draw](Draw) tiny values from a seed.
//! Operators can change some thresholds with `SET CLUSTER SETTING`.
//!
//! A module declares a threshold with [`threshold!`](crate::threshold), beside the code that reads it. The linker
//! gathers the declarations of all crates, so none can be missing from [`all`].
//!
//! - A threshold changes what a statement costs, never its result.
//! - A number that decides stored bytes, the position in a stream or the safety of a lease stays a constant.
//! - A settable threshold can change between two reads, and can differ between nodes for a moment. Code that needs
//!   the same value twice reads it once. All other thresholds are fixed before the node starts.
//! - The values belong to the process, so the nodes of a simulated cluster share them.

mod draw;

use std::marker::PhantomData;
use std::ops::RangeInclusive;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::Duration;

pub use draw::{Draw, DrawError, PINS_VARIABLE, SEED_VARIABLE};

/// Declares a static [`Threshold`] of type `usize`, `u64`, `u32`, `bool` or `Duration`, and adds it to the registry.
///
/// ```
/// base::threshold! {
///     /// The most rows in one batch.
///     BATCH_ROWS: usize = 1024, Count "example.batch_rows", drawn 1..=16, settable 16..=65_536;
/// }
/// assert_eq!(BATCH_ROWS.get(), 1024);
/// ```
///
/// The first paragraph of the comment is the description in the manual. Without `drawn`, tests keep the default.
/// Without `settable`, an operator cannot change the value. `pinned` has values that a test gets only by name.
#[macro_export]
macro_rules! threshold {
    ($(
        $(#[doc = $doc:literal])+
        $visibility:vis $item:ident: $type:ty = $default:expr, $unit:ident $name:literal
        $(, drawn $drawn:expr)? $(, settable $settable:expr)? $(, pinned $pinned:expr)?;
    )+) => {$(
        $(#[doc = $doc])+
        $visibility static $item: $crate::thresholds::Threshold<$type> =
            <$crate::thresholds::Threshold<$type>>::new(
                $name,
                $crate::thresholds::Unit::$unit,
                $default,
                &[$($doc),+],
            )$(.drawn_from($drawn))?$(.settable_to($settable))?$(.pinned_to($pinned))?;
        $crate::inventory::submit! { $crate::thresholds::Registration(|| $item.entry()) }
    )+};
}

/// All thresholds of the program, sorted by name.
pub fn all() -> Vec<&'static Entry> {
    let mut entries: Vec<&'static Entry> =
        inventory::iter::<Registration>.into_iter().map(|registration| (registration.0)()).collect();
    entries.sort_by_key(|entry| entry.name);
    entries
}

/// The thresholds that are cluster settings, sorted by name.
pub fn settable() -> Vec<&'static Entry> {
    all().into_iter().filter(|entry| entry.settable.is_some()).collect()
}

/// The threshold with this name.
pub fn find(name: &str) -> Option<&'static Entry> {
    all().into_iter().find(|entry| entry.name == name)
}

/// A threshold with the type in which the code reads it.
#[derive(Debug)]
pub struct Threshold<T> {
    entry: Entry,
    value_type: PhantomData<T>,
}

/// A threshold as the registry lists it. All its numbers are in its [`Unit`].
#[derive(Debug)]
pub struct Entry {
    /// The name, such as `sql.batch_rows`.
    pub name: &'static str,
    /// What the numbers count.
    pub unit: Unit,
    /// The value in production, unless an operator sets another.
    pub default: u64,
    /// The values that tests draw besides the default.
    pub drawn: Option<RangeInclusive<u64>>,
    /// The values that an operator may set.
    pub settable: Option<RangeInclusive<u64>>,
    /// Further values that a test may pin. No seed draws them.
    pub pinned: Option<RangeInclusive<u64>>,
    comment: &'static [&'static str],
    /// The default, or the value that a test has drawn.
    initial: AtomicU64,
    current: AtomicU64,
    /// The operator's value, or [`NOT_SET`].
    setting: AtomicU64,
}

const NOT_SET: u64 = u64::MAX;

/// What the numbers of an [`Entry`] count.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Unit {
    /// Things, such as rows or keys.
    Count,
    /// Bytes.
    Bytes,
    /// Milliseconds. The code reads a `Duration`.
    Time,
    /// 0 for off, and 1 for on. The code reads a `bool`.
    Switch,
}

/// What [`threshold!`](crate::threshold) hands to the linker.
#[doc(hidden)]
pub struct Registration(pub fn() -> &'static Entry);

inventory::collect!(Registration);

impl<T> Threshold<T> {
    /// The entry of this threshold in the registry.
    pub fn entry(&self) -> &Entry {
        &self.entry
    }
}

/// Implements `Threshold` for one type. A trait cannot do this, because its methods cannot initialise a static.
macro_rules! threshold_type {
    ($type:ty, |$value:ident| $to_number:expr, |$number:ident| $from_number:expr) => {
        impl Threshold<$type> {
            /// The current value. Costs one load from memory.
            #[inline]
            pub fn get(&self) -> $type {
                let $number = self.entry.value();
                $from_number
            }

            /// The current value if it differs from the default. For a threshold that replaces a computed value.
            #[inline]
            pub fn changed(&self) -> Option<$type> {
                let $number = self.entry.value();
                if $number == self.entry.default { None } else { Some($from_number) }
            }

            /// The value that an operator has set for the cluster, or else that of the node's flag.
            pub fn setting_or(&self, flag: $type) -> $type {
                let Some($number) = self.entry.setting() else { return flag };
                $from_number
            }

            #[doc(hidden)]
            pub const fn new(
                name: &'static str,
                unit: Unit,
                default: $type,
                comment: &'static [&'static str],
            ) -> Self {
                let entry = Entry::new(name, unit, Self::number(default), comment);
                Threshold { entry, value_type: PhantomData }
            }

            #[doc(hidden)]
            pub const fn drawn_from(mut self, range: RangeInclusive<$type>) -> Self {
                self.entry.drawn = Some(Self::numbers(range));
                self
            }

            #[doc(hidden)]
            pub const fn settable_to(mut self, range: RangeInclusive<$type>) -> Self {
                self.entry.settable = Some(Self::numbers(range));
                self
            }

            #[doc(hidden)]
            pub const fn pinned_to(mut self, range: RangeInclusive<$type>) -> Self {
                self.entry.pinned = Some(Self::numbers(range));
                self
            }

            const fn number($value: $type) -> u64 {
                $to_number
            }

            const fn numbers(range: RangeInclusive<$type>) -> RangeInclusive<u64> {
                let least = Self::number(*range.start());
                let most = Self::number(*range.end());
                assert!(least <= most, "the range of a threshold is empty");
                least..=most
            }
        }
    };
}

threshold_type!(u64, |value| value, |number| number);
threshold_type!(bool, |value| value as u64, |number| number != 0);
threshold_type!(u32, |value| value as u64, |number| number as u32);
threshold_type!(usize, |value| value as u64, |number| number as usize);
threshold_type!(Duration, |value| value.as_millis() as u64, |number| Duration::from_millis(number));

impl Entry {
    /// The current value.
    #[inline]
    pub fn value(&self) -> u64 {
        self.current.load(Relaxed)
    }

    /// The value without an operator's setting: the default, or the value that a test has drawn.
    pub fn initial(&self) -> u64 {
        self.initial.load(Relaxed)
    }

    /// The value that an operator has set, if any.
    pub fn setting(&self) -> Option<u64> {
        Some(self.setting.load(Relaxed)).filter(|value| *value != NOT_SET)
    }

    /// Applies an operator's setting. Returns false, and changes nothing, if the value is not a settable one.
    #[must_use]
    pub fn set(&self, value: u64) -> bool {
        let allowed = self.settable.as_ref().is_some_and(|range| range.contains(&value));
        if allowed {
            self.current.store(value, Relaxed);
            self.setting.store(value, Relaxed);
        }
        allowed
    }

    /// Removes an operator's setting.
    pub fn reset(&self) {
        self.current.store(self.initial(), Relaxed);
        self.setting.store(NOT_SET, Relaxed);
    }

    /// What the threshold decides: the first paragraph of its comment.
    pub fn description(&self) -> String {
        let lines = self.comment.iter().map(|line| line.trim());
        lines.take_while(|line| !line.is_empty()).collect::<Vec<_>>().join(" ")
    }

    const fn new(name: &'static str, unit: Unit, default: u64, comment: &'static [&'static str]) -> Entry {
        let initial = AtomicU64::new(default);
        let current = AtomicU64::new(default);
        Entry {
            name,
            unit,
            default,
            drawn: None,
            settable: None,
            pinned: None,
            comment,
            initial,
            current,
            setting: AtomicU64::new(NOT_SET),
        }
    }
}

impl Unit {
    /// Shows a number as PostgreSQL shows a setting, in the largest unit that divides it: `64kB`, `90s`.
    pub fn show(self, number: u64) -> String {
        let units: &[(u64, &str)] = match self {
            Unit::Switch => return (number != 0).to_string(),
            Unit::Count => &[],
            Unit::Bytes => &[(1 << 40, "TB"), (1 << 30, "GB"), (1 << 20, "MB"), (1 << 10, "kB"), (1, "B")],
            Unit::Time => &[(86_400_000, "d"), (3_600_000, "h"), (60_000, "min"), (1000, "s"), (1, "ms")],
        };
        match units.iter().find(|(size, _)| number > 0 && number.is_multiple_of(*size)) {
            Some((size, suffix)) => format!("{}{suffix}", number / size),
            None => number.to_string(),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::{Unit, find};

    crate::threshold! {
        /// How long
        /// it waits.
        ///
        /// A remark for programmers.
        WAIT: Duration = Duration::from_secs(2), Time "test.wait",
            settable Duration::from_millis(10)..=Duration::from_secs(60);
        /// Rows in a batch.
        ROWS: usize = 1024, Count "test.rows", drawn 1..=16;
    }

    #[test]
    fn an_operator_sets_only_settable_values() {
        let wait = find("test.wait").unwrap();
        assert_eq!(wait.description(), "How long it waits.");
        assert!(!wait.set(9));
        assert_eq!(WAIT.changed(), None);
        assert!(wait.set(10));
        assert_eq!(WAIT.changed(), Some(Duration::from_millis(10)));
        assert_eq!(WAIT.setting_or(Duration::ZERO), Duration::from_millis(10));
        wait.reset();
        assert_eq!(WAIT.setting_or(Duration::ZERO), Duration::ZERO);
        assert_eq!(WAIT.get(), Duration::from_secs(2));
        assert!(!ROWS.entry().set(8));
        assert_eq!(ROWS.get(), 1024);
    }

    #[test]
    fn numbers_are_shown_in_the_largest_exact_unit() {
        assert_eq!(Unit::Bytes.show(1536 << 10), "1536kB");
        assert_eq!(Unit::Time.show(120_000), "2min");
        assert_eq!(Unit::Time.show(0), "0");
        assert_eq!(Unit::Count.show(1024), "1024");
    }
}
