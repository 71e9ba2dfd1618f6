//! From the binder's tree to a physical plan.
//!
//! ```text
//!   Rel ── inline (CTEs read once) ── pull_up (views) ── rewrite (filters down, subqueries to joins) ── join_order
//!                                                                                                          │
//!   plan::Query ◄── lower: columns pruned, ids to positions, outer columns to registers ◄──────────────────┘
//!                     ├─ lower_order: the order and the number of rows that a node is asked for
//!                     └─ access: which index of a table; key_ranges: which parts of it; alternatives, searches: several
//! ```
//! Before `rewrite`, `subquery_conditions` keeps subqueries from running for rows that do not need them. Each rule asks
//! [`crate::effects`] before it moves or drops a call.
//!
//! No rule changes the result. Trees that no rule applies to are executed as the binder made them. `cardinality`
//! estimates rows from statistics, and `cost` and `join_cost` have the costs. A wrong estimate makes a query slower,
//! not wrong. Whatever a rule decides by estimates goes through `decisions`, so that a plan can be pinned.

mod access;
mod aggregates_by_row;
mod alternatives;
mod band_joins;
mod calls;
mod cardinality;
mod carried;
mod catalog_estimates;
mod colocation;
mod cost;
mod custom;
mod decisions;
mod derived_subqueries;
mod distances;
mod distribution;
mod early_subqueries;
mod equalities;
mod estimate;
mod failures;
mod first_of_each;
mod gathered;
mod group_extremes;
mod hashed_exists;
mod implication;
mod inline;
mod inverted;
mod join_cost;
mod join_graph;
mod join_method;
mod join_order;
mod join_size;
mod joint_selectivity;
mod key_ranges;
mod lateral;
mod lower;
mod lower_dml;
mod lower_group;
mod lower_join;
mod lower_order;
mod lower_window;
mod nearest;
mod negation;
mod occurrences;
mod or_conditions;
mod outer_joins;
mod padding;
mod partition_choice;
mod paths;
mod postpone;
mod prefix;
mod pruning;
mod pull_up;
mod query_vectors;
mod rescan;
mod rewrite;
mod row_ids;
mod sampling;
mod sargs;
mod scan_choice;
mod searches;
mod sibling_aggregates;
mod special_indexes;
mod statistics_objects;
mod subquery;
mod subquery_bounds;
mod subquery_conditions;
mod subquery_guards;
mod tree_scan;
mod vector_search;
mod way_out;

use std::cell::RefCell;
use std::sync::Arc;

use base::map::{HashMap, HashSet};
use catalog::CatalogView;
use datum::{PlannerSettings, Result, Type};
use sql_eval::expr::Session;
use sql_eval::{EvalContext, Expr};
use sql_parser::stack::with_stack;

pub use self::catalog_estimates::schema_values;
pub(crate) use self::decisions::Log;
pub use self::failures::can_fail;
pub use self::implication::implies;
pub use self::occurrences::Occurrences;
pub use self::partition_choice::Choice;
pub(crate) use self::partition_choice::Outline;
pub(crate) use self::sargs::as_key;
use crate::logical::{BindStored, BoundQuery, ColId, ColMeta, Rel, SpecialIndex};
use crate::plan::{Cte, Pinning, Query, Relation, plan_id};

