//! [`Query`]: the order of the cells for a search, and the bytes from which a leaseholder [estimates](estimate) distances.
//!
//! ```text
//!   00 · step (4) · sum (4) · n (2) · n × (cell (2) · its term (4)) · for each word of a code: six words
//!   01 · the bits themselves           for the Hamming distance
//! ```
//! Each rotated dimension of the query is one of 64 levels, a step apart. The six words have one bit of the levels each.
//! So the product of a query and a code takes only ANDs and counts of bits.

use crate::codebook::{Cell, Codebook, Metric, difference, push_bits, set_length};
use crate::encoding::{take, take_float};
use crate::points::{Point, Points, nearer};
use crate::rotation::WORD_BITS;

const ROTATED: u8 = 0;
const BITS: u8 = 1;
/// The bits of a level.
const PLANES: usize = 6;
/// The level of zero.
const MIDDLE: f32 = 31.5;

/// A vector whose neighbours are wanted.
#[derive(Clone)]
pub struct Query {
    /// For each cell, the distance of its centre.
    terms: Vec<f32>,
    /// The step and the sum of the levels' values. `None` for the Hamming distance.
    scales: Option<(f32, f32)>,
    words: Vec<u8>,
}

/// A query in the form that is compared with points.
pub(crate) struct Probe {
    is_product: bool,
    point: Points,
}

impl Codebook {
    /// `None` if the vector has other dimensions, or is zero under cosine or the inner product. No row is nearer than
    /// another then.
    pub fn query(&self, vector: &[f32]) -> Option<Query> {
        let mut rotated = self.rotated(vector)?;
        if self.metric == Metric::InnerProduct {
            // The order does not depend on the query's length, and estimates are best if it lies among the vectors.
            set_length(&mut rotated, 1.0)?;
            set_length(&mut rotated, self.length)?;
        }
        let terms = Probe::new(self, &rotated).distances(&self.centres);
        let mut words = Vec::new();
        if self.metric == Metric::Hamming {
            push_bits(vector, &mut words);
            return Some(Query { terms, scales: None, words });
        }
        let scales = push_levels(&difference(&rotated, &self.origin), &mut words);
        Some(Query { terms, scales: Some(scales), words })
    }
}

impl Query {
    /// All cells but the [last](crate::LAST_CELL), the nearest first.
    pub fn nearest_cells(&self) -> Vec<Cell> {
        nearest_first(&self.terms)
    }

    /// What [`estimate`] needs for the codes in these cells.
    pub fn encode(&self, cells: &[Cell]) -> Vec<u8> {
        let Some((step, sum)) = self.scales else {
            return [[BITS].as_slice(), self.words.as_slice()].concat();
        };
        let mut cells = cells.to_vec();
        cells.retain(|cell| usize::from(*cell) < self.terms.len());
        cells.sort_unstable();
        cells.dedup();
        let mut out = vec![ROTATED];
        out.extend(step.to_le_bytes());
        out.extend(sum.to_le_bytes());
        out.extend((cells.len() as u16).to_le_bytes());
        for cell in cells {
            out.extend(cell.to_le_bytes());
            out.extend(self.terms[usize::from(cell)].to_le_bytes());
        }
        out.extend_from_slice(&self.words);
        out
    }
}

impl Probe {
    pub fn new(codebook: &Codebook, rotated: &[f32]) -> Probe {
        match codebook.metric {
            Metric::InnerProduct => Probe { is_product: true, point: Points::one(rotated) },
            _ => Probe { is_product: false, point: Points::one(&difference(rotated, &codebook.origin)) },
        }
    }

    /// A product lacks the term of the origin, which is the same for all points.
    pub fn distance(&self, to: Point<'_>) -> f32 {
        if self.is_product { -self.point.get(0).product(to) } else { self.point.get(0).distance(to) }
    }

    pub fn distances(&self, to: &Points) -> Vec<f32> {
        to.all().map(|point| self.distance(point)).collect()
    }
}

