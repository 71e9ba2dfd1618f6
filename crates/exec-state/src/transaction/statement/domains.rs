//! Checks values against the constraints of domains. [`datum::domains`] describes where this is called.

use std::sync::Arc;

use catalog::DescriptorId;
use datum::error::sqlstate;
use datum::{Datum, Error, Result, cast};
use sql_eval::EvalContext;

use crate::session::domain_cache::Rules;
use crate::transaction::statement::StatementSession;

/// Most levels of domains whose constraints cast to other domains.
const NESTING_MAX: usize = 100;

/// Checks a value of the base type against a domain, and applies the modifier of the base type.
pub(crate) fn value(session: &StatementSession, oid: u32, value: &Datum, explicit: bool) -> Result<Datum> {
    let cache = &session.shared.domains.0;
    let rules = rules(session, oid)?;
    let nesting = cache.lock().nesting;
    if nesting >= NESTING_MAX {
        return Err(Error::new(sqlstate::STATEMENT_TOO_COMPLEX, "stack depth limit exceeded"));
    }
    cache.lock().nesting = nesting + 1;
    let checked = rules.check(session, value.clone(), explicit);
    cache.lock().nesting = nesting;
    checked
}

fn rules(session: &StatementSession, oid: u32) -> Result<Arc<Rules>> {
    let snapshot = &session.catalog.snapshot;
    let mut cached = session.shared.domains.0.lock();
    if !cached.catalog.as_ref().is_some_and(|known| Arc::ptr_eq(known, snapshot)) {
        cached.catalog = Some(snapshot.clone());
        cached.rules.clear();
    }
    if let Some(found) = cached.rules.get(&oid) {
        return Ok(found.clone());
    }
    let missing = || Error::new(sqlstate::UNDEFINED_OBJECT, format!("type with OID {oid} does not exist"));
    let ty = snapshot.type_by_id(DescriptorId(oid)).ok_or_else(missing)?;
    let mut rules =
        Rules { ty: ty.clone(), base: snapshot.column_type_of(ty), not_null: false, checks: Vec::new() };
    while let Some(domain) =
        rules.base.domain().and_then(|oid| snapshot.type_by_id(DescriptorId(oid))?.domain())
    {
        rules.base.typmod = domain.base.typmod;
        rules.not_null |= domain.not_null;
        for check in domain.checks.iter().rev() {
            rules.checks.push((
                check.name.clone(),
                sql::bind_domain_expr(&check.expr, rules.base, &session.catalog)?,
            ));
        }
    }
    rules.checks.reverse();
    let rules = Arc::new(rules);
    cached.rules.insert(oid, rules.clone());
    Ok(rules)
}

impl Rules {
    fn check(&self, session: &StatementSession, value: Datum, explicit: bool) -> Result<Datum> {
        let eval = EvalContext::of(session);
        let value = cast::apply_typmod(value, self.base, explicit)?;
        let value = sql_eval::domains::checked(value, self.base, explicit, &eval)?;
        let violation = |code, message: &dyn Fn(&str) -> String| {
            let name = system_views::type_name(&session.catalog, self.ty.id.0).unwrap_or_default();
            let mut error = Error::new(code, message(&name));
            let fields = error.fields_mut();
            fields.schema =
                session.catalog.snapshot.schema_by_id(self.ty.schema).map(|schema| schema.name.clone());
            fields.data_type = Some(self.ty.name.clone());
            error
        };
        if self.not_null && value.is_null() {
            return Err(violation(sqlstate::NOT_NULL_VIOLATION, &|name| {
                format!("domain {name} does not allow null values")
            }));
        }
        for (check, condition) in &self.checks {
            if condition.eval(std::slice::from_ref(&value), &eval)?.as_bool() == Some(false) {
                let message =
                    |name: &str| format!("value for domain {name} violates check constraint \"{check}\"");
                return Err(violation(sqlstate::CHECK_VIOLATION, &message).constraint(check));
            }
        }
        Ok(value)
    }
}
