//! [`Uses`]: the tables, columns and functions that a statement needs privileges for.
//!
//! The binder only collects them. As in PostgreSQL, they are checked when the statement runs, not when it is prepared.

use catalog::access::{Privileges, Rights};
use catalog::{ColumnId, DescriptorId, SECURITY_INVOKER, TableDescriptor};
use datum::volatility::Volatility;
use datum::{Result, Type};
use sql_eval::Expr;
use sql_eval::function::{ArgType, Function, ReturnType};

use super::Binder;
use super::set_functions::set_functions;
use crate::logical::{ColId, Rel};
use crate::plan::WindowFunctionKind;
use crate::stack::with_stack;

/// nextval for an identity column. It needs no privilege on the sequence, so the session knows it by another name.
pub(super) static NEXT_IDENTITY: Function = Function {
    name: "nextval",
    oid: 1574,
    args: &[ArgType::Exact(Type::RegClass)],
    variadic: false,
    ret: ReturnType::Exact(Type::Int8),
    strict: true,
    volatility: Volatility::Volatile,
    eval: |args, context| context.session.call(IDENTITY_NEXTVAL, args),
    typed: None,
    comparison: None,
    operator: None,
};

/// The name under which the session is asked for the next value of an identity column.
pub const IDENTITY_NEXTVAL: &str = "nextval for identity";

/// Whether this is the call behind an identity column. As in PostgreSQL, it needs no EXECUTE on nextval.
pub fn is_identity_nextval(function: &Function) -> bool {
    std::ptr::eq(function, &NEXT_IDENTITY)
}

/// The tables, columns and functions that a statement needs privileges for.
#[derive(Clone, Debug, Default)]
pub struct Uses {
    /// Tables, views and sequences, once for each place that names them.
    pub tables: Vec<TableUse>,
    /// The OIDs and names of functions. Complete only for a user whose privileges are limited.
    pub functions: Vec<(u32, &'static str)>,
    /// The parameters whose types were not given.
    pub inferred_params: Vec<super::literals::InferredParam>,
    /// In a read of the past: how old rows could decide about the client's rights.
    pub past: Option<Box<super::past_lookups::PastUses>>,
}

/// One use of a table, view or sequence.
#[derive(Clone, Debug)]
pub struct TableUse {
    /// The relation.
    pub table: DescriptorId,
    /// The owner of the view that uses it. Without one, the current user needs the privileges.
    pub role: Option<DescriptorId>,
    /// Privileges that are needed on the whole relation.
    pub whole: Privileges,
    /// Privileges that are needed on these columns. Without columns, any column is enough.
    pub on_columns: Vec<(Privileges, Vec<ColumnId>)>,
    /// The rows of its partitions and children are read too.
    reads_children: bool,
    /// The statement's ids for its columns. Those that the text names need SELECT.
    pub(super) readable: Vec<(ColId, ColumnId)>,
}

impl TableUse {
    /// Adds a privilege that is needed on these columns.
    pub(super) fn need(&mut self, privilege: Privileges, columns: impl IntoIterator<Item = ColumnId>) {
        match self.on_columns.iter_mut().find(|(known, _)| *known == privilege) {
            Some((_, known)) => known.extend(columns),
            None => self.on_columns.push((privilege, columns.into_iter().collect())),
        }
    }

    /// Checks the privileges.
    ///
    /// # Errors
    /// 42501.
    pub fn check(&self, rights: &Rights) -> Result<()> {
        let owner = self.role.map(|role| rights.of(role));
        let who = owner.as_ref().unwrap_or(&rights.user);
        let is_checked = !who.unrestricted || rights.earlier().is_some();
        let Some(table) = rights.object(self.table).filter(|_| is_checked) else { return Ok(()) };
        let has = |(needed, columns): &(_, Vec<_>)| rights.has_on_columns(who, &table, *needed, columns);
        let is_allowed = rights.privileges(who, &table).0.has(self.whole) && self.on_columns.iter().all(has);
        let columns = self.on_columns.iter().flat_map(|(_, columns)| columns);
        let hides_child = self.reads_children
            && rights.earlier().is_some()
            && rights.hides_former_child(self.table, &columns.clone().copied().collect::<Vec<ColumnId>>());
        if is_allowed && !hides_child && !rights.hides_past(self.table, columns) {
            Ok(())
        } else {
            Err(rights.denied(&table))
        }
    }
}

impl Binder<'_> {
    /// Records a use of a relation, for which this privilege is needed on some column.
    pub(super) fn note_use(&mut self, table: DescriptorId, privilege: Privileges) -> &mut TableUse {
        let on_columns = if privilege.is_empty() { Vec::new() } else { vec![(privilege, Vec::new())] };
        let (role, at) = (self.policies.view_owner, self.uses.tables.len());
        self.uses.tables.push(TableUse {
            table,
            role,
            whole: Privileges::NONE,
            on_columns,
            reads_children: false,
            readable: Vec::new(),
        });
        &mut self.uses.tables[at]
    }

