//! [`SeededRandom`]: the numbers of random() after setseed().
//!
//! The generator is xoroshiro128** with a state from splitmix64, as in PostgreSQL 15 and later. So fixtures that were
//! made there with a seed come out the same.

/// A sequence of numbers that depends only on its seed.
pub(crate) struct SeededRandom(u64, u64);

impl SeededRandom {
    /// `seed` is between -1 and 1.
    pub fn new(seed: f64) -> SeededRandom {
        let mut state = ((((1_u64 << 52) - 1) as f64 * seed) as i64).cast_unsigned();
        let mut split_mix = || {
            state = state.wrapping_add(0x9e37_79b9_7f4a_7c15);
            let mixed = (state ^ (state >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
            let mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
            mixed ^ (mixed >> 31)
        };
        SeededRandom(split_mix(), split_mix())
    }

    /// Uniform in `[0, 1)`.
    pub fn draw(&mut self) -> f64 {
        let (first, both) = (self.0, self.0 ^ self.1);
        (self.0, self.1) = (first.rotate_left(24) ^ both ^ (both << 16), both.rotate_left(37));
        let bits = first.wrapping_mul(5).rotate_left(7).wrapping_mul(9);
        (bits >> 12) as f64 / (1_u64 << 52) as f64
    }
}
