//! The text of regoper and regoperator. A built-in operator is in `pg_catalog`, or in the schema of its extension.

use catalog::names::name_parts;
use catalog::{CatalogView, DescriptorId, SessionCatalog};
use datum::{Datum, Type};
use sql::deparse::quote_identifier;
use sql_eval::function::{Operator, all_operators, operators};

use super::{type_name, type_oid};
use crate::extensions::schema_of;
use crate::procs::operands;

/// Finds an operator by `s.+(integer,integer)`, or by `+` if only one has that symbol.
pub(super) fn find(catalog: &SessionCatalog, written: &str) -> Option<u32> {
    let parts = written.trim().strip_suffix(')').and_then(|rest| rest.split_once('('));
    let name = parts.map_or(written, |(name, _)| name).trim();
    let (schema, symbol) = match name.rsplit_once('.') {
        Some((schema, symbol)) => (Some(catalog.schema(&name_parts(schema).pop()?)?.id), symbol.trim()),
        None => (None, name),
    };
    let operand = |ty: &str| {
        if ty.eq_ignore_ascii_case("none") { Some(0) } else { type_oid(catalog, &Datum::text(ty)) }
    };
    let types = match parts {
        Some((_, list)) => Some(list.split(',').map(str::trim).map(operand).collect::<Option<Vec<u32>>>()?),
        None => None,
    };
    let found = built_in(catalog, schema, symbol);
    let own = match (&types, found.as_slice()) {
        (Some(types), all) => all.iter().find(|it| types.as_slice() == operands(it)).map(|it| it.oid),
        (None, [only]) => Some(only.oid),
        (None, _) => None,
    };
    own.or_else(|| crate::auxiliaries::operator_named(catalog, schema, symbol, types.as_deref()))
}

/// A built-in operator as a value of `ty`. It has its schema unless the text finds it without that.
pub(super) fn built_in_name(catalog: &SessionCatalog, ty: Type, oid: u32) -> Option<String> {
    let operator = all_operators().iter().find(|operator| operator.oid == oid)?;
    let schema = catalog.schema_by_id(schema_of(catalog, oid)?)?;
    let visible = built_in(catalog, None, operator.symbol);
    let is_found = visible.iter().any(|it| it.oid == oid) && (ty == Type::RegOperator || visible.len() == 1);
    let prefix = if is_found { String::new() } else { format!("{}.", quote_identifier(&schema.name)) };
    if ty == Type::RegOper {
        return Some(format!("{prefix}{}", operator.symbol));
    }
    let [left, right] = operands(operator)
        .map(|side| if side == 0 { Some("NONE".to_owned()) } else { type_name(catalog, side) });
    Some(format!("{prefix}{}({},{})", operator.symbol, left?, right?))
}

/// The built-in operators with a symbol in a schema, or else in the search path.
fn built_in(catalog: &SessionCatalog, schema: Option<DescriptorId>, symbol: &str) -> Vec<&'static Operator> {
    let is_searched = |own: DescriptorId| match schema {
        Some(schema) => schema == own,
        None => catalog.path.iter().any(|schema| schema.id == own),
    };
    operators(symbol).iter().filter(|it| schema_of(catalog, it.oid).is_some_and(is_searched)).collect()
}
