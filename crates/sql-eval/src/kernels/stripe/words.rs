//! [`Words`]: the numbers of a column, as distances from the least one in 0, 1, 2, 4 or 8 bytes.

use crate::kernels::column::{Cell, Column, Selection};

/// What an allocation costs beside its content, about.
pub(super) const ALLOCATION_BYTES: usize = 16;

#[derive(Debug)]
pub(super) struct Words {
    pub least: i64,
    pub greatest: i64,
    distances: Distances,
}

#[derive(Debug)]
enum Distances {
    /// All numbers are equal.
    Zero,
    One(Box<[u8]>),
    Two(Box<[u16]>),
    Four(Box<[u32]>),
    Eight(Box<[u64]>),
}

impl Words {
    /// A row without a number gets the least one, so that it costs no width.
    pub fn new(words: &[Option<i64>]) -> Words {
        let least = words.iter().flatten().copied().min().unwrap_or(0);
        let greatest = words.iter().flatten().copied().max().unwrap_or(0);
        let all = words.iter().map(|word| word.map_or(0, |word| word.abs_diff(least)));
        let distances = match greatest.abs_diff(least) {
            0 => Distances::Zero,
            1..=0xff => Distances::One(all.map(|distance| distance as u8).collect()),
            0x100..=0xffff => Distances::Two(all.map(|distance| distance as u16).collect()),
            0x1_0000..=0xffff_ffff => Distances::Four(all.map(|distance| distance as u32).collect()),
            _ => Distances::Eight(all.collect()),
        };
        Words { least, greatest, distances }
    }

    #[inline]
    pub fn get(&self, at: usize) -> i64 {
        self.least.wrapping_add_unsigned(match &self.distances {
            Distances::Zero => 0,
            Distances::One(all) => all[at].into(),
            Distances::Two(all) => all[at].into(),
            Distances::Four(all) => all[at].into(),
            Distances::Eight(all) => all[at],
        })
    }

    /// The number that all rows have, if there is one.
    pub fn constant(&self) -> Option<i64> {
        (self.least == self.greatest).then_some(self.least)
    }

    /// Calls `set` with the cell and the number of each selected row. Row 0 is at the position `first`.
    #[inline(always)]
    pub fn each(&self, first: usize, selection: &Selection, out: &mut Column, set: impl Fn(&mut Cell, i64)) {
        let rows = selection.rows();
        let add = |cell: &mut Cell, distance: u64| set(cell, self.least.wrapping_add_unsigned(distance));
        match &self.distances {
            Distances::Zero => rows.iter().for_each(|row| add(&mut out[usize::from(*row)], 0)),
            Distances::One(all) => each_of(&all[first..], rows, out, add),
            Distances::Two(all) => each_of(&all[first..], rows, out, add),
            Distances::Four(all) => each_of(&all[first..], rows, out, add),
            Distances::Eight(all) => each_of(&all[first..], rows, out, add),
        }
    }

    pub fn heap_bytes(&self) -> usize {
        match &self.distances {
            Distances::Zero => 0,
            Distances::One(all) => ALLOCATION_BYTES + size_of_val(&**all),
            Distances::Two(all) => ALLOCATION_BYTES + size_of_val(&**all),
            Distances::Four(all) => ALLOCATION_BYTES + size_of_val(&**all),
            Distances::Eight(all) => ALLOCATION_BYTES + size_of_val(&**all),
        }
    }
}

#[inline(always)]
fn each_of<T: Copy + Into<u64>>(all: &[T], rows: &[u8], out: &mut Column, add: impl Fn(&mut Cell, u64)) {
    // Rows ascend, so then none is left out, and the loop needs no indexes.
    if rows.last().is_some_and(|last| usize::from(*last) + 1 == rows.len()) {
        for (cell, distance) in out.iter_mut().zip(&all[..rows.len()]) {
            add(cell, (*distance).into());
        }
    } else {
        for &row in rows {
            add(&mut out[usize::from(row)], all[usize::from(row)].into());
        }
    }
}
