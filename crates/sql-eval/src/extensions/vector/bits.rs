//! Distances between two strings of bits, computed from their stored bytes ([`datum::builtin::bit`]).

use std::sync::LazyLock;

use datum::builtin::bit;
use datum::error::{Error, Result, sqlstate};

use crate::functions::scalars;

const GROUP_BITS: usize = 7;

/// For each stored byte, the bits of its group and their number.
static GROUPS: LazyLock<[(u8, usize); 256]> = LazyLock::new(|| {
    let mut groups = [(0, 0); 256];
    for length in 1..=GROUP_BITS {
        for pattern in 0..(1u8 << length) {
            let bits: Vec<bool> = (0..length).map(|place| ((pattern >> place) & 1) == 1).collect();
            groups[usize::from(bit::pack(&bits)[0])] = (pattern, length);
        }
    }
    groups
});

scalars! {
    hamming(a: packed, b: packed) => count_ones(a, b, |x, y| x ^ y);
    jaccard(a: packed, b: packed) => 1.0 - count_ones(a, b, |x, y| x & y)? / count_ones(a, b, |x, y| x | y)?.max(1.0);
}

/// The number of ones after a bitwise operation.
fn count_ones(a: &[u8], b: &[u8], operation: impl Fn(u8, u8) -> u8) -> Result<f64> {
    let groups = &*GROUPS;
    let group = |byte: &u8| groups[usize::from(*byte)];
    let length =
        |bytes: &[u8]| bytes.split_last().map_or(0, |(last, full)| full.len() * GROUP_BITS + group(last).1);
    if length(a) != length(b) {
        let message = format!("different bit lengths {} and {}", length(a), length(b));
        return Err(Error::new(sqlstate::DATA_EXCEPTION, message));
    }
    let ones = a.iter().zip(b).map(|(x, y)| u64::from(operation(group(x).0, group(y).0).count_ones()));
    Ok(ones.sum::<u64>() as f64)
}
