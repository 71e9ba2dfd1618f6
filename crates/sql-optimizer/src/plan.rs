//! Physical plans, which the optimiser makes and `exec` runs. They are immutable values.
//!
//! Every node's output is rows of `columns`. Expressions of a node refer to the columns of its input (for joins: the
//! left row followed by the right row). A correlated subquery is an [`Apply`](PlanKind::Apply): it puts columns of its
//! input row into registers, runs the inner plan (whose expressions read `Expr::Register`), and appends the result.

mod identity;
mod key_search;
mod lookup_sizes;
mod pace;
mod pin;
mod regions;
mod shards;
mod vector_search;
mod way_out;
mod window_flow;

use std::sync::Arc;

use catalog::{DescriptorId, IndexId, TableDescriptor, TriggerEvent};
use datum::{ColumnType, Datum, Type};
use sql_eval::Expr;
use sql_eval::aggregate::AggregateCall;
pub use sql_eval::window::{FrameExclude, FrameUnit, WindowCall, WindowFunctionKind};
pub use sql_parser::clause::{LockWaitPolicy, RowLock};

pub(crate) use self::identity::{
    index_signature, indexes_like, path_signature, plan_id, signatures_searched,
};
pub use self::key_search::{KeySearch, KeySource, Nearest};
pub use self::lookup_sizes::{Demand, LookupSizes};
pub use self::pace::Pace;
pub use self::pin::{Pin, PinnedRead, Pinning};
pub(crate) use self::shards::plain_distribution_column;
pub use self::shards::{ANSWER_TO_TABLES, STAGE_ROWS_MIN, fixed_values, is_sent_to_shards, shards_searched};
pub use self::vector_search::{DistanceBound, VectorSearch};
pub use self::way_out::{EarlyEnd, WayOut};
pub use self::window_flow::{Lookahead, TOP_ROWS_MAX, WindowFlow, begins_with, pays_to_rank};
pub use crate::optimize::Choice;

/// A query or a data-modifying statement, ready to be run with parameters.
#[derive(Clone, Debug)]
pub struct Query {
    /// The root.
    pub root: Plan,
    /// How many registers the plan uses.
    pub registers: u32,
    /// Types of the statement's parameters.
    pub params: Vec<Type>,
    /// Common table expressions that are computed once and read by `CteScan`, in order of dependence. Data-modifying
    /// ones run to their end even if the query does not read them. The others run as far as they are read.
    pub ctes: Vec<Arc<Cte>>,
    /// Tables that the plan relies on, with their versions: the plan is stale if one has changed.
    pub depends_on: Vec<(DescriptorId, u64)>,
    /// It writes or locks.
    pub writes: bool,
    /// The query before it was optimised, for [`Query::custom_plan`].
    pub(crate) template: Option<Arc<crate::logical::BoundQuery>>,
    /// The partitions and children that it can reach.
    pub partitions: Choice,
    /// See [`Query::is_outline`].
    pub(crate) outline: Option<Arc<crate::optimize::Outline>>,
    /// Set if its statement has a pinned plan.
    pub pinning: Option<Pinning>,
    /// See [`Query::id`].
    pub(crate) id: u64,
    /// This and `decisions` are for [`Query::to_pin`].
    pub(crate) settings: datum::PlannerSettings,
    pub(crate) decisions: crate::optimize::Log,
}

impl Query {
    /// All its nodes: first the root and those below it, then those of the common table expressions.
    pub fn nodes(&self) -> Vec<&Plan> {
        let mut all = Vec::new();
        for top in std::iter::once(&self.root).chain(self.ctes.iter().map(|cte| &cte.plan)) {
            all.extend(top.subtree());
        }
        all
    }
}

/// A materialised common table expression.
#[derive(Clone, Debug)]
pub struct Cte {
    /// Its name, for EXPLAIN.
    pub name: String,
    /// Its plan.
    pub plan: Plan,
    /// It is an INSERT, UPDATE or DELETE.
    pub writes: bool,
    /// It does not write, but locks rows or calls a function with an effect.
    pub has_effect: bool,
}

