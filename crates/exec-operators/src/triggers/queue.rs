//! [`Queue`]: the AFTER triggers of a statement, and the rows of their transition tables.
//!
//! Events fire in the order in which they were queued. The checks and actions of foreign keys are events too. The rows
//! that an action changes add their events to the end of the same queue.

mod rows_ahead;
mod spilling;

use std::collections::VecDeque;
use std::sync::Arc;

use base::map::HashMap;
use base::memory::Reservation;
use catalog::{DescriptorId, TableDescriptor, TriggerDescriptor, TriggerEvent, TriggerTiming};
use datum::{Batch, Datum, Result};
use exec_state::basics::error::out_of_memory;
use exec_state::session::TransitionTable;
use exec_state::transaction::deferred::{Change, Check, RemovedKey, RowEvent};
use sql_eval::Expr;

use self::rows_ahead::RowsAhead;
use super::{Operation, call};
use crate::dml::backlog::{Backlog, WAITING_BYTES_MAX};
use crate::dml::{boxed, foreign_keys, references};
use crate::{Cx, row_bytes};

/// In PostgreSQL foreign keys are triggers whose names begin like this. Triggers with a smaller name fire before them.
const FOREIGN_KEY_TRIGGER: &str = "RI_ConstraintTrigger";

/// The AFTER triggers of a statement.
#[derive(Default)]
pub struct Queue {
    events: VecDeque<Event>,
    /// One block for each [`Event::Spilled`].
    backlog: Backlog,
    /// About the size of the events that were queued since the last block.
    unspilled_bytes: u64,
    groups: Vec<Group>,
    /// The bound WHEN conditions, by trigger.
    pub(super) conditions: HashMap<DescriptorId, Arc<Expr>>,
    /// The types of OLD and NEW, by table.
    pub(super) row_types: HashMap<DescriptorId, datum::Type>,
}

/// The changes of one kind to one table. Its statement triggers fire once for them.
struct Group {
    table: DescriptorId,
    event: TriggerEvent,
    has_begun: bool,
    /// A trigger has read the transition tables. Later changes begin a new group.
    is_closed: bool,
    /// How often AFTER STATEMENT was queued. Only the last time counts.
    ends: u64,
    old: Arc<Batch>,
    new: Arc<Batch>,
    memory: Reservation,
}

enum Event {
    /// Stands for the events in a block of the backlog.
    Spilled,
    Keys(Vec<Check>, Vec<RemovedKey>),
    /// A row trigger, and its group.
    Row(RowEvent, usize),
    Statement {
        table: Arc<TableDescriptor>,
        trigger: usize,
        group: usize,
        end: u64,
    },
}

impl Queue {
    pub fn is_empty(&self) -> bool {
        self.events.is_empty()
    }

    /// Notes that an operation begins. Returns whether it is the first of its group.
    pub(super) fn begin(&mut self, group: usize) -> bool {
        !std::mem::replace(&mut self.groups[group].has_begun, true)
    }

    /// The transition tables that a trigger names.
    fn tables(
        &mut self,
        group: usize,
        table: &TableDescriptor,
        trigger: &TriggerDescriptor,
    ) -> Vec<TransitionTable> {
        let group = &mut self.groups[group];
        let mut out = Vec::new();
        for (name, rows) in [(&trigger.old_table, &group.old), (&trigger.new_table, &group.new)] {
            let Some(name) = name else { continue };
            let columns =
                table.columns.iter().filter(|c| !c.hidden).map(|c| (c.name.clone(), c.ty)).collect();
            out.push(TransitionTable { name: name.clone(), columns, rows: rows.clone() });
        }
        group.is_closed |= !out.is_empty();
        out
    }
}

