//! [`TidNumbers`]: the positions that a session has given to rows whose keys do not fit into one.
//!
//! A session gives no number twice, so a position never names two rows (CT1). It begins at an arbitrary one of 2^44
//! numbers, so that it does not take a position from another session for its own.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use base::map::HashMap;
use base::memory::Reservation;

use super::position::{INTEGER_PAGES, Position};
use crate::error::{Error, Result, sqlstate};

/// Some clients read the page and the item as signed integers, so the pages end at 2^31 and have fewer than 2^15 items.
const ITEMS: u64 = 1 << 14;
const NUMBERS: u64 = INTEGER_PAGES as u64 * ITEMS;
/// The keys that outlast their transaction, for clients that show a row in one and change it in the next.
const LASTING_MAX: usize = 10_000;
/// What a key costs beside its bytes.
const ENTRY_BYTES: u64 = 96;

/// The numbered keys of a session. When its memory is full it forgets the oldest, whose positions then fail.
#[derive(Debug)]
pub struct TidNumbers(Mutex<Numbered>);

#[derive(Debug)]
struct Numbered {
    /// The number of the first of `keys`.
    first: u64,
    /// Each with the memory that is reserved for it.
    keys: VecDeque<(Arc<[u8]>, u64)>,
    numbers: HashMap<Arc<[u8]>, u64>,
    memory: Reservation,
}

impl TidNumbers {
    /// `seed` tells sessions apart, and chooses the first number.
    pub fn new(seed: u64, memory: Reservation) -> TidNumbers {
        // Fibonacci hashing: close seeds give distant numbers.
        let first = seed.wrapping_mul(0x9e37_79b9_7f4a_7c15) >> (u64::BITS - NUMBERS.ilog2());
        TidNumbers(Mutex::new(Numbered { first, keys: VecDeque::new(), numbers: HashMap::default(), memory }))
    }

    /// Frees the memory of all but the latest keys.
    pub fn end_transaction(&self) {
        let mut all = self.lock();
        if all.keys.len() > 2 * LASTING_MAX {
            while all.keys.len() > LASTING_MAX {
                all.forget_oldest();
            }
            all.keys.shrink_to_fit();
            all.numbers.shrink_to_fit();
        }
    }

    /// The position for the bytes of a tid.
    pub(super) fn position(&self, bytes: &[u8]) -> Position {
        Position::decode(bytes).unwrap_or_else(|| {
            let number = self.lock().number(bytes);
            Position { page: INTEGER_PAGES + (number / ITEMS) as u32, item: (number % ITEMS + 1) as u16 }
        })
    }

    /// The inverse of [`TidNumbers::position`].
    pub(super) fn resolve(&self, position: Position) -> Result<Vec<u8>> {
        let Position { page, item } = position;
        if !(INTEGER_PAGES..2 * INTEGER_PAGES).contains(&page) || !(1..=ITEMS).contains(&u64::from(item)) {
            return Ok(position.encode());
        }
        let number = u64::from(page - INTEGER_PAGES) * ITEMS + u64::from(item) - 1;
        let all = self.lock();
        let found = all.keys.get(((number + NUMBERS - all.first) % NUMBERS) as usize);
        found.map(|(key, _)| key.to_vec()).ok_or_else(|| {
            Error::new(sqlstate::OBJECT_NOT_IN_PREREQUISITE_STATE, format!("ctid ({page},{item}) is not known in this session"))
                .detail("Unless the primary key is one small integer, a ctid is valid only in the session that has read it, and only its latest ones are kept.")
                .hint("Name the row by its primary key, or change fewer rows at once.")
        })
    }

    fn lock(&self) -> MutexGuard<'_, Numbered> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Numbered {
    fn number(&mut self, key: &[u8]) -> u64 {
        if let Some(number) = self.numbers.get(key) {
            return *number;
        }
        let mut bytes = key.len() as u64 + ENTRY_BYTES;
        while self.memory.grow(bytes).is_err() {
            if self.keys.is_empty() {
                bytes = 0;
                break;
            }
            self.forget_oldest();
        }
        let number = (self.first + self.keys.len() as u64) % NUMBERS;
        let key: Arc<[u8]> = Arc::from(key);
        self.numbers.insert(key.clone(), number);
        self.keys.push_back((key, bytes));
        number
    }

    fn forget_oldest(&mut self) {
        if let Some((key, bytes)) = self.keys.pop_front() {
            self.numbers.remove(&key);
            self.memory.shrink(bytes);
            self.first = (self.first + 1) % NUMBERS;
        }
    }
}

#[cfg(test)]
mod tests {
    use base::memory::Account;

    use super::*;

    /// CT1.
    #[test]
    fn a_forgotten_position_fails_and_is_not_given_again() {
        let numbers = TidNumbers::new(0, Account::root("test", 2 * ENTRY_BYTES + 10).reservation());
        numbers.lock().first = NUMBERS - 2;
        let [a, b, c] = [b"a", b"b", b"c"].map(|key| numbers.position(key));
        assert!(numbers.resolve(a).is_err());
        assert_eq!(numbers.resolve(b).unwrap(), b"b");
        assert_eq!(numbers.resolve(c).unwrap(), b"c");
        assert_eq!(numbers.position(b"c"), c);
        assert!(![a, b, c].contains(&numbers.position(b"a")));
    }
}
