//! Arrays: ARRAY[…], subscripts, and ANY and ALL over them.

use datum::builtin::Builtin;
use datum::error::sqlstate;
use datum::{ColumnType, Datum, Error, Result, Type};
use sql_eval::Expr;

use crate::bind::Binder;
use crate::bind::coerce::Coercion;
use crate::parse::ast::{self, ExprKind, OpName, Pos};
use crate::stack::with_stack;

impl Binder<'_> {
    /// ARRAY[…] with elements of their common type, or cast to a given one.
    pub(super) fn array(
        &mut self,
        items: &[ast::Expr],
        pos: Pos,
        element: Option<ColumnType>,
    ) -> Result<Expr> {
        let mut bound = Vec::with_capacity(items.len());
        for item in items {
            bound.push(match &item.kind {
                ExprKind::Array(inner) => with_stack(|| self.array(inner, item.pos, element))?,
                _ => self.expr(item)?,
            });
        }
        let is_nested = bound.iter().any(|item| matches!(item.ty(), Type::Array(_)));
        if let Some(element) = element {
            let to = ColumnType {
                ty: element.ty.array_of().filter(|_| is_nested).unwrap_or(element.ty),
                ..element
            };
            let mut out = Vec::with_capacity(items.len());
            for (expr, item) in bound.into_iter().zip(items) {
                let from = expr.ty();
                match self.try_coerce(expr, item.pos, to, Coercion::Explicit)? {
                    Some(e) => out.push(e),
                    None => {
                        return Err(Error::new(
                            sqlstate::CANNOT_COERCE,
                            format!("cannot cast type {from} to {}", to.ty),
                        )
                        .at(item.pos as usize));
                    }
                }
            }
            let Some(Type::Array(element)) = element.ty.array_of() else {
                return Err(Error::internal("an array type without an element type"));
            };
            return Ok(Expr::Array(out, element));
        }
        if items.is_empty() {
            return Err(Error::new(sqlstate::INDETERMINATE_DATATYPE, "cannot determine type of empty array")
                .hint("Explicitly cast to the desired type, for example ARRAY[]::integer[].")
                .at(pos as usize));
        }
        let pairs: Vec<(&Expr, Pos)> = bound.iter().zip(items).map(|(b, i)| (b, i.pos)).collect();
        let ty = self.common_type(&pairs, "ARRAY")?;
        let Some(Type::Array(element)) = ty.innermost().array_of() else {
            return Err(Error::new(
                sqlstate::UNDEFINED_OBJECT,
                format!("could not find array type for data type {ty}"),
            )
            .at(pos as usize));
        };
        let mut out = Vec::with_capacity(items.len());
        for (expr, item) in bound.into_iter().zip(items) {
            out.push(self.coerce(expr, item.pos, ty)?);
        }
        Ok(Expr::Array(out, element))
    }

    pub(super) fn any_array(
        &mut self,
        left: &ast::Expr,
        op: &OpName,
        all: bool,
        array: &ast::Expr,
        pos: Pos,
    ) -> Result<Expr> {
        let l = self.expr(left)?;
        let r = self.expr(array)?;
        let element = match r.ty() {
            Type::Unknown => Type::Unknown,
            ty => match ty.element() {
                Some(element) => element,
                None => {
                    return Err(Error::new(
                        sqlstate::WRONG_OBJECT_TYPE,
                        "op ANY/ALL (array) requires array on right side",
                    )
                    .at(pos as usize));
                }
            },
        };
        if let Some(found) = self.user_operator_over_array((&l, left.pos), op, all, (&r, array.pos))? {
            return Ok(found);
        }
        let (function, types) = self.choose_operator(op, &[l.ty(), element])?;
        if sql_eval::function::return_type(function.ret, function.args, &types) != Some(Type::Bool) {
            return Err(Error::new(
                sqlstate::WRONG_OBJECT_TYPE,
                "op ANY/ALL (array) requires operator to yield boolean",
            )
            .at(pos as usize));
        }
        let l = self.coerce(l, left.pos, types[0])?;
        let wanted = types[1].array_of().ok_or_else(|| {
            Error::new(
                sqlstate::UNDEFINED_OBJECT,
                format!("could not find array type for data type {}", types[1]),
            )
        })?;
        let r = if r.ty() == wanted || r.ty().element() == Some(types[1]) {
            r
        } else {
            self.coerce(r, array.pos, wanted)?
        };
        Ok(self.with_semantics(Expr::AnyAll { left: Box::new(l), function, array: Box::new(r), all }))
    }

    pub(super) fn subscript(
        &mut self,
        array: &ast::Expr,
        subscripts: &[ast::Subscript],
        pos: Pos,
    ) -> Result<Expr> {
        let value = self.expr(array)?;
        self.subscripted(value, subscripts, pos)
    }

    fn subscripted(&mut self, mut value: Expr, subscripts: &[ast::Subscript], pos: Pos) -> Result<Expr> {
        let ty = value.ty();
        if ty == Type::Jsonb {
            for subscript in subscripts {
                let key = self.jsonb_key(subscript)?;
                // A number is also a key of an object, and a text is also a position in an array.
                let is_word =
                    matches!(&key, Expr::Const(Datum::Text(text), _) if text.parse::<i32>().is_err());
                let text = |key| Expr::Cast { expr: Box::new(key), to: Type::Text.into(), explicit: true };
                let (symbol, key) =
                    if is_word { ("->", key) } else { ("#>", Expr::Array(vec![text(key)], &Type::Text)) };
                let op = OpName { symbol: symbol.into(), schema: None, pos };
                value = self.built_in_operator(&op, vec![(value, pos), (key, pos)])?;
            }
            return Ok(value);
        }
        if let (Type::Builtin(Builtin::Hstore), [ast::Subscript::Index(index)]) = (ty, subscripts) {
            let key = self.expr(index)?;
            let key = self.coerce_to(key, index.pos, Type::Text, "a subscript of hstore")?;
            let op = OpName { symbol: "->".into(), schema: None, pos: ast::NO_POS };
            return self.built_in_operator(&op, vec![(value, pos), (key, index.pos)]);
        }
        if let (Type::Name, [ast::Subscript::Index(index)]) = (ty, subscripts) {
            return self.byte_of_name(value, index, pos);
        }
        if let (Some(part), [ast::Subscript::Index(index)]) = (geometric_part(ty), subscripts) {
            let index = Box::new(self.array_subscript(index)?);
            return Ok(Expr::Subscript { array: Box::new(value), index, ty: part });
        }
        let element = ty.element().ok_or_else(|| cannot_subscript(ty, pos))?;
        // A string after the first subscript of an array of jsonb is a key in the element.
        if let (Type::Jsonb, [first @ ast::Subscript::Index(_), ast::Subscript::Index(key), ..]) =
            (element, subscripts)
            && matches!(key.kind, ExprKind::String(_))
        {
            let document = self.subscripted(value, std::slice::from_ref(first), pos)?;
            return self.subscripted(document, &subscripts[1..], pos);
        }
        datum::arrays::check_dimensions(subscripts.len())?;
        let (mut lowers, mut uppers) = (Vec::new(), Vec::new());
        for subscript in subscripts {
            let (lower, upper) = self.slice_bounds(subscript)?;
            lowers.push(lower);
            uppers.push(upper);
        }
        let joined = |mut bounds: Vec<Option<Expr>>, omitted: i32| {
            if bounds.len() == 1 {
                return bounds.pop().flatten().map(Box::new);
            }
            let bounds = bounds
                .into_iter()
                .map(|bound| bound.unwrap_or(Expr::Const(Datum::Int4(omitted), Type::Int4)));
            Some(Box::new(Expr::Array(bounds.collect(), &Type::Int4)))
        };
        let (array, lower) = (Box::new(value), joined(lowers, i32::MIN));
        Ok(match joined(uppers, i32::MAX) {
            Some(index) if !is_slice(subscripts) => Expr::Subscript { array, index, ty: element },
            upper => Expr::Slice { array, lower, upper, ty },
        })
    }

    pub(in crate::bind) fn array_subscript(&mut self, e: &ast::Expr) -> Result<Expr> {
        let found = self.expr(e)?;
        let found = self.try_coerce(found, e.pos, Type::Int4.into(), Coercion::Assignment)?;
        found.ok_or_else(|| {
            Error::new(sqlstate::DATATYPE_MISMATCH, "array subscript must have type integer")
                .at(e.pos as usize)
        })
    }

    /// The bounds of one dimension of a slice, in which `[n]` means `[1:n]`.
    pub(in crate::bind) fn slice_bounds(
        &mut self,
        subscript: &ast::Subscript,
    ) -> Result<(Option<Expr>, Option<Expr>)> {
        let mut bound = |e: &ast::Expr| self.array_subscript(e);
        Ok(match subscript {
            ast::Subscript::Index(index) => {
                (Some(Expr::Const(Datum::Int4(1), Type::Int4)), Some(bound(index)?))
            }
            ast::Subscript::Slice(lower, upper) => {
                (lower.as_deref().map(&mut bound).transpose()?, upper.as_deref().map(&mut bound).transpose()?)
            }
        })
    }

    /// A subscript of jsonb, as integer or text.
    pub(in crate::bind) fn jsonb_key(&mut self, subscript: &ast::Subscript) -> Result<Expr> {
        let ast::Subscript::Index(index) = subscript else {
            return Err(Error::new(sqlstate::DATATYPE_MISMATCH, "jsonb subscript does not support slices"));
        };
        let key = self.expr(index)?;
        let from = key.ty();
        let (to, how) = match from {
            Type::Int2 | Type::Int4 | Type::Int8 => (Type::Int4, Coercion::Assignment),
            _ => (Type::Text, Coercion::Implicit),
        };
        self.try_coerce(key, index.pos, to.into(), how)?.ok_or_else(|| {
            Error::new(sqlstate::DATATYPE_MISMATCH, format!("subscript type {from} is not supported"))
                .hint("jsonb subscript must be coercible to either integer or text.")
                .at(index.pos as usize)
        })
    }

    /// `name[i]`: the type name can be used as an array of "char" whose first index is 0.
    fn byte_of_name(&mut self, name: Expr, index: &ast::Expr, pos: Pos) -> Result<Expr> {
        let (index, at) = (self.expr(index)?, index.pos);
        let one = || (Expr::Const(Datum::Int4(1), Type::Int4), pos);
        let plus = OpName { symbol: "+".into(), schema: None, pos };
        let from = self.built_in_operator(&plus, vec![(index, at), one()])?;
        let byte = self.function_by_name("substr", vec![(name, pos), (from, at), one()], pos)?;
        Ok(Expr::Cast { expr: Box::new(byte), to: ColumnType::plain(Type::Char), explicit: true })
    }
}

/// Whether subscripts select a slice: at least one of them has a colon.
pub(in crate::bind) fn is_slice(subscripts: &[ast::Subscript]) -> bool {
    subscripts.iter().any(|subscript| matches!(subscript, ast::Subscript::Slice(..)))
}

pub(in crate::bind) fn cannot_subscript(ty: Type, pos: Pos) -> Error {
    let message = format!("cannot subscript type {ty} because it does not support subscripting");
    Error::new(sqlstate::DATATYPE_MISMATCH, message).at(pos as usize)
}

/// The type that a subscript takes from a value of a geometric type.
fn geometric_part(ty: Type) -> Option<Type> {
    match ty {
        Type::Builtin(Builtin::Point | Builtin::Line) => Some(Type::Float8),
        Type::Builtin(Builtin::Box | Builtin::Lseg) => Some(Type::Builtin(Builtin::Point)),
        _ => None,
    }
}
