//! [`Lsn`]: a position in a change stream.
//!
//! ```text
//!   40 bits: the cell, 17 ms of commit timestamps │ 24 bits: the number of the message in the cell, from 1
//! ```
//! Number 0 is the *boundary* before the cell. As an integer it is the cell's first nanosecond since 1970.

use std::fmt;

use base::Timestamp;
use datum::builtin::Builtin;
use datum::error::sqlstate;
use datum::{Datum, Error, Result, Type};

/// A position in a change stream. It has the same meaning at all nodes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Lsn(pub u64);

impl Lsn {
    /// The length of a cell in nanoseconds, and the number of its positions.
    pub const CELL: u64 = 1 << 24;

    /// The boundary before the cell of this timestamp.
    pub fn below(at: Timestamp) -> Lsn {
        Lsn(at.wall).cell()
    }

    /// The boundary after the cell of this timestamp.
    pub fn above(at: Timestamp) -> Lsn {
        Lsn(at.wall).next_cell()
    }

    /// The boundary before its cell.
    pub fn cell(self) -> Lsn {
        Lsn(self.0 & !(Lsn::CELL - 1))
    }

    /// The boundary after its cell.
    pub fn next_cell(self) -> Lsn {
        Lsn(self.cell().0.saturating_add(Lsn::CELL)).cell()
    }

    /// The last timestamp before its cell. A stream that goes on from here reads the history from then on.
    pub fn snapshot(self) -> Timestamp {
        Timestamp::new(self.cell().0, 0).prev()
    }

    /// The type pg_lsn.
    pub const TYPE: Type = Type::Builtin(Builtin::Lsn);

    /// It as a value of that type.
    pub fn to_datum(self) -> Datum {
        Builtin::Lsn.value(self.0.to_be_bytes())
    }

    /// The inverse of [`Lsn::to_datum`]. `None` for NULL.
    pub fn from_datum(value: &Datum) -> Option<Lsn> {
        let Datum::Packed(Builtin::Lsn, bytes) = value else { return None };
        Some(Lsn(u64::from_be_bytes(*bytes.first_chunk::<8>()?)))
    }

    /// Reads PostgreSQL's form, such as `16/B374D848`.
    ///
    /// # Errors
    /// 22P02 for any other text.
    pub fn parse(text: &str) -> Result<Lsn> {
        let half = |digits: &str| {
            let is_hex = digits.len() <= 8 && digits.bytes().all(|byte| byte.is_ascii_hexdigit());
            u64::from_str_radix(digits, 16).ok().filter(|_| is_hex)
        };
        let lsn = text.split_once('/').and_then(|(high, low)| Some(Lsn((half(high)? << 32) | half(low)?)));
        lsn.ok_or_else(|| {
            let message = format!("invalid input syntax for type pg_lsn: \"{text}\"");
            Error::new(sqlstate::INVALID_TEXT_REPRESENTATION, message)
        })
    }
}

impl fmt::Display for Lsn {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:X}/{:X}", self.0 >> 32, self.0 as u32)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_timestamp_lies_between_the_snapshots_of_its_boundaries() {
        for wall in [5 * Lsn::CELL, 6 * Lsn::CELL - 1] {
            for at in [Timestamp::new(wall, 0), Timestamp::new(wall, u32::MAX)] {
                assert_eq!((Lsn::below(at), Lsn::above(at)), (Lsn(5 * Lsn::CELL), Lsn(6 * Lsn::CELL)));
                assert!(Lsn::below(at).snapshot() < at && at <= Lsn::above(at).snapshot());
            }
        }
    }

    #[test]
    fn the_text_is_that_of_postgresql() {
        assert_eq!(Lsn::parse("16/b374D848"), Ok(Lsn(0x16_B374_D848)));
        assert_eq!(Lsn(0x16_0000_000A).to_string(), "16/A");
        for bad in ["", "1", "/1", "1/", "+1/1", "1/123456789", "1/1/1"] {
            assert!(Lsn::parse(bad).is_err(), "{bad}");
        }
    }
}
