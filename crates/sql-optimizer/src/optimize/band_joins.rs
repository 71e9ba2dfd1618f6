//! Joins with a [`Band`], such as `b.user = a.user AND b.at BETWEEN a.at AND a.at + interval '1 hour'`.
//!
//! Most pairs of equal keys lie outside of the band. So the side with the band's column is either kept in memory, where
//! the executor searches it, or is read by a range of an index for each outer row.
//!
//! A join without an equation is planned as if it had no band: a nested loop cannot spill, so a wrong estimate would make
//! the query fail.

use datum::Result;
use sql_eval::Expr;
use sql_eval::join::Band;

use super::join_cost::Input;
use super::join_method::JoinMethod;
use super::lower::{ColumnSet, Lowering, Subplan};
use super::lower_order::Request;
use super::rewrite::Columns;
use crate::logical::Rel;
use crate::plan::{JoinKind, SortKey};

/// A join with fewer rows, fewer pairs, or fewer pairs for each outer row is planned as if it had no band.
const ROWS_MIN: f64 = 4000.0;
const PAIRS_MIN: f64 = 50_000.0;
const GROUP_ROWS_MIN: f64 = 8.0;
/// With at most so many pairs for each row, the other side may be the one in memory.
const ROW_PAIRS_MAX: f64 = 2.0;
/// A row is sorted, or searches for its band.
const SEARCH: f64 = 1.5;

/// A join that keeps the side with the band's column in memory.
#[derive(Clone, Copy)]
pub(super) struct BandJoin {
    /// That side is the left one.
    pub(super) is_turned: bool,
    pub(super) cost: f64,
    /// A join that tests all pairs with equal keys would spend more on them than on reading its rows.
    pub(super) has_many_pairs: bool,
}

impl Lowering<'_, '_> {
    /// `keys` are those of the equations on the left and on the right side, and `residual` has the other conditions.
    pub(super) fn band_join(
        &self,
        sides: [(&Rel, Input); 2],
        kind: JoinKind,
        (keys, residual): (&[[&Expr; 2]], &[Expr]),
        rows: f64,
    ) -> Option<BandJoin> {
        let (planner, settings) = (&*self.planner, &self.planner.settings);
        let is_large = sides[0].1.rows + sides[1].1.rows >= ROWS_MIN;
        let is_probe = matches!(kind, JoinKind::Inner | JoinKind::Left | JoinKind::Semi | JoinKind::Anti);
        if !is_large || !is_probe || planner.writes || !settings.hashjoin || !settings.nestloop {
            return None;
        }
        let keeping = |at: usize| {
            let ((_, outer), (inner_rel, inner)) = (sides[1 - at], sides[at]);
            let own = Columns::of(inner_rel);
            Band::of(residual, &|id| own.contains(id))?;
            let key = |key: &[&Expr; 2]| SortKey { expr: key[at].clone(), desc: false, nulls_first: false };
            let group = planner.ties(inner.rows, &keys.iter().map(key).collect::<Vec<_>>());
            let joining = planner.hash_join(Input { is_scan: false, ..outer }, inner, rows).cost;
            let cost = joining + (outer.rows + inner.rows) * SEARCH;
            let pays = group >= GROUP_ROWS_MIN && outer.rows * group >= PAIRS_MIN;
            let has_many_pairs = outer.rows * group > ROW_PAIRS_MAX * (outer.rows + inner.rows);
            pays.then_some(BandJoin { is_turned: at == 0, cost, has_many_pairs })
        };
        keeping(1).or_else(|| if kind == JoinKind::Inner { keeping(0) } else { None })
    }

    /// The join that reads the band of each outer row from an index, if that costs less than `cost_max`.
    pub(super) fn join_by_band_scans(
        &mut self,
        [left, right]: [(&Rel, Input); 2],
        (kind, on): (JoinKind, &[Expr]),
        needed: &ColumnSet,
        band: BandJoin,
        cost_max: f64,
    ) -> Result<Option<Subplan>> {
        let ((outer, input), (inner, _)) = if band.is_turned { (right, left) } else { (left, right) };
        let (costs, start) = (self.planner.costs, self.planner.decisions.mark());
        let is_cheaper = |each: f64| input.cost + input.rows * each < cost_max;
        if is_cheaper(costs.indexed_run())
            && let Some(rescan) = self.rescan(outer, inner, kind, on, needed)?
            && rescan.reads_band
            && is_cheaper(rescan.each + costs.indexed_run() - costs.run)
        {
            self.planner.decisions.note_join(start, JoinMethod::Rescan, band.is_turned);
            return self.rescan_join(outer, &rescan, needed, Request::default()).map(Some);
        }
        self.planner.decisions.forget_since(start);
        Ok(None)
    }
}
