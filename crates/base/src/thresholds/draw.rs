//! Draws the thresholds of a test from a seed.
//!
//! A value depends only on the seed and on the name of its threshold. So all nodes draw the same values, and a new
//! threshold does not change what an old seed gives to the others.

use std::sync::atomic::Ordering::Relaxed;

use rand::rngs::ChaCha8Rng;
use rand::{RngExt as _, SeedableRng};

use super::Entry;

/// The environment variable for [`Draw::seed`].
pub const SEED_VARIABLE: &str = "HOLDFAST_TEST_THRESHOLD_SEED";
/// The environment variable for [`Draw::pins`].
pub const PINS_VARIABLE: &str = "HOLDFAST_TEST_THRESHOLDS";
/// A build without debug assertions draws only if this variable is `1` too.
const DISPOSABLE_VARIABLE: &str = "HOLDFAST_TEST_DISPOSABLE_NODE";

/// A choice of values for all thresholds. `Draw::default()` chooses the defaults.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Draw {
    /// Without a seed, each threshold that is not pinned has its default.
    pub seed: Option<u64>,
    /// Exceptions, such as `sql.batch_rows=3,txn.*=default,txn.scan.page_rows=drawn`. The last match decides.
    pub pins: String,
}

/// Why a [`Draw`] was refused.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum DrawError {
    /// The build is one for production.
    #[error(
        "{} and {} are for tests, and need a debug build or {}=1",
        SEED_VARIABLE,
        PINS_VARIABLE,
        DISPOSABLE_VARIABLE
    )]
    NotDebugBuild,
    /// The seed cannot be read.
    #[error("the seed of the thresholds must be a number, not \"{0}\"")]
    Seed(String),
    /// A pin cannot be read.
    #[error("a threshold is pinned as NAME=NUMBER, NAME=default or NAME=drawn, not as \"{0}\"")]
    Pin(String),
    /// A pin matches no threshold.
    #[error("there is no threshold \"{0}\"")]
    Unknown(String),
    /// A pin has a value for which the code is not written.
    #[error("threshold \"{name}\" must be between {least} and {most}")]
    OutOfRange {
        /// The name of the threshold.
        name: &'static str,
        /// Its least value.
        least: u64,
        /// Its greatest value.
        most: u64,
    },
}

impl Draw {
    /// Reads the two variables. A build without debug assertions wants a confirmation, so that a seed that is left
    /// over from a test cannot slow a production node down.
    pub fn from_environment() -> Result<Draw, DrawError> {
        let variable = |name: &str| std::env::var(name).ok().filter(|text| !text.is_empty());
        let seed = match variable(SEED_VARIABLE) {
            Some(text) => Some(text.parse::<u64>().map_err(|_| DrawError::Seed(text.clone()))?),
            None => None,
        };
        let draw = Draw { seed, pins: variable(PINS_VARIABLE).unwrap_or_default() };
        let is_confirmed = variable(DISPOSABLE_VARIABLE).is_some_and(|value| value == "1");
        if !cfg!(debug_assertions) && !is_confirmed && draw != Draw::default() {
            return Err(DrawError::NotDebugBuild);
        }
        Ok(draw)
    }

    /// Gives each threshold of the process its value. Call it while no node runs.
    pub fn apply(&self) -> Result<(), DrawError> {
        let entries = super::all();
        for (entry, value) in entries.iter().zip(self.values(&entries)?) {
            entry.initial.store(value, Relaxed);
            entry.reset();
        }
        Ok(())
    }

    fn values(&self, entries: &[&Entry]) -> Result<Vec<u64>, DrawError> {
        let mut values: Vec<u64> = entries.iter().map(|entry| self.drawn_value(entry)).collect();
        for pin in self.pins.split(',').map(str::trim).filter(|pin| !pin.is_empty()) {
            let malformed = || DrawError::Pin(pin.to_owned());
            let (pattern, choice) = pin.split_once('=').ok_or_else(malformed)?;
            if !entries.iter().any(|entry| matches(pattern, entry.name)) {
                return Err(DrawError::Unknown(pattern.to_owned()));
            }
            for (entry, value) in entries.iter().zip(&mut values) {
                if matches(pattern, entry.name) {
                    *value = match choice {
                        "default" => entry.default,
                        "drawn" => self.drawn_value(entry),
                        number => check_range(entry, number.parse::<u64>().map_err(|_| malformed())?)?,
                    };
                }
            }
        }
        Ok(values)
    }