impl Operation<'_> {
    /// The position of the operation's group.
    pub(super) fn group(self, cx: &mut Cx<'_>) -> usize {
        let (table, event, groups) = (self.table.id, self.event, &mut cx.state.triggers.queue.groups);
        if let Some(at) = groups.iter().rposition(|g| g.table == table && g.event == event && !g.is_closed) {
            return at;
        }
        let empty =
            || Arc::new(Batch::new(self.table.columns.iter().filter(|column| !column.hidden).count()));
        let (old, new, memory) = (empty(), empty(), cx.state.memory.reservation());
        groups.push(Group { table, event, has_begun: false, is_closed: false, ends: 0, old, new, memory });
        groups.len() - 1
    }

    /// Call this after writing a row. Queues its AFTER triggers, and the work for its foreign keys.
    pub(crate) async fn after_row(
        self,
        (old, new): (Option<&[Datum]>, Option<&[Datum]>),
        (checks, gone): (Vec<Check>, Vec<RemovedKey>),
        cx: &mut Cx<'_>,
    ) -> Result<()> {
        let group = self.group(cx);
        self.capture(group, (old, new), cx)?;
        let mut keys = (!checks.is_empty() || !gone.is_empty()).then_some(Event::Keys(checks, gone));
        let earlier = cx.state.triggers.queue.events.len();
        let mut shared: Option<Arc<Change>> = None;
        for (at, trigger) in self.table.triggers.list.iter().enumerate() {
            if !self.fires(at, (TriggerTiming::After, true), old, new, cx).await? {
                continue;
            }
            let change = match shared.take() {
                Some(change) => change,
                None => {
                    let bytes = change_bytes(old, new);
                    Arc::new(Change {
                        table: self.table.clone(),
                        event: self.event,
                        _memory: cx.state.memory.reserve(bytes).map_err(out_of_memory)?,
                        old: old.map(<[Datum]>::to_vec),
                        new: new.map(<[Datum]>::to_vec),
                    })
                }
            };
            let events = &mut cx.state.triggers.queue.events;
            events.extend(keys.take_if(|_| trigger.name.as_str() > FOREIGN_KEY_TRIGGER));
            events.push_back(Event::Row(RowEvent { change: change.clone(), trigger: at }, group));
            shared = Some(change);
        }
        let queue = &mut cx.state.triggers.queue;
        queue.events.extend(keys);
        let added = queue.events.len().saturating_sub(earlier) as u64;
        if added > 0 {
            queue.unspilled_bytes += added * change_bytes(old, new);
        }
        if queue.unspilled_bytes > WAITING_BYTES_MAX.get() {
            boxed(spilling::spill(cx)).await?;
        }
        Ok(())
    }

    /// Queues the AFTER STATEMENT triggers. They replace those of the same group that have not fired yet.
    pub async fn after_statement(self, cx: &mut Cx<'_>) -> Result<()> {
        let group = self.group(cx);
        cx.state.triggers.queue.groups[group].ends += 1;
        let end = cx.state.triggers.queue.groups[group].ends;
        for trigger in 0..self.table.triggers.list.len() {
            if self.fires(trigger, (TriggerTiming::After, false), None, None, cx).await? {
                let event = Event::Statement { table: self.table.clone(), trigger, group, end };
                cx.state.triggers.queue.events.push_back(event);
            }
        }
        Ok(())
    }

    /// Adds a row to the transition tables that a trigger names.
    fn capture(
        self,
        group: usize,
        (old, new): (Option<&[Datum]>, Option<&[Datum]>),
        cx: &mut Cx<'_>,
    ) -> Result<()> {
        let triggers = || self.table.triggers.list.iter().filter(|trigger| trigger.events == [self.event]);
        let old = old.filter(|_| triggers().any(|trigger| trigger.old_table.is_some()));
        let new = new.filter(|_| triggers().any(|trigger| trigger.new_table.is_some()));
        let group = &mut cx.state.triggers.queue.groups[group];
        for (row, rows) in [(old, &mut group.old), (new, &mut group.new)] {
            let Some(row) = row else { continue };
            group.memory.grow(row_bytes(row)).map_err(out_of_memory)?;
            Arc::make_mut(rows).push(call::visible(self.table, row));
        }
        Ok(())
    }
}

