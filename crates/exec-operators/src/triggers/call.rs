//! Calls the function of a trigger, and converts between rows and the records OLD and NEW.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use catalog::{FIRST_USER_ID, TableDescriptor, TriggerDescriptor, TriggerEvent, TriggerTiming};
use datum::error::sqlstate;
use datum::{Datum, Error, Result};
use exec_state::session::{SessionShared, TransitionTable, TriggerData};

use crate::{AsOwner, Cx};

const TRIGGER_PROTOCOL_VIOLATED: &str = "39P01";

/// Counts a running trigger for `pg_trigger_depth`, also if its statement is cancelled.
pub(crate) struct Depth(Arc<SessionShared>);

impl Depth {
    pub(crate) fn enter(cx: &Cx<'_>) -> Depth {
        let shared = cx.session().shared.clone();
        shared.routines.trigger_depth.fetch_add(1, Ordering::Relaxed);
        Depth(shared)
    }
}

impl Drop for Depth {
    fn drop(&mut self) {
        self.0.routines.trigger_depth.fetch_sub(1, Ordering::Relaxed);
    }
}

/// Calls a trigger with the old and the new row. Returns a record or NULL.
pub(super) async fn call(
    table: &Arc<TableDescriptor>,
    trigger: &TriggerDescriptor,
    event: TriggerEvent,
    (old, new): (Option<&[Datum]>, Option<&[Datum]>),
    tables: Vec<TransitionTable>,
    cx: &mut Cx<'_>,
) -> Result<Datum> {
    if matches!(trigger.function.0, super::tsvector::BY_NAME | super::tsvector::BY_COLUMN) {
        let row = super::tsvector::updated(table, trigger, new, &*cx.state.session)?;
        return Ok(record(table, &row, cx));
    }
    if trigger.function.0 < FIRST_USER_ID {
        return suppress_redundant_updates(table, trigger, (old, new), cx);
    }
    let data = TriggerData {
        name: trigger.name.clone(),
        when: trigger.timing.name(),
        level: if trigger.for_each_row { "ROW" } else { "STATEMENT" },
        op: event.name(),
        table: table.clone(),
        args: trigger.args.clone(),
        old: old.map(|row| record(table, row, cx)),
        new: new.map(|row| record(table, row, cx)),
        tables,
    };
    let _depth = Depth::enter(cx);
    let mut owner = AsOwner::in_subscription(table, cx);
    let cx = owner.cx();
    let returned = cx.state.calls.runner.call_trigger(cx, trigger.function, &data).await?;
    if trigger.timing == TriggerTiming::Before && !trigger.for_each_row && !returned.is_null() {
        return Err(Error::new(TRIGGER_PROTOCOL_VIOLATED, "BEFORE STATEMENT trigger cannot return a value"));
    }
    Ok(returned)
}

/// The built-in trigger that skips an UPDATE which changes no stored byte.
fn suppress_redundant_updates(
    table: &Arc<TableDescriptor>,
    trigger: &TriggerDescriptor,
    (old, new): (Option<&[Datum]>, Option<&[Datum]>),
    cx: &mut Cx<'_>,
) -> Result<Datum> {
    let misused = |how| {
        Error::new(
            TRIGGER_PROTOCOL_VIOLATED,
            format!("suppress_redundant_updates_trigger: must be called {how}"),
        )
    };
    if trigger.timing != TriggerTiming::Before {
        return Err(misused("before update"));
    }
    let (Some(old), Some(new)) = (old, new) else {
        return Err(misused(if trigger.for_each_row { "on update" } else { "for each row" }));
    };
    let stored = |row: &[Datum]| {
        let mut bytes = Vec::new();
        row.iter().for_each(|value| datum::codec::put_datum(&mut bytes, value));
        bytes
    };
    Ok(if stored(old) == stored(new) { Datum::Null } else { record(table, new, cx) })
}

/// The values of a row that users see.
pub(super) fn visible<'r>(table: &'r TableDescriptor, row: &'r [Datum]) -> impl Iterator<Item = Datum> + 'r {
    table.columns.iter().zip(row).filter(|(column, _)| !column.hidden).map(|(_, value)| value.clone())
}

/// A row as OLD or NEW.
pub(super) fn record(table: &TableDescriptor, row: &[Datum], cx: &mut Cx<'_>) -> Datum {
    let snapshot = &cx.state.session.catalog.snapshot;
    let ty = *cx.state.triggers.queue.row_types.entry(table.id).or_insert_with(|| snapshot.row_type(table));
    ty.composite().map_or(Datum::Null, |ty| ty.value(visible(table, row).collect()))
}

/// Replaces the visible columns of a row by the record that a trigger has returned.
pub(super) fn replace_row(table: &TableDescriptor, row: &mut [Datum], returned: &Datum) -> Result<()> {
    let mismatch = |detail: String| {
        let message = "returned row structure does not match the structure of the triggering table";
        Error::new(sqlstate::DATATYPE_MISMATCH, message).detail(detail)
    };
    let Datum::Record(record) = returned else { return Err(mismatch("The value is not a row.".to_owned())) };
    let width = table.columns.iter().filter(|column| !column.hidden).count();
    if record.fields.len() != width {
        return Err(mismatch(format!(
            "Number of returned columns ({}) does not match expected column count ({width}).",
            record.fields.len()
        )));
    }
    let columns = table.columns.iter().zip(row).filter(|(column, _)| !column.hidden);
    for (number, ((column, place), (value, ty))) in
        (1..).zip(columns.zip(record.fields.iter().zip(&record.types)))
    {
        if ty.oid() != column.ty.ty.oid() {
            return Err(mismatch(format!(
                "Returned type {ty} does not match expected type {} in column {number}.",
                column.ty
            )));
        }
        // A record of another table can have longer values than this column allows.
        *place = if value.is_null() {
            Datum::Null
        } else {
            datum::cast::apply_typmod(value.clone(), column.ty, false)?
        };
    }
    Ok(())
}
