//! CREATE DOMAIN and ALTER DOMAIN.

use std::sync::Arc;

use catalog::{CheckDescriptor, DescriptorId, DomainDescriptor, TypeDescriptor};
use datum::error::sqlstate;
use datum::{ColumnType, Error, Result, Type};
use smol_str::SmolStr;
use sql_eval::Expr;
use sql_eval::collation::calls;

use super::names::full;
use crate::bind::Binder;
use crate::bind::scope::Clause;
use crate::deparse::DOMAIN_VALUE;
use crate::logical::same_expr;
use crate::parse::ast::{self, ColumnConstraintKind as Kind, ExprKind, Name};
use crate::statement::{AlterDomain, AlterType, CommentObject, Statement};

impl Binder<'_> {
    /// The domain that CREATE DOMAIN defines.
    pub(super) fn domain(&mut self, def: &ast::ColumnDef) -> Result<DomainDescriptor> {
        let base = self.type_of(&def.ty)?;
        if [Type::Record, datum::builtin::cstring::TYPE].contains(&base.ty.innermost()) || def.ty.setof {
            let message = format!("\"{}\" is not a valid base type for a domain", base.ty);
            return Err(Error::new(sqlstate::DATATYPE_MISMATCH, message));
        }
        let syntax = |message: &str| Err(Error::new(sqlstate::SYNTAX_ERROR, message.to_owned()));
        let (mut not_null, mut default, mut checks) = (None, None, Vec::new());
        for constraint in &def.constraints {
            if constraint.attributes.enforced.is_some() {
                return Err(Error::unsupported("specifying constraint enforceability for a domain"));
            }
            if constraint.attributes.no_inherit {
                let noun = if matches!(constraint.kind, Kind::NotNull) { "not-null" } else { "check" };
                let message = format!("{noun} constraints for domains cannot be marked NO INHERIT");
                return Err(Error::new(sqlstate::INVALID_OBJECT_DEFINITION, message));
            }
            match &constraint.kind {
                kind @ (Kind::NotNull | Kind::Null) => {
                    let wanted = matches!(kind, Kind::NotNull);
                    if not_null.replace(wanted) == Some(!wanted) {
                        return syntax("conflicting NULL/NOT NULL constraints");
                    }
                }
                Kind::Default(_) if default.is_some() => return syntax("multiple default expressions"),
                Kind::Default(e) => default = Some(self.domain_default(e, base, &def.name.text)?),
                Kind::Check(e) => checks.push(self.domain_check(constraint.name.as_ref(), e, base)?),

                Kind::Unique(..) => return syntax("unique constraints not possible for domains"),
                Kind::PrimaryKey(..) => return syntax("primary key constraints not possible for domains"),
                Kind::References(..) => return syntax("foreign key constraints not possible for domains"),
                _ => return Err(Error::unsupported("specifying GENERATED for a domain")),
            }
        }
        // A domain starts with the default of the domain below it.
        let below = base.domain().and_then(|oid| self.catalog.type_by_id(DescriptorId(oid)));
        let default = default.unwrap_or_else(|| below.and_then(|below| below.domain()?.default.clone()));
        Ok(DomainDescriptor { base, not_null: not_null == Some(true), default, checks })
    }

    pub(crate) fn alter_domain(&mut self, name: &[Name], change: &ast::AlterDomain) -> Result<Statement> {
        let (ty, base) = self.named_domain(name)?;
        let text = |name: &Name| name.text.to_string();
        let change = match change {
            ast::AlterDomain::Name(action) => {
                let change = self
                    .name_change(action)?
                    .ok_or_else(|| Error::unsupported("this form of ALTER DOMAIN"))?;
                return Ok(Statement::AlterType { ty, change: AlterType::Name(change) });
            }
            ast::AlterDomain::SetDefault(None) => AlterDomain::SetDefault(None),
            ast::AlterDomain::SetDefault(Some(e)) => {
                AlterDomain::SetDefault(self.domain_default(e, base, &ty.name)?)
            }
            ast::AlterDomain::SetNotNull(not_null) => AlterDomain::SetNotNull(*not_null),
            ast::AlterDomain::AddCheck(name, e, not_valid) => {
                AlterDomain::AddCheck(self.domain_check(name.as_ref(), e, base)?, *not_valid)
            }
            ast::AlterDomain::DropConstraint(name, if_exists) => {
                AlterDomain::DropConstraint(text(name), *if_exists)
            }
            ast::AlterDomain::RenameConstraint(name, new) => {
                AlterDomain::RenameConstraint(text(name), text(new))
            }
            ast::AlterDomain::Validate(name) => AlterDomain::Validate(text(name)),
        };
        Ok(Statement::AlterType { ty, change: AlterType::Domain(change) })
    }

    /// A domain that must exist, and its base type.
    pub(super) fn named_domain(&self, name: &[Name]) -> Result<(Arc<TypeDescriptor>, ColumnType)> {
        let ty = self.named_type(name)?;
        match ty.domain().map(|domain| domain.base) {
            Some(base) => Ok((ty.clone(), ColumnType { ty: self.catalog.type_of(&ty), ..base })),
            None => Err(Error::new(sqlstate::WRONG_OBJECT_TYPE, format!("{} is not a domain", full(name)))),
        }
    }

    /// The object of COMMENT ON CONSTRAINT … ON DOMAIN.
    pub(super) fn domain_constraint(&self, name: &Name, domain: &[Name]) -> Result<CommentObject> {
        let (ty, _) = self.named_domain(domain)?;
        let found = ty
            .domain()
            .and_then(|domain| domain.checks.iter().find(|check| check.name == name.text.as_str()));
        match found.map(|check| check.oid) {
            Some(oid) => Ok(CommentObject::DomainConstraint(ty, oid)),
            None => Err(Error::new(
                sqlstate::UNDEFINED_OBJECT,
                format!("constraint \"{}\" for domain {} does not exist", name.text, ty.name),
            )),
        }
    }

    fn domain_default(&mut self, e: &ast::Expr, base: ColumnType, name: &str) -> Result<Option<String>> {
        let text = self.default_text(e, base, name)?.text;
        Ok((!matches!(e.kind, ExprKind::Null)).then_some(text))
    }

    /// `VALUE` has the collation of the domain below. Stored checks are bound without it, so the text names it if it
    /// has an effect.
    fn domain_check_text(&mut self, e: &ast::Expr, base: ColumnType) -> Result<String> {
        let value = |collation| [(SmolStr::new(DOMAIN_VALUE), base.collated(collation))];
        let plain = self.check_text("", &value(None), e, Clause::Check, "CHECK")?;
        let below = base.domain().and_then(|oid| self.catalog.type_by_id(DescriptorId(oid)));
        let Some(collation) = below.and_then(|below| below.domain()?.base.collation) else {
            return Ok(plain.text);
        };
        let collated = self.check_text("", &value(Some(collation)), e, Clause::Check, "CHECK")?.expr;
        if same_expr(&plain.expr, &collated) {
            return Ok(plain.text);
        }
        let named = |at: u32| Some(calls::collated(Expr::Column(at, base.ty), collation, true));
        let written = calls::as_written(&collated).unwrap_or(&collated).replace_columns(&named);
        let bound = self.evaluated(written, [base.collated(None)])?;
        Ok(self.bound_text(bound, &value(None))?.text)
    }

    fn domain_check(
        &mut self,
        name: Option<&Name>,
        e: &ast::Expr,
        base: ColumnType,
    ) -> Result<CheckDescriptor> {
        let expr = self.domain_check_text(e, base).map_err(crate::bind::from::without_position)?;
        let name = name.map_or_else(String::new, |name| name.text.to_string());
        Ok(CheckDescriptor {
            oid: DescriptorId(0),
            name,
            expr,
            not_valid: false,
            kind: catalog::CheckKind::Enforced,
        })
    }
}
