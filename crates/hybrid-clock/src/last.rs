//! [`LastTimestamp`]: the last timestamp of a clock, which threads advance without a lock.
//!
//! ```text
//!   one atomic word:  │ wall: 64 bits │ logical: 32 │ headroom: 32 │
//! ```
//!
//! The *headroom* says by how many nanoseconds the wall part may still rise. Only the holder of the clock's mutex grants
//! it, and revokes it.
//!
//! - *Timestamps rise strictly.* Each is computed from the word that its compare-and-swap replaces. The one plain store,
//!   in [`LastTimestamp::grant`], happens without headroom, when no swap can succeed.
//! - *They stay below the limit (T12).* While there is headroom, `wall + headroom <= limit.wall`. A swap keeps that sum
//!   and leaves some headroom, so its timestamp is below the limit, whatever the logical parts are.
//! - *A paused thread cannot use an old limit.* The headroom is part of the word that it compares. If the word is the
//!   same again after a revocation, then the present limit allows just as much.
//!
//! A step of the physical clock needs no rule of its own: beyond the headroom, the caller takes the mutex.

use std::sync::atomic::Ordering::SeqCst;

use portable_atomic::AtomicU128;

use crate::timestamp::Timestamp;

/// The last timestamp given out or heard. Aligned, so that a change does not take other fields from the caches.
#[repr(align(128))]
pub(crate) struct LastTimestamp(AtomicU128);

impl LastTimestamp {
    /// It begins without headroom.
    pub fn new(last: Timestamp) -> LastTimestamp {
        LastTimestamp(AtomicU128::new(pack(last, 0)))
    }

    pub fn get(&self) -> Timestamp {
        unpack(self.0.load(SeqCst)).0
    }

    /// Gives out the next timestamp, if the headroom allows it.
    pub fn try_next(&self, physical: Timestamp) -> Option<Timestamp> {
        self.try_advance(|last| last.next().max(physical))
    }

    /// Rises to at least `remote`. Returns whether the headroom has allowed that.
    pub fn try_raise(&self, remote: Timestamp) -> bool {
        self.try_advance(|last| last.max(remote)).is_some()
    }

    /// Takes the headroom away, and returns the timestamp. That stays the last one while the caller holds the mutex.
    pub fn revoke(&self) -> Timestamp {
        unpack(self.0.fetch_and(pack(Timestamp::MAX, 0), SeqCst)).0
    }

    /// Sets the timestamp, with headroom up to `limit`. The caller has held the mutex since its [`LastTimestamp::revoke`].
    pub fn grant(&self, last: Timestamp, limit: Timestamp) {
        let headroom = u32::try_from(limit.wall.saturating_sub(last.wall)).unwrap_or(u32::MAX);
        self.0.store(pack(last, headroom), SeqCst);
    }

    /// `advance` never returns less than it gets.
    fn try_advance(&self, advance: impl Fn(Timestamp) -> Timestamp) -> Option<Timestamp> {
        let mut word = self.0.load(SeqCst);
        loop {
            let (last, headroom) = unpack(word);
            let next = advance(last);
            let used = u32::try_from(next.wall - last.wall).ok().filter(|used| *used < headroom)?;
            if next == last {
                return Some(next);
            }
            match self.0.compare_exchange(word, pack(next, headroom - used), SeqCst, SeqCst) {
                Ok(_) => return Some(next),
                Err(current) => word = current,
            }
        }
    }
}

fn pack(last: Timestamp, headroom: u32) -> u128 {
    (u128::from(last.wall) << 64) | (u128::from(last.logical) << 32) | u128::from(headroom)
}

fn unpack(word: u128) -> (Timestamp, u32) {
    (Timestamp::new((word >> 64) as u64, (word >> 32) as u32), word as u32)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn t12_headroom_ends_below_the_limit_and_with_its_revocation() {
        let at = Timestamp::new;
        let last = LastTimestamp::new(at(5, 0));
        assert_eq!(last.try_next(at(5, 0)), None);
        last.grant(at(5, 0), at(10, 0));
        assert_eq!(last.try_next(at(3, 0)), Some(at(5, 1)));
        assert_eq!(last.try_next(at(8, 0)), Some(at(8, 0)));
        assert!(!last.try_raise(at(10, 1)) && !last.try_raise(at(8 + (1 << 32), 0)));
        assert!(last.try_raise(at(9, u32::MAX)) && last.try_raise(at(1, 0)));
        assert_eq!(last.try_next(at(9, 0)), None);
        assert_eq!(last.revoke(), at(9, u32::MAX));
        assert!(!last.try_raise(at(1, 0)));
        assert_eq!(last.get(), at(9, u32::MAX));
    }
}
