//! CREATE SEQUENCE and ALTER SEQUENCE.

use std::sync::Arc;

use catalog::*;
use datum::error::sqlstate;
use datum::{Error, Result, Type};
use exec_state::node::sequence::{SequenceState, type_bounds};
use exec_state::transaction::table_locks::Locker;
use sql::statement::*;

use super::Ddl;

fn bad(message: impl Into<String>) -> Error {
    Error::new(sqlstate::INVALID_PARAMETER_VALUE, message)
}

/// Applies options to a sequence. For a new sequence, missing options get their defaults.
pub(super) fn apply_sequence_options(
    mut sequence: SequenceDescriptor,
    options: &SequenceOptions,
    new: bool,
) -> Result<SequenceDescriptor> {
    let old_bounds = type_bounds(sequence.ty);
    if let Some(ty) = options.ty {
        if !matches!(ty, Type::Int2 | Type::Int4 | Type::Int8) {
            return Err(bad("sequence type must be smallint, integer, or bigint"));
        }
        sequence.ty = ty;
    }
    let (type_min, type_max) = type_bounds(sequence.ty);
    if let Some(increment) = options.increment {
        if increment == 0 {
            return Err(bad("INCREMENT must not be zero"));
        }
        sequence.increment = increment;
    }
    let up = sequence.increment > 0;
    // A bound that was the limit of the old type becomes the limit of the new type.
    let follow_max = options.ty.is_some() && !new && sequence.max == old_bounds.1;
    let follow_min = options.ty.is_some() && !new && sequence.min == old_bounds.0;
    match options.max {
        Some(Some(max)) => sequence.max = max,
        Some(None) => sequence.max = if up { type_max } else { -1 },
        None if follow_max => sequence.max = type_max,
        None if new => sequence.max = if up { type_max } else { -1 },
        None => {}
    }
    match options.min {
        Some(Some(min)) => sequence.min = min,
        Some(None) => sequence.min = if up { 1 } else { type_min },
        None if follow_min => sequence.min = type_min,
        None if new => sequence.min = if up { 1 } else { type_min },
        None => {}
    }
    if sequence.max > type_max || sequence.max < type_min {
        return Err(bad(format!(
            "MAXVALUE ({}) is out of range for sequence data type {}",
            sequence.max, sequence.ty
        )));
    }
    if sequence.min < type_min || sequence.min > type_max {
        return Err(bad(format!(
            "MINVALUE ({}) is out of range for sequence data type {}",
            sequence.min, sequence.ty
        )));
    }
    if sequence.min >= sequence.max {
        return Err(bad(format!(
            "MINVALUE ({}) must be less than MAXVALUE ({})",
            sequence.min, sequence.max
        )));
    }
    match options.start {
        Some(start) => sequence.start = start,
        None if new => sequence.start = if up { sequence.min } else { sequence.max },
        None => {}
    }
    if sequence.start < sequence.min {
        return Err(bad(format!(
            "START value ({}) cannot be less than MINVALUE ({})",
            sequence.start, sequence.min
        )));
    }
    if sequence.start > sequence.max {
        return Err(bad(format!(
            "START value ({}) cannot be greater than MAXVALUE ({})",
            sequence.start, sequence.max
        )));
    }
    if let Some(cycle) = options.cycle {
        sequence.cycle = cycle;
    }
    if let Some(cache) = options.cache {
        if cache <= 0 {
            return Err(bad(format!("CACHE ({cache}) must be greater than zero")));
        }
        sequence.cache = cache;
    }
    sequence.is_ordered = options.order.unwrap_or(sequence.is_ordered);
    if sequence.is_ordered && sequence.cache > 1 {
        return Err(bad(format!("CACHE ({}) must be 1 for a sequence with ORDER", sequence.cache))
            .hint("NO ORDER allows a larger CACHE."));
    }
    if let Some(owned_by) = options.owned_by {
        sequence.owned_by = owned_by;
    }
    Ok(sequence)
}

/// Returns 22023 if a sequence cannot continue from this value.
pub(super) fn require_within_bounds(sequence: &SequenceDescriptor, last: i64) -> Result<()> {
    let (which, side, bound) = match last {
        _ if last < sequence.min => ("less", "MINVALUE", sequence.min),
        _ if last > sequence.max => ("greater", "MAXVALUE", sequence.max),
        _ => return Ok(()),
    };
    Err(bad(format!("RESTART value ({last}) cannot be {which} than {side} ({bound})")))
}

