//! [`KeySearch`]: how a scan can find the primary keys of its rows in indexes of any kind.

use catalog::IndexId;
use datum::extensions::cube::Metric;
use sql_eval::Expr;

use super::{KeyBounds, Scan};

/// A search that a scan tries first. If it succeeds, the scan fetches the rows of the keys and checks its filter, which
/// has all conditions. If it finds too many keys, the scan reads its own index and bounds.
#[derive(Clone, Debug)]
pub struct KeySearch {
    /// Where the keys come from.
    pub source: KeySource,
    /// It reads at most so many entries.
    pub entries_max: u64,
    /// Statistics do not say how many rows it finds.
    pub is_guess: bool,
}

/// The keys of all rows that satisfy a condition, and perhaps of others.
#[derive(Clone, Debug)]
pub enum KeySource {
    /// Parts of an ordered index, or of the index of an exclusion constraint, with about so many entries.
    Entries { index: IndexId, bounds: Vec<KeyBounds>, expected: u64 },
    /// What an inverted index finds for a condition over the table's row.
    Terms { index: IndexId, condition: Expr },
    /// The entries of an exclusion constraint whose first keys equal `eq`, and whose last key is a range that overlaps
    /// the operand. The constraint keeps these ranges from overlapping each other.
    Overlaps { index: IndexId, eq: Vec<Expr>, operand: Expr, is_element: bool },
    /// An array of values of ctid.
    RowIds(Expr),
    /// The keys that all of these have. Parts may be left out.
    All(Vec<KeySource>),
    /// The keys that one of these has.
    Any(Vec<KeySource>),
    /// It is never a part of another source.
    Nearest(Box<Nearest>),
}

/// The rows that pass the filter and are nearest to a cube, with all ties.
#[derive(Clone, Debug)]
pub struct Nearest {
    /// An inverted index.
    pub index: IndexId,
    /// The position of its key that has the cubes.
    pub key: usize,
    /// How distances are measured.
    pub metric: Metric,
    /// The cube that they are measured from. It does not read the row.
    pub origin: Expr,
    /// How many rows are needed. NULL stands for all.
    pub count: Expr,
}

impl Scan {
    /// Whether it finds primary keys first: by a [`KeySearch`], or because its index is inverted.
    pub fn searches(&self) -> bool {
        self.search.is_some() || self.table.index(self.index).is_some_and(|index| index.is_inverted())
    }

    /// Whether it does so without knowing how many it will find.
    pub(crate) fn is_guess(&self) -> bool {
        self.searches() && self.search.as_ref().is_none_or(|search| search.is_guess)
    }
}

impl KeySource {
    /// Whether it, or a part of it, reads this index.
    pub(crate) fn reads(&self, wanted: IndexId) -> bool {
        match self {
            KeySource::Entries { index, .. }
            | KeySource::Terms { index, .. }
            | KeySource::Overlaps { index, .. } => *index == wanted,
            KeySource::Nearest(nearest) => nearest.index == wanted,
            KeySource::RowIds(_) => false,
            KeySource::All(parts) | KeySource::Any(parts) => parts.iter().any(|part| part.reads(wanted)),
        }
    }

    /// All its expressions.
    pub(crate) fn exprs_mut(&mut self) -> Vec<&mut Expr> {
        match self {
            KeySource::Entries { bounds, .. } => bounds.iter_mut().flat_map(KeyBounds::exprs_mut).collect(),
            KeySource::Terms { condition: only, .. } | KeySource::RowIds(only) => vec![only],
            KeySource::Nearest(nearest) => {
                let Nearest { origin, count, .. } = &mut **nearest;
                vec![origin, count]
            }
            KeySource::Overlaps { eq, operand, .. } => eq.iter_mut().chain([operand]).collect(),
            KeySource::All(parts) | KeySource::Any(parts) => {
                parts.iter_mut().flat_map(KeySource::exprs_mut).collect()
            }
        }
    }
}

impl KeyBounds {
    /// All its values.
    pub fn exprs(&self) -> impl Iterator<Item = &Expr> {
        let ends = self.lower.iter().chain(&self.upper).map(|end| &end.value);
        self.eq.iter().chain(&self.any).chain(ends)
    }

    /// The same, mutable.
    pub(crate) fn exprs_mut(&mut self) -> impl Iterator<Item = &mut Expr> {
        let ends = self.lower.iter_mut().chain(&mut self.upper).map(|end| &mut end.value);
        self.eq.iter_mut().chain(&mut self.any).chain(ends)
    }
}
