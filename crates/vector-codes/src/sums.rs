//! Inner products of vectors whose length is a multiple of 32, with the processor's vector instructions.

use crate::planted::{self, Bug};

/// Floats are added in so many separate sums. Another number would change stored codes (VX2).
const LANES: usize = 16;

pub(crate) fn float_product(a: &[f32], b: &[f32]) -> f32 {
    let mut lanes = lane_sums(a, b);
    if planted::on(Bug::SumsInOtherOrder) {
        lanes.reverse();
    }
    lanes.iter().fold(0.0, |sum, lane| sum + lane)
}

/// If it were inlined, the additions that follow could keep the compiler from using vector instructions.
#[inline(never)]
fn lane_sums(a: &[f32], b: &[f32]) -> [f32; LANES] {
    let mut lanes = [0f32; LANES];
    for (left, right) in a.as_chunks::<LANES>().0.iter().zip(b.as_chunks::<LANES>().0) {
        for ((lane, x), y) in lanes.iter_mut().zip(left).zip(right) {
            *lane += x * y;
        }
    }
    lanes
}

/// For values from -127 to 127. The sum is exact, so its order does not matter.
pub(crate) fn byte_product(a: &[i8], b: &[i8]) -> i32 {
    #[cfg(target_arch = "x86_64")]
    if std::arch::is_x86_feature_detected!("avx2") {
        // SAFETY: the processor has the instructions for which the function is compiled.
        return unsafe { byte_product_avx2(a, b) };
    }
    portable_byte_product(a, b)
}

/// The compiler finds the vector instructions that each processor of its target has.
pub(crate) fn portable_byte_product(a: &[i8], b: &[i8]) -> i32 {
    a.iter().zip(b).fold(0, |sum: i32, (x, y)| sum.wrapping_add(i32::from(*x) * i32::from(*y)))
}

#[cfg(target_arch = "x86_64")]
#[target_feature(enable = "avx2")]
fn byte_product_avx2(a: &[i8], b: &[i8]) -> i32 {
    use std::arch::x86_64::{
        __m256i, _mm256_abs_epi8, _mm256_add_epi32, _mm256_madd_epi16, _mm256_maddubs_epi16,
        _mm256_set1_epi16, _mm256_setzero_si256, _mm256_sign_epi8,
    };
    use std::mem::transmute;

    let mut sums = _mm256_setzero_si256();
    for (left, right) in a.as_chunks::<32>().0.iter().zip(b.as_chunks::<32>().0) {
        // SAFETY: both types are 32 bytes of any value.
        let (x, y) =
            unsafe { (transmute::<[i8; 32], __m256i>(*left), transmute::<[i8; 32], __m256i>(*right)) };
        // The instruction takes one unsigned factor, so the other one gets both signs. Two products fit 16 bits.
        let pairs = _mm256_maddubs_epi16(_mm256_abs_epi8(x), _mm256_sign_epi8(y, x));
        sums = _mm256_add_epi32(sums, _mm256_madd_epi16(pairs, _mm256_set1_epi16(1)));
    }
    // SAFETY: as above.
    let lanes = unsafe { transmute::<__m256i, [i32; 8]>(sums) };
    lanes.into_iter().fold(0, i32::wrapping_add)
}
