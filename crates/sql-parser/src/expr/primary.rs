//! Operands: literals, names, parentheses, CASE, and functions with a syntax of their own.

use datum::error::sqlstate;
use datum::{Error, Result};

use super::{BETWEEN, call, expr, pg_type, string_expr};
use crate::ast::*;
use crate::keywords::{Class, K};
use crate::lexer::Tok;
use crate::parser::Parser;

impl Parser<'_> {
    pub(crate) fn primary(&mut self) -> Result<Expr> {
        let t = self.peek();
        let pos = t.pos;
        match t.tok {
            Tok::Integer => {
                self.next();
                Ok(expr(ExprKind::Integer(self.number_text(t)), pos))
            }
            Tok::Decimal => {
                self.next();
                Ok(expr(ExprKind::Decimal(self.number_text(t)), pos))
            }
            Tok::String | Tok::Escape | Tok::UnicodeString | Tok::Dollar => {
                let text = self.string()?;
                Ok(expr(ExprKind::String(text.into()), pos))
            }
            Tok::Bits | Tok::Hex => {
                self.next();
                let digits = crate::lexer::string_value(t.tok, self.text(t), pos as usize)?;
                let text = format!("{}{digits}", if t.tok == Tok::Hex { 'x' } else { 'b' });
                let bit = datum::Type::Builtin(datum::builtin::Builtin::Bit);
                let settings = datum::FormatSettings::default();
                let value =
                    datum::text::from_text(&text, bit.into(), &settings).map_err(|e| e.at(pos as usize))?;
                Ok(expr(ExprKind::Bits(datum::text::to_string(&value, bit, &settings).into()), pos))
            }
            Tok::Param => {
                self.next();
                let number =
                    self.text(t).get(1..).and_then(|n| n.parse::<u32>().ok()).filter(|n| *n <= 65535);
                match number {
                    Some(n) if n > 0 => {
                        self.max_param = self.max_param.max(n);
                        Ok(expr(ExprKind::Param(n), pos))
                    }
                    Some(_) if self.has_result_variable => {
                        Ok(expr(ExprKind::Column(vec![Name { text: "$0".into(), pos }]), pos))
                    }
                    _ => Err(Error::new(
                        sqlstate::UNDEFINED_PARAMETER,
                        format!("there is no parameter {}", self.text(t)),
                    )
                    .at(pos as usize)),
                }
            }
            Tok::Punct(b'(') => self.parenthesised(),
            Tok::Word | Tok::Quoted | Tok::UnicodeQuoted => self.word_primary(),
            _ => Err(self.error()),
        }
    }

    fn parenthesised(&mut self) -> Result<Expr> {
        let pos = self.pos();
        if self.group_is_query(0) {
            self.next();
            let query = self.query()?;
            self.expect_punct(b')')?;
            return Ok(expr(ExprKind::Subquery(Box::new(query)), pos));
        }
        self.expect_punct(b'(')?;
        let first = self.expr()?;
        if self.eat_punct(b',') {
            let mut items = vec![first];
            items.extend(self.expr_list()?);
            self.expect_punct(b')')?;
            return Ok(expr(ExprKind::Row(items), pos));
        }
        self.expect_punct(b')')?;
        Ok(first)
    }

    fn word_primary(&mut self) -> Result<Expr> {
        let t = self.peek();
        let pos = t.pos;
        let paren = self.is_punct_at(1, b'(');
        let kind = match t.kw {
            K::NULL => ExprKind::Null,
            K::TRUE => ExprKind::Bool(true),
            K::FALSE => ExprKind::Bool(false),
            K::DEFAULT => ExprKind::Default,
            K::CURRENT_DATE => ExprKind::SqlValue(SqlValue::CurrentDate, None),
            K::CURRENT_USER => ExprKind::SqlValue(SqlValue::CurrentUser, None),
            K::CURRENT_ROLE => ExprKind::SqlValue(SqlValue::CurrentRole, None),
            K::USER => ExprKind::SqlValue(SqlValue::User, None),
            K::SESSION_USER => ExprKind::SqlValue(SqlValue::SessionUser, None),
            K::CURRENT_CATALOG => ExprKind::SqlValue(SqlValue::CurrentCatalog, None),
            K::CURRENT_SCHEMA if !paren => ExprKind::SqlValue(SqlValue::CurrentSchema, None),
            K::CURRENT_TIME | K::CURRENT_TIMESTAMP | K::LOCALTIME | K::LOCALTIMESTAMP => {
                self.next();
                let precision = self.opt_precision()?;
                let what = match t.kw {
                    K::CURRENT_TIME => SqlValue::CurrentTime,
                    K::CURRENT_TIMESTAMP => SqlValue::CurrentTimestamp,
                    K::LOCALTIME => SqlValue::LocalTime,
                    _ => SqlValue::LocalTimestamp,
                };
                return Ok(expr(ExprKind::SqlValue(what, precision), pos));
            }
            K::CASE => return self.case(),
            K::EXISTS if paren => {
                self.i += 2;
                let query = self.query()?;
                self.expect_punct(b')')?;
                return Ok(expr(ExprKind::Exists(Box::new(query)), pos));
            }
            K::ARRAY => {
                self.next();
                if self.is_punct(b'[') {
                    return self.array_brackets(pos);
                }
                self.expect_punct(b'(')?;
                let query = self.query()?;
                self.expect_punct(b')')?;
                return Ok(expr(ExprKind::ArrayQuery(Box::new(query)), pos));
            }
            K::ROW if paren => {
                self.i += 2;
                let items = if self.is_punct(b')') { Vec::new() } else { self.expr_list()? };
                self.expect_punct(b')')?;
                return Ok(expr(ExprKind::Row(items), pos));
            }
            K::CAST if paren => {
                self.i += 2;
                let inner = self.expr()?;
                self.expect(K::AS)?;
                let ty = self.type_name()?;
                self.expect_punct(b')')?;
                return Ok(expr(ExprKind::Cast(Box::new(inner), Box::new(ty)), pos));
            }
            K::COALESCE | K::GREATEST | K::LEAST | K::GROUPING if paren => {
                self.next();
                let items = self.paren_list(Self::expr)?;
                let kind = match t.kw {
                    K::COALESCE => ExprKind::Coalesce(items),
                    K::GROUPING => ExprKind::Grouping(items),
                    other => ExprKind::MinMax(other == K::GREATEST, items),
                };
                return Ok(expr(kind, pos));
            }
            K::COLLATION if self.kw_at(1) == K::FOR && self.is_punct_at(2, b'(') => {
                self.i += 3;
                let value = self.expr()?;
                self.expect_punct(b')')?;
                return Ok(call("pg_collation_for", vec![value], pos));
            }
            K::NULLIF if paren => {
                self.i += 2;
                let a = self.expr()?;
                self.expect_punct(b',')?;
                let b = self.expr()?;
                self.expect_punct(b')')?;
                return Ok(expr(ExprKind::NullIf(Box::new(a), Box::new(b)), pos));
            }
            K::EXTRACT | K::POSITION | K::SUBSTRING | K::OVERLAY | K::TRIM | K::TREAT | K::NORMALIZE
                if paren =>
            {
                return self.special_call();
            }
            K::XMLCONCAT
            | K::XMLELEMENT
            | K::XMLEXISTS
            | K::XMLFOREST
            | K::XMLPARSE
            | K::XMLPI
            | K::XMLROOT
            | K::XMLSERIALIZE
                if paren =>
            {
                return Err(Error::unsupported(self.text(t).to_ascii_uppercase()).at(pos as usize));
            }
            K::COLLATION if paren && self.kw_at(2) == K::FOR => {
                self.i += 3;
                self.expect_punct(b'(')?;
                let inner = self.expr()?;
                self.expect_punct(b')')?;
                return Ok(call("pg_collation_for", vec![inner], pos));
            }
            K::INTERVAL
                if matches!(self.peek_at(1).tok, Tok::String | Tok::Escape | Tok::Dollar)
                    || (paren && self.peek_at(2).tok == Tok::Integer) =>
            {
                self.next();
                let mut ty = pg_type("interval", pos);
                if let Some(precision) = self.opt_precision()? {
                    ty.modifiers = vec![expr(ExprKind::Integer(precision.to_string().into()), pos)];
                }
                let value_pos = self.pos();
                let value = self.string()?;
                self.interval_fields(&mut ty)?;
                let inner = string_expr(&value, value_pos);
                return Ok(expr(ExprKind::Cast(Box::new(inner), Box::new(ty)), pos));
            }
            // `TIMESTAMP '…'`, `double precision '…'`, `varchar(3) '…'`: a type, then a string.
            _ if t.kw.class() == Class::ColName && t.kw != K::VALUES && self.typed_string_follows() => {
                let ty = self.type_name()?;
                let value_pos = self.pos();
                let value = self.string()?;
                let inner = string_expr(&value, value_pos);
                return Ok(expr(ExprKind::Cast(Box::new(inner), Box::new(ty)), pos));
            }
            K::IDENT => return self.name_primary(),
            other => match other.class() {
                Class::Unreserved | Class::ColName => return self.name_primary(),
                Class::TypeFunc
                    if paren || matches!(self.peek_at(1).tok, Tok::String) || self.is_punct_at(1, b'.') =>
                {
                    return self.name_primary();
                }
                _ => return Err(self.error()),
            },
        };
        self.next();
        Ok(expr(kind, pos))
    }

    /// Whether a type name with a syntax of its own follows, and then a string constant.
    fn typed_string_follows(&self) -> bool {
        let mut n = 1;
        // Words of the type's name: double precision, character varying, timestamp with time zone.
        loop {
            let t = self.peek_at(n);
            match t.tok {
                Tok::String | Tok::Escape | Tok::UnicodeString | Tok::Dollar => return true,
                Tok::Word
                    if matches!(
                        t.kw,
                        K::PRECISION
                            | K::VARYING
                            | K::WITH
                            | K::WITHOUT
                            | K::TIME
                            | K::ZONE
                            | K::CHARACTER
                            | K::CHAR
                            | K::VARCHAR
                    ) =>
                {
                    n += 1;
                }
                Tok::Punct(b'(') => {
                    // Modifiers.
                    let mut k = n + 1;
                    while matches!(self.peek_at(k).tok, Tok::Integer | Tok::Punct(b',')) {
                        k += 1;
                    }
                    if k == n + 1 || self.peek_at(k).tok != Tok::Punct(b')') {
                        return false;
                    }
                    n = k + 1;
                }
                _ => return false,
            }
        }
    }

    pub(super) fn opt_precision(&mut self) -> Result<Option<i32>> {
        if !self.is_punct(b'(') {
            return Ok(None);
        }
        self.next();
        let value = self.signed_integer()?;
        self.expect_punct(b')')?;
        Ok(Some(i32::try_from(value).unwrap_or(i32::MAX)))
    }

    fn array_brackets(&mut self, pos: Pos) -> Result<Expr> {
        self.nested(|p| {
            p.expect_punct(b'[')?;
            let mut items = Vec::new();
            while !p.is_punct(b']') {
                let at = p.pos();
                items.push(if p.is_punct(b'[') { p.array_brackets(at)? } else { p.expr()? });
                if !p.eat_punct(b',') {
                    break;
                }
            }
            p.expect_punct(b']')?;
            Ok(expr(ExprKind::Array(items), pos))
        })
    }

    fn case(&mut self) -> Result<Expr> {
        let pos = self.next().pos;
        let operand = if self.is(K::WHEN) { None } else { Some(Box::new(self.expr()?)) };
        let mut whens = Vec::new();
        while self.eat(K::WHEN) {
            let when = self.expr()?;
            self.expect(K::THEN)?;
            whens.push((when, self.expr()?));
        }
        if whens.is_empty() {
            return Err(self.error());
        }
        let otherwise = if self.eat(K::ELSE) { Some(Box::new(self.expr()?)) } else { None };
        self.expect(K::END)?;
        Ok(expr(ExprKind::Case { operand, whens, otherwise }, pos))
    }

    /// EXTRACT(x FROM y), POSITION(a IN b), SUBSTRING(a FROM b FOR c), OVERLAY, TRIM.
    fn special_call(&mut self) -> Result<Expr> {
        let t = self.next();
        let pos = t.pos;
        self.expect_punct(b'(')?;
        let out = match t.kw {
            K::EXTRACT => {
                let field_pos = self.pos();
                let field =
                    if self.is_string() { self.string()? } else { self.col_label()?.text.to_string() };
                self.expect(K::FROM)?;
                let source = self.expr()?;
                call("extract", vec![string_expr(&field, field_pos), source], pos)
            }
            K::POSITION => {
                let needle = self.expr_above(BETWEEN + 1)?;
                if self.eat(K::IN) {
                    let haystack = self.expr_above(BETWEEN + 1)?;
                    call("position", vec![haystack, needle], pos)
                } else {
                    let mut args = vec![needle];
                    while self.eat_punct(b',') {
                        args.push(self.expr()?);
                    }
                    call("position", args, pos)
                }
            }
            K::SUBSTRING => {
                let mut args = Vec::new();
                if !self.is_punct(b')') {
                    args.push(self.expr()?);
                }
                if self.eat(K::SIMILAR) {
                    args.push(self.expr_above(BETWEEN + 1)?);
                    self.expect(K::ESCAPE)?;
                    args.push(self.expr()?);
                } else if self.is(K::FROM) || self.is(K::FOR) {
                    let (mut from, mut len) = (None, None);
                    loop {
                        if from.is_none() && self.eat(K::FROM) {
                            from = Some(self.expr()?);
                        } else if len.is_none() && self.eat(K::FOR) {
                            len = Some(self.expr()?);
                        } else {
                            break;
                        }
                    }
                    args.push(from.unwrap_or_else(|| expr(ExprKind::Integer("1".into()), pos)));
                    args.extend(len);
                } else {
                    while self.eat_punct(b',') {
                        args.push(self.expr()?);
                    }
                }
                call("substring", args, pos)
            }
            K::OVERLAY => {
                let mut args = vec![self.expr()?];
                if self.eat(K::PLACING) {
                    args.push(self.expr()?);
                    self.expect(K::FROM)?;
                    args.push(self.expr()?);
                    if self.eat(K::FOR) {
                        args.push(self.expr()?);
                    }
                } else {
                    while self.eat_punct(b',') {
                        args.push(self.expr()?);
                    }
                }
                call("overlay", args, pos)
            }
            K::TRIM => {
                let name = if self.eat(K::LEADING) {
                    "ltrim"
                } else if self.eat(K::TRAILING) {
                    "rtrim"
                } else {
                    self.eat(K::BOTH);
                    "btrim"
                };
                let mut args = Vec::new();
                if self.eat(K::FROM) {
                    args.extend(self.expr_list()?);
                } else {
                    let first = self.expr()?;
                    if self.eat(K::FROM) {
                        args.extend(self.expr_list()?);
                        args.push(first);
                    } else {
                        args.push(first);
                        while self.eat_punct(b',') {
                            args.push(self.expr()?);
                        }
                    }
                }
                call(name, args, pos)
            }
            K::NORMALIZE => {
                let mut args = vec![self.expr()?];
                if self.eat_punct(b',') {
                    args.push(self.normal_form().ok_or_else(|| self.error())?);
                }
                call("normalize", args, pos)
            }
            _ => return Err(Error::unsupported(format!("{}()", t.kw.text())).at(pos as usize)),
        };
        self.expect_punct(b')')?;
        Ok(out)
    }

    /// A column, a call, or a user-visible type name before a string.
    fn name_primary(&mut self) -> Result<Expr> {
        let pos = self.pos();
        let mut name = vec![self.col_label()?];
        loop {
            if !self.is_punct(b'.') {
                break;
            }
            let after = self.peek_at(1);
            if after.tok == Tok::Op && self.text(after) == "*" {
                self.i += 2;
                return Ok(expr(ExprKind::Star(name), pos));
            }
            self.next();
            name.push(self.col_label()?);
        }
        if self.is_punct(b'(') {
            return self.function_call(name, pos);
        }
        // `date '2020-01-01'`, `regclass 't'`: any type name before a string.
        if matches!(self.peek().tok, Tok::String | Tok::Escape | Tok::UnicodeString | Tok::Dollar)
            && name.len() <= 2
        {
            let ty = TypeName {
                name,
                modifiers: Vec::new(),
                interval_fields: -1,
                array: false,
                setof: false,
                collation: None,
                pos,
            };
            let value_pos = self.pos();
            let value = self.string()?;
            return Ok(expr(ExprKind::Cast(Box::new(string_expr(&value, value_pos)), Box::new(ty)), pos));
        }
        Ok(expr(ExprKind::Column(name), pos))
    }
}
