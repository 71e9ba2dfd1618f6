//! What binding does differently for the versions of PostgreSQL. A view is bound in the version that has created it.

use std::sync::Arc;

use catalog::{Compatibility, DescriptorId, TableDescriptor, system};
use datum::builtin::Builtin;
use datum::volatility::Volatility;
use datum::{Datum, Error, Result, Type};
use sql_eval::function::{ArgType, Function, ReturnType};
use sql_eval::{EvalContext, Expr};

use super::Binder;
use super::scope::Referent;
use crate::logical::{ColId, Rel};
use crate::parse::ast::{Name, Pos};

/// `format(text, VARIADIC array)` that quotes as version 18. It has the arguments of [`sql_eval::variadic::call`].
static SPREAD_FORMAT: Function = Function {
    name: "variadic format",
    oid: 0,
    args: &[ArgType::Any],
    variadic: true,
    ret: ReturnType::Exact(Type::Text),
    strict: false,
    volatility: Volatility::Stable,
    eval: |_, _| Err(Error::internal("VARIADIC is evaluated without the types of its arguments")),
    typed: Some(spread_format),
    comparison: None,
    operator: None,
};

fn spread_format(args: &[Datum], types: &[Type], ctx: &EvalContext<'_>) -> Result<Datum> {
    let original = sql_eval::variadic::call(&SPREAD_FORMAT, Vec::new());
    let Expr::Call { function, .. } = original else { return Err(Error::internal("VARIADIC is no call")) };
    sql_eval::keywords::scope(true, || function.call(args, types, ctx))
}

impl Binder<'_> {
    /// The version of the text that is being bound.
    pub(crate) fn compatibility(&self) -> Compatibility {
        self.views.compatibility.unwrap_or_else(|| self.catalog.compatibility())
    }

    /// A table by name, with the columns of that version.
    pub(super) fn table_in_version(&self, schema: DescriptorId, name: &str) -> Option<Arc<TableDescriptor>> {
        let table = self.catalog.table(schema, name)?;
        system::in_version(&table, self.compatibility()).cloned()
    }

    /// The scan of a system table, and the ids of the columns that `table` has.
    pub(super) fn scan_virtual(&mut self, table: &Arc<TableDescriptor>) -> (Rel, Vec<ColId>) {
        let Some((computed, positions)) = system::computed_form(table) else {
            let cols = self.table_cols(table);
            return (Rel::Virtual { table: table.clone(), cols: cols.clone() }, cols);
        };
        let cols = self.table_cols(computed);
        let shown: Vec<ColId> = positions.into_iter().map(|at| cols[at]).collect();
        for (id, column) in shown.iter().zip(&table.columns) {
            self.cols[*id as usize].origin = Some((table.id, column.id));
        }
        (Rel::Virtual { table: computed.clone(), cols }, shown)
    }

    /// The column that psql 15 and 16 mean in `\l` and `\dO`, where they use a name that version 18 has changed.
    pub(super) fn renamed_system_column(&mut self, table: &[Name], column: &Name) -> Option<Expr> {
        let text = match column.text.as_str() {
            "daticulocale" => "datlocale",
            "colliculocale" => "colllocale",
            _ => return None,
        };
        let mut name = table.to_vec();
        name.push(Name { text: text.into(), pos: column.pos });
        let Ok(Referent::Column(id)) = self.resolve(&name, column.pos) else { return None };
        Some(self.column(id))
    }

    /// The addresses of a connection are texts by default, like `pg_stat_activity.client_addr`.
    pub(super) fn with_address_type(&self, call: Expr) -> Expr {
        let is_address = matches!(&call, Expr::Call { function, ty: Type::Text, .. }
            if matches!(function.name, "inet_client_addr" | "inet_server_addr"));
        if !is_address || self.stored_text || !self.compatibility().is_18() {
            return call;
        }
        Expr::Cast { expr: Box::new(call), to: Type::Builtin(Builtin::Inet).into(), explicit: true }
    }

    /// Lets `quote_ident` and `format` know the key words of this version. An index or a check must not depend on the
    /// session, and so neither must a routine, which it may call.
    pub(super) fn with_keywords(&self, mut call: Expr) -> Expr {
        let is_spread = sql_eval::variadic::parts(&call).is_some_and(|(name, ..)| name == "format");
        if let Expr::Call { function, .. } = &mut call
            && self.compatibility().is_18()
            && self.routine.variables.is_none()
            && !self.is_stored_expression()
            && !self.is_deparsed()
        {
            *function = if is_spread { &SPREAD_FORMAT } else { sql_eval::keywords::of_version_18(function) };
        }
        call
    }

    /// `pg_get_sequence_data` in FROM. pg_dump calls it for all sequences, so it is NULL for one that may not be read.
    pub(super) fn sequence_data(&mut self, call: &Expr, pos: Pos) -> Result<Option<Expr>> {
        let Expr::Call { function, args, .. } = call else { return Ok(None) };
        let ("pg_get_sequence_data", [sequence]) = (function.name, args.as_slice()) else { return Ok(None) };
        let id = Expr::Cast { expr: Box::new(sequence.clone()), to: Type::Oid.into(), explicit: true };
        let privilege = Expr::Const(Datum::text("SELECT"), Type::Text);
        let may_read =
            self.function_by_name("has_sequence_privilege", vec![(id, pos), (privilege, pos)], pos)?;
        Ok(Some(Expr::Case { whens: vec![(may_read, call.clone())], otherwise: None, ty: Type::Record }))
    }
}