/// The cells, in the order of the distances of their centres.
pub(crate) fn nearest_first(distances: &[f32]) -> Vec<Cell> {
    let mut cells: Vec<(f32, usize)> = distances.iter().copied().zip(0..).collect();
    cells.sort_unstable_by(nearer);
    cells.into_iter().map(|(_, cell)| cell as Cell).collect()
}

/// Appends the words of the levels. Returns the step, and the sum of the values that the levels stand for.
fn push_levels(values: &[f32], out: &mut Vec<u8>) -> (f32, f32) {
    let largest = values.iter().fold(0f32, |largest, value| largest.max(value.abs()));
    let step = (largest / MIDDLE).max(f32::MIN_POSITIVE);
    let mut total = 0;
    for block in values.as_chunks::<WORD_BITS>().0 {
        let mut planes = [0u64; PLANES];
        for (bit, value) in block.iter().enumerate() {
            let level = ((value / step + MIDDLE + 0.5) as u64).min((1 << PLANES) - 1);
            total += level;
            for (at, plane) in planes.iter_mut().enumerate() {
                *plane |= ((level >> at) & 1) << bit;
            }
        }
        out.extend(planes.into_iter().flat_map(u64::to_le_bytes));
    }
    (step, step * (total as f32 - MIDDLE * values.len() as f32))
}

/// A number that grows about as the distance between a query ([`Query::encode`]) and the vector with this code does.
///
/// It is never NaN. NULL has infinity. The greatest finite number stands for a zero vector under cosine, a cell that the
/// query lacks, and malformed bytes.
pub fn estimate(query: &[u8], code: &[u8]) -> f32 {
    if code.is_empty() {
        return f32::INFINITY;
    }
    counted(query, code).filter(|distance| distance.is_finite()).unwrap_or(f32::MAX)
}

fn counted(query: &[u8], code: &[u8]) -> Option<f32> {
    #[cfg(target_arch = "x86_64")]
    if std::arch::is_x86_feature_detected!("popcnt") {
        // SAFETY: the processor has the instruction for which the function is compiled.
        return unsafe { distance_with_popcnt(query, code) };
    }
    distance(query, code)
}

#[cfg(target_arch = "x86_64")]
#[target_feature(enable = "popcnt")]
fn distance_with_popcnt(query: &[u8], code: &[u8]) -> Option<f32> {
    distance(query, code)
}

#[inline(always)]
fn distance(mut query: &[u8], mut code: &[u8]) -> Option<f32> {
    let cell = Cell::from_le_bytes(take(&mut code)?);
    match take::<1>(&mut query)? {
        [ROTATED] => {}
        [BITS] if query.len() == code.len() => {
            let mut different = 0u64;
            for (a, b) in query.as_chunks::<8>().0.iter().zip(code.as_chunks::<8>().0) {
                different += u64::from((u64::from_le_bytes(*a) ^ u64::from_le_bytes(*b)).count_ones());
            }
            return Some(different as f32);
        }
        _ => return None,
    }
    let step = take_float(&mut query)?;
    let sum = take_float(&mut query)?;
    let count = usize::from(u16::from_le_bytes(take(&mut query)?));
    let cells = query.split_off(..6 * count)?.as_chunks::<6>().0;
    let found = cells.binary_search_by_key(&cell, |entry| Cell::from_le_bytes([entry[0], entry[1]])).ok()?;
    let [_, _, term @ ..] = cells[found];
    let offset = take_float(&mut code)?;
    let factor = take_float(&mut code)?;
    if query.len() != PLANES * code.len() {
        return None;
    }
    // The dimensions whose bits are set: their number, and the sum of their levels.
    let mut ones = 0u64;
    let mut levels = 0u64;
    for (word, planes) in code.as_chunks::<8>().0.iter().zip(query.as_chunks::<{ 8 * PLANES }>().0) {
        let word = u64::from_le_bytes(*word);
        ones += u64::from(word.count_ones());
        for (at, plane) in planes.as_chunks::<8>().0.iter().enumerate() {
            levels += u64::from((word & u64::from_le_bytes(*plane)).count_ones()) << at;
        }
    }
    let product = 2.0 * step * (levels as f32 - MIDDLE * ones as f32) - sum;
    Some(f32::from_le_bytes(term) + offset + factor * product)
}
