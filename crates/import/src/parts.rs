//! [`Parts`]: which rows of a batch are sent next, if the server refuses some of them.
//!
//! For a constraint, the server can name any row after the one at fault. So that row is found by halving. The parts after
//! it begin small and double, because more bad rows are likely.

use std::ops::Range;

/// Divides a batch into the parts that are sent, to find the rows that the server refuses.
pub struct Parts {
    /// The rows that are neither loaded nor skipped.
    left: Range<usize>,
    /// The end of rows that the server has refused together.
    refused_end: Option<usize>,
    /// The size of the next part, if no rows are refused.
    size: usize,
    /// The row after the last one that was skipped.
    good_since: usize,
}

impl Parts {
    /// Begins with all rows as one part.
    pub fn new(rows: usize) -> Parts {
        Parts { left: 0..rows, refused_end: None, size: rows, good_since: 0 }
    }

    /// The rows to send next. `None` if all are done.
    pub fn current(&self) -> Option<Range<usize>> {
        let from = self.left.start;
        let size = self.refused_end.map_or(self.size, |end| (end - from) / 2).max(1);
        (!self.left.is_empty()).then(|| from..self.left.end.min(from + size))
    }

    /// This part is loaded.
    pub fn loaded(&mut self, part: Range<usize>) {
        self.left.start = part.end;
        self.refused_end = self.refused_end.filter(|end| *end > part.end);
        self.size = part.len() * 2;
    }

    /// This part has several rows, and is refused. `row` is the one that the server names, from the beginning of the part.
    pub fn refused(&mut self, part: Range<usize>, row: Option<usize>) {
        self.refused_end = Some(row.map_or(part.end, |row| part.end.min(part.start + row + 1)));
    }

    /// The next row is skipped.
    pub fn skipped(&mut self) {
        self.size = (self.left.start - self.good_since) / 2;
        self.left.start += 1;
        (self.good_since, self.refused_end) = (self.left.start, None);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sends_each_row_only_a_few_times() {
        const ROWS: usize = 20_000;
        for distance in [1, 7, 400, ROWS] {
            let is_bad = |row: &usize| row % distance == distance / 3;
            let (mut parts, mut sent, mut done) = (Parts::new(ROWS), 0, Vec::new());
            while let Some(part) = parts.current() {
                sent += part.len();
                if !part.clone().any(|row| is_bad(&row)) {
                    done.extend(part.clone());
                    parts.loaded(part);
                } else if part.len() == 1 {
                    parts.skipped();
                } else {
                    // The worst server always names the last row.
                    parts.refused(part.clone(), Some(part.len() - 1));
                }
            }
            assert!(done.into_iter().eq((0..ROWS).filter(|row| !is_bad(row))), "{distance}");
            assert!(sent < ROWS * 6, "{distance}: {sent}");
        }
    }
}
