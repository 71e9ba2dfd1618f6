//! Expressions: from syntax to bound [`Expr`], over columns by id.

pub(super) mod array;
mod case;
mod compare;
mod subquery;
mod type_name;

use datum::error::sqlstate;
use datum::{ColumnType, Datum, Error, Expr, Result, Type};

use self::compare::present_row;
use super::Binder;
use super::coerce::Coercion;
use super::scope::{Found, Pending};
use crate::logical::ApplyUse;
use crate::parse::ast::{self, AnyRight, ExprKind, LikeKind, OpName, Pos, SqlValue, Truth};
use crate::stack::with_stack;

impl Binder<'_> {
    /// Binds an expression. Literals and parameters of unknown type stay unknown: callers coerce.
    pub(crate) fn expr(&mut self, e: &ast::Expr) -> Result<Expr> {
        with_stack(|| self.expr_inner(e))
    }

    fn expr_inner(&mut self, e: &ast::Expr) -> Result<Expr> {
        let pos = e.pos;
        if self.routine.variables.is_some()
            && let Some(value) = self.variable_value(e)?
        {
            return Ok(value);
        }
        match &e.kind {
            ExprKind::Column(name) => Ok(match self.resolve(name, pos)? {
                Found::Column(id) => self.column(id),
                Found::Row(row) => self.row_value(&row),
                Found::Ctid(key) => self.ctid(key, pos)?,
                Found::TableOid(table, absent) => {
                    self.unless_absent(Expr::Const(Datum::Oid(table.0), Type::Oid), &absent)
                }
            }),
            ExprKind::Star(name) if name.is_empty() => {
                Err(Error::new(sqlstate::SYNTAX_ERROR, "syntax error at or near \"*\"").at(pos as usize))
            }
            ExprKind::Star(name) => {
                let row = self.resolve_star(name, pos)?;
                Ok(self.row_value(&row))
            }
            ExprKind::Null => Ok(Expr::Const(Datum::Null, Type::Unknown)),
            ExprKind::Bool(b) => Ok(Expr::bool(*b)),
            ExprKind::Integer(text) => {
                if let Ok(n) = text.parse::<i32>() {
                    return Ok(Expr::Const(Datum::Int4(n), Type::Int4));
                }
                if let Ok(n) = text.parse::<i64>() {
                    return Ok(Expr::Const(Datum::Int8(n), Type::Int8));
                }
                self.literal(text, ColumnType::plain(Type::Numeric), false).map_err(|e| e.at(pos as usize))
            }
            ExprKind::Decimal(text) => {
                self.literal(text, ColumnType::plain(Type::Numeric), false).map_err(|e| e.at(pos as usize))
            }
            ExprKind::String(text) => Ok(Expr::Const(Datum::Text(text.clone()), Type::Unknown)),
            ExprKind::Bits(bits) => {
                self.literal(bits, Type::Builtin(datum::builtin::Builtin::Bit).into(), false)
            }
            ExprKind::Param(n) => {
                let index = n - 1;
                let known = self.params.get(index as usize).copied().flatten();
                if self.params.len() <= index as usize {
                    self.params.resize(index as usize + 1, None);
                }
                Ok(self.with_declared_domain(index, known.unwrap_or(Type::Unknown)))
            }
            ExprKind::Cast(inner, ty) => self.cast(inner, ty, pos),
            ExprKind::Unary(op, inner) => {
                let arg = self.expr(inner)?;
                self.operator_call(op, vec![(arg, inner.pos)])
            }
            ExprKind::Binary(op, left, right) => self.binary(op, left, right),
            ExprKind::And(items) => Ok(Expr::And(self.bools(items, "AND")?)),
            ExprKind::Or(items) => Ok(Expr::Or(self.bools(items, "OR")?)),
            ExprKind::Not(inner) => {
                let bound = self.expr(inner)?;
                Ok(Expr::Not(Box::new(self.coerce_bool(bound, inner.pos, "NOT")?)))
            }
            ExprKind::IsNull(inner, negated) => {
                let bound = self.expr(inner)?;
                Ok(self.is_null(bound, *negated))
            }
            ExprKind::IsTruth(inner, truth, negated) => {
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
                        right: Box::new(Expr::bool(*truth == Truth::True)),
                        negated: true,
                    },
                };
                Ok(if *negated { Expr::Not(Box::new(test)) } else { test })
            }
            ExprKind::IsDistinct(left, right, negated) => self.is_distinct(left, right, *negated, pos),
            ExprKind::Between { expr, low, high, negated, symmetric } => {
                let op = |symbol: &str| OpName { symbol: symbol.into(), schema: None, pos };
                let test = |low: &ast::Expr, high: &ast::Expr, b: &mut Self| -> Result<Expr> {
                    if *negated {
                        Ok(Expr::Or(vec![b.binary(&op("<"), expr, low)?, b.binary(&op(">"), expr, high)?]))
                    } else {
                        Ok(Expr::And(vec![b.binary(&op(">="), expr, low)?, b.binary(&op("<="), expr, high)?]))
                    }
                };
                if !symmetric {
                    return test(low, high, self);
                }
                let (a, b) = (test(low, high, self)?, test(high, low, self)?);
                Ok(if *negated { Expr::And(vec![a, b]) } else { Expr::Or(vec![a, b]) })
            }
            ExprKind::Like { kind, expr, pattern, escape, negated } => {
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
            ExprKind::InList(left, list, negated) => self.in_list(left, list, *negated, pos),
            ExprKind::InQuery(left, query, negated) => {
                let op = OpName { symbol: "=".into(), schema: None, pos };
                let found = self.any_query(left, &op, false, query, pos)?;
                Ok(if *negated { Expr::Not(Box::new(found)) } else { found })
            }
            ExprKind::AnyAll { left, op, all, right } => match right {
                AnyRight::Query(query) => self.any_query(left, op, *all, query, pos),
                AnyRight::Array(array) => self.any_array(left, op, *all, array, pos),
            },
            ExprKind::Exists(query) => {
                let inner = self.subquery(query, pos)?;
                let out = self.new_col("exists", ColumnType::plain(Type::Bool));
                self.level().pending.push(Pending { inner, kind: ApplyUse::Exists(out) });
                Ok(self.column(out))
            }
            ExprKind::Subquery(query) => {
                let (inner, only) = self.one_column_subquery(query, pos)?;
                let ty = self.cols[only as usize].ty;
                let name = self.cols[only as usize].name.clone();
                let out = self.new_col(name, ty);
                self.level().pending.push(Pending { inner, kind: ApplyUse::Scalar(out) });
                Ok(self.column(out))
            }
            ExprKind::ArrayQuery(query) => {
                let (inner, only) = self.one_column_subquery(query, pos)?;
                let ty = self.cols[only as usize].ty;
                let Some(array @ Type::Array(element)) = ty.ty.innermost().array_of() else {
                    return Err(Error::new(
                        sqlstate::UNDEFINED_OBJECT,
                        format!("could not find array type for data type {}", ty.ty),
                    )
                    .at(pos as usize));
                };
                let out = self.new_col("array", ColumnType { ty: array, typmod: ty.typmod });
                self.level().pending.push(Pending { inner, kind: ApplyUse::Array(out, element) });
                Ok(self.column(out))
            }
            ExprKind::Array(items) => self.array(items, pos, None),
            ExprKind::Row(items) => {
                let mut out = Vec::with_capacity(items.len());
                for item in self.with_variable_fields(items)?.iter() {
                    if let ExprKind::FieldStar(inner) = &item.kind {
                        let whole = self.expr(inner)?;
                        out.extend(self.all_fields(whole, item.pos)?.into_iter().map(|(_, field)| field));
                        continue;
                    }
                    let bound = self.expr(item)?;
                    if let Expr::Param(i, Type::Unknown) = bound {
                        self.row_params.push(i);
                    }
                    let is_star = matches!(item.kind, ExprKind::Star(_));
                    match if is_star { present_row(bound) } else { bound } {
                        // ROW(t.*) has the fields of t.
                        Expr::Row(fields, _) if is_star => out.extend(fields),
                        bound => out.push(self.resolve_unknown(bound)?),
                    }
                }
                Ok(Expr::Row(out, None))
            }
            ExprKind::Case { operand, whens, otherwise } => {
                self.case(operand.as_deref(), whens, otherwise.as_deref(), pos)
            }
            ExprKind::Function(call) => self.call(call, pos),
            ExprKind::Coalesce(items) => {
                let sets = self.level().sets.len();
                let (items, ty) = self.unified(items, "COALESCE")?;
                self.no_new_sets(sets, "COALESCE", pos)?;
                Ok(Expr::Coalesce(items, ty))
            }
            ExprKind::MinMax(greatest, items) => {
                let (args, ty) = self.unified(items, if *greatest { "GREATEST" } else { "LEAST" })?;
                if datum::function::comparison(datum::function::Comparison::Lt, ty).is_none() {
                    return Err(Error::new(
                        sqlstate::UNDEFINED_FUNCTION,
                        format!("could not identify a comparison function for type {ty}"),
                    )
                    .at(pos as usize));
                }
                Ok(Expr::MinMax { greatest: *greatest, args, ty })
            }
            ExprKind::NullIf(a, b) => {
                let (left, right) = (self.expr(a)?, self.expr(b)?);
                let op = OpName { symbol: "=".into(), schema: None, pos };
                let compared = datum::operand::compared(&left);
                let test = self.operator_call(&op, vec![(compared.clone(), a.pos), (right, b.pos)])?;
                // The result has the type that the operator takes on the left. A value of unknown type is not coerced.
                let value = match &test {
                    Expr::Call { args, .. } if !crate::logical::volatile(&left) => args[0].clone(),
                    _ => compared,
                };
                let value = match value {
                    Expr::Cast { expr, explicit: false, .. } => *expr,
                    other => other,
                };
                let ty = value.ty();
                Ok(datum::operand::case(
                    left,
                    vec![(test, Expr::Const(Datum::Null, ty))],
                    Some(Box::new(value)),
                    ty,
                ))
            }
            ExprKind::Subscript(array, subscripts) => self.subscript(array, subscripts, pos),
            ExprKind::Field(inner, name) => {
                // `(t).a` is `t.a`.
                if let ExprKind::Column(table) = &inner.kind
                    && table.len() == 1
                    && self.resolve_star(table, inner.pos).is_ok()
                {
                    let full = vec![table[0].clone(), name.clone()];
                    if let Found::Column(id) = self.resolve(&full, name.pos)? {
                        return Ok(self.column(id));
                    }
                }
                let whole = self.expr(inner)?;
                self.field(whole, name, inner.pos)
            }
            ExprKind::FieldStar(_) => Err(Error::new(
                sqlstate::FEATURE_NOT_SUPPORTED,
                "row expansion via \"*\" is not supported here",
            )
            .at(pos as usize)),
            ExprKind::Collate(inner, name) => {
                let bound = self.expr(inner)?;
                let Some(collation) = name.last() else { return Ok(bound) };
                if !matches!(
                    &*collation.text,
                    "default"
                        | "C"
                        | "POSIX"
                        | "ucs_basic"
                        | "en_US"
                        | "en_US.utf8"
                        | "C.utf8"
                        | "C.UTF-8"
                        | "unicode"
                        | "und-x-icu"
                ) {
                    return Err(Error::new(
                        sqlstate::UNDEFINED_OBJECT,
                        format!("collation \"{}\" for encoding \"UTF8\" does not exist", collation.text),
                    )
                    .at(pos as usize));
                }
                let bound = self.resolve_unknown(bound)?;
                if bound.ty().facts().collation == 0 {
                    return Err(Error::new(
                        sqlstate::DATATYPE_MISMATCH,
                        format!("collations are not supported by type {}", bound.ty()),
                    )
                    .at(pos as usize));
                }
                Ok(bound)
            }
            ExprKind::SqlValue(what, precision) => self.sql_value(*what, *precision, pos),
            ExprKind::AssignPart(part, value) => self.variable_with_part(part, value),
            ExprKind::Grouping(items) => self.grouping(items, pos),
            ExprKind::Default => {
                Err(Error::new(sqlstate::SYNTAX_ERROR, "DEFAULT is not allowed in this context")
                    .at(pos as usize))
            }
            ExprKind::CurrentOf(_) => Err(Error::unsupported("WHERE CURRENT OF").at(pos as usize)),
            ExprKind::Bound(id) => Ok(self.column(*id)),
        }
    }

    /// IS NULL of a value or, field by field, of a row.
    fn is_null(&mut self, value: Expr, negated: bool) -> Expr {
        let value = present_row(value);
        if let (true, Some(composite)) = (negated, value.ty().composite()) {
            // IS NOT NULL is true if no field is NULL.
            let field = |(at, field): (u32, &datum::composite::Field)| {
                let field = Expr::Field(Box::new(value.clone()), at, field.ty.ty);
                Expr::Not(Box::new(Expr::is_null_value(field)))
            };
            return Expr::And((0..).zip(composite.fields()).map(field).collect());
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

    fn bools(&mut self, items: &[ast::Expr], what: &str) -> Result<Vec<Expr>> {
        let mut out = Vec::with_capacity(items.len());
        for item in items {
            let bound = self.expr(item)?;
            out.push(self.coerce_bool(bound, item.pos, what)?);
        }
        Ok(out)
    }

    /// Binds several expressions and converts them to their common type.
    pub(crate) fn unified(&mut self, items: &[ast::Expr], what: &str) -> Result<(Vec<Expr>, Type)> {
        let mut bound = Vec::with_capacity(items.len());
        for item in items {
            bound.push(self.expr(item)?);
        }
        let pairs: Vec<(&Expr, Pos)> = bound.iter().zip(items).map(|(b, i)| (b, i.pos)).collect();
        let ty = self.common_type(&pairs, what)?;
        let mut out = Vec::with_capacity(items.len());
        for (expr, item) in bound.into_iter().zip(items) {
            out.push(self.coerce(expr, item.pos, ty)?);
        }
        Ok((out, ty))
    }

    fn cast(&mut self, inner: &ast::Expr, ty: &ast::TypeName, pos: Pos) -> Result<Expr> {
        let to = self.resolve_type(ty)?;
        // ARRAY[…]::type[]: the elements are cast one by one.
        if let (ExprKind::Array(items), Some(element)) = (&inner.kind, to.element()) {
            let array = self.array(items, inner.pos, Some(element))?;
            if to.typmod < -1 {
                return Ok(datum::domains::check_call(array, to, true, &self.catalog.type_name(to)));
            }
            return Ok(array);
        }
        let bound = self.expr(inner)?;
        let from = bound.ty();
        // An error in a literal's text has the position of the literal.
        let at = if matches!(bound, Expr::Const(_, Type::Unknown)) { inner.pos } else { pos };
        match self.try_coerce(bound, at, to, Coercion::Explicit)? {
            Some(found) => Ok(found),
            None => Err(Error::new(
                sqlstate::CANNOT_COERCE,
                format!("cannot cast type {from} to {}", self.catalog.type_name(to)),
            )
            .at(pos as usize)),
        }
    }

    fn sql_value(&mut self, what: SqlValue, precision: Option<i32>, pos: Pos) -> Result<Expr> {
        let precision = precision.map_or(-1, |p| p.clamp(0, 6));
        let (function, cast) = match what {
            SqlValue::CurrentTimestamp => ("now", (precision >= 0).then_some(Type::TimestampTz)),
            SqlValue::CurrentDate => ("now", Some(Type::Date)),
            SqlValue::CurrentTime => ("now", Some(Type::TimeTz)),
            SqlValue::LocalTime => ("now", Some(Type::Time)),
            SqlValue::LocalTimestamp => ("now", Some(Type::Timestamp)),
            SqlValue::CurrentUser | SqlValue::CurrentRole | SqlValue::User => ("current_user", None),
            SqlValue::SessionUser => ("session_user", None),
            SqlValue::CurrentCatalog => ("current_database", None),
            SqlValue::CurrentSchema => ("current_schema", None),
        };
        let call = self.function_by_name(function, Vec::new(), pos)?;
        Ok(match cast {
            Some(ty) => {
                let typmod = if ty == Type::Date { -1 } else { precision };
                Expr::Cast { expr: Box::new(call), to: ColumnType { ty, typmod }, explicit: true }
            }
            None => call,
        })
    }

    fn grouping(&mut self, items: &[ast::Expr], pos: Pos) -> Result<Expr> {
        if items.len() > 31 {
            return Err(Error::new(
                sqlstate::TOO_MANY_ARGUMENTS,
                "GROUPING must have fewer than 32 arguments",
            )
            .at(pos as usize));
        }
        if !self.level().clause.aggregates() {
            let name = self.level().clause.name();
            return Err(Error::new(
                sqlstate::GROUPING_ERROR,
                format!("grouping operations are not allowed in {name}"),
            )
            .at(pos as usize));
        }
        let mut args = Vec::with_capacity(items.len());
        for item in items {
            args.push(self.expr(item)?);
        }
        let out = self.new_col("grouping", ColumnType::plain(Type::Int4));
        self.level().aggs.grouping.push((out, args, pos));
        Ok(self.column(out))
    }
}
