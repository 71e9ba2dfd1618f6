//! What the publication of a restore reads and writes: descriptors, states of sequences, statistics, large objects.

use std::collections::BTreeSet;
use std::sync::Arc;

use catalog::{Descriptor, DescriptorId, SequenceDescriptor, TableStatistics, encoding, keys};
use datum::{Error, Result};
use exec_state::node::Node;
use exec_state::node::sequence::{self, SequenceState};
use exec_state::transaction::Tx;
use exec_state::transaction::large_object_store::Store;
use txn::{OwnWrites, Read};

use super::draft::Draft;
use super::occupied::in_the_way;
use super::roles::RoleMap;
use super::{Plan, Restore, describe, warning};

/// Writes a draft, and ends the reservation.
pub(super) fn write(
    node: &Node,
    tx: &mut Tx,
    restore: &Restore<'_>,
    plan: &Plan,
    draft: Draft,
) -> Result<()> {
    super::built_ins::check_version(node, &draft)?;
    let backup = restore.backup();
    let used: BTreeSet<u32> =
        draft.tables().map(|table| table.storage_id).chain(plan.large_object_storages()?).collect();
    tx.effects.discarded.extend(plan.new_storages().filter(|it| !used.contains(it)).map(keys::storage_span));
    tx.effects.discarded.extend(plan.spans_in_shards(|storage| !used.contains(&storage)));
    let Draft { restored, referenced, removed, ids, .. } = draft;
    for id in removed.into_iter().chain([plan.reservation()]) {
        tx.remove(id)?;
    }
    let referenced = referenced.into_iter().map(|table| (table.id, Descriptor::Table(Arc::new(table))));
    let mut written: Vec<(DescriptorId, Descriptor)> = restored.into_iter().chain(referenced).collect();
    for (_, descriptor) in &mut written {
        if let Descriptor::Table(table) = descriptor {
            Arc::make_mut(table).version = node.catalog.next_version();
        }
    }
    tx.put_all(written)?;
    for (old, new) in &ids.restored {
        if let Some(state) = backup.sequence_by_id(*old).map(|it| state(restore, it)).transpose()?.flatten() {
            tx.put(keys::sequence(*new), sequence::encode(state))?;
        }
        if let Some(mut statistics) = backup.table_by_id(*old).and_then(|_| statistics(restore, *old)) {
            ids.statistics(&mut statistics);
            tx.put_statistics(*new, statistics)?;
        }
    }
    Ok(())
}

/// `None` if the sequence was never used.
fn state(restore: &Restore<'_>, sequence: &SequenceDescriptor) -> Result<Option<SequenceState>> {
    restore
        .source
        .system_keys
        .get(&keys::sequence(sequence.counter))
        .map(|bytes| sequence::decode(bytes))
        .transpose()
}

/// The newer of those of ANALYZE and those from the background. A table can do without them.
fn statistics(restore: &Restore<'_>, table: DescriptorId) -> Option<TableStatistics> {
    let [_, background] = keys::background_statistics(table);
    let stored = [background, keys::statistics(table)].map(|key| restore.source.system_keys.get(&key));
    stored.into_iter().filter_map(|bytes| encoding::decode_statistics(bytes?).ok()).max_by_key(|it| it.taken)
}

/// A warning for each reused sequence that will give values again which the restored rows may have.
pub(super) async fn lagging_sequences(
    tx: &mut Tx,
    restore: &Restore<'_>,
    draft: &Draft,
) -> Result<Vec<Error>> {
    let mut warnings = Vec::new();
    for (old, own) in &draft.ids.reused {
        let (Some(old), Some(own)) =
            (restore.backup().sequence_by_id(*old), restore.live.sequence_by_id(*own))
        else {
            continue;
        };
        let Some(then) = state(restore, old)?.filter(|state| state.called && !own.cycle) else { continue };
        let stored =
            tx.get(&[keys::sequence(own.counter)], Read::Untracked(OwnWrites::All)).await?.pop().flatten();
        let now =
            stored.map(|bytes| sequence::decode(&bytes)).transpose()?.map_or(own.start, |state| state.last);
        if now != then.last && (now < then.last) == (own.increment > 0) {
            let message = format!("{} is behind the one in the backup", describe(restore.live, own.id));
            warnings.push(warning(message).hint(format!("It had reached {}. setval changes it.", then.last)));
        }
    }
    Ok(warnings)
}

/// A warning for each restored zone that this cluster cannot keep to.
pub(super) async fn unmet_zones(node: &Node, draft: &Draft) -> Vec<Error> {
    let mut warnings = Vec::new();
    for (_, descriptor) in &draft.restored {
        let Descriptor::Zone(of, config) = descriptor else { continue };
        let is_consistent = draft.catalog.zone(*of, &node.default_zone(), 0).check();
        if let Err(error) = node.check_localities(config).await.and(is_consistent) {
            let what = describe(&draft.catalog, *of);
            let message =
                format!("the zone settings of {what} do not fit this cluster: {}", error.fields().message);
            warnings.push(warning(message).hint("CONFIGURE ZONE changes them."));
        }
    }
    warnings
}

/// Fails if a database that must be empty has large objects. Their writers have its descriptor in their read set.
pub(super) async fn check_large_objects(tx: &mut Tx, restore: &Restore<'_>, draft: &Draft) -> Result<()> {
    for database in &draft.emptied {
        if !(Store { tx: &mut *tx, storage: database.large_objects }).is_empty().await? {
            let what = format!("large objects in database \"{}\"", database.name);
            return Err(in_the_way(restore, Some(&database.name), &what));
        }
    }
    Ok(())
}

/// Takes the roles that were dropped during the restore out of the large objects, and reports the missing roles.
pub(super) async fn settle_large_objects(
    tx: &mut Tx,
    restore: &Restore<'_>,
    plan: &Plan,
    draft: &Draft,
) -> Result<Option<Error>> {
    let planned = plan.roles();
    let known = planned.known.iter().filter_map(|(old, written)| Some((*written, draft.roles.get(*old)?)));
    let mut now = RoleMap { known: known.collect(), heir: draft.roles.heir };
    now.known.entry(planned.heir).or_insert(draft.roles.heir);
    let written = planned.known.values().copied().chain([planned.heir]);
    let gone: BTreeSet<DescriptorId> = written.filter(|role| now.get(*role) != Some(*role)).collect();
    let mut has_objects = false;
    for storage in plan.large_object_storages()? {
        let mut store = Store { tx: &mut *tx, storage };
        has_objects |= !store.is_empty().await?;
        let mut changed = Vec::new();
        for role in &gone {
            changed.extend(store.of_role(*role).await?);
        }
        changed.into_iter().try_for_each(|object| store.put(&now.large_object(object)))?;
    }
    let all = || restore.backup().roles().map(|role| role.id);
    let missing: Vec<String> =
        planned.missing(restore, all()).union(&draft.roles.missing(restore, all())).cloned().collect();
    Ok((has_objects && !missing.is_empty()).then(|| {
        let heir = restore.heir().name.clone();
        warning(format!(
            "large objects of missing roles belong to \"{heir}\", and lack the privileges of these roles"
        ))
        .detail(format!("The missing roles are: {}.", missing.join(", ")))
    }))
}
