//! Chooses between the generic plan of a statement and a plan for the values of its parameters.
//!
//! Only a statement with an expensive generic plan has custom plans ([`Query::custom_plan`]). It keeps getting them,
//! unless its first ones all turn out to be the generic plan.

use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};

use base::trace::{self, Kind};
use catalog::SessionCatalog;
use datum::Result;
use exec_operators::StatementState;
use sql::plan::Query;

use super::Session;

/// From this cost on, planning takes little time beside the execution. Such a plan does not count as a try.
const COST_LARGE: f64 = 20_000.0;
/// The count after a custom plan with another shape.
const DIFFERED: u32 = u32::MAX;

base::threshold! {
    /// A prepared statement keeps its generic plan after this many custom plans of the same shape.
    TRIES: u32 = 5, Count "sql.custom_plan_tries", drawn 1..=2;
}

/// How many custom plans of a statement had the shape of its generic plan.
#[derive(Default)]
pub(super) struct Tries(AtomicU32);

impl Tries {
    /// The statement has another generic plan.
    pub fn reset(&self) {
        self.0.store(0, Ordering::Relaxed);
    }
}

impl Session {
    /// The plan for one execution of a query.
    pub(super) fn plan_for(
        &mut self,
        generic: Arc<Query>,
        tries: &Tries,
        state: &StatementState,
    ) -> Result<Arc<Query>> {
        if !generic.has_custom_plans() {
            return Ok(generic);
        }
        let so_far = tries.0.load(Ordering::Relaxed);
        match self.shared.change_settings(|settings| settings.get("plan_cache_mode")).as_deref() {
            Some("force_generic_plan") => return Ok(generic),
            Some("force_custom_plan") => {}
            _ if so_far == TRIES.get() => return Ok(generic),
            _ => {}
        }
        let _span = trace::span(Kind::Plan);
        let readable = self.tx.as_ref().map_or(Ok(None), |tx| tx.readable_catalog(&generic))?;
        let readable = readable.map(|snapshot| SessionCatalog { snapshot, ..state.session.catalog.clone() });
        let catalog = readable.as_ref().unwrap_or(&state.session.catalog);
        let Some(custom) = generic.custom_plan(&state.params, catalog, &*state.session)? else {
            return Ok(generic);
        };
        self.node.counters.custom_plans.inc();
        let custom = Arc::new(custom);
        if !custom.has_shape_of(&generic) {
            tries.0.store(DIFFERED, Ordering::Relaxed);
        } else if so_far < TRIES.get() && custom.cost() < COST_LARGE {
            tries.0.store(so_far + 1, Ordering::Relaxed);
        }
        Ok(custom)
    }
}
