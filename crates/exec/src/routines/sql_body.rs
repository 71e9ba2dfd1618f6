//! The language SQL: runs the statements of a routine, and converts the rows of the last one to its result.

use std::sync::Arc;

use catalog::RoutineDescriptor;
use datum::error::sqlstate;
use datum::{Datum, Error, Result, Type};
use exec_state::session::Invocation;
use exec_state::transaction::StatementSession;
use parking_lot::Mutex;
use sql::{ExpectedResult, Parsed, RoutineParameters, Statement, StatementKind};
use sql_eval::Expr;

use super::{BodyCheck, Piece};
use crate::session::{Frame, PlannedStatement};

/// The statements of a routine, each with its last plan.
struct Body(Vec<(Parsed, Mutex<Option<Arc<Step>>>)>);

struct Step {
    planned: PlannedStatement,
    /// For the last statement: the routine's result, with a row of the statement as parameters.
    result: Option<Expr>,
}

/// Runs a routine. Returns one value for each row of its result.
pub(super) async fn call(frame: &mut Frame<'_>, call: &Invocation<'_>) -> Result<Vec<Datum>> {
    let routine = &*call.routine;
    let body = frame.cached(call, || {
        Ok(Body(sql::parse_body(routine)?.into_iter().map(|parsed| (parsed, Mutex::default())).collect()))
    })?;
    let inputs = routine.params.iter().zip(&call.args).filter(|(param, _)| param.mode.is_input());
    let params: Arc<[Datum]> = inputs.map(|(_, value)| value.clone()).collect();
    if body.0.is_empty() {
        result_of(call, None, &frame.session())?;
    }
    let mut values = Vec::new();
    for (at, (parsed, kept)) in body.0.iter().enumerate() {
        let known = kept.lock().clone().filter(|step| frame.is_current(&step.planned));
        let step = match known {
            Some(step) => step,
            None => {
                let step = plan(frame, call, parsed, at + 1 == body.0.len()).await;
                let step = Arc::new(step.map_err(|error| within(error, routine, "during startup"))?);
                *kept.lock() = Some(step.clone());
                step
            }
        };
        let rows = run(frame, call, &step, &params).await;
        values = rows.map_err(|error| within(error, routine, &format!("statement {}", at + 1)))?;
    }
    if values.is_empty() && !routine.set {
        values.push(Datum::Null);
    }
    Ok(values)
}

async fn plan(frame: &mut Frame<'_>, call: &Invocation<'_>, parsed: &Parsed, is_last: bool) -> Result<Step> {
    if parsed.kind().is_transaction_control() {
        let message = format!("{} is not allowed in an SQL function", parsed.kind().command_tag());
        return Err(Error::new(sqlstate::FEATURE_NOT_SUPPORTED, message));
    }
    let parameters = RoutineParameters::new(&call.routine, &call.types).collated(call.collation);
    let planned = frame.prepare(parsed, &parameters.types(), Some(&parameters)).await?;
    let columns = call.columns.iter().flatten().map(|(_, column)| &column.ty);
    let has_users_types =
        call.types.iter().chain([&call.result]).chain(columns).any(|ty| catalog::is_users(*ty));
    let planned = planned.pinned_if(has_users_types);
    frame.check_allowed(&planned)?;
    let result = is_last.then(|| result_of(call, columns_of(&planned), &frame.session())).transpose()?;
    Ok(Step { planned, result })
}

fn columns_of(planned: &PlannedStatement) -> Option<Vec<(String, Type)>> {
    planned.columns().map(|fields| fields.iter().map(|f| (f.name.clone(), f.ty.ty)).collect())
}

fn result_of(
    call: &Invocation<'_>,
    actual: Option<Vec<(String, Type)>>,
    session: &StatementSession,
) -> Result<Expr> {
    let expected =
        ExpectedResult { routine: &call.routine, ty: call.result, columns: call.columns.as_deref() };
    sql::bind_result(expected, actual.as_deref(), &session.catalog, &session.bind_context(&[]))
}

