//! [`KeyScanCosts`]: chooses between many lookups and one scan, by what the last ones have read.
//!
//! A scan of cached columns is many times faster than one of stored rows, but only scans fill that cache. So a join that
//! returns again and again, and would gain from cached columns, gets a *warm-up* of a few scans. If these stay slow, its
//! lookups must cost much more before the next warm-up. A wrong choice costs time, and changes no result.
//!
//! It counts rows and measures no time, so the load of the machine changes no choice.

use base::map::HashMap;
use parking_lot::Mutex;

/// A cached row costs a scan this share of a stored one.
const CACHED_SHARE: f64 = 0.04;
/// A warm-up must promise this factor.
const GAIN_MIN: f64 = 2.0;
/// Two scans fill the cache, and the third one shows its speed.
const WARM_UP_SCANS: u8 = 3;
/// The first warm-up begins when the lookups have cost this share of a scan, and each later one at so many times more.
const FIRST_PRICE: f64 = 0.25;
const PRICE_GROWTH: f64 = 16.0;
const PRICE_MAX: f64 = 1024.0;
/// A scan that was dropped counts as so many times the last one.
const DROP_FACTOR: f64 = 4.0;
/// The most records of a node. Beyond them, it forgets all.
const RECORDS_MAX: usize = 4096;

base::threshold! {
    /// The cost of scanning 1,000 stored rows for the keys of a lookup join. A lookup by a primary key costs 6.
    SCAN_COST: u32 = 500, Count "sql.key_scan_cost", drawn 0..=64;
}

/// A scan that could replace the lookups of a join.
#[derive(Clone, Copy)]
pub struct Candidate {
    /// A hash of the index of the lookups, and of what the scan reads.
    pub id: u64,
    /// The rows that it would read.
    pub rows: f64,
    /// The cost of the lookups, less that of handling the rows that the scan returns.
    pub saved: f64,
    /// The same run of the join has scanned for earlier keys.
    pub is_continued: bool,
}

/// What this gateway knows of such scans.
#[derive(Default)]
pub struct KeyScanCosts(Mutex<HashMap<u64, Record>>);

struct Record {
    /// The cost of the last scan, as a share of that of the estimated stored rows.
    share: f64,
    /// What lookups have cost since the last warm-up.
    spent: f64,
    /// The next warm-up begins when they have cost so many scans.
    price: f64,
    warm_up_scans_left: u8,
    /// The entries for each key that the last lookups have read.
    key_rows: Option<f64>,
}

/// The record of a candidate, which is added if there is none.
fn record_of(records: &mut HashMap<u64, Record>, id: u64) -> &mut Record {
    if records.len() >= RECORDS_MAX && !records.contains_key(&id) {
        records.clear();
    }
    let new = Record { share: 1.0, spent: 0.0, price: FIRST_PRICE, warm_up_scans_left: 0, key_rows: None };
    records.entry(id).or_insert(new)
}

impl KeyScanCosts {
    /// Whether to scan. The first run of a join does so only if that pays without any cache.
    pub fn choose(&self, candidate: Candidate) -> bool {
        let Candidate { id, rows, saved, is_continued } = candidate;
        let stored = rows * f64::from(SCAN_COST.get()) / 1000.0;
        if saved < stored * CACHED_SHARE * GAIN_MIN {
            return false;
        }
        let mut records = self.0.lock();
        let is_new = !records.contains_key(&id);
        let record = record_of(&mut records, id);
        if saved >= stored * record.share {
            if record.share < 1.0 {
                (record.price, record.warm_up_scans_left) = (FIRST_PRICE, 0);
            }
            return true;
        }
        if is_continued {
            return true;
        }
        if record.warm_up_scans_left == 0 {
            record.spent += saved;
            if is_new || record.spent < record.price * stored * record.share.max(1.0) {
                return false;
            }
            record.price = (record.price * PRICE_GROWTH).min(PRICE_MAX);
            (record.spent, record.warm_up_scans_left) = (0.0, WARM_UP_SCANS);
        }
        record.warm_up_scans_left -= 1;
        true
    }

