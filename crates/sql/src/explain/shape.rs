//! Turns a plan into the tree that EXPLAIN shows.

mod adaptive;

use std::cell::RefCell;
use std::collections::BTreeMap;

use catalog::{DescriptorId, IndexKeyKind, TableDescriptor};
use datum::Type;
use sql_eval::Expr;
use sql_eval::aggregate::AggregateCall;

use crate::deparse::{Names, direction, explained, quote_identifier};
use crate::plan::*;
use crate::stack::with_stack;

/// Longer labels are cut. One that names a column twice can double at each level of a query.
const LABEL_BYTES_MAX: usize = 8 << 10;

/// The relationship of the second plan of a way out, or of a vector search.
pub(super) const OTHERWISE: &str = "Otherwise";

/// A value of a node's property.
#[derive(Clone, Debug)]
pub(super) enum Value {
    /// Text.
    Text(String),
    /// Several, joined by commas in text.
    List(Vec<String>),
    /// A number.
    Number(f64),
}

/// A node as it is shown.
pub(super) struct ExplainNode<'p> {
    /// The plan whose rows the node returns, then the plans that are not shown, such as the one below a filter.
    pub plans: Vec<&'p Plan>,
    /// JSON's Node Type.
    pub kind: &'static str,
    /// The text format's first line.
    pub title: String,
    /// What the title says, for JSON.
    pub facts: Vec<(&'static str, String)>,
    /// Conditions, keys …
    pub properties: Vec<(&'static str, Value)>,
    /// Inputs and subqueries.
    pub children: Vec<Child<'p>>,
    /// Cost before the first row.
    pub startup_cost: f64,
    /// Estimated bytes of a row.
    pub width: u32,
    /// A separate node's condition was put here.
    pub filtered: bool,
}

impl<'p> ExplainNode<'p> {
    /// The plan whose estimates are shown.
    pub fn plan(&self) -> &'p Plan {
        self.plans[0]
    }
}

/// A node below another.
pub(super) struct Child<'p> {
    /// Outer, Inner, Member, InitPlan, SubPlan, or [`OTHERWISE`]
    pub relationship: &'static str,
    /// `SubPlan 1`, `CTE name`
    pub subplan: Option<String>,
    /// What.
    pub node: ExplainNode<'p>,
}

/// A whole query; common table expressions come first.
pub(super) fn query(query: &Query, verbose: bool) -> ExplainNode<'_> {
    let mut tables = BTreeMap::new();
    collect(&query.root, &mut tables);
    for cte in &query.ctes {
        collect(&cte.plan, &mut tables);
    }
    let ctes = query.ctes.iter().map(|cte| cte.name.as_str()).enumerate().collect();
    let mut shape = Shape { ctes, verbose, tables, subplans: RefCell::default(), searches: Vec::new() };
    let mut root = shape.node(&query.root);
    shape.initial(&query.ctes.iter().map(|cte| &**cte).collect::<Vec<_>>(), &mut root);
    root
}

/// Names of the tables of a plan, to qualify columns with.
fn collect(plan: &Plan, tables: &mut BTreeMap<DescriptorId, String>) {
    let mut pending = vec![plan];
    while let Some(plan) = pending.pop() {
        match &plan.kind {
            PlanKind::Scan(scan) | PlanKind::LookupJoin { right: scan, .. } => {
                tables.insert(scan.table.id, scan.table.name.clone());
            }
            PlanKind::VectorSearch(search) => {
                tables.insert(search.table.id, search.table.name.clone());
            }
            PlanKind::VirtualScan(table, _) => {
                tables.insert(table.id, table.name.clone());
            }
            _ => {}
        }
        pending.extend(plan.inputs());
    }
}

struct Shape<'p> {
    /// Names of common table expressions.
    ctes: BTreeMap<usize, &'p str>,
    verbose: bool,
    tables: BTreeMap<DescriptorId, String>,
    /// Names of subqueries by the address of their plans, in the order in which they are met.
    subplans: RefCell<BTreeMap<usize, String>>,
    /// The vector searches so far. The scans of their work tables are shown as those of their indexes.
    searches: Vec<&'p VectorSearch>,
}

fn width(plan: &Plan) -> u32 {
    plan.columns.iter().map(|column| u32::try_from(column.ty.ty.len()).unwrap_or(32)).sum()
}

fn text(condition: String) -> Value {
    Value::Text(condition)
}

