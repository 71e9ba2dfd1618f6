//! The key of a cube, whose bytes sort as the cubes do.
//!
//! ```text
//!   the lower ends of all sides · the upper ends · the number of dimensions (1 byte)
//! ```
//! A list of ends compares as if zeros followed it without end. So its last zeros are left out, and the tag of another
//! zero tells the sign of the next number: `(0, -1)` sorts before `(0)`, and `(0, 1)` after it.

use base::encoding::{put_f64, take_f64};

use super::{Cube, DIMENSIONS_MAX, Side};

const NEGATIVE: u8 = 1;
const ZERO_BEFORE_NEGATIVE: u8 = 2;
const END: u8 = 3;
const ZERO_BEFORE_POSITIVE: u8 = 4;
/// Also for NaN, which is greater than all numbers.
const POSITIVE: u8 = 5;

pub(super) fn encode(cube: &Cube) -> Vec<u8> {
    let in_order = |&Side(a, b): &Side| if b < a || a.is_nan() { (b, a) } else { (a, b) };
    let (lower, upper): (Vec<f64>, Vec<f64>) = cube.sides().iter().map(in_order).unzip();
    let mut out = Vec::with_capacity(18 * cube.dimensions() + 3);
    put_ends(&lower, &mut out);
    put_ends(&upper, &mut out);
    out.push(cube.dimensions() as u8);
    out
}

/// `None` for damaged bytes.
pub(super) fn decode(key: &[u8]) -> Option<Cube> {
    let (dimensions, mut input) = key.split_last()?;
    let dimensions = Some(usize::from(*dimensions)).filter(|count| *count <= DIMENSIONS_MAX)?;
    let lower = take_ends(&mut input, dimensions)?;
    let upper = take_ends(&mut input, dimensions)?;
    input.is_empty().then(|| Cube::new(lower.into_iter().zip(upper).map(|(a, b)| Side(a, b))))
}

fn put_ends(ends: &[f64], out: &mut Vec<u8>) {
    let mut zeros = 0;
    for &end in ends {
        if end == 0.0 {
            zeros += 1;
            continue;
        }
        let (zero, tag) =
            if end < 0.0 { (ZERO_BEFORE_NEGATIVE, NEGATIVE) } else { (ZERO_BEFORE_POSITIVE, POSITIVE) };
        out.extend(std::iter::repeat_n(zero, std::mem::take(&mut zeros)));
        out.push(tag);
        put_f64(out, end);
    }
    out.push(END);
}

fn take_ends(input: &mut &[u8], dimensions: usize) -> Option<Vec<f64>> {
    let mut ends = Vec::with_capacity(dimensions);
    loop {
        let (tag, rest) = input.split_first()?;
        *input = rest;
        match *tag {
            END => break,
            _ if ends.len() == dimensions => return None,
            NEGATIVE | POSITIVE => ends.push(take_f64(input).ok()?),
            ZERO_BEFORE_NEGATIVE | ZERO_BEFORE_POSITIVE => ends.push(0.0),
            _ => return None,
        }
    }
    ends.resize(dimensions, 0.0);
    Some(ends)
}
