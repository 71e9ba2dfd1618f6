//! [`Codebook`]: the centres of an index's cells, and the entry that it gives a vector.
//!
//! ```text
//!   code   cell (2) · offset (4) · factor (4) · one bit for each rotated dimension
//!          cell (2) · the bits themselves           for the Hamming distance
//!          ffff                                     a zero vector under cosine
//!          nothing                                  NULL
//! ```
//! All numbers are little endian, and the bits fill words of 64.
//!
//! The method is RaBitQ (Gao and Long, 2024). With a vector x, its centre c and r = x − c, the bits are the signs b of r.
//! For any vector v, ⟨r, v⟩ is about s ⟨b, v⟩, where s = ⟨r, r⟩ / ⟨r, b⟩. The offset and the factor have all terms of a
//! distance that do not depend on the query.

use std::fmt;

use crate::points::{Point, Points, nearer};
use crate::rotation::{WORD_BITS, multiply, rotate};
use crate::sums::float_product;

/// The number of a cell.
pub type Cell = u16;

/// The cell of the rows without a distance: NULL, and a zero vector under cosine.
pub const LAST_CELL: Cell = Cell::MAX;

/// The size of all centres. A codebook is a part of the catalog, which each node has in memory.
const CENTRE_BYTES_MAX: usize = 2 << 20;
/// With more, a product of two points could overflow.
const DIMENSIONS_MAX: usize = 64_000;
/// Larger elements count as this, so that no sum of squares overflows.
const ELEMENT_MAX: f32 = 1e15;
/// The cell of a vector is the nearest one in so many of the nearest groups.
const GROUPS_SEARCHED: usize = 8;

/// The distance by which an index finds rows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Metric {
    /// `<->`
    L2,
    /// `<#>`
    InnerProduct,
    /// `<=>`
    Cosine,
    /// `<~>`, for vectors of 0 and 1.
    Hamming,
}

/// The cells of an index. It never changes (VX1).
#[derive(Clone, PartialEq)]
pub struct Codebook {
    pub(crate) metric: Metric,
    pub(crate) dimensions: usize,
    /// The typical length of a vector.
    pub(crate) length: f32,
    /// A rotated vector amid the data. All points are relative to it, so that their bytes are spent on what differs.
    pub(crate) origin: Vec<f32>,
    /// The centres of groups of neighbouring cells.
    pub(crate) groups: Points,
    /// The first cell of each group, and then the number of cells.
    pub(crate) group_starts: Vec<usize>,
    pub(crate) centres: Points,
}

/// Centres tell about rows, also about deleted ones. So no output has them.
impl fmt::Debug for Codebook {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Codebook({:?}, {} dimensions, {} cells)", self.metric, self.dimensions, self.cells())
    }
}

impl Codebook {
    /// A codebook with one cell. `None` for no dimensions, or more than 64,000.
    pub fn untrained(metric: Metric, dimensions: usize) -> Option<Codebook> {
        (1..=DIMENSIONS_MAX).contains(&dimensions).then(|| Codebook::with_one_cell(metric, dimensions))
    }

    /// The untrained codebook for the same vectors.
    pub fn without_training(&self) -> Codebook {
        Codebook::with_one_cell(self.metric, self.dimensions)
    }

    fn with_one_cell(metric: Metric, dimensions: usize) -> Codebook {
        let origin = vec![0.0; dimensions.next_multiple_of(WORD_BITS)];
        let centres = Points::one(&origin);
        let groups = centres.clone();
        Codebook { metric, dimensions, length: 1.0, origin, groups, group_starts: vec![0, 1], centres }
    }

    pub fn metric(&self) -> Metric {
        self.metric
    }

    pub fn dimensions(&self) -> usize {
        self.dimensions
    }

    /// The number of cells, without [`LAST_CELL`].
    pub fn cells(&self) -> usize {
        self.centres.count()
    }

    /// The size of one centre, and of one vector in a sample.
    pub fn point_bytes(&self) -> usize {
        self.origin.len()
    }