/// State that all rules share.
pub(crate) struct Planner<'a> {
    pub(crate) catalog: &'a dyn CatalogView,
    /// For the present time and the time zone in estimates.
    session: &'a dyn Session,
    settings: PlannerSettings,
    costs: cost::Costs,
    decisions: decisions::Decisions,
    bind_stored: BindStored,
    pub(crate) cols: Vec<ColMeta>,
    pub(crate) special_indexes: Vec<SpecialIndex>,
    /// How often each column is read anywhere in the statement.
    pub(crate) uses: HashMap<ColId, u32>,
    /// Columns of a projection's input that conditions read after they were moved below the projection. The projection
    /// reads them too, but `uses` counts only one of the two.
    pub(crate) read_through: HashSet<ColId>,
    /// The columns and the estimate of each common table expression.
    cte_estimates: Vec<(Vec<ColId>, cardinality::Estimate)>,
    /// Results of [`Planner::sampled_selectivity`].
    sampled: RefCell<Vec<(Expr, Option<f64>)>>,
    /// Results of [`Planner::counted`] for tables with partitions or children.
    counted_in_members: RefCell<HashMap<(catalog::DescriptorId, catalog::ColumnId), Option<(f64, f64)>>>,
    occurrences: RefCell<occurrences::Occurrences>,
    objects: statistics_objects::StatisticsObjects,
    /// The statement writes or locks.
    writes: bool,
    /// See [`Planner::new_cte`].
    pub(crate) next_cte: usize,
    /// The statement has had a [`Rel::Barrier`], so filters may hide rows.
    pub(crate) has_barriers: bool,
    /// The tables that the statement reads with SKIP LOCKED.
    queues: HashSet<catalog::DescriptorId>,
    /// The statement has a join, groups or a window, which the shards of a table might compute.
    combines_rows: bool,
    /// The statement has a locking clause.
    locks_rows: bool,
    /// The statement reads a table that has a vector index.
    reads_vector_table: bool,
    /// It reads a table that has an index of cubes.
    reads_cube_table: bool,
    /// The columns of the partitions and children that scans may read.
    members: tree_scan::Members,
    /// The descendants that it may reach.
    partitions: Choice,
    /// The statement calls a function with an effect, or has `acting_ctes`.
    has_effects: bool,
    /// The WITH queries that run on demand, and lock rows or call a function with an effect.
    acting_ctes: HashSet<usize>,
}

impl Planner<'_> {
    /// A new column like another one.
    pub(crate) fn copy_col(&mut self, id: ColId) -> ColId {
        let meta = self.cols[id as usize].clone();
        self.cols.push(meta);
        (self.cols.len() - 1) as ColId
    }

    /// A new column of this type.
    pub(crate) fn new_col(&mut self, name: &str, ty: Type) -> ColId {
        self.cols.push(ColMeta { name: name.to_owned(), ty: ty.into(), origin: None, fields: None });
        (self.cols.len() - 1) as ColId
    }

    /// A new number for a common table expression.
    pub(crate) fn new_cte(&mut self) -> usize {
        self.next_cte += 1;
        self.next_cte - 1
    }

    /// A column as an expression.
    pub(crate) fn col(&self, id: ColId) -> Expr {
        Expr::Column(id, self.cols[id as usize].ty.ty)
    }

    /// The use of a table whose scan has these columns.
    fn relation(&self, table: catalog::DescriptorId, cols: &[ColId]) -> Relation {
        let occurrence =
            cols.first().map_or(0, |first| self.occurrences.borrow_mut().before(&self.cols, *first));
        Relation { table, occurrence }
    }

    fn count_reads(&mut self, expr: &Expr) {
        expr.walk(&mut |e| {
            if let Expr::Column(id, _) = e {
                *self.uses.entry(*id).or_default() += 1;
            }
        });
    }

    fn count_uses(&mut self, rel: &Rel) {
        if let Rel::Scan { table, skips_locked: true, .. } = rel {
            self.queues.insert(table.id);
        }
        if let Rel::Scan { table, cols, .. } = rel {
            self.add_statistics_objects(table, cols);
            self.reads_vector_table |= vector_search::has_vector_index(table);
            self.reads_cube_table |= nearest::has_cube_index(table);
        }
        self.has_barriers |= matches!(rel, Rel::Barrier { .. });
        self.locks_rows |= matches!(rel, Rel::LockRows { .. });
        with_stack(|| {
            for expr in rel.exprs() {
                self.count_reads(expr);
            }
            for input in rel.inputs() {
                self.count_uses(input);
            }
        });
    }
}

