//! Finds the places where the text of a query names a common table expression.

use crate::parse::ast::{
    AnyRight, CteBody, Distinct, Expr, ExprKind, GroupItem, JoinCondition, JoinType, MergeAction, OrderItem,
    Pos, Query, Select, SelectItem, SetClause, SetExpr, SetOperator, Subscript, TableRef, WindowSpec, With,
};
use crate::stack::with_stack;

/// The part of a query that a reference is in. A recursive reference is allowed only in `Plain`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Place {
    Plain,
    NonRecursiveTerm,
    Subquery,
    OuterJoin,
    Intersect,
    Except,
}

/// Collects the references to one name, in the order of the text.
pub(super) struct References<'n> {
    name: &'n str,
    pub found: Vec<(Pos, Place)>,
}

impl<'n> References<'n> {
    pub fn to(name: &'n str) -> References<'n> {
        References { name, found: Vec::new() }
    }

    /// Whether the body of a common table expression refers to the name.
    pub fn exist(name: &str, body: &CteBody) -> bool {
        let mut references = References::to(name);
        references.body(body, Place::Plain);
        !references.found.is_empty()
    }

    fn body(&mut self, body: &CteBody, place: Place) {
        match body {
            CteBody::Query(query) => self.query(query, place),
            CteBody::Insert(insert) => {
                if self.with(insert.with.as_deref(), place) {
                    insert.source.iter().for_each(|query| self.query(query, place));
                    if let Some((set, filter)) = insert.on_conflict.as_ref().and_then(|c| c.update.as_ref()) {
                        self.exprs(assigned(set).chain(filter));
                    }
                    self.items(&insert.returning);
                }
            }
            CteBody::Update(update) => {
                if self.with(update.with.as_deref(), place) {
                    update.from.iter().for_each(|table| self.table(table, place));
                    self.exprs(assigned(&update.set).chain(&update.filter));
                    self.items(&update.returning);
                }
            }
            CteBody::Merge(merge) => {
                if self.with(merge.with.as_deref(), place) {
                    self.table(&merge.source, place);
                    self.exprs([&merge.on]);
                    for step in &merge.steps {
                        self.exprs(&step.when);
                        match &step.action {
                            MergeAction::Update(set) => self.exprs(assigned(set)),
                            MergeAction::Insert { values, .. } => self.exprs(values),
                            MergeAction::Nothing | MergeAction::Delete => {}
                        }
                    }
                    self.items(&merge.returning);
                }
            }
            CteBody::Delete(delete) => {
                if self.with(delete.with.as_deref(), place) {
                    delete.using.iter().for_each(|table| self.table(table, place));
                    self.exprs(&delete.filter);
                    self.items(&delete.returning);
                }
            }
        }
    }

    /// Searches a WITH clause. Returns whether the name keeps its meaning after it.
    pub fn with(&mut self, with: Option<&With>, place: Place) -> bool {
        let Some(with) = with else { return true };
        let hiding = with.ctes.iter().position(|cte| cte.name.text == self.name);
        let searched = match hiding {
            None => with.ctes.len(),
            Some(_) if with.recursive => 0,
            Some(at) => at + 1,
        };
        with.ctes.iter().take(searched).for_each(|cte| with_stack(|| self.body(&cte.body, place)));
        hiding.is_none()
    }

    fn query(&mut self, query: &Query, place: Place) {
        if self.with(query.with.as_deref(), place) {
            self.set_expr(&query.body, place);
            self.order(&query.order_by);
            self.exprs(query.limit.iter().chain(&query.offset));
        }
    }

    pub fn set_expr(&mut self, body: &SetExpr, place: Place) {
        with_stack(|| match body {
            SetExpr::Select(select) => self.select(select, place),
            SetExpr::Values(rows) => self.exprs(rows.iter().flatten()),
            SetExpr::Query(query) => self.query(query, place),
            SetExpr::SetOp { op, all, left, right, .. } => {
                let (left_place, right_place) = match (op, all) {
                    (SetOperator::Intersect, true) => (Place::Intersect, Place::Intersect),
                    (SetOperator::Except, true) => (Place::Except, Place::Except),
                    (SetOperator::Except, false) => (place, Place::Except),
                    _ => (place, place),
                };
                self.set_expr(left, left_place);
                self.set_expr(right, right_place);
            }
        });
    }

    fn select(&mut self, select: &Select, place: Place) {
        if let Distinct::On(exprs) = &select.distinct {
            self.exprs(exprs);
        }
        self.items(&select.items);
        select.from.iter().for_each(|table| self.table(table, place));
        self.exprs(&select.filter);
        self.groups(&select.group_by);
        self.exprs(&select.having);
        select.windows.iter().for_each(|(_, window)| self.window(window));
    }

    fn table(&mut self, table: &TableRef, place: Place) {
        with_stack(|| match table {
            TableRef::Relation { name, sample, .. } => {
                self.exprs(sample.iter().flat_map(|sample| sample.args.iter().chain(&sample.seed)));
                if let [only] = name.as_slice()
                    && only.text == self.name
                {
                    self.found.push((only.pos, place));
                }
            }
            TableRef::Query { query, .. } => self.query(query, place),
            TableRef::Functions { calls, .. } => self.exprs(calls.iter().map(|function| &function.call)),
            TableRef::Join { left, right, kind, condition, .. } => {
                let side = |is_optional| match place {
                    Place::Plain if is_optional => Place::OuterJoin,
                    other => other,
                };
                self.table(left, side(matches!(kind, JoinType::Right | JoinType::Full)));
                self.table(right, side(matches!(kind, JoinType::Left | JoinType::Full)));
                if let JoinCondition::On(condition) = condition {
                    self.expr(condition);
                }
            }
        });
    }

    fn groups(&mut self, groups: &[GroupItem]) {
        for group in groups {
            match group {
                GroupItem::Expr(expr) => self.expr(expr),
                GroupItem::Empty => {}
                GroupItem::Rollup(exprs) | GroupItem::Cube(exprs) => self.exprs(exprs),
                GroupItem::Sets(sets) => with_stack(|| self.groups(sets)),
            }
        }
    }

    fn window(&mut self, window: &WindowSpec) {
        self.exprs(&window.partition_by);
        self.order(&window.order_by);
        let bounds = window.frame.iter().flat_map(|frame| [&frame.start, &frame.end]);
        self.exprs(bounds.filter_map(|bound| bound.offset().map(|offset| &**offset)));
    }

    fn items(&mut self, items: &[SelectItem]) {
        self.exprs(items.iter().map(|item| &item.expr));
    }

    fn order(&mut self, items: &[OrderItem]) {
        self.exprs(items.iter().map(|item| &item.expr));
    }

    fn exprs<'e>(&mut self, exprs: impl IntoIterator<Item = &'e Expr>) {
        exprs.into_iter().for_each(|expr| self.expr(expr));
    }

