//! Where the rows of a tree lie: in which group of shards, and by which columns. The costs of joins, windows and DISTINCT
//! use it.

use catalog::ShardGroup;
use datum::{Shards, Type};
use sql_eval::Expr;
use sql_parser::stack::with_stack;

use super::Planner;
use super::decisions::Topic;
use super::equalities::sides;
use super::sargs::narrow;
use super::tree_scan::scan_and_filter;
use crate::logical::{ColId, Rel, split_and};
use crate::plan::{JoinKind, STAGE_ROWS_MIN, TOP_ROWS_MAX, is_sent_to_shards, plain_distribution_column};

/// Each row of a tree can be made in one shard, from the rows there.
pub(super) struct Placement {
    group: ShardGroup,
    pub shards: u16,
    /// The columns whose values are NULL or belong to that shard, with their stored types.
    columns: Vec<(ColId, Type)>,
    /// The rows come from a scan and its joins, not from a window or from groups. Only such rows can probe.
    is_scan: bool,
}

impl Planner<'_> {
    /// Whether rows with equal keys lie in the same shard.
    pub(super) fn is_by_shard(&self, rows: &Rel, keys: &[Expr]) -> bool {
        self.placement(rows).is_some_and(|placement| keys.iter().any(|key| placement.type_of(key).is_some()))
    }

    /// Whether the shards can pick the rows up to this rank for each key, where an ordered scan would bring all rows to
    /// the gateway.
    pub(super) fn can_rank_in_shards(&self, rows: &Rel, keys: &[Expr], last_rank: f64) -> bool {
        (1.0..=TOP_ROWS_MAX.get() as f64).contains(&last_rank) && self.is_by_shard(rows, keys)
    }

    /// Whether the shards will probably compute a window with this PARTITION BY.
    pub(super) fn has_window_in_shards(&self, rows: &Rel, keys: &[Expr]) -> bool {
        self.is_by_shard(rows, keys)
            && self
                .decisions
                .decide(Topic::AtLeaseholders, || self.rows(rows) >= f64::from(STAGE_ROWS_MIN.get()))
    }

    /// Whether the rows of a tree go to each of so many shards, for a join with `probed` rows.
    pub(super) fn is_sent(&self, rel: &Rel, shards: u16, probed: f64) -> bool {
        let Rel::Scan { table, .. } = scan_and_filter(rel).0 else { return false };
        let rows = self.rows(rel);
        !table.is_tree() && rows <= probed && is_sent_to_shards(table, rows, shards, probed)
    }

    /// The placement of rows that can be joined in their shards.
    pub(super) fn scan_placement(&self, rel: &Rel) -> Option<Placement> {
        self.placement(rel).filter(|placement| placement.is_scan)
    }

    /// `None` unless the conditions equate the distribution columns of one group.
    pub(super) fn join_placement(
        &self,
        [left, right]: [&Rel; 2],
        kind: JoinKind,
        on: &[Expr],
    ) -> Option<Placement> {
        let second = self.scan_placement(right).filter(|_| is_probe(kind))?;
        self.scan_placement(left)?.joined(second, on)
    }

    fn placement(&self, rel: &Rel) -> Option<Placement> {
        with_stack(|| match rel {
            Rel::Scan { table, cols, .. } if !table.is_tree() => {
                let (shards, group) = (table.sharding?.shard_count, table.shard_group()?);
                let (ordinal, ty) = plain_distribution_column(table)?;
                Some(Placement { group, shards, columns: vec![(*cols.get(ordinal)?, ty)], is_scan: true })
            }
            Rel::Filter { input, .. } => self.placement(input),
            Rel::Project { input, exprs } => Some(self.placement(input)?.projected(exprs)),
            Rel::Window { input, partition, .. } => {
                let below = self.placement(input)?;
                let is_whole = partition.iter().any(|key| below.type_of(key).is_some());
                is_whole.then_some(Placement { is_scan: false, ..below })
            }
            Rel::Aggregate { input, group, sets, .. } if sets.len() <= 1 => {
                let groups = self.placement(input)?.projected(group);
                (!groups.columns.is_empty()).then_some(Placement { is_scan: false, ..groups })
            }
            Rel::Join { left, right, kind, on } if is_probe(*kind) => {
                let takes = |own: &Placement, probed: &Rel, sent: &Rel| {
                    self.is_sent(sent, own.shards, self.rows(probed))
                };
                match (self.scan_placement(left), self.scan_placement(right)) {
                    (Some(first), Some(second)) => first.joined(second, on),
                    (Some(first), None) => takes(&first, left, right).then_some(first),
                    (None, second) => {
                        second.filter(|own| *kind == JoinKind::Inner && takes(own, right, left))
                    }
                }
            }
            _ => None,
        })
    }
}

/// Whether a leaseholder can run such a join.
pub(super) fn is_probe(kind: JoinKind) -> bool {
    !matches!(kind, JoinKind::Full | JoinKind::NullAwareAnti)
}

impl Placement {
    /// Whether a condition equates a distribution column of these rows with one of others in the same group.
    pub fn is_equated(&self, other: &Placement, cond: &Expr) -> bool {
        self.group == other.group
            && sides(cond).into_iter().any(|(a, b)| {
                self.type_of(a).zip(other.type_of(b)).is_some_and(|(a, b)| Shards::hash_alike(a, b))
            })
    }

    fn joined(mut self, other: Placement, on: &[Expr]) -> Option<Placement> {
        let mut conds = Vec::new();
        on.iter().for_each(|cond| split_and(cond, &mut conds));
        let is_equated = conds.iter().any(|cond| self.is_equated(&other, cond));
        self.columns.extend(other.columns);
        is_equated.then_some(self)
    }

    fn projected(self, exprs: &[(ColId, Expr)]) -> Placement {
        let columns = exprs.iter().filter_map(|(id, expr)| Some((*id, self.type_of(expr)?))).collect();
        Placement { columns, ..self }
    }

    fn type_of(&self, expr: &Expr) -> Option<Type> {
        let Expr::Column(id, _) = narrow(expr) else { return None };
        self.columns.iter().find(|(own, _)| own == id).map(|(_, ty)| *ty)
    }
}