/// An output column.
#[derive(Clone, Debug)]
pub struct Column {
    /// Name, as shown to the client.
    pub name: String,
    /// Type.
    pub ty: ColumnType,
    /// Base table and attnum where it is a plain column, for RowDescription.
    pub origin: Option<(DescriptorId, u32)>,
}

/// A node of a plan.
#[derive(Clone, Debug)]
pub struct Plan {
    /// What it does.
    pub kind: PlanKind,
    /// What comes out.
    pub columns: Vec<Column>,
    /// Estimated rows.
    pub rows: f64,
    /// Estimated cost, in the unit of one row handled.
    pub cost: f64,
    /// How far it may work ahead of its reader.
    pub pace: Pace,
    /// It is a subquery or the right side of a join, and depends on no outer row. Its rows are kept for the whole
    /// statement, even if the node above it starts again.
    pub runs_once: bool,
    /// It is a subquery that gives the same rows for the same outer values, and has no effect.
    pub is_repeatable: bool,
    /// It is the `Append` of a table's partitions, and an outer row gives their whole key.
    pub partition_key: Option<Arc<PartitionLookup>>,
    /// It is the `Append` of a table's partitions or children, and this input reads the largest one.
    pub(crate) largest_member: Option<u32>,
}

/// Tells which inputs of an `Append` can have rows.
#[derive(Debug)]
pub struct PartitionLookup {
    /// The partitioned table. `None` if the key is a `tableoid`.
    pub table: Option<DescriptorId>,
    /// The values of its key, without columns.
    pub key: Vec<Expr>,
    /// The positions of the inputs for each partition right below it, or for each `tableoid`.
    pub inputs: base::map::HashMap<DescriptorId, std::ops::Range<usize>>,
}

impl Plan {
    /// The last columns of a cursor's query, which hold primary keys and are not shown.
    pub fn cursor_keys(&self) -> &[Column] {
        let count = self.columns.iter().rev().take_while(|c| c.name.is_empty() && c.origin.is_some()).count();
        &self.columns[self.columns.len() - count..]
    }

    /// The table or view that this node writes.
    pub fn written_table(&self) -> Option<&Arc<TableDescriptor>> {
        use PlanKind::{Delete, Insert, Merge, Update};
        match &self.kind {
            Insert { table, .. } | Update { table, .. } | Merge { table, .. } | Delete { table, .. } => {
                Some(table)
            }
            _ => None,
        }
    }

    /// Whether this node itself reads a stored table.
    pub fn reads_table(&self) -> bool {
        matches!(self.kind, PlanKind::Scan(_) | PlanKind::LookupJoin { .. } | PlanKind::VectorSearch(_))
    }

    /// This node, and all nodes below it.
    pub fn subtree(&self) -> Vec<&Plan> {
        let (mut all, mut at) = (vec![self], 0);
        while let Some(plan) = all.get(at).copied() {
            all.extend(plan.inputs());
            at += 1;
        }
        all
    }

    /// The plans whose rows it reads.
    pub fn inputs(&self) -> Vec<&Plan> {
        let mut all = Vec::new();
        self.visit_inputs(&mut |input| all.push(input));
        all
    }

