//! The transactions of a restore. Each may be made by another node, at any later time.

use std::sync::Arc;
use std::time::Duration;

use base::Span;
use catalog::backup::Unpublished;
use catalog::{Descriptor, FIRST_USER_ID, ObjectName, Reservation, Snapshot, keys};
use datum::error::sqlstate;
use datum::{Error, Result};
use exec_state::basics::error::from_txn;
use exec_state::basics::planted::{self, Bug};
use exec_state::node::Node;
use exec_state::node::stored_catalog::{self, VERSION_WAIT_MAX, changed_concurrently};
use exec_state::session::builds::ONLINE_INDEX_IDS;
use exec_state::transaction::kv::Locking;
use exec_state::transaction::{ReadsAt, Tx, placing};
use proto::{BoxFuture, LockOptions, LockStrength, LockWait};
use table_locks::{Fence, Mode, SessionLocks, Wait};
use txn::RetryPolicy;

use super::draft::Draft;
use super::selection::Selection;
use super::{Options, Plan, Request, Restore, Source, Within, contents, template};

/// The first ids of a plan and of a draft that are only tried out. No real object has such an id.
const TRIAL_PLAN: u32 = 0x0e00_0000;
const TRIAL_DRAFT: u32 = 0x0f00_0000;
/// How often a step is tried before the caller gets its conflict.
const TRIES_MAX: u32 = 4;
/// How long new writers of a referenced table are held up for earlier ones to end. Those that are left are replayed.
const DRAIN_MAX: Duration = Duration::from_secs(2);

/// Finds all errors that the restore would have if it were published now. It changes nothing.
///
/// # Errors
/// If a name is taken or is not in the backup, if the cluster is not empty, and so on.
pub fn check<'a>(node: &'a Arc<Node>, source: &'a Source, options: &'a Options) -> BoxFuture<'a, Result<()>> {
    Box::pin(async move {
        let selection = Selection::new(source, options)?;
        retried(node, || try_out(node, source, options, &selection)).await.map(drop)
    })
}

/// Reserves storage for the rows (V1). `within` must record the plan, which has to be published or abandoned.
///
/// # Errors
/// As [`check`], and those of the transaction.
pub fn prepare<'a>(
    node: &'a Arc<Node>,
    source: &'a Source,
    options: &'a Options,
    within: Within<'a, Plan>,
) -> BoxFuture<'a, Result<Plan>> {
    Box::pin(async move {
        let selection = Selection::new(source, options)?;
        let draft = retried(node, || try_out(node, source, options, &selection)).await?;
        retried(node, || prepare_once(node, source, options, &selection, &draft, within)).await
    })
}

/// Publishes all objects in one transaction (V2). Returns the warnings, which `within` gets too.
///
/// # Errors
/// As [`check`]; 55000 if the plan is published or abandoned; those of the transaction.
pub fn publish<'a>(
    node: &'a Arc<Node>,
    source: &'a Source,
    options: &'a Options,
    plan: &'a Plan,
    within: Within<'a, Vec<Error>>,
) -> BoxFuture<'a, Result<Vec<Error>>> {
    Box::pin(async move {
        let selection = Selection::new(source, options)?;
        retried(node, || publish_once(node, source, options, &selection, plan, within)).await
    })
}

/// Hands the storage of a plan to the collector of dropped rows, unless the plan is published or abandoned.
///
/// # Errors
/// Those of the transaction.
pub fn abandon<'a>(node: &'a Arc<Node>, plan: &'a Plan, within: Within<'a, ()>) -> BoxFuture<'a, Result<()>> {
    Box::pin(retried(node, move || abandon_once(node, plan, within)))
}

/// Runs a step again after a conflict. A wait for other DDL that times out is reported as a conflict at once.
async fn retried<T, F: Future<Output = Result<T>>>(node: &Node, step: impl Fn() -> F) -> Result<T> {
    match node.coordinator.repeat(RetryPolicy::at_once(TRIES_MAX), step).await {
        Err(error) if error.code() == sqlstate::LOCK_NOT_AVAILABLE => Err(changed_concurrently()),
        done => done,
    }
}

async fn begin(node: &Arc<Node>) -> Result<Tx> {
    let memory = node.memory.child("restore", node.config.session_bytes_max);
    let mut tx = Tx::begin(&node.catalog, &memory, None, ReadsAt::Now).await?;
    tx.load_temporary_tables().await?;
    Ok(tx)
}

