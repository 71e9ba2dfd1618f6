//! [`Batch`]: rows in one flat allocation. Operators exchange batches.

use crate::value::Datum;

/// Rows of equal width.
#[derive(Clone, Debug, Default)]
pub struct Batch {
    width: usize,
    len: usize,
    data: Vec<Datum>,
}

impl Batch {
    /// An empty batch of rows of this width.
    pub fn new(width: usize) -> Batch {
        Batch { width, len: 0, data: Vec::new() }
    }

    /// An empty batch with room for `rows`.
    pub fn with_capacity(width: usize, rows: usize) -> Batch {
        Batch { width, len: 0, data: Vec::with_capacity(width * rows) }
    }

    /// `len` rows whose values follow each other; `None` if their number does not fit.
    pub fn from_values(width: usize, len: usize, data: Vec<Datum>) -> Option<Batch> {
        (width.checked_mul(len) == Some(data.len())).then_some(Batch { width, len, data })
    }

    /// All values, row after row.
    pub fn values(&self) -> &[Datum] {
        &self.data
    }

    /// Columns of each row.
    #[inline]
    pub fn width(&self) -> usize {
        self.width
    }

    /// How many rows.
    #[inline]
    pub fn len(&self) -> usize {
        self.len
    }

    /// Whether there is no row.
    pub fn is_empty(&self) -> bool {
        self.len == 0
    }

    /// The `i`-th row.
    #[inline]
    pub fn row(&self, i: usize) -> &[Datum] {
        &self.data[i * self.width..(i + 1) * self.width]
    }

    /// The `i`-th row, mutable.
    pub fn row_mut(&mut self, i: usize) -> &mut [Datum] {
        &mut self.data[i * self.width..(i + 1) * self.width]
    }

    /// All rows. Works for width 0 too.
    pub fn rows(&self) -> impl ExactSizeIterator<Item = &[Datum]> {
        (0..self.len).map(|i| self.row(i))
    }

    /// Appends a row.
    ///
    /// # Panics If the row has another width, which is a bug.
    pub fn push(&mut self, row: impl IntoIterator<Item = Datum>) {
        let before = self.data.len();
        self.data.extend(row);
        base::invariant!(self.data.len() - before == self.width, "a row fits its batch");
        self.len += 1;
    }

    /// Appends a row of clones.
    pub fn push_row(&mut self, row: &[Datum]) {
        base::invariant!(row.len() == self.width, "a row fits its batch");
        self.data.extend_from_slice(row);
        self.len += 1;
    }

    /// Appends a row of NULLs, and returns it.
    #[inline]
    pub(crate) fn push_nulls(&mut self) -> &mut [Datum] {
        let start = self.data.len();
        for _ in 0..self.width {
            self.data.push(Datum::Null);
        }
        self.len += 1;
        &mut self.data[start..]
    }

    /// Keeps the rows whose numbers pass the test. No value is cloned.
    pub fn retain(&mut self, mut keeps: impl FnMut(usize) -> bool) {
        let (width, mut kept) = (self.width, 0);
        for row in 0..self.len {
            if keeps(row) {
                if kept < row {
                    (0..width).for_each(|column| self.data.swap(kept * width + column, row * width + column));
                }
                kept += 1;
            }
        }
        self.truncate(kept);
    }

    /// These columns of each row. A value is cloned only for a column that is picked again.
    pub fn pick(mut self, ordinals: &[usize]) -> Batch {
        if ordinals.iter().copied().eq(0..self.width) {
            return self;
        }
        let has_repeats = (1..ordinals.len()).any(|at| ordinals[..at].contains(&ordinals[at]));
        let mut data = Vec::with_capacity(ordinals.len() * self.len);
        for row in 0..self.len {
            let row = self.row_mut(row);
            for ordinal in ordinals {
                let value = &mut row[*ordinal];
                data.push(if has_repeats { value.clone() } else { std::mem::take(value) });
            }
        }
        Batch { width: ordinals.len(), len: self.len, data }
    }

    /// Keeps the first `len` rows.
    pub fn truncate(&mut self, len: usize) {
        if len < self.len {
            self.len = len;
            self.data.truncate(len * self.width);
        }
    }

    /// Removes the first `len` rows, or all if there are fewer, and returns them. No value is cloned.
    pub fn take_first(&mut self, len: usize) -> Batch {
        let len = len.min(self.len);
        self.len -= len;
        Batch { width: self.width, len, data: self.data.drain(..len * self.width).collect() }
    }

    /// Batches of at most so many rows, none of them empty. No value is cloned.
    pub fn into_pieces(self, rows_max: usize) -> Vec<Batch> {
        if self.len <= rows_max {
            return if self.is_empty() { Vec::new() } else { vec![self] };
        }
        let (width, total, mut data) = (self.width, self.len, self.data.into_iter());
        let piece = |start: usize| {
            let len = rows_max.min(total - start);
            Batch { width, len, data: data.by_ref().take(len * width).collect() }
        };
        (0..total).step_by(rows_max).map(piece).collect()
    }

    /// Consumes the batch, row by row.
    pub fn into_rows(self) -> impl Iterator<Item = Vec<Datum>> {
        let (width, len) = (self.width, self.len);
        let mut data = self.data.into_iter();
        (0..len).map(move |_| data.by_ref().take(width).collect())
    }

    /// Appends all rows of another batch of the same width.
    pub fn append(&mut self, other: Batch) {
        base::invariant!(other.width == self.width, "batches have one width");
        self.len += other.len;
        self.data.extend(other.data);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rows_are_retained_and_columns_are_picked() {
        let ints = |batch: &Batch| batch.values().iter().filter_map(Datum::as_i64).collect::<Vec<i64>>();
        let mut batch = Batch::from_values(2, 4, (0..8).map(Datum::Int4).collect()).unwrap();
        batch.retain(|row| row % 2 == 1);
        assert_eq!((batch.len(), ints(&batch)), (2, vec![2, 3, 6, 7]));
        assert_eq!(ints(&batch.clone().pick(&[1, 0])), [3, 2, 7, 6]);
        assert_eq!(ints(&batch.clone().pick(&[1, 1, 0])), [3, 3, 2, 7, 7, 6]);
        assert_eq!(batch.pick(&[]).len(), 2);
    }
}
