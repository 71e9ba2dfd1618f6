//! The row triggers for a change of a table with partitions or children.
//!
//! Statement triggers are those of the table that the statement names. Row triggers are those of the table that stores
//! the row, and see its columns. A row that moves to another partition fires BEFORE UPDATE, and then the triggers of a
//! DELETE and of an INSERT.

use std::sync::Arc;

use catalog::TriggerEvent::{self, Delete, Insert, Update};
use catalog::{ColumnId, TriggerTiming};
use datum::error::sqlstate;
use datum::{Datum, Error, Result};
use exec_state::transaction::deferred::{Check, RemovedKey};

use super::changed::require_same_layout;
use super::tree_writer::{Member, TreeWriter};
use crate::Cx;
use crate::triggers::Operation;

/// The row triggers of the tables of a tree, for one statement.
pub(super) struct TreeTriggers<'a> {
    pub writer: &'a TreeWriter,
    /// The columns of the tree that UPDATE assigns.
    pub assigned: &'a [ColumnId],
}

impl TreeTriggers<'_> {
    /// Fires the BEFORE triggers for a row of the tree. They may change `new`. Returns whether the change continues.
    pub async fn before(
        &self,
        old: Option<&[Datum]>,
        new: Option<&mut Vec<Datum>>,
        cx: &mut Cx<'_>,
    ) -> Result<bool> {
        let Some(old) = old else {
            let Some(new) = new else { return Ok(true) };
            return self.before_insert(new, cx).await;
        };
        let (from, old) = self.writer.source(old, cx)?;
        let Some(new) = new else { return self.fire_before(&from, Delete, Some(old), None, cx).await };
        let mut row = from.values(new, Some(old), cx);
        if !self.fire_before(&from, Update, Some(old), Some(&mut row), cx).await? {
            return Ok(false);
        }
        self.writer.adopt(&from, row, new);
        self.writer.lock_destination(new, cx).await?;
        if Arc::ptr_eq(&from, &self.writer.destination(new, cx)?) {
            return Ok(true);
        }
        if !self.fire_before(&from, Delete, Some(old), None, cx).await? {
            return Ok(false);
        }
        match self.before_insert(new, cx).await? {
            true => Ok(true),
            false => {
                Err(Error::unsupported("a BEFORE INSERT trigger that skips a row from another partition"))
            }
        }
    }

    async fn before_insert(&self, new: &mut [Datum], cx: &mut Cx<'_>) -> Result<bool> {
        self.writer.lock_destination(new, cx).await?;
        let to = self.writer.destination(new, cx)?;
        let mut row = to.values(new, None, cx);
        if !self.fire_before(&to, Insert, None, Some(&mut row), cx).await? {
            return Ok(false);
        }
        self.writer.adopt(&to, row, new);
        if self.writer.destination(new, cx).is_ok_and(|now| Arc::ptr_eq(&to, &now)) {
            return Ok(true);
        }
        let message = "moving row to another partition during a BEFORE FOR EACH ROW trigger is not supported";
        Err(Error::new(sqlstate::FEATURE_NOT_SUPPORTED, message))
    }

    async fn fire_before(
        &self,
        member: &Member,
        event: TriggerEvent,
        old: Option<&[Datum]>,
        new: Option<&mut Vec<Datum>>,
        cx: &mut Cx<'_>,
    ) -> Result<bool> {
        let (table, assigned) = (member.table(), &self.assigned_in(member));
        let continues =
            Operation { table, event, assigned }.before_row(TriggerTiming::Before, old, new, cx).await?;
        require_same_layout(table, cx)?;
        Ok(continues)
    }

    /// Queues the AFTER triggers for a row of the tree that was written. `named` is the operation on the tree itself.
    pub async fn after(
        &self,
        named: Operation<'_>,
        (old, new): (Option<&[Datum]>, Option<&[Datum]>),
        keys: (Vec<Check>, Vec<RemovedKey>),
        cx: &mut Cx<'_>,
    ) -> Result<()> {
        let from = old.map(|old| self.writer.source(old, cx)).transpose()?;
        let mut to = None;
        if let Some(new) = new {
            let member = self.writer.destination(new, cx)?;
            let row = cx.waiting(|cx| self.writer.stored(&member, new, cx)).await?;
            to = Some((member, row));
        }
        let changes = match (&from, &to) {
            (Some((from, old)), Some((to, new))) if Arc::ptr_eq(from, to) => {
                vec![(to, Update, Some(*old), Some(&new[..]))]
            }
            _ => {
                let deleted = from.iter().map(|(from, old)| (from, Delete, Some(*old), None));
                deleted.chain(to.iter().map(|(to, new)| (to, Insert, None, Some(&new[..])))).collect()
            }
        };
        // The transition tables of the named table have the rows of all its descendants.
        if changes.iter().all(|(member, ..)| member.table().id != named.table.id) {
            named.after_row((old, new), Default::default(), cx).await?;
        }
        let mut keys = Some(keys);
        for (member, event, old, new) in changes {
            let (table, assigned) = (member.table(), &self.assigned_in(member));
            Operation { table, event, assigned }
                .after_row((old, new), keys.take().unwrap_or_default(), cx)
                .await?;
        }
        Ok(())
    }

    fn assigned_in(&self, member: &Member) -> Vec<ColumnId> {
        self.assigned.iter().filter_map(|id| member.table().same_column(&self.writer.tree, *id)).collect()
    }
}
