//! Names of types, with modifiers and array brackets.

use datum::error::sqlstate;
use datum::{Error, Result};

use super::{expr, pg_type};
use crate::ast::*;
use crate::keywords::K;
use crate::lexer::Tok;
use crate::parser::Parser;

impl Parser<'_> {
    /// A type.
    pub fn type_name(&mut self) -> Result<TypeName> {
        let pos = self.pos();
        let setof = self.eat(K::SETOF);
        let mut ty = self.simple_type()?;
        ty.setof = setof;
        ty.pos = pos;
        if self.eat(K::ARRAY) {
            ty.array = true;
            if self.eat_punct(b'[') {
                self.signed_integer()?;
                self.expect_punct(b']')?;
            }
        } else {
            while self.is_punct(b'[') && (self.is_punct_at(1, b']') || self.is_punct_at(2, b']')) {
                self.next();
                if !self.is_punct(b']') {
                    self.signed_integer()?;
                }
                self.expect_punct(b']')?;
                ty.array = true;
            }
        }
        Ok(ty)
    }

    fn simple_type(&mut self) -> Result<TypeName> {
        let t = self.peek();
        let pos = t.pos;
        let simple = |p: &mut Self, name: &str| {
            p.next();
            Ok(pg_type(name, pos))
        };
        match t.kw {
            K::INT | K::INTEGER => simple(self, "int4"),
            K::SMALLINT => simple(self, "int2"),
            K::BIGINT => simple(self, "int8"),
            K::REAL => simple(self, "float4"),
            K::BOOLEAN => simple(self, "bool"),
            K::FLOAT => {
                self.next();
                match self.opt_precision()? {
                    None => Ok(pg_type("float8", pos)),
                    Some(p) if p < 1 => Err(Error::new(
                        sqlstate::INVALID_PARAMETER_VALUE,
                        "precision for type float must be at least 1 bit",
                    )
                    .at(pos as usize)),
                    Some(p) if p <= 24 => Ok(pg_type("float4", pos)),
                    Some(p) if p <= 53 => Ok(pg_type("float8", pos)),
                    Some(_) => Err(Error::new(
                        sqlstate::INVALID_PARAMETER_VALUE,
                        "precision for type float must be less than 54 bits",
                    )
                    .at(pos as usize)),
                }
            }
            K::DOUBLE if self.kw_at(1) == K::PRECISION => {
                self.i += 2;
                Ok(pg_type("float8", pos))
            }
            K::DECIMAL | K::DEC | K::NUMERIC => {
                self.next();
                let mut ty = pg_type("numeric", pos);
                ty.modifiers = self.type_modifiers()?;
                Ok(ty)
            }
            K::CHARACTER | K::CHAR | K::VARCHAR | K::NATIONAL | K::NCHAR => {
                if t.kw == K::NATIONAL {
                    self.next();
                    if !matches!(self.kw(), K::CHARACTER | K::CHAR) {
                        return Err(self.error());
                    }
                }
                self.next();
                let varying = t.kw == K::VARCHAR || self.eat(K::VARYING);
                let mut ty = pg_type(if varying { "varchar" } else { "bpchar" }, pos);
                ty.modifiers = self.type_modifiers()?;
                // In `char 'abc'`, the string decides the length.
                if ty.modifiers.is_empty() && !varying && !self.is_string() {
                    ty.modifiers = vec![expr(ExprKind::Integer("1".into()), pos)];
                }
                Ok(ty)
            }
            K::BIT => {
                self.next();
                let varying = self.eat(K::VARYING);
                let mut ty = pg_type(if varying { "varbit" } else { "bit" }, pos);
                ty.modifiers = self.type_modifiers()?;
                // In `bit '101'`, the string decides the length.
                if ty.modifiers.is_empty() && !varying && self.peek().tok != Tok::String {
                    ty.modifiers = vec![expr(ExprKind::Integer("1".into()), pos)];
                }
                Ok(ty)
            }
            K::TIMESTAMP | K::TIME => {
                self.next();
                let precision = self.opt_precision()?;
                let zone = if self.kw_at(1) == K::TIME
                    && self.kw_at(2) == K::ZONE
                    && matches!(self.kw(), K::WITH | K::WITHOUT)
                {
                    let with = self.is(K::WITH);
                    self.i += 3;
                    with
                } else {
                    false
                };
                let name = match (t.kw == K::TIMESTAMP, zone) {
                    (true, true) => "timestamptz",
                    (true, false) => "timestamp",
                    (false, true) => "timetz",
                    (false, false) => "time",
                };
                let mut ty = pg_type(name, pos);
                if let Some(p) = precision {
                    ty.modifiers = vec![expr(ExprKind::Integer(p.to_string().into()), pos)];
                }
                Ok(ty)
            }
            K::INTERVAL => {
                self.next();
                let mut ty = pg_type("interval", pos);
                if let Some(p) = self.opt_precision()? {
                    ty.modifiers = vec![expr(ExprKind::Integer(p.to_string().into()), pos)];
                } else {
                    self.interval_fields(&mut ty)?;
                }
                Ok(ty)
            }
            _ => {
                let mut name = vec![self.type_function_name()?];
                while self.eat_punct(b'.') {
                    name.push(self.col_label()?);
                }
                if self.is_op("%") && self.kw_at(1) == K::TYPE {
                    return Err(Error::unsupported("%TYPE").at(pos as usize));
                }
                let modifiers = self.type_modifiers()?;
                Ok(TypeName {
                    name,
                    modifiers,
                    interval_fields: -1,
                    array: false,
                    setof: false,
                    collation: None,
                    pos,
                })
            }
        }
    }

    fn type_modifiers(&mut self) -> Result<Vec<Expr>> {
        if self.is_punct(b'(') { self.paren_list(Self::expr) } else { Ok(Vec::new()) }
    }

    /// YEAR TO MONTH and the like, as PostgreSQL's bit mask.
    pub(super) fn interval_fields(&mut self, ty: &mut TypeName) -> Result<()> {
        const MONTH: i32 = 1 << 1;
        const YEAR: i32 = 1 << 2;
        const DAY: i32 = 1 << 3;
        const HOUR: i32 = 1 << 10;
        const MINUTE: i32 = 1 << 11;
        const SECOND: i32 = 1 << 12;
        let rank = |k: K| match k {
            K::YEAR => Some(0),
            K::MONTH => Some(1),
            K::DAY => Some(2),
            K::HOUR => Some(3),
            K::MINUTE => Some(4),
            K::SECOND => Some(5),
            _ => None,
        };
        let bits = [YEAR, MONTH, DAY, HOUR, MINUTE, SECOND];
        let Some(first) = rank(self.kw()) else { return Ok(()) };
        self.next();
        let mut last = first;
        if self.is(K::TO)
            && let Some(to) = rank(self.kw_at(1))
        {
            let allowed = match first {
                0 => to == 1,
                2..=4 => to > first,
                _ => false,
            };
            if !allowed {
                self.next();
                return Err(self.error());
            }
            self.i += 2;
            last = to;
        }
        ty.interval_fields = bits[first..=last].iter().fold(0, |a, b| a | b);
        if last == 5
            && let Some(p) = self.opt_precision()?
        {
            ty.modifiers = vec![expr(ExprKind::Integer(p.to_string().into()), ty.pos)];
        }
        Ok(())
    }
}
