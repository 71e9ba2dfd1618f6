//! [`FreshValues`]: the values of sequences that this node may insert without asking other regions (MR11).
//!
//! A sequence stores the greatest value that it has given as fresh. The part of a block above that gives the node one
//! *ticket* for each value. So a value has at most one ticket in the life of its sequence, whatever `setval`, RESTART and
//! CYCLE do. A lost ticket only costs a check in all regions.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::sync::Arc;

use base::Timestamp;
use base::encoding::{put_i64, take_i64};
use base::map::HashMap;
use catalog::{DescriptorId, IndexId, Snapshot, keys};
use parking_lot::Mutex;
use txn::Transaction;

use super::survey::Survey;
use crate::basics::error::corrupt;
use crate::basics::planted::{self, Bug};

/// The first byte of the stored value.
const FORMAT: u8 = 1;

base::threshold! {
    /// For each sequence of a database with regions, a node remembers so many runs of fresh values, and so many used ones.
    TICKETS_MAX: usize = 1024, Count "cache.fresh_values", drawn 4..=16;
}

/// The tickets and surveys of a node.
#[derive(Default)]
pub struct FreshValues {
    /// By the id of the sequence. Only those in a database with regions have an entry.
    tickets: Mutex<HashMap<DescriptorId, Tickets>>,
    pub(super) surveys: Mutex<HashMap<(DescriptorId, IndexId), Arc<Survey>>>,
}

#[derive(Default)]
struct Tickets {
    /// The first and the last value of each run.
    unused: BTreeMap<i64, i64>,
    /// The age of the transaction that has taken a ticket. Its retries have the same age, and draw the same values.
    used: BTreeMap<i64, Timestamp>,
}

impl FreshValues {
    /// From now on, the blocks of this sequence come with tickets.
    pub(crate) fn want(&self, sequence: DescriptorId) {
        self.tickets.lock().entry(sequence).or_default();
    }

    pub(crate) fn is_wanted(&self, sequence: DescriptorId) -> bool {
        self.tickets.lock().contains_key(&sequence)
    }

    /// Frees the tickets and surveys of what this catalog does not have.
    pub(crate) fn forget_dropped(&self, catalog: &Snapshot) {
        self.tickets.lock().retain(|sequence, _| catalog.sequence_by_id(*sequence).is_some());
        self.surveys.lock().retain(|(table, _), _| catalog.table_by_id(*table).is_some());
    }

    /// Drops all tickets and surveys.
    pub(crate) fn forget_all(&self) {
        self.tickets.lock().values_mut().for_each(|tickets| *tickets = Tickets::default());
        self.surveys.lock().clear();
    }

    /// In the transaction that reserves a block: takes its fresh part.
    pub(crate) async fn reserve(
        txn: &mut Transaction,
        sequence: DescriptorId,
        block: RangeInclusive<i64>,
    ) -> txn::Result<Option<RangeInclusive<i64>>> {
        let key = keys::fresh_values(sequence);
        let stored = txn.get(std::slice::from_ref(&key), None).await?.pop().flatten();
        let mut greatest = i64::MIN;
        if let Some(bytes) = stored.filter(|_| !planted::on(Bug::SetvalStaysFresh)) {
            let read = bytes.strip_prefix(&[FORMAT]).and_then(|mut rest| take_i64(&mut rest).ok());
            greatest = read.ok_or_else(|| {
                txn::Error::User(corrupt("the fresh values of a sequence have an unknown format"))
            })?;
        }
        let (first, last) = block.into_inner();
        if last <= greatest || last < first {
            return Ok(None);
        }
        txn.put(key, bytes::Bytes::from(encoded(last)))?;
        Ok(Some(first.max(greatest + 1)..=last))
    }

    /// After that transaction has committed.
    pub(crate) fn add(&self, sequence: DescriptorId, fresh: RangeInclusive<i64>) {
        let mut all = self.tickets.lock();
        let tickets = all.entry(sequence).or_default();
        tickets.unused.insert(*fresh.start(), *fresh.end());
        tickets.trim();
    }

    /// Whether the transaction of this age has the ticket for a value, or gets it now.
    pub fn take(&self, sequence: DescriptorId, value: i64, age: Timestamp) -> bool {
        let mut all = self.tickets.lock();
        let tickets = all.entry(sequence).or_default();
        let run = tickets.unused.range(..=value).next_back().map(|(first, last)| (*first, *last));
        let Some((first, last)) = run.filter(|(_, last)| value <= *last) else {
            return tickets.used.get(&value) == Some(&age);
        };
        tickets.unused.remove(&first);
        if first < value {
            tickets.unused.insert(first, value - 1);
        }
        if value < last {
            tickets.unused.insert(value + 1, last);
        }
        tickets.used.insert(value, age);
        tickets.trim();
        true
    }
}

impl Tickets {
    fn trim(&mut self) {
        if self.unused.len() > TICKETS_MAX.get() {
            self.unused.pop_first();
        }
        if self.used.len() > TICKETS_MAX.get() {
            self.used.pop_first();
        }
    }
}

fn encoded(greatest: i64) -> Vec<u8> {
    let mut value = vec![FORMAT];
    put_i64(&mut value, greatest);
    value
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_record_keeps_its_bytes() {
        assert_eq!(keys::fresh_values(DescriptorId(7)).as_bytes(), b"\x02af\x00\x00\x00\x07");
        assert_eq!(encoded(258), [1, 0x80, 0, 0, 0, 0, 0, 1, 2]);
    }

    #[test]
    fn a_ticket_goes_to_one_transaction_and_its_retries() {
        let fresh = FreshValues::default();
        fresh.add(DescriptorId(1), 10..=12);
        let take = |value, age| fresh.take(DescriptorId(1), value, Timestamp::new(age, 0));
        assert_eq!([take(11, 1), take(11, 2), take(11, 1)], [true, false, true]);
        assert_eq!([9, 10, 12, 13].map(|value| take(value, 2)), [false, true, true, false]);
    }
}
