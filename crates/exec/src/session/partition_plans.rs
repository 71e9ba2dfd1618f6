//! Gives a statement whose partitions depend on its parameters the plan for one execution.
//!
//! Its own binding is an [outline](Query::is_outline), which locks no partition. Each [`Choice`] of partitions has a
//! binding of its own, with the locks of these alone.

use std::collections::VecDeque;
use std::sync::Arc;

use base::map::HashMap;
use base::memory::Reservation;
use base::trace::{self, Kind};
use catalog::PlanReads;
use datum::{Datum, Result};
use exec_state::transaction::StatementSession;
use exec_state::transaction::table_locks::WeakLocks;
use parking_lot::Mutex;
use sql::plan::{Choice, Query};
use sql_eval::EvalContext;

use super::Session;
use super::kept_memory::FIXED_BYTES;
use super::plan_inputs::PlanInputs;
use super::portal::Bound;

base::threshold! {
    /// The memory of the plans that one statement keeps for different partitions. One plan may be larger.
    BYTES_MAX: u64 = 2 << 20, Bytes "cache.partition_plan_bytes", drawn 1024..=(64 << 10);
}

/// The plans that an outline has had.
#[derive(Default)]
pub(super) struct PartitionPlans(Mutex<Option<Box<Kept>>>);

#[derive(Default)]
struct Kept {
    plans: HashMap<Choice, (Arc<Bound>, Reservation)>,
    /// The keys of `plans`, the oldest first.
    order: VecDeque<Choice>,
    bytes: u64,
}

impl PartitionPlans {
    fn get(&self, choice: &Choice) -> Option<Arc<Bound>> {
        Some(self.0.lock().as_ref()?.plans.get(choice)?.0.clone())
    }

    fn add(&self, choice: Choice, plan: Arc<Bound>, memory: Reservation) {
        let mut kept = self.0.lock();
        let kept = kept.get_or_insert_default();
        kept.bytes += memory.bytes();
        match kept.plans.insert(choice.clone(), (plan, memory)) {
            Some((_, outdated)) => kept.bytes -= outdated.bytes(),
            None => kept.order.push_back(choice),
        }
        while kept.bytes > BYTES_MAX.get() && kept.order.len() > 1 {
            let oldest = kept.order.pop_front().and_then(|choice| kept.plans.remove(&choice));
            kept.bytes -= oldest.map_or(0, |(_, memory)| memory.bytes());
        }
    }
}

impl Session {
    /// The binding that runs for these values. `None` if that is `bound` itself.
    pub(super) fn bind_partitions(&mut self, bound: &Bound, params: &[Datum]) -> Result<Option<Arc<Bound>>> {
        let Some(outline) = bound.query.as_deref().filter(|query| query.is_outline()) else {
            return Ok(None);
        };
        let session = self.statement_session();
        let choice = outline
            .choose_partitions(&EvalContext { params, registers: &[], session: &*session }, &session.catalog);
        // A function that would have to wait has decided nothing.
        session.take_operation();
        let versions = self.versions();
        let chosen = match bound.partition_plans.get(&choice).filter(|plan| self.still_holds(plan, versions))
        {
            Some(known) => known,
            None => {
                let made = Arc::new(self.plan_choice(bound, outline, &choice, &session)?);
                if let Ok(memory) = self.node.cached_statements.reserve(FIXED_BYTES + made.bytes) {
                    bound.partition_plans.add(choice, made.clone(), memory);
                }
                made
            }
        };
        Ok(Some(chosen))
    }

    fn plan_choice(
        &self,
        bound: &Bound,
        outline: &Query,
        choice: &Choice,
        session: &StatementSession,
    ) -> Result<Bound> {
        let (_span, heap_before) = (trace::span(Kind::Plan), base::heap::thread_bytes());
        let planning = || -> Result<_> {
            let query = self.cancellable(|| outline.plan_for_choice(choice, &session.catalog, session))?;
            let locks =
                WeakLocks::of_query(&query, &session.catalog.snapshot, self.shared.table_locks.owner());
            Ok((query, locks))
        };
        let ((planned, of_catalog), of_session) = session.record_reads(|| PlanReads::record(planning));
        let ((query, locks), versions) = (planned?, self.versions());
        self.node.counters.plans.inc();
        let may_last = bound.inputs.is_some() && versions.is_committed_present();
        Ok(Bound {
            query: Some(Arc::new(query)),
            inputs: PlanInputs::new(session, of_catalog, of_session).filter(|_| may_last),
            weak_locks: locks.into(),
            params: bound.params.clone(),
            fields: bound.fields.clone(),
            denied: bound.denied.clone(),
            objects: bound.objects.clone(),
            bytes: base::heap::growth_since(heap_before),
            ..Bound::empty(versions)
        })
    }
}
