//! Random numbers and texts. All bounds are inclusive.

use base::env::Rng;

pub fn between(rng: &Rng, low: i32, high: i32) -> i32 {
    low + rng.below((high - low) as u64 + 1) as i32
}

/// True in `percent` of 100 calls.
pub fn chance(rng: &Rng, percent: i32) -> bool {
    between(rng, 1, 100) <= percent
}

/// A number from 1 to `count` that differs from `own`, unless there is no other.
pub fn other_than(rng: &Rng, own: i32, count: i32) -> i32 {
    if count == 1 {
        return own;
    }
    let drawn = between(rng, 1, count - 1);
    drawn + i32::from(drawn >= own)
}

/// Letters and digits.
pub fn text(rng: &Rng, shortest: i32, longest: i32) -> String {
    let alphabet = b"abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789";
    text_of(rng, alphabet, between(rng, shortest, longest))
}

pub fn text_of(rng: &Rng, alphabet: &[u8], length: i32) -> String {
    let mut bytes = vec![0_u8; length as usize];
    rng.fill(&mut bytes);
    bytes.into_iter().map(|byte| char::from(alphabet[usize::from(byte) % alphabet.len()])).collect()
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn each_other_number_is_drawn() {
        let rng = Rng::new(1);
        let drawn: BTreeSet<i32> = (0..100).map(|_| other_than(&rng, 2, 4)).collect();
        assert_eq!(drawn, BTreeSet::from([1, 3, 4]));
        assert_eq!(other_than(&rng, 1, 1), 1);
    }
}
