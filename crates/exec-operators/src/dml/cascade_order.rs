//! The order of the actions of foreign keys, for rows that were updated together.
//!
//! One batch can give a row the key that another one gives up, as `SET id = id + 1` does. The rows that reference the
//! old key must follow it first. Otherwise the action would also move the rows that have just arrived at this key.

use base::map::HashMap;
use catalog::{DescriptorId, ReferentialAction};
use datum::{Datum, Error, Result};
use exec_state::transaction::deferred::RemovedKey;

use super::foreign_keys::{children, values_of};
use crate::Cx;

/// The OID of a foreign key, and values that it can reference.
type ReferencedKey = (DescriptorId, Vec<Datum>);

/// Sorts the changes that wait from this position on. Returns 0A000 if rows have exchanged their keys.
pub(super) fn sort(from: usize, cx: &mut Cx<'_>) -> Result<()> {
    let changes = cx.state.triggers.gone.get(from..).unwrap_or_default();
    if changes.len() < 2 {
        return Ok(());
    }
    let mut given_up: HashMap<ReferencedKey, usize> = HashMap::default();
    for (at, change) in changes.iter().enumerate() {
        given_up.extend(cascading_keys(change, &change.old, cx)?.into_iter().map(|key| (key, at)));
    }
    let (mut waits_for, mut followers) = (vec![0_usize; changes.len()], vec![Vec::new(); changes.len()]);
    for (at, change) in changes.iter().enumerate() {
        let Some(new) = &change.new else { continue };
        for key in cascading_keys(change, new, cx)? {
            if let Some(&earlier) = given_up.get(&key).filter(|earlier| **earlier != at) {
                waits_for[at] += 1;
                followers[earlier].push(at);
            }
        }
    }
    let mut order: Vec<usize> = (0..changes.len()).filter(|at| waits_for[*at] == 0).collect();
    let mut done = 0;
    while let Some(&earlier) = order.get(done) {
        done += 1;
        for &at in &followers[earlier] {
            waits_for[at] -= 1;
            order.extend((waits_for[at] == 0).then_some(at));
        }
    }
    if order.len() < changes.len() {
        return Err(Error::unsupported("exchanging keys that are referenced with ON UPDATE CASCADE")
            .hint("Give one of the rows an unused key first."));
    }
    let gone = &mut cx.state.triggers.gone;
    let mut changes: Vec<Option<RemovedKey>> = gone.drain(from..).map(Some).collect();
    gone.extend(order.into_iter().filter_map(|at| changes[at].take()));
    Ok(())
}

/// The keys of the old or new row that are referenced with ON UPDATE CASCADE.
fn cascading_keys(change: &RemovedKey, row: &[Datum], cx: &Cx<'_>) -> Result<Vec<ReferencedKey>> {
    let children = children(&change.table, cx)?;
    Ok(children
        .iter()
        .flat_map(|child| &child.foreign_keys)
        .filter(|key| key.target == change.table.id && key.on_update == ReferentialAction::Cascade)
        .map(|key| (key.oid, values_of(&change.table, &key.target_columns, row)))
        .filter(|(_, values)| !values.iter().any(Datum::is_null))
        .collect())
}
