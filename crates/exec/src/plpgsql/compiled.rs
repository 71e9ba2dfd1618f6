//! [`CompiledRoutine`]: what a session keeps of a routine between its calls, and how long that holds (PC1).

use std::sync::Arc;

use catalog::{CatalogView, DescriptorId, PlanReads, SessionCatalog, Snapshot};
use datum::Result;
use exec_state::basics::planted::{self, Bug};
use exec_state::session::Invocation;
use exec_state::transaction::StatementSession;
use parking_lot::Mutex;
use sql_plpgsql::Program;

use super::queries::Plan;
use super::{parse, signature};
use crate::session::Frame;

/// A parsed routine, and the plans of those of its statements that have run.
pub(super) struct CompiledRoutine {
    pub program: Program,
    pub plans: Vec<Mutex<Option<Arc<Plan>>>>,
    /// What CONTEXT calls the routine.
    pub signature: Arc<str>,
    /// A catalog in which the variables have these types, and the lookups that have found them.
    snapshot: Mutex<Arc<Snapshot>>,
    reads: PlanReads,
    /// The schemas in which it has looked for names. One that comes or goes is no lookup.
    schemas: Vec<DescriptorId>,
    /// It chooses the fields of the rows of system tables.
    compatibility: catalog::Compatibility,
}

impl CompiledRoutine {
    /// The routine of a call. It is parsed unless the session has it.
    pub fn of(
        frame: &mut Frame<'_>,
        call: &Invocation<'_>,
        session: &StatementSession,
    ) -> Result<Arc<CompiledRoutine>> {
        let kept = frame.cached(call, || Ok(Mutex::new(None::<Arc<CompiledRoutine>>)))?;
        let (mut kept, catalog) = (kept.lock(), &session.catalog);
        if let Some(code) = kept.as_ref().filter(|code| code.advance_to(catalog)) {
            return Ok(code.clone());
        }
        let (parsed, reads) = PlanReads::record(|| -> Result<_> {
            let trigger_row = call.trigger.map(|trigger| catalog.row_type(&trigger.table));
            let program = parse(&call.routine, &call.types, call.result, trigger_row, session)?;
            // The caller has looked up the row types of the parameters, of the result and of NEW.
            for ty in program.variables.iter().map(|variable| variable.ty.ty).chain([call.result]) {
                catalog.present_type(ty);
            }
            Ok((program, signature(&call.routine, session)))
        });
        let (program, signature) = parsed?;
        let code = CompiledRoutine {
            plans: (0..program.sql_count).map(|_| Mutex::default()).collect(),
            program,
            signature: signature.into(),
            snapshot: Mutex::new(catalog.snapshot.clone()),
            reads,
            schemas: schemas_of(catalog).collect(),
            compatibility: catalog.compatibility,
        };
        Ok(kept.insert(Arc::new(code)).clone())
    }

    /// Whether parsing would give the same in this catalog. The next comparison then begins there.
    fn advance_to(&self, catalog: &SessionCatalog) -> bool {
        let (mut known, new) = (self.snapshot.lock(), &catalog.snapshot);
        if self.compatibility != catalog.compatibility {
            return false;
        }
        if Arc::ptr_eq(&known, new) {
            return true;
        }
        let holds = known.local == 0
            && new.local == 0
            && schemas_of(catalog).eq(self.schemas.iter().copied())
            && self.reads.hold_across(&known, new, catalog.database);
        if !holds && !planted::on(Bug::RoutineIgnoresTypes) {
            return false;
        }
        *known = new.clone();
        // Such a plan may have been made in the new catalog, from a row of the old one.
        for plan in &self.plans {
            plan.lock().take_if(|plan| plan.is_pinned());
        }
        true
    }
}

fn schemas_of(catalog: &SessionCatalog) -> impl Iterator<Item = DescriptorId> {
    catalog.temporary.into_iter().chain(catalog.path.iter().map(|schema| schema.id))
}