/// Plans what was bound. Constants are folded with functions of `session`.
///
/// # Errors
/// XX000 for a column that is read and made nowhere: a bug of the binder.
pub fn plan(query: BoundQuery, catalog: &dyn CatalogView, session: &dyn Session) -> Result<Query> {
    plan_with(query, Pruning::ByConstants, catalog, session)
}

/// The same, but the result may be an [outline](Query::is_outline).
///
/// # Errors
/// As [`plan`].
pub fn plan_or_outline(query: BoundQuery, catalog: &dyn CatalogView, session: &dyn Session) -> Result<Query> {
    let is_partitioned = |id| catalog.table_by_id(id).is_some_and(|table| table.is_partitioned());
    match query.depends.iter().any(|(id, _)| is_partitioned(*id)) {
        true => plan_with(query.clone(), Pruning::Later(Box::new(query)), catalog, session),
        false => plan(query, catalog, session),
    }
}

/// How the partitions of a plan are chosen.
#[derive(Clone)]
enum Pruning<'a> {
    ByConstants,
    /// For each execution, if its values can tell more. It has a copy of the query.
    Later(Box<BoundQuery>),
    To(&'a Choice),
}

fn plan_with(
    query: BoundQuery,
    pruning: Pruning<'_>,
    catalog: &dyn CatalogView,
    session: &dyn Session,
) -> Result<Query> {
    let template = custom::template(&query);
    Ok(plan_once(query, pruning, catalog, session)?.with_template(template))
}

/// The pinned plan if the rules can make it, and otherwise the cheapest one.
fn plan_once(
    query: BoundQuery,
    pruning: Pruning<'_>,
    catalog: &dyn CatalogView,
    session: &dyn Session,
) -> Result<Query> {
    let Some(pin) = query.pin.clone() else { return apply_rules(query, pruning, catalog, session) };
    let mut planned = match apply_rules(query.clone(), pruning.clone(), catalog, session) {
        // It never runs, and the plans for its partitions follow the pin.
        Ok(outline) if outline.is_outline() => return Ok(outline),
        Ok(planned) if planned.id == pin.plan_id => planned,
        _ => apply_rules(BoundQuery { pin: None, ..query }, pruning, catalog, session)?,
    };
    planned.pinning = Some(Pinning { is_followed: planned.id == pin.plan_id, pin });
    Ok(planned)
}