    /// The same without an allocation.
    fn visit_inputs<'p>(&'p self, visit: &mut dyn FnMut(&'p Plan)) {
        use PlanKind::*;
        match &self.kind {
            Values(_) | Scan(_) | VirtualScan(..) | FunctionScan { .. } | WorkScan(_) | CteScan(_) => {}
            Filter { input, .. }
            | Project { input, .. }
            | ProjectSet { input, .. }
            | Limit { input, .. }
            | Sort { input, .. }
            | Distinct { input }
            | DistinctOn { input, .. }
            | Aggregate { input, .. }
            | Window { input, .. }
            | LockRows { input, .. }
            | ByRow { write: input, .. }
            | Insert { input, .. }
            | Update { input, .. }
            | Merge { input, .. }
            | Delete { input, .. }
            | LookupJoin { left: input, .. } => visit(input),
            NestedLoopJoin { left, right, .. }
            | HashJoin { left, right, .. }
            | SetOp { left, right, .. }
            | Apply { input: left, inner: right, .. }
            | Recursive { start: left, step: right, .. } => {
                visit(left);
                visit(right);
            }
            // The other plan reads the same tables, and seldom runs.
            PlanKind::WayOut(plans) => visit(&plans.early),
            PlanKind::VectorSearch(search) => visit(&search.approximate),
            Append(plans) => plans.iter().for_each(visit),
            With { ctes, input } => ctes.iter().map(|(_, cte)| &cte.plan).chain([&**input]).for_each(visit),
        }
    }
}

/// One end of a key bound of an index scan.
#[derive(Clone, Debug)]
pub struct KeyBound {
    /// Whether the value itself is inside.
    pub inclusive: bool,
    /// The value for the column after the equality prefix: constants, parameters, registers; NULL makes it empty.
    pub value: Expr,
}

/// Which part of an index: `eq` for its first columns, then an array or a range on the next one. The values may have
/// other types than the columns ([`sql_eval::key_bound`]).
#[derive(Clone, Debug, Default)]
pub struct KeyBounds {
    /// Equal to these, column by column. An IN list gives several alternatives instead (see `Scan::bounds`).
    pub eq: Vec<Expr>,
    /// The column after the prefix equals an element of this array. It has no other bound then.
    pub any: Option<Expr>,
    /// Lower bounds (in the order of values, whatever the column's direction). All of them hold.
    pub lower: Vec<KeyBound>,
    /// Upper bounds.
    pub upper: Vec<KeyBound>,
    /// Rows where the column after the prefix is not NULL. A lower or upper bound says that too.
    pub not_null: bool,
    /// Rows where the column after the prefix is NULL (`IS NULL`): then no `lower` or `upper`.
    pub is_null: bool,
}

impl KeyBounds {
    /// Whether this is the whole index.
    pub fn is_whole(&self) -> bool {
        self.depth() == 0
    }

    /// Whether the column after the prefix lies in a range of values.
    pub fn has_range(&self) -> bool {
        !self.lower.is_empty() || !self.upper.is_empty() || self.not_null
    }

    /// How many columns it bounds.
    pub fn depth(&self) -> usize {
        let has_more = self.any.is_some() || self.has_range() || self.is_null;
        self.eq.len() + usize::from(has_more)
    }
}

/// A scan of a stored table by one of its indexes.
#[derive(Clone, Debug)]
pub struct Scan {
    /// The table.
    pub table: Arc<TableDescriptor>,
    /// By which index; if the output needs columns that it lacks, exec fetches the rows by primary key.
    pub index: IndexId,
    /// The parts that are read; empty = nothing. A full scan is one default bound. They may overlap and have any order:
    /// each row comes once, in the order of the index. Across shards that holds only if it is `ordered`.
    pub bounds: Vec<KeyBounds>,
    /// From the end.
    pub reverse: bool,
    /// Over the table's columns (positions in `table.columns`): true for rows to keep.
    pub filter: Option<Expr>,
    /// Positions in `table.columns` that come out, in order.
    pub output: Vec<usize>,
    /// At most so many rows are wanted (a LIMIT above with nothing in between).
    pub limit: Option<Expr>,
    /// Probably only so many rows are read, so the first page should not have more.
    pub first_rows: Option<u64>,
    /// The order of the index must be kept.
    pub ordered: bool,
    /// Each bound fixes so many of the first keys, and the rows of all bounds are merged by the keys after these. Rows
    /// that tie in those come in the order of the first keys.
    pub merged_keys: usize,
    /// A node above locks the rows, and skips those that are locked or have changed. Rows that it skips do not count
    /// as read.
    pub skips_locked: bool,
    /// Its rows are only deleted. So it may return NULL for the columns that no key of an index depends on.
    pub keys_only: bool,
    /// Positions in `table.columns` of the columns that only go to the writer of the row. Their large values are not
    /// fetched: see [`datum::apart::Part::Carried`].
    pub carried: Vec<usize>,
    /// What is tried before the index and the bounds are read.
    pub search: Option<Box<KeySearch>>,
    /// Set if its reader probably stops before its end.
    pub early_end: Option<EarlyEnd>,
    /// That of its node.
    pub pace: Pace,
    /// What the statement names. For a partition or a child, that is a table above it.
    pub relation: Relation,
}

