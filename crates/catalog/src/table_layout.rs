//! [`TableLayout`]: how a table's rows and index entries are encoded.

use std::sync::Arc;

use base::{Key, Span};
use datum::row::Decoder;
use datum::{Datum, Result, RowLayout};
use sql_eval::Expr;
use vector_codes::{Cell, Codebook};

use crate::{IndexDescriptor, IndexId, IndexState, TableDescriptor, corrupt, layout};

/// How a table's rows and index entries are encoded.
pub struct TableLayout {
    /// The table.
    pub table: Arc<TableDescriptor>,
    /// The primary index: a decoded row has the table's columns in order.
    pub primary: Arc<RowLayout>,
    /// The same with xmin as one more column.
    pub primary_with_xmin: Arc<RowLayout>,
    /// Positions of the primary key's columns in `table.columns`.
    pub key_ordinals: Vec<usize>,
    /// Those of [`TableDescriptor::columns_apart`].
    pub apart: Vec<usize>,
    /// The other indexes with one entry for each row, in the table's order.
    pub secondary: Vec<IndexLayout>,
    /// The inverted indexes.
    pub inverted: Vec<crate::InvertedLayout>,
}

/// How the entries of a secondary index are encoded.
pub struct IndexLayout {
    /// Its id.
    pub id: IndexId,
    /// Position in `table.indexes`.
    pub position: usize,
    /// The layout of an entry: the table's columns, then one column per index expression.
    pub layout: Arc<RowLayout>,
    /// Which of the table's columns an entry contains.
    pub covered: Vec<bool>,
    /// The index expressions, over the table's row. A vector index has its key here, also if that is a column.
    pub exprs: Vec<Expr>,
    /// That of a vector index. The layout then has two more columns: see [`crate::push_cell_and_code`].
    pub codebook: Option<Arc<Codebook>>,
    /// WHERE, over the table's row.
    pub predicate: Option<Expr>,
    /// The state of the index during a schema change.
    pub state: IndexState,
    /// Unique.
    pub unique: bool,
}

/// The expressions of an index, bound over the table's row.
#[derive(Clone, Debug)]
pub struct IndexExprs {
    /// One for each key that is an expression, in order of the keys.
    pub keys: Vec<Expr>,
    /// WHERE.
    pub predicate: Option<Expr>,
}

impl IndexLayout {
    /// The entries of a vector index in the cells from `first` to `last`: one span, or one in each region.
    ///
    /// # Errors
    /// None are expected.
    pub fn cell_spans(&self, first: Cell, last: Cell) -> Result<Vec<Span>> {
        let prefix =
            |cell: Cell| self.layout.first_key_prefix(&[Datum::Int4(i32::from(cell))]).map(Key::from);
        Ok(self.layout.in_each_region(Span { start: prefix(first)?, end: prefix(last)?.prefix_end() }, 1))
    }
}

impl TableLayout {
    /// The layout of a table. `bind` binds the expressions of an index, which descriptors store as text.
    ///
    /// # Errors
    /// Those of `bind`, and XX001 if the descriptor contradicts itself.
    pub fn new(
        table: &Arc<TableDescriptor>,
        bind: impl Fn(&IndexDescriptor) -> Result<IndexExprs>,
    ) -> Result<TableLayout> {
        let missing = || corrupt(format!("table \"{}\" has no primary index", table.name));
        let first = table.indexes.first().ok_or_else(missing)?;
        let primary = layout::row_layout(table, first.id).ok_or_else(missing)?;
        let mut secondary = Vec::with_capacity(table.indexes.len() - 1);
        let mut inverted = Vec::new();
        for (position, index) in table.indexes.iter().enumerate().skip(1) {
            if index.is_inverted() {
                inverted.push(crate::InvertedLayout::new(table, (position, index), bind(index)?)?);
            }
            if !index.is_ordered() && !index.is_exclusion() && index.cells().is_none() {
                continue;
            }
            let mut row_layout = layout::row_layout(table, index.id).ok_or_else(|| {
                corrupt(format!("index \"{}\" has a column that does not exist", index.name))
            })?;
            let mut covered = vec![false; table.columns.len()];
            for ordinal in layout::covered_columns(table, index) {
                covered[ordinal] = true;
            }
            let mut bound = bind(index)?;
            if index.cells().is_some() {
                bound
                    .keys
                    .extend(layout::key_columns(index).into_iter().filter_map(|id| table.column_expr(id)));
                if bound.keys.len() != 1 {
                    return Err(corrupt(format!("index \"{}\" needs one vector", index.name)));
                }
            }
            for column in &mut row_layout.key {
                // Descriptors of older versions may contain the type from before ALTER TABLE … TYPE.
                let at = (column.ordinal as usize).checked_sub(table.columns.len());
                if let Some(expr) = at.and_then(|at| bound.keys.get(at)) {
                    column.ty = expr.ty();
                }
            }
            secondary.push(IndexLayout {
                id: index.id,
                position,
                layout: Arc::new(row_layout),
                covered,
                exprs: bound.keys,
                codebook: index.cells().map(|cells| cells.codebook.clone()),
                predicate: bound.predicate,
                state: index.state,
                unique: index.unique,
            });
        }
        Ok(TableLayout {
            table: table.clone(),
            primary_with_xmin: Arc::new(crate::layout_with_xmin(&primary)),
            primary: Arc::new(primary),
            key_ordinals: layout::primary_key_ordinals(table),
            apart: table.columns_apart().map(|(at, _)| at).collect(),
            secondary,
            inverted,
        })
    }

    /// A secondary index by id.
    pub fn index(&self, id: IndexId) -> Option<&IndexLayout> {
        self.secondary.iter().find(|index| index.id == id)
    }

    /// See [`TableDescriptor::index_inputs`].
    pub fn index_inputs(&self, index: &IndexDescriptor) -> Vec<usize> {
        let ordered = self.index(index.id).into_iter().flat_map(|it| it.exprs.iter().chain(&it.predicate));
        let inverted = self.inverted.iter().filter(|it| it.id == index.id);
        let inverted = inverted.flat_map(|it| it.keys.iter().map(|key| &key.0).chain(&it.predicate));
        self.table.index_inputs(index, ordered.chain(inverted))
    }

    /// See [`TableDescriptor::carried_columns`].
    pub fn carried_columns(&self, assigned: Option<&[usize]>) -> Vec<usize> {
        self.table.carried_columns(assigned, |index| Some(self.index_inputs(index)))
    }

    /// The layout of any index by id.
    pub fn row_layout(&self, id: IndexId) -> Result<&Arc<RowLayout>> {
        if layout::is_primary_index(&self.table, id) {
            return Ok(&self.primary);
        }
        self.index(id)
            .map(|index| &index.layout)
            .ok_or_else(|| corrupt(format!("table \"{}\" has no index {id}", self.table.name)))
    }

    /// The key of the row with this primary key. The values are in the order of the key.
    pub fn key_of(&self, values: &[Datum]) -> Result<Key> {
        self.primary.encode_key_prefix(values).map(Key::from)
    }

    /// Decodes only the primary key of a row, so it needs no large value. The other columns are NULL.
    pub fn key_decoder(&self) -> Decoder {
        let is_key = |ordinal: u32| self.primary.key.iter().any(|column| column.ordinal == ordinal);
        self.primary.decoder_into(self.primary.width as usize, |ordinal| is_key(ordinal).then_some(ordinal))
    }

    /// The key of a row.
    pub fn row_key(&self, row: &[Datum]) -> Result<Key> {
        self.primary.encode_key(row).map(Key::from)
    }
}
