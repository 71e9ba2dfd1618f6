//! The names that only stored text has. The binder reads them back.
//!
//! A user's routine or collation is written as `"#16390"`, which stays the same when it is renamed or gets overloads.

use catalog::{CollationDescriptor, DescriptorId};
use datum::{Datum, Type};
use sql_eval::Expr;
use sql_parser::ast::Name;

use super::quote_identifier;

/// What the constraints of a domain call the value.
pub const DOMAIN_VALUE: &str = "value";
/// The system column by which a check reads the OID of its table.
pub const TABLE_OID: &str = "tableoid";

/// The name of a routine in stored text.
pub fn stored_routine_name(id: DescriptorId) -> String {
    format!("\"#{}\"", id.0)
}

/// The name of a collation in stored text.
pub fn stored_collation_name(oid: u32) -> String {
    match CollationDescriptor::predefined_by_id(DescriptorId(oid)) {
        Some(predefined) => quote_identifier(&predefined.name),
        None => stored_routine_name(DescriptorId(oid)),
    }
}

/// The id in the stored name of a user's routine or collation.
pub fn stored_id(name: &[Name]) -> Option<DescriptorId> {
    let [name] = name else { return None };
    id_in_name(&name.text)
}

/// The same for the text of a name, without its quotes.
pub fn id_in_name(name: &str) -> Option<DescriptorId> {
    name.strip_prefix('#')?.parse().ok().map(DescriptorId)
}

/// Whether a part of a bound check is its `tableoid`: a cast from `oid` to `oid`, which nothing else produces.
pub fn is_table_oid(expr: &Expr) -> bool {
    match expr {
        Expr::Cast { expr, to, explicit: false } => {
            to.ty == Type::Oid
                && to.named_domain().is_none()
                && matches!(**expr, Expr::Const(Datum::Oid(_), Type::Oid))
        }
        _ => false,
    }
}