/// One use of a table in a statement.
#[derive(Clone, Copy, Debug)]
pub struct Relation {
    /// The table.
    pub table: DescriptorId,
    /// It tells the uses of one table apart.
    pub occurrence: u32,
}

/// How an Apply uses its inner rows.
#[derive(Clone, Debug)]
pub enum ApplyKind {
    /// Scalar subquery: appends one column; NULL for no row, 21000 for several.
    Scalar,
    /// EXISTS: appends a boolean.
    Exists,
    /// `left op ANY (subquery)`: appends a three-valued boolean. `test` is over the input row followed by the inner row.
    Any {
        /// The comparison.
        test: Expr,
        /// ALL instead.
        all: bool,
    },
    /// ARRAY(subquery): appends an array of this element type.
    Array(&'static Type),
    /// One of these in a branch of CASE. For rows that do not reach the branch, it does not run and appends NULL.
    Lazy {
        /// What it appends for rows that reach the branch.
        kind: Box<ApplyKind>,
        /// Over the input row.
        when: Expr,
    },
    /// LATERAL join: appends the inner columns, for each inner row for which `on` is true.
    Lateral {
        /// LEFT JOIN LATERAL.
        outer: bool,
        /// Join condition over both rows.
        on: Option<Expr>,
    },
}

/// How two inputs are joined.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum JoinKind {
    /// INNER (and CROSS)
    Inner,
    /// LEFT
    Left,
    /// RIGHT
    Right,
    /// FULL
    Full,
    /// EXISTS: left rows with a match.
    Semi,
    /// NOT EXISTS: left rows without one.
    Anti,
    /// NOT IN: as Anti, but a NULL on either side means no row.
    NullAwareAnti,
    /// Right rows with a match, in their order. Only for a hash join, which then builds from the rows that it returns.
    RightSemi,
    /// The same for right rows without a match.
    RightAnti,
}

/// A key of a sort.
#[derive(Clone, Debug)]
pub struct SortKey {
    /// Over the input.
    pub expr: Expr,
    /// DESC
    pub desc: bool,
    /// NULLS FIRST
    pub nulls_first: bool,
}

/// Set operations with their ALL.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SetOpKind {
    /// INTERSECT
    Intersect,
    /// INTERSECT ALL
    IntersectAll,
    /// EXCEPT
    Except,
    /// EXCEPT ALL
    ExceptAll,
}

/// One end of a frame. Its offset is an expression without columns.
pub type FrameBound = sql_eval::window::FrameBound<Expr>;
/// A window frame.
pub type Frame = sql_eval::window::Frame<Expr>;

/// ON CONFLICT.
#[derive(Clone, Debug)]
pub enum OnConflict {
    /// DO NOTHING; with the index meant, or any.
    Nothing(Option<IndexId>),
    /// DO UPDATE: expressions over (existing row of the table, then the row proposed).
    Update {
        /// Arbiter.
        index: IndexId,
        /// (position in `table.columns`, value).
        set: Vec<(usize, Expr)>,
        /// WHERE.
        filter: Option<Expr>,
    },
}

