//! The logical tree between binder and optimiser.
//!
//! Columns have ids that are unique in a statement, and `Expr::Column(id, _)` means the id here: a tree can be
//! rearranged without renumbering. A column that a subtree reads but does not produce is an outer column: the subtree
//! is correlated. `optimize::lower` turns ids into positions and outer columns into registers.

mod expr;
mod same;

pub use crate::effects::{varies, volatile};
pub use expr::{
    SameColumn, expr_cols, is_leakproof, is_null_if, plain, same_expr, same_expr_with, split_and,
};
pub(crate) use expr::{conjuncts, strip};
pub use same::{same_aggregate, same_subquery, same_window_call};

use std::sync::Arc;

use catalog::{CatalogView, DescriptorId, IndexDescriptor, IndexExprs, IndexId, TableDescriptor};
use datum::{ColumnType, Result, Type};
use smol_str::SmolStr;
use sql_eval::Expr;
use sql_eval::aggregate::AggregateCall;
use sql_parser::stack::with_stack;

use crate::plan::{
    JoinKind, LockWaitPolicy, MergeStep, OnConflict, RowLock, RowStep, SetOpKind, SortKey, WindowCall,
};

/// Id of a column in a statement.
pub type ColId = u32;

/// Properties of a column.
#[derive(Clone, Debug)]
pub struct ColMeta {
    pub name: String,
    pub ty: ColumnType,
    pub origin: Option<(DescriptorId, u32)>,
    /// Names and types of a record's fields, where they are known.
    pub fields: Option<Arc<[(SmolStr, Type)]>>,
}

/// A query or data-modifying statement as the binder hands it to the optimiser.
#[derive(Clone, Debug)]
pub struct BoundQuery {
    pub cols: Vec<ColMeta>,
    /// Common table expressions, each before those that read it.
    pub ctes: Vec<CteRel>,
    pub rel: Rel,
    pub params: Vec<Type>,
    pub depends: Vec<(DescriptorId, u64)>,
    pub special_indexes: Vec<SpecialIndex>,
    pub writes: bool,
    pub bind_stored: BindStored,
    /// The plan that it gets, if that is possible.
    pub pin: Option<std::sync::Arc<crate::plan::Pin>>,
}

/// Functions that bind the expressions which a descriptor stores as text. Columns are positions in the table's row.
///
/// The optimiser calls them for the partitions that pruning leaves. Binding in advance would cost time for each
/// partition of a table, also in a query that reads only one.
#[derive(Clone, Copy, Debug)]
pub struct BindStored {
    /// Binds one expression, such as a part of a partition key.
    pub expr: fn(&str, &TableDescriptor, &dyn CatalogView) -> Result<Expr>,
    /// Binds the keys and the WHERE of an index.
    pub index: fn(&TableDescriptor, &IndexDescriptor, &dyn CatalogView) -> Result<IndexExprs>,
}

/// A bound common table expression.
#[derive(Clone, Debug)]
pub struct CteRel {
    pub name: String,
    pub rel: Rel,
    /// It is never inlined.
    pub materialized: bool,
    /// It is always inlined: NOT MATERIALIZED and not volatile, or it depends on its place.
    pub inline: bool,
    pub writes: bool,
    /// It reads outer columns or a recursive query around it. `rel` has been moved into a [`Rel::With`] then, so that
    /// these count among the outer columns of the query that has the WITH.
    pub dependent: bool,
    /// It depends on its place and cannot be inlined, so it is computed there.
    pub local: bool,
}

/// An index on expressions, or with a WHERE.
#[derive(Clone, Debug)]
pub struct SpecialIndex {
    pub table: DescriptorId,
    pub index: IndexId,
    pub exprs: IndexExprs,
}

