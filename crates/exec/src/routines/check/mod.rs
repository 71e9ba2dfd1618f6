//! `holdfast_check_routine`: binds each statement of a routine without running it, and returns what fails.
//!
//! This file chooses the calls to check: one for most routines, and one for each kind of table for a trigger function.
//! A language walks the body, and passes each statement to a [`BodyCheck`]. Only the owner may ask, because the
//! statements are bound with the role of the owner and the settings of the routine.

mod body;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use catalog::{CatalogView, DescriptorId, Language, RoutineDescriptor, RoutineType, TableDescriptor};
use datum::error::sqlstate;
use datum::{Batch, ColumnType, Datum, Error, Result, Type};
use exec_operators::{Cx, Deep};
use exec_state::session::{Invocation, TransitionTable, TriggerData};
use exec_state::transaction::StatementSession;
use sql_eval::functions::event_triggers::as_records;

pub(crate) use self::body::{BodyCheck, Piece};
use crate::session::{Frame, NestedSession, Session};

/// A row of the result.
struct Finding {
    line: u32,
    /// If false, the check cannot tell whether the statement works.
    is_error: bool,
    error: Error,
    /// `None` for a finding about the whole routine.
    statement: Option<String>,
    /// The names in the statement that may be variables, each with its type.
    variables: BTreeMap<String, String>,
}

/// Makes the call of the function that an expression waits for, and records its rows.
pub(super) fn check_routine<'a>(cx: &'a mut Cx<'_>) -> Deep<'a, Result<()>> {
    Deep::new(async move {
        let session = cx.session().clone();
        let Some((args, _)) = session.recorded.take_pending_call() else { return Ok(()) };
        let [name, Datum::Oid(id)] = args.as_slice() else {
            return Err(Error::internal("a check has no routine"));
        };
        let mut routine = super::call::find(&session, DescriptorId(*id))?;
        session.rights.require_owner(routine.id)?;
        // Partition bounds and event triggers do run, and the owner has chosen the bounds and the search path.
        if routine.owner != session.rights.user.role.name {
            Arc::make_mut(&mut routine).security_definer = true;
        }
        let mut rows = Vec::new();
        // A standard body was bound when it was created, and keeps what it needs from being dropped.
        if !routine.has_standard_body && routine.aggregate.is_none() {
            let findings = check_calls(NestedSession::enter(cx)?.session(), &routine, &session).await?;
            rows.extend(findings.into_iter().map(Finding::into_row));
        }
        session.recorded.note_called(name.clone(), Arc::from([as_records(rows)]));
        Ok(())
    })
}

/// The findings of all calls, by line.
async fn check_calls(
    nested: &mut Session,
    routine: &Arc<RoutineDescriptor>,
    session: &StatementSession,
) -> Result<Vec<Finding>> {
    let triggers = triggers_of(routine, session);
    let calls: Vec<Option<&TriggerData>> =
        if triggers.is_empty() { vec![None] } else { triggers.iter().map(Some).collect() };
    let mut all: BTreeMap<(u32, Option<String>, String), Finding> = BTreeMap::new();
    let mut calls_without_name: BTreeMap<(u32, Option<String>), BTreeSet<usize>> = BTreeMap::new();
    for (number, trigger) in calls.iter().enumerate() {
        let call = example_call(routine, *trigger, session);
        for finding in check_call(nested, &call).await? {
            let (line, statement) = (finding.line, finding.statement.clone());
            if finding.lacks_name() {
                calls_without_name.entry((line, statement.clone())).or_default().insert(number);
            }
            all.entry((line, statement, finding.error.fields().message.clone())).or_insert(finding);
        }
    }
    // A function of several triggers has branches with the columns, or the transition tables, of only one of them.
    let is_for_other_trigger = |finding: &Finding| {
        let failed = calls_without_name.get(&(finding.line, finding.statement.clone()));
        finding.lacks_name() && failed.is_some_and(|failed| failed.len() < calls.len())
    };
    Ok(all.into_values().filter(|finding| !is_for_other_trigger(finding)).collect())
}

