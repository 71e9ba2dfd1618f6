//! The term of a cube: its class of size, and the place of its lower corner on a Z-order curve.
//!
//! ```text
//!   'c' · dimensions (1 to 3) · class · shell · position (12 bytes)
//!   'c' · 0                     no dimensions, or a coordinate that is NaN or beyond the last shell
//! ```
//! Only the first three dimensions count. Coordinates have no known scale, so space is divided into *shells* around the
//! origin, each twice as wide as the one before. The greatest coordinate of a cube decides its shell. A shell has a grid
//! of 2^32 steps in each dimension, and a position interleaves the bits of the steps. So each prefix of a position is
//! a *cell*, and the cubes in a cell are one span of terms.
//!
//! ```text
//!   class 0         points: both corners are on one step
//!   class 1 to 10   the longest side has fewer than 2^(8 + 2 · class) steps
//!   class 11        longer ones, which may reach any lower shell
//! ```
//! A cube that overlaps a region has its lower corner in it, or at most the size of its class before it. A search covers
//! that area with a few cells, for each class. Each search also reads the cubes that have fewer dimensions than its own.

use datum::extensions::cube::{Cube, Side, greatest};
use datum::{Datum, Result};

use super::{CUBE, TermClass, TermOperator, TermQuery};
use crate::function::{Comparison, Function};

const DIMENSIONS: usize = 3;
const HUGE: u8 = 11;
/// The coordinates in shell `s` are below 2^(s - 64).
const FIRST_EXPONENT: i32 = -64;
/// A search covers so many of its outer shells with cells. It reads the inner ones whole.
const COVERED_SHELLS: u8 = 3;
/// The most cells in one shell: for points, and for each other class.
const POINT_CELLS_MAX: u64 = 32;
const BOX_CELLS_MAX: u64 = 8;

/// The lowest and the highest coordinate in one dimension.
type Interval = (f64, f64);

/// See [`TermClass::operator`].
pub(super) fn operator(function: &Function, is_left: bool) -> Option<TermOperator> {
    Some(match (function.name, is_left) {
        ("cube_contains", true) | ("cube_contained", false) => TermOperator::Contains,
        ("cube_contained", true) | ("cube_contains", false) => TermOperator::ContainedIn,
        ("cube_overlap", _) => TermOperator::Overlaps,
        ("cube_eq", _) => TermOperator::Compare(Comparison::Eq),
        _ => return None,
    })
}

pub(super) fn term(cube: &Cube) -> Vec<u8> {
    let sides = &cube.sides()[..cube.dimensions().min(DIMENSIONS)];
    let coordinates = sides.iter().flat_map(|side| [side.0.abs(), side.1.abs()]);
    let Some(shell) = shell_of(magnitude(coordinates)).filter(|_| !sides.is_empty() && !has_nan(cube)) else {
        return vec![CUBE, 0];
    };
    let corner: Vec<u32> = sides.iter().map(|side| step(side.low(), shell)).collect();
    let longest = sides.iter().zip(&corner).map(|(side, low)| step(side.high(), shell) - low).max();
    let class = (0..HUGE).find(|class| longest.unwrap_or(0) <= steps_max(*class)).unwrap_or(HUGE);
    Group { dimensions: sides.len(), class }.term(shell, position(&corner))
}

pub(super) fn query(class: TermClass, operator: TermOperator, operand: &Datum) -> Result<TermQuery> {
    let cube = Cube::of(operand)?;
    Ok(match operator {
        _ if has_nan(&cube) => TermQuery::All,
        TermOperator::Compare(_) => TermQuery::term(term(&cube)),
        // What contains a cube contains its lower corner, and may lie anywhere in further dimensions.
        TermOperator::Contains => overlapping(class, &cube, |at| match cube.sides().get(at) {
            Some(side) => (side.low(), side.low()),
            None => (f64::NEG_INFINITY, f64::INFINITY),
        }),
        _ => overlapping(class, &cube, |at| (cube.side(at).low(), cube.side(at).high())),
    })
}

/// The terms of the cubes whose distance from this one is at most `radius`, in any metric.
pub fn within(class: TermClass, cube: &Cube, radius: f64) -> TermQuery {
    // Distances are rounded, squares of tiny gaps become 0, and all places near the antipode are equally far.
    let reach = radius * (1.0 + 1e-5) + 1e-150;
    if has_nan(cube) || !reach.is_finite() {
        return TermQuery::All;
    }
    overlapping(class, cube, |at| (cube.side(at).low() - reach, cube.side(at).high() + reach))
}

/// The first of all terms, the term of a cube's first corner, and a term behind all others. The neighbours of the
/// middle one are mostly near the cube.
pub fn around(cube: &Cube) -> [Vec<u8>; 3] {
    [vec![CUBE], term(&Cube::point(cube.sides().iter().map(|side| side.0))), vec![CUBE + 1]]
}

fn has_nan(cube: &Cube) -> bool {
    cube.sides().iter().take(DIMENSIONS).any(|Side(a, b)| a.is_nan() || b.is_nan())
}

/// The cubes that overlap a region, and all that have fewer dimensions than the operand.
fn overlapping(class: TermClass, operand: &Cube, region: impl Fn(usize) -> Interval) -> TermQuery {
    let fewest = operand.dimensions().clamp(1, DIMENSIONS);
    let last_class = if class == TermClass::Points { 0 } else { HUGE };
    let region: Vec<Interval> = (0..DIMENSIONS).map(region).collect();
    let mut spans = vec![TermQuery::Between(vec![CUBE], vec![CUBE, fewest as u8])];
    for dimensions in fewest..=DIMENSIONS {
        for class in 0..=last_class {
            Group { dimensions, class }.search(&region[..dimensions], &mut spans);
        }
    }
    TermQuery::Or(spans)
}

