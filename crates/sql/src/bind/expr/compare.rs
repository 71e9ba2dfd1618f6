//! Operators, and comparisons of values, rows and lists.

use std::sync::Arc;

use datum::error::sqlstate;
use datum::semantics::Semantics;
use datum::{Datum, Error, Result, Type};
use sql_eval::Expr;
use sql_eval::expr::InList;

use crate::bind::Binder;
use crate::bind::padding::PADDED_ARRAY;
use crate::logical::volatile;
use crate::parse::ast::{self, ExprKind, OpName, Pos};
use crate::stack::{DEPTH_MAX, too_deep};

impl Binder<'_> {
    pub(super) fn binary(&mut self, op: &OpName, left: &ast::Expr, right: &ast::Expr) -> Result<Expr> {
        let (other, null) = if matches!(left.kind, ExprKind::Null) { (right, left) } else { (left, right) };
        if matches!(null.kind, ExprKind::Null)
            && op.symbol == "="
            // Stored text means the same in all sessions.
            && !self.stored_text
            && self.definition.is_none()
            && self.ctx.session.setting("transform_null_equals").is_some_and(|value| value == "on")
        {
            return self.null_test(other, false);
        }
        if let (ExprKind::Row(a), ExprKind::Row(b)) = (&left.kind, &right.kind) {
            return self.compare_rows(op, a, b);
        }
        if let (ExprKind::Row(a), ExprKind::Subquery(query)) = (&left.kind, &right.kind)
            && a.len() > 1
        {
            return self.row_query(a, op, query, right.pos);
        }
        let l = self.expr(left)?;
        let r = self.expr(right)?;
        if l.ty().composite().or(r.ty().composite()).is_some() && self.user_operator(op, [&l, &r])?.is_some()
        {
            return self.written_operator(op, vec![(l, left.pos), (r, right.pos)]);
        }
        let (l, r) = self.comparable_rows((l, left.pos), (r, right.pos))?;
        if let (Expr::Row(a, _), Expr::Row(b, _)) = (&l, &r)
            && matches!(op.symbol.as_str(), "=" | "<>" | "<" | "<=" | ">" | ">=")
            && !self.are_whole_rows_of_one_type(&l, &r)
        {
            let a: Vec<(Expr, Pos)> = a.iter().map(|e| (e.clone(), left.pos)).collect();
            let b: Vec<(Expr, Pos)> = b.iter().map(|e| (e.clone(), right.pos)).collect();
            return self.compare_bound_rows(op, a, b);
        }
        let test = self.written_operator(op, vec![(l, left.pos), (r, right.pos)])?;
        Ok(self.with_indexed_test(test))
    }

    /// Two whole rows compare as values, in which NULL fields are equal. Only row constructors compare field by field.
    fn are_whole_rows_of_one_type(&self, left: &Expr, right: &Expr) -> bool {
        let (Expr::Row(a, Some(_)), Expr::Row(b, Some(_))) = (left, right) else { return false };
        !self.is_stored_expression() && a.iter().map(Expr::ty).eq(b.iter().map(Expr::ty))
    }

    fn compare_rows(&mut self, op: &OpName, a: &[ast::Expr], b: &[ast::Expr]) -> Result<Expr> {
        let (a, b) = (self.compared_fields(a)?, self.compared_fields(b)?);
        if a.len() != b.len() {
            return Err(Error::new(sqlstate::SYNTAX_ERROR, "unequal number of entries in row expressions")
                .at(op.pos as usize));
        }
        if a.is_empty() {
            return Err(Error::new(sqlstate::FEATURE_NOT_SUPPORTED, "cannot compare rows of zero length")
                .at(op.pos as usize));
        }
        self.compare_bound_rows(op, a, b)
    }

    /// The items of a row constructor, with the fields of each `t.*`. Literals still have no type.
    fn compared_fields(&mut self, items: &[ast::Expr]) -> Result<Vec<(Expr, Pos)>> {
        let mut out = Vec::with_capacity(items.len());
        for item in items {
            if matches!(item.kind, ExprKind::Star(_) | ExprKind::FieldStar(_))
                && self.semantics != datum::semantics::Semantics::Legacy
                && let Expr::Row(fields, _) = self.row_of_fields(item)?
            {
                out.extend(fields.into_iter().map(|field| (field, item.pos)));
            } else {
                out.push((self.expr(item)?, item.pos));
            }
        }
        Ok(out)
    }

    /// `ROW(t.*)`. In the WHEN of a trigger too it has the fields, although OLD and NEW are single values there.
    fn row_of_fields(&mut self, star: &ast::Expr) -> Result<Expr> {
        let whole_rows = std::mem::take(&mut self.routine.whole_rows);
        let row = self.row_constructor(std::slice::from_ref(star));
        self.routine.whole_rows = whole_rows;
        row
    }

    /// `(a, b) < (c, d)`, field by field.
    pub(crate) fn compare_bound_rows(
        &mut self,
        op: &OpName,
        a: Vec<(Expr, Pos)>,
        b: Vec<(Expr, Pos)>,
    ) -> Result<Expr> {
        if a.len() != b.len() {
            return Err(Error::new(sqlstate::SYNTAX_ERROR, "unequal number of entries in row expressions")
                .at(op.pos as usize));
        }
        let symbol = op.symbol.as_str();
        match symbol {
            "=" | "<>" => {
                let mut tests = Vec::with_capacity(a.len());
                for (x, y) in a.into_iter().zip(b) {
                    tests.push(self.operator_call(op, vec![x, y])?);
                }
                Ok(match (tests.len(), symbol) {
                    (1, _) => tests.remove(0),
                    (_, "=") => Expr::And(tests),
                    _ => Expr::Or(tests),
                })
            }
            "<" | "<=" | ">" | ">=" => {
                // The result is x1 < y1 OR (x1 = y1 AND (x2 < y2 OR …)). Only the last comparison keeps the = of <=.
                // The condition x1 <= y1 follows from it. It is added, because an index scan can use it as a bound.
                if a.len() > DEPTH_MAX as usize {
                    return Err(too_deep());
                }
                let first =
                    a.first().zip(b.first()).filter(|(x, y)| a.len() > 1 && self.may_copy([&x.0, &y.0]));
                let first = first.map(|(x, y)| (x.clone(), y.clone()));
                let strict = OpName { symbol: symbol[..1].into(), schema: None, pos: op.pos };
                let equal = OpName { symbol: "=".into(), schema: None, pos: op.pos };
                let mut out: Option<Expr> = None;
                for (x, y) in a.into_iter().zip(b).rev() {
                    out = Some(match out {
                        None => self.operator_call(op, vec![x, y])?,
                        Some(rest) if !self.may_copy([&x.0, &y.0]) => {
                            self.compare_fields_once([&strict, &equal], [x, y], rest)?
                        }
                        Some(rest) => {
                            let less = self.operator_call(&strict, vec![x.clone(), y.clone()])?;
                            let same = self.operator_call(&equal, vec![x, y])?;
                            Expr::Or(vec![less, Expr::And(vec![same, rest])])
                        }
                    });
                }
                let compared = out.ok_or_else(|| Error::internal("comparison of empty rows"))?;
                let Some((x, y)) = first.filter(|(x, y)| !volatile(&x.0) && !volatile(&y.0)) else {
                    return Ok(compared);
                };
                let wide = OpName { symbol: format!("{}=", &symbol[..1]).into(), schema: None, pos: op.pos };
                Ok(Expr::And(vec![self.operator_call(&wide, vec![x, y])?, compared]))
            }
            other => Err(Error::new(
                sqlstate::FEATURE_NOT_SUPPORTED,
                format!("could not determine interpretation of row comparison operator {other}"),
            )
            .hint("Row comparison operators must be associated with btree operator families.")
            .at(op.pos as usize)),
        }
    }

    /// `x < y OR (x = y AND rest)` as a CASE over `ROW(x, y)`, which evaluates each field once.
    fn compare_fields_once(
        &mut self,
        [less, equal]: [&OpName; 2],
        mut pair: [(Expr, Pos); 2],
        rest: Expr,
    ) -> Result<Expr> {
        let operand = self.pair_operand(&mut pair);
        let is_less = self.operator_call(less, pair.to_vec())?;
        let whens = vec![
            (is_less.clone(), Expr::bool(true)),
            (self.operator_call(equal, pair.into())?, rest),
            (Expr::Not(Box::new(is_less)), Expr::bool(false)),
        ];
        Ok(operand.case(whens, None, Type::Bool))
    }

    pub(super) fn is_distinct(
        &mut self,
        left: &ast::Expr,
        right: &ast::Expr,
        negated: bool,
        pos: Pos,
    ) -> Result<Expr> {
        if let (ExprKind::Row(a), ExprKind::Row(b)) = (&left.kind, &right.kind)
            && a.len() == b.len()
            && !a.iter().chain(b).any(|e| matches!(e.kind, ExprKind::Star(_)))
        {
            let mut tests = Vec::with_capacity(a.len());
            for (x, y) in a.iter().zip(b) {
                tests.push(self.is_distinct(x, y, negated, pos)?);
            }
            return Ok(if negated { Expr::And(tests) } else { Expr::Or(tests) });
        }
        let l = self.expr(left)?;
        let r = self.expr(right)?;
        // With a NULL literal this asks whether there is a value. Unlike IS NULL, it does not look into a row.
        for (x, other) in [(&l, &r), (&r, &l)] {
            if matches!(x, Expr::Const(Datum::Null, Type::Unknown)) {
                let other = other.clone();
                if other.ty().is_row() && self.semantics == Semantics::Current {
                    let right = Box::new(Expr::Const(Datum::Null, other.ty()));
                    return Ok(Expr::IsDistinct { left: Box::new(other), right, negated });
                }
                return Ok(self.is_null(other, !negated));
            }
        }
        let (l, r) = self.comparable_rows((l, left.pos), (r, right.pos))?;
        if let (Expr::Row(a, _), Expr::Row(b, _)) = (&l, &r) {
            if a.len() != b.len() {
                return Err(Error::new(
                    sqlstate::SYNTAX_ERROR,
                    "unequal number of entries in row expressions",
                )
                .at(pos as usize));
            }
            let pairs: Vec<(Expr, Expr)> = a.iter().cloned().zip(b.iter().cloned()).collect();
            let mut tests = Vec::new();
            for (x, y) in pairs {
                tests.push(self.distinct_values(x, left.pos, y, right.pos, negated, pos)?);
            }
            return Ok(if negated { Expr::And(tests) } else { Expr::Or(tests) });
        }
        self.distinct_values(l, left.pos, r, right.pos, negated, pos)
    }

    fn distinct_values(
        &mut self,
        l: Expr,
        lp: Pos,
        r: Expr,
        rp: Pos,
        negated: bool,
        pos: Pos,
    ) -> Result<Expr> {
        let op = OpName { symbol: "=".into(), schema: None, pos };
        if self.user_operator(&op, [&l, &r])?.is_some() {
            let differs = self.distinct_by_user_operator(&op, [(l, lp), (r, rp)])?;
            return Ok(if negated { Expr::Not(Box::new(differs)) } else { differs });
        }
        // The = operator says which types are compared.
        match self.operator_call(&op, vec![(l, lp), (r, rp)])? {
            Expr::Call { mut args, .. } if args.len() == 2 => {
                let (Some(right), Some(left)) = (args.pop(), args.pop()) else {
                    return Err(Error::internal("= without two operands"));
                };
                let (left, right) = if left.ty() == right.ty() {
                    (left, right)
                } else {
                    let ty = crate::bind::coerce::common(&[left.ty(), right.ty()]).unwrap_or(left.ty());
                    (self.coerce(left, lp, ty)?, self.coerce(right, rp, ty)?)
                };
                Ok(Expr::IsDistinct { left: Box::new(left), right: Box::new(right), negated })
            }
            other => Ok(other),
        }
    }

    pub(super) fn in_list(
        &mut self,
        left: &ast::Expr,
        list: &[ast::Expr],
        negated: bool,
        pos: Pos,
    ) -> Result<Expr> {
        let op = OpName { symbol: "=".into(), schema: None, pos };
        let is_row =
            matches!(left.kind, ExprKind::Row(_)) || list.iter().any(|i| matches!(i.kind, ExprKind::Row(_)));
        if !is_row {
            let l = self.expr(left)?;
            let mut items = Vec::with_capacity(list.len());
            for item in list {
                items.push((self.expr(item)?, item.pos));
            }
            if !matches!(l, Expr::Row(..)) {
                // If all values have one common type, the list becomes a set; else a chain of OR.
                let mut types = vec![l.ty()];
                types.extend(items.iter().map(|(e, _)| e.ty()));
                let known: Vec<Type> = types.iter().copied().filter(|t| *t != Type::Unknown).collect();
                // But char(n) and text compare trailing blanks differently.
                let mixed = known.contains(&Type::Bpchar)
                    && known.iter().any(|ty| *ty != Type::Bpchar)
                    && items.iter().any(|(item, _)| item.has_columns());
                let mixed = mixed || known.contains(&PADDED_ARRAY) && self.converts_padding();
                let first = items.first().map_or(&l, |(item, _)| item);
                let is_users = matches!(self.user_operator(&op, [&l, first]), Ok(Some(_)));
                let ty = crate::bind::coerce::common(&types).filter(|_| !mixed && !is_users);
                // The members may be arrays, as in `x IN (a)` where both are arrays.
                if let Some(ty) = ty
                    && (known.is_empty()
                        || sql_eval::function::comparison(sql_eval::function::Comparison::Eq, ty).is_some())
                {
                    self.note_in_list(pos, ty);
                    let l = self.coerce(l, left.pos, ty)?;
                    let mut out = Vec::with_capacity(items.len());
                    let at = items.last().map_or(pos, |(_, at)| *at);
                    for (item, at) in items {
                        out.push(self.coerce(item, at, ty)?);
                        // varchar uses the equality of text.
                        if ty == Type::Varchar {
                            self.note_cast(at, Type::Text, true);
                        }
                    }
                    if ty == Type::Varchar && matches!(l, Expr::Column(..)) {
                        self.note_cast(left.pos, Type::Text, false);
                    }
                    let found = if out.len() == 1
                        && let Some(only) = out.pop()
                    {
                        self.operator_call(&op, vec![(l, left.pos), (only, at)])?
                    } else {
                        Expr::In { left: Box::new(l), list: Arc::new(InList::new(out)) }
                    };
                    return Ok(if negated { Expr::Not(Box::new(found)) } else { found });
                }
                let mut tests = Vec::with_capacity(items.len());
                for (item, at) in items {
                    tests.push(self.operator_call(&op, vec![(l.clone(), left.pos), (item, at)])?);
                }
                let found = Expr::Or(tests);
                return Ok(if negated { Expr::Not(Box::new(found)) } else { found });
            }
        }
        let mut tests = Vec::with_capacity(list.len());
        // A long list counts like one repetition: only nesting makes them many.
        for (at, item) in list.iter().enumerate() {
            let bind = |binder: &mut Self| binder.binary(&op, left, item);
            tests.push(if at == 1 { self.repeating(bind)? } else { bind(self)? });
        }
        let found = if tests.len() == 1 { tests.remove(0) } else { Expr::Or(tests) };
        Ok(if negated { Expr::Not(Box::new(found)) } else { found })
    }
}

/// The fields of a row, without the test whether an outer join has the row.
pub(super) fn present_row(value: Expr) -> Expr {
    match crate::bind::composite::untyped_row(value) {
        Expr::Case { whens, otherwise: Some(row), .. }
            if matches!(whens.as_slice(), [(Expr::And(_), Expr::Const(Datum::Null, Type::Record))])
                && matches!(*row, Expr::Row(_, Some(_))) =>
        {
            *row
        }
        other => other,
    }
}
