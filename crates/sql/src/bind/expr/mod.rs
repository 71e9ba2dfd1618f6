//! Expressions: from syntax to bound [`Expr`], over columns by id.

pub(super) mod array;
mod case;
mod compare;
mod conditional;
mod predicate;
pub(super) mod repeated;
mod subquery;
mod type_name;

use datum::error::sqlstate;
use datum::{ColumnType, Datum, Error, Result, Type};
use sql_eval::Expr;

use self::compare::present_row;
use super::Binder;
use super::coerce::Coercion;
use super::scope::Referent;
use super::view_text::rows::can_be_listed;
use crate::parse::ast::{self, AnyRight, ExprKind, Name, OpName, Pos, SqlValue};
use crate::stack::with_stack;

impl Binder<'_> {
    /// Binds an expression. Literals and parameters of unknown type stay unknown: callers coerce.
    pub(crate) fn expr(&mut self, e: &ast::Expr) -> Result<Expr> {
        let bound = with_stack(|| self.expr_inner(e))?;
        self.note_collation(&bound);
        Ok(bound)
    }

    fn expr_inner(&mut self, e: &ast::Expr) -> Result<Expr> {
        let pos = e.pos;
        if self.routine.variables.is_some()
            && let Some(value) = self.variable_value(e)?
        {
            self.note_parameter(e, &value);
            return Ok(value);
        }
        match &e.kind {
            ExprKind::Column(name) => self.column_reference(name, pos),
            ExprKind::Star(name) => self.star(name, pos),
            ExprKind::Null => Ok(Expr::Const(Datum::Null, Type::Unknown)),
            ExprKind::Bool(b) => Ok(Expr::bool(*b)),
            ExprKind::Integer(text) => self.integer_literal(text, pos),
            ExprKind::Decimal(text) => self.numeric_literal(text, pos),
            ExprKind::String(text) => Ok(Expr::Const(Datum::Text(text.clone()), Type::Unknown)),
            ExprKind::Bits(bits) => {
                self.literal(bits, Type::Builtin(datum::builtin::Builtin::Bit).into(), false)
            }
            ExprKind::Param(n) => self.param_reference(*n),
            ExprKind::Cast(inner, ty) => {
                if e.national_string().is_some() {
                    // Up to version 0.5.0 it had no type. Later definitions are stored with the type in its place.
                    if self.own_definition().is_some() {
                        return self.expr(inner);
                    }
                    self.note_national_string(pos);
                }
                self.cast(inner, ty, pos)
            }
            ExprKind::Unary(op, inner) => self.unary(op, inner),
            ExprKind::Binary(op, left, right) => self.binary(op, left, right),
            ExprKind::And(items) => Ok(Expr::And(self.bools(items, "AND")?)),
            ExprKind::Or(items) => Ok(Expr::Or(self.bools(items, "OR")?)),
            ExprKind::Not(inner) => self.negation(inner),
            ExprKind::IsNull(inner, negated) => self.null_test(inner, *negated),
            ExprKind::IsTruth(inner, truth, negated) => self.truth_test(inner, *truth, *negated),
            ExprKind::IsDistinct(left, right, negated) => self.is_distinct(left, right, *negated, pos),
            ExprKind::Between { expr, low, high, negated, symmetric } => self
                .between(expr, low, high, *negated, *symmetric, pos)
                .inspect(|test| self.note_predicate(pos, test)),
            ExprKind::Like { kind, expr, pattern, escape, negated } => self
                .pattern_match(*kind, expr, pattern, escape.as_deref(), *negated, pos)
                .inspect(|test| self.note_predicate(pos, test)),
            ExprKind::InList(left, list, negated) => self.in_list(left, list, *negated, pos),
            ExprKind::InQuery(left, query, negated) => self.in_query(left, query, *negated, pos),
            ExprKind::AnyAll { left, op, all, right } => match right {
                AnyRight::Query(query) => self.any_query(left, op, *all, query, pos),
                AnyRight::Array(array) => self
                    .any_array(left, op, *all, array, pos)
                    .map(|test| self.by_order_keys(test))
                    .inspect(|test| self.note_predicate(pos, test)),
            },
            ExprKind::Exists(query) => self.exists(query, pos),
            ExprKind::Subquery(query) => self.scalar_subquery(query, pos),
            ExprKind::ArrayQuery(query) => self.array_subquery(query, pos),
            ExprKind::Array(items) => self.array(items, pos, None),
            ExprKind::Row(items) => {
                self.note_row_fields(e, pos);
                self.row_constructor(items)
            }
            ExprKind::Case { operand, whens, otherwise } => {
                self.case(operand.as_deref(), whens, otherwise.as_deref(), pos)
            }
            ExprKind::Function(call) => self.call(call, pos),
            ExprKind::Coalesce(items) => self.coalesce(items, pos),
            ExprKind::MinMax(greatest, items) => self.min_max(*greatest, items, pos),
            ExprKind::NullIf(a, b) => self.null_if(a, b, pos),
            ExprKind::Subscript(array, subscripts) => self.subscript(array, subscripts, pos),
            ExprKind::Field(inner, name) => self.field_selection(inner, name),
            ExprKind::FieldStar(_) => Err(Error::new(
                sqlstate::FEATURE_NOT_SUPPORTED,
                "row expansion via \"*\" is not supported here",
            )
            .at(pos as usize)),
            ExprKind::Collate(inner, name) => self.collate(inner, name, pos),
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

    fn column_reference(&mut self, name: &[Name], pos: Pos) -> Result<Expr> {
        let referent = match (self.resolve(name, pos), name) {
            (Err(_), _) if let Some(oid) = self.table_oid_of_check(name) => return Ok(oid),
            // `t.f` is `f(t)`, unless the table has such a column.
            (Err(missing), [table @ .., last])
                if !table.is_empty() && missing.code() == sqlstate::UNDEFINED_COLUMN =>
            {
                if let Some(column) = self.renamed_system_column(table, last) {
                    return Ok(column);
                }
                let row = ast::Expr { kind: ExprKind::Star(table.to_vec()), pos };
                return self.computed_field(row, last)?.ok_or(missing);
            }
            // The same for a parameter.
            (Err(missing), [row, last])
                if missing.code() == sqlstate::UNDEFINED_TABLE
                    && self.variable_named(&name[..1])?.is_some_and(|value| value.ty().is_row()) =>
            {
                let row = ast::Expr { kind: ExprKind::Column(vec![row.clone()]), pos };
                return self.computed_field(row, last)?.ok_or(missing);
            }
            // SYSTEM_USER is no key word here, so that a column of this name keeps working.
            (Err(missing), [only])
                if only.text == "system_user" && missing.code() == sqlstate::UNDEFINED_COLUMN =>
            {
                self.note_system_user(only.pos);
                return self.function_by_name("system_user", Vec::new(), pos);
            }
            (Err(error), _) => return self.xmin_or(name, pos, error),
            (Ok(referent), _) => referent,
        };
        Ok(match referent {
            Referent::Column(id) => self.column(id),
            Referent::Row(row) => {
                self.note_whole_row(&row, name);
                self.row_value(&row)
            }
            Referent::Ctid(key) => self.ctid(key, pos)?,
            Referent::TableOid(table, absent) => {
                self.unless_absent(Expr::Const(Datum::Oid(table.0), Type::Oid), &absent)
            }
        })
    }

    /// A call of the user's function of this name for a row. `None` if there is no such function.
    fn computed_field(&mut self, row: ast::Expr, name: &Name) -> Result<Option<Expr>> {
        let mut full = vec![name.clone()];
        if let Some(schema) = self.schema_of_chosen(name)? {
            full.insert(0, Name { text: schema, pos: name.pos });
        }
        if self.routines_in_path(&full)?.is_empty() {
            return Ok(None);
        }
        let call = ast::FunctionCall::new(full, vec![ast::Arg { name: None, value: row }]);
        match self.call(&call, name.pos) {
            Err(error) if error.code() == sqlstate::UNDEFINED_FUNCTION => Ok(None),
            found => found.map(Some),
        }
    }

    /// `t.*` as a value.
    fn star(&mut self, name: &[Name], pos: Pos) -> Result<Expr> {
        if name.is_empty() {
            return Err(Error::new(sqlstate::SYNTAX_ERROR, "syntax error at or near \"*\"").at(pos as usize));
        }
        let row = self.resolve_star(name, pos)?;
        self.note_whole_row(&row, name);
        Ok(self.row_value(&row))
    }

    /// An integer has the first type that it fits: int4, int8 or numeric.
    fn integer_literal(&mut self, text: &str, pos: Pos) -> Result<Expr> {
        if let Ok(n) = text.parse::<i32>() {
            return Ok(Expr::Const(Datum::Int4(n), Type::Int4));
        }
        if let Ok(n) = text.parse::<i64>() {
            return Ok(Expr::Const(Datum::Int8(n), Type::Int8));
        }
        self.numeric_literal(text, pos)
    }

    fn numeric_literal(&mut self, text: &str, pos: Pos) -> Result<Expr> {
        self.literal(text, ColumnType::plain(Type::Numeric), false).map_err(|e| e.at(pos as usize))
    }

    /// `$n`
    fn param_reference(&mut self, n: u32) -> Result<Expr> {
        let index = n - 1;
        let known = self.params.get(index as usize).copied().flatten();
        if self.params.len() <= index as usize {
            self.params.resize(index as usize + 1, None);
        }
        Ok(self.with_declared_domain(index, known.unwrap_or(Type::Unknown)))
    }

    fn unary(&mut self, op: &OpName, inner: &ast::Expr) -> Result<Expr> {
        let arg = self.expr(inner)?;
        self.written_operator(op, vec![(arg, inner.pos)])
    }

    fn negation(&mut self, inner: &ast::Expr) -> Result<Expr> {
        let bound = self.expr(inner)?;
        Ok(Expr::Not(Box::new(self.coerce_bool(bound, inner.pos, "NOT")?)))
    }

    pub(super) fn row_constructor(&mut self, items: &[ast::Expr]) -> Result<Expr> {
        let mut out = Vec::with_capacity(items.len());
        for item in self.with_variable_fields(items)?.iter() {
            if let ExprKind::FieldStar(inner) = &item.kind {
                let whole = self.expr(inner)?;
                out.extend(self.all_fields(whole, item.pos)?.into_iter().map(|(_, field)| field));
                continue;
            }
            // In a stored text, the row keeps the fields that it has now.
            if let ExprKind::Star(name) = &item.kind
                && self.is_noting()
                && let Ok(row) = self.resolve_star(name, item.pos)
                && can_be_listed(row.cols.iter().map(|col| &col.name))
            {
                self.note_star(item.pos, &row.cols);
                out.extend(row.cols.iter().map(|col| self.column(col.id)));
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

    /// `(inner).name`
    fn field_selection(&mut self, inner: &ast::Expr, name: &Name) -> Result<Expr> {
        // `(t).a` is `t.a`.
        if let ExprKind::Column(table) = &inner.kind
            && table.len() == 1
            && self.resolve_star(table, inner.pos).is_ok()
        {
            let full = vec![table[0].clone(), name.clone()];
            return self.column_reference(&full, name.pos);
        }
        let whole = self.expr(inner)?;
        match self.field(whole, name, inner.pos) {
            Err(missing) if missing.code() == sqlstate::UNDEFINED_COLUMN => {
                self.computed_field(inner.clone(), name)?.ok_or(missing)
            }
            found => found,
        }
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
        self.with_common_type(bound, items, what)
    }

    /// Converts the bound expressions of these items to their common type.
    fn with_common_type(
        &mut self,
        bound: Vec<Expr>,
        items: &[ast::Expr],
        what: &str,
    ) -> Result<(Vec<Expr>, Type)> {
        let pairs: Vec<(&Expr, Pos)> = bound.iter().zip(items).map(|(b, i)| (b, i.pos)).collect();
        let ty = self.common_type(&pairs, what)?;
        let mut out = Vec::with_capacity(items.len());
        for (expr, item) in bound.into_iter().zip(items) {
            out.push(self.coerce(expr, item.pos, ty)?);
        }
        Ok((out, ty))
    }

    fn cast(&mut self, inner: &ast::Expr, ty: &ast::TypeName, pos: Pos) -> Result<Expr> {
        let is_unknown = matches!(ty.name.as_slice(), [name] if name.text == "unknown") && !ty.array;
        if is_unknown && matches!(inner.kind, ExprKind::String(_) | ExprKind::Null) {
            return self.expr(inner);
        }
        if let Some(value) = self.any_array_cast(inner, ty, pos)? {
            return Ok(value);
        }
        let to = self.resolve_type(ty)?;
        // ARRAY[…]::type[]: the elements are cast one by one.
        if let (ExprKind::Array(items), Some(element)) = (&inner.kind, to.element()) {
            let array = self.array(items, inner.pos, Some(element))?;
            if to.typmod < -1 {
                return Ok(sql_eval::domains::check_call(array, to, true, &self.catalog.type_name(to)));
            }
            return Ok(array);
        }
        self.note_row_fields(inner, pos);
        let bound = self.expr(inner)?;
        let from = bound.ty();
        // An error in a literal's text has the position of the literal.
        let at = if matches!(bound, Expr::Const(_, Type::Unknown)) { inner.pos } else { pos };
        match self.try_coerce(bound, at, to, Coercion::Explicit)? {
            Some(found) => Ok(self.with_semantics(found)),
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
                Expr::Cast { expr: Box::new(call), to: ColumnType::with_typmod(ty, typmod), explicit: true }
            }
            None => call,
        })
    }
}