    /// One draw in four keeps the default, because one tiny threshold can hide another: batches of one row never
    /// reach a limit in bytes. One in four takes the least value. The others first choose a number of binary digits,
    /// so that 2 to 3 is as likely as 512 to 1,023.
    fn drawn_value(&self, entry: &Entry) -> u64 {
        let (Some(seed), Some(range)) = (self.seed, &entry.drawn) else { return entry.default };
        let least = *range.start();
        let most = *range.end();
        let mut rng = ChaCha8Rng::seed_from_u64(seed);
        rng.set_stream(entry.name.bytes().fold(0u64, |hash, byte| hash.wrapping_mul(131) ^ u64::from(byte)));
        match rng.random_range(0..4u32) {
            0 => entry.default,
            1 => least,
            _ => {
                let exponent: u32 = rng.random_range(least.max(1).ilog2()..=most.max(1).ilog2());
                let power = 1u64 << exponent;
                rng.random_range(power.clamp(least, most)..=(power | (power - 1)).min(most))
            }
        }
    }
}

/// Whether `pattern` is this name, or the start of this name followed by `*`.
fn matches(pattern: &str, name: &str) -> bool {
    pattern.strip_suffix('*').map_or(pattern == name, |prefix| name.starts_with(prefix))
}

/// A pin may have any value between the least and the greatest one that the declaration names.
fn check_range(entry: &Entry, value: u64) -> Result<u64, DrawError> {
    let ranges = || entry.drawn.iter().chain(&entry.settable).chain(&entry.pinned);
    let least = ranges().map(|range| *range.start()).fold(entry.default, u64::min);
    let most = ranges().map(|range| *range.end()).fold(entry.default, u64::max);
    if !(least..=most).contains(&value) {
        return Err(DrawError::OutOfRange { name: entry.name, least, most });
    }
    Ok(value)
}

#[cfg(test)]
mod tests {
    use super::{Draw, DrawError};

    crate::threshold! {
        /// Rows in a page.
        ROWS: u64 = 5000, Count "page.rows", drawn 3..=1000;
        /// Bytes in a page.
        BYTES: u64 = 5000, Bytes "page.bytes", drawn 3..=1000;
        /// A threshold that is never drawn.
        FIXED: u32 = 7, Count "fixed";
    }

    fn values(seed: Option<u64>, pins: &str) -> Result<Vec<u64>, DrawError> {
        Draw { seed, pins: pins.to_owned() }.values(&[ROWS.entry(), BYTES.entry(), FIXED.entry()])
    }

    #[test]
    fn draws_are_repeatable_independent_and_often_tiny() {
        let draws: Vec<Vec<u64>> = (0..1000).map(|seed| values(Some(seed), "").unwrap()).collect();
        let count = |wanted: fn(&[u64]) -> bool| draws.iter().filter(|draw| wanted(draw)).count();
        assert_eq!(draws[5], values(Some(5), "").unwrap());
        assert_eq!(count(|draw| (draw[0] == 5000 || (3..=1000).contains(&draw[0])) && draw[2] == 7), 1000);
        assert!(count(|draw| draw[0] < 32) > 400);
        assert!(count(|draw| draw[0] == 5000 && draw[1] == 3) > 30);
    }

    #[test]
    fn the_last_pin_decides() {
        assert_eq!(values(None, "page.*=4, page.bytes=9").unwrap(), [4, 9, 7]);
        for seed in 0..10 {
            let rows = values(Some(seed), "").unwrap()[0];
            assert_eq!(values(Some(seed), "*=default,page.rows=drawn").unwrap(), [rows, 5000, 7]);
        }
    }

    #[test]
    fn wrong_pins_are_refused() {
        assert_eq!(values(None, "page=4"), Err(DrawError::Unknown("page".to_owned())));
        assert_eq!(values(None, "page.rows=few"), Err(DrawError::Pin("page.rows=few".to_owned())));
        let out_of_range = DrawError::OutOfRange { name: "page.rows", least: 3, most: 5000 };
        assert_eq!(values(None, "page.rows=2"), Err(out_of_range));
    }
}