    /// About the most cells that a training makes.
    pub fn cells_max(&self) -> usize {
        CENTRE_BYTES_MAX / self.point_bytes()
    }

    /// Whether it has learnt anything from vectors. If these were all equal, it still has only one cell.
    pub fn is_trained(&self) -> bool {
        self.cells() > 1 || self.origin.iter().any(|value| *value != 0.0)
    }

    /// The cell and the code of a vector, or of NULL.
    pub fn entry(&self, vector: Option<&[f32]>) -> (Cell, Vec<u8>) {
        let Some(vector) = vector else { return (LAST_CELL, Vec::new()) };
        let Some(rotated) = self.rotated(vector) else {
            return (LAST_CELL, LAST_CELL.to_le_bytes().to_vec());
        };
        let relative = difference(&rotated, &self.origin);
        let cell = self.cell_of(Points::one(&relative).get(0));
        let mut code = Vec::with_capacity(10 + relative.len() / 8);
        code.extend((cell as Cell).to_le_bytes());
        if self.metric == Metric::Hamming {
            push_bits(vector, &mut code);
            return (cell as Cell, code);
        }
        let centre = self.centres.get(cell).floats();
        let residual = difference(&relative, &centre);
        let signs: Vec<f32> = residual.iter().map(|value| if *value > 0.0 { 1.0 } else { -1.0 }).collect();
        let square = float_product(&residual, &residual);
        let scale = if square > 0.0 { square / float_product(&residual, &signs) } else { 0.0 };
        let of_centre = scale * float_product(&signs, &centre);
        let (offset, factor) = match self.metric {
            Metric::InnerProduct => {
                let along = float_product(&residual, &centre) + float_product(&residual, &self.origin);
                (of_centre - along, -scale)
            }
            _ => (square + 2.0 * of_centre, -2.0 * scale),
        };
        code.extend(offset.to_le_bytes());
        code.extend(factor.to_le_bytes());
        push_bits(&residual, &mut code);
        (cell as Cell, code)
    }

    /// `None` if the vector has other dimensions, or is zero under cosine. Under cosine the result has the length 1.
    pub(crate) fn rotated(&self, vector: &[f32]) -> Option<Vec<f32>> {
        if vector.len() != self.dimensions {
            return None;
        }
        let mut values = Vec::with_capacity(self.origin.len());
        values.extend(vector.iter().map(|value| value.clamp(-ELEMENT_MAX, ELEMENT_MAX)));
        values.resize(self.origin.len(), 0.0);
        if self.metric == Metric::Cosine {
            set_length(&mut values, 1.0)?;
        }
        rotate(&mut values);
        Some(values)
    }

    pub(crate) fn cell_of(&self, point: Point<'_>) -> usize {
        let mut groups: Vec<(f32, usize)> =
            self.groups.all().map(|group| group.distance(point)).zip(0..).collect();
        if groups.len() > GROUPS_SEARCHED {
            groups.select_nth_unstable_by(GROUPS_SEARCHED, nearer);
            groups.truncate(GROUPS_SEARCHED);
        }
        let cells = groups.iter().flat_map(|(_, at)| self.group_starts[*at]..self.group_starts[at + 1]);
        self.centres.nearest(point, cells)
    }
}

pub(crate) fn difference(a: &[f32], b: &[f32]) -> Vec<f32> {
    a.iter().zip(b).map(|(x, y)| x - y).collect()
}

/// Scales a vector. `None` if it is zero.
pub(crate) fn set_length(values: &mut [f32], length: f32) -> Option<()> {
    let square = float_product(values, values);
    if square < f32::MIN_POSITIVE {
        return None;
    }
    multiply(values, length / square.sqrt());
    Some(())
}

/// Appends words with one bit for each value, which is set if the value is positive.
pub(crate) fn push_bits(values: &[f32], out: &mut Vec<u8>) {
    for block in values.chunks(WORD_BITS) {
        let bits = block.iter().enumerate().map(|(bit, value)| u64::from(*value > 0.0) << bit);
        out.extend(bits.fold(0u64, |word, bit| word | bit).to_le_bytes());
    }
}