/// How an Apply uses its inner rows; ids of what it appends.
#[derive(Clone, Debug)]
pub enum ApplyUse {
    Scalar(ColId),
    Exists(ColId),
    Any {
        out: ColId,
        test: Expr,
        all: bool,
    },
    Array(ColId, &'static Type),
    Lateral {
        outer: bool,
        on: Option<Expr>,
    },
    /// A subquery in a branch of CASE or OR: it runs for rows for which `when` is true, and gives NULL for others.
    Lazy {
        out: ColId,
        what: LazyUse,
        when: Expr,
    },
}

/// What a subquery in a branch of CASE gives.
#[derive(Clone, Debug)]
pub enum LazyUse {
    Scalar,
    Exists,
    Array(&'static Type),
    Any { test: Expr, all: bool },
}

impl ApplyUse {
    /// The column that a subquery in an expression adds to each row.
    pub fn result(&self) -> Option<ColId> {
        match self {
            ApplyUse::Scalar(id) | ApplyUse::Exists(id) | ApplyUse::Array(id, _) => Some(*id),
            ApplyUse::Any { out, .. } | ApplyUse::Lazy { out, .. } => Some(*out),
            ApplyUse::Lateral { .. } => None,
        }
    }

    /// The same subquery in an expression, run only for the rows for which `when` is true.
    pub fn only_where(self, when: Expr) -> ApplyUse {
        match self {
            ApplyUse::Scalar(out) => ApplyUse::Lazy { out, what: LazyUse::Scalar, when },
            ApplyUse::Exists(out) => ApplyUse::Lazy { out, what: LazyUse::Exists, when },
            ApplyUse::Array(out, element) => ApplyUse::Lazy { out, what: LazyUse::Array(element), when },
            ApplyUse::Any { out, test, all } => {
                ApplyUse::Lazy { out, what: LazyUse::Any { test, all }, when }
            }
            ApplyUse::Lazy { out, what, when: inner } => {
                let otherwise = Some(Box::new(Expr::bool(false)));
                ApplyUse::Lazy {
                    out,
                    what,
                    when: Expr::Case { whens: vec![(when, inner)], otherwise, ty: Type::Bool },
                }
            }
            lateral @ ApplyUse::Lateral { .. } => lateral,
        }
    }

    /// Its expressions, which are over the input row and the inner row.
    pub fn exprs(&self) -> Vec<&Expr> {
        match self {
            ApplyUse::Lazy { when, what: LazyUse::Any { test, .. }, .. } => vec![when, test],
            ApplyUse::Any { test, .. } | ApplyUse::Lazy { when: test, .. } => vec![test],
            ApplyUse::Lateral { on: Some(on), .. } => vec![on],
            _ => Vec::new(),
        }
    }