impl Ddl<'_> {
    pub(super) async fn create_sequence(
        &mut self,
        name: &NewName,
        if_not_exists: bool,
        options: &SequenceOptions,
    ) -> Result<()> {
        let schema = self.schema_for(name).await?;
        if !self.is_taken(schema, &name.name, if_not_exists)? {
            self.new_sequence(schema, &name.name, options).await?;
        }
        Ok(())
    }

    pub(super) async fn alter_sequence(
        &mut self,
        sequence: &Arc<SequenceDescriptor>,
        options: &SequenceOptions,
    ) -> Result<()> {
        let next = apply_sequence_options((**sequence).clone(), options, false)?;
        if let Some(at) = options.restart {
            let last = at.unwrap_or(next.start);
            require_within_bounds(&next, last)?;
            return self.restart_sequence(next, last).await;
        }
        // ALTER TABLE does not name its sequence.
        // A new type alone may belong to an online change of its column, whose writers need values.
        if *options != (SequenceOptions { ty: options.ty, ..SequenceOptions::default() }) {
            let mut locker = Locker { node: self.node, shared: self.shared, tx: &mut self.tx };
            Box::pin(locker.lock_sequence_to_change(sequence.id)).await?;
        }
        // The values that the nodes have cached follow the old definition.
        self.node.sequences.give_back(sequence).await?;
        if !self.is_temporary(sequence.schema) {
            self.node.forget_sequence_elsewhere(sequence.counter).await?;
        }
        if next.min > sequence.min || next.max < sequence.max {
            require_within_bounds(&next, self.node.sequences.state(sequence).await?.last)?;
        }
        self.put(next.id, Descriptor::Sequence(Arc::new(next)))
    }

    /// Writes a sequence whose next value is `next`.
    pub(super) async fn restart_sequence(
        &mut self,
        mut sequence: SequenceDescriptor,
        next: i64,
    ) -> Result<()> {
        let mut locker = Locker { node: self.node, shared: self.shared, tx: &mut self.tx };
        if Box::pin(locker.lock_sequence_to_change(sequence.id)).await? {
            self.restarted.push(sequence.id);
        }
        self.discard(base::Span::point(catalog::keys::sequence(sequence.counter)));
        sequence.counter = self.next_id_for(&format!("{next} {sequence:?}")).await?;
        // A sequence without a state begins at its start.
        if next != sequence.start {
            self.begin_sequence_at(sequence.counter, next).await?;
        }
        self.put(sequence.id, Descriptor::Sequence(Arc::new(sequence)))
    }

    /// At the end of a statement: see [`Locker::fence_restarts`].
    pub(super) async fn fence_restarts(&mut self) -> Result<()> {
        let sequences = std::mem::take(&mut self.restarted);
        if sequences.is_empty() {
            return Ok(());
        }
        let mut locker = Locker { node: self.node, shared: self.shared, tx: &mut self.tx };
        Box::pin(locker.fence_restarts(&sequences)).await
    }

    /// Stores the next value of a sequence's counter. A replay of the transaction does not do it again.
    pub(super) async fn begin_sequence_at(&mut self, counter: DescriptorId, next: i64) -> Result<()> {
        let recorded = self.state.session.recorded.clone();
        if !recorded.was_restarted(counter, next) {
            self.node.sequences.set(counter, SequenceState { last: next, called: false }).await?;
            recorded.note_restarted(counter, next);
        }
        Ok(())
    }

    pub(super) fn change_sequence(
        &mut self,
        sequence: &Arc<SequenceDescriptor>,
        change: &NameChange,
    ) -> Result<()> {
        let mut next = (**sequence).clone();
        match change {
            NameChange::Rename(name) => {
                self.is_taken(next.schema, name, false)?;
                next.name = name.clone();
            }
            NameChange::Schema(schema) if *schema == next.schema => return Ok(()),
            NameChange::Schema(schema) => {
                self.check_relation_moves(*schema, &next.name)?;
                next.schema = *schema;
            }
            NameChange::Owner(owner) => {
                next.owner = self.owner(owner)?;
                let table = next.owned_by.and_then(|(table, _)| self.catalog().table_by_id(table));
                if let Some(table) = table.filter(|table| table.owner != next.owner && self.rights().enforced)
                {
                    let message = format!("cannot change owner of sequence \"{}\"", next.name);
                    return Err(Error::new(sqlstate::FEATURE_NOT_SUPPORTED, message).detail(format!(
                        "Sequence \"{}\" is linked to table \"{}\".",
                        next.name, table.name
                    )));
                }
                return self.put(next.id, Descriptor::Sequence(Arc::new(next)));
            }
        }
        let views = self.move_in_views(next.id, next.schema, &next.name)?;
        self.put(next.id, Descriptor::Sequence(Arc::new(next)))?;
        self.put_views(views)
    }
}
