//! [`Position`]: a tid in PostgreSQL's form `(page,item)`.
//!
//! The bytes of a tid sort as follows. No row has the item 0, so ranges from `(a,0)` to `(b,0)` divide any table (CT2).
//!
//! ```text
//!   01 (0,0)             below all rows
//!   01 (0,0) key         integer keys below 1                   shown with a session's number
//!   01 page item         integer keys from 1 to 2^37            key = page * 128 + item
//!   10 …                 all other keys, as they are encoded    shown with a session's number
//!   ff page item         pages from 2^30 on, above all rows
//! ```

use crate::builtin::is_space;

const LOW: u8 = 0x01;
const HIGH: u8 = 0xff;
const ROWS_PER_PAGE: i64 = 128;
/// The pages below this one belong to integer keys.
pub(super) const INTEGER_PAGES: u32 = 1 << 30;
const INTEGER_MAX: i64 = INTEGER_PAGES as i64 * ROWS_PER_PAGE;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Position {
    pub page: u32,
    pub item: u16,
}

impl Position {
    pub const FIRST: Position = Position { page: 0, item: 0 };

    /// The position of the row with this key, if it can be computed.
    pub fn of_integer(key: i64) -> Option<Position> {
        (1..=INTEGER_MAX).contains(&key).then(|| Position {
            page: ((key - 1) / ROWS_PER_PAGE) as u32,
            item: ((key - 1) % ROWS_PER_PAGE + 1) as u16,
        })
    }

    /// The greatest integer key at or below it, unless it lies above all rows.
    pub fn integer_below(self) -> Option<i64> {
        (self.page < INTEGER_PAGES)
            .then(|| i64::from(self.page) * ROWS_PER_PAGE + i64::from(self.item).min(ROWS_PER_PAGE))
    }

    /// Reads `(page,item)`. As in PostgreSQL, a negative page counts from 2^32, and text around the parentheses is
    /// ignored. DuckDB sends quotes there.
    pub fn parse(text: &str) -> Option<Position> {
        let (inside, _) = text.split_once('(')?.1.split_once(')')?;
        let (page, item) = inside.split_once(',')?;
        let page = page.trim_start_matches(is_space);
        let page = page.parse::<u32>().ok().or_else(|| page.parse::<i32>().ok().map(i32::cast_unsigned))?;
        Some(Position { page, item: item.trim_start_matches(is_space).parse().ok()? })
    }

    /// The bytes of a tid. All but the first are its binary format.
    pub fn encode(self) -> Vec<u8> {
        let mut bytes = vec![if self.page < INTEGER_PAGES { LOW } else { HIGH }];
        bytes.extend_from_slice(&self.page.to_be_bytes());
        bytes.extend_from_slice(&self.item.to_be_bytes());
        bytes
    }

    /// The position, if the bytes of a tid are one.
    pub fn decode(bytes: &[u8]) -> Option<Position> {
        let &[LOW | HIGH, a, b, c, d, e, f] = bytes else { return None };
        Some(Position { page: u32::from_be_bytes([a, b, c, d]), item: u16::from_be_bytes([e, f]) })
    }
}
