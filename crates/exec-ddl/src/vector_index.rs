//! Decides which `hnsw` and `ivfflat` indexes store entries, and which codebook each of their builds gets.
//! docs/internals/vector-index.md has the invariants.

use std::sync::Arc;

use base::version::Version;
use catalog::*;
use datum::error::sqlstate;
use datum::{Error, Result};
use exec_state::basics::api::Severity;
use exec_state::session::builds::ONLINE_INDEX_IDS;
use exec_state::session::builds::records::Work;
use sql::statement::{Reindex, ReindexTarget};
use vector_codes::Codebook;

use super::Ddl;

/// The centres in the descriptor of one table, and in the steps of one job. Each of these is one stored value, and a
/// node with little memory allows 16 MiB for that.
const CODEBOOK_BYTES_MAX: usize = 12 << 20;

base::threshold! {
    /// Whether new `hnsw` and `ivfflat` indexes store entries.
    HAS_CELLS: bool = true, Switch "test.vector_index_entries", pinned false..=true;
}

impl Ddl<'_> {
    /// Gives a vector index one cell, or tells the client why it stores nothing. Its keys must be new.
    pub(super) fn choose_cells(&self, index: &mut IndexDescriptor, table: &TableDescriptor) -> Result<()> {
        let codebook = match HAS_CELLS.get() && self.node.version.is_active(Version::RELEASE_0_6) {
            true => self.codebook_for(index, table)?,
            false => Err("Run REINDEX INDEX when the upgrade of the cluster is complete.".to_owned()),
        };
        if let Err(why) = &codebook {
            let message = format!(
                "an index with the method \"{}\" stores nothing: searches are exact, and read all rows",
                index.method.name
            );
            let notice = Error::new(sqlstate::SUCCESSFUL_COMPLETION, message).detail(why.clone());
            self.shared.notice(Severity::Notice, notice);
        }
        index.method.set_cells(codebook.ok().as_ref().map(VectorCells::untrained));
        Ok(())
    }

    fn codebook_for(
        &self,
        index: &IndexDescriptor,
        table: &TableDescriptor,
    ) -> Result<std::result::Result<Codebook, String>> {
        let ty = sql::first_key_type(table, index, &self.state.session.catalog)?;
        Ok(index.method.codebook_for(self.catalog().base_type(ty)))
    }

    /// Before REINDEX INDEX: lets a vector index of an earlier release store entries.
    pub(super) fn renew_vector_index(&mut self, table: &TableDescriptor, oid: DescriptorId) -> Result<()> {
        let is_exact = |index: &IndexDescriptor| {
            index.oid == oid && is_vector_method(&index.method.name) && index.cells().is_none()
        };
        let Some(at) = table.indexes.iter().position(is_exact) else { return Ok(()) };
        let mut next = table.clone();
        self.choose_cells(&mut next.indexes[at], table)?;
        self.put_table(next).map(drop)
    }

    /// Before the rewrite for a new type of a column. A codebook stays if the key keeps its dimensions.
    pub(super) fn retype_cells(&self, new: &mut TableDescriptor) -> Result<()> {
        let shape = new.clone();
        for index in &mut new.indexes {
            let Some(old) = index.cells().map(|cells| cells.codebook.without_training()) else { continue };
            if self.codebook_for(index, &shape)? != Ok(old) {
                self.choose_cells(index, &shape)?;
            }
        }
        Ok(())
    }

    /// Before any other rewrite: the new storage keeps the codebooks if it may, and if a job has room for them.
    pub(super) fn settle_codebooks(&self, new: &mut TableDescriptor) {
        if !may_train(self.catalog(), new) || self.drafted_bytes() + new.codebook_bytes() > CODEBOOK_BYTES_MAX
        {
            new.forget_training();
        }
    }

    /// After PLACEMENT RESTRICTED: takes the centres of restricted rows out of the catalog.
    pub(super) async fn forget_centres(&mut self, database: &DatabaseDescriptor) -> Result<()> {
        let catalog = self.tx.catalog.clone();
        let mut tables: Vec<Arc<TableDescriptor>> = catalog.tables(database.id).cloned().collect();
        tables.retain(|table| !may_train(&catalog, table) && table.codebook_bytes() > 0);
        for table in tables {
            self.require_connection(database, &table)?;
            for index in &table.indexes {
                if index.codebook_bytes() > 0 {
                    let target = ReindexTarget::Index(table.clone(), index.oid);
                    self.rebuild(index.oid, &Reindex { target, concurrently: false, verbose: false }).await?;
                }
            }
        }
        Ok(())
    }

    /// Before a vector index with new keys is filled: gives it a codebook for the rows of its table.
    pub(super) async fn train(
        &mut self,
        table: &Arc<TableDescriptor>,
        at: usize,
    ) -> Result<Arc<TableDescriptor>> {
        let index = &table.indexes[at];
        let Some(old) = index.cells().filter(|_| !table.is_partitioned()) else { return Ok(table.clone()) };
        let untrained = VectorCells::untrained(&old.codebook);
        let cells = if !may_train(self.catalog(), table) || self.has_derived_rows(table) {
            untrained
        } else if let Some(earlier) = self.cells_of_earlier_job(index.oid, &untrained.codebook)? {
            earlier
        } else {
            // Half of the room stays for later indexes.
            let used = self.drafted_bytes() + table.codebook_bytes() - index.codebook_bytes();
            let cells_max = CODEBOOK_BYTES_MAX.saturating_sub(used) / 2 / old.codebook.point_bytes();
            super::vector_training::train(table, index.id, untrained, cells_max, &mut self.cx()).await?
        };
        if cells == *old {
            return Ok(table.clone());
        }
        let mut next = (**table).clone();
        next.indexes[at].method.cells = Some(cells);
        let table = self.put_table(next)?;
        self.refresh();
        Ok(table)
    }

    /// A statement that runs again goes on with its job only if it has the same steps. Another sample would change them.
    fn cells_of_earlier_job(&self, oid: DescriptorId, untrained: &Codebook) -> Result<Option<VectorCells>> {
        let draft = self.tx.effects.online.draft.as_ref();
        let Some(target) = draft.and_then(|draft| draft.lock().earlier_target_ids.front().copied()) else {
            return Ok(None);
        };
        let id = ONLINE_INDEX_IDS | target;
        let jobs = self.shared.builds.all();
        let mut steps = jobs.iter().flat_map(|job| &job.details.steps);
        let Some(step) = steps.find(|step| matches!(&step.work, Work::Indexes(ids) if ids.contains(&id)))
        else {
            return Ok(None);
        };
        let Descriptor::Table(table) = encoding::decode(&step.descriptor)? else { return Ok(None) };
        let cells = table.index(id).filter(|index| index.oid == oid).and_then(IndexDescriptor::cells);
        Ok(cells.filter(|cells| cells.codebook.without_training() == *untrained).cloned())
    }

    /// The size of the descriptors in the steps that the statement has left to a job so far.
    fn drafted_bytes(&self) -> usize {
        let draft = self.tx.effects.online.draft.as_ref();
        draft.map_or(0, |draft| draft.lock().steps.iter().map(|step| step.descriptor.len()).sum())
    }
}