fn apply_rules(
    query: BoundQuery,
    pruning: Pruning<'_>,
    catalog: &dyn CatalogView,
    session: &dyn Session,
) -> Result<Query> {
    let BoundQuery {
        cols,
        mut ctes,
        rel: mut root,
        params,
        depends,
        special_indexes,
        writes,
        bind_stored,
        pin,
    } = query;
    let settings = session.planner_settings();
    let settings = pin.as_ref().map_or(settings, |pin| pin.settings(settings));
    let mut planner = Planner {
        catalog,
        session,
        settings,
        costs: cost::Costs::of(&settings),
        decisions: decisions::Decisions::new(pin),
        bind_stored,
        cols,
        special_indexes,
        uses: HashMap::default(),
        read_through: HashSet::default(),
        cte_estimates: Vec::new(),
        sampled: RefCell::default(),
        counted_in_members: RefCell::default(),
        occurrences: RefCell::default(),
        objects: statistics_objects::StatisticsObjects::default(),
        writes,
        next_cte: 0,
        has_barriers: false,
        queues: HashSet::default(),
        combines_rows: false,
        locks_rows: false,
        reads_vector_table: false,
        reads_cube_table: false,
        members: HashMap::default(),
        partitions: Choice::default(),
        has_effects: false,
        acting_ctes: HashSet::default(),
    };
    let eval = EvalContext::of(session);
    root.map_exprs(&mut |e| e.fold(&eval));
    for cte in &mut ctes {
        cte.rel.map_exprs(&mut |e| e.fold(&eval));
    }
    inline::ctes(&mut planner, &mut root, &mut ctes)?;
    for rel in ctes.iter_mut().map(|cte| &mut cte.rel).chain([&mut root]) {
        negation::in_conditions(rel);
        outer_joins::narrow(rel);
        padding::trim_keys(&mut planner, rel);
        pull_up::projections(&planner, rel);
    }
    planner.count_uses(&root);
    for id in root.cols() {
        *planner.uses.entry(id).or_default() += 1;
    }
    for cte in &ctes {
        planner.count_uses(&cte.rel);
    }
    let cte_cols: Vec<Vec<ColId>> = ctes.iter().map(|cte| cte.rel.cols()).collect();
    let outputs = root.cols();
    planner.note_effects(&ctes, &root);
    for rel in ctes.iter_mut().map(|cte| &mut cte.rel).chain([&mut root]) {
        subquery_conditions::add(&mut planner, rel);
    }
    for (cte, cols) in ctes.iter_mut().zip(&cte_cols) {
        cte.rel = rewrite::rewrite(&mut planner, cte.rel.take());
        let estimate = planner.estimate(&cte.rel, cols);
        planner.cte_estimates.push((cols.clone(), estimate));
    }

    let root = rewrite::rewrite(&mut planner, root);
    let combines = |rel: &Rel| match rel {
        Rel::Aggregate { group, .. } => !group.is_empty(),
        _ => matches!(rel, Rel::Join { .. } | Rel::Distinct { .. } | Rel::Window { .. }),
    };
    planner.combines_rows = ctes.iter().map(|cte| &cte.rel).chain([&root]).any(|rel| rel.any(&combines));
    let mut outline = None;
    if depends
        .iter()
        .any(|(id, _)| catalog.table_by_id(*id).is_some_and(|table| !table.inheritance.children.is_empty()))
    {
        let rels: Vec<&Rel> = ctes.iter().map(|cte| &cte.rel).chain([&root]).collect();
        outline = planner.choose_partitions(&rels, pruning).map(Arc::new);
    }
    let mut lowering = lower::Lowering::new(&mut planner);
    let mut lowered = Vec::with_capacity(ctes.len());
    for (cte, cols) in ctes.into_iter().zip(cte_cols) {
        // Readers expect the columns in the order in which they were bound.
        let plan = lowering.exactly(&cte.rel, &cols)?;
        let has_effect = lowering.planner.acting_ctes.contains(&lowered.len());
        lowered.push(Arc::new(Cte { name: cte.name, plan, writes: cte.writes, has_effect }));
    }
    let root = lowering.exactly(&root, &outputs)?;
    let mut query = Query {
        root,
        registers: lowering.registers(),
        params,
        ctes: lowered,
        depends_on: depends,
        writes,
        template: None,
        partitions: std::mem::take(&mut planner.partitions),
        outline,
        pinning: None,
        id: 0,
        settings,
        decisions: planner.decisions.take_log(),
    };
    query.id = plan_id(&query);
    if planner.has_effects {
        query.set_paces(&planner.acting_ctes);
    } else if planner.combines_rows && !writes && settings.hashjoin && settings.seqscan {
        query.set_demands();
    }
    Ok(query)
}

/// Most nodes of an expression after its columns are replaced by the expressions that define them. An expression that
/// reads a column twice gets two copies, so nested replacements can grow exponentially.
const REPLACED_NODES_MAX: usize = 1000;

fn nodes(expr: &Expr) -> usize {
    let mut count = 0;
    expr.walk(&mut |_| count += 1);
    count
}

/// Whether an expression stays small enough when its columns are replaced by expressions of these sizes.
fn stays_small(expr: &Expr, sizes: &HashMap<ColId, usize>) -> bool {
    let mut replaced = 0usize;
    expr.walk(&mut |e| {
        replaced += match e {
            Expr::Column(id, _) => sizes.get(id).copied().unwrap_or(1),
            _ => 1,
        }
    });
    replaced <= REPLACED_NODES_MAX || replaced <= nodes(expr)
}

/// Adds a filter, if there are conditions.
pub(crate) fn filtered(input: Rel, conds: Vec<Expr>) -> Rel {
    if conds.is_empty() { input } else { Rel::Filter { input: Box::new(input), conds } }
}