impl<'p> Shape<'p> {
    /// Common table expressions come before whatever else a node has.
    fn initial(&mut self, ctes: &[&'p Cte], shown: &mut ExplainNode<'p>) {
        let child = |cte: &&'p Cte| Child {
            relationship: "InitPlan",
            subplan: Some(format!("CTE {}", quote_identifier(&cte.name))),
            node: self.node(&cte.plan),
        };
        let children: Vec<Child<'p>> = ctes.iter().map(child).collect();
        shown.children.splice(0..0, children);
    }

    fn qualified(&self, name: &str, origin: Option<(DescriptorId, u32)>) -> String {
        match origin.and_then(|(table, _)| self.tables.get(&table)) {
            Some(table) if self.tables.len() > 1 || self.verbose => {
                format!("{}.{}", quote_identifier(table), quote_identifier(name))
            }
            _ => quote_identifier(name),
        }
    }

    /// The name of a subquery: an InitPlan if it runs once.
    fn subplan(&self, inner: &Plan, once: bool) -> String {
        let mut names = self.subplans.borrow_mut();
        let kind = if once { "InitPlan" } else { "SubPlan" };
        let number = names.values().filter(|name| name.starts_with(kind)).count() + 1;
        names.entry(std::ptr::from_ref(inner) as usize).or_insert_with(|| format!("{kind} {number}")).clone()
    }

    /// The output columns of a plan as expressions over tables. Conditions above the plan are shown with them.
    fn labels(&self, plan: &Plan) -> Vec<String> {
        let mut labels = with_stack(|| self.labels_here(plan));
        for label in labels.iter_mut().filter(|label| label.len() > LABEL_BYTES_MAX) {
            label.truncate(label.floor_char_boundary(LABEL_BYTES_MAX));
            label.push('…');
        }
        labels
    }

    fn labels_here(&self, plan: &Plan) -> Vec<String> {
        match &plan.kind {
            PlanKind::Filter { input, .. }
            | PlanKind::Limit { input, .. }
            | PlanKind::Sort { input, .. }
            | PlanKind::Distinct { input }
            | PlanKind::DistinctOn { input, .. }
            | PlanKind::With { input, .. }
            | PlanKind::LockRows { input, .. } => self.labels(input),
            PlanKind::WayOut(plans) => self.labels(&plans.early),
            PlanKind::VectorSearch(search) => self.labels(&search.approximate),
            PlanKind::Project { input, exprs } => {
                let labels = self.labels(input);
                exprs.iter().map(|expr| self.over(expr, &labels)).collect()
            }
            PlanKind::Aggregate { input, group_by, aggregates, grouping, .. } => {
                let labels = self.labels(input);
                let keys = group_by.iter().map(|expr| self.over(expr, &labels));
                let calls = aggregates.iter().map(|call| self.aggregate(call, &labels));
                keys.chain(calls).chain(grouping.iter().map(|_| "GROUPING".to_owned())).collect()
            }
            PlanKind::HashJoin { right, kind: JoinKind::RightSemi | JoinKind::RightAnti, .. } => {
                self.labels(right)
            }
            PlanKind::NestedLoopJoin { left, right, kind, .. }
            | PlanKind::HashJoin { left, right, kind, .. } => {
                let mut labels = self.labels(left);
                if !matches!(kind, JoinKind::Semi | JoinKind::Anti | JoinKind::NullAwareAnti) {
                    labels.extend(self.labels(right));
                }
                labels
            }
            PlanKind::LookupJoin { left, right, kind, .. } => {
                let mut labels = self.labels(left);
                if !matches!(kind, JoinKind::Semi | JoinKind::Anti | JoinKind::NullAwareAnti) {
                    labels.extend(self.scanned(right));
                }
                labels
            }
            PlanKind::Apply { input, inner, kind, bind } => {
                let mut labels = self.labels(input);
                let name = self.subplan(inner, bind.is_empty());
                let kind: &ApplyKind = if let ApplyKind::Lazy { kind, .. } = kind { kind } else { kind };
                match kind {
                    ApplyKind::Lateral { .. } => labels.extend(self.labels(inner)),
                    ApplyKind::Exists => labels.push(format!("EXISTS({name})")),
                    ApplyKind::Array(_) => labels.push(format!("ARRAY({name})")),
                    ApplyKind::Scalar | ApplyKind::Any { .. } | ApplyKind::Lazy { .. } => {
                        labels.push(format!("({name})"))
                    }
                }
                labels
            }
            _ => plan.columns.iter().map(|column| self.qualified(&column.name, column.origin)).collect(),
        }
    }

    /// Columns that a scan gives.
    fn scanned(&self, scan: &Scan) -> Vec<String> {
        let columns = scan.output.iter().filter_map(|i| scan.table.columns.get(*i));
        columns.map(|c| self.qualified(&c.name, Some((scan.table.id, c.id)))).collect()
    }

