//! Moves the end of a long queue of AFTER triggers to a temporary file, and back when its turn comes.

use std::sync::Arc;

use datum::Result;
use exec_state::basics::error::out_of_memory;
use exec_state::transaction::deferred::{Change, RowEvent};

use super::{Event, change_bytes};
use crate::Cx;
use crate::dml::backlog::{BlockReader, BlockWriter};
use crate::spill::corrupt;

const KEYS: usize = 0;
const ROW: usize = 1;
const STATEMENT: usize = 2;

/// Replaces the events after the last [`Event::Spilled`] by another one. There is at least one such event.
pub(super) async fn spill(cx: &mut Cx<'_>) -> Result<()> {
    let session = cx.session().shared.clone();
    let queue = &mut cx.state.triggers.queue;
    let first = queue.events.iter().rposition(|event| matches!(event, Event::Spilled)).map_or(0, |at| at + 1);
    let mut block = BlockWriter::default();
    for event in queue.events.split_off(first) {
        write(&event, &mut block)?;
    }
    queue.events.push_back(Event::Spilled);
    queue.unspilled_bytes = 0;
    queue.backlog.push(block, cx.node, &session).await
}

/// Puts the events of the oldest block at the front of the queue.
pub(super) async fn read_next(cx: &mut Cx<'_>) -> Result<()> {
    let mut block = cx.state.triggers.queue.backlog.pop(cx.node).await?.ok_or_else(corrupt)?;
    let mut events = Vec::new();
    while block.has_more() {
        events.push(read(&mut block, cx)?);
    }
    for event in events.into_iter().rev() {
        cx.state.triggers.queue.events.push_front(event);
    }
    Ok(())
}

fn write(event: &Event, block: &mut BlockWriter) -> Result<()> {
    match event {
        Event::Spilled => Err(datum::Error::internal("a block of triggers is spilled twice")),
        Event::Keys(checks, removed) => {
            block.number(KEYS);
            block.checks(checks)?;
            block.removed_keys(removed)
        }
        Event::Row(RowEvent { change, trigger }, group) => {
            block.number(ROW);
            block.table(&change.table);
            block.number(*trigger);
            block.number(*group);
            block.optional_row(change.old.as_deref())?;
            block.optional_row(change.new.as_deref())
        }
        Event::Statement { table, trigger, group, end } => {
            block.number(STATEMENT);
            block.table(table);
            block.number(*trigger);
            block.number(*group);
            block.number(*end as usize);
            Ok(())
        }
    }
}

fn read(block: &mut BlockReader, cx: &Cx<'_>) -> Result<Event> {
    let kind = block.number()?;
    if kind == KEYS {
        return Ok(Event::Keys(block.checks()?, block.removed_keys()?));
    }
    let table = block.table()?;
    let trigger = block.number()?;
    let group = block.number()?;
    let event = cx.state.triggers.queue.groups.get(group).ok_or_else(corrupt)?.event;
    if trigger >= table.triggers.list.len() {
        return Err(corrupt());
    }
    if kind == STATEMENT {
        return Ok(Event::Statement { table, trigger, group, end: block.number()? as u64 });
    }
    let old = block.optional_row()?;
    let new = block.optional_row()?;
    let memory =
        cx.state.memory.reserve(change_bytes(old.as_deref(), new.as_deref())).map_err(out_of_memory)?;
    let change = Arc::new(Change { table, event, old, new, _memory: memory });
    Ok(Event::Row(RowEvent { change, trigger }, group))
}
