//! [`VectorCells`]: what the descriptor of a vector index says about its entries.
//!
//! ```text
//!   <index> · cell · primary key  ─►  code
//! ```
//! An entry is encoded from the table's row, followed by the vector, its cell and its code. The vector is not stored.

use std::sync::Arc;

use datum::builtin::{Builtin, bit};
use datum::extensions::vector::dense;
use datum::{ColumnType, Datum, Result};
use vector_codes::{Codebook, Metric};

use super::{IndexDescriptor, IndexEntries, IndexMethod, OperatorClass, TableDescriptor, option_flag};
use crate::Snapshot;

/// The parameter of a vector index that stores nothing, so that searches stay exact.
pub const EXACT: &str = "exact";
/// The id of the code among the columns in the value of an entry.
pub const CODE_ID: u32 = 1;

/// A table that would get fewer cells is not worth a training.
const TRAINED_CELLS_MIN: u64 = 8;

base::threshold! {
    /// The training of a vector index aims at so many rows in a cell.
    CELL_ROWS: u64 = 250, Count "ddl.vector_cell_rows", drawn 2..=8;
}

/// The cells of a vector index.
#[derive(Clone, Debug, PartialEq)]
pub struct VectorCells {
    /// Another codebook needs other keys: a new id of the index, or a new storage (VX1).
    pub codebook: Arc<Codebook>,
    /// About the number of vectors that the table had at the training. 0 if it had too few for one.
    pub trained_rows: u64,
    /// The number of cells in which a search finds most of its nearest rows. At least 1.
    pub budget: u32,
}

impl VectorCells {
    /// One cell, for the metric and the dimensions of a codebook.
    pub fn untrained(like: &Codebook) -> VectorCells {
        VectorCells { codebook: Arc::new(like.without_training()), trained_rows: 0, budget: 1 }
    }

    /// The least number of vectors for which a build makes several cells.
    pub fn trained_rows_min() -> u64 {
        TRAINED_CELLS_MIN * CELL_ROWS.get()
    }

    /// The number of cells at which a build aims for so many vectors.
    pub fn cells_for(&self, rows: u64) -> usize {
        if rows < VectorCells::trained_rows_min() {
            return 1;
        }
        (rows / CELL_ROWS.get()).min(self.codebook.cells_max() as u64) as usize
    }

    /// Whether it has centres, which come from the rows of the table.
    pub fn is_trained(&self) -> bool {
        self.codebook.is_trained()
    }
}

impl IndexMethod {
    /// The untrained codebook for a key of this type, which is no domain. Otherwise the reason why searches stay exact.
    pub fn codebook_for(&self, key: ColumnType) -> std::result::Result<Codebook, String> {
        if self.parameters.iter().any(|(name, value)| name == EXACT && option_flag(value) == Some(true)) {
            return Err("The index has the parameter \"exact\".".to_owned());
        }
        let class = OperatorClass::find(&self.name, self.class(0), key.ty).map_or("", |class| class.name);
        let metric = match class {
            "vector_l2_ops" | "halfvec_l2_ops" => Metric::L2,
            "vector_ip_ops" | "halfvec_ip_ops" => Metric::InnerProduct,
            "vector_cosine_ops" | "halfvec_cosine_ops" => Metric::Cosine,
            "bit_hamming_ops" => Metric::Hamming,
            _ => return Err(format!("Operator class \"{class}\" has no approximate search.")),
        };
        let Ok(dimensions) = usize::try_from(key.typmod) else {
            return Err("The type of the key has no number of dimensions.".to_owned());
        };
        Codebook::untrained(metric, dimensions).ok_or_else(|| "The key has too many dimensions.".to_owned())
    }

    /// Gives a vector index these cells, or makes it store nothing.
    pub fn set_cells(&mut self, cells: Option<VectorCells>) {
        self.entries = if cells.is_some() { IndexEntries::Cells } else { IndexEntries::None };
        self.cells = cells;
    }

    /// Leaves a vector index only one cell. It needs new keys then (VX1).
    pub fn forget_training(&mut self) {
        if let Some(cells) = &mut self.cells {
            *cells = VectorCells::untrained(&cells.codebook);
        }
    }
}

impl IndexDescriptor {
    /// The cells of a vector index that stores entries.
    pub fn cells(&self) -> Option<&VectorCells> {
        self.method.cells.as_ref()
    }

    /// The size of its centres, if it is a trained vector index.
    pub fn codebook_bytes(&self) -> usize {
        let trained = self.cells().filter(|cells| cells.is_trained());
        trained.map_or(0, |cells| cells.codebook.cells() * cells.codebook.point_bytes())
    }
}

impl TableDescriptor {
    /// The size of the centres of all its vector indexes.
    pub fn codebook_bytes(&self) -> usize {
        self.indexes.iter().map(IndexDescriptor::codebook_bytes).sum()
    }

    /// [`IndexMethod::forget_training`] for all its indexes.
    pub fn forget_training(&mut self) {
        self.indexes.iter_mut().for_each(|index| index.method.forget_training());
    }
}

/// Whether the vector indexes of a table may be trained. The catalog reaches each region, and restricted rows must not.
pub fn may_train(catalog: &Snapshot, table: &TableDescriptor) -> bool {
    !catalog.is_restricted(table)
}

/// The position of the cell, an `integer`, in a decoded entry.
pub fn cell_ordinal(table: &TableDescriptor) -> u32 {
    table.columns.len() as u32 + 1
}

/// The position of the code, a `bytea`.
pub fn code_ordinal(table: &TableDescriptor) -> u32 {
    cell_ordinal(table) + 1
}

/// Appends the cell and the code to a row that ends with the vector.
pub fn push_cell_and_code(codebook: &Codebook, row: &mut Vec<Datum>) -> Result<()> {
    let vector = row.last().map_or(Ok(None), vector_elements)?;
    let (cell, code) = codebook.entry(vector.as_deref());
    row.extend([Datum::Int4(i32::from(cell)), Datum::bytea(code)]);
    Ok(())
}

/// The elements of a `vector`, a `halfvec` or a `bit`. `None` for NULL.
pub fn vector_elements(value: &Datum) -> Result<Option<Vec<f32>>> {
    match value {
        Datum::Null => Ok(None),
        Datum::Packed(Builtin::Vector | Builtin::Halfvec, _) => dense::elements(value).map(Some),
        _ => Ok(Some(bit::bits(value)?.into_iter().map(f32::from).collect())),
    }
}