async fn run(
    frame: &mut Frame<'_>,
    call: &Invocation<'_>,
    step: &Step,
    params: &Arc<[Datum]>,
) -> Result<Vec<Datum>> {
    let result = step.result.as_ref().filter(|_| call.result != Type::Void);
    let max_rows = if result.is_some() && !call.routine.set { 1 } else { u64::MAX };
    let rows = match step.planned.expression() {
        Some(expr) => vec![vec![frame.eval(expr, params).await?]],
        None => frame.run(&step.planned, params.clone(), max_rows).await?.rows,
    };
    let Some(result) = result else { return Ok(Vec::new()) };
    let mut values = Vec::with_capacity(rows.len());
    for mut row in rows {
        values.push(match result {
            Expr::Param(0, _) => row.pop().unwrap_or(Datum::Null),
            _ => frame.eval(result, &row).await?,
        });
    }
    Ok(values)
}

/// Adds a line to the context of an error.
fn within(mut error: Error, routine: &RoutineDescriptor, place: &str) -> Error {
    let line = format!("SQL function \"{}\" {place}", routine.name);
    let context = error.fields_mut().context.get_or_insert_default();
    if !context.is_empty() {
        context.push('\n');
    }
    context.push_str(line.trim_end());
    error
}

/// Binds all statements of a routine, and its result.
pub(super) async fn check_statements(check: &mut BodyCheck<'_, '_>, call: &Invocation<'_>) -> Result<()> {
    let statements = match sql::parse_body(&call.routine) {
        Ok(statements) => statements,
        Err(error) => return check.fail_to_parse(error, &call.routine.body),
    };
    let parameters = RoutineParameters::new(&call.routine, &call.types);
    let params = parameters.types();
    let mut last = None;
    for parsed in &statements {
        check.move_to(parsed);
        last = check
            .bind(&Piece { parsed, text: parsed.text(), params: &params, variables: &parameters })
            .await?;
    }
    match last.map(|planned| result_of(call, columns_of(&planned), &check.frame.session())) {
        Some(Err(error)) => check.fail(error, None),
        _ => Ok(()),
    }
}

/// Checks the body of a new routine. With polymorphic parameters, only its syntax can be checked.
pub(crate) fn validate(routine: &RoutineDescriptor, session: &StatementSession) -> Result<()> {
    check(routine, session).map_err(|mut error| {
        error.fields_mut().position = None;
        within(error, routine, "")
    })
}

fn check(routine: &RoutineDescriptor, session: &StatementSession) -> Result<()> {
    let statements = sql::parse_body(routine)?;
    let types: Option<Vec<Type>> = routine.params.iter().map(|param| param.ty.exact()).collect();
    let (Some(types), Some(ty)) = (types, routine.returns.exact()) else { return Ok(()) };
    let parameters = RoutineParameters::new(routine, &types);
    let hints = parameters.types();
    let context = session.bind_context(&hints);
    let mut actual: Option<Vec<(String, Type)>> = None;
    for parsed in &statements {
        use StatementKind::{Delete, Insert, Merge, Select, Update};
        actual = None;
        if !matches!(parsed.kind(), Select | Insert | Update | Delete | Merge) {
            continue;
        }
        let standard_body = routine.has_standard_body.then_some(routine);
        let names = sql::RoutineNames { variables: Some(&parameters), standard_body, ..Default::default() };
        let (statement, _) = sql::bind_in_routine(parsed, &session.catalog, &context, &names)?;
        if let Statement::Query(query) = statement
            && (parsed.kind() == Select || !query.root.columns.is_empty())
        {
            actual =
                Some(query.root.columns.iter().map(|column| (column.name.clone(), column.ty.ty)).collect());
        }
    }
    let columns = sql::result_columns(routine, &types, ty, &session.catalog, &context);
    let expected = ExpectedResult { routine, ty, columns: columns.as_deref() };
    sql::bind_result(expected, actual.as_deref(), &session.catalog, &context).map(drop)
}