async fn check_call(nested: &mut Session, call: &Invocation<'_>) -> Result<Vec<Finding>> {
    let mut frame = Frame::enter(nested, call)?;
    frame.follow_catalog().await?;
    let suspended = frame.suspend_checks().await?;
    // The temporary tables of the routine end with it.
    let subtransaction = frame.savepoint()?;
    let mut check = BodyCheck::new(&mut frame, &call.routine);
    let walked = match call.routine.language {
        Language::Sql => super::sql_body::check_statements(&mut check, call).await,
        Language::PlPgSql => crate::plpgsql::check_statements(&mut check, call).await,
        Language::C => Ok(()),
    };
    let findings = check.into_findings();
    frame.resume_checks(suspended);
    if walked.as_ref().err().is_none_or(|error| frame.may_catch(error)) {
        frame.rollback_to(subtransaction)?;
    }
    walked?;
    frame.follow_catalog().await?;
    Ok(findings)
}

fn example_call<'a>(
    routine: &Arc<RoutineDescriptor>,
    trigger: Option<&'a TriggerData>,
    session: &StatementSession,
) -> Invocation<'a> {
    let example = |ty: RoutineType| super::example_type(ty, session);
    let types: Vec<Type> = routine.params.iter().map(|param| example(param.ty)).collect();
    let result = example(routine.returns);
    Invocation {
        routine: routine.clone(),
        args: vec![Datum::Null; types.len()],
        columns: sql::result_columns(routine, &types, result, &session.catalog, &session.bind_context(&[])),
        types,
        result,
        trigger,
        semantics: datum::semantics::Semantics::Current,
        collation: None,
    }
}

/// The triggers that call a function, without rows. Of those with the same columns and transition tables, such as the
/// triggers of partitions, one is enough.
fn triggers_of(routine: &RoutineDescriptor, session: &StatementSession) -> Vec<TriggerData> {
    if routine.returns != RoutineType::Trigger {
        return Vec::new();
    }
    let mut found: BTreeMap<(Vec<(String, u32)>, Vec<String>), TriggerData> = BTreeMap::new();
    for table in session.catalog.snapshot.tables(session.catalog.current_database()) {
        for trigger in table.triggers.list.iter().filter(|trigger| trigger.function == routine.id) {
            let columns = visible_columns(table);
            let names: Vec<String> = trigger.old_table.iter().chain(&trigger.new_table).cloned().collect();
            let transition = |name: &String| TransitionTable {
                name: name.clone(),
                columns: columns.clone(),
                rows: Arc::new(Batch::new(columns.len())),
            };
            let data = TriggerData {
                name: trigger.name.clone(),
                when: trigger.timing.name(),
                level: if trigger.for_each_row { "ROW" } else { "STATEMENT" },
                op: "",
                table: table.clone(),
                args: trigger.args.clone(),
                old: None,
                new: None,
                tables: names.iter().map(transition).collect(),
            };
            let shape = columns.into_iter().map(|(name, ty)| (name, ty.ty.oid())).collect();
            found.entry((shape, names)).or_insert(data);
        }
    }
    found.into_values().collect()
}

fn visible_columns(table: &TableDescriptor) -> Vec<(String, ColumnType)> {
    table
        .columns
        .iter()
        .filter(|column| !column.hidden)
        .map(|column| (column.name.clone(), column.ty))
        .collect()
}

impl Finding {
    fn lacks_name(&self) -> bool {
        matches!(self.error.code(), sqlstate::UNDEFINED_COLUMN | sqlstate::UNDEFINED_TABLE)
    }

    /// The columns of the function.
    fn into_row(self) -> Vec<Datum> {
        let fields = self.error.fields();
        vec![
            Datum::Int4(i32::try_from(self.line).unwrap_or(i32::MAX)),
            Datum::text(if self.is_error { "error" } else { "unchecked" }),
            if self.is_error { Datum::text(fields.code) } else { Datum::Null },
            Datum::text(&fields.message),
            fields.hint.as_ref().map_or(Datum::Null, Datum::text),
            self.statement.as_ref().map_or(Datum::Null, Datum::text),
            Datum::array(Type::Text, self.variables.keys().map(Datum::text).collect()),
            Datum::array(Type::Text, self.variables.values().map(Datum::text).collect()),
        ]
    }
}