    /// An expression over columns of these labels.
    fn over(&self, expr: &Expr, labels: &[String]) -> String {
        let column = |i: u32| labels.get(i as usize).cloned().unwrap_or_else(|| format!("#{i}"));
        explained(expr, Names { column: &column, object: &|_, _| None })
    }

    /// An expression over the rows of some plans, side by side.
    fn show(&self, expr: &Expr, inputs: &[&Plan]) -> String {
        let labels: Vec<String> = inputs.iter().flat_map(|input| self.labels(input)).collect();
        self.over(expr, &labels)
    }

    /// An expression over a table's columns.
    fn over_table(&self, expr: &Expr, table: &TableDescriptor) -> String {
        let column = |i: u32| {
            let found = table.columns.get(i as usize);
            found.map_or_else(
                || format!("#{i}"),
                |column| self.qualified(&column.name, Some((table.id, column.id))),
            )
        };
        explained(expr, Names { column: &column, object: &|_, _| None })
    }

    fn list(&self, exprs: &[Expr], input: &Plan) -> Vec<String> {
        let labels = self.labels(input);
        exprs.iter().map(|expr| self.over(expr, &labels)).collect()
    }

    fn sort_keys(&self, keys: &[SortKey], input: &Plan) -> Vec<String> {
        let labels = self.labels(input);
        keys.iter()
            .map(|key| {
                let direction = direction(key.desc, key.nulls_first);
                let shown = self.over(&key.expr, &labels);
                // Expressions other than plain columns are in parentheses, as in PostgreSQL.
                let plain = !shown.contains('(') || shown.starts_with('(');
                if plain { shown + direction } else { format!("({shown}){direction}") }
            })
            .collect()
    }