    /// Records a table or view of FROM, whose columns have these ids.
    pub(super) fn note_read(&mut self, table: &TableDescriptor, ids: &[ColId]) {
        let readable = ids.iter().zip(&table.columns).map(|(id, column)| (*id, column.id));
        let used = self.note_use(table.id, Privileges::SELECT);
        used.readable = readable.collect();
        used.reads_children = table.is_tree();
    }

    /// The role whose rights apply inside of a view; `None` for the current user.
    pub(super) fn owner_inside(&self, view: &TableDescriptor) -> Option<DescriptorId> {
        let owner = self.catalog.rights()?.object(view.id)?.owner;
        (!view.is_on(SECURITY_INVOKER)).then_some(owner)
    }

    /// Whether the text names one of these columns.
    pub(super) fn reads_any(&self, ids: &[ColId]) -> bool {
        let ids = self.with_computed(ids);
        self.seen.iter().any(|(id, _)| ids.contains(id))
    }

    /// Records the functions that a statement calls.
    pub(super) fn note_functions(&mut self, rel: &Rel) {
        if self.catalog.rights().is_some_and(|rights| !rights.user.unrestricted) {
            for rel in self.ctes.iter().map(|cte| &cte.rel).chain([rel]) {
                functions_of(rel, &mut self.uses.functions);
            }
        }
    }

    /// The same for an expression that is not part of a query.
    pub(super) fn note_functions_in(&mut self, expr: &Expr) {
        if self.catalog.rights().is_some_and(|rights| !rights.user.unrestricted) {
            functions_in(expr, &mut self.uses.functions);
        }
    }

    /// The uses of the whole statement.
    pub(super) fn finish_uses(&mut self) -> Uses {
        let mut named: Vec<ColId> = self.seen.iter().map(|(id, _)| *id).collect();
        named.sort_unstable();
        for table in &mut self.uses.tables {
            let mut read = std::mem::take(&mut table.readable);
            read.retain(|(id, _)| named.binary_search(id).is_ok());
            if !read.is_empty() {
                table.need(Privileges::SELECT, read.into_iter().map(|(_, column)| column));
            }
        }
        self.uses.functions.sort_unstable();
        self.uses.functions.dedup();
        std::mem::take(&mut self.uses)
    }
}

/// Adds the OIDs and names of the built-in functions that an expression needs EXECUTE for.
pub fn functions_in(expr: &Expr, out: &mut Vec<(u32, &'static str)>) {
    expr.walk(&mut |part| {
        // The privilege on a user's function is checked at each call.
        if let Expr::Call { function, .. } | Expr::AnyAll { function, .. } = part
            && function.name != sql_eval::routine::NAME
            && !is_identity_nextval(function)
        {
            out.push((function.oid, function.name));
        }
    });
}

fn functions_of(rel: &Rel, out: &mut Vec<(u32, &'static str)>) {
    for expr in rel.exprs() {
        functions_in(expr, out);
    }
    // The tree has only the names of these, so all functions of the name count.
    let sets = |name| set_functions(name).iter().map(|function| (function.oid, function.name));
    match rel {
        Rel::Functions { calls, .. } => out.extend(calls.iter().flat_map(|call| sets(call.0))),
        Rel::ProjectSet { calls, .. } => out.extend(calls.iter().flat_map(|call| sets(call.1))),
        Rel::Aggregate { aggs, .. } => {
            out.extend(aggs.iter().map(|(_, call)| (call.function.oid, call.function.name)))
        }
        Rel::Window { calls, .. } => out.extend(calls.iter().filter_map(|(_, call)| match &call.function {
            WindowFunctionKind::Aggregate(call) => Some((call.function.oid, call.function.name)),
            // It was noted when it was chosen.
            WindowFunctionKind::Window(_) => None,
        })),
        _ => {}
    }
    with_stack(|| rel.inputs().into_iter().for_each(|input| functions_of(input, out)));
}