async fn commit<T: Sync>(node: &Arc<Node>, mut tx: Tx, within: Within<'_, T>, value: &T) -> Result<()> {
    within(tx.system_keys(), value).await.map_err(|error| from_txn(&error))?;
    tx.commit(node).await.map(drop)
}

async fn try_out(
    node: &Arc<Node>,
    source: &Source,
    options: &Options,
    selection: &Selection,
) -> Result<Draft> {
    let mut tx = begin(node).await?;
    let live = tx.catalog.clone();
    let restore = Restore { source, options, selection, live: &live };
    let draft = Draft::new(&restore, &Plan::new(&restore, TRIAL_PLAN, u32::MAX), TRIAL_DRAFT)?;
    contents::check_large_objects(&mut tx, &restore, &draft).await?;
    tx.commit_read_only();
    super::built_ins::check_version(node, &draft)?;
    super::regions::check_cluster(node, &draft.restored).await?;
    Ok(draft)
}

async fn prepare_once(
    node: &Arc<Node>,
    source: &Source,
    options: &Options,
    selection: &Selection,
    trial: &Draft,
    within: Within<'_, Plan>,
) -> Result<Plan> {
    // Neither the objects that keep their ids nor large objects may meet a new one with the same OID.
    let floor =
        if matches!(options.request, Request::Tables { .. }) { FIRST_USER_ID } else { Plan::id_end(source) };
    // S6: nor may an index that was built online.
    let indexes = trial.tables().flat_map(|table| &table.indexes).filter(|index| index.id > ONLINE_INDEX_IDS);
    let floor = indexes.map(|index| (index.id - ONLINE_INDEX_IDS).saturating_add(1)).fold(floor, u32::max);
    let mut zones = trial.zones();
    let mut tx = begin(node).await?;
    tx.lock_catalog(VERSION_WAIT_MAX).await?;
    let live = tx.catalog.clone();
    let restore = Restore { source, options, selection, live: &live };
    let count = Plan::id_count(&restore).saturating_add(template::draft_id_count(&restore));
    let taken = stored_catalog::take_ids_in(tx.system_keys(), floor, count).await;
    let (unused, first) = taken.map_err(|error| from_txn(&error))?;
    let plan = Plan::new(&restore, first, unused);
    let groups = plan.groups();
    for zone in &mut zones {
        zone.storage = zone.storage - TRIAL_PLAN + first;
        zone.group = zone.group.and(groups.get(&zone.storage)).map(|(_, new)| *new);
    }
    zones.extend(super::regions::reserved_zones(&restore, &plan));
    let id = plan.reservation();
    tx.put_descriptor(id, Descriptor::Reservation(Arc::new(Reservation { id, zones })))?;
    let mut databases: Vec<_> = trial.tables().map(|table| table.database).collect();
    databases.extend(
        trial.restored.iter().filter(|(_, it)| matches!(it, Descriptor::Database(_))).map(|(id, _)| *id),
    );
    databases.sort();
    databases.dedup();
    let storage = Unpublished { databases, tables: Vec::new(), indexes: plan.new_indexes() };
    tx.announce_unpublished(node, id.0, &storage)?;
    commit(node, tx, within, &plan).await?;
    Ok(plan)
}

