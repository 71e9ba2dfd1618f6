//! [`Effects`]: what the statements of a transaction leave for its commit, beside rows and descriptors, and how each
//! of these is undone.

use std::sync::Arc;

use base::Span;
use catalog::DescriptorId;
use proto::Notification;

use super::deferred::{Deferred, DeferredMark};
use super::own_catalog::ddl_events::DdlEvent;
use crate::basics::seldom_used::SeldomUsed;
use crate::session::builds::Online;
use crate::transaction::placing::PendingPlaces;
use crate::transaction::private_load::PrivateStorage;

/// What the statements of a transaction leave for its commit.
#[derive(Default)]
pub struct Effects {
    /// The checks and triggers that wait for the commit.
    pub deferred: Arc<SeldomUsed<Deferred>>,
    pub notifications: Vec<Notification>,
    /// Spans whose rows are dropped: they are deleted once no reader needs them any more.
    pub discarded: Vec<Span>,
    /// Databases whose sessions end at the commit.
    pub dropped_databases: Vec<DescriptorId>,
    /// Its DDL, for the history.
    pub(super) ddl_events: Vec<DdlEvent>,
    pub online: Online,
    /// It may have changed the record of a job, so its commit makes all nodes look.
    pub wakes_jobs: bool,
    /// The database whose table `cron.job` it may have changed.
    pub changed_cron: Option<DescriptorId>,
    /// Set if it has changed the regions of a database.
    pub places: Option<Box<PendingPlaces>>,
    /// The storage that its commit publishes.
    pub(crate) private_storage: Option<Box<PrivateStorage>>,
}

/// What a mark is for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Undo {
    /// ROLLBACK TO SAVEPOINT, and the handler of an exception.
    Savepoint,
    /// A statement runs again after a conflict. It has not changed the catalog.
    Statement,
    /// DDL runs again, with other locks or after its build.
    Ddl,
}

/// The state of [`Effects`] at some moment.
#[derive(Clone)]
pub struct EffectsMark {
    undo: Undo,
    deferred: DeferredMark,
    notifications: usize,
    discarded: usize,
    dropped_databases: usize,
    ddl_events: usize,
    builds: usize,
    /// For a savepoint. Later statements can also change and remove entries of these two.
    copies: Option<Box<(Deferred, Online)>>,
}

impl Effects {
    /// Whether checks or triggers wait for the commit.
    pub fn has_deferred(&self) -> bool {
        self.deferred.if_used().is_some_and(|deferred| !deferred.is_empty())
    }

    /// Notes the present state.
    pub fn mark(&self, undo: Undo) -> EffectsMark {
        let deferred = self.deferred.if_used();
        let copy = || deferred.as_deref().cloned().unwrap_or_default();
        EffectsMark {
            undo,
            deferred: deferred.as_deref().map(Deferred::mark).unwrap_or_default(),
            notifications: self.notifications.len(),
            discarded: self.discarded.len(),
            dropped_databases: self.dropped_databases.len(),
            ddl_events: self.ddl_events.len(),
            builds: self.online.builds.len(),
            copies: (undo == Undo::Savepoint).then(|| Box::new((copy(), self.online.clone()))),
        }
    }

    /// Whether [`Effects::return_to`] would undo all that has happened since the mark.
    pub fn can_return_to(&self, mark: &EffectsMark) -> bool {
        mark.copies.is_some() || self.deferred.lock().has_only_grown(mark.deferred)
    }

    /// Undoes what has happened since the mark.
    pub fn return_to(&mut self, mark: &EffectsMark) {
        // No `..` here: a new field must not compile until it is decided how to undo it.
        let Effects {
            deferred,
            notifications,
            discarded,
            dropped_databases,
            ddl_events,
            online,
            // A look at the jobs that finds nothing new does no harm.
            wakes_jobs: _,
            // Rows may still be on their way to a reserved place, so a reservation lasts as long as the transaction.
            places: _,
            // Only COMMIT sets these.
            changed_cron: _,
            private_storage: _,
        } = self;
        discarded.truncate(mark.discarded);
        dropped_databases.truncate(mark.dropped_databases);
        ddl_events.truncate(mark.ddl_events);
        online.builds.truncate(mark.builds);
        if mark.undo != Undo::Ddl {
            notifications.truncate(mark.notifications);
            deferred.lock().return_to(mark.deferred);
        }
        if let Some(copies) = &mark.copies {
            (*deferred.lock(), *online) = (**copies).clone();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_kind_of_undoing_takes_back_the_drops_since_its_mark() {
        for undo in [Undo::Savepoint, Undo::Statement, Undo::Ddl] {
            let mut effects = Effects::default();
            effects.discarded.push(Span::all());
            let mark = effects.mark(undo);
            effects.discarded.push(Span::all());
            effects.dropped_databases.push(DescriptorId(7));
            assert!(effects.can_return_to(&mark));
            effects.return_to(&mark);
            assert_eq!((effects.discarded.len(), effects.dropped_databases.len()), (1, 0), "{undo:?}");
        }
    }
}