/// Kinds of nodes.
#[derive(Clone, Debug)]
pub enum PlanKind {
    /// Rows of expressions without columns. `SELECT 1` is one row; no FROM is one row of no column.
    Values(Vec<Vec<Expr>>),
    /// A stored table.
    Scan(Box<Scan>),
    /// A virtual table of pg_catalog or information_schema, all of its columns. Nodes above use only those at these
    /// positions.
    VirtualScan(Arc<TableDescriptor>, Vec<usize>),
    /// Set-returning functions side by side (ROWS FROM), columns joined, shorter ones padded with NULL.
    FunctionScan {
        /// Name, arguments and types of the columns of each.
        calls: Vec<(&'static str, Vec<Expr>, Vec<Type>)>,
        /// WITH ORDINALITY: one more int8 column.
        ordinality: bool,
    },
    /// Rows for which it is true.
    Filter { input: Box<Plan>, condition: Expr },
    /// These expressions.
    Project { input: Box<Plan>, exprs: Vec<Expr> },
    /// Set-returning functions in a select list: input columns, then one column each.
    ProjectSet { input: Box<Plan>, calls: Vec<(&'static str, Vec<Expr>, Type)> },
    /// LIMIT and OFFSET.
    Limit { input: Box<Plan>, limit: Option<Expr>, offset: Option<Expr>, with_ties: Option<Vec<SortKey>> },
    /// ORDER BY; with `limit`, a top-N. The input is sorted by the first `presorted` keys.
    Sort { input: Box<Plan>, keys: Vec<SortKey>, presorted: usize, limit: Option<Expr> },
    /// DISTINCT (all columns).
    Distinct { input: Box<Plan> },
    /// DISTINCT ON over sorted input: the first row of each group.
    DistinctOn { input: Box<Plan>, on: Vec<Expr> },
    /// GROUP BY: output is the group expressions, then the aggregates, then (if `grouping_sets` is more than one)
    /// one int4 per entry of `grouping` calls. Without group expressions one row.
    Aggregate {
        /// Input.
        input: Box<Plan>,
        /// Group expressions.
        group_by: Vec<Expr>,
        /// Sets of positions in `group_by`; `[0..n]` alone for a plain GROUP BY.
        grouping_sets: Vec<Vec<usize>>,
        /// Calls.
        aggregates: Vec<AggregateCall>,
        /// GROUPING(…) calls: positions in `group_by`.
        grouping: Vec<Vec<usize>>,
        /// Group expressions by which the input is sorted. The output is then sorted by them too.
        presorted: Vec<SortKey>,
    },
    /// Window functions over one PARTITION BY and ORDER BY: input columns, then one column per call.
    Window {
        input: Box<Plan>,
        partition_by: Vec<Expr>,
        order_by: Vec<SortKey>,
        calls: Vec<WindowCall>,
        flow: WindowFlow,
    },
    /// Left row then right row, for pairs for which `on` is true. Semi and anti: the left row.
    NestedLoopJoin { left: Box<Plan>, right: Box<Plan>, kind: JoinKind, on: Option<Expr> },
    /// Equal keys, then `residual`.
    HashJoin {
        /// Probe side.
        left: Box<Plan>,
        /// Build side.
        right: Box<Plan>,
        /// How.
        kind: JoinKind,
        /// Over the left row.
        left_keys: Vec<Expr>,
        /// Over the right row; same types.
        right_keys: Vec<Expr>,
        /// Over both rows.
        residual: Option<Expr>,
    },
    /// For each left row (in batches) the rows of an index whose first columns equal `keys`, then `residual`. It keeps
    /// the order of the left rows.
    LookupJoin {
        /// Input.
        left: Box<Plan>,
        /// What is looked up; its bounds are ignored, its filter applies to the looked-up rows.
        right: Box<Scan>,
        /// How: inner, left, semi or anti.
        kind: JoinKind,
        /// Over the left row.
        keys: Vec<Expr>,
        /// Over both rows.
        residual: Option<Expr>,
        /// For the choice between lookups and a scan.
        sizes: LookupSizes,
    },
    /// A subquery for each row: `bind` are (input column, register). With no `bind` the inner plan runs once.
    Apply { input: Box<Plan>, inner: Box<Plan>, kind: ApplyKind, bind: Vec<(usize, u32)> },
    /// The rows of one of two plans.
    WayOut(Box<WayOut>),
    /// Rows that are near a vector.
    VectorSearch(Box<VectorSearch>),
    /// UNION ALL.
    Append(Vec<Plan>),
    /// INTERSECT, EXCEPT.
    SetOp { left: Box<Plan>, right: Box<Plan>, kind: SetOpKind },
    /// WITH RECURSIVE: `start`, then `step` over the rows of the last iteration (`WorkScan` with the same id).
    Recursive { id: u32, start: Box<Plan>, step: Box<Plan>, union_all: bool },
    /// Rows of the last iteration, or the candidates of the `VectorSearch` around this node.
    WorkScan(u32),
    /// Rows of an entry of `Query::ctes`, or of the `With` around this node.
    CteScan(usize),
    /// Common table expressions that depend on an outer row or iteration, with the index that `CteScan` uses. They are
    /// computed each time this node starts.
    With { ctes: Vec<(usize, Arc<Cte>)>, input: Box<Plan> },
    /// Row locks (FOR UPDATE …): locks rows by the primary keys in these columns, and reads the rows again.
    LockRows { input: Box<Plan>, targets: Vec<LockTarget> },
    /// INSERT: input columns are `columns` (positions in the table); others get defaults. Output: `returning` over the
    /// row written.
    Insert {
        /// Into.
        table: Arc<TableDescriptor>,
        /// Rows.
        input: Box<Plan>,
        /// Complete rows are built by these expressions over the input row: one per table column (defaults, generated
        /// columns, casts included).
        row: Vec<Expr>,
        /// ON CONFLICT.
        on_conflict: Option<OnConflict>,
        /// CHECK conditions over the table's row with the constraint's name.
        checks: Vec<(String, Expr)>,
        /// RETURNING over the table's row. With ON CONFLICT DO UPDATE the old row follows, or NULLs.
        returning: Vec<Expr>,
    },
    /// UPDATE: input is the table's row (all columns), then columns of FROM.
    Update {
        /// The table.
        table: Arc<TableDescriptor>,
        /// Rows.
        input: Box<Plan>,
        /// (position in `table.columns`, value over the input row).
        set: Vec<(usize, Expr)>,
        /// As in Insert.
        checks: Vec<(String, Expr)>,
        /// RETURNING over (the new row, then columns of FROM).
        returning: Vec<Expr>,
    },
    /// MERGE: input is the table's row, then the columns of the source. The table's columns are NULL if the source's
    /// row has no match.
    Merge {
        /// Into.
        table: Arc<TableDescriptor>,
        /// Rows.
        input: Box<Plan>,
        /// Steps. The first one that applies to a row is executed.
        steps: Vec<MergeStep>,
        /// As in Insert.
        checks: Vec<(String, Expr)>,
        /// Over the input row, then the new row or NULLs, then the new or the deleted row, then the name of the action.
        returning: Vec<Expr>,
    },
    /// DELETE: input is the table's row, then columns of USING.
    Delete {
        /// From.
        table: Arc<TableDescriptor>,
        /// Rows.
        input: Box<Plan>,
        /// RETURNING over the input row.
        returning: Vec<Expr>,
    },
    /// Runs `write` (an Insert, Update, Merge or Delete) row by row, with the triggers of its table. The table may be a
    /// view with INSTEAD OF triggers. Generated columns are computed after BEFORE triggers, not by `write`.
    ByRow { write: Box<Plan>, plans: Vec<RowPlan> },
}

/// A plan that [`PlanKind::ByRow`] runs for a row that it writes. It returns one row.
#[derive(Clone, Debug)]
pub struct RowPlan {
    /// When it runs, and what it returns.
    pub step: RowStep,
    /// (position, register) for the columns that it reads: those of the new row, then of the row that ON CONFLICT
    /// has found.
    pub bind: Vec<(usize, u32)>,
    /// The plan.
    pub plan: Plan,
}

/// What a [`RowPlan`] is for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RowStep {
    /// Fails if policies refuse an inserted row.
    InsertPolicy,
    /// Fails if policies refuse an updated row.
    UpdatePolicy,
    /// Fails if policies refuse to update the row that ON CONFLICT has found.
    ConflictPolicy,
    /// Fails if a view hides that row. Each view has its own plan.
    ConflictView,
    /// Returns the WHERE of ON CONFLICT DO UPDATE.
    ConflictFilter,
    /// Returns the values of its SET.
    ConflictSet,
    /// Returns the name of a view whose CHECK OPTION the written row violates, or NULL.
    CheckOption,
}

/// WHEN [NOT] MATCHED of MERGE.
#[derive(Clone, Debug)]
pub struct MergeStep {
    /// Over the input row. It also tests which sides of the join have a row.
    pub when: Option<Expr>,
    /// What is done.
    pub action: MergeAction,
}

/// What MERGE does with a row.
#[derive(Clone, Debug)]
pub enum MergeAction {
    /// Nothing.
    Nothing,
    /// Deletes the table's row.
    Delete,
    /// Updates the table's row: (position in `table.columns`, value over the input row).
    Update(Vec<(usize, Expr)>),
    /// Inserts a complete row: one expression over the input row per table column.
    Insert(Vec<Expr>),
}

impl MergeStep {
    /// The operations of these steps, in the order in which their BEFORE STATEMENT triggers fire.
    pub fn events(steps: &[MergeStep]) -> Vec<TriggerEvent> {
        let event = |step: &MergeStep| match step.action {
            MergeAction::Nothing => None,
            MergeAction::Delete => Some(TriggerEvent::Delete),
            MergeAction::Update(_) => Some(TriggerEvent::Update),
            MergeAction::Insert(_) => Some(TriggerEvent::Insert),
        };
        let all = [TriggerEvent::Insert, TriggerEvent::Update, TriggerEvent::Delete];
        all.into_iter().filter(|own| steps.iter().any(|step| event(step) == Some(*own))).collect()
    }

    /// All its expressions.
    pub fn exprs(&self) -> Vec<&Expr> {
        let mut out: Vec<&Expr> = self.when.iter().collect();
        match &self.action {
            MergeAction::Nothing | MergeAction::Delete => {}
            MergeAction::Update(set) => out.extend(set.iter().map(|(_, value)| value)),
            MergeAction::Insert(row) => out.extend(row),
        }
        out
    }

    /// The same, mutable.
    pub fn exprs_mut(&mut self) -> Vec<&mut Expr> {
        let mut out: Vec<&mut Expr> = self.when.iter_mut().collect();
        match &mut self.action {
            MergeAction::Nothing | MergeAction::Delete => {}
            MergeAction::Update(set) => out.extend(set.iter_mut().map(|(_, value)| value)),
            MergeAction::Insert(row) => out.extend(row),
        }
        out
    }
}

/// A base table whose rows are locked by LockRows.
#[derive(Clone, Debug)]
pub struct LockTarget {
    /// The table.
    pub table: Arc<TableDescriptor>,
    /// Columns of the input with its primary key.
    pub key: Vec<usize>,
    /// How.
    pub lock: RowLock,
    /// If held.
    pub wait: LockWaitPolicy,
}

/// Statements other than queries are described in `statement`.
pub type Params = Vec<Datum>;
