//! holdfast_pin_plan and holdfast_unpin_plan, as a statement calls them. [`crate::node::plan_pins`] stores the change.

use datum::error::sqlstate;
use datum::{Datum, Error, Result};

use super::{AsyncOperation, StatementSession};
use crate::basics::api::void;
use crate::node::Gathered;
use crate::node::plan_pins::{OutlineAnswer, StoredPin, first_outline, missing, pin_of};
use crate::session::read_only;

/// A call of one of the two functions.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PinChange {
    query_id: u64,
    /// `None` removes the pin.
    plan_id: Option<u64>,
}

impl StatementSession {
    /// Evaluates a call. The row is evaluated again when the change is stored.
    pub(crate) fn change_pin(&self, name: &str, args: &[Datum]) -> Result<Datum> {
        let id = |arg: &Datum| {
            let is_null =
                || Error::new(sqlstate::NULL_VALUE_NOT_ALLOWED, format!("{name}() takes no null id"));
            arg.as_i64().map(i64::cast_unsigned).ok_or_else(is_null)
        };
        let query_id = id(args.first().unwrap_or(&Datum::Null))?;
        let change = PinChange { query_id, plan_id: args.get(1).map(id).transpose()? };
        self.rights.require_owner(self.shared.database)?;
        if self.shared.is_read_only() {
            return Err(read_only::refused(&format!("{name}()")));
        }
        match self.recorded.has_changed_pin(change) {
            true => Ok(void()),
            false => Err(self.wait_for(AsyncOperation::ChangePin(change))),
        }
    }

    pub(crate) async fn do_change_pin(&self, change: PinChange) -> Result<()> {
        let (database, query_id) = (self.shared.database.0, change.query_id);
        let new = match change.plan_id {
            Some(plan_id) => Some(StoredPin {
                database,
                query_id,
                plan_id,
                outline: self.find_outline(query_id, plan_id).await?,
                pinned_at: self.node.now(),
                pinned_by: self.user.clone(),
            }),
            None => None,
        };
        self.node.store_pin((database, query_id), new).await?;
        let (queryid, planid) = (query_id.cast_signed(), change.plan_id.map(u64::cast_signed));
        let (kind, detail) = match planid {
            Some(planid) => ("plan pinned", format!("plan {planid} of statement {queryid}")),
            None => ("plan unpinned", format!("statement {queryid}")),
        };
        let (database, user) = (self.shared.database_name.as_str(), self.user.as_str());
        tracing::info!(database, queryid, planid, user, "changed a pinned plan");
        self.node.record_event(kind, detail, Some(self.shared.client()));
        self.recorded.note_changed_pin(change);
        Ok(())
    }

    /// The outline of a plan that a node knows, and that can still fit.
    async fn find_outline(&self, query_id: u64, plan_id: u64) -> Result<Vec<u8>> {
        let (node, database) = (&self.node, self.shared.database.0);
        let own = node.outline_here(database, query_id, plan_id).await;
        let is_found = matches!(own, OutlineAnswer::Found(_));
        let mut answers = match node.gateways.get() {
            Some(gateways) if !is_found => gateways.outlines(database, query_id, plan_id).await,
            _ => Gathered { found: Vec::new(), missing: Vec::new() },
        };
        answers.found.push((node.coordinator.node(), own));
        let Gathered { found, missing: unsearched } = first_outline(answers);
        self.warn_of(&unsearched, "it may know the plan");
        let what = format!("plan {} of statement {}", plan_id.cast_signed(), query_id.cast_signed());
        let Some(outline) = found else {
            let message = format!("{what} is not known in database \"{}\"", self.shared.database_name);
            let hint = "holdfast_statement_history has the ids of statements and plans.";
            return Err(Error::new(sqlstate::UNDEFINED_OBJECT, message).hint(hint));
        };
        let refused = |code, why: String| Error::new(code, format!("{what} cannot be pinned")).detail(why);
        let Some(pin) = pin_of(&outline) else {
            let why = "It is too large, or belongs to a cursor: pin it for the DECLARE.";
            return Err(refused(sqlstate::FEATURE_NOT_SUPPORTED, why.to_owned()));
        };
        match missing(&pin, &self.catalog.snapshot) {
            Some(why) => {
                Err(refused(sqlstate::OBJECT_NOT_IN_PREREQUISITE_STATE, format!("It does not fit: {why}.")))
            }
            None => Ok(outline),
        }
    }
}
