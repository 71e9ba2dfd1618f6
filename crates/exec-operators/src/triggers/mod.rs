//! Fires triggers.
//!
//! ```text
//!   BEFORE STATEMENT ─► for each row: BEFORE ROW ─► constraints, write ─► queue ─► AFTER STATEMENT is queued
//!                                                                           │
//!   end of the statement: the queue fires in order, and may grow ◄──────────┘
//!   COMMIT: deferred constraint triggers
//! ```
//! A trigger function runs in the statement's transaction. So a rollback undoes its writes, and a replay of the
//! statement fires it again.

mod call;
pub(crate) mod queue;
mod tsvector;

use std::sync::Arc;

use catalog::{ColumnId, TableDescriptor, TriggerDescriptor, TriggerEvent, TriggerTiming};
use datum::{Datum, Result};
use sql_eval::Expr;

pub(crate) use self::call::Depth;
use crate::{AsOwner, Cx, eval_rows};

/// What a statement does to a table: it decides which triggers fire.
#[derive(Clone, Copy)]
pub struct Operation<'a> {
    pub table: &'a Arc<TableDescriptor>,
    pub event: TriggerEvent,
    /// The columns that UPDATE assigns.
    pub assigned: &'a [ColumnId],
}

/// Returns 42501 if a routine in a security-restricted operation leaves a trigger to COMMIT, where it would run as the
/// caller. As in PostgreSQL, the check of a foreign key counts as a trigger. The rows of a subscription itself may do
/// that: their triggers take the role of the owner again.
pub(crate) fn check_may_defer(cx: &Cx<'_>) -> Result<()> {
    match cx.state.calls.is_nested() {
        true => cx.session().shared.refuse_if_restricted("fire deferred trigger"),
        false => Ok(()),
    }
}

/// Whether `session_replication_role` is `replica`.
pub(crate) fn is_replica(cx: &Cx<'_>) -> bool {
    cx.session().shared.change_settings(|settings| settings.cached().is_replica)
}

impl Operation<'_> {
    /// Fires the BEFORE STATEMENT triggers, unless the statement has fired them already.
    pub async fn before_statement(self, cx: &mut Cx<'_>) -> Result<()> {
        let group = self.group(cx);
        if cx.state.triggers.queue.begin(group) {
            self.fire_statement(TriggerTiming::Before, cx).await?;
        }
        Ok(())
    }

    /// Fires statement triggers at once.
    pub async fn fire_statement(self, timing: TriggerTiming, cx: &mut Cx<'_>) -> Result<()> {
        for (at, trigger) in self.table.triggers.list.iter().enumerate() {
            if self.fires(at, (timing, false), None, None, cx).await? {
                call::call(self.table, trigger, self.event, (None, None), Vec::new(), cx).await?;
            }
        }
        Ok(())
    }

    /// Fires the BEFORE or INSTEAD OF triggers for a row, which may change `new`. Returns whether the operation
    /// continues for this row.
    pub(crate) async fn before_row(
        self,
        timing: TriggerTiming,
        old: Option<&[Datum]>,
        mut new: Option<&mut Vec<Datum>>,
        cx: &mut Cx<'_>,
    ) -> Result<bool> {
        for (at, trigger) in self.table.triggers.list.iter().enumerate() {
            let row = new.as_deref().map(Vec::as_slice);
            if !self.fires(at, (timing, true), old, row, cx).await? {
                continue;
            }
            let returned = call::call(self.table, trigger, self.event, (old, row), Vec::new(), cx).await?;
            if returned.is_null() {
                return Ok(false);
            }
            if let Some(new) = &mut new {
                call::replace_row(self.table, new, &returned)?;
            }
        }
        Ok(true)
    }

    /// Whether the trigger at this position has this timing and level, is enabled, and its conditions hold.
    async fn fires(
        self,
        at: usize,
        (timing, for_each_row): (TriggerTiming, bool),
        old: Option<&[Datum]>,
        new: Option<&[Datum]>,
        cx: &mut Cx<'_>,
    ) -> Result<bool> {
        let trigger = &self.table.triggers.list[at];
        let is_assigned = self.event != TriggerEvent::Update
            || trigger.columns.is_empty()
            || trigger.columns.iter().any(|column| self.assigned.contains(column));
        if (trigger.timing, trigger.for_each_row) != (timing, for_each_row)
            || !trigger.events.contains(&self.event)
            || !is_assigned
            || !trigger.mode.fires(is_replica(cx))
        {
            return Ok(false);
        }
        let Some(condition) = self.condition(trigger, cx)? else { return Ok(true) };
        let width = self.table.columns.len();
        let mut row = Vec::with_capacity(2 * width + 2);
        for side in [old, new] {
            match side {
                Some(values) => row.extend_from_slice(values),
                None => row.resize(row.len() + width, Datum::Null),
            }
        }
        if condition.any(&|part| matches!(part, Expr::Column(at, _) if *at as usize >= 2 * width)) {
            row.extend(
                [old, new].map(|side| side.map_or(Datum::Null, |side| call::record(self.table, side, cx))),
            );
        }
        let mut owner = AsOwner::in_subscription(self.table, cx);
        eval_rows(owner.cx(), |eval| condition.eval_bool(&row, eval)).await
    }

    /// The WHEN of a trigger. A statement binds it once.
    fn condition(self, trigger: &TriggerDescriptor, cx: &mut Cx<'_>) -> Result<Option<Arc<Expr>>> {
        let Some(text) = &trigger.when else { return Ok(None) };
        if let Some(known) = cx.state.triggers.queue.conditions.get(&trigger.oid) {
            return Ok(Some(known.clone()));
        }
        let bound = Arc::new(sql::bind_when(text, self.table, &cx.session().catalog)?);
        cx.state.triggers.queue.conditions.insert(trigger.oid, bound.clone());
        Ok(Some(bound))
    }
}
