//! [`Lookups`]: what the DDL statements of a transaction have read of the catalog. Their changes hold in a newer catalog
//! if none of that has changed (C1 to C3 in docs/internals/catalog-changes.md).
//!
//! ```text
//!   bind ──► run ──► end of the statement          another transaction commits
//!   └─ current ──┘       └─► kept ◄──────────────── its changes are tested: a match makes the lookups stale
//! ```
//! The methods of a [`Snapshot`] note the lookups. A statement that is bound again forgets those of its first binding.

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use crate::planted::{self, Bug};
use crate::{Change, Descriptor, DescriptorId, ObjectName, Snapshot, plan_reads};

/// One read of the catalog.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Lookup {
    /// A descriptor, whether or not it exists.
    Id(DescriptorId),
    /// What a name means, also if it means nothing.
    Name(ObjectName),
    /// The objects that use this one, or lie inside of it.
    Users(DescriptorId),
    /// The tables and types that contain values of this type.
    Containers(DescriptorId),
    /// The default privileges that are dropped with this object.
    Defaults(DescriptorId),
    /// A list without a condition.
    Listing(Listing),
}

/// What a list without a condition covers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Listing {
    Everything,
    /// The objects of a database.
    Inside(DescriptorId),
    Databases,
    Roles,
    Accesses,
    Defaults,
    Zones,
    Publications,
    Auxiliaries(DescriptorId, crate::AuxiliaryKind),
}

impl Listing {
    fn covers(self, descriptor: &Descriptor) -> bool {
        match self {
            Listing::Everything => true,
            Listing::Inside(database) => descriptor.database() == Some(database),
            Listing::Databases => matches!(descriptor, Descriptor::Database(_)),
            Listing::Roles => matches!(descriptor, Descriptor::Role(_)),
            Listing::Accesses => matches!(descriptor, Descriptor::Access(..)),
            Listing::Defaults => matches!(descriptor, Descriptor::DefaultPrivileges(_)),
            Listing::Zones => matches!(descriptor, Descriptor::Zone(..)),
            Listing::Auxiliaries(database, kind) => {
                matches!(descriptor, Descriptor::Auxiliary(it) if it.database == database && it.kind() == kind)
            }
            Listing::Publications => matches!(descriptor, Descriptor::Publication(_)),
        }
    }
}

/// How much a statement relies on its lookups.
#[derive(Clone, Copy, Debug, Default)]
pub struct Reliance {
    /// It may copy the indexes and comments of a table that it does not change, as CREATE TABLE … LIKE does.
    pub copies_tables: bool,
    /// They must still hold at the commit even if the statement has changed nothing.
    pub is_serializable: bool,
}

/// What the DDL statements of a transaction have read of the catalog.
#[derive(Debug, Default)]
pub struct Lookups {
    /// The number of [`Recording`]s. Statements nest through routines.
    recordings: AtomicU32,
    /// The number of [`Search`]es.
    searches: AtomicU32,
    state: Mutex<State>,
}

#[derive(Debug, Default)]
struct State {
    current: Current,
    /// The lookups of the statements that have ended. A rollback to a savepoint does not shrink them.
    kept: BTreeSet<Lookup>,
    /// The descriptors among them for which a new index or comment counts too.
    copied: BTreeSet<DescriptorId>,
    is_stale: bool,
}

/// The statement that is being bound or run.
#[derive(Debug, Default)]
struct Current {
    lookups: BTreeSet<Lookup>,
    copies_tables: bool,
    has_written: bool,
    is_stale: bool,
}

/// Lookups are noted while this exists.
#[must_use]
pub struct Recording {
    lookups: Arc<Lookups>,
    /// `None` for a binding.
    reliance: Option<Reliance>,
}

/// While this exists, single lookups are not noted: the condition of the search stands for them (C2).
#[must_use]
pub struct Search(Option<Arc<Lookups>>);

impl Lookups {
    /// A DDL statement is bound (`None`), or begins to run.
    pub fn record(self: &Arc<Self>, reliance: Option<Reliance>) -> Recording {
        let is_outermost = self.recordings.fetch_add(1, Ordering::Relaxed) == 0;
        match reliance {
            None if is_outermost => self.state().current = Current::default(),
            None => {}
            Some(reliance) => self.state().current.copies_tables |= reliance.copies_tables,
        }
        Recording { lookups: self.clone(), reliance }
    }

    /// The statement writes or removes a descriptor. So it relies on its names, and on the objects that contain it.
    pub fn note_write(&self, descriptor: &Descriptor) {
        let current = &mut self.state().current;
        current.has_written = true;
        current.lookups.extend(descriptor.database().into_iter().chain(descriptor.schema()).map(Lookup::Id));
        if !planted::on(Bug::ForgetMissedName) {
            current.lookups.extend(descriptor.names().into_iter().map(Lookup::Name));
        }
    }