    /// The scan has read so many rows, and `cached` of them from the cache of columns.
    pub fn note_scan(&self, candidate: Candidate, examined: u64, cached: u64) {
        let examined = examined.max(1) as f64;
        let each = 1.0 - (cached as f64 / examined).min(1.0) * (1.0 - CACHED_SHARE);
        self.set_share(candidate, |_| each * (examined / candidate.rows).max(1.0));
    }

    /// The scan was dropped, so the lookups run after all. A cheap one gets further chances, because a writer may
    /// have been in its way only once.
    pub fn note_dropped(&self, candidate: Candidate) {
        self.set_share(candidate, |last| (last * DROP_FACTOR).min(PRICE_MAX));
    }

    /// The lookups have run, and have read so many entries for each key.
    pub fn note_key_rows(&self, id: u64, rows: f64) {
        record_of(&mut self.0.lock(), id).key_rows = Some(rows);
    }

    /// What [`KeyScanCosts::note_key_rows`] was told last.
    pub fn key_rows(&self, id: u64) -> Option<f64> {
        self.0.lock().get(&id)?.key_rows
    }

    fn set_share(&self, candidate: Candidate, share: impl FnOnce(f64) -> f64) {
        if let Some(record) = self.0.lock().get_mut(&candidate.id) {
            record.share = share(record.share);
            if record.share >= DROP_FACTOR {
                record.warm_up_scans_left = 0;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Its lookups cost a fifth of a scan of stored rows.
    const JOIN: Candidate = Candidate { id: 1, rows: 100_000.0, saved: 10_000.0, is_continued: false };

    /// The numbers of the runs that scan, if the nth scan finds so many per cent of its rows cached.
    fn scanning_runs(join: Candidate, runs: usize, cached: impl Fn(usize) -> u64) -> Vec<usize> {
        let costs = KeyScanCosts::default();
        let mut scanning = Vec::new();
        for run in 1..=runs {
            if costs.choose(join) {
                scanning.push(run);
                costs.note_scan(join, 100_000, 1000 * cached(scanning.len()));
            }
        }
        scanning
    }

    #[test]
    fn a_join_goes_on_scanning_once_the_columns_are_cached() {
        assert_eq!(scanning_runs(JOIN, 7, |scan| if scan < 3 { 0 } else { 95 }), [2, 3, 4, 5, 6, 7]);
    }

    #[test]
    fn warm_ups_become_rare_if_scans_stay_slow() {
        assert_eq!(scanning_runs(JOIN, 300, |_| 0), [2, 3, 4, 24, 25, 26]);
    }

    #[test]
    fn many_keys_are_scanned_for_at_once_and_few_never() {
        assert_eq!(scanning_runs(Candidate { saved: 50_000.0, ..JOIN }, 3, |_| 0), [1, 2, 3]);
        assert!(scanning_runs(Candidate { saved: 3000.0, ..JOIN }, 300, |_| 100).is_empty());
    }

    #[test]
    fn a_scan_of_cached_columns_survives_one_drop() {
        let costs = KeyScanCosts::default();
        assert!(!costs.choose(JOIN));
        costs.note_scan(JOIN, 100_000, 100_000);
        costs.note_dropped(JOIN);
        assert!(costs.choose(JOIN));
    }

    #[test]
    fn a_dropped_scan_or_a_table_that_has_grown_ends_the_scans() {
        let join = Candidate { saved: 50_000.0, ..JOIN };
        let (dropped, grown) = (KeyScanCosts::default(), KeyScanCosts::default());
        assert!(dropped.choose(join) && grown.choose(join));
        dropped.note_dropped(join);
        dropped.note_dropped(join);
        grown.note_scan(join, 10_000_000, 0);
        assert!(!dropped.choose(join) && !grown.choose(join));
    }
}
