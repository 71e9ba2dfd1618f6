//! [`PlanReads`]: what the binder and the optimiser have read of the catalog. A plan holds in each catalog that gives
//! the same answers (PC1 in docs/internals/plan-cache.md).
//!
//! Planning never waits, so the reads are collected in its thread. That covers each path to a snapshot: names,
//! privileges and types all have one of their own.

use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;
use std::sync::Arc;

use crate::access::Object;
use crate::lookups::{Lookup, is_among};
use crate::planted::{self, Bug};
use crate::{Change, Descriptor, DescriptorId, Snapshot};

base::threshold! {
    /// After more changes of the catalog than this, a statement is planned again without a look at them.
    CHANGES_MAX: usize = 256, Count "cache.plan_catalog_changes", drawn 0..=8;
}

thread_local! {
    static IS_RECORDING: Cell<bool> = const { Cell::new(false) };
    static RECORDED: RefCell<BTreeSet<Lookup>> = const { RefCell::new(BTreeSet::new()) };
}

/// What a plan has read of the catalog.
#[derive(Debug)]
pub struct PlanReads(BTreeSet<Lookup>);

/// Ends a recording, also after a panic.
struct Recorder;

impl PlanReads {
    /// Runs `work`, and returns what it has read in any snapshot. Calls do not nest.
    pub fn record<T>(work: impl FnOnce() -> T) -> (T, PlanReads) {
        let _recorder = Recorder;
        IS_RECORDING.set(true);
        let result = work();
        (result, PlanReads(RECORDED.take()))
    }

    /// Whether a plan of this database that holds in `old` also holds in `new`. Either may be the later one.
    pub fn hold_across(&self, old: &Snapshot, new: &Snapshot, database: DescriptorId) -> bool {
        // Distant versions may have been loaded apart. Then they share nothing, and a comparison reads all descriptors.
        if old.version.abs_diff(new.version) > CHANGES_MAX.get() as u64 {
            return false;
        }
        let changes: Vec<Change<'_>> = old.each_change_to(new).take(CHANGES_MAX.get() + 1).collect();
        let has_other_statistics = |lookup: &Lookup| {
            let Lookup::Id(id) = lookup else { return false };
            old.statistics(*id).as_ref().map(Arc::as_ptr) != new.statistics(*id).as_ref().map(Arc::as_ptr)
        };
        changes.len() <= CHANGES_MAX.get()
            && !is_among(&self.0, &|_| true, &changes, new)
            && (planted::on(Bug::PlanIgnoresDatabase)
                || !changes.iter().any(|change| concerns_all_plans(change, database)))
            && (planted::on(Bug::PlanIgnoresStatistics) || !self.0.iter().any(has_other_statistics))
    }
}

impl Drop for Recorder {
    fn drop(&mut self) {
        IS_RECORDING.set(false);
        RECORDED.take();
    }
}

/// Whether a plan can depend on a change without having looked the object up. Columns carry their types and collations.
/// And no function, publication or privilege on a built-in function is looked for while the catalog has none.
fn concerns_all_plans(change: &Change<'_>, database: DescriptorId) -> bool {
    change.forms().any(|form| match form {
        Descriptor::Type(_) | Descriptor::Collation(_) => {
            change.old.is_some() && form.database() == Some(database)
        }
        Descriptor::Routine(_)
        | Descriptor::Auxiliary(_)
        | Descriptor::Extension(_)
        | Descriptor::Publication(_) => form.database() == Some(database),
        Descriptor::Access(of, access) => {
            Object::function_oid(*of).is_some() || *of == database && !access.built_ins.is_empty()
        }
        Descriptor::Database(_) => change.id == database,
        Descriptor::Schema(_)
        | Descriptor::Table(_)
        | Descriptor::Sequence(_)
        | Descriptor::Role(_)
        | Descriptor::Comment(..)
        | Descriptor::Zone(..)
        | Descriptor::DefaultPrivileges(_)
        | Descriptor::Settings(_)
        | Descriptor::Reservation(_) => false,
    })
}

/// Notes a read, if this thread is planning.
#[inline]
pub(crate) fn note(lookup: impl FnOnce() -> Lookup) {
    if IS_RECORDING.get() {
        insert(lookup());
    }
}

fn insert(lookup: Lookup) {
    let is_forgotten = match lookup {
        Lookup::Name(_) => planted::on(Bug::PlanIgnoresNames),
        _ => planted::on(Bug::PlanIgnoresDescriptors),
    };
    if !is_forgotten {
        RECORDED.with_borrow_mut(|all| all.insert(lookup));
    }
}