    /// Tests the changes of other transactions, which have led to the catalog `committed` (C3).
    pub fn follow(&self, changes: &[Change<'_>], committed: &Snapshot) {
        let state = &mut *self.state();
        state.is_stale |= state.is_kept_among(changes, committed);
        // A statement that has only been bound may still turn out to copy tables.
        let copies = state.current.copies_tables || !self.is_recording();
        state.current.is_stale |= is_among(&state.current.lookups, &|_| copies, changes, committed);
    }

    /// Whether these changes would make the lookups stale.
    pub fn would_be_stale(&self, changes: &[Change<'_>], committed: &Snapshot) -> bool {
        self.state().is_kept_among(changes, committed)
    }

    /// Whether a statement that has ended has read something that has changed since.
    pub fn is_stale(&self) -> bool {
        self.state().is_stale
    }

    pub(crate) fn is_recording(&self) -> bool {
        self.recordings.load(Ordering::Relaxed) > 0
    }

    pub(crate) fn note(&self, lookup: impl FnOnce() -> Lookup) {
        if self.is_recording() && self.searches.load(Ordering::Relaxed) == 0 {
            let lookup = lookup();
            if !(planted::on(Bug::ForgetMissedName) && matches!(lookup, Lookup::Name(_))) {
                self.state().current.lookups.insert(lookup);
            }
        }
    }

    /// Notes the condition of a search, also inside of another search.
    pub(crate) fn note_condition(&self, condition: Lookup) {
        if self.is_recording() && !planted::on(Bug::ForgetSearch) {
            self.state().current.lookups.insert(condition);
        }
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl State {
    fn is_kept_among(&self, changes: &[Change<'_>], committed: &Snapshot) -> bool {
        is_among(&self.kept, &|id| self.copied.contains(&id), changes, committed)
    }
}

/// Whether one of the lookups would have another result after these changes.
pub(crate) fn is_among(
    lookups: &BTreeSet<Lookup>,
    is_copied: &dyn Fn(DescriptorId) -> bool,
    changes: &[Change<'_>],
    committed: &Snapshot,
) -> bool {
    let changes: Vec<Change<'_>> = changes.iter().filter(|it| !it.only_concerns_slots()).copied().collect();
    let by_key = |change: &Change<'_>| {
        lookups.contains(&Lookup::Id(change.id)) && (is_copied(change.id) || !change.only_adds())
            || change.moved_names().into_iter().any(|name| lookups.contains(&Lookup::Name(name)))
    };
    let forms = || changes.iter().flat_map(Change::forms);
    let by_condition = |lookup: &Lookup| match lookup {
        Lookup::Id(_) | Lookup::Name(_) => false,
        Lookup::Users(id) => forms().any(|form| committed.may_use(form, *id)),
        Lookup::Containers(id) => forms().any(|form| form.contains_type(*id)),
        Lookup::Defaults(id) => {
            forms().any(|form| matches!(form, Descriptor::DefaultPrivileges(it) if it.goes_with(*id)))
        }
        Lookup::Listing(listing) => forms().any(|form| listing.covers(form)),
    };
    changes.iter().any(by_key) || lookups.iter().any(by_condition)
}

impl Drop for Recording {
    fn drop(&mut self) {
        let is_outermost = self.lookups.recordings.fetch_sub(1, Ordering::Relaxed) == 1;
        let Some(reliance) = self.reliance.filter(|_| is_outermost) else { return };
        let state = &mut *self.lookups.state();
        let current = std::mem::take(&mut state.current);
        if !current.has_written && !reliance.is_serializable {
            return;
        }
        state.is_stale |= current.is_stale;
        for lookup in current.lookups {
            if let (Lookup::Id(id), true) = (&lookup, current.copies_tables) {
                state.copied.insert(*id);
            }
            state.kept.insert(lookup);
        }
    }
}

impl Snapshot {
    /// Begins a search for the objects that use this one or lie inside of it. Until the result is dropped, the caller may
    /// list and bind anything, but must rely only on descriptors that use the object.
    pub fn search(&self, used: DescriptorId) -> Search {
        self.note(|| Lookup::Id(used));
        self.search_for(Lookup::Users(used))
    }

    pub(crate) fn search_for(&self, condition: Lookup) -> Search {
        plan_reads::note(|| condition.clone());
        if let Some(lookups) = &self.lookups {
            lookups.note_condition(condition);
            lookups.searches.fetch_add(1, Ordering::Relaxed);
        }
        Search(self.lookups.clone())
    }

    /// Whether a DDL statement notes what it reads here.
    pub fn is_recording(&self) -> bool {
        self.lookups.as_ref().is_some_and(|lookups| lookups.is_recording())
    }

    #[inline]
    pub(crate) fn note(&self, lookup: impl Fn() -> Lookup) {
        plan_reads::note(&lookup);
        if let Some(lookups) = &self.lookups {
            lookups.note(lookup);
        }
    }

    #[inline]
    pub(crate) fn note_name(&self, name: impl Fn() -> ObjectName) {
        self.note(|| Lookup::Name(name()));
    }

    pub(crate) fn note_listing(&self, listing: Listing) {
        self.note(|| Lookup::Listing(listing));
    }
}

impl Drop for Search {
    fn drop(&mut self) {
        if let Some(lookups) = &self.0 {
            lookups.searches.fetch_sub(1, Ordering::Relaxed);
        }
    }
}
