//! Calls a routine: checks the privilege, resolves its types, and passes it to its language.

use std::sync::Arc;

use catalog::{DescriptorId, Language, RoutineDescriptor};
use datum::error::sqlstate;
use datum::{ColumnType, Datum, Error, Result, Type};
use exec_operators::{Cx, Deep};
use exec_state::session::{Invocation, TriggerData};
use exec_state::transaction::StatementSession;
use sql_eval::routine::{HEADER, Mark};

use crate::session::{Frame, NestedSession, Session};

/// Makes the call that an expression waits for, and records its result for the next evaluation of the row.
pub(super) fn call_function<'a>(cx: &'a mut Cx<'_>) -> Deep<'a, Result<()>> {
    Deep::new(async move {
        let session = cx.session().clone();
        let Some((args, types)) = session.recorded.take_pending_call() else { return Ok(()) };
        let call = invocation(&session, &args, &types)?;
        let rows = match skips(&call) {
            true if call.routine.set => Vec::new(),
            true => vec![Datum::Null],
            false => invoke(NestedSession::enter(cx)?.session(), &call).await?,
        };
        check_tables_in_use(cx)?;
        rows.iter().try_for_each(|row| check_row(&call, row))?;
        let rows = match call.routine.returns.declared().filter(|ty| ty.named_domain().is_some()) {
            Some(domain) => within_domain(rows, domain, cx).await?,
            None => rows,
        };
        session.recorded.note_called(Datum::Oid(call.routine.id.0), rows.into());
        Ok(())
    })
}

/// Calls a trigger function. It sees the writes that the statement has made so far. Returns a record or NULL.
pub(super) async fn call_trigger(
    cx: &mut Cx<'_>,
    routine: DescriptorId,
    data: &TriggerData,
) -> Result<Datum> {
    let call = Invocation {
        routine: find(cx.session(), routine)?,
        args: Vec::new(),
        types: Vec::new(),
        result: Type::Record,
        columns: None,
        trigger: Some(data),
        semantics: datum::semantics::Semantics::Current,
        collation: None,
    };
    let rows = invoke(NestedSession::enter(cx)?.session(), &call).await?;
    Ok(rows.into_iter().next().unwrap_or(Datum::Null))
}

/// Runs a routine in a session that has a transaction. Returns one value for each row of its result.
pub(crate) fn invoke<'a>(session: &'a mut Session, call: &'a Invocation<'a>) -> Deep<'a, Result<Vec<Datum>>> {
    Deep::new(async move {
        let mut frame = Frame::enter(session, call)?;
        frame.yield_point().await?;
        frame.follow_catalog().await?;
        let scope = frame.begin_checks();
        let result = dispatch(&mut frame, call).await;
        if let Some(scope) = scope {
            let failure = result.as_ref().err().cloned();
            frame.end_checks(scope, failure).await?;
        }
        result.map_err(|mut error| {
            // It is a position in a statement of the routine, and the client would look for it in its own.
            error.fields_mut().position = None;
            error
        })
    })
}

async fn dispatch(frame: &mut Frame<'_>, call: &Invocation<'_>) -> Result<Vec<Datum>> {
    match call.routine.language {
        _ if call.routine.aggregate.is_some() => super::aggregate::call(frame, call).await,
        Language::Sql => super::sql_body::call(frame, call).await,
        Language::PlPgSql => crate::plpgsql::call(frame, call).await,
        Language::C => Box::pin(super::tablefunc::call(frame, call)).await,
    }
}

/// Checks results against their domain. The row of the caller is under way, so the checks run in the nested session.
async fn within_domain(rows: Vec<Datum>, domain: ColumnType, cx: &mut Cx<'_>) -> Result<Vec<Datum>> {
    let check =
        |value| sql_eval::domains::check_call(sql_eval::Expr::Const(value, domain.ty), domain, false, "");
    let checks: Vec<sql_eval::Expr> = rows.into_iter().map(check).collect();
    NestedSession::enter(cx)?.session().evaluate(&checks, Arc::from([])).await
}

/// Returns 55006 if a function has changed how a table of the calling query is stored. The query would go on with the
/// old columns and indexes.
fn check_tables_in_use(cx: &mut Cx<'_>) -> Result<()> {
    let (before, now) = (&cx.state.session.catalog.snapshot, &cx.tx.catalog);
    let Some(query) = cx.state.calls.query.as_ref().filter(|_| before.local != now.local) else {
        return Ok(());
    };
    let shape = |table: &Arc<catalog::TableDescriptor>| {
        let columns: Vec<_> = table.columns.iter().map(|c| (c.id, c.ty.ty.oid(), c.nullable)).collect();
        let indexes: Vec<_> = table.indexes.iter().map(|index| index.id).collect();
        (table.storage_id, columns, indexes, table.checks.len(), table.foreign_keys.len())
    };
    let used = query.depends_on.iter().map(|(id, _)| *id).collect();
    for table in &exec_operators::dml::changed::with_descendants(used, before) {
        // Other transactions can change the partitions that the query has not locked.
        if cx.tx.has_changed(table.id) && now.table_by_id(table.id).map(shape) != Some(shape(table)) {
            let message = format!(
                "cannot alter table \"{}\" because it is being used by active queries in this session",
                table.name
            );
            return Err(Error::new(sqlstate::OBJECT_IN_USE, message));
        }
    }
    Ok(())
}

