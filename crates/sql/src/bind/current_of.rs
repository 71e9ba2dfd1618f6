//! WHERE CURRENT OF.
//!
//! The query of a cursor also returns the primary keys of its tables, in columns without a name. The session removes
//! these columns, and remembers their values for the current row. CURRENT OF compares the target's key with them.
//! The key of a table with descendants is its `tableoid`, and the record from which its `ctid` is made.

use catalog::system_tables::pg_catalog::PG_CURSORS;
use catalog::{DescriptorId, RelationKind, TableDescriptor, layout};
use datum::volatility::Volatility;
use datum::{Datum, Error, Result, Type};
use sql_eval::Expr;
use sql_eval::builtin::tid;
use sql_eval::function::{self, ArgType, Comparison, Function, ReturnType};

use super::Binder;
use super::writable::WriteTarget;
use crate::logical::{ColId, Rel};
use crate::parse::ast::Name;
use crate::stack::with_stack;

/// The name under which the session is asked for a key column of a cursor's current row. The arguments are the name of
/// the cursor, the table, and the id of the column.
pub const CURRENT_OF: &str = "current of";

/// The name of that call in a plan.
pub const CURSOR_KEY_CALL: &str = "current_of";

static CURSOR_KEY: Function = Function {
    name: CURSOR_KEY_CALL,
    oid: 0,
    args: &[ArgType::Exact(Type::Text), ArgType::Exact(Type::Oid), ArgType::Exact(Type::Oid)],
    variadic: false,
    ret: ReturnType::AnyElement,
    strict: false,
    volatility: Volatility::Stable,
    eval: |args, context| context.session.call(CURRENT_OF, args),
    typed: None,
    comparison: None,
    operator: None,
};

impl Binder<'_> {
    /// Adds the primary keys of the tables whose rows a cursor returns one by one.
    pub(super) fn with_cursor_keys(&mut self, mut rel: Rel) -> Result<Rel> {
        self.settle_unknown(&mut rel)?;
        let mut exprs: Vec<(ColId, Expr)> = rel.cols().into_iter().map(|id| (id, self.column(id))).collect();
        let (shown, mut firsts) = (exprs.len(), Vec::new());
        updatable_scans(&rel, false, &mut firsts);
        let scans: Vec<_> = self.scans.iter().filter(|(first, _)| firsts.contains(first)).cloned().collect();
        for (first, table) in &scans {
            if scans.iter().filter(|(_, other)| other.id == table.id).count() > 1 {
                continue;
            }
            for at in layout::primary_key_ordinals(table) {
                let Some(key) = self.hand_up(&mut rel, first + at as ColId) else { continue };
                let id = self.new_col("", table.columns[at].ty);
                self.cols[id as usize].origin = Some((table.id, table.columns[at].id));
                exprs.push((id, self.column(key)));
            }
        }
        Ok(if exprs.len() == shown { rel } else { Rel::Project { input: Box::new(rel), exprs } })
    }

    /// The conditions for the row that a cursor is on. `old` are the ids of the target's columns.
    pub(super) fn current_of(
        &mut self,
        cursor: &Name,
        target: &WriteTarget,
        old: &[ColId],
    ) -> Result<Vec<Expr>> {
        let table = &target.table;
        if target.shown.id != table.id || matches!(table.kind, RelationKind::View { .. }) {
            return Err(Error::new(
                datum::error::sqlstate::FEATURE_NOT_SUPPORTED,
                "WHERE CURRENT OF on a view is not implemented",
            ));
        }
        // The session passes its cursors to statements that depend on this table.
        self.depends.push((DescriptorId(PG_CURSORS.oid), 0));
        // In a routine, a variable holds the name of the cursor.
        let variable =
            self.routine.variables.map(|variables| variables.lookup(&[&cursor.text])).transpose()?.flatten();
        let name = variable.filter(|value| value.ty() == Type::RefCursor);
        let name = name.unwrap_or_else(|| Expr::Const(Datum::text(&cursor.text), Type::Text));
        let oid = |id: u32| Expr::Const(Datum::Oid(id), Type::Oid);
        let mut conditions = Vec::new();
        let key = if table.is_tree() {
            layout::declared_key_ordinals(table)
        } else {
            layout::primary_key_ordinals(table)
        };
        for at in key {
            let (column, name) = (&table.columns[at], name.clone());
            let ty = column.ty.ty;
            let key =
                Expr::Call { function: &CURSOR_KEY, args: vec![name, oid(table.id.0), oid(column.id)], ty };
            let comparable = |side: Expr| if ty == Type::Record { tid::of_key(side, false) } else { side };
            let args = vec![comparable(self.column(old[at])), comparable(key)];
            let function = function::comparison(Comparison::Eq, args[0].ty())
                .ok_or_else(|| Error::internal("a key without ="))?;
            conditions.push(Expr::Call { function, args, ty: Type::Bool });
        }
        Ok(conditions)
    }

    /// Whether the column at this position belongs to the key by which a cursor finds a row.
    pub(super) fn is_cursor_key(&self, table: &TableDescriptor, at: usize) -> bool {
        if !table.is_tree() {
            return layout::primary_key_ordinals(table).contains(&at);
        }
        let members = catalog::with_descendants(table.id, |id| self.catalog.table_by_id(id));
        members.iter().any(|member| {
            let own = member.column_named(&table.columns[at].name);
            own.is_some_and(|own| layout::primary_key_ordinals(member).contains(&own))
        })
    }
}

/// The first columns of the scans that give one row for each row of the result. A join counts only with FOR UPDATE.
fn updatable_scans(rel: &Rel, is_locked: bool, out: &mut Vec<ColId>) {
    with_stack(|| match rel {
        Rel::Scan { cols, .. } => out.extend(cols.first()),
        Rel::LockRows { input, .. } => updatable_scans(input, true, out),
        Rel::Join { left, right, .. } if is_locked => {
            updatable_scans(left, true, out);
            updatable_scans(right, true, out);
        }
        Rel::Project { input, .. }
        | Rel::Filter { input, .. }
        | Rel::Barrier { input }
        | Rel::Sort { input, .. }
        | Rel::Limit { input, .. }
        | Rel::Apply { input, .. } => updatable_scans(input, is_locked, out),
        _ => {}
    })
}
