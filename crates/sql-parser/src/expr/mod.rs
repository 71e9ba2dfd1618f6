//! Expressions: precedence climbing with PostgreSQL's table.
//!
//! ```text
//!   OR < AND < NOT < IS < (< > = <= >= <>) < (BETWEEN IN LIKE ILIKE SIMILAR) < other operators < + - < * / % < ^
//!      < AT TIME ZONE < COLLATE < unary + - < [] < :: < .
//! ```
//! Comparisons and the BETWEEN family do not associate: `a < b = c` is a syntax error at `=`.
//!
//! This file reads operators, `primary` reads operands, `call` reads functions and windows, `type_name` reads types.

mod call;
mod json_table;
mod primary;
mod sql_json;
mod type_name;

use datum::{Error, Result};
use smol_str::SmolStr;

use super::ast::*;
use super::keywords::K;
use super::lexer::Tok;
use super::parser::Parser;

const OR: u8 = 1;
const AND: u8 = 2;
const NOT: u8 = 3;
const IS: u8 = 4;
const COMPARE: u8 = 5;
const BETWEEN: u8 = 6;
const OTHER: u8 = 8;
const ADD: u8 = 9;
const MUL: u8 = 10;
const POW: u8 = 11;
const AT: u8 = 12;
const COLLATE: u8 = 13;
const UNARY: u8 = 14;

fn op_precedence(symbol: &str) -> u8 {
    match symbol {
        "<" | ">" | "=" | "<=" | ">=" | "<>" | "!=" => COMPARE,
        "+" | "-" => ADD,
        "*" | "/" | "%" => MUL,
        "^" => POW,
        _ => OTHER,
    }
}

pub(crate) fn expr(kind: ExprKind, pos: Pos) -> Expr {
    Expr { kind, pos }
}

pub(super) fn call(name: &str, args: Vec<Expr>, pos: Pos) -> Expr {
    let name = vec![Name { text: "pg_catalog".into(), pos }, Name { text: name.into(), pos }];
    let args = args.into_iter().map(|value| Arg { name: None, value }).collect();
    expr(ExprKind::Function(Box::new(FunctionCall::new(name, args))), pos)
}

fn string_expr(text: &str, pos: Pos) -> Expr {
    expr(ExprKind::String(text.into()), pos)
}

pub(crate) fn pg_type(name: &str, pos: Pos) -> TypeName {
    TypeName {
        name: vec![Name { text: "pg_catalog".into(), pos }, Name { text: name.into(), pos }],
        modifiers: Vec::new(),
        interval_fields: -1,
        array: false,
        setof: false,
        collation: None,
        pos,
    }
}

