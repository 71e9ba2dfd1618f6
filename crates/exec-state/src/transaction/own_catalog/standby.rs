//! The commits that make a cluster a standby or a primary, and those that change the catalog of a standby (SB3, SB4).

use std::sync::Arc;

use bytes::Bytes;
use catalog::{Descriptor, DescriptorId, Reservation, ReservedZone, STANDBY, encoding, keys};
use datum::Result;
use proto::BoxFuture;

use super::Dependence;
use crate::basics::planted::{self, Bug};
use crate::node::sequence;
use crate::node::stored_catalog::VERSION_WAIT_MAX;
use crate::session::read_only::refused_on_standby;
use crate::transaction::Tx;

impl Tx {
    /// Makes the cluster a standby. The caller writes [`keys::standby`].
    ///
    /// Each writer validates the descriptor of its table or database, or a marker of it. This commit writes them all.
    /// So no writer commits after it, and writers need no check of their own.
    pub fn demote(&mut self) -> BoxFuture<'_, Result<()>> {
        Box::pin(async move {
            self.lock_catalog(VERSION_WAIT_MAX).await?;
            for (key, bytes) in self.txn.scan_now(keys::descriptors()).await? {
                let has_keys = |id: &DescriptorId| {
                    matches!(self.catalog.get(*id), Some(Descriptor::Table(_) | Descriptor::Database(_)))
                };
                let Some(id) = keys::descriptor_id(&key).filter(has_keys) else { continue };
                if !planted::on(Bug::WriterPassesDemotion) {
                    self.put(key, bytes)?;
                    self.break_dependence(id, Dependence::Read)?;
                }
            }
            sequence::void_all_values(&mut self.txn).await?;
            self.reserve_for_standby(Vec::new())
        })
    }

    /// Makes the cluster a primary. The caller deletes [`keys::standby`].
    pub fn promote(&mut self) -> BoxFuture<'_, Result<()>> {
        Box::pin(async move {
            self.lock_catalog(VERSION_WAIT_MAX).await?;
            sequence::void_all_values(&mut self.txn).await?;
            self.remove(STANDBY)
        })
    }

    /// Writes the reservation of a standby, with the zones of the rows that it is about to write.
    pub fn reserve_for_standby(&mut self, zones: Vec<ReservedZone>) -> Result<()> {
        self.put_descriptor(STANDBY, Descriptor::Reservation(Arc::new(Reservation { id: STANDBY, zones })))
    }

    /// Writes and removes descriptors as the primary has done. They keep their bytes. After this the transaction may
    /// also write statistics. Returns the written descriptors.
    pub fn apply_descriptors(
        &mut self,
        stored: &[(DescriptorId, Option<Bytes>)],
    ) -> Result<Vec<(DescriptorId, Descriptor)>> {
        self.own.is_applying = true;
        let mut written = Vec::new();
        for (id, bytes) in stored {
            match bytes {
                Some(bytes) => written.push((*id, encoding::decode(bytes)?)),
                None => self.remove(*id)?,
            }
        }
        for (id, descriptor) in &written {
            self.note_change(*id, descriptor, false);
        }
        if !written.is_empty() {
            // All old forms go first, because a name may have moved from one object to another.
            let catalog = self.change_catalog();
            for (id, _) in &written {
                catalog.remove(*id);
            }
            catalog.put_all(written.clone());
        }
        for (id, bytes) in stored.iter().filter_map(|(id, bytes)| Some((*id, bytes.clone()?))) {
            self.put(keys::descriptor(id), bytes)?;
        }
        Ok(written)
    }

    /// On a standby, other work may only clean up: it removes temporary objects, and changes reservations.
    pub(super) fn check_standby_changes(&self) -> Result<()> {
        if !self.own.base.is_standby() || self.own.is_applying {
            return Ok(());
        }
        let mut written = self.changed().filter_map(|id| self.catalog.get(id));
        let cleans_up = written.all(|descriptor| matches!(descriptor, Descriptor::Reservation(_)));
        if cleans_up && self.own.changes.analyzed.is_empty() { Ok(()) } else { Err(refused_on_standby()) }
    }
}