fn change_bytes(old: Option<&[Datum]>, new: Option<&[Datum]>) -> u64 {
    size_of::<Change>() as u64 + old.into_iter().chain(new).map(row_bytes).sum::<u64>()
}

/// At the end of a statement: fires the queue until it is empty. Deferred triggers move to the transaction.
pub(crate) async fn fire(cx: &mut Cx<'_>) -> Result<()> {
    // Reads go ahead for some events at a time: how many of them are left.
    let (mut left, mut ahead) = (0, RowsAhead::default());
    let had_guessed_keys = cx.tx.reads.has_guessed_keys;
    loop {
        if left == 0 {
            left = cx.state.triggers.queue.events.len().min(references::AHEAD_MAX.get());
            if left > 1 && references::may_go_together(left, cx) {
                boxed(search_ahead(left, cx)).await?;
            }
        }
        let Some(event) = cx.state.triggers.queue.events.pop_front() else { break };
        left -= 1;
        cx.yield_point().await?;
        match event {
            Event::Spilled => {
                boxed(spilling::read_next(cx)).await?;
                left = 0;
            }
            Event::Keys(checks, gone) => {
                cx.state.triggers.checks.extend(checks);
                cx.state.triggers.gone.extend(gone);
                foreign_keys::act_and_check(cx).await?;
            }
            Event::Row(event, group) => {
                let deferred = cx.session().deferred.clone();
                let constraint = event.trigger().constraint.filter(|constraint| constraint.deferrable);
                if constraint.is_some_and(|c| deferred.lock().defers(c.oid, c.initially_deferred)) {
                    super::check_may_defer(cx)?;
                    deferred.lock().triggers.push(event);
                    continue;
                }
                let tables = cx.state.triggers.queue.tables(group, &event.change.table, event.trigger());
                match cx.tx.may_batch_far_reads() {
                    true => boxed(ahead.fire(&event, tables, cx)).await?,
                    false => fire_row(&event, tables, cx).await?,
                }
            }
            Event::Statement { table, trigger, group, end } => {
                let (queue, trigger) = (&mut cx.state.triggers.queue, &table.triggers.list[trigger]);
                if queue.groups[group].ends == end {
                    let (event, tables) = (queue.groups[group].event, queue.tables(group, &table, trigger));
                    call::call(&table, trigger, event, (None, None), tables, cx).await?;
                }
            }
        }
    }
    cx.tx.reads.has_guessed_keys = had_guessed_keys;
    Ok(())
}

/// Sends the searches for referencing rows of the next events together.
async fn search_ahead(events: usize, cx: &mut Cx<'_>) -> Result<()> {
    let mut all = Vec::new();
    for event in cx.state.triggers.queue.events.iter().take(events) {
        if let Event::Keys(_, gone) = event {
            for gone in gone {
                all.extend(references::to(gone, cx)?);
            }
        }
    }
    references::search_ahead(&all, false, cx).await
}

/// Fires a deferred trigger, unless it was dropped.
pub(crate) async fn fire_deferred(row: &RowEvent, cx: &mut Cx<'_>) -> Result<()> {
    let table = cx.tx.catalog.table_by_id(row.table());
    if table.is_some_and(|table| table.triggers.list.iter().any(|other| other.oid == row.trigger().oid)) {
        fire_row(row, Vec::new(), cx).await?;
    }
    Ok(())
}

async fn fire_row(row: &RowEvent, tables: Vec<TransitionTable>, cx: &mut Cx<'_>) -> Result<()> {
    let Change { table, event, old, new, .. } = &*row.change;
    call::call(table, row.trigger(), *event, (old.as_deref(), new.as_deref()), tables, cx).await.map(drop)
}
