//! The descriptors and expressions of a step as bytes.

use std::sync::Arc;

use bytes::Bytes;
use catalog::{Descriptor, IndexId, Snapshot, TableDescriptor, encoding};
use datum::Result;
use datum::volatility::Volatility;
use datum::wire::Wire as _;
use exec_state::basics::error::corrupt;
use exec_state::basics::planted::{self, Bug};
use exec_state::node::Node;
use sql_eval::function::Function;
use sql_eval::{Expr, routine};

/// The functions that the encoding of expressions lacks, because no leaseholder calls them. Such a call travels as a
/// row: a register with its position here, and its arguments. Expressions over one table have no registers of their own.
fn session_functions() -> Vec<&'static Function> {
    let of_routine = |declared| match routine::call(declared, Vec::new()) {
        Expr::Call { function, .. } => Some(function),
        _ => None,
    };
    let routines = [Volatility::Immutable, Volatility::Stable, Volatility::Volatile].map(of_routine);
    routines.into_iter().flatten().chain([&sql_eval::domains::CHECK]).collect()
}

/// A table without its version, which differs in each run of a statement. Codebooks are large, so it has only those of
/// the indexes that are `filled`.
pub fn table_bytes(table: &TableDescriptor, filled: &[IndexId]) -> Result<Bytes> {
    let mut table = TableDescriptor { version: 0, ..table.clone() };
    let is_needed = |id: IndexId| filled.contains(&id) && !planted::on(Bug::BuildWithoutCodebook);
    table.indexes.iter_mut().filter(|it| !is_needed(it.id)).for_each(|it| it.method.forget_training());
    Ok(encoding::encode(&Descriptor::Table(Arc::new(table)))?.into())
}

/// A catalog with the table of [`table_bytes`], and that table. It has a new version, and the types of the catalog.
pub(super) fn with_table(
    catalog: &Snapshot,
    bytes: &[u8],
    node: &Node,
) -> Result<(Snapshot, Arc<TableDescriptor>)> {
    let missing = || corrupt("a step of a schema change has no table");
    let Descriptor::Table(mut table) = encoding::decode(bytes)? else { return Err(missing()) };
    Arc::make_mut(&mut table).version = node.catalog.next_version();
    let id = table.id;
    let catalog = catalog.with_descriptors(&[(id, Some(&Descriptor::Table(table)))]);
    let table = catalog.table_by_id(id).cloned().ok_or_else(missing)?;
    Ok((catalog, table))
}

/// An expression over a row.
///
/// # Errors
/// That of [`super::needs_blocking`] if the bytes would mean another one.
pub fn expr_bytes(expr: &Expr) -> Result<Bytes> {
    let functions = session_functions();
    let sent = expr.transform(&mut |part| {
        let Expr::Call { function, args, ty } = &part else { return part };
        let Some(at) = functions.iter().position(|known| std::ptr::eq(*known, *function)) else {
            return part;
        };
        Expr::Row([Expr::Register(at as u32, *ty)].into_iter().chain(args.iter().cloned()).collect(), None)
    });
    let bytes = sent.to_bytes();
    match self::expr(&bytes) {
        Ok(again) if format!("{again:?}") == format!("{expr:?}") => Ok(bytes.into()),
        _ => Err(super::needs_blocking("One of its expressions cannot be sent to other nodes.")),
    }
}

/// The inverse of [`expr_bytes`].
pub(super) fn expr(bytes: &[u8]) -> Result<Expr> {
    let sent = Expr::from_bytes(bytes).map_err(|_| corrupt("a schema change has an unknown expression"))?;
    let functions = session_functions();
    Ok(sent.transform(&mut |part| {
        let Expr::Row(fields, None) = &part else { return part };
        let Some((Expr::Register(at, ty), args)) = fields.split_first() else { return part };
        let Some(&function) = functions.get(*at as usize) else { return part };
        Expr::Call { function, args: args.to_vec(), ty: *ty }
    }))
}

#[cfg(test)]
mod tests {
    use datum::{Datum, Type};

    use super::*;

    #[test]
    fn calls_of_routines_keep_their_volatility() {
        for declared in [Volatility::Immutable, Volatility::Stable, Volatility::Volatile] {
            let args = vec![Expr::Column(1, Type::Int4)];
            let call =
                routine::call(declared, routine::arguments(20_000, "f", (Datum::Null, Type::Int8), args));
            let sent = expr(&expr_bytes(&Expr::is_null_value(call.clone())).unwrap()).unwrap();
            assert!(sent.calls_routine());
            assert_eq!(sent.declared_volatility(), call.declared_volatility());
        }
    }
}