/// Returns 42804 if a record has other columns than the caller expects.
fn check_row(call: &Invocation<'_>, row: &Datum) -> Result<()> {
    let (Datum::Record(row), Some(columns), Type::Record) = (row, &call.columns, call.result) else {
        return Ok(());
    };
    let differs =
        |(_, (ty, (_, wanted))): &(usize, (&Type, &(String, ColumnType)))| ty.oid() != wanted.ty.oid();
    let detail = match row.types.iter().zip(columns).enumerate().find(differs) {
        _ if row.fields.len() != columns.len() => {
            format!(
                "Returned row contains {} attributes, but query expects {}.",
                row.fields.len(),
                columns.len()
            )
        }
        Some((at, (ty, (_, wanted)))) => {
            format!("Returned type {ty} at ordinal position {}, but query expects {}.", at + 1, wanted.ty)
        }
        None => return Ok(()),
    };
    let message = "function return row and query-specified return row do not match";
    Err(Error::new(sqlstate::DATATYPE_MISMATCH, message).detail(detail))
}

/// Whether a strict function has a NULL argument.
fn skips(call: &Invocation<'_>) -> bool {
    let mut params = call.routine.params.iter().zip(&call.args);
    call.routine.strict && params.any(|(param, value)| param.mode.is_input() && value.is_null())
}

pub(crate) fn find(session: &StatementSession, id: DescriptorId) -> Result<Arc<RoutineDescriptor>> {
    session.catalog.snapshot.routine_by_id(id).cloned().ok_or_else(|| {
        Error::new(sqlstate::UNDEFINED_FUNCTION, format!("function with OID {} does not exist", id.0))
    })
}

/// The call that these arguments describe (see [`sql_eval::routine`]). Returns 42501 without the privilege EXECUTE.
pub(crate) fn invocation(
    session: &StatementSession,
    args: &[Datum],
    types: &[Type],
) -> Result<Invocation<'static>> {
    let semantics = sql_eval::routine::semantics(types);
    let is_doubtful = Mark::Doubtful.is_in(types.first().copied());
    let collation = sql_eval::routine::collation(args)
        .and_then(|oid| session.catalog.snapshot.collation_by_id(DescriptorId(oid)));
    let collation = collation.map(|own| own.collation()).transpose()?;
    let ([Datum::Oid(id), _, expected, values @ ..], Some([result, types @ ..])) =
        (args, types.get(HEADER - 1..))
    else {
        return Err(Error::internal("a call of a user function has no header"));
    };
    let routine = find(session, DescriptorId(*id))?;
    session.rights.require_routine(&routine)?;
    sql::check_duplicate_call(&routine, is_doubtful, &session.catalog)?;
    if routine.returns.is_trigger() {
        let message = "trigger functions can only be called as triggers";
        return Err(Error::new(sqlstate::FEATURE_NOT_SUPPORTED, message));
    }
    let mut given = values.iter().zip(types);
    let passed: Vec<Option<(&Datum, &Type)>> =
        routine.params.iter().map(|param| if routine.takes(param) { given.next() } else { None }).collect();
    let known: Vec<Option<Type>> = passed.iter().map(|arg| arg.map(|(_, ty)| *ty)).collect();
    let types: Vec<Type> = routine
        .params
        .iter()
        .map(|param| session.catalog.present_type(routine.resolve(param.ty, &known).unwrap_or(Type::Text)))
        .collect();
    let args = routine.params.iter().zip(&passed).map(|(param, arg)| match arg {
        Some((value, _)) if param.mode.is_input() => (*value).clone(),
        _ => Datum::Null,
    });
    let args = args.chain(values.last().filter(|_| routine.aggregate.is_some()).cloned()).collect();
    let columns = match expected {
        Datum::Record(row) => {
            let column = |(at, ty): (usize, &Type)| {
                let typmod = if let Some(Datum::Int4(typmod)) = row.fields.get(at) { *typmod } else { -1 };
                (row.name(at).to_string(), ColumnType::with_typmod(*ty, typmod))
            };
            Some(row.types.iter().enumerate().map(column).collect())
        }
        _ => None,
    };
    Ok(Invocation { routine, args, types, result: *result, columns, trigger: None, semantics, collation })
}