/// It is drafted twice. The first draft tells which locks and how many ids are needed. The second one is made while no
/// other DDL can commit, so it needs no lookups (C4), and no stream of other DDL can defeat it.
async fn publish_once(
    node: &Arc<Node>,
    source: &Source,
    options: &Options,
    selection: &Selection,
    plan: &Plan,
    within: Within<'_, Vec<Error>>,
) -> Result<Vec<Error>> {
    let mut tx = begin(node).await?;
    let earlier = tx.catalog.clone();
    require_reservation(&earlier, plan)?;
    let restore = Restore { source, options, selection, live: &earlier };
    let trial = Draft::new(&restore, plan, TRIAL_DRAFT)?;
    let id_count = trial.id_count;
    let first = match restore.copy().is_some() && !planted::on(Bug::CopyRenumbers) {
        true => template::first_draft_id(&restore, plan),
        false => node.catalog.take_ids(id_count).await?,
    };
    let mut warnings = contents::unmet_zones(node, &trial).await;
    lock_names(&mut tx, &trial).await?;
    let _tables = lock_tables(node, &trial).await?;
    drop(trial);

    tx.lock_catalog(VERSION_WAIT_MAX).await?;
    let live = tx.catalog.clone();
    require_reservation(&live, plan)?;
    let restore = Restore { live: &live, ..restore };
    let mut draft = Draft::new(&restore, plan, first)?;
    if draft.id_count > id_count {
        return Err(changed_concurrently());
    }
    warnings.splice(..0, std::mem::take(&mut draft.warnings));
    contents::check_large_objects(&mut tx, &restore, &draft).await?;
    warnings.extend(contents::settle_large_objects(&mut tx, &restore, plan, &draft).await?);
    super::idempotency_keys::settle(node, &mut tx, plan, &draft).await?;
    warnings.extend(contents::lagging_sequences(&mut tx, &restore, &draft).await?);
    warnings.extend(super::streams::subscriptions(node, &mut tx, &restore).await?);
    contents::write(node, &mut tx, &restore, plan, draft)?;
    tx.end_unpublished(plan.reservation().0)?;
    commit(node, tx, within, &warnings).await?;
    Ok(warnings)
}

async fn abandon_once(node: &Arc<Node>, plan: &Plan, within: Within<'_, ()>) -> Result<()> {
    let mut tx = begin(node).await?;
    tx.lock_catalog(VERSION_WAIT_MAX).await?;
    if require_reservation(&tx.catalog, plan).is_ok() {
        let storages = plan.new_storages();
        let span =
            Span::new(keys::storage_span(storages.start).start, keys::storage_span(storages.end).start);
        tx.effects.discarded.extend((!storages.is_empty()).then_some(span));
        tx.effects.discarded.extend(plan.spans_in_shards(|_| true));
        placing::keep_abandoned_places(&mut tx, plan.reservation(), node).await?;
        tx.remove(plan.reservation())?;
        tx.end_unpublished(plan.reservation().0)?;
    }
    commit(node, tx, within, &()).await
}

fn require_reservation(catalog: &Snapshot, plan: &Plan) -> Result<()> {
    match catalog.get(plan.reservation()) {
        Some(Descriptor::Reservation(_)) => Ok(()),
        _ => Err(Error::new(sqlstate::OBJECT_NOT_IN_PREREQUISITE_STATE, "the restore has already ended")),
    }
}

/// Waits for the transactions that have given an object one of the new names. Nobody sees a new schema or database.
async fn lock_names(tx: &mut Tx, draft: &Draft) -> Result<()> {
    let is_visible = |name: &ObjectName| match name {
        ObjectName::Schema(parent, _)
        | ObjectName::Extension(parent, _)
        | ObjectName::Publication(parent, _)
        | ObjectName::Relation(parent, _)
        | ObjectName::Routine(parent, _)
        | ObjectName::Auxiliary(parent, ..)
        | ObjectName::Collation(parent, _) => tx.catalog.get(*parent).is_some(),
        _ => true,
    };
    let mut names = Vec::new();
    for (_, descriptor) in &draft.restored {
        let visible = descriptor.names().into_iter().filter(is_visible);
        names.extend(visible.filter_map(|name| keys::name_lock(&name, descriptor)));
    }
    if names.is_empty() {
        return Ok(());
    }
    names.sort();
    names.dedup();
    let lock = LockOptions::new(LockStrength::Update, LockWait::Wait(VERSION_WAIT_MAX));
    tx.lock(&names, lock, Locking::Plain).await.map(drop)
}

/// Locks the referenced tables as ADD FOREIGN KEY does, until the result is dropped.
async fn lock_tables(node: &Arc<Node>, draft: &Draft) -> Result<Option<SessionLocks>> {
    let Some(first) = draft.referenced.first() else { return Ok(None) };
    let session = SessionLocks::new(node.table_locks.clone(), node.background_pid(), first.database.0);
    let locks: Vec<(u32, Mode)> =
        draft.referenced.iter().map(|it| (it.id.0, Mode::ShareRowExclusive)).collect();
    let options = table_locks::Options { wait: Wait::Drain(DRAIN_MAX), fence: Fence::Never, timeout: None };
    session.lock(&locks, options).await.map_err(|_| changed_concurrently())?;
    Ok(Some(session))
}
