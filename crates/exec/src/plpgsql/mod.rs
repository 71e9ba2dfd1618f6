//! The interpreter of PL/pgSQL. It walks the tree that [`sql_plpgsql`] has parsed, and runs SQL through a [`Frame`].
//!
//! A session keeps the tree of a routine and the plans of its statements until the catalog changes. An expression that
//! reads no table is evaluated without operators. The interpreter has no input of its own: time, random numbers and
//! rows come through the frame, so a replay of the calling statement takes the same path or is detected.
//!
//! `statements` and `loops` are the control flow, and `errors` raises and catches. `queries` runs SQL, `variables` binds
//! its names, `assign` stores values, and `results` makes what the routine returns. `body_check` binds all
//! statements without running them.

mod assign;
mod body_check;
mod checks;
mod compiled;
mod cursors;
mod errors;
mod loops;
mod queries;
mod results;
mod statements;
mod variables;

use std::sync::Arc;

use base::memory::Reservation;
use catalog::{CatalogView, RoutineDescriptor, RoutineKind, RoutineType};
use datum::value::Array;
use datum::{ColumnType, Datum, Error, Result, Type};
use exec_state::basics::api::Severity;
use exec_state::session::call_stack::{CallStack, Place, StackEntry};
use exec_state::session::variable_memory::VariableMemory;
use exec_state::session::{Invocation, TriggerData};
use exec_state::transaction::StatementSession;
use parking_lot::Mutex;
use sql_plpgsql::{Header, Parameter, Program};

pub(crate) use self::body_check::check_statements;
use self::checks::Check;
use self::compiled::CompiledRoutine;
use self::queries::Plan;
pub(crate) use self::queries::in_sql;
use self::variables::FieldCollations;
use crate::session::Frame;

/// Arguments count as memory of a routine when so many others are running, as in a recursion. A query may call the
/// outer ones with the same large array for each row, and measuring it each time would take longer than the calls.
const COUNTED_ARGUMENTS_DEPTH: usize = 2;

/// Runs a routine. Returns one value for each row of its result.
pub(crate) async fn call(frame: &mut Frame<'_>, call: &Invocation<'_>) -> Result<Vec<Datum>> {
    let session = frame.session();
    let code = CompiledRoutine::of(frame, call, &session)?;
    let mut variables: Vec<Value> = code.program.variables.iter().map(|v| Value::null(v.ty.ty)).collect();
    let mut variable_memory = VariableMemory::new(session.shared.clone());
    let counts_arguments = session.shared.routines.call_stack.depth() >= COUNTED_ARGUMENTS_DEPTH;
    for (id, (variable, arg)) in variables.iter_mut().zip(&call.args).enumerate() {
        if counts_arguments {
            variable_memory.assign(id, arg, frame.memory())?;
        } else {
            variable_memory.lend(id, arg, frame.memory())?;
        }
        variable.datum = arg.clone();
    }
    if let (Some(first), Some(trigger)) = (code.program.trigger, call.trigger) {
        let values = trigger_values(trigger, variables[first].ty, &session);
        variables.iter_mut().skip(first).zip(values).for_each(|(variable, value)| variable.datum = value);
    }
    if let (Some(first), None) = (code.program.trigger, call.trigger) {
        let firing = session.shared.routines.event.lock().clone();
        let values = firing.iter().flat_map(|firing| [firing.event.name(), firing.tag]);
        variables
            .iter_mut()
            .skip(first)
            .zip(values)
            .for_each(|(variable, value)| variable.datum = Datum::text(value));
    }
    let mut interpreter = Interpreter {
        memory: frame.memory().reservation(),
        stack: CallStack::enter(&session.shared, &code.signature),
        frame,
        call,
        program: &code.program,
        plans: &code.plans,
        variables,
        variable_memory,
        field_collations: FieldCollations::default(),
        place: Place::Outside,
        loop_cursors: Vec::new(),
        row_count: 0,
        handled: None,
        has_context: false,
        returned: None,
        rows: Vec::new(),
    };
    drop(session);
    interpreter.set_found(false);
    let result = interpreter.routine().await;
    result.map_err(|error| interpreter.with_context(error))
}

/// Checks the syntax of a routine that is being created, and the types of its variables.
pub(crate) fn validate(routine: &RoutineDescriptor, session: &StatementSession) -> Result<()> {
    let example = |ty: RoutineType| crate::routines::example_type(ty, session);
    let types: Vec<Type> = routine.params.iter().map(|param| example(param.ty)).collect();
    let trigger_row = (routine.returns == RoutineType::Trigger).then_some(Type::Record);
    let program = parse(routine, &types, example(routine.returns), trigger_row, session)?;
    let Some(check) = Check::named("shadowed_variables", session) else { return Ok(()) };
    for (name, position) in &program.shadowing {
        let message = format!("variable \"{name}\" shadows a previously defined variable");
        let position = routine.body.get(..*position).map_or(0, |before| before.chars().count()) + 1;
        let finding =
            Error::new(datum::error::sqlstate::DUPLICATE_ALIAS, message).at(position).in_query(&routine.body);
        match check {
            Check::Fails => return Err(finding),
            Check::Warns => session.shared.notice(Severity::Warning, finding),
        }
    }
    Ok(())
}