    /// The same, mutable.
    pub fn exprs_mut(&mut self) -> Vec<&mut Expr> {
        match self {
            ApplyUse::Lazy { when, what: LazyUse::Any { test, .. }, .. } => vec![when, test],
            ApplyUse::Any { test, .. } | ApplyUse::Lazy { when: test, .. } => vec![test],
            ApplyUse::Lateral { on: Some(on), .. } => vec![on],
            _ => Vec::new(),
        }
    }
}

/// A row lock asked for: on this scan of a table.
#[derive(Clone, Debug)]
pub struct LockSpec {
    pub table: Arc<TableDescriptor>,
    /// Ids of its primary key columns in the input.
    pub key: Vec<ColId>,
    pub lock: RowLock,
    pub wait: LockWaitPolicy,
}

/// A node.
#[derive(Clone, Debug)]
pub enum Rel {
    /// Rows of expressions; without columns and with one row it is the empty FROM.
    Values {
        cols: Vec<ColId>,
        rows: Vec<Vec<Expr>>,
    },
    /// A table; ids in order of `table.columns`.
    Scan {
        table: Arc<TableDescriptor>,
        cols: Vec<ColId>,
        /// See [`Scan::skips_locked`](crate::plan::Scan::skips_locked).
        skips_locked: bool,
    },
    Virtual {
        table: Arc<TableDescriptor>,
        cols: Vec<ColId>,
    },
    Functions {
        calls: Vec<(&'static str, Vec<Expr>, Vec<Type>)>,
        ordinality: bool,
        cols: Vec<ColId>,
    },
    Filter {
        input: Box<Rel>,
        conds: Vec<Expr>,
    },
    /// The rows of its input. No condition that could show a value moves below it, because the input hides rows.
    Barrier {
        input: Box<Rel>,
    },
    /// The output has exactly these columns.
    Project {
        input: Box<Rel>,
        exprs: Vec<(ColId, Expr)>,
    },
    ProjectSet {
        input: Box<Rel>,
        calls: Vec<(ColId, &'static str, Vec<Expr>, Type)>,
    },
    Limit {
        input: Box<Rel>,
        limit: Option<Expr>,
        offset: Option<Expr>,
        with_ties: Option<Vec<SortKey>>,
    },
    Sort {
        input: Box<Rel>,
        keys: Vec<SortKey>,
    },
    Distinct {
        input: Box<Rel>,
    },
    DistinctOn {
        input: Box<Rel>,
        on: Vec<Expr>,
    },
    Aggregate {
        input: Box<Rel>,
        group: Vec<(ColId, Expr)>,
        sets: Vec<Vec<usize>>,
        aggs: Vec<(ColId, AggregateCall)>,
        grouping: Vec<(ColId, Vec<usize>)>,
    },
    Window {
        input: Box<Rel>,
        partition: Vec<Expr>,
        order: Vec<SortKey>,
        calls: Vec<(ColId, WindowCall)>,
    },
    Join {
        left: Box<Rel>,
        right: Box<Rel>,
        kind: JoinKind,
        on: Vec<Expr>,
    },
    Apply {
        input: Box<Rel>,
        inner: Box<Rel>,
        kind: ApplyUse,
    },
    /// UNION ALL: each input's columns by position.
    Append {
        inputs: Vec<Rel>,
        cols: Vec<ColId>,
    },
    SetOp {
        left: Box<Rel>,
        right: Box<Rel>,
        kind: SetOpKind,
        cols: Vec<ColId>,
    },
    Recursive {
        id: u32,
        start: Box<Rel>,
        step: Box<Rel>,
        all: bool,
        cols: Vec<ColId>,
    },
    WorkScan {
        id: u32,
        cols: Vec<ColId>,
    },
    CteScan {
        index: usize,
        cols: Vec<ColId>,
    },
    /// Begins `ctes` anew each time it starts, for the `CteScan`s in `input`.
    With {
        ctes: Vec<LocalCte>,
        input: Box<Rel>,
    },
    LockRows {
        input: Box<Rel>,
        targets: Vec<LockSpec>,
    },
    Insert {
        table: Arc<TableDescriptor>,
        input: Box<Rel>,
        /// Over the input's columns, one per table column.
        row: Vec<Expr>,
        /// Over ids of `existing` and `cols` (the row proposed).
        on_conflict: Option<OnConflict>,
        checks: Vec<(String, Expr)>,
        /// Ids of the row written.
        cols: Vec<ColId>,
        /// Ids of the existing row, for ON CONFLICT.
        existing: Vec<ColId>,
        /// Over `cols`. After ON CONFLICT DO UPDATE also over `existing`, which are NULL for an inserted row.
        returning: Vec<(ColId, Expr)>,
    },
    Update {
        table: Arc<TableDescriptor>,
        input: Box<Rel>,
        /// Ids of the old row's columns in the input.
        old: Vec<ColId>,
        set: Vec<(usize, Expr)>,
        checks: Vec<(String, Expr)>,
        /// Ids of the new row.
        cols: Vec<ColId>,
        returning: Vec<(ColId, Expr)>,
    },
    Merge {
        table: Arc<TableDescriptor>,
        /// Rows of the source, each with the matching row of the table, or NULLs.
        input: Box<Rel>,
        /// Ids of the table's columns in the input.
        old: Vec<ColId>,
        steps: Vec<MergeStep>,
        checks: Vec<(String, Expr)>,
        /// Ids of a row that is written. RETURNING sees NULLs after a deletion.
        cols: Vec<ColId>,
        /// For RETURNING: ids of the written or deleted row, and then of the name of the action.
        outcome: Vec<ColId>,
        returning: Vec<(ColId, Expr)>,
    },
    Delete {
        table: Arc<TableDescriptor>,
        input: Box<Rel>,
        old: Vec<ColId>,
        returning: Vec<(ColId, Expr)>,
    },
    /// See [`PlanKind::ByRow`](crate::plan::PlanKind::ByRow).
    ByRow {
        write: Box<Rel>,
        /// Ids of the new row, then of the row that ON CONFLICT has found: the outer columns of `plans`.
        row: Vec<ColId>,
        plans: Vec<(RowStep, Rel)>,
    },
}

impl Rel {
    /// One row without columns.
    pub fn unit() -> Rel {
        Rel::Values { cols: Vec::new(), rows: vec![Vec::new()] }
    }

    /// Takes the tree and leaves [`Rel::unit`].
    pub fn take(&mut self) -> Rel {
        std::mem::replace(self, Rel::unit())
    }

    /// The output columns, in order.
    pub fn cols(&self) -> Vec<ColId> {
        match self {
            Rel::Values { cols, .. }
            | Rel::Scan { cols, .. }
            | Rel::Virtual { cols, .. }
            | Rel::Functions { cols, .. }
            | Rel::Append { cols, .. }
            | Rel::SetOp { cols, .. }
            | Rel::Recursive { cols, .. }
            | Rel::WorkScan { cols, .. }
            | Rel::CteScan { cols, .. } => cols.clone(),
            Rel::Filter { input, .. }
            | Rel::Limit { input, .. }
            | Rel::Sort { input, .. }
            | Rel::Distinct { input }
            | Rel::Barrier { input }
            | Rel::DistinctOn { input, .. }
            | Rel::With { input, .. }
            | Rel::LockRows { input, .. } => input.cols(),
            Rel::Project { exprs, .. } => exprs.iter().map(|(id, _)| *id).collect(),
            Rel::ProjectSet { input, calls } => {
                let mut out = input.cols();
                out.extend(calls.iter().map(|c| c.0));
                out
            }
            Rel::Aggregate { group, aggs, grouping, .. } => group
                .iter()
                .map(|(id, _)| *id)
                .chain(aggs.iter().map(|(id, _)| *id))
                .chain(grouping.iter().map(|(id, _)| *id))
                .collect(),
            Rel::Window { input, calls, .. } => {
                let mut out = input.cols();
                out.extend(calls.iter().map(|c| c.0));
                out
            }
            Rel::Join { left, right, kind, .. } => {
                let mut out = left.cols();
                if !matches!(kind, JoinKind::Semi | JoinKind::Anti | JoinKind::NullAwareAnti) {
                    out.extend(right.cols());
                }
                out
            }
            Rel::Apply { input, inner, kind } => {
                let mut out = input.cols();
                match kind {
                    ApplyUse::Scalar(id)
                    | ApplyUse::Exists(id)
                    | ApplyUse::Any { out: id, .. }
                    | ApplyUse::Lazy { out: id, .. }
                    | ApplyUse::Array(id, _) => out.push(*id),
                    ApplyUse::Lateral { .. } => out.extend(inner.cols()),
                }
                out
            }
            Rel::Insert { returning, .. } | Rel::Update { returning, .. } | Rel::Delete { returning, .. } => {
                returning.iter().map(|(id, _)| *id).collect()
            }
            Rel::Merge { returning, .. } => returning.iter().map(|(id, _)| *id).collect(),
            Rel::ByRow { write, .. } => write.cols(),
        }
    }

    /// Calls `f` with each direct input (inner plans of Apply too).
    pub fn inputs(&self) -> Vec<&Rel> {
        match self {
            Rel::Values { .. }
            | Rel::Scan { .. }
            | Rel::Virtual { .. }
            | Rel::Functions { .. }
            | Rel::WorkScan { .. }
            | Rel::CteScan { .. } => Vec::new(),
            Rel::Filter { input, .. }
            | Rel::Project { input, .. }
            | Rel::ProjectSet { input, .. }
            | Rel::Limit { input, .. }
            | Rel::Sort { input, .. }
            | Rel::Distinct { input }
            | Rel::Barrier { input }
            | Rel::DistinctOn { input, .. }
            | Rel::Aggregate { input, .. }
            | Rel::Window { input, .. }
            | Rel::LockRows { input, .. }
            | Rel::Insert { input, .. }
            | Rel::Update { input, .. }
            | Rel::Merge { input, .. }
            | Rel::Delete { input, .. } => vec![input],
            Rel::Join { left, right, .. } | Rel::SetOp { left, right, .. } => vec![left, right],
            Rel::Apply { input, inner, .. } => vec![input, inner],
            Rel::Append { inputs, .. } => inputs.iter().collect(),
            Rel::ByRow { write, plans, .. } => plans.iter().map(|(_, plan)| plan).chain([&**write]).collect(),
            Rel::Recursive { start, step, .. } => vec![start, step],
            Rel::With { ctes, input } => ctes.iter().map(|cte| &cte.rel).chain([&**input]).collect(),
        }
    }

    /// The same, mutable.
    pub fn inputs_mut(&mut self) -> Vec<&mut Rel> {
        match self {
            Rel::Values { .. }
            | Rel::Scan { .. }
            | Rel::Virtual { .. }
            | Rel::Functions { .. }
            | Rel::WorkScan { .. }
            | Rel::CteScan { .. } => Vec::new(),
            Rel::Filter { input, .. }
            | Rel::Project { input, .. }
            | Rel::ProjectSet { input, .. }
            | Rel::Limit { input, .. }
            | Rel::Sort { input, .. }
            | Rel::Distinct { input }
            | Rel::Barrier { input }
            | Rel::DistinctOn { input, .. }
            | Rel::Aggregate { input, .. }
            | Rel::Window { input, .. }
            | Rel::LockRows { input, .. }
            | Rel::Insert { input, .. }
            | Rel::Update { input, .. }
            | Rel::Merge { input, .. }
            | Rel::Delete { input, .. } => vec![input],
            Rel::Join { left, right, .. } | Rel::SetOp { left, right, .. } => vec![left, right],
            Rel::Apply { input, inner, .. } => vec![input, inner],
            Rel::Append { inputs, .. } => inputs.iter_mut().collect(),
            Rel::ByRow { write, plans, .. } => {
                plans.iter_mut().map(|(_, plan)| plan).chain([&mut **write]).collect()
            }
            Rel::Recursive { start, step, .. } => vec![start, step],
            Rel::With { ctes, input } => {
                ctes.iter_mut().map(|cte| &mut cte.rel).chain([&mut **input]).collect()
            }
        }
    }

    /// The expressions of this node, without its inputs.
    pub fn exprs(&self) -> Vec<&Expr> {
        fn call(call: &AggregateCall) -> impl Iterator<Item = &Expr> {
            call.args.iter().chain(&call.filter).chain(call.order_by.iter().map(|o| &o.0))
        }
        match self {
            Rel::Values { rows, .. } => rows.iter().flatten().collect(),
            Rel::Functions { calls, .. } => calls.iter().flat_map(|c| &c.1).collect(),
            Rel::Filter { conds, .. } => conds.iter().collect(),
            Rel::Project { exprs, .. } => exprs.iter().map(|e| &e.1).collect(),
            Rel::ProjectSet { calls, .. } => calls.iter().flat_map(|c| &c.2).collect(),
            Rel::Limit { limit, offset, with_ties, .. } => {
                limit.iter().chain(offset).chain(with_ties.iter().flatten().map(|k| &k.expr)).collect()
            }
            Rel::Sort { keys, .. } => keys.iter().map(|k| &k.expr).collect(),
            Rel::DistinctOn { on, .. } => on.iter().collect(),
            Rel::Aggregate { group, aggs, .. } => {
                group.iter().map(|g| &g.1).chain(aggs.iter().flat_map(|a| call(&a.1))).collect()
            }
            Rel::Window { partition, order, calls, .. } => {
                let mut out: Vec<&Expr> = partition.iter().chain(order.iter().map(|k| &k.expr)).collect();
                for (_, c) in calls {
                    out.extend(c.args.iter().chain(&c.filter));
                    out.extend(c.frame.start.offset().into_iter().chain(c.frame.end.offset()));
                    if let crate::plan::WindowFunctionKind::Aggregate(a) = &c.function {
                        out.extend(call(a));
                    }
                }
                out
            }
            Rel::Join { on, .. } => on.iter().collect(),
            Rel::Apply { kind, .. } => kind.exprs(),
            Rel::Insert { row, on_conflict, checks, returning, .. } => {
                let mut out: Vec<&Expr> = row.iter().chain(checks.iter().map(|c| &c.1)).collect();
                out.extend(returning.iter().map(|r| &r.1));
                if let Some(OnConflict::Update { set, filter, .. }) = on_conflict {
                    out.extend(set.iter().map(|s| &s.1).chain(filter));
                }
                out
            }
            Rel::Update { set, checks, returning, .. } => set
                .iter()
                .map(|s| &s.1)
                .chain(checks.iter().map(|c| &c.1))
                .chain(returning.iter().map(|r| &r.1))
                .collect(),
            Rel::Merge { steps, checks, returning, .. } => steps
                .iter()
                .flat_map(MergeStep::exprs)
                .chain(checks.iter().map(|c| &c.1))
                .chain(returning.iter().map(|r| &r.1))
                .collect(),
            Rel::Delete { returning, .. } => returning.iter().map(|r| &r.1).collect(),
            Rel::Scan { .. }
            | Rel::Virtual { .. }
            | Rel::Distinct { .. }
            | Rel::Barrier { .. }
            | Rel::Append { .. }
            | Rel::SetOp { .. }
            | Rel::Recursive { .. }
            | Rel::WorkScan { .. }
            | Rel::CteScan { .. }
            | Rel::ByRow { .. }
            | Rel::With { .. }
            | Rel::LockRows { .. } => Vec::new(),
        }
    }

    /// The same, mutable.
    pub fn exprs_mut(&mut self) -> Vec<&mut Expr> {
        fn call(call: &mut AggregateCall) -> impl Iterator<Item = &mut Expr> {
            call.args.iter_mut().chain(&mut call.filter).chain(call.order_by.iter_mut().map(|o| &mut o.0))
        }
        match self {
            Rel::Values { rows, .. } => rows.iter_mut().flatten().collect(),
            Rel::Functions { calls, .. } => calls.iter_mut().flat_map(|c| &mut c.1).collect(),
            Rel::Filter { conds, .. } => conds.iter_mut().collect(),
            Rel::Project { exprs, .. } => exprs.iter_mut().map(|e| &mut e.1).collect(),
            Rel::ProjectSet { calls, .. } => calls.iter_mut().flat_map(|c| &mut c.2).collect(),
            Rel::Limit { limit, offset, with_ties, .. } => limit
                .iter_mut()
                .chain(offset)
                .chain(with_ties.iter_mut().flatten().map(|k| &mut k.expr))
                .collect(),
            Rel::Sort { keys, .. } => keys.iter_mut().map(|k| &mut k.expr).collect(),
            Rel::DistinctOn { on, .. } => on.iter_mut().collect(),
            Rel::Aggregate { group, aggs, .. } => group
                .iter_mut()
                .map(|g| &mut g.1)
                .chain(aggs.iter_mut().flat_map(|a| call(&mut a.1)))
                .collect(),
            Rel::Window { partition, order, calls, .. } => {
                let mut out: Vec<&mut Expr> =
                    partition.iter_mut().chain(order.iter_mut().map(|k| &mut k.expr)).collect();
                for (_, c) in calls.iter_mut() {
                    out.extend(c.args.iter_mut().chain(&mut c.filter));
                    out.extend(c.frame.start.offset_mut().into_iter().chain(c.frame.end.offset_mut()));
                    if let crate::plan::WindowFunctionKind::Aggregate(a) = &mut c.function {
                        out.extend(call(a));
                    }
                }
                out
            }
            Rel::Join { on, .. } => on.iter_mut().collect(),
            Rel::Apply { kind, .. } => kind.exprs_mut(),
            Rel::Insert { row, on_conflict, checks, returning, .. } => {
                let mut out: Vec<&mut Expr> =
                    row.iter_mut().chain(checks.iter_mut().map(|c| &mut c.1)).collect();
                out.extend(returning.iter_mut().map(|r| &mut r.1));
                if let Some(OnConflict::Update { set, filter, .. }) = on_conflict {
                    out.extend(set.iter_mut().map(|s| &mut s.1).chain(filter));
                }
                out
            }
            Rel::Update { set, checks, returning, .. } => set
                .iter_mut()
                .map(|s| &mut s.1)
                .chain(checks.iter_mut().map(|c| &mut c.1))
                .chain(returning.iter_mut().map(|r| &mut r.1))
                .collect(),
            Rel::Merge { steps, checks, returning, .. } => steps
                .iter_mut()
                .flat_map(MergeStep::exprs_mut)
                .chain(checks.iter_mut().map(|c| &mut c.1))
                .chain(returning.iter_mut().map(|r| &mut r.1))
                .collect(),
            Rel::Delete { returning, .. } => returning.iter_mut().map(|r| &mut r.1).collect(),
            Rel::Scan { .. }
            | Rel::Virtual { .. }
            | Rel::Distinct { .. }
            | Rel::Barrier { .. }
            | Rel::Append { .. }
            | Rel::SetOp { .. }
            | Rel::Recursive { .. }
            | Rel::WorkScan { .. }
            | Rel::CteScan { .. }
            | Rel::ByRow { .. }
            | Rel::With { .. }
            | Rel::LockRows { .. } => Vec::new(),
        }
    }

    /// Whether a test holds for any node of the tree.
    pub fn any(&self, test: &dyn Fn(&Rel) -> bool) -> bool {
        test(self) || with_stack(|| self.inputs().into_iter().any(|input| input.any(test)))
    }

    /// Replaces every expression of the tree.
    pub fn map_exprs(&mut self, f: &mut dyn FnMut(&Expr) -> Expr) {
        with_stack(|| {
            for expr in self.exprs_mut() {
                *expr = f(expr);
            }
            for input in self.inputs_mut() {
                input.map_exprs(f);
            }
        });
    }

    /// Columns that the tree produces, at any depth.
    pub(crate) fn produced(&self, out: &mut Vec<ColId>) {
        with_stack(|| {
            match self {
                Rel::Insert { cols, existing, .. } => {
                    out.extend(cols);
                    out.extend(existing);
                }
                Rel::Update { cols, .. } => out.extend(cols),
                Rel::Merge { cols, outcome, .. } => out.extend(cols.iter().chain(outcome)),
                Rel::ByRow { row, .. } => out.extend(row),
                _ => {}
            }
            out.extend(self.cols());
            for input in self.inputs() {
                input.produced(out);
            }
        });
    }

    fn used(&self, out: &mut Vec<ColId>) {
        with_stack(|| {
            for expr in self.exprs() {
                expr.walk(&mut |e| {
                    if let Expr::Column(id, _) = e {
                        out.push(*id);
                    }
                });
            }
            for input in self.inputs() {
                input.used(out);
            }
        });
    }

    /// Outer columns that it reads, sorted.
    pub fn free_cols(&self) -> Vec<ColId> {
        let (mut produced, mut used) = (Vec::new(), Vec::new());
        self.produced(&mut produced);
        self.used(&mut used);
        produced.sort_unstable();
        used.sort_unstable();
        used.dedup();
        used.retain(|id| produced.binary_search(id).is_err());
        used
    }
}

/// A common table expression that depends on a row of an outer query, or on an iteration of a recursive one. It is
/// computed in place, each time that place is executed.
#[derive(Clone, Debug)]
pub struct LocalCte {
    /// The index that its `CteScan`s have.
    pub index: usize,
    pub name: String,
    /// Its output columns, in the order that its readers expect.
    pub cols: Vec<ColId>,
    pub rel: Rel,
}
