//! [`Demand`]: whether an index or a follower is read enough for a near lease. These rules change only what reads and
//! writes cost.

use std::time::Duration;

use tokio::time::Instant;

base::threshold! {
    /// Whether followers serve reads of the present for the indexes that are mostly read. Global tables do not depend on it.
    pub(super) ENABLED: bool = true, Switch "kv.replica_leases.enabled", settable false..=true, pinned false..=true;
    /// With 2, each index that a follower reads is leased to it. With 1, these leases also end at random.
    FORCED: u32 = 0, Count "test.forced_replica_leases", pinned 0..=2;
    /// How often a leaseholder decides which indexes it leases to near followers. It then halves its counts.
    REVIEW_EVERY: Duration = Duration::from_secs(1), Time "leases.period",
        drawn Duration::from_millis(150)..=Duration::from_millis(500);
    /// An index is leased if followers read it so many times for each written key. It stays leased down to half of that.
    READS_PER_WRITE: u64 = 4, Count "leases.reads_per_write", drawn 0..=2;
    /// The recent reads with which a follower gets a lease. An index needs a quarter of them.
    READS_MIN: u64 = 32, Count "leases.min_reads", drawn 1..=8;
    /// The lease of an index or of a follower ends after this time without a read.
    IDLE_AFTER: Duration = Duration::from_secs(10), Time "leases.idle",
        drawn Duration::from_millis(200)..=Duration::from_secs(2);
    /// How long an index or a follower gets no lease after it has lost one for another reason than idleness.
    PAUSE: Duration = Duration::from_secs(10), Time "leases.pause",
        drawn Duration::from_millis(200)..=Duration::from_secs(2);
    /// The most indexes that a Raft group leases. An index counts once in each of its shards.
    pub(super) INDEXES_MAX: usize = 1_024, Count "leases.indexes", drawn 1..=16;
}

/// An index has a hot row if so many recent writes, and at least this share of all, had waiters at their locks. A lease
/// would make each of them hold its lock for one more round trip.
const QUEUED_MIN: u64 = 16;
const QUEUED_SHARE_INVERSE: u64 = 8;
/// The times under [`FORCED`].
const FORCED_REVIEW_EVERY: Duration = Duration::from_millis(150);
const FORCED_PAUSE: Duration = Duration::from_millis(300);
/// Under [`FORCED`], a lease ends in one of so many reviews.
const FORCED_END_IN: u64 = 5;

/// The recent use of an index, or the recent reads of a follower.
pub(super) struct Demand {
    reads: u64,
    writes: u64,
    queued_writes: u64,
    has_new_reads: bool,
    /// The last review that has found new reads. `None` before the first one, which may have come after a moment.
    read_at: Option<Instant>,
    paused_until: Option<Instant>,
}

impl Demand {
    /// Something is read for the first time.
    pub fn new() -> Demand {
        Demand {
            reads: 0,
            writes: 0,
            queued_writes: 0,
            has_new_reads: true,
            read_at: None,
            paused_until: None,
        }
    }

    pub fn count_reads(&mut self, reads: u32) {
        self.reads = self.reads.saturating_add(u64::from(reads));
        self.has_new_reads = true;
    }

    pub fn count_writes(&mut self, keys: usize, is_queued: bool) {
        self.writes = self.writes.saturating_add(keys as u64);
        self.queued_writes += u64::from(is_queued);
    }

    pub fn reads(&self) -> u64 {
        self.reads
    }

    /// Rules out a lease for a while.
    pub fn pause(&mut self, now: Instant) {
        self.paused_until = Some(now + pause(0));
    }

    /// Whether it can be forgotten.
    pub fn is_over(&self, now: Instant) -> bool {
        !self.has_new_reads && self.is_idle(now) && !self.is_paused(now)
    }

    /// Whether this follower should hold a lease. Call it once in each review.
    pub fn review_follower(&mut self, is_leased: bool, now: Instant) -> bool {
        self.review(is_leased, READS_MIN.get(), now)
    }

