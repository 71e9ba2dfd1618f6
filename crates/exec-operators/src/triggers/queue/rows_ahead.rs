//! [`RowsAhead`]: [reads ahead](crate::calls_ahead) for the AFTER triggers of the rows in the queue.

use std::sync::Arc;

use datum::{Datum, Result};
use exec_state::session::TransitionTable;
use exec_state::transaction::deferred::{Change, RowEvent};

use super::{Event, fire_row};
use crate::calls_ahead::{self, CallsAhead};
use crate::dml::postponed;
use crate::{BATCH_ROWS, Cx};

/// All triggers of a row count as one call.
#[derive(Default)]
pub(super) struct RowsAhead {
    calls: CallsAhead,
    is_within_row: bool,
}

impl RowsAhead {
    pub async fn fire(
        &mut self,
        event: &RowEvent,
        tables: Vec<TransitionTable>,
        cx: &mut Cx<'_>,
    ) -> Result<()> {
        if !self.is_within_row {
            self.calls.before_row(cx.state.triggers.queue.events.len(), cx.tx.tx());
        }
        fire_row(event, tables, cx).await?;
        // The checks of its foreign keys may lie between two triggers.
        let is_same =
            |next: &Event| matches!(next, Event::Row(next, _) if Arc::ptr_eq(&next.change, &event.change));
        self.is_within_row = cx.state.triggers.queue.events.iter().take(2).any(is_same);
        if !self.is_within_row {
            if self.calls.is_watching() {
                self.read_ahead(&event.change, cx).await?;
            }
            calls_ahead::end_row(cx);
        }
        Ok(())
    }

    async fn read_ahead(&mut self, watched: &Change, cx: &mut Cx<'_>) -> Result<()> {
        let (mut later, mut checks, mut last) = (Vec::new(), Vec::new(), std::ptr::from_ref(watched).addr());
        for event in &cx.state.triggers.queue.events {
            match event {
                _ if later.len() >= BATCH_ROWS.get() || checks.len() >= BATCH_ROWS.get() => break,
                Event::Keys(own, _) => checks.extend(own.iter().cloned()),
                Event::Row(RowEvent { change, .. }, _)
                    if change.table.id == watched.table.id && change.event == watched.event =>
                {
                    if std::mem::replace(&mut last, Arc::as_ptr(change).addr()) != Arc::as_ptr(change).addr()
                    {
                        later.push(values(change));
                    }
                }
                _ => break,
            }
        }
        // A trigger must see what the check of its own row has waited for.
        if !later.is_empty() && self.calls.may_share_or_lock(cx) {
            postponed::lock_targets_ahead(&checks, cx).await?;
        }
        let later: Vec<&[Datum]> = later.iter().map(Vec::as_slice).collect();
        self.calls.read_ahead(&values(watched), &later, cx).await;
        Ok(())
    }
}

fn values(change: &Change) -> Vec<Datum> {
    change.new.iter().chain(&change.old).flatten().cloned().collect()
}
