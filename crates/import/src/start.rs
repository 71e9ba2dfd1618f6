//! [`Start`]: the time and the random numbers of an import, for functions such as `NOW()` and `UUID()` in scripts.
//!
//! All rows get the same time. Both passes over a file get the same results, because the first one chooses the types.

use std::hash::{BuildHasher as _, Hasher as _, RandomState};

use jiff::Timestamp;
use siphasher::sip::SipHasher13;

/// The start time and the random seed of an import, which are the same in both passes.
#[derive(Clone, Copy, Debug)]
pub struct Start {
    /// When the import began.
    pub time: Timestamp,
    seed: (u64, u64),
}

impl Start {
    /// An import that begins now.
    pub fn now() -> Start {
        // Each state has other random keys.
        let random = || RandomState::new().build_hasher().finish();
        Start { time: Timestamp::now(), seed: (random(), random()) }
    }

    /// An import whose results are always the same, for tests.
    pub fn fixed() -> Start {
        Start { time: Timestamp::constant(1_767_323_045, 0), seed: (1, 2) }
    }

    /// The random number at this place.
    pub fn random(&self, place: u64) -> u64 {
        let mut hasher = SipHasher13::new_with_keys(self.seed.0, self.seed.1);
        hasher.write_u64(place);
        hasher.finish()
    }

    /// The random UUID at this place.
    pub fn uuid(&self, place: u64) -> String {
        let (high, low) = (self.random(place), self.random(!place));
        // The bits that say that it is random: version 4 of RFC 9562.
        let high = high & !0xf000 | 0x4000;
        let low = low & !(3 << 62) | 1 << 63;
        format!(
            "{:08x}-{:04x}-{:04x}-{:04x}-{:012x}",
            high >> 32,
            high >> 16 & 0xffff,
            high & 0xffff,
            low >> 48,
            low & 0xffff_ffff_ffff
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn makes_random_uuids() {
        let start = Start::now();
        let uuid = start.uuid(1);
        assert_eq!(uuid, start.uuid(1));
        assert_ne!(uuid, start.uuid(2));
        assert_ne!(uuid, Start::now().uuid(1));
        assert!(uuid.len() == 36 && &uuid[14..15] == "4" && "89ab".contains(&uuid[19..20]), "{uuid}");
    }
}