impl Parser<'_> {
    /// a_expr.
    pub(crate) fn expr(&mut self) -> Result<Expr> {
        self.expr_above(0)
    }

    /// b_expr, as in DEFAULT: no AND, OR, NOT, IS NULL.
    pub(crate) fn b_expr(&mut self) -> Result<Expr> {
        self.expr_above(COMPARE)
    }

    pub(crate) fn expr_list(&mut self) -> Result<Vec<Expr>> {
        self.list(Self::expr)
    }

    fn expr_above(&mut self, min: u8) -> Result<Expr> {
        self.nested(|p| p.climb(min))
    }

    fn climb(&mut self, min: u8) -> Result<Expr> {
        let start = self.pos();
        let mut left = self.prefix()?;
        // The precedence of the last non-associative operator at this level. No operator of the same precedence may
        // follow.
        let mut barred = 0u8;
        loop {
            let t = self.peek();
            let prec = self.infix_precedence();
            if prec == 0 || prec < min {
                return Ok(left);
            }
            if prec == barred {
                return Err(self.error());
            }
            // A chain of AND or OR becomes one node with all parts.
            if !matches!(t.kw, K::AND | K::OR) {
                self.link()?;
            }
            barred = 0;
            match prec {
                OR | AND => {
                    self.next();
                    let right = self.expr_above(prec + 1)?;
                    left = match (prec, left) {
                        (AND, Expr { kind: ExprKind::And(mut items), pos }) => {
                            items.push(right);
                            expr(ExprKind::And(items), pos)
                        }
                        (OR, Expr { kind: ExprKind::Or(mut items), pos }) => {
                            items.push(right);
                            expr(ExprKind::Or(items), pos)
                        }
                        (AND, left) => expr(ExprKind::And(vec![left, right]), t.pos),
                        (_, left) => expr(ExprKind::Or(vec![left, right]), t.pos),
                    };
                }
                IS => {
                    (left, barred) = self.is_suffix(left)?;
                    // `a IS NULL::text` casts the result of the test.
                    left = self.postfix(left)?;
                }
                BETWEEN => {
                    left = self.between_suffix(left)?;
                    self.note_operator_span(t.pos, start);
                    left = self.postfix(left)?;
                    barred = BETWEEN;
                }
                AT if self.eat_all(&[K::AT, K::LOCAL]) => {
                    left = call("timezone", vec![left], t.pos);
                }
                AT => {
                    self.i += 3;
                    let zone = self.expr_above(AT + 1)?;
                    left = call("timezone", vec![zone, left], t.pos);
                }
                COLLATE => {
                    self.next();
                    let name = self.qname()?;
                    left = expr(ExprKind::Collate(Box::new(left), name), t.pos);
                }
                _ if t.kw == K::OVERLAPS => {
                    self.next();
                    let right = self.expr_above(prec + 1)?;
                    let (ExprKind::Row(a), ExprKind::Row(b)) = (left.kind, right.kind) else {
                        return Err(self.error_at(t));
                    };
                    left = call("overlaps", a.into_iter().chain(b).collect(), t.pos);
                }
                _ => {
                    let op = self.operator()?;
                    if matches!(self.kw(), K::ANY | K::SOME | K::ALL) && self.is_punct_at(1, b'(') {
                        let all = self.next().kw == K::ALL;
                        let right = if self.group_is_query(0) {
                            self.expect_punct(b'(')?;
                            let query = self.query()?;
                            self.expect_punct(b')')?;
                            AnyRight::Query(Box::new(query))
                        } else {
                            self.expect_punct(b'(')?;
                            let array = self.expr()?;
                            self.expect_punct(b')')?;
                            AnyRight::Array(Box::new(array))
                        };
                        left = expr(ExprKind::AnyAll { left: Box::new(left), op, all, right }, t.pos);
                    } else {
                        let right = self.expr_above(prec + 1)?;
                        left = expr(ExprKind::Binary(op, Box::new(left), Box::new(right)), t.pos);
                    }
                    if prec != OTHER || t.kw == K::OPERATOR {
                        self.note_operator_span(t.pos, start);
                    }
                    if prec == COMPARE {
                        barred = COMPARE;
                    }
                }
            }
        }
    }

    fn infix_precedence(&self) -> u8 {
        let t = self.peek();
        match t.tok {
            Tok::Op => {
                let symbol = self.text(t);
                if symbol == "=>" { 0 } else { op_precedence(symbol) }
            }
            Tok::Word => match t.kw {
                K::OR => OR,
                K::AND => AND,
                K::IS | K::ISNULL | K::NOTNULL => IS,
                K::BETWEEN | K::IN | K::LIKE | K::ILIKE => BETWEEN,
                // `substring(x SIMILAR y ESCAPE z)` has a SIMILAR of its own.
                K::SIMILAR if self.kw_at(1) == K::TO => BETWEEN,
                K::NOT if matches!(self.kw_at(1), K::BETWEEN | K::IN | K::LIKE | K::ILIKE | K::SIMILAR) => {
                    BETWEEN
                }
                K::OPERATOR if self.is_punct_at(1, b'(') => OTHER,
                K::OVERLAPS => OTHER,
                K::AT if self.kw_at(1) == K::TIME && self.kw_at(2) == K::ZONE => AT,
                K::AT if self.kw_at(1) == K::LOCAL => AT,
                K::COLLATE => COLLATE,
                _ => 0,
            },
            _ => 0,
        }
    }

    fn note_operator_span(&mut self, operator: Pos, start: Pos) {
        let end = self.last_end();
        if let Some(spans) = &mut self.operator_spans {
            spans.push((operator, start as usize..end as usize));
        }
    }

    /// An operator, OPERATOR(schema.op) too.
    pub(crate) fn operator(&mut self) -> Result<OpName> {
        let pos = self.pos();
        if self.is(K::OPERATOR) && self.is_punct_at(1, b'(') {
            self.i += 2;
            let mut schema = None;
            while self.peek().tok != Tok::Op {
                schema = Some(self.col_id()?.text);
                self.expect_punct(b'.')?;
            }
            let t = self.next();
            let symbol = SmolStr::new(self.text(t));
            self.expect_punct(b')')?;
            return Ok(OpName { symbol, schema, pos });
        }
        let t = self.peek();
        if t.tok != Tok::Op {
            return Err(self.error());
        }
        self.i += 1;
        let symbol = match self.text(t) {
            "!=" => "<>",
            other => other,
        };
        Ok(OpName { symbol: symbol.into(), schema: None, pos })
    }

    fn is_suffix(&mut self, left: Expr) -> Result<(Expr, u8)> {
        let t = self.next();
        let pos = t.pos;
        let left = Box::new(left);
        if t.kw == K::ISNULL {
            return Ok((expr(ExprKind::IsNull(left, false), pos), 0));
        }
        if t.kw == K::NOTNULL {
            return Ok((expr(ExprKind::IsNull(left, true), pos), 0));
        }
        let negated = self.eat(K::NOT);
        let kind = match self.kw() {
            K::NULL => ExprKind::IsNull(left, negated),
            K::TRUE => ExprKind::IsTruth(left, Truth::True, negated),
            K::FALSE => ExprKind::IsTruth(left, Truth::False, negated),
            K::UNKNOWN => ExprKind::IsTruth(left, Truth::Unknown, negated),
            K::DISTINCT => {
                self.next();
                self.expect(K::FROM)?;
                let right = self.expr_above(COMPARE)?;
                return Ok((expr(ExprKind::IsDistinct(left, Box::new(right), negated), pos), IS));
            }
            _ if self.eat_words(&["json"]) => {
                let test = self.json_predicate(*left, pos);
                return Ok((if negated { expr(ExprKind::Not(Box::new(test)), pos) } else { test }, 0));
            }
            K::DOCUMENT => return Err(Error::unsupported("IS DOCUMENT").at(pos as usize)),
            K::NORMALIZED | K::NFC | K::NFD | K::NFKC | K::NFKD => {
                let args = std::iter::once(*left).chain(self.normal_form()).collect();
                self.expect(K::NORMALIZED)?;
                let test = call("is_normalized", args, pos);
                return Ok((if negated { expr(ExprKind::Not(Box::new(test)), pos) } else { test }, 0));
            }
            _ => return Err(self.error()),
        };
        self.next();
        Ok((expr(kind, pos), 0))
    }

    /// NFC or another form of Unicode normalization, as a string.
    fn normal_form(&mut self) -> Option<Expr> {
        let form = matches!(self.kw(), K::NFC | K::NFD | K::NFKC | K::NFKD).then(|| self.next())?;
        Some(string_expr(&form.kw.text().to_ascii_uppercase(), form.pos))
    }

    fn between_suffix(&mut self, left: Expr) -> Result<Expr> {
        let pos = self.pos();
        let negated = self.eat(K::NOT);
        let left = Box::new(left);
        let t = self.next();
        let kind = match t.kw {
            K::BETWEEN => {
                let symmetric = self.eat(K::SYMMETRIC);
                if !symmetric {
                    self.eat(K::ASYMMETRIC);
                }
                let low = Box::new(self.expr_above(BETWEEN + 1)?);
                let separator = self.pos();
                self.expect(K::AND)?;
                self.note_operator_span(separator, pos);
                let high = Box::new(self.expr_above(BETWEEN + 1)?);
                ExprKind::Between { expr: left, low, high, negated, symmetric }
            }
            K::IN => {
                if self.group_is_query(0) {
                    self.next();
                    let query = self.query()?;
                    self.expect_punct(b')')?;
                    ExprKind::InQuery(left, Box::new(query), negated)
                } else {
                    let list = self.paren_list(Self::expr)?;
                    ExprKind::InList(left, list, negated)
                }
            }
            K::LIKE | K::ILIKE | K::SIMILAR => {
                let kind = match t.kw {
                    K::LIKE => LikeKind::Like,
                    K::ILIKE => LikeKind::ILike,
                    _ => {
                        self.expect(K::TO)?;
                        LikeKind::Similar
                    }
                };
                if matches!(self.kw(), K::ANY | K::SOME | K::ALL)
                    && self.is_punct_at(1, b'(')
                    && kind != LikeKind::Similar
                {
                    let all = self.next().kw == K::ALL;
                    let symbol = match (kind, negated) {
                        (LikeKind::Like, false) => "~~",
                        (LikeKind::Like, true) => "!~~",
                        (_, false) => "~~*",
                        (_, true) => "!~~*",
                    };
                    let op = OpName { symbol: symbol.into(), schema: None, pos };
                    let is_query = self.group_is_query(0);
                    self.expect_punct(b'(')?;
                    let right = if is_query {
                        AnyRight::Query(Box::new(self.query()?))
                    } else {
                        AnyRight::Array(Box::new(self.expr()?))
                    };
                    self.expect_punct(b')')?;
                    return Ok(expr(ExprKind::AnyAll { left, op, all, right }, pos));
                }
                let pattern = Box::new(self.expr_above(BETWEEN + 1)?);
                let separator = self.pos();
                let escape = if self.eat(K::ESCAPE) {
                    self.note_operator_span(separator, pos);
                    Some(Box::new(self.expr_above(BETWEEN + 1)?))
                } else {
                    None
                };
                ExprKind::Like { kind, expr: left, pattern, escape, negated }
            }
            _ => return Err(self.error_at(t)),
        };
        Ok(expr(kind, pos))
    }

    pub(crate) fn prefix(&mut self) -> Result<Expr> {
        let t = self.peek();
        if t.kw == K::NOT {
            self.next();
            let inner = self.expr_above(NOT)?;
            return Ok(expr(ExprKind::Not(Box::new(inner)), t.pos));
        }
        if t.tok == Tok::Op || (t.kw == K::OPERATOR && self.is_punct_at(1, b'(')) {
            let symbol = if t.tok == Tok::Op { self.text(t) } else { "" };
            match symbol {
                "+" | "-" => {
                    let op = self.operator()?;
                    // A sign before digits is part of the number, so that the smallest integers can be written.
                    let number = self.peek();
                    let inner = self.expr_above(UNARY)?;
                    self.note_operator_span(t.pos, t.pos);
                    if op.symbol == "-" && matches!(number.tok, Tok::Integer | Tok::Decimal) {
                        match &inner.kind {
                            ExprKind::Integer(text) => {
                                return Ok(expr(ExprKind::Integer(format!("-{text}").into()), t.pos));
                            }
                            ExprKind::Decimal(text) => {
                                return Ok(expr(ExprKind::Decimal(format!("-{text}").into()), t.pos));
                            }
                            _ => {}
                        }
                    }
                    return Ok(expr(ExprKind::Unary(op, Box::new(inner)), t.pos));
                }
                "<" | ">" | "=" | "<=" | ">=" | "<>" | "!=" | "*" | "/" | "%" | "^" | "=>" => {
                    return Err(self.error());
                }
                _ => {
                    let op = self.operator()?;
                    let inner = self.expr_above(OTHER + 1)?;
                    if t.kw == K::OPERATOR {
                        self.note_operator_span(t.pos, t.pos);
                    }
                    return Ok(expr(ExprKind::Unary(op, Box::new(inner)), t.pos));
                }
            }
        }
        let primary = self.primary()?;
        self.postfix(primary)
    }

    /// Subscripts, casts and field selection after a primary.
    fn postfix(&mut self, mut left: Expr) -> Result<Expr> {
        loop {
            let t = self.peek();
            if matches!(t.tok, Tok::Cast | Tok::Punct(b'[' | b'.')) {
                self.link()?;
            }
            match t.tok {
                Tok::Cast => {
                    self.next();
                    let ty = self.type_name()?;
                    left = expr(ExprKind::Cast(Box::new(left), Box::new(ty)), t.pos);
                }
                Tok::Punct(b'[') => {
                    let subscripts = self.subscripts()?;
                    left = expr(ExprKind::Subscript(Box::new(left), subscripts), t.pos);
                }
                Tok::Punct(b'.') => {
                    self.next();
                    if self.eat_op("*") {
                        left = expr(ExprKind::FieldStar(Box::new(left)), t.pos);
                    } else {
                        let name = self.col_label()?;
                        left = expr(ExprKind::Field(Box::new(left), name), t.pos);
                    }
                }
                _ => return Ok(left),
            }
        }
    }

    pub fn subscripts(&mut self) -> Result<Vec<Subscript>> {
        let mut out = Vec::new();
        while self.eat_punct(b'[') {
            let lower =
                if self.is_punct(b':') || self.is_punct(b']') { None } else { Some(Box::new(self.expr()?)) };
            if self.eat_punct(b':') {
                let upper = if self.is_punct(b']') { None } else { Some(Box::new(self.expr()?)) };
                out.push(Subscript::Slice(lower, upper));
            } else {
                match lower {
                    Some(index) => out.push(Subscript::Index(index)),
                    None => return Err(self.error()),
                }
            }
            self.expect_punct(b']')?;
        }
        Ok(out)
    }
}