    fn shown(&self, plan: &'p Plan, kind: &'static str) -> ExplainNode<'p> {
        ExplainNode {
            plans: vec![plan],
            kind,
            title: kind.to_owned(),
            facts: Vec::new(),
            properties: Vec::new(),
            children: Vec::new(),
            startup_cost: 0.0,
            width: width(plan),
            filtered: false,
        }
    }

    /// A node with one input.
    fn unary(&mut self, plan: &'p Plan, kind: &'static str, input: &'p Plan) -> ExplainNode<'p> {
        let mut shown = self.shown(plan, kind);
        let node = self.node(input);
        shown.startup_cost = node.startup_cost;
        shown.children.push(Child { relationship: "Outer", subplan: None, node });
        shown
    }

    fn node(&mut self, plan: &'p Plan) -> ExplainNode<'p> {
        let mut shown = with_stack(|| self.node_here(plan));
        if self.verbose
            && !plan.columns.is_empty()
            && !shown.properties.iter().any(|(name, _)| *name == "Output")
        {
            let output = self.labels(plan);
            shown.properties.insert(0, ("Output", Value::List(output)));
        }
        shown
    }

    fn node_here(&mut self, plan: &'p Plan) -> ExplainNode<'p> {
        match &plan.kind {
            PlanKind::Values(rows) => self.values(plan, rows),
            PlanKind::Scan(scan) => self.scan(plan, scan),
            PlanKind::VirtualScan(table, _) => {
                let mut shown = self.shown(plan, "Function Scan");
                shown.title = format!("Virtual Scan on {}", quote_identifier(&table.name));
                shown.facts.push(("Relation Name", table.name.clone()));
                shown
            }
            PlanKind::FunctionScan { calls, .. } => self.function_scan(plan, calls),
            PlanKind::Filter { input, condition } => self.filter(plan, input, condition),
            PlanKind::Project { input, exprs } => self.project(plan, input, exprs),
            PlanKind::ProjectSet { input, .. } => self.unary(plan, "ProjectSet", input),
            PlanKind::Limit { input, .. } => self.unary(plan, "Limit", input),
            PlanKind::Sort { input, keys, presorted, limit } => {
                self.sort(plan, input, keys, *presorted, limit.as_ref())
            }
            PlanKind::Distinct { input } => {
                let mut shown = self.unary(plan, "Aggregate", input);
                shown.title = "HashAggregate".to_owned();
                shown.facts.push(("Strategy", "Hashed".to_owned()));
                shown.startup_cost = input.cost;
                shown.properties.push(("Group Key", Value::List(self.labels(input))));
                shown
            }
            PlanKind::DistinctOn { input, on } => {
                let mut shown = self.unary(plan, "Unique", input);
                if self.verbose {
                    shown.properties.push(("Distinct Key", Value::List(self.list(on, input))));
                }
                shown
            }
            PlanKind::Aggregate { input, group_by, grouping_sets, aggregates, presorted, .. } => {
                self.aggregation(plan, input, group_by, grouping_sets, aggregates, presorted)
            }
            PlanKind::Window { input, partition_by, order_by, flow, .. } => {
                self.window(plan, input, partition_by, order_by, flow)
            }
            PlanKind::WayOut(plans) => self.way_out(plan, plans),
            PlanKind::VectorSearch(search) => self.vector_search(plan, search),
            PlanKind::NestedLoopJoin { left, right, kind, on } => {
                let mut shown = self.join(plan, "Nested Loop", *kind, left, right);
                if let Some(on) = on {
                    let condition = self.show(on, &[left, right]);
                    shown.properties.push(("Join Filter", text(condition)));
                }
                shown
            }
            PlanKind::HashJoin { left, right, kind, left_keys, right_keys, residual } => {
                self.hash_join(plan, left, right, *kind, (left_keys, right_keys), residual.as_ref())
            }
            PlanKind::LookupJoin { left, right, kind, keys, residual, .. } => {
                self.lookup(plan, left, right, *kind, keys, residual.as_ref())
            }
            PlanKind::Apply { input, inner, kind, bind } => self.apply(plan, input, inner, kind, bind),
            PlanKind::Append(plans) => {
                let mut shown = self.shown(plan, "Append");
                for input in plans {
                    let node = self.node(input);
                    shown.children.push(Child { relationship: "Member", subplan: None, node });
                }
                shown
            }
            PlanKind::SetOp { left, right, kind } => self.set_op(plan, left, right, *kind),
            PlanKind::Recursive { start, step, .. } => {
                let mut shown = self.unary(plan, "Recursive Union", start);
                let node = self.node(step);
                shown.children.push(Child { relationship: "Inner", subplan: None, node });
                shown
            }
            PlanKind::WorkScan(id) => match self.searches.iter().rfind(|search| search.work_table == *id) {
                Some(search) => self.candidates(plan, search),
                None => self.shown(plan, "WorkTable Scan"),
            },
            PlanKind::CteScan(at) => {
                let mut shown = self.shown(plan, "CTE Scan");
                let name = self.ctes.get(at).copied().unwrap_or("?");
                shown.title = format!("CTE Scan on {}", quote_identifier(name));
                shown.facts.push(("CTE Name", name.to_owned()));
                shown
            }
            PlanKind::With { ctes, input } => {
                self.ctes.extend(ctes.iter().map(|(at, cte)| (*at, cte.name.as_str())));
                let mut shown = self.node(input);
                self.initial(&ctes.iter().map(|(_, cte)| &**cte).collect::<Vec<_>>(), &mut shown);
                shown
            }
            PlanKind::LockRows { input, .. } => self.unary(plan, "LockRows", input),
            PlanKind::Insert { table, input, on_conflict, .. } => {
                self.insert(plan, table, input, on_conflict.as_ref())
            }
            PlanKind::ByRow { write, .. } => ExplainNode { plans: vec![plan], ..self.node(write) },
            PlanKind::Update { table, input, .. } => self.modify(plan, "Update", table, input),
            PlanKind::Merge { table, input, .. } => self.modify(plan, "Merge", table, input),
            PlanKind::Delete { table, input, .. } => self.modify(plan, "Delete", table, input),
        }
    }

    fn values(&self, plan: &'p Plan, rows: &[Vec<Expr>]) -> ExplainNode<'p> {
        if rows.len() <= 1 {
            return self.shown(plan, "Result");
        }
        let mut shown = self.shown(plan, "Values Scan");
        shown.title = "Values Scan on \"*VALUES*\"".to_owned();
        shown.facts.push(("Alias", "*VALUES*".to_owned()));
        shown
    }

    fn function_scan(
        &self,
        plan: &'p Plan,
        calls: &[(&'static str, Vec<Expr>, Vec<Type>)],
    ) -> ExplainNode<'p> {
        let mut shown = self.shown(plan, "Function Scan");
        let names: Vec<&str> =
            calls.iter().map(|(name, args, _)| sql_eval::routine::shown(name, args).0).collect();
        shown.title = format!("Function Scan on {}", names.join(", "));
        shown.facts.push(("Function Name", names.join(", ")));
        if self.verbose {
            let calls = calls.iter().map(|(name, args, _)| {
                let (name, args) = sql_eval::routine::shown(name, args);
                format!(
                    "{name}({})",
                    args.iter().map(|arg| self.over(arg, &[])).collect::<Vec<_>>().join(", ")
                )
            });
            let calls: Vec<String> = calls.collect();
            shown.properties.push(("Function Call", text(calls.join(", "))));
        }
        shown
    }

    fn filter(&mut self, plan: &'p Plan, input: &'p Plan, condition: &Expr) -> ExplainNode<'p> {
        let condition = self.show(condition, &[input]);
        let mut shown = self.node(input);
        shown.properties.push(("Filter", text(condition)));
        shown.plans.insert(0, plan);
        shown.filtered = true;
        shown
    }

    fn project(&mut self, plan: &'p Plan, input: &'p Plan, exprs: &[Expr]) -> ExplainNode<'p> {
        // It is not shown: the node below shows its output.
        let output = if self.verbose { self.list(exprs, input) } else { Vec::new() };
        let mut shown = self.node(input);
        shown.width = width(plan);
        if self.verbose && !output.is_empty() {
            shown.properties.retain(|(name, _)| *name != "Output");
            shown.properties.insert(0, ("Output", Value::List(output)));
        }
        shown
    }

    fn sort(
        &mut self,
        plan: &'p Plan,
        input: &'p Plan,
        keys: &[SortKey],
        presorted: usize,
        limit: Option<&Expr>,
    ) -> ExplainNode<'p> {
        let mut shown = self.unary(plan, if presorted > 0 { "Incremental Sort" } else { "Sort" }, input);
        shown.startup_cost = input.cost;
        shown.properties.push(("Sort Key", Value::List(self.sort_keys(keys, input))));
        if presorted > 0 {
            shown.properties.push(("Presorted Key", Value::List(self.sort_keys(&keys[..presorted], input))));
        } else if limit.is_some() {
            shown.properties.push(("Sort Method", text("top-N heapsort".to_owned())));
        }
        shown
    }

    fn aggregation(
        &mut self,
        plan: &'p Plan,
        input: &'p Plan,
        group_by: &[Expr],
        grouping_sets: &[Vec<usize>],
        aggregates: &[AggregateCall],
        presorted: &[SortKey],
    ) -> ExplainNode<'p> {
        let mut shown = self.unary(plan, "Aggregate", input);
        shown.startup_cost = input.cost;
        let keys = self.list(group_by, input);
        let hashed = !group_by.is_empty();
        let (strategy, title) = match (hashed, presorted.is_empty()) {
            (false, _) => ("Plain", "Aggregate"),
            (true, true) => ("Hashed", "HashAggregate"),
            (true, false) => ("Sorted", "GroupAggregate"),
        };
        shown.facts.push(("Strategy", strategy.to_owned()));
        shown.facts.push(("Partial Mode", "Simple".to_owned()));
        shown.title = title.to_owned();
        if grouping_sets.len() > 1 {
            for set in grouping_sets {
                let keys: Vec<String> = set.iter().filter_map(|i| keys.get(*i).cloned()).collect();
                let keys = if keys.is_empty() { vec!["()".to_owned()] } else { keys };
                shown.properties.push(("Group Key", Value::List(keys)));
            }
        } else if hashed {
            shown.properties.push(("Group Key", Value::List(keys.clone())));
        }
        if self.verbose {
            let labels = self.labels(input);
            let calls = aggregates.iter().map(|call| self.aggregate(call, &labels));
            let output = keys.into_iter().chain(calls).collect();
            shown.properties.insert(0, ("Output", Value::List(output)));
        }
        shown
    }

    fn window(
        &mut self,
        plan: &'p Plan,
        input: &'p Plan,
        partition_by: &[Expr],
        order_by: &[SortKey],
        flow: &WindowFlow,
    ) -> ExplainNode<'p> {
        let mut shown = self.unary(plan, "WindowAgg", input);
        if !partition_by.is_empty() {
            shown.properties.push(("Partition Key", Value::List(self.list(partition_by, input))));
        }
        if !order_by.is_empty() {
            let name = if flow.is_presorted { "Presorted Key" } else { "Sort Key" };
            shown.properties.push((name, Value::List(self.sort_keys(order_by, input))));
        }
        if let Some(condition) = &flow.run_condition {
            shown.properties.push(("Run Condition", text(self.show(condition, &[plan]))));
        }
        shown
    }

    fn hash_join(
        &mut self,
        plan: &'p Plan,
        left: &'p Plan,
        right: &'p Plan,
        kind: JoinKind,
        (left_keys, right_keys): (&[Expr], &[Expr]),
        residual: Option<&Expr>,
    ) -> ExplainNode<'p> {
        let mut shown = self.join(plan, "Hash Join", kind, left, right);
        shown.startup_cost = right.cost;
        let pairs = left_keys
            .iter()
            .zip(right_keys)
            .map(|(l, r)| format!("({} = {})", self.show(l, &[left]), self.show(r, &[right])));
        shown.properties.push(("Hash Cond", text(and(pairs.collect()))));
        if let Some(residual) = residual {
            let condition = self.show(residual, &[left, right]);
            shown.properties.push(("Join Filter", text(condition)));
        }
        shown
    }

    fn set_op(
        &mut self,
        plan: &'p Plan,
        left: &'p Plan,
        right: &'p Plan,
        kind: SetOpKind,
    ) -> ExplainNode<'p> {
        let mut shown = self.unary(plan, "SetOp", left);
        let command = match kind {
            SetOpKind::Intersect => "Intersect",
            SetOpKind::IntersectAll => "Intersect All",
            SetOpKind::Except => "Except",
            SetOpKind::ExceptAll => "Except All",
        };
        shown.title = format!("HashSetOp {command}");
        shown.facts.extend([("Strategy", "Hashed".to_owned()), ("Command", command.to_owned())]);
        let node = self.node(right);
        shown.children.push(Child { relationship: "Inner", subplan: None, node });
        shown
    }

    fn insert(
        &mut self,
        plan: &'p Plan,
        table: &TableDescriptor,
        input: &'p Plan,
        on_conflict: Option<&OnConflict>,
    ) -> ExplainNode<'p> {
        let mut shown = self.modify(plan, "Insert", table, input);
        match on_conflict {
            None => {}
            Some(OnConflict::Nothing(index)) => {
                shown.properties.push(("Conflict Resolution", text("NOTHING".to_owned())));
                if let Some(index) = index.and_then(|id| table.index(id)) {
                    let name = quote_identifier(&index.name);
                    shown.properties.push(("Conflict Arbiter Indexes", Value::List(vec![name])));
                }
            }
            Some(OnConflict::Update { index, filter, .. }) => {
                shown.properties.push(("Conflict Resolution", text("UPDATE".to_owned())));
                if let Some(index) = table.index(*index) {
                    let name = quote_identifier(&index.name);
                    shown.properties.push(("Conflict Arbiter Indexes", Value::List(vec![name])));
                }
                if let Some(filter) = filter {
                    let excluded = |i: u32| {
                        let i = i as usize;
                        let columns = &table.columns;
                        match columns.get(i) {
                            Some(column) => format!(
                                "{}.{}",
                                quote_identifier(&table.name),
                                quote_identifier(&column.name)
                            ),
                            None => columns.get(i - columns.len()).map_or_else(
                                || format!("#{i}"),
                                |column| format!("excluded.{}", quote_identifier(&column.name)),
                            ),
                        }
                    };
                    let filter = explained(filter, Names { column: &excluded, object: &|_, _| None });
                    shown.properties.push(("Conflict Filter", text(filter)));
                }
            }
        }
        shown
    }

    fn modify(
        &mut self,
        plan: &'p Plan,
        operation: &str,
        table: &TableDescriptor,
        input: &'p Plan,
    ) -> ExplainNode<'p> {
        let mut shown = self.unary(plan, "ModifyTable", input);
        shown.title = format!("{operation} on {}", quote_identifier(&table.name));
        shown.facts.extend([("Operation", operation.to_owned()), ("Relation Name", table.name.clone())]);
        shown
    }

    fn join(
        &mut self,
        plan: &'p Plan,
        kind: &'static str,
        join: JoinKind,
        left: &'p Plan,
        right: &'p Plan,
    ) -> ExplainNode<'p> {
        let mut shown = self.unary(plan, kind, left);
        join_title(&mut shown, join);
        let node = self.node(right);
        shown.children.push(Child { relationship: "Inner", subplan: None, node });
        shown
    }

    fn aggregate(&self, call: &AggregateCall, labels: &[String]) -> String {
        let args: Vec<String> = call.args.iter().map(|arg| self.over(arg, labels)).collect();
        let args = if args.is_empty() { "*".to_owned() } else { args.join(", ") };
        let distinct = if call.distinct { "DISTINCT " } else { "" };
        let mut out = format!("{}({distinct}{args})", call.function.name);
        if let Some(filter) = &call.filter {
            out.push_str(&format!(" FILTER (WHERE {})", self.over(filter, labels)));
        }
        out
    }

    /// Conditions on an index's columns; `eq` gives expressions over `inputs`.
    fn bounds(&self, scan: &Scan) -> Option<String> {
        let keys = catalog::layout::sort_keys(&scan.table, scan.table.index(scan.index)?);
        let key = |i: usize| match &keys.get(i)?.what {
            IndexKeyKind::Column(id) => {
                let column = scan.table.columns.iter().find(|c| c.id == *id)?;
                Some(self.qualified(&column.name, Some((scan.table.id, column.id))))
            }
            IndexKeyKind::Expression(expr, _) => Some(datum::semantics::unmarked(expr).to_owned()),
        };
        let name = |i: usize| key(i).unwrap_or_else(|| format!("#{i}"));
        let value = |expr: &Expr| self.show(expr, &[]);
        let is_point = |b: &KeyBounds| b.eq.len() == 1 && b.depth() == 1;
        if scan.bounds.len() > 1 && scan.bounds.iter().all(is_point) {
            let values: Vec<String> = scan.bounds.iter().flat_map(|b| &b.eq).map(value).collect();
            return Some(format!("({} = ANY (ARRAY[{}]))", name(0), values.join(", ")));
        }
        let mut alternatives = Vec::new();
        for bound in &scan.bounds {
            let mut parts: Vec<String> = bound
                .eq
                .iter()
                .enumerate()
                .map(|(i, expr)| format!("({} = {})", name(i), value(expr)))
                .collect();
            let next = bound.eq.len();
            if let Some(array) = &bound.any {
                parts.push(format!("({} = ANY ({}))", name(next), value(array)));
            }
            for lower in &bound.lower {
                let symbol = if lower.inclusive { ">=" } else { ">" };
                parts.push(format!("({} {symbol} {})", name(next), value(&lower.value)));
            }
            for upper in &bound.upper {
                let symbol = if upper.inclusive { "<=" } else { "<" };
                parts.push(format!("({} {symbol} {})", name(next), value(&upper.value)));
            }
            if bound.not_null {
                parts.push(format!("({} IS NOT NULL)", name(next)));
            }
            if bound.is_null {
                parts.push(format!("({} IS NULL)", name(next)));
            }
            if !parts.is_empty() {
                alternatives.push(and(parts));
            }
        }
        match alternatives.len() {
            0 => None,
            1 => alternatives.pop(),
            _ => Some(format!("({})", alternatives.join(" OR "))),
        }
    }

    fn scan(&mut self, plan: &'p Plan, scan: &'p Scan) -> ExplainNode<'p> {
        if let Some(search) = &scan.search {
            return self.search(plan, scan, search);
        }
        let table = &scan.table;
        let index = table.index(scan.index);
        let primary = table.indexes.first().is_some_and(|first| first.id == scan.index);
        let condition = self.bounds(scan);
        let mut shown;
        match index
            .filter(|index| !index.name.is_empty() && (!primary || condition.is_some() || scan.ordered))
        {
            Some(index) => {
                let covered = catalog::layout::covered_columns(table, index);
                let mut needed: Vec<usize> = scan.output.clone();
                if let Some(filter) = &scan.filter {
                    filter.walk(&mut |part| {
                        if let Expr::Column(i, _) = part {
                            needed.push(*i as usize);
                        }
                    });
                }
                let only = !primary && needed.iter().all(|column| covered.contains(column));
                shown = self.shown(plan, if only { "Index Only Scan" } else { "Index Scan" });
                let backward = if scan.reverse { " Backward" } else { "" };
                shown.title = format!(
                    "{}{backward} using {} on {}",
                    shown.kind,
                    quote_identifier(&index.name),
                    quote_identifier(&table.name)
                );
                shown
                    .facts
                    .push(("Scan Direction", if scan.reverse { "Backward" } else { "Forward" }.to_owned()));
                shown.facts.push(("Index Name", index.name.clone()));
            }
            None => {
                shown = self.shown(plan, "Seq Scan");
                shown.title = format!("Seq Scan on {}", quote_identifier(&table.name));
            }
        }
        shown.facts.push(("Relation Name", table.name.clone()));
        if scan.bounds.is_empty() {
            shown.properties.push(("One-Time Filter", text("false".to_owned())));
        }
        if let Some(condition) = condition {
            shown.properties.push(("Index Cond", text(condition)));
        }
        if scan.merged_keys > 0 {
            shown.properties.push(("Merged Parts", text(scan.bounds.len().to_string())));
        }
        if let Some(regions) = scan.regions_read() {
            shown.properties.push(("Regions", text(regions)));
        }
        if let Some(count) = scan.shard_count() {
            let most = scan.shards_in_bounds().into_iter().chain(scan.shards_in_filter()).min();
            let read = match most {
                Some(read) if read <= 1 || read == usize::from(count) => read.to_string(),
                Some(read) => format!("up to {read}"),
                None => "some".to_owned(),
            };
            let merged = if scan.merges_shards() && most != Some(1) { ", merged" } else { "" };
            shown.properties.push(("Shards", text(format!("{read} of {count}{merged}"))));
        }
        self.scan_rest(&mut shown, scan);
        shown
    }

    fn scan_rest(&self, shown: &mut ExplainNode<'p>, scan: &Scan) {
        if let Some(filter) = &scan.filter {
            shown.properties.push(("Filter", text(self.over_table(filter, &scan.table))));
        }
        if let Some(limit) = &scan.limit {
            shown.properties.push(("Scan Limit", text(self.show(limit, &[]))));
        }
    }

    fn lookup(
        &mut self,
        plan: &'p Plan,
        left: &'p Plan,
        right: &'p Scan,
        kind: JoinKind,
        keys: &[Expr],
        residual: Option<&Expr>,
    ) -> ExplainNode<'p> {
        let mut shown = self.unary(plan, "Lookup Join", left);
        join_title(&mut shown, kind);
        let table = &right.table;
        let index = table.index(right.index);
        let index_name = index.map_or("", |index| index.name.as_str());
        shown.title.push_str(&format!(
            " using {} on {}",
            quote_identifier(index_name),
            quote_identifier(&table.name)
        ));
        shown.facts.extend([("Index Name", index_name.to_owned()), ("Relation Name", table.name.clone())]);
        let columns = index.map(|index| catalog::layout::sort_keys(table, index)).unwrap_or_default();
        let pairs = keys.iter().zip(&columns).map(|(key, column)| {
            let name = match &column.what {
                IndexKeyKind::Column(id) => {
                    let column = table.columns.iter().find(|c| c.id == *id);
                    column.map_or_else(String::new, |c| self.qualified(&c.name, Some((table.id, c.id))))
                }
                IndexKeyKind::Expression(expr, _) => datum::semantics::unmarked(expr).to_owned(),
            };
            format!("({name} = {})", self.show(key, &[left]))
        });
        shown.properties.push(("Index Cond", text(and(pairs.collect()))));
        if let Some((index, count)) = index.zip(right.shard_count()) {
            let read = crate::plan::shards_searched(table, index, keys.len());
            let read = usize::from(read).min(right.shards_in_filter().unwrap_or(usize::MAX));
            shown.properties.push(("Shards", text(format!("{read} of {count} for each row"))));
        }
        self.scan_rest(&mut shown, right);
        if let Some(residual) = residual {
            let mut labels = self.labels(left);
            labels.extend(self.scanned(right));
            shown.properties.push(("Join Filter", text(self.over(residual, &labels))));
        }
        shown
    }

    fn apply(
        &mut self,
        plan: &'p Plan,
        input: &'p Plan,
        inner: &'p Plan,
        kind: &'p ApplyKind,
        bind: &[(usize, u32)],
    ) -> ExplainNode<'p> {
        if let ApplyKind::Lateral { outer, on } = kind {
            let join = if *outer { JoinKind::Left } else { JoinKind::Inner };
            let mut shown = self.join(plan, "Nested Loop", join, input, inner);
            if let Some(on) = on {
                let condition = self.show(on, &[input, inner]);
                shown.properties.push(("Join Filter", text(condition)));
            }
            return shown;
        }
        let mut shown = self.node(input);
        shown.width = width(plan);
        let relationship = if bind.is_empty() { "InitPlan" } else { "SubPlan" };
        let name = self.subplan(inner, bind.is_empty());
        let node = self.node(inner);
        shown.children.push(Child { relationship, subplan: Some(name), node });
        shown
    }
}

fn join_title(shown: &mut ExplainNode<'_>, kind: JoinKind) {
    let word = match kind {
        JoinKind::Inner => "Inner",
        JoinKind::Left => "Left",
        JoinKind::Right => "Right",
        JoinKind::Full => "Full",
        JoinKind::Semi => "Semi",
        JoinKind::Anti | JoinKind::NullAwareAnti => "Anti",
        JoinKind::RightSemi => "Right Semi",
        JoinKind::RightAnti => "Right Anti",
    };
    shown.facts.push(("Join Type", word.to_owned()));
    if kind != JoinKind::Inner {
        let base = shown.kind.strip_suffix(" Join").unwrap_or(shown.kind);
        shown.title = format!("{base} {word} Join");
    }
}

/// Several conditions as one.
fn and(mut parts: Vec<String>) -> String {
    match parts.len() {
        1 => parts.pop().unwrap_or_default(),
        _ => format!("({})", parts.join(" AND ")),
    }
}