/// One call of a routine.
struct Interpreter<'a, 'f> {
    frame: &'a mut Frame<'f>,
    call: &'a Invocation<'a>,
    program: &'a Program,
    plans: &'a [Mutex<Option<Arc<Plan>>>],
    /// The values of [`Program::variables`].
    variables: Vec<Value>,
    variable_memory: VariableMemory,
    field_collations: FieldCollations,
    /// What runs now. After an error: what has failed.
    place: Place,
    stack: StackEntry,
    /// The cursors of the FOR loops that are under way.
    loop_cursors: Vec<String>,
    /// ROW_COUNT
    row_count: u64,
    /// The error whose handler runs.
    handled: Option<Error>,
    /// The error that is on its way out was raised again, so it has its line of CONTEXT already.
    has_context: bool,
    /// The value of RETURN. It is converted after all blocks have ended, so no handler catches an error of that.
    returned: Option<Value>,
    /// The rows of RETURN NEXT and RETURN QUERY.
    rows: Vec<Datum>,
    /// The memory of `rows`.
    memory: Reservation,
}

/// A value with its type.
#[derive(Clone, Debug)]
struct Value {
    datum: Datum,
    ty: Type,
}

impl Value {
    fn null(ty: Type) -> Value {
        Value { datum: Datum::Null, ty }
    }

    fn text(text: &str) -> Value {
        Value { datum: Datum::text(text), ty: Type::Text }
    }
}

fn parse(
    routine: &RoutineDescriptor,
    types: &[Type],
    result: Type,
    trigger_row: Option<Type>,
    session: &StatementSession,
) -> Result<Program> {
    let params = routine.params.iter().zip(types).map(|(param, ty)| Parameter {
        name: &param.name,
        ty: declared(param.ty, *ty),
        is_output: param.mode.is_output(),
    });
    let header = Header {
        name: &routine.name,
        params: params.collect(),
        result,
        is_polymorphic: matches!(routine.returns, RoutineType::Polymorphic(_)),
        is_set: routine.set,
        is_procedure: routine.kind == RoutineKind::Procedure,
        trigger_row,
        is_event_trigger: routine.returns == RoutineType::EventTrigger,
    };
    sql_plpgsql::parse(&routine.body, &header, &session.catalog, &session.bind_context(&[]))
}

/// The type of a parameter or result in a call, with its domain if it has one.
fn declared(written: RoutineType, resolved: Type) -> ColumnType {
    ColumnType::with_typmod(resolved, written.declared().map_or(-1, |ty| ty.typmod))
}

/// The name and the input types. The name has its schema unless that is on the search path.
fn signature(routine: &RoutineDescriptor, session: &StatementSession) -> String {
    let Some(schema) = session.catalog.snapshot.schema_by_id(routine.schema).filter(|_| routine.id.0 != 0)
    else {
        return routine.name.clone();
    };
    match session.catalog.search_path().iter().any(|visible| visible.id == schema.id) {
        true => routine.signature(),
        false => format!("{}.{}", catalog::names::quote(&schema.name), routine.signature()),
    }
}

/// The values of [`sql_plpgsql::TRIGGER_VARIABLES`].
fn trigger_values(trigger: &TriggerData, row_type: Type, session: &StatementSession) -> [Datum; 12] {
    let row = |row: &Option<Datum>| match (row, row_type.composite()) {
        (Some(Datum::Record(row)), Some(composite)) => composite.value(row.fields.clone()),
        _ => Datum::Null,
    };
    let table = &trigger.table;
    let schema = session.catalog.snapshot.schema_by_id(table.schema);
    let mut args = Array::new(Type::Text, trigger.args.iter().map(Datum::text).collect());
    args.lower = 0;
    [
        row(&trigger.new),
        row(&trigger.old),
        Datum::text(&trigger.name),
        Datum::text(trigger.when),
        Datum::text(trigger.level),
        Datum::text(trigger.op),
        Datum::Oid(table.id.0),
        Datum::text(&table.name),
        Datum::text(&table.name),
        schema.map_or(Datum::Null, |schema| Datum::text(&schema.name)),
        Datum::Int4(i32::try_from(trigger.args.len()).unwrap_or(i32::MAX)),
        if trigger.args.is_empty() { Datum::Null } else { Datum::Array(Arc::new(args)) },
    ]
}
