//! The catalog with which a session begins a transaction after [`TemporaryCommits`], and which commits count as such.

use std::collections::BTreeSet;
use std::sync::Arc;

use catalog::{Descriptor, DescriptorId, Snapshot, constraint_of};
use datum::error::sqlstate;
use datum::{Error, Result};
use proto::BoxFuture;
use txn::{FailureKind, FirstAttempt, RetryPolicy, TxnOptions};

use crate::basics::error::from_commit;
use crate::node::stored_catalog::{self, StoredCatalog};
use crate::session::TemporaryCommits;
use crate::transaction::{ReadsAt, Tx};

/// An empty version may be committed twice.
const RETRIES: RetryPolicy =
    RetryPolicy { also_after: &[FailureKind::UnknownOutcome], ..RetryPolicy::at_once(16) };

impl TemporaryCommits {
    /// [`Tx::begin`] for the session: the catalog has its temporary tables as they are at the snapshot.
    pub async fn begin_tx(
        &self,
        stored: &Arc<StoredCatalog>,
        memory: &base::memory::Account,
        first: Option<FirstAttempt>,
        moment: ReadsAt,
    ) -> Result<Tx> {
        let is_past = matches!(moment, ReadsAt::AsOf(_));
        if !is_past && self.is_in_doubt() {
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
    let (mut txn, _) = stored_catalog::begin(stored, TxnOptions::default()).await?;
    let version = stored_catalog::lock_version(&mut txn).await?;
    stored_catalog::publish(&mut txn, version, &BTreeSet::new())?;
    txn.commit().await.map(drop).map_err(from_commit)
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