    fn expr(&mut self, expr: &Expr) {
        use ExprKind::*;
        with_stack(|| match &expr.kind {
            Exists(query) | Subquery(query) | ArrayQuery(query) => self.query(query, Place::Subquery),
            InQuery(left, query, _) | AnyAll { left, right: AnyRight::Query(query), .. } => {
                self.expr(left);
                self.query(query, Place::Subquery);
            }
            Cast(a, _) | Unary(_, a) | Not(a) | IsNull(a, _) | IsTruth(a, ..) => self.expr(a),
            Field(a, _) | FieldStar(a) | Collate(a, _) => self.expr(a),
            Binary(_, a, b)
            | IsDistinct(a, b, _)
            | NullIf(a, b)
            | AssignPart(a, b)
            | AnyAll { left: a, right: AnyRight::Array(b), .. } => self.exprs([&**a, &**b]),
            And(items) | Or(items) | Array(items) | Row(items) => self.exprs(items),
            Coalesce(items) | MinMax(_, items) | Grouping(items) => self.exprs(items),
            Between { expr, low, high, .. } => self.exprs([&**expr, &**low, &**high]),
            Like { expr, pattern, escape, .. } => {
                self.exprs([&**expr, &**pattern].into_iter().chain(escape.as_deref()));
            }
            InList(left, items, _) => self.exprs([&**left].into_iter().chain(items)),
            Case { operand, whens, otherwise } => {
                self.exprs(operand.as_deref());
                self.exprs(whens.iter().flat_map(|(when, then)| [when, then]));
                self.exprs(otherwise.as_deref());
            }
            Function(call) => {
                self.exprs(call.args.iter().map(|arg| &arg.value));
                self.order(&call.order_by);
                self.order(call.within_group.as_deref().unwrap_or_default());
                self.exprs(call.filter.as_deref());
                call.over.iter().for_each(|window| self.window(window));
            }
            ExprKind::Subscript(array, subscripts) => {
                self.expr(array);
                self.subscripts(subscripts);
            }
            Column(_) | Star(_) | Null | Bool(_) | Integer(_) | Decimal(_) | String(_) | Bits(_) => {}
            Param(_) | SqlValue(..) | Default | CurrentOf(_) | Bound(_) => {}
        });
    }

    fn subscripts(&mut self, subscripts: &[Subscript]) {
        for subscript in subscripts {
            match subscript {
                Subscript::Index(index) => self.expr(index),
                Subscript::Slice(low, high) => self.exprs(low.as_deref().into_iter().chain(high.as_deref())),
            }
        }
    }
}

fn assigned(set: &[SetClause]) -> impl Iterator<Item = &Expr> {
    set.iter().map(|(SetClause::One(_, value) | SetClause::Many(_, value))| value)
}
