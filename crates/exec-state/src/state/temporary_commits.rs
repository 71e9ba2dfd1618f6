//! Commits that change only the temporary tables of their own session. They take back no read lease, and keep the plans of
//! other sessions (C6 to C8 in docs/internals/catalog-changes.md).
//!
//! ```text
//!   version            41      42      43      44
//!   changes            shared  temp    temp    shared      one sequence, one change log, one queue of commits
//!   leased counter     41      41      41      44
//!   temporary counter          42      43      43
//! ```
//! While the leased counter says 41, a transaction may use any of the versions 41 to 43. Only the session that has committed
//! 43 needs that one.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use catalog::{Descriptor, DescriptorId, Snapshot, constraint_of};
use datum::error::sqlstate;
use datum::{Error, Result};
use proto::BoxFuture;
use txn::{FailureKind, FirstAttempt, RetryPolicy, TxnOptions};

use super::{ReadsAt, Tx, transaction};
use crate::stored_catalog::{self, StoredCatalog};

/// An empty version may be committed twice.
const RETRIES: RetryPolicy =
    RetryPolicy { also_after: &[FailureKind::UnknownOutcome], ..RetryPolicy::at_once(16) };

/// What a session remembers of such commits. Only its own task writes it.
#[derive(Default)]
pub struct TemporaryCommits {
    /// The version of the last one that has, or may have, taken effect.
    last: AtomicU64,
    /// The version of one that is under way, or whose outcome is unknown. Otherwise 0.
    in_doubt: AtomicU64,
}

impl TemporaryCommits {
    /// The last version up to this catalog that the session's plans depend on.
    pub fn plan_version(&self, catalog: &Snapshot) -> u64 {
        catalog.shared_version.max(self.needed().min(catalog.version))
    }

    /// Whether a transaction of the present may begin with this catalog (C7, C8).
    pub fn are_in(&self, catalog: &Snapshot) -> bool {
        self.in_doubt.load(Ordering::Relaxed) == 0 && self.needed() <= catalog.version
    }

    /// [`Tx::begin`] for the session: the catalog has its temporary tables as they are at the snapshot.
    pub async fn begin_tx(
        &self,
        stored: &Arc<StoredCatalog>,
        memory: &base::memory::Account,
        first: Option<FirstAttempt>,
        moment: ReadsAt,
    ) -> Result<Tx> {
        let is_past = matches!(moment, ReadsAt::AsOf(_));
        if !is_past && self.in_doubt.load(Ordering::Relaxed) != 0 {
            self.settle(stored).await?;
        }
        let mut tx = Tx::begin(stored, memory, first, moment).await?;
        // The node's snapshot may also be too new for a read of the past.
        let sure = if is_past { tx.catalog.shared_version } else { tx.catalog.version };
        if sure < self.needed() {
            tx.load_temporary_tables().await?;
        }
        Ok(tx)
    }

    /// A commit of this version is about to be sent.
    pub(super) fn begin_commit(&self, version: u64) {
        self.in_doubt.store(version, Ordering::Relaxed);
    }

    /// It has succeeded, or has failed with this error.
    pub(super) fn end_commit(&self, error: Option<&Error>) {
        match error {
            Some(error) if error.code() == sqlstate::STATEMENT_COMPLETION_UNKNOWN => return,
            Some(_) => {}
            None => self.last.store(self.needed(), Ordering::Relaxed),
        }
        self.in_doubt.store(0, Ordering::Relaxed);
    }

    fn needed(&self) -> u64 {
        self.last.load(Ordering::Relaxed).max(self.in_doubt.load(Ordering::Relaxed))
    }

    /// C8: commits an empty shared version. The commit in doubt lies before that one, or fails.
    fn settle<'a>(&'a self, stored: &'a StoredCatalog) -> BoxFuture<'a, Result<()>> {
        Box::pin(async move {
            base::sometimes!("a change of a temporary table had an unknown outcome");
            stored.coordinator().repeat(RETRIES, || commit_empty_version(stored)).await.map_err(|error| {
                let message = "could not find out whether the last change of temporary tables has committed";
                Error::new(sqlstate::CANNOT_CONNECT_NOW, message).detail(error.to_string())
            })?;
            self.end_commit(None);
            Ok(())
        })
    }
}

async fn commit_empty_version(stored: &StoredCatalog) -> Result<()> {
    let (mut txn, _) = transaction::begin(stored, TxnOptions::default()).await?;
    let version = stored_catalog::lock_version(&mut txn).await?;
    stored_catalog::publish(&mut txn, version, &BTreeSet::new())?;
    txn.commit().await.map(drop).map_err(crate::error::from_commit)
}

/// C6: whether only the sessions of these temporary schemas can use a descriptor. Types and routines do not count, because
/// another session can name them.
pub(super) fn is_confined(descriptor: &Descriptor, schemas: &[DescriptorId], catalog: &Snapshot) -> bool {
    match descriptor {
        Descriptor::Schema(schema) => schemas.contains(&schema.id),
        Descriptor::Table(table) => schemas.contains(&table.schema),
        Descriptor::Sequence(sequence) => schemas.contains(&sequence.schema),
        Descriptor::Comment(of, _) | Descriptor::Access(of, _) => {
            let index = DescriptorId(of.0 & !constraint_of(DescriptorId(0)).0);
            match (catalog.index_by_oid(index), catalog.get(*of)) {
                (Some((table, _)), _) => schemas.contains(&table.schema),
                (None, Some(object @ (Descriptor::Table(_) | Descriptor::Sequence(_)))) => {
                    is_confined(object, schemas, catalog)
                }
                _ => false,
            }
        }
        _ => false,
    }
}
