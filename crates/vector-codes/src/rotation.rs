//! A fixed, pseudo-random rotation. It keeps all distances, and spreads the length of a vector evenly over its
//! dimensions. So the sign of each dimension tells equally much, whatever the data.
//!
//! Each round flips some signs and applies a Hadamard transform, which needs a power of two. For 384 dimensions the
//! rounds take turns on the first and the last 256, and then mix the two halves.

use std::f32::consts::FRAC_1_SQRT_2;

use crate::random::Random;

/// A rotated vector has a multiple of so many dimensions: the bits of one word of its code.
pub(crate) const WORD_BITS: usize = 64;
const ROUNDS: usize = 4;

/// Rotates a vector of one or more whole words.
pub(crate) fn rotate(values: &mut [f32]) {
    let width = values.len();
    let size = 1usize << width.ilog2();
    let mut random = Random(0);
    for round in 0..ROUNDS {
        for block in values.as_chunks_mut::<WORD_BITS>().0 {
            let flips = random.word();
            for (bit, value) in block.iter_mut().enumerate() {
                *value = f32::from_bits(value.to_bits() ^ (((flips >> bit) as u32) << 31));
            }
        }
        let start = if round.is_multiple_of(2) { 0 } else { width - size };
        hadamard(&mut values[start..start + size]);
        if size < width {
            butterflies(values, width / 2);
            multiply(values, FRAC_1_SQRT_2);
        }
    }
}

pub(crate) fn multiply(values: &mut [f32], factor: f32) {
    values.iter_mut().for_each(|value| *value *= factor);
}

fn hadamard(values: &mut [f32]) {
    // With constant distances the compiler unrolls the short loops.
    for block in values.as_chunks_mut::<8>().0 {
        butterflies(block, 1);
        butterflies(block, 2);
        butterflies(block, 4);
    }
    for level in 3..values.len().ilog2() {
        butterflies(values, 1 << level);
    }
    let factor = 1.0 / (values.len() as f32).sqrt();
    multiply(values, factor);
}

/// Replaces each pair of values at this distance by its sum and its difference.
#[inline(always)]
fn butterflies(values: &mut [f32], distance: usize) {
    for block in values.chunks_exact_mut(2 * distance) {
        let (left, right) = block.split_at_mut(distance);
        for (a, b) in left.iter_mut().zip(right) {
            (*a, *b) = (*a + *b, *a - *b);
        }
    }
}
