//! Predicates with a syntax of their own: IS NULL, IS TRUE, BETWEEN and LIKE.

use datum::semantics::Semantics;
use datum::volatility::Volatility;
use datum::{Datum, Result, Type};
use sql_eval::Expr;
use sql_eval::function::{ArgType, Function, ReturnType};
use sql_eval::operand::Operand;

use super::compare::present_row;
use crate::bind::Binder;
use crate::parse::ast::{self, LikeKind, OpName, Pos, Truth};

/// IS NOT NULL of a record whose fields only its value tells. It counts as stable, so that only the gateway evaluates it.
static HAS_ALL_FIELDS: Function = Function {
    name: "has_no_null_field",
    oid: 0,
    args: &[ArgType::Exact(Type::Record)],
    variadic: false,
    ret: ReturnType::Exact(Type::Bool),
    strict: false,
    volatility: Volatility::Stable,
    eval: |args, _| {
        Ok(Datum::Bool(matches!(args, [Datum::Record(row)] if !row.fields.iter().any(Datum::is_null))))
    },
    typed: None,
    comparison: None,
    operator: None,
};

impl Binder<'_> {
    /// IS NULL.
    pub(super) fn null_test(&mut self, inner: &ast::Expr, negated: bool) -> Result<Expr> {
        let bound = self.expr(inner)?;
        Ok(self.is_null(bound, negated))
    }

    /// IS NULL of a value or, field by field, of a row.
    pub(super) fn is_null(&mut self, value: Expr, negated: bool) -> Expr {
        let value = present_row(value);
        if negated && let Some(types) = self.field_types(&value) {
            // IS NOT NULL is true if no field is NULL.
            let row = self.case_operand(value);
            let field = |(at, ty): (u32, Type)| {
                let field = Expr::Field(Box::new(row.compared()), at, ty);
                Expr::Not(Box::new(Expr::is_null_value(field)))
            };
            let test = Expr::And((0..).zip(types).map(field).collect());
            return match row {
                Operand::Copied(_) => test,
                once => {
                    once.case(vec![(test, Expr::bool(true))], Some(Box::new(Expr::bool(false))), Type::Bool)
                }
            };
        }
        if let Expr::Row(items, _) = value {
            let tests = items
                .into_iter()
                .map(|e| {
                    let test = Expr::is_null_value(e);
                    if negated { Expr::Not(Box::new(test)) } else { test }
                })
                .collect::<Vec<_>>();
            return Expr::And(tests);
        }
        if negated
            && value.ty() == Type::Record
            && !self.is_deparsed()
            && self.semantics == Semantics::Current
        {
            return Expr::call(&HAS_ALL_FIELDS, vec![value]);
        }
        let value = match value {
            Expr::Const(v, Type::Unknown) => Expr::Const(v, Type::Text),
            Expr::Param(i, Type::Unknown) => {
                self.set_param(i, Type::Text);
                Expr::Param(i, Type::Text)
            }
            other => other,
        };
        let test = Expr::IsNull(Box::new(value));
        if negated { Expr::Not(Box::new(test)) } else { test }
    }

    /// The types of the fields of a composite value, or of a record that a subquery returns.
    fn field_types(&self, value: &Expr) -> Option<Vec<Type>> {
        if let Expr::Column(_, Type::Record) = value
            && !self.is_stored_expression()
        {
            return Some(self.fields_of(value)?.iter().map(|(_, ty)| *ty).collect());
        }
        Some(value.ty().composite()?.fields().iter().map(|field| field.ty.ty).collect())
    }

    /// IS TRUE, IS FALSE and IS UNKNOWN.
    pub(super) fn truth_test(&mut self, inner: &ast::Expr, truth: Truth, negated: bool) -> Result<Expr> {
        let bound = self.expr(inner)?;
        let what = match (truth, negated) {
            (Truth::True, false) => "IS TRUE",
            (Truth::True, true) => "IS NOT TRUE",
            (Truth::False, false) => "IS FALSE",
            (Truth::False, true) => "IS NOT FALSE",
            (Truth::Unknown, false) => "IS UNKNOWN",
            (Truth::Unknown, true) => "IS NOT UNKNOWN",
        };
        let bound = self.coerce_bool(bound, inner.pos, what)?;
        let test = match truth {
            Truth::Unknown => Expr::IsNull(Box::new(bound)),
            // x IS TRUE is x IS NOT DISTINCT FROM true.
            truth => Expr::IsDistinct {
                left: Box::new(bound),
                right: Box::new(Expr::bool(truth == Truth::True)),
                negated: true,
            },
        };
        Ok(if negated { Expr::Not(Box::new(test)) } else { test })
    }

    pub(super) fn between(
        &mut self,
        expr: &ast::Expr,
        low: &ast::Expr,
        high: &ast::Expr,
        negated: bool,
        symmetric: bool,
        pos: Pos,
    ) -> Result<Expr> {
        let op = |symbol: &str| OpName { symbol: symbol.into(), schema: None, pos };
        let test = |low: &ast::Expr, high: &ast::Expr, b: &mut Self| -> Result<Expr> {
            let mut compare = |symbol, bound| b.repeating(|b| b.binary(&op(symbol), expr, bound));
            if negated {
                Ok(Expr::Or(vec![compare("<", low)?, compare(">", high)?]))
            } else {
                Ok(Expr::And(vec![compare(">=", low)?, compare("<=", high)?]))
            }
        };
        if !symmetric {
            return test(low, high, self);
        }
        let (a, b) = (test(low, high, self)?, test(high, low, self)?);
        Ok(if negated { Expr::And(vec![a, b]) } else { Expr::Or(vec![a, b]) })
    }

    /// LIKE, ILIKE and SIMILAR TO.
    pub(super) fn pattern_match(
        &mut self,
        kind: LikeKind,
        expr: &ast::Expr,
        pattern: &ast::Expr,
        escape: Option<&ast::Expr>,
        negated: bool,
        pos: Pos,
    ) -> Result<Expr> {
        let symbol = match (kind, negated) {
            (LikeKind::Like, false) => "~~",
            (LikeKind::Like, true) => "!~~",
            (LikeKind::ILike, false) => "~~*",
            (LikeKind::ILike, true) => "!~~*",
            (LikeKind::Similar, false) => "~",
            (LikeKind::Similar, true) => "!~",
        };
        let op = OpName { symbol: symbol.into(), schema: None, pos };
        let left = self.expr(expr)?;
        let mut right = self.expr(pattern)?;
        let function = match (kind, escape) {
            (LikeKind::Similar, _) => Some("similar_to_escape"),
            (_, Some(_)) => Some("like_escape"),
            (_, None) => None,
        };
        if let Some(function) = function {
            let mut args = vec![(right, pattern.pos)];
            if let Some(escape) = escape {
                args.push((self.expr(escape)?, escape.pos));
            }
            right = self.function_by_name(function, args, pos)?;
        }
        self.operator_call(&op, vec![(left, expr.pos), (right, pattern.pos)])
    }
}