    /// Whether this index should be leased. Call it once in each review. `lot` is any number that varies.
    pub fn review_index(&mut self, is_leased: bool, lot: u64, now: Instant) -> bool {
        let halves_needed = self.writes.saturating_mul(READS_PER_WRITE.get() * if is_leased { 1 } else { 2 });
        let is_hot = self.queued_writes >= QUEUED_MIN.max(self.writes / QUEUED_SHARE_INVERSE);
        let is_worth = match FORCED.get() {
            0 => self.reads.saturating_mul(2) >= halves_needed && !is_hot,
            1 => !(lot.wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 32).is_multiple_of(FORCED_END_IN),
            _ => true,
        };
        if is_leased && !is_worth {
            self.pause(now);
        }
        self.review(is_leased, READS_MIN.get() / 4, now) && is_worth
    }

    fn review(&mut self, is_leased: bool, reads_min: u64, now: Instant) -> bool {
        let is_read =
            is_leased || FORCED.get() > 0 || (self.read_at.is_some() && self.reads >= reads_min.max(1));
        if std::mem::take(&mut self.has_new_reads) {
            self.read_at = Some(now);
        }
        self.reads /= 2;
        self.writes /= 2;
        self.queued_writes /= 2;
        is_read && !self.is_idle(now) && !self.is_paused(now)
    }

    fn is_idle(&self, now: Instant) -> bool {
        self.read_at.is_some_and(|at| now >= at + IDLE_AFTER.get())
    }

    fn is_paused(&self, now: Instant) -> bool {
        self.paused_until.is_some_and(|until| now < until)
    }
}

/// The time between two reviews.
pub(super) fn review_every() -> Duration {
    if FORCED.get() > 0 { FORCED_REVIEW_EVERY } else { REVIEW_EVERY.get() }
}

/// The time without a lease after so many earlier offences.
pub(super) fn pause(offences: u32) -> Duration {
    if FORCED.get() > 0 { FORCED_PAUSE } else { PAUSE.get() * (1 << offences.min(6)) }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Whether an index is leased after each of these seconds, which have reads, writes, and writes with waiters.
    fn leased(seconds: &[(u32, usize, usize)]) -> Vec<bool> {
        let (mut demand, mut now, mut is_leased) = (Demand::new(), Instant::now(), false);
        let mut outcomes = Vec::new();
        for (reads, writes, queued) in seconds {
            if *reads > 0 {
                demand.count_reads(*reads);
            }
            (0..*writes).for_each(|write| demand.count_writes(1, write < *queued));
            now += Duration::from_secs(1);
            is_leased = demand.review_index(is_leased, 0, now);
            outcomes.push(is_leased);
        }
        outcomes
    }

    #[test]
    fn an_index_is_leased_from_four_reads_for_each_write_and_down_to_two() {
        assert_eq!(leased(&[(400, 100, 0); 3]), [false, true, true]);
        assert_eq!(leased(&[(390, 100, 0); 3]), [false; 3]);
        assert_eq!(leased(&[(2, 0, 0); 3]), [false; 3]);
        let falling = [[(400, 100, 0); 2].as_slice(), &[(200, 100, 0); 4], &[(100, 100, 0)]].concat();
        assert_eq!(leased(&falling), [false, true, true, true, true, true, false]);
    }

    #[test]
    fn writes_pause_the_lease_and_idleness_only_ends_it() {
        let reading = [(400, 0, 0); 12];
        let after_writes = leased(&[&reading[..2], &[(0, 400, 0)], &reading[..]].concat());
        assert_eq!(after_writes.iter().skip(2).position(|is_leased| *is_leased), Some(10));
        let after_idleness = leased(&[&reading[..2], &[(0, 0, 0); 10], &reading[..1]].concat());
        assert_eq!(after_idleness[10..], [true, false, true]);
    }

    #[test]
    fn an_index_with_a_queue_at_a_lock_is_not_leased() {
        assert_eq!(leased(&[(9000, 100, 50); 2]), [false, false]);
        assert_eq!(leased(&[(9000, 100, 2); 2]), [false, true]);
    }
}
