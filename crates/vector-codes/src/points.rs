//! [`Points`]: rotated vectors with one byte for each dimension. Centres and samples are kept so.

use crate::sums::byte_product;

/// A vector whose values are all smaller counts as zero, because the inverse of its scale could overflow.
const MAGNITUDE_MIN: f32 = 1e-30;
/// 1.5 × 2²³. Adding it rounds a small float to an integer, which the lowest bits of the sum then have.
const ROUNDING: f32 = 12_582_912.0;

#[derive(Clone, PartialEq)]
pub(crate) struct Points {
    width: usize,
    values: Vec<i8>,
    /// The scale and the squared length of each point.
    sizes: Vec<(f32, f32)>,
}

/// The vector `values × scale`.
#[derive(Clone, Copy)]
pub(crate) struct Point<'a> {
    pub values: &'a [i8],
    pub scale: f32,
    square: f32,
}

impl Points {
    pub fn with_capacity(width: usize, count: usize) -> Points {
        Points { width, values: Vec::with_capacity(width * count), sizes: Vec::with_capacity(count) }
    }

    pub fn one(vector: &[f32]) -> Points {
        let mut points = Points::with_capacity(vector.len(), 1);
        points.push(vector);
        points
    }

    pub fn width(&self) -> usize {
        self.width
    }

    pub fn count(&self) -> usize {
        self.sizes.len()
    }

    pub fn get(&self, at: usize) -> Point<'_> {
        let (scale, square) = self.sizes[at];
        Point { values: &self.values[at * self.width..][..self.width], scale, square }
    }

    pub fn all(&self) -> impl Iterator<Item = Point<'_>> {
        (0..self.count()).map(|at| self.get(at))
    }

    /// Adds a vector, rounded to multiples of 1/127 of its largest value.
    pub fn push(&mut self, vector: &[f32]) {
        let largest = f32::from_bits(vector.iter().map(|value| value.abs().to_bits()).max().unwrap_or(0));
        let factor = if largest < MAGNITUDE_MIN { 0.0 } else { 127.0 / largest };
        let values = vector.iter().map(|value| (value * factor + ROUNDING).to_bits() as i8);
        self.push_rounded(values, largest / 127.0);
    }

    pub fn push_rounded(&mut self, values: impl Iterator<Item = i8>, scale: f32) {
        let start = self.values.len();
        self.values.extend(values);
        let added = &self.values[start..];
        self.sizes.push((scale, scale * scale * byte_product(added, added) as f32));
    }

    pub fn push_point(&mut self, point: Point<'_>) {
        self.values.extend_from_slice(point.values);
        self.sizes.push((point.scale, point.square));
    }

    /// The position of the nearest among some of the points. Of equally near ones it takes the first.
    pub fn nearest(&self, to: Point<'_>, among: impl Iterator<Item = usize>) -> usize {
        let distances = among.map(|at| (self.get(at).distance(to), at));
        distances.min_by(nearer).map_or(0, |(_, at)| at)
    }
}

/// The order of distances that come with positions. Ties go to the lower position.
pub(crate) fn nearer(a: &(f32, usize), b: &(f32, usize)) -> std::cmp::Ordering {
    a.0.total_cmp(&b.0).then(a.1.cmp(&b.1))
}

impl Point<'_> {
    pub fn product(self, other: Point<'_>) -> f32 {
        self.scale * other.scale * byte_product(self.values, other.values) as f32
    }

    /// The squared distance.
    pub fn distance(self, other: Point<'_>) -> f32 {
        self.square + other.square - 2.0 * self.product(other)
    }

    pub fn floats(self) -> Vec<f32> {
        self.values.iter().map(|value| f32::from(*value) * self.scale).collect()
    }
}