/// The cubes that have one number of dimensions and one class.
#[derive(Clone, Copy)]
struct Group {
    dimensions: usize,
    class: u8,
}

impl Group {
    fn term(self, shell: u8, position: u128) -> Vec<u8> {
        [&[CUBE, self.dimensions as u8, self.class, shell][..], &position.to_be_bytes()[4..]].concat()
    }

    fn shells(self, first: u8, last: u8) -> TermQuery {
        TermQuery::Between(self.term(first, 0), self.term(last, u128::MAX))
    }

    /// Adds the spans with its cubes that overlap a region.
    fn search(self, region: &[Interval], spans: &mut Vec<TermQuery>) {
        let nearest = magnitude(region.iter().flat_map(|(low, high)| [*low, -high]));
        let farthest = magnitude(region.iter().flat_map(|(low, high)| [-low, *high]));
        let Some(first) = shell_of(nearest) else { return };
        if self.class == HUGE {
            return spans.push(self.shells(first, u8::MAX));
        }
        let last = match shell_of(farthest) {
            None | Some(u8::MAX) => u8::MAX,
            // A box of the next shell may reach inwards. That shell begins at three quarters of its grid.
            Some(own) => own + u8::from(step(farthest, own + 1) + steps_max(self.class) + 1 >= (3 << 30)),
        };
        let covered = first.max(last.saturating_sub(COVERED_SHELLS - 1));
        if first < covered {
            spans.push(self.shells(first, covered - 1));
        }
        let cells_max = if self.class == 0 { POINT_CELLS_MAX } else { BOX_CELLS_MAX };
        for shell in covered..=last {
            let corners = |(low, high): &Interval| {
                (step(*low, shell).saturating_sub(steps_max(self.class)), step(*high, shell))
            };
            let area: Vec<(u32, u32)> = region.iter().map(corners).collect();
            for (from, to) in cover(&area, cells_max) {
                spans.push(TermQuery::Between(self.term(shell, from), self.term(shell, to)));
            }
        }
    }
}

/// The greatest of these numbers, or +0 if none is positive.
///
/// `f64::max` may return -0 here, and Rust 1.100 then removes an `abs` that follows it as needless.
fn magnitude(numbers: impl Iterator<Item = f64>) -> f64 {
    numbers.fold(0.0, |found, number| greatest(number, found))
}

/// The shell of a [`magnitude`]. `None` beyond the last one.
fn shell_of(magnitude: f64) -> Option<u8> {
    let exponent = (magnitude.to_bits() >> 52) as i32 - 1022;
    u8::try_from((exponent - FIRST_EXPONENT).max(0)).ok()
}

/// The step of a coordinate in the grid of a shell, or the nearest end of the grid. A greater one has no smaller step.
fn step(coordinate: f64, shell: u8) -> u32 {
    let scale = f64::from_bits(((1023 + 31 - FIRST_EXPONENT - i32::from(shell)) as u64) << 52);
    ((coordinate * scale).floor() as i32).cast_unsigned() ^ (1 << 31)
}

/// The longest side in a class below [`HUGE`].
fn steps_max(class: u8) -> u32 {
    if class == 0 { 0 } else { (1 << (8 + 2 * class)) - 1 }
}

/// Interleaves the bits of the steps, the highest first.
fn position(steps: &[u32]) -> u128 {
    let bits = (0..u32::BITS).rev().flat_map(|bit| steps.iter().map(move |step| (step >> bit) & 1));
    bits.fold(0, |sum, bit| (sum << 1) | u128::from(bit))
}

/// Runs of positions, in order, that include all steps of an area. They consist of the smallest cells of which
/// `cells_max` are enough.
fn cover(area: &[(u32, u32)], cells_max: u64) -> Vec<(u128, u128)> {
    let dimensions = area.len();
    // The last `free` bits of a position vary within a cell. The last bit belongs to the last dimension.
    let shift = |free: usize, at: usize| (free + at) / dimensions;
    let cells_along = |free: usize, at: usize| {
        (u64::from(area[at].0) >> shift(free, at))..((u64::from(area[at].1) >> shift(free, at)) + 1)
    };
    let count = |free: usize| {
        let lengths = (0..dimensions).map(|at| cells_along(free, at)).map(|cells| cells.end - cells.start);
        lengths.fold(1, u64::saturating_mul)
    };
    let free = (0..32 * dimensions).find(|free| count(*free) <= cells_max).unwrap_or(32 * dimensions);
    let mut corners = vec![[0; DIMENSIONS]];
    for at in 0..dimensions {
        let along = |corner: [u32; DIMENSIONS]| {
            cells_along(free, at).map(move |cell| {
                let mut moved = corner;
                moved[at] = (cell << shift(free, at)) as u32;
                moved
            })
        };
        corners = corners.into_iter().flat_map(along).collect();
    }
    let mut starts: Vec<u128> = corners.iter().map(|corner| position(&corner[..dimensions])).collect();
    starts.sort_unstable();
    let mut runs: Vec<(u128, u128)> = Vec::new();
    for start in starts {
        let end = start + ((1 << free) - 1);
        match runs.last_mut() {
            Some(last) if last.1 + 1 == start => last.1 = end,
            _ => runs.push((start, end)),
        }
    }
    runs
}
