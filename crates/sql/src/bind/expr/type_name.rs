//! Names of types.

use datum::error::sqlstate;
use datum::{ColumnType, Error, Result, Type};

use crate::bind::Binder;
use crate::parse::ast::{self, ExprKind};

impl Binder<'_> {
    /// A type name with its modifiers.
    pub(crate) fn resolve_type(&mut self, ty: &ast::TypeName) -> Result<ColumnType> {
        let at = ty.pos as usize;
        let missing = || {
            let name: Vec<&str> = ty.name.iter().map(|n| n.text.as_str()).collect();
            Error::new(sqlstate::UNDEFINED_OBJECT, format!("type \"{}\" does not exist", name.join(".")))
                .at(at)
        };
        let base = match ty.name.as_slice() {
            [name] if name.text == "char" => Some(Type::Char),
            [name] => Type::from_name(&name.text),
            [schema, name] if schema.text == "information_schema" => Self::standard_domain(name),

            [schema, name] if schema.text == "pg_catalog" => {
                if name.text == "char" {
                    Some(Type::Char)
                } else {
                    Type::from_name(&name.text)
                }
            }
            _ => None,
        };
        let named = match base.or(self.member_type(&ty.name)?) {
            Some(base) => match self.require_catalog_type(base) {
                Ok(()) => ColumnType::plain(base),
                // An older definition may mean a user's type of that name.
                Err(inactive) => self.user_type(&ty.name)?.ok_or_else(|| inactive.at(at))?,
            },
            None => self.user_type(&ty.name)?.ok_or_else(missing)?,
        };
        let base = named.ty;
        if named.named_domain().is_some() {
            if !ty.modifiers.is_empty() {
                let message =
                    format!("type modifier is not allowed for type \"{}\"", self.catalog.type_name(named));
                return Err(Error::new(sqlstate::SYNTAX_ERROR, message).at(at));
            }
            let full = if ty.array { base.array_of() } else { Some(base) };
            let full = full.ok_or_else(|| Error::unsupported("an array of a domain over an array").at(at))?;
            return Ok(ColumnType { ty: full, ..named });
        }
        if base == Type::Unknown || base == Type::Void {
            return Err(Error::new(
                sqlstate::INVALID_TABLE_DEFINITION,
                format!("type \"{base}\" is a pseudo-type"),
            )
            .at(at));
        }
        let mut numbers = Vec::with_capacity(ty.modifiers.len());
        for modifier in &ty.modifiers {
            match &modifier.kind {
                ExprKind::Integer(text) => match text.parse::<i32>() {
                    Ok(n) => numbers.push(n),
                    Err(_) => {
                        return Err(Error::new(
                            sqlstate::INVALID_PARAMETER_VALUE,
                            "type modifier is out of range",
                        )
                        .at(at));
                    }
                },
                _ => {
                    return Err(Error::new(
                        sqlstate::SYNTAX_ERROR,
                        "type modifiers must be simple constants or identifiers",
                    )
                    .at(at));
                }
            }
        }
        let scalar = base.element().filter(|_| matches!(base, Type::Array(_))).unwrap_or(base);
        let bad = |message: String| Err(Error::new(sqlstate::INVALID_PARAMETER_VALUE, message).at(at));
        let typmod = match (scalar, numbers.as_slice()) {
            (Type::Interval, rest) => {
                if ty.interval_fields < 0 && rest.is_empty() {
                    -1
                } else {
                    let fields = if ty.interval_fields < 0 { 0x7fff } else { ty.interval_fields };
                    let precision = match rest {
                        [] => 0xffff,
                        [p] if *p < 0 => return bad(format!("INTERVAL({p}) precision must not be negative")),
                        [p] => (*p).min(6),
                        _ => return bad("invalid INTERVAL type modifier".into()),
                    };
                    (fields << 16) | precision
                }
            }
            (_, []) => -1,
            (Type::Builtin(found), _) if let Some(modifier) = found.definition().modifier => {
                (modifier.parse)(&numbers).map_err(|e| e.at(at))?
            }
            (Type::Varchar | Type::Bpchar, [n]) => {
                let name = if scalar == Type::Varchar { "varchar" } else { "char" };
                if *n < 1 {
                    return bad(format!("length for type {name} must be at least 1"));
                }
                if *n > 10_485_760 {
                    return bad(format!("length for type {name} cannot exceed 10485760"));
                }
                n + 4
            }
            (Type::Numeric, [p, rest @ ..]) if rest.len() <= 1 => {
                let scale = rest.first().copied().unwrap_or(0);
                if !(1..=1000).contains(p) {
                    return bad(format!("NUMERIC precision {p} must be between 1 and 1000"));
                }
                if !(-1000..=1000).contains(&scale) {
                    return bad(format!("NUMERIC scale {scale} must be between -1000 and 1000"));
                }
                ColumnType::numeric(*p, scale).typmod
            }
            (Type::Time | Type::TimeTz | Type::Timestamp | Type::TimestampTz, [p]) => {
                if *p < 0 {
                    return bad(format!(
                        "{}({p}) precision must not be negative",
                        scalar.pg_name().to_ascii_uppercase()
                    ));
                }
                (*p).min(6)
            }
            _ => {
                return Err(Error::new(
                    sqlstate::SYNTAX_ERROR,
                    format!("type modifier is not allowed for type \"{}\"", scalar.pg_name()),
                )
                .at(at));
            }
        };
        let full = if ty.array {
            base.array_of().ok_or_else(|| {
                Error::new(
                    sqlstate::UNDEFINED_OBJECT,
                    format!("type \"{}[]\" does not exist", base.pg_name()),
                )
                .at(at)
            })?
        } else {
            base
        };
        Ok(ColumnType::with_typmod(full, typmod))
    }
}
