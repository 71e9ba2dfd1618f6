//! Runs functions and procedures that users have created.
//!
//! ```text
//!   expression ── waits (AsyncOperation::Routine) ──► eval_rows ─┐
//!   trigger ── call_trigger ─────────────────────────────┤ the transaction is lent to a nested session
//!                                                        ▼
//!   CALL, DO ── in the client's session ──────────► call::invoke ──► a language ──► Frame: statements
//! ```
//! A routine runs in the transaction of the statement that calls it. Its results are not recorded: a replay of the
//! statement runs it again.

mod aggregate;
pub(crate) mod call;
mod check;
mod sql_body;
mod tablefunc;

use catalog::{DescriptorId, Language, RoutineDescriptor, RoutineType};
use datum::builtin::Builtin;
use datum::{Datum, Result, Type};
use exec_operators::{Cx, Deep, RoutineRunner};
use exec_state::session::TriggerData;
use exec_state::session::firing_event::FiringEvent;
use exec_state::transaction::StatementSession;
use proto::BoxFuture;

pub(crate) use self::check::{BodyCheck, Piece};

/// Runs routines in SQL and PL/pgSQL for operators, triggers and DDL.
pub(crate) struct Languages;

impl RoutineRunner for Languages {
    fn call_function<'a>(&self, cx: &'a mut Cx<'_>) -> Deep<'a, Result<()>> {
        call::call_function(cx)
    }

    fn call_trigger<'a>(
        &self,
        cx: &'a mut Cx<'_>,
        routine: DescriptorId,
        data: &'a TriggerData,
    ) -> BoxFuture<'a, Result<Datum>> {
        Box::pin(call::call_trigger(cx, routine, data))
    }

    fn fire_event<'a>(&self, cx: &'a mut Cx<'_>, event: FiringEvent) -> BoxFuture<'a, Result<()>> {
        Box::pin(async move { crate::session::NestedSession::enter(cx)?.session().fire(event).await })
    }

    fn check_routine<'a>(&self, cx: &'a mut Cx<'_>) -> Deep<'a, Result<()>> {
        check::check_routine(cx)
    }

    fn validate(&self, routine: &RoutineDescriptor, session: &StatementSession) -> Result<()> {
        match routine.language {
            Language::Sql => sql_body::validate(routine, session),
            Language::PlPgSql => crate::plpgsql::validate(routine, session),
            Language::C => Ok(()),
        }
    }
}

/// A type that a parameter or a result can have in a call.
pub(crate) fn example_type(ty: RoutineType, session: &StatementSession) -> Type {
    match ty {
        RoutineType::Polymorphic(which) => {
            which.given(catalog::Polymorphic::Range, Type::Builtin(Builtin::Int4Range)).unwrap_or(Type::Int4)
        }
        RoutineType::EventTrigger => Type::Void,
        _ => ty.exact().map_or(Type::Record, |ty| session.catalog.present_type(ty)),
    }
}
