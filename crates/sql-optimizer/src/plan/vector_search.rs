//! [`VectorSearch`]: the rows of `ORDER BY distance LIMIT n`, found through a vector index.

use std::sync::Arc;

use catalog::{IndexId, TableDescriptor};
use sql_eval::Expr;

use super::Plan;

/// Gives rows among which the nearest ones probably are, in no order. A sort above it picks those (VX4).
///
/// It works in rounds. Each takes further *candidates* from the index, and passes them through `approximate`. If that
/// does not give enough rows, all rows come from `exact` instead (VX5). Neither plan writes, locks or calls a volatile
/// function.
#[derive(Clone, Debug)]
pub struct VectorSearch {
    /// The table that has the vectors.
    pub table: Arc<TableDescriptor>,
    /// Its index.
    pub index: IndexId,
    /// The first key of the order, over the table's row.
    pub distance: Expr,
    /// The other vector in that distance, without columns.
    pub query: Expr,
    /// The conditions on the table alone, over its row.
    pub filter: Option<Expr>,
    /// The positions of the table's columns that `approximate` reads.
    pub output: Vec<usize>,
    /// `approximate` reads the candidates that pass the filter from the work table with this id. They have all columns
    /// of the table, with NULL in those that are not read.
    pub work_table: u32,
    /// The joins and the other conditions. The rows that it gives for a candidate do not depend on other candidates.
    pub approximate: Plan,
    /// `approximate` gives one row for each candidate.
    pub keeps_candidates: bool,
    /// The conditions that `approximate` leaves out.
    pub bounds: Vec<DistanceBound>,
    /// The plan without the index, with the same columns and all conditions.
    pub exact: Plan,
    /// How many of the first rows are read.
    pub wanted: Expr,
    /// More candidates than this would cost more than `exact`.
    pub candidates_max: usize,
}

/// A condition that holds up to some distance of the table's vector from another one.
#[derive(Clone, Debug)]
pub struct DistanceBound {
    /// Over the output of the search.
    pub condition: Expr,
    /// The other vector. It may be another parameter than that of the order, and still have the same value.
    pub query: Expr,
}

impl VectorSearch {
    /// The candidates of the first round, for so many wanted rows.
    pub fn first_candidates(wanted: f64) -> f64 {
        4.0 * wanted + 60.0
    }

    /// The rows that the rounds must give. Estimates are rough, so the wanted ones are picked from more.
    pub fn enough_rows(wanted: f64) -> f64 {
        2.0 * wanted + 4.0
    }

    /// How many times the stored budget of cells it reads for so many candidates. That budget is for ten rows.
    pub fn budget_factor(candidates: f64) -> f64 {
        (candidates / VectorSearch::first_candidates(10.0)).max(1.0).sqrt()
    }
}
